package backfilltest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"signalbox/core/catalog"
	"signalbox/core/fsm"
	"signalbox/deploy/dev/bubble"
	"signalbox/deploy/dev/sample"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/static/keyed"
)

const (
	editableFares = "CREATE TABLE fares (bus STRING, cents BIGINT) OPTIONS (key 'bus', editable 'true');"
	polledFares   = "CREATE TABLE fares (bus STRING, cents BIGINT) OPTIONS (key 'bus', source 'erp');"
)

// fareTables declares joins whose names end in a suffix. The readings are up to 20 seconds older than their entries.
func fareTables(suffix string) string {
	return strings.ReplaceAll(`
CREATE STREAMING TABLE paid@ AS SELECT time, b.bus, cents FROM STREAM bus b LEFT JOIN fares f ON b.bus = f.bus;
CREATE STREAMING TABLE takings@ OPTIONS (allowed_lateness '1 hour') AS
  SELECT window.start AS start, route, sum(cents) AS cents
  FROM STREAM bus WATERMARK time DELAY OF INTERVAL 5 SECONDS JOIN fares USING (bus)
  GROUP BY window(time, '10 seconds'), route;
`, "@", suffix)
}

func (s *site) fares() *keyed.State {
	state, err := s.nodes[0].KeyedTable("fares")
	s.must(err)
	return state
}

// changeFares changes the row of a bus, and so many rows that no reading joins.
func (s *site) changeFares(others int) {
	state := s.fares()
	row := func(bus string) []column.Datum {
		row := slices.Repeat([]column.Datum{column.NullDatum}, len(state.Schema.Fields))
		row[0], row[1] = column.Str(bus), column.I64(s.rng.Int64N(1000))
		return row
	}
	edits := []keyed.Edit{{Row: row(fmt.Sprint("b", s.rng.IntN(8))), Delete: s.rng.IntN(5) == 0}}
	for i := range others {
		edits = append(edits, keyed.Edit{Row: row(fmt.Sprint("other", i))})
	}
	c, err := state.Edit("ann", edits)
	s.must(err)
	if r := s.add(fsm.RowsItem(c.Encode(), fsm.Upload{}))[0]; r.Verdict != fsm.Applied {
		s.t.Fatal(r.Reason)
	}
}

// runFares has a checkpoint about every 20 batches.
func (s *site) runFares(batches int) *site {
	for range batches {
		s.readings()
		s.changeFares(100)
	}
	return s
}

// closeWindows lets the watermark pass all readings so far.
func (s *site) closeWindows() {
	s.clock += 40_000_000
	for i := range 3 {
		s.send(fmt.Sprint("depot", i), column.NewBatch(busSchema, 0))
	}
	s.clock += 11_000_000
	s.add(fsm.TickItem())
	s.add(fsm.TickItem())
}

func (s *site) refreshChangesNothing(from string) {
	s.t.Helper()
	s.closeWindows()
	for _, table := range []string{"paid", "takings"} {
		want := s.rows(table)
		done, err := s.Refresh(s.t.Context(), catalog.RefreshRequest{Table: table, From: from})
		if s.must(err); !done.Tables[0].Recomputed {
			s.t.Errorf("%+v", done)
		}
		sameRows(s.t, "refreshed "+table, s.rows(table), want)
	}
}

func TestJobsJoinTheRowsOfTheTimeOfProcessing(t *testing.T) {
	for seed := range uint64(sample.Count(t, 2)) {
		s := newSite(t, seed, editableFares+fareTables("")).runFares(120)
		s.Catalog.Submit = submitFunc(func(it fsm.Item) (fsm.Result, error) { // so the tails have changes too
			r := s.add(it)[0]
			s.runFares(2)
			s.restart(s.nodes[1])
			return r, nil
		})
		s.edit(fareTables("_later"), "")
		s.Catalog.Submit = s.submitter(-1)
		s.closeWindows()
		sameRows(t, "backfilled rows", s.rows("paid_later"), s.rows("paid"))
		sameRows(t, "backfilled windows", s.rows("takings_later"), s.rows("takings"))
		s.refreshChangesNothing("")
		s.refreshChangesNothing(siteTime(60))
	}
}

// A backlog joins the rows of its arrival, between readings that joined much older ones.
func TestRefreshOfABacklogJoinsTheRowsOfItsArrival(t *testing.T) {
	s := newSite(t, 1, editableFares+fareTables(""))
	s.without = "b1"
	s.runFares(150)
	s.send("depot0", s.withheld)
	s.runFares(20)
	s.refreshChangesNothing("")
}

func TestRefreshFollowsEditsOfOwnerAndColumns(t *testing.T) {
	s := newSite(t, 1, "CREATE TABLE fares (bus STRING, cents BIGINT);"+fareTables(""))
	file := catalog.Text("fares.csv", "bus,cents\nb2,5\nb1,7\n")
	_, err := s.Apply(t.Context(), catalog.Request{Files: []catalog.File{file}})
	s.must(err)
	s.run(10).edit(editableFares, "now")
	s.runFares(20).edit(strings.Replace(editableFares, "BIGINT", "BIGINT, note STRING", 1), "now")
	s.runFares(20).edit("CREATE TABLE fares (bus STRING, cents BIGINT)", "now")
	s.run(10).refreshChangesNothing("")
}

func TestRefreshAfterHistoryHasLostChanges(t *testing.T) {
	for _, batches := range []int{10, 70} { // the current rows, or a checkpoint, tell what was lost
		s := newSite(t, 1, editableFares+fareTables("")).runFares(25)
		s.expireHistory()
		s.closeWindows()
		s.runFares(batches)
		_, err := s.Refresh(t.Context(), catalog.RefreshRequest{Table: "paid"})
		if err == nil || !strings.Contains(err.Error(), "history has lost changes of fares") {
			t.Errorf("before the rows are recovered: %v", err)
		}
		s.nodes[0].history.RecoverRows(s.fares())
		s.refreshChangesNothing("")
	}
}

func (s *site) pollFares(ctx context.Context, rows int) {
	state := s.fares()
	polled := column.NewBatch(state.Schema, rows)
	for i := range rows {
		polled.AppendRow(column.Str(fmt.Sprint("b", i)), column.I64(int64(i)))
	}
	c, err := state.Diff(polled, state.Notes)
	if err == nil {
		_, err = s.ChangeRows(ctx, c)
	}
	s.must(err)
}

func TestBackfillWaitsForTheFirstPoll(t *testing.T) {
	s := newSite(t, 1, "").run(30)
	bubble.Test(t, func(t *testing.T) {
		var answer catalog.Answer
		applied := make(chan error)
		go func() {
			var err error
			files := []catalog.File{catalog.Text("q.sql", polledFares+fareTables(""))}
			answer, err = s.Apply(t.Context(), catalog.Request{Files: files})
			applied <- err
		}()
		time.Sleep(time.Minute + time.Millisecond)
		synctest.Wait()
		if l := s.Learning(); l == nil || l.Phase != "waiting" || !slices.Equal(l.WaitsFor, []string{"fares"}) {
			t.Errorf("status has %+v", l)
		}
		entries := len(s.log)
		s.pollFares(t.Context(), 100_000)
		for _, items := range s.log[entries:] {
			if size := len(items[0].Data); size > fsm.MaxChunkBytes+100 {
				t.Errorf("an entry of the first load has %d bytes", size)
			}
		}
		s.must(<-applied)
		if step := answer.Steps[0]; step.Name != "fares" || step.Effect != ddl.IsNew {
			t.Errorf("the first step is %+v", step)
		}
	})
	if got := s.rows("paid WHERE cents IS NULL"); len(got) > 0 || len(s.rows("paid")) == 0 {
		t.Errorf("readings without a fare: %q", got)
	}
}

// applyWaiting begins an apply whose backfill waits for the first poll of fares.
func (s *site) applyWaiting(ctx context.Context, table string) <-chan error {
	applied := make(chan error, 1)
	go func() {
		_, err := s.Apply(ctx, catalog.Request{Files: []catalog.File{catalog.Text("q.sql", table+fareTables(""))}})
		applied <- err
	}()
	time.Sleep(time.Minute + time.Millisecond)
	synctest.Wait()
	return applied
}

func TestAWaitingApplyDoesNotUndoItsCorrection(t *testing.T) {
	s := newSite(t, 1, "").run(30)
	bubble.Test(t, func(t *testing.T) {
		misspelt := s.applyWaiting(t.Context(), strings.Replace(polledFares, "erp", "epr", 1))
		corrected := s.applyWaiting(t.Context(), polledFares)
		s.pollFares(t.Context(), 10)
		if err := <-misspelt; err == nil || !strings.Contains(err.Error(), "fares was changed or dropped") {
			t.Errorf("the first apply: %v", err)
		}
		if err := <-corrected; err != nil || s.fares().Source != "erp" {
			t.Errorf("the second apply: %v, and the source is %s", err, s.fares().Source)
		}
	})
}

func TestACancelledApplyNamesTheTableThatStays(t *testing.T) {
	s := newSite(t, 1, "").run(30)
	bubble.Test(t, func(t *testing.T) {
		applied := s.applyWaiting(t.Context(), polledFares)
		_, err := s.CancelJob(t.Context(), s.Catalog.Jobs()[0].ID)
		s.must(err)
		if err := <-applied; err == nil || !strings.Contains(err.Error(), "still polled: fares") {
			t.Errorf("got %v", err)
		}
	})
}

func TestAnApplyCanLimitItsWaitForTheFirstPoll(t *testing.T) {
	s := newSite(t, 1, "").run(30)
	bubble.Test(t, func(t *testing.T) {
		for _, sql := range []string{polledFares + fareTables(""), fareTables("")} {
			r := catalog.Request{Files: []catalog.File{catalog.Text("q.sql", sql)}, MaxPollWait: time.Second}
			if _, err := s.Apply(t.Context(), r); err == nil || !strings.Contains(err.Error(), "first poll of fares") {
				t.Errorf("got %v", err)
			}
		}
		s.pollFares(t.Context(), 10)
		r := catalog.Request{Files: []catalog.File{catalog.Text("q.sql", fareTables(""))}, MaxPollWait: time.Second}
		_, err := s.Apply(t.Context(), r)
		s.must(err)
	})
}

// The older rows of a backfill come from a second replay, after the commit.
func TestEditsDuringABackfillLeaveItsRowsAlone(t *testing.T) {
	s := newSite(t, 1, "").run(60)
	s.Catalog.Submit = submitFunc(func(it fsm.Item) (fsm.Result, error) {
		r := s.add(it)[0]
		for i := 0; it.Kind == fsm.ItemChange && i < 30; i++ {
			s.changeFares(0)
		}
		return r, nil
	})
	files := []catalog.File{catalog.Text("q.sql", editableFares+fareTables("")),
		catalog.Text("fares.csv", "bus,cents\nb1,7\n")}
	_, err := s.Apply(t.Context(), catalog.Request{Files: files})
	s.must(err)
	sameRows(t, "readings with a fare", s.rows("paid WHERE cents IS NOT NULL"),
		s.rows("paid WHERE bus = 'b1' AND cents = 7"))
}

func TestForgetNamesWhatTablesThatChangeByRowsKeep(t *testing.T) {
	for table, remedy := range map[string]string{editableFares: "rows delete", polledFares: "in the source erp"} {
		plan, err := newSite(t, 1, table).run(5).Forget(t.Context(), catalog.ForgetRequest{Stream: "bus", Key: map[string]string{"bus": "b1"}, DryRun: true})
		for _, want := range []string{remedy, "fares$changes", "history of fares"} {
			if err != nil || !strings.Contains(fmt.Sprint(plan.Remains), want) {
				t.Errorf("%v, %v; want %q", plan.Remains, err, want)
			}
		}
	}
}
