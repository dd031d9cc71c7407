// Package expr is the bound, typed expression language of the engine: Spark SQL
// scalar semantics (ANSI mode, UTC) evaluated on whole columns.
//
// It gives the same answers as Apache Spark 4, bit for bit, and the same output for the same input on every machine. It
// does not panic on any input. It does not read the system clock, use randomness, or know about statements or query
// state.
//
// Each function is in the file of its family (math, string, time, interval, array, map, json, csv, hash, geo). One
// entry in the family's table gives its name, argument types, documentation, an example with its result, and the Go
// function that computes it. registry.go collects the tables. To bind a call means to check and coerce its arguments
// and to build the node that evaluates it.
//
// The node types compute the columns: column references and constants in nodes.go, operators in arith.go, compare.go
// and logic.go, CASE and COALESCE in conditional.go, CAST in cast*.go, functions with lambdas in lambda.go, and every
// function without a loop of its own in scalar.go. cost.go limits the memory and time that a row may use.
package expr

import (
	"fmt"

	"signalbox/engine/column"
	"signalbox/internal/errcode"
)

// Expr computes one column from a batch. It is immutable and may be shared by
// goroutines, each with its own Context.
type Expr interface {
	// Type is the type of the result.
	Type() column.Type

	// Eval computes the rows of b listed in sel, or all rows if sel is nil. The result has b.Len rows, and those
	// outside sel are unspecified. It belongs to ctx and is valid until ctx.Reset. Callers must not modify it, because
	// it may be a column of b itself.
	//
	// A row that fails is reported by ctx.Fail and is NULL in the result. As in Spark, CASE, IF, COALESCE, AND and OR
	// evaluate a branch only for the rows that reach it.
	Eval(ctx *Context, b *column.Batch, sel []int32) *column.Column

	// Children returns the arguments, for plan rewriting. The caller must not modify the slice.
	Children() []Expr

	// String renders the expression canonically: expressions with equal strings are equal. Operator IDs are derived
	// from it.
	String() string
}

// Phase says when Spark would have raised an error.
type Phase string

// The phases.
const (
	Parse    Phase = "parse"
	Analysis Phase = "analysis"
	Runtime  Phase = "runtime"
)

// Error is an error of a query, with Spark's condition and SQLSTATE.
type Error struct {
	Phase     Phase
	Condition string // Spark's error class, for example ARITHMETIC_OVERFLOW
	SQLState  string // five characters, may be empty
	Message   string // what is wrong and what to do
	Line, Col int    // 1-based position in the query text; 0 if unknown
}

func (e *Error) Error() string {
	if e.Line > 0 {
		return fmt.Sprintf("%d:%d: [%s] %s", e.Line, e.Col, e.Condition, e.Message)
	}
	return fmt.Sprintf("[%s] %s", e.Condition, e.Message)
}

// ErrorCode implements errcode.Coder: the query or its data are wrong.
func (e *Error) ErrorCode() errcode.Code { return errcode.Invalid }

// RowError is the failure of one row.
type RowError struct {
	Row int32
	Err *Error
}
