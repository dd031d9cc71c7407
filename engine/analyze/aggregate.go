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

// aggregate plans GROUP BY and the aggregates of the SELECT.
func (s *selection) aggregate() {
	calls := s.aggregateCalls()
	if s.sel.GroupBy == nil && len(calls) == 0 && s.sel.Having == nil {
		return
	}
	if s.sel.GroupBy == nil && len(calls) == 0 && plan.IsStreaming(s.b.rel.node) {
		panic(fail(s.sel.Having.Position(), "MISSING_GROUP_BY", "42803",
			"HAVING is a condition on groups, and there is no GROUP BY; write WHERE"))
	}

	// Bind the keys over the input of the aggregation.
	input := *s.b
	input.clause = "GROUP BY"
	keys, sets := s.groupKeys(&input)
	s.b.rel = input.rel

	input.clause = "the select list"
	input.names = nil
	group := &grouping{input: &input, keys: slices.Clone(keys), subs: s.subqueryKeys}
	out := &rel{delay: input.rel.delay}
	for _, k := range keys {
		group.texts = append(group.texts, k.String())
		out.attrs = append(out.attrs, keyAttr(input.rel, k))
	}

	if sets != nil {
		keys = input.repeatSets(s.sel.GroupBy.Pos, keys, sets)
		out.attrs = append(out.attrs, attr{name: "grouping_set", typ: column.Of(column.Int), hidden: true})
	}

	// Find the key that closes the groups.
	n := &plan.Aggregate{Window: -1, EventKey: -1, Keys: keys}
	for i, k := range keys {
		if o, plain := expr.ColumnOrdinal(k); !plain || !input.rel.attrs[o].event {
			out.attrs[i].event = false
		}
		s.noteWindow(n, i, k, &input)
	}
	if n.EventKey < 0 && n.Window < 0 && sets == nil {
		input.a.setComputedEventKey(n, input.rel.node, out)
	}

	s.bindCalls(&input, n, out, calls)
	n.Keys = lists.Map(n.Keys, expr.GroupingKey)
	n.Input = input.rel.node
	n.Out = out.schema(n.EventKey)
	out.node = n

	// The rest of the SELECT binds over the output of the aggregation.
	for i := range group.texts {
		group.cols = append(group.cols, out.column(i))
	}
	s.a.mark(n, s.sel.Pos)
	if sets != nil {
		group.id = groupingID(s.sel.GroupBy.Pos, out.column(len(group.texts)), len(group.texts), sets)
	}

	s.b.rel = out
	s.b.group = group
}

// bindCalls binds the aggregates and gives each distinct one a column of the output.
func (s *selection) bindCalls(input *binder, n *plan.Aggregate, out *rel, calls []*sql.Call) {
	s.b.calls = map[*sql.Call]expr.Expr{}
	placed := callIndex{}
	// place adds an aggregate to the operator and returns its output column.
	place := func(c *sql.Call, call plan.AggCall) expr.Expr {
		call = s.restrictToReadings(c, call)
		at := len(n.Keys) + placed.add(n, call)
		if at == len(out.attrs) {
			// The aggregate is new, so it has no column yet.
			out.attrs = append(out.attrs, attr{name: oneLine(c.Text), typ: call.Func.Result(), hidden: true})
		}
		return expr.NewColumn(at, oneLine(c.Text), call.Func.Result())
	}

	for _, c := range calls {
		// A time-weighted aggregate is a sum. A rate or an average divides that sum by the elapsed seconds.
		if sums := s.sums[c]; len(sums) > 0 {
			x := place(c, input.sumOf(c, sums[0]))
			if len(sums) > 1 {
				seconds := call(c.Pos, "/", place(c, input.sumOf(c, sums[1])), expr.NewLiteral(column.Of(column.Double), column.F64(1e6)))
				x = call(c.Pos, "try_divide", x, seconds)
			}
			s.b.calls[c] = x
			continue
		}

		var call plan.AggCall
		if !s.a.succeeds(func() {
			s.bindWithoutAliases(c, "an aggregate", "LATERAL_COLUMN_ALIAS_IN_AGGREGATE_FUNC", func() { call = input.aggregateCall(c) })
		}) {
			// The error has been collected. Continue with NULL, to find further errors.
			s.b.calls[c] = expr.NewLiteral(column.Type{}, column.NullDatum)
			continue
		}
		s.b.calls[c] = place(c, call)
	}
}

// aggregateCalls lists the aggregates of the SELECT.
func (s *selection) aggregateCalls() []*sql.Call {
	var out []*sql.Call
	for _, e := range s.expressions() {
		out = append(out, findCalls(e, isAggregate)...)
		out = append(out, s.outerAggregates(e)...)
	}
	return out
}

// outerAggregates lists the aggregates in the WHERE of a sub-query that belong to the groups of this SELECT, as in
// HAVING EXISTS (SELECT … WHERE x = max(this.y)).
func (s *selection) outerAggregates(e sql.Expr) []*sql.Call {
	var out []*sql.Call
	walk(e, func(x sql.Expr) bool {
		q := queryOf(x)
		if q == nil {
			return true
		}
		sel, ok := q.Body.(*sql.Select)
		if !ok || sel.Where == nil {
			return true
		}
		for _, c := range findCalls(sel.Where, isAggregate) {
			probe := *s.b
			if len(c.Args) > 0 && expr.Try(func() { probe.bindAll(unalias(c.Args)) }) == nil {
				out = append(out, c)
			}
		}
		return true
	})
	return out
}

// callIndex has the index of each aggregate in the Calls of one operator, by its Key.
type callIndex map[string]int

// add adds an aggregate to n unless n already has the same one. It returns the index of the aggregate in n.Calls.
func (known callIndex) add(n *plan.Aggregate, c plan.AggCall) int {
	if _, ok := known[c.Key]; !ok {
		known[c.Key] = len(n.Calls)
		n.Calls = append(n.Calls, c)
	}
	return known[c.Key]
}

// keyAttr describes the output column of a grouping key. A plain column keeps its name, and any other key is hidden.
func keyAttr(in *rel, k expr.Expr) attr {
	if i, ok := expr.ColumnOrdinal(k); ok {
		return in.attrs[i]
	}
	return attr{typ: k.Type(), hidden: true}
}

// noteWindow records in n whether its i-th key, k, is the time window of the query or the first key with event time.
func (s *selection) noteWindow(n *plan.Aggregate, i int, k expr.Expr, input *binder) {
	o, ok := expr.ColumnOrdinal(k)
	if !ok {
		return
	}

	for c, x := range input.calls { // unordered: at most one call is a time window
		if at, ok := expr.ColumnOrdinal(x); ok && at == o && isTimeWindow(c) {
			n.Window = i
			n.Kind = plan.TimeWindow
			if c.Name == "session_window" {
				n.Kind = plan.SessionWindow
			}
		}
	}

	if input.rel.attrs[o].event && n.EventKey < 0 {
		n.EventKey = i
	}
}

// groupKeys binds GROUP BY, which may use expressions as well as positions and aliases of the select list. It returns
// the distinct keys and the grouping sets, as lists of indexes into the keys. The sets are nil for a plain GROUP BY.
func (s *selection) groupKeys(in *binder) ([]expr.Expr, [][]int) {
	g := s.sel.GroupBy
	if g == nil {
		return nil, nil
	}

	in.names = s.groupNames(in)
	exprs := g.Exprs
	if g.All {
		exprs = s.groupAll()
	}

	var keys []expr.Expr
	add := func(e sql.Expr) int {
		x := s.groupKey(in, e)
		for i, k := range keys {
			if k.String() == x.String() {
				return i
			}
		}
		keys = append(keys, x)
		return len(keys) - 1
	}

	var plain []int
	for _, e := range exprs {
		s.a.succeeds(func() { plain = append(plain, add(e)) })
	}
	if g.Sets == nil {
		return keys, nil
	}
	return keys, expandSets(g, plain, add)
}

// groupNames binds the aliases of the select list that GROUP BY may use.
func (s *selection) groupNames(in *binder) []named {
	return s.bindAliases(in, func(e sql.Expr) bool {
		return len(findCalls(e, func(c *sql.Call) bool { return isAggregate(c) || c.Over != nil || isGenerator(c) })) > 0
	})
}

// groupKey binds one element of GROUP BY.
func (s *selection) groupKey(in *binder, e sql.Expr) expr.Expr {
	if n, ok := ordinal(e); ok {
		if n < 1 || n > int64(len(s.items)) {
			panic(fail(e.Position(), "GROUP_BY_POS_OUT_OF_RANGE", "42805", "GROUP BY %d: the select list has %d items", n, len(s.items)))
		}
		it := s.items[n-1].Expr
		if len(findCalls(it, isAggregate)) > 0 {
			panic(fail(e.Position(), "GROUP_BY_POS_AGGREGATE", "42903", "GROUP BY %d is an aggregate", n))
		}
		e = it
	}

	// An alias is normally bound through in.names. Those lack the items with a sub-query, so such an item takes the
	// place of its alias here.
	name := e
	for _, x := range s.itemsByAlias(name) {
		parts := name.(*sql.Ident).Parts
		if found, _ := in.rel.lookup(parts); len(found) > 0 {
			break // a column takes precedence over an alias
		}
		if len(findCalls(x, isAggregate)) > 0 {
			panic(fail(e.Position(), "GROUP_BY_AGGREGATE", "42903", "`%s` is an aggregate and is not allowed in GROUP BY", parts[0]))
		}
		if hasSubquery(x) && e == name {
			e = x
		}
	}

	in.refuseQuotedColumn([]sql.Expr{e})
	x, err := in.try(e)
	if err != nil {
		// An alias is unresolved if its item cannot be bound. The item's own error is more useful then.
		for _, item := range s.itemsByAlias(e) {
			if _, cause := in.try(item); cause != nil && unresolved(err) {
				panic(cause)
			}
		}
		panic(err)
	}

	if hasSubquery(e) {
		// An expression that is bound again, as in several grouping sets, keeps its last form.
		s.subqueryKeys = slices.DeleteFunc(s.subqueryKeys, func(k subqueryKey) bool { return k.written == e })
		s.subqueryKeys = append(s.subqueryKeys, subqueryKey{e, sql.Format(e), x.String()})
	}

	if x.Type().Kind == column.Map {
		panic(fail(e.Position(), "GROUP_EXPRESSION_TYPE_IS_NOT_ORDERABLE", "42822", "a value of type %s cannot be grouped", x.Type()))
	}
	return x
}

// aggregateCall binds one aggregate over the input of the aggregation.
func (b *binder) aggregateCall(c *sql.Call) plan.AggCall {
	in := *b
	in.clause = aggregateArgument
	var out plan.AggCall

	args := c.Args
	if len(args) == 0 && c.Name == "count" {
		panic(fail(c.Pos, "WRONG_NUM_ARGS.WITH_SUGGESTION", "42605", "count needs an argument: write count(*)"))
	}
	if len(args) == 1 {
		if star, ok := args[0].(*sql.Star); ok {
			if c.Name != "count" {
				panic(fail(star.Pos, "INVALID_USAGE_OF_STAR_OR_REGEX", "42000", "%s(*) is not possible; name the columns", c.Name))
			}
			args = in.countArgs(star, c)
		}
	}

	if len(args) > 0 {
		in.refuseQuotedColumn(args[:1])
	}
	bound := in.bindAll(unalias(args))
	if isFirstOrLast(c.Name) && len(bound) == 2 && plan.IsTimestamp(bound[1].Type()) {
		panic(fail(c.Pos, "DATATYPE_MISMATCH.NON_FOLDABLE_INPUT", "42K09", "%s takes the value alone; write %s(%s)",
			c.Name, byTimeFunction(c.Name), strings.Join(argTexts(c), ", ")))
	}
	if c.Nulls != "" && !takesIgnoreNulls(c.Name) {
		panic(fail(c.Pos, "INVALID_SQL_SYNTAX.FUNCTION_WITH_UNSUPPORTED_SYNTAX", "42000",
			"%s does not take IGNORE NULLS or RESPECT NULLS", c.Name))
	}

	opt := agg.Options{Distinct: c.Distinct, IgnoreNulls: c.Nulls == "ignore"}
	name, present := in.orderByEventTime(c, &bound)
	opt.IgnoreNulls = opt.IgnoreNulls && name == c.Name

	// The sort keys of WITHIN GROUP follow the arguments.
	for _, w := range c.Within {
		x := in.bind(w.Expr)
		bound = append(bound, x)
		opt.OrderBy = append(opt.OrderBy, agg.Order{Desc: w.Desc, NullsFirst: w.NullsFirst})
		out.OrderBy = append(out.OrderBy, plan.SortKey{Expr: x, Desc: w.Desc, NullsFirst: w.NullsFirst})
	}

	out.Filter = present
	if c.Filter != nil {
		out.Filter = in.aggFilter(c.Filter)
		if present != nil {
			out.Filter = call(c.Pos, "and", out.Filter, present)
		}
	}
	b.rel = in.rel // sub-queries in the arguments have added columns

	if slices.ContainsFunc(bound, plan.HoldsOuter) {
		panic(fail(c.Pos, "UNSUPPORTED_SUBQUERY_EXPRESSION_CATEGORY.CORRELATED_REFERENCE", "0A000",
			"an aggregate of a sub-query may not use columns of the outer query; it may in WHERE"))
	}

	for i := range bound {
		bound[i] = expr.Fold(bound[i]) // an array of percentages is a constant too
	}
	var err error
	b.a.require(agg.Since(name), c.Pos, name)
	out.Func, out.Args, err = agg.Lookup(name, bound, opt)
	check(c.Pos, err)

	out.Distinct = c.Distinct
	out.IgnoreNulls = opt.IgnoreNulls
	out.Key = out.Text(nil)
	if c.Name == "collect_set" || (c.Distinct && c.Name != "min" && c.Name != "max") {
		out.Args = lists.Map(out.Args, expr.GroupingKey)
	}
	return out
}

// orderByEventTime rewrites first and last over a stream to min_by and max_by on the event time, by changing args.
// Users do not mean the order of arrival, and Spark promises no order.
//
// It returns the name of the function to call, which is c.Name if nothing was rewritten. If the call ignores NULLs,
// present is the filter that drops the rows without a value.
func (b *binder) orderByEventTime(c *sql.Call, args *[]expr.Expr) (name string, present expr.Expr) {
	if !isFirstOrLast(c.Name) || len(*args) == 0 || c.Distinct || !b.a.hasEventOrder(b.rel.node) {
		return c.Name, nil
	}

	at := b.rel.eventColumn()
	if at < 0 {
		at = b.rel.node.Schema().Time
	}
	if at < 0 || at >= b.rel.width() || b.rel.attrs[at].typ.Kind != column.Timestamp {
		return c.Name, nil
	}

	x := (*args)[0]
	ignore := c.Nulls == "ignore"
	// The second argument, as in first(x, true), says whether to ignore NULLs.
	if len(*args) == 2 {
		d, constant := expr.Constant(expr.Fold((*args)[1]))
		if !constant || (*args)[1].Type().Kind != column.Boolean || d.Null {
			return c.Name, nil
		}
		ignore = d.I != 0
	}
	if ignore {
		present = call(c.Pos, "isnotnull", x)
	}

	*args = []expr.Expr{x, b.rel.column(at)}
	name = byTimeFunction(c.Name)
	if time := b.rel.attrs[at]; b.a.opt.Ordered != nil {
		b.a.opt.Ordered(Ordered{Pos: c.Pos, Function: name, Table: time.table, Column: time.name, IgnoreNulls: ignore})
	}
	return name, present
}

// byTimeFunction returns the aggregate that computes first or last by a time.
func byTimeFunction(name string) string {
	if strings.HasPrefix(name, "first") {
		return "min_by"
	}
	return "max_by"
}

// Ordered is a call of first or last that is computed by event time.
type Ordered struct {
	Pos           sql.Pos
	Function      string // min_by or max_by
	Table, Column string // where the event time comes from
	IgnoreNulls   bool
}

// hasEventOrder reports whether n reads a live stream, or the history of a stream that the query has not sorted itself.
func (a *analyzer) hasEventOrder(n plan.Node) bool {
	recorded := plan.Any(n, func(n plan.Node) bool { return slices.Contains(a.historyScans, n) })
	return plan.IsStreaming(n) || (recorded && !plan.Has[*plan.Sort](n))
}

// isFirstOrLast reports whether name is first or last. Other databases give these a time as their second argument.
func isFirstOrLast(name string) bool {
	return name == "first" || name == "last" || name == "first_value" || name == "last_value"
}

// takesIgnoreNulls reports whether an aggregate takes IGNORE NULLS.
func takesIgnoreNulls(name string) bool {
	return slices.Contains([]string{
		"first", "first_value", "last", "last_value", "any_value", "nth_value", "collect_list", "collect_set", "array_agg",
	}, name)
}

// aggFilter binds the FILTER condition of an aggregate. It changes b.clause, so callers use a copy of their binder.
func (b *binder) aggFilter(e sql.Expr) expr.Expr {
	b.clause = "FILTER"
	var x expr.Expr
	if err := expr.Try(func() { x = b.condition(e) }); err != nil {
		if bad := err.(*expr.Error); bad.Condition == "DATATYPE_MISMATCH.FILTER_NOT_BOOLEAN" {
			bad.Condition = "INVALID_AGGREGATE_FILTER.NOT_BOOLEAN"
			bad.SQLState = "42903"
		}
		panic(err)
	}
	return x
}

// countArgs returns the arguments of count with a star. A plain * has none, because it counts rows. Any other star gives
// all the columns that it names.
//
// A query that was declared before feature.CountedColumns ignores EXCEPT, and always counts rows with OVER.
func (b *binder) countArgs(star *sql.Star, c *sql.Call) (args []sql.Expr) {
	legacy := !b.a.declared().Has(feature.CountedColumns)
	plainStar := len(star.Qualifier) == 0 && !c.Distinct && (legacy || len(star.Except) == 0)
	switch {
	case plainStar, legacy && c.Over != nil:
		return nil
	case legacy:
		star = &sql.Star{Pos: star.Pos, Qualifier: star.Qualifier}
		if err := expr.Try(func() { b.star(star) }); err != nil {
			return nil
		}
	}
	for _, it := range b.star(star) {
		args = append(args, it.Expr)
	}
	return args
}

// setComputedEventKey lets groups close if their keys are computed from the event time, although no key carries it. If the
// closing time is not one of the keys, it becomes an additional, hidden key.
func (a *analyzer) setComputedEventKey(n *plan.Aggregate, in plan.Node, out *rel) {
	keys := n.Keys
	if a.byPeriodKeys() {
		keys = plan.PeriodKeys(in, keys)
	}
	time, _ := plan.Ending(in, keys)
	if time == nil {
		return
	}

	n.Computed = true
	n.EventKey = slices.IndexFunc(n.Keys, func(k expr.Expr) bool { return k.String() == time.String() })
	if n.EventKey < 0 {
		n.EventKey = len(n.Keys)
		n.Added = true
		n.Keys = append(n.Keys, time)
		out.attrs = append(slices.Clip(out.attrs), attr{name: "end", typ: time.Type(), hidden: true})
	}
}

// distinct removes duplicate rows by grouping by every column.
func (a *analyzer) distinct(r *rel, pos sql.Pos) *rel {
	n := &plan.Aggregate{Input: r.node, Window: -1, EventKey: r.eventColumn(), Distinct: true}
	for i, at := range r.attrs {
		if at.typ.Kind == column.Map {
			panic(fail(pos, "UNSUPPORTED_FEATURE.SET_OPERATION_ON_MAP_TYPE", "0A000",
				"column `%s` is a map: maps cannot be compared", at.name))
		}
		n.Keys = append(n.Keys, expr.GroupingKey(r.column(i)))
	}

	out := r.over(n)
	if n.EventKey < 0 {
		a.setComputedEventKey(n, r.node, out)
	}
	n.Out = out.schema(-1)
	a.mark(n, pos)

	if n.Added {
		return out.project(out.columns()[:len(r.attrs)], r.attrs)
	}
	return out
}

// sumOf returns the aggregate sum(x), with the FILTER of call c.
func (b *binder) sumOf(c *sql.Call, x expr.Expr) (out plan.AggCall) {
	in := *b
	if c.Filter != nil {
		out.Filter = in.aggFilter(c.Filter)
	}
	var err error
	out.Func, out.Args, err = agg.Lookup("sum", []expr.Expr{x}, agg.Options{})
	check(c.Pos, err)
	out.Key = out.Text(nil)
	return out
}

// restrictToReadings restricts an aggregate to the rows that are readings, so that it does not count the parts of the
// intervals between them. The aggregates that sum those parts are returned unchanged.
func (s *selection) restrictToReadings(c *sql.Call, call plan.AggCall) plan.AggCall {
	if s.isReading == nil || c.Name == "state_duration" || (s.spansCut && isTimeWeighted(c)) {
		return call
	}
	if call.Filter == nil {
		call.Filter = s.isReading
	} else {
		call.Filter = checked(c.Pos)(expr.Call("and", s.isReading, call.Filter))
	}
	call.Key = call.Text(nil)
	return call
}
