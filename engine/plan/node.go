// Package plan has the operators of a query and what can be known about them.
// engine/analyze makes them of SQL, and both executors, engine/batch for bounded
// input and engine/stream for continuous queries, run the same plan.
//
// The package does not parse SQL, read data, keep state or read the clock.
package plan

import (
	"time"

	"signalbox/engine/agg"
	"signalbox/engine/column"
	"signalbox/engine/expr"
)

// Node is an operator. Expressions in a node refer to the columns of its
// input's schema by ordinal (a join's condition: left columns, then right).
//
// Each node exposes its inputs and expressions through parts, so that walking, folding, pruning and rebuilding are
// written only once (parts.go). describe gives its canonical text (operator.go). parts returns the node itself as a
// rule, so a node that lacks a rule for its properties (derive.go) does not compile.
type Node interface {
	Schema() *column.Schema // the columns it produces
	parts(p *parts) rule
	describe(cols []string) Operator // cols holds the names of its input columns
}

// Scan reads a stream or a static table. Out is the whole schema of the source,
// so a batch passes through unchanged: columns that are not in Columns may be
// nil in its Cols, and every operator hands nil columns on as nil.
type Scan struct {
	Out    *column.Schema
	Table  string // the name in the catalog
	Stream bool   // the input is unbounded, and drives a continuous query

	// Columns holds the sorted ordinals of the columns that the query uses (projection push-down). For a stream it
	// always includes the event time.
	Columns []int

	Changelog ChangelogMode
	// Live is set for an updating table that is read as a stream. The query sees the table's current rows.
	Live bool
	// Anew is set for a table whose rows are revised, if the query runs again after each revision. See markAnew in
	// package analyze.
	Anew bool

	// Key holds the ordinals of the columns that identify a row of a table.
	Key []int
}

// Recompute is the root of a view: a query over changing rows that is computed as a whole whenever one of them changes.
// See view.go.
type Recompute struct {
	Input Node
	Keys  []int // ordinals of the output columns that identify a row

	// Repeats makes the view emit a row again whenever its group received readings, even if no value changed, as Spark
	// does in mode update. Groups then holds the key ordinals of the single aggregation below that correspond to Keys.
	Repeats bool
	Groups  []int
}

// Watermark declares event time on its input: watermark = max(Out column Time) - Delay.
type Watermark struct {
	Input Node
	Time  int       // ordinal of the event-time column in the output (appended when an expression with alias was given)
	Expr  expr.Expr // nil, or the expression that computes a new last column
	Delay int64     // µs
	Out   *column.Schema
}

// Dedup drops rows whose keys it has already seen.
type Dedup struct {
	Input Node
	Keys  []int // ordinals; includes every column when none were named

	// Within makes a key expire at its first event time plus Delay, like Spark's dropDuplicatesWithinWatermark.
	Within bool
	// EventKey is the ordinal in Input of the watermarked event time that expires keys. Without Within it must be one
	// of Keys. It is -1 if keys never expire.
	EventKey int
	// Delay is the delay of the watermark below, in µs. It is used with Within.
	Delay int64

	// TakesLate is set if no operator above reads the event time and it expires no key. Spark prunes the column in
	// that case, so no row is dropped as late.
	TakesLate bool

	// Lenient is set if the watermark below is only implied. Keys then stay for longer, so that late rows still count.
	Lenient bool
}

// Filter keeps the rows where Cond is true.
type Filter struct {
	Input Node
	Cond  expr.Expr
	// Fades is set if rows stop matching as time passes, as with time > now() - INTERVAL 5 MINUTES. The filter then
	// retracts them. See markFades in package analyze.
	Fades bool
}

// Project computes columns.
type Project struct {
	Input Node
	Exprs []expr.Expr
	Out   *column.Schema
}

// Explode emits one row for each element of an array, with the element appended, or for each key and value of a map. It
// implements LATERAL VIEW, explode, posexplode and inline.
type Explode struct {
	Input    Node
	Array    expr.Expr
	Outer    bool // a row without elements gives one row with NULLs
	Position bool // the index of the element is appended too
	Inline   bool // the elements are structs, and each field becomes a column
	// Late is set if the elements are the parts of the interval since the previous reading. Their times may lie far
	// behind the watermark.
	Late bool
	// ClosesPeriods lets the start of each part, which is the first appended column, close periods as the input's
	// column Time does.
	ClosesPeriods bool
	Time          int
	Out           *column.Schema
}

// WindowKind says which time-window function was used.
type WindowKind uint8

// The kinds of time window.
const (
	NoWindow      WindowKind = iota
	TimeWindow               // window(time, size, slide, start)
	SessionWindow            // session_window(time, gap)
)

// TimeAssign puts rows into time windows, before an Aggregate or a Project: it
// appends a column STRUCT<start: TIMESTAMP, end: TIMESTAMP> and repeats a row
// for each window it is in. Rows with NULL time are dropped. A session's
// window is [time, time+gap) until the Aggregate merges it.
type TimeAssign struct {
	Input              Node
	Kind               WindowKind
	Time               expr.Expr // TIMESTAMP or TIMESTAMP_NTZ
	Size, Slide, Start int64     // µs, TimeWindow
	Gap                expr.Expr // SessionWindow: IntervalDT (a literal, or computed per row)
	Out                *column.Schema
}

// AggCall is one aggregate of an Aggregate.
type AggCall struct {
	Func        agg.Func
	Args        []expr.Expr
	Filter      expr.Expr // FILTER (WHERE …), or nil
	Distinct    bool
	IgnoreNulls bool
	OrderBy     []SortKey // WITHIN GROUP, for listagg and friends
	Key         string    // canonical text; aggregates with the same Key are equal
}

// Aggregate groups by Keys and computes Calls. Output columns: keys, then calls.
type Aggregate struct {
	Input Node
	Keys  []expr.Expr
	Calls []AggCall

	Window int // ordinal in Keys of the window column from a TimeAssign below, or -1
	Kind   WindowKind

	// EventKey is the ordinal in Keys of the key that carries watermarked event time and so closes the groups. A
	// window, which may also be made further below, closes when its end <= watermark. A TIMESTAMP column closes when
	// its value <= watermark. EventKey is -1 if groups never close.
	EventKey int
	// Computed is set if the event key is computed from the event time, such as the local day of a reading.
	Computed bool
	// Added is set if the event key is not written in the query. It is then the last key, and the others determine it.
	Added bool
	// ClosesWhenCrowded is set if there is no event key, but the oldest periods close to make room; see Periods.
	ClosesWhenCrowded bool

	// Distinct is set if the aggregate was written as SELECT DISTINCT or UNION.
	Distinct bool
	// Revised is set if a table below revises its rows, and the aggregate counts their newest versions. See markRevised
	// in package analyze.
	Revised bool

	Out *column.Schema
}

// JoinKind is the kind of a join.
type JoinKind uint8

// The kinds of join.
const (
	Inner JoinKind = iota
	Left
	Right
	Full
	Semi
	Anti
	Cross
	LeftSingle // as Left, but a second match is the error SCALAR_SUBQUERY_TOO_MANY_ROWS
	Mark       // the left columns and a BOOLEAN that says whether a right row matched; three-valued when NullAware
)

// Join combines the rows of two inputs. Two rows match if their keys are equal and Cond holds.
type Join struct {
	Left, Right Node
	Kind        JoinKind

	// LeftKeys and RightKeys are the pairs of equality keys, over the left and the right schema.
	LeftKeys, RightKeys []expr.Expr
	// NullSafe says for each pair whether it is compared with <=>, so that NULL matches NULL.
	NullSafe []bool
	// Cond is the rest of the condition, over the left columns followed by the right. It may be nil.
	Cond expr.Expr
	// Nearest limits the matches of each left row. Kind is then Inner or Left.
	Nearest Nearest

	// NullAware is set for IN with SQL's three-valued logic. Only the last InKeys pairs of keys belong to the IN
	// itself. The other pairs and Cond are the correlation. Anti (NOT IN) keeps a row only when the answer is
	// certainly "not in".
	NullAware bool
	InKeys    int

	// Params are the values of the left row that Right depends on. Right holds placeholders for them, and is
	// recomputed for each distinct set of values. Params is empty if Right does not depend on the left row.
	Params []Param

	// LeftTime and RightTime are the ordinals of the watermarked event times in the left
	// and right schema, -1 when a side has none (or is a static table).
	LeftTime, RightTime int
	// UntilEnd is added to both times, in µs. It is the length of the windows if the times are window starts.
	UntilEnd int64
	// Bound is what the keys and Cond imply about the distance of the event times, or nil if they imply nothing.
	Bound *TimeBound
	// Lenient is like Dedup.Lenient, for an inner join of two streams.
	Lenient bool

	// Read says for each left and right column whether the join or an operator above it reads the column.
	Read []bool
	Out  *column.Schema

	// Written is the kind of an outer join as the query wrote it, if the filters above allowed a simpler Kind.
	// Otherwise it is Inner, the zero value.
	Written JoinKind

	// Where is the condition of the filter directly above. It is set only in the copies that FilterInput makes.
	Where expr.Expr
}

// Nearest keeps the Count matches of a left row that have the smallest Rank, or the largest. Of equal ones, those win
// that come first on the right side. A pair whose Rank is NULL or NaN does not match.
//
// Whether a right row matches thus depends on the other right rows, so no filter above the join may move to that side.
type Nearest struct {
	Rank    expr.Expr // over the same columns as Join.Cond; nil if the join keeps all matches
	Count   int
	Largest bool
}

// Param is a column of the left side of a join that the right side uses.
type Param struct {
	Column int       // ordinal in the left schema
	Var    expr.Expr // its placeholder in the right side, see expr.NewOuter
}

// TimeBound is a bound on the distance of two event times:
// Lo <= right - left when HasLo, right - left <= Hi when HasHi, both in µs.
// A left row can therefore not match any more once left + Hi < watermark of the
// right, a right row once right - Lo < watermark of the left.
type TimeBound struct {
	Lo, Hi       int64
	HasLo, HasHi bool
}

// SortKey is one key of an ordering.
type SortKey struct {
	Expr       expr.Expr
	Desc       bool
	NullsFirst bool
}

// Sort orders rows.
type Sort struct {
	Input Node
	Keys  []SortKey
}

// Limit skips Offset rows and keeps the next N. A negative N keeps all remaining rows.
type Limit struct {
	Input     Node
	N, Offset int64
}

// Single yields exactly one row: a scalar sub-query. No row becomes a row of
// NULLs, a second row is the error SCALAR_SUBQUERY_TOO_MANY_ROWS.
type Single struct{ Input Node }

// FillGaps adds a row for each of Buckets that a series lacks, with NULL in all other columns. A series is one value of
// the columns Series; without any, there is one series even if the input is empty. The rows are ordered by series, and
// then by bucket. Only queries of stored rows support it.
type FillGaps struct {
	Input   Node
	Series  []int
	Bucket  int     // a column that is stored as an integer
	Buckets []int64 // distinct and ascending
}

// Union concatenates inputs of equal types (UNION ALL).
type Union struct {
	Branches []Node
	Out      *column.Schema

	// ClosesPeriods lets periods close even if the event times of the branches have different names or positions.
	ClosesPeriods bool
}

// SetOp is INTERSECT or EXCEPT.
type SetOp struct {
	Left, Right Node
	Except, All bool
}

// Frame is the frame of an analytic function. If Rows is set, its offsets count rows. Otherwise they are distances in
// the sort key (RANGE).
type Frame struct {
	Rows                         bool
	StartUnbounded, EndUnbounded bool
	Start, End                   column.Datum // offsets, negative = preceding; 0 = current row
}

// AnalyticCall is one function OVER (…).
type AnalyticCall struct {
	Name        string // row_number, rank, lag, first_value … or an aggregate (then Func is set)
	Func        agg.Func
	Args        []expr.Expr
	IgnoreNulls bool
	Frame       Frame
	Type        column.Type
}

// Analytic appends the results of functions over one PARTITION BY / ORDER BY.
type Analytic struct {
	Input     Node
	Partition []expr.Expr
	Order     []SortKey
	Calls     []AnalyticCall
	// Read says for each input column whether this node or an operator above it reads the column.
	Read []bool
	Out  *column.Schema

	// Top > 0 makes it a top-N over a stream: every call is row_number, the filter above passes no number beyond Top,
	// and emitted rows are replaced when better ones arrive.
	Top int
	// MaxRank > 0 says that every call is rank or row_number, and that the filter above passes no number beyond it.
	// Rows that rank lower need not be sorted, and may get any larger number.
	MaxRank int

	// ByPeriodKeys is set if only the PeriodKeys of Partition may close a partition.
	ByPeriodKeys bool
	// ClosesWhenCrowded is like Aggregate.ClosesWhenCrowded, for partitions.
	ClosesWhenCrowded bool

	// Needed, if not nil, selects the rows that can affect the query's result. The executor may drop the others.
	Needed *Neighbours

	// OptionalLastKey merges the partition whose last key is NULL with the partition that has a value for that key and
	// the same other keys, provided that there is only one such partition. Only queries of stored rows support it.
	OptionalLastKey bool
	// Counters are the ordinals of the Calls whose last argument is the value of a counter, or a STRUCT<time, value, …>
	// of one. OptionalLastKey merges two partitions only if their readings interleave in a counter that rises, and no
	// counter falls more often as a result.
	Counters []int
}

// Neighbours selects the rows of a partition whose only sort key, a timestamp, is in a range. On each side of the range
// it also selects, for each of Values, the rows of the nearest time at which that value is not NULL.
type Neighbours struct {
	From, To int64 // µs; To is exclusive
	Values   []expr.Expr

	NoPredecessor *bool // see sql.TimeRange
}

// Recursive is WITH RECURSIVE. It emits the rows of Anchor, and then runs Step over the rows of the previous step until
// a step produces none.
type Recursive struct {
	Anchor, Step Node
	Before       *StepRows // the leaf in Step that reads the rows of the previous step
	MaxLevel     int64     // exceeding this many steps is the error RECURSION_LEVEL_LIMIT_EXCEEDED
	Enough       int64     // stop after this many rows; 0 means no limit
	Distinct     bool      // UNION: a row that was produced before is dropped, and not followed again
	Out          *column.Schema
}

// StepRows is a leaf for rows that the executor already has. Inside the Step of a Recursive, these are the rows of the
// previous step. Executors also put it into a copy of a plan, in place of a part that they have computed.
type StepRows struct {
	Out  *column.Schema
	Rows *column.Batch // nil inside a Step
}

// Values is a literal table; a SELECT without FROM is one row of no columns.
type Values struct {
	Out  *column.Schema
	Rows [][]column.Datum
}

// Mode is the output mode of a continuous query.
type Mode string

// The output modes, as in Spark.
const (
	Append   Mode = "append"
	Update   Mode = "update"
	Complete Mode = "complete"
)

// Query is an analysed SELECT.
type Query struct {
	Root      Node
	Streaming bool // it reads FROM STREAM
	Mode      Mode // the requested output mode, or the default (see Options.Mode)
	SQL       string
	Clock     *expr.Clock // what current_timestamp() reads in a continuous query, nil without one
	Notes     []string    // assumptions and pitfalls that the analyser found, and what to write instead
	Notices   []string    // warnings for whoever declares the query, or reads its ad hoc result

	// ClosesPeriods is set if the periods close, although they would stay open in the query as it is written.
	ClosesPeriods bool
}

// Options are the options of a streaming table (CREATE STREAMING TABLE … OPTIONS).
type Options struct {
	// Mode is "" for the default: append if every aggregate has a watermarked window or key, and otherwise update.
	Mode Mode
	// StateTTL, in µs of event time, expires a key when its event time + StateTTL <= watermark. 0 means never.
	StateTTL int64
	// AllowedLateness is how long, in µs, late readings may revise an emitted window. With 0, the first emission is
	// final.
	AllowedLateness int64

	WatermarkMax bool // watermark_policy 'max'
	LastTies     bool // ties 'last': in a top-N, the later arrival ranks first

	// Retention is how long rows are stored. Streams have this option too. With 0, the settings decide.
	Retention time.Duration
	// CompressAfter is how long results.db keeps a plain copy of a row. It is 0 if not declared, and negative for ever.
	CompressAfter time.Duration
}

// ChangelogMode says whether a relation updates rows that it has already emitted. The term comes from Flink.
type ChangelogMode uint8

// The changelog modes.
const (
	AppendOnly       ChangelogMode = iota // each row once
	UpsertUntilFinal                      // late readings revise an emitted row until its window is final (allowed_lateness)
	Upsert                                // a row is emitted again whenever it changes (mode update and complete)
)
