package expr

import (
	"math/big"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/column/decimal"
	"signalbox/internal/lists"
)

// operators lists the operators that the parser emits, and the named functions that are equivalent to them.
func operators() []function {
	return []function{
		operator("+ -", "any any?", bindArith),
		operator("* / %", "any any", bindArith),
		operator("and or", "any any", bindJunction),
		operator("= == <> != < <= > >= <=>", "any any", bindCompare),
		operator("in", "any any any*", bindIn),
		operator("not !", "any", bindNot),
		bound("div", "any any", "a, b",
			"Quotient without its fraction, as BIGINT.",
			"-7 div 2", "-3",
			bindArith),
		bound("mod", "any any", "a, b",
			"Remainder with the sign of a; the same as a % b.",
			"mod(-7, 3)", "-1",
			bindArith),
		bound("isnull", "any", "a",
			"True when a is NULL.",
			"isnull(NULL)", "true",
			bindIsNull),
		bound("isnotnull", "any", "a",
			"True when a is not NULL.",
			"isnotnull(1)", "true",
			bindIsNull),
		bound("equal_null", "any any", "a, b",
			"Equality that treats NULL as a value; the same as a <=> b.",
			"equal_null(NULL, NULL)", "true",
			bindCompare),
		bound("negative", "any", "a",
			"The value with the opposite sign.",
			"negative(3)", "-3",
			bindNegative),
		bound("positive", "any", "a",
			"The value itself.",
			"positive(3)", "3",
			bindPositive),
		bound("try_add", "any any?", "a, b",
			"a + b, NULL on overflow.",
			"try_add(2147483647, 1)", "NULL",
			bindArith),
		bound("try_subtract", "any any?", "a, b",
			"a - b, NULL on overflow.",
			"try_subtract(5, 2)", "3",
			bindArith),
		bound("try_multiply", "any any", "a, b",
			"a * b, NULL on overflow.",
			"try_multiply(2147483647, 2)", "NULL",
			bindArith),
		bound("try_divide", "any any", "a, b",
			"a / b, NULL when b is 0.",
			"try_divide(1, 0)", "NULL",
			bindArith),
		bound("try_mod", "any any", "a, b",
			"a % b, NULL when b is 0.",
			"try_mod(1, 0)", "NULL",
			bindArith),
	}
}

// arithNames maps the names of arithmetic functions to their operators.
var arithNames = map[string]string{
	"mod":          "%",
	"try_add":      "+",
	"try_subtract": "-",
	"try_multiply": "*",
	"try_divide":   "/",
	"try_mod":      "%",
}

// bindArith binds +, -, *, /, % and div, and their named forms, with Spark's coercion.
func bindArith(name string, args []Expr) (Expr, error) {
	op, named := arithNames[name]
	if !named {
		op = name
	}
	try := len(name) > 4 && name[:4] == "try_"

	if len(args) == 1 && (op == "-" || op == "+") {
		if op == "-" {
			return bindNegative(name, args)
		}
		return bindPositive(name, args)
	}

	a, b := args[0], args[1]
	if e, ok, err := datetimeArith(op, a, b, try); ok || err != nil {
		if try && err == nil {
			e = &lenient{e}
		}
		return e, err
	}

	if t, ok := stringPromotion(a.Type(), b.Type()); ok {
		a, b = castTo(a, t), castTo(b, t)
	}
	bothUntyped := a.Type().Kind == column.Void && b.Type().Kind == column.Void
	if bothUntyped && op != "/" && op != "div" {
		a = castTo(a, column.Of(column.Double))
		b = castTo(b, column.Of(column.Double))
	}
	return numericArith(op, a, b, try)
}

// numericArith binds an arithmetic operator whose operands must be numbers or untyped NULLs.
func numericArith(op string, a, b Expr, try bool) (Expr, error) {
	ak, bk := a.Type().Kind, b.Type().Kind
	for _, x := range []Expr{a, b} {
		if k := x.Type().Kind; !k.IsNumeric() && k != column.Void {
			if !a.Type().Equal(b.Type()) && ak != column.Void && bk != column.Void {
				return nil, errDiffTypes(op, a, b)
			}
			return nil, errWrongOpType(op, "numeric", x)
		}
	}

	// A decimal keeps the arithmetic exact, unless the other operand is floating-point.
	useDecimal := (ak == column.Decimal || bk == column.Decimal) && !isFloating(ak) && !isFloating(bk)
	if useDecimal && ak != column.Void && bk != column.Void {
		return decimalArith(op, a, b, try), nil
	}

	var t column.Type
	switch {
	case op == "/":
		t = column.Of(column.Double)
	case op == "div":
		if useDecimal { // the other operand is an untyped NULL
			t = a.Type()
			if ak != column.Decimal {
				t = b.Type()
			}
			return decimalArith(op, castTo(a, t), castTo(b, t), try), nil
		}
		if isFloating(ak) || isFloating(bk) {
			bad := a
			if !isFloating(ak) {
				bad = b
			}
			return nil, errWrongOpType("div", "integral", bad)
		}
		t = column.Of(column.BigInt)
	case (ak == column.Void && bk == column.Decimal) || (bk == column.Void && ak == column.Decimal):
		t, _ = tightest(a.Type(), b.Type())
		return decimalArith(op, castTo(a, t), castTo(b, t), try), nil
	default:
		t, _ = wider(a.Type(), b.Type())
	}

	code := op[0] // opIntDiv for div
	return &arith{op: code, a: castTo(a, t), b: castTo(b, t), t: t, try: try}, nil
}

func isFloating(k column.Kind) bool { return k == column.Float || k == column.Double }

func decimalArith(op string, a, b Expr, try bool) Expr {
	ta := asDecimalOperand(a, b)
	tb := asDecimalOperand(b, a)
	a, b = castTo(a, ta), castTo(b, tb)

	if op == "div" {
		eval := func(d []column.Datum) (column.Datum, *Error) {
			return decDiv(d[0].Dec, int(ta.Scale), d[1].Dec, int(tb.Scale))
		}
		e := &scalar{name: "div", args: []Expr{a, b}, t: column.Of(column.BigInt), eval: eval, infix: true}
		return e
	}

	return &arith{op: op[0], a: a, b: b, t: decimalResult(op, ta, tb), try: try}
}

// asDecimalOperand returns the decimal type of the operand e. An integer literal next to a decimal has only as many
// digits as it needs.
func asDecimalOperand(e, other Expr) column.Type {
	if e.Type().Kind.IsIntegral() && other.Type().Kind == column.Decimal {
		return literalDecimal(e)
	}
	return asDecimal(e.Type())
}

// decDiv computes div on decimals with the scales as and bs.
func decDiv(a column.Decimal128, as int, b column.Decimal128, bs int) (column.Datum, *Error) {
	s := max(as, bs)
	x := decimal.Rescale(decimal.Big(a), as, s, decimal.HalfUp)
	y := decimal.Rescale(decimal.Big(b), bs, s, decimal.HalfUp)
	if y.Sign() == 0 {
		return column.NullDatum, errDivideByZero()
	}
	q := x.Quo(x, y)
	if !q.IsInt64() {
		return column.NullDatum, errOverflow("div")
	}
	return column.I64(q.Int64()), nil
}

// bindNegative binds unary minus.
func bindNegative(name string, args []Expr) (Expr, error) {
	e := args[0]
	if k := e.Type().Kind; k == column.String || k == column.Void {
		e = castTo(e, column.Of(column.Double))
	}

	t := e.Type()
	switch {
	case t.IsCalendarInterval():
		e, _, err := calendarArith("*", e, NewLiteral(column.Of(column.Double), column.F64(-1)))
		return e, err
	case isFloating(t.Kind):
		return unaryFloat("negative", e, t, func(v float64) float64 { return -v }), nil
	case t.Kind.IsIntegral() || isInterval(t.Kind):
		return &arith{op: '-', a: NewLiteral(t, column.I64(0)), b: e, t: t}, nil
	case t.Kind == column.Decimal:
		return decimalMap("negative", e, t, func(v *big.Int) *big.Int { return v.Neg(v) }), nil
	}
	return nil, errInputType("-", 0, "numeric or interval", e)
}

func bindPositive(name string, args []Expr) (Expr, error) {
	e := args[0]
	if k := e.Type().Kind; k == column.String || k == column.Void {
		e = castTo(e, column.Of(column.Double))
	}
	if k := e.Type().Kind; !k.IsNumeric() && !isInterval(k) && !e.Type().IsCalendarInterval() {
		return nil, errInputType("+", 0, "numeric or interval", e)
	}
	return e, nil
}

// comparableType reports whether values of a type have an order.
func comparableType(t column.Type) bool {
	return !Holds(t, func(t column.Type) bool { return t.Kind == column.Map || t.IsCalendarInterval() })
}

// Holds reports whether such is true for t or for a type that is nested in it. It does not look inside maps.
func Holds(t column.Type, such func(column.Type) bool) bool {
	return such(t) || (t.Kind == column.Array && Holds(*t.Elem, such)) ||
		(t.Kind == column.Struct && slices.ContainsFunc(t.Fields, func(f column.Field) bool { return Holds(f.Type, such) }))
}

// bindCompare binds a comparison.
func bindCompare(name string, args []Expr) (Expr, error) {
	a, b := args[0], args[1]
	t, ok := wider(a.Type(), b.Type())
	if !ok && sameShape(a.Type(), b.Type()) { // structs are compared by position
		t = a.Type()
		ok = true
	}
	if !ok {
		return nil, errDiffTypes(name, a, b)
	}
	if !comparableType(t) {
		return nil, errWrongOpType(name, "ordered", a)
	}

	a, b = castTo(a, t), castTo(b, t)
	op := compareOps[name]
	if mirroredOps[op] != 0 && isStringWithConst(a, b) {
		return stringOrder(op, a, b), nil
	}
	return &compare{op, a, b}, nil
}

// compareOps maps the names of the comparisons to their codes.
var compareOps = map[string]byte{
	"=":          opEqual,
	"==":         opEqual,
	"<>":         opNotEqual,
	"!=":         opNotEqual,
	"<":          opLess,
	"<=":         opLessEqual,
	">":          opGreater,
	">=":         opGreaterEqual,
	"<=>":        opNullSafe,
	"equal_null": opNullSafe,
}

func boolArg(op string, e Expr) (Expr, error) {
	switch e.Type().Kind {
	case column.Boolean:
		return e, nil
	case column.Void:
		return castTo(e, column.Of(column.Boolean)), nil
	}
	return nil, errWrongOpType(op, "BOOLEAN", e)
}

func bindJunction(name string, args []Expr) (Expr, error) {
	a, b := args[0], args[1]
	if t, ok := stringPromotion(a.Type(), b.Type()); ok && t.Kind == column.Boolean {
		a, b = castTo(a, t), castTo(b, t)
	} else if _, ok := tightest(a.Type(), b.Type()); !ok {
		return nil, errDiffTypes(name, a, b)
	}

	a, err := boolArg(name, a)
	if err != nil {
		return nil, err
	}
	if b, err = boolArg(name, b); err != nil {
		return nil, err
	}
	return &junction{or: name == "or", a: a, b: b}, nil
}

func bindNot(name string, args []Expr) (Expr, error) {
	e := args[0]
	if k := e.Type().Kind; k == column.String || k == column.Void {
		e = castTo(e, column.Of(column.Boolean))
	}
	if e.Type().Kind != column.Boolean {
		return nil, errInputType("NOT", 0, "BOOLEAN", e)
	}
	return &not{e}, nil
}

func bindIsNull(name string, args []Expr) (Expr, error) {
	return &isNull{args[0], name == "isnotnull"}, nil
}

func bindIn(name string, args []Expr) (Expr, error) {
	t, ok := CommonType(typesOf(args)...)
	if !ok || !comparableType(t) {
		return nil, errDataDiffTypes("IN", typeNames(args))
	}
	cast := castAll(args, t)
	return newIn(cast[0], cast[1:]), nil
}

func typesOf(args []Expr) []column.Type {
	return lists.Map(args, Expr.Type)
}

func typeNames(args []Expr) []string {
	return lists.Map(typesOf(args), column.Type.String)
}

func castAll(args []Expr, t column.Type) []Expr {
	return lists.Map(args, func(a Expr) Expr { return castTo(a, t) })
}
