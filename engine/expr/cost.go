package expr

import (
	"cmp"
	"math/bits"
	"slices"
	"strings"

	"signalbox/engine/column"
)

// The cost of a row is counted in units. One unit is a byte of memory or about a nanosecond of work. The cost depends
// only on the lengths of the row's own values, so every node refuses the same rows, whatever else is in the batch and
// whatever the node has computed before.
const (
	// MaxRowCost is the most that the expressions of one operator may cost for one row. A row that needs more fails
	// before the memory is allocated.
	MaxRowCost = 32 << 20

	// maxBatchCost is the most that the rows of a batch may cost together. A batch that needs more is computed in
	// parts; see Crowded.
	maxBatchCost = 4 * MaxRowCost

	// freeCost is how much one function call may spend without being recorded. The size of the query bounds the number
	// of calls.
	freeCost = 1 << 10

	// freeInLambda replaces freeCost inside a lambda, where the cost of each element covers it. It is also the length
	// in bytes up to which an argument or a result counts as small and is not charged.
	freeInLambda = 256

	costOfMember = 88   // an element of an array, or a member of a struct or map
	costOfLambda = 1000 // the overhead of calling a lambda
	costOfNode   = 128  // one node of a lambda's body, for one element

	// askEvery is the number of units between two calls of Context.Ask.
	askEvery = 4 << 20

	// maxFoldCost is the most that Fold spends on one node, so that analysing a query stays fast. A constant that costs
	// more is computed at run time.
	maxFoldCost = 1 << 20

	costOfJSONNode = 128 // one value of a parsed JSON document
	hashedPerUnit  = 16  // bytes that are hashed for one unit
)

// account tracks what the rows of a batch cost. Lambdas, however deeply nested, are charged to the account of the
// outermost Context.
type account struct {
	rows       []int64 // the recorded cost of each row
	row        int32   // the row that is being computed
	pending    int64   // what the current call has spent but not yet recorded; see freeCost
	total      int64   // the recorded cost of all rows
	totalAtAsk int64   // the value of total when Context.Ask was last called

	rowExceeded bool // the current row has exceeded its limit
	crowded     bool // total has exceeded maxBatchCost

	refusals int64  // how often a row was refused for exceeding its limit
	shares   Shares // the cost by function call
}

// Crowded reports that the rows took too much memory together, although none did alone. The result is then incomplete,
// and the caller must compute the batch again in smaller parts.
func (c *Context) Crowded() bool { return c.acc.crowded }

// Part returns how many rows to compute at once after an evaluation was crowded. That evaluation covered the rows of
// sel, or the first n rows if sel is nil.
func (c *Context) Part(sel []int32, n int) int {
	// acc.row is the row at which the limit was reached, so the rows before it have fitted. Half as many leave a
	// margin.
	fit := int(c.acc.row)
	if sel != nil {
		n = len(sel)
		fit, _ = slices.BinarySearch(sel, c.acc.row)
	}
	// If not even one row fitted, earlier expressions have used up the memory.
	if fit == 0 {
		fit = n / 4
	}
	return max(1, fit/2)
}

// Cost returns the cost that was recorded since Reset.
func (c *Context) Cost() int64 { return c.acc.total }

// ErrRowCost is the failure of a row that would cost more than MaxRowCost.
var ErrRowCost = runtimeErr("ROW_TOO_COSTLY", "54000",
	"this row would take more memory or time than one row may (MaxRowCost, %d MiB); "+
		"compute shorter texts and arrays, or filter such rows out first",
	MaxRowCost>>20)

var errCrowded = runtimeErr("ROW_TOO_COSTLY", "54000", "the rows take too much memory together")

// IsRowCost reports whether a row failed because of MaxRowCost.
func IsRowCost(err error) bool {
	e, ok := err.(*Error)
	return ok && e.Condition == ErrRowCost.Condition
}

// beginCall starts the accounting of one function call for a row. Inside a lambda the current row does not change,
// because the elements are charged to the row that contains them.
func (c *Context) beginCall(row int32) {
	c.acc.pending = 0
	if c.root == nil {
		c.acc.row = row
		c.acc.rowExceeded = false
	}
}

// outermost returns the Context whose account holds the costs of the rows.
func (c *Context) outermost() *Context {
	if c.root != nil {
		return c.root
	}
	return c
}

// spend charges n units to the current row. A function calls it before it uses memory or time that the lengths of its
// arguments do not bound. Amounts are recorded only once they add up to more than the free allowance.
func (c *Context) spend(n int64) *Error {
	a := &c.acc
	free := int64(freeCost)
	if c.root != nil {
		free = freeInLambda
	}

	if n >= 0 && a.pending+n <= free {
		a.pending += n
		return nil
	}

	n = n + a.pending
	a.pending = 0
	return c.outermost().record(n)
}

// record adds n units to the current row and enforces the limits for the row and the batch. A negative n is a cost that
// has overflowed. The receiver must be the outermost Context.
func (c *Context) record(n int64) *Error {
	a := &c.acc
	if short := int(a.row) + 1 - len(a.rows); short > 0 {
		a.rows = append(a.rows, make([]int64, short)...)
	}

	if n < 0 || n > cmp.Or(c.rowCostLimit, MaxRowCost)-a.rows[a.row] {
		a.rows[a.row] = MaxRowCost
		a.rowExceeded = true
		a.refusals++
		return ErrRowCost
	}

	a.rows[a.row] += n
	a.total += n
	if a.total > maxBatchCost {
		a.crowded = true
		return errCrowded
	}

	if c.Ask != nil && a.total-a.totalAtAsk >= askEvery {
		a.totalAtAsk = a.total
		c.Ask()
	}
	return nil
}

// Spend charges a row for work that an operator does beyond computing expressions. If that exceeds a limit, Spend fails
// the row and returns false.
func (c *Context) Spend(row int32, n int64) bool {
	c.beginCall(row)
	err := c.spend(n)
	if err != nil {
		c.Fail(row, err)
	}
	return err == nil
}

// remainingCost returns how much the current row may still spend.
func (c *Context) remainingCost() int64 {
	a := &c.outermost().acc
	if int(a.row) >= len(a.rows) {
		return MaxRowCost
	}
	return MaxRowCost - a.rows[a.row]
}

// stopped reports that the rest of the batch, or the remaining elements of a lambda, need not be computed because a
// limit was exceeded.
func (c *Context) stopped() bool {
	a := &c.outermost().acc
	return a.crowded || (c.root != nil && a.rowExceeded)
}

func (a *account) reset() { *a = account{rows: a.rows[:0], shares: Shares{a.shares.list[:0]}} }

// spendOnResult charges the size of a function's result, for functions that do not account for it themselves.
func (c *Context) spendOnResult(t column.Type, d *column.Datum) *Error {
	if len(d.L) == 0 && len(d.S) <= freeInLambda {
		return nil
	}
	return c.spend(ValueBytes(t, d))
}

// ValueBytes returns the size of a value including its nested values. A value that is referenced twice counts twice, as
// it does when it is serialized. Counting stops once MaxRowCost is exceeded.
func ValueBytes(t column.Type, d *column.Datum) int64 {
	n := int64(len(d.S)) + costOfMember*int64(len(d.L))
	if len(d.L) == 0 || (t.Kind == column.Array && !hasVariableLength(*t.Elem)) {
		return n
	}

	for i := range d.L {
		if n > MaxRowCost {
			break
		}
		if len(d.L[i].S) > 0 || len(d.L[i].L) > 0 {
			n += ValueBytes(t.Member(i), &d.L[i])
		}
	}
	return n
}

// hasVariableLength reports whether t is a string, binary or nested type.
func hasVariableLength(t column.Type) bool {
	s := t.Kind.Storage()
	return s == column.StoreDict || s == column.StoreAny
}

// spendOnArgs charges for scanning long arguments. They may be constants or come from outside a lambda, so their size
// may not have been charged before.
func (e *scalar) spendOnArgs(ctx *Context, a []column.Datum) *Error {
	n := int64(0)
	for i := range a {
		if s := len(a[i].S); s > freeInLambda {
			n += int64(s)
		}
		if l := len(a[i].L); l > freeInLambda/costOfMember && !e.skipsElements() {
			n += 8 * int64(l)
		}
	}

	if n == 0 {
		return nil
	}
	if e.onlyHashes {
		n /= hashedPerUnit
	}
	return ctx.spend(n)
}

// skipsElements reports whether the function takes one element of an array, or counts the elements, without scanning
// them.
func (e *scalar) skipsElements() bool {
	switch e.name {
	case "[]", "get", "element_at", "try_element_at", "size", "cardinality", "array_size":
		return e.args[0].Type().Kind == column.Array
	}
	return false
}

// meteredFunc is like evalFunc, for a function whose cost is not bounded by the lengths of its arguments. It calls
// Context.spend before it does the work.
type meteredFunc func(c *Context, a []column.Datum) (column.Datum, *Error)

// withCost wraps a function whose cost can be computed in advance from its arguments.
func withCost(cost func(a []column.Datum) int64, eval evalFunc) meteredFunc {
	return func(c *Context, a []column.Datum) (column.Datum, *Error) {
		if err := c.spend(cost(a)); err != nil {
			return column.NullDatum, err
		}
		return eval(a)
	}
}

// costs sets the cost function of a registry entry. The cost must include the size of the result.
func (f function) costs(cost func(a []column.Datum) int64) function {
	f.cost = cost
	return f
}

// stringBytes returns the total length of the string arguments and of the strings in array arguments.
func stringBytes(a []column.Datum) (n int64) {
	for i := range a {
		n += int64(len(a[i].S))
		for k := range a[i].L {
			n += int64(len(a[i].L[k].S))
		}
	}
	return n
}

// pairwiseCost is the cost of comparing every byte of the first argument with every byte of the second.
func pairwiseCost(a []column.Datum) int64 { return int64(len(a[0].S)) * int64(len(a[1].S)) }

// sortCost is the cost of sorting the array in the first argument.
func sortCost(a []column.Datum) int64 {
	n := len(a[0].L)
	return int64(n) * int64(16*bits.Len(uint(n))+costOfMember)
}

// splitCost is the cost of splitting s at every occurrence of sep.
func splitCost(s, sep string) int64 { return int64(len(s)) + costOfMember*int64(strings.Count(s, sep)) }
