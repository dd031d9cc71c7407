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
			rows = append(rows, busRow{t: 10 * second, bus: "b1", passengers: i64(passengers)})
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
