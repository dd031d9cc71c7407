package api

import (
	"context"
	"net/url"
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/internal/errcode"
)

func TestReadingsOutsideTheRangeAreNotHeldInMemory(t *testing.T) {
	everySecond := func(r engine.Recorded, use func(*engine.StreamBatch) bool) error {
		for hour := range 100 {
			rows := column.NewBatch(r.Schema, 0)
			start := plantHour(float64(hour)).UnixMicro()
			for second := range int64(3600) {
				rare := column.Datum{F: 2, Null: second > 0 || hour%90 > 0}
				rows.AppendRow(column.I64(start+second*1e6), column.Str("meter"), column.F64(1), rare)
			}
			if !use(&engine.StreamBatch{Stream: r.Stream, Rows: rows}) {
				break
			}
		}
		return nil
	}
	e := engine.New(engine.Options{Readings: func() engine.Readings { return everySecond }})
	if err := e.Execute("CREATE STREAM s (time TIMESTAMP, id STRING, n DOUBLE, rare DOUBLE)"); err != nil {
		t.Fatal(err)
	}
	for _, source := range []string{"s", "(SELECT time, n, rare FROM s)"} {
		r, _ := readRange(e.Tables, url.Values{"from": {plantStamp(50)}, "to": {plantStamp(51)}}, plantHour(200))
		r.margins["s"] = &margin{step: len(marginLengths), budget: MaxMarginRows}
		l := engine.QueryLimits{Dialect: r.restrict(engine.Dialect{}), MaxBytes: 32 << 20}
		query := "SELECT round(integral(n, time) + integral(rare, time), 3) FROM " + source
		rows, _, err := (&plant{t: t, e: e}).Query(t.Context(), query, l)
		if err != nil {
			t.Fatalf("%s: %v", source, err)
		}
		if got := rows.Cols[0].Datum(0).F; got != 3*3600 {
			t.Errorf("%s: got %v", source, got)
		}
	}
}

// countingPlant counts the rows that are read to measure margins, and cannot read those before a time.
type countingPlant struct {
	*plant
	rows       int
	backfilled string // a time in the query that measures them
}

func (p *countingPlant) Each(
	ctx context.Context, text string, l engine.QueryLimits, use func(*column.Batch) error,
) error {
	if p.backfilled != "" && strings.Contains(text, p.backfilled) && l.NoWait {
		return errcode.Errorf(errcode.Unavailable, "backfill")
	}
	return p.plant.Each(ctx, text, l, func(b *column.Batch) error {
		p.rows += b.Len
		return use(b)
	})
}

func TestAMarginGrowsOnlyForADeviceThatNeedsIt(t *testing.T) {
	readings := []machineReading{{hour: 1, id: "door", state: "open"}, {hour: 99.9, id: "door", state: "shut"}}
	for i := range 50_000 {
		readings = append(readings, machineReading{hour: float64(i) / 500, id: "meter", state: "open"})
	}
	plant := newPlant(t, readings)
	for name, c := range map[string]struct {
		id, backfilled string
		from, to       float64
		minutes        int64
		notice         string
		mostRows       int
	}{
		"a busy device":      {"meter", "", 99.5, 100, 29, "", 15_000},
		"a silent device":    {"door", "", 99.5, 100, 24, "", 80_000},
		"silent all day":     {"door", "", 24, 48, 1440, "", 80_000},
		"rows in a backfill": {"door", ">= TIMESTAMP '2026-03-31T21:30", 99.5, 100, 0, "over 1 hour outside", 15_000},
	} {
		p := &countingPlant{plant: plant, backfilled: c.backfilled}
		r, _ := readRange(p.e.Tables, url.Values{"from": {plantStamp(c.from)}, "to": {plantStamp(c.to)}}, plantHour(200))
		l := engine.QueryLimits{Dialect: r.restrict(engine.Dialect{})}
		query := "SELECT bigint(state_duration(state = 'open', time)) DIV 60 " +
			"FROM (SELECT * FROM m WHERE id = '" + c.id + "')"
		var a Answer
		err := r.withMargins(t.Context(), p, l, func() (err error) {
			a.Rows, _, err = p.Query(t.Context(), query, l)
			return err
		})
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		r.warn(&a)
		got, notice := a.Rows.Cols[0].Datum(0).I, strings.Join(a.Notices, "")
		if got != c.minutes || !strings.Contains(notice, c.notice) || (notice == "") != (c.notice == "") {
			t.Errorf("%s: %d minutes, notice %q", name, got, notice)
		}
		if p.rows > c.mostRows {
			t.Errorf("%s: %d rows were read outside the range", name, p.rows)
		}
	}
}

func TestAWindowFunctionGetsTheWholeMargin(t *testing.T) {
	readings := []machineReading{{0, "pump", "heat", column.F64(2)}}
	for i := 1; i <= 30_000; i++ {
		readings = append(readings, machineReading{float64(i) / 500, "pump", "", column.F64(2)})
	}
	const query = `SELECT round(integral(if(mode = 'heat', n, 0), time) / 3600) FROM (SELECT time, id, n,
		last_value(nullif(state, '')) IGNORE NULLS OVER (PARTITION BY id ORDER BY time) AS mode FROM m)`
	if got, _ := newPlant(t, readings).get(query, plantRange(54, 60)); got != "[12.0]" {
		t.Errorf("got %s", got)
	}
}

func TestAnErrorOutsideTheRangeCountsAsNull(t *testing.T) {
	var readings []machineReading
	for hour, n := range []float64{0, 2, 0, 2, 2, 0, 2} {
		readings = append(readings, machineReading{float64(hour), "meter", "on", column.F64(n)})
	}
	p := newPlant(t, readings)
	for _, query := range []string{
		"SELECT integral(2 / n, time) FROM m",
		"SELECT integral(x, time) FROM (SELECT time, id, 2 / n AS x FROM m)",
		"SELECT integral(n / 2, time) FROM (SELECT * FROM m WHERE 2 / n > 0 AND id = 'meter')",
		"SELECT integral(n / k, time) FROM m JOIN (VALUES (2)) v (k) ON k / n > 0",
	} {
		if got, _ := p.get(query, plantRange(2.5, 4.5)); !strings.HasPrefix(got, "[7200") {
			t.Errorf("%s: %s", query, got)
		}
		r, _ := readRange(p.e.Tables, url.Values{"from": {plantStamp(2)}}, plantHour(200))
		l := engine.QueryLimits{Dialect: r.restrict(engine.Dialect{})}
		err := r.withMargins(t.Context(), p, l, func() error {
			_, _, err := p.Query(t.Context(), query, l)
			return err
		})
		if err == nil || !strings.Contains(err.Error(), "division by zero") {
			t.Errorf("%s, with the reading in the range: %v", query, err)
		}
	}
}
