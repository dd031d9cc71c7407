package backfilltest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"signalbox/core/catalog"
	"signalbox/core/fsm"
	"signalbox/core/memory"
	"signalbox/engine/column"
	"signalbox/engine/static"
	"signalbox/engine/static/keyed"
)

// fareFile has a fare for each bus. Further columns get the same number after a prefix.
func fareFile(header string, cents int, prefixes ...string) string {
	text := header + "\n"
	for i := range 8 {
		text += fmt.Sprintf("b%d,%d", i, cents+i)
		for _, prefix := range prefixes {
			text += fmt.Sprintf(",%s%d", prefix, i)
		}
		text += "\n"
	}
	return text
}

func (s *site) readFares(schema *column.Schema, file string) *column.Batch {
	rows, err := static.Read(static.Text(file), schema, static.Options{Partly: true})
	s.must(err)
	return rows.Batch
}

// loadFares gives the table fares the rows of a file, as people or as its source would.
func (s *site) loadFares(file string) {
	state := s.fares()
	var c *keyed.Command
	var err error
	if rows := s.readFares(state.Schema, file); state.Editable {
		c, _, err = state.Load("ann", rows, nil, true)
	} else {
		c, err = state.Diff(rows, state.Notes)
	}
	s.must(err)
	if c != nil {
		_, err = s.ChangeRows(s.t.Context(), c)
		s.must(err)
	}
}

func (s *site) refreshCurrent(table, from, to string) catalog.Refreshed {
	s.t.Helper()
	done, err := s.Refresh(s.t.Context(), catalog.RefreshRequest{Table: table, From: from, To: to, CurrentRows: true})
	s.must(err)
	return done
}

func TestAJobWarnsIfMostReadingsFindNoRow(t *testing.T) {
	s := newSite(t, 1, editableFares).run(40)
	s.loadFares(fareFile("bus,cents", 100))
	s.run(5)

	const remedy = "found no row in fares. Readings join the rows of the time when they arrived; if rows that came " +
		"later apply to them, run signalbox refresh paid --current-rows"
	if steps := s.edit(fareTables(""), "").Steps; !strings.Contains(steps[0].Warning, remedy) {
		t.Errorf("apply: %+v", steps)
	}
	for _, current := range []bool{false, true} {
		done, err := s.Refresh(t.Context(), catalog.RefreshRequest{Table: "paid", CurrentRows: current})
		if err != nil || strings.Contains(done.Tables[0].Warning, remedy) == current {
			t.Errorf("refresh with current rows = %v: %+v, %v", current, done.Tables, err)
		}
	}

	s.edit("CREATE STREAMING TABLE reader AS SELECT time, cents FROM STREAM paid", "")
	sameRows(t, "a later reader", s.rows("reader"), s.rows("(SELECT time, cents FROM bus JOIN fares USING (bus))"))
	_, err := s.Refresh(t.Context(), catalog.RefreshRequest{Table: "reader", CurrentRows: true})
	if !strings.Contains(fmt.Sprint(err), "use --current-rows on paid") {
		t.Errorf("a table without a join: %v", err)
	}
}

// The reference is an ad hoc query, which joins the rows of now. The twins of the tables must keep their rows.
func TestCurrentRowsHoldForTheirRangeInLaterJobs(t *testing.T) {
	const fileFares = "CREATE TABLE fares (bus STRING, cents BIGINT);"
	for _, fares := range []string{editableFares, fileFares} {
		s := newSite(t, 1, fares+fareTables("")+fareTables("_twin"))
		setFares := func(cents int) {
			if fares == editableFares {
				s.loadFares(fareFile("bus,cents", cents))
				return
			}
			_, err := s.Apply(t.Context(), catalog.Request{Files: []catalog.File{catalog.Text("fares.csv", fareFile("bus,cents", cents))}})
			s.must(err)
		}
		setFares(100)
		s.run(50)
		setFares(200)
		s.run(50)
		setFares(300)
		s.closeWindows()

		inRange := fmt.Sprintf("time >= TIMESTAMP '%s' AND time < TIMESTAMP '%s'", siteTime(23), siteTime(67))
		paid := "(SELECT time, bus, cents FROM bus JOIN fares USING (bus) WHERE " + inRange +
			" UNION ALL SELECT * FROM paid_twin WHERE NOT (" + inRange + "))"
		want := map[string][]string{"paid_twin": s.rows("paid_twin"), "takings_twin": s.rows("takings_twin")}
		for _, table := range []string{"paid", "takings"} {
			s.refreshCurrent(table, siteTime(23), siteTime(67))
		}
		sameRows(t, "paid", s.rows("paid"), s.rows(paid))
		sameRows(t, "takings", s.rows("(SELECT start, sum(cents) FROM takings GROUP BY start)"),
			s.rows("(SELECT window.start, sum(cents) FROM "+paid+" GROUP BY window(time, '10 seconds'))"))

		want["paid"] = s.rows("paid")
		want["takings"] = s.rows("takings")
		setFares(400)
		s.restart(s.nodes[0])
		s.Catalog = s.newCatalog("n0", s.submitter(-1))
		s.refreshChangesNothing("")
		s.refreshChangesNothing(siteTime(40))

		// This job replays the tables together with their twins.
		_, err := s.Forget(t.Context(), forgetting("bus", map[string]string{"bus": "b0"}))
		s.must(err)
		for _, table := range []string{"paid", "paid_twin"} {
			sameRows(t, table+" after forget", s.rows(table), slices.DeleteFunc(want[table], func(row string) bool {
				return strings.Contains(row, "b0")
			}))
		}
		for _, suffix := range []string{"", "_twin"} {
			sameRows(t, "takings"+suffix+" after forget", s.rows("(SELECT sum(cents) FROM takings"+suffix+")"),
				s.rows("(SELECT sum(cents) FROM paid"+suffix+")"))
		}
	}
}

func TestAnotherNodeFinishesARefreshWithCurrentRows(t *testing.T) {
	s := newSite(t, 1, editableFares+fareTables("")).run(60)
	s.loadFares(fareFile("bus,cents", 100))
	s.Catalog.Submit = s.submitter(3)
	if _, err := s.Refresh(t.Context(), catalog.RefreshRequest{Table: "paid", CurrentRows: true}); err == nil {
		t.Fatal("the job was not interrupted")
	}

	s.takeOver()
	s.Catalog.Submit = s.submitter(-1)
	want := s.rows("(SELECT time, bus, cents FROM bus JOIN fares USING (bus))")
	sameRows(t, "paid", s.rows("paid"), want)
	s.refresh("paid", -100, 100)
	sameRows(t, "paid after another refresh", s.rows("paid"), want)
}

// newPolledSite has readings that have joined two versions of the fares.
func newPolledSite(t *testing.T, level int) *site {
	s := newSiteAt(t, level, 1, polledFares+fareTables(""))
	s.loadFares(fareFile("bus,cents", 100))
	s.run(20).loadFares(fareFile("bus,cents", 200))
	return s.run(20)
}

func TestAnAddedColumnReachesEarlierReadings(t *testing.T) {
	const zones = "CREATE STREAMING TABLE zones AS SELECT time, bus, cents, zone FROM STREAM bus JOIN fares USING (bus)"
	for addedAt, zone := range map[int]string{8: "CAST(NULL AS STRING)", 9: "replace(bus, 'b', 'first')"} {
		s := newPolledSite(t, addedAt)
		s.edit(strings.Replace(polledFares, "BIGINT", "BIGINT, zone STRING", 1), "")
		s.run(10).add(fsm.RaiseItem(9))
		want := s.rows("(SELECT *, " + zone + " FROM paid)")

		s.loadFares(fareFile("bus,cents,zone", 300, "first"))
		s.loadFares(fareFile("bus,cents,zone", 400, "second"))
		s.edit(zones, "")
		sameRows(t, fmt.Sprint("added at level ", addedAt), s.rows("zones"), want)
	}
}

// The backfill of the same apply, and a later refresh, keep the fares of the past where they can be matched.
func TestThePastFollowsAnEditThatPollsFirst(t *testing.T) {
	for _, c := range []struct{ columns, key, file, joined, want string }{
		{"bus STRING, cents STRING", "bus", fareFile("bus,cents", 300), "CAST(cents AS BIGINT)", "cents"},
		{"bus STRING, price BIGINT", "bus", fareFile("bus,price", 300), "price", "300 + CAST(substr(bus, 2) AS BIGINT)"},
		{"id STRING, cents BIGINT", "id", fareFile("id,cents", 300), "cents", "300 + CAST(substr(bus, 2) AS BIGINT)"},
	} {
		s := newPolledSite(t, 9)
		s.Catalog.Poll = func(_ context.Context, edited, _ *keyed.State, _ *memory.Claim) (*column.Batch, keyed.Notes, error) {
			return s.readFares(edited.Schema, c.file), edited.Notes, nil
		}
		want := s.rows("(SELECT time, " + c.want + " FROM paid)")

		s.edit(fmt.Sprintf(`DROP STREAMING TABLE paid; DROP STREAMING TABLE takings;
			CREATE TABLE fares (%s) OPTIONS (key '%s', source 'erp');
			CREATE STREAMING TABLE later AS SELECT time, %s AS cents FROM STREAM bus b JOIN fares f ON b.bus = f.%[2]s`,
			c.columns, c.key, c.joined), "")
		sameRows(t, "backfill with "+c.columns, s.rows("later"), want)

		s.loadFares(strings.ReplaceAll(c.file, ",30", ",40"))
		s.refresh("later", -100, 100)
		sameRows(t, "refresh with "+c.columns, s.rows("later"), want)
	}
}

// A backfill may wait for the first poll of a large table, which needs a claim of its own.
func TestABackfillWithALargeFileLetsOtherTablesClaimMemory(t *testing.T) {
	s := newSite(t, 1, "").run(5)
	const limit = 4000 // the fares take more than a tenth
	s.Catalog.Memory = &memory.Watch{Read: func() (int64, int64) { return 0, limit }}

	impatient, cancel := context.WithCancel(t.Context())
	cancel()
	var granted []bool // at each log entry
	submit := s.Catalog.Submit
	s.Catalog.Submit = submitFunc(func(it fsm.Item) (fsm.Result, error) {
		other := s.Catalog.Memory.Claim(true)
		granted = append(granted, other.Need(impatient, limit/2, 0) == nil)
		other.Release(false)
		return submit.Submit(t.Context(), it)
	})

	_, err := s.Apply(t.Context(), catalog.Request{Files: []catalog.File{
		catalog.Text("a.sql", "CREATE TABLE fares (bus STRING, cents BIGINT);"+fareTables("")),
		catalog.Text("fares.csv", fareFile("bus,cents", 100)),
	}})
	s.must(err)
	if granted[0] || !slices.Contains(granted, true) {
		t.Errorf("another claim must wait for the upload, but not for the backfill: %v", granted)
	}
}
