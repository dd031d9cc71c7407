package backfilltest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/core/catalog"
	"signalbox/engine/ddl"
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
