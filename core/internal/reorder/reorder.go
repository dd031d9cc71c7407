// Package reorder replays history as if the network had been perfect: every reading comes with the log entry of its
// event time, in event-time order. Ticks, watermarks and versions of static tables stay where they were.
//
// Its memory is bounded. Readings that arrived much later than their event time are sorted in a temporary file.
package reorder

import (
	"context"
	"math"
	"slices"

	"signalbox/core/history"
	"signalbox/engine"
	"signalbox/engine/codec"
	"signalbox/engine/column"
)

const (
	maxDelay    = 30 * 1_000_000 // µs: a reading that arrived later is sorted on disk
	maxPunctual = 1 << 18        // readings per maxDelay that are sorted in memory
	entryRows   = 4096           // more readings for one entry are split over several, which share its index
)

// Replay is one run over history.
type Replay struct {
	View *history.View
	Ask  history.Ask
	// Streams has the streams declared, and runs nothing. It decides which readings count, and at which time.
	Streams *engine.Engine
	Dir     string // for the temporary file; "" = the system's
	Use     func(*engine.Input) error

	readings queue
	waiting  []entry
}

// entry is a log entry without its readings, which waits until all readings of its time are known.
type entry struct {
	engine.Input
	tables []func()
}

// Run reads history twice: first for the delayed readings, then for everything else.
func (r *Replay) Run(ctx context.Context) error {
	r.readings.dir = r.Dir
	defer r.readings.close()
	ask := r.Ask
	ask.Tables = nil
	err := r.scan(ctx, ask, true, r.readings.spill, func(*engine.Input) error { return r.readings.err })
	if r.readings.endRun(); err != nil {
		return err
	}
	var tables []func()
	ask.Tables = func(name string, rows *column.Batch) { tables = append(tables, func() { r.Ask.Tables(name, rows) }) }
	err = r.scan(ctx, ask, false, r.readings.add, func(in *engine.Input) error {
		e := entry{engine.Input{Index: in.Index, Time: in.Time, Clock: in.Clock, Certified: slices.Clone(in.Certified)}, tables}
		for i := range e.Certified {
			e.Certified[i].Behind = slices.Clone(e.Certified[i].Behind)
		}
		r.waiting, tables = append(r.waiting, e), nil
		return r.release(in.Time - maxDelay - 2*engine.ClockTolerance)
	})
	if err != nil {
		return err
	}
	return r.release(math.MaxInt64)
}

// scan passes either the delayed or the punctual readings of each entry to take, then the entry to done.
func (r *Replay) scan(ctx context.Context, ask history.Ask, delayed bool, take func(reading), done func(*engine.Input) error) error {
	period, punctual, arrival := int64(0), 0, uint64(0)
	return r.View.Entries(ask, func(in *engine.Input) error {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if in.Time/maxDelay != period {
			period, punctual = in.Time/maxDelay, 0
		}
		for i := range in.Batches {
			b := &in.Batches[i]
			r.Streams.Accepted(b, func(rows *column.Batch, row int) {
				arrival++
				x := reading{time: in.Time, arrival: arrival, stream: b.Stream, origin: b.Origin, position: b.First + row}
				if t := rows.Schema.Time; t >= 0 {
					x.time = rows.Cols[t].I64[row]
				}
				inMemory := x.time >= in.Time-maxDelay && punctual < maxPunctual
				if inMemory {
					punctual++
				}
				if inMemory == delayed {
					return
				}
				for _, c := range rows.Cols {
					x.cells = codec.AppendCell(x.cells, c, row)
				}
				take(x)
			})
		}
		return done(in)
	})
}

// release passes on the entries before a time. The last entry of all gets every reading that is left.
func (r *Replay) release(before int64) error {
	for ; len(r.waiting) > 0 && r.waiting[0].Time < before; r.waiting = r.waiting[1:] {
		e := &r.waiting[0]
		for _, load := range e.tables {
			load()
		}
		upTo := e.Time
		for _, c := range e.Certified {
			upTo = max(upTo, c.LowWater)
		}
		if len(r.waiting) == 1 {
			upTo = math.MaxInt64
		}
		if err := r.emit(e.Input, upTo); err != nil {
			return err
		}
	}
	return nil
}

func (r *Replay) emit(in engine.Input, upTo int64) error {
	rows, last := 0, int64(0)
	for x := range r.readings.until(upTo) {
		if rows >= entryRows && x.time > last { // readings of one time stay together, or the later ones would be late
			part := engine.Input{Index: in.Index, Time: min(last, in.Time), Batches: in.Batches, Reordered: true}
			if err := r.Use(&part); err != nil {
				return err
			}
			in.Batches, rows = nil, 0
		}
		in.Batches, rows, last = r.appendReading(in.Batches, x), rows+1, x.time
	}
	if r.readings.err != nil {
		return r.readings.err
	}
	in.Reordered = true
	return r.Use(&in)
}

// appendReading keeps the origin and position of a reading, from which row ids derive.
func (r *Replay) appendReading(batches []engine.StreamBatch, x reading) []engine.StreamBatch {
	continues := func(b engine.StreamBatch) bool {
		return b.Stream == x.stream && b.Origin == x.origin && b.First+b.Rows.Len == x.position
	}
	if len(batches) == 0 || !continues(batches[len(batches)-1]) {
		rows := column.NewBatch(r.Streams.Schema(x.stream), 1)
		batches = append(batches, engine.StreamBatch{Stream: x.stream, Origin: x.origin, First: x.position, Rows: rows})
	}
	rows, cells := batches[len(batches)-1].Rows, codec.NewReader(x.cells, "reading")
	for _, c := range rows.Cols {
		c.Append(cells.Value(c.Type))
	}
	rows.Len++
	return batches
}
