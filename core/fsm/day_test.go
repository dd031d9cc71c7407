package fsm_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"signalbox/core/fsm"
	"signalbox/core/fsm/outbox"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/raftstore"
)

// A day of a fleet on virtual time: each bus has an agent and sends a reading every ten seconds, through outages, duplicates, disorder,
// wrong clocks and failovers. What the alerts do is compared with a slow reference, second by second.
//
// By default it is a part of the day with few buses; SIGNALBOX_DAY=full is all of it with 2,000.

// dayRule is a rule in numbers, for the reference.
type dayRule struct {
	name        string
	over, under int64 // fires above, is cleared at or below
	hold, keep  int64 // seconds
	alone       bool  // silence clears it
}

var dayRules = []dayRule{{"Full", 59, 53, 0, 2, false}, {"Long", 40, 40, 25, 0, false}, {"Crowd", 55, 55, 0, 65, true}}

const dayYAML = `groups:
  - name: day
    rules:
      - {alert: Full, from: bus, expr: passengers >= 60, resolve: passengers < 54, keep_firing_for: 2s, by: [bus]}
      - {alert: Long, from: bus, expr: passengers > 40, for: 25s, by: [bus]}
      - {alert: Crowd, from: bus, expr: passengers > 55, keep_firing_for: 65s, by: [bus]}
`

// dayReading is what a bus measured; at is its time as the alerts have to judge it, in seconds since the start.
type dayReading struct {
	at         int64
	device     int64 // µs, what its clock says
	passengers int64 // -1 = a position without a count
}

// dayChange is a transition, in seconds since the start.
type dayChange struct {
	at int64
	to alert.State
}

type dayBus struct {
	name     string
	skew     int64 // µs
	load     int64
	away     [2]int64 // seconds: without a network
	faulty   [2]int64 // seconds: the counter is silent
	queue    []dayReading
	held     *dayReading // comes after the next one
	seq      uint64
	last     fsm.Item // sent again now and then
	heard    []dayReading
	newest   int64
	outages  [][2]int64
	answered int64 // second of the last word
}

type day struct {
	t       *testing.T
	rng     *rand.Rand
	start   int64 // µs
	buses   []*dayBus
	m       *fsm.Machine
	index   uint64
	term    uint64
	clock   int64 // µs by which the leader is ahead
	got     map[string][]dayChange
	seqs    map[string]uint64
	skipped int
}

func (d *day) machine() *fsm.Machine {
	m, err := fsm.New(fsm.Options{Engine: engine.DefaultOptions(), Outbox: outbox.Options{MaxBytes: 1 << 20}, Observe: d.observe})
	if err != nil {
		d.t.Fatal(err)
	}
	return m
}

func (d *day) observe(_ uint64, _ int64, out *engine.Output) {
	for _, a := range out.Alerts {
		if a.Seq != d.seqs[a.ID]+1 {
			d.t.Fatalf("%s %v: number %d after %d", a.Rule, a.Labels, a.Seq, d.seqs[a.ID])
		}
		d.seqs[a.ID] = a.Seq
		if !a.Historical && a.From != a.To {
			key := a.Rule + " " + a.Labels[0].Value
			d.got[key] = append(d.got[key], dayChange{(a.At - d.start) / second, a.To})
		}
	}
}

func (d *day) entry(now int64, items ...fsm.Item) {
	d.index++
	data := fsm.EncodeEntry(nil, fsm.Header{Clock: d.start + now*second + d.clock}, items)
	if res, ok := d.m.Apply(raftstore.Entry{Index: d.index, Term: d.term, Data: data}).([]fsm.Result); !ok {
		d.t.Fatalf("entry %d gave no results", d.index)
	} else {
		for _, r := range res {
			if r.Verdict != fsm.Applied && r.Verdict != fsm.Duplicate {
				d.t.Fatalf("entry %d: %+v", d.index, r)
			}
		}
	}
}

// failover continues with what another node has; its clock is a little different.
func (d *day) failover(now int64) {
	if d.m != nil {
		snap := snapshot(d.t, d.m)
		d.m = d.machine()
		if err := d.m.Restore(bytes.NewReader(snap)); err != nil {
			d.t.Fatal(err)
		}
	} else {
		d.m = d.machine()
	}
	d.term++
	d.clock = d.rng.Int64N(3*second) - 3*second/2
	d.entry(now, fsm.LeaderReadyItem(fsm.LeaderReady{Term: d.term, Node: fmt.Sprint("n", d.term%3)}))
}

var dayColumns = &column.Schema{Name: "bus", Time: 0, Fields: []column.Field{{Name: "time", Type: column.Of(column.TimestampNS)},
	{Name: "bus", Type: column.Of(column.String)}, {Name: "passengers", Type: column.Of(column.BigInt)}}}

// batch seals readings. Nothing older than low is unsent.
func (d *day) batch(b *dayBus, now int64, lane wire.Lane, low int64, list ...dayReading) fsm.Item {
	rows := column.NewBatch(dayColumns, len(list))
	newest := int64(0)
	for _, r := range list {
		p := column.I64(r.passengers)
		if r.passengers < 0 {
			p = column.NullDatum
		}
		rows.AppendRow(column.I64(r.device*1000), column.Str(b.name), p)
		newest = max(newest, r.device*1000)
	}
	frame, err := wire.EncodeFrame(nil, rows)
	if err != nil {
		d.t.Fatal(err)
	}
	out, err := wire.AppendBatch(nil, &wire.Batch{Lane: lane, Received: (d.start + now*second) * 1000, Frames: [][]byte{frame},
		Frontiers: []wire.Frontier{{Stream: "bus", MaxTime: newest, LowWater: low * 1000}}})
	if err != nil {
		d.t.Fatal(err)
	}
	b.seq++
	b.last = batch(d.t, b.name, 1, b.seq, out)
	return b.last
}

func within(s [2]int64, now int64) bool { return now >= s[0] && now < s[1] }

// measure lets a bus take a reading.
func (d *day) measure(b *dayBus, now int64) {
	if d.rng.IntN(4) == 0 {
		b.load = d.rng.Int64N(80)
	}
	p := b.load + d.rng.Int64N(5)
	if d.rng.IntN(10) == 0 {
		p = -1
	}
	b.queue = append(b.queue, dayReading{at: now, device: d.start + now*second + b.skew, passengers: p})
}

// send is what the agent of a bus says in this second.
func (d *day) send(b *dayBus, now int64) (items []fsm.Item) {
	if b.seq > 0 && d.rng.IntN(100) == 0 {
		items = append(items, b.last) // its acknowledgement got lost
	}
	var old []dayReading
	for len(b.queue) > 0 && now-b.queue[0].at > 60 { // a backlog: history
		old, b.queue = append(old, b.queue[0]), b.queue[1:]
	}
	low := d.start + (now-1)*second
	if len(old) > 0 {
		low = old[0].device
	}
	live := b.queue
	if b.queue = nil; b.held != nil {
		live, b.held = append(live, *b.held), nil
	} else if len(live) == 1 && d.rng.IntN(30) == 0 {
		b.held, live = &live[0], nil
	}
	for _, r := range live {
		items = append(items, d.batch(b, now, wire.Live, min(low, r.device), r))
		d.hear(b, now, r)
		if d.rng.IntN(50) == 0 { // the broker delivered it twice
			items = append(items, d.batch(b, now, wire.Live, min(low, r.device), r))
		}
	}
	if len(old) > 0 {
		items = append(items, d.batch(b, now, wire.Backlog, d.start+(now-1)*second, old...))
	}
	if len(items) > 0 || now-b.answered >= 5 || now == b.away[0]-1 {
		b.answered = now
		if b.held != nil {
			low = min(low, b.held.device)
		}
		items = append(items, fsm.HeartbeatItem(b.name, &wire.Heartbeat{Epoch: 1, Sent: b.seq, Frontiers: []wire.Frontier{{Stream: "bus", MaxTime: low * 1000, LowWater: low * 1000}}}))
	}
	return items
}

// hear notes for the reference which readings count: those that are not older than a minute for the cluster, nor than the last one.
func (d *day) hear(b *dayBus, now int64, r dayReading) {
	switch {
	case r.device > d.start+(now+10)*second: // its clock is ahead: the receipt counts. One that was held for long says a time of the past
		r.at = now
	case b.skew > 0:
		r.at += b.skew / second
	}
	if r.at < b.newest || r.at*second < now*second+d.clock-60*second {
		d.skipped++
		return
	}
	b.newest, b.heard = r.at, append(b.heard, r)
}

func (d *day) run(buses int, seconds int64) {
	d.failover(0)
	d.entry(0, sqlItem("CREATE STREAM bus (time TIMESTAMP, bus STRING, passengers BIGINT);"))
	d.entry(0, rulesItem(dayYAML))
	for i := range buses {
		b := &dayBus{name: fmt.Sprintf("bus-%04d", i), newest: -1 << 40, away: [2]int64{-1, -1}, faulty: [2]int64{-1, -1}}
		switch i % 20 {
		case 3:
			b.skew = 3 * second
		case 7:
			b.skew = 120 * second
		case 11:
			b.skew = -3600 * second
		}
		d.buses = append(d.buses, b)
		d.entry(0, fsm.GrantItem(&wire.Hello{Protocol: wire.Protocol, Agent: b.name, Install: [16]byte{byte(i), byte(i >> 8), 1}}))
	}
	for now := int64(1); now <= seconds; now++ {
		if now%700 == 0 {
			d.failover(now)
		}
		items := []fsm.Item{fsm.TickItem()}
		for i, b := range d.buses {
			d.plan(b, now)
			if now%10 == int64(i%10) && !within(b.faulty, now) {
				d.measure(b, now)
			}
			if !within(b.away, now) {
				items = append(items, d.send(b, now)...)
			}
			if len(items) > fsm.MaxItems-100 {
				d.entry(now, items...)
				items = items[:0]
			}
		}
		d.entry(now, items...)
	}
}

// plan begins outages and faults, some minutes apart.
func (d *day) plan(b *dayBus, now int64) {
	if now < max(b.away[1], b.faulty[1])+300 || d.rng.IntN(600) > 0 {
		return
	}
	if d.rng.IntN(3) == 0 {
		b.faulty = [2]int64{now, now + 30 + d.rng.Int64N(300)}
		return
	}
	if b.skew < 0 {
		return // how far its clock is behind would have to be learnt again
	}
	b.away = [2]int64{now + 1, now + 6 + d.rng.Int64N(20)*d.rng.Int64N(60)}
	b.outages = append(b.outages, b.away)
}

// lostAt reports whether nobody knows what a bus said at a time, because its agent was away and had not certified it.
func (b *dayBus) lostAt(at int64) bool {
	return slices.ContainsFunc(b.outages, func(o [2]int64) bool { return o[0]-2 <= at && at < o[1] })
}

// reference steps through every second of a bus. It knows nothing of the engine.
func (b *dayBus) reference(r dayRule, end int64) (out []string) {
	const (
		off = iota
		waits
		fires
	)
	state, since, seen, cleared, i := off, int64(0), int64(0), int64(-1), 0
	say := func(now int64, what string) { out = append(out, fmt.Sprintf("%s@%d", what, now)) }
	due := func(now int64) { // what has lasted long enough
		if state == waits && now-since >= r.hold {
			state = fires
			say(now, "firing")
		}
		known := !b.lostAt(seen + r.keep)
		if state == fires && (cleared >= 0 && now-cleared >= r.keep || cleared < 0 && r.alone && known && now-seen >= r.keep) {
			state, cleared = off, -1
			say(now, "resolved")
		}
	}
	for now := range end {
		for ; i < len(b.heard) && b.heard[i].at <= now; i++ {
			p := b.heard[i].passengers
			yes, no := p > r.over, p >= 0 && p <= r.under
			if b.lostAt(seen + r.keep) { // it was away: silence counts anew
				seen = now
			}
			if yes {
				seen, cleared = now, -1
			}
			switch {
			case state == off && yes && r.hold > 0:
				state, since = waits, now
				say(now, "pending")
			case state == off && yes:
				state = fires
				say(now, "firing")
			case state == waits && p >= 0 && !yes:
				state = off
				say(now, "inactive")
			case state == fires && no && cleared < 0:
				cleared = now
			}
			due(now)
		}
		due(now)
	}
	return out
}

func TestADayOfAFleet(t *testing.T) {
	buses, seconds := 60, int64(5400)
	if os.Getenv("SIGNALBOX_DAY") == "full" {
		buses, seconds = 2000, 86400
	}
	aDay(t, 11, buses, seconds)
}

func aDay(t *testing.T, seed uint64, buses int, seconds int64) {
	d := &day{t: t, rng: rand.New(rand.NewPCG(seed, 5)), start: 1_700_000_000 * second, got: map[string][]dayChange{}, seqs: map[string]uint64{}}
	d.run(buses, seconds)
	all, wrong := 0, 0
	until := seconds - 200
	for _, b := range d.buses {
		from := int64(0)
		if b.skew < 0 {
			from = 1200 // its clock has to be known first
		}
		for _, r := range dayRules {
			var got []string
			for _, a := range d.got[r.name+" "+b.name] {
				if a.at >= from && a.at < until {
					got = append(got, fmt.Sprintf("%s@%d", a.to, a.at))
				}
			}
			want := slices.DeleteFunc(b.reference(r, until), func(s string) bool {
				var at int64
				_, _ = fmt.Sscanf(s[strings.Index(s, "@")+1:], "%d", &at)
				return at < from
			})
			if all += len(want); b.skew != 0 {
				got, want = states(got), states(want)
			}
			// At the edges a wrong clock brings one more or one less.
			if !slices.Equal(got, want) && (b.skew == 0 || !strings.Contains(strings.Join(got, " "), strings.Join(want[1:len(want)-1], " "))) {
				if wrong++; wrong < 4 {
					t.Errorf("%s of %s (clock %d s ahead, away %v):\n got %v\nwant %v", r.name, b.name, b.skew/second, b.outages, got, want)
				}
			}
		}
	}
	if t.Logf("%d buses, %d s: %d transitions, %d readings came too late to count", buses, seconds, all, d.skipped); wrong > 0 || all < buses*10 {
		t.Errorf("%d of %d alerts differ from the reference", wrong, buses*len(dayRules))
	}
}

// states leaves out the times, which a wrong clock changes a little. So it does not say either whether a pending alert fired when the
// reading that ends it came in the same second.
func states(list []string) (out []string) {
	last := int64(0)
	for _, s := range list {
		what, when, _ := strings.Cut(s, "@")
		at, _ := strconv.ParseInt(when, 10, 64)
		if n := len(out) - 1; what == "resolved" && at-last <= 1 && n > 0 && out[n-1] == "pending" {
			out[n] = "inactive"
			continue
		}
		out, last = append(out, what), at
	}
	return out
}
