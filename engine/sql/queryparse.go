package sql

import (
	"strconv"
	"strings"

	"signalbox/internal/lists"
)

// startsQuery reports whether a query begins at token i.
func (p *parser) startsQuery(i int) bool {
	t := &p.toks[i]
	next := &p.toks[min(i+1, len(p.toks)-1)]
	switch {
	case t.is("SELECT"), t.is("FROM") && (next.isName() || next.op("(")):
		return true
	case t.is("WITH"), t.is("TABLE"):
		return next.isName()
	case t.is("VALUES"):
		return p.startsValues(i)
	case t.op("("):
		return p.queryParen(i)
	}
	return false
}

// startsValues reports whether VALUES at token i begins rows and is not a name.
func (p *parser) startsValues(i int) bool {
	next := &p.toks[min(i+1, len(p.toks)-1)]
	third := &p.toks[min(i+2, len(p.toks)-1)]
	switch next.kind {
	case tNumber, tString:
		return true
	case tOp:
		return next.val == "(" || (next.val == "-" && third.kind == tNumber)
	case tWord:
		isKeywordLiteral := next.is("NULL") || next.is("TRUE") || next.is("FALSE")
		return third.op("(") || third.kind == tString || isKeywordLiteral
	}
	return false
}

// queryParen reports whether the parenthesis at token i contains a query, as opposed to an expression or relation that
// only begins with one, such as ((SELECT 1) + 2).
func (p *parser) queryParen(i int) bool {
	inner := i
	for p.toks[inner+1].op("(") {
		inner++
		if inner-i > MaxDepth {
			return true // It nests too deeply in any case, and the parser reports that as it descends.
		}
	}

	if !p.startsQuery(inner + 1) {
		return false
	}

	// Each inner parenthesis must be followed by something that continues a query.
	for ; inner > i; inner-- {
		end := p.toks[inner].match
		if end < 0 || !p.continuesQuery(end+1) {
			return false
		}
	}
	return true
}

// subqueryParen is queryParen inside an expression. It reports false for ((SELECT 1)), which is a scalar subquery in
// redundant parentheses.
func (p *parser) subqueryParen(i int) bool {
	if !p.queryParen(i) {
		return false
	}
	inner := &p.toks[i+1]
	return !inner.op("(") || inner.match < 0 || !p.toks[inner.match+1].op(")")
}

// continuesQuery reports whether token i can follow a parenthesised query inside a larger query.
func (p *parser) continuesQuery(i int) bool {
	t := &p.toks[i]
	return t.op(")") || t.isOneOf(" UNION INTERSECT EXCEPT MINUS ORDER LIMIT OFFSET SORT CLUSTER DISTRIBUTE ")
}

// query parses [WITH …] body [ORDER BY …] [WINDOW …] [LIMIT …] [OFFSET …].
func (p *parser) query() *Query {
	p.enter()
	defer p.leave()

	q := &Query{Pos: p.peek().pos}
	if p.accept("WITH") {
		if p.peek().is("RECURSIVE") && p.ahead(1).isName() && !p.ahead(1).is("AS") {
			p.i++
			q.Recursive = true
		}
		q.With = p.ctes()
	}

	q.Body = p.setOps(unionLevel)
	if p.acceptAll("ORDER", "BY") {
		q.OrderBy = p.sortItems()
	}

	for _, w := range [...]string{"CLUSTER", "DISTRIBUTE", "SORT"} {
		if p.peek().is(w) && p.ahead(1).is("BY") {
			p.unsupported(p.peek().pos, w+" BY", "write ORDER BY; a query cannot control how rows are distributed")
		}
	}
	if s, ok := q.Body.(*Select); ok && p.atWindowClause() {
		s.Windows = append(s.Windows, p.windowClause()...)
	}

	if p.accept("LIMIT") && !p.accept("ALL") {
		q.Limit = p.expr()
	}
	if p.accept("OFFSET") {
		q.Offset = p.expr()
	}

	if p.pg != nil {
		p.postgresQuery(q)
	}
	q = p.pipes(q)
	p.checkHeight(q)
	return q
}

// ctes parses the common table expressions after WITH.
func (p *parser) ctes() []CTE {
	var out []CTE
	p.commaList(func() {
		c := CTE{Pos: p.peek().pos, Name: p.name("the name of a common table expression")}
		if p.peek().op("(") && !p.startsQuery(p.i+1) {
			c.Columns = p.names("a column name")
		}
		if p.acceptAll("MAX", "RECURSION", "LEVEL") {
			c.MaxLevel = p.positiveInt()
		}

		p.accept("AS")
		p.expectOp("(")
		c.Query = p.subquery()
		p.expectOp(")")

		for _, o := range out {
			if strings.EqualFold(o.Name, c.Name) {
				p.failAt(c.Pos, "DUPLICATED_CTE_NAMES", "42602",
					"the name "+clip(c.Name)+" is given to two common table expressions", "")
			}
		}
		out = append(out, c)
	})
	return out
}

// positiveInt parses a positive integer literal of up to 32 bits.
func (p *parser) positiveInt() int64 {
	t := p.peek()
	n, err := strconv.ParseInt(t.val, 10, 32)
	if t.kind != tNumber || err != nil || n < 1 {
		p.unexpected("a whole number above 0")
	}
	p.i++
	return n
}

// subquery is query for a place where nothing else is allowed. It gives a clearer error if no query follows.
func (p *parser) subquery() *Query {
	if !p.startsQuery(p.i) {
		p.unexpected("SELECT, WITH or VALUES")
	}
	return p.query()
}

// These are the precedence levels of a query body, loosest first.
const (
	unionLevel = iota // UNION and EXCEPT
	intersectLevel
	primaryLevel
)

// setOps parses the set operations of a precedence level, with operands of the next tighter level.
func (p *parser) setOps(level int) Body {
	if level == primaryLevel {
		return p.queryPrimary()
	}
	left := p.setOps(level + 1)
	for {
		t := p.peek()
		var kind SetOpKind
		switch {
		case level == intersectLevel && t.is("INTERSECT"):
			kind = Intersect
		case level == unionLevel && t.is("UNION"):
			kind = Union
		case level == unionLevel && (t.is("EXCEPT") || t.is("MINUS")):
			kind = Except
		default:
			return left
		}

		p.i++
		all := p.accept("ALL")
		if !all {
			p.accept("DISTINCT")
		}
		if !p.startsQuery(p.i) {
			p.unexpected("SELECT or VALUES after " + string(kind))
		}
		left = &SetOp{Pos: t.pos, Kind: kind, All: all, Left: left, Right: p.setOps(level + 1)}
	}
}

func (p *parser) queryPrimary() Body {
	t := p.peek()
	switch {
	case t.is("SELECT"):
		return p.selectBody()
	case t.is("VALUES"):
		return p.values()
	case t.is("TABLE"):
		p.i++
		return &TableBody{Pos: t.pos, Name: p.dotted("the name of a table")}
	case t.is("FROM"):
		return p.fromFirst()
	case t.op("("):
		p.i++
		q := p.subquery()
		p.expectOp(")")
		return q
	}
	p.unexpected("SELECT or VALUES")
	return nil
}

func (p *parser) values() *Values {
	v := &Values{Pos: p.take().pos}
	p.commaList(func() {
		e := p.expr()
		if row, ok := e.(*Row); ok {
			v.Rows = append(v.Rows, row.Items)
			return
		}
		v.Rows = append(v.Rows, []Expr{e})
	})

	v.Alias = p.tableAlias()
	if p.pg != nil {
		postgresValues(v)
	}
	return v
}

func (p *parser) selectBody() *Select {
	s := &Select{Pos: p.take().pos}
	if p.pg != nil && p.acceptAll("DISTINCT", "ON") {
		p.distinctOn(s)
	} else if p.atQuantifier("DISTINCT") {
		p.i++
		s.Distinct = true
	} else if p.atQuantifier("ALL") {
		p.i++
	}

	p.commaList(func() { s.Items = append(s.Items, p.selectItem()) })
	if p.accept("FROM") {
		s.From = p.fromClause()
	}
	for p.peek().is("LATERAL") && p.ahead(1).is("VIEW") {
		s.From = p.lateralView(s.From)
	}

	if p.accept("WHERE") {
		s.Where = p.expr()
	}
	if p.acceptAll("GROUP", "BY") {
		s.GroupBy = p.groupBy()
	}
	if p.accept("HAVING") {
		s.Having = p.expr()
	}
	if p.accept("QUALIFY") {
		s.Qualify = p.expr()
	}

	if p.atWindowClause() {
		s.Windows = p.windowClause()
	}
	if s.Qualify == nil && p.accept("QUALIFY") { // QUALIFY may also follow the WINDOW clause.
		s.Qualify = p.expr()
	}
	return s
}

// atQuantifier reports whether the current token is word, DISTINCT or ALL, used as a keyword and not as the name of a
// column.
func (p *parser) atQuantifier(word string) bool {
	if !p.peek().is(word) {
		return false
	}
	n := p.ahead(1)
	switch n.kind {
	case tEOF:
		return false
	case tOp:
		switch n.val {
		case "(", "*", "-", "+", "~", "!": // These can start an expression.
			return true
		}
		return false
	case tWord:
		return !n.is("FROM") && !n.is("AS")
	}
	return true
}

func (p *parser) selectItem() SelectItem {
	it := p.itemExpr()
	switch {
	case p.accept("AS"):
		if p.peek().op("(") {
			it.Aliases = p.names("a column name")
		} else {
			it.Alias = p.name("a column name after AS")
		}
	case p.atAlias():
		it.Alias = p.take().val
	case p.pg != nil:
		it.Alias = p.pg.columnName(it.Expr)
	}
	return it
}

// itemExpr parses the expression of a select item, and keeps its text.
func (p *parser) itemExpr() SelectItem {
	from := p.i
	it := SelectItem{Pos: p.peek().pos, Expr: p.expr()}
	it.Text = p.text(from, p.i-1)
	return it
}

// atAlias reports whether the current token is an alias without AS.
func (p *parser) atAlias() bool {
	t := p.peek()
	if t.kind == tQuoted {
		return true
	}
	// Other systems have ASOF JOIN. Reading ASOF as an alias would silently make it a plain join.
	asOf := t.is("ASOF") && p.ahead(1).is("JOIN")
	startsClause := inWordSet(clauseWords, t.val) || p.atWindowClause() || p.atNearest() || asOf
	return t.kind == tWord && !startsClause
}

func (p *parser) groupBy() *GroupBy {
	g := &GroupBy{Pos: p.peek().pos}
	next := p.ahead(1)
	endsStatement := next.kind == tEOF || next.op(")") || next.op(";")
	if p.peek().is("ALL") && (endsStatement || next.kind == tWord) {
		p.i++
		g.All = true
		return g
	}

	p.commaList(func() {
		if sets := p.groups(); sets != nil {
			g.Sets = append(g.Sets, sets)
			return
		}
		g.Exprs = append(g.Exprs, p.expr())
	})

	if g.Sets != nil {
		return g
	}

	// A plain list of expressions may be followed by the older syntax for grouping sets.
	switch pos := p.peek().pos; {
	case p.acceptAll("WITH", "ROLLUP"):
		g.Sets = []*Groups{{Pos: pos, Kind: Rollup, Sets: singletonSets(g.Exprs)}}
		g.Exprs = nil
	case p.acceptAll("WITH", "CUBE"):
		g.Sets = []*Groups{{Pos: pos, Kind: Cube, Sets: singletonSets(g.Exprs)}}
		g.Exprs = nil
	case p.peek().is("GROUPING"):
		if sets := p.groups(); sets != nil {
			g.Sets = []*Groups{sets}
			g.Exprs = nil
		}
	}
	return g
}

// singletonSets makes one grouping set of each expression.
func singletonSets(exprs []Expr) [][]Expr {
	return lists.Map(exprs, func(e Expr) []Expr { return []Expr{e} })
}

// groups parses GROUPING SETS (…), ROLLUP (…) or CUBE (…). It returns nil if none of them follows.
func (p *parser) groups() *Groups {
	g := &Groups{Pos: p.peek().pos}
	switch {
	case p.peek().is("GROUPING") && p.ahead(1).is("SETS") && p.ahead(2).op("("):
		g.Kind = GroupingSets
		p.i += 2
	case p.peek().is("ROLLUP") && p.ahead(1).op("("):
		g.Kind = Rollup
		p.i++
	case p.peek().is("CUBE") && p.ahead(1).op("("):
		g.Kind = Cube
		p.i++
	default:
		return nil
	}

	p.expectOp("(")
	p.enter()
	defer p.leave()

	p.commaList(func() {
		if g.Kind == GroupingSets {
			if nested := p.groups(); nested != nil {
				g.Nested = append(g.Nested, nested)
				return
			}
		}
		g.Sets = append(g.Sets, p.groupingSet())
	})
	p.expectOp(")")
	return g
}

// groupingSet parses (), a list of expressions in parentheses, or one expression.
func (p *parser) groupingSet() []Expr {
	if p.peek().op("(") && p.ahead(1).op(")") {
		p.i += 2
		return nil
	}
	e := p.expr()
	if row, ok := e.(*Row); ok {
		return row.Items
	}
	return []Expr{e}
}

func (p *parser) sortItems() []SortItem {
	var out []SortItem
	p.commaList(func() {
		it := SortItem{Pos: p.peek().pos, Expr: p.expr()}
		if p.accept("DESC") {
			it.Desc = true
		} else {
			p.accept("ASC")
		}

		// By default, Spark sorts NULL as the lowest value, and PostgreSQL as the highest.
		it.NullsFirst = it.Desc == (p.pg != nil)
		if p.peek().is("NULLS") {
			p.i++
			switch {
			case p.accept("FIRST"):
				it.NullsFirst = true
			case p.accept("LAST"):
				it.NullsFirst = false
			default:
				p.unexpected("FIRST or LAST")
			}
		}
		out = append(out, it)
	})
	return out
}

func (p *parser) atWindowClause() bool {
	return p.peek().is("WINDOW") && p.ahead(1).isName() && p.ahead(2).is("AS")
}

func (p *parser) windowClause() []NamedWindow {
	p.expect("WINDOW")
	var out []NamedWindow
	p.commaList(func() {
		w := NamedWindow{Pos: p.peek().pos, Name: p.name("the name of a window")}
		p.expect("AS")
		w.Spec = p.windowSpec()
		out = append(out, w)
	})
	return out
}
