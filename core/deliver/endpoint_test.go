package deliver_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"signalbox/core/deliver"
	"signalbox/core/fsm/outbox"
	"signalbox/deploy/dev/bubble"
	"signalbox/engine/ddl"
	"signalbox/sinks"
)

// timedEndpoint takes some time for each request, and notes the rows of each write.
type timedEndpoint struct {
	*sink
	batchRows  int
	perRequest time.Duration
	writes     []int
}

func (*timedEndpoint) Selection() ([]string, bool)         { return nil, false }
func (*timedEndpoint) SetCluster(_, _ string)              {}
func (*timedEndpoint) Columns() []string                   { return nil }
func (*timedEndpoint) LaneOf(*sinks.Batch, int) sinks.Lane { return sinks.Lane{} }
func (*timedEndpoint) Inherit([]sinks.Lane)                {}
func (*timedEndpoint) Release(sinks.Lane)                  {}
func (e *timedEndpoint) RowsPerRequest(*sinks.Table) int   { return e.batchRows }

func (e *timedEndpoint) Linger(batches []sinks.Batch) time.Duration {
	if len(batches) == 0 || 2*len(batches) >= e.batchRows {
		return 0
	}
	return 5 * time.Second
}

func (e *timedEndpoint) Write(_ context.Context, batches []sinks.Batch, _ uint64) error {
	rows := 2 * len(batches)
	time.Sleep(time.Duration((rows+e.batchRows-1)/e.batchRows) * e.perRequest)
	e.set(func() { e.writes = append(e.writes, rows) })
	return nil
}

func (e *timedEndpoint) written() (writes []int) {
	e.set(func() { writes = slices.Clone(e.writes) })
	return writes
}

func startEndpoint(t *testing.T, batchRows int, perRequest time.Duration) (*world, *deliver.Delivery, *timedEndpoint) {
	e := &timedEndpoint{sink: newSink("erp", sinks.Leader), batchRows: batchRows, perRequest: perRequest}
	w, d := start(t, e)
	w.ob.Define([]sinks.Table{{Name: "t", Schema: &schema, Destinations: ddl.Destinations{Endpoint: ddl.Endpoint{Name: "erp"}}}})
	return w, d, e
}

func TestAWriteToAnEndpointTakesAboutASecondOrOneRequest(t *testing.T) {
	for _, c := range []struct {
		batchRows  int
		perRequest time.Duration
		want       int
	}{{1, 100 * time.Millisecond, 10}, {100, 3 * time.Second, 100}} {
		bubble.Test(t, func(t *testing.T) {
			w, d, e := startEndpoint(t, c.batchRows, c.perRequest)
			w.append(500)
			w.lead(true)
			time.Sleep(time.Hour) // virtual

			if writes := e.written(); writes[len(writes)/2] != c.want || d.Status()[0].Rows != 1000 {
				t.Errorf("%+v: the writes have %v rows", c, writes)
			}
		})
	}
}

func TestRowsWaitForABatchUntilItIsFullOrDue(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w, d, e := startEndpoint(t, 10, time.Millisecond)
		w.lead(true)
		for _, step := range []struct {
			entries int
			wait    time.Duration
			want    string
		}{{1, 3 * time.Second, "[]"}, {1, time.Second, "[]"}, {0, 2 * time.Second, "[4]"}, {5, time.Second, "[4 10]"}} {
			w.append(step.entries)
			time.Sleep(step.wait) // virtual
			if got := fmt.Sprint(e.written()); got != step.want {
				t.Fatalf("%+v: got %s", step, got)
			}
		}

		w.ob.MarkJob(outbox.JobMark{Changes: 1, Durable: true})
		w.append(1)
		time.Sleep(time.Second) // virtual
		if s := d.Status()[0]; s.Rows != 14 || s.Lag != 0 {
			t.Errorf("the rows of a job wait, or count as sent: %+v", s)
		}
	})
}
