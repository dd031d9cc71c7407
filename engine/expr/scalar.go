package expr

import (
	"strings"

	"signalbox/engine/column"
	"signalbox/internal/civil"
)

// evalFunc computes one row from the values of its arguments.
type evalFunc func(a []column.Datum) (column.Datum, *Error)

// nullOnError wraps f so that it gives NULL instead of an error. If try is false, it returns f itself.
func nullOnError(try bool, f evalFunc) evalFunc {
	if !try {
		return f
	}
	return func(a []column.Datum) (column.Datum, *Error) {
		d, err := f(a)
		if err != nil {
			return column.NullDatum, nil
		}
		return d, nil
	}
}

// scalar is a function call that is computed row by row, with each argument boxed in a Datum. It is the node of every
// function that has no loop over whole columns.
type scalar struct {
	name string
	args []Expr
	t    column.Type

	eval    evalFunc
	metered meteredFunc // if set, it is used instead of eval

	// olderEvals is set if the results depend on the feature level. Element i replaces eval at level i+1. level points
	// to the level of a continuous query, and nil means the newest; see AtLevel.
	olderEvals []evalFunc
	level      *int

	// uncorrected is set if the results may differ before feature.CorrectedFunctions. Its eval or metered then replaces
	// that of this call. Its other fields are not used.
	uncorrected *scalar

	// options is the text of a constant argument that was consumed when the call was bound, and is not among args.
	// It is left out of the text of the call if hidesOptions is set.
	options      string
	hidesOptions bool

	nulls bool // eval is also called with NULL arguments; otherwise they make the result NULL
	safe  bool // eval never fails
	infix bool // the call is printed as (a op b)

	// onlyHashes is set if a long argument is the key of a cache, which costs far less than reading it.
	onlyHashes bool

	// period, if not 0, is a duration in µs. It says that the result depends only on which period of that length
	// contains the first argument, as when a timestamp is formatted to the minute.
	period int64

	patternSize int      // see PatternSize
	spanner     *spanner // set by NewSpans, for SpanColumnsOf
}

func (e *scalar) Type() column.Type { return e.t }
func (e *scalar) Children() []Expr  { return e.args }
func (e *scalar) cannotFail() bool  { return e.safe }
func (e *scalar) String() string {
	if e.infix && len(e.args) == 2 {
		return "(" + e.args[0].String() + " " + e.name + " " + e.args[1].String() + ")"
	}
	if e.options != "" && !e.hidesOptions {
		return callText(e.name+"["+e.options+"]", e.args)
	}
	return callText(e.name, e.args)
}

func callText(name string, args []Expr) string {
	var b strings.Builder
	b.WriteString(name + "(")
	for i, a := range args {
		if i > 0 {
			b.WriteString(", ")
		}
		b.WriteString(a.String())
	}
	return b.String() + ")"
}

// memo caches the results of a function for each code of one dictionary, so that each distinct string is computed once.
type memo struct {
	dict  *column.Dict
	state []uint8           // by code: one of the states below
	costs []int64           // by code: the recorded cost; codes beyond its length cost nothing
	out   *column.Column    // by code: the result, in the state memoValue
	errs  map[uint32]*Error // by code: the failure, in the state memoError
}

// The states of a memo entry.
const (
	memoEmpty = iota // not computed yet
	memoValue
	memoNull
	memoError
	memoLarge // too large to cache, so it is computed and charged each time
)

// Eval implements Expr.
func (e *scalar) Eval(ctx *Context, b *column.Batch, sel []int32) *column.Column {
	// A function that depends on the feature level is not cached, because the cache would outlive the level.
	if i := e.dictArg(); i >= 0 && e.level == nil {
		return e.evalDict(ctx, b, sel, i)
	}

	// Compute the arguments. A constant that is not NULL needs no column. As in Spark, an argument that can fail is
	// skipped for the rows where the one before it is NULL, unless the function sees NULLs.
	cols := make([]*column.Column, 0, 8)
	live := sel
	for i, a := range e.args {
		if d, ok := Constant(a); ok && !d.Null {
			cols = append(cols, nil)
			continue
		}
		c := a.Eval(ctx, b, live)
		cols = append(cols, c)
		if !e.nulls && i+1 < len(e.args) && !neverFails(e.args[i+1]) {
			live = ctx.notNull(c, b.Len, live)
		}
	}

	out := ctx.Column(e.t, b.Len)
	// row holds the arguments of one call. The constants are filled in once.
	base := len(ctx.args)
	for range e.args {
		ctx.args = append(ctx.args, column.Datum{})
	}
	row := ctx.args[base:]
	for i, a := range e.args {
		if d, ok := Constant(a); ok {
			row[i] = d
		}
	}

	before := ctx.acc.weight()
	if e.period > 0 && cols[0] != nil {
		e.evalPerPeriod(ctx, out, cols, row, sel)
	} else {
		forEachRow(b.Len, sel, func(i int) { e.evalRow(ctx, out, cols, row, i) })
	}
	ctx.attribute(e, before)
	ctx.args = ctx.args[:base]
	return out
}

// evalPerPeriod computes the result, a string, only once for consecutive rows in the same period. A result that has
// failed or was charged to its row is not reused, so errors and costs are the same as without reuse.
func (e *scalar) evalPerPeriod(ctx *Context, out *column.Column, cols []*column.Column, row []column.Datum, sel []int32) {
	times := cols[0]
	var from, to int64 // the period in which code is valid; empty if there is no result to reuse
	var code uint32    // the dictionary code of the last result
	forEachRow(out.Len(), sel, func(i int) {
		if !times.IsNull(i) && from <= times.I64[i] && times.I64[i] < to {
			out.Codes[i] = code
			return
		}

		cost := ctx.outermost().acc.total
		e.evalRow(ctx, out, cols, row, i)
		// Empty the period, and set a new one only if this result can be reused.
		to = from
		if !out.IsNull(i) && len(ctx.failed) == 0 && ctx.outermost().acc.total == cost {
			code = out.Codes[i]
			from = civil.FloorDiv(times.I64[i], e.period) * e.period
			to = from + e.period
		}
	})
}

// evalRow loads the arguments of row i from cols into row, and computes the row. A nil column stands for a constant,
// which is already in row.
func (e *scalar) evalRow(ctx *Context, out *column.Column, cols []*column.Column, row []column.Datum, i int) {
	for j, c := range cols {
		if c == nil {
			continue
		}
		if c.IsNull(i) {
			if !e.nulls {
				out.Set(i, column.NullDatum)
				return
			}
			row[j] = column.NullDatum
			continue
		}

		// Setting one field is much faster than copying a whole Datum. No function writes to its arguments.
		switch d := &row[j]; c.Type.Kind.Storage() {
		case column.StoreI64:
			d.Null = false
			d.I = c.I64[i]
		case column.StoreF64:
			d.Null = false
			d.F = c.F64[i]
		default:
			*d = c.Datum(i)
		}
	}

	e.compute(ctx, out, row, i)
}

// dictArg returns the index of the only argument that is not constant, if that is a string or binary. The function can
// then be computed once per distinct string. Otherwise dictArg returns -1.
func (e *scalar) dictArg() int {
	at := -1
	for i, a := range e.args {
		d, ok := Constant(a)
		switch {
		case ok && d.Null && !e.nulls:
			return -1
		case ok:
		case at >= 0 || a.Type().Kind.Storage() != column.StoreDict:
			return -1
		default:
			at = i
		}
	}
	return at
}

// maxMemoRatio limits caching: a memo is not started for a dictionary that has more than about this many values per
// row.
const maxMemoRatio = 4

// evalDict is Eval for a call whose only variable argument, at index arg, is dictionary-encoded.
func (e *scalar) evalDict(ctx *Context, b *column.Batch, sel []int32, arg int) *column.Column {
	in := e.args[arg].Eval(ctx, b, sel)

	rows := len(sel)
	if sel == nil {
		rows = b.Len
	}
	m := ctx.memo(e, in.Dict, rows)
	out := ctx.Column(e.t, b.Len)
	// Cached strings are copied by their codes, so the result shares the memo's dictionary.
	if m != nil && out.Type.Kind.Storage() == column.StoreDict {
		out.Dict = m.out.Dict
	}

	base := len(ctx.args)
	for _, a := range e.args {
		d, _ := Constant(a)
		ctx.args = append(ctx.args, d)
	}
	row := ctx.args[base:]

	before := ctx.acc.weight()
	forEachRow(b.Len, sel, func(i int) { e.evalDictRow(ctx, m, out, in, row, arg, i) })
	ctx.attribute(e, before)
	ctx.args = ctx.args[:base]
	return out
}

// evalDictRow computes row i for evalDict, or copies its result from m. m may be nil.
func (e *scalar) evalDictRow(ctx *Context, m *memo, out, in *column.Column, row []column.Datum, arg, i int) {
	if in.IsNull(i) {
		if !e.nulls {
			setNull(out, i)
			return
		}
		row[arg] = column.NullDatum
		e.compute(ctx, out, row, i)
		return
	}

	code := in.Codes[i]
	if m == nil {
		row[arg] = column.Datum{S: in.Dict.Values[code]}
		e.compute(ctx, out, row, i)
		return
	}

	if m.state[code] == memoEmpty || m.state[code] == memoLarge {
		row[arg] = column.Datum{S: in.Dict.Values[code]}
		before := ctx.outermost().acc.total
		if d, err, done := e.compute(ctx, out, row, i); done && m.state[code] == memoEmpty {
			m.store(code, d, err, ctx.outermost().acc.total-before)
		}
		return
	}

	m.copyTo(ctx, out, code, i)
}

// compute calls the function for row i, charges its cost and stores the result in out. done reports that the result or
// error depends only on the arguments, so that it may be cached.
func (e *scalar) compute(ctx *Context, out *column.Column, row []column.Datum, i int) (d column.Datum, err *Error, done bool) {
	if len(ctx.failed) > 0 && (ctx.stopped() || ctx.Failed(int32(i))) {
		setNull(out, i)
		return d, nil, false
	}

	ctx.beginCall(int32(i))
	impl := e.implementation()
	err = e.spendOnArgs(ctx, row)
	switch {
	case err != nil: // the arguments alone exceed a limit
	case impl.metered != nil:
		d, err = impl.metered(ctx, row)
	default:
		d, err = impl.atLevel()(row)
		if err == nil {
			err = ctx.spendOnResult(e.t, &d)
		}
	}

	ctx.set(out, i, d, err)
	return d, err, err != ErrRowCost && err != errCrowded
}

// setNull makes row i NULL, and keeps the value that is stored in the row valid.
func setNull(out *column.Column, i int) {
	if out.Type.Kind.Storage() == column.StoreAny {
		out.Any[i] = column.NullDatum
	}
	out.SetNull(i)
}

// store caches the result or the error for a code, with the cost of computing it.
func (m *memo) store(code uint32, d column.Datum, err *Error, cost int64) {
	if cost > 0 {
		if short := len(m.state) - len(m.costs); short > 0 {
			m.costs = append(m.costs, make([]int64, short)...)
		}
		m.costs[code] = cost
	}

	switch {
	case err != nil:
		if m.errs == nil {
			m.errs = map[uint32]*Error{}
		}
		m.errs[code] = err
		m.state[code] = memoError
	case d.Null:
		m.state[code] = memoNull
	case len(d.S)+costOfMember*len(d.L) > freeInLambda:
		m.state[code] = memoLarge
	default:
		m.out.Set(int(code), d)
		m.state[code] = memoValue
	}
}

// copyTo writes the cached result for a code into row i of out.
func (m *memo) copyTo(ctx *Context, out *column.Column, code uint32, i int) {
	// Charge the cached cost, so that the cost of a row does not depend on what was computed before.
	if int(code) < len(m.costs) && m.costs[code] > 0 {
		ctx.beginCall(int32(i))
		if err := ctx.outermost().record(m.costs[code]); err != nil {
			ctx.Fail(int32(i), err)
			setNull(out, i)
			return
		}
	}

	switch m.state[code] {
	case memoNull:
		setNull(out, i)
	case memoError:
		ctx.Fail(int32(i), m.errs[code])
		setNull(out, i)
	default:
		switch out.Type.Kind.Storage() {
		case column.StoreI64:
			out.I64[i] = m.out.I64[code]
		case column.StoreF64:
			out.F64[i] = m.out.F64[code]
		case column.StoreDict:
			out.Codes[i] = m.out.Codes[code]
		case column.StoreDec:
			out.Dec[i] = m.out.Dec[code]
		case column.StoreAny:
			out.Any[i] = m.out.Any[code]
		}
	}
}

// memo returns the cache of e for a dictionary, or nil if the dictionary is too large for the number of rows.
func (c *Context) memo(e Expr, dict *column.Dict, rows int) *memo {
	m := c.memos[e]
	if m == nil || m.dict != dict {
		if dict == nil || dict.Len() > maxMemoRatio*rows+64 {
			return nil
		}
		if m == nil {
			if c.memos == nil {
				c.memos = map[Expr]*memo{}
			}
			m = &memo{out: &column.Column{Type: e.Type()}}
			c.memos[e] = m
		}

		// Start afresh for the new dictionary.
		m.dict = dict
		m.state = m.state[:0]
		m.costs = m.costs[:0]
		m.errs = nil
		if m.out.Type.Kind.Storage() == column.StoreDict && (m.out.Dict == nil || m.out.Dict.Full()) {
			m.out.Dict = column.NewDict()
			m.out.Dict.Code("")
		}
	}

	// The dictionary may have grown since the last batch.
	if n := dict.Len(); len(m.state) < n {
		m.state = append(m.state, make([]uint8, n-len(m.state))...)
		m.out.Resize(n)
	}
	return m
}
