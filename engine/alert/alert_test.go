package alert

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"signalbox/engine/column"
	"signalbox/engine/sql"
	"signalbox/internal/feature"
)

const second = int64(1_000_000)

// row is one reading for a rule with the by column k and the extra column route.
type row struct {
	key           string
	t             int64
	cond, resolve tri
	value         string
}

func schemaOf() *column.Schema {
	text := column.Of(column.String)
	return &column.Schema{Name: "rows", Time: 1, Fields: []column.Field{{Name: "k", Type: text}, {Name: TimeColumn, Type: column.Of(column.Timestamp)},
		{Name: CondColumn, Type: column.Of(column.Boolean)}, {Name: ResolveColumn, Type: column.Of(column.Boolean)},
		{Name: ValueColumn, Type: text}, {Name: limitColumn, Type: text}, {Name: "route", Type: text}}}
}

func datum(v tri) column.Datum {
	if v == null {
		return column.NullDatum
	}
	return column.Bool(v == yes)
}

func rowsOf(list ...row) *column.Batch {
	b := column.NewBatch(schemaOf(), len(list))
	for _, r := range list {
		key := column.Str(r.key)
		if r.key == "NULL" {
			key = column.NullDatum
		}
		value, route := column.Str(r.value), column.Str("r-"+r.key)
		if r.value == "NULL" {
			value, route = column.NullDatum, column.NullDatum
		}
		b.AppendRow(key, column.I64(r.t), datum(r.cond), datum(r.resolve), value, column.NullDatum, route)
	}
	return b
}

func testRule() Rule {
	return Rule{Group: "buses", Name: "AtCapacity", From: "bus", Expr: "passengers >= capacity", Value: "passengers", By: []string{"k"},
		Labels:      []Label{{"severity", "page"}},
		Annotations: []Label{{"summary", `Bus {{ $labels.k }} on {{ $labels.route }} has {{ $value }} ({{ printf "%.1f" $value }})`}}}
}

// fading is an Environment in which alerts may end when no data arrives.
type fading struct {
	detached
	fades bool
}

func (f fading) Fades(int) bool { return f.fades }

func newSet(t *testing.T, rules ...Rule) *Set {
	t.Helper()
	s, err := NewSet(rules, Options{})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// brief writes transitions as key:from>to@seconds, with ! for history.
func brief(list []Transition) string {
	var out []string
	for _, tr := range list {
		key := ""
		for _, l := range tr.Labels {
			if l.Name == "k" {
				key = l.Value
			}
		}
		s := fmt.Sprintf("%s:%s>%s@%d", key, tr.From, tr.To, tr.At/second)
		if tr.Historical {
			s = "!" + s
		}
		out = append(out, s)
	}
	return strings.Join(out, " ")
}

func expect(t *testing.T, got []Transition, want string) {
	t.Helper()
	if b := brief(got); b != want {
		t.Fatalf("got %q, want %q", b, want)
	}
}

func TestFiresAtOnceAndResolves(t *testing.T) {
	s := newSet(t, testRule())
	got := s.Observe(0, rowsOf(row{"a", 10 * second, yes, null, "80"}, row{"a", 11 * second, yes, null, "81"}, row{"b", 11 * second, no, null, "3"}), Observation{})
	expect(t, got, "a:inactive>firing@10")
	tr := got[0]
	if tr.Seq != 1 || tr.Episode != 10*second || tr.Value != "80" || len(tr.ID) != 32 {
		t.Fatalf("%+v", tr)
	}
	if a := tr.Annotations[0].Value; a != "Bus a on r-a has 80 (80.0)" {
		t.Fatalf("annotation %q", a)
	}
	if !slices.Equal(tr.Labels, []Label{{"k", "a"}, {"severity", "page"}}) {
		t.Fatalf("labels %v", tr.Labels)
	}
	expect(t, s.Observe(0, rowsOf(row{"a", 12 * second, null, null, ""}, row{"a", 9 * second, no, null, "1"}), Observation{}), "")
	got = s.Observe(0, rowsOf(row{"a", 12 * second, no, null, "70"}, row{"a", 13 * second, yes, null, "90"}), Observation{})
	expect(t, got, "a:firing>resolved@12 a:resolved>firing@13")
	if got[0].Seq != 2 || got[1].Seq != 3 || got[0].Episode != 10*second || got[1].Episode != 13*second || got[0].ID != tr.ID {
		t.Fatalf("%+v", got)
	}
	if st := s.Stats(); st.Disordered != 1 || st.Keys != 2 || st.Active != 1 || st.Rows != 7 {
		t.Fatalf("%+v", st)
	}
}

func TestForElapsesByClockAndByReading(t *testing.T) {
	r := testRule()
	r.For = 30 * second
	s := newSet(t, r)
	expect(t, s.Observe(0, rowsOf(row{"a", 0, yes, null, ""}, row{"b", 5 * second, yes, null, ""}), Observation{}), "a:inactive>pending@0 b:inactive>pending@5")
	expect(t, s.Advance(30*second), "")
	expect(t, s.Advance(31*second), "a:pending>firing@30")
	expect(t, s.Observe(0, rowsOf(row{"b", 35 * second, null, null, ""}), Observation{}), "b:pending>firing@35")
	expect(t, s.Observe(0, rowsOf(row{"a", 40 * second, no, null, ""}, row{"c", 40 * second, yes, null, ""}, row{"c", 70 * second, no, null, ""}), Observation{}),
		"a:firing>resolved@40 c:inactive>pending@40 c:pending>inactive@70")
	expect(t, s.Advance(1000*second), "")
}

func TestKeepFiringForAndResolve(t *testing.T) {
	r := testRule()
	r.KeepFiringFor = 10 * second
	s := newSet(t, r)
	expect(t, s.Observe(0, rowsOf(row{"a", 0, yes, null, ""}, row{"a", 5 * second, no, null, ""}, row{"a", 14 * second, yes, null, ""}, row{"a", 20 * second, no, null, ""}), Observation{}), "a:inactive>firing@0")
	expect(t, s.Advance(31*second), "a:firing>resolved@30")

	r = testRule()
	r.Resolve = "passengers < 50"
	s = newSet(t, r)
	expect(t, s.Observe(0, rowsOf(row{"a", 0, yes, no, ""}, row{"a", 1 * second, no, no, ""}, row{"a", 2 * second, yes, yes, ""}, row{"a", 3 * second, no, null, ""},
		row{"a", 4 * second, null, yes, ""}), Observation{}), "a:inactive>firing@0 a:firing>resolved@4")
}

func TestHistoryNeverChangesNow(t *testing.T) {
	s := newSet(t, testRule())
	now := Observation{Tick: 1000 * second, MaxAge: 60 * second}
	expect(t, s.Observe(0, rowsOf(row{"a", 900 * second, yes, null, ""}, row{"a", 910 * second, no, null, ""}, row{"a", 990 * second, no, null, ""}), now),
		"!a:inactive>firing@900 !a:firing>resolved@910")
	expect(t, s.Observe(0, rowsOf(row{"a", 995 * second, yes, null, ""}), now), "a:inactive>firing@995")
	replayed := now
	replayed.Replayed = true
	expect(t, s.Observe(0, rowsOf(row{"a", 999 * second, no, null, ""}, row{"a", 999 * second, yes, null, ""}), replayed), "")
	if list := s.Active(); len(list) != 1 || list[0].State != Firing || list[0].Seq != 3 {
		t.Fatalf("%+v", list)
	}
}

// An event has no reading that clears it: the alert ends when the event does not come again.
func TestAnEventEndsByItself(t *testing.T) {
	r := testRule()
	r.KeepFiringFor = 5 * second
	s := newSet(t, r)
	expect(t, s.Observe(0, rowsOf(row{"a", 0, yes, null, ""}, row{"a", 4 * second, yes, null, ""}, row{"b", 4 * second, yes, null, ""}), Observation{}),
		"a:inactive>firing@0 b:inactive>firing@4")
	got := s.Advance(10 * second)
	expect(t, got, "b:firing>resolved@9 a:firing>resolved@9")
	if got[0].Reason != "expr was not true again for 5s (keep_firing_for)" {
		t.Errorf("the reason is %q", got[0].Reason)
	}
	expect(t, s.Observe(0, rowsOf(row{"a", 20 * second, yes, null, ""}, row{"a", 30 * second, yes, null, ""}), Observation{}),
		"a:resolved>firing@20 a:firing>resolved@25 a:resolved>firing@30")
	if over := s.Resolved(5); len(over) != 1 || over[0].Reason == "" {
		t.Errorf("%+v", over)
	}
}

// An event is told as it was, also when it ends and in the history, whatever its device sends afterwards. What a reading has to end shows the
// last one, as every alert did at the first level.
func TestAnEventIsToldAsItWas(t *testing.T) {
	for _, c := range []struct {
		level         int
		resolve, want string
	}{{2, "", "61.5"}, {1, "", "-2"}, {2, "passengers < 50", "-2"}} {
		r := testRule()
		r.KeepFiringFor, r.Resolve = 10*second, c.resolve
		s := newSet(t, r)
		s.Attach(detached{}, feature.At(c.level))
		shown := []string{}
		for _, key := range []string{"now", "history"} {
			o := Observation{Replayed: key == "history"}
			s.Observe(0, rowsOf(row{key, 10 * second, yes, no, "33"}, row{key, 11 * second, yes, no, "61.5"}, row{key, 12 * second, no, no, "8"}, row{key, 13 * second, null, no, "-2"}), o)
			for _, a := range s.Active() {
				shown = append(shown, a.Value)
			}
			for _, x := range s.Observe(0, rowsOf(row{key, 60 * second, yes, yes, "70"}), o) {
				if x.To == Resolved {
					shown = append(shown, x.Value, strings.Fields(x.Annotations[0].Value)[5])
				}
			}
		}
		if slices.ContainsFunc(shown, func(v string) bool { return v != c.want && v != "70" }) || !slices.Contains(shown, c.want) {
			t.Errorf("%+v: the alert says %q", c, shown)
		}
	}
}

// When nothing more is heard, nobody knows whether it is over: the next reading says so. A device that seldom sends may be without data for longer.
// Where a lack of data does mean that it is over, and at the first level, the alert ends.
func TestNoDataIsNoEnd(t *testing.T) {
	r := testRule()
	r.Resolve = "passengers < 50"
	how := Observation{NoDataAfter: 60 * second}
	for _, c := range []struct {
		level    int
		fades    bool
		end, why string
	}{{2, false, "no-data", ""}, {2, true, "resolved", "no reading for 5m"}, {1, false, "resolved", "no reading for 5m"}} {
		s := newSet(t, r)
		s.Attach(fading{fades: c.fades}, feature.At(c.level))
		expect(t, s.Observe(0, rowsOf(row{"a", 0, yes, no, ""}, row{"a", 30 * second, null, no, ""}, row{"rare", 0, no, no, ""}, row{"rare", 100 * second, yes, no, ""}), how),
			"a:inactive>firing@0 rare:inactive>firing@100")
		got := s.Advance(1000 * second)
		expect(t, got, "a:firing>"+c.end+"@120 rare:firing>"+c.end+"@400")
		if got[1].Reason != c.why {
			t.Errorf("%+v: the reason is %q", c, got[1].Reason)
		}
		if c.end == "no-data" {
			expect(t, s.Advance(1e6*second), "")
			expect(t, s.Observe(0, rowsOf(row{"a", 2e6 * second, yes, no, ""}, row{"rare", 2e6 * second, no, yes, ""}), how), "a:no-data>firing@2000000 rare:no-data>resolved@2000000")
		}
	}
}

// An alert that comes and goes is notified once, and once more when it is calm. Who keeps all transitions gets them all.
func TestAnAlertThatFlapsIsToldOnce(t *testing.T) {
	s := newSet(t, testRule())
	var all, told []Transition
	see := func(list []Transition) {
		all = append(all, list...)
		for _, tr := range list {
			if tr.Notifies() {
				told = append(told, tr)
			}
		}
	}
	for i := range int64(20) {
		see(s.Observe(0, rowsOf(row{"a", i * 60 * second, tri(1 + (i+1)%2), null, ""}), Observation{}))
		s, _ = DecodeSet(s.Encode(nil), Options{})
	}
	see(s.Advance(3600 * second))
	if len(all) != 21 {
		t.Errorf("%d transitions: %s", len(all), brief(all))
	}
	expect(t, told, "a:inactive>firing@0 a:firing>resolved@60 a:resolved>firing@120 a:firing>resolved@180 a:resolved>firing@240 a:firing>resolved@300 a:resolved>firing@360 a:resolved>resolved@1140")
	if last := told[len(told)-1]; told[6].Reason != "it flaps: it fired 4 times, never 10m apart" || last.Reason != "calm for 10m, after it had fired 10 times" {
		t.Errorf("%q, %q", told[6].Reason, last.Reason)
	}
	expect(t, s.Observe(0, rowsOf(row{"a", 3700 * second, yes, null, ""}), Observation{}), "a:resolved>firing@3700")
}

// A clock that is an hour behind, as after a summer, hides no alert for longer than a minute. What a device had stored stays history.
func TestAClockThatIsBehind(t *testing.T) {
	s := newSet(t, testRule())
	var got []Transition
	for now := 10_000 * second; now < 10_300*second; now += 10 * second {
		at := now - 3600*second
		got = append(got, s.Observe(0, rowsOf(row{"summer", at, no, null, ""}), Observation{Tick: now, MaxAge: 60 * second, Agent: func(int) string { return "bus" }})...)
		stored := now - 3600*second + 5*(now-10_000*second) // it is read out faster than it was written
		got = append(got, s.Observe(0, rowsOf(row{"stored", stored, no, null, ""}), Observation{Tick: now, MaxAge: 60 * second, Agent: func(int) string { return "bus" }})...)
	}
	expect(t, got, "")
	now := 10_300 * second
	how := Observation{Tick: now, MaxAge: 60 * second, Agent: func(int) string { return "bus" }}
	expect(t, s.Observe(0, rowsOf(row{"summer", now - 3600*second, yes, null, ""}, row{"stored", now - 1500*second, yes, null, ""}), how),
		"summer:inactive>firing@10300 !stored:inactive>firing@8800")
	how.Tick += 10 * second
	expect(t, s.Observe(0, rowsOf(row{"summer", how.Tick, no, null, ""}), how), "summer:firing>resolved@10310")
	if n := s.Stats().Behind; n != 25 {
		t.Errorf("%d readings were put right", n)
	}
}

func TestNoDataIsNeverResolved(t *testing.T) {
	r := testRule()
	r.AbsentFor = 20 * second
	s := newSet(t, r)
	s.Observe(0, rowsOf(row{"a", 0, yes, null, "7"}, row{"b", 0, no, null, ""}), Observation{})
	got := s.Advance(21 * second)
	if len(got) != 2 || got[0].To != NoData || got[1].To != NoData || got[0].At != 20*second {
		t.Fatalf("%s", brief(got))
	}
	expect(t, s.Observe(0, rowsOf(row{"a", 30 * second, yes, null, ""}, row{"b", 30 * second, no, null, ""}), Observation{}), "a:no-data>firing@30 b:no-data>inactive@30")
}

func TestLimitHoldsBackAndCounts(t *testing.T) {
	r := testRule()
	r.Limit = 1
	s := newSet(t, r)
	expect(t, s.Observe(0, rowsOf(row{"a", 0, yes, null, ""}, row{"b", 0, yes, null, ""}), Observation{}), "a:inactive>firing@0")
	if st := s.Stats(); st.Limited != 1 || st.Active != 1 {
		t.Fatalf("%+v", st)
	}
	expect(t, s.Observe(0, rowsOf(row{"a", second, no, null, ""}, row{"b", second, yes, null, ""}), Observation{}), "a:firing>resolved@1 b:inactive>firing@1")
}

// TestMaxKeptBytes: beyond it readings are not kept, which is counted; a rule that needs them has them all the same. A restored set counts alike.
func TestMaxKeptBytes(t *testing.T) {
	opt := Options{MaxKeptBytes: 20}
	s, err := NewSet([]Rule{testRule()}, opt)
	if err != nil {
		t.Fatal(err)
	}
	now := int64(0)
	send := func(key, text string, needed bool) {
		now++
		s.Observe(0, rowsOf(row{key, now, no, null, ""}), Observation{Needed: needed, Reading: func(dst []byte, i int) []byte { return append(dst, text...) }})
	}
	kept := func(want string, noRoom uint64) {
		t.Helper()
		var got []string
		s.Kept(0, 100, func(_ int32, reading []byte) { got = append(got, string(reading)) })
		if got := strings.Join(got, " "); got != want || s.Stats().NoRoom != noRoom {
			t.Fatalf("%q are kept, %d are not; want %q, %d", got, s.Stats().NoRoom, want, noRoom)
		}
	}
	send("a", "aaaaaaaa", false)
	send("b", "bbbbbbbb", false)
	kept("aaaaaaaa bbbbbbbb", 0)
	send("b", "longer than there is room", false)
	kept("aaaaaaaa", 1)
	send("b", "longer than there is room", true)
	kept("aaaaaaaa longer than there is room", 1)
	if s, err = DecodeSet(s.Encode(nil), opt); err != nil {
		t.Fatal(err)
	}
	send("a", "aaaaaaaaa", false)
	kept("longer than there is room", 1)
	send("b", "b", false)
	send("a", strings.Repeat("a", 16), false)
	send("a", strings.Repeat("a", 18), false)
	send("a", strings.Repeat("a", 16), false)
	kept(strings.Repeat("a", 16)+" b", 2)
}

func TestMaxKeysForgetsTheIdle(t *testing.T) {
	s, err := NewSet([]Rule{testRule()}, Options{MaxKeys: 4})
	if err != nil {
		t.Fatal(err)
	}
	s.Observe(0, rowsOf(row{"a", 0, yes, null, ""}, row{"b", 5, no, null, ""}, row{"c", 3, no, null, ""}, row{"d", 4, no, null, ""}), Observation{})
	expect(t, s.Observe(0, rowsOf(row{"e", 6, yes, null, ""}, row{"a", 6, no, null, ""}, row{"b", 4, yes, null, ""}), Observation{}), "e:inactive>firing@0 a:firing>resolved@0")
	if st := s.Stats(); st.Evicted != 2 || st.Keys != 3 || st.Disordered != 1 || st.Refused != 0 {
		t.Fatalf("%+v", st)
	}
	s.Observe(0, rowsOf(row{"f", 7, yes, null, ""}, row{"g", 7, yes, null, ""}, row{"h", 7, yes, null, ""}, row{"i", 7, yes, null, ""}), Observation{})
	if st := s.Stats(); st.Keys != 4 || st.Refused == 0 {
		t.Fatalf("%+v", st)
	}
}

func TestReplaceKeepsWhatStays(t *testing.T) {
	gone := testRule()
	gone.Name = "Gone"
	s := newSet(t, gone, testRule())
	s.Observe(0, rowsOf(row{"a", 0, yes, null, ""}), Observation{})
	s.Observe(1, rowsOf(row{"a", 0, yes, null, ""}), Observation{})
	changed := testRule()
	changed.KeepFiringFor = 5 * second
	got, err := s.Replace([]Rule{changed}, second)
	if err != nil {
		t.Fatal(err)
	}
	expect(t, got, "a:firing>resolved@1")
	expect(t, s.Observe(0, rowsOf(row{"a", 2 * second, no, null, ""}), Observation{}), "")
	expect(t, s.Advance(8*second), "a:firing>resolved@7")
}

// oracle computes the transitions of one key by stepping through every second of a small range of time.
func oracle(r Rule, list []row, end int64) []string {
	type state struct {
		name, emitted, prior State
		episode, cleared     int64
		clearing, anything   bool
		last, seen           int64
	}
	alone := r.KeepFiringFor > 0 && r.Resolve == "" // it also ends when no data comes
	st := state{name: Inactive, emitted: Inactive, prior: Inactive}
	var out []string
	tell := func(at int64) {
		if st.name != st.emitted {
			out = append(out, fmt.Sprintf("%s>%s@%d", st.emitted, st.name, at))
			st.emitted = st.name
		}
	}
	due := func(at int64) {
		if st.name == Pending && at-st.episode >= r.For {
			if st.name = Firing; alone && at-st.seen > r.KeepFiringFor {
				st.name = Inactive
			}
			tell(at)
		}
		if st.name == Firing && !st.clearing && alone && at-st.seen >= r.KeepFiringFor {
			st.name = Resolved
			tell(at)
		}
		if st.name == Firing && st.clearing && at-st.cleared >= r.KeepFiringFor {
			st.name, st.clearing = Resolved, false
			tell(at)
		}
	}
	for now := int64(0); now <= end; now++ {
		for _, x := range list {
			if x.t != now {
				continue
			}
			st.last, st.anything = now, true
			if st.name == NoData {
				st.name = st.prior
			}
			if x.cond == yes {
				st.seen = now
			}
			switch {
			case (st.name == Inactive || st.name == Resolved) && x.cond == yes:
				st.name, st.episode, st.clearing = Pending, now, false
				if r.For > 0 {
					tell(now)
				}
			case st.name == Pending && x.cond == no:
				st.name = Inactive
			case st.name == Firing && x.cond == yes:
				st.clearing = false
			case st.name == Firing && !st.clearing && (r.Resolve == "" && x.cond == no || r.Resolve != "" && x.resolve == yes):
				st.clearing, st.cleared = true, now
			}
			if r.For > 0 {
				tell(now)
			}
			due(now)
			tell(now)
		}
		if now < end {
			due(now)
			if r.AbsentFor > 0 && st.anything && st.name != NoData && now-st.last >= r.AbsentFor {
				st.prior, st.name = st.name, NoData
				tell(now)
			}
		}
	}
	return out
}

// TestOracle compares random sequences, cut into random batches, with the
// clock advanced and the set restored from a snapshot at random points.
func TestOracle(t *testing.T) {
	for seed := range uint64(400) {
		rng := rand.New(rand.NewPCG(seed, 7))
		r := testRule()
		r.For, r.KeepFiringFor = rng.Int64N(3)*rng.Int64N(8), rng.Int64N(3)*rng.Int64N(8)
		if rng.IntN(2) == 0 {
			r.Resolve = "x"
		}
		if rng.IntN(3) == 0 {
			r.AbsentFor = 1 + rng.Int64N(12)
		}
		const end = 80
		var list []row
		for range 60 {
			list = append(list, row{string(rune('a' + rng.IntN(4))), rng.Int64N(end), tri(rng.IntN(3)), tri(rng.IntN(3)), fmt.Sprint(rng.IntN(100))})
		}
		slices.SortStableFunc(list, func(a, b row) int { return int(a.t - b.t) })
		for i := range list { // some disorder
			if j := i + rng.IntN(4); rng.IntN(3) == 0 && j < len(list) {
				list[i], list[j] = list[j], list[i]
			}
		}
		accepted := map[string][]row{}
		for _, x := range list {
			if mine := accepted[x.key]; len(mine) == 0 || x.t >= mine[len(mine)-1].t {
				accepted[x.key] = append(mine, x)
			}
		}
		got := map[string][]string{}
		seqs := map[string]uint64{}
		s := newSet(t, r)
		collect := func(trs []Transition) {
			for _, tr := range trs {
				key := tr.Labels[0].Value
				got[key] = append(got[key], fmt.Sprintf("%s>%s@%d", tr.From, tr.To, tr.At))
				if tr.Seq != seqs[key]+1 {
					t.Fatalf("seed %d: key %s: seq %d after %d", seed, key, tr.Seq, seqs[key])
				}
				seqs[key] = tr.Seq
			}
		}
		for at := 0; at < len(list); {
			n := min(1+rng.IntN(6), len(list)-at)
			collect(s.Observe(0, rowsOf(list[at:at+n]...), Observation{}))
			at += n
			if rng.IntN(2) == 0 {
				low := int64(end)
				for _, x := range list[at:] {
					low = min(low, x.t)
				}
				collect(s.Advance(low - rng.Int64N(3)))
			}
			if rng.IntN(4) == 0 {
				b := s.Encode(nil)
				restored, err := DecodeSet(b, Options{})
				if err != nil {
					t.Fatal(err)
				}
				if !bytes.Equal(restored.Encode(nil), b) {
					t.Fatalf("seed %d: a restored set encodes differently", seed)
				}
				s = restored
			}
		}
		collect(s.Advance(end))
		for key, mine := range accepted {
			if want := oracle(r, mine, end); !slices.Equal(got[key], want) {
				t.Fatalf("seed %d, rule %+v, key %s, readings %v:\n got %v\nwant %v", seed, r, key, mine, got[key], want)
			}
		}
	}
}

// TestIDs holds the ids: they are in stores and on topics.
func TestIDs(t *testing.T) {
	r := testRule()
	s := newSet(t, r)
	got := s.Observe(0, rowsOf(row{"", 0, yes, null, ""}, row{"NULL", 0, yes, null, ""}, row{strings.Repeat("x", 300), 0, yes, null, ""}), Observation{})
	if len(got) != 3 || got[0].Labels[0].Value != "" || len(got[2].Labels[0].Value) != 300 {
		t.Fatalf("%+v", got)
	}
	const want = "5e8b8d8d3f9243162814b6ee8a6fda3c"
	if id := newSetID(t); id != want {
		t.Fatalf("id %s, want %s", id, want)
	}
}

func newSetID(t *testing.T) string {
	return newSet(t, testRule()).Observe(0, rowsOf(row{"7", 0, yes, null, ""}), Observation{})[0].ID
}

// TestSelect holds that the query of a rule parses and names what Observe needs.
func TestSelect(t *testing.T) {
	r := testRule()
	r.By = []string{"b.bus_id", "`line no`"}
	r.From = "STREAM bus b JOIN vehicle v ON b.bus_id = v.bus_id"
	r.Resolve = "passengers < 0.9 * capacity"
	q, text, err := Select(r)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	var names []string
	for _, it := range q.Body.(*sql.Select).Items {
		names = append(names, it.Alias)
	}
	if want := []string{"bus_id", "line no", TimeColumn, CondColumn, ResolveColumn, ValueColumn, limitColumn, "k", "route"}; !slices.Equal(names, want) {
		t.Fatalf("columns %q, want %q", names, want)
	}
}

// TestSnapshotDamage cuts and flips a snapshot: an error or a set, never a panic.
func TestSnapshotDamage(t *testing.T) {
	r := testRule()
	r.For = second
	s := newSet(t, r)
	s.Observe(0, rowsOf(row{"a", 0, yes, null, "1"}, row{"b", 0, no, null, "1"}), Observation{})
	s.Observe(0, rowsOf(row{"a", 0, yes, null, "1"}), Observation{Replayed: true})
	b := s.Encode(nil)
	for n := range b {
		if _, err := DecodeSet(b[:n], Options{}); err == nil {
			t.Fatalf("the first %d of %d bytes are taken for a snapshot", n, len(b))
		}
		for bit := range 8 {
			c := bytes.Clone(b)
			c[n] ^= 1 << bit
			if s, err := DecodeSet(c, Options{}); err == nil {
				s.Advance(1 << 40)
				s.withView(func(c *ReadView) { c.Table() })
			}
		}
	}
}

func benchRows(keys, rows int, firing int) *column.Batch {
	list := make([]row, rows)
	for i := range list {
		c := no
		if i%keys < firing {
			c = yes
		}
		list[i] = row{fmt.Sprintf("bus-%d", i%keys), int64(i), c, null, "80"}
	}
	return rowsOf(list...)
}

// TestObserveDoesNotAllocate holds that readings that change nothing cost no memory.
func TestObserveDoesNotAllocate(t *testing.T) {
	s := newSet(t, testRule())
	b := benchRows(1000, 4000, 10)
	s.Observe(0, b, Observation{})
	if n := testing.AllocsPerRun(10, func() {
		for i := range b.Cols[1].I64 {
			b.Cols[1].I64[i] += 4000
		}
		s.Observe(0, b, Observation{})
	}); n > 4 {
		t.Fatalf("%v allocations for 4000 readings", n)
	}
}

func BenchmarkObserve(b *testing.B) {
	for _, keys := range []int{100, 2000, 100000} {
		b.Run(fmt.Sprint(keys), func(b *testing.B) {
			s, err := NewSet([]Rule{testRule()}, Options{})
			if err != nil {
				b.Fatal(err)
			}
			rows := benchRows(keys, max(keys, 1000), 1)
			for b.Loop() {
				for i := range rows.Cols[1].I64 {
					rows.Cols[1].I64[i] += int64(rows.Len)
				}
				s.Observe(0, rows, Observation{})
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/float64(rows.Len), "ns/reading")
		})
	}
}

// Positions between the counts say nothing about the load: the alert shows the last count.
func TestTheLastValueThatIsNotNullIsShown(t *testing.T) {
	r := testRule()
	r.For = 3 * second
	s := newSet(t, r)
	s.Observe(0, rowsOf(row{"a", 10 * second, yes, null, "70"}, row{"a", 11 * second, null, null, "NULL"}, row{"a", 12 * second, yes, null, "71"}), Observation{})
	got := s.Observe(0, rowsOf(row{"a", 13 * second, null, null, "NULL"}, row{"a", 14 * second, null, null, "NULL"}), Observation{})
	expect(t, got, "a:pending>firing@13")
	if got[0].Value != "71" || got[0].Annotations[0].Value != "Bus a on r-a has 71 (71.0)" {
		t.Errorf("%+v", got[0])
	}
}

// TestListen: what had no data while nobody listened has its time to be heard of again, also after a restore.
func TestListen(t *testing.T) {
	r := testRule()
	r.AbsentFor = 300 * second
	s := newSet(t, r)
	s.Observe(0, rowsOf(row{"a", 0, no, null, "1"}, row{"b", 0, no, null, "1"}), Observation{})
	s.Listen(3600 * second)
	s, err := DecodeSet(s.Encode(nil), Options{})
	if err != nil {
		t.Fatal(err)
	}
	if got := brief(s.Advance(3800 * second)); got != "" {
		t.Errorf("just after the cluster is back: %s", got)
	}
	s.Observe(0, rowsOf(row{"a", 3800 * second, no, null, "1"}), Observation{})
	if got := brief(s.Advance(3950 * second)); got != "b:inactive>no-data@3900" {
		t.Errorf("b still has no data: %q", got)
	}
}

// TestSeverity: an alert that becomes worse is notified again, also when somebody takes care of it, and ends as what people know it as.
func TestSeverity(t *testing.T) {
	r := testRule()
	r.Labels = []Label{{SeverityLabel, `{{if gt $value 90.0}}critical{{else}}warning{{end}}`}}
	s := newSet(t, r)
	at := int64(0)
	step := func(value string, cond tri) string {
		at += 60 * second
		var out []string
		for _, x := range s.Observe(0, rowsOf(row{"a", at, cond, null, value}), Observation{}) {
			for _, l := range x.Labels {
				if l.Name == SeverityLabel {
					out = append(out, string(x.To)+" "+l.Value)
				}
			}
		}
		return strings.Join(out, ",")
	}
	if got := step("80", yes) + step("85", yes); got != "firing warning" {
		t.Fatal(got)
	}
	if _, _, err := s.Act(Action{Do: DoAck, Match: []string{"k=a"}}, at); err != nil {
		t.Fatal(err)
	}
	if got := step("95", yes); got != "firing critical" || s.Active()[0].Acked != nil {
		t.Errorf("it is worse: %q, %+v", got, s.Active()[0].Acked)
	}
	if got := step("10", no); got != "resolved critical" {
		t.Errorf("it is over: %q", got)
	}
	n := 0
	for i := range 60 {
		if step([]string{"80", "95"}[i%2], yes) != "" {
			n++
		}
	}
	if n > FlapLimit {
		t.Errorf("told %d times in an hour", n)
	}
}
