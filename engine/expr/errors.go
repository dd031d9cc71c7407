package expr

import (
	"fmt"
	"strings"

	"signalbox/engine/column"
)

// Try runs f, and returns the *Error with which f panics, if it does. Other panics continue. It is for planners, which
// report errors by panicking so that error handling does not obscure their logic.
func Try(f func()) (err error) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case *Error:
			err = p
		default:
			panic(p)
		}
	}()
	f()
	return nil
}

// analysisErr builds an error that Spark would raise while it analyses a query.
//
//go:noinline // a copy at each of the many calls would enlarge the agent
func analysisErr(cond, state, format string, args ...any) *Error {
	return &Error{Phase: Analysis, Condition: cond, SQLState: state, Message: fmt.Sprintf(format, args...)}
}

// runtimeErr builds an error that Spark would raise while it computes a row.
//
//go:noinline // a copy at each of the many calls would enlarge the agent
func runtimeErr(cond, state, format string, args ...any) *Error {
	return &Error{Phase: Runtime, Condition: cond, SQLState: state, Message: fmt.Sprintf(format, args...)}
}

func errOverflow(what string) *Error {
	return runtimeErr("ARITHMETIC_OVERFLOW", "22003",
		"%s overflows; cast to a wider type or use the try_ form of the operator", what)
}

func errDivideByZero() *Error {
	return runtimeErr("DIVIDE_BY_ZERO", "22012", "division by zero; use try_divide to get NULL instead")
}

func errRemainderByZero() *Error {
	return runtimeErr("REMAINDER_BY_ZERO", "22012", "remainder by zero; use try_mod to get NULL instead")
}

func errCastInvalid(from, to column.Type, text string) *Error {
	return runtimeErr("CAST_INVALID_INPUT", "22018",
		"%s value %q cannot be cast to %s because it is malformed; use try_cast to get NULL instead", from, clip(text), to)
}

func errCastOverflow(from, to column.Type, text string) *Error {
	return runtimeErr("CAST_OVERFLOW", "22003",
		"%s value %s does not fit into %s; use try_cast to get NULL instead", from, clip(text), to)
}

func errOutOfRange(text string, t column.Type) *Error {
	return runtimeErr("NUMERIC_VALUE_OUT_OF_RANGE.WITH_SUGGESTION", "22003",
		"%s cannot be represented as %s; cast to a wider decimal or use a try_ function", clip(text), t)
}

func errDatetimeOverflow(what string) *Error {
	return runtimeErr("DATETIME_OVERFLOW", "22008", "datetime operation overflow: %s", what)
}

// clip shortens a value for use in an error message. It may split a character. Such messages are replicated, so it
// cannot become wording.Shorten without a feature level.
func clip(s string) string {
	const limit = 80
	if len(s) <= limit {
		return s
	}
	return s[:limit] + "…"
}

// errInputType reports that argument i of a function, counted from 0, does not have the wanted type.
func errInputType(fn string, i int, want string, got Expr) *Error {
	if d, ok := Constant(got); ok && got.Type().Kind == column.String && strings.Contains(want, "interval") {
		return analysisErr("DATATYPE_MISMATCH.UNEXPECTED_INPUT_TYPE", "42K09",
			"%s: argument %d must be %s; write INTERVAL '%s'", fn, i+1, want, clip(d.S))
	}
	return analysisErr("DATATYPE_MISMATCH.UNEXPECTED_INPUT_TYPE", "42K09",
		"%s: argument %d must be %s, but %s is %s", fn, i+1, want, got, got.Type())
}

func errDiffTypes(op string, a, b Expr) *Error {
	hint := ""
	if op == "/" && (isInterval(a.Type().Kind) || isInterval(b.Type().Kind)) {
		hint = "; an interval in seconds is CAST(x AS BIGINT)"
	}
	return analysisErr("DATATYPE_MISMATCH.BINARY_OP_DIFF_TYPES", "42K09",
		"%s: %s and %s do not go together%s", op, a.Type(), b.Type(), hint)
}

func errWrongOpType(op, want string, a Expr) *Error {
	hint := ""
	if op == "+" && a.Type().Kind == column.String {
		hint = "; texts are joined with ||"
	}
	return analysisErr("DATATYPE_MISMATCH.BINARY_OP_WRONG_TYPE", "42K09",
		"%s needs %s operands, not %s%s", op, want, a.Type(), hint)
}

func errDataDiffTypes(op string, types []string) *Error {
	return analysisErr("DATATYPE_MISMATCH.DATA_DIFF_TYPES", "42K09", "%s needs values of one type, got %v", op, types)
}
