package analyze

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
)

// analyzer holds the state of the analysis of one query.
type analyzer struct {
	// historyScans lists the scans that read the stored history of a stream.
	historyScans []plan.Node

	cat Catalog
	opt Options

	operators int                   // number of operators so far, at most MaxOperators
	positions map[plan.Node]sql.Pos // where each operator was written, for errors that are found later

	patternSize int // instructions of the regular expressions so far, see MaxPatternSize
	starColumns int // see MaxStarColumns

	collectErrors bool    // continue after an error where that is possible
	errs          []error // the distinct errors that were collected

	// clock is the source of now() in a query with Options.Live. It is nil until the query uses the current time.
	clock *expr.Clock
	// spans belongs to the SELECT whose FROM is being planned. It is nil if that SELECT has no time-weighted
	// aggregates.
	spans *spanPlan
	// ranges lists the filters that stand for a client's time range.
	ranges []rangeFilter

	notes   []string // become plan.Query.Notes
	notices []string // become plan.Query.Notices

	nested nested

	// These fields are only set by withClosingPeriods.
	closesPeriods    bool // the parts of spans, and unions of different streams, close periods too
	impliesWatermark bool // every stream has a WATERMARK without a delay

	// These fields are only set by AdHoc.
	dialect Dialect // nil for Spark's SQL
	adHoc   bool
}

// nested plans a query inside another query, which starts again at the first step of the analysis. All other calls go
// only from earlier steps to later ones, so this interface keeps the files free of call cycles. See DESIGN.md.
type nested interface {
	// query plans a sub-query in FROM.
	query(q *sql.Query, sc scope) *rel
	// value plans a sub-query in an expression. Its result is a column that is joined to the binder's relation.
	value(b *binder, e sql.Expr) expr.Expr
	// filter plans cond if it is an EXISTS or an IN with a sub-query, and reports whether it is.
	filter(b *binder, cond sql.Expr) (isQuery bool)
}

// planned is a FROM item for a relation that has already been planned.
type planned struct {
	sql.Relation
	rel *rel
}

// succeeds runs f and reports whether it finished without an error. If the analyzer collects errors, the error is
// recorded. Otherwise it ends the analysis.
func (a *analyzer) succeeds(f func()) bool {
	if !a.collectErrors {
		f()
		return true
	}

	err := expr.Try(f)
	if err != nil && !slices.ContainsFunc(a.errs, func(have error) bool { return have.Error() == err.Error() }) {
		a.errs = append(a.errs, err)
	}
	return err == nil
}

// scope is what a query can refer to in the queries around it.
type scope struct {
	ctes []cte
	// outer binds the columns of the enclosing query, for a sub-query that becomes a join. It may be nil.
	outer *binder
	// row takes the place of outer for a sub-query that is recomputed for each row. It may be nil.
	row *outerRow
}

// cte is a common table expression, with the scope in which it was written.
type cte struct {
	name    string
	columns []string
	query   *sql.Query
	scope   scope

	recursive bool
	maxLevel  int64
	self      *selfReference // set inside a recursive expression, for its own name
}

// mark records where an operator was written, and counts it towards MaxOperators.
func (a *analyzer) mark(n plan.Node, pos sql.Pos) {
	if a.positions == nil {
		a.positions = map[plan.Node]sql.Pos{}
	}
	a.positions[n] = pos

	a.spend(1)
	a.operators++
	if a.operators > MaxOperators {
		panic(fail(pos, "QUERY_TOO_LARGE", "54000",
			"the query needs more than %d operators; write it with fewer sub-queries", MaxOperators))
	}
}

// binder turns syntax into typed expressions over the columns of one relation.
//
// Binding a sub-query replaces rel by a wider relation. Code that only tests whether something can be bound therefore
// works on a copy of the binder, which it calls a probe.
type binder struct {
	a     *analyzer
	scope scope
	rel   *rel // sub-queries append columns to it while expressions are bound

	// clause names the clause that is being bound, such as "WHERE". Messages quote it, and some checks depend on it.
	clause string
	// selectList holds the select list while WHERE is bound, to explain why WHERE cannot use its aliases.
	selectList []sql.SelectItem

	// shift is added to the ordinals of rel's columns: a sub-query's condition is
	// bound over the columns of the enclosing row followed by its own.
	shift      int
	correlated bool // a column of the enclosing row was used

	// calls maps each call that an operator below computes to its result. These are time windows, aggregates, analytic
	// functions and generators.
	calls map[*sql.Call]expr.Expr
	// subs maps each sub-query that is already joined to its result.
	subs map[sql.Expr]expr.Expr

	// names holds the aliases of the select list that are visible: the earlier items (lateral column aliases), or all
	// of them in HAVING and ORDER BY.
	names []named
	// namesFirst is set if an alias takes precedence over a column of the same name.
	namesFirst bool
	// order is the ORDER BY of the SELECT. See sortedOutput.
	order []sql.SortItem

	group   *grouping // set above an aggregation
	lambdas []named   // parameters of the enclosing lambdas, innermost first
}

// named is a bound expression that a query can refer to by name.
type named struct {
	name string
	expr expr.Expr
}

// grouping describes the grouping keys that expressions above an aggregation may use.
type grouping struct {
	input *binder     // binds over the input of the aggregation
	keys  []expr.Expr // the keys, bound over the input
	texts []string    // the text of each key
	cols  []expr.Expr // the output column of each key
	id    expr.Expr   // the grouping id of GROUPING SETS, ROLLUP and CUBE, or nil
	subs  []subqueryKey
}

// subqueryKey is a grouping expression that contains a sub-query.
type subqueryKey struct {
	written sql.Expr
	text    string // written, as SQL
	bound   string // the text of its bound form
}

// aggregateArgument is the clause of a binder inside the arguments of an aggregate.
const aggregateArgument = "the arguments of an aggregate"

// item is one output column of a SELECT.
type item struct {
	name  string
	expr  expr.Expr
	event bool // it carries watermarked event time
}

// selection holds the state of one SELECT while it is planned.
type selection struct {
	a     *analyzer
	sel   *sql.Select
	order []sql.SortItem
	scope scope

	// b binds over the relation as it grows: FROM, WHERE, windows, aggregates, analytics.
	b *binder
	// items is the select list with its stars expanded.
	items []sql.SelectItem

	// sums maps each time-weighted aggregate to the value that it sums. A rate or an average has a second value, the
	// elapsed µs, whose sum is the divisor.
	sums map[*sql.Call][]expr.Expr
	// isReading is true for a row that is a reading, and false for a part of the interval between two readings. It is
	// nil if all rows are readings.
	isReading expr.Expr
	// spansCut is set if a spanPlan has already cut the intervals between readings into parts.
	spansCut bool

	subqueryKeys []subqueryKey
}

// spanPlan plans the time-weighted aggregates of a SELECT: counter_increase, rate_per_second, state_duration, integral
// and time_weighted_avg.
//
// A span is the interval between two consecutive readings of a device. It is cut into parts wherever GROUP BY, WHERE or
// a join can change with time. Each part takes its other columns, such as a route or a mode, from the earlier reading.
// As a result, the parts of all groups add up to the whole, and nothing in the query changes which readings are
// consecutive.
//
// For example, with hourly windows, readings at 09:50 and 10:20 give two parts: 10 minutes in the 09:00 window and 20
// minutes in the 10:00 window.
type spanPlan struct {
	a          *analyzer
	scope      scope
	calls      []*sql.Call // the time-weighted aggregates
	groups     []sql.Expr  // GROUP BY, with aliases and positions replaced by the items of the select list
	conditions []sql.Expr  // WHERE, ON and FILTER, which also decide where a part counts
	done       bool        // the spans of one relation in FROM have been cut
}

// attempt runs f and returns its error without collecting it, for callers that have an alternative.
func (a *analyzer) attempt(f func()) error {
	collect := a.collectErrors
	a.collectErrors = false
	defer func() { a.collectErrors = collect }()
	return expr.Try(f)
}

// resolves runs f and reports whether all its columns could be resolved. Any other error ends the analysis.
func (a *analyzer) resolves(f func()) bool {
	err := a.attempt(f)
	if err != nil && !unresolved(err) {
		panic(err)
	}
	return err == nil
}

// selfReference tracks the uses of a recursive common table expression inside its own query.
type selfReference struct {
	rows *plan.StepRows // nil while the anchor is planned, which may not use the name
	used int            // number of references
}

// outerRow is the row of the enclosing query, for a sub-query that is recomputed for each such row. Names that the
// sub-query cannot resolve are looked up in that row and become placeholders, which params collects.
type outerRow struct {
	around *binder
	params []plan.Param
}

// Options say how a query is to be run.
type Options struct {
	// Streaming makes every stream unbounded, even without the STREAM keyword.
	Streaming bool
	// Mode is the requested output mode, or "" for the default.
	Mode plan.Mode

	// Now is the start of the query in µs. It is the value of current_timestamp() and similar functions.
	Now int64
	// Live makes current_timestamp() the time of the log entry that is being processed, as in a micro-batch of Spark.
	Live bool
	// Observed is set if the watermark is computed from the times in the rows, as in Spark, rather than reported by
	// agents. Any time may then be the event time.
	Observed bool

	// Revises reports whether late readings would revise the closed periods of a plan. If it is set, a query that groups
	// by periods and has no WATERMARK gets one; see withClosingPeriods.
	Revises func(*plan.Query) bool

	// Level is the feature level at which a continuous query runs. It may rise while the query runs. nil means the
	// newest level.
	Level *int
	// Declared is the feature level at which a continuous query was declared. The query keeps the semantics of that
	// level. 0 means the newest level.
	Declared int
	// AsFormerRule plans a rule without the corrections of feature.CorrectedRules.
	AsFormerRule bool

	// Budget limits the analysis of what a user asks or proposes. It is nil for a declaration that has been accepted.
	Budget *Budget

	// Ordered, if set, is called for each first or last that is computed by event time.
	Ordered func(Ordered)
	// Text is the query as written. It is kept in Query.SQL.
	Text string
	// Plain turns off filter push-down and constant folding. Tests use it to check that these do not change results.
	Plain bool
	// OpenEnds, if set, must also be given to the executor.
	OpenEnds *plan.OpenEnds
}

// Catalog is what the analyser may look up.
type Catalog interface {
	// Relation finds a stream, static table, streaming table or $ table by case-insensitive name.
	Relation(name string) (Relation, bool)
	// Names lists the names of all relations, for suggestions in error messages.
	Names() []string
}

// Relation is a named source of rows.
type Relation struct {
	Schema *column.Schema
	Stream bool
	// Recorded is set for a stream that is read from its stored history. The query may still say STREAM, as it does
	// when it runs continuously, but the scan is bounded.
	Recorded bool
	// Certified is set if agents report watermarks for the event time of its rows.
	Certified bool
	// Key lists the columns that identify a device. It is empty if no key was declared.
	Key       []string
	Changelog plan.ChangelogMode

	// Refuse is set if the relation exists but cannot be read. The error says why, and what to do instead.
	Refuse error

	// OptionalFrom is the ordinal of the first optional column, or 0 if there is none. If an unqualified name matches
	// both an optional column and a column of another table, it means the other one.
	OptionalFrom int
}

// MaxOperators limits the number of operators in one plan. Common table expressions that each use the previous one
// several times would otherwise make a plan grow exponentially.
const MaxOperators = 2000

// exploded puts the generator n over a relation. more describes the columns that it appends.
func (a *analyzer) exploded(r *rel, n *plan.Explode, pos sql.Pos, more ...attr) *rel {
	out := r.with(more...)
	n.Input, n.Out, out.node = r.node, out.schema(r.node.Schema().Time), n
	a.mark(n, pos)
	return out
}
