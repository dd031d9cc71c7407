package engine_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/zeebo/xxh3"

	"signalbox/deploy/dev/sample"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/internal/feature"
)

// limitRow is a row of the table limits. A negative top is NULL.
type limitRow struct {
	bus, zone string
	top       int64
}

// joinRig runs one rule over the stream bus and the table limits, on virtual time.
type joinRig struct {
	*testing.T
	e     *engine.Engine
	index uint64
	now   int64
	slow  int64 // by how much the clocks of the buses are behind, µs
}

func newJoinRig(t *testing.T, level int, rule string, rows ...limitRow) *joinRig {
	opt := engine.DefaultOptions()
	opt.Level = level
	g := &joinRig{T: t, now: 1_700_000_000 * second}
	g.e = newEngine(t, opt, `CREATE TABLE limits (bus STRING, zone STRING, top BIGINT);
CREATE STREAMING TABLE totals OPTIONS (mode 'update') AS
SELECT bus, max(time) AS time, sum(passengers) AS passengers FROM STREAM bus GROUP BY bus`)
	g.declare(rule)
	g.load(rows...)
	return g
}

func (g *joinRig) declare(rule string) {
	g.Helper()
	text := "groups: [{name: g, rules: [{alert: A, " + rule + "}]}]"
	p, err := g.e.Plan(ddl.Change{Rules: []ddl.File{{Name: "r.yaml", Text: text}}})
	if err == nil {
		err = p.Commit()
	}
	if err != nil {
		g.Fatal(err)
	}
}

// load replaces the table, and returns the transitions of the next entry.
func (g *joinRig) load(rows ...limitRow) []alert.Transition {
	g.Helper()
	b := column.NewBatch(g.e.Schema("limits"), len(rows))
	for _, r := range rows {
		top := column.I64(r.top)
		if r.top < 0 {
			top = column.NullDatum
		}
		b.AppendRow(column.Str(r.bus), column.Str(r.zone), top)
	}
	if err := g.e.LoadTable("limits", g.index+1, b); err != nil {
		g.Fatal(err)
	}
	return g.after(1)
}

// after applies an entry so many seconds later, with current readings. They come from the agent depot.
func (g *joinRig) after(seconds int64, rows ...busRow) []alert.Transition {
	g.Helper()
	g.index++
	g.now += seconds * second
	in := &engine.Input{Index: g.index, Time: g.now, Clock: g.now}
	in.Certified = []engine.Certified{{Stream: "bus", LowWater: g.now, AgentsExpected: 1, AgentsComplete: 1}}
	if len(rows) > 0 {
		for i := range rows {
			rows[i].t = g.now - g.slow
		}
		origin := engine.Origin{Agent: "depot", Epoch: 1, Seq: g.index}
		in.Batches = []engine.StreamBatch{{Stream: "bus", Rows: busBatch(rows), Origin: origin}}
	}
	return slices.Clone(apply(g.T, g.e, in).Alerts)
}

func carries(bus string, passengers int64) busRow { return busRow{bus: bus, passengers: &passengers} }

// expect compares transitions with a list such as "a firing, b resolved".
func (g *joinRig) expect(got []alert.Transition, want string) {
	g.Helper()
	var list []string
	for _, tr := range got {
		list = append(list, tr.Labels[0].Value+" "+string(tr.To))
	}
	if text := strings.Join(list, ", "); text != want {
		g.Fatalf("entry %d: got %q, want %q", g.index, text, want)
	}
}

const (
	joinsLimits = "from: bus JOIN limits USING (bus), by: [bus]"
	overLimit   = joinsLimits + ", expr: passengers > top"
)

func TestJoinedRowsOfOneReadingAreJudgedTogether(t *testing.T) {
	zones := []limitRow{{"a", "town", 50}, {"a", "school", 30}, {"a", "bridge", 40}}
	for range 2 {
		slices.Reverse(zones)
		rule := overLimit + ", for: 3s, resolve: passengers < top - 10, annotations: {zone: '{{ $labels.zone }}'}"
		g := newJoinRig(t, engine.Level, rule, zones...)
		g.expect(g.after(1, carries("a", 45)), "a pending")
		fired := g.after(3, carries("a", 45))
		g.expect(fired, "a firing")
		if tr := fired[0]; tr.Limit != "30" || tr.Annotations[0].Value != "school" {
			t.Errorf("the limit is %s, of %v", tr.Limit, tr.Annotations)
		}

		g.expect(g.after(1, carries("a", 25)), "")
		g.expect(g.after(1, carries("a", 15)), "a resolved")
		g.expect(g.after(1, carries("a", 45), carries("a", 15)), "a pending, a inactive")
	}
}

func (g *joinRig) closeAlert(bus string) []alert.Transition {
	g.Helper()
	if _, err := g.e.Act(alert.Action{Do: alert.DoClose, Match: []string{"bus=" + bus}}, g.now); err != nil {
		g.Fatal(err)
	}
	return g.after(1)
}

func TestAClosedAlertStaysClosedUntilItsResultChanges(t *testing.T) {
	for _, level := range []int{feature.JoinedResults.Level() - 1, engine.Level} {
		g := newJoinRig(t, level, overLimit, limitRow{"a", "", 5})
		g.expect(g.after(1, carries("a", 9)), "a firing")
		g.expect(g.closeAlert("a"), "a resolved")
		g.e.Raise(engine.Level)
		g.e = restored(t, g.e)

		g.expect(g.load(limitRow{"a", "", 5}, limitRow{"b", "", 5}), "")
		g.expect(g.load(limitRow{"a", "", 6}), "")
		g.expect(g.load(limitRow{"a", "", 10}), "")
		g.expect(g.load(limitRow{"a", "", 5}), "a firing")
	}
}

func TestAnEventEndsByTheTimeOfItsReading(t *testing.T) {
	g := newJoinRig(t, engine.Level, overLimit+", keep_firing_for: 10s", limitRow{"a", "", 5}, limitRow{"b", "", 50})
	g.expect(g.after(1, carries("a", 9), carries("b", 9)), "a firing")
	g.after(6)
	g.expect(g.load(limitRow{"a", "", 5}, limitRow{"b", "", 5}), "b firing")

	ended := g.after(4)
	if len(ended) != 2 || ended[0].At != g.now-second || ended[1].At != g.now-second {
		t.Errorf("both should end 10 s after their readings: %+v", ended)
	}
}

func TestALoweredLimitReachesBackADay(t *testing.T) {
	for name, c := range map[string]struct {
		keys   string
		age    int64
		parked bool
		want   string
	}{
		"hours":         {age: 5 * 3600, want: "a firing"},
		"days":          {age: 25 * 3600},
		"max_age":       {keys: ", max_age: 1h", age: 5 * 3600},
		"a past event":  {keys: ", keep_firing_for: 1m", age: 70},
		"parked agents": {age: 70, parked: true},
	} {
		for _, before := range []limitRow{{"a", "", 50}, {"a", "", -1}, {"b", "", 50}} {
			t.Run(fmt.Sprint(name, before), func(t *testing.T) {
				g := newJoinRig(t, engine.Level, overLimit+c.keys, before)
				g.after(1, carries("a", 9))
				if c.parked {
					g.e.ParkAgent("depot")
				}
				g.after(c.age)
				g.expect(g.load(limitRow{"a", "", 5}), c.want)
				g.expect(g.after(60), "")
			})
		}
	}
}

func TestAKeyWithoutARowIsNotMissed(t *testing.T) {
	for _, rule := range []string{joinsLimits, "from: bus JOIN limits USING (bus), by: [bus, zone]", overLimit} {
		g := newJoinRig(t, engine.Level, rule+", absent_for: 10s", limitRow{"a", "x", 5})
		g.after(1, carries("a", 1))
		g.expect(g.load(), "")
		g.expect(g.after(100), "")

		g.e = restored(t, g.e)
		g.expect(g.load(limitRow{"a", "x", 5}), "")
		g.expect(g.after(9), "")
		g.expect(g.after(2), "a no-data")
		g.expect(g.load(limitRow{"a", "x", 6}), "")
		g.expect(g.load(), "a inactive")
	}
}

func TestAnEditDoesNotMissAKeyWithoutARow(t *testing.T) {
	g := newJoinRig(t, engine.Level, overLimit, limitRow{"a", "", 5})
	g.after(1, carries("a", 1))
	g.load()
	g.declare(overLimit + ", absent_for: 10s")
	g.expect(g.after(100), "")
}

func TestAKeyIsMissedAfterAnEditHasRemovedTheJoin(t *testing.T) {
	g := newJoinRig(t, engine.Level, joinsLimits+", absent_for: 10s", limitRow{"b", "", 5})
	g.after(1, carries("a", 1))
	g.declare("from: bus, by: [bus], absent_for: 10s")
	g.after(1, carries("a", 1))
	g.declare("from: bus, by: [bus], absent_for: 11s")
	g.expect(g.after(30), "a no-data")
}

func TestARowThatReturnsMeetsTheNewestReading(t *testing.T) {
	for _, from := range []string{"bus", "totals"} {
		rule := "from: " + from + " JOIN limits USING (bus), by: [bus], expr: passengers > top"
		g := newJoinRig(t, engine.Level, rule, limitRow{"a", "x", 5}, limitRow{"a", "y", 50})
		g.expect(g.after(1, carries("a", 9)), "a firing")
		g.expect(g.after(1, carries("a", 9)), "")
		g.expect(g.load(limitRow{"a", "x", 5}), "")
		g.expect(g.after(1, carries("a", 9)), "")
		g.expect(g.load(), "a resolved")

		g.expect(g.after(1, carries("a", -27)), "")
		g.expect(g.load(limitRow{"a", "x", 5}), "")
	}
}

// A gateway may repeat an old state together with the time at which it last saw the device.
func TestANewRowJudgesAReadingByTheRulesTime(t *testing.T) {
	for age, want := range map[string]string{"10 SECONDS": "a firing", "7 DAYS": ""} {
		from := "CREATE STREAMING TABLE polled AS SELECT *, time - INTERVAL " + age + " AS seen FROM STREAM bus"
		g := newJoinRig(t, engine.Level, overLimit)
		p, err := g.e.Plan(ddl.Change{SQL: []ddl.File{{Name: "polled.sql", Text: from}}})
		if err == nil {
			err = p.Commit()
		}
		if err != nil {
			t.Fatal(err)
		}

		g.declare("from: polled JOIN limits USING (bus), by: [bus], time: seen, expr: passengers > top")
		g.after(1, carries("a", 9))
		g.expect(g.load(limitRow{"a", "", 5}), want)
	}
}

func TestARuleOverAWatchListDoesNotRememberEveryKey(t *testing.T) {
	g := newJoinRig(t, engine.Level, overLimit, limitRow{"wanted", "", 5})
	passBy := func(first int) (snapshotBytes int) {
		var rows []busRow
		for i := range 10_000 {
			rows = append(rows, carries(fmt.Sprint("other", first+i), 9))
		}
		g.expect(g.after(1, rows...), "")

		s, err := g.e.Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		defer s.Release()
		var written bytes.Buffer
		if err := s.Write(&written); err != nil {
			t.Fatal(err)
		}
		return written.Len()
	}
	if err := g.e.Execute("DROP STREAMING TABLE totals"); err != nil {
		t.Fatal(err)
	}

	full := passBy(0)
	if later := passBy(10_000); later > full+full/10 {
		t.Errorf("keys without a row have grown the snapshot from %d to %d bytes", full, later)
	}
	g.expect(g.after(1, carries("wanted", 9)), "wanted firing")
}

// A reading of another channel has no row either, but says nothing about the key.
func TestAnUnmatchedChannelLeavesItsKeyAlone(t *testing.T) {
	rule := "from: bus JOIN limits ON bus.bus = limits.bus AND route = zone, by: [bus.bus], expr: passengers > top"
	g := newJoinRig(t, engine.Level, rule, limitRow{"a", "x", 5})
	g.expect(g.after(1, busRow{bus: "a", route: "x", passengers: i64(9)}), "a firing")
	g.expect(g.after(1, busRow{bus: "a", route: "y", passengers: i64(1)}), "")
	g.expect(g.load(limitRow{"a", "x", 6}), "")
}

func TestALoweredLimitIgnoresAZoneThatTheBusHasLeft(t *testing.T) {
	const inZone = "from: bus JOIN limits ON route = zone, expr: passengers > top"
	for _, c := range []struct{ rule, next, want string }{
		{inZone + ", by: [bus.bus]", "x", "a firing"},
		{inZone + ", by: [bus.bus]", "outside", ""},
		{inZone + ", by: [bus.bus, zone]", "outside", ""},
		{inZone + ", by: [bus.bus, zone]", "y", ""},
		{"from: bus JOIN limits USING (bus), expr: passengers > top, by: [bus, zone]", "x", "a firing"},
	} {
		t.Run(c.rule+" "+c.next, func(t *testing.T) {
			g := newJoinRig(t, engine.Level, c.rule, limitRow{"a", "x", 50}, limitRow{"a", "y", 50})
			g.after(1, busRow{bus: "a", route: "x", passengers: i64(9)})
			g.after(60, busRow{bus: "a", route: c.next, passengers: i64(9)})
			g.after(3600)
			g.e = restored(t, g.e)
			g.expect(g.load(limitRow{"a", "x", 5}, limitRow{"a", "y", 50}), c.want)
		})
	}
}

// referenceBus is the slow reference for one bus of a rule with overLimit.
type referenceBus struct {
	passengers int64
	heard      bool
	result     string
	firing     bool
}

// judge evaluates the last reading. Unless that is new, only another result has an effect.
func (b *referenceBus) judge(name string, table []limitRow, isNew bool) {
	result := "no row"
	for _, row := range table {
		if row.bus == name && b.passengers > row.top {
			result = "true"
		} else if row.bus == name && result != "true" {
			result = "false"
		}
	}
	if b.heard && (isNew || result != b.result) {
		b.result = result
		b.firing = result == "true"
	}
}

// The second engine is restarted, and its table has rows that match no bus. Both must emit the same.
func TestJoinedRulesMatchAReference(t *testing.T) {
	names := []string{"a", "b", "c"}
	for seed := range sample.Count(t, 100) {
		random := rand.New(rand.NewPCG(uint64(seed), 1))
		plain, disturbed := newJoinRig(t, engine.Level, overLimit), newJoinRig(t, engine.Level, overLimit)
		buses := map[string]*referenceBus{"a": {}, "b": {}, "c": {}}
		var table []limitRow

		for step := range 80 {
			name := names[random.IntN(len(names))]
			bus := buses[name]
			var got, other []alert.Transition
			switch action := random.IntN(10); {
			case action < 3:
				bus.passengers, bus.heard = random.Int64N(10), true
				bus.judge(name, table, true)
				wait := 1 + random.Int64N(40)
				got = plain.after(wait, carries(name, bus.passengers))
				other = disturbed.after(wait, carries(name, bus.passengers))
			case action < 5 && bus.firing:
				bus.firing = false
				got, other = plain.closeAlert(name), disturbed.closeAlert(name)
			default:
				if action%2 == 0 && len(table) > 0 {
					at := random.IntN(len(table))
					table = slices.Delete(table, at, at+1)
				} else if action < 9 {
					table = append(table, limitRow{name, fmt.Sprint(step), random.Int64N(10)})
				}
				for _, name := range names {
					buses[name].judge(name, table, false)
				}
				padded := append(slices.Clone(table), limitRow{"nobody", "", int64(step)})
				slices.Reverse(padded)
				got, other = plain.load(table...), disturbed.load(padded...)
			}
			if random.IntN(8) == 0 {
				disturbed.e = restored(t, disturbed.e)
			}

			if !slices.Equal(alert.AppendTransitions(nil, got), alert.AppendTransitions(nil, other)) {
				t.Fatalf("seed %d, step %d: %+v, but with restarts and other rows %+v", seed, step, got, other)
			}
			active := plain.e.ActiveAlerts()
			for _, name := range names {
				fires := slices.ContainsFunc(active, func(a alert.Active) bool { return a.Labels[0].Value == name })
				if fires != buses[name].firing {
					t.Fatalf("seed %d, step %d: %s fires: %t, want %+v with %v", seed, step, name, fires, buses[name], table)
				}
			}
		}
	}
}

// As above, for rules with timers and zones, which have no reference.
func TestJoinedRulesIgnoreRestartsAndOtherRows(t *testing.T) {
	const inZone = "from: bus JOIN limits ON route = zone, by: [bus.bus], expr: passengers > top"
	rules := []string{overLimit + ", for: 20s", overLimit + ", keep_firing_for: 30s", overLimit + ", absent_for: 40s",
		overLimit + ", resolve: passengers < top - 2", joinsLimits + ", absent_for: 40s", inZone + ", for: 20s"}
	for seed := range sample.Count(t, 10*len(rules)) {
		random, rule := rand.New(rand.NewPCG(uint64(seed), 2)), rules[int(seed)%len(rules)]
		plain, disturbed := newJoinRig(t, engine.Level, rule), newJoinRig(t, engine.Level, rule)
		var table []limitRow

		for step := range 80 {
			name, zone := fmt.Sprint("b", random.IntN(3)), fmt.Sprint("z", random.IntN(3))
			var got, other []alert.Transition
			switch action := random.IntN(10); {
			case action < 4:
				wait, reading := 1+random.Int64N(30), busRow{bus: name, route: zone, passengers: new(random.Int64N(10))}
				got, other = plain.after(wait, reading), disturbed.after(wait, reading)
			case action < 6:
				got = plain.after(1)
				other = disturbed.load(append(slices.Clone(table), limitRow{"nobody", "nowhere", int64(step)})...)
			default:
				table = append(table, limitRow{name, zone, random.Int64N(10)})
				table = table[max(0, len(table)-4):]
				got, other = plain.load(table...), disturbed.load(table...)
			}
			if random.IntN(8) == 0 {
				disturbed.e = restored(t, disturbed.e)
			}

			if !slices.Equal(alert.AppendTransitions(nil, got), alert.AppendTransitions(nil, other)) {
				t.Fatalf("%s, seed %d, step %d: %+v, but disturbed %+v", rule, seed, step, got, other)
			}
		}
	}
}

func TestTheValueOfASilenceIsEvaluatedWhenItFires(t *testing.T) {
	const silence = ", absent_for: 10s, value: unix_timestamp(now()) - unix_timestamp(time)"
	for rule, want := range map[string]string{
		"from: bus, by: [bus]" + silence:                           "12",
		joinsLimits + silence:                                      "12",
		overLimit + silence:                                        "12",
		"from: bus, by: [bus], absent_for: 10s, value: passengers": "1",
		"from: bus, by: [bus], absent_for: 10s":                    "",
	} {
		for _, sendsAgain := range [][]busRow{nil, {carries("a", 1)}} {
			g := newJoinRig(t, engine.Level, rule, limitRow{"a", "", 5})
			g.after(1, carries("a", 1))
			g.e = restored(t, g.e)
			if got := g.after(12, sendsAgain...); len(got) == 0 || got[0].To != alert.NoData || got[0].Value != want {
				t.Errorf("%s: got %+v, want the value %q", rule, got, want)
			}
		}
	}
}

// It takes a minute of readings to prove that a clock is slow. A key from a replay does not need that again.
func TestAKnownKeyKeepsTheErrorOfItsClock(t *testing.T) {
	const rule = "from: bus, by: [bus], expr: passengers > 100, absent_for: 20s"
	replayed, g := newJoinRig(t, engine.Level, rule), newJoinRig(t, engine.Level, rule)
	replayed.slow, g.slow = 3600*second, 3600*second
	for range 20 {
		replayed.after(5, carries("a", 1))
		g.after(5)
	}

	p, err := g.e.Plan(ddl.Change{})
	if err == nil {
		keys := p.KnownKeys(replayed.e, "g/A")
		err = g.e.AddKnownKeys("g/A", p.Next.Rules[0].Fingerprint(), keys, func(string) bool { return false })
	}
	if err != nil {
		t.Fatal(err)
	}

	for range 8 {
		g.expect(g.after(5, carries("a", 1)), "")
	}
	g.expect(g.after(30), "a no-data")
}

// Snapshots do not store the query of a rule, so its output must not depend on the rows that it has seen before.
func TestARestoredRuleJudgesARevisionThatJoinsNothingAlike(t *testing.T) {
	const rule = "from: totals t JOIN limits l ON t.bus = l.bus AND t.passengers < 10 * l.top, by: [t.bus], expr: passengers > top"
	transitions := func(restores bool) string {
		g := newJoinRig(t, engine.Level, rule, limitRow{"a", "x", 5})
		g.expect(g.after(1, carries("a", 9)), "a firing")
		if restores {
			g.e = throughSnapshot(t, g.e, engine.DefaultOptions())
		}
		list := g.after(1, carries("a", 90))
		return fmt.Sprintf("%+v, %x", list, xxh3.Hash(goldenBytes(t, g.e)))
	}
	if running, restored := transitions(false), transitions(true); running != restored {
		t.Errorf("a running node has %s\na restored node has %s", running, restored)
	}
}
