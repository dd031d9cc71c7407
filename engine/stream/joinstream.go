package stream

import (
	"slices"

	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/plan/lineage"
	"signalbox/internal/civil"
	"signalbox/internal/deadline"
	"signalbox/internal/feature"
)

// streamJoinOp joins two streams. A new row is matched against the stored rows of the other side, and then stored
// itself. It stays until the watermark and the bound on the event times show that no match can come any more. A row of
// an outer side that has never matched is emitted with NULLs at that point.
//
// Rows arrive at the two joinSides, not at the operator's own push.
type streamJoinOp struct {
	stateLimit
	p    *Pipeline
	node *plan.Join
	next operator

	m         *mark // nil without a watermark; rows are then kept for ever
	grace     int64 // a row is late if its time plus this (µs) is at or before m
	leeway    leeway
	side      [2]joinSide
	timeIsKey bool      // an event time is one of the equality keys
	residual  expr.Expr // the part of the condition that reads both sides

	// These are scratch space.
	cond  expr.Context  // for residual
	pairs *column.Batch // the candidate pairs
	out   *column.Batch // the rows for send
	c     chunk
	ids   []RowID // the IDs of out

	progress *progress
}

// joinSide is one input of a streamJoinOp, with its stored rows.
type joinSide struct {
	o          *streamJoinOp
	index      int // 0 for the left side, 1 for the right
	time       int // column of the event time, or -1
	expiryTime int // column of the time by which rows expire, or -1 if they never do

	keys   *keys // both sides share its table, so equal keys have the same group
	store  *rowStore
	timers *timers // fires the deadlines of store

	ctx  expr.Context
	bad  []int32
	late []int32

	outer bool // rows without a match are emitted too

	// Candidate pair i has the row rows[i] of the chunk, and the slot slots[i] of the other side.
	rows  []int32
	slots []int32
	// hit says for each row of the chunk whether it has found a match.
	hit []bool

	// ownCond is the part of the condition that reads only this side, or nil. prefilter evaluates it in ownCtx, and
	// builds its result in pass.
	ownCond expr.Expr
	ownCtx  expr.Context
	pass    []int32
}

func (b *builder) streamJoin(n *plan.Join, next operator) (flow, error) {
	switch n.Kind {
	case plan.Inner, plan.Left, plan.Right, plan.Full, plan.Semi:
	default:
		return flow{}, refuseNode("UNSUPPORTED_STREAMING_OPERATOR",
			"two streams can be joined by INNER, LEFT, RIGHT, FULL and LEFT SEMI JOIN only; for anything else keep one side as a static table")
	}
	if len(n.LeftKeys) == 0 && n.Bound == nil {
		return flow{}, refuseNode("UNSUPPORTED_STREAMING_OPERATOR",
			"a join of two streams needs an equality; without one every row would be compared with every row")
	}

	op := &streamJoinOp{p: b.p, node: n, next: next, leeway: b.p.newLeeway(n.Lenient)}
	left := newKeys(b.p, n.LeftKeys)
	right := newKeys(b.p, n.RightKeys)
	right.table = left.table
	op.side[0] = joinSide{
		o: op, index: 0, time: n.LeftTime, expiryTime: n.LeftTime, keys: left,
		store: newRowStore(n.Left.Schema(), func(i int) bool { return n.Read[i] }),
		outer: n.Kind == plan.Left || n.Kind == plan.Full,
	}
	op.side[1] = joinSide{
		o: op, index: 1, time: n.RightTime, expiryTime: n.RightTime, keys: right,
		store: newRowStore(n.Right.Schema(), func(i int) bool { return n.Read[len(n.Left.Schema().Fields)+i] }),
		outer: n.Kind == plan.Right || n.Kind == plan.Full,
	}

	fields := append(append([]column.Field{}, n.Left.Schema().Fields...), n.Right.Schema().Fields...)
	op.pairs = column.NewBatch(&column.Schema{Fields: fields, Time: -1}, 0)
	op.out = column.NewBatch(n.Out, 0)
	op.findEqualTimes()
	op.splitCond(len(n.Left.Schema().Fields))

	lf, err := b.build(n.Left, sideInput{s: &op.side[0]})
	if err != nil {
		return flow{}, err
	}
	rf, err := b.build(n.Right, sideInput{s: &op.side[1]})
	if err != nil {
		return flow{}, err
	}
	b.add(op)

	out := b.merge(lf.mark, rf.mark)
	op.m = b.markOf(n, out)
	op.grace = op.graceAtMark()
	op.track(b)

	// Operators above get a mark that trails by as much as the join can hold back a row.
	if hold := op.outputDelay(); out != nil && hold > 0 {
		out = &mark{inputs: []*mark{out}, outputDelay: hold, late: noMark, evict: noMark}
		b.p.marks = append(b.p.marks, out)
	}
	return flow{mark: out}, nil
}

// graceAtMark returns the value of o.grace. A join by a range of times accepts the rows that are exactly at its mark,
// if such rows can be on time, because it still holds all rows that they match.
func (o *streamJoinOp) graceAtMark() int64 {
	bound := o.p.boundOf(o.node)
	if bound == nil || o.timeIsKey {
		return o.node.UntilEnd
	}
	if distance, fixed := bound.Inputs[0].Distance(); fixed && distance > 0 {
		return 0
	}
	// A grace of 1 µs keeps a row that is exactly at the mark from being late.
	return 1
}

// track sets up per-device watermarks for the keys, and the timers of both sides.
func (o *streamJoinOp) track(b *builder) {
	o.progress = b.progress(o.m, o.side[0].keys)
	if o.m != nil {
		o.progress.inputs = []keyedInput{{o.node.Left, o.node.LeftKeys}, {o.node.Right, o.node.RightKeys}}
		o.progress.waitingOp = "the join"
	}

	for i := range o.side {
		s := &o.side[i]
		s.timers = o.progress.newTimers(&s.store.deadlines, func() int { return b.p.maxHeldRows()/2 + 1 }, s.keyOf)
		s.timers.upTo = o.leeway.upTo
	}
}

// keyOf returns the group of a deadline's row. ok is false if the deadline is obsolete: in a semi join, the row may
// have left early, and another row may have its slot.
func (s *joinSide) keyOf(x deadline.Deadline) (g int32, ok bool) {
	return s.store.gids[x.N], s.store.alive[x.N] && s.expiryOf(int(x.N)) == x.At
}

// splitCond moves the parts of the condition that read only one side to that side. A row that fails them can never
// match, so it is not stored. width is the number of columns of the left side.
func (o *streamJoinOp) splitCond(width int) {
	if o.node.Cond == nil {
		return
	}

	var parts [3][]expr.Expr // left only, right only, both
	for _, e := range plan.SplitAnd(o.node.Cond) {
		cols := expr.Columns(nil, e)
		switch {
		case len(cols) > 0 && slices.Max(cols) < width:
			parts[0] = append(parts[0], e)
		case len(cols) > 0 && slices.Min(cols) >= width:
			parts[1] = append(parts[1], expr.Rewrite(e, func(x expr.Expr) expr.Expr {
				if i, ok := expr.ColumnOrdinal(x); ok {
					f := o.node.Right.Schema().Fields[i-width]
					return expr.NewColumn(i-width, f.Name, f.Type)
				}
				return x
			}))
		default:
			parts[2] = append(parts[2], e)
		}
	}

	for i, to := range []*expr.Expr{&o.side[0].ownCond, &o.side[1].ownCond, &o.residual} {
		if len(parts[i]) > 0 {
			*to = plan.JoinAnd(parts[i])
		}
	}
}

// prefilter returns the rows that pass the side's own part of the condition. On an outer side, it emits the other rows
// at once, without a match.
func (s *joinSide) prefilter(c *chunk, sel []int32) []int32 {
	if s.ownCond == nil {
		return sel
	}

	s.ownCtx.Reset()
	cond := s.ownCond.Eval(&s.ownCtx, c.b, sel)
	s.pass = batch.Truths(cond, sel, c.b.Len, s.pass)
	for _, e := range s.ownCtx.Errors {
		s.o.p.refuse(c, int(e.Row), "expression", e.Err)
	}
	if !s.outer || len(s.pass) == len(sel) {
		return s.pass
	}

	s.o.out.Reset()
	s.o.ids = s.o.ids[:0]
	// s.pass is an ordered subset of sel, and k walks through it to find the rows that it lacks.
	k := 0
	for _, r := range sel {
		if k < len(s.pass) && s.pass[k] == r {
			k++
		} else if !s.ownCtx.Failed(r) {
			s.o.appendUnmatched(s, c.b, int(r), c.id(s.o.p, int(r)))
		}
	}
	s.o.send()
	return s.pass
}

// findEqualTimes looks for a pair of equality keys of which one is an event time. The rows of both sides then expire by
// that pair.
func (o *streamJoinOp) findEqualTimes() {
	if l, r, ok := o.node.EqualTimes(); ok {
		o.timeIsKey = true
		o.side[0].expiryTime = l
		o.side[1].expiryTime = r
	}
}

// sideInput is the operator into which the plan below one side pushes its rows.
type sideInput struct {
	stateless
	s *joinSide
}

func (sideInput) traits() traits { return rowByRow() }

func (i sideInput) push(c *chunk) { i.s.push(c) }

// expiry returns the watermark at which row r of this side can be removed, given its time in t. Like Spark, it computes
// a range in whole milliseconds, with a margin of one.
func (s *joinSide) expiry(t *column.Column, r int) int64 {
	o := s.o
	b := s.o.node.Bound
	if s.expiryTime < 0 || o.m == nil || t == nil || t.IsNull(r) {
		return never
	}

	at := eventInstant(t, r)
	switch {
	case o.timeIsKey:
		return at + o.node.UntilEnd
	case b == nil || s.time < 0 || o.side[1-s.index].time < 0:
		return never
	case s.index == 0 && b.HasHi:
		return ceilMillis(at) + b.Hi + 1
	case s.index == 1 && b.HasLo:
		return ceilMillis(at) - b.Lo + 1
	}
	return never
}

// eventInstant returns the event time of a row. For a time window, that is its end.
func eventInstant(t *column.Column, r int) int64 {
	if t.Type.Kind != column.Struct {
		return t.I64[r]
	}
	return t.Any[r].L[1].I
}

func ceilMillis(t int64) int64 { return -civil.FloorDiv(-t, 1000) * 1000 }

// outputDelay returns how far (µs) the event times of the output may be behind the watermark.
func (o *streamJoinOp) outputDelay() int64 {
	b := o.node.Bound
	if b == nil || o.timeIsKey {
		return 0
	}
	return boundDelay(b)
}

// boundDelay returns the longest time (µs) for which a row of either side waits for a match under a bound.
func boundDelay(b *plan.TimeBound) (h int64) {
	if b.HasHi {
		h = max(h, ceilMillis(b.Hi+1))
	}
	if b.HasLo {
		h = max(h, ceilMillis(1-b.Lo))
	}
	return h
}

// push matches the rows of a chunk against the other side, emits the pairs, and stores the rows.
func (s *joinSide) push(c *chunk) {
	o := s.o
	s.ctx.Reset()
	s.keys.eval(&s.ctx, c.b, c.sel)
	if o.p.pushedInParts(&s.ctx, c, s.push) {
		return
	}

	sel := o.p.dropFailed(&s.ctx, c, c.sel, &s.bad)
	sel = dropDeleted(c, sel, &s.late)
	if s.time >= 0 && o.m != nil {
		sel = o.progress.dropLate(c, s.keys, c.b.Cols[s.time], sel, o.grace+o.leeway.micros, &s.late)
	}
	// The steps below need an explicit selection, and nil stands for all rows.
	if sel == nil {
		sel = filterSel(nil, c.b.Len, &s.bad, func(int32) bool { return true })
	}
	sel = s.prefilter(c, sel)
	if len(sel) == 0 {
		return
	}

	gids, sel := s.keys.groups(c, sel, o.full)
	if len(gids) == 0 {
		return
	}

	// Collect the candidate pairs: the stored rows of the other side with the same key and a time in range.
	other := &o.side[1-s.index]
	s.rows = s.rows[:0]
	s.slots = s.slots[:0]
	s.hit = clearedBools(s.hit, c.b.Len)
	for i, r := range sel {
		if s.nullKey(int(r)) {
			gids[i] = noKey
		}
		times, from, to := s.matchRange(c, int(r))
		for x := other.store.first(gids[i]); x > 0; x = other.store.next[x-1] {
			if times != nil && (times[x-1] < from || times[x-1] > to) {
				o.p.cost++
				continue
			}
			s.rows, s.slots = append(s.rows, r), append(s.slots, x-1)
		}
		// Match early to bound the memory, however many pairs the remaining rows have.
		if len(s.rows) > manyPairs {
			s.match(c, other)
			s.rows = s.rows[:0]
			s.slots = s.slots[:0]
			if o.p.overBudget() {
				return
			}
		}
	}

	s.match(c, other)
	s.emitNullKeys(c, gids, sel)
	s.remember(c, gids, sel)
	// Drop unused keys only at the end, because the rows of a chunk share keys.
	for _, g := range gids {
		o.dropKey(g)
	}
}

// matchRange returns the event times of the other side by slot, and the range [from, to] in which they can match row r.
// times is nil if there is no such range. A backlog brings hours of one key at once, and evaluating the condition for
// all those pairs would exhaust MaxCost.
func (s *joinSide) matchRange(c *chunk, r int) (times []int64, from, to int64) {
	b := s.o.node.Bound
	other := &s.o.side[1-s.index]
	bounded := b != nil && b.HasLo && b.HasHi && !s.o.timeIsKey
	if !bounded || min(s.time, other.time) < 0 || !s.o.progress.active() {
		return nil, 0, 0
	}

	own := c.b.Cols[s.time]
	theirs := other.store.rows.Cols[other.time]
	if own == nil || own.I64 == nil {
		return nil, 0, 0
	}
	if s.index == 0 {
		return theirs.I64, own.I64[r] + b.Lo, own.I64[r] + b.Hi
	}
	return theirs.I64, own.I64[r] - b.Hi, own.I64[r] - b.Lo
}

// nullKey reports whether a row can have no match because a key is NULL. In the FULL JOIN of an older table NULL equals
// NULL, as in Spark's streaming join, which looks up rows by their bytes.
func (s *joinSide) nullKey(r int) bool {
	matchesNulls := s.o.node.Kind == plan.Full && !s.o.p.idLevel.Has(feature.NullJoinKeys)
	return !matchesNulls && batch.NullKey(s.o.node.NullSafe, s.keys.cols, r)
}

// match tests the rest of the condition on the candidate pairs, and emits the results of those that pass.
func (s *joinSide) match(c *chunk, other *joinSide) {
	o := s.o
	o.p.cost += costOfPair * int64(len(s.rows))
	if len(s.rows) == 0 {
		return
	}

	b := s.pairBatch(c, other)
	passed := allRows(b.Len)
	if o.residual != nil {
		o.cond.Reset()
		passed = batch.Truths(o.residual.Eval(&o.cond, b, nil), nil, b.Len, nil)
		for _, e := range o.cond.Errors {
			o.p.refuse(c, int(s.rows[e.Row]), "expression", e.Err)
		}
	}
	if o.node.Kind == plan.Semi {
		s.semi(c, other, passed)
		return
	}

	o.out.Reset()
	o.ids = o.ids[:0]
	for _, i := range passed {
		r := int(s.rows[i])
		slot := s.slots[i]
		s.hit[r] = true
		other.store.match(slot)
		other.noteTimelyRelease(slot)
		leftID := c.id(o.p, r)
		rightID := other.store.ids[slot]
		if s.index == 1 {
			leftID, rightID = rightID, leftID
		}
		o.ids = append(o.ids, pairID(leftID, rightID))
	}
	takeBatch(o.out, b, passed)
	o.send()
}

// pairBatch builds the candidates in the order left, right.
func (s *joinSide) pairBatch(c *chunk, other *joinSide) *column.Batch {
	b := s.o.pairs
	nl := len(s.o.node.Left.Schema().Fields)
	mine := b.Cols[:nl]
	theirs := b.Cols[nl:]
	if s.index == 1 {
		mine, theirs = theirs, mine
	}

	fill := func(dst []*column.Column, src []*column.Column, rows []int32) {
		for i, col := range dst {
			col.Reset()
			take(col, src[i], rows, len(rows))
		}
	}
	fill(mine, c.b.Cols, s.rows)
	fill(theirs, other.store.rows.Cols, s.slots)
	b.Len = len(s.rows)
	return b
}

// semi emits each left row once, at its first match. A left row that has matched is not kept.
func (s *joinSide) semi(c *chunk, other *joinSide, passed []int32) {
	o := s.o
	o.out.Reset()
	o.ids = o.ids[:0]

	var gone []int32
	for _, i := range passed {
		r := s.rows[i]
		slot := s.slots[i]
		if s.index == 0 {
			if !s.hit[r] {
				s.hit[r] = true
				o.ids = append(o.ids, c.id(o.p, int(r)))
				takeBatch(o.out, c.b, []int32{r})
			}
			continue
		}
		// The new row is on the right, so the left row is the stored one.
		if !other.store.matched[slot] {
			other.store.match(slot)
			other.noteTimelyRelease(slot)
			gone = append(gone, slot)
			o.ids = append(o.ids, other.store.ids[slot])
			takeBatch(o.out, other.store.rows, []int32{slot})
		}
	}

	o.send()
	for _, slot := range gone {
		other.store.remove(slot)
	}
}

// send pushes the rows in o.out.
func (o *streamJoinOp) send() {
	o.p.cost += costOfRow * int64(o.out.Len)
	if o.out.Len == 0 || o.p.overBudget() {
		return
	}

	o.c = chunk{b: o.out, ids: o.ids}
	if t := o.node.LeftTime; t >= 0 {
		o.c.time = o.out.Cols[t]
	}
	o.next.push(&o.c)

	// Start new dictionaries, so that strings do not pile up in them.
	for _, c := range o.out.Cols {
		if c.Dict != nil {
			c.Reset()
			c.Dict = column.NewDict()
		}
	}
}

// holdsNullKeys reports whether rows with a NULL key wait for the watermark of the fleet, as in Spark. Operators above
// may run ahead of that by the watermark of a device, and would take such rows for late.
func (s *joinSide) holdsNullKeys() bool {
	prompt := s.o.progress.active() && s.o.p.features().Has(feature.PromptNullKeys)
	return s.outer && !prompt
}

// emitNullKeys emits the rows of an outer side that have a NULL key and do not wait.
func (s *joinSide) emitNullKeys(c *chunk, gids, sel []int32) {
	if !s.outer || s.holdsNullKeys() {
		return
	}

	o := s.o
	o.out.Reset()
	o.ids = o.ids[:0]
	for i, r := range sel {
		if gids[i] < 0 {
			o.appendUnmatched(s, c.b, int(r), c.id(o.p, int(r)))
		}
	}
	o.send()
}

// remember stores the rows that may match later, or that must be emitted without a match.
func (s *joinSide) remember(c *chunk, gids, sel []int32) {
	semi := s.o.node.Kind == plan.Semi
	for i, r := range sel {
		neverMatches := gids[i] < 0 // its key is NULL
		emittedBySemi := semi && s.index == 0 && s.hit[r]
		if (neverMatches && !s.holdsNullKeys()) || emittedBySemi {
			continue
		}
		var t *column.Column
		if s.expiryTime >= 0 {
			t = c.b.Cols[s.expiryTime]
		}
		slot := s.store.reserve(int(r), c.id(s.o.p, int(r)), gids[i], s.hit[r], s.expiry(t, int(r)))
		if t != nil && t.I64 != nil {
			s.o.p.noteTimelyArrival(s.store, slot, t.I64[r])
		}
	}
	s.store.fill(c.b)
}

// forget removes a stored row, and its key if no other row has it.
func (o *streamJoinOp) forget(s *joinSide, slot int32) {
	g := s.store.gids[slot]
	s.store.remove(slot)
	o.dropKey(g)
}

// dropKey removes a key if neither side has rows with it.
func (o *streamJoinOp) dropKey(g int32) {
	t := o.side[0].keys.table
	if g < 0 || !t.Alive(g) {
		return
	}
	if o.side[0].store.first(g) == 0 && o.side[1].store.first(g) == 0 {
		t.Remove(g)
	}
}

func (o *streamJoinOp) push(*chunk) {}

func (o *streamJoinOp) wants() bool {
	return o.m != nil && o.side[0].timers.len()+o.side[1].timers.len() > 0
}

func (o *streamJoinOp) endPass() {
	if o.m == nil || o.m.evict == noMark {
		return
	}

	for again := true; again; again = o.isCrowded() && o.leeway.shrink(o.progress) {
		for i := range o.side {
			o.evict(&o.side[i], o.m.evict)
		}
	}
}

// isCrowded reports whether the stored rows take more than half of max_keys or of max_state_bytes.
func (o *streamJoinOp) isCrowded() bool {
	l, r := o.side[0].store, o.side[1].store
	return l.live+r.live > int64(o.p.maxHeldKeys()) || l.liveBytes()+r.liveBytes() > o.p.opt.MaxStateBytes/2
}

// evict removes the rows that can no longer find a match. On an outer side, it emits those that never had one.
func (o *streamJoinOp) evict(s *joinSide, mark int64) {
	o.out.Reset()
	o.ids = o.ids[:0]

	for _, x := range s.timers.due(mark) {
		if _, ok := s.keyOf(x); !ok {
			continue
		}
		if s.outer && !s.store.matched[x.N] {
			s.noteTimelyRelease(x.N)
			o.appendUnmatched(s, s.store.rows, int(x.N), s.store.ids[x.N])
		}
		o.forget(s, x.N)
	}
	o.send()
}

// noteTimelyRelease records that a stored row is being emitted; see Pipeline.Timely.
func (s *joinSide) noteTimelyRelease(slot int32) {
	if s.expiryTime >= 0 {
		s.o.p.noteTimelyRelease(s.store, slot, s.store.rows.Cols[s.expiryTime].I64)
	}
}

// expiryOf returns the expiry of a stored row.
func (s *joinSide) expiryOf(slot int) int64 {
	if s.expiryTime < 0 {
		return never
	}
	return s.expiry(s.store.rows.Cols[s.expiryTime], slot)
}

// appendUnmatched appends row r of b, which belongs to side s, to the output. The columns of the other side are NULL.
func (o *streamJoinOp) appendUnmatched(s *joinSide, b *column.Batch, r int, id RowID) {
	from := 0
	if s.index == 1 {
		from = len(o.node.Left.Schema().Fields)
	}

	for i, col := range o.out.Cols {
		if j := i - from; j >= 0 && j < len(b.Cols) && b.Cols[j] != nil {
			col.Append(b.Cols[j].Datum(r))
		} else {
			col.AppendNull()
		}
	}
	o.out.Len++

	if s.index == 0 {
		o.ids = append(o.ids, pairID(id, RowID{}))
	} else {
		o.ids = append(o.ids, pairID(RowID{}, id))
	}
}

func (o *streamJoinOp) size() (keys, bytes int64) {
	l, r := o.side[0].store, o.side[1].store
	return l.live + r.live, l.bytes() + r.bytes() + int64(o.side[0].keys.table.Bytes())
}

func (o *streamJoinOp) saveOrLoad(f *fields) {
	o.leeway.saveOrLoad(f)
	f.table(o.side[0].keys.table)
	for i := range o.side {
		s := &o.side[i]
		s.store.saveOrLoad(f, o.side[0].keys.table.Len(), s.expiryOf)
	}
}

func (o *streamJoinOp) traits() traits { return withState(o, openBlocks, graftUnsafe) }

func (o *streamJoinOp) storedName() string { return "*stream.streamJoinOp" }

// eachHeld passes the stored rows of a device on both sides to visit, so that the forget command can remove them.
func (o *streamJoinOp) eachHeld(d *lineage.Device, visit visitor) {
	visit(o.side[0].store.ofDevice(d, o.node.Left), o.side[0].purge)
	visit(o.side[1].store.ofDevice(d, o.node.Right), o.side[1].purge)
}

func (s *joinSide) purge(slots []int32) {
	for _, slot := range slots {
		s.o.forget(s, slot)
	}
}

// keyExpiry is nil: only the watermark evicts its rows.
func (o *streamJoinOp) keyExpiry() expiring { return nil }
