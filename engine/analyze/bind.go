package analyze

import (
	"slices"
	"strings"

	"signalbox/engine/agg"
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
)

func (b *binder) bindAll(es []sql.Expr) []expr.Expr {
	return lists.Map(es, b.bind)
}

// bindNode binds one node of the syntax tree. A node that an operator below has already computed becomes a reference to
// that result.
func (b *binder) bindNode(e sql.Expr) expr.Expr {
	if c, ok := e.(*sql.Call); ok {
		if x, ok := b.calls[c]; ok {
			return x
		}
	}
	if x, ok := b.subs[e]; ok {
		return x
	}
	if b.group != nil {
		if x, ok := b.group.key(e); ok {
			return x
		}
	}

	switch e := e.(type) {
	case *sql.Literal:
		if x, ok := namedTime(e, b.a.opt.Now); ok {
			return x
		}
		return literal(e)
	case *sql.Interval:
		return intervalLiteral(e)
	case *sql.Ident:
		return b.ident(e)
	case *ordinalRef:
		return b.ordinal(e)
	case *sql.Call:
		return b.function(e)
	case *sql.Exists, *sql.InQuery, *sql.ScalarSubquery:
		return b.a.nested.value(b, e)
	case *sql.Unary: // NOT (x IN (SELECT …)) is x NOT IN (SELECT …)
		if in, ok := e.X.(*sql.InQuery); ok && e.Op == "not" {
			flipped := *in
			flipped.Not = !in.Not
			return b.a.nested.value(b, &flipped)
		}
	case *sql.Cast:
		return b.cast(e)
	case *sql.Case:
		return b.caseWhen(e)
	case *sql.Like:
		return b.like(e)
	case *sql.Star:
		panic(fail(e.Pos, "INVALID_USAGE_OF_STAR_OR_REGEX", "42000", "`*` can be used only in the select list and in count(*)"))
	case *sql.Unit, *sql.NamedArg, *sql.Alias, *sql.Lambda:
		panic(fail(e.Position(), "PARSE_SYNTAX_ERROR", "42601", "this can be used only as an argument of some functions"))
	}

	return b.operator(e)
}

// operator binds operators and similar syntax, such as BETWEEN or a subscript, as function calls.
func (b *binder) operator(e sql.Expr) expr.Expr {
	parts := children(e)
	b.refuseQuotedColumn(parts)
	args := b.bindAll(parts)
	pos := e.Position()

	switch e := e.(type) {
	case *sql.Unary:
		if e.Op == "+" || e.Op == "-" {
			return b.call(pos, map[string]string{"+": "positive", "-": "negative"}[e.Op], args...)
		}
		return b.call(pos, e.Op, args...)
	case *sql.Binary:
		b.checkNull(e)
		return b.call(pos, e.Op, args...)
	case *sql.IsNull:
		if e.Not {
			return call(pos, "isnotnull", args...)
		}
		return call(pos, "isnull", args...)
	case *sql.IsBool:
		return isBool(e, args[0])
	case *sql.IsDistinct:
		return negate(pos, b.call(pos, "<=>", args...), !e.Not)
	case *sql.Between:
		return b.between(e, args)
	case *sql.InList:
		return negate(pos, b.call(pos, "in", args...), e.Not)
	case *sql.Row:
		return namedStruct(pos, e.Items, args)
	case *sql.Subscript:
		return checked(pos)(expr.Index(args[0], args[1]))
	case *sql.Field:
		return field(pos, args[0], e.Name)
	}
	panic(fail(pos, "INTERNAL_ERROR", "XX000", "the analyser does not know the syntax node %T", e))
}

// checkNull refuses x = NULL and x <> NULL in the WHERE of a continuous query, because no row would ever match.
func (b *binder) checkNull(e *sql.Binary) {
	is := map[string]string{"=": "IS NULL", "==": "IS NULL", "<>": "IS NOT NULL", "!=": "IS NOT NULL"}[e.Op]
	l, ok := e.R.(*sql.Literal)
	comparesWithNull := ok && l.Kind == sql.LitNull && is != ""
	if !comparesWithNull || b.clause != "WHERE" {
		return
	}
	if b.rel == nil || !plan.IsStreaming(b.rel.node) {
		return
	}
	panic(fail(e.Pos, "COMPARISON_WITH_NULL", "42000", "a comparison with NULL is never true, so no row would match; write %s", is))
}

func (b *binder) cast(e *sql.Cast) expr.Expr {
	x := b.bind(e.X)
	cast := checked(e.Pos)(expr.Cast(x, e.Type.Type, e.Try))
	if e.Of != "" {
		checkConversion(e, x, cast)
	}
	return cast
}

func (b *binder) caseWhen(e *sql.Case) expr.Expr {
	var operand expr.Expr
	if e.Operand != nil {
		operand = b.bind(e.Operand)
	}

	var args []expr.Expr
	for _, w := range e.Whens {
		cond := b.bind(w.Cond)
		if operand != nil {
			cond = b.call(w.Cond.Position(), "=", operand, cond)
		}
		args = append(args, cond, b.bind(w.Then))
	}
	if e.Else != nil {
		args = append(args, b.bind(e.Else))
	}
	return b.call(e.Pos, "case", args...)
}

func (b *binder) like(e *sql.Like) expr.Expr {
	args := b.bindAll(children(e))
	patterns := args[1:]
	var out expr.Expr
	for i, p := range patterns {
		one := []expr.Expr{args[0], p}
		if e.Escape != "" {
			one = append(one, expr.NewLiteral(column.Of(column.String), column.Str(e.Escape)))
		}
		x := b.call(e.Pos, e.Op, one...)
		// NOT LIKE ALL (p, q) means that no pattern matches, and NOT LIKE ANY that some pattern does not match.
		x = negate(e.Pos, x, e.Not)

		if i == 0 {
			out = x
			continue
		}
		op := "or"
		if e.Quantifier == "all" {
			op = "and"
		}
		out = call(e.Pos, op, out, x)
	}
	return out
}

// key returns the output column of the grouping key that e is equal to. It compares their bound texts.
func (g *grouping) key(e sql.Expr) (expr.Expr, bool) {
	switch e := e.(type) {
	case *sql.Literal, *sql.Interval:
		return nil, false
	case *ordinalRef:
		if e.aboveAggregate {
			return nil, false
		}
	}

	var text string
	switch same := slices.IndexFunc(g.subs, func(k subqueryKey) bool { return k.written == e }); {
	case same >= 0:
		text = g.subs[same].bound
	case g.isLongerThanKeys(e):
		return nil, false
	case hasSubquery(e):
		if text = g.repeatedSubqueryKey(e); text == "" {
			return nil, false
		}
	default:
		probe := *g.input
		x, err := probe.try(e)
		if err != nil {
			return nil, false
		}
		text = x.String()
	}

	if i := slices.Index(g.texts, text); i >= 0 {
		return g.cols[i], true
	}
	return nil, false
}

// repeatedSubqueryKey returns the bound text of the key with a sub-query that is written like e, or "".
func (g *grouping) repeatedSubqueryKey(e sql.Expr) (bound string) {
	if len(g.subs) == 0 || !g.input.a.declared().Has(feature.FunctionsAnywhere) {
		return ""
	}

	text := sql.Format(e)
	g.input.a.spend(len(text) / 8) // this is repeated at each level of an expression
	for _, k := range g.subs {
		if sameText(k.text, text) && (bound == "" || k.bound < bound) {
			g.input.a.require(feature.FunctionsAnywhere, e.Position(), "selecting a sub-query of GROUP BY")
			bound = k.bound
		}
	}
	return bound
}

// isLongerThanKeys reports whether e is a chain such as a + b + c with more links than the text of any key has bytes.
// Binding such a chain again at each of its links would take quadratic time.
func (g *grouping) isLongerThanKeys(e sql.Expr) bool {
	links := 100 // a short chain is always compared
	for _, text := range g.texts {
		links = max(links, len(text))
	}

	for range links {
		link, ok := e.(*sql.Binary)
		if !ok {
			return false
		}
		e = link.L
	}
	return true
}

// lambda binds x -> body as an argument of the higher-order function c. before holds the arguments that precede it.
func (b *binder) lambda(c *sql.Call, before []expr.Expr, l *sql.Lambda) expr.Expr {
	if len(before) == 0 {
		panic(fail(l.Pos, "INVALID_LAMBDA_FUNCTION_CALL.PARAMETER_DOES_NOT_ACCEPT_LAMBDA_FUNCTION", "42K0D",
			"the first argument of %s is a value, not a lambda", c.Name))
	}

	types, err := expr.LambdaParams(c.Name, before, len(l.Params))
	check(l.Pos, err)

	inner := *b
	inner.names = append([]named(nil), b.names...)
	params := make([]expr.Expr, len(types))
	var mine []named
	for i, t := range types {
		params[i] = expr.NewLambdaVar(l.Params[i], t)
		mine = append(mine, named{l.Params[i], params[i]})
	}
	inner.lambdas = append(mine, b.lambdas...)

	if !b.a.declared().Has(feature.LambdaSubqueries) || !feature.Live(b.a.opt.Level).Has(feature.LambdaSubqueries) {
		return expr.NewLambda(params, inner.bind(l.Body))
	}

	b.checkSubqueries(l)
	body := inner.bind(l.Body)
	b.rel = inner.rel // each sub-query has added a column
	return expr.NewLambda(params, body)
}

// checkSubqueries refuses a sub-query that uses a variable of the lambda, because a sub-query is computed once for each
// row, not for each element.
func (b *binder) checkSubqueries(l *sql.Lambda) {
	walk(l.Body, func(e sql.Expr) bool {
		q := queryOf(e)
		if q == nil {
			return true
		}

		variable := variableIn(q, l)
		if variable != nil && b.a.resolves(func() { b.a.query(q, scope{ctes: b.scope.ctes}) }) {
			variable = nil // it is a column of the sub-query
		}
		if in, ok := e.(*sql.InQuery); ok && variable == nil {
			variable = variableIn(in.X, l)
		}

		if variable != nil {
			panic(unsupported(e.Position(), "a sub-query that uses the lambda variable `"+variable.Parts[0]+"`",
				"make rows of the elements with explode"))
		}
		return true
	})
}

// variableIn returns a name below n that is spelled like a variable of the lambda, or nil.
func variableIn(n sql.Node, l *sql.Lambda) (found *sql.Ident) {
	sql.Walk(n, func(n sql.Node) bool {
		id, ok := n.(*sql.Ident)
		if ok && slices.ContainsFunc(l.Params, func(p string) bool { return strings.EqualFold(p, id.Parts[0]) }) {
			found = id
		}
		return found == nil
	})
	return found
}

// function binds a call that is not computed by an operator below.
func (b *binder) function(e *sql.Call) expr.Expr {
	switch {
	case e.Over != nil:
		panic(fail(e.Pos, "UNSUPPORTED_EXPR_FOR_WINDOW", "42P20", "analytic functions can be used only in the "+
			"select list, QUALIFY and ORDER BY, not in %s; write the whole condition in QUALIFY: "+
			"WHERE removes rows before these functions see them", b.place()))
	case isTimeWindow(e):
		panic(fail(e.Pos, "UNSUPPORTED_FEATURE", "0A000",
			"%s(…) is not allowed in %s; write it in GROUP BY or in the select list", e.Name, b.place()))
	case isGenerator(e):
		panic(fail(e.Pos, "UNSUPPORTED_GENERATOR.OUTSIDE_SELECT", "42K0E",
			"%s can be used only as an item of the select list or in LATERAL VIEW, not in %s", e.Name, b.place()))
	case isAnalyticOnly(e.Name), agg.NeedsOver(e.Name):
		time, key := b.timeAndKey()
		panic(fail(e.Pos, "WINDOW_FUNCTION_WITHOUT_OVER_CLAUSE", "42601",
			"%s needs OVER; write %s OVER (PARTITION BY %s ORDER BY %s)", e.Name, oneLine(e.Text), key, orderByHint(e.Name, time)))
	case agg.Exists(e.Name):
		if x, ok := b.outerCall(e); ok {
			return x
		}
		panic(b.misplacedAggregate(e))
	}

	if e.Filter != nil || e.Distinct || len(e.Within) > 0 {
		panic(b.notAggregate(e))
	}

	switch e.Name {
	case "now", "current_timestamp", "current_date", "curdate", "localtimestamp", "unix_timestamp":
		if len(e.Args) == 0 {
			return b.now(e.Pos, e.Name)
		}
	case "current_timezone":
		if len(e.Args) == 0 {
			return stringLiteral("UTC")
		}
	case "window_time":
		return b.windowTime(e)
	case "grouping", "grouping_id":
		return b.groupingFunction(e)
	case "struct":
		return namedStruct(e.Pos, e.Args, b.bindAll(unalias(e.Args)))
	}
	return b.scalar(e)
}

// scalar binds a plain function.
func (b *binder) scalar(e *sql.Call) expr.Expr {
	if !b.a.hasFunction(e.Name) {
		panic(b.unknownFunction(e))
	}
	b.a.require(expr.Since(e.Name), e.Pos, e.Name)
	if e.Name == "isnull" && len(e.Args) == 2 {
		panic(fail(e.Pos, "WRONG_NUM_ARGS.WITHOUT_SUGGESTION", "42605",
			"isnull takes 1 argument and says whether it is NULL; write coalesce(%s)", strings.Join(argTexts(e), ", ")))
	}

	args := make([]expr.Expr, len(e.Args))
	for i, arg := range e.Args {
		args[i] = b.argument(e, args[:i], arg)
	}
	return b.call(e.Pos, e.Name, args...)
}

// argument binds one argument of the call e. before holds the arguments that precede it.
func (b *binder) argument(e *sql.Call, before []expr.Expr, arg sql.Expr) expr.Expr {
	switch arg := arg.(type) {
	case *sql.Unit:
		return stringLiteral(arg.Name)
	case *sql.Alias:
		return b.bind(arg.X)
	case *sql.Lambda:
		return b.lambda(e, before, arg)
	}
	return b.bind(arg)
}

// windowTime binds window_time(window). That is the last microsecond of a window, which serves as its event time.
func (b *binder) windowTime(e *sql.Call) expr.Expr {
	if len(e.Args) != 1 {
		panic(fail(e.Pos, "WRONG_NUM_ARGS.WITHOUT_SUGGESTION", "42605", "window_time takes 1 argument: a window"))
	}

	x := b.bind(e.Args[0])
	if b.group != nil && plan.IsWindow(x.Type()) { // Spark computes it below the aggregation, where it is not a grouping key
		panic(fail(e.Pos, "MISSING_AGGREGATION", "42803", "window_time cannot be selected with an aggregate; "+
			"write window.end, or window_time(window) in an outer query"))
	}
	return lastInstant(e.Pos, x)
}

// groupingFunction binds grouping_id([keys]), and grouping(key), which is 1 in the grouping sets that omit the key.
func (b *binder) groupingFunction(e *sql.Call) expr.Expr {
	if b.group == nil || b.group.id == nil {
		panic(fail(e.Pos, "UNSUPPORTED_GROUPING_EXPRESSION", "42K0E", "%s requires GROUPING SETS, ROLLUP or CUBE", e.Name))
	}
	if e.Name == "grouping_id" && len(e.Args) == 0 {
		return b.group.id
	}
	if e.Name == "grouping" && len(e.Args) != 1 {
		panic(fail(e.Pos, "WRONG_NUM_ARGS.WITHOUT_SUGGESTION", "42605", "grouping takes 1 argument: a grouping column"))
	}

	var bits expr.Expr
	for i, arg := range e.Args {
		at := -1
		if x, ok := b.group.key(arg); ok {
			at, _ = expr.ColumnOrdinal(x)
		}
		if at < 0 {
			panic(fail(arg.Position(), "GROUPING_COLUMN_MISMATCH", "42803", "the argument of %s must be a grouping column", e.Name))
		}
		if e.Name == "grouping_id" && at != i {
			panic(fail(arg.Position(), "GROUPING_ID_COLUMN_MISMATCH", "42803",
				"the arguments of grouping_id must be the grouping columns, in their order"))
		}
		bits = b.groupingBit(e.Pos, len(b.group.texts)-1-at)
	}

	if e.Name == "grouping" {
		return checked(e.Pos)(expr.Cast(bits, column.Of(column.TinyInt), false))
	}
	return b.group.id
}

// groupingBit extracts one bit of the grouping id. Bit 0 belongs to the last key.
func (b *binder) groupingBit(pos sql.Pos, shift int) expr.Expr {
	big := func(v int64) expr.Expr { return expr.NewLiteral(column.Of(column.BigInt), column.I64(v)) }
	return call(pos, "%", call(pos, "div", b.group.id, big(1<<shift)), big(2))
}

// try binds e and returns the error instead of panicking, for callers that have an alternative.
func (b *binder) try(e sql.Expr) (x expr.Expr, err error) {
	err = expr.Try(func() { x = b.bind(e) })
	return x, err
}
