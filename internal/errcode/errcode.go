// Package errcode attaches a code to an error, which tells the caller who caused it and what to do about it.
//
// The code survives wrapping. An error without a code is Internal, so it is never blamed on the user. The package knows
// nothing about HTTP or exit statuses: core/api and cmd/signalbox each translate the code in one place.
package errcode

import (
	"errors"
	"fmt"
)

// Code says what kind of failure an error is.
type Code string

// The codes.
const (
	Internal    Code = "internal"    // a failure of the program or its machine, and any error without a code
	Invalid     Code = "invalid"     // the input is wrong and must be changed
	NotFound    Code = "not_found"   // the input names something that does not exist
	Conflict    Code = "conflict"    // the input is valid, but conflicts with the current state
	Unavailable Code = "unavailable" // the failure is temporary, and the same request can be retried
)

// Coder is an error that knows its code.
type Coder interface {
	error
	ErrorCode() Code
}

type coded struct {
	error
	code Code
}

func (e *coded) ErrorCode() Code { return e.code }
func (e *coded) Unwrap() error   { return e.error }

// Errorf is fmt.Errorf with a code. Errorf(Invalid, "%w", err) adds a code to an existing error.
func Errorf(code Code, format string, args ...any) error {
	return &coded{fmt.Errorf(format, args...), code}
}

// Of returns the code of the outermost error in the chain of err that has one, or else Internal.
func Of(err error) Code {
	if c, ok := errors.AsType[Coder](err); ok {
		return c.ErrorCode()
	}
	return Internal
}
