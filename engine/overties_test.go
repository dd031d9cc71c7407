package engine_test

import (
	"slices"
	"testing"

	"signalbox/engine"
	"signalbox/internal/feature"
)

func TestLeadOrdersRowsOfOneTimeByFurtherKeys(t *testing.T) {
	const query = `CREATE STREAMING TABLE q AS SELECT passengers, lead(passengers, 1, 0) OVER (ORDER BY time, passengers) AS next
		FROM STREAM bus WATERMARK time DELAY OF INTERVAL 1 SECOND`
	level := feature.OrderedLookAhead.Level()

	for at, want := range map[int][]string{level: {"1,2", "2,3", "3,0"}, level - 1: {"1,2", "2,0", "3,1"}} {
		opt := engine.DefaultOptions()
		opt.Level = at
		var rows []busRow
		for _, passengers := range []int64{3, 1, 2} {
			rows = append(rows, busRow{t: 10 * second, bus: "b1", passengers: new(passengers)})
		}
		in := busInput(1, 1, rows...)
		in.End = true

		var got []string
		for _, c := range apply(t, newEngine(t, opt, query), in).Changes {
			for i := range c.Rows.Len {
				got = append(got, rowText(c.Rows, i))
			}
		}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("level %d: %v, want %v", at, got, want)
		}
	}
}

// A restored node must continue with queued rows of one time in the order in which the other nodes have queued them, also
// if they did so before the feature level rose.
func TestLeadKeepsOrderOfTiesThroughRestore(t *testing.T) {
	const query = `CREATE STREAMING TABLE q AS SELECT passengers, lead(passengers, 3, 0) OVER (ORDER BY time, passengers) AS next
		FROM STREAM bus WATERMARK time DELAY OF INTERVAL 1 SECOND`
	level := feature.OrderedLookAhead.Level()
	row := func(at, passengers int64) busRow {
		return busRow{t: at * second, bus: "b1", passengers: new(passengers)}
	}

	for _, queuedAt := range []int{level, level - 1} {
		opt := engine.DefaultOptions()
		opt.Level = queuedAt
		live := newEngine(t, opt, query)
		apply(t, live, busInput(1, 1, row(10, 3), row(10, 1), row(10, 2)))
		apply(t, live, busInput(2, 2, row(20, 4)))
		apply(t, live, busInput(3, 3))
		live.Raise(level)
		restored := throughSnapshot(t, live, opt)

		last := busInput(4, 4, row(30, 5), row(40, 6))
		last.End = true
		want := lines(apply(t, live, last))
		if got := lines(apply(t, restored, last)); len(want) != 6 || !slices.Equal(got, want) {
			t.Errorf("queued at level %d: after a restore %v, want %v", queuedAt, got, want)
		}
	}
}
