package backfilltest

import (
	"strings"
	"testing"

	"signalbox/core/catalog"
	"signalbox/core/fsm"
)

const gaps = `CREATE STREAMING TABLE gaps AS
SELECT time, bus, unix_seconds(time) - unix_seconds(lag(time) OVER (PARTITION BY bus ORDER BY time)) AS gap`

// sendAt sends one reading of a bus that reports rarely, and lets the tables take it.
func (f *fleet) sendAt(bus string, second int) {
	f.send("depot0", trip(bus, "r", second, second+1))
	f.drive(30)
}

func TestAPredecessorOlderThanHistoryStillCounts(t *testing.T) {
	s := newFleet(t, gaps+watermarked).drive(10)
	s.sendAt("rare", 10)
	s.sendAt("silent", 40)
	s.expireHistory()
	s.drive(400).sendAt("rare", 470)
	s.sendAt("rare", 500)
	s.sendAt("rare", 480)
	s.repair()
	s.isSettled()
	_, err := s.Refresh(t.Context(), catalog.RefreshRequest{Table: "gaps"})
	s.must(err)
	s.sendAt("silent", 560)
	s.holds("(SELECT sort_array(collect_list(gap)) FROM gaps WHERE bus IN ('rare', 'silent')) = array(10, 20, 460, 520)")

	s.sendAt("rare", 460) // its predecessor is gone
	s.repair()
	s.isSettled("gaps")
}

func TestForgetNamesATableWhosePartitionStartsAgain(t *testing.T) {
	s := newFleet(t, gaps+watermarked).drive(10)
	s.sendAt("rare", 10)
	s.expireHistory()
	s.drive(60).sendAt("rare", 100)
	s.sendAt("new", 130)
	for bus, want := range map[string]string{"rare": "gaps", "new": ""} {
		done := s.forgetRange(map[string]string{"bus": bus}, 95, 135)
		if strings.Join(done.Restarted, ",") != want {
			t.Errorf("%s: %v start again", bus, done.Restarted)
		}
	}
	s.holds("(SELECT count(*) FROM gaps WHERE bus IN ('rare', 'new')) = 1")
}

func TestAnImportDoesNotOvertakeABacklog(t *testing.T) {
	s := newFleet(t, gaps+" FROM STREAM bus").drive(100)
	s.send("depot0", trip("meter", "r", 10, 20))
	s.send("depot0", trip("meter", "r", 30, 40))
	s.drive(30).load(trip("meter", "r", 20, 30))
	s.holds("(SELECT array(count(*), sum(gap)) FROM gaps WHERE bus = 'meter') = array(30, 29)")
}

// Readings arrive and the other node restarts between any two steps of the job.
func TestAReaderIsRepairedFromStoredRowsUnderTraffic(t *testing.T) {
	sql := strings.Replace(tripLoad, "window(time, '10 seconds')", "window(time, '5 minutes')", 1)
	s, ref := agedFleets(t, sql, true, 800)
	outage(s, ref, 100)
	submit := s.submitter(-1)
	s.Catalog = s.newCatalog("n0", submitFunc(func(it fsm.Item) (fsm.Result, error) {
		defer ref.drive(2)
		defer s.drive(2)
		return submit(it)
	}))
	s.repair()
	s.isSettled()
	s.drive(90).equals(ref.drive(90).site)
}
