package backfilltest

import (
	"fmt"
	"strings"
	"testing"

	"signalbox/core/catalog"
)

// After the time of a table is shifted, each reading has one row: in queries, in results.db, and in a sink that goes by
// row ids.
func TestAChangedTimeNeitherDoublesNorHidesRows(t *testing.T) {
	t.Parallel()
	const copied = "CREATE STREAMING TABLE copied AS SELECT * FROM STREAM bus;"
	for _, query := range []string{"SELECT time %s AS t, bus, passengers AS p FROM STREAM bus",
		"SELECT time %s AS t, bus, passengers AS p FROM STREAM copied", strings.Replace(
			strings.Replace(perBus, "%s", "", 1), "window.start", "window.start %s", 1)} {
		for i, shift := range []string{"- INTERVAL 20 SECONDS", "+ INTERVAL 20 SECONDS", "- INTERVAL 20 SECONDS"} {
			for _, expires := range []bool{false, true} {
				s := newSite(t, 1, copied+tableOf(query, "")).run(60)
				redeclares := i == 2
				if expires {
					s.expireHistory()
					s.run(330)
				}
				want := s.run(60).rows("(SELECT bus, p FROM x)")
				if redeclares {
					s.edit("DROP STREAMING TABLE x", "")
					s.restart(s.nodes[0])
					s.Catalog = s.newCatalog("n0", s.submitter(-1))
				}
				s.edit(tableOf(query, shift), "")
				what := fmt.Sprint(query, shift, expires, redeclares)
				sameRows(t, what, s.rows("(SELECT bus, p FROM x)"), want)
				if got := len(stored(t, s.nodes[0])) - len(s.rows("copied")); got != len(want) {
					t.Errorf("%s: the sinks have %d rows, want %d", what, got, len(want))
				}
			}
		}
	}
}

func TestMovedRowsBeginWithTheSameReading(t *testing.T) {
	const reader = "CREATE STREAMING TABLE y AS SELECT t, bus, p FROM STREAM x;"
	tables := func(time string) string {
		return tableOf("SELECT %s AS t, bus, passengers AS p FROM STREAM bus", time) + reader
	}
	for _, c := range [][2]string{{"date_trunc('minute', time)", "time"}, {"time + INTERVAL 20 SECONDS", "time"},
		{"time", "time - INTERVAL 20 SECONDS"}} {
		for _, redeclares := range []bool{false, true} {
			s := aged(t, tables(c[0]))
			want := s.rows("(SELECT bus, p FROM x)")
			if redeclares {
				s.edit("DROP STREAMING TABLE y; DROP STREAMING TABLE x", "")
			}
			s.edit(tables(c[1]), "")
			for _, name := range []string{"x", "y"} {
				sameRows(t, fmt.Sprint(c, redeclares, name), s.rows("(SELECT bus, p FROM "+name+")"), want)
			}
		}
	}
}

// The rows of a reader without a time would all come again, with new ids.
func TestABackfillThatWouldDoubleRowsIsRefused(t *testing.T) {
	const query = "SELECT time %s AS t, bus, passengers AS p FROM STREAM bus"
	s := aged(t, tableOf(query, "")+"CREATE STREAMING TABLE y AS SELECT bus, p FROM STREAM x;")
	want, edited := s.rows("y"), tableOf(query, "- INTERVAL 20 SECONDS")
	files := []catalog.File{catalog.Text("q.sql", edited)}
	_, err := s.Apply(t.Context(), catalog.Request{Files: files, From: siteTime(0)})
	if err == nil || !strings.Contains(err.Error(), "--from now") {
		t.Errorf("%v", err)
	}
	s.edit(edited, "now")
	sameRows(t, "y", s.rows("y"), want)
}

func TestARedeclaredTableShowsItsOlderRows(t *testing.T) {
	for _, from := range []string{"", "now"} {
		s := aged(t, tableOf(perBus, ""))
		want := s.rows("x")
		s.edit("DROP STREAMING TABLE x", "")
		s.edit(tableOf(perBus, ""), from)
		sameRows(t, "x", s.rows("x"), want)
	}
}

func TestADroppedTableIsDecompressed(t *testing.T) {
	s := newSite(t, 1, strings.Replace(tableOf(perBus, ""), " AS", " OPTIONS (compress_after '1 hour') AS", 1))
	s.edit("DROP STREAMING TABLE x", "")
	if _, tables := s.nodes[0].Outbox().Tables(); len(tables) != 1 || tables[0].CompressAfter != 0 {
		t.Errorf("%+v", tables)
	}
}

func TestARefreshAfterATimeEditKeepsOneRowForEach(t *testing.T) {
	t.Parallel()
	const copied = "SELECT time %s AS t, bus, passengers AS p FROM STREAM bus"
	windows := revisable("x", "30 seconds", perBus)
	for _, edit := range [][2]string{
		{tableOf(copied, ""), tableOf(copied, "- INTERVAL 20 SECONDS")},
		{tableOf(copied, ""), tableOf(copied, "+ INTERVAL 20 SECONDS")},
		{windows, strings.Replace(windows, "window.start", "window.end", 1)},
	} {
		for _, expires := range []bool{false, true} {
			s, ref := newFleet(t, edit[0]).drive(60), newFleet(t, edit[1]).drive(660)
			if expires {
				s.expireHistory()
			}
			s.drive(540).edit(edit[1], "now")
			s.drive(60)
			for _, r := range []catalog.RefreshRequest{{From: siteTime(420), To: siteTime(500)}, {From: siteTime(500)},
				{From: siteTime(490)}, {}, {}, {From: siteTime(420), To: siteTime(500)}} {
				r.Table = "x"
				_, err := s.Refresh(t.Context(), r)
				s.must(err)
				sameRows(t, fmt.Sprint(edit[1], expires, r), s.rows("(SELECT bus, p FROM x)"), ref.rows("(SELECT bus, p FROM x)"))
			}
			covered := "x WHERE t > TIMESTAMP '" + siteTime(420) + "'"
			sameRows(t, edit[1], s.rows(covered), ref.rows(covered))
		}
	}
}
