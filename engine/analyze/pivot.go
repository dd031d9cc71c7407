package analyze

import (
	"cmp"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
	"signalbox/internal/lists"
)

// pivoting holds the state of one PIVOT while it is planned.
type pivoting struct {
	a      *analyzer
	p      *sql.Pivot
	scope  scope
	in     *rel
	on     []int       // ordinals of the columns after FOR
	groups []int       // ordinals of the grouping columns: those that neither FOR nor an aggregate reads
	calls  []*sql.Call // the aggregates
}

// pivot plans PIVOT: rows are grouped by the columns that it does not name.
func (a *analyzer) pivot(in *rel, p *sql.Pivot, sc scope) *rel {
	if plan.IsStreaming(in.node) {
		panic(fail(p.Pos, "_LEGACY_ERROR_TEMP_3102", "42KDE",
			"PIVOT of a stream is not possible; write one aggregate with FILTER (WHERE …) for each column"))
	}

	v := &pivoting{a: a, p: p, scope: sc, in: in}
	v.classifyColumns()
	perRow := v.grouped(in, append(slices.Clone(v.groups), v.on...),
		lists.Map(p.Items, func(it sql.SelectItem) sql.Expr { return it.Expr }))
	if v.aggregatesFirst(perRow) {
		return v.spread(perRow).renamed(p.Alias)
	}
	return v.direct().renamed(p.Alias)
}

// classifyColumns fills in v.on, v.calls and v.groups.
func (v *pivoting) classifyColumns() {
	b := &binder{a: v.a, scope: v.scope, rel: v.in, clause: "PIVOT"}
	used := make([]bool, v.in.width())
	for _, e := range v.p.For {
		x := b.bind(e)
		i, plain := expr.ColumnOrdinal(x)
		if !plain {
			panic(fail(e.Position(), "DATATYPE_MISMATCH.UNEXPECTED_INPUT_TYPE", "42K09", "FOR takes the name of a column"))
		}
		used[i] = true
		v.on = append(v.on, i)
	}

	for _, it := range v.p.Items {
		calls := findCalls(it.Expr, isAggregate)
		if len(calls) == 0 {
			panic(fail(it.Pos, "_LEGACY_ERROR_TEMP_1006", "", "PIVOT needs an aggregate, like sum(x)"))
		}
		v.calls = append(v.calls, calls...)
		for _, c := range calls {
			for _, e := range children(c) {
				if _, star := e.(*sql.Star); !star {
					plan.EachColumn(b.bind(e), func(i int) { used[i] = true })
				}
			}
		}
	}

	for i, at := range v.in.attrs {
		if !used[i] && !at.hidden {
			v.groups = append(v.groups, i)
		}
	}
}

// grouped plans SELECT keys, exprs GROUP BY keys.
func (v *pivoting) grouped(in *rel, keys []int, exprs []sql.Expr) *rel {
	sel := &sql.Select{Pos: v.p.Pos, From: planned{rel: in}}
	for _, k := range keys {
		ref := v.ref(in, k)
		sel.Items = append(sel.Items, sql.SelectItem{Pos: v.p.Pos, Expr: ref, Alias: in.attrs[k].name})
		if sel.GroupBy == nil {
			sel.GroupBy = &sql.GroupBy{Pos: v.p.Pos}
		}
		sel.GroupBy.Exprs = append(sel.GroupBy.Exprs, ref)
	}

	for _, e := range exprs {
		sel.Items = append(sel.Items, sql.SelectItem{Pos: e.Position(), Expr: e})
	}
	return v.a.nested.query(&sql.Query{Pos: v.p.Pos, Body: sel}, v.scope)
}

func (v *pivoting) ref(in *rel, at int) sql.Expr {
	return &ordinalRef{Ident: &sql.Ident{Pos: v.p.Pos, Parts: []string{in.attrs[at].name}}, at: at}
}

// aggregatesFirst reports whether Spark aggregates before it spreads the values over columns, which it does if all
// results are numeric or boolean. The difference is visible: if a group has no rows for a value, its count is then NULL
// rather than 0.
func (v *pivoting) aggregatesFirst(perRow *rel) bool {
	return !slices.ContainsFunc(perRow.attrs[len(v.groups)+len(v.on):], func(at attr) bool {
		return !at.typ.Kind.IsNumeric() && at.typ.Kind != column.Boolean
	})
}

// condition returns the condition that the FOR columns equal the values of one entry of IN. on holds the ordinals of
// those columns in the relation.
func (v *pivoting) condition(in *rel, on []int, val sql.PivotValue) sql.Expr {
	if len(val.Exprs) != len(on) {
		panic(fail(val.Pos, "PIVOT_VALUE_DATA_TYPE_MISMATCH", "42K09",
			"IN has %d values here, FOR has %d columns", len(val.Exprs), len(on)))
	}

	var out sql.Expr
	for i, e := range val.Exprs {
		t := in.attrs[on[i]].typ
		same := &sql.IsDistinct{
			Pos: val.Pos,
			Not: true,
			L:   v.ref(in, on[i]),
			R:   &sql.Cast{Pos: val.Pos, X: e, Type: sql.TypeName{Pos: val.Pos, Type: t}},
		}
		if out == nil {
			out = same
			continue
		}
		out = &sql.Binary{Pos: val.Pos, Op: "and", L: out, R: same}
	}
	return out
}

// spread turns perRow, which has one row for each group and FOR value, into one row for each group with columns for
// each entry of IN.
func (v *pivoting) spread(perRow *rel) *rel {
	g := len(v.groups)
	var keys, on []int
	for i := range perRow.attrs[:g] {
		keys = append(keys, i)
	}
	for i := range v.on {
		on = append(on, g+i)
	}

	var exprs []sql.Expr
	for _, val := range v.p.Values {
		cond := v.condition(perRow, on, val)
		for i := range v.p.Items {
			exprs = append(exprs, &sql.Call{Pos: val.Pos, Name: "any_value", Args: []sql.Expr{v.ref(perRow, g+len(on)+i)}, Filter: cond})
		}
	}
	return v.nameColumns(v.grouped(perRow, keys, exprs))
}

// direct computes each aggregate once for each entry of IN, with NULL arguments in the rows that do not match the
// entry.
func (v *pivoting) direct() *rel {
	var perValue []sql.Expr
	for _, val := range v.p.Values {
		cond := v.condition(v.in, v.on, val)
		for _, c := range v.calls {
			perValue = append(perValue, onlyIf(c, cond))
		}
	}

	sums := v.grouped(v.in, v.groups, perValue)
	exprs := sums.columns()[:len(v.groups):len(v.groups)]
	attrs := slices.Clone(sums.attrs[:len(v.groups)])

	for i := range v.p.Values {
		b := &binder{a: v.a, scope: v.scope, rel: &rel{}, calls: map[*sql.Call]expr.Expr{}}
		// After the grouping columns, sums has all aggregates for the first entry of IN, then all for the second, and
		// so on.
		for k, c := range v.calls {
			b.calls[c] = sums.column(len(v.groups) + i*len(v.calls) + k)
		}
		for _, it := range v.p.Items {
			x := b.bind(it.Expr)
			exprs = append(exprs, x)
			attrs = append(attrs, attr{typ: x.Type()})
		}
	}

	out := sums.project(exprs, attrs)
	v.a.mark(out.node, v.p.Pos)
	return v.nameColumns(out)
}

// onlyIf returns a copy of an aggregate whose arguments are NULL where the condition does not hold.
func onlyIf(c *sql.Call, cond sql.Expr) *sql.Call {
	out := *c
	out.Args = nil
	switch c.Name {
	case "first", "first_value", "last", "last_value":
		out.Nulls = "ignore"
	}

	for i, arg := range c.Args {
		// The percentage and the further arguments of a percentile are parameters, not values of the rows.
		if i > 0 && strings.Contains(c.Name, "percentile") {
			out.Args = append(out.Args, arg)
			continue
		}
		if _, star := arg.(*sql.Star); star {
			arg = &sql.Literal{Pos: c.Pos, Kind: sql.LitInt, Text: "1"}
		}
		out.Args = append(out.Args, &sql.Case{Pos: c.Pos, Whens: []sql.When{{Cond: cond, Then: arg}}})
	}
	return &out
}

// nameColumns gives each result column the name of its IN value, followed by that of its aggregate if there are several.
func (v *pivoting) nameColumns(r *rel) *rel {
	out := r.project(r.columns(), slices.Clone(r.attrs))
	at := len(v.groups)
	for i, g := range v.groups {
		out.attrs[i].table = v.in.attrs[g].table
	}

	for _, val := range v.p.Values {
		name := v.valueName(val)
		for _, it := range v.p.Items {
			out.attrs[at].name = name
			if len(v.p.Items) > 1 {
				out.attrs[at].name = name + "_" + cmp.Or(it.Alias, outputName(it))
			}
			at++
		}
	}

	out.node.(*plan.Project).Out = out.schema(-1)
	v.a.mark(out.node, v.p.Pos)
	return out
}

// valueName returns the alias of an entry of IN, or else the text of its values.
func (v *pivoting) valueName(val sql.PivotValue) string {
	var texts []string
	for _, e := range val.Exprs {
		x := (&binder{a: v.a, scope: v.scope, rel: v.in, clause: "PIVOT"}).bind(e)
		if !plan.IsConstant(x) {
			panic(fail(e.Position(), "NON_LITERAL_PIVOT_VALUES", "42K08", "IN of PIVOT takes constants"))
		}
		x = checked(e.Position())(expr.Cast(x, column.Of(column.String), false))
		d := datum(e.Position(), x)
		text := d.S
		if d.Null {
			text = "null"
		}
		texts = append(texts, text)
	}

	switch {
	case val.Name != "":
		return val.Name
	case len(texts) == 1:
		return texts[0]
	}
	return "{" + strings.Join(texts, ", ") + "}"
}
