package discover

import (
	"strings"
	"testing"
)

func TestWhatDiscoverWritesForShapesThatLookLikeDevices(t *testing.T) {
	for name, c := range map[string]struct {
		lines       []string
		has, hasNot string
	}{
		"a will that has not come yet": {lines: []string{`pond/p1/status {"status":"online","ts":NOW}`, `pond/p2/status {"status":"online","ts":NOW}`}, has: `will: "@.status=='offline'"`},
		"a will with a flag":           {lines: []string{`pond/p1/link {"sensorOnline":true,"ts":NOW}`}, has: `will: "@.sensorOnline=='false'"`},
		"readings are no wills":        {lines: []string{`pond/p1 {"status":"online","temp":4.#5,"ts":NOW}`}, has: "$.ts", hasNot: "will:"},
		"nor are whole ones":           {lines: []string{`wallbox/w1 {"connected":true,"power":36#0,"ts":NOW}`}, has: "$.ts", hasNot: "will:"},
		"message types": {lines: []string{`dam/river/data {"level":2.#,"flow":8.#,"rain":1.#}`,
			`dam/weather/data {"humidity":8#.5,"temperature":2#.5,"rain":1.#}`}, has: "dam/weather/data",
			hasNot: `from: "{`},
		"parts of a measurement": {lines: []string{`house/energy 383#.5`, `house/energy/delivery 520#.5`, `house/energy/redelivery 437#.5`}, has: "house/energy/delivery", hasNot: `from: "{`},
		"settings":               {lines: []string{`pump/set/curve 9.#`, `pump/set/slope 8.#`}, has: "pump/set/curve", hasNot: `from: "{`},
	} {
		f, err := Find(rounds(c.lines...), Options{Now: start})
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		files := f.Files()
		if text := files["edge.yaml"] + files["pipeline.sql"]; !strings.Contains(text, c.has) || c.hasNot != "" && strings.Contains(text, c.hasNot) {
			t.Errorf("%s: want %q and not %q in:\n%s", name, c.has, c.hasNot, text)
		}
	}
}

func TestANumberThatMayBeNoReadingIsNamed(t *testing.T) {
	for want, c := range map[string][3]string{
		"-1 in `floor` (other readings are near 0)": {`house/lift1 {"floor":#}`, `house/lift2 {"floor":#}`,
			`{"floor":-1}`},
	} {
		list := rounds(c[0], c[1])
		list[4].Payload = []byte(c[2])
		f, err := Find(list, Options{Now: start})
		if err != nil {
			t.Fatal(err)
		}
		if said := strings.Join(notes(f), "\n"); !strings.Contains(said, "treated as real readings: "+want) {
			t.Errorf("want %q in: %s", want, said)
		}
	}
}
