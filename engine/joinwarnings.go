package engine

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/engine/plan/joinside"
	"signalbox/internal/feature"
)

// manyComparisons is the number of static rows per reading above which a join gets a warning.
const manyComparisons = 100

// WarnOfCostlyJoins warns about joins that need unnecessary CPU time or state. It checks the tables and rules that the
// change declares, and those that read a static table which gets new rows. Call it after SetRows. It may run
// concurrently with Apply.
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

// touches reports whether the plan changes the named declaration, or loads new rows into one of the tables in reads.
func (p *Plan) touches(kind ddl.Kind, name string, reads []string) bool {
	declared := func(s *ddl.Step) bool { return s.Name == name && s.Effect != ddl.Unchanged }
	read := func(t tableRows) bool {
		return slices.ContainsFunc(reads, func(name string) bool { return p.next.find(name) == t.table })
	}
	return slices.ContainsFunc(p.StepsOf(kind, name), declared) || slices.ContainsFunc(p.rows, read)
}

func (p *Plan) warnOfJoins(kind ddl.Kind, name string, root plan.Node) {
	_, recomputed := root.(*plan.Recompute) // The joins of such a query keep no state.
	var visit func(n plan.Node)
	visit = func(n plan.Node) {
		warning := ""
		switch j, ok := n.(*plan.Join); {
		case ok && len(j.Params) > 0:
			// The right side of a correlated join cannot be computed without a row of the left side.
			visit(j.Left)
			return
		case !ok || !plan.IsStreaming(j):
		case !plan.IsStreaming(j.Left) || !plan.IsStreaming(j.Right):
			warning = p.comparisonWarning(j)
		case !recomputed && !j.Evicts():
			warning = "its join of two streams has no time bound, so readings stay in state until MaxStateBytes is " +
				"reached; give both streams a WATERMARK, and add a lower and an upper bound to ON, " +
				"such as b.time BETWEEN a.time AND a.time + INTERVAL 1 HOUR"
			if j.Kind == plan.Left || j.Kind == plan.Right || j.Kind == plan.Full {
				warning += "; until then, rows without a match may never be emitted"
			}
			if len(plan.Aggregates(j)) > 0 {
				warning += "; to give an aggregated side a WATERMARK, declare it as a table of its own"
			}
		}

		if warning != "" {
			// A declaration that only reads new rows has no step yet.
			p.Step(kind, name)
			p.Warn(kind, name, warning)
		}

		for _, in := range plan.ExecutedInputs(n) {
			visit(in)
		}
	}

	visit(root)
}

// comparisonWarning returns a warning if a join compares each reading with many static rows, and "" otherwise.
func (p *Plan) comparisonWarning(j *plan.Join) string {
	remedy := "add an equality to ON, or a condition that has an index: geo_distance(…) <= metres, geo_within(…), " +
		"or a value between two columns"
	if plan.IndexOf(j) != nil {
		if feature.At(p.level).Has(feature.JoinIndexes) {
			return ""
		}
		remedy = "it gets an index when every node runs this release"
	}
	if j.NullAware {
		remedy = "write EXISTS or NOT EXISTS with an equality instead of IN"
	}

	spec := joinside.Of(j)
	side := p.sideOf(spec)
	if side.Err != nil {
		// The side either reads a streaming table, whose size is unknown, or fails, and rows will be rejected with that
		// error.
		return ""
	}

	n := side.RowsPerKey()
	if n <= manyComparisons {
		return ""
	}

	var tables []string
	for s := range plan.Scans(spec.Node) {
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

// staticRows is a batch.Source for the rows that a static table has after the change.
func (p *Plan) staticRows(s *plan.Scan) ([]*column.Batch, error) {
	r := p.next.find(s.Table)
	if r == nil || r.Kind != ddl.KindStatic {
		return nil, fmt.Errorf("%s is not a static table", s.Table)
	}

	p.e.mu.Lock()
	rows := r.CurrentRows()
	if p.Brings(r.Name) {
		// The first Frozen is called under the lock. The second is a method value, which is called below.
		rows = p.rowsAfter(r).Frozen().Frozen
	}
	p.e.mu.Unlock()
	return []*column.Batch{rows()}, nil
}

// sideOf returns a prepared side, or else builds one that it does not put in the shared pool. If a dry run left a side
// behind on one node, that node would propose the change before the other nodes have built theirs.
func (p *Plan) sideOf(spec joinside.Spec) *joinside.Side {
	if !plan.Any(spec.Node, p.next.varies) {
		if side := p.sides.get(spec); side != nil && side.Err == nil {
			return side
		}
	}
	spec.Shape = nil // no index is needed
	return joinside.Build(spec, feature.At(Level), func(n plan.Node) (*column.Batch, error) {
		return batch.RunNode(n, p.staticRows, batch.Options{MaxRows: MaxStaticRows})
	})
}
