package dialect

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"signalbox/engine/analyze"
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
	"signalbox/internal/lists"
)

// This file implements TimescaleDB's gap filling. time_bucket_gapfill becomes the grouping key analyze.Gapfill, for
// which the analyser adds a row of NULL aggregates for each missing bucket. locf (last observation carried forward) and
// interpolate become window functions over the buckets before and after a row.

// maxBuckets bounds the buckets of one series of time_bucket_gapfill.
const maxBuckets = 100_000

func gapfillFunctions() []Function {
	const bounds = "start any = NULL, finish any = NULL) any"
	misplaced := func(c *call) expr.Expr {
		panic(failure(notSupported, "%s needs a SELECT that groups by time_bucket_gapfill", c.f.Name))
	}

	return slices.Concat(
		withOrigin(Extension, // rewriteGapfill replaces these where they are valid
			def("time_bucket_gapfill(bucket_width any, ts any, "+bounds, misplaced),
			def("time_bucket_gapfill(bucket_width any, ts any, timezone text, "+bounds, misplaced),
			def("locf(value any, prev any = NULL, treat_null_as_missing bool = false) any", misplaced),
			def("interpolate(value anynumber) anynumber", misplaced),
		),
		withOrigin(internal,
			def("gapfill(any, any) any", firstArgument),
			def("gapfill_bucket() any", misplaced),
			// gapfill.range only carries its arguments to gapfillBuckets: the width, the time zone, and pairs of a
			// comparison operator and a bound.
			def("gapfill.range(any...) bool", nullable(func(row, []datum) datum { return null })),
			def("gapfill_buckets(any, any) any", gapfillBuckets),
			def("gapfill.line(bucket any, x0 any, y0 any, x1 any, y1 any) any", interpolation),
		),
	)
}

// rewriteGapfill rewrites time_bucket_gapfill, locf and interpolate in one SELECT.
func rewriteGapfill(q *sql.Query) {
	sel, ok := q.Body.(*sql.Select)
	if !ok || sel.GroupBy == nil {
		return
	}

	// Collect the calls by name, without those in subqueries.
	calls := map[string][]*sql.Call{}
	sql.Walk(q, func(n sql.Node) bool {
		if c, ok := n.(*sql.Call); ok {
			name, _, _ := strings.Cut(c.Name, ",")
			calls[name] = append(calls[name], c)
		}
		_, nested := n.(*sql.Query)
		return !nested || n == sql.Node(q)
	})
	if calls[callPrefix+"time_bucket_gapfill"] == nil {
		return
	}

	replace := func(name string, with func(*sql.Call) *sql.Call) {
		for _, c := range calls[callPrefix+name] {
			if strings.HasPrefix(c.Name, callPrefix+name) { // a shared node is listed twice, and may be replaced already
				*c = *with(c)
			}
		}
	}

	for _, c := range slices.Concat(calls[callPrefix+"locf"], calls[callPrefix+"interpolate"]) {
		refuseNestedFill(c)
	}

	replace("time_bucket_gapfill", func(c *sql.Call) *sql.Call { return gapfillKey(c, sel.Where) })
	replace("locf", locf)
	replace("interpolate", interpolate)
}

// refuseNestedFill refuses locf or interpolate within another one. It must run before their rewrite, which duplicates
// the argument.
func refuseNestedFill(outer *sql.Call) {
	sql.Walk(outer, func(n sql.Node) bool {
		if c, ok := n.(*sql.Call); ok && c != outer {
			if name, _, _ := strings.Cut(c.Name, ","); name == callPrefix+"locf" || name == callPrefix+"interpolate" {
				panic(withPosition(c.Pos, failure(notSupported, "locf and interpolate cannot be nested")))
			}
		}
		return true
	})
}

// arguments maps the parameter names of one overload to the arguments of a call.
func arguments(c *sql.Call, overload int) map[string]sql.Expr {
	names := strings.Split(strings.TrimPrefix(c.Name, callPrefix), ",")
	f := overloads(names[0])[overload]
	placed, ok := placeArguments(f, names[1:], c.Args)
	if !ok {
		panic(withPosition(c.Pos, errNoOverload(f.Name, "...")))
	}
	out := map[string]sql.Expr{}
	for i, x := range placed {
		out[f.Params[i].Name] = x
	}
	return out
}

// gapfillKey rewrites a call of time_bucket_gapfill as a grouping key. If the call has no start or finish, that bound
// is taken from the WHERE clause.
func gapfillKey(c *sql.Call, where sql.Expr) *sql.Call {
	// Types are not known yet, so the overload with a time zone, which has index 1, is recognized by the number and
	// names of the arguments. The names follow the function's name in c.Name; see callPrefix.
	overload := 0
	positional := len(c.Args) - len(strings.FieldsFunc(c.Name, func(r rune) bool { return r == ',' })[1:])
	if positional == 3 || len(c.Args) == 5 || strings.Contains(c.Name, ",timezone") {
		overload = 1
	}

	// The result is Gapfill(time_bucket(width, ts), gapfill.range(width, zone, '>=', start, '<', finish)).
	args := arguments(c, overload)
	key := tableCall(c.Pos, "time_bucket", args["bucket_width"], args["ts"])
	tuple := tableCall(c.Pos, "gapfill.range", args["bucket_width"], cmp.Or(args["timezone"], stringNode("UTC")))
	if args["timezone"] != nil {
		key.Args = append(key.Args, args["timezone"])
	}

	for _, side := range []struct{ name, op string }{{"start", ">="}, {"finish", "<"}} {
		bounds := []sql.Expr{stringNode(side.op), args[side.name]}
		if l, ok := bounds[1].(*sql.Literal); bounds[1] == nil || (ok && l.Kind == sql.LitNull) {
			bounds = timeBounds(where, args["ts"], side.op[:1])
		}
		if bounds == nil {
			panic(withPosition(c.Pos, failure(badParameter, "time_bucket_gapfill has no %s; bound its time column on both sides "+
				"in WHERE, or pass start and finish", side.name)))
		}
		tuple.Args = append(tuple.Args, bounds...)
	}

	if !isConstant(tuple) {
		panic(withPosition(c.Pos, failure(notSupported, "the width, zone, start and finish of time_bucket_gapfill must be constants")))
	}
	return &sql.Call{Pos: c.Pos, Name: analyze.Gapfill, Args: []sql.Expr{key, tuple}}
}

// timeBounds finds the conjuncts of cond that compare the column ts with a constant in a direction, "<" or ">". It
// returns the operator and the constant of each, in one flat list.
func timeBounds(cond, ts sql.Expr, direction string) []sql.Expr {
	bound := func(x sql.Expr, op string, limit sql.Expr) []sql.Expr {
		if plan.Flipped[op] != "" && strings.HasPrefix(op, direction) && sameColumn(x, ts) && isConstant(limit) {
			return []sql.Expr{stringNode(op), limit}
		}
		return nil
	}

	switch c := cond.(type) {
	case *sql.Between:
		if !c.Not {
			return append(bound(c.X, ">=", c.Lo), bound(c.X, "<=", c.Hi)...)
		}
	case *sql.Binary:
		if c.Op == "and" {
			return append(timeBounds(c.L, ts, direction), timeBounds(c.R, ts, direction)...)
		}
		return append(bound(c.L, c.Op, c.R), bound(c.R, plan.Flipped[c.Op], c.L)...)
	}
	return nil
}

// sameColumn reports whether two expressions name the same column. One name may have fewer qualifiers than the other.
func sameColumn(a, b sql.Expr) bool {
	x, ok := a.(*sql.Ident)
	y, ok2 := b.(*sql.Ident)
	if !ok || !ok2 {
		return false
	}
	n := min(len(x.Parts), len(y.Parts))
	return slices.Equal(x.Parts[len(x.Parts)-n:], y.Parts[len(y.Parts)-n:])
}

// isConstant reports whether an expression has no column, subquery or gap-filling key in it.
func isConstant(e sql.Expr) bool {
	constant := true
	sql.Walk(e, func(n sql.Node) bool {
		switch n := n.(type) {
		case *sql.Ident, *sql.Query:
			constant = false
		case *sql.Call:
			constant = constant && !strings.Contains(n.Name, "time_bucket_gapfill") && n.Name != analyze.Gapfill
		}
		return constant
	})
	return constant
}

// gapfillBuckets returns a constant array of all buckets in a range, which have the type of the first argument.
func gapfillBuckets(c *call) expr.Expr {
	t := c.args[0].Type()
	starts := c.allBuckets(t, c.args[1].Children())
	slices.Sort(starts) // A change of the clocks can repeat a bucket.
	return expr.NewLiteral(column.ArrayOf(t), datum{L: lists.Map(slices.Compact(starts), column.I64)})
}

// allBuckets returns the start of every bucket in a range. tuple has the arguments of gapfill.range: the width, the
// time zone, and then pairs of an operator and a bound. If one of them is NULL, as in a statement that is only
// described, there are no buckets.
func (b *binder) allBuckets(t column.Type, tuple []expr.Expr) (out []int64) {
	missing := false
	value := func(x expr.Expr, t column.Type) datum {
		d := must(expr.EvalDatum(b.convert(x, t)))
		missing = missing || d.Null
		return d
	}

	// Intersect the bounds to an inclusive range.
	first, last := int64(math.MinInt64), int64(math.MaxInt64)
	for pair := range slices.Chunk(tuple[2:], 2) {
		switch op, v := value(pair[0], textType).S, value(pair[1], t).I; op {
		case ">=":
			first = max(first, v)
		case ">":
			first = max(first, v+1)
		case "<=":
			last = min(last, v)
		case "<":
			last = min(last, v-1)
		}
	}

	width := Interval{}
	origin := int64(0)
	zone := value(tuple[1], textType)
	if isDatetime(t) {
		width = intervalOf(value(tuple[0], intervalType))
		origin = firstMonday
	} else {
		width.Micros = value(tuple[0], t).I
	}
	if missing {
		return nil
	}

	loc := zoneArgument(zone.S)
	add := func(start int64) {
		if len(out) == maxBuckets {
			panic(failure(limitExceeded, "time_bucket_gapfill would make more than %d buckets; widen them or shorten the range",
				maxBuckets))
		}
		out = append(out, start)
	}

	if followsOffsets(t, width, loc) {
		start := bucket(t, column.I64(first), width, origin, Interval{}, loc).I
		for ; start <= last; start = nextBucket(start, width, origin, loc) {
			add(start)
		}
		return out
	}

	wall := wallBucket(toWall(t, column.I64(first), loc), width, origin, Interval{})
	for end := toWall(t, column.I64(last), loc); wall <= end; wall = width.after(wall) {
		add(fromWall(t, wall, loc).I)
	}
	return out
}

// nearest returns an expression for the value in the closest row of a window for which cond holds, even if it is NULL.
// It relies on max_by, which skips rows whose key is NULL, and prefers the last of equal keys.
func nearest(pos sql.Pos, window string, cond, value sql.Expr) sql.Expr {
	key := &sql.Case{Pos: pos, Whens: []sql.When{{Cond: cond, Then: cond}}}
	return &sql.Call{Pos: pos, Name: "max_by", Args: []sql.Expr{value, key}, Over: &sql.WindowSpec{Pos: pos, Ref: window}}
}

// hasReadings returns a condition that is false in the rows that gap filling adds, where even count(*) is NULL.
func hasReadings(pos sql.Pos) sql.Expr {
	return &sql.IsNull{Pos: pos, Not: true, X: &sql.Call{Pos: pos, Name: "count", Args: []sql.Expr{&sql.Star{Pos: pos}}}}
}

// locf rewrites a call of locf as the value of the latest bucket that has readings, or as the argument prev if there is
// none. With treat_null_as_missing, it also skips buckets whose value is NULL.
func locf(c *sql.Call) *sql.Call {
	args := arguments(c, 0)
	counts := hasReadings(c.Pos)
	if skip := args["treat_null_as_missing"]; skip != nil {
		skipped := &sql.Binary{Pos: c.Pos, Op: "and", L: skip, R: &sql.IsNull{Pos: c.Pos, X: args["value"]}}
		counts = &sql.Binary{Pos: c.Pos, Op: "and", L: counts, R: &sql.Unary{Pos: c.Pos, Op: "not", X: skipped}}
	}

	carried := nearest(c.Pos, analyze.GapfillBefore, counts, args["value"])
	if l, ok := args["prev"].(*sql.Literal); args["prev"] != nil && !(ok && l.Kind == sql.LitNull) {
		found := nearest(c.Pos, analyze.GapfillBefore, counts, counts)
		carried = &sql.Case{Pos: c.Pos, Whens: []sql.When{{Cond: found, Then: carried}}, Else: args["prev"]}
	}
	return &sql.Call{Pos: c.Pos, Name: "coalesce", Args: []sql.Expr{carried}}
}

// interpolate rewrites a call of interpolate as gapfill.line over the nearest buckets with readings on both sides.
func interpolate(c *sql.Call) *sql.Call {
	value := tableCall(c.Pos, "type.argument", arguments(c, 0)["value"], stringNode("anynumber"), stringNode("interpolate"))
	bucket := &sql.Call{Pos: c.Pos, Name: analyze.GapfillBucket}
	args := []sql.Expr{bucket}
	for _, window := range []string{analyze.GapfillBefore, analyze.GapfillAfter} {
		args = append(args, nearest(c.Pos, window, hasReadings(c.Pos), bucket), nearest(c.Pos, window, hasReadings(c.Pos), value))
	}
	return tableCall(c.Pos, "gapfill.line", args...)
}

// interpolation implements gapfill.line: the value at a bucket on the straight line from (x0, y0) to (x1, y1).
func interpolation(c *call) expr.Expr {
	x0, y0 := c.args[1], c.args[2]
	x1, y1 := c.args[3], c.args[4]

	// The values in a are the bucket, x0, x1, y0 and y1. Each y is weighted by the bucket's distance from the other
	// point.
	line := c.compute("interpolate", column.Of(column.Double), func(_ row, a []datum) datum {
		before := float64(a[0].I - a[1].I)
		after := float64(a[2].I - a[0].I)
		if a[3].F == a[4].F {
			return a[3]
		}
		return column.F64((a[3].F*after + a[4].F*before) / (before + after))
	}, c.args[0], x0, x1, c.cast(y0, "float8"), c.cast(y1, "float8"))
	if y0.Type().Kind.IsIntegral() {
		line = c.cast(line, "numeric") // rounds halves away from zero
	}

	// A bucket with readings is its own nearest point on both sides, and keeps its value.
	return engineCall("case", engineCall("=", x0, x1), y0, c.convert(line, y0.Type()))
}
