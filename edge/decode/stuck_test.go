package decode

import (
	"fmt"
	"testing"

	"signalbox/edge/internal/timeline"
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

func TestAStuckClockGetsReceiveTimes(t *testing.T) {
	for _, c := range []struct{ frozen, every, provenAt int64 }{
		{lastFix, 1, 33}, {lastFix - 86400*9, 1, 30}, {lastFix - 20, 600, 3600}, {lastFix - 47, 2, 150},
	} {
		d, now := newDecoder(t, Mapping{Topic: "bus"}), int64(lastFix)
		expect := func(line string, timestamp, want int64) {
			t.Helper()
			if got := sendAt(d, Message{}, line, timestamp, now); got != want {
				t.Fatalf("%+v, %d s in: %s is %d s off", c, now-lastFix, line, got-want)
			}
		}
		for n := range 200 {
			line, want := fmt.Sprintf("door,bus=b2 n=%di", n%7), c.frozen
			if now-lastFix >= c.provenAt {
				want = now
			}
			expect(line, c.frozen, want)
			expect("door,bus=b1 n=1i", now-3, now-3) // behind the same gateway
			now++
			expect(line, c.frozen, want) // a duplicate
			now += c.every - 1
		}
		expect("door,bus=b2,trip=next n=1i", c.frozen, now)
		expect("door,bus=b2 n=1i", c.frozen-5, c.frozen-5) // stored before the fault
		reported := d.Clocks()
		if len(reported) != 1 || reported[0].Device != "bus b2 (stuck)" {
			t.Errorf("%+v: %v", c, reported)
		}
		d.Know(reported, now*1e9)
		now += 3601
		expect("door,bus=b2 n=1i", now-1, now-1)
		if got := d.Clocks(); len(got) > 0 {
			t.Errorf("%+v, after recovery: %v", c, got)
		}
	}
}

func TestWhatOnlyLooksLikeAStuckClockKeepsItsTime(t *testing.T) {
	count := func(s int64) int64 { return s }
	frozen := func(int64) int64 { return lastFix }
	for name, c := range map[string]struct {
		line        string
		value, time func(second int64) int64
		retained    bool
		clock       string
	}{
		"repeated reading": {line: "m n=%d", value: frozen, time: frozen},
		"repeated parts":   {line: "m channel=%d", value: func(s int64) int64 { return s % 3 }, time: frozen},
		"parts by tag":     {line: "m,id=a,part=%d n=%[1]d", value: count, time: frozen},
		"parts by field":   {line: "m f%d=%[1]d", value: count, time: frozen},
		"backlog":          {line: "m n=%d", value: count, time: func(s int64) int64 { return lastFix - 9000 + s/2*9 }},
		"minute clock":     {line: "m n=%d", value: count, time: func(s int64) int64 { return (lastFix + s) / 60 * 60 }},
		"total of the day": {line: "m n=%d", value: count, time: func(int64) int64 { return midnight }},
		"retained":         {line: "m n=%d", value: count, time: frozen, retained: true},
		"clock: keep":      {line: "m n=%d", value: count, time: frozen, clock: "keep"},
	} {
		d := newDecoder(t, Mapping{Topic: "bus", Time: Time{Clock: c.clock}})
		for s := range int64(280) {
			got := sendAt(d, Message{Retained: c.retained}, fmt.Sprintf(c.line, c.value(s)), c.time(s), lastFix+s)
			if got != c.time(s) {
				t.Fatalf("%s: moved by %d s after %d s", name, got-c.time(s), s)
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
}

func TestTimestampsThatAlwaysRepeatAreNoClock(t *testing.T) {
	d, now := newDecoder(t, Mapping{Topic: "bus"}), int64(lastFix)
	moves := func(seconds int) (moved bool) {
		timestamp := now
		for range seconds {
			moved = sendAt(d, Message{}, fmt.Sprint("m signal=", now%97), timestamp, now) != timestamp || moved
			now++
		}
		return moved
	}
	for _, seconds := range []int{20, 600, 1, 600, 4000} {
		if moves(seconds) {
			t.Fatalf("a last seen time that lasted %d s was replaced", seconds)
		}
	}
	for tunnel := range 2 {
		for range 5 {
			moves(1)
		}
		if !moves(40) {
			t.Errorf("a clock that had run was not found stuck in tunnel %d", tunnel)
		}
	}
}

// In an underground depot there is neither a GPS fix nor a network, and the gateway may be in 1970.
func TestAStuckClockBeforeTheFirstContact(t *testing.T) {
	d, trace := newDecoder(t, Mapping{Topic: "bus"}), &timeline.Trace{}
	d.Trace(trace)
	for s := range int64(80) { // each reading twice
		line := fmt.Appendf(nil, "m n=%d %d", s/2, int64(lastFix*1e9))
		d.Decode(Message{Topic: "bus", Payload: line, Received: (100 + s) * 1e9, Unsure: true})
	}
	for s, o := range trace.Take(d.Take()) {
		if (o.Source == timeline.ReceiveTime) != (s >= 30) {
			t.Errorf("after %d s: %+v", s, o)
		}
	}
}
