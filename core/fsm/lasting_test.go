package fsm_test

import (
	"testing"

	"signalbox/core/fsm"
	"signalbox/engine"
)

func TestAnUpgradeResendsDailyRowsToCassandraWithoutTheirTTL(t *testing.T) {
	const from = " AS SELECT window.start AS start, count(*) AS n FROM STREAM bus WATERMARK time DELAY OF INTERVAL 1 SECOND "
	const script = "CREATE STREAM bus (time TIMESTAMP, bus STRING);" +
		"CREATE STREAMING TABLE days" + from + "GROUP BY window(time, '1 day');" +
		"CREATE STREAMING TABLE hours" + from + "GROUP BY window(time, '1 hour');" +
		"CREATE STREAMING TABLE bills OPTIONS (cassandra_table 'app.bills')" + from + "GROUP BY window(time, '1 day');"

	m, l := machine(t), &log{clock: 1_700_000_000_000_000}
	enter := func(item fsm.Item) {
		data := l.add(item)
		apply(t, m, uint64(len(l.data)), data)
	}
	enter(fsm.RaiseItem(9))
	m.Outbox().Register([]string{"cassandra", "postgres", "sqlite@n1"})
	enter(sqlItem(script))
	enter(fsm.RaiseItem(engine.Level))

	gaps := m.Outbox().Gaps()
	if len(gaps) != 1 || gaps[0].Sink != "cassandra" || len(gaps[0].Spans) != 1 || gaps[0].Spans[0].Table != "days" {
		t.Errorf("the gaps are %+v, want a sync of days to cassandra", gaps)
	}
}
