package history

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"signalbox/core/history/packed"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/batch"
)

// History never edits a reading. When an import completes a reading, one log entry stores a copy with more values and a
// tombstone for the original. That tombstone identifies readings by origin and position, and its UpTo is the entry
// before the copies.

// Run identifies consecutive readings of one batch.
type Run struct {
	Origin      engine.Origin
	First, Rows int
}

// Fields implements wire.Record.
func (r *Run) Fields(f *wire.Fields) {
	f.String(&r.Origin.Agent)
	wire.Uint(f, &r.Origin.Epoch, &r.Origin.Seq)
	wire.Uint(f, &r.First, &r.Rows)
}

func runFields(list *[]Run) wire.RecordFunc {
	return func(f *wire.Fields) { wire.List(f, list, math.MaxInt, "runs", func(r *Run) { r.Fields(f) }) }
}

// EncodeRuns returns a value for Forgotten.Replaced. It sorts the runs and stores their differences, so that regular
// readings compress to almost nothing.
func EncodeRuns(runs []Run) []byte {
	runs = slices.SortedFunc(slices.Values(runs), func(a, b Run) int {
		return cmp.Or(cmp.Compare(a.Origin.Agent, b.Origin.Agent), cmp.Compare(a.Origin.Epoch, b.Origin.Epoch),
			cmp.Compare(a.Origin.Seq, b.Origin.Seq), cmp.Compare(a.First, b.First))
	})
	for i := len(runs) - 1; i > 0; i-- {
		if runs[i].Origin == runs[i-1].Origin {
			runs[i].First -= runs[i-1].First
		}
		runs[i].Origin.Seq -= runs[i-1].Origin.Seq
	}
	return packed.Pack(wire.AppendRecord(nil, runFields(&runs)))
}

// runSet holds the runs of each batch, sorted by position.
type runSet map[engine.Origin][]Run

// decodeRuns is the inverse of EncodeRuns.
func decodeRuns(data []byte) (runSet, error) {
	var runs []Run
	record, err := packed.Text(data)
	if err == nil {
		err = wire.ReadRecord(record, "replaced readings", runFields(&runs))
	}
	if err != nil {
		return nil, err
	}

	set := make(runSet, len(runs))
	var previous Run
	for _, r := range runs {
		r.Origin.Seq += previous.Origin.Seq
		if r.Origin == previous.Origin {
			r.First += previous.First
		}
		set[r.Origin] = append(set[r.Origin], r)
		previous = r
	}
	return set, nil
}

// matching returns the rows of a batch that are in the set. Without an origin any row may be in it, so all rows are
// returned.
func (set runSet) matching(b *engine.StreamBatch, hasOrigin bool) (rows []int32) {
	if !hasOrigin {
		return batch.Ordinals(b.Rows.Len)
	}

	runs := set[b.Origin]
	end := b.First + b.Rows.Len
	i, _ := slices.BinarySearchFunc(runs, b.First, func(r Run, at int) int { return cmp.Compare(r.First+r.Rows, at) })
	for ; i < len(runs) && runs[i].First < end; i++ {
		for at := max(runs[i].First, b.First); at < min(runs[i].First+runs[i].Rows, end); at++ {
			rows = append(rows, int32(at-b.First))
		}
	}
	return rows
}

// replaces reports whether the tombstone deletes the originals of completed readings.
func (f Forgotten) replaces() bool { return len(f.Replaced) > 0 }

// replacesAfter reports whether the tombstone has copies, and they are in an entry after index.
func (f Forgotten) replacesAfter(index uint64) bool { return f.replaces() && f.UpTo >= index }

// activeTombstones returns the tombstones, except those whose copies are not stored yet. Otherwise a view could lack
// both the original and the copy of a reading.
func (s *Store) activeTombstones() []Forgotten {
	n := len(s.forgotten)
	for n > 0 && s.forgotten[n-1].replacesAfter(s.last) {
		n--
	}
	return s.forgotten[:n]
}

// emptyExpired frees the runs of the tombstones whose entries retention has dropped. The tombstones stay in the list,
// because each file records how many of them it has applied.
func (s *Store) emptyExpired(list []Forgotten) {
	none := EncodeRuns(nil)
	for i, f := range list {
		beforeOldest := len(s.stored) > 0 && f.UpTo <= s.stored[0].head.after
		if f.replaces() && beforeOldest && s.manifest.absent.holds(f.UpTo) {
			list[i].Replaced = none
		}
	}
}

// CompletedAfter returns a range that contains all entries after index that hold completed copies of a stream's
// readings.
func (v *View) CompletedAfter(stream string, index uint64) (span Gap, found bool) {
	for _, f := range v.forgotten {
		if !f.replacesAfter(index) || !strings.EqualFold(f.Stream, stream) {
			continue
		}
		if !found {
			span.After = f.UpTo
		}
		span.UpTo = f.UpTo + 1
		found = true
	}
	return span, found
}

// FirstIndex returns the index of the oldest entry, or 0 if the view is empty.
func (v *View) FirstIndex() uint64 {
	if v.len() == 0 {
		return 0
	}
	return v.at(0).head.first
}
