package backfilltest

import (
	"slices"
	"strings"
	"testing"

	"signalbox/engine/ddl"
	"signalbox/internal/feature"
)

func counts(columns, size string) string {
	return base + "CREATE STREAMING TABLE w AS SELECT " + columns + watermarked + "GROUP BY window(time, '" + size + "');"
}

func TestAnEditKeepsStoredValuesOrIsALoss(t *testing.T) {
	const start, third = "window.start AS t, ", "count(*) / 3 + 0.25D"
	for _, c := range []struct {
		level              int
		columns, size      string
		keptAs, wantedLoss string
	}{
		{4, start + third + " AS m", "10 seconds", "m", ""},
		{4, start + third + " AS m", "20 seconds", "m", ""},
		{4, start + "CAST(" + third + " AS STRING) AS n", "10 seconds", "double(n)", ""},
		{4, start + "CAST(" + third + " AS INT) AS n", "10 seconds", "", "precision in the stored values of n"},
		{4, start + "array(" + third + ") AS n", "10 seconds", "", "the stored values of n that do not convert"},
		{4, start + "count(*) AS m", "10 seconds", "", "the stored values of n"},
		{4, "string(window.start) AS t, " + third + " AS n", "10 seconds", "", "the older rows"},
		{3, start + third + " AS m", "10 seconds", "", "the stored values of n"},
	} {
		s := newSiteAt(t, c.level, 1, counts(start+third+" AS n", "10 seconds")).run(60)
		old := func(value, table string) []string {
			return s.rows("(SELECT t, " + value + " AS v FROM " + table + " WHERE t < '" + siteTime(30) + "')")
		}
		want := old("n", "w")
		s.expireHistory()
		steps := s.run(60).edit(counts(c.columns, c.size), "").Steps
		step := steps[slices.IndexFunc(steps, func(x ddl.Step) bool { return x.Name == "w" })]
		lost := strings.TrimPrefix(step.Lost, "the open windows that began earlier")
		if !strings.HasPrefix(lost, c.wantedLoss) || (lost == "") != (c.wantedLoss == "") {
			t.Errorf("%+v: the plan loses %q", c, step.Lost)
		}
		if c.keptAs != "" {
			s.run(20)
			sameRows(t, c.columns, old(c.keptAs, "w"), want)
			sameRows(t, c.columns+", stored", old(c.keptAs, "w$history"), want)
		}
		_, tables := s.nodes[1].Outbox().Tables() // it has restarted from a snapshot
		if (len(tables[0].Edits) == 1) != feature.At(c.level).Has(feature.StoredResults) {
			t.Errorf("%+v: sinks get the edits %+v", c, tables[0].Edits)
		}
	}
}

func TestANewTableReadsAColumnThatTheSameChangeRenames(t *testing.T) {
	s := newSite(t, 1, counts("window.start AS t, count(*) AS n", "10 seconds")).run(60)
	early := " WHERE t < '" + siteTime(30) + "')"
	want := s.rows("(SELECT t, n FROM w" + early)
	s.expireHistory()
	s.run(30).edit(counts("window.start AS t, count(*) AS m", "10 seconds")+
		"CREATE STREAMING TABLE busy AS SELECT t, m AS n FROM STREAM w WHERE m > 0", "")
	sameRows(t, "busy", s.rows("(SELECT t, n FROM busy"+early), want)
}
