package expr

import "signalbox/engine/column"

// Context carries scratch memory and the failures of one evaluation.
// It is not safe for concurrent use. The zero value is ready.
type Context struct {
	// Errors lists the failed rows in the order in which they failed, each row at most once.
	Errors []RowError
	failed map[int32]struct{} // the rows that have failed since Reset

	// Columns and row lists are lent out during an evaluation, and Reset takes them back.
	free [column.StoreAny + 1][]*column.Column // by storage class
	used []lentColumn
	sels [][]int32
	nsel int // how many of sels are in use

	// These caches are keyed by expression and survive Reset.
	memos map[Expr]*memo
	codes map[Expr]*codeMemo

	// args is a stack that holds the argument values of the scalar calls in progress.
	args []column.Datum

	// The body of a lambda is evaluated in a Context of its own, whose rows are the elements.
	vars []binding  // the lambda variables in scope
	subs []*Context // the contexts of lambda bodies, one per nesting level
	nsub int        // how many of subs are in use
	root *Context   // the outermost Context if this one evaluates a lambda's body, and otherwise nil

	acc          account
	rowCostLimit int64 // the limit for one row; 0 means MaxRowCost

	// large records that a long value was computed, so that Reset drops the references to nested values.
	large bool

	// Ask, if not nil, is called periodically during expensive evaluations. It may abort the evaluation with a panic,
	// which the caller must recover.
	Ask func()

	// Geometries may be shared by the contexts of one goroutine. If it is nil, the Context creates its own cache.
	Geometries *GeometryCache
}

// lentColumn is a column in use, with the dictionary that it owns. An expression may point the column to another
// dictionary, so Reset restores this one.
type lentColumn struct {
	col  *column.Column
	dict *column.Dict
}

// Fail records that a row failed; only the first failure of a row is kept.
func (c *Context) Fail(row int32, err *Error) {
	if c.failed == nil {
		c.failed = map[int32]struct{}{}
	}
	if _, dup := c.failed[row]; dup {
		return
	}
	c.failed[row] = struct{}{}
	c.Errors = append(c.Errors, RowError{row, err})
}

// Failed reports whether a row has failed.
func (c *Context) Failed(row int32) bool {
	_, ok := c.failed[row]
	return ok
}

// maskFailed makes the failed rows NULL in out. It is needed by operators that turn a NULL operand into a value, such
// as IS NULL.
func (c *Context) maskFailed(out *column.Column) *column.Column {
	for _, x := range c.Errors {
		if int(x.Row) < out.Len() {
			setNull(out, int(x.Row))
		}
	}
	return out
}

// Reset forgets failures and takes back every column handed out.
func (c *Context) Reset() {
	c.Errors = c.Errors[:0]
	// failed may still hold rows whose errors the caller has removed from Errors.
	if len(c.failed) > 0 {
		clear(c.failed)
	}

	for _, l := range c.used {
		l.col.Dict = l.dict
		s := l.col.Type.Kind.Storage()
		if c.large {
			clear(l.col.Any)
		}
		c.free[s] = append(c.free[s], l.col)
	}
	c.used = c.used[:0]

	c.nsel = 0
	c.large = false
	c.acc.reset()
}

// Column hands out a column of n rows without NULLs whose values are not
// specified, except that string codes are valid. It belongs to the Context.
func (c *Context) Column(t column.Type, n int) *column.Column {
	s := t.Kind.Storage()
	var col *column.Column
	if k := len(c.free[s]); k > 0 {
		col = c.free[s][k-1]
		c.free[s] = c.free[s][:k-1]
		col.Type = t
	} else {
		col = &column.Column{Type: t}
	}

	// Code 0 must exist, because every row starts with it.
	if s == column.StoreDict && (col.Dict == nil || col.Dict.Full()) {
		col.Dict = column.NewDict()
	}
	col.Resize(n)
	if s == column.StoreDict {
		if col.Dict.Len() == 0 {
			col.Dict.Code("")
		}
		clear(col.Codes)
	}

	c.used = append(c.used, lentColumn{col, col.Dict})
	return col
}

// sel hands out an empty row list with room for n rows.
func (c *Context) sel(n int) []int32 {
	if c.nsel == len(c.sels) {
		c.sels = append(c.sels, nil)
	}
	s := c.sels[c.nsel]
	if cap(s) < n {
		s = make([]int32, 0, n)
		c.sels[c.nsel] = s
	}

	c.nsel++
	return s[:0]
}

// rows returns sel, or the list of all n rows when sel is nil.
func (c *Context) rows(n int, sel []int32) []int32 {
	if sel != nil {
		return sel
	}
	s := c.sel(n)
	for i := range n {
		s = append(s, int32(i))
	}
	return s
}

// notNull returns the rows of sel where col is not NULL. It returns sel itself if col has no NULLs.
func (c *Context) notNull(col *column.Column, n int, sel []int32) []int32 {
	if !col.HasNulls() {
		return sel
	}
	out := c.sel(n)
	for _, r := range c.rows(n, sel) {
		if !col.IsNull(int(r)) {
			out = append(out, r)
		}
	}
	return out
}

// copyNulls replaces the NULL bitmap of out with that of a.
func copyNulls(out, a *column.Column) {
	if a.Type.Kind == column.Void {
		allNull(out)
		return
	}
	out.Nulls = append(out.Nulls[:0], a.Nulls...)
}

// orNulls adds the NULLs of a to those of out.
func orNulls(out, a *column.Column) {
	if a.Type.Kind == column.Void {
		allNull(out)
		return
	}
	for len(out.Nulls) < len(a.Nulls) {
		out.Nulls = append(out.Nulls, 0)
	}
	for i, w := range a.Nulls {
		out.Nulls[i] |= w
	}
}

// allNull makes every row of out NULL.
func allNull(out *column.Column) {
	words := (out.Len() + 63) / 64
	out.Nulls = out.Nulls[:0]
	for range words {
		out.Nulls = append(out.Nulls, ^uint64(0))
	}
	if out.Type.Kind.Storage() == column.StoreI64 {
		clear(out.I64)
	}
}

// NewContext returns an empty Context; the zero value works as well.
func NewContext() *Context { return &Context{} }

// set stores the result of a function at a row, or fails the row.
func (c *Context) set(out *column.Column, i int, d column.Datum, err *Error) {
	if err != nil {
		c.Fail(int32(i), err)
		d = column.NullDatum
	}
	c.large = c.large || len(d.S)+costOfMember*len(d.L) > freeCost
	out.Set(i, d)
}
