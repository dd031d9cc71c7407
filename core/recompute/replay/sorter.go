package replay

import (
	"cmp"
	"container/heap"
	"context"
	"math"

	"signalbox/core/fsm/job"
	"signalbox/core/history"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/internal/lists"
)

const (
	// inputRows bounds the sorted readings in one input. Readings with the same time stay together beyond it.
	inputRows = 4096
	// maxSortedRows is how many readings may wait in memory. Beyond it, a block is read about inputRows readings at a
	// time.
	maxSortedRows = 1 << 20
	// backlogAge is the age on arrival, in µs, from which a reading counts as backlog. The backlog of a block is loaded
	// first, and the block is read again for its other readings when those are due.
	backlogAge = 10 * 60 * 1_000_000
)

// sorter returns readings in event-time order. It is an external merge sort whose runs are the blocks of history: it
// sorts each block in memory when the block's oldest reading is due, and merges the blocks with a heap.
type sorter struct {
	*Replay
	ctx  context.Context
	view *history.View

	runs    runHeap
	waiting int      // how many readings are in memory
	budget  int      // the limit for waiting; see maxSortedRows
	taken   gatherer // take reuses its buffer
}

// run holds the readings of a block that have not been taken yet.
type run struct {
	history.Block
	readings []reading // those that are in memory, sorted
	pieces   []*piece  // their rows, in log order

	// The readings before the event time from have been loaded. next is a lower bound for the times of the others, and
	// math.MaxInt64 if there are none.
	from int64
	next int64
}

// reading is a row with its event time as the key.
type reading = lists.Keyed[pieceRow]

// pieceRow refers to a row of one of a run's pieces. It has no pointer, which the garbage collector would have to follow.
type pieceRow struct{ piece, row int32 }

// piece is a copy of some readings of a batch.
type piece struct {
	batch engine.StreamBatch

	// entry is a log entry at which static tables had the same rows as when the readings were first processed. It is 0
	// for imported readings.
	entry uint64
}

// sorted holds readings in event-time order.
type sorted struct {
	batches        []engine.StreamBatch
	entries        []uint64 // the piece.entry of each batch
	oldest, newest int64    // event times, µs
}

// due returns the time of the run's next reading, or a lower bound for it if the reading is not loaded yet.
func (r *run) due() int64 {
	if len(r.readings) > 0 {
		return r.readings[0].Key
	}
	return r.next
}

func (r *Replay) newSorter(ctx context.Context, view *history.View, blocks []history.Block) *sorter {
	s := &sorter{Replay: r, ctx: ctx, view: view, budget: cmp.Or(r.SortRows, maxSortedRows)}
	imports := lists.Map(r.Imports, func(x job.Imported) history.Gap { return x.Entries })
	for _, b := range blocks {
		_, times := b.Times(r.streams...)
		if !b.In(imports) {
			times = times.Within(r.Sorted)
		}
		if times.Overlaps(r.period()) {
			s.runs = append(s.runs, &run{Block: b, from: math.MinInt64, next: times.Within(r.period()).Start()})
		}
	}
	heap.Init(&s.runs)
	return s
}

func (s *sorter) done() bool { return len(s.runs) == 0 || s.runs[0].due() == math.MaxInt64 }

// dueBy reports whether a reading at or before an event time may be left.
func (s *sorter) dueBy(t int64) bool { return !s.done() && s.runs[0].due() <= t }

// take removes and returns the next readings up to the event time upTo, which are at most span apart. Readings with the
// same time stay together, because those in a later input would be late.
func (s *sorter) take(upTo, span int64) (next sorted, err error) {
	count := 0
	for s.dueBy(upTo) {
		r := s.runs[0]
		// Stop only between two different times.
		if count > 0 && r.due() > next.newest {
			if count >= inputRows || r.due()-next.oldest > span {
				break
			}
		}

		if len(r.readings) > 0 {
			if count == 0 {
				next.oldest = r.due()
			}
			next.newest = r.due()
			s.taken.add(r.pop())
			s.waiting--
			count++
		} else if err := s.load(r); err != nil {
			return sorted{}, err
		}
		heap.Fix(&s.runs, 0)
	}

	next.batches, next.entries = s.taken.finish()
	return next, nil
}

// pop removes the run's next reading, and returns where its row is.
func (r *run) pop() (p *piece, row int32) {
	x := r.readings[0].Value
	p = r.pieces[x.piece]
	r.readings = r.readings[1:]
	if len(r.readings) == 0 {
		r.readings = nil
		r.pieces = nil
	}
	return p, x.row
}

// load reads the next readings of a run into memory: its backlog if it has one, and otherwise all. If the budget is
// used up, it keeps only the oldest ones.
func (s *sorter) load(r *run) error {
	limit := int64(math.MaxInt64)
	if r.next < r.Arrived-backlogAge {
		limit = r.Arrived - backlogAge
	}

	err := s.read(r, limit)
	// If too much is in memory, read the block again for only its oldest readings. The + 1 keeps together those that
	// have the same time.
	if few := min(inputRows, s.budget); err == nil && s.waiting >= s.budget && len(r.readings) > 2*few {
		limit = r.readings[few].Key + 1
		err = s.read(r, limit)
	}

	r.from = limit
	s.waiting += len(r.readings)
	return err
}

// read replaces a run's readings in memory with those from r.from up to limit, which is exclusive, and updates r.next.
func (s *sorter) read(r *run, limit int64) error {
	r.readings = nil
	r.pieces = nil
	r.next = math.MaxInt64

	var picked []int32
	err := scanEntries(s.ctx, s.view, []history.Block{r.Block}, s.ask(r.Gap), func(b *engine.StreamBatch, entry uint64) {
		if s.Engine.Schema(b.Stream).Time < 0 || (s.Sorted.Empty() && !b.Imported()) {
			return
		}

		rows, accepted := s.converter.Accept(b)
		imported := b.Imported()
		picked = picked[:0]
		for _, row := range accepted {
			switch t := rows.Cols[rows.Schema.Time].I64[row]; {
			case t < r.from, !imported && !s.Sorted.Holds(t):
				// Skip a reading that was loaded before, or that is applied with its entry.
			case t >= limit:
				r.next = min(r.next, t)
			default:
				x := reading{Key: t, Value: pieceRow{piece: int32(len(r.pieces)), row: int32(len(picked))}}
				r.readings = append(lists.Reserve(r.readings, 1), x)
				picked = append(picked, row)
			}
		}

		if len(picked) > 0 {
			p := &piece{batch: pick(b, rows, picked)}
			if !imported {
				p.entry = entry
			}
			r.pieces = append(r.pieces, p)
		}
	})

	// Readings with the same time stay in log order.
	lists.SortByKey(r.readings)
	return err
}

// gatherer turns each sequence of readings from one piece into a batch.
type gatherer struct {
	batches []engine.StreamBatch
	entries []uint64 // the piece.entry of each batch

	// These rows of this piece are not in a batch yet.
	piece *piece
	rows  []int32
}

func (g *gatherer) add(p *piece, row int32) {
	if p != g.piece {
		g.flush()
		g.piece = p
	}
	g.rows = append(g.rows, row)
}

func (g *gatherer) flush() {
	if len(g.rows) > 0 {
		g.batches = append(g.batches, pick(&g.piece.batch, g.piece.batch.Rows, g.rows))
		g.entries = append(g.entries, g.piece.entry)
		g.rows = g.rows[:0]
	}
}

// finish returns the batches and their entries, and empties the gatherer.
func (g *gatherer) finish() (batches []engine.StreamBatch, entries []uint64) {
	g.flush()
	batches, entries = g.batches, g.entries
	*g = gatherer{rows: g.rows}
	return batches, entries
}

// pick copies at least one of the rows of b, with their values as they are in rows. It keeps the origin and the position
// of each reading, from which row IDs are derived.
func pick(b *engine.StreamBatch, rows *column.Batch, picked []int32) engine.StreamBatch {
	var parts []engine.Part
	next := 0 // the position that continues the last part
	for i, row := range picked {
		origin, position := b.From(int(row))
		if i == 0 || position != next || origin != parts[len(parts)-1].Origin {
			parts = append(lists.Reserve(parts, 1), engine.Part{Origin: origin, First: position})
		}
		parts[len(parts)-1].To = i + 1
		next = position + 1
	}
	return engine.StreamBatch{Stream: rows.Schema.Name, Rows: rows.Pick(picked), Origin: parts[0].Origin,
		First: parts[0].First, Parts: parts}
}

// runHeap has the run that is due first on top. Of runs that are due at the same time, the earlier block comes first.
type runHeap []*run

func (h runHeap) Len() int      { return len(h) }
func (h runHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *runHeap) Push(x any)   { *h = append(*h, x.(*run)) }

func (h runHeap) Less(i, j int) bool {
	a, b := h[i].due(), h[j].due()
	return a < b || (a == b && h[i].UpTo < h[j].UpTo)
}

func (h *runHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}
