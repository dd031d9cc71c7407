package backfilltest

import (
	"strings"
	"testing"

	"signalbox/core/catalog"
	"signalbox/core/fsm"
	"signalbox/engine"
	"signalbox/internal/feature"
)

const revisableMinutes = "CREATE STREAMING TABLE minutes OPTIONS (allowed_lateness '1 hour') AS " +
	"SELECT window.start AS t, bus, sum(passengers) AS p" + watermarked + "GROUP BY window(time, '1 minute'), bus;"

// twoMinutesSite has a reading in the first and in the seventh minute. Late readings can revise both.
func twoMinutesSite(t *testing.T, level int, sql string, expiresFirst bool) *site {
	s := newSiteAt(t, level, 1, revisableMinutes+sql)
	s.advance(40)
	s.reading("b0", 30, 1)
	s.advance(100)
	if expiresFirst {
		s.expireHistory()
	}

	s.advance(400)
	s.reading("b0", 390, 2)
	s.advance(500)
	return s
}

func TestATotalFromStoredRowsCountsTheirRevisionsOnce(t *testing.T) {
	const total = "CREATE STREAMING TABLE total AS SELECT sum(p) AS p FROM STREAM "
	for _, sql := range []string{
		total + "minutes",
		"CREATE STREAMING TABLE copied AS SELECT * FROM STREAM minutes;" + total + "copied",
	} {
		for _, revisedAt := range []int{510, 3650} { // the second is in the last minute of the lateness
			s := twoMinutesSite(t, engine.Level, "", true)
			s.edit(sql, "")

			s.advance(revisedAt)
			s.reading("b0", 31, 4)
			s.advance(revisedAt + 10)
			sameRows(t, sql, s.rows("total"), s.rows("(SELECT 7L)"))
		}
	}
}

func TestAnUpgradeWaitsUntilOlderRowsAreFinal(t *testing.T) {
	const exploded = "CREATE STREAMING TABLE x AS SELECT t, bus, explode(array(p, p + 100)) AS p " +
		"FROM (SELECT t, bus, explode(array(p, p + 1000)) AS p FROM STREAM minutes)"
	s := twoMinutesSite(t, feature.DistinctRowIDs.Level()-1, exploded, false)
	s.level = engine.Level
	s.add(fsm.RaiseItem(s.level))

	upgrade := catalog.Request{Upgrade: []string{"x"}, From: siteTime(200)}
	if _, err := s.Apply(t.Context(), upgrade); err == nil || !strings.Contains(err.Error(), "still revise rows of minutes") {
		t.Errorf("while the first minute can be revised: %v", err)
	}

	// An edit keeps the IDs instead, so the revision replaces all rows of its minute.
	s.edit(strings.Replace(exploded, "+ 100)", "+ 200)", 1), siteTime(200))
	s.reading("b0", 31, 4)
	s.advance(520)
	s.holds("(SELECT count(*) FROM x WHERE p % 100 = 1) = 0")

	s.advance(3900)
	if _, err := s.Apply(t.Context(), upgrade); err != nil || s.advice() != "" {
		t.Errorf("after the lateness: %v, advice %q", err, s.advice())
	}
}
