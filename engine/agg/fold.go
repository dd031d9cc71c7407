package agg

import (
	"cmp"
	"errors"
	"fmt"

	"signalbox/engine/column"
	"signalbox/engine/expr"
)

// MaxFoldBytes is the largest state of fold for one partition.
const MaxFoldBytes = 1 << 20

var errFoldSize = &expr.Error{Phase: expr.Runtime, Condition: "FOLD_STATE_TOO_LARGE", SQLState: "54000",
	Message: fmt.Sprintf("the state of fold would have more than %d MiB (MaxFoldBytes); let the step drop old elements, as with slice",
		MaxFoldBytes>>20)}

// The arguments of fold after binding are the start, the text of the step, and the values that the step reads. The text
// makes an edit of the step a change of the plan.
const firstCaptured = 2

func bindFold(c *call) (Func, error) {
	start := c.args[0]
	step, captured := expr.Closure(c.args[1])
	if step == nil {
		return nil, c.typeError(1, "a lambda such as state -> state + x")
	}

	t := start.Type()
	if !fitsState(step.Type(), t) {
		return nil, analysisError("DATATYPE_MISMATCH.DATA_DIFF_TYPES", "42K09",
			"the step of fold gives %s, but its start is %s; give both the same type, as with CAST(start AS %[1]s)", step.Type(), t)
	}
	step, err := expr.Cast(step, t, false)
	if err != nil {
		return nil, err
	}

	text := expr.NewLiteral(column.Of(column.String), column.Str(step.String()))
	c.args = append([]expr.Expr{start, text}, captured...)
	nodes := expr.Size(step)
	return c.fn(t, func() Accumulator {
		a := &foldAcc{step: step, nodes: nodes, values: newCells(t)}
		a.state = state{&a.started, &a.values}
		return a
	})
}

// fitsState reports whether a state can take the results of a step without rounding them or swapping their fields. An
// overflow fails its row.
func fitsState(step, state column.Type) bool {
	isExact := step.Kind.IsIntegral() || (step.Kind == column.Decimal && state.Kind == column.Decimal && step.Scale <= state.Scale)
	if isExact && state.Kind.IsNumeric() {
		return true
	}
	common, ok := expr.CommonType(step, state)
	return ok && common.Equal(state) && state.Kind != column.Void
}

// foldAcc is the state of fold. A step that fails leaves the state of its group as it was.
type foldAcc struct {
	state
	started vec[bool] // the group has had a step; its value may still be NULL
	values  cells

	// step is evaluated over input, which has one row: the state, and the captured values.
	step  expr.Expr
	input column.Batch
	ctx   expr.Context

	nodes int   // the size of step
	cost  int64 // of the steps since the last call of TakeCost
}

func (a *foldAcc) Add(ctx *expr.Context, groups []int32, args []*column.Column, sel []int32) {
	for len(a.input.Cols) < 1+len(args)-firstCaptured {
		a.input.Cols = append(a.input.Cols, &column.Column{})
	}
	a.input.Len = 1
	a.ctx.Geometries = cmp.Or(ctx.Geometries, a.ctx.Geometries)

	for i, g := range groups {
		row := int32(rowAt(sel, i))
		if err := a.advance(g, args, row); err != nil {
			ctx.Fail(row, err)
		}
	}
}

// advance runs the step of group g for one row.
func (a *foldAcc) advance(g int32, args []*column.Column, row int32) *expr.Error {
	a.ctx.Reset()
	before := a.ctx.Column(a.values.typ, 1)
	if a.started[g] {
		before.Set(0, a.values.datum(g))
	} else {
		before.SetFrom(0, args[0], int(row))
	}
	a.input.Cols[0] = before
	for i, captured := range args[firstCaptured:] {
		captured.Gather(a.input.Cols[1+i], []int32{row})
	}

	after := a.step.Eval(&a.ctx, &a.input, nil)
	a.cost += a.ctx.Cost() + costOfStepNode*int64(a.nodes)
	if len(a.ctx.Errors) > 0 {
		return a.ctx.Errors[0].Err
	}
	if d := after.Datum(0); expr.ValueBytes(after.Type, &d) > MaxFoldBytes {
		return errFoldSize
	}

	a.values.set(g, after, 0)
	a.started[g] = true
	return nil
}

// costOfStepNode is the cost of one node of a step, which is evaluated for one row at a time.
const costOfStepNode = 64

// TakeCost returns what the steps of a fold have cost since the last call, in the units of expr.MaxRowCost. It returns 0
// for any other accumulator.
func TakeCost(a Accumulator) (cost int64) {
	if f, ok := a.(*foldAcc); ok {
		cost, f.cost = f.cost, 0
	}
	return cost
}

// Merge copies a state into an empty group. Two states cannot be combined.
func (a *foldAcc) Merge(into int32, other Accumulator, from int32) error {
	if !other.(*foldAcc).started[from] {
		return nil
	}
	if a.started[into] {
		return errors.New("agg: two states of fold cannot be merged")
	}
	a.copyRange(int(into), other, int(from), 1)
	return nil
}

func (a *foldAcc) Value(group int32, out *column.Column) error {
	a.values.appendTo(group, out)
	return nil
}

// held returns the size of a group's state in words.
func (a *foldAcc) held(group int32) int32 {
	if len(a.values.raw.refs) == 0 || !a.values.has[group] {
		return 0
	}
	return int32(len(a.values.raw.get(int(group))) / 8)
}
