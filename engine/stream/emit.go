package stream

import (
	"encoding/binary"

	"signalbox/engine/agg"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/expr"
	"signalbox/internal/feature"
)

// emitRows is the most result rows that an aggregate pushes in one chunk.
const emitRows = 4096

// emitter builds the result rows of an aggregate, and pushes them to the next operator in chunks. To build a row, the
// aggregate calls keyCells, values, and then finish or finishInner. It must call flush after the last row.
type emitter struct {
	p    *Pipeline
	next operator

	// These hold the rows that have been built since the last flush.
	out          *column.Batch
	ids          []RowID
	revs         []uint32
	del          []bool
	hasDeletions bool // del has a deletion

	// These are scratch space.
	bad []int32
	buf []byte
	c   chunk
	one [1]int32

	// failed records the rows whose result could not be computed, such as an average that overflows.
	failed expr.Context
	// time has the event time of each row, which is the start of its window.
	time *column.Column
	// ordinals has the group of each row, in place of ids and time, if the rows come from finishInner.
	ordinals []int32
	// window is the column that holds the window of a row, or -1.
	window int
	// completeness applies to all rows in out.
	completeness Completeness
}

func (e *emitter) init(p *Pipeline, s *column.Schema, next operator) {
	e.p, e.next, e.out = p, next, column.NewBatch(s, 0)
	e.time = column.New(column.Of(column.Timestamp), 0)
	e.window = -1
}

// setCompleteness sets the completeness of the rows that are built next. A chunk has only one, so a change flushes.
func (e *emitter) setCompleteness(f Completeness) {
	if f != e.completeness {
		e.flush()
		e.completeness = f
	}
}

// flush pushes the rows that have been built, except those that failed.
func (e *emitter) flush() {
	if e.out.Len == 0 {
		return
	}

	e.c = chunk{b: e.out, ids: e.ids, revs: e.revs, time: e.time, completeness: e.completeness}
	if len(e.ordinals) > 0 {
		e.c.ids = nil
		e.c.time = nil
		e.c.ordinals = e.ordinals
	}
	if e.hasDeletions {
		e.c.del = e.del
	}

	e.c.sel = e.p.dropFailed(&e.failed, &e.c, nil, &e.bad)
	if e.c.rows() > 0 {
		e.next.push(&e.c)
	}

	e.out.Reset()
	for _, c := range e.out.Cols {
		if c != nil && c.Dict != nil {
			c.Dict = reusableDict(c.Dict)
		}
	}
	e.time.Reset()
	e.ordinals = e.ordinals[:0]
	e.ids = e.ids[:0]
	e.revs = e.revs[:0]
	e.del = e.del[:0]
	e.hasDeletions = false
	e.failed.Reset()
}

// keyCells appends the key of group g to the output columns at the positions pos.
func (e *emitter) keyCells(t *agg.GroupTable, g int32, pos []int) {
	e.one[0] = g
	var cols [16]*column.Column
	list := cols[:0]
	for _, p := range pos {
		list = append(list, e.out.Cols[p])
	}
	t.AppendKeys(e.one[:], list)
}

// values appends the results of group g to the output columns from position at on.
func (e *emitter) values(accs []agg.Accumulator, g int32, at int) {
	work := agg.Visited
	if !e.p.corrects(feature.RestoreInvariance) {
		work = agg.Held
	}

	for i, a := range accs {
		e.p.cost += costOfHeld * int64(work(a, g))
		col := e.out.Cols[at+i]
		n := col.Len()
		e.checked(col, n, a.Value(g, col))
	}
}

// checked handles the error of appending a result to col, which had n rows before. It fails the row, and appends a NULL
// if no value was appended, so that all columns keep the same length.
func (e *emitter) checked(col *column.Column, n int, err error) {
	if err == nil {
		return
	}
	if col.Len() == n {
		col.AppendNull()
	}
	e.fail(err)
}

// fail marks the row that is being built as failed.
func (e *emitter) fail(err error) {
	e.failed.Fail(int32(e.out.Len), asError(err))
}

func asError(err error) *expr.Error {
	if x, ok := err.(*expr.Error); ok {
		return x
	}
	return &expr.Error{Phase: expr.Runtime, Message: err.Error()}
}

// finish completes a row and returns its ID: a hash of the query, the window from start to end, and the first nkeys
// columns.
func (e *emitter) finish(nkeys int, start, end int64, rev uint32, del bool) RowID {
	r := e.out.Len
	buf := append(e.buf[:0], e.p.seed[:]...)
	buf = binary.LittleEndian.AppendUint64(buf, uint64(start))
	buf = binary.LittleEndian.AppendUint64(buf, uint64(end))
	for i, c := range e.out.Cols[:nkeys] {
		// Without feature.StructKeys, any struct key is taken for the window.
		takenForWindow := c.Type.Kind == column.Struct && !feature.At(e.p.opt.Level).Has(feature.StructKeys)
		// The window is already in the hash as start and end, so a placeholder byte stands for its column.
		if i == e.window || takenForWindow {
			buf = append(buf, 2)
			continue
		}
		buf = codec.AppendCell(buf, c, r)
	}
	e.buf = buf

	id := hashID(buf)
	e.ids = append(e.ids, id)
	e.time.AppendI64(start)
	e.end(rev, del)
	return id
}

// end counts the row that was built, and flushes a full chunk.
func (e *emitter) end(rev uint32, del bool) {
	e.revs = append(e.revs, rev)
	e.del = append(e.del, del)
	e.hasDeletions = e.hasDeletions || del
	e.out.Len++
	if e.out.Len >= emitRows {
		e.flush()
	}
}

// finishInner completes a row that only an operator of the same query will see. The number of its group replaces the
// ID.
func (e *emitter) finishInner(g int32, rev uint32, del bool) {
	e.ordinals = append(e.ordinals, g)
	e.end(rev, del)
}
