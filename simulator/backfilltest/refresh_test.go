package backfilltest

import (
	"fmt"
	"strings"
	"testing"

	"signalbox/core/catalog"
)

const sensitive = `
CREATE STREAMING TABLE windows AS SELECT window.start AS t, bus, count(*) AS n` + watermarked + `GROUP BY window(time, '7 seconds'), bus;
CREATE STREAMING TABLE total AS SELECT sum(n) AS n FROM STREAM windows;
CREATE STREAMING TABLE sliding AS SELECT window.end AS t, count(*) AS n` + watermarked + `GROUP BY window(time, '30 seconds', '10 seconds');
CREATE STREAMING TABLE busy AS
  SELECT session_window.start AS t, route, count(*) AS n` + watermarked + `GROUP BY session_window(time, '1 second'), route;
CREATE STREAMING TABLE running AS SELECT time, sum(passengers) OVER (ORDER BY time) AS p` + watermarked

// withLateReadings runs for about 200 seconds. The readings of b3 from about second 60 to 100 arrive at the end.
func withLateReadings(t *testing.T) (late, punctual *site) {
	late = newSite(t, 1, sensitive).run(60)
	late.without = "b3"
	late.run(40).without = ""
	late.run(100).send("depot0", late.withheld)
	punctual = newSite(t, 1, sensitive).run(200)
	punctual.send("depot0", late.withheld.Slice(0, 0))
	return late.run(5), punctual.run(5)
}

func TestRefreshAsStatusAdvises(t *testing.T) {
	s, ref := withLateReadings(t)
	missed := s.Missed()
	if len(missed) != 4 || len(ref.Missed()) != 0 {
		t.Fatalf("missed: %+v; without late readings: %+v", missed, ref.Missed())
	}
	for _, m := range missed {
		words := strings.Fields(m.Command)
		if _, err := s.Refresh(t.Context(), catalog.RefreshRequest{Table: words[2], From: words[4], To: words[6]}); err != nil {
			t.Fatal(err)
		}
	}
	if left := s.Missed(); len(left) > 0 {
		t.Errorf("still missed: %+v", left)
	}
	s.equals(ref)
	s.run(60).equals(ref.run(60))
	edited := strings.Replace(sensitive, "'7 seconds'", "'9 seconds'", 1)
	s.edit(edited, "")
	ref.edit(edited, "")
	s.equals(ref) // a backfill does not undo the refresh
}

func TestRefreshStaysInItsRangeAndResumes(t *testing.T) {
	s, ref := withLateReadings(t)
	inside := "time >= TIMESTAMP '" + siteTime(70) + "' AND time < TIMESTAMP '" + siteTime(90) + "'"
	outside := s.rows("running WHERE NOT (" + inside + ")")
	request := catalog.RefreshRequest{Table: "running", From: siteTime(70), To: siteTime(90)}
	if _, err := s.newCatalog("n0", s.submitter(2)).Refresh(t.Context(), request); err == nil {
		t.Fatal("the refresh was not interrupted")
	}
	s.takeOver()
	sameRows(t, "inside", s.rows("running WHERE "+inside), ref.rows("running WHERE "+inside))
	sameRows(t, "outside", s.rows("running WHERE NOT ("+inside+")"), outside)
}

func TestRefreshSkipsWhatHistoryDoesNotCover(t *testing.T) {
	s := newSite(t, 2, sensitive).run(80)
	s.expireHistory()
	s.run(80)
	want := stored(t, s.nodes[0])
	for table, recomputed := range map[string]bool{"windows": true, "busy": true, "running": false} {
		done, err := s.Refresh(t.Context(), catalog.RefreshRequest{Table: table})
		if err != nil || done.Tables[0].Recomputed != recomputed || !strings.Contains(done.Tables[0].Skipped, "older than history") {
			t.Errorf("%+v, %v", done, err)
		}
	}
	sameRows(t, "the sinks", stored(t, s.nodes[0]), want)
}

// The rows of a table over current values do not follow from the readings of any time range.
func TestARangedRefreshKeepsTheTotalsOfCurrentRows(t *testing.T) {
	const latest = "SELECT * FROM STREAM bus QUALIFY row_number() OVER (PARTITION BY bus ORDER BY time DESC) <= 5"
	const perDay = "SELECT date_trunc('DAY', time) AS day, bus, count(*) AS n FROM STREAM latest GROUP BY 1, 2"
	s := newSite(t, 1, "CREATE STREAMING TABLE latest AS "+latest+"; CREATE STREAMING TABLE per_day AS "+perDay).run(60)
	want := s.rows("per_day")

	if _, err := s.Refresh(t.Context(), catalog.RefreshRequest{Table: "per_day", From: siteTime(55)}); err != nil {
		t.Fatal(err)
	}
	sameRows(t, "per_day", s.rows("per_day"), want)
}

// A session that began before history may end within it. Its row is then in a window that history seems to cover.
func TestJobsKeepTheWindowsOverSessionsThatBeganBeforeHistory(t *testing.T) {
	const tables = `
CREATE STREAMING TABLE trips AS SELECT session_window.end AS t, bus, count(*) AS n` + watermarked + `
  GROUP BY session_window(time, '10 seconds'), bus;
CREATE STREAMING TABLE ended AS SELECT window.start AS t, sum(n) AS n
  FROM STREAM trips WATERMARK t DELAY OF INTERVAL 0 SECONDS GROUP BY window(t, '10 seconds');`

	for name, job := range map[string]func(*site) error{
		"refresh": func(s *site) error {
			_, err := s.Refresh(t.Context(), catalog.RefreshRequest{Table: "ended"})
			return err
		},
		"forget": func(s *site) error {
			_, err := s.Forget(t.Context(), forgetting("bus", map[string]string{"bus": "b1"}))
			return err
		},
	} {
		s := newSite(t, 1, tables)
		for second := 0; second < 60; second += 5 {
			s.advance(second)
			s.reading("b0", second, 1)
			if second == 15 {
				s.expireHistory()
			}
		}
		s.advance(200)
		s.reading("b1", 200, 1)
		s.advance(300)

		if err := job(s); err != nil {
			t.Fatal(err)
		}
		sameRows(t, name, s.rows("(SELECT max(n) FROM ended)"), s.rows("(SELECT 12L)"))
	}
}

func TestABackfillWarnsOfSessionsThatBeganBeforeHistory(t *testing.T) {
	const trips = `
CREATE STREAMING TABLE trips AS SELECT session_window.end AS t, bus, count(*) AS n` + watermarked + `
  GROUP BY session_window(time, '10 seconds'), bus;`
	const ended = `
CREATE STREAMING TABLE ended AS SELECT window.start AS t, sum(n) AS n
  FROM STREAM trips WATERMARK t DELAY OF INTERVAL 0 SECONDS GROUP BY window(t, '10 seconds');`

	for _, expired := range []bool{false, true} {
		s := newSite(t, 1, "")
		s.reading("b0", 0, 1)
		if expired {
			s.expireHistory()
		}
		s.reading("b0", 5, 1)

		warned := fmt.Sprint(s.edit(trips+ended, "").Steps)
		if got := strings.Count(warned, "may be partial"); (got == 1) != expired || got > 1 {
			t.Errorf("history has expired: %v; the plan is %s", expired, warned)
		}
	}
}

// Which of these rows are late depends on their order, and a refresh has another one.
func TestARefreshDeletesNoRowThatItWouldTakeForLate(t *testing.T) {
	s := newSite(t, 1, `
		CREATE STREAMING TABLE shifted AS SELECT time - passengers * INTERVAL 1 SECOND AS sent, bus FROM STREAM bus;
		CREATE STREAMING TABLE x AS SELECT * FROM STREAM shifted WATERMARK sent DELAY OF INTERVAL 20 SECONDS DEDUP BY (sent, bus)`).run(100)
	want := s.rows("x")

	done, err := s.Refresh(t.Context(), catalog.RefreshRequest{Table: "x"})
	if err != nil || done.Tables[0].Recomputed || !strings.Contains(done.Tables[0].Skipped, "would lose") {
		t.Errorf("%+v, %v", done, err)
	}
	sameRows(t, "x", s.rows("x"), want)
}
