package fsm_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"signalbox/core/fsm"
	"signalbox/core/fsm/outbox"
	"signalbox/deploy/dev/testlog"
	"signalbox/edge/wire"
	"signalbox/engine"
)

const clockRules = `groups:
  - name: g
    rules:
      - {alert: Full, from: bus, expr: passengers >= 2, resolve: passengers < 0, by: [bus]}
      - {alert: Long, from: bus, expr: passengers >= 0, by: [bus], for: 10s}
`

// clockRun is a machine whose clock somebody sets, and a copy that is restored from its snapshot before every entry.
type clockRun struct {
	t        *testing.T
	m        *fsm.Machine
	index    uint64
	now, off int64 // the right time, and how far the clock is from it, µs
	alerts   []string
	last     int64
	notices  []string
}

func (c *clockRun) machine(first bool) *fsm.Machine {
	o := engine.DefaultOptions()
	o.DefaultLateness = 24 * time.Hour.Microseconds()
	opts := fsm.Options{Engine: o, Outbox: outbox.Options{}}
	if first {
		opts.Log = testlog.Messages(func(text string) { c.notices = append(c.notices, text) })
		opts.Observe = func(_ uint64, at int64, out *engine.Output) {
			if at <= c.last {
				c.t.Errorf("hybrid time went from %d to %d", c.last, at)
			}
			c.last = at
			for _, a := range out.Alerts {
				if !a.Historical && a.Labels[0].Value == "third" {
					c.alerts = append(c.alerts, fmt.Sprintf("%s %s@%d", a.Rule, a.To, (c.now-clockStart)/second))
				}
			}
		}
	}
	m, err := fsm.New(opts)
	if err != nil {
		c.t.Fatal(err)
	}
	return m
}

const clockStart = 1_700_000_000 * second

func (c *clockRun) entry(items ...fsm.Item) {
	c.t.Helper()
	c.index++
	data := fsm.EncodeEntry(nil, fsm.Header{Clock: c.now + c.off}, items)
	other := c.machine(false)
	if c.index > 1 {
		if err := other.Restore(bytes.NewReader(snapshot(c.t, c.m))); err != nil {
			c.t.Fatal(err)
		}
	}
	apply(c.t, other, c.index, data)
	for _, r := range apply(c.t, c.m, c.index, data) {
		if r.Verdict != fsm.Applied {
			c.t.Fatalf("entry %d: %+v", c.index, r)
		}
	}
	_, want := c.m.Chain()
	if _, got := other.Chain(); got != want {
		c.t.Fatalf("entry %d: a node restored from a snapshot differs", c.index)
	}
}

// TestAClockThatWasWrongForAWhile sets the cluster's clock an hour ahead or back and then right. Alerts come when their
// readings do as soon as it is right, a silent agent is noticed, and every reading counts once.
func TestAClockThatWasWrongForAWhile(t *testing.T) {
	for _, off := range []time.Duration{time.Hour, -time.Hour, 8 * time.Second} {
		t.Run(off.String(), func(t *testing.T) {
			c := &clockRun{t: t, now: clockStart, off: max(0, off.Microseconds())}
			c.m = c.machine(true)
			hello := func(a string) fsm.Item {
				return fsm.GrantItem(&wire.Hello{Protocol: wire.Protocol, Agent: a, Install: [16]byte{1}})
			}
			c.entry(fsm.RaiseItem(engine.Level), sqlItem(pipeline), hello("a"), hello("b"))
			c.entry(rulesItem(clockRules))
			seq := uint64(0)
			send := func(seconds int, bus string) {
				for range seconds {
					c.now += second
					seq++
					idle := (c.now + c.off) * 1000
					c.entry(batch(t, "a", 1, seq, body(t, "bus", bus, 3, c.now, wire.Live)))
					if seq < 30 {
						c.entry(fsm.HeartbeatItem("b", &wire.Heartbeat{Epoch: 1, Others: idle, Frontiers: []wire.Frontier{{Stream: "bus", MaxTime: idle, LowWater: idle}}}))
					}
				}
			}
			send(10, "first")
			c.off = off.Microseconds()
			send(15, "second")
			c.off = 0
			send(60, "third") // from 26 s on
			want := "Full firing@26 Long pending@26 Long firing@36"
			if got := strings.Join(c.alerts, " "); got != want {
				t.Errorf("alerts after the clock was right: %s\nwant %s", got, want)
			}
			s := c.m.Status()
			if n := uint64(85 * 3); s.Counters.Applied != n || s.Counters.Received != n || s.Engine.Late != 0 {
				t.Errorf("%d readings were sent; received %d, applied %d, late %d, rejected %v", n, s.Counters.Received, s.Counters.Applied, s.Engine.Late, s.Engine.Rejected)
			}
			if b := s.Agents[1]; b.State != "offline" {
				t.Errorf("an agent that has been silent for a minute is %q", b.State)
			}
			if set := strings.Contains(strings.Join(c.notices, "\n"), "clock was set"); set != (off.Abs() > time.Minute) {
				t.Errorf("the log says %q", c.notices)
			}
			b, _, err := c.m.Query(t.Context(), "SELECT CAST(sum(n) AS BIGINT) FROM load", engine.QueryLimits{})
			if err != nil {
				t.Fatal(err)
			}
			if n := b.Cols[0].I64[0]; n < 75*3 { // the last windows are open
				t.Errorf("windows counted %d readings", n)
			}
		})
	}
}

// TestAnAlertOutlivesAClockThatIsSetBack: the agent goes by the cluster's clock, also when that is wrong. What was certified
// before is the future now: it does not say that the devices have been silent since.
func TestAnAlertOutlivesAClockThatIsSetBack(t *testing.T) {
	c := &clockRun{t: t, now: clockStart}
	c.m = c.machine(true)
	c.entry(fsm.RaiseItem(engine.Level), sqlItem(pipeline), fsm.GrantItem(&wire.Hello{Protocol: wire.Protocol, Agent: "a", Install: [16]byte{1}}))
	c.entry(rulesItem(clockRules))
	for seq := range uint64(40) {
		if c.now += second; seq == 20 {
			c.off = -24 * time.Hour.Microseconds()
		}
		c.entry(batch(t, "a", 1, seq+1, body(t, "bus", "third", 3, c.now+c.off, wire.Live)))
	}
	if got, want := strings.Join(c.alerts, " "), "Full firing@1 Long pending@1 Long firing@11"; got != want {
		t.Errorf("alerts: %s\nwant %s", got, want)
	}
}

// TestAClockThatGetsTheTimeLate: after a night without power a small computer starts with the time of the evening, and NTP sets it
// right. A computer that slept is the same. From then on readings have their own times, and nobody was silent.
func TestAClockThatGetsTheTimeLate(t *testing.T) {
	for _, night := range []time.Duration{2 * time.Minute, 10 * time.Hour, 400 * 24 * time.Hour} {
		c := &clockRun{t: t, now: clockStart}
		c.m = c.machine(true)
		c.entry(fsm.RaiseItem(engine.Level), sqlItem("CREATE STREAM bus (time TIMESTAMP, bus STRING, passengers BIGINT); CREATE STREAMING TABLE seen AS SELECT time, bus FROM STREAM bus"),
			fsm.GrantItem(&wire.Hello{Protocol: wire.Protocol, Agent: "a", Install: [16]byte{1}}))
		c.entry(rulesItem("groups:\n  - name: g\n    rules:\n      - {alert: Silent, from: bus, by: [bus], absent_for: 1m}\n"))
		for seq := range uint64(150) {
			if c.now += second; seq == 20 {
				c.now += night.Microseconds()
			}
			b := body(t, "bus", "third", 1, c.now, wire.Live)
			c.entry(batch(t, "a", 1, seq+1, b))
			rows, _, err := c.m.Query(t.Context(), "SELECT CAST(max(time) AS BIGINT) FROM seen", engine.QueryLimits{})
			if err != nil {
				t.Fatal(err)
			}
			if got := rows.Cols[0].I64[0] * second; got != c.now-c.now%second {
				t.Fatalf("%s: reading %d has a time that is %s off", night, seq, time.Duration(got-c.now)*time.Microsecond)
			}
		}
		if len(c.alerts) > 0 {
			t.Errorf("%s: %v", night, c.alerts)
		}
	}
}

// TestAWrongDateEndsNoWindows: a machine has next year's date for some seconds, and its agent gives it to the readings. The windows
// of today are still open when the date is right again.
func TestAWrongDateEndsNoWindows(t *testing.T) {
	c := &clockRun{t: t, now: clockStart}
	c.m = c.machine(true)
	c.entry(fsm.RaiseItem(engine.Level), sqlItem(pipeline), fsm.GrantItem(&wire.Hello{Protocol: wire.Protocol, Agent: "a", Install: [16]byte{1}}))
	for seq := range uint64(100) {
		if c.now += second; seq == 20 {
			c.off = 365 * 24 * time.Hour.Microseconds()
		} else if seq == 40 {
			c.off = 0
		}
		c.entry(batch(t, "a", 1, seq+1, body(t, "bus", "third", 3, c.now+c.off, wire.Live)))
	}
	if s := c.m.Status(); s.Engine.Late != 0 || s.Counters.Applied != 300 {
		t.Errorf("%d readings are late, %d applied", s.Engine.Late, s.Counters.Applied)
	}
	b, _, err := c.m.Query(t.Context(), "SELECT CAST(sum(n) AS BIGINT) FROM load WHERE start < TIMESTAMP '2024-01-01'", engine.QueryLimits{})
	if err != nil {
		t.Fatal(err)
	}
	if n := b.Cols[0].I64[0]; n < 65*3 { // the last windows are open
		t.Errorf("the windows of today have %d readings of 240", n)
	}
}
