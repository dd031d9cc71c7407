package engine

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/engine/agg"
	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/expr"
	"signalbox/engine/lists"
	"signalbox/engine/plan"
)

// manyComparisons is the number of static rows per reading above which a join gets a warning.
const manyComparisons = 100

// WarnOfCostlyJoins warns about joins whose time or state grows without need, in the tables and rules that the change
// declares or brings rows for. Call it after SetRows; it may run beside Apply.
func (p *Plan) WarnOfCostlyJoins() {
	for _, r := range p.Next.Relations {
		if r.Kind == ddl.KindStreaming && p.touches(r.Kind, r.Name, r.Reads) {
			p.warnOfJoins(r.Kind, r.Name, r.Query.Root)
		}
	}
	for _, r := range p.Next.Rules {
		if p.touches(ddl.KindAlert, r.ID(), r.Reads) {
			p.warnOfJoins(ddl.KindAlert, r.ID(), r.Query.Root)
		}
	}
}

func (p *Plan) touches(kind ddl.Kind, name string, reads []string) bool {
	declared := func(s ddl.Step) bool { return s.Kind == kind && s.Name == name && s.Effect != ddl.Unchanged }
	read := func(t tableRows) bool {
		return slices.ContainsFunc(reads, func(name string) bool { return p.next.find(name) == t.table })
	}
	return slices.ContainsFunc(p.Steps, declared) || slices.ContainsFunc(p.rows, read)
}

func (p *Plan) warnOfJoins(kind ddl.Kind, name string, root plan.Node) {
	_, recomputed := root.(*plan.Recompute) // its joins keep no state
	var visit func(n plan.Node)
	visit = func(n plan.Node) {
		warning := ""
		switch j, ok := n.(*plan.Join); {
		case !ok || !plan.IsStreaming(j):
		case !plan.IsStreaming(j.Left) || !plan.IsStreaming(j.Right):
			warning = p.comparisonWarning(j)
		case !recomputed && !j.Evicts():
			warning = "its join of two streams has no time bound, so readings stay in state until MaxStateBytes is " +
				"reached; give both streams a WATERMARK, and add a lower and an upper bound to ON, " +
				"such as b.time BETWEEN a.time AND a.time + INTERVAL 1 HOUR"
		}
		if warning != "" {
			p.Step(kind, name) // one that only reads new rows has none yet
			p.Warn(kind, name, warning)
		}
		for _, in := range plan.ExecutedInputs(n) {
			visit(in)
		}
	}
	visit(root)
}

// comparisonWarning is about a join of a stream with static tables; "" = it is cheap.
func (p *Plan) comparisonWarning(j *plan.Join) string {
	remedy := "add an equality to ON, or a condition that has an index: geo_distance(…) <= metres, geo_within(…), " +
		"or a value between two columns"
	if plan.IndexOf(j) != nil {
		if FeatureJoinIndexes.At(p.level) {
			return ""
		}
		remedy = "it gets an index when every node runs this release"
	}
	side, keys := j.Right, j.RightKeys
	if plan.IsStreaming(side) {
		side, keys = j.Left, j.LeftKeys
	}
	if j.NullAware {
		keys = keys[:len(keys)-j.InKeys]
		remedy = "write EXISTS or NOT EXISTS with an equality instead of IN"
	}
	rows, err := batch.RunNode(side, p.staticRows, batch.Options{MaxRows: MaxStaticRows})
	if err != nil {
		return "" // it reads a streaming table, whose size is not known, or its rows will be rejected with the cause
	}
	n := rowsPerKey(rows, keys, j.NullSafe)
	if n <= manyComparisons {
		return ""
	}
	var tables []string
	for s := range plan.Scans(side) {
		if !slices.Contains(tables, s.Table) {
			tables = append(tables, s.Table)
		}
	}
	of := strings.Join(tables, " and ")
	if of != "" {
		of = " of " + of
	}
	return fmt.Sprintf("its join compares each reading with about %d rows%s; %s", n, of, remedy)
}

// staticRows are the rows that a static table has after the change.
func (p *Plan) staticRows(s *plan.Scan) ([]*column.Batch, error) {
	r := p.next.find(s.Table)
	if r == nil || r.Kind != ddl.KindStatic {
		return nil, fmt.Errorf("%s is not a static table", s.Table)
	}
	if i := slices.IndexFunc(p.rows, func(t tableRows) bool { return t.table == r }); i >= 0 {
		return []*column.Batch{p.rows[i].rows}, nil
	}
	p.e.mu.Lock()
	defer p.e.mu.Unlock()
	return []*column.Batch{r.Rows}, nil
}

// rowsPerKey is how many rows share the key of a row, on average.
func rowsPerKey(rows *column.Batch, keys []expr.Expr, nullSafe []bool) int {
	if rows.Len == 0 {
		return 0
	}
	var ctx expr.Context
	cols := lists.Map(keys, func(k expr.Expr) *column.Column { return k.Eval(&ctx, rows, nil) })
	table := agg.NewGroupTable(lists.Map(keys, expr.Expr.Type))
	groups := table.Groups(cols, batch.Ordinals(rows.Len), nil)
	sizes := make([]int64, table.Len())
	for row, g := range groups {
		if !batch.NullKey(nullSafe, cols, row) {
			sizes[g]++
		}
	}
	var pairs, matchable int64
	for _, size := range sizes {
		pairs += size * size
		matchable += size
	}
	return int(pairs / max(matchable, 1))
}
