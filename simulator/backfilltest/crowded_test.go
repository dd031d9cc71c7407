package backfilltest

import (
	"testing"

	"signalbox/engine"
	"signalbox/engine/column"
)

// These tables have no watermark, and close their oldest periods to make room.
const (
	fiveSeconds = "time_bucket(INTERVAL 5 SECONDS, time)"
	crowdedSums = `
CREATE STREAMING TABLE peaks AS SELECT t, sum(p) AS p
  FROM (SELECT ` + fiveSeconds + ` AS t, bus, max(passengers) AS p FROM STREAM bus GROUP BY 1, 2) GROUP BY t;
CREATE STREAMING TABLE instants AS SELECT time, sum(passengers) AS p FROM STREAM bus GROUP BY time;
CREATE STREAMING TABLE running AS
  SELECT time, bus, sum(passengers) OVER (PARTITION BY bus, ` + fiveSeconds + ` ORDER BY time) AS p FROM STREAM bus;
CREATE STREAMING TABLE shifted AS SELECT ` + fiveSeconds + ` AS t, bus, sum(passengers) AS p
  FROM (SELECT time, bus, passengers FROM STREAM bus UNION ALL SELECT time + INTERVAL 2 SECONDS, bus, 1 FROM STREAM bus)
  GROUP BY 1, 2;`
	crowdedTop = `
CREATE STREAMING TABLE fullest AS SELECT time, bus, passengers FROM STREAM bus
  QUALIFY row_number() OVER (PARTITION BY bus, ` + fiveSeconds + ` ORDER BY passengers DESC, time) = 1;`
)

func newFleetWithRoom(t *testing.T, maxKeys int, sql string) *fleet {
	s := newEmptySite(t, engine.Level, 1, func(o *engine.Options) {
		o.DefaultLateness = 60_000_000
		o.MaxKeys = maxKeys
	})
	s.begin()
	s.edit(sql, "")
	return &fleet{site: s, waiting: column.NewBatch(busSchema, 0)}
}

// sendOldReading sends a reading from the first minute.
func (f *fleet) sendOldReading() {
	old := column.NewBatch(busSchema, 1)
	old.AppendRow(column.I64((siteStart+50_500_000)*1000), column.Str("b0"), column.Str("t0"), column.I64(99))
	f.send("depot0", old)
}

func TestPeriodsThatClosedToMakeRoomAreRepaired(t *testing.T) {
	t.Parallel()
	sql := crowdedSums + crowdedTop
	s, ref := newFleetWithRoom(t, 100, sql).drive(100), newFleetWithRoom(t, 10_000, sql).drive(100)
	outage(s, ref, 200)
	if missed := s.missedTables(); len(missed) != 5 {
		t.Fatalf("the tables that have missed readings are %v", missed)
	}

	s.repair()
	s.isSettled()
	s.drive(60).equals(ref.drive(60).site)

	// This reading affects no open period. With more room, only the running sum misses it.
	for _, f := range []*fleet{s, ref} {
		f.sendOldReading()
		f.drive(60).repair()
		f.isSettled()
	}
	s.drive(30).equals(ref.drive(30).site) // the rows of OVER wait 20 seconds for the agent
}

func TestForgetReachesClosedPeriods(t *testing.T) {
	t.Parallel()
	sql := crowdedSums + crowdedTop + "CREATE STREAMING TABLE total AS SELECT sum(p) AS p FROM STREAM peaks;"
	s, ref := newFleetWithRoom(t, 100, sql), newFleetWithRoom(t, 10_000, sql)
	for _, f := range []*fleet{s, ref} {
		_, err := f.drive(200).Forget(t.Context(), forgetting("bus", map[string]string{"bus": "b1"}))
		f.must(err)
	}
	s.drive(30).equals(ref.drive(30).site)
}

// The forget replaces the state with one that knows nothing of the periods before history.
func TestAClosedPeriodThatIsOlderThanHistoryKeepsItsRows(t *testing.T) {
	t.Parallel()
	s, ref := newFleetWithRoom(t, 100, crowdedSums), newFleetWithRoom(t, 100, crowdedSums)
	for _, f := range []*fleet{s, ref} {
		f.drive(200).expireHistory()
		_, err := f.drive(30).Forget(t.Context(), forgetting("bus", map[string]string{"bus": "b1"}))
		f.must(err)
	}

	s.sendOldReading()
	s.drive(30).equals(ref.drive(30).site)
}
