package sql

import (
	"slices"
	"strconv"
	"strings"

	"signalbox/engine/column"
)

// Postgres parses a SELECT in PostgreSQL's dialect into the same tree as Spark SQL. Declarations are always in Spark
// SQL. The function fields are optional hooks through which the caller translates what only PostgreSQL has.
type Postgres struct {
	// Call translates a function or operator of PostgreSQL, and may return c itself. If Call is nil, the function of
	// the same name is used. A call that stands for an operator or other syntax has no Text.
	Call func(c *Call) Expr
	// Cast translates x::name if that is not a plain cast. It may be nil, or return nil, for a plain cast.
	Cast func(x Expr, name string) Expr
	// Param returns the value of $n. If it is nil, the query can have no parameters.
	Param func(pos Pos, n int) Expr

	// The remaining fields are the state of one parse.
	names    map[Expr]string    // the column name that PostgreSQL would give to an expression
	distinct map[*Select][]Expr // the keys of each DISTINCT ON, until postgresQuery rewrites it
	nodes    int                // the nodes counted so far, see checkExpansion
}

// ParseSelect parses one query. The error is an *Error.
func (d Postgres) ParseSelect(text string) (*Query, error) {
	return parseAll(text, d.withEmptyState(), (*parser).loneQuery)
}

// withEmptyState returns a copy of the dialect with empty state, for parsing one text.
func (d Postgres) withEmptyState() *Postgres {
	d.names = map[Expr]string{}
	d.distinct = map[*Select][]Expr{}
	return &d
}

// named records the column name for e, and returns e.
func (d *Postgres) named(e Expr, name string) Expr {
	d.names[e] = name
	return e
}

// columnName returns the name that PostgreSQL gives to a select item without AS. It returns "" if the item keeps the
// name of the column or field that it refers to.
func (d *Postgres) columnName(e Expr) string {
	if n, ok := d.names[e]; ok {
		return n
	}

	switch e := e.(type) {
	case *Ident, *Star, *Field:
		return ""
	case *Case:
		if e.Else != nil {
			if n := d.inheritedName(e.Else); n != "" {
				return n
			}
		}
		return "case"
	case *Exists:
		return "exists"
	case *ScalarSubquery:
		if s, ok := e.Query.Body.(*Select); ok && len(s.Items) == 1 {
			if s.Items[0].Alias != "" {
				return s.Items[0].Alias
			}
			return d.inheritedName(s.Items[0].Expr)
		}
	}
	return "?column?"
}

// inheritedName returns the name that a cast, CASE or other wrapper inherits from its operand e, or "" if e has none.
func (d *Postgres) inheritedName(e Expr) string {
	if id, ok := e.(*Ident); ok {
		return id.Parts[len(id.Parts)-1]
	}
	if n := d.columnName(e); n != "?column?" && n != "case" {
		return n
	}
	return ""
}

// postgresPrecedence is precedence for PostgreSQL, where ^ is exponentiation and binds tighter than multiplication.
func postgresPrecedence(op string) int {
	switch op {
	case "^":
		return precMul + 5
	case "||", "~", "~*", "!~", "!~*", "~~", "~~*", "!~~", "!~~*", "->", "->>", "#>", "#>>", "@>", "<@", "&&", "#",
		"&", "<<", ">>":
		return precOr
	case "==", "<=>", "div":
		return 0
	}
	return precedence(op)
}

// postgresOperator parses the right operand of op, and returns the equivalent of the operation in Spark SQL.
func (p *parser) postgresOperator(pos Pos, op string, left Expr, prec int) Expr {
	if prec == precCompare && p.atAnyOrAll() {
		return p.quantified(pos, op, left)
	}

	right := p.value(prec)
	if base, not := strings.CutPrefix(op, "!~"); not || strings.HasPrefix(op, "~") {
		return patternMatch(pos, left, strings.TrimPrefix(base, "~"), right, not)
	}

	switch op {
	case "#": // bitwise XOR
		op = "^"
	case "/", "+", "-", "^", "->", "->>", "#>", "#>>", "@>", "<@", "&&":
		return p.pg.named(p.syntaxCall(pos, op, left, right), "?column?")
	}

	if rows := rowEquality(pos, op, left, right); rows != nil {
		return rows
	}
	if prec == precCompare {
		left, right = p.untyped(left, right), p.untyped(right, left)
	}
	return &Binary{Pos: pos, Op: op, L: left, R: right}
}

// rowEquality rewrites (a, b) = (c, d) and (a, b) <> (c, d) to compare field by field, so that a NULL makes the result
// unknown. It returns nil for any other operation.
func rowEquality(pos Pos, op string, left, right Expr) Expr {
	l, _ := left.(*Row)
	r, _ := right.(*Row)
	join := map[string]string{"=": "and", "<>": "or"}[op]
	if l == nil || r == nil {
		return nil
	}
	if join == "" || len(l.Items) != len(r.Items) {
		return nil
	}

	out := &Binary{Pos: pos, Op: op, L: l.Items[0], R: r.Items[0]}
	for i := 1; i < len(l.Items); i++ {
		out = &Binary{Pos: pos, Op: join, L: out, R: &Binary{Pos: pos, Op: op, L: l.Items[i], R: r.Items[i]}}
	}
	return out
}

// untyped wraps a string literal x in a call of Untyped, so that the dialect can give it the type of the operand other.
// It returns x itself for any other expression, and in Spark SQL.
func (p *parser) untyped(x, other Expr) Expr {
	if l, ok := x.(*Literal); ok && p.pg != nil && l.Kind == LitString {
		return p.syntaxCall(l.Pos, Untyped, x, other, arrayOf(x))
	}
	return x
}

// Untyped is the name of a call that asks the dialect to type a string literal. The arguments are the literal, the
// expression that it is compared with, and the literal again, as an array if it is written as one.
const Untyped = "untyped"

// syntaxCall builds a call that stands for an operator or other syntax, and lets the dialect translate it.
func (p *parser) syntaxCall(pos Pos, name string, args ...Expr) Expr {
	c := &Call{Pos: pos, Name: name, Args: args}
	switch {
	case p.pg.Call != nil:
		return p.pg.Call(c)
	case name == Untyped:
		return args[0]
	}
	return c
}

// patternMatch translates PostgreSQL's pattern operators. sign is the operator without its leading ~ or !~: "" for a
// regular expression, "*" for a case-insensitive one, "~" for LIKE and "~*" for ILIKE.
func patternMatch(pos Pos, x Expr, sign string, pattern Expr, not bool) Expr {
	switch sign {
	case "~":
		return &Like{Pos: pos, X: x, Op: "like", Pattern: pattern, Not: not}
	case "~*":
		return &Like{Pos: pos, X: x, Op: "ilike", Pattern: pattern, Not: not}
	case "*":
		pattern = &Binary{Pos: pos, Op: "||", L: &Literal{Pos: pos, Kind: LitString, Text: "(?i)"}, R: pattern}
	}
	return &Like{Pos: pos, X: x, Op: "rlike", Pattern: pattern, Not: not}
}

// quantified parses the right side of x op ANY (…) or x op ALL (…), which is an array or a query. With a query, only =
// ANY and <> ALL are supported.
func (p *parser) quantified(pos Pos, op string, x Expr) Expr {
	all := p.take().is("ALL")
	meansIn := (op == "=" && !all) || (op == "<>" && all) // IN or NOT IN

	if p.queryParen(p.i) {
		if !meansIn {
			p.unsupported(pos, op+" ANY (SELECT …)", "compare with (SELECT max(…) …) or (SELECT min(…) …)")
		}
		p.expectOp("(")
		q := p.query()
		p.expectOp(")")
		return &InQuery{Pos: pos, X: x, Query: q, Not: all}
	}

	p.expectOp("(")
	list := arrayOf(p.expr())
	p.expectOp(")")
	c, isCall := list.(*Call)
	listsElements := isCall && c.Name == "array" && len(c.Args) > 0
	if listsElements && meansIn {
		return &InList{Pos: pos, X: x, List: c.Args, Not: all}
	}
	return p.overArray(pos, list, all, func(element Expr) Expr { return &Binary{Pos: pos, Op: op, L: x, R: element} })
}

// overArray builds an expression that applies test to the elements of an array, and is true if any or all of them pass.
func (p *parser) overArray(pos Pos, list Expr, all bool, test func(element Expr) Expr) Expr {
	name := "exists"
	if all {
		name = "forall"
	}
	const element = "element of the array"
	return p.syntaxCall(pos, name, list,
		&Lambda{Pos: pos, Params: []string{element}, Body: test(&Ident{Pos: pos, Parts: []string{element}})})
}

// likeArray reads the one operand of LIKE ANY (…) as an array of patterns.
func (p *parser) likeArray(l *Like) Expr {
	list := arrayOf(l.Patterns[0])
	if text, ok := list.(*Literal); ok && text.Kind == LitString {
		return l
	}
	return p.overArray(l.Pos, list, l.Quantifier == "all", func(pattern Expr) Expr {
		return &Like{Pos: l.Pos, X: l.X, Op: l.Op, Not: l.Not, Pattern: pattern}
	})
}

// arrayOf converts a string literal such as '{a,b}' to a call of array. It returns any other expression as it is.
func arrayOf(e Expr) Expr {
	l, ok := e.(*Literal)
	if !ok || l.Kind != LitString {
		return e
	}

	elements, ok := PostgresArray(l.Text)
	if !ok {
		return e
	}

	out := &Call{Pos: l.Pos, Name: "array"}
	for _, text := range elements {
		element := &Literal{Pos: l.Pos, Kind: LitNull}
		if text != nil {
			element.Kind = LitString
			element.Text = *text
		}
		out.Args = append(out.Args, element)
	}
	return out
}

// jsonArrow reports whether the -> after the current parenthesis is PostgreSQL's JSON operator, as in (x) -> 'key', and
// not the arrow of a lambda.
func (p *parser) jsonArrow() bool {
	if p.pg == nil || p.pg.Call == nil {
		return false
	}
	end := p.peek().match
	key := &p.toks[end+2]

	// After a comma, (x) -> … may be a lambda, as in transform(a, (x) -> x + 1), unless a JSON key follows the arrow.
	// (x, y) -> … is always one.
	oneParameter := end == p.i+2 && p.i > 0 && p.toks[p.i-1].op(",")
	isKey := key.kind == tString || key.kind == tNumber || key.op("?")
	return !p.ahead(2).op(",") && (!oneParameter || isKey)
}

// postgresPostfix parses one of x::type, x[1], x[1:2] and x AT TIME ZONE z, and replaces *x with the result. It reports
// false if none of them follows.
func (p *parser) postgresPostfix(x *Expr) bool {
	t := p.peek()
	switch {
	case p.acceptOp("::"):
		typ, name := p.postgresTypeName()
		*x = p.castTo(t.pos, *x, typ, name)
	case p.acceptOp("["):
		*x = p.subscript(t.pos, *x)
	case t.is("AT") && p.ahead(1).is("TIME") && p.ahead(2).is("ZONE"):
		p.i += 3
		zone := p.primary()
		for p.peek().op("::") { // Only casts belong to the zone. A further AT TIME ZONE applies to the result.
			p.postgresPostfix(&zone)
		}
		*x = p.pg.named(p.syntaxCall(t.pos, "timezone", zone, *x), "timezone")
	default:
		return false
	}
	return true
}

// subscript parses the rest of x[i] or x[from:to] after the bracket. As in PostgreSQL, indexes start at 1.
func (p *parser) subscript(pos Pos, x Expr) Expr {
	name := p.pg.inheritedName(x)

	one := &Literal{Pos: pos, Kind: LitInt, Text: "1"}
	from := Expr(one)
	if !p.peek().op(":") {
		from = p.value(precLowest)
	}
	if p.acceptOp(":") {
		length := Expr(&Literal{Pos: pos, Kind: LitInt, Text: "1000000000"}) // to the end
		if !p.peek().op("]") {
			length = &Binary{Pos: pos, Op: "+", L: &Binary{Pos: pos, Op: "-", L: p.value(precLowest), R: from}, R: one}
		}
		x = p.syntaxCall(pos, "slice", x, from, length)
	} else {
		x = p.syntaxCall(pos, "try_element_at", x, from)
	}
	p.expectOp("]")
	return p.pg.named(x, name)
}

// postgresWord parses an expression that starts with a keyword which Spark lacks or reads differently. It returns nil
// if Spark's grammar applies.
func (p *parser) postgresWord(t *token) Expr {
	next := p.ahead(1)
	switch {
	case t.is("ARRAY") && next.op("["):
		p.i++
		return p.pg.named(p.arrayLiteral(), "array")
	case t.is("ARRAY") && next.op("(") && p.queryParen(p.i+1):
		p.i += 2
		q := p.query()
		p.expectOp(")")
		return p.pg.named(p.arraySubquery(t.pos, q), "array")
	case t.is("EXISTS") && next.op("(") && p.startsQuery(p.i+2):
		return p.exists()
	case t.is("CAST") && next.op("("):
		p.i += 2
		x := p.expr()
		p.expect("AS")
		typ, name := p.postgresTypeName()
		p.expectOp(")")
		return p.castTo(t.pos, x, typ, name)
	case t.is("ROW") && next.op("("):
		p.i++
		return p.pg.named(p.paren(), "row")
	case inWordSet(sessionWords, t.val) && !next.op("(") && !next.op("."):
		p.i++
		return p.pg.named(p.syntaxCall(t.pos, t.val), t.val)
	case inWordSet(" CURRENT_DATE CURRENT_TIMESTAMP LOCALTIMESTAMP LOCALTIME ", t.val) && !next.op("."):
		p.i++
		now := p.syntaxCall(t.pos, t.val)
		if p.acceptOp("(") && !p.acceptOp(")") {
			now = p.secondsPrecision(now, strconv.Itoa(p.smallInt("a precision")))
			p.expectOp(")")
		}
		return p.pg.named(now, t.val)
	case t.is("INTERVAL") && next.kind == tString:
		return p.intervalLiteral()
	}
	return p.typedLiteral(t)
}

// sessionWords is the word set of the session functions that PostgreSQL calls without parentheses.
const sessionWords = " CURRENT_USER SESSION_USER USER CURRENT_ROLE CURRENT_CATALOG CURRENT_SCHEMA "

// typedLiteral parses a literal such as date '2026-01-01' or double precision '1.5'. If t begins none, it consumes
// nothing and returns nil.
func (p *parser) typedLiteral(t *token) Expr {
	_, isType := postgresTypes[t.val]
	isCall := p.ahead(1).op("(") && !t.is("TIMESTAMP")
	if !isType || t.is("INTERVAL") || isCall {
		return nil
	}

	begun := p.i
	var typ TypeName
	var name string
	if p.guard(func() { typ, name = p.postgresTypeName() }) != nil || p.peek().kind != tString {
		p.i = begun
		return nil
	}
	return p.castTo(t.pos, &Literal{Pos: p.peek().pos, Kind: LitString, Text: p.stringLit()}, typ, name)
}

// arrayLiteral parses [a, b], whose elements may be nested brackets.
func (p *parser) arrayLiteral() Expr {
	c := &Call{Pos: p.take().pos, Name: "array"}
	p.enter()
	defer p.leave()

	if p.acceptOp("]") {
		return c
	}

	p.commaList(func() {
		if p.peek().op("[") {
			c.Args = append(c.Args, p.arrayLiteral())
			return
		}
		c.Args = append(c.Args, p.expr())
	})
	p.expectOp("]")
	return c
}

// arraySubquery translates ARRAY(q) to (SELECT coalesce(array_agg(x), array()) FROM (q) AS q (x)).
func (p *parser) arraySubquery(pos Pos, q *Query) Expr {
	list := p.syntaxCall(pos, "array_agg", &Ident{Pos: pos, Parts: []string{"x"}})
	item := &Call{Pos: pos, Name: "coalesce", Args: []Expr{list, &Call{Pos: pos, Name: "array"}}}
	from := &Subquery{Pos: pos, Query: q, Alias: &TableAlias{Pos: pos, Name: "q", Columns: []string{"x"}}}
	body := &Select{Pos: pos, Items: []SelectItem{{Pos: pos, Expr: item, Text: "array", Alias: "array"}}, From: from}
	return &ScalarSubquery{Pos: pos, Query: &Query{Pos: pos, Body: body}}
}

// postgresParam parses the parameter $n, and returns its value.
func (p *parser) postgresParam() Expr {
	t := p.take()
	n, _ := strconv.Atoi(t.suffix)
	if p.pg.Param == nil || n < 1 {
		p.failAt(t.pos, "UNBOUND_SQL_PARAMETER", "42P02", "there is no parameter $"+t.suffix, "")
	}
	return p.pg.Param(t.pos, n)
}

// postgresCall lets the dialect translate a written call, and records the column name. name is the function as written.
func (p *parser) postgresCall(c *Call, name string) Expr {
	if name == "trim" {
		if c.Name == "trim" {
			c.Name = "btrim"
		}
		name = c.Name
	}
	if p.pg.Call != nil {
		return p.pg.named(p.pg.Call(c), name)
	}
	return p.pg.named(c, name)
}

// postgresValues names the columns of VALUES column1, column2 and so on.
func postgresValues(v *Values) {
	if v.Alias == nil {
		v.Alias = &TableAlias{Pos: v.Pos}
	}
	for i := len(v.Alias.Columns); i < len(v.Rows[0]); i++ {
		v.Alias.Columns = append(v.Alias.Columns, "column"+strconv.Itoa(i+1))
	}
}

// plainRow converts a row (a, b) to a struct with numbered fields, so that its column names do not prevent a comparison
// with another row. It returns any other expression as it is.
func plainRow(e Expr) Expr {
	r, ok := e.(*Row)
	if !ok {
		return e
	}
	out := &Call{Pos: r.Pos, Name: "named_struct"}
	for i, item := range r.Items {
		out.Args = append(out.Args, &Literal{Pos: r.Pos, Kind: LitString, Text: strconv.Itoa(i)}, item)
	}
	return out
}

// asCount adapts the operand of LIMIT or OFFSET. It changes a cast, as in $1::int8, to INT, and returns nil for NULL,
// which means no limit.
func asCount(e Expr) Expr {
	c, isCast := e.(*Cast)
	if isCast {
		c.Type.Type = column.Of(column.Int)
		e = c.X
	}

	if l, ok := e.(*Literal); ok && l.Kind == LitNull && l.Text == "" {
		return nil
	}
	if isCast {
		return c
	}
	return e
}

// distinctOn parses the keys after DISTINCT ON. postgresQuery rewrites them later, because that needs the ORDER BY.
func (p *parser) distinctOn(s *Select) {
	p.expectOp("(")
	p.commaList(func() { p.pg.distinct[s] = append(p.pg.distinct[s], p.expr()) })
	p.expectOp(")")
}

// postgresQuery parses FETCH FIRST n ROWS ONLY, and a LIMIT after OFFSET. It then rewrites DISTINCT ON to QUALIFY
// row_number() OVER (…) = 1.
func (p *parser) postgresQuery(q *Query) {
	_ = p.accept("ROWS") || p.accept("ROW") // the optional word after OFFSET n
	if p.accept("LIMIT") && !p.accept("ALL") {
		q.Limit = p.expr()
	}
	if p.accept("FETCH") {
		_ = p.accept("FIRST") || p.accept("NEXT")
		q.Limit = Expr(&Literal{Pos: p.peek().pos, Kind: LitInt, Text: "1"})
		if !p.peek().is("ROW") && !p.peek().is("ROWS") {
			q.Limit = p.expr()
		}
		_ = p.accept("ROWS") || p.accept("ROW")
		p.expect("ONLY")
	}

	q.Limit, q.Offset = asCount(q.Limit), asCount(q.Offset)
	s, ok := q.Body.(*Select)
	if !ok || p.pg.distinct[s] == nil {
		return
	}

	// The first row of each key is that of the ORDER BY. row_number needs an order, so without one the first key
	// serves.
	order := q.OrderBy
	if order == nil {
		order = []SortItem{{Pos: s.Pos, Expr: p.pg.distinct[s][0]}}
	}
	keys := slices.Clone(p.pg.distinct[s])
	for i, key := range keys {
		keys[i] = resolveSelectItem(s, key)
	}
	order = slices.Clone(order)
	for i := range order {
		order[i].Expr = resolveSelectItem(s, order[i].Expr)
	}

	first := &Call{Pos: s.Pos, Name: "row_number", Text: "row_number()",
		Over: &WindowSpec{Pos: s.Pos, Partition: keys, Order: order}}
	s.Qualify = &Binary{Pos: s.Pos, Op: "=", L: first, R: &Literal{Pos: s.Pos, Kind: LitInt, Text: "1"}}
	delete(p.pg.distinct, s)
}

// resolveSelectItem resolves an ordinal or an alias to its expression in the select list. Inside OVER (…), it would
// otherwise be read as a constant or an input column.
func resolveSelectItem(s *Select, e Expr) Expr {
	for i, it := range s.Items {
		l, isLiteral := e.(*Literal)
		id, isName := e.(*Ident)
		byPosition := isLiteral && l.Kind == LitInt && l.Text == strconv.Itoa(i+1)
		byAlias := isName && slices.Equal(id.Parts, []string{it.Alias})
		_, star := it.Expr.(*Star)
		if byPosition || byAlias || (star && isLiteral) {
			return it.Expr // A star makes the ordinals after it unknown, so return it for the analyser to refuse.
		}
	}
	return e
}
