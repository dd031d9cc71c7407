package engine_test

import (
	"slices"
	"testing"

	"signalbox/engine"
	"signalbox/internal/feature"
)

// A table that starts between two readings has seen only a part of the sliding windows that contain both.
func TestANewTableLeavesOutTheSlidingWindowsThatBeganEarlier(t *testing.T) {
	const query = `CREATE STREAMING TABLE q AS SELECT unix_seconds(window.start) AS start, count(*) AS n
		FROM STREAM bus WATERMARK time DELAY OF INTERVAL 1 SECOND GROUP BY window(time, '30 seconds', '10 seconds')`
	level := feature.WholeSlidingWindows.Level()

	for at, want := range map[int][]string{level: {"110,1"}, level - 1: {"90,1", "100,1", "110,1"}} {
		opt := engine.DefaultOptions()
		opt.Level = at
		e := newEngine(t, opt)
		apply(t, e, busInput(1, 1, busRow{t: 105 * second, bus: "b1"}))
		if err := e.Execute(query); err != nil {
			t.Fatal(err)
		}

		in := busInput(2, 2, busRow{t: 115 * second, bus: "b1"})
		in.End = true
		var got []string
		for _, c := range apply(t, e, in).Changes {
			for i := range c.Rows.Len {
				got = append(got, rowText(c.Rows, i))
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("level %d: %v, want %v", at, got, want)
		}
	}
}
