package engine_test

import (
	"fmt"
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/internal/feature"
)

const (
	watermarkedBus = " FROM STREAM bus WATERMARK time DELAY OF INTERVAL 1 SECOND"
	rankedBuses    = "SELECT bus, rank() OVER (ORDER BY p) AS place FROM (SELECT bus, sum(passengers) AS p" + watermarkedBus +
		" GROUP BY bus)"
)

// fiveBuses declares the table q, and gives it one reading of each of five buses.
func fiveBuses(t *testing.T, opt engine.Options, query string) *engine.Engine {
	e := newEngine(t, opt, "CREATE STREAMING TABLE q AS "+query)
	var rows []busRow
	for n := range int64(5) {
		rows = append(rows, busRow{t: 1e15, bus: fmt.Sprint("bus", n), passengers: new(n)})
	}
	apply(t, e, &engine.Input{Index: 1, Time: 1e15, Batches: []engine.StreamBatch{{Stream: "bus", Rows: busBatch(rows)}}})
	return e
}

func TestOpenRowsAreShownOrTheirAbsenceIsExplained(t *testing.T) {
	const (
		windows = "SELECT window(time, '1 minute') AS w, bus, sum(passengers) AS p" + watermarkedBus + " GROUP BY 1, 2"
		next    = "SELECT bus, lead(passengers) OVER (PARTITION BY bus ORDER BY time) AS p" + watermarkedBus
	)
	for _, c := range []struct {
		query      string
		open, both int // rows of q$open, and of it together with q
	}{
		{windows, 5, 5},
		{"SELECT bus, p FROM (" + windows + ") UNION ALL " + next, 5, 5},
		{"SELECT bus, lead(p) OVER (PARTITION BY bus ORDER BY window_time(w)) AS p FROM (" + windows + ")", 0, 0},
		{rankedBuses, 0, 5},
	} {
		e := fiveBuses(t, engine.DefaultOptions(), c.query)
		open, notices := countWithNotices(t, e, "SELECT * FROM `Q$open`")
		if open != c.open || strings.Contains(notices, "q$open is always empty") != (c.open == 0) {
			t.Errorf("%s: %d open rows, want %d; the notices are %q", c.query, open, c.open, notices)
		}
		if both, _ := countWithNotices(t, e, "SELECT * FROM q UNION ALL SELECT * FROM `q$open`"); both != c.both {
			t.Errorf("%s: %d rows with the open ones, want %d", c.query, both, c.both)
		}
	}
}

func countWithNotices(t *testing.T, e *engine.Engine, query string) (count int, notices string) {
	t.Helper()
	prepared, err := e.Prepare(query)
	if err != nil {
		t.Fatal(err)
	}
	view, err := e.View(prepared)
	if err != nil {
		t.Fatal(err)
	}
	rows, err := view.Run(engine.QueryLimits{Notice: func(text string) { notices += text }})
	if err != nil {
		t.Fatal(err)
	}
	return rows.Len, notices
}

func TestATotalOverAViewWithEvictedRowsReportsThem(t *testing.T) {
	for _, level := range []int{feature.EvictedViews.Level() - 1, feature.EvictedViews.Level()} {
		opt := engine.DefaultOptions()
		opt.Level = level
		opt.ResultRows = 3
		e := fiveBuses(t, opt, rankedBuses)
		if err := e.Execute("CREATE STREAMING TABLE total AS SELECT count(*) AS n FROM STREAM q"); err != nil {
			t.Fatal(err)
		}
		out := apply(t, e, &engine.Input{Index: 2, Time: 1e15 + 1e6})
		reported := strings.Contains(fmt.Sprint(out.Rejected), "q has had more than 3 rows")
		if reported != feature.At(level).Has(feature.EvictedViews) {
			t.Errorf("at level %d: %v", level, out.Rejected)
		}
	}
}
