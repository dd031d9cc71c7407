package engine

import (
	"bytes"
	"math"
	"slices"

	"signalbox/engine/batch"
	"signalbox/engine/codec"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/expr"
	"signalbox/engine/stream"
)

// results keeps the newest revision of the rows of a streaming table. Rows are
// in pages; a page that a read view may read is copied before it is written to,
// so that a read view costs a list of pages and the entry after it the pages that
// it touches.
type results struct {
	schema *column.Schema
	max    int
	pages  []*resultPage
	dicts  []*column.Dict // per column of text, shared by the pages: they only grow
	slots  int            // rows in the pages, those that are free included
	round  uint64         // rises with every read view: pages of an earlier round may be read by one
	live   int            // rows
	once   bool           // no row comes a second time: there is no index, until one does
	index  rowIndex       // of the live rows by id
	free   []int32
	order  []written // by age; stale entries are recognised by seq
	next   uint64
	codes  []knownCodes                                              // per column
	texts  []int                                                     // columns whose values have no fixed length
	long   int64                                                     // bytes of the long rows
	taken  []int32                                                   // slot of each row of a batch, or -1
	gives  func(rows *column.Batch, ids []RowID, revisions []uint32) // see Options.Evicted
	before int64                                                     // the latest event time of a row that was pushed out
}

// written says when a row was written last, as of then.
type written struct {
	at   uint64
	slot int32
}

// knownCodes is how the texts of a dictionary are called in another: dictionaries only grow.
type knownCodes struct {
	from, to *column.Dict
	codes    []uint32 // code + 1 by code of from
}

const (
	pageBits = 9
	pageRows = 1 << pageBits

	// MaxResultBytes is what the long result rows (over 1 KiB) of a streaming table may take; the oldest leave.
	MaxResultBytes = 64 << 20
	longRow        = 1 << 10
)

// resultPage is at most pageRows rows.
type resultPage struct {
	cols  []*column.Column
	rows  []resultRow
	round uint64 // in which it was made or copied
}

// resultRow is what a row has beside its values.
type resultRow struct {
	id   RowID
	rev  uint32
	long int32  // bytes of a long row
	seq  uint64 // when it was last written: the oldest leaves first; 0 = no row
}

func newResults(s *column.Schema, max int) *results {
	r := &results{schema: s, max: max, before: math.MinInt64, dicts: make([]*column.Dict, len(s.Fields)), codes: make([]knownCodes, len(s.Fields))}
	for i, f := range s.Fields {
		if f.Type.Kind.Storage() == column.StoreDict {
			r.dicts[i] = column.NewDict()
		}
		if k := f.Type.Kind.Storage(); k == column.StoreDict || k == column.StoreAny {
			r.texts = append(r.texts, i)
		}
	}
	return r
}

func (r *results) len() int { return r.live }

// clear forgets everything: a complete-mode table emits all its rows each time.
func (r *results) clear() {
	gives, before := r.gives, r.before
	*r = *newResults(r.schema, r.max)
	r.gives, r.before = gives, before
}

// adopt takes over the rows of the results before a change of the query: columns are matched by name, and what the
// query had not computed is NULL until the row is emitted again. Rows that do not fit are left out.
func (r *results) adopt(old *results) {
	if ddl.SameSchema(old.schema, r.schema) {
		*r = *old
		return
	}
	b, ids, revs := old.readView().list()
	r.before = old.before
	if rows, err := ddl.Conform(r.schema, b); err == nil {
		r.apply(rows, ids, revs, nil, nil)
	}
}

// apply takes the changes of one entry and returns how many rows it pushed out.
func (r *results) apply(b *column.Batch, ids []RowID, revs []uint32, del, same []bool) (evicted uint64) {
	if r.max <= 0 {
		return 0
	}
	if most := max(1, r.max/2); b.Len > r.max { // a row that is pushed out has to have its values
		for from := 0; from < b.Len; from += most {
			to := min(from+most, b.Len)
			evicted += r.apply(b.Slice(from, to), ids[from:to], revs[from:to], part(del, from, to), part(same, from, to))
		}
		return evicted
	}
	if r.once && (slices.Contains(del, true) || slices.Contains(same, true) || slices.ContainsFunc(revs, func(rev uint32) bool { return rev != 1 })) { // one may have been here
		r.reindex()
	}
	r.taken = r.taken[:0]
	for i := range b.Len {
		slot, pushed := r.take(ids[i], revs[i], del != nil && del[i], same != nil && same[i])
		r.taken = append(r.taken, slot)
		evicted += pushed
	}
	for j, c := range b.Cols {
		r.set(j, c)
	}
	r.weigh()
	for r.long > MaxResultBytes {
		r.evict()
		evicted++
	}
	r.compact()
	return evicted
}

func part(of []bool, from, to int) []bool {
	if of == nil {
		return nil
	}
	return of[from:to]
}

// difference leaves of all rows of a result those that are new or differ from what is here, and adds those that are gone.
func (r *results) difference(b *column.Batch, res *stream.Result, level int) (
	out *column.Batch, outIDs []RowID, revs []uint32, del []bool) {
	ids, again := res.IDs, res.Again
	var is, was []byte
	var rows []int32
	here := make(map[int32]bool, b.Len)
	for i := range b.Len {
		rev := uint32(1)
		if slot, known := r.index.find(&ids[i], r.id); known {
			here[slot] = true
			p, k := r.pages[slot>>pageBits], int(slot%pageRows)
			is, was = is[:0], was[:0]
			for j, c := range b.Cols {
				is, was = codec.AppendCell(is, c, i), codec.AppendCell(was, p.cols[j], k)
			}
			if bytes.Equal(is, was) && (again == nil || !again[i]) {
				continue
			}
			rev = p.rows[k].rev + 1
		}
		rows, outIDs, revs = append(rows, int32(i)), append(outIDs, ids[i]), append(revs, rev)
	}
	out = b.Pick(rows)
	out.Schema = r.schema
	var leaving []int32
	if res.Scope == nil && len(here) < r.live {
		leaving = r.leaving(here, level)
	}
	for i := range res.Scope {
		if slot, known := r.index.find(&res.Scope[i], r.id); known && !here[slot] {
			leaving = append(leaving, slot)
		}
	}
	if leaving != nil {
		outIDs, revs, del = r.gone(leaving, out, outIDs, revs)
	}
	return out, outIDs, revs, del
}

// leaving returns the slots of the rows that do not stay, in the order in which their deletions are emitted. From
// feature level 3 that is by row id: slots are assigned differently after a restore.
func (r *results) leaving(stay map[int32]bool, level int) (slots []int32) {
	for slot := range int32(r.slots) {
		if r.row(slot).seq != 0 && !stay[slot] {
			slots = append(slots, slot)
		}
	}
	if level >= 3 {
		slices.SortFunc(slots, func(a, b int32) int { return bytes.Compare(r.id(a)[:], r.id(b)[:]) })
	}
	return slots
}

// gone appends the rows in slots to out as deletions.
func (r *results) gone(slots []int32, out *column.Batch, ids []RowID, revs []uint32) ([]RowID, []uint32, []bool) {
	del := make([]bool, out.Len)
	for _, slot := range slots {
		p, k := r.pages[slot>>pageBits], int(slot%pageRows)
		for j, c := range out.Cols {
			c.Append(p.cols[j].Datum(k))
		}
		out.Len++
		ids, revs, del = append(ids, p.rows[k].id), append(revs, p.rows[k].rev+1), append(del, true)
	}
	return ids, revs, del
}

// left adds what is gone from a result that is emitted as a whole, as in mode complete.
func (r *results) left(b *column.Batch, ids []RowID, revs []uint32, del []bool, level int) (*column.Batch, []RowID, []uint32, []bool) {
	stay := make(map[int32]bool, r.live)
	for i := range ids {
		if slot, known := r.index.find(&ids[i], r.id); known {
			stay[slot] = true
		}
	}
	if len(stay) == r.live {
		return b, ids, revs, del
	}
	out := b.Pick(batch.Ordinals(b.Len))
	out.Schema = r.schema
	ids, revs, all := r.gone(r.leaving(stay, level), out, slices.Clone(ids), slices.Clone(revs))
	copy(all, del)
	return out, ids, revs, all
}

// reindex makes the index of a table that was taken for one whose rows come once.
func (r *results) reindex() {
	r.once = false
	for slot := range int32(r.slots) {
		if r.row(slot).seq != 0 {
			r.index.add(slot, r.id)
		}
	}
}

// revision is the newest of a row, 0 = it is not here.
func (r *results) revision(id RowID) uint32 {
	if r.once {
		return 0
	}
	slot, known := r.index.find(&id, r.id)
	if !known {
		return 0
	}
	return r.row(slot).rev
}

// take finds the slot of a row whose values are to be set, or -1 when none are.
func (r *results) take(id RowID, rev uint32, del, same bool) (slot int32, evicted uint64) {
	known := false
	if !r.once {
		slot, known = r.index.find(&id, r.id)
	}
	switch {
	case del:
		if known {
			r.drop(slot)
		}
		return -1, 0
	case same: // nothing new to show, and no reason to push out what is newer
		if known {
			r.own(slot).rows[slot%pageRows].rev = rev
		}
		return -1, 0
	case !known:
		if r.live >= r.max {
			r.evict()
			evicted = 1
		}
		slot = r.slot()
	}
	r.next++
	row := &r.own(slot).rows[slot%pageRows]
	row.id, row.rev, row.seq = id, rev, r.next
	if !known {
		r.live++
		if !r.once {
			r.index.add(slot, r.id)
		}
	}
	r.order = append(r.order, written{r.next, slot})
	return slot, evicted
}

func (r *results) row(slot int32) *resultRow { return &r.pages[slot>>pageBits].rows[slot%pageRows] }

func (r *results) id(slot int32) *RowID { return &r.row(slot).id }

// set writes column j of the rows that take found slots for, in their order: one may have been pushed out by a later one.
func (r *results) set(j int, src *column.Column) {
	kind := src.Type.Kind.Storage()
	plain := !src.HasNulls() && (kind == column.StoreI64 || kind == column.StoreF64 || kind == column.StoreDict)
	for i, slot := range r.taken {
		if slot < 0 {
			continue
		}
		c, k := r.pages[slot>>pageBits].cols[j], int(slot%pageRows)
		if !plain {
			c.Set(k, src.Datum(i))
			continue
		}
		c.ClearNull(k)
		switch kind {
		case column.StoreI64:
			c.I64[k] = src.I64[i]
		case column.StoreF64:
			c.F64[k] = src.F64[i]
		default:
			c.Codes[k] = r.codes[j].code(src.Dict, r.dicts[j], src.Codes[i])
		}
	}
}

// code is what a text of a dictionary is called in another.
func (m *knownCodes) code(from, to *column.Dict, code uint32) uint32 {
	if m.from != from || m.to != to {
		*m = knownCodes{from: from, to: to, codes: m.codes[:0]}
	}
	if int(code) >= len(m.codes) {
		m.codes = append(m.codes, make([]uint32, from.Len()-len(m.codes))...)
	}
	if m.codes[code] == 0 {
		m.codes[code] = to.Code(from.Values[code]) + 1
	}
	return m.codes[code] - 1
}

// weigh notes how long the rows are that were written.
func (r *results) weigh() {
	for _, slot := range r.taken {
		if slot < 0 || len(r.texts) == 0 {
			continue
		}
		p, k, n := r.pages[slot>>pageBits], int(slot%pageRows), int64(0)
		if p.rows[k].seq == 0 {
			continue
		}
		for _, i := range r.texts {
			if c := p.cols[i]; c.Type.Kind.Storage() == column.StoreAny {
				n += expr.ValueBytes(c.Type, &c.Any[k])
			} else {
				n += int64(len(c.Dict.Values[c.Codes[k]]))
			}
		}
		if n <= longRow {
			n = 0
		}
		r.long += n - int64(p.rows[k].long)
		p.rows[k].long = int32(n)
	}
}

// slot finds room for a row.
func (r *results) slot() int32 {
	if n := len(r.free); n > 0 {
		s := r.free[n-1]
		r.free = r.free[:n-1]
		return s
	}
	if r.slots == len(r.pages)*pageRows {
		p := &resultPage{round: r.round, cols: make([]*column.Column, len(r.schema.Fields))}
		for i, f := range r.schema.Fields {
			if p.cols[i] = column.New(f.Type, 0); r.dicts[i] != nil {
				p.cols[i].Dict = r.dicts[i]
			}
		}
		r.pages = append(r.pages, p)
	}
	s := int32(r.slots)
	r.slots++
	p := r.own(s)
	p.rows = append(p.rows, resultRow{})
	for _, c := range p.cols {
		c.AppendNull()
	}
	return s
}

// own returns the page of a slot, copied first when a read view may read it. That is not cow.Rows, whose reader needs
// the lock: here the writer takes the copy, so any number of queries read the old page without one.
func (r *results) own(slot int32) *resultPage {
	p := r.pages[slot>>pageBits]
	if p.round == r.round {
		return p
	}
	n := resultPage{round: r.round, cols: make([]*column.Column, len(p.cols)), rows: slices.Clone(p.rows)}
	for i, c := range p.cols {
		n.cols[i] = c.Clone()
	}
	r.pages[slot>>pageBits] = &n
	return &n
}

func (r *results) drop(slot int32) {
	if r.live--; !r.once {
		r.index.remove(slot, r.id)
	}
	row := &r.own(slot).rows[slot%pageRows]
	r.long -= int64(row.long)
	row.seq, row.long = 0, 0
	r.free = append(r.free, slot)
}

// evict drops the row that was written longest ago.
func (r *results) evict() {
	for len(r.order) > 0 {
		slot, at := r.order[0].slot, r.order[0].at
		r.order = r.order[1:]
		if p := r.pages[slot>>pageBits]; p.rows[slot%pageRows].seq == at {
			if k := slot % pageRows; r.gives != nil {
				row := &column.Batch{Schema: r.schema, Cols: p.cols, Len: len(p.rows)}
				r.gives(row.Pick([]int32{k}), []RowID{p.rows[k].id}, []uint32{p.rows[k].rev})
			}
			if t := r.schema.Time; t >= 0 && !p.cols[t].IsNull(int(slot%pageRows)) {
				r.before = max(r.before, p.cols[t].I64[slot%pageRows])
			}
			r.drop(slot)
			return
		}
	}
}

// compact makes the order and the dictionaries anew when most of them is stale. A read view keeps the old ones.
func (r *results) compact() {
	if len(r.order) > 2*r.live+1024 {
		order := make([]written, 0, r.live)
		for _, x := range r.order {
			if r.row(x.slot).seq == x.at {
				order = append(order, x)
			}
		}
		r.order = order
	}
	for i, d := range r.dicts {
		if d != nil && (d.Len() > 2*r.slots+1024 || int64(d.Bytes()) > 2*r.long+MaxResultBytes+2*longRow*int64(r.slots)) {
			r.rebuild(i)
		}
	}
}

// rebuild gives a column a dictionary of the texts it has now.
func (r *results) rebuild(col int) {
	d := column.NewDict()
	d.Code("")
	for slot := 0; slot < len(r.pages)*pageRows; slot += pageRows {
		p := r.own(int32(slot))
		c := p.cols[col]
		for k := range c.Codes {
			if p.rows[k].seq == 0 || c.IsNull(k) {
				c.Codes[k] = 0
				continue
			}
			c.Codes[k] = d.Code(c.Dict.Values[c.Codes[k]])
		}
		c.Dict = d
	}
	r.dicts[col] = d
}

// readView is the rows as they are now, for a reader beside them.
func (r *results) readView() *results {
	r.round++
	c := &results{schema: r.schema, pages: slices.Clone(r.pages), order: r.order, dicts: make([]*column.Dict, len(r.dicts))}
	for i, d := range r.dicts {
		if d != nil {
			c.dicts[i] = column.DictOf(slices.Clip(d.Values))
		}
	}
	return c
}

// list returns the rows of a read view, least recently written first.
func (r *results) list() (*column.Batch, []RowID, []uint32) {
	b := &column.Batch{Schema: r.schema, Cols: make([]*column.Column, len(r.schema.Fields))}
	ids, revs, rows := make([]RowID, 0, 16), make([]uint32, 0, 16), make([]int32, 0, 16)
	for _, x := range r.order {
		if row := r.row(x.slot); row.seq == x.at {
			rows, ids, revs = append(rows, x.slot), append(ids, row.id), append(revs, row.rev)
		}
	}
	b.Len = len(rows)
	for j := range b.Cols {
		b.Cols[j] = r.column(j, rows)
	}
	return b, ids, revs
}

// column gathers one column of a read view; it gets a dictionary of its own, which knows nothing of rows that are gone.
func (r *results) column(j int, rows []int32) *column.Column {
	out := column.New(r.schema.Fields[j].Type, len(rows))
	var known knownCodes
	for _, slot := range rows {
		c, k := r.pages[slot>>pageBits].cols[j], int(slot%pageRows)
		if r.dicts[j] == nil || c.IsNull(k) {
			out.Append(c.Datum(k))
			continue
		}
		out.Codes = append(out.Codes, known.code(r.dicts[j], out.Dict, c.Codes[k]))
		out.SetLen(out.Len() + 1)
	}
	return out
}
