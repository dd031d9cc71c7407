// Package batch runs a plan over bounded input. Each operator reads its whole input and returns one batch. The package
// answers queries over tables and recorded readings, and it is the simple reference executor that the streaming
// executor is compared with. If a table is too large for memory, storage delivers it as a sequence of batches, called
// parts, and the operators above it work part by part where they can (see parts.go).
//
// Results match Spark's, and the same input gives the same rows in the same order. A query that exceeds its memory
// limits fails with an error. The package does not know where rows come from, reads no clock, and keeps no state
// between runs except in the caller's caches.
package batch

import (
	"cmp"
	"fmt"
	"slices"

	"signalbox/engine/agg"
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/internal/lists"
)

// defaultMaxRows bounds the rows that any one operator may hold.
const defaultMaxRows = 50_000_000

// Options configure a run. The zero value is valid: it is not strict, and uses defaultMaxRows.
type Options struct {
	// Strict makes the first row that fails fail the query, as Spark does.
	// Otherwise the row is handed to Refused and left out.
	Strict bool
	// OpenEnds is the value that the query was planned with. It may be nil.
	OpenEnds *plan.OpenEnds
	// Refused is called for every row that fails and is left out. It may be nil.
	Refused func(rows *column.Batch, row int, err *expr.Error)

	// MaxRows is the most rows that one operator may produce. Zero means defaultMaxRows.
	MaxRows int
	// MaxBytes limits the estimated memory that the running operators hold together. Zero means no limit.
	MaxBytes int64
	// Held is called periodically with the bytes that the operators hold, if MaxBytes is set. An error from it ends the
	// run. It may be nil.
	Held func(bytes int64) error
	// Interrupt is polled periodically. An error from it ends the run. It may be nil.
	Interrupt func() error

	// Parts returns the rows of a table that is read in parts, or nil if the Source provides the table. The field may
	// be nil.
	Parts func(scan *plan.Scan) Parts

	// MergeFrames reports whether an OVER computes its long moving frames from partial aggregates, which changes the
	// rounding of floating-point results. If it is nil, none does.
	MergeFrames func(*plan.Analytic) bool

	// NoJoinIndexes makes joins evaluate their condition for all pairs with equal keys.
	NoJoinIndexes bool
	// Joins keeps join indexes between the runs of a plan that is run repeatedly. It may be nil.
	Joins *JoinCache
	// Statics keeps what such a plan computes from static tables alone. It may be nil.
	Statics *StaticCache
	// Work, unless it is nil, is raised by an estimate in nanoseconds for the rows that the operators read. It leaves
	// out what Statics can keep, so it depends only on the plan and the tables.
	Work *int64
}

// MergeAllFrames is the value of Options.MergeFrames for results that are not replicated.
func MergeAllFrames(*plan.Analytic) bool { return true }

// Source returns the batches of a scan. Columns that are not in scan.Columns may be nil.
type Source func(scan *plan.Scan) ([]*column.Batch, error)

// Run computes the rows of q.
func Run(q *plan.Query, source Source, opt Options) (*column.Batch, error) {
	return RunNode(q.Root, source, opt)
}

// RunNode computes the rows of one operator.
func RunNode(n plan.Node, source Source, opt Options) (out *column.Batch, err error) {
	x := newRun(source, opt)
	defer recoverStop(&err)
	return x.node(n), nil
}

func newRun(source Source, opt Options) *run {
	if opt.MaxRows <= 0 {
		opt.MaxRows = defaultMaxRows
	}
	return &run{source: source, opt: opt, guard: &guard{interrupt: opt.Interrupt, max: opt.MaxBytes, held: opt.Held}}
}

// run is one evaluation of a plan.
type run struct {
	source Source
	opt    Options
	guard  *guard

	rows   []int32                          // scratch space for filter
	words  []lists.Keyed[int32]             // scratch space for sortRows
	ties   []tiedRow                        // the buffer of sortTies
	shapes expr.GeometryCache               // used if Options.Joins is nil
	steps  map[*plan.StepRows]*column.Batch // the rows of the previous step of each running WITH RECURSIVE

	// kept is how many bytes the callback of each has retained from the current part. It is negative if the callback
	// has freed more than it took. After every part, each adds it to the guard and resets it.
	kept int64
}

// node computes the rows of an operator and enforces the limits. Afterwards only the memory of its result counts as
// held.
func (x *run) node(n plan.Node) *column.Batch {
	x.guard.checkInterrupt()
	before := x.guard.bytes
	var out *column.Batch
	if p := x.opt.Statics.part(n); p != nil {
		out = x.static(n, p)
	} else {
		out = x.operator(n)
	}
	x.checkRowLimit(out.Len)

	switch n.(type) {
	case *plan.StepRows: // These rows were counted when they were produced.
	default:
		x.guard.holdOnly(before, out)
	}
	return out
}

// operator dispatches on the type of n. Unlike node, it leaves the limits of the result unchecked.
func (x *run) operator(n plan.Node) *column.Batch {
	if out := x.inParts(n); out != nil {
		return out
	}

	switch n := n.(type) {
	case *plan.Recursive:
		return x.recursive(n)
	case *plan.StepRows:
		if n.Rows != nil {
			return n.Rows
		}
		return x.steps[n]
	case *plan.Scan:
		return x.scan(n)
	case *plan.Values:
		return values(n)
	case *plan.Union:
		return x.union(n)
	case *plan.Join:
		return x.join(n)
	case *plan.SetOp:
		return x.setOp(n)
	}

	ins := plan.ExecutedInputs(n)
	if len(ins) != 1 {
		panic(stop{fmt.Errorf("batch: operator %T is not supported", n)})
	}

	in := x.node(ins[0])
	switch n.(type) {
	case *plan.Filter, *plan.Project:
		x.addWork(in.Len, workToScan)
	default:
		x.addWork(in.Len, workToGroup)
	}
	return x.unary(n, in)
}

// unary applies an operator with a single input to the rows of that input.
func (x *run) unary(n plan.Node, in *column.Batch) *column.Batch {
	switch n := n.(type) {
	case *plan.Watermark:
		return x.watermark(n, in)
	case *plan.Dedup:
		return x.dedup(n, in)
	case *plan.Filter:
		return x.filter(n, in)
	case *plan.Project:
		return x.project(n, in)
	case *plan.Explode:
		return x.explode(n, in)
	case *plan.TimeAssign:
		return x.timeAssign(n, in)
	case *plan.Aggregate:
		return x.aggregate(n, singlePart(in), func(f agg.Func) agg.Folder { return f.New() })
	case *plan.Sort:
		return x.sort(n, in)
	case *plan.Limit:
		return limit(n, in)
	case *plan.Single:
		return single(in)
	case *plan.FillGaps:
		return x.fillGaps(n, in)
	case *plan.Recompute:
		return in
	case *plan.Analytic:
		return x.analytic(n, in)
	}
	panic(stop{fmt.Errorf("batch: operator %T is not supported", n)})
}

// checkRowLimit ends the run if rows exceeds Options.MaxRows.
func (x *run) checkRowLimit(rows int) {
	if rows <= x.opt.MaxRows {
		return
	}
	check(&expr.Error{Phase: expr.Runtime, Condition: "QUERY_TOO_LARGE", SQLState: "54000",
		Message: fmt.Sprintf(
			"an operator of the query holds more than %d rows; add a filter or a LIMIT, or raise the bound on rows", x.opt.MaxRows)})
}

func (x *run) scan(n *plan.Scan) *column.Batch {
	in, err := x.source(n)
	check(err)
	out := concat(n.Out, in)
	x.guard.cacheDictSizes(out)
	return out
}

// refuse reports the rows that failed in ctx to Options.Refused, and returns the numbers of the other rows. In a strict
// run, it instead ends the run with the error of the first failed row.
func (x *run) refuse(ctx *expr.Context, in *column.Batch) []int32 {
	if x.opt.Strict && len(ctx.Errors) > 0 {
		panic(stop{slices.MinFunc(ctx.Errors, func(a, b expr.RowError) int { return cmp.Compare(a.Row, b.Row) }).Err})
	}

	keep := make([]int32, 0, in.Len)
	for i := range in.Len {
		if !ctx.Failed(int32(i)) {
			keep = append(keep, int32(i))
		}
	}

	if x.opt.Refused != nil {
		for _, e := range ctx.Errors {
			x.opt.Refused(in, int(e.Row), e.Err)
		}
	}
	return keep
}
