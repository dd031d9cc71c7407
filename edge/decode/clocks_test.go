package decode

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"signalbox/edge/timeline"
	"signalbox/edge/wire"
)

// freezer is a device of which the test knows everything: when it measured, and what its clock said then.
type freezer struct {
	topic, name string
	every       int64         // ns between two readings
	off         time.Duration // of its clock: positive = ahead
	settled     int64         // from then on the agent has had time to learn off
	away        [2]int64      // it stores its readings from, to
	stored      []int64
	batch       bool // it sends what it has stored in one message
}

// sent is a message, with the moments at which its readings were measured.
type sent struct {
	f        *freezer
	measured []int64
	received int64
}

func (f *freezer) payload(measured []int64) []byte {
	var lines []byte
	for _, t := range measured {
		id := ""
		if f.name != "" {
			id = ",id=" + f.name
		}
		lines = fmt.Appendf(lines, "freezer%s celsius=-18.5 %d\n", id, t+int64(f.off))
	}
	return lines
}

// day returns what the freezers send in some hours: with outages, each outage followed by what was stored, in order of arrival.
func day(r *rand.Rand, fs []*freezer, from int64, hours int64) (out []sent) {
	for _, f := range fs {
		arrive := func(now int64, measured ...int64) {
			out = append(out, sent{f, measured, now + r.Int64N(int64(5*time.Second))})
		}
		for t := from + r.Int64N(f.every); t < from+hours*int64(time.Hour); t += f.every {
			if t >= f.away[0] && t < f.away[1] {
				f.stored = append(f.stored, t)
				continue
			}
			if f.batch && len(f.stored) > 0 {
				arrive(t, f.stored...)
			} else {
				for i, old := range f.stored {
					arrive(t+int64(i)*int64(100*time.Millisecond), old)
				}
			}
			f.stored = nil
			arrive(t, t)
		}
	}
	slices.SortStableFunc(out, func(a, b sent) int { return int(a.received - b.received) })
	return out
}

// Whatever the clocks of devices say: a right one is never touched, a wrong one is known after minutes, from then on every reading gets
// the moment at which it was measured, stored ones too, and a message that comes twice gets the same times twice.
func TestClocksAgainstTheTruth(t *testing.T) {
	begin := time.Date(2026, 3, 29, 0, 0, 0, 0, time.UTC).UnixNano()
	hour := int64(time.Hour)
	offsets := []time.Duration{0, 0, 0, 5 * time.Second, time.Hour, -time.Hour, 2 * time.Hour, -5 * time.Hour, 5*time.Hour + 45*time.Minute, 24 * time.Hour,
		11 * time.Minute, -20 * time.Minute, 10 * 365 * 24 * time.Hour, -4 * 365 * 24 * time.Hour, 61*time.Minute + 7*time.Second}
	for seed := range uint64(6) {
		r := rand.New(rand.NewPCG(seed, 15))
		d, err := New([]Mapping{{Topic: "f/#"}})
		if err != nil {
			t.Fatal(err)
		}
		var fs []*freezer
		for i := range 40 {
			f := &freezer{topic: fmt.Sprint("f/", i), every: int64(5+r.IntN(180)) * int64(time.Second), off: offsets[r.IntN(len(offsets))], batch: r.IntN(2) == 0}
			if r.IntN(2) == 0 {
				f.topic, f.name = "f/all", fmt.Sprint("F", i)
			}
			if r.IntN(2) == 0 {
				f.away[0] = begin + hour + r.Int64N(hour)
				f.away[1] = f.away[0] + r.Int64N(3*hour)
			}
			f.settled = begin + ClockProof + 3*f.every
			fs = append(fs, f)
		}
		check := func(list []sent) {
			for _, m := range list {
				payload := m.f.payload(m.measured)
				var first []int64
				for again := range 1 + r.IntN(2) {
					d.Decode(Message{Topic: m.f.topic, Payload: payload, Received: m.received + int64(again)*int64(3*time.Second)})
					times := d.Take()[0].Cols[0].I64
					for i, got := range times {
						off := time.Duration(got - m.measured[i])
						switch exact := m.f.off == 0 || m.f.off%(15*time.Minute) == 0; {
						case got > m.received+timeline.MaxEarly+int64(3*time.Second):
							t.Fatalf("seed %d, %s %s, %v off: a reading is %v later than its receipt", seed, m.f.topic, m.f.name, m.f.off, time.Duration(got-m.received))
						case m.f.off != 0 && m.received < m.f.settled:
						case exact && off != 0, off.Abs() > 10*time.Second:
							t.Fatalf("seed %d, %s %s, %v off, every %v: measured %v before its receipt, the time is %v off", seed, m.f.topic, m.f.name, m.f.off, time.Duration(m.f.every),
								time.Duration(m.received-m.measured[i]), off)
						}
					}
					if m.received < m.f.settled {
						continue
					}
					if first == nil {
						first = slices.Clone(times)
					} else if !slices.Equal(first, times) {
						t.Fatalf("seed %d, %s %s, %v off: the same message got two times", seed, m.f.topic, m.f.name, m.f.off)
					}
				}
			}
		}
		check(day(r, fs, begin, 6))
		wrong := wire.Clocks{}
		for _, f := range fs {
			if f.off.Abs() > 10*time.Second {
				wrong = append(wrong, wire.Clock{Device: deviceName(f.topic, f.name), Ahead: int64(f.off)})
			}
		}
		if got := d.Clocks(); len(got) != len(wrong) {
			t.Fatalf("seed %d: %d clocks are wrong, known are %v", seed, len(wrong), got)
		}
		// Time servers set all clocks right, but for some that lose their time.
		for _, f := range fs {
			f.away, f.settled = [2]int64{}, 0
			if f.off = 0; r.IntN(10) == 0 {
				f.off, f.settled = -3*time.Hour, begin+7*hour+ClockProof+3*f.every
			}
		}
		check(day(r, fs, begin+7*hour, 2))
	}
}

// Cheap clocks drift. The times follow: they are never more than some seconds after the receipt, and never two minutes before it for long.
func TestClocksThatDrift(t *testing.T) {
	const every = 10 * int64(time.Second)
	begin := time.Date(2026, 6, 1, 0, 0, 0, 0, time.UTC).UnixNano()
	for _, perDay := range []time.Duration{-30 * time.Minute, -time.Minute, 10 * time.Second, 30 * time.Minute} {
		d := newDecoder(t, Mapping{Topic: "f/#"})
		late := int64(0)
		for at := range int64(24*time.Hour) / every {
			now := begin + at*every
			clock := now + int64(perDay)/int64(24*time.Hour/time.Second)*(at*every/int64(time.Second))
			d.Decode(Message{Topic: "f/1", Payload: fmt.Appendf(nil, "freezer celsius=-18 %d", clock), Received: now})
			off := d.Take()[0].Cols[0].I64[0] - now
			if off > timeline.MaxEarly {
				t.Fatalf("%v a day, after %v: %v after the receipt", perDay, time.Duration(at*every), time.Duration(off))
			}
			if late++; off >= -wire.MaxLate {
				late = 0
			}
			if late > ClockProof/every+1 {
				t.Fatalf("%v a day, after %v: %v before the receipt, since %d readings", perDay, time.Duration(at*every), time.Duration(-off), late)
			}
		}
		if known := d.Clocks(); len(known) != 1 && perDay.Abs() > 2*time.Minute {
			t.Errorf("%v a day: known are %v", perDay, known)
		}
	}
}

func TestALateFeedKeepsItsTimestamps(t *testing.T) {
	const second = int64(time.Second)
	begin := time.Date(2026, 6, 1, 0, 0, 0, 0, time.UTC).UnixNano()
	for name, c := range map[string]struct {
		late, known, moved int64
	}{
		"40 s late":                      {late: 40},
		"at the bound":                   {late: 120},
		"moved by an earlier release":    {late: 40, known: -40},
		"a fast clock that is set right": {late: 40, known: 3600},
		"a slow clock":                   {late: 130, moved: 130},
	} {
		d := newDecoder(t, Mapping{Topic: "f/#"})
		if c.known != 0 {
			d.Know(wire.Clocks{{Device: "f/1", Ahead: c.known * second}}, begin)
		}

		var moved int64
		for now := begin; now < begin+2*ClockProof; now += 5 * second {
			sent := now - c.late*second
			d.Decode(Message{Topic: "f/1", Payload: fmt.Appendf(nil, "feed v=1 %d", sent), Received: now})
			moved = d.Take()[0].Cols[0].I64[0] - sent
		}
		if moved != c.moved*second || (len(d.Clocks()) > 0) != (c.moved != 0) {
			t.Errorf("%s: moved by %v, and the wrong clocks are %v", name, time.Duration(moved), d.Clocks())
		}
	}
}

func TestAClockInTheTopicIsPutRight(t *testing.T) {
	d, err := New([]Mapping{{Topic: "heat/{meter}/{at}", Format: "text", Stream: "heat", Time: Time{From: "{at}"}, Columns: []Column{{Name: "kw", From: "$", Type: "DOUBLE"}}}})
	if err != nil {
		t.Fatal(err)
	}
	for minute := range int64(7) {
		now := 1767247200 + 60*minute
		d.Decode(Message{Topic: fmt.Sprint("heat/m1/", now-3600), Payload: []byte("9.5"), Received: now * 1e9})
	}
	if got := d.Clocks(); !slices.Equal(got, wire.Clocks{{Device: "heat/m1/+", Ahead: -int64(time.Hour)}}) {
		t.Error(got)
	}
}

// A logger sends a stored reading behind each new one. The new ones show that its clock is right, also where receipts are whole seconds.
func TestATimeThatEqualsItsReceiptProvesTheClock(t *testing.T) {
	d, err := New([]Mapping{{Topic: "well", Format: "json", Stream: "well", Time: Time{From: "$.t"}, Columns: []Column{{Name: "m", From: "$.m", Type: "DOUBLE"}}}})
	if err != nil {
		t.Fatal(err)
	}
	for n := range int64(20) {
		now := 1767247200 + 30*n
		d.Decode(Message{Topic: "well", Payload: fmt.Appendf(nil, `{"t":%d,"m":4.2}`, now-n%2*2400), Received: now * 1e9})
	}
	if got := d.Clocks(); len(got) > 0 {
		t.Error(got)
	}
}
