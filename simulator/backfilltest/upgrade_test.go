package backfilltest

import (
	"strings"
	"testing"

	"signalbox/core/catalog"
	"signalbox/core/fsm"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/internal/feature"
)

const copiedReadings = "CREATE STREAMING TABLE copied AS SELECT * FROM STREAM bus;"

// Below feature.DistinctRowIDs, x stores one of its two rows for each reading.
const unionOfCopies = copiedReadings + `CREATE STREAMING TABLE x AS
	SELECT time, bus, passengers AS p FROM STREAM copied UNION ALL SELECT time, bus, passengers + 100 FROM STREAM copied`

// twoExplodes declares x with some columns of the readings. Below feature.DistinctRowIDs, it stores three of its four
// rows for each. It reads the stream, so no stored rows can stand in for history.
func twoExplodes(columns string) string {
	return copiedReadings + tableOf("SELECT %[1]s, explode(array(p, p + 100)) AS p "+
		"FROM (SELECT %[1]s, explode(array(passengers, passengers + 1000)) AS p FROM STREAM bus)", columns)
}

// upgradedSite has run an earlier release for a while, and has the newest feature level now.
func upgradedSite(t *testing.T, sql string, expires bool) *site {
	s := newSiteAt(t, feature.DistinctRowIDs.Level()-1, 1, sql).run(60)
	if expires {
		s.expireHistory()
	}
	s.run(330)
	s.level = engine.Level
	s.add(fsm.RaiseItem(s.level))
	return s.run(10)
}

func (s *site) upgrade(table string) (catalog.Answer, error) {
	return s.Apply(s.t.Context(), catalog.Request{Upgrade: []string{table}})
}

// advice is what status says about the IDs of x.
func (s *site) advice() string {
	for _, table := range s.State.Tables() {
		if table.Name == "x" {
			return table.Advice
		}
	}
	return ""
}

// hasRowsPerReading checks the rows of x in queries, and in a sink that goes by IDs.
func (s *site) hasRowsPerReading(what string, rows int) {
	s.t.Helper()
	readings := len(s.rows("copied"))
	if got := len(s.rows("x")); got != rows*readings {
		s.t.Errorf("%s: %d rows for %d readings", what, got, readings)
	}
	if got := len(stored(s.t, s.nodes[0])) - readings; got != rows*readings {
		s.t.Errorf("%s: the sinks have %d rows for %d readings", what, got, readings)
	}
}

func TestOnlyABackfillGivesATableNewIDs(t *testing.T) {
	t.Parallel()
	sql := unionOfCopies
	edited := strings.Replace(sql, "+ 100", "+ 200", 1)
	for name, correct := range map[string]func(*site) error{
		"upgrade": func(s *site) error { _, err := s.upgrade("x"); return err },
		"edit":    func(s *site) error { s.edit(edited, ""); return nil },
		"redeclare": func(s *site) error {
			s.edit("DROP STREAMING TABLE x", "")
			s.edit(sql, "")
			return nil
		},
	} {
		s := upgradedSite(t, sql, false)
		if _, err := s.Refresh(t.Context(), catalog.RefreshRequest{Table: "x"}); err != nil {
			t.Fatal(err)
		}
		if _, err := s.Forget(t.Context(), forgetting("bus", map[string]string{"bus": "b1"})); err != nil {
			t.Fatal(err)
		}
		s.run(10).hasRowsPerReading("before the "+name, 1)
		if s.edit(sql, ""); !strings.Contains(s.advice(), "--upgrade x") {
			t.Errorf("the status says %q", s.advice())
		}

		if err := correct(s); err != nil {
			t.Fatal(err)
		}
		s.run(10).hasRowsPerReading("after the "+name, 2)
		if a, err := s.upgrade("x"); err != nil || stepOf(a, "x").Effect != ddl.Unchanged || s.advice() != "" {
			t.Errorf("after the %s: %+v, %v, advice %q", name, a.Steps, err, s.advice())
		}
	}
}

func TestAnUpgradeLeavesTheRowsBeforeHistory(t *testing.T) {
	s := upgradedSite(t, twoExplodes("time, bus"), true)
	older := "(SELECT * FROM x WHERE time < TIMESTAMP '" + siteTime(20) + "')"
	want := s.rows(older)
	if _, err := s.upgrade("x"); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Refresh(t.Context(), catalog.RefreshRequest{Table: "x"}); err != nil {
		t.Fatal(err)
	}

	sameRows(t, "older rows", s.rows(older), want)
	newer := " WHERE time > TIMESTAMP '" + siteTime(380) + "')"
	s.run(60).holds("(SELECT count(*) FROM x" + newer + " = 4 * (SELECT count(*) FROM copied" + newer)
}

func TestNewIDsNeverDoubleRowsWithoutATime(t *testing.T) {
	sql := twoExplodes("bus")
	s := upgradedSite(t, sql, true)
	s.edit(strings.Replace(sql, "+ 100", "+ 200", 1), siteTime(0))
	s.hasRowsPerReading("after an edit", 3)
	if s.advice() == "" {
		t.Error("the advice has ended")
	}

	if _, err := s.upgrade("x"); err != nil || s.advice() != "" {
		t.Errorf("the upgrade: %v, advice %q", err, s.advice())
	}
	s.hasRowsPerReading("after the upgrade", 3)
	s.edit(sql, siteTime(0))
	s.hasRowsPerReading("after the next edit", 3)
}
