package analyze

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
	"signalbox/internal/lists"
)

// This file has the features of PostgreSQL and TimescaleDB that go beyond scalar functions. They only apply to a query
// with a Dialect.

// wholeRow resolves the name of a table as a struct of its columns. The struct is NULL if all columns are NULL, as in
// an unmatched row of an outer join.
func (b *binder) wholeRow(e *sql.Ident) (expr.Expr, bool) {
	if b.a.dialect == nil || b.rel == nil || b.group != nil || len(e.Parts) != 1 {
		return nil, false
	}

	var fields, nulls []expr.Expr
	for i, at := range b.rel.attrs {
		if at.table != "" && sameTable(at.table, e.Parts[0]) {
			x := expr.NewColumn(i+b.shift, at.name, at.typ)
			fields = append(fields, stringLiteral(at.name), x)
			nulls = append(nulls, call(e.Pos, "isnull", x))
		}
	}

	if fields == nil {
		return nil, false
	}
	return call(e.Pos, "case", call(e.Pos, "not", plan.JoinAnd(nulls)), call(e.Pos, "named_struct", fields...)), true
}

// sortedOutput resolves a bare name in ORDER BY as an output column, also where a grouping key has that name.
func (b *binder) sortedOutput(e sql.Expr) (expr.Expr, bool) {
	id, ok := e.(*sql.Ident)
	if b.a.dialect == nil || !b.namesFirst || !ok || len(id.Parts) > 1 {
		return nil, false
	}
	if !slices.ContainsFunc(b.order, func(o sql.SortItem) bool { return o.Expr == e }) {
		return nil, false
	}
	return b.alias(id)
}

// prefersInput reports whether a name means an input column even if an output column has the same name. In a dialect
// this holds for every name that sortedOutput does not resolve.
func (b *binder) prefersInput(e *sql.Ident) bool {
	if b.a.dialect == nil || b.rel == nil {
		return false
	}
	found, _ := b.rel.lookup(e.Parts)
	return len(found) > 0
}

// These are the names of the calls and windows that a Dialect writes into a query for the analyser. The dialect must be
// able to bind SetOf, Gapfill and gapfillBuckets.
const (
	// SetOf(array) returns a row for each element. Several in one select list advance together.
	SetOf = "dialect.set_of"
	// Gapfill(bucket, all buckets) is a grouping key that equals bucket. Missing buckets get a row of NULL aggregates.
	Gapfill = "dialect.gapfill"
	// gapfillBuckets(bucket, all buckets) is a constant array of the buckets, distinct and ascending.
	gapfillBuckets = "dialect.gapfill_buckets"
	// GapfillBucket() is the bucket of the current row.
	GapfillBucket = "dialect.gapfill_bucket"
	// GapfillBefore and GapfillAfter are windows from the current bucket to the start and to the end of its series.
	GapfillBefore = "dialect.gapfill_before"
	GapfillAfter  = "dialect.gapfill_after"
)

func callsNamed(name string, in []sql.Expr) (out []*sql.Call) {
	for _, e := range in {
		out = append(out, findCalls(e, func(c *sql.Call) bool { return c.Name == name })...)
	}
	return out
}

// setFunctions expands the set-returning functions of the select list. Shorter sets are padded with NULL.
func (s *selection) setFunctions() {
	if s.a.dialect == nil {
		return
	}
	calls := callsNamed(SetOf, s.expressions())
	if len(calls) == 0 {
		return
	}

	var arrays []expr.Expr
	var more []attr
	for _, c := range calls {
		x := s.b.bind(c.Args[0])
		arrays = append(arrays, x)
		more = append(more, attr{typ: *x.Type().Elem, hidden: true})
	}

	pos := calls[0].Pos
	first := s.b.rel.width()
	n := &plan.Explode{Array: arrays[0]}
	if len(arrays) > 1 {
		n.Array = call(pos, "arrays_zip", arrays...)
		n.Inline = true
	}
	s.b.rel = s.a.exploded(s.b.rel, n, pos, more...)

	for i, c := range calls {
		s.b.calls[c] = s.b.rel.column(first + i)
	}
}

// gapfill adds the missing buckets to each series of an aggregation. A series is one value of the other grouping keys.
func (s *selection) gapfill() {
	if s.a.dialect == nil {
		return
	}
	calls := callsNamed(Gapfill, append(s.groupExprs(), s.expressions()...))
	if len(calls) == 0 {
		return
	}

	// The other grouping keys identify a series.
	pos, bucket := calls[0].Pos, s.gapfillKey(calls)
	var series []int
	for i := range s.b.group.cols {
		if i != bucket {
			series = append(series, i)
		}
	}

	all := (&binder{a: s.a, clause: "the range of time_bucket_gapfill"}).bind(calls[0].Args[1])
	buckets, _ := expr.Constant(checked(pos)(s.a.dialect.Call(gapfillBuckets, s.b.rel.column(bucket), all)))
	n := &plan.FillGaps{Input: s.b.rel.node, Series: series, Bucket: bucket}
	n.Buckets = lists.Map(buckets.L, func(d column.Datum) int64 { return d.I })
	s.a.mark(n, pos)
	s.b.rel = s.b.rel.over(n)
	for _, c := range callsNamed(GapfillBucket, s.expressions()) {
		s.b.calls[c] = s.b.rel.column(bucket)
	}

	// Define the windows that look backwards and forwards in a series.
	ref := func(at int) sql.Expr {
		return &ordinalRef{Ident: &sql.Ident{Pos: pos, Parts: []string{"key"}}, at: at, aboveAggregate: true}
	}
	sel := *s.sel // change a copy, because the syntax of a common table expression is planned once for each use
	for _, name := range []string{GapfillBefore, GapfillAfter} {
		spec := &sql.WindowSpec{Pos: pos, Order: []sql.SortItem{{Pos: pos, Expr: ref(bucket), Desc: name == GapfillAfter}}}
		for _, at := range series {
			spec.Partition = append(spec.Partition, ref(at))
		}
		sel.Windows = append(slices.Clip(sel.Windows), sql.NamedWindow{Pos: pos, Name: name, Spec: spec})
	}
	s.sel = &sel
}

// gapfillKey returns the one grouping key that all calls stand for.
func (s *selection) gapfillKey(calls []*sql.Call) (key int) {
	for i, c := range calls {
		at := -1
		if g := s.b.group; g != nil && g.id == nil {
			at = slices.Index(g.texts, g.input.bind(c).String())
		}
		if at < 0 || (i > 0 && at != key) {
			panic(unsupported(c.Pos, "this use of time_bucket_gapfill", "make one call of it a key of a plain GROUP BY"))
		}
		key = at
	}
	return key
}
