package stream

import (
	"cmp"
	"slices"

	"signalbox/engine/agg"
	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/internal/lists"
)

// grouping is the part that paneOp, sessionOp and keyedOp share: it evaluates the keys and the function arguments of a
// chunk.
type grouping struct {
	stateLimit
	p     *Pipeline
	ctx   expr.Context
	keys  *keys
	calls *calls

	// bad and rows are scratch space for selections.
	bad  []int32
	rows []int32

	// refilled is set if Pipeline.Refill has changed the groups since the last pass.
	refilled bool
}

// newGrouping returns the grouping of the aggregate n by keys, which may be a subset of n.Keys. If the input can be
// revised, it adds a hidden count as the last call.
func newGrouping(p *Pipeline, n *plan.Aggregate, keys []expr.Expr) grouping {
	list := n.Calls
	if n.Revised {
		list = withCount(list)
	}
	g := grouping{p: p, keys: newKeys(p, keys), calls: newCalls(list)}
	g.keys.collects = n.Revised || slices.ContainsFunc(g.calls.newAccs(), agg.Collects)
	return g
}

// fill adds stored rows to accumulators, to rebuild their groups. gids has the group of each row of c.
func (g *grouping) fill(c *chunk, gids []int32, into []agg.Accumulator) {
	if len(gids) == 0 {
		return
	}

	g.ctx.Reset()
	g.calls.eval(&g.ctx, c.b, nil)
	gids, sel, added := g.calls.admit(g.p, &g.ctx, c, into, gids, nil)
	g.calls.add(&g.ctx, into, gids, sel, added)
	g.p.refuseFailed(&g.ctx, c)
}

// eval evaluates the keys and the arguments. It returns the rows to aggregate, which excludes deletions and rows on
// which an expression failed. If done is true, the chunk was too large and push has already processed it in parts.
func (g *grouping) eval(c *chunk, push func(*chunk)) (sel []int32, done bool) {
	g.keys.eval(&g.ctx, c.b, c.sel)
	g.calls.eval(&g.ctx, c.b, c.sel)
	if g.p.pushedInParts(&g.ctx, c, push) {
		return nil, true
	}

	sel = g.p.dropFailed(&g.ctx, c, c.sel, &g.bad)
	g.ctx.Errors = g.ctx.Errors[:0]
	return dropDeleted(c, sel, &g.rows), false
}

// calls holds the function calls of an aggregate, and their evaluated arguments for the current chunk.
type calls struct {
	list []plan.AggCall

	// These are indexed by call.
	args [][]*column.Column
	pass [][]bool  // by row: whether the FILTER keeps it; nil if it keeps all rows
	sels [][]int32 // the rows that the FILTER keeps

	// from lists the functions of the state that is about to be loaded. It is nil if they are the same as list.
	from []Saved

	// gids and sel are scratch space for rowsOf.
	gids []int32
	sel  []int32

	admission admission
}

func newCalls(list []plan.AggCall) *calls {
	k := &calls{
		list: list,
		args: make([][]*column.Column, len(list)),
		pass: make([][]bool, len(list)),
		sels: make([][]int32, len(list)),
	}
	k.findGuards()
	return k
}

// eval evaluates the FILTER of each call for the rows of sel, and its arguments for the rows that pass.
func (k *calls) eval(ctx *expr.Context, b *column.Batch, sel []int32) {
	for i := range k.list {
		call := &k.list[i]
		rows := sel
		if call.Filter != nil {
			cond := call.Filter.Eval(ctx, b, sel)
			k.sels[i] = batch.Truths(cond, sel, b.Len, k.sels[i])
			if len(k.sels[i]) == selLen(sel, b.Len) {
				k.pass[i] = nil
			} else {
				rows = k.sels[i]
				k.pass[i] = clearedBools(k.pass[i], b.Len)
				for _, r := range rows {
					k.pass[i][r] = true
				}
			}
		}

		k.args[i] = k.args[i][:0]
		for _, a := range call.Args {
			k.args[i] = append(k.args[i], a.Eval(ctx, b, rows))
		}
	}
}

// add adds the rows of sel to their groups gids in accs. If added is true, it skips the guarded calls, which already
// have the rows from admit.
func (k *calls) add(ctx *expr.Context, accs []agg.Accumulator, gids, sel []int32, added bool) {
	guards := k.admission.guards
	for i, acc := range accs {
		if added && len(guards) > 0 && guards[0] == i {
			guards = guards[1:]
			continue
		}

		if g, s := k.rowsOf(i, gids, sel); len(g) > 0 {
			acc.Add(ctx, g, k.args[i], s)
		}
	}
}

// rowsOf narrows gids and sel to the rows that pass the FILTER of call i. The result is valid until the next call.
func (k *calls) rowsOf(i int, gids, sel []int32) (g, s []int32) {
	if k.pass[i] == nil {
		return gids, sel
	}
	k.gids, k.sel = emptySel(k.gids), emptySel(k.sel)
	for j, n := 0, len(gids); j < n; j++ {
		if r := rowAt(sel, j); k.pass[i][r] {
			k.gids, k.sel = append(k.gids, gids[j]), append(k.sel, r)
		}
	}
	return k.gids, k.sel
}

func (k *calls) newAccs() []agg.Accumulator {
	out := make([]agg.Accumulator, len(k.list))
	for i := range k.list {
		out[i] = k.list[i].Func.New()
	}
	return out
}

func growAccs(accs []agg.Accumulator, n int) {
	for _, a := range accs {
		a.Grow(n)
	}
}

func clearAccs(accs []agg.Accumulator, g int32) {
	for _, a := range accs {
		a.Clear(g)
	}
}

func bytesOf(accs []agg.Accumulator) int {
	n := 0
	for _, a := range accs {
		n += a.Bytes()
	}
	return n
}

// keys evaluates key expressions and maps each distinct key to a group, within the limits of the query. A group is a
// small integer (a gid) that indexes the operator's state. The numbers of removed groups are reused.
type keys struct {
	p     *Pipeline
	exprs []expr.Expr
	table *agg.GroupTable
	cols  []*column.Column // the values of exprs for the current chunk

	// These are scratch space for groups.
	gids []int32
	one  []int32
	sel  []int32

	// collects is set if the groups grow with every row, so that a full state must also refuse rows of known keys.
	collects bool
}

func newKeys(p *Pipeline, exprs []expr.Expr) *keys {
	return &keys{p: p, exprs: exprs, table: agg.NewGroupTable(lists.Map(exprs, expr.Expr.Type))}
}

// notFull is the argument of keys.groups for a caller that does not have it enforce MaxStateBytes.
const notFull = false

func (k *keys) eval(ctx *expr.Context, b *column.Batch, sel []int32) {
	k.cols = k.cols[:0]
	for _, x := range k.exprs {
		k.cols = append(k.cols, x.Eval(ctx, b, sel))
	}
}

// groups returns the group of each row of sel, and creates the groups of new keys. It refuses rows that would exceed
// max_keys, and leaves them out of both results. If full is true, the state exceeds max_state_bytes and takes no new
// keys.
func (k *keys) groups(c *chunk, sel []int32, full bool) (gids, rows []int32) {
	n := selLen(sel, c.b.Len)
	if full && k.collects {
		for i := range n {
			k.p.refuseForLimit(c, int(rowAt(sel, i)),
				"the query keeps values of every row, and they take more than its max_state_bytes; group by a time window, or keep fewer values")
		}
		return nil, emptySel(k.sel)
	}

	if len(k.exprs) == 0 {
		k.gids = k.table.GroupRows(n, k.gids)
		return k.gids, sel
	}

	// If there is room even for a new key in every row, look up all rows at once.
	if !full && k.table.Live()+n <= k.p.maxKeys() {
		k.gids = k.table.Groups(k.cols, sel, k.gids)
		return k.gids, sel
	}

	// Near a limit, go row by row: known keys are accepted, and new ones only while there is room.
	if sel == nil {
		sel = allRows(n)
	}
	k.gids, k.sel = emptySel(k.gids), emptySel(k.sel)
	for _, r := range sel {
		k.one = k.table.Find(k.cols, []int32{r}, k.one)
		if k.one[0] < 0 && !full && k.table.Live() < k.p.maxKeys() {
			k.one = k.table.Groups(k.cols, []int32{r}, k.one)
		}
		if k.one[0] < 0 {
			k.p.refuseForLimit(c, int(r), k.limitMessage(full))
			continue
		}
		k.gids, k.sel = append(k.gids, k.one[0]), append(k.sel, r)
	}
	return k.gids, k.sel
}

func (p *Pipeline) maxKeys() int { return *cmp.Or(p.opt.CurrentMaxKeys, &p.opt.MaxKeys) }

// limitMessage explains why a new key was refused.
func (k *keys) limitMessage(full bool) string {
	if full {
		return "the query holds more than its max_state_bytes; raise the limit, or group by fewer values"
	}
	return "the query holds its max_keys groups; raise the limit, or group by fewer values"
}
