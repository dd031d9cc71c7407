package deliver_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"signalbox/deploy/dev/bubble"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/sinks"
)

// yielding takes a second for each batch of rows, and fails once.
type yielding struct {
	*sink
	overtake sinks.Overtake
	failure  error
	seqs     []uint64
}

func (y *yielding) SetOvertake(o sinks.Overtake) { y.overtake = o }

func (y *yielding) take(alerts []alert.Transition) error {
	for _, a := range alerts {
		y.set(func() { y.seqs = append(y.seqs, a.Seq) })
	}
	return nil
}

func (y *yielding) Write(_ context.Context, batches []sinks.Batch, _ uint64) (err error) {
	var after uint64
	for _, b := range slices.Concat(sinks.ByTable(batches)...) {
		if b.Rows == nil {
			after = b.Index
			err = y.take(b.Alerts)
		} else {
			time.Sleep(time.Second)
			err = y.overtake(after, y.take)
		}
		if err != nil {
			return err
		}
	}
	err = y.failure
	y.failure = nil
	return err
}

func TestAlertsOvertakeRowsOnceAndInOrder(t *testing.T) {
	down := errors.New("down")
	for _, failure := range []error{nil, down, sinks.InTable("t", down), sinks.ErrPermanent} {
		bubble.Test(t, func(t *testing.T) {
			y := &yielding{sink: newSink("s", sinks.Leader), failure: failure}
			w, d := start(t, y)
			var want []uint64
			for _, wait := range []time.Duration{2 * time.Second, 2 * time.Second, time.Hour, time.Hour} {
				w.append(20)
				w.index++
				w.ob.Append(w.index, int64(w.index), nil, []alert.Transition{{ID: "a", Seq: w.index, To: alert.Firing}})
				want = append(want, w.index)
				w.lead(true)
				time.Sleep(wait) // virtual
				y.set(func() {
					if !slices.Equal(y.seqs, want) {
						t.Errorf("%v: got %v, want %v", failure, y.seqs, want)
					}
				})
			}
			if s := d.Status()[0]; s.Lag != 0 {
				t.Errorf("%v: %+v", failure, s)
			}
		})
	}
}

// commanding takes a second for each batch of other rows than commands, and fails once.
type commanding struct {
	*sink
	overtake sinks.OvertakeCommands
	failure  error
	commands []uint64
}

func (c *commanding) SetOvertakeCommands(o sinks.OvertakeCommands) { c.overtake = o }

func (c *commanding) take(batches []sinks.Batch) error {
	for _, b := range batches {
		if b.Table.Name == "fans" {
			c.set(func() { c.commands = append(c.commands, b.Index) })
		}
	}
	return nil
}

func (c *commanding) Write(_ context.Context, batches []sinks.Batch, _ uint64) error {
	err := c.take(batches)
	for range batches {
		time.Sleep(time.Second)
		err = errors.Join(err, c.overtake(c.take))
	}
	err = errors.Join(err, c.failure)
	c.failure = nil
	return err
}

func TestCommandsOvertakeRowsOnceAndInOrder(t *testing.T) {
	down := errors.New("down")
	for _, failure := range []error{nil, down, sinks.InTable("t", down)} {
		bubble.Test(t, func(t *testing.T) {
			c := &commanding{sink: newSink("mqtt", sinks.Leader), failure: failure}
			w, d := start(t, c)
			w.ob.Define([]sinks.Table{{Name: "t", Schema: &schema},
				{Name: "fans", Schema: &schema, Destinations: ddl.Destinations{MQTTTopic: "fan", Payload: "n"}}})

			var want []uint64
			for _, wait := range []time.Duration{2 * time.Second, 2 * time.Second, time.Hour, time.Hour} {
				w.append(20)
				w.index++
				command := engine.Changes{Table: "fans", Rows: column.NewBatch(&schema, 1), IDs: []engine.RowID{{}}, Revisions: []uint32{1}}
				command.Rows.AppendRow(column.I64(1))
				w.ob.Append(w.index, int64(w.index), []engine.Changes{command}, nil)
				want = append(want, w.index)
				w.lead(true)
				time.Sleep(wait) // virtual
				c.set(func() {
					if !slices.Equal(c.commands, want) {
						t.Errorf("%v: got %v, want %v", failure, c.commands, want)
					}
				})
			}
			if s := d.Status()[0]; s.Lag != 0 {
				t.Errorf("%v: %+v", failure, s)
			}
		})
	}
}
