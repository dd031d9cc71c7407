package discover

import (
	"strings"
	"testing"

	"signalbox/cmd/signalbox/discover/internal/traits"
)

// A text that is over does not stand beside the time of now, and its alert ends.
func TestTextsThatAreOver(t *testing.T) {
	const old = "| 2026-03-17T06:05:0"
	for name, c := range map[string]struct{ first, second, later, text, has string }{
		"what holds it is null": {`stock/s1 {"bays":[{"bay":"A1","load":{"kind":"RED"}},{"bay":"A2","load":null}]}`, "", `stock/s1 {"bays":[{"bay":"A1","load":null},{"bay":"A2","load":null}]}`, "RED", ""},
		"without a list":        {`lift/a17 {"kg":1#.5,"load":{"kind":"RED"}}`, `lift/a18 {"kg":0.5,"load":null}`, `lift/a17 {"kg":0.5,"load":null}`, "RED", ""},
		"null in a list":        {`depot/d1 {"buses":[{"bus":"b1","km":1#.5,"driver":"Ann"},{"bus":"b2","km":2#.5,"driver":null}]}`, "", `depot/d1 {"buses":[{"bus":"b1","km":19.5,"driver":null}]}`, "Ann", ""},
		"a read that failed": {`scan/g1 {"data":[{"meterId":"20417802","value":88.#},{"meterId":"20417803","value":17.#}]}`, `scan/g1 {"data":[{"meterId":"20417802","status":"failed","reason":"no answer"}]}`,
			`scan/g1 {"data":[{"meterId":"20417802","value":88.9}]}`, "failed", "no answer " + old},
	} {
		lines := []string{c.first}
		if c.second != "" {
			lines = append(lines, c.second)
		}
		f := afterwards(t, rounds(lines...), c.later)
		if rows := strings.Join(newest(t, f), "\n"); strings.Contains(rows, c.text) || !strings.Contains(rows, c.has) || strings.Contains(activeRules(f), "Fault") {
			t.Errorf("%s: %s\n%s", name, activeRules(f), rows)
		}
	}
}

func TestAValueIsStillReadWhenTheAlarmsBesideItAreOver(t *testing.T) {
	checkSite(t, siteOf(`1234 chiller/c1 {"temp":«6.9¦7.1¦7.0¦7.3¦0»,"alarms":[{"code":"A12","active":true}]}`, `5 chiller/c1 {"temp":7.4,"alarms":[]}`, `want {"values":[7.4],"never":[7.3]}`))
}

func TestAStateThatStaysAwayHasItsOwnTime(t *testing.T) {
	f := found(t, readSite(t, siteOf(`* lock/a17 {"battery":23«,"state":"UNLOCK"¦,"state":"LOCK"¦¦¦»}`, `* lock/b18 {"battery":87,"state":"LOCK"}`, `want {"values":[23]}`)).heard(), Options{})
	if !traits.WithOwnTime(f.Streams[0])["state"] {
		t.Error(f.PipelineSQL())
	}
}
