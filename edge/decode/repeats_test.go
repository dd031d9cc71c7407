package decode

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"signalbox/edge/timeline"
)

const (
	midnight = 1767225600 // seconds
	lastFix  = midnight + 1007
)

// sendAt decodes a line with a timestamp and a receive time in seconds, and returns its event time.
func sendAt(d *Decoder, m Message, line string, timestamp, received int64) int64 {
	m.Topic, m.Received = "bus", received*1e9
	m.Payload = fmt.Appendf(nil, "%s %d", line, timestamp*1e9)
	d.Decode(m)
	return d.Take()[0].Cols[0].I64[0] / 1e9
}

var receivedRepeats = Time{Repeated: "received"}

func suggestsRepeated(d *Decoder) bool {
	return slices.ContainsFunc(d.Faults(0), func(f Fault) bool { return f.Reason == RepeatedTime })
}

func TestAStuckClockKeepsItsTimeUnlessTheMappingSaysOtherwise(t *testing.T) {
	for _, c := range []struct{ frozen, every, provenAt int64 }{
		{lastFix, 1, 33}, {lastFix - 86400*9, 1, 30}, {lastFix - 20, 600, 3600}, {lastFix - 47, 2, 150},
	} {
		plain := newDecoder(t, Mapping{Topic: "bus"})
		retiming := newDecoder(t, Mapping{Topic: "bus", Time: receivedRepeats})
		now := int64(lastFix)
		expect := func(line string, timestamp, want int64) {
			t.Helper()
			if got := sendAt(retiming, Message{}, line, timestamp, now); got != want {
				t.Fatalf("%+v, %d s in: %s is %d s off", c, now-lastFix, line, got-want)
			}
			if got := sendAt(plain, Message{}, line, timestamp, now); got != timestamp {
				t.Fatalf("%+v, %d s in: %s was moved without the setting", c, now-lastFix, line)
			}
		}
		for n := range 200 {
			line, want := fmt.Sprintf("door,bus=b2 n=%di", n%7), now
			if n == 0 {
				want = c.frozen
			}
			expect(line, c.frozen, want)
			if suggestsRepeated(plain) != (now-lastFix >= c.provenAt) {
				t.Fatalf("%+v, %d s in: %+v", c, now-lastFix, plain.Faults(0))
			}
			expect("door,bus=b1 n=1i", now-3, now-3) // behind the same gateway
			now++
			expect(line, c.frozen, want) // a duplicate
			now += c.every - 1
		}
		reported := retiming.Clocks()
		if len(reported) != 1 || reported[0].Device != "bus b2 (stuck)" || suggestsRepeated(retiming) {
			t.Errorf("%+v: %v, %+v", c, reported, retiming.Faults(0))
		}
		if blamed := plain.Clocks(); len(blamed) > 0 {
			t.Errorf("%+v: without the setting, the clock is blamed: %v", c, blamed)
		}
		retiming.Know(reported, now*1e9)
		now += 3601
		expect("door,bus=b2 n=1i", now-1, now-1)
		if got := retiming.Clocks(); len(got) > 0 {
			t.Errorf("%+v, after recovery: %v", c, got)
		}
	}
}

func TestWhatARepeatIs(t *testing.T) {
	type step struct {
		at      int64  // seconds after lastFix
		payload string // @ is the timestamp lastFix-10, and # the second after it
		want    string // the event times, likewise
	}
	json := Mapping{Format: "json", Stream: "m", Rows: "$.rows", Columns: []Column{
		{Name: "channel", From: "@.c"}, {Name: "n", From: "@.n", Type: "BIGINT"}}}
	for name, c := range map[string]struct {
		mapping  Mapping
		retained bool
		steps    []step
	}{
		"new values":      {steps: []step{{0, "m n=1 @", "[-10]"}, {1, "m n=2 @", "[1]"}, {2, "m n=1 @", "[2]"}}},
		"constant values": {steps: []step{{0, "m n=1 @", "[-10]"}, {4, "m n=1 @", "[-10]"}, {5, "m n=1 @", "[5]"}}},
		"other tags":      {steps: []step{{0, "m,a=x,b=1 n=1 @", "[-10]"}, {9, "m,a=x,b=2 n=1 @", "[-10]"}}},
		"other fields":    {steps: []step{{0, "m n=1 @", "[-10]"}, {9, "m v=1 @", "[-10]"}, {9, "k n=1 @", "[-10]"}}},
		"string field":    {steps: []step{{0, `m door="open" @`, "[-10]"}, {1, `m door="shut" @`, "[1]"}}},
		"rows of a message": {steps: []step{{0, "m n=1 @\nm n=2 @", "[-10 -10]"}, {1, "m n=1 @\nm n=2 @", "[-10 -10]"},
			{2, "m n=3 @\nm n=2 @", "[2 2]"}}},
		"two timestamps": {steps: []step{{0, "m n=1 @\nm n=2 #", "[-10 -9]"}, {1, "m n=3 #\nm n=4 #", "[1 1]"}}},
		"redelivery": {steps: []step{{0, "m n=1 @", "[-10]"}, {1, "m n=2 #", "[-9]"},
			{20, "m n=1 @", "[-10]"}, {20, "m n=2 #", "[-9]"}}},
		"retained": {retained: true, steps: []step{{0, "m n=1 @", "[-10]"}, {9, "m n=1 @", "[-10]"}}},
		"clock: keep": {mapping: Mapping{Time: Time{Clock: "keep"}},
			steps: []step{{0, "m n=1 @", "[-10]"}, {1, "m n=2 @", "[1]"}}},
		"channels stay together": {mapping: json, steps: []step{
			{0, `{"time":@,"rows":[{"c":"a","n":1},{"c":"b","n":1}]}`, "[-10 -10]"},
			{1, `{"time":@,"rows":[{"c":"a","n":1},{"c":"b","n":2}]}`, "[1 1]"},
			{2, `{"time":@,"rows":[{"c":"a","n":2},{"c":"b","n":1}]}`, "[2 2]"},
			{3, `{"time":@,"rows":[{"c":"a","n":2},{"c":"b","n":1}]}`, "[2 2]"}}},
	} {
		c.mapping.Topic, c.mapping.Time.Repeated = "bus", "received"
		d := newDecoder(t, c.mapping)
		stamps := strings.NewReplacer("@", fmt.Sprint(int64(lastFix-10)*1e9), "#", fmt.Sprint(int64(lastFix-9)*1e9))
		for _, s := range c.steps {
			d.Decode(Message{Topic: "bus", Payload: []byte(stamps.Replace(s.payload)), Received: (lastFix + s.at) * 1e9,
				Retained: c.retained})
			var got []int64
			for _, ns := range d.Take()[0].Cols[0].I64 {
				got = append(got, ns/1e9-lastFix)
			}
			if fmt.Sprint(got) != s.want {
				t.Errorf("%s, at %d s: %v, want %s", name, s.at, got, s.want)
			}
		}
	}
	_, err := New([]Mapping{{Topic: "bus", Time: Time{Repeated: "yes"}}})
	if !strings.Contains(fmt.Sprint(err), "keep or received") {
		t.Errorf("an unknown value: %v", err)
	}
}

// The correction of a clock that is ahead shrinks as a frozen timestamp ages, which must not hide the repeat.
func TestARepeatIsFoundBeforeClocksAreCorrected(t *testing.T) {
	d := newDecoder(t, Mapping{Topic: "bus", Time: receivedRepeats})
	for s := range int64(100) {
		if got := sendAt(d, Message{}, fmt.Sprint("m n=", s), lastFix+3600, lastFix+s); got != lastFix+s {
			t.Fatalf("after %d s the time is %d s off", s, got-lastFix-s)
		}
	}
}

func TestOtherRepeatsGetNoSuggestion(t *testing.T) {
	count := func(s int64) int64 { return s }
	frozen := func(int64) int64 { return lastFix }
	for name, c := range map[string]struct {
		line        string
		value, time func(second int64) int64
		retained    bool
		setting     Time
	}{
		"repeated reading": {line: "m n=%d", value: frozen, time: frozen},
		"repeated parts":   {line: "m channel=%d", value: func(s int64) int64 { return s % 3 }, time: frozen},
		"parts by tag":     {line: "m,id=a,part=%d n=%[1]d", value: count, time: frozen},
		"parts by field":   {line: "m f%d=%[1]d", value: count, time: frozen},
		"backlog":          {line: "m n=%d", value: count, time: func(s int64) int64 { return lastFix - 9000 + s/2*9 }},
		"minute clock":     {line: "m n=%d", value: count, time: func(s int64) int64 { return (lastFix + s) / 60 * 60 }},
		"total of the day": {line: "m n=%d", value: count, time: func(int64) int64 { return midnight }},
		"retained":         {line: "m n=%d", value: count, time: frozen, retained: true},
		"clock: keep":      {line: "m n=%d", value: count, time: frozen, setting: Time{Clock: "keep"}},
		"repeated: keep":   {line: "m n=%d", value: count, time: frozen, setting: Time{Repeated: "keep"}},
	} {
		d := newDecoder(t, Mapping{Topic: "bus", Time: c.setting})
		for s := range int64(280) {
			got := sendAt(d, Message{Retained: c.retained}, fmt.Sprintf(c.line, c.value(s)), c.time(s), lastFix+s)
			if got != c.time(s) || suggestsRepeated(d) {
				t.Fatalf("%s: moved by %d s after %d s; %+v", name, got-c.time(s), s, d.Faults(0))
			}
		}
	}
	d := newDecoder(t, Mapping{Topic: "bus"})
	for round := range int64(20) {
		now := lastFix + 10 + round*600
		for id := range 300 {
			if got := sendAt(d, Message{}, fmt.Sprint("resent id=", id), lastFix, now); got != lastFix {
				t.Fatalf("part %d of a large message moved in round %d", id, round)
			}
		}
		if round < 5 && sendAt(d, Message{}, fmt.Sprint("corrected n=", round), lastFix, now) != lastFix {
			t.Fatalf("correction %d moved", round)
		}
	}
	if suggestsRepeated(d) {
		t.Errorf("resent and corrected readings: %+v", d.Faults(0))
	}
}

func TestTimestampsThatAlwaysRepeatAreNoClock(t *testing.T) {
	d, now := newDecoder(t, Mapping{Topic: "bus"}), int64(lastFix)
	looksStuck := func(seconds int) bool {
		timestamp := now
		d.report.faults = nil
		for range seconds {
			sendAt(d, Message{}, fmt.Sprint("m signal=", now%97), timestamp, now)
			now++
		}
		return suggestsRepeated(d)
	}
	for _, seconds := range []int{20, 600, 1, 600, 4000} {
		if looksStuck(seconds) {
			t.Fatalf("a last seen time that lasted %d s looks stuck", seconds)
		}
	}
	for tunnel := range 2 {
		for range 5 {
			looksStuck(1)
		}
		if !looksStuck(40) {
			t.Errorf("a clock that had run was not found stuck in tunnel %d", tunnel)
		}
	}
}

// In an underground depot there is neither a GPS fix nor a network, and the gateway may be in 1970.
func TestAStuckClockBeforeTheFirstContact(t *testing.T) {
	d, trace := newDecoder(t, Mapping{Topic: "bus", Time: receivedRepeats}), &timeline.Trace{}
	d.Trace(trace)
	for s := range int64(80) { // each reading twice
		line := fmt.Appendf(nil, "m n=%d %d", s/2, int64(lastFix*1e9))
		d.Decode(Message{Topic: "bus", Payload: line, Received: (100 + s) * 1e9, Unsure: true})
	}
	for s, o := range trace.Take(d.Take()) {
		if (o.Source == timeline.ReceiveTime) != (s >= 2) {
			t.Errorf("after %d s: %+v", s, o)
		}
	}
}
