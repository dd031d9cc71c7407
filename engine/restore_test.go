package engine_test

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"math/rand"
	"strings"
	"testing"

	"signalbox/deploy/dev/sample"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column/codec"
)

var restoresTried = flag.Int("restores", 300, "number of random queries in TestRestoreNeverChangesOutput")

// Replicas compare hashes of their output, and each restarts from a snapshot at a different entry. So an engine
// that is restored at random entries must emit the same bytes, in the same order, as one that never is.
func TestRestoreNeverChangesOutput(t *testing.T) {
	t.Parallel()
	const other = `CREATE TABLE routes (line STRING, seats BIGINT);
		CREATE STREAMING TABLE other AS SELECT start AS s, p AS n FROM STREAM tens;`
	var scripts []string
	for _, q := range sample.Of(t, anyQueries) {
		scripts = append(scripts, changingTables+other+"CREATE STREAMING TABLE q "+q)
	}
	tried := sample.Count(t, *restoresTried)
	for seed := range int64(tried) {
		g := selects{Rand: rand.New(rand.NewSource(seed))}
		if seed%2 == 1 {
			g.mid = g.between()
		}
		script := ownSelect{mid: g.mid, q: g.query()}.declarations()
		if engine.New(engine.DefaultOptions()).Execute(busStream+script) == nil {
			scripts = append(scripts, script)
		}
	}
	if len(scripts) < tried*3/4 {
		t.Fatalf("only %d queries were accepted", len(scripts))
	}
	for seed, script := range scripts {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			t.Log(strings.TrimPrefix(script, changingTables))
			if err := compareRestored(t, rand.New(rand.NewSource(int64(seed))), script); err != nil {
				t.Error(err)
			}
		})
	}
}

// compareRestored feeds two engines the same random entries and restores one of them now and then.
func compareRestored(t *testing.T, r *rand.Rand, script string) error {
	opt := engine.DefaultOptions()
	opt.ReviseEvery = (1 + r.Int63n(3)) * second
	if r.Intn(5) == 0 {
		opt.ResultRows = 12 // rows are evicted
	}
	steady, restored := newEngine(t, opt, script), newEngine(t, opt, script)
	for _, e := range []*engine.Engine{steady, restored} {
		rule := alert.Rule{Group: "load", Name: "Full", From: "bus", Expr: "passengers > 30", By: []string{"bus"}}
		if err := e.SetRules([]alert.Rule{rule}); err != nil {
			return err
		}
	}
	for i, in := range unevenInputs(r) {
		if r.Intn(5) == 0 {
			restored = throughSnapshot(t, restored, opt)
		}
		if i == 0 || r.Intn(15) == 0 {
			seed, n := r.Int63(), 1+r.Intn(3)
			loadLines(t, steady, rand.New(rand.NewSource(seed)), n)
			loadLines(t, restored, rand.New(rand.NewSource(seed)), n)
		}
		if r.Intn(60) == 0 {
			edit := "CREATE STREAMING TABLE q " + anyQueries[r.Intn(len(anyQueries))]
			t.Logf("before entry %d: %s", in.Index, edit)
			if want, got := steady.Execute(edit), restored.Execute(edit); (want == nil) != (got == nil) {
				return fmt.Errorf("%s: %v, after a restore: %v", edit, want, got)
			}
		}
		want, got := apply(t, steady, in), apply(t, restored, in)
		if !bytes.Equal(outputBytes(got), outputBytes(want)) {
			return fmt.Errorf("entry %d differs after a restore: %s", in.Index,
				firstDifference(strings.Join(lines(got), "\n"), strings.Join(lines(want), "\n")))
		}
	}
	// Different state shows in the output only much later. DISTINCT is exempt: its snapshot holds internal entry
	// numbers, which are never emitted.
	if !strings.Contains(script, "count(DISTINCT") && !bytes.Equal(goldenBytes(t, steady), goldenBytes(t, restored)) {
		return errors.New("the output is the same, but the final snapshots differ")
	}
	return nil
}

// unevenInputs returns entries with pauses in which keys expire, and with doubles whose sum depends on their order.
func unevenInputs(r *rand.Rand) (list []*engine.Input) {
	rows, certified := randomRows(r, 150, 1_700_000_000*second), r.Intn(2) == 0
	var pauses, clock, low, tick int64
	for i := range rows {
		if r.Intn(25) == 0 {
			pauses += 15 * second
		}
		rows[i].t += pauses
		rows[i].speed *= 1.1
	}
	for len(rows) > 0 {
		n := min(r.Intn(13), len(rows))
		tick += (1 + r.Int63n(4)) * second / 4
		in := busInput(uint64(len(list)+1), tick, rows[:n]...)
		clock = max(clock, rows[max(n-1, 0)].t+second)
		in.Clock = clock
		if certified {
			low = max(low, clock-r.Int63n(30)*second)
			in.Certified = []engine.Certified{{Stream: "bus", LowWater: low, AgentsComplete: r.Intn(2), AgentsExpected: 1}}
		}
		list, rows = append(list, in), rows[n:]
	}
	return list
}

// outputBytes encodes everything that an entry emitted.
func outputBytes(out *engine.Output) []byte {
	w := new(codec.Writer)
	for _, c := range out.Changes {
		w.Rows(c.Rows)
		w.String(fmt.Sprint(c.Table, c.IDs, c.Revisions, c.Deleted, c.Complete, c.Expected, c.Unchanged))
	}
	w.String(fmt.Sprint(out.Late, out.Partly, out.Revised, out.Rejected, out.Applied))
	return alert.AppendTransitions(w.Take(), out.Alerts)
}
