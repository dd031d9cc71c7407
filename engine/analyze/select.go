package analyze

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
	"signalbox/internal/lists"
)

// selectQuery plans a SELECT, with the ORDER BY of the query that contains it.
func (a *analyzer) selectQuery(sel *sql.Select, order []sql.SortItem, sc scope) *rel {
	// from finds the spanPlan of this SELECT in a.spans. That of the enclosing SELECT is restored afterwards, because
	// its FROM may not be finished yet.
	around := a.spans
	a.spans = a.spansOf(sel, order, sc)
	defer func() { a.spans = around }()

	// Spans are cut on the first relation in FROM that has all the columns they need, or else on the whole FROM.
	from := a.from(sel.From, sc)
	if _, cut := from.spanColumns(); !cut {
		from = a.spansOf(sel, order, sc).cutSpans(from)
	}

	s := &selection{a: a, sel: sel, order: order, scope: sc}
	s.b = &binder{a: a, scope: sc, rel: from, order: order, calls: map[*sql.Call]expr.Expr{}}
	steps := []func(){s.expandStars, s.where, s.timeWeighted, s.windows, s.aggregate, s.having, s.gapfill,
		s.generators, s.analytics, s.qualify, s.setFunctions}
	for _, step := range steps {
		step()
	}
	return s.finish()
}

// where plans WHERE. If it uses a time window, the rows are assigned to windows first.
func (s *selection) where() {
	if s.sel.Where == nil {
		return
	}
	if len(findCalls(s.sel.Where, isTimeWindow)) > 0 {
		s.b.assignWindows(append(s.groupExprs(), append(s.expressions(), s.sel.Where)...))
	}

	s.b.clause = "WHERE"
	s.b.selectList = s.sel.Items
	defer func() {
		s.b.clause = ""
		s.b.selectList = nil
	}()

	s.b.filter(s.sel.Where)
	if filter, ok := s.b.rel.node.(*plan.Filter); ok && s.sel.Range != nil {
		s.a.ranges = append(s.a.ranges, rangeFilter{filter, s.sel.Range})
	}
}

// windows assigns rows to the time windows of GROUP BY and the select list.
func (s *selection) windows() {
	var rest []sql.Expr
	for _, e := range append(s.groupExprs(), s.expressions()...) {
		for _, c := range findCalls(e, isTimeWindow) {
			if _, done := s.b.calls[c]; !done {
				rest = append(rest, c)
			}
		}
	}
	s.b.assignWindows(rest)
}

// having plans HAVING, which may use the aliases of the select list.
func (s *selection) having() { s.filterWithAliases("HAVING", s.sel.Having, false) }

// qualify plans QUALIFY, which may also use the aliases of functions with OVER.
func (s *selection) qualify() { s.filterWithAliases("QUALIFY", s.sel.Qualify, true) }

// filterWithAliases filters by a condition that may use the aliases of the select list. over is set once the functions with
// OVER have been computed.
func (s *selection) filterWithAliases(clause string, cond sql.Expr, over bool) {
	if cond != nil {
		defer s.b.preferAliases(clause, s.names(over))()
		s.b.filter(cond)
	}
}

// generators plans the generators of the select list, such as explode(…), and replaces each by the columns that it
// generates.
func (s *selection) generators() {
	var items []sql.SelectItem
	for _, it := range s.items {
		c, ok := it.Expr.(*sql.Call)
		if !ok || !isGenerator(c) {
			items = append(items, it)
			continue
		}

		names := it.Aliases
		if it.Alias != "" {
			names = []string{it.Alias}
		}
		before := s.b.rel.width()
		grown := s.b.explode(c, false, "", names)
		s.b.rel = grown

		for i := before; i < grown.width(); i++ {
			// A hidden column here is the value of a sub-query in the argument. Streaming tables keep it, because their
			// stored rows have it.
			if grown.attrs[i].hidden && s.a.adHoc {
				continue
			}
			name := grown.attrs[i].name
			items = append(items, sql.SelectItem{
				Pos:   it.Pos,
				Expr:  &ordinalRef{Ident: &sql.Ident{Pos: it.Pos, Parts: []string{name}}, at: i, aboveAggregate: true},
				Alias: name,
			})
			grown.attrs[i].hidden = true
		}
	}
	s.items = items
}

// bindItems binds the select list; an item may use the names of those before it.
func (s *selection) bindItems() []item {
	s.b.clause = "the select list"
	s.b.names = nil
	defer func() {
		s.b.clause = ""
		s.b.names = nil
	}()

	var out []item
	for _, it := range s.items {
		x := expr.NewLiteral(column.Type{}, column.NullDatum)
		s.a.succeeds(func() { x = s.b.bind(it.Expr) })
		if largerThan(x, MaxExpression) {
			panic(fail(it.Pos, "QUERY_TOO_LARGE", "54000",
				"the expression has more than %d parts once its aliases are expanded", MaxExpression))
		}
		out = append(out, item{cmp.Or(it.Alias, outputName(it)), x, s.b.eventOf(it.Expr, x)})
		if it.Alias != "" {
			s.b.names = append(s.b.names, named{it.Alias, x})
		}
	}
	return out
}

// eventOf reports whether an output column carries watermarked event time.
func (b *binder) eventOf(e sql.Expr, x expr.Expr) bool {
	if b.carriesEvent(x) {
		return true
	}
	c, ok := e.(*sql.Call)
	if !ok || c.Name != "window_time" || len(c.Args) != 1 {
		return false
	}
	w, err := b.try(c.Args[0])
	return err == nil && b.carriesEvent(w)
}

// finish plans the select list, ORDER BY and DISTINCT.
func (s *selection) finish() *rel {
	items := s.bindItems()
	if !s.sel.Distinct {
		s.sortBelow(items)
	}

	var attrs []attr
	exprs := make([]expr.Expr, len(items))
	for i, it := range items {
		exprs[i] = it.expr
		a := attr{name: it.name, typ: it.expr.Type(), event: it.event}
		if o, ok := expr.ColumnOrdinal(it.expr); ok && strings.EqualFold(it.name, s.b.rel.attrs[o].name) {
			a.table = s.b.rel.attrs[o].table // so that ORDER BY t.a works above DISTINCT
		}
		attrs = append(attrs, a)
	}

	out := s.b.rel.project(exprs, attrs)
	s.a.mark(out.node, s.sel.Pos)
	if s.sel.Distinct {
		return s.sortAbove(s.a.distinct(out, s.sel.Pos), items)
	}
	return out
}

// sortBelow sorts below the projection, where ORDER BY can use both aliases and input columns.
func (s *selection) sortBelow(items []item) {
	if len(s.order) == 0 {
		return
	}
	defer s.b.preferAliases("ORDER BY", itemNames(items))()
	keys := s.b.sortKeys(s.orderItems(items), func(i int) expr.Expr { return items[i].expr }, len(items))
	s.b.rel = s.b.rel.over(&plan.Sort{Input: s.b.rel.node, Keys: keys})
	s.a.mark(s.b.rel.node, s.order[0].Pos)
}

// orderItems expands ORDER BY ALL.
func (s *selection) orderItems(items []item) []sql.SortItem {
	id, ok := s.order[0].Expr.(*sql.Ident)
	if !ok || len(s.order) != 1 || len(id.Parts) != 1 || !strings.EqualFold(id.Parts[0], "all") {
		return s.order
	}
	for _, it := range items {
		if strings.EqualFold(it.name, "all") {
			return s.order
		}
	}

	var out []sql.SortItem
	for i := range items {
		o := s.order[0]
		o.Expr = &sql.Literal{Pos: o.Pos, Kind: sql.LitInt, Text: strconv.Itoa(i + 1)}
		out = append(out, o)
	}
	return out
}

func itemNames(items []item) []named {
	return lists.Map(items, func(it item) named { return named{it.name, it.expr} })
}

// sortAbove sorts the output of DISTINCT. ORDER BY may then only use output columns, or expressions that are equal to
// one.
func (s *selection) sortAbove(out *rel, items []item) *rel {
	if len(s.order) == 0 {
		return out
	}

	over := &binder{a: s.a, scope: s.scope, rel: out, clause: "ORDER BY"}
	var keys []plan.SortKey
	for _, o := range s.orderItems(items) {
		if _, position := ordinal(o.Expr); position {
			// ORDER BY 3 is a position, even if an item is the constant 3.
		} else if i := slices.IndexFunc(s.items, func(it sql.SelectItem) bool { return sameSubquery(o.Expr, it.Expr) }); i >= 0 {
			o.Expr = &ordinalRef{Ident: &sql.Ident{Pos: o.Pos, Parts: []string{items[i].name}}, at: i}
		} else if x, err := s.b.try(o.Expr); err == nil {
			for i, it := range items {
				if it.expr.String() == x.String() {
					o.Expr = &ordinalRef{Ident: &sql.Ident{Pos: o.Pos, Parts: []string{it.name}}, at: i}
					break
				}
			}
		}
		keys = append(keys, over.sortKeys([]sql.SortItem{o}, out.column, out.width())...)
	}

	n := &plan.Sort{Input: over.rel.node, Keys: keys}
	s.a.mark(n, s.order[0].Pos)
	return over.rel.over(n)
}
