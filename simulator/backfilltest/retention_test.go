package backfilltest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/core/catalog"
	"signalbox/core/fsm"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/internal/feature"
	"signalbox/sinks/sqlite"
)

func retained(retention string) string {
	option := fmt.Sprintf("retention '%s'", retention)
	return strings.Replace(base, "key 'bus'", "key 'bus', "+option, 1) + "CREATE STREAMING TABLE w OPTIONS (" + option +
		") AS SELECT window.start AS t, count(*) AS n" + watermarked + "GROUP BY window(time, '10 seconds')"
}

func TestShorteningRetentionIsALoss(t *testing.T) {
	s := newSite(t, 1, retained("1 year")).run(60)
	want := s.rows("w")
	for _, x := range []struct {
		retention string
		days      time.Duration
		lost      []string
	}{
		{"5 years", 1827, nil},
		{"6 months", 183, []string{"readings older than 183 days", "rows older than 183 days in sqlite"}},
	} {
		var lost []string
		for _, step := range s.edit(retained(x.retention), "").Steps {
			if step.Loses() || step.Effect == ddl.Recomputed {
				lost = append(lost, step.Lost)
			}
		}
		_, tables := s.nodes[1].Outbox().Tables() // it has restarted from a snapshot
		if !slices.Equal(lost, x.lost) || tables[0].Retention != x.days*24*time.Hour {
			t.Errorf("%s: loses %q; sinks get %s", x.retention, lost, tables[0].Retention)
		}
		sameRows(t, x.retention, s.rows("w"), want)
	}
}

func TestInvalidRetention(t *testing.T) {
	for level, values := range map[int][]string{2: {"1 day"}, 3: {"0 days", "-1 year", "5", "soon", "1000 years"}} {
		s := newSiteAt(t, level, 1, base)
		for _, value := range values {
			_, err := s.Apply(t.Context(), catalog.Request{Files: []catalog.File{catalog.Text("q.sql", retained(value))}})
			if err == nil || !strings.Contains(err.Error(), map[int]string{2: "feature level 3", 3: "is a duration"}[level]) {
				t.Errorf("%q at level %d: %v", value, level, err)
			}
		}
	}
}

// A database may still have the daily totals that an earlier release has let expire in results.db.
func TestAnImportReplacesNoTotalThatExpiredBeforeTheUpgrade(t *testing.T) {
	s := newEmptySite(t, feature.LastingPeriods.Level()-1, 1, func(o *engine.Options) { o.ResultRows = 1 })
	err := s.db.Close()
	if err == nil {
		s.db, err = sqlite.Open(sqlite.Options{Path: s.path, Retention: 3 * 24 * time.Hour})
	}
	if err != nil {
		t.Fatal(err)
	}
	s.Catalog = s.newCatalog("n0", s.submitter(-1))

	s.begin()
	s.edit(base+"CREATE STREAMING TABLE days AS SELECT window.start AS t, count(*) AS n"+watermarked+
		"GROUP BY window(time, '1 day'); CREATE STREAMING TABLE copied AS SELECT * FROM STREAM bus", "")

	s.without = "b3"
	s.run(20).without = ""
	for range 8 {
		s.clock += (23 * time.Hour).Microseconds()
		if err := s.run(10).deliver(t.Context(), 0); err != nil {
			t.Fatal(err)
		}
	}
	s.expireHistory()
	first := "days WHERE t < TIMESTAMP '" + siteTime(0) + "'"
	if got := s.rows(first); len(got) > 0 {
		t.Fatalf("the first day has not expired: %v", got)
	}

	s.level = engine.Level
	s.add(fsm.RaiseItem(s.level))
	if _, err := s.Import(t.Context(), s.run(10).addImport(s.withheld)); err != nil {
		t.Fatal(err)
	}
	if got := s.rows(first); len(got) > 0 {
		t.Errorf("the readings of one bus have become the total of the fleet: %v", got)
	}
}
