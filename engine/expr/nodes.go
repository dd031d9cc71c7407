package expr

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/engine/column"
)

// columnRef is a column of the batch.
type columnRef struct {
	ord  int
	name string
	t    column.Type
}

// NewColumn refers to the column of a batch at an ordinal. The ordinal -1 makes a reference that can only be printed,
// and that prints as its name alone.
//
//go:noinline // a copy at each of the many calls would enlarge the agent
func NewColumn(ordinal int, name string, t column.Type) Expr { return &columnRef{ordinal, name, t} }

// ColumnOrdinal returns the ordinal of e if e is a plain column reference.
func ColumnOrdinal(e Expr) (int, bool) {
	if c, ok := e.(*columnRef); ok {
		return c.ord, true
	}
	return 0, false
}

// FieldOrdinal returns the ordinal of the field if e selects a field of a struct.
func FieldOrdinal(e Expr) (int, bool) {
	if f, ok := e.(*field); ok {
		return f.ord, true
	}
	return 0, false
}

// OperatorOf returns the operator, in lower case, and the operands of a binary infix expression. For any other
// expression, op is "".
func OperatorOf(e Expr) (op string, args []Expr) {
	switch x := e.(type) {
	case *arith:
		if !x.try {
			op = x.opText()
		}
	case *compare:
		op = compareSigns[x.op]
	case *junction:
		op = map[bool]string{false: "and", true: "or"}[x.or]
	case *scalar:
		if x.infix {
			op = strings.ToLower(x.name)
		}
	}

	args = e.Children()
	if op == "" || len(args) != 2 {
		return "", nil
	}
	return op, args
}

func (e *columnRef) Type() column.Type { return e.t }
func (e *columnRef) Children() []Expr  { return nil }
func (e *columnRef) String() string {
	if e.ord < 0 {
		return e.name
	}
	return fmt.Sprintf("%s#%d", e.name, e.ord)
}
func (e *columnRef) Eval(_ *Context, b *column.Batch, _ []int32) *column.Column {
	return b.Cols[e.ord]
}

// literal is a constant.
type literal struct {
	t column.Type
	d column.Datum

	// derived marks a constant that was computed and not written in the query. In arithmetic with a decimal, such an
	// integer has the full precision of its type, whereas a written one has only its own digits.
	derived bool
}

// NewLiteral returns a constant of type t.
//
//go:noinline // a copy at each of the many calls would enlarge the agent
func NewLiteral(t column.Type, d column.Datum) Expr { return &literal{t: t, d: d} }

// Constant returns the value of a literal.
func Constant(e Expr) (column.Datum, bool) {
	if l, ok := e.(*literal); ok {
		return l.d, true
	}
	return column.Datum{}, false
}

func nullOf(t column.Type) Expr { return &literal{t: t, d: column.NullDatum} }

func textLiteral(s string) Expr { return NewLiteral(column.Of(column.String), column.Str(s)) }

func intLit(v int64) Expr { return &literal{t: column.Of(column.Int), d: column.I64(v)} }

func (e *literal) Type() column.Type { return e.t }
func (e *literal) Children() []Expr  { return nil }
func (e *literal) String() string    { return literalText(e.t, e.d) }

func (e *literal) Eval(ctx *Context, b *column.Batch, _ []int32) *column.Column {
	out := ctx.Column(e.t, b.Len)
	if e.d.Null || e.t.Kind == column.Void {
		allNull(out)
		return out
	}

	switch e.t.Kind.Storage() {
	case column.StoreI64:
		fill(out.I64, e.d.I)
	case column.StoreF64:
		fill(out.F64, e.d.F)
	case column.StoreDict:
		fill(out.Codes, out.Dict.Code(e.d.S))
	case column.StoreDec:
		fill(out.Dec, e.d.Dec)
	case column.StoreAny:
		fill(out.Any, e.d)
	}
	return out
}

func fill[T any](s []T, v T) {
	for i := range s {
		s[i] = v
	}
}

// field is a member of a struct.
type field struct {
	e   Expr
	ord int
	t   column.Type
}

// NewField returns member ordinal of the struct e.
func NewField(e Expr, ordinal int) Expr {
	return &field{e, ordinal, e.Type().Fields[ordinal].Type}
}

func (e *field) Type() column.Type { return e.t }
func (e *field) Children() []Expr  { return []Expr{e.e} }
func (e *field) String() string {
	return e.e.String() + "." + e.e.Type().Fields[e.ord].Name
}

func (e *field) Eval(ctx *Context, b *column.Batch, sel []int32) *column.Column {
	in := e.e.Eval(ctx, b, sel)
	out := ctx.Column(e.t, b.Len)
	forEachRow(b.Len, sel, func(i int) {
		if in.IsNull(i) {
			out.Set(i, column.NullDatum)
			return
		}
		out.Set(i, in.Any[i].L[e.ord])
	})
	return out
}

// neverFails reports whether e cannot fail on any row, so that it may be computed for rows that Spark would not have
// reached. A node's cannotFail method answers this for the node alone, without its children.
func neverFails(e Expr) bool {
	// The common nodes are checked for every batch, so their cases avoid Children, which allocates.
	switch x := e.(type) {
	case *columnRef, *literal, *lambdaVar:
		return true
	case *arith:
		return x.cannotFail() && neverFails(x.a) && neverFails(x.b)
	case *compare:
		return neverFails(x.a) && neverFails(x.b)
	case *junction:
		return neverFails(x.a) && neverFails(x.b)
	case *not:
		return neverFails(x.e)
	case *isNull:
		return neverFails(x.e)
	case *scalar:
		return x.safe && allNeverFail(x.args)
	case *cast:
		return x.safe && allNeverFail(x.args)
	case interface{ cannotFail() bool }:
		return x.cannotFail() && allNeverFail(e.Children())
	}
	return false
}

func allNeverFail(es []Expr) bool {
	for _, e := range es {
		if !neverFails(e) {
			return false
		}
	}
	return true
}

func (e *field) cannotFail() bool { return true }

// Index is e[i]: the element of an array at a 0-based index, or the value of a map key.
func Index(e, i Expr) (Expr, error) { return Call("[]", e, i) }

// Clock holds the time that current_timestamp() returns, in µs. A continuous query sets it to the time of each log
// entry before it runs, so every node and every replay sees the same time.
type Clock struct{ Now int64 }

// now is current_timestamp() of a continuous query.
type now struct{ c *Clock }

func (e *now) Type() column.Type { return column.Of(column.Timestamp) }

func (e *now) Children() []Expr { return nil }

func (e *now) String() string { return "current_timestamp()" }

func (e *now) cannotFail() bool { return true }

// Eval implements Expr.
func (e *now) Eval(ctx *Context, b *column.Batch, _ []int32) *column.Column {
	out := ctx.Column(e.Type(), b.Len)
	fill(out.I64, e.c.Now)
	return out
}

// NewNow reads the clock as a TIMESTAMP.
func NewNow(c *Clock) Expr { return &now{c} }

// IsNow reports whether e is the clock itself.
func IsNow(e Expr) bool {
	_, ok := e.(*now)
	return ok
}

// AsksTime reports whether e reads the clock, so that its value changes as time passes.
func AsksTime(e Expr) bool { return IsNow(e) || slices.ContainsFunc(e.Children(), AsksTime) }

// outer is a placeholder in a correlated sub-query for a value of the outer row. The executor replaces it with a
// literal before anything is evaluated.
type outer struct {
	name string
	t    column.Type
}

func (e *outer) Type() column.Type { return e.t }

func (e *outer) Children() []Expr { return nil }

func (e *outer) String() string { return "outer(" + e.name + ")" }

func (e *outer) Eval(*Context, *column.Batch, []int32) *column.Column {
	panic("expr: " + e.String() + " evaluated outside its sub-query")
}

// NewOuter makes a placeholder for a value of the outer row in a sub-query. It is identified by its pointer, not by its
// name.
func NewOuter(name string, t column.Type) Expr { return &outer{name, t} }

// IsOuter reports whether e is a placeholder of NewOuter.
func IsOuter(e Expr) bool {
	_, ok := e.(*outer)
	return ok
}
