package recompute

import (
	"fmt"
	"strings"
	"testing"

	"signalbox/core/fsm/job"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
)

const (
	hour   = 3600 * 1_000_000
	epoch  = 480_000 * hour // a midnight; the cases count hours from it
	marked = " FROM STREAM m WATERMARK time DELAY OF INTERVAL 0 SECONDS "
)

// noRows is an empty results.db.
type noRows struct{}

func (noRows) Oldest(string) int64                                        { return 0 }
func (noRows) ExpiredBefore(string) int64                                 { return 0 }
func (noRows) CompleteFrom(string) int64                                  { return 0 }
func (noRows) First(engine.Backfill, engine.Groups, uint64) (int64, bool) { return 0, false }

// atHour1000 returns tables whose windows can be revised for a day.
func atHour1000(t *testing.T) *engine.Plan {
	opt := engine.DefaultOptions()
	opt.DefaultLateness = 24 * hour
	e := engine.New(opt)
	err := e.Execute(`CREATE STREAM m (time TIMESTAMP, site STRING, kwh BIGINT);
		CREATE STREAMING TABLE large AS SELECT time, kwh FROM STREAM m WHERE kwh > 9;
		CREATE STREAMING TABLE hourly AS
SELECT window.start AS t, site, sum(kwh)` + marked + `GROUP BY window(time, '1 hour'), site;
		CREATE STREAMING TABLE daily AS SELECT date_trunc('day', time) AS t, sum(kwh)` + marked + `GROUP BY 1;
		CREATE STREAMING TABLE total AS SELECT sum(kwh) FROM STREAM m`)
	if err == nil {
		now := int64(epoch + 1000*hour)
		_, err = e.Apply(&engine.Input{Index: 1, Time: now,
			Certified: []engine.Certified{{Stream: "m", LowWater: now, AgentsComplete: 1, AgentsExpected: 1}}})
	}
	p, failed := e.Plan(ddl.Change{})
	if err != nil || failed != nil {
		t.Fatal(err, failed)
	}
	return p
}

func summary(a Action) string {
	hours := func(us int64) string {
		if us == 0 {
			return ""
		}
		return fmt.Sprint((us - epoch + hour/2) / hour)
	}
	text := a.Kind.String()
	if a.Kind != Skip {
		text += " " + hours(a.Read.From) + ".." + hours(a.Read.To)
	}
	if !a.Graft.Empty() {
		text += " graft"
	}
	if a.Groups.Column != "" {
		text += fmt.Sprint(" ", a.Groups.Values)
	}
	return text
}

func TestPlan(t *testing.T) {
	catalog := atHour1000(t)
	for _, c := range []struct {
		cause    job.Cause
		table    string
		at, kept int64 // the hour of the readings, and the first that history has
		want     string
	}{
		{job.Refresh, "hourly", 240, 0, "replace rows 240..241"},
		{job.Refresh, "hourly", 240, 500, "skip"},
		{job.Refresh, "total", 240, 0, "replace state .."},
		{job.Import, "large", 990, 0, "replace rows 990..991"},
		{job.Import, "hourly", 240, 0, "replace rows 240..241"},
		{job.Import, "hourly", 990, 0, "replace rows 990..991 graft"},
		{job.Import, "hourly", 240, 500, "skip, add rows 240..241"},
		{job.Import, "daily", 240, 0, "replace rows 240..264"},
		{job.Import, "daily", 990, 0, "replace state 957.."},
		{job.Import, "total", 990, 0, "replace state .."},
		{job.Import, "total", 990, 500, "skip"},
		{job.Forget, "hourly", 990, 500, "replace rows 990..991 graft [north]"},
		{job.Forget, "hourly", 240, 500, "skip"},
		{job.Backfill, "hourly", 240, 500, "replace state 500.."},
	} {
		period := engine.Period{From: epoch + c.at*hour, To: epoch + (c.at+1)*hour}
		r := Request{Cause: c.cause, Tables: []string{c.table}, Range: period}
		if c.cause == job.Forget {
			r.Range, r.Touched = engine.Period{}, &Scope{Times: period,
				values: map[string]map[string]bool{"site": {"north": true}}}
		}
		history := func(start int64) engine.Horizon { return horizonFrom(max(start, min(c.kept, 1)*(epoch+c.kept*hour))) }
		var got []string
		for _, a := range Plan(r, catalog,
			Coverage{Level: engine.Level, Now: epoch + 1000*hour, Horizon: history, Stored: noRows{}}) {
			got = append(got, summary(a))
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%v of %s at %d, history from %d: %q, want %q", c.cause, c.table, c.at, c.kept, got, c.want)
		}
	}
}

// Before an edit the table may have had hourly rows. Those of the day that history covers in part must stay.
func TestPlanReplacesNoRowWithinAPartlyCoveredWindow(t *testing.T) {
	history := func(int64) engine.Horizon { return horizonFrom(epoch + 490*hour) }
	r := Request{Cause: job.Refresh, Tables: []string{"daily"}}
	actions := Plan(r, atHour1000(t), Coverage{Level: engine.Level, Now: epoch + 1000*hour, Horizon: history})
	if len(actions) != 1 || actions[0].From != epoch+504*hour {
		t.Errorf("want the rows from the next midnight on: %+v", actions)
	}
}

func TestPlanSortsAllReadingsAfterAnImportOfLevel3(t *testing.T) {
	for arrived, want := range map[int64]bool{0: true, epoch: false} {
		r := Request{Cause: job.Backfill, Tables: []string{"total"}}
		actions := Plan(r, atHour1000(t), Coverage{Level: engine.Level, Now: epoch + 1000*hour, Horizon: horizonFrom,
			Imports: job.Imports{{Stream: "m", Arrived: arrived, Times: engine.Never()}}})
		if got := actions[0].Sorted == (engine.Period{}); got != want {
			t.Errorf("import that arrived at %d: sorts all = %v", arrived, got)
		}
	}
}

// The import of one site's readings must not add another site's late reading to a bill that is closed.
func TestOnlyARefreshCountsTheReadingsThatAClosedTableHasMissed(t *testing.T) {
	e := engine.New(engine.DefaultOptions())
	err := e.Execute(`CREATE STREAM m (time TIMESTAMP, site STRING, kwh BIGINT);
		CREATE STREAMING TABLE bills OPTIONS (allowed_lateness '1 hour') AS
SELECT window.start AS t, site, sum(kwh)` + marked + `GROUP BY window(time, '1 hour'), site`)
	if err != nil {
		t.Fatal(err)
	}

	const now, then = epoch + 1000*hour, epoch + 240*hour
	for i, time := range []int64{now, then} {
		rows := column.NewBatch(e.Schema("m"), 0)
		rows.AppendRow(column.I64(time), column.Str("north"), column.I64(1))
		_, err := e.Apply(&engine.Input{Index: uint64(i + 1), Time: now + int64(i),
			Batches:   []engine.StreamBatch{{Stream: "m", Rows: rows}},
			Certified: []engine.Certified{{Stream: "m", LowWater: now, AgentsComplete: 1, AgentsExpected: 1}}})
		if err != nil {
			t.Fatal(err)
		}
	}
	catalog, err := e.Plan(ddl.Change{})
	if err != nil || catalog.Traits("bills").Missed.Rows != 1 {
		t.Fatal("the table has missed no reading: ", err)
	}

	for cause, counts := range map[job.Cause]bool{job.Import: false, job.Refresh: true} {
		r := Request{Cause: cause, Tables: []string{"bills"}, Range: engine.Period{From: then, To: then + hour}}
		a := Plan(r, catalog, Coverage{Level: engine.Level, Now: now, Horizon: horizonFrom, Stored: noRows{}})[0]
		if a.Kind != ReplaceRows || a.Sorted.Holds(then) != counts || (a.Repair != nil) != counts {
			t.Errorf("%v: want new rows in which the late reading counts = %v: %+v", cause, counts, a)
		}
	}
}
