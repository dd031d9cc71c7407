package expr

import (
	"math"
	"slices"

	"signalbox/engine/column"
)

// lambdaVar is a parameter of a lambda. It is identified by its pointer, not by its name.
type lambdaVar struct {
	name string
	t    column.Type
}

// NewLambdaVar makes a parameter for NewLambda; use the same value in the body.
func NewLambdaVar(name string, t column.Type) Expr { return &lambdaVar{name, t} }

// IsLambdaVar reports whether e is a value of NewLambdaVar.
func IsLambdaVar(e Expr) bool {
	_, ok := e.(*lambdaVar)
	return ok
}

func (e *lambdaVar) Type() column.Type { return e.t }
func (e *lambdaVar) Children() []Expr  { return nil }
func (e *lambdaVar) String() string    { return e.name }
func (e *lambdaVar) Eval(ctx *Context, _ *column.Batch, _ []int32) *column.Column {
	for _, v := range slices.Backward(ctx.vars) {
		if v.v == e {
			return v.col
		}
	}
	panic("expr: lambda variable " + e.name + " evaluated outside its lambda")
}

// binding gives a lambda variable its values, as a column with one row for each element.
type binding struct {
	v   *lambdaVar
	col *column.Column
}

// lambda is params -> body. It can only be an argument of a higher-order function.
type lambda struct {
	params []*lambdaVar
	body   Expr
	size   int // the number of nodes in the body
}

// NewLambda makes params -> body; params are values of NewLambdaVar.
func NewLambda(params []Expr, body Expr) Expr {
	l := &lambda{body: body, size: Nodes(body, math.MaxInt)}
	for _, p := range params {
		l.params = append(l.params, p.(*lambdaVar))
	}
	return l
}

func (e *lambda) Type() column.Type { return e.body.Type() }
func (e *lambda) Children() []Expr  { return []Expr{e.body} }
func (e *lambda) String() string {
	s := "("
	for i, p := range e.params {
		if i > 0 {
			s += ", "
		}
		s += p.name
	}
	return s + ") -> " + e.body.String()
}

// Eval must not be called: the function that takes the lambda evaluates its body.
func (e *lambda) Eval(*Context, *column.Batch, []int32) *column.Column {
	panic("expr: a lambda has no value of its own")
}

// Closure returns the body of a lambda of one parameter as an expression over a batch of its own. Column 0 of that batch
// is the parameter, and the other columns are the values in captured. body is nil if e is no such lambda.
func Closure(e Expr) (body Expr, captured []Expr) {
	l, ok := e.(*lambda)
	if !ok || len(l.params) != 1 {
		return nil, nil
	}

	body = Rewrite(l.body, func(x Expr) Expr {
		_, isColumn := x.(*columnRef)
		switch {
		case x == Expr(l.params[0]):
			return NewColumn(0, "", x.Type())
		case !isColumn && !IsNow(x) && !IsOuter(x):
			return x
		}

		i := slices.IndexFunc(captured, func(c Expr) bool { return c == x || (!IsOuter(x) && c.String() == x.String()) })
		if i < 0 {
			i = len(captured)
			captured = append(captured, x)
		}
		return NewColumn(1+i, "", x.Type())
	})
	return body, captured
}

// LambdaParams returns the types of the parameters of the lambda that is the
// next argument of a function, after the arguments given so far; n is the
// number of parameters written in the lambda.
func LambdaParams(name string, args []Expr, n int) ([]column.Type, error) {
	var types []column.Type
	elem := func(i int) column.Type {
		if len(args) > i && args[i].Type().Elem != nil {
			return *args[i].Type().Elem
		}
		return column.Type{}
	}
	index := column.Of(column.Int)

	switch name {
	case "transform", "filter":
		types = []column.Type{elem(0), index}
	case "exists", "any_match", "forall":
		types = []column.Type{elem(0)}
	case "array_sort":
		types = []column.Type{elem(0), elem(0)}
	case "zip_with":
		types = []column.Type{elem(0), elem(1)}
	case "aggregate", "reduce":
		if len(args) == 2 {
			types = []column.Type{args[1].Type(), elem(0)}
		} else if len(args) == 3 {
			types = []column.Type{args[1].Type()}
		}
	case "fold":
		if len(args) == 1 {
			types = []column.Type{args[0].Type()}
		}
	case "map_zip_with":
		if len(args) == 2 && args[0].Type().Kind == column.Map {
			types = []column.Type{*args[0].Type().Key, elem(0), elem(1)}
		}
	case "map_filter", "transform_values", "transform_keys":
		if len(args) > 0 && args[0].Type().Kind == column.Map {
			types = []column.Type{*args[0].Type().Key, elem(0)}
		}
	default:
		return nil, analysisErr("INVALID_LAMBDA_FUNCTION_CALL.NON_HIGHER_ORDER_FUNCTION", "42K0D",
			"%s does not take a lambda", name)
	}

	// transform and filter may leave out the index.
	omitsIndex := n == 1 && (name == "transform" || name == "filter")
	if n > len(types) || (n < len(types) && !omitsIndex) {
		return nil, analysisErr("INVALID_LAMBDA_FUNCTION_CALL.NUM_ARGS_MISMATCH", "42K0D",
			"%s calls its lambda with %d arguments, not %d", name, len(types), n)
	}
	return types[:n], nil
}

// higherOrder is a call of a function that takes lambdas, such as transform. Its result is NULL if the first argument
// is.
type higherOrder struct {
	name string
	args []Expr // including the lambdas
	t    column.Type

	// run computes one row. a holds the values of the arguments that are not lambdas, and c calls the lambdas.
	run func(c *lambdaCaller, a []column.Datum) (column.Datum, *Error)
}

func (e *higherOrder) Type() column.Type { return e.t }
func (e *higherOrder) Children() []Expr  { return e.args }
func (e *higherOrder) String() string    { return callText(e.name, e.args) }

// Eval implements Expr.
func (e *higherOrder) Eval(ctx *Context, b *column.Batch, sel []int32) *column.Column {
	cols := make([]*column.Column, len(e.args))
	for i, a := range e.args {
		if _, ok := a.(*lambda); !ok {
			cols[i] = a.Eval(ctx, b, sel)
		}
	}

	out := ctx.Column(e.t, b.Len)
	c := &lambdaCaller{e: e, outer: ctx, batch: b, sub: ctx.subContext()}
	row := make([]column.Datum, len(e.args))
	before := ctx.acc.weight()

	for _, r := range ctx.rows(b.Len, sel) {
		ctx.beginCall(r)
		for j, col := range cols {
			if col != nil {
				row[j] = col.Datum(int(r))
			}
		}

		if row[0].Null || (len(ctx.failed) > 0 && (ctx.stopped() || ctx.Failed(r))) {
			setNull(out, int(r))
			continue
		}
		c.row = r
		d, err := e.run(c, row)
		ctx.set(out, int(r), d, err)
	}

	ctx.attribute(e, before)
	ctx.nsub-- // release the sub-context
	return out
}

// subContext returns the Context for the lambda bodies of the next nesting level. The caller releases it by
// decrementing nsub.
func (c *Context) subContext() *Context {
	if c.nsub == len(c.subs) {
		c.subs = append(c.subs, NewContext())
	}
	c.nsub++
	sub := c.subs[c.nsub-1]
	sub.root = c.root
	if sub.root == nil {
		sub.root = c
	}
	return sub
}

// lambdaCaller calls the lambdas of a higher-order function for one row of its batch.
type lambdaCaller struct {
	e     *higherOrder
	outer *Context // the context of the function
	batch *column.Batch
	sub   *Context // the context of the lambda bodies
	row   int32    // the row of batch that is being computed
}

// call evaluates the lambda in argument arg for n elements at once, as a batch of n rows. values[p] holds the n values
// of parameter p. If elements fail, call returns the error of the first one.
func (c *lambdaCaller) call(arg int, n int, values ...[]column.Datum) ([]column.Datum, *Error) {
	l := c.e.args[arg].(*lambda)
	if err := c.outer.spend(l.cost(c, n)); err != nil {
		return nil, err
	}

	s := c.sub
	s.Reset()
	s.vars = s.vars[:0]
	same := make([]int32, n)
	for i := range same {
		same[i] = c.row
	}

	// The variables of enclosing lambdas have the current row's value for every element.
	for _, v := range c.outer.vars {
		col := s.Column(v.v.t, 0)
		col.Reset()
		col.Take(v.col, same)
		s.vars = append(s.vars, binding{v.v, col})
	}

	for p, v := range l.params {
		col := s.Column(v.t, n)
		for i := range n {
			col.Set(i, values[p][i])
		}
		s.vars = append(s.vars, binding{v, col})
	}

	// The same holds for the columns that the body reads.
	inner := &column.Batch{Schema: c.batch.Schema, Cols: make([]*column.Column, len(c.batch.Cols)), Len: n}
	for _, o := range Columns(nil, l.body) {
		col := column.New(c.batch.Cols[o].Type, n)
		col.Take(c.batch.Cols[o], same)
		inner.Cols[o] = col
	}

	res := l.body.Eval(s, inner, nil)
	if len(s.Errors) > 0 {
		first := slices.MinFunc(s.Errors, func(a, b RowError) int { return int(a.Row - b.Row) })
		return nil, first.Err
	}

	// Copy the results, and charge for those of variable length.
	out := make([]column.Datum, n)
	bytes := int64(0)
	for i := range out {
		out[i] = res.Datum(i)
		if hasVariableLength(res.Type) {
			bytes += ValueBytes(res.Type, &out[i])
			if bytes > MaxRowCost {
				break
			}
		}
	}
	return out, c.outer.spend(bytes)
}

// cost returns the cost of a call for n elements, without what the functions in the body spend themselves. Each element
// has its own copy of the variables and columns that the lambda captures, and may scan all of a captured string.
func (l *lambda) cost(c *lambdaCaller, n int) int64 {
	per := int64(l.size) * costOfNode
	for _, v := range c.outer.vars {
		per += capturedBytes(v.col, int(c.row))
	}
	for _, o := range Columns(nil, l.body) {
		per += capturedBytes(c.batch.Cols[o], int(c.row))
	}
	return costOfLambda + per*int64(n)
}

// capturedBytes is what a value from outside a lambda costs for each element.
func capturedBytes(c *column.Column, row int) int64 {
	if c.Type.Kind.Storage() == column.StoreDict && !c.IsNull(row) {
		return costOfMember + int64(len(c.Str(row)))
	}
	return costOfMember
}

// bindLambda returns argument i, which must be a lambda. params lists the allowed numbers of its parameters.
func bindLambda(name string, i int, args []Expr, params ...int) (*lambda, error) {
	l, ok := args[i].(*lambda)
	if !ok {
		return nil, analysisErr("DATATYPE_MISMATCH.UNEXPECTED_INPUT_TYPE", "42K09",
			"%s: argument %d must be a lambda such as x -> x + 1", name, i+1)
	}
	if !slices.Contains(params, len(l.params)) {
		return nil, analysisErr("INVALID_LAMBDA_FUNCTION_CALL.NUM_ARGS_MISMATCH", "42K0D",
			"%s: the lambda must take %d parameters", name, params[0])
	}
	return l, nil
}
