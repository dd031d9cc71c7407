package dialect

import (
	"math"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/sql"
	"signalbox/internal/lists"
)

// operator binds any call that is not a function of the table: operators, CASE and similar constructs, and the engine's
// own functions.
func (b *binder) operator(name string, args ...expr.Expr) expr.Expr {
	switch name {
	case "<", "<=", ">", ">=":
		if isJSON(typeOf(args[0])) || isJSON(typeOf(args[1])) {
			panic(failure(notSupported, "JSON values cannot be compared with %s; cast them, as in (x ->> 'key')::numeric", name))
		}
		fallthrough
	case "=", "<>", "<=>", "in":
		return engineCall(name, b.comparable(args)...)
	case "coalesce", "greatest", "least", "array":
		return engineCall(name, b.unify(args...)...)
	case "nullif":
		args = b.unify(args...)
		if len(args) == 2 && args[0].Type().Equal(intervalType) {
			return engineCall("case", b.operator("=", args...), expr.NewLiteral(intervalType, null), args[0])
		}
		return engineCall(name, args...)
	case "case":
		return b.caseWhen(slices.Clone(args))
	case "and", "or", "not":
		return engineCall(name, lists.Map(args, b.condition)...)
	case "+", "-", "*", "/", "%":
		return b.arithmetic(name, args)
	case "negative":
		if len(args) == 1 && args[0].Type().Equal(intervalType) {
			return b.function("-", Interval{}.literal(), args[0])
		}
	case "||":
		return b.concatenate(args[0], args[1])
	case "rlike":
		return b.function("regexp_like", lists.Map(args, b.native)...)
	case "not like", "not ilike":
		return engineCall("not", b.operator(name[len("not "):], args...))
	case "named_struct":
		return engineCall(name, args...)
	}
	return engineCall(name, lists.Map(args, b.native)...)
}

// condition casts an untyped literal or parameter to bool.
func (b *binder) condition(x expr.Expr) expr.Expr {
	if isUnknown(x) {
		return b.cast(x, "bool")
	}
	return x
}

// comparable casts the operands of a comparison to a common type. Intervals compare by length, so 1 day equals 24
// hours.
func (b *binder) comparable(args []expr.Expr) []expr.Expr {
	if !slices.ContainsFunc(args, func(x expr.Expr) bool { return typeOf(x) == "interval" }) {
		return b.unify(args...)
	}

	return lists.Map(args, func(x expr.Expr) expr.Expr {
		x = b.cast(x, "interval")
		if x.Type().Equal(intervalType) {
			return expr.NewField(x, 0) // the length
		}
		return x
	})
}

// caseWhen binds CASE. The arguments are alternating conditions and results, optionally followed by the ELSE result.
func (b *binder) caseWhen(args []expr.Expr) expr.Expr {
	var results []expr.Expr
	for i, x := range args {
		if i%2 == 1 || i == len(args)-1 {
			results = append(results, x)
		} else {
			args[i] = b.condition(x)
		}
	}

	// Put the unified results back: each after its condition, and that of ELSE at the end.
	for i, x := range b.unify(results...) {
		args[min(2*i+1, len(args)-1)] = x
	}
	return engineCall("case", args...)
}

// arithmetic binds +, -, *, / and %. As in PostgreSQL, the quotient of two integers is an integer.
func (b *binder) arithmetic(op string, args []expr.Expr) expr.Expr {
	// Operands that are not numbers, such as timestamps and intervals, have overloads in the table.
	if slices.ContainsFunc(args, func(x expr.Expr) bool { return !x.Type().Kind.IsNumeric() && !isUnknown(x) }) {
		if out := b.overload(op, nil, args); out != nil {
			return out
		}
		if op == "-" && slices.ContainsFunc(args, func(x expr.Expr) bool { return typeOf(x) == "text" }) {
			if unified := b.unify(args...); isDatetime(unified[0].Type()) && isDatetime(unified[1].Type()) {
				return b.function(op, unified...)
			}
		}
		if slices.ContainsFunc(args, func(x expr.Expr) bool { return isDatetime(x.Type()) || isMarked(x.Type()) }) {
			panic(failure(noFunction, "operator does not exist: %s %s %s", typeOf(args[0]), op, typeOf(args[1])))
		}
		return engineCall(op, args...)
	}

	if slices.ContainsFunc(args, isUnknown) {
		args = b.unify(args...)
	}

	// Kinds are ordered by width, and Decimal follows the integers, so max gives the kind of the wider operand.
	x, y := args[0].Type(), args[1].Type()
	switch {
	case op == "/" && x.Kind.IsIntegral() && y.Kind.IsIntegral():
		return engineCast(engineCall("div", args...), column.Of(max(x.Kind, y.Kind)))
	case isExact(x) && isExact(y) && max(x.Kind, y.Kind) == column.Decimal:
		return b.numericArithmetic(op, args[0], args[1])
	}
	return engineCall(op, args...)
}

func isExact(t column.Type) bool { return t.Kind.IsIntegral() || t.Kind == column.Decimal }

// concatenate binds ||, which joins arrays, jsonb values, byte strings or text, depending on its operands.
func (b *binder) concatenate(x, y expr.Expr) expr.Expr {
	left, right := typeOf(x), typeOf(y)
	if isUnknown(x) {
		left = right
	} else if isUnknown(y) {
		right = left
	}

	switch {
	case isArray(left) && isArray(right):
		return b.function("array_cat", x, y)
	case isArray(left):
		return b.function("array_append", x, y)
	case isArray(right):
		return b.function("array_prepend", x, y)
	case left == "jsonb" && right == left:
		return b.function("jsonb_concat", x, y)
	case left == "bytea" && right == left:
		return engineCall("||", b.unify(x, y)...)
	}
	return engineCall("||", b.cast(x, "text"), b.cast(y, "text"))
}

// quantified implements x op ANY (array) and x op ALL (array). With a constant array, = ANY and <> ALL become IN and
// NOT IN, which use a hash lookup.
func quantified(c *call) expr.Expr {
	op, _ := c.constant(0)
	x := c.args[1]
	list := c.args[2]
	if isUnknown(list) {
		list = c.cast(list, typeOf(x)+"[]")
	}
	if list.Type().Kind != column.Array {
		panic(failure(wrongObjectType, "ANY and ALL need an array or a sub-query, not %s", typeOf(list)))
	}

	all := c.f.Name == "quantified.forall"
	isMembership := (op.S == "=" && !all) || (op.S == "<>" && all)
	if d, ok := expr.Constant(expr.Fold(list)); ok && len(d.L) > 0 && isMembership {
		members := lists.Map(d.L, func(m datum) expr.Expr { return expr.NewLiteral(*list.Type().Elem, m) })
		in := c.operator("in", append([]expr.Expr{x}, members...)...)
		if all {
			return engineCall("not", in)
		}
		return in
	}

	elem := expr.NewLambdaVar("element", *list.Type().Elem)
	test := expr.NewLambda([]expr.Expr{elem}, c.operator(op.S, x, elem))
	if all {
		return engineCall("forall", list, test)
	}
	return engineCall("exists", list, test)
}

// internalFunctions declares the helpers whose calls the syntax phase inserts, to defer work until types are known.
func internalFunctions() []Function {
	return withOrigin(internal,
		def("quantified.exists quantified.forall(operator text, any, any) bool", quantified),
		def("type.cast(any, type text) any", func(c *call) expr.Expr {
			name, _ := c.constant(1)
			return c.cast(c.args[0], name.S)
		}),
		def("type.argument(any, type text, function text) any", func(c *call) expr.Expr {
			name, _ := c.constant(1)
			if castCost(c.args[0], name.S) != impossible {
				return c.coerce(c.args[0], name.S)
			}
			if function, _ := c.constant(2); !isAtomic(c.args[0].Type()) {
				panic(errNoOverload(function.S, typeOf(c.args[0])))
			}
			return c.args[0] // the engine casts or refuses it
		}),
		def("type.unified(any, any) any", func(c *call) expr.Expr { return c.unify(c.args...)[0] }),
		def("type.native(any) any", func(c *call) expr.Expr { return c.native(c.args[0]) }),
		// type.offset converts the offset of a RANGE frame.
		def("type.offset(any) any", func(c *call) expr.Expr {
			if d, ok := c.constant(0); ok && typeOf(c.args[0]) == "text" {
				return c.native(parseInterval(d.S).literal())
			}
			return c.native(c.args[0])
		}),
		// type.count converts a LIMIT or OFFSET; see rowCount.
		def("type.count(any, ifnull int8) int4", func(c *call) expr.Expr {
			count := engineCall("coalesce", c.cast(c.args[0], "int8"), c.args[1])
			return engineCast(engineCall("least", count, expr.NewLiteral(int8Type, integer(math.MaxInt32))), c.result)
		}),
		def(sql.SecondsPrecision+"(any, int4) any", roundSeconds),
		// type.parameter is the placeholder of a parameter without a value; see Statement.parameter.
		def("type.parameter(index int4) any", func(c *call) expr.Expr {
			n, _ := c.constant(0)
			x := expr.NewLiteral(column.Type{}, null)
			if name := c.Types[n.I]; name != "" {
				return c.cast(x, name)
			}
			c.untyped[x] = int(n.I)
			return x
		}),
		def("set_of(any) any", func(*call) expr.Expr {
			panic(failure(notSupported, "a set-returning function cannot be grouped, filtered or nested; move it to FROM"))
		}),
	)
}
