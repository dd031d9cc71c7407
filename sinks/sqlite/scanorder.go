package sqlite

import (
	"cmp"
	"slices"

	"signalbox/engine/batch"
	"signalbox/engine/column"
)

// This file is the part of a scan (see scan.go) that brings the rows of overlapping sources into one order. It reads the
// sources in the order in which they begin. After each, it passes on the rows that precede the next one. Partitions do
// not overlap, so memory holds one partition and the deltas that overlap it.
//
// A place is crowded if the scan finds more rows there than a partition has. Its rows are passed on source by source,
// so their order among each other depends on how they are stored.

// source is a partition, a delta or a range of plain rows that a scan has yet to read.
type source struct {
	partition
	rank    int // see keySet
	deletes bool

	// plain is set for plain rows, which are read in parts.
	plain *plainReader
	// reach is where the remaining rows lie in the order of the answer. Rows whose scan.otherTime is NULL may lie outside.
	reach span
}

// isUnplaced reports whether the chunks of a delta were sorted before the table had its time; see table.unplace.
func (src *source) isUnplaced() bool { return src.rank > 0 && src.span == everywhere }

// findReach sets the reach of a partition or a delta.
func (s *scan) findReach(src *source) error {
	if src.plain != nil {
		return nil
	}
	src.reach = src.span
	if s.otherTime == 0 {
		return nil
	}

	d, err := s.directory(src.partition)
	if err != nil {
		return err
	}
	if s.convertsTime {
		return s.findConvertedReach(src, d)
	}
	stats, err := s.statistics(d, s.marks(s.otherTime))
	if err != nil {
		return err
	}

	src.reach = span{firstTimed, firstTimed}
	if least, most := stats.Cols[s.otherTime].Extremes(); least >= 0 {
		times := stats.Cols[s.otherTime].I64
		src.reach = span{max(times[least], firstTimed), max(times[most], firstTimed)}
	}
	return nil
}

// findConvertedReach sets the reach of a partition or a delta by reading and converting the times of all its rows.
func (s *scan) findConvertedReach(src *source, d *directory) error {
	used := s.otherTimeColumns()
	src.reach = nowhere
	for _, k := range d.chunks {
		rows, err := s.readChunk(d, k, used)
		if err != nil {
			return err
		}
		for _, place := range s.otherPlaces(rows) {
			if place >= firstTimed {
				src.reach = src.reach.hull(span{place, place})
			}
		}
	}

	if src.reach.isEmpty() {
		src.reach = span{firstTimed, firstTimed}
	}
	return s.checkInterrupt()
}

// otherTimeColumns marks the position of scan.otherTime, and those from which it is converted.
func (s *scan) otherTimeColumns() []bool {
	used := make([]bool, len(s.wanted))
	used[s.otherTime] = true
	s.edited.withSources(used)
	return used
}

// otherPlaces returns the places of stored rows in the order of scan.otherTime.
func (s *scan) otherPlaces(rows *column.Batch) []int64 {
	if s.convertsTime {
		rows = s.withEdits(rows, s.otherTimeColumns())
	}
	return placesOf(rows.Cols[s.otherTime], nil, rows.Len)
}

// run holds the selected rows of a source, or of one part of it.
type run struct {
	rows   *column.Batch
	places []int64 // in the order of the answer: see scan.otherTime
	order  []int32 // the rows that have not been passed on, in ascending order
}

// stretch is a sequence of rows that all precede the rest of a scan.
type stretch struct {
	run
	more bool  // other rows may follow
	next int64 // if so, none of them precedes this place

	// crowded is set if the rows are some of those of the crowded place next.
	crowded bool
}

// beginning returns the place at which the scan enters a source.
func (s *scan) beginning(src *source) int64 {
	if s.request.Backwards {
		return src.reach.newest
	}
	return src.reach.oldest
}

func (s *scan) compareSources(a, b source) int {
	if s.request.Backwards {
		return cmp.Compare(b.reach.newest, a.reach.newest)
	}
	return cmp.Compare(a.reach.oldest, b.reach.oldest)
}

// eachStretch passes all selected rows of the pending sources to use. A stretch is valid only during the call.
func (s *scan) eachStretch(use func(stretch) error) error {
	slices.SortStableFunc(s.pending, s.compareSources)

	var open []run
	crowded := nowhere
	for len(s.pending) > 0 {
		loaded, err := s.loadNext()
		if err != nil {
			return err
		}
		open = append(open, loaded)
		if err := s.passCrowded(open, crowded, use); err != nil {
			return err
		}

		out := stretch{more: len(s.pending) > 0}
		if out.more {
			out.next = s.beginning(&s.pending[0])
		}
		var ready []run
		for i := range open {
			if r := s.takeReady(&open[i], out); len(r.order) > 0 {
				ready = append(ready, r)
			}
		}

		if len(ready) > 0 {
			out.run = s.interleave(ready)
			err = use(out)
		}
		if err := cmp.Or(err, s.checkInterrupt()); err != nil {
			return err
		}

		open = slices.DeleteFunc(open, func(r run) bool {
			if len(r.order) == 0 {
				s.recycle(r)
			}
			return len(r.order) == 0
		})
		if next := (span{out.next, out.next}); s.isCrowded(open, next) {
			crowded = next
		}
	}
	return nil
}

// isCrowded reports whether runs have more rows at a place than a partition has.
func (s *scan) isCrowded(runs []run, place span) bool {
	rows, bytes := 0, 0
	for _, r := range runs {
		if n := len(within(r.order, r.places, place)); n > 0 {
			rows += n
			bytes += n * bytesPerRow(r.rows)
		}
	}
	return rows > s.sink.sizes.maxPartition || bytes > s.sink.sizes.maxBytes
}

// passCrowded removes the rows of a crowded place from each run, and passes them to use.
func (s *scan) passCrowded(runs []run, place span, use func(stretch) error) error {
	for i, r := range runs {
		rest := r.order
		r.order = slices.Clone(within(rest, r.places, place))
		if len(r.order) == 0 {
			continue
		}

		runs[i].order = slices.DeleteFunc(rest, func(i int32) bool { return place.holds(r.places[i]) })
		if err := use(stretch{run: r, more: true, next: place.oldest, crowded: true}); err != nil {
			return err
		}
	}
	return nil
}

// loadNext reads the first pending source, or its next part.
func (s *scan) loadNext() (r run, err error) {
	src := &s.pending[0]
	if src.plain == nil {
		r.rows, err = s.collect(src)
	} else {
		r.rows, err = s.nextPlainPart(src)
	}
	if err != nil {
		return run{}, err
	}

	r.places = s.table.places(r.rows)
	r.order = batch.AppendOrdinals(nil, r.rows.Len)
	if unmoved := s.plainSpan(); src.plain != nil {
		r.order = slices.DeleteFunc(r.order, func(i int32) bool {
			return !unmoved.holds(r.places[i]) || s.table.movedTo.hasPassed(r.places[i], r.rows.Cols[idHigh].I64[i])
		})
	}

	if s.otherTime != 0 {
		r.places = s.otherPlaces(r.rows)
	}
	if src.plain == nil && !src.isUnplaced() && s.otherTime == 0 {
		s.sorter.sort(r.order, r.places)
	} else {
		s.sorter.sort(r.order, append([][]int64{r.places}, sortKeys(r.rows, s.table.tiePositions())...)...)
	}

	if src.plain == nil || src.plain.done {
		s.pending = s.pending[1:]
		return r, nil
	}

	if !src.plain.ordered {
		return r, nil
	}

	// The rest of the plain rows begins with the place of the last row that was read.
	last := r.places[r.rows.Len-1]
	if s.request.Backwards && src.reach.holds(last) {
		src.reach.newest = last
	} else if src.reach.holds(last) {
		src.reach.oldest = last
	}
	for p := s.pending; len(p) > 1 && s.compareSources(p[0], p[1]) > 0; p = p[1:] {
		p[0], p[1] = p[1], p[0]
	}
	return r, nil
}

// takeReady removes and returns the rows of a run that precede the rest of the scan.
func (s *scan) takeReady(r *run, rest stretch) run {
	ready := *r
	switch {
	case !rest.more:
		r.order = nil
	case s.request.Backwards:
		r.order = within(r.order, r.places, span{firstPlace, rest.next})
		ready.order = ready.order[len(r.order):]
	default:
		r.order = within(r.order, r.places, span{rest.next, lastPlace})
		ready.order = ready.order[:len(ready.order)-len(r.order)]
	}
	return ready
}

// interleave combines runs into one. If two of them have rows of the same place, both have the columns that order such
// rows; see scan.mayTie.
func (s *scan) interleave(runs []run) run {
	if len(runs) == 1 {
		return runs[0]
	}

	type origin struct {
		rows *column.Batch
		i    int
	}
	var origins []origin
	all := run{rows: newRows(s.schema, s.wanted, 0)}
	for _, r := range runs {
		for at, values := range all.rows.Cols {
			if values != nil {
				values.Take(r.rows.Cols[at], r.order)
			}
		}
		for _, i := range r.order {
			origins = append(origins, origin{r.rows, int(i)})
			all.places = append(all.places, r.places[i])
		}
	}

	all.rows.Len = len(origins)
	all.order = batch.AppendOrdinals(nil, all.rows.Len)
	s.sorter.sort(all.order, all.places)

	ties := s.table.tiePositions()
	for rest := all.order; len(rest) > 0; {
		n := tieLength(rest, all.places)
		if origins[rest[0]].rows != origins[rest[n-1]].rows {
			slices.SortFunc(rest[:n], func(i, j int32) int {
				return compareRows(origins[i].rows, origins[i].i, origins[j].rows, origins[j].i, ties)
			})
		}
		rest = rest[n:]
	}
	return all
}

// emitStretch gives the rows of a stretch to the reader, in parts that do not separate the rows of one time, unless
// that is crowded.
func (s *scan) emitStretch(r stretch) error {
	order := r.order
	if s.request.Backwards {
		slices.Reverse(order)
	}

	part := newRows(s.schema, s.wanted, 0)
	for len(order) > 0 {
		part.Len = min(partRows, len(order))
		if !r.crowded && r.places[order[part.Len-1]] >= firstTimed {
			part.Len = wholePlaces(order, r.places, partRows)
		}

		for at, values := range part.Cols {
			if values != nil {
				values.Reset()
				values.Take(r.rows.Cols[at], order[:part.Len])
			}
		}
		if err := s.emit(part); err != nil {
			return err
		}
		order = order[part.Len:]
	}
	return nil
}
