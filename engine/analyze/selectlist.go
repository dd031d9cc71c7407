package analyze

import (
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/sql"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
)

// bindWithoutAliases runs bind, which binds the call c. If that fails because c uses an alias from the select list, it
// raises a specific error instead. what describes the call in the message, and condition is the sub-condition of
// UNSUPPORTED_FEATURE.
func (s *selection) bindWithoutAliases(c *sql.Call, what, condition string, bind func()) {
	err := expr.Try(bind)
	if err == nil {
		return
	}
	if !unresolved(err) {
		panic(err)
	}

	for _, it := range s.items {
		found := false
		walk(c, func(e sql.Expr) bool {
			id, ok := e.(*sql.Ident)
			found = found || (ok && it.Alias != "" && strings.EqualFold(id.Parts[0], it.Alias))
			return !found
		})
		if found {
			panic(fail(c.Pos, "UNSUPPORTED_FEATURE."+condition, "0A000",
				"`%s` is an alias from the select list and is not allowed in %s; "+
					"write its expression, or compute it in a sub-query in FROM", it.Alias, what))
		}
	}
	panic(err)
}

// groupAll expands GROUP BY ALL to the items of the select list that have no aggregates.
func (s *selection) groupAll() []sql.Expr {
	var out []sql.Expr
	for _, it := range s.items {
		if len(findCalls(it.Expr, isAggregate)) == 0 {
			out = append(out, it.Expr)
		}
	}
	return out
}

// expressions lists everything the SELECT computes after WHERE.
func (s *selection) expressions() []sql.Expr {
	out := lists.Map(s.items, func(it sql.SelectItem) sql.Expr { return it.Expr })
	for _, e := range []sql.Expr{s.sel.Having, s.sel.Qualify} {
		if e != nil {
			out = append(out, e)
		}
	}

	for _, w := range s.sel.Windows {
		out = append(out, w.Spec.Partition...)
		for _, o := range w.Spec.Order {
			out = append(out, o.Expr)
		}
	}
	for _, o := range s.order {
		out = append(out, o.Expr)
	}
	return out
}

// groupExprs lists the expressions of GROUP BY, including those in grouping sets.
func (s *selection) groupExprs() []sql.Expr {
	g := s.sel.GroupBy
	if g == nil {
		return nil
	}
	return append(append([]sql.Expr(nil), g.Exprs...), setExprs(g.Sets)...)
}

func setExprs(sets []*sql.Groups) []sql.Expr {
	var out []sql.Expr
	for _, g := range sets {
		for _, set := range g.Sets {
			out = append(out, set...)
		}
		out = append(out, setExprs(g.Nested)...)
	}
	return out
}

// preferAliases makes the given aliases take precedence over columns while a clause is bound. It returns a function
// that ends this.
func (b *binder) preferAliases(clause string, names []named) func() {
	b.clause = clause
	b.names = names
	b.namesFirst = true
	return func() {
		b.clause = ""
		b.names = nil
		b.namesFirst = false
	}
}

// names binds the aliases of the select list that can already be bound. It includes functions with OVER and expanded
// stars only if over is set.
func (s *selection) names(over bool) []named {
	return s.bindAliases(s.b, func(e sql.Expr) bool {
		_, star := e.(*ordinalRef)
		return !over && (star || len(findCalls(e, isAnalytic)) > 0)
	})
}

// bindAliases binds the aliased items of the select list with the binder in. It skips items that have a sub-query, that
// leftOut selects, or that cannot be bound.
func (s *selection) bindAliases(in *binder, leftOut func(sql.Expr) bool) []named {
	var out []named
	for _, it := range s.items {
		if it.Alias == "" || hasSubquery(it.Expr) || leftOut(it.Expr) {
			continue
		}
		probe := *in
		probe.names = out
		probe.namesFirst = false
		if x, err := probe.try(it.Expr); err == nil && !largerThan(x, MaxExpression) {
			out = append(out, named{it.Alias, x})
		}
	}
	return out
}

// expandStars replaces * and t.* by columns.
func (s *selection) expandStars() {
	for _, it := range s.sel.Items {
		star, ok := it.Expr.(*sql.Star)
		if !ok {
			s.b.refuseQuotedColumn([]sql.Expr{it.Expr})
			s.items = append(s.items, it)
			continue
		}
		s.items = append(s.items, s.b.star(star)...)
	}
	if len(s.items) == 0 {
		panic(fail(s.sel.Pos, "UNRESOLVED_STAR", "42703", "the select list is empty"))
	}
}

// star expands * or t.* to items of the select list.
func (b *binder) star(star *sql.Star) []sql.SelectItem {
	r := b.rel
	q := strings.Join(star.Qualifier, ".")
	// Bind the names after EXCEPT only to report unknown ones.
	for _, name := range star.Except {
		b.bind(&sql.Ident{Pos: star.Pos, Parts: name})
	}

	var out []sql.SelectItem
	for i, at := range r.attrs {
		covered := !at.hidden
		if q != "" {
			covered = at.table != "" && sameTable(at.table, q)
		}
		if !covered || b.excepted(star, i) {
			continue
		}
		b.refuseExceptedField(star, i)
		b.a.spendOnStar(star.Pos)
		out = append(out, sql.SelectItem{
			Pos:   star.Pos,
			Expr:  &ordinalRef{Ident: &sql.Ident{Pos: star.Pos, Parts: []string{at.name}}, at: i},
			Alias: at.name,
		})
	}
	if len(out) > 0 {
		return out
	}

	if q == "" {
		panic(fail(star.Pos, "INVALID_USAGE_OF_STAR_OR_REGEX", "42000", "`*` needs a FROM clause"))
	}

	// If t is a struct column rather than a table, t.* expands to its fields.
	x, err := b.try(&sql.Ident{Pos: star.Pos, Parts: star.Qualifier})
	if err != nil || x.Type().Kind != column.Struct {
		panic(fail(star.Pos, "CANNOT_RESOLVE_STAR_EXPAND", "42704",
			"there is no table or struct `%s` for `%s.*`; did you mean one of %s?",
			q, q, quoted(nearest(q, r.candidates(), maxSuggestions))))
	}
	for _, f := range x.Type().Fields {
		if b.exceptedField(star, f.Name) {
			continue
		}
		b.a.spendOnStar(star.Pos)
		out = append(out, sql.SelectItem{
			Pos:   star.Pos,
			Expr:  &sql.Ident{Pos: star.Pos, Parts: append(append([]string(nil), star.Qualifier...), f.Name)},
			Alias: f.Name,
		})
	}
	return out
}

// excepted reports whether EXCEPT names column i. Before feature.QualifiedExcept, only the last part of a name counts.
func (b *binder) excepted(star *sql.Star, i int) bool {
	at := b.rel.attrs[i]
	return slices.ContainsFunc(star.Except, func(name []string) bool {
		if !strings.EqualFold(name[len(name)-1], at.name) {
			return false
		}
		if len(name) == 1 || !b.a.corrects(feature.QualifiedExcept) {
			return true
		}
		return b.rel.partsNaming(name, i) == len(name)
	})
}

// partsNaming returns how many leading parts of a name refer to column i, or 0 if the name refers to something else.
func (r *rel) partsNaming(name []string, i int) int {
	found, used := r.lookup(name)
	for _, j := range found {
		// USING hides the join column of each table. A column of the same name without a table stands for them.
		merged := r.attrs[j].hidden && r.attrs[i].table == "" && strings.EqualFold(r.attrs[j].name, r.attrs[i].name)
		if j == i || merged {
			return used
		}
	}
	return 0
}

// refuseExceptedField fails if EXCEPT names a field within column i, which the star can only give as a whole.
func (b *binder) refuseExceptedField(star *sql.Star, i int) {
	if !b.a.corrects(feature.QualifiedExcept) {
		return
	}
	for _, name := range star.Except {
		if used := b.rel.partsNaming(name, i); used > 0 && used < len(name) {
			panic(unsupported(star.Pos, "EXCEPT of the field `"+strings.Join(name, ".")+"`",
				"leave out the whole column `"+b.rel.attrs[i].name+"`, and select the fields that you need"))
		}
	}
}

// exceptedField reports whether EXCEPT names a field of the struct that the star expands, and fails if it names a part of
// that field. Before feature.QualifiedExcept, such a star ignores EXCEPT.
func (b *binder) exceptedField(star *sql.Star, field string) bool {
	if !b.a.corrects(feature.QualifiedExcept) {
		return false
	}

	// A path is compared without its table, which only one of the two names may have.
	path := slices.Concat(star.Qualifier, []string{field})
	holder, used := b.rel.lookup(path)
	path = path[used:]
	return slices.ContainsFunc(star.Except, func(name []string) bool {
		if len(name) == 1 {
			return strings.EqualFold(name[0], field)
		}
		found, used := b.rel.lookup(name)
		rest := name[used:]
		if !slices.Equal(found, holder) || len(rest) < len(path) || !slices.EqualFunc(rest[:len(path)], path, strings.EqualFold) {
			return false
		}
		if len(rest) > len(path) {
			panic(unsupported(star.Pos, "EXCEPT of the field `"+strings.Join(name, ".")+"`",
				"leave out the whole field `"+field+"`, and select the fields that you need"))
		}
		return true
	})
}

func (s *selection) timeWeightedCalls() (out []*sql.Call) {
	for _, e := range s.expressions() {
		out = append(out, findCalls(e, isTimeWeighted)...)
	}
	return out
}

// resolveGroupItem returns the item of the select list that a GROUP BY key refers to by position or alias, or else the
// key itself.
func (s *selection) resolveGroupItem(e sql.Expr) sql.Expr {
	if x, ok := s.itemByPosition(e); ok {
		return x
	}
	for _, x := range s.itemsByAlias(e) {
		if len(findCalls(x, isAggregate)) == 0 {
			return x
		}
	}
	return e
}

// itemByPosition returns the item of the select list that e refers to by position.
func (s *selection) itemByPosition(e sql.Expr) (sql.Expr, bool) {
	if i, ok := ordinal(e); ok && i >= 1 && i <= int64(len(s.items)) {
		return s.items[i-1].Expr, true
	}
	return nil, false
}

// itemsByAlias returns the items of the select list whose alias is e.
func (s *selection) itemsByAlias(e sql.Expr) (out []sql.Expr) {
	id, ok := e.(*sql.Ident)
	for _, it := range s.items {
		if ok && len(id.Parts) == 1 && strings.EqualFold(it.Alias, id.Parts[0]) {
			out = append(out, it.Expr)
		}
	}
	return out
}
