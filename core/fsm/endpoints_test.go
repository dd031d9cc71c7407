package fsm_test

import (
	"fmt"
	"slices"
	"testing"

	"signalbox/core/fsm"
	"signalbox/core/fsm/job"
	"signalbox/core/history"
	"signalbox/edge/wire"
	"signalbox/engine"
)

// In the entry of a forget, time passes as in any other. Only what the purge alone has changed is kept from an endpoint,
// and no other sink takes it for the rows of a job.
func TestAForgetKeepsNoLiveRowFromAnEndpoint(t *testing.T) {
	const second, start = 1_000_000, 1_700_000_040_000_000
	const script = `
CREATE STREAM bus (time TIMESTAMP, bus STRING, passengers BIGINT) OPTIONS (key 'bus');
CREATE STREAMING TABLE latest OPTIONS (mode 'update') AS SELECT bus, max(time) AS time FROM STREAM bus GROUP BY bus;
CREATE STREAMING TABLE fleet OPTIONS (endpoint 'erp', mode 'update') AS SELECT count(*) AS n FROM STREAM latest;
CREATE STREAMING TABLE overdue OPTIONS (endpoint 'erp', mode 'update') AS
  SELECT bus FROM STREAM latest WHERE time < now() - INTERVAL 20 SECONDS;
CREATE STREAMING TABLE windows OPTIONS (allowed_lateness '1 hour') AS
  SELECT window.start AS start, bus, count(*) AS n
  FROM STREAM bus WATERMARK time DELAY OF INTERVAL 1 SECOND GROUP BY bus, window(time, '1 minute');
CREATE STREAMING TABLE totals OPTIONS (endpoint 'erp', mode 'update') AS
  SELECT bus, sum(n) AS n FROM STREAM windows GROUP BY bus;`

	m, l := machine(t), &log{clock: start}
	enter := func(items ...fsm.Item) uint64 {
		data := l.add(items...)
		index := uint64(len(l.data))
		apply(t, m, index, data)
		return index
	}
	enter(fsm.RaiseItem(engine.Level))
	m.Outbox().Register([]string{"erp"})
	enter(sqlItem(script))
	enter(fsm.GrantItem(&wire.Hello{Agent: "a", Install: [16]byte{1}}))

	// The second of the two late readings has to wait for its revision.
	for i, r := range []struct {
		bus string
		age int64
	}{{"b1", 600}, {"b1", 0}, {"b2", 0}, {"b1", 599}, {"b1", 598}} {
		l.clock += second
		enter(batch(t, "a", 1, uint64(i+1), body(t, "bus", r.bus, 1, start-r.age*second, wire.Live)))
	}

	l.clock += 30 * second
	index := enter(fsm.ForgetJobItem(history.Forgotten{Stream: "bus", Key: map[string]string{"bus": "b2"}}, job.Job{Owner: "n1"}, 0))
	batches, _, err := m.Outbox().Read(index-1, 1<<20, 0)
	if err != nil {
		t.Fatal(err)
	}

	var got []string
	for _, b := range batches {
		if b.Table.Destinations.Endpoint.Name != "" && slices.Contains(b.Deleted, false) {
			got = append(got, fmt.Sprintf("%s: job %t, recomputed %t", b.Table.Name, b.OfJob, b.Recomputed))
		}
	}
	slices.Sort(got)
	want := []string{"fleet: job false, recomputed true", "overdue: job false, recomputed false",
		"totals: job false, recomputed false"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
