package sqlite

import (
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
// answer. The rows come from partitions and deltas (scanchunks.go, scandeltas.go) and from plain rows that have not
// been migrated (scanplain.go). scanorder.go brings them into one order.

// These are the sizes of the parts in which rows are read and passed on.
const (
	firstPart = 1 << 7
	partRows  = 1 << 12
)

var errEnough = errors.New("the reader wants no more rows")

// scan answers one engine.Past from the stored rows of a table. An ordinal is the index of a column in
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

	filters []batch.Range // their columns are positions
	top     *batch.Top    // its columns are positions; may be nil
	span                  // the places of the rows that may pass the filters

	// resumes is set if the span begins at a cursor. Otherwise the filters reject all timed rows outside it.
	resumes bool
	// fromID is set if the span is one place, whose plain rows are read in order of ID, beginning with this prefix.
	fromID []byte

	readsPlain, readsColumns bool

	// otherTime is the position of the timestamp that orders the answer, if that is not the time of the table, and
	// otherwise 0. A join, for example, has the times of both its sides.
	otherTime int
	// convertsTime is set if that timestamp was retyped. Older rows then have it in another column, and neither its
	// statistics nor SQLite can order them.
	convertsTime bool

	pending []source // in order, once eachStretch has begun
	readers []*plainReader
	overlay overlay
	inner   map[chunkID]bool // chunks to skip; see skipInnerChunks

	buffers     chunkBuffers
	interrupted error // the last result of request.Interrupt
}

// scanAll returns a scan of all stored rows and columns, without a reader.
func scanAll(chunks *chunkStore) *scan {
	t := chunks.table
	return &scan{chunkStore: chunks, edited: t, span: everywhere, wanted: slices.Repeat([]bool{true}, len(t.columns)+1),
		readsPlain: t.hasUnmovedRows(), readsColumns: true}
}

// newScan plans a scan. It reports false if the stored table has an older definition that does not fit the request, and
// is about to be set aside.
func newScan(p engine.Past, chunks *chunkStore) (*scan, bool) {
	t := chunks.table.edited(p.Edits)
	s := scanAll(chunks)
	s.request = p
	s.edited = t
	s.wanted = make([]bool, len(t.columns)+1)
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
		if f.Name == p.Time && have == timestampText && at != s.schema.Time {
			s.orderByOtherTime(f, at)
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
	s.narrowSpan()
	return s, true
}

// orderByOtherTime makes the timestamp f, which is stored at a position, order the answer.
func (s *scan) orderByOtherTime(f column.Field, position int) {
	if s.comparesAlike(f, position) {
		s.otherTime = position
	} else if s.edited.isConverted(position) && s.needs(f) {
		s.otherTime = position
		s.convertsTime = true
	}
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
		times := between(position, column.Timestamp, p.From, p.To)
		times.Nulls = p.From == math.MinInt64 // rows without a time come before all others
		s.filters = append(s.filters, times)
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

// narrowSpan derives the span from the filters on the time.
func (s *scan) narrowSpan() {
	for _, f := range s.filters {
		if f.Column != s.schema.Time {
			continue
		}

		lo, hi := f.Hull()
		times := span{max(lo, firstTimed), max(hi, firstTimed)}
		if f.Nulls {
			times.oldest = firstPlace
		}
		s.span = s.intersect(times)
	}
}

// open lists the sources that overlap the span, and finds out which of their rows are hidden.
func (s *scan) open(ctx context.Context) error {
	if err := s.openPlain(ctx); err != nil || !s.readsColumns {
		return err
	}

	for _, p := range s.table.partitionsIn(s.span) {
		s.pending = append(s.pending, source{partition: p})
	}
	for i, d := range s.table.deltas {
		if d.overlaps(s.span) {
			s.pending = append(s.pending, source{partition: d.partition, rank: i + 1, deletes: d.deletes})
		}
	}

	for i := range s.pending {
		if err := s.findReach(&s.pending[i]); err != nil {
			return err
		}
	}
	return s.loadOverlay()
}

// run gives all selected rows to the reader.
func (s *scan) run(ctx context.Context) error {
	defer s.close()
	if err := s.open(ctx); err != nil {
		return err
	}
	if !s.ordered() {
		if err := s.countChunks(); err != nil {
			return err
		}
	} else if err := s.skipInnerChunks(); err != nil {
		return err
	}

	if s.request.Backwards {
		if err := s.eachStretch(s.emitStretch); err != nil {
			return err
		}
		return s.emitTimeless(ctx)
	}

	if err := s.emitTimeless(ctx); err != nil {
		return err
	}
	return s.eachStretch(s.emitStretch)
}

// ordered reports whether the order of rows matters. It does not if the reader only counts them.
func (s *scan) ordered() bool { return slices.Contains(s.wanted, true) }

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

	rows := s.withEdits(stored, s.wanted)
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

// withEdits returns the used columns of stored rows after the edits that those have not had: added columns are NULL, and
// retyped ones are converted.
func (s *scan) withEdits(stored *column.Batch, used []bool) *column.Batch {
	rows := &column.Batch{Cols: make([]*column.Column, len(used)), Len: stored.Len}
	for at, isUsed := range used {
		if isUsed && at < len(stored.Cols) {
			rows.Cols[at] = stored.Cols[at]
		} else if isUsed {
			rows.Cols[at] = nulls(storedType(s.edited.columnAt(at).Type), rows.Len)
		}
	}
	s.edited.convert(rows)
	return rows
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
