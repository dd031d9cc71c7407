package sqlite

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strings"

	"signalbox/engine"
	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/sinks/row"
)

// This file reads the stored rows of a table for a query, which is called the reader. What the reader gets is the
// answer. The rows come from two places, which are merged in order of time: plain rows, which SQLite reads, and
// partitions of compressed rows (see partition.go), which scanchunks.go reads.

// Rows are passed to the reader in parts that double in size from firstPart to partRows. A query with LIMIT therefore
// reads little more than it needs.
const (
	firstPart = 1 << 7
	partRows  = 1 << 12
)

var errEnough = errors.New("the reader wants no more rows")

// scan answers one engine.Past from the plain rows and partitions of a table. An ordinal is the index of a column in
// the answer, and a position is its index in stored rows; see values.go.
type scan struct {
	*chunkStore
	request engine.Past
	except  *idSet

	// edited is the table with the edits that the reader knows but the database has not applied yet.
	edited *table

	sources []int  // the position for each ordinal; -1 if the column is NULL or not needed
	extra   []int  // positions of BIGINT columns that are appended to the answer
	wanted  []bool // by position: the columns needed for the answer

	filters  []batch.Range // their columns are positions
	top      *batch.Top    // its columns are positions; may be nil
	from, to int64         // bounds of the table's time column, µs, inclusive

	pending []partition      // the partitions that are still to be read, in order
	inner   map[chunkID]bool // chunks to skip; see skipInnerChunks

	buffers     chunkBuffers
	interrupted error // the last result of request.Interrupt
}

// newScan plans a scan. It reports false if the stored table has an older definition that does not fit the request, and
// is about to be set aside.
func newScan(p engine.Past, chunks *chunkStore) (*scan, bool) {
	t := chunks.table.edited(p.Edits)
	s := &scan{chunkStore: chunks, request: p, edited: t, wanted: make([]bool, len(t.columns)+1)}
	s.except = newIDSet(p.Except)
	s.wanted[idHigh] = !p.Lean
	s.wanted[idLow] = !p.Lean

	// Map each column of the answer to a stored column.
	for i, name := range row.Names(p.Schema) {
		f := p.Schema.Fields[i]
		have := t.typeOf(name)
		at := t.position(name)
		beingAdded := have == "" && f.Name != p.Time
		asText := f.Type.Kind == column.String && strings.HasSuffix(have, "TEXT")
		if !beingAdded && !asText && have != declaredType(f.Type) {
			return nil, false
		}

		if s.comparesAlike(f, at) {
			s.addFilters(i, at)
		}
		if !s.needs(f) {
			at = -1
		} else if at >= 0 {
			s.wanted[at] = true
		}
		s.sources = append(s.sources, at)
	}
	t.withSources(s.wanted)

	s.top = p.Top.Mapped(func(ordinal int) (int, bool) {
		at := s.sources[ordinal]
		return at, s.comparesAlike(p.Schema.Fields[ordinal], at)
	})
	if p.Before != 0 {
		s.filters = append(s.filters, between(t.position(row.Index), column.BigInt, math.MinInt64, int64(p.Before-1)))
	}
	s.selectPartitions()
	return s, true
}

// needs reports whether the reader needs the values of a column of the answer.
func (s *scan) needs(f column.Field) bool {
	listed := s.request.Columns == nil || slices.Contains(s.request.Columns, strings.ToLower(f.Name))
	needsTime := !s.request.Lean || s.request.Backwards
	return listed || (f.Name == s.request.Time && needsTime)
}

// between returns a filter for the inclusive range of values from from to to.
func between(position int, kind column.Kind, from, to int64) batch.Range {
	interval := batch.Interval{Lo: column.I64(from), Hi: column.I64(to)}
	return batch.Range{Column: position, Bounds: &batch.Bounds{Type: column.Of(kind), Intervals: []batch.Interval{interval}}}
}

// comparesAlike reports whether the stored values at a position compare in the same way as the values of column f of
// the answer. Only then can a filter or sort order of the reader be applied to them.
func (s *scan) comparesAlike(f column.Field, position int) bool {
	if position < 0 || s.edited.isConverted(position) {
		return false
	}
	return f.Type.Kind.Storage() == s.schema.Fields[position].Type.Kind.Storage()
}

// addFilters adds the reader's conditions on one column of the answer.
func (s *scan) addFilters(ordinal, position int) {
	p := &s.request
	f := s.request.Schema.Fields[ordinal]
	if f.Name == p.Time && (p.From != math.MinInt64 || p.To != math.MaxInt64) {
		s.filters = append(s.filters, between(position, column.Timestamp, p.From, p.To))
	}
	for _, r := range p.Ranges {
		if r.Column == ordinal {
			s.filters = append(s.filters, batch.Range{Column: position, Bounds: r.Bounds})
		}
	}
	if values := p.Equal[f.Name]; len(values) > 0 && f.Type.Kind == column.String && p.Ranges == nil {
		equal := &batch.Bounds{Type: f.Type}
		for _, v := range values {
			equal.Intervals = append(equal.Intervals, batch.Interval{Lo: column.Str(v), Hi: column.Str(v)})
		}
		s.filters = append(s.filters, batch.Range{Column: position, Bounds: equal})
	}
}

// selectPartitions derives the time range from the filters, and lists the partitions that overlap it.
func (s *scan) selectPartitions() {
	s.from = math.MinInt64
	s.to = math.MaxInt64
	for _, f := range s.filters {
		if f.Column == s.schema.Time && !f.Nulls {
			lo, hi := f.Hull()
			s.from = max(s.from, lo)
			s.to = min(s.to, hi)
		}
	}

	for _, p := range s.table.partitions {
		if p.newest >= s.from && p.oldest <= s.to {
			s.pending = append(s.pending, p)
		}
	}
	if s.request.Backwards {
		slices.Reverse(s.pending)
	}
}

// run reads the plain rows in time order, and reads each partition when the plain rows reach its time range.
func (s *scan) run(ctx context.Context) (err error) {
	if err := s.skipInnerChunks(); err != nil {
		return err
	}

	q := s.plainQuery()
	size := firstPart
	full := func(part *column.Batch) bool { return part.Len >= size }
	failed := s.table.readPlain(ctx, s.tx, q, full, func(part *column.Batch) bool {
		size = min(2*size, partRows)
		err = s.usePlain(part, q.wholeTimes)
		return err == nil
	})
	err = cmp.Or(err, failed)
	for err == nil && len(s.pending) > 0 {
		err = s.nextPartition()
	}
	return err
}

// ordered reports whether the order of rows matters. It does not if the reader only counts them.
func (s *scan) ordered() bool { return slices.Contains(s.wanted, true) }

// plainQuery builds the query for the plain rows of the scan.
func (s *scan) plainQuery() plainQuery {
	q := plainQuery{used: slices.Clone(s.wanted), where: "true"}
	// Excluding rows needs their IDs, and the two halves of an ID are always read together.
	q.used[idHigh] = q.used[idHigh] || len(s.request.Except) > 0
	q.used[idLow] = q.used[idHigh]

	if s.from != math.MinInt64 || s.to != math.MaxInt64 {
		s.addCondition(&q, between(s.schema.Time, column.Timestamp, s.from, s.to))
	}
	for _, f := range s.filters {
		if f.Column != s.schema.Time && !f.Nulls {
			s.addCondition(&q, f)
		}
	}

	// Sort by the reader's time column. If there are partitions to merge with, it has to be the table's time column.
	by := s.schema.Time
	if i := s.request.Schema.Ordinal(s.request.Time); i >= 0 && s.sources[i] >= 0 && len(s.table.partitions) == 0 {
		by = s.sources[i]
	}
	if by < 0 || by >= len(s.schema.Fields) || !s.ordered() {
		return q
	}

	q.order = quote(s.schema.Fields[by].Name)
	if s.request.Backwards {
		q.order += " DESC"
	}
	q.wholeTimes = by == s.schema.Time
	for _, at := range append(s.table.devicePositions(), by) {
		q.used[at] = true
	}
	return q
}

// addCondition lets SQLite apply a filter, as far as SQLite compares values in the same way as the engine. A filter on
// numbers or times is widened to its hull, the one range that covers all its intervals. A filter on strings is applied
// only if it lists single values.
func (s *scan) addCondition(q *plainQuery, f batch.Range) {
	field := s.schema.Fields[f.Column]
	switch field.Type.Kind {
	case column.Timestamp:
		if lo, hi := f.Hull(); f.Column == s.schema.Time || field.Name == s.request.Time {
			q.and(quote(field.Name)+" BETWEEN ? AND ?", timeBound(lo, ""), timeBound(hi, "~"))
		}
	case column.BigInt:
		lo, hi := f.Hull()
		q.and(quote(field.Name)+" BETWEEN ? AND ?", lo, hi)
	case column.String:
		var values []any
		for _, x := range f.Intervals {
			if x.Lo.Null || x.Hi.Null || x.Lo.S != x.Hi.S {
				return
			}
			values = append(values, x.Lo.S)
		}
		q.and(quote(field.Name)+" IN ("+placeholders(len(values))+")", values...)
	}
}

// usePlain emits plain rows. If they are in time order, it emits the partitions that lie between them in their places.
func (s *scan) usePlain(rows *column.Batch, byTime bool) error {
	if len(s.request.Except) > 0 {
		rows = rows.Pick(s.except.without(rows, batch.AppendOrdinals(nil, rows.Len)))
	}
	if !byTime {
		return s.emit(rows)
	}

	times, order := rows.Cols[s.schema.Time], s.sortTies(rows)
	// beyondNext reports whether a row comes after the next partition, in the direction of the scan.
	beyondNext := func(i int32) bool {
		at := times.I64[i]
		// NULL and the years after 9999 sort first in SQLite.
		later := !times.IsNull(int(i)) && at <= lastTime && at > s.pending[0].newest
		return later != s.request.Backwards
	}

	for len(s.pending) > 0 {
		n := slices.IndexFunc(order, beyondNext)
		if n < 0 {
			break
		}
		if err := s.emit(rows.Pick(order[:n])); err != nil {
			return err
		}
		if err := s.nextPartition(); err != nil {
			return err
		}
		order = order[n:]
	}
	return s.emit(rows.Pick(order))
}

// sortTies returns the order of plain rows with those of equal time sorted by device. SQLite returns them by ID.
func (s *scan) sortTies(rows *column.Batch) []int32 {
	times, device := rows.Cols[s.schema.Time], s.table.devicePositions()
	direction := 1
	if s.request.Backwards {
		direction = -1
	}

	order := batch.AppendOrdinals(nil, rows.Len)
	for rest := order; len(rest) > 0 && device != nil; {
		n := wholeTimes(times.I64, rest, 1)
		// Rows without a time stay as they are, because they may be spread over several parts.
		if !times.IsNull(int(rest[0])) {
			slices.SortFunc(rest[:n], func(i, j int32) int {
				return cmp.Or(direction*compareRows(rows, int(i), rows, int(j), device), int(i-j))
			})
		}
		rest = rest[n:]
	}
	return order
}

func (s *scan) checkInterrupt() error {
	if s.request.Interrupt != nil {
		s.interrupted = s.request.Interrupt()
	}
	return s.interrupted
}

// emit converts stored rows to the schema of the answer, and gives them to the reader.
func (s *scan) emit(stored *column.Batch) error {
	if stored.Len == 0 {
		return nil
	}

	// Apply the edits that the stored rows have not had: added columns are NULL, and retyped ones are converted.
	rows := &column.Batch{Cols: make([]*column.Column, len(s.wanted)), Len: stored.Len}
	for at, wanted := range s.wanted {
		if wanted && at < len(stored.Cols) {
			rows.Cols[at] = stored.Cols[at]
		} else if wanted {
			rows.Cols[at] = nulls(storedType(s.edited.columnAt(at).Type), rows.Len)
		}
	}
	s.edited.convert(rows)

	out := &column.Batch{Schema: &column.Schema{Name: s.request.Schema.Name, Time: -1}, Len: rows.Len}
	for i, f := range s.request.Schema.Fields {
		f.Type = s.answerType(f.Type)
		var values *column.Column
		if at := s.sources[i]; at >= 0 {
			values = retyped(rows.Cols[at], f.Type)
		} else if !s.request.Lean || s.needs(f) {
			values = nulls(f.Type, rows.Len)
		}
		out.Schema.Fields = append(out.Schema.Fields, f)
		out.Cols = append(out.Cols, values)
	}

	for _, at := range s.extra {
		out.Schema.Fields = append(out.Schema.Fields, s.schema.Fields[at])
		out.Cols = append(out.Cols, rows.Cols[at])
	}

	var ids []engine.RowID
	for i := 0; i < rows.Len && !s.request.Lean; i++ {
		ids = append(ids, idAt(rows, i))
	}
	if !s.request.Use(out, ids) {
		return errEnough
	}
	return s.checkInterrupt()
}

// answerType returns the type in which the reader gets a column. A type that SQLite stores as text becomes a string,
// except for timestamps in a Lean scan.
func (s *scan) answerType(t column.Type) column.Type {
	if strings.HasSuffix(declaredType(t), "TEXT") && !(s.request.Lean && t.Kind == column.Timestamp) {
		return column.Of(column.String)
	}
	return t
}

// retyped gives stored values the type of the answer. The only values that need converting are timestamps that the
// answer has as text.
func retyped(c *column.Column, t column.Type) *column.Column {
	if c.Type.Kind.Storage() == t.Kind.Storage() {
		same := *c
		same.Type = t
		return &same
	}

	texts := column.New(t, c.Len())
	for i := range c.Len() {
		if c.IsNull(i) {
			texts.AppendNull()
		} else {
			texts.AppendString(text.Timestamp(c.I64[i]))
		}
	}
	return texts
}
