package backfilltest

import (
	"database/sql"
	"fmt"
	"strings"
	"testing"

	"signalbox/core/fsm"
	"signalbox/engine"
	"signalbox/internal/feature"
	"signalbox/sinks/sqlite"
)

func copied(retention, columns string) string {
	const table = "CREATE STREAMING TABLE x OPTIONS (retention '%s') AS SELECT time, bus%s FROM STREAM bus;"
	return fmt.Sprintf(table, retention, columns)
}

var (
	wholeCopy = copied("1 year", ", passengers")
	overCopy  = revisable("y", "10 seconds", `SELECT window.start AS t, sum(passengers) AS p
FROM STREAM x WATERMARK time DELAY OF INTERVAL 5 SECONDS GROUP BY window(time, '10 seconds')`)
)

func (s *site) execute(statements string) {
	file, err := sql.Open("sqlite", s.path)
	s.must(err)
	_, err = file.Exec(statements)
	s.must(err)
	s.must(file.Close())
}

// reopen closes results.db, and opens it with other options.
func (s *site) reopen(o sqlite.Options) {
	s.must(s.db.Close())
	o.Path = s.path
	var err error
	s.db, err = sqlite.Open(o)
	s.must(err)
	s.Catalog = s.newCatalog("n0", s.submitter(-1))
}

// withPlainRows makes results.db store its rows as below feature level 10, so that SQL can delete some of them.
func (f *fleet) withPlainRows() *fleet {
	f.db.SetFeatures(func() feature.Set { return feature.At(9) })
	return f
}

// tamper changes results.db between two runs of the node.
func (s *site) tamper(statements string) {
	s.must(s.deliver(s.t.Context(), 0))
	s.execute(statements)
	s.reopen(sqlite.Options{})
}

func TestIncompleteStoredRowsRepairNothing(t *testing.T) {
	for name, c := range map[string]struct {
		sql  string
		then func(s *fleet)
	}{
		"short retention":  {copied("1 minute", ", passengers") + overCopy, func(*fleet) {}},
		"raised retention": {copied("1 minute", ", passengers") + overCopy, func(s *fleet) { s.edit(wholeCopy, "") }},
		"added column": {copied("1 year", ""), func(s *fleet) {
			s.edit(wholeCopy, "now")
			s.edit(overCopy, "")
		}},
		"a file without a record": {wholeCopy + overCopy, func(s *fleet) {
			s.tamper("DELETE FROM x; DROP TABLE _signalbox_complete")
		}},
		"a damaged chunk": {wholeCopy + overCopy, func(s *fleet) {
			s.tamper(fmt.Sprintf(`DELETE FROM x WHERE time < '%s';
INSERT INTO _signalbox_losses VALUES ('x', 0, %d, 1, 0)`, siteTime(44), siteStart+44_000_000))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			s, ref := newFleet(t, c.sql).withPlainRows().drive(120), newFleet(t, wholeCopy+overCopy).drive(120)
			s.must(s.deliver(t.Context(), 0))
			c.then(s)
			for _, x := range []*fleet{s, ref} {
				x.send("depot0", trip("slow", "r", 10, 90))
				x.drive(6).repair()
				x.isSettled()
			}
			sameRows(t, "y", s.rows("y"), ref.rows("y"))
		})
	}
}

func TestStoredRowsThatGoMissingDuringARepair(t *testing.T) {
	s, ref := newFleet(t, wholeCopy+overCopy).withPlainRows(), newFleet(t, wholeCopy+overCopy)
	outage(s, ref, 80)
	s.must(s.deliver(t.Context(), 0))
	s.Catalog = s.newCatalog("n0", submitFunc(func(it fsm.Item) (fsm.Result, error) {
		if planned := len(s.nodes[0].Jobs()) > 0; planned {
			s.execute("DELETE FROM x")
			s.must(s.db.NoteGap())
		}
		return s.add(it)[0], nil
	}))
	s.repair()
	sameRows(t, "y", s.rows("y"), ref.rows("y"))
}

func TestARepairFromStoredRowsIsFinishedByAnotherNode(t *testing.T) {
	for items, finished := 1, false; !finished; items++ {
		s, ref := newFleet(t, wholeCopy+overCopy), newFleet(t, wholeCopy+overCopy)
		outage(s, ref, 60)
		_, err := s.newCatalog("n0", s.submitter(items)).Repair(t.Context())
		finished = err == nil
		s.takeOver()
		_, err = s.Repair(t.Context()) // a job that had changed nothing has ended
		s.must(err)
		s.isSettled()
		s.drive(20).equals(ref.drive(20).site)
	}
}

func TestForgetLeavesLateRowsOutOfAReader(t *testing.T) {
	s, ref := newFleet(t, wholeCopy+overCopy), newFleet(t, wholeCopy+overCopy)
	s.edit(base, "")
	s.drive(80).send("depot0", trip("slow", "r", 10, 30))
	for _, x := range []*fleet{s, ref.drive(80)} {
		_, err := x.Forget(t.Context(), forgetting("bus", map[string]string{"bus": "b0"}))
		x.must(err)
	}
	sameRows(t, "y", s.rows("y"), ref.rows("y"))
}

func TestAnEditKeepsTheRowsWhoseInputHasExpired(t *testing.T) {
	s := newFleet(t, copied("1 minute", ", passengers")+overCopy).drive(125)
	s.must(s.deliver(t.Context(), 0))
	s.expireHistory()
	s.edit(wholeCopy, "")
	s.drive(40)
	const totals = "(SELECT t, abs(p) FROM y)"
	want := s.rows(totals)
	s.edit(strings.Replace(overCopy, "sum(passengers)", "sum(-passengers)", 1), "")
	sameRows(t, "y", s.rows(totals), want)
	s.holds("(SELECT min(t) FROM y WHERE p < 0) = TIMESTAMP '" + siteTime(70) + "'")
}

// The month is still open when one of its days has closed, so its state must get what corrects that day.
func TestAnOpenTotalKeepsTheCorrectionsOfClosedDays(t *testing.T) {
	for name, correct := range map[string]func(*site){
		"repair": func(s *site) { s.reading("b1", 20, 1) },
		"import": func(s *site) { s.load(trip("b1", "r0", 20, 21)) },
	} {
		t.Run(name, func(t *testing.T) {
			s := afterWeekend(t, engine.Level, `
CREATE STREAMING TABLE days AS SELECT date(time) AS d, bus, sum(passengers) AS passengers FROM STREAM bus GROUP BY 1, 2;
CREATE STREAMING TABLE months AS SELECT date_trunc('MONTH', d) AS m, sum(passengers) AS passengers FROM STREAM days GROUP BY 1;
CREATE STREAMING TABLE years AS SELECT year(d) AS y, bus, sum(passengers) AS passengers FROM STREAM days GROUP BY 1, 2;`)
			s.reading("b1", 3*secondsPerDay-10, 100)
			correct(s)
			s.wait(120)
			s.hasPassengers("months", 111)

			s.reading("b1", 3*secondsPerDay+110, 1000)
			s.wait(120)
			s.hasPassengers("months", 1111)
			s.hasPassengers("years", 1111)
		})
	}
}
