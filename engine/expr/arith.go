package expr

import (
	"math"
	"math/big"
	"math/bits"

	"signalbox/engine/column"
	"signalbox/engine/column/decimal"
)

// arith is a binary arithmetic operator on two operands of one type.
type arith struct {
	op   byte // '+', '-', '*', '/', '%' or opIntDiv
	a, b Expr
	t    column.Type
	try  bool // a failure gives NULL instead of an error
}

// opIntDiv is the code of the operator div, which is the first letter of its name.
const opIntDiv = 'd'

func (e *arith) Type() column.Type { return e.t }
func (e *arith) Children() []Expr  { return []Expr{e.a, e.b} }
func (e *arith) cannotFail() bool {
	f := e.t.Kind == column.Double || e.t.Kind == column.Float
	if e.op == '+' || e.op == '-' || e.op == '*' {
		return f || e.try
	}
	return e.try
}

func (e *arith) opText() string {
	if e.op == opIntDiv {
		return "div"
	}
	return string(e.op)
}

func (e *arith) String() string { return chainText(e) }

// Eval implements Expr.
func (e *arith) Eval(ctx *Context, b *column.Batch, sel []int32) *column.Column {
	if out := e.constArith(ctx, b, sel); out != nil {
		return out
	}

	x, y := e.operands(ctx, b, sel)
	out := ctx.Column(e.t, b.Len)
	copyNulls(out, x)
	orNulls(out, y)

	switch {
	case e.t.Kind == column.Double || e.t.Kind == column.Float:
		e.floats(ctx, out, x, y, sel)
	case e.t.Kind == column.Decimal:
		e.decimals(ctx, out, x, y, sel)
	case e.op == '+' || e.op == '-' || e.op == '*':
		e.ints(ctx, out, x, y, sel)
	default:
		e.intDivide(ctx, out, x, y, sel)
	}
	return out
}

// operands evaluates both sides in Spark's order: the divisor first for a division, and otherwise the left side. If the
// side that comes second can fail, it is not computed for rows where the first is NULL.
func (e *arith) operands(ctx *Context, b *column.Batch, sel []int32) (x, y *column.Column) {
	if e.op == '/' || e.op == '%' || e.op == opIntDiv {
		y = e.b.Eval(ctx, b, sel)
		if !neverFails(e.a) {
			sel = ctx.notNull(y, b.Len, sel)
		}
		return e.a.Eval(ctx, b, sel), y
	}

	x = e.a.Eval(ctx, b, sel)
	if !neverFails(e.b) {
		sel = ctx.notNull(x, b.Len, sel)
	}
	return x, e.b.Eval(ctx, b, sel)
}

// fail makes row i NULL, and reports the error unless the operator is a try_ form.
func (e *arith) fail(ctx *Context, out *column.Column, i int, err *Error) {
	out.SetNull(i)
	if !e.try {
		ctx.Fail(int32(i), err)
	}
}

// forEachRow calls f for the rows of sel, or for all n rows when sel is nil.
func forEachRow(n int, sel []int32, f func(i int)) {
	if sel == nil {
		for i := range n {
			f(i)
		}
		return
	}
	for _, r := range sel {
		f(int(r))
	}
}

// forEachNonNull calls f for the rows of sel that are not NULL in out.
func forEachNonNull(out *column.Column, sel []int32, f func(i int)) {
	forEachRow(out.Len(), sel, func(i int) {
		if !out.IsNull(i) {
			f(i)
		}
	})
}

// intRange returns the smallest and largest value of a kind that is stored as an integer.
func intRange(k column.Kind) (lo, hi int64) {
	switch k {
	case column.TinyInt:
		return math.MinInt8, math.MaxInt8
	case column.SmallInt:
		return math.MinInt16, math.MaxInt16
	case column.Int, column.IntervalYM, column.Date:
		return math.MinInt32, math.MaxInt32
	}
	return math.MinInt64, math.MaxInt64
}

// ints computes +, - or * on integers. Without a selection it first tries a fast loop over the whole columns, and
// checks row by row only if some row has overflowed.
func (e *arith) ints(ctx *Context, out, x, y *column.Column, sel []int32) {
	var checkEachRow bool
	lo, hi := intRange(e.t.Kind)
	narrow := lo != math.MinInt64

	switch {
	case sel != nil:
		checkEachRow = true // the checked loop below computes the rows one by one
	case e.op == '+':
		checkEachRow = addAll(out.I64, x.I64, y.I64)
	case e.op == '-':
		checkEachRow = subAll(out.I64, x.I64, y.I64)
	default:
		checkEachRow = mulAll(out.I64, x.I64, y.I64)
	}
	if narrow && !checkEachRow {
		checkEachRow = anyOutside(out.I64, lo, hi)
	}

	if !checkEachRow {
		return
	}
	forEachRow(out.Len(), sel, func(i int) { e.oneInt(ctx, out, x.I64[i], y.I64[i], i, lo, hi) })
}

// oneInt computes x op y into row i, and fails the row if the result is outside [lo, hi].
func (e *arith) oneInt(ctx *Context, out *column.Column, x, y int64, i int, lo, hi int64) {
	v, ok := intOp(e.op, x, y)
	if ok && v >= lo && v <= hi {
		out.I64[i] = v
		return
	}

	out.I64[i] = 0
	if !out.IsNull(i) {
		e.fail(ctx, out, i, errOverflow(e.opText()))
	}
}

// intOp computes + - * on 64-bit integers; ok is false when it overflows.
//
// A sum has overflowed if its sign differs from that of both operands. A difference has if the signs of the operands
// differ, and its own differs from that of x. The XORs test that in the sign bit, here and in the column loops below.
func intOp(op byte, x, y int64) (int64, bool) {
	switch op {
	case '+':
		v := x + y
		return v, (x^v)&(y^v) >= 0
	case '-':
		v := x - y
		return v, (x^y)&(x^v) >= 0
	}
	return mulInt(x, y)
}

// mulInt returns x * y and whether the product fits into 64 bits.
func mulInt(x, y int64) (int64, bool) {
	// The product of two 32-bit values cannot overflow.
	if uint64(x+1<<31)|uint64(y+1<<31) < 1<<32 {
		return x * y, true
	}

	// Derive the high word of the signed product from the unsigned one. Without overflow it is only the sign extension
	// of the low word.
	hi, lo := bits.Mul64(uint64(x), uint64(y))
	h := int64(hi)
	if x < 0 {
		h -= y
	}
	if y < 0 {
		h -= x
	}
	return int64(lo), h == int64(lo)>>63
}

// addAll adds two columns and reports whether any row overflowed.
func addAll(out, x, y []int64) bool {
	x, y = x[:len(out)], y[:len(out)]
	var over int64
	for i := range out {
		v := x[i] + y[i]
		over |= (x[i] ^ v) & (y[i] ^ v)
		out[i] = v
	}
	return over < 0
}

// subAll subtracts y from x and reports whether any row overflowed.
func subAll(out, x, y []int64) bool {
	x, y = x[:len(out)], y[:len(out)]
	var over int64
	for i := range out {
		v := x[i] - y[i]
		over |= (x[i] ^ y[i]) & (x[i] ^ v)
		out[i] = v
	}
	return over < 0
}

// mulAll multiplies two columns and reports whether any row overflowed. It stops at the first overflow.
func mulAll(out, x, y []int64) bool {
	x, y = x[:len(out)], y[:len(out)]
	for i := range out {
		v, ok := mulInt(x[i], y[i])
		if !ok {
			return true
		}
		out[i] = v
	}
	return false
}

func anyOutside(v []int64, lo, hi int64) bool {
	bad := false
	for _, x := range v {
		bad = bad || x < lo || x > hi
	}
	return bad
}

// intDivide computes div or % on integers.
func (e *arith) intDivide(ctx *Context, out, x, y *column.Column, sel []int32) {
	lo, hi := intRange(e.t.Kind)
	forEachNonNull(out, sel, func(i int) {
		a, b := x.I64[i], y.I64[i]
		out.I64[i] = 0
		switch {
		case b == 0 && e.op == '%':
			e.fail(ctx, out, i, errRemainderByZero())
		case b == 0:
			e.fail(ctx, out, i, errDivideByZero())
		case e.op == '%':
			out.I64[i] = a % b
		case (b == -1 && a == lo) || a/b > hi:
			e.fail(ctx, out, i, errOverflow("div"))
		default:
			out.I64[i] = a / b
		}
	})
}

func (e *arith) floats(ctx *Context, out, x, y *column.Column, sel []int32) {
	o := out.F64
	a := x.F64[:out.Len()]
	b := y.F64[:out.Len()]

	switch e.op {
	case '+':
		for i := range o {
			o[i] = a[i] + b[i]
		}
	case '-':
		for i := range o {
			o[i] = a[i] - b[i]
		}
	case '*':
		for i := range o {
			o[i] = a[i] * b[i]
		}
	default:
		e.floatDivide(ctx, out, x, y, sel)
	}

	// FLOAT is stored as float64, so round the results to single precision.
	if e.t.Kind == column.Float {
		for i, v := range o {
			o[i] = float64(float32(v))
		}
	}
}

func (e *arith) floatDivide(ctx *Context, out, x, y *column.Column, sel []int32) {
	if e.op == '/' && sel == nil && floatQuotient(out.F64, x.F64, y.F64) {
		return
	}

	forEachNonNull(out, sel, func(i int) {
		a, b := x.F64[i], y.F64[i]
		switch {
		case b == 0 && e.op == '%':
			e.fail(ctx, out, i, errRemainderByZero())
		case b == 0:
			e.fail(ctx, out, i, errDivideByZero())
		case e.op == '%':
			out.F64[i] = math.Mod(a, b)
		default:
			out.F64[i] = a / b
		}
	})
}

func (e *arith) decimals(ctx *Context, out, x, y *column.Column, sel []int32) {
	op := string(e.op)
	as, bs := int(e.a.Type().Scale), int(e.b.Type().Scale)
	forEachNonNull(out, sel, func(i int) {
		d, err := decArith(op, x.Dec[i], as, y.Dec[i], bs, e.t)
		if err != nil {
			d = column.Decimal128{}
			e.fail(ctx, out, i, err)
		}
		out.Dec[i] = d
	})
}

// constArith computes an operator with a constant right side over whole columns. It returns nil if there is no fast
// loop for the operator and type.
func (e *arith) constArith(ctx *Context, b *column.Batch, sel []int32) *column.Column {
	d, ok := Constant(e.b)
	if !ok || d.Null || sel != nil || e.op == opIntDiv {
		return nil
	}

	switch e.t.Kind {
	case column.Double:
		if e.op == '%' || (e.op == '/' && d.F == 0) {
			return nil
		}

		x := e.a.Eval(ctx, b, sel)
		out := ctx.Column(e.t, b.Len)
		copyNulls(out, x)
		floatConst(e.op, out.F64, x.F64, d.F)
		return out

	case column.BigInt:
		if e.op == '/' || (e.op == '%' && d.I <= 0) {
			return nil
		}

		x := e.a.Eval(ctx, b, sel)
		out := ctx.Column(e.t, b.Len)
		copyNulls(out, x)
		if intConst(e.op, out.I64, x.I64, d.I) {
			lo, hi := intRange(e.t.Kind)
			for i := range out.I64 {
				e.oneInt(ctx, out, x.I64[i], d.I, i, lo, hi)
			}
		}
		return out
	}
	return nil
}

// floatConst computes x op k for +, -, * and /.
func floatConst(op byte, out, x []float64, k float64) {
	x = x[:len(out)]
	switch op {
	case '+':
		for i, v := range x {
			out[i] = v + k
		}
	case '-':
		for i, v := range x {
			out[i] = v - k
		}
	case '*':
		for i, v := range x {
			out[i] = v * k
		}
	default:
		for i, v := range x {
			out[i] = v / k
		}
	}
}

// intConst computes x op k for +, -, * and %, and reports whether any row overflowed.
func intConst(op byte, out, x []int64, k int64) bool {
	x = x[:len(out)]
	var over int64
	switch op {
	case '+':
		for i, v := range x {
			s := v + k
			over |= (v ^ s) & (k ^ s)
			out[i] = s
		}
	case '-':
		for i, v := range x {
			s := v - k
			over |= (v ^ k) & (v ^ s)
			out[i] = s
		}
	case '*':
		for i, v := range x {
			p, ok := mulInt(v, k)
			if !ok {
				return true
			}
			out[i] = p
		}
	default:
		for i, v := range x {
			out[i] = v % k
		}
	}
	return over < 0
}

// floatQuotient divides whole columns. It returns false if a divisor is zero, in which case the caller must check each
// row.
func floatQuotient(out, x, y []float64) bool {
	x, y = x[:len(out)], y[:len(out)]
	ok := true
	for i := range out {
		ok = ok && y[i] != 0
		out[i] = x[i] / y[i]
	}
	return ok
}

// decArith computes a op b on decimals with the scales as and bs, and converts the result to t. The error is an
// overflow or a zero divisor.
func decArith(op string, a column.Decimal128, as int, b column.Decimal128, bs int, t column.Type) (column.Decimal128, *Error) {
	if d, ok := decSmall(op, a, as, b, bs, t); ok {
		return d, nil
	}

	x, y := decimal.Big(a), decimal.Big(b)
	s := max(as, bs)
	var v *big.Int
	switch op {
	case "+", "-":
		x = decimal.Rescale(x, as, s, decimal.HalfUp)
		y = decimal.Rescale(y, bs, s, decimal.HalfUp)
		if op == "+" {
			v = x.Add(x, y)
		} else {
			v = x.Sub(x, y)
		}
	case "*":
		v = x.Mul(x, y)
		s = as + bs
	case "/":
		if y.Sign() == 0 {
			return column.Decimal128{}, errDivideByZero()
		}
		v = decimal.Quotient(x, as, y, bs)
		s = 38
	case "%", "pmod":
		if y.Sign() == 0 {
			return column.Decimal128{}, errRemainderByZero()
		}
		x = decimal.Rescale(x, as, s, decimal.HalfUp)
		y = decimal.Rescale(y, bs, s, decimal.HalfUp)
		v = new(big.Int).Rem(x, y)
		if op == "pmod" && v.Sign() < 0 {
			v.Add(v, y)
			v.Rem(v, y)
		}
	}

	d, ok := decimal.Cast(v, s, t)
	if !ok {
		return d, errOutOfRange(decimal.BigText(v, s), t)
	}
	return d, nil
}

// decSmall is the fast path of decArith. It adds, subtracts and multiplies 64-bit values without big integers, and
// returns false if a value is too large or the result would need rounding. The precision of the result type covers
// every result of the operand types, so only the 64-bit arithmetic can overflow.
func decSmall(op string, a column.Decimal128, as int, b column.Decimal128, bs int, t column.Type) (column.Decimal128, bool) {
	x, ok1 := decimal.Small(a)
	y, ok2 := decimal.Small(b)
	if !ok1 || !ok2 || t.Precision == 38 {
		return column.Decimal128{}, false
	}

	var v int64
	ok := false
	switch op {
	case "+", "-":
		s := max(as, bs)
		if int(t.Scale) != s || s-as > 18 || s-bs > 18 {
			return column.Decimal128{}, false
		}
		x, ok1 = mulInt(x, decimal.SmallPow10(s-as))
		y, ok2 = mulInt(y, decimal.SmallPow10(s-bs))
		v, ok = intOp(op[0], x, y)
		ok = ok && ok1 && ok2
	case "*":
		v, ok = mulInt(x, y)
		ok = ok && int(t.Scale) == as+bs
	}
	return decimal.FromInt(v), ok
}

// absU returns the absolute value of v as an unsigned integer, which also holds that of math.MinInt64.
func absU(v int64) uint64 {
	if v < 0 {
		return -uint64(v)
	}
	return uint64(v)
}
