package dialect

import (
	"slices"
	"strings"
	"sync/atomic"

	"signalbox/engine/analyze"
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/internal/lists"
)

// This file is the second phase of the package. To bind a call is to choose its overload from the types of its
// arguments, and to build the engine expression that computes it. That happens once, during planning:
//
//   - A binder chooses the overload, and casts the arguments.
//   - The overload's implementation gets the call, and returns an expression.
//   - That expression is either a function of the engine (viaEngine), or an evaluator that runs for each row (strict,
//     nullable).

// binder resolves the functions, operators and casts of a statement for the analyser. Each planning of the statement
// has a new binder.
type binder struct {
	*Statement
	now int64 // the start time of the query, µs

	// untyped maps the placeholder of each parameter without a type to its index in Types.
	untyped map[expr.Expr]int
	// objects caches an index for each OID alias type, such as regclass.
	objects map[string]*objectIndex
}

// Semantics returns the binder for a query that starts at now, in µs, and clears the Changes and Warnings of an earlier
// plan. It is the value for the field engine.Dialect.Semantics.
func (s *Statement) Semantics(now int64) analyze.Dialect {
	s.Changes = nil
	s.Warnings = nil
	return &binder{Statement: s, now: now, untyped: map[expr.Expr]int{}, objects: map[string]*objectIndex{}}
}

// callPrefix marks the calls in a syntax tree that refer to the function table. If a call has named arguments, their
// names follow the function's name, separated by commas. A positional argument has an empty name there. For example,
// time_bucket(w, ts, origin => o) becomes "dialect.time_bucket,,,origin".
const callPrefix = "dialect."

// Has implements analyze.Dialect.
func (b *binder) Has(name string) bool { return strings.HasPrefix(name, callPrefix) }

// Call implements analyze.Dialect.
func (b *binder) Call(name string, args ...expr.Expr) (out expr.Expr, _ error) {
	if err := try(func() {
		if declared, ok := strings.CutPrefix(name, callPrefix); ok {
			out = b.function(declared, args...)
		} else {
			out = b.operator(name, args...)
		}
	}); err != nil {
		return nil, err
	}
	return out, nil
}

// Unify implements analyze.Dialect.
func (b *binder) Unify(values ...expr.Expr) (out []expr.Expr, _ error) {
	if err := try(func() { out = b.unify(values...) }); err != nil {
		return nil, err
	}
	return out, nil
}

// function binds a call of a function in the table. The name may be followed by the names of arguments. If no overload
// fits a call without named arguments, it tries the engine's implicit casts before it fails.
func (b *binder) function(name string, args ...expr.Expr) expr.Expr {
	names := strings.Split(name, ",")
	out := b.overload(names[0], names[1:], args)
	if out == nil && len(names) == 1 {
		out = b.lenient(name, args)
	}
	if out == nil {
		panic(errNoOverload(names[0], strings.Join(lists.Map(args, typeOf), ", ")))
	}
	return out
}

// overload binds the overload whose implicit casts are cheapest. In a tie, the first one declared wins. It returns nil
// if no overload fits.
func (b *binder) overload(name string, argNames []string, args []expr.Expr) expr.Expr {
	var best *call
	least := impossible
	for _, f := range overloads(name) {
		placed, ok := placeArguments(f, argNames, args)
		cost := 0
		for i, x := range placed {
			if x != nil {
				cost += castCost(x, f.param(i).Type)
			}
		}
		if ok && cost < least {
			best = &call{binder: b, f: f, args: placed}
			least = cost
		}
	}

	if best == nil {
		return nil
	}
	best.coerceArguments()
	return best.f.bind(best)
}

// placeArguments puts positional and named arguments in the order of a function's parameters, and reports whether they
// fit. An omitted argument that has a default is left nil.
func placeArguments[T comparable](f Function, names []string, args []T) ([]T, bool) {
	var none T
	if len(args) > len(f.Params) && !f.Variadic {
		return nil, false
	}

	out := make([]T, max(len(args), len(f.Params)))
	for i, x := range args {
		at := i
		if i < len(names) && names[i] != "" {
			at = slices.IndexFunc(f.Params, func(p Param) bool { return p.Name == names[i] })
		}
		if at < 0 || out[at] != none {
			return nil, false
		}
		out[at] = x
	}

	for i, x := range out {
		if x == none && f.param(i).Default == "" {
			return nil, false
		}
	}
	return out, true
}

// call is one use of an overload in a query. When its implementation gets it, the arguments have been cast to the
// declared types.
type call struct {
	*binder
	f      Function
	args   []expr.Expr
	result column.Type
	last   atomic.Pointer[compiled] // see cached
}

// coerceArguments fills in the defaults, casts the arguments to their declared types, and determines the result type.
func (c *call) coerceArguments() {
	for i, x := range c.args {
		p := c.f.param(i)
		if x == nil && p.Default == "NULL" {
			x = expr.NewLiteral(column.Type{}, null)
		} else if x == nil {
			x = textLiteral(strings.Trim(p.Default, "'"))
		}
		c.args[i] = c.coerce(x, p.Type)
	}

	switch elem := c.unifyElements(); c.f.Result {
	case "anyarray":
		c.result = column.ArrayOf(elem)
	case "anyelement":
		c.result = elem
	case "anyint", "anynumber":
		c.result = c.args[0].Type()
	default:
		c.result, _ = Type(c.f.Result)
	}
	if c.f.Kind == Set {
		c.result = column.ArrayOf(c.result)
	}
}

// constant returns the value of argument i, and reports whether it is a constant other than NULL.
func (c *call) constant(i int) (datum, bool) {
	d, ok := expr.Constant(expr.Fold(c.args[i]))
	return d, ok && !d.Null
}

// row is the context in which a function computes one row.
type row struct {
	*call
	ctx *expr.Context
}

// evaluator computes a function's result for one row. a has the values of the arguments. It reports an error by
// panicking with an *expr.Error.
type evaluator func(r row, a []datum) datum

// datumBytes is the memory that is charged for one element of an array.
const datumBytes = 88

// charge counts work or memory against the row's limit, expr.MaxRowCost. Call it before any work that the size of the
// arguments does not bound.
func (r row) charge(units int64) { check(r.ctx.Charge(units)) }

// text returns the text form of d, which is the value of argument i.
func (r row) text(i int, d datum) string { return string(AppendText(nil, r.args[i].Type(), d, r.Zone)) }

// strict implements a function that returns NULL for any NULL argument.
func strict(f evaluator) implementation {
	return func(c *call) expr.Expr { return c.evaluate(propagateNulls, f) }
}

// nullable implements a function that sees NULL arguments.
func nullable(f evaluator) implementation {
	return func(c *call) expr.Expr { return c.evaluate(passNulls, f) }
}

// These are the values for the argument nulls of evaluate.
const (
	propagateNulls = false // any NULL argument makes the result NULL
	passNulls      = true  // the evaluator gets NULL arguments too
)

// evaluate returns an expression that computes the call by running f for each row.
func (c *call) evaluate(nulls bool, f evaluator) expr.Expr {
	eval := func(ctx *expr.Context, a []datum) (d datum, err *expr.Error) {
		d = null
		err = try(func() { d = f(row{c, ctx}, a) })
		return d, err
	}
	name := "pg_catalog." + c.f.Name + "::" + TypeName(c.result)
	return expr.Func{Name: name, Result: c.result, Nulls: nulls, Eval: eval}.Of(c.args...)
}

// compute returns an expression that runs f for each row, for a function that is not in the table. Any NULL argument
// makes the result NULL.
func (b *binder) compute(name string, result column.Type, f evaluator, args ...expr.Expr) expr.Expr {
	return (&call{binder: b, f: Function{Name: name}, args: args, result: result}).evaluate(propagateNulls, f)
}

// engineCall binds a function or operator of the engine, with the engine's semantics.
func engineCall(name string, args ...expr.Expr) expr.Expr { return must(expr.Call(name, args...)) }

// viaEngine implements an overload by calling an engine function that agrees with PostgreSQL for these types.
func viaEngine(name string) implementation {
	return func(c *call) expr.Expr { return engineCall(name, c.args...) }
}

// sameInEngine implements an overload by calling the engine function with the same name.
func sameInEngine(c *call) expr.Expr { return engineCall(c.f.Name, c.args...) }

// swapped implements an operator by the overload with the operands exchanged.
func swapped(c *call) expr.Expr { return c.function(c.f.Name, c.args[1], c.args[0]) }

func firstArgument(c *call) expr.Expr { return c.args[0] }

// compiled is the result of compiling a pattern, format or zone name.
type compiled struct {
	text  string
	value any
}

// cached returns compile(text), and reuses the result as long as consecutive rows of a call have the same text. A call
// has only one cache slot, so its evaluator must use it for only one argument.
func cached[T any](r row, text string, compile func(string) T) T {
	if last := r.last.Load(); last != nil && last.text == text {
		return last.value.(T)
	}
	value := compile(text)
	r.last.Store(&compiled{text, value})
	return value
}

func textLiteral(s string) expr.Expr { return expr.NewLiteral(textType, column.Str(s)) }
func typeOf(x expr.Expr) string      { return TypeName(x.Type()) }
func integer(n int) datum            { return column.I64(int64(n)) }
