package expr

import (
	"slices"
	"strings"
)

import "signalbox/engine/column"

// junction is AND or OR in three-valued logic. A right side that can fail is computed only for the rows that the left
// side does not decide.
type junction struct {
	or   bool
	a, b Expr
}

func (e *junction) Type() column.Type { return column.Of(column.Boolean) }
func (e *junction) Children() []Expr  { return []Expr{e.a, e.b} }
func (e *junction) cannotFail() bool  { return true }
func (e *junction) String() string    { return chainText(e) }

// chainText returns the text of a chain such as a + b + c or a AND b AND c. It follows the left operands in a loop,
// because copying the text at each link would take quadratic time.
func chainText(e Expr) string {
	var text strings.Builder
	var ends []string
	for isLink := true; isLink; {
		switch x := e.(type) {
		case *junction:
			op := " AND "
			if x.or {
				op = " OR "
			}
			text.WriteString("(")
			ends = append(ends, op+x.b.String()+")")
			e = x.a
		case *arith:
			if x.try {
				text.WriteString("try")
			}
			text.WriteString("(")
			ends = append(ends, " "+x.opText()+" "+x.b.String()+")")
			e = x.a
		default:
			isLink = false
		}
	}

	text.WriteString(e.String())
	for _, end := range slices.Backward(ends) {
		text.WriteString(end)
	}
	return text.String()
}

// Eval implements Expr.
func (e *junction) Eval(ctx *Context, b *column.Batch, sel []int32) *column.Column {
	x := e.a.Eval(ctx, b, sel)
	out := ctx.Column(e.Type(), b.Len)

	if sel == nil && neverFails(e.b) {
		y := e.b.Eval(ctx, b, nil)
		e.dense(out, x, y)
		return ctx.maskFailed(out)
	}

	decided := b2i(e.or)   // an operand with this value determines the result: true for OR, false for AND
	open := ctx.sel(b.Len) // the rows that need the right side
	forEachRow(b.Len, sel, func(i int) {
		if !x.IsNull(i) && x.I64[i] == decided {
			out.I64[i] = decided
			return
		}
		if ctx.Failed(int32(i)) {
			out.SetNull(i)
			return
		}
		open = append(open, int32(i))
	})
	if len(open) == 0 {
		return out
	}

	y := e.b.Eval(ctx, b, open)
	for _, r := range open {
		i := int(r)
		switch {
		case !y.IsNull(i) && y.I64[i] == decided:
			out.I64[i] = decided
		case x.IsNull(i) || y.IsNull(i):
			out.I64[i] = 0
			out.SetNull(i)
		default:
			out.I64[i] = 1 - decided
		}
	}
	return out
}

// dense combines two operands that were computed for all rows. It ignores NULLs at first, and then corrects the rows
// that have one.
func (e *junction) dense(out, x, y *column.Column) {
	if e.or {
		for i := range out.I64 {
			out.I64[i] = x.I64[i] | y.I64[i]
		}
	} else {
		for i := range out.I64 {
			out.I64[i] = x.I64[i] & y.I64[i]
		}
	}

	if !x.HasNulls() && !y.HasNulls() {
		return
	}
	decided := b2i(e.or)
	for i := range out.I64 {
		xn := x.IsNull(i)
		yn := y.IsNull(i)
		switch {
		case !xn && !yn:
		case (!xn && x.I64[i] == decided) || (!yn && y.I64[i] == decided):
			out.I64[i] = decided
		default:
			out.I64[i] = 0
			out.SetNull(i)
		}
	}
}

// not is NOT.
type not struct{ e Expr }

func (e *not) Type() column.Type { return column.Of(column.Boolean) }
func (e *not) Children() []Expr  { return []Expr{e.e} }
func (e *not) cannotFail() bool  { return true }
func (e *not) String() string    { return "(NOT " + e.e.String() + ")" }

// Eval implements Expr.
func (e *not) Eval(ctx *Context, b *column.Batch, sel []int32) *column.Column {
	x := e.e.Eval(ctx, b, sel)
	out := ctx.Column(e.Type(), b.Len)
	copyNulls(out, x)
	for i, v := range x.I64[:b.Len] {
		out.I64[i] = v ^ 1
	}
	return out
}

// isNull is IS NULL, or IS NOT NULL if neg is set.
type isNull struct {
	e   Expr
	neg bool
}

func (e *isNull) Type() column.Type { return column.Of(column.Boolean) }
func (e *isNull) Children() []Expr  { return []Expr{e.e} }
func (e *isNull) cannotFail() bool  { return true }
func (e *isNull) String() string {
	if e.neg {
		return "(" + e.e.String() + " IS NOT NULL)"
	}
	return "(" + e.e.String() + " IS NULL)"
}

// Eval implements Expr.
func (e *isNull) Eval(ctx *Context, b *column.Batch, sel []int32) *column.Column {
	x := e.e.Eval(ctx, b, sel)
	out := ctx.Column(e.Type(), b.Len)
	if !x.HasNulls() {
		fill(out.I64, b2i(e.neg))
	} else {
		for i := range out.I64 {
			out.I64[i] = b2i(x.IsNull(i) != e.neg)
		}
	}
	return ctx.maskFailed(out)
}

// in is value IN (list), where all operands have one type.
type in struct {
	v    Expr
	list []Expr
}

func (e *in) Type() column.Type { return column.Of(column.Boolean) }
func (e *in) Children() []Expr  { return append([]Expr{e.v}, e.list...) }
func (e *in) cannotFail() bool  { return true }
func (e *in) String() string    { return "(" + e.v.String() + " IN " + callText("", e.list) + ")" }

// Eval implements Expr.
func (e *in) Eval(ctx *Context, b *column.Batch, sel []int32) *column.Column {
	x := e.v.Eval(ctx, b, sel)
	out := ctx.Column(e.Type(), b.Len)
	sawNull := ctx.Column(e.Type(), b.Len)
	fill(sawNull.I64, 0)
	fill(out.I64, 0)

	// Each item is computed only for the open rows, which are those that have not matched yet.
	open := ctx.notNull(x, b.Len, ctx.rows(b.Len, sel))
	for _, item := range e.list {
		y := item.Eval(ctx, b, open)
		rest := ctx.sel(len(open))
		for _, r := range open {
			i := int(r)
			switch {
			case y.IsNull(i):
				sawNull.I64[i] = 1
				rest = append(rest, r)
			case x.Compare(i, y, i) == 0:
				out.I64[i] = 1
			default:
				rest = append(rest, r)
			}
		}
		open = rest
	}

	// Without a match, a NULL in the list makes the result NULL.
	forEachNonNull(out, sel, func(i int) {
		if x.IsNull(i) || (sawNull.I64[i] == 1 && out.I64[i] == 0) {
			out.I64[i] = 0
			out.SetNull(i)
		}
	})
	return ctx.maskFailed(out)
}

// newIn builds IN. A list of integer or string constants becomes a set lookup.
func newIn(v Expr, list []Expr) Expr {
	s := v.Type().Kind.Storage()
	if s != column.StoreI64 && s != column.StoreDict {
		return &in{v, list}
	}

	null := false
	ints := map[int64]struct{}{}
	strs := map[string]struct{}{}
	for _, e := range list {
		d, ok := Constant(e)
		switch {
		case !ok:
			return &in{v, list}
		case d.Null:
			null = true
		case s == column.StoreI64:
			ints[d.I] = struct{}{}
		default:
			strs[d.S] = struct{}{}
		}
	}

	miss := column.Datum{Null: null}
	if s == column.StoreDict {
		return &scalar{
			name:  "in",
			args:  append([]Expr{v}, list...),
			t:     column.Of(column.Boolean),
			nulls: true,
			safe:  true,
			eval: func(a []column.Datum) (column.Datum, *Error) {
				if a[0].Null {
					return a[0], nil
				}
				if _, ok := strs[a[0].S]; ok {
					return column.Bool(true), nil
				}
				return miss, nil
			},
		}
	}
	return &inInts{in: in{v, list}, set: ints, null: null}
}

// inInts is IN over a list of constants that are stored as integers.
type inInts struct {
	in
	set  map[int64]struct{}
	null bool // the list contains NULL
}

// Eval implements Expr.
func (e *inInts) Eval(ctx *Context, b *column.Batch, sel []int32) *column.Column {
	x := e.v.Eval(ctx, b, sel)
	out := ctx.Column(e.Type(), b.Len)
	copyNulls(out, x)

	var short [shortList]int64
	n := 0
	if len(e.list) <= shortList {
		for _, item := range e.list {
			if d, _ := Constant(item); !d.Null {
				short[n] = d.I
				n++
			}
		}
	}

	has := func(v int64) bool {
		if len(e.list) > shortList {
			_, ok := e.set[v]
			return ok
		}
		return slices.Contains(short[:n], v)
	}

	forEachNonNull(out, sel, func(i int) {
		hit := has(x.I64[i])
		out.I64[i] = b2i(hit)
		if !hit && e.null {
			out.SetNull(i)
		}
	})
	return out
}

// shortList is the length up to which inInts uses a linear search instead of the map.
const shortList = 8

// lenient gives NULL where its operand fails. It wraps try_add and the other try_ operators over times and intervals,
// for which Spark also ignores failures of the arguments. Over numbers Spark does not.
type lenient struct{ e Expr }

// Lenient returns an expression that is NULL for the rows where e fails.
func Lenient(e Expr) Expr { return &lenient{e} }

func (e *lenient) Type() column.Type { return e.e.Type() }

func (e *lenient) Children() []Expr { return []Expr{e.e} }

func (e *lenient) String() string { return callText("try", e.Children()) }

func (e *lenient) cannotFail() bool { return true }

// Eval implements Expr.
func (e *lenient) Eval(ctx *Context, b *column.Batch, sel []int32) *column.Column {
	// Collect the operand's failures separately, so that they can be discarded.
	errors := ctx.Errors
	failed := ctx.failed
	ctx.Errors = nil
	ctx.failed = nil

	out := e.e.Eval(ctx, b, sel)
	for _, f := range ctx.Errors {
		out.SetNull(int(f.Row))
	}

	ctx.Errors = errors
	ctx.failed = failed
	return out
}
