package sql

import (
	"fmt"

	"signalbox/internal/errcode"
)

// Error is an error in SQL text, with Spark's error condition and SQLSTATE.
type Error struct {
	Pos       Pos
	Condition string // for example PARSE_SYNTAX_ERROR
	SQLState  string
	Msg       string // what was found and what was expected
	Hint      string // what to write instead, may be empty
	// Declares is the name that the failed statement was to declare, or "" if there is none. It lets a caller suppress
	// follow-up errors in the statements that use the name. For a function it is "function NAME".
	Declares string
}

func (e *Error) Error() string { return fmt.Sprintf("%d:%d: %s", e.Pos.Line, e.Pos.Col, e.Text()) }

// Text is the error without its position.
func (e *Error) Text() string {
	s := fmt.Sprintf("[%s] %s", e.Condition, e.Msg)
	if e.Hint != "" {
		s += " (" + e.Hint + ")"
	}
	return s
}

// ErrorCode implements errcode.Coder.
func (e *Error) ErrorCode() errcode.Code { return errcode.Invalid }
