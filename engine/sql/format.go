package sql

import (
	"fmt"
	"strconv"
	"strings"

	"signalbox/engine/column"
)

// Format writes a statement, query, relation or expression canonically: on one line, with keywords in capitals and names
// quoted where they must be. Parsing it again gives the same tree.
func Format(n Node) string {
	var w writer
	switch n := n.(type) {
	case Expr:
		w.expr(n, precLowest)
	case *Query:
		w.query(n)
	case Statement:
		w.statement(n)
	case Body:
		w.body(n)
	case Relation:
		w.relation(n)
	}
	return w.String()
}

// writer formats a syntax tree as SQL. Each method writes the node or clause that it is named after.
type writer struct{ strings.Builder }

//go:noinline // a copy at each of the many calls would enlarge the agent
func (w *writer) put(parts ...string) {
	for _, s := range parts {
		w.WriteString(s)
	}
}

// list writes n items separated by commas.
func (w *writer) list(n int, item func(int)) {
	for i := range n {
		if i > 0 {
			w.put(", ")
		}
		item(i)
	}
}

func (w *writer) exprs(list []Expr) {
	w.list(len(list), func(i int) { w.expr(list[i], precLowest) })
}

func (w *writer) names(list []string) {
	w.put("(")
	w.list(len(list), func(i int) { w.put(QuoteName(list[i])) })
	w.put(")")
}

func (w *writer) statement(st Statement) {
	switch st := st.(type) {
	case *CreateStream:
		w.put("CREATE STREAM ", QuoteName(st.Name))
		w.columns(st.Columns)
		w.options(st.Options)
	case *CreateTable:
		w.put("CREATE TABLE ", QuoteName(st.Name))
		w.columns(st.Columns)
		w.options(st.Options)
	case *CreateStreamingTable:
		w.put("CREATE STREAMING TABLE ", QuoteName(st.Name))
		w.options(st.Options)
		w.put(" AS ")
		w.query(st.Query)
	case *CreateFunction:
		w.function(st)
	case *CreateView:
		w.view(st)
	case *Drop:
		w.put("DROP ", string(st.Kind), " ", QuoteName(st.Name))
		if st.Cascade {
			w.put(" CASCADE")
		}
	case *SelectStatement:
		w.query(st.Query)
	}
}

func (w *writer) columns(cols []ColumnDef) {
	w.put(" (")
	w.list(len(cols), func(i int) { w.put(QuoteName(cols[i].Name), " ", formatTypeName(cols[i].Type)) })
	w.put(")")
}

func (w *writer) options(opts []Option) {
	if len(opts) == 0 {
		return
	}
	w.put(" OPTIONS (")
	w.list(len(opts), func(i int) { w.put(QuoteName(opts[i].Key), " ", QuoteString(opts[i].Value)) })
	w.put(")")
}

// formatTypeName writes a data type as CREATE STREAM and CAST take it.
func formatTypeName(t TypeName) string {
	if t.From != "" {
		if t.From == t.To {
			return "INTERVAL " + t.From
		}
		return "INTERVAL " + t.From + " TO " + t.To
	}
	return formatType(t.Type)
}

func formatType(t column.Type) string {
	switch t.Kind {
	case column.Decimal:
		return fmt.Sprintf("DECIMAL(%d, %d)", t.Precision, t.Scale)
	case column.Array:
		return "ARRAY<" + formatType(*t.Elem) + ">"
	case column.Map:
		return "MAP<" + formatType(*t.Key) + ", " + formatType(*t.Elem) + ">"
	case column.Struct:
		if t.Equal(column.CalendarInterval()) {
			return "INTERVAL"
		}
		parts := make([]string, len(t.Fields))
		for i, f := range t.Fields {
			parts[i] = QuoteName(f.Name) + ": " + formatType(f.Type)
		}
		return "STRUCT<" + strings.Join(parts, ", ") + ">"
	}
	return strings.ToUpper(t.String())
}

func (w *writer) query(q *Query) {
	if len(q.With) > 0 {
		w.put("WITH ")
		if q.Recursive {
			w.put("RECURSIVE ")
		}
		w.list(len(q.With), func(i int) {
			c := q.With[i]
			w.put(QuoteName(c.Name))
			if len(c.Columns) > 0 {
				w.put(" ")
				w.names(c.Columns)
			}
			if c.MaxLevel > 0 {
				w.put(" MAX RECURSION LEVEL ", strconv.FormatInt(c.MaxLevel, 10))
			}
			w.put(" AS (")
			w.query(c.Query)
			w.put(")")
		})
		w.put(" ")
	}

	w.body(q.Body)
	if len(q.OrderBy) > 0 {
		w.put(" ORDER BY ")
		w.sorts(q.OrderBy)
	}
	if q.Limit != nil {
		w.put(" LIMIT ")
		w.expr(q.Limit, precLowest)
	}
	if q.Offset != nil {
		w.put(" OFFSET ")
		w.expr(q.Offset, precLowest)
	}
}

func (w *writer) body(b Body) {
	switch b := b.(type) {
	case *Select:
		w.selectBody(b)
	case *SetOp:
		w.body(b.Left)
		w.put(" ", string(b.Kind))
		if b.All {
			w.put(" ALL")
		}
		w.put(" ")
		w.body(b.Right)
	case *Values:
		w.values(b)
	case *TableBody:
		w.put("TABLE ", QuoteName(b.Name))
	case *Query:
		w.put("(")
		w.query(b)
		w.put(")")
	}
}

func (w *writer) values(v *Values) {
	w.put("VALUES ")
	w.list(len(v.Rows), func(i int) {
		w.put("(")
		w.exprs(v.Rows[i])
		w.put(")")
	})
	w.alias(v.Alias)
}

func (w *writer) selectBody(s *Select) {
	w.put("SELECT ")
	if s.Distinct {
		w.put("DISTINCT ")
	}
	w.list(len(s.Items), func(i int) { w.item(s.Items[i]) })

	if s.From != nil {
		if hasBase(s.From) {
			w.put(" FROM")
		}
		w.relation(s.From)
	}

	w.clause(" WHERE ", s.Where)
	if s.GroupBy != nil {
		w.groupBy(s.GroupBy)
	}
	w.clause(" HAVING ", s.Having)
	w.clause(" QUALIFY ", s.Qualify)

	if len(s.Windows) > 0 {
		w.put(" WINDOW ")
		w.list(len(s.Windows), func(i int) {
			w.put(QuoteName(s.Windows[i].Name), " AS ")
			w.window(s.Windows[i].Spec)
		})
	}
}

// hasBase reports whether r is more than a chain of lateral views without an input, and so needs the keyword FROM.
func hasBase(r Relation) bool {
	for {
		v, ok := r.(*LateralView)
		if !ok {
			return r != nil
		}
		r = v.Input
	}
}

// clause writes a keyword and its expression, or nothing if e is nil.
func (w *writer) clause(word string, e Expr) {
	if e != nil {
		w.put(word)
		w.expr(e, precLowest)
	}
}

func (w *writer) item(it SelectItem) {
	w.expr(it.Expr, precLowest)
	switch {
	case it.Alias != "":
		w.put(" AS ", QuoteName(it.Alias))
	case len(it.Aliases) > 0:
		w.put(" AS ")
		w.names(it.Aliases)
	}
}

func (w *writer) groupBy(g *GroupBy) {
	w.put(" GROUP BY ")
	if g.All {
		w.put("ALL")
		return
	}
	w.exprs(g.Exprs)
	if len(g.Exprs) > 0 && len(g.Sets) > 0 {
		w.put(", ")
	}
	w.list(len(g.Sets), func(i int) { w.groups(g.Sets[i]) })
}

func (w *writer) groups(g *Groups) {
	w.put(string(g.Kind), " (")
	w.list(len(g.Sets)+len(g.Nested), func(i int) {
		if i >= len(g.Sets) {
			w.groups(g.Nested[i-len(g.Sets)])
			return
		}
		w.put("(")
		w.exprs(g.Sets[i])
		w.put(")")
	})
	w.put(")")
}

func (w *writer) sorts(items []SortItem) {
	w.list(len(items), func(i int) {
		it := items[i]
		w.expr(it.Expr, precLowest)
		if it.Desc {
			w.put(" DESC")
		}
		switch {
		case it.NullsFirst && it.Desc:
			w.put(" NULLS FIRST")
		case !it.NullsFirst && !it.Desc:
			w.put(" NULLS LAST")
		}
	})
}

// relation writes r with a leading space, so that a chain of lateral views can also follow the select list directly.
func (w *writer) relation(r Relation) {
	switch r := r.(type) {
	case *Table:
		w.put(" ")
		if r.Stream {
			w.put("STREAM ")
		}
		w.put(QuoteName(r.Name))
		w.streamClauses(r.Watermark, r.Dedup)
		w.alias(r.Alias)
	case *Subquery:
		w.lateral(r.Lateral)
		w.put(" (")
		w.query(r.Query)
		w.put(")")
		w.streamClauses(r.Watermark, r.Dedup)
		w.alias(r.Alias)
	case *ParenRelation:
		var inner writer
		inner.relation(r.Rel)
		w.put(" (", strings.TrimPrefix(inner.String(), " "), ")")
		w.streamClauses(r.Watermark, r.Dedup)
		w.alias(r.Alias)
	case *Values:
		w.put(" ")
		w.values(r)
	case *TableFunc:
		w.lateral(r.Lateral)
		w.put(" ")
		w.call(r.Call)
		w.streamClauses(r.Watermark, nil)
		w.alias(r.Alias)
	case *Join:
		w.join(r)
	case *LateralView:
		w.lateralView(r)
	case *Pivot:
		w.pivot(r)
	case *Unpivot:
		w.unpivot(r)
	}
}

func (w *writer) lateral(is bool) {
	if is {
		w.put(" LATERAL")
	}
}

func (w *writer) join(j *Join) {
	w.relation(j.Left)
	if j.Comma {
		w.put(",")
		w.relation(j.Right)
		return
	}

	if j.Natural {
		w.put(" NATURAL")
	}
	w.put(" ", string(j.Kind), " JOIN")
	w.relation(j.Right)
	if len(j.Using) > 0 {
		w.put(" USING ")
		w.names(j.Using)
	}
	w.clause(" ON ", j.On)

	if n := j.Nearest; n != nil {
		mode := map[bool]string{false: " EXACT", true: " APPROX"}[n.Approx]
		by := map[bool]string{false: " BY DISTANCE ", true: " BY SIMILARITY "}[n.Similarity]
		w.clause(mode+" NEAREST "+strconv.Itoa(n.Count)+by, n.Rank)
	}
}

func (w *writer) lateralView(v *LateralView) {
	if v.Input != nil {
		w.relation(v.Input)
	}

	w.put(" LATERAL VIEW ")
	if v.Outer {
		w.put("OUTER ")
	}
	w.call(v.Call)

	if v.Table != "" {
		w.put(" ", QuoteName(v.Table))
	}
	if len(v.Columns) > 0 {
		w.put(" AS ")
		w.list(len(v.Columns), func(i int) { w.put(QuoteName(v.Columns[i])) })
	}
}

// streamClauses writes the WATERMARK and DEDUP clauses, each of which may be nil.
func (w *writer) streamClauses(m *Watermark, d *Dedup) {
	if m != nil {
		w.put(" WATERMARK ")
		w.expr(m.Expr, precLowest)
		if m.Alias != "" {
			w.put(" AS ", QuoteName(m.Alias))
		}
		w.put(" DELAY OF ")
		w.interval(m.Delay)
	}

	if d != nil {
		w.put(" DEDUP")
		if len(d.Keys) > 0 {
			w.put(" BY ")
			w.names(d.Keys)
		}
		if d.Within {
			w.put(" WITHIN WATERMARK")
		}
	}
}

func (w *writer) alias(a *TableAlias) {
	if a == nil {
		return
	}
	w.put(" AS ", QuoteName(a.Name))
	if len(a.Columns) > 0 {
		w.put(" ")
		w.names(a.Columns)
	}
}

func (w *writer) pivot(v *Pivot) {
	w.relation(v.Input)
	w.put(" PIVOT (")
	w.list(len(v.Items), func(i int) { w.item(v.Items[i]) })

	w.put(" FOR ")
	w.columnGroup(v.For)

	w.put(" IN (")
	w.list(len(v.Values), func(i int) {
		if len(v.For) > 1 {
			w.columnGroup(v.Values[i].Exprs)
		} else {
			w.exprs(v.Values[i].Exprs)
		}
		w.as(v.Values[i].Name)
	})
	w.put("))")
	w.alias(v.Alias)
}

// columnGroup writes one expression as it is, and several in parentheses.
func (w *writer) columnGroup(es []Expr) {
	if len(es) == 1 {
		w.exprs(es)
		return
	}
	w.put("(")
	w.exprs(es)
	w.put(")")
}

func (w *writer) as(name string) {
	if name != "" {
		w.put(" AS ", QuoteName(name))
	}
}

func (w *writer) unpivot(u *Unpivot) {
	w.relation(u.Input)
	w.put(" UNPIVOT ")
	if u.Nulls {
		w.put("INCLUDE NULLS ")
	}

	w.put("(")
	if len(u.Values) > 1 {
		w.put("(")
	}
	w.list(len(u.Values), func(i int) { w.put(QuoteName(u.Values[i])) })
	if len(u.Values) > 1 {
		w.put(")")
	}

	w.put(" FOR ", QuoteName(u.Name), " IN (")
	w.list(len(u.Columns), func(i int) {
		w.columnGroup(u.Columns[i].Exprs)
		w.as(u.Columns[i].Name)
	})
	w.put("))")
	w.alias(u.Alias)
}
