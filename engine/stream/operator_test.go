package stream

import (
	"bytes"
	"embed"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"signalbox/engine/column/codec"
	"signalbox/engine/plan"
)

// operatorCase is a query that has an operator, and what the pipeline makes of that operator.
type operatorCase struct {
	op    string // its type
	query string
	mode  plan.Mode
	// stored is its name in snapshots, "" = it has no state. A released name never changes.
	stored string
	// want lists what differs from an operator that works row by row; see answersOf.
	want string
}

const (
	fromM    = " FROM STREAM m WATERMARK time DELAY OF INTERVAL 5 SECONDS"
	perDev   = "SELECT dev, sum(v) AS v" + fromM + " GROUP BY dev"
	windowed = "SELECT window(time, '1 minute') AS w, dev, sum(v) AS v" + fromM + " GROUP BY 1, 2"
	lastHour = " FROM STREAM m WHERE time > now() - INTERVAL 1 HOUR"
)

var operatorCases = []operatorCase{
	{op: "scanOp", query: "SELECT v FROM STREAM m"},
	{op: "watermarkOp", query: "SELECT v" + fromM},
	{op: "filterOp", query: "SELECT v FROM STREAM m WHERE v > 0"},
	{op: "projectOp", query: "SELECT v + 1 FROM STREAM m"},
	{op: "explodeOp", query: "SELECT explode(array(v, 1)) FROM STREAM m"},
	{op: "assignOp", query: "SELECT window(time, '1 minute') FROM STREAM m"},
	{op: "unionOp", query: "SELECT v FROM STREAM m UNION ALL SELECT -v FROM STREAM m"},
	{op: "staticJoinOp", query: "SELECT m.v FROM STREAM m JOIN fleet USING (dev)"},
	{op: "sink", query: "SELECT v FROM STREAM m"},
	{op: "sortOp", query: perDev + " ORDER BY v", mode: plan.Complete},
	{op: "recomputeOp", query: "SELECT dev, rank() OVER (ORDER BY v) FROM (" + perDev + ")"},
	{op: "limitOp", query: "SELECT v FROM STREAM m LIMIT 3",
		want: "no $open above it, no $open below it, no repeats below it, no graft"},
	{op: "overWindowOp", query: "SELECT dev, rank() OVER (PARTITION BY w ORDER BY v) FROM (" + windowed + ")",
		want: "no $open above it, no $open below it, no repeats below it"},
	{op: "paneOp", stored: "*stream.paneOp", query: windowed,
		want: "opens, no $open above it, no $open below it, owns the windows, has open windows, forgets"},
	{op: "paneOp", stored: "panes, newest rows",
		query: strings.Replace(windowed, "STREAM m", "STREAM revised", 1),
		want:  "opens, no $open above it, no $open below it, owns the windows, no graft, has open windows, forgets"},
	{op: "keyedOp", stored: "*stream.keyedOp", query: perDev,
		want: "opens, no $open above it, no $open below it, no repeats below it, no graft, " +
			"forgets, keeps for ever, follows state_ttl, retires"},
	{op: "keyedOp", stored: "keyed, newest rows", query: "SELECT dev, sum(v) FROM STREAM revised GROUP BY dev",
		want: "opens, no $open above it, no $open below it, no repeats below it, no graft, " +
			"forgets, keeps for ever, follows state_ttl, retires"},
	{op: "sessionOp", stored: "*stream.sessionOp",
		query: "SELECT dev, sum(v)" + fromM + " GROUP BY dev, session_window(time, '1 minute')",
		want:  "no $open above it, no $open below it, no repeats below it, no graft, has open windows, forgets"},
	{op: "totalOp", stored: "*stream.totalOp", query: "SELECT sum(v) FROM (" + perDev + ")",
		want: "no $open above it, no $open below it, no repeats below it, no graft"},
	{op: "numberOp", stored: "numbers", query: "SELECT sum(v) FROM STREAM latest",
		want: "no repeats below it"},
	{op: "dedupOp", stored: "*stream.dedupOp", query: "SELECT dev, v FROM STREAM m DEDUP BY (dev, v)",
		want: "no $open above it, no $open below it, no repeats below it, forgets"},
	{op: "overOp", stored: "*stream.overOp",
		query: "SELECT dev, sum(v) OVER (PARTITION BY dev ORDER BY time)" + fromM,
		want:  "no $open below it, no repeats below it, forgets, follows state_ttl"},
	{op: "overOp", stored: "*stream.overOp",
		query: "SELECT dev, sum(v) OVER (PARTITION BY dev, date(time) ORDER BY time)" + fromM,
		want:  "no $open below it, no repeats below it, no graft, forgets"},
	{op: "aheadOp", stored: "*stream.aheadOp",
		query: "SELECT dev, lead(v) OVER (PARTITION BY dev ORDER BY time)" + fromM,
		want:  "no repeats below it, no graft, forgets"},
	{op: "topOp", stored: "top",
		query: "SELECT dev, v FROM STREAM m QUALIFY row_number() OVER (PARTITION BY dev ORDER BY v DESC) <= 2",
		want:  "no repeats below it, no graft, forgets, keeps for ever, follows state_ttl, retires"},
	{op: "fadeOp", stored: "fade", query: "SELECT dev, v" + lastHour,
		want: "no repeats below it, no graft, forgets"},
	{op: "streamJoinOp", stored: "*stream.streamJoinOp",
		query: "SELECT a.dev, a.v, b.v FROM STREAM m a JOIN STREAM m b ON a.dev = b.dev",
		want:  "no $open above it, no $open below it, no repeats below it, no graft, forgets"},
}

// build compiles the query, and finds the operator.
func (c operatorCase) build(t *testing.T) (*Pipeline, operator) {
	t.Helper()
	p := compileQuery(t, c.query, c.mode)
	i := slices.IndexFunc(p.ops, func(op operator) bool { return reflect.TypeOf(op).Elem().Name() == c.op })
	if i < 0 {
		t.Fatalf("%s has no %s, only the state of: %s", c.query, c.op, p.storedNames())
	}
	return p, p.ops[i]
}

//go:embed *.go
var sources embed.FS

func TestEveryOperatorHasACase(t *testing.T) {
	pushes := regexp.MustCompile(`(?m)^func \(\w+ \*?(\w+)\) push\(\w* ?\*chunk\)`)
	inputs := []string{"joinSide", "sideInput", "leaf"} // of another operator, and never in Pipeline.ops
	files, _ := sources.ReadDir(".")
	found := 0
	for _, f := range files {
		text, _ := sources.ReadFile(f.Name())
		for _, m := range pushes.FindAllStringSubmatch(string(text), -1) {
			if slices.ContainsFunc(operatorCases, func(c operatorCase) bool { return c.op == m[1] }) {
				found++
			} else if !slices.Contains(inputs, m[1]) {
				t.Errorf("%s in %s needs a row in operatorCases", m[1], f.Name())
			}
		}
	}
	if found == 0 {
		t.Error("no operator was found in the sources")
	}
}

func TestOperatorTraits(t *testing.T) {
	for _, c := range operatorCases {
		t.Run(c.op, func(t *testing.T) {
			p, op := c.build(t)
			p.ops = []operator{op}
			x := op.traits()
			if x.open == 0 || x.graft == 0 || x.repeats == 0 {
				t.Errorf("its traits are incomplete: %+v", x)
			}
			if _, sized := op.(interface{ size() (int64, int64) }); sized && x.state == nil {
				t.Error("it has a size, so its traits must be withState")
			}
			if got := strings.TrimSpace(p.storedNames()); got != c.stored || p.Stateful() != (c.stored != "") {
				t.Errorf("it is stored as %q, want %q", got, c.stored)
			}
			if got := answersOf(t, c); got != c.want {
				t.Errorf("%s\n got: %q\nwant: %q", c.query, got, c.want)
			}
		})
	}
}

// answersOf asks a pipeline about an operator: alone, and beside an aggregate over windows.
func answersOf(t *testing.T, c operatorCase) string {
	var answers []string
	note := func(holds bool, answer string) {
		if holds {
			answers = append(answers, answer)
		}
	}
	p, op := c.build(t)
	emitted(t, p, entryAt(p, 1, "bus"))
	emitted(t, p, entryAt(p, 20, "bus"))
	p.ops = []operator{op}
	note(p.Opens(), "opens")

	around, panes := operatorCase{op: "paneOp", query: windowed}.build(t)
	around.ops = []operator{op, panes}
	note(!around.Opens(), "no $open above it")
	around.ops = []operator{panes, op}
	note(!around.Opens(), "no $open below it")
	around.windows, around.finals = nil, nil
	around.findWindowOwner()
	owns := around.windows != nil && operator(around.windows) == op
	note(owns, "owns the windows")
	note(!owns && around.finals == nil, "no repeats below it")

	note(!p.GraftsPartitions(), "no graft")
	note(p.OpenBefore(never), "has open windows")
	note(p.Holds(deviceNamed("bus")), "forgets")
	key := map[string]string{"dev": "bus"}
	note(p.KeepsForEver(key), "keeps for ever")
	before := len(savedState(t, p))
	p.watermarkOps = append(p.watermarkOps, &watermarkOp{}) // so that SetTTL adds no operator
	p.SetTTL(3600*second, p.tick)
	note(len(savedState(t, p)) != before, "follows state_ttl")
	note(p.Expire(key), "retires")
	return strings.Join(answers, ", ")
}

// TestStateSurvivesARestoreAndLeavesWithItsDevice compares a pipeline that was restored with one that was not, and one
// that has forgotten a device with one that has never seen it.
func TestStateSurvivesARestoreAndLeavesWithItsDevice(t *testing.T) {
	const gone, stays = "forgotten-bus", "other-bus"
	for _, c := range operatorCases {
		if c.stored == "" {
			continue
		}
		t.Run(c.op, func(t *testing.T) {
			fed := func(devices ...string) *Pipeline {
				p, _ := c.build(t)
				for _, at := range []int64{1, 20, 22} {
					emitted(t, p, entryAt(p, at, devices...))
				}
				return p
			}
			original := fed(gone, stays)
			state := savedState(t, original)
			expectSameFuture(t, "a restore", c.load(t, state), original, gone, stays)

			purged, unaware := c.load(t, state), fed(stays)
			purged.Purge(deviceNamed(gone))
			emitted(t, purged, deletionOf(purged, 23, gone))
			emitted(t, unaware, deletionOf(unaware, 23, gone))
			left := savedState(t, purged)
			if bytes.Contains(left, []byte(gone)) || purged.Holds(deviceNamed(gone)) {
				t.Error("the state still has the forgotten device")
			}
			before, got, want := c.load(t, state).Counters().Keys, purged.Counters().Keys, unaware.Counters().Keys
			if got != want || got >= before {
				t.Errorf("%d of %d keys are left, want %d", got, before, want)
			}
			expectSameFuture(t, "a purge", purged, unaware, gone, stays)
			unaware = fed(stays)
			emitted(t, unaware, deletionOf(unaware, 23, gone))
			expectSameFuture(t, "a purge and a restore", c.load(t, left), unaware, gone, stays)
		})
	}
}

// TestASnapshotIgnoresLaterChanges fails for an operator that changes a key without telling its groupViews or rowViews.
func TestASnapshotIgnoresLaterChanges(t *testing.T) {
	changes := map[string]func(*testing.T, *Pipeline){
		"readings": func(t *testing.T, p *Pipeline) { emitted(t, p, entryAt(p, 30, "a", "b", "c")) },
		"time":     func(t *testing.T, p *Pipeline) { emitted(t, p, entryAt(p, 9000, "c")) },
		"a purge": func(t *testing.T, p *Pipeline) {
			p.Purge(deviceNamed("a"))
			emitted(t, p, deletionOf(p, 23, "a"))
		},
	}
	for _, c := range operatorCases {
		if c.stored == "" {
			continue
		}
		t.Run(c.op, func(t *testing.T) {
			for name, change := range changes {
				p, _ := c.build(t)
				for _, at := range []int64{1, 20, 22} {
					emitted(t, p, entryAt(p, at, "a", "b"))
				}
				want, view, w := savedState(t, p), p.ReadView(noLock{}), new(codec.Writer)
				change(t, p)
				view.Write(w)
				view.Release()
				if !bytes.Equal(w.Take(), want) {
					t.Errorf("a snapshot that was taken before %s has changed", name)
				}
			}
		})
	}
}

// load restores a state, and checks that it is saved as the same bytes.
func (c operatorCase) load(t *testing.T, state []byte) *Pipeline {
	t.Helper()
	p, _ := c.build(t)
	r := codec.NewReader(state, "state")
	p.Load(r)
	if err := r.End(); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(savedState(t, p), state) {
		t.Error("a restored pipeline saves another state")
	}
	return p
}

// expectSameFuture gives two pipelines the same readings, until their windows and sessions have closed.
func expectSameFuture(t *testing.T, after string, p, reference *Pipeline, devices ...string) {
	t.Helper()
	rows := 0
	for _, at := range []int64{30, 50, 200, 4000} {
		got, want := emitted(t, p, entryAt(p, at, devices...)), emitted(t, reference, entryAt(p, at, devices...))
		if !slices.Equal(got, want) {
			t.Errorf("after %s, second %d emits\n%v, want\n%v", after, at, got, want)
		}
		rows += len(want)
	}
	if rows == 0 {
		t.Error("the query emits nothing to compare")
	}
}
