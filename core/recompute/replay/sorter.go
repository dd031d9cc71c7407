package replay

import (
	"cmp"
	"container/heap"
	"context"
	"math"
	"slices"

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
	waiting int       // how many readings are in memory
	budget  int       // the limit for waiting; see maxSortedRows
	taken   []reading // a buffer that take reuses
}

// run holds the readings of a block that have not been taken yet.
type run struct {
	history.Block
	readings []reading // those that are in memory, sorted

	// The readings before the event time from have been loaded. next is a lower bound for the times of the others, and
	// math.MaxInt64 if there are none.
	from int64
	next int64
}

// reading refers to a row of a piece. arrival is its position in log order, which breaks ties in the sort.
type reading struct {
	time         int64
	piece        *piece
	row, arrival int32
}

// piece is a copy of some readings of a batch.
type piece struct {
	rows    *column.Batch
	origins []engine.Part // by row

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
		return r.readings[0].time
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
	taken := s.taken[:0]
	for s.dueBy(upTo) {
		r := s.runs[0]
		// Stop only between two different times.
		if len(taken) > 0 && r.due() > next.newest {
			if len(taken) >= inputRows || r.due()-taken[0].time > span {
				break
			}
		}

		if len(r.readings) > 0 {
			next.newest = r.due()
			taken = append(taken, r.pop())
			s.waiting--
		} else if err := s.load(r); err != nil {
			return sorted{}, err
		}
		heap.Fix(&s.runs, 0)
	}

	if len(taken) > 0 {
		next.oldest = taken[0].time
	}
	next.batches, next.entries = batchesOf(taken)
	clear(taken)
	s.taken = taken
	return next, nil
}

func (r *run) pop() reading {
	x := r.readings[0]
	r.readings = r.readings[1:]
	if len(r.readings) == 0 {
		r.readings = nil
	}
	return x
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
		limit = r.readings[few].time + 1
		err = s.read(r, limit)
	}

	r.from = limit
	s.waiting += len(r.readings)
	return err
}

// read replaces a run's readings in memory with those from r.from up to limit, which is exclusive, and updates r.next.
func (s *sorter) read(r *run, limit int64) error {
	r.readings = nil
	r.next = math.MaxInt64

	var picked []int32
	err := scanEntries(s.ctx, s.view, []history.Block{r.Block}, s.ask(r.Gap), func(b *engine.StreamBatch, entry uint64) {
		if s.Engine.Schema(b.Stream).Time < 0 || (s.Sorted.Empty() && !b.Imported()) {
			return
		}

		rows, accepted := s.converter.Accept(b)
		p := &piece{}
		if !b.Imported() {
			p.entry = entry
		}

		picked = picked[:0]
		for _, row := range accepted {
			switch t := rows.Cols[rows.Schema.Time].I64[row]; {
			case t < r.from, !b.Imported() && !s.Sorted.Holds(t):
				// Skip a reading that was loaded before, or that is applied with its entry.
			case t >= limit:
				r.next = min(r.next, t)
			default:
				r.readings = append(lists.Reserve(r.readings, 1), reading{time: t, piece: p, row: int32(len(picked))})
				picked = append(picked, row)
			}
		}

		if len(picked) > 0 {
			p.rows = rows.Pick(picked)
			p.origins = lists.Map(picked, func(row int32) (x engine.Part) {
				x.Origin, x.First = b.From(int(row))
				return x
			})
		}
	})

	sortByTime(r.readings)
	return err
}

// sortByTime sorts readings by event time, and keeps those with the same time in log order.
func sortByTime(list []reading) {
	for i := range list {
		list[i].arrival = int32(i)
	}
	slices.SortFunc(list, func(a, b reading) int {
		if a.time != b.time {
			return cmp.Compare(a.time, b.time)
		}
		return cmp.Compare(a.arrival, b.arrival)
	})
}

// batchesOf turns each sequence of readings from one piece into a batch, and also returns the piece.entry of each
// batch. It keeps the origin and position of each reading, from which row IDs are derived.
func batchesOf(list []reading) (batches []engine.StreamBatch, entries []uint64) {
	var rows []int32
	for len(list) > 0 {
		p := list[0].piece
		rows = rows[:0]
		for len(rows) < len(list) && list[len(rows)].piece == p {
			rows = append(rows, list[len(rows)].row)
		}
		list = list[len(rows):]

		parts := make([]engine.Part, len(rows))
		for i, row := range rows {
			parts[i] = p.origins[row]
			parts[i].To = i + 1
		}
		batches = append(batches, engine.StreamBatch{Stream: p.rows.Schema.Name, Rows: p.rows.Pick(rows),
			Origin: parts[0].Origin, First: parts[0].First, Parts: parts})
		entries = append(entries, p.entry)
	}
	return batches, entries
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
