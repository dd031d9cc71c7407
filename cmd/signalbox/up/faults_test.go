package up

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"signalbox/edge"
	"signalbox/edge/decode"
	"signalbox/edge/wire"
)

// freezers is an agent without a broker, in virtual time.
type freezers struct {
	*testing.T
	faultTracker
	decoder *decode.Decoder
	now     time.Time
}

func newFreezers(t *testing.T) *freezers {
	columns := []decode.Column{{Name: "device", From: "{device}"}, {Name: "battery", From: "$.battery", Type: "DOUBLE"}}
	for i := range shownFaults + 1 {
		columns = append(columns, decode.Column{Name: fmt.Sprint("t", i), From: fmt.Sprint("$.t", i), Type: "DOUBLE"})
	}
	d, err := decode.New([]decode.Mapping{{Topic: "cold/{device}", Format: "json", Stream: "cold", Columns: columns}})
	if err != nil {
		t.Fatal(err)
	}
	now := time.Date(2026, 1, 1, 6, 0, 0, 0, time.UTC)
	return &freezers{t, faultTracker{}, d, now}
}

func (f *freezers) send(device, payload string) {
	f.decoder.Decode(decode.Message{Topic: "cold/" + device, Payload: []byte(payload), Received: f.now.UnixNano()})
	f.decoder.Take()
}

// after waits, and returns what is said then.
func (f *freezers) after(d time.Duration, want, not string) string {
	f.Helper()
	f.now = f.now.Add(d)
	s := &edge.Status{Faults: f.decoder.Standing(), Refused: f.decoder.Refusals(), Streams: f.decoder.Streams()}
	said := f.notice(s, "signalbox", "shop", f.now)
	if !strings.Contains(said, want) || strings.Contains(said, not) {
		f.Errorf("want %q without %q, have %q", want, not, said)
	}
	return said
}

// Old faults do not hide a new one, and a probe that said nan once is no task for ever.
func TestFaultsBeginAndEnd(t *testing.T) {
	f := newFreezers(t)
	f.decoder.NameSilent() // that has a notice of its own
	f.send("f1", "")
	f.after(0, "", "do not match")
	for i := range shownFaults + 1 {
		f.send("f1", fmt.Sprintf(`{"time":%d,"battery":9,"t%d":"nan"}`, f.now.Unix(), i))
	}
	f.after(time.Second, "column t1: \"nan\" is not a double)\n1 more", "t0")
	f.send("f2", "booting")
	f.after(time.Hour,
		"edge.yaml.\nThe message `booting` on topic `cold/f2` was rejected (occurrences: 1), because the payload "+
			"does not have the format", "t1")
	f.after(faultLasts, "$rejected", "f1")
	f.after(time.Second, "", "do not match")
	f.send("f3", `{"battery":9,"t0":"low"}`)
	f.after(time.Second,
		"`{\"battery\":9,\"t0\":\"low\"}` on topic `cold/f3` has a value that was not stored (occurrences: 1), "+
			"because a value cannot be converted", "$rejected")
}

func TestEachDeviceWithAFaultIsNamed(t *testing.T) {
	f := newFreezers(t)
	f.send("f1", `{"t0":"low"}`)
	f.send("f2", `{"t0":"err"}`)
	f.after(time.Hour,
		"\"low\"}` on topic `cold/f1` has a value that was not stored (occurrences: 2, also on cold/f2)",
		"was rejected")
	f.send("f2", `{"t0":"err"}`)
	f.after(time.Hour, "(occurrences: 3, also on cold/f2)", "err")
	f.after(faultLasts, "on topic `cold/f2`", "f1")
	first := ""
	for round := range 5 { // a fleet does not fill the terminal
		for i := range 20 {
			f.send(fmt.Sprint(strings.Repeat("g", 1+round), i), `{"t0":"err"}`)
		}
		said := withoutNumbers(f.after(time.Second, ", …)", "f1"))
		if round == 0 {
			first = said
		} else if said != first {
			t.Errorf("%q after %q", said, first)
		}
	}
}

func TestADeviceNeedsNoClock(t *testing.T) {
	f := newFreezers(t)
	f.send("f1", `{"t0":-18}`)
	f.after(time.Minute, "", "time")
	f.send("f2", fmt.Sprintf(`{"time":%d,"t0":-18}`, f.now.Unix()))
	f.after(time.Second, "", "time")
	f.send("f3", `{"time":"1970-01-01T00:00:09Z","t0":-18}`)
	f.send("f1", `{"t0":-18}`)
	f.after(time.Second, "is not set: the time of receipt is used)", "f1")
	f = newFreezers(t)
	f.send("f2", fmt.Sprintf(`{"stamp":%d,"t0":-18}`, f.now.Unix()-20)) // after an update
	f.after(time.Second, "$.time is missing", "f1")
}

// A clock that drifts is put right. It is a task from the same offset on as it is an alert.
func TestAClockThatIsSecondsOffIsNoTask(t *testing.T) {
	s := &edge.Status{Clocks: wire.Clocks{{Device: "a", Ahead: int64(45 * time.Second)}, {Device: "b", Ahead: -int64(time.Minute)}}}
	if got := clocks(s); !strings.HasPrefix(got, "The clock of b is 1m0s behind. ") {
		t.Error(got)
	}
}

func TestAFaultOutlastsAnAddition(t *testing.T) {
	f, old := newFreezers(t), []decode.Mapping{{Topic: "cold/{device}"}}
	f.send("f1", "booting")
	f.send("fan", `{"rpm":900}`)
	f.after(time.Second, "signalbox discover --add shop", "occurrences: 2")
	save := func(stamp string, mappings ...decode.Mapping) {
		before, now := editionOf("", fmt.Append(nil, old), old), editionOf(stamp, fmt.Append(nil, mappings), mappings)
		f.faultTracker, f.decoder = f.kept(before, now, mappings), newFreezers(t).decoder
	}
	save("added", old[0], decode.Mapping{Topic: "cold/fan"})
	f.after(time.Second, "booting", "fan")
	f.send("f1", "booting")
	f.after(time.Second, "(occurrences: 2)", "--add")
	save("unchanged", old...)
	f.after(time.Second, "", "booting")
}

func TestAFaultEndsWithAnEditOfItsColumn(t *testing.T) {
	with := func(unit string) []decode.Mapping {
		return []decode.Mapping{{Topic: "a", Stream: "a", Columns: []decode.Column{{Name: "x", Unit: unit}, {Name: "y"}}}, {Topic: "b", Stream: "b", Columns: []decode.Column{{Name: "x"}}}}
	}
	for about, stays := range map[string]bool{"a.x": false, "a.y": true, "a.": false, "b.x": true, "b.": true} {
		stream, column, _ := strings.Cut(about, ".")
		l := faultTracker{faults: []*fault{{Stream: stream, Column: column, refused: column == "", examples: make([]example, 1)}}}
		if l = l.kept(editionOf("1", nil, with("W")), editionOf("2", []byte("kW"), with("kW")), with("kW")); len(l.faults) > 0 != stays {
			t.Errorf("%s: %d faults", about, len(l.faults))
		}
	}
}

func TestALastWillIsNothingToMend(t *testing.T) {
	f := newFreezers(t)
	f.send("f1", "offline")
	f.after(0, "", "offline")
	f.send("f1", "t0=4.5")
	f.after(0, "(occurrences: 1)", "offline")
	f.after(0, "discover --add shop", "offline")
}

func TestTheAgentsStuckClockIsReported(t *testing.T) {
	for name, c := range map[string]struct {
		afterMidnight, change int
		reported              bool
	}{
		"stuck":                         {afterMidnight: 21_007, change: 1, reported: true},
		"a gateway repeats one reading": {afterMidnight: 21_007},
		"a daily total":                 {change: 1},
	} {
		f := newFreezers(t)
		stamp := f.now.Truncate(24*time.Hour).Unix() + int64(c.afterMidnight)
		for i := range 15 {
			f.send("f1", fmt.Sprintf(`{"time":%d,"t0":%d}`, stamp, i*c.change))
			f.now = f.now.Add(10 * time.Second)
		}

		said := stuckClocks(&edge.Status{Faults: f.decoder.Standing()})
		if strings.Contains(said, "f1 repeats a timestamp while its values change") != c.reported {
			t.Errorf("%s: %q", name, said)
		}
	}
}
