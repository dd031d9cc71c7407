package discover

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/cmd/signalbox/discover/internal/infer"
	"signalbox/edge/recording"
)

// halls are messages of two halls, a minute apart, in which a member has the given values and a number follows it.
func halls(member, values string) (out []recording.Message) {
	list := strings.Fields(values)
	for i, value := range list {
		for hall := range 2 {
			payload := fmt.Sprintf(`{%q:%s,"kw":%d.%d}`, member, value, 10+40*slices.Index(list, value), i+hall)
			out = append(out, recording.Message{Topic: fmt.Sprintf("works/hall%d", hall+1), Payload: []byte(payload), At: time.Unix(1767247205+int64(60*i+7*hall), 0)})
		}
	}
	return out
}

// A number that depends on a member does not make that a key: it depends on the states of a device, too.
func TestWhatOnlyAManualExplainsIsNamed(t *testing.T) {
	for line, want := range map[string]string{
		`cam/a {"speed":9.#,"altitudeValue":800001.0}`: "800001 in `altitude_value`",
	} {
		if got := found(t, rounds(line), Options{}).EdgeYAML(); !strings.Contains(got, want) {
			t.Errorf("%q is not in:\n%s", want, got)
		}
	}
}

func TestDevicesComeInTurnAndStatesFollowEachOther(t *testing.T) {
	for _, c := range []struct {
		member, values string
		key, named     bool
	}{
		{"gear", "3 3 3 4 4 4", false, false},
		{"gear", "3 4 4 3 3 5 5 4", false, false},
		{"gear", "31 33 34 36 37 39", false, false},
		{"vent", "0 1 0 1 0 1", false, true},
		{"job_text", `"wash" "wash" "rinse" "rinse" "spin" "spin"`, false, false},
		{"msg_id", "4 8 4 8 4 8", false, true},
		{"ch", "78 78 79 79 80 80", false, false},
		{"ch", "1 2 1 2 1 2", true, true},
		{"gear", "3 4 5 3 4 5 3 4 5", true, true},
		{"probe", `"p1" "p2" "p1" "p2" "p1" "p2"`, true, true},
		{"probe", `"p1" "p1" "p1" "p2" "p2" "p2"`, false, true},
	} {
		f, err := Find(halls(c.member, c.values), Options{})
		if err != nil {
			t.Fatal(err)
		}
		if keys := f.Streams[0].Keys(); slices.Contains(keys, c.member) != c.key || len(notes(f)) > 0 != c.named {
			t.Errorf("%s = %s: the key is %q, and named is %q", c.member, c.values, keys, notes(f))
		}
	}
}

// What a person has to look at is named, and nothing else is.
func TestDoubtsAreNamed(t *testing.T) {
	for _, c := range []struct{ want, first, second string }{
		{"no fields in common", `stove/s1/FANS {"cmd":"FANS","rpm":%d,"ok":true}`, `stove/s1/HEAT {"cmd":"HEAT","flue":"%d","ok":true}`},
		{"", `stove/s1/left {"rpm":%d,"flue":90}`, `stove/s1/right {"rpm":%d,"flue":70}`},
		{"-100 in `humidity` (other readings are near 40)", `air/a1 {"humidity":-100,"co2":%d}`,
			`air/a2 {"humidity":40,"co2":%d}`},
		{"error codes, so the tables and alerts ignore them", `air/a1 {"temp":-127,"co2":%d}`,
			`air/a2 {"temp":-127,"co2":%d}`},
		{"`rssi` = -810 is stored as -81", `air/a1 {"rssi":-740,"co2":%d}`, `air/a2 {"rssi":-810,"co2":%d}`},
		{"`voltage` (e.g. 2310) are outside the usual range", `hut/a1 {"voltage":2305,"gas_m3":4218%d}`,
			`hut/a2 {"voltage":2310,"gas_m3":3111%d}`},
		{"stored as sent, without that factor", `heat/h1 {"unit":"0.01 °C","value":%d}`,
			`heat/h2 {"unit":"0.01 °C","value":%d}`},
		{"`supply_x10` = 21 is stored as 2.1", `vent/a1 {"supply_x10":17,"co2":%d}`,
			`vent/a2 {"supply_x10":21,"co2":%d}`},
		{"`lat` = 53620706 is stored as 53.620706", `van/a1 {"lat":53620%d,"sat":9}`, `van/a2 {"lat":53551%d,"sat":8}`},
		{"may be their current location", `rtls/hall/tag/t1 {"zone":"hall","x":%d}`,
			`rtls/dock/tag/t2 {"zone":"dock","x":%d}`},
		{"extracted from strings by a guessed pattern", `water/w1 {"reply":"V;RB00%d;IB6157;A1000"}`,
			`water/w2 {"reply":"V;RB10%d;IB6158;A1000"}`},
	} {
		var messages []recording.Message
		for i := range 8 {
			topic, payload, _ := strings.Cut([]string{c.first, c.second}[i%2], " ")
			messages = append(messages, recording.Message{Topic: topic, Payload: fmt.Appendf(nil, payload, 700+i), At: time.Unix(1767247205+int64(30*i), 0)})
		}
		f, err := Find(messages, Options{})
		if said := strings.Join(notes(f), " "); err != nil || !strings.Contains(said, c.want) || c.want == "" && said != "" {
			t.Errorf("%s: %v, named is %q", c.first, err, said)
		}
	}
}

// The terminal says what was taken for a device, and for the time.
func TestGuessesAreShown(t *testing.T) {
	for payload, want := range map[string]string{
		`{"kw":5,"ts":1767247204}`: "Time: taken from message field `$.ts` [the field is read as seconds since 1970]",
		`{"kw":5,"hz":50}`: "Device: identified by column `hall`, e.g. `hall1`, `hall2` [`hall`: read from the " +
			"topic `works/{hall}`]",
	} {
		at := time.Unix(1767247205, 0)
		f, err := Find([]recording.Message{{Topic: "works/hall1", Payload: []byte(payload), At: at}, {Topic: "works/hall2", Payload: []byte(payload), At: at}}, Options{})
		if err != nil {
			t.Fatal(err)
		}
		var b strings.Builder
		if err := show(f, &b); err != nil || !strings.Contains(b.String(), want) {
			t.Errorf("%v\n%s", err, &b)
		}
	}
}

// Two times with equally good names are named when they differ.
func TestTwoTimesAreNamed(t *testing.T) {
	for apart, want := range map[int64]bool{30: true, 0: false} {
		var messages []recording.Message
		for i := range int64(4) {
			at := 1767247205 + 60*i
			messages = append(messages, recording.Message{Topic: "wells/w1", Payload: fmt.Appendf(nil, `{"modem":{"ts":%d},"pump":{"ts":%d,"bar":2.5}}`, at, at-apart), At: time.Unix(at, 0)})
		}
		f, err := Find(messages, Options{})
		if err != nil || strings.Contains(strings.Join(notes(f), " "), "differs from it by") != want {
			t.Errorf("%d s apart: %v, named is %q", apart, err, notes(f))
		}
		var shown strings.Builder
		if err := show(f, &shown); err != nil || strings.Contains(shown.String(),
			"The messages also have") != want ||
			strings.Contains(f.EdgeYAML(), "differs from it by 30 seconds") != want {
			t.Errorf("%d s apart: %v, shown is\n%s", apart, err, &shown)
		}
	}
}

// A mapping whose rows find nothing is named, whatever else has the same numbers.
func TestEmptyColumnsAreNamed(t *testing.T) {
	messages := rounds(`hub/l1 {"lamps":[{"name":"porch","on":1},{"name":"yard","on":1}],"reachable":1}`)
	f, err := Find(messages, Options{Now: start})
	if err != nil || len(notes(f)) > 0 {
		t.Fatal(err, notes(f))
	}
	f.Streams[0].Drafts[0].Rows = "$.lights"
	if err := f.Complete(&infer.Pass{}, messages, start); err != nil || !strings.Contains(strings.Join(notes(f), "\n"),
		"nothing is stored in") {
		t.Errorf("%v, named is %q", err, notes(f))
	}
}
