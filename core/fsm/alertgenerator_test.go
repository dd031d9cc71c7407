package fsm_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"signalbox/engine"
)

var ruleSeeds = flag.Uint64("rule-seeds", 2, "seeds of TestGeneratedRules")

const generatedTables = `
CREATE STREAMING TABLE latest AS SELECT bus, max(time) AS time, max_by(n, time) AS n FROM STREAM door WHERE n >= 0 GROUP BY bus;
CREATE STREAMING TABLE sparse AS
SELECT bus, max(time) AS time, max_by(n, time) FILTER (WHERE n >= 0) AS n FROM STREAM door GROUP BY bus;
CREATE STREAMING TABLE newest AS SELECT * FROM STREAM door QUALIFY row_number() OVER (PARTITION BY bus ORDER BY time DESC) = 1;
CREATE STREAMING TABLE copied AS SELECT time, bus, n FROM STREAM door;
CREATE STREAMING TABLE valid AS SELECT time, bus, n FROM STREAM door WHERE n >= 0;
CREATE STREAMING TABLE full AS SELECT time, bus, n FROM STREAM door WHERE nullif(n, -1) >= 60;
CREATE STREAMING TABLE peaks AS SELECT window.start AS time, bus, max(n) AS n
FROM STREAM door WATERMARK time DELAY OF INTERVAL 2 SECONDS GROUP BY window(time, '10 seconds'), bus;`

// The ways in which the readings of a bus reach the core.
const (
	undisturbed = "undisturbed"
	tunnels     = "tunnels"
	disorder    = "disorder" // some readings arrive after the next one
	doubled     = "doubled"  // some readings arrive again, with the same timestamp
)

func generateRule(r *rand.Rand, n int) generatedRule {
	sources := []string{"door", "latest", "sparse", "newest", "copied", "valid", "full", "peaks"}
	rule := generatedRule{name: fmt.Sprint("R", n), from: sources[n%len(sources)]}
	sometimes := func(oneIn int, least, most int64) int64 {
		if r.IntN(oneIn) > 0 {
			return 0
		}
		return least + r.Int64N(most-least)
	}

	switch {
	case r.IntN(5) == 0 && rule.from != "full":
		rule.absent = 12 + r.Int64N(20)
	case r.IntN(2) == 0 && rule.from == "door":
		rule.age = 2 + r.Int64N(5)
	default:
		rule.hysteresis = r.IntN(3) == 0
		rule.hold = sometimes(2, 1, 30)
		rule.keep = sometimes(3, 1, 30)
		rule.maxAge = sometimes(5, 300, 400)
	}
	return rule
}

// generatedBus draws readings, and sends them in the way of its history.
type generatedBus struct {
	*rand.Rand
	link     *link
	history  string
	interval int64
	readings []count

	level    int64
	switches int64    // when the link fails or returns
	resumes  int64    // when the bus ends a pause in its readings
	delayed  []sample // sent after the next reading
}

func (b *generatedBus) step(w *network) {
	at := w.seconds()
	if b.history == tunnels && at >= b.switches {
		b.link.down = !b.link.down
		b.link.capacity = []int{3, 10, 1000}[b.IntN(3)]
		b.switches = at + 40 + b.Int64N(70)
	}

	if b.IntN(90) == 0 {
		b.resumes = at + b.Int64N(40)
	}
	if at%b.interval != 0 || at < b.resumes {
		return
	}

	if b.Int64N(2+12/b.interval) == 0 {
		b.level = []int64{10, 10, 50, 70, 70}[b.IntN(5)]
	}
	n := b.level + b.Int64N(10)
	if b.IntN(10) == 0 {
		n = -1
	}
	b.send(w, n)
}

func (b *generatedBus) send(w *network, n int64) {
	b.readings = append(b.readings, count{w.seconds(), n})
	x := sample{"door", b.link.name, w.clock, n}

	disturbed := b.IntN(6) == 0
	if disturbed && b.history == disorder && b.delayed == nil {
		b.delayed = []sample{x}
		return
	}

	b.link.live = append(append(b.link.live, x), b.delayed...)
	b.delayed = nil
	if disturbed && b.history == doubled {
		b.link.live = append(b.link.live, x)
	}
}

// comparable reports whether the manual promises the same episodes as on an undisturbed link.
func (b *generatedBus) comparable(r generatedRule) bool {
	switch {
	case r.age > 0: // For a late reading, now() is the time of its arrival.
		return b.history == undisturbed || b.history == doubled
	case b.history == disorder: // Such a table has passed the reading's time, and keeps no earlier state.
		return r.from != "sparse" && r.from != "peaks"
	}
	return true
}

// outcome is what consumers know of one alert.
type outcome struct {
	episodes []firing
	told     []firing // the periods of which people were notified
}

// outcomes reads the transitions as a database and a receiver do.
func (w *network) outcomes() map[string]*outcome {
	seconds := func(us int64) int64 { return (us - clockStart) / second }
	all := map[string]*outcome{}
	of := func(rule, bus string) *outcome {
		if all[rule+bus] == nil {
			all[rule+bus] = &outcome{}
		}
		return all[rule+bus]
	}

	for _, t := range w.transitions {
		o, x := of(t.Rule, t.Labels[0].Value), t.Incident
		o.episodes = slices.DeleteFunc(o.episodes, func(e firing) bool { return x.Replaces != 0 && e.start == seconds(x.Replaces) })
		if x.Over && x.Fired != 0 {
			o.episodes = append(o.episodes, firing{seconds(x.Start), seconds(x.Fired), seconds(t.At), int64(x.Min), int64(x.Max)})
		}

		switch last := len(o.told) - 1; {
		case t.Historical && x.Late && x.Over:
			o.told = slices.Insert(o.told, 0, firing{start: seconds(x.Start), end: seconds(t.At)})
		case t.Historical:
		case t.To.On() && !t.From.On():
			o.told = append(o.told, firing{start: seconds(x.Start), end: stillFiring})
		case t.From.On() && !t.To.On():
			o.told[last].end = seconds(t.At)
		}
	}

	view := w.engine.ListAlerts()
	defer view.Release()
	open := view.OpenEpisodes(w.clock)
	for i := range open.Len {
		row := open.Row(i)
		o := of(row[2].S, row[18].L[1].S)
		o.episodes = append(o.episodes, firing{seconds(row[4].I), seconds(row[5].I), stillFiring, int64(row[9].F), int64(row[10].F)})
	}
	return all
}

// driveGenerated runs generated rules on a fleet. The network's twin restarts from snapshots meanwhile.
func driveGenerated(t *testing.T, seed uint64) (*network, []generatedRule, []*generatedBus) {
	r := rand.New(rand.NewPCG(seed, 0))
	histories := []string{undisturbed, tunnels, tunnels, tunnels, disorder, doubled}
	w := newNetwork(t, engine.Level, len(histories), generatedTables)

	rules := make([]generatedRule, 24)
	for i := range rules {
		rules[i] = generateRule(r, i)
	}
	declare := func(summary string) {
		var list []string
		for _, rule := range rules {
			list = append(list, rule.yaml(summary))
		}
		w.entry(rulesItem("groups: [{name: g, rules: [" + strings.Join(list, ", ") + "]}]"))
	}
	declare("first")

	var buses []*generatedBus
	for i, history := range histories {
		buses = append(buses, &generatedBus{Rand: rand.New(rand.NewPCG(seed, uint64(i+1))), link: w.links[i], history: history,
			interval: []int64{1, 3, 7}[r.IntN(3)], switches: 20 + r.Int64N(20)})
	}

	edit := 50 + r.IntN(150)
	for at := range 260 {
		for _, b := range buses {
			b.step(w)
		}
		if w.pass(1); at == edit {
			declare("edited")
		}
	}

	for _, b := range buses {
		b.link.down = false
		b.link.capacity = 1000
		b.link.live = append(b.link.live, b.delayed...)
	}
	w.pass(70)
	return w, rules, buses
}

func TestGeneratedRules(t *testing.T) {
	t.Parallel()
	// With seed 29, a backlog revises a window that lies exactly at the end of keep_firing_for.
	seeds := []uint64{29}
	for seed := range *ruleSeeds {
		seeds = append(seeds, seed)
	}

	for _, seed := range seeds {
		w, rules, buses := driveGenerated(t, seed)
		outcomes := w.outcomes()

		for _, rule := range rules {
			for _, b := range slices.DeleteFunc(slices.Clone(buses), func(b *generatedBus) bool { return !b.comparable(rule) }) {
				got := outcomes[rule.name+b.link.name]
				if got == nil {
					got = &outcome{}
				}

				if problem := got.differsFrom(rule.expected(b.readings, w.seconds()), rule, b.history); problem != "" {
					t.Errorf("seed %d, %s with %s, %+v: %s", seed, b.link.name, b.history, rule, problem)
				}
			}
		}
	}
}

// differsFrom describes the first difference from the expected episodes, or returns "".
func (o *outcome) differsFrom(want []firing, rule generatedRule, history string) string {
	sortFirings(o.episodes)
	if !slices.Equal(o.episodes, want) {
		return fmt.Sprintf("\n got %v\nwant %v", o.episodes, want)
	}

	// An outage or disorder may cause provisional alerts, but must hide no incident.
	for _, e := range want {
		overlaps := func(told firing) bool { return told.start <= e.end && e.start <= told.end }
		if rule.absent == 0 && !slices.ContainsFunc(o.told, overlaps) {
			return fmt.Sprintf("nobody was told of %v, only of %v", e, o.told)
		}
	}
	if steady := history == undisturbed || history == doubled; steady && len(o.told) != len(want) {
		return fmt.Sprintf("people were told of %v, but the episodes are %v", o.told, want)
	}
	return ""
}
