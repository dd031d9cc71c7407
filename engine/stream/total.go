package stream

import (
	"cmp"
	"maps"
	"slices"

	"signalbox/engine/agg"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/plan/lineage"
	"signalbox/internal/feature"
)

// totalOp aggregates over the current rows of a keyed aggregate or an updating table, as in a fleet total of the latest
// value per bus. Each input row has a number, its inner key, in chunk.ordinals. The groups of the total itself are the
// outer groups.
//
// The operator stores the arguments of each inner key. When the key's row changes, its previous contribution is
// replaced in one of three ways, none of which lets the result depend on the history:
//
//   - A retractable function, such as sum or max, removes the old value and adds the new one.
//   - Without GROUP BY, any other function is recomputed along one path of a tree of partial aggregates.
//   - With GROUP BY, it is recomputed for each outer group that has changed.
type totalOp struct {
	p     *Pipeline
	node  *plan.Aggregate
	ctx   expr.Context
	keys  *keys // the outer groups
	calls *calls

	// These hold the current contribution of each inner key.
	args    [][]*column.Column // by call and argument; the row is the inner key
	pass    [][]bool           // by call and inner key: the FILTER has kept the row
	groupOf []int32            // by inner key: its outer group, or -1 if it contributes nothing

	// These are indexed by outer group.
	groupSizes []int32  // number of inner keys
	revs       []uint32 // how often the group was emitted

	// retractables has an element for each call, which is nil if the function must be recomputed. Such functions use
	// tree without GROUP BY, and perGroup with it. Both are nil if they are not needed.
	retractables []retractable
	tree         *tree
	perGroup     []agg.Accumulator

	touched []uint64 // bitset of the outer groups that changed in this pass
	changed bool     // this pass has something to emit
	out     emitter

	// gids and sel are scratch space for selectMembers.
	gids []int32
	sel  []int32

	keyPos []int    // the output columns of the keys: 0, 1, …
	views  rowViews // for the inner keys
	seq    []int32  // 0, 1, 2, …

	// overTable is set if the input is a table, and not an aggregate of the same query.
	overTable bool
	// plainIntegers enables replaceAll: there is no GROUP BY and no FILTER, and all calls are intTotals over integers.
	plainIntegers bool
	// omitted has the values that overflowing sums currently leave out, so that each is reported once. It follows from
	// the current rows and is not stored; see sumWithoutLargest.
	omitted map[omittedValue]bool
}

func newTotalOp(p *Pipeline, n *plan.Aggregate, next operator) *totalOp {
	o := &totalOp{p: p, node: n, keys: newKeys(p, n.Keys), calls: newCalls(n.Calls)}
	o.out.init(p, n.Out, next)
	o.args = make([][]*column.Column, len(n.Calls))
	o.pass = make([][]bool, len(n.Calls))

	allRetractable := true
	allIntTotals := true
	for i, c := range n.Calls {
		for _, a := range c.Args {
			o.args[i] = append(o.args[i], column.New(a.Type(), 0))
		}
		o.retractables = append(o.retractables, newRetractable(c, p.opt.Level))
		_, isInt := o.retractables[i].(*intTotal)
		allRetractable = allRetractable && o.retractables[i] != nil
		allIntTotals = allIntTotals && isInt
	}

	for i := range n.Keys {
		o.keyPos = append(o.keyPos, i)
	}
	o.plainIntegers = allIntTotals && len(n.Keys) == 0 && !slices.ContainsFunc(n.Calls, func(c plan.AggCall) bool {
		return c.Filter != nil || (len(c.Args) > 0 && c.Args[0].Type().Kind.Storage() != column.StoreI64)
	})

	switch {
	case allRetractable:
	case len(n.Keys) == 0:
		o.tree = newTree(o.calls)
	default:
		o.perGroup = o.calls.newAccs()
		widen(o.perGroup)
	}
	return o
}

// widen lets sums overflow temporarily while groups are merged. Only the final result has to fit, and no single row is
// to blame if it does not.
func widen(accs []agg.Accumulator) {
	for _, a := range accs {
		agg.Widen(a)
	}
}

func (o *totalOp) push(c *chunk) {
	o.ctx.Reset()
	o.keys.eval(&o.ctx, c.b, c.sel)
	o.calls.eval(&o.ctx, c.b, c.sel)
	if o.p.pushedInParts(&o.ctx, c, o.push) {
		return
	}

	if o.plainIntegers && c.del == nil && len(o.ctx.Errors) == 0 {
		o.replaceAll(c)
		o.changed = true
		return
	}

	for i, n := 0, c.rows(); i < n; i++ {
		r := c.row(i)
		failed := o.ctx.Failed(int32(r))
		o.replace(c, int32(r), c.ordinals[r], c.deleted(r) || failed)
	}
	o.p.refuseFailed(&o.ctx, c)
	o.changed = true
}

// replaceAll is the fast path of replace for a whole chunk without deletions. It needs o.plainIntegers.
func (o *totalOp) replaceAll(c *chunk) {
	rows := c.sel
	if rows == nil {
		for i := len(o.seq); i < c.b.Len; i++ {
			o.seq = append(o.seq, int32(i))
		}
		rows = o.seq[:c.b.Len]
	}

	if len(o.groupSizes) == 0 {
		o.keys.table.GroupRows(1, nil)
		o.grow(1)
	}

	// known says whether all inner keys of the chunk already contribute.
	known := true
	group := o.groupOf
	keys := c.ordinals
	for _, r := range rows {
		if key := int(keys[r]); key >= len(group) || group[key] < 0 {
			known = false
			o.reserve(key + 1)
			group = o.groupOf
		}
	}

	if o.views != nil {
		for _, r := range rows {
			o.views.before(keys[r])
		}
	}

	for i, t := range o.retractables {
		if len(o.args[i]) > 0 {
			t.(*intTotal).replaceAll(o.args[i][0], o.calls.args[i][0], group, keys, rows)
		}
	}
	o.touched[0] |= 1
	if known {
		return
	}

	// Add the new inner keys to the only group, and to each count(*).
	for _, r := range rows {
		key := keys[r]
		if group[key] >= 0 {
			continue
		}
		group[key] = 0
		o.groupSizes[0]++
		for i, t := range o.retractables {
			o.pass[i][key] = true
			if len(o.args[i]) == 0 {
				t.(*intTotal).n[0]++
			}
		}
	}
}

// replace retracts what an inner key has contributed. Unless gone is true, it then adds row r as the key's new
// contribution.
func (o *totalOp) replace(c *chunk, r, key int32, gone bool) {
	o.views.before(key)
	o.reserve(int(key) + 1)

	if g := o.groupOf[key]; g >= 0 {
		o.move(g, key, -1)
	}
	o.groupOf[key] = -1
	if o.tree != nil {
		o.tree.touch(key)
	}
	if gone {
		return
	}

	g := int32(0)
	if len(o.keys.exprs) > 0 {
		gids, _ := o.keys.groups(c, []int32{r}, notFull)
		if len(gids) == 0 {
			return
		}
		g = gids[0]
	} else {
		o.keys.table.GroupRows(1, o.gids)
	}

	o.grow(int(g) + 1)
	for i := range o.args {
		for j, col := range o.args[i] {
			setCell(col, int(key), o.calls.args[i][j], int(r))
		}
		o.pass[i][key] = o.calls.takesRow(i, r)
	}
	o.groupOf[key] = g
	o.move(g, key, 1)
}

// move adds the stored contribution of an inner key to group g if sign is 1, and retracts it if sign is -1.
func (o *totalOp) move(g, key int32, sign int64) {
	o.groupSizes[g] += int32(sign)
	o.touched[g>>6] |= 1 << (g & 63)
	for i, t := range o.retractables {
		if t != nil && o.pass[i][key] {
			t.move(g, o.args[i], int(key), sign)
		}
	}
}

// setCell copies row r of src to row i of dst. A nil src gives NULL.
func setCell(dst *column.Column, i int, src *column.Column, r int) {
	if src == nil || src.IsNull(r) {
		dst.Set(i, column.NullDatum)
		return
	}
	switch dst.Type.Kind.Storage() {
	case column.StoreI64:
		dst.ClearNull(i)
		dst.I64[i] = src.I64[r]
	case column.StoreF64:
		dst.ClearNull(i)
		dst.F64[i] = src.F64[r]
	default:
		dst.Set(i, src.Datum(r))
	}
}

// reserve makes room for a number of inner keys.
func (o *totalOp) reserve(keys int) {
	for len(o.groupOf) < keys {
		o.groupOf = append(o.groupOf, -1)
		for i := range o.args {
			for _, col := range o.args[i] {
				col.AppendNull()
			}
			o.pass[i] = append(o.pass[i], false)
		}
	}
}

// grow makes room for a number of outer groups.
func (o *totalOp) grow(groups int) {
	o.groupSizes = grown(o.groupSizes, groups)
	o.revs = grown(o.revs, groups)
	o.touched = grown(o.touched, (groups+63)/64)
	for _, t := range o.retractables {
		if t != nil {
			t.grow(groups)
		}
	}
	if o.perGroup != nil {
		growAccs(o.perGroup, groups)
	}
}

func (o *totalOp) wants() bool { return false }

// showsEmptyTotal reports whether a total without keys is due although no row has reached it.
func (o *totalOp) showsEmptyTotal() bool {
	hadReadings := o.p.hasData && o.p.corrects(feature.EmptyTotals)
	return o.overTable || hadReadings || o.p.totalsEmptyTables()
}

func (o *totalOp) endPass() {
	// A total without keys has its row even if no input has reached it, so that a count shows 0.
	if len(o.keyPos) == 0 && len(o.groupSizes) == 0 && o.showsEmptyTotal() {
		o.gids = o.keys.table.GroupRows(1, o.gids)
		o.grow(1)
		o.touched[0] = 1
		o.changed = true
	}

	if !o.changed {
		return
	}
	o.changed = false

	o.recompute()
	// Complete mode emits every group.
	for i := range o.touched {
		if o.p.mode == plan.Complete {
			o.touched[i] = ^uint64(0)
		}
	}

	eachBit(o.touched, func(g int32) {
		if int(g) < len(o.groupSizes) {
			o.emit(g)
		}
	})

	clear(o.touched)
	o.out.flush()
	o.dropEmptyGroups()
}

// omittedValue identifies a value that an overflowing sum leaves out.
type omittedValue struct {
	call       int
	group, key int32
}

// sumWithoutLargest returns the result of a sum that does not fit into a BIGINT. It leaves out the values of largest
// magnitude until the rest fit, and reports each of them once. One device that sends nonsense must not block the total
// of all others. The result depends only on the current rows, and not on their history.
func (o *totalOp) sumWithoutLargest(call int, g int32) int64 {
	t := o.retractables[call].(*intTotal)
	values := o.args[call][0]

	var keys []int32
	for k, of := range o.groupOf {
		// Only values beyond 32 bits are candidates, because fewer than 2^31 smaller ones always fit. In such a value,
		// the upper half is more than a repetition of the sign bit.
		if of == g && o.pass[call][k] && !values.IsNull(k) && values.I64[k]>>32 != values.I64[k]>>63 {
			keys = append(keys, int32(k))
		}
	}
	// ^x is -x-1, which serves as the magnitude of a negative value and cannot overflow.
	size := func(k int32) uint64 { return uint64(max(values.I64[k], ^values.I64[k])) }
	slices.SortStableFunc(keys, func(a, b int32) int { return cmp.Compare(size(b), size(a)) })

	// Retract them temporarily, to get the sum of the rest.
	n := 0
	for ; !t.fits(g); n++ {
		t.move(g, o.args[call], int(keys[n]), -1)
	}
	sum := int64(t.lo[g])

	was := o.takeOmitted(call, g)
	for _, k := range keys[:n] {
		t.move(g, o.args[call], int(k), 1)
		if o.omitted == nil {
			o.omitted = map[omittedValue]bool{}
		}
		x := omittedValue{call, g, k}
		o.omitted[x] = true
		if !slices.Contains(was, x) {
			arg := o.calls.list[call].Args[0]
			o.p.count.Failed++
			o.p.res.Failed = append(o.p.res.Failed, Refused{
				Reason: "expression",
				Err:    errSum,
				Detail: "a sum leaves this number out, because it does not fit into a BIGINT with the others",
				Schema: &column.Schema{Time: -1, Fields: []column.Field{{Name: arg.String(), Type: arg.Type()}}},
				Row:    []column.Datum{values.Datum(int(k))},
			})
		}
	}
	return sum
}

// takeOmitted removes and returns the omitted values of one sum in one group.
func (o *totalOp) takeOmitted(call int, g int32) (was []omittedValue) {
	for x := range o.omitted { // unordered: it is only looked up
		if x.call == call && x.group == g {
			was = append(was, x)
			delete(o.omitted, x)
		}
	}
	return was
}

// recompute brings the functions that are not retractable up to date.
func (o *totalOp) recompute() {
	if o.tree != nil {
		o.tree.update(&o.ctx, o)
	}
	if o.perGroup == nil {
		return
	}

	for g := range o.groupSizes {
		if o.isTouched(int32(g)) {
			clearAccs(o.perGroup, int32(g))
		}
	}

	for i, a := range o.perGroup {
		if o.retractables[i] != nil {
			continue
		}
		o.selectMembers(i, 0, len(o.groupOf))
		if len(o.gids) > 0 {
			a.Add(&o.ctx, o.gids, o.args[i], o.sel)
		}
	}
}

// tooLarge reports whether call i is an integer sum that overflows in group g.
func (o *totalOp) tooLarge(i int, g int32) bool {
	t, ok := o.retractables[i].(*intTotal)
	return ok && !t.fits(g)
}

func (o *totalOp) isTouched(g int32) bool { return o.touched[g>>6]&(1<<(g&63)) != 0 }

// selectMembers sets o.sel to the inner keys in [lo, hi) that count for call i, and o.gids to their outer groups. With
// o.perGroup, it skips the groups that have not changed.
func (o *totalOp) selectMembers(i, lo, hi int) {
	o.gids = o.gids[:0]
	o.sel = o.sel[:0]
	for k := lo; k < min(hi, len(o.groupOf)); k++ {
		g := o.groupOf[k]
		if g < 0 || !o.pass[i][k] {
			continue
		}
		if o.perGroup == nil || o.isTouched(g) {
			o.gids, o.sel = append(o.gids, o.groupOf[k]), append(o.sel, int32(k))
		}
	}
}

// emit builds the row of an outer group. A keyed group without inner keys is deleted, if it was ever emitted.
func (o *totalOp) emit(g int32) {
	if len(o.keyPos) > 0 && o.groupSizes[g] == 0 && o.revs[g] == 0 {
		return
	}

	e := &o.out
	e.keyCells(o.keys.table, g, o.keyPos)
	for i, t := range o.retractables {
		col := e.out.Cols[len(o.keyPos)+i]
		n := e.out.Len
		var err error
		switch {
		case !o.p.opt.Strict && o.tooLarge(i, g):
			col.AppendI64(o.sumWithoutLargest(i, g))
		case t != nil:
			o.takeOmitted(i, g)
			err = t.value(g, col)
		case o.tree != nil:
			err = o.tree.root[i].Value(0, col)
		default:
			err = o.perGroup[i].Value(g, col)
		}
		e.checked(col, n, err)
	}

	o.revs[g]++
	e.finish(len(o.keyPos), 0, 0, o.revs[g], len(o.keyPos) > 0 && o.groupSizes[g] == 0)
}

// dropEmptyGroups removes the outer groups that have lost their last inner key.
func (o *totalOp) dropEmptyGroups() {
	if len(o.keyPos) == 0 {
		return
	}
	for g, n := range o.groupSizes {
		if n == 0 && o.revs[g] > 0 && o.keys.table.Alive(int32(g)) {
			o.revs[g] = 0
			o.keys.table.Remove(int32(g))
		}
	}
}

// close forgets inner keys without emitting anything. They must include all keys of their outer groups.
func (o *totalOp) close(keys []int32) {
	for _, key := range keys {
		if int(key) < len(o.groupOf) && o.groupOf[key] >= 0 {
			o.views.before(key)
			o.move(o.groupOf[key], key, -1)
			o.groupOf[key] = -1
		}
	}
	clear(o.touched)
	o.dropEmptyGroups()
	maps.DeleteFunc(o.omitted, func(x omittedValue, _ bool) bool { return o.groupSizes[x.group] == 0 })
}

func (o *totalOp) size() (keys, bytes int64) {
	n := int64(len(o.groupOf))
	per := int64(5)
	for i := range o.args {
		per += 1 + 8*int64(len(o.args[i]))
	}
	return int64(len(o.groupSizes)), n*per + int64(o.keys.table.Bytes())
}

func (o *totalOp) saveOrLoad(f *fields) {
	f.table(o.keys.table)

	groups := len(o.revs)
	f.Pass(&groups)
	if f.R != nil {
		if !f.fits(groups == o.keys.table.Len()) {
			return
		}
		o.grow(groups)
	}
	for g := range o.revs {
		f.Pass(&o.revs[g])
	}

	f.rows(&o.views, len(o.groupOf), o.innerKeyFields)
	if f.R == nil || f.R.Err() != nil {
		return
	}

	o.recompute()
	clear(o.touched)

	// Rebuild o.omitted, and discard the reports: they were made before the state was saved.
	count := o.p.count
	failed := len(o.p.res.Failed)
	for i := range o.retractables {
		for g := range o.groupSizes {
			if o.tooLarge(i, int32(g)) {
				o.sumWithoutLargest(i, int32(g))
			}
		}
	}
	o.p.count = count
	o.p.res.Failed = o.p.res.Failed[:failed]
}

func (o *totalOp) traits() traits { return withState(o, openBlocks, graftUnsafe) }

func (o *totalOp) storedName() string { return "*stream.totalOp" }

// eachHeld finds nothing: the aggregate or table below retracts the device's rows.
func (o *totalOp) eachHeld(*lineage.Device, visitor) {}

// keyExpiry is nil: a key leaves when the aggregate or table below retracts it.
func (o *totalOp) keyExpiry() expiring { return nil }

// innerKeyFields saves or loads the contribution of inner key k. A load also adds it to its group.
func (o *totalOp) innerKeyFields(f *fields, k int) {
	if f.R != nil {
		o.reserve(k + 1)
	}

	g := o.groupOf[k]
	codec.As[int64](&f.Fields, &g)
	if (f.R != nil && !f.fits(g >= -1 && int(g) < len(o.groupSizes))) || g < 0 {
		return
	}

	for i := range o.args {
		f.Pass(&o.pass[i][k])
		for _, col := range o.args[i] {
			f.cell(col, k)
		}
	}
	if f.R == nil {
		return
	}

	o.groupOf[k] = g
	o.move(g, int32(k), 1)
	if o.tree != nil {
		o.tree.touch(int32(k))
	}
}
