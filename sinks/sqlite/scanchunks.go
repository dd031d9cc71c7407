package sqlite

import (
	"slices"

	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/sinks/row"
)

// This file is the part of a scan (see scan.go) that reads a partition or a delta. It rules out chunks by their minimum
// and maximum values, and collects those rows of the other chunks that pass the filters and are not hidden. The hull of
// a filter is the one range that covers all its intervals.

// chunkBuffers is the memory that a scan reuses.
type chunkBuffers struct {
	chunk    *column.Batch // the columns of the current chunk
	loaded   []bool        // which of those columns have been read
	selected []int32       // the rows of the current chunk that pass the filters

	// spare has, by position, the columns of runs that have been passed on.
	spare map[int]*column.Column
}

// countChunks answers a reader that only counts rows from the partitions and deltas, and leaves the plain rows pending.
func (s *scan) countChunks() error {
	for i := range s.pending {
		src := &s.pending[i]
		if src.plain != nil {
			continue
		}

		counted := &column.Batch{Len: src.rows}
		if !s.selectsAll(src) {
			counted = &column.Batch{}
			if err := s.collectInto(counted, src); err != nil {
				return err
			}
		}
		if err := s.emit(counted); err != nil {
			return err
		}
	}

	s.pending = slices.DeleteFunc(s.pending, func(src source) bool { return src.plain == nil })
	return nil
}

// collect returns the selected rows of a source, with the columns that the reader needs and those that order them.
func (s *scan) collect(src *source) (*column.Batch, error) {
	used := s.marks(s.table.placePositions(src.span)...)
	if s.mayTie(src) || src.isUnplaced() {
		used = s.marks(append(s.table.placePositions(src.span), s.table.tiePositions()...)...)
	}

	if s.otherTime != 0 && !s.convertsTime { // a converted time is among the wanted columns
		used[s.otherTime] = true
	}

	rows := &column.Batch{Schema: s.schema, Cols: make([]*column.Column, len(used))}
	for at, f := range s.schema.Fields {
		if !used[at] && !s.wanted[at] {
			continue
		}
		rows.Cols[at] = s.buffers.spare[at]
		delete(s.buffers.spare, at)
		if rows.Cols[at] == nil {
			rows.Cols[at] = column.New(f.Type, 0)
		}
	}
	return rows, s.collectInto(rows, src)
}

// recycle keeps the columns of a finished run for the next one.
func (s *scan) recycle(r run) {
	if s.buffers.spare == nil {
		s.buffers.spare = map[int]*column.Column{}
	}
	for at, c := range r.rows.Cols {
		if c != nil {
			c.Dict = nil // Otherwise the dictionary would collect the strings of all partitions.
			c.Reset()
			s.buffers.spare[at] = c
		}
	}
}

// collectInto appends the selected rows of a source to the columns that rows has.
func (s *scan) collectInto(rows *column.Batch, src *source) error {
	d, chunks, err := s.candidates(src)
	if err != nil {
		return err
	}

	b := &s.buffers
	if b.chunk == nil {
		b.chunk = newRows(s.schema, nil, 0)
		b.loaded = make([]bool, len(s.schema.Fields))
	}

	for _, k := range chunks {
		if s.inner[chunkID{src.id, k.number}] {
			continue
		}
		if err := s.selectRows(src, d, k); err != nil {
			return err
		}
		if err := s.appendSelected(rows, d, k.chunk); err != nil {
			return err
		}
	}
	return nil
}

// hasOnlyCurrentRows reports whether all rows of a source are within the span of the scan, and none is expired, hidden,
// a deletion or excepted.
func (s *scan) hasOnlyCurrentRows(src *source) bool {
	return s.covers(src.span) && !src.trimmed && !src.deletes && !s.mayBeHidden(src) && !s.mayHaveExcepted(src)
}

// selectsAll reports whether all rows of a source are selected, as far as its span tells.
func (s *scan) selectsAll(src *source) bool {
	mayRemove := func(f batch.Range) bool {
		return f.Column != s.schema.Time || !src.isTimed() || !covers(f, src.oldest, src.newest)
	}
	return s.hasOnlyCurrentRows(src) && !slices.ContainsFunc(s.filters, mayRemove)
}

// covers reports whether the hull of a filter on integers has all values from least to most.
func covers(f batch.Range, least, most int64) bool {
	lo, hi := f.Hull()
	return lo <= least && most <= hi
}

// candidate is a chunk that its statistics do not rule out.
type candidate struct {
	chunk
	index   int           // in directory.chunks
	filters []batch.Range // the filters that its rows still have to pass
}

// candidates returns the chunks of a source that can have selected rows.
func (s *scan) candidates(src *source) (*directory, []candidate, error) {
	d, err := s.directory(src.partition)
	if err != nil {
		return nil, nil, err
	}

	used := s.marks()
	for _, f := range s.filters {
		used[f.Column] = true
	}
	if s.top != nil {
		for _, at := range s.top.Columns {
			used[at] = true
		}
	}
	stats, err := s.statistics(d, used)
	if err != nil {
		return nil, nil, err
	}

	var chunks []candidate
	for i, k := range d.chunks {
		if undecided, possible := s.checkStatistics(d, stats, i); possible {
			chunks = append(chunks, candidate{k, i, undecided})
		}
	}
	return d, s.pruneByTop(d, chunks, stats), nil
}

// pruneByTop drops the chunks that cannot contain any of the first rows in the reader's sort order.
func (s *scan) pruneByTop(d *directory, chunks []candidate, stats *column.Batch) []candidate {
	if s.top == nil {
		return chunks
	}
	extremes := func(position, i int) batch.Extremes {
		c := stats.Cols[position]
		row := statRows * chunks[i].index
		return batch.Extremes{Min: c.Datum(row + statMin), Max: c.Datum(row + statMax), Nulls: s.mayBeNull(d, position)}
	}

	var filters []batch.Range
	for _, k := range chunks {
		filters = append(filters, k.filters...)
	}
	s.top.Guess(filters, len(chunks), extremes)

	var kept []candidate
	for i, k := range chunks {
		if !s.top.Excludes(i, extremes) {
			kept = append(kept, k)
		}
	}
	return kept
}

// mayBeNull reports whether a column of a partition or a delta can have NULLs. Statistics do not tell.
func (s *scan) mayBeNull(d *directory, position int) bool {
	return position != s.schema.Time || !d.isTimed()
}

// checkStatistics reports whether chunk k can have selected rows, and returns the filters that its rows have to pass.
func (s *scan) checkStatistics(d *directory, stats *column.Batch, k int) (undecided []batch.Range, possible bool) {
	for _, f := range s.filters {
		c := stats.Cols[f.Column]
		least := c.Datum(statRows*k + statMin)
		most := c.Datum(statRows*k + statMax)
		mayBeNull := s.mayBeNull(d, f.Column)
		if !(mayBeNull && f.Nulls) && (least.Null || !f.Overlaps(least, most)) {
			return nil, false
		}
		if mayBeNull || !covers(f, least.I, most.I) {
			undecided = append(undecided, f)
		}
	}
	return undecided, true
}

// load reads the columns of the current chunk that are not loaded yet. It reads nothing once no row is selected.
func (s *scan) load(d *directory, k chunk, positions ...int) error {
	b := &s.buffers
	for _, at := range positions {
		if b.loaded[at] || len(b.selected) == 0 {
			continue
		}
		b.loaded[at] = true
		if err := s.readColumn(d, k, at, b.chunk.Cols[at]); err != nil {
			return err
		}
	}
	return nil
}

// appendSelected appends the selected rows of the current chunk to the columns that rows has.
func (s *scan) appendSelected(rows *column.Batch, d *directory, k chunk) error {
	b := &s.buffers
	for at, all := range rows.Cols {
		if all == nil || len(b.selected) == 0 {
			continue
		}
		if err := s.load(d, k, at); err != nil {
			return err
		}
		values := b.chunk.Cols[at]
		if len(b.selected) < k.rows {
			values = column.New(values.Type, len(b.selected))
			values.Take(b.chunk.Cols[at], b.selected)
		}
		all.Extend(values)
	}
	rows.Len += len(b.selected)
	return nil
}

// selectRows makes k the current chunk and sets s.buffers.selected. It reads only the columns needed to decide that.
func (s *scan) selectRows(src *source, d *directory, k candidate) error {
	b := &s.buffers
	clear(b.loaded)
	b.chunk.Len = k.rows
	b.selected = batch.AppendOrdinals(b.selected[:0], k.rows)

	for _, f := range k.filters {
		if err := s.load(d, k.chunk, f.Column); err != nil {
			return err
		}
		b.selected = f.Select(b.chunk.Cols[f.Column], b.selected)
	}
	if err := s.selectCurrent(src, d, k.chunk); err != nil {
		return err
	}

	if s.mayHaveExcepted(src) && !s.selectsOnlyBefore(src, s.request.ExceptFrom) {
		if err := s.load(d, k.chunk, idHigh, idLow); err != nil {
			return err
		}
		b.selected = s.except.without(b.chunk, b.selected)
	}

	if device := d.device(); s.needsOnlyEnds(device) && d.isTimed() && d.order[len(device)] == s.schema.Time {
		if err := s.load(d, k.chunk, device...); err != nil {
			return err
		}
		b.selected = ends(b.chunk, b.selected, device)
	}
	return nil
}

// selectsOnlyBefore reports whether the selected rows of the current chunk are known to be from before a time, where 0
// stands for no time. It reads no column for that.
func (s *scan) selectsOnlyBefore(src *source, time int64) bool {
	b := &s.buffers
	if time == 0 || s.schema.Time < 0 || !src.isTimed() || !b.loaded[s.schema.Time] {
		return false
	}
	times := b.chunk.Cols[s.schema.Time].I64
	return !slices.ContainsFunc(b.selected, func(i int32) bool { return times[i] >= time })
}

// selectCurrent deselects the deletions, and the rows that are outside the span, have expired or are hidden.
func (s *scan) selectCurrent(src *source, d *directory, k chunk) error {
	b := &s.buffers
	t := s.table
	if src.deletes {
		at := t.position(row.Revision)
		if err := s.load(d, k, at); err != nil {
			return err
		}
		b.selected = slices.DeleteFunc(b.selected, func(i int32) bool { return b.chunk.Cols[at].IsNull(int(i)) })
	}

	checksPlaces := src.trimmed || (!s.covers(src.span) && (s.resumes || !src.isTimed()))
	mayBeHidden := s.mayBeHidden(src)
	var places []int64
	if checksPlaces || (mayBeHidden && t.byTime) {
		positions := t.placePositions(src.span)
		if err := s.load(d, k, positions...); err != nil || len(b.selected) == 0 {
			return err
		}
		loaded := &column.Batch{Cols: make([]*column.Column, len(b.chunk.Cols)), Len: k.rows}
		for _, at := range positions {
			loaded.Cols[at] = b.chunk.Cols[at]
		}
		places = t.places(loaded)
	}

	if checksPlaces {
		b.selected = slices.DeleteFunc(b.selected, func(i int32) bool {
			return !s.holds(places[i]) || src.hasExpired(places[i])
		})
	}
	if mayBeHidden {
		if err := s.load(d, k, idHigh, idLow); err != nil {
			return err
		}
		b.selected = s.overlay.keys.unchanged(t, b.chunk, places, b.selected, src.rank)
	}
	return nil
}

// mayHaveExcepted reports whether a source can have rows that the reader excludes with engine.Past.Except.
func (s *scan) mayHaveExcepted(src *source) bool {
	from := s.request.ExceptFrom
	isEarlier := from != 0 && s.schema.Time >= 0 && src.isTimed() && src.newest < from
	return len(s.request.Except) > 0 && !isEarlier
}
