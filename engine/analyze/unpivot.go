package analyze

import (
	"errors"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
	"signalbox/internal/lists"
)

// unpivot plans UNPIVOT, which makes one row for each listed column. It is rewritten to inline(array(struct(name,
// value), …)).
func (a *analyzer) unpivot(in *rel, u *sql.Unpivot, sc scope) *rel {
	b := &binder{a: a, scope: sc, rel: in, clause: "UNPIVOT"}
	used := make([]bool, in.width())
	cells := make([][]expr.Expr, len(u.Columns))
	names := make([]string, len(u.Columns))

	for i, c := range u.Columns {
		var parts []string
		for _, e := range c.Exprs {
			x := b.bind(e)
			o, plain := expr.ColumnOrdinal(x)
			if !plain {
				panic(fail(e.Position(), "UNPIVOT_REQUIRES_ATTRIBUTES", "42K0A", "UNPIVOT takes the names of columns"))
			}
			used[o] = true
			cells[i] = append(cells[i], x)
			parts = append(parts, in.attrs[o].name)
		}

		names[i] = c.Name
		if c.Name == "" {
			names[i] = strings.Join(parts, "_")
		}
	}

	return a.unpivoted(u, in, used, unpivotArray(u, names, cells, unpivotTypes(u, cells)))
}

// unpivotTypes returns the common type of each value column.
func unpivotTypes(u *sql.Unpivot, cells [][]expr.Expr) []column.Type {
	out := make([]column.Type, len(u.Values))
	for k := range out {
		types := lists.Map(cells, func(row []expr.Expr) column.Type { return row[k].Type() })
		t, ok := expr.CommonType(types...)
		if !ok || mixesStrings(types) {
			panic(fail(u.Pos, "UNPIVOT_VALUE_DATA_TYPE_MISMATCH", "42K09",
				"the columns of UNPIVOT that go into `%s` have no common type; cast them in a sub-query", u.Values[k]))
		}
		out[k] = t
	}
	return out
}

// unpivotArray builds the array that has one struct of name and values for each entry of IN.
func unpivotArray(u *sql.Unpivot, names []string, cells [][]expr.Expr, types []column.Type) expr.Expr {
	var rows []expr.Expr
	for i := range cells {
		args := []expr.Expr{stringLiteral(u.Name), stringLiteral(names[i])}
		for k, x := range cells[i] {
			args = append(args, stringLiteral(u.Values[k]), checked(u.Columns[i].Pos)(expr.ImplicitCast(x, types[k])))
		}
		rows = append(rows, call(u.Columns[i].Pos, "named_struct", args...))
	}
	return call(u.Pos, "array", rows...)
}

// unpivoted explodes the array, and drops the input columns that UNPIVOT has used.
func (a *analyzer) unpivoted(u *sql.Unpivot, in *rel, used []bool, array expr.Expr) *rel {
	more := lists.Map(array.Type().Elem.Fields, func(f column.Field) attr { return attr{name: f.Name, typ: f.Type} })
	grown := a.exploded(in, &plan.Explode{Array: array, Inline: true}, u.Pos, more...)

	// Without INCLUDE NULLS, drop the rows whose values are all NULL. The values follow the name column.
	values := in.width() + 1
	if !u.Nulls {
		var known expr.Expr
		for i := values; i < grown.width(); i++ {
			x := expr.MustCall("isnotnull", grown.column(i))
			if known != nil {
				x = call(u.Pos, "or", known, x)
			}
			known = x
		}
		grown = grown.over(&plan.Filter{Input: grown.node, Cond: known})
		a.mark(grown.node, u.Pos)
	}

	var exprs []expr.Expr
	var attrs []attr
	for i, at := range grown.attrs {
		if i < in.width() && used[i] {
			continue
		}
		exprs = append(exprs, grown.column(i))
		attrs = append(attrs, at)
	}

	out := grown.project(exprs, attrs)
	a.mark(out.node, u.Pos)
	return out.renamed(u.Alias)
}

// mixesStrings reports whether the types include both STRING and another type. Spark does not cast between those in
// VALUES or UNPIVOT.
func mixesStrings(types []column.Type) bool {
	text := false
	other := false
	for _, t := range types {
		text = text || t.Kind == column.String
		other = other || (t.Kind != column.String && t.Kind != column.Void)
	}
	return text && other
}

// inlineError converts a runtime error in VALUES to a parse error, because Spark evaluates VALUES while it parses.
func inlineError(err error) error {
	var e *expr.Error
	if errors.As(err, &e) && e.Phase == expr.Runtime {
		c := *e
		c.Phase = expr.Parse
		c.Condition = "INVALID_INLINE_TABLE.FAILED_SQL_EXPRESSION_EVALUATION"
		c.SQLState = "42000"
		return &c
	}
	return err
}
