package backfilltest

import (
	"encoding/base64"
	"strings"
	"testing"

	"signalbox/core/catalog"
	"signalbox/edge/wire"
	"signalbox/engine/column"
	"signalbox/internal/errcode"
)

// addImport stores readings, and returns the request that finishes their import.
func (s *site) addImport(rows *column.Batch) catalog.ImportRequest {
	s.t.Helper()
	frame, err := wire.EncodeFrame(nil, wire.Micros(rows))
	if err != nil {
		s.t.Fatal(err)
	}
	r := catalog.ImportRequest{Do: catalog.ImportAdd, Stream: "bus", Frame: base64.StdEncoding.EncodeToString(frame)}
	for range 2 { // as when the answer is lost
		if _, err := s.Import(s.t.Context(), r); err != nil {
			s.t.Fatal(err)
		}
	}
	at := rows.Cols[0].I64[0]
	return catalog.ImportRequest{Do: catalog.ImportFinish, Stream: "bus", From: at, To: at, After: 1}
}

func (s *site) hasTablesOf(ref *site) {
	s.t.Helper()
	for _, table := range s.State.Readers("bus") {
		sameRows(s.t, table, s.rows(table), ref.rows(table))
	}
}

func TestImportedReadingsCountAsIfTheyHadArrived(t *testing.T) {
	s, ref := newSite(t, 1, sensitive), newSite(t, 1, sensitive).run(150)
	s.without = "b3"
	s.run(150).without = ""
	if _, err := s.Import(t.Context(), s.addImport(s.withheld)); err != nil {
		t.Fatal(err)
	}
	s.run(60).hasTablesOf(ref.run(60)) // also the windows that were open
	for _, x := range []*site{s, ref} {
		x.edit(strings.ReplaceAll(sensitive, "windows", "added"), "")
		if _, err := x.Forget(t.Context(), forgetting("bus", map[string]string{"bus": "b1"})); err != nil {
			t.Fatal(err)
		}
	}
	s.hasTablesOf(ref)
	other := catalog.ImportRequest{Do: catalog.ImportAdd, Stream: "bus", Frame: "AAAA"}
	if _, err := s.Import(t.Context(), other); errcode.Of(err) != errcode.Conflict {
		t.Errorf("an import that was planned before this one: %v", err)
	}
}

func TestImportOutsideCoverageOnlyAddsRows(t *testing.T) {
	const sql = sensitive + "; CREATE STREAMING TABLE copied AS SELECT * FROM STREAM bus"
	ref := newSite(t, 1, sql).run(100).run(100)
	for _, interrupted := range []bool{false, true} {
		s := newSite(t, 1, sql)
		s.without = "b3"
		s.run(100).without = ""
		s.expireHistory()
		s.run(100)
		old := "sliding WHERE t > TIMESTAMP '" + siteTime(0) + "'"
		sliding, running := s.rows(old), s.rows("running")
		finish := s.addImport(s.withheld)
		if interrupted {
			if _, err := s.newCatalog("n0", s.submitter(3)).Import(t.Context(), finish); err == nil {
				t.Fatal("the import was not interrupted")
			}
			s.takeOver()
		}
		done, err := s.Import(t.Context(), finish)
		if err != nil {
			t.Fatal(err)
		}
		early := "windows WHERE t < TIMESTAMP '" + siteTime(50) + "'"
		sameRows(t, "windows of the device", s.rows(early), ref.rows(early))
		sameRows(t, "single readings", s.rows("copied"), ref.rows("copied"))
		sameRows(t, "windows across devices", s.rows(old), sliding)
		sameRows(t, "running sums", s.rows("running"), running)
		for _, x := range done.Tables {
			if want := map[string]string{"sliding": "exist already", "running": "older than history"}[x.Table]; !strings.Contains(x.Skipped, want) {
				t.Errorf("%+v, want %q", x, want)
			}
		}
	}
}
