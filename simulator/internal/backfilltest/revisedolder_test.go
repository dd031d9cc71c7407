package backfilltest

import (
	"testing"

	"signalbox/engine"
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
