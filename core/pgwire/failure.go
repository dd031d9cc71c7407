package pgwire

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgproto3"

	"signalbox/engine/expr"
	"signalbox/engine/sql"
	"signalbox/internal/errcode"
)

// PostgreSQL's error codes (SQLSTATE).
const (
	stateWarning               = "01000"
	stateProtocolViolation     = "08P01"
	stateNotSupported          = "0A000"
	stateInvalidParameterValue = "22023"
	stateInvalidText           = "22P02"
	stateReadOnly              = "25006"
	stateFailedTransaction     = "25P02"
	stateUnknownStatement      = "26000"
	stateUnauthorized          = "28000"
	stateInvalidPassword       = "28P01"
	stateUnknownCursor         = "34000"
	stateSyntaxOrAccess        = "42000"
	stateSyntaxError           = "42601"
	stateUndefinedObject       = "42704"
	stateUndefinedParameter    = "42P02"
	stateInsufficientResources = "53000"
	stateOutOfMemory           = "53200"
	stateTooManyConnections    = "53300"
	stateLimitExceeded         = "54000"
	stateFixedSetting          = "55P02"
	stateQueryCanceled         = "57014"
	stateCannotConnectNow      = "57P03"
	stateInternalError         = "XX000"
)

// refused is an error of this package, with its PostgreSQL error code (SQLSTATE).
type refused struct{ state, reason string }

func (e *refused) Error() string { return e.reason }

// ErrorCode implements errcode.Coder.
func (e *refused) ErrorCode() errcode.Code { return errcode.Invalid }

func refusal(state, format string, args ...any) error {
	return &refused{state, fmt.Sprintf(format, args...)}
}

// errorResponse converts an error to the message for the client. text is the statement in which the error's position is
// computed, and may be empty.
func errorResponse(err error, text, severity string) *pgproto3.ErrorResponse {
	out := &pgproto3.ErrorResponse{Severity: severity, SeverityUnlocalized: severity, Code: stateInternalError, Message: err.Error()}

	var r *refused
	var e *expr.Error
	var s *sql.Error
	switch {
	case errors.As(err, &r):
		out.Code = r.state
	case errors.As(err, &e):
		out.Code = e.SQLState
		out.Message = e.Message
		out.Position = position(text, e.Line, e.Col)
	case errors.As(err, &s):
		out.Code = s.SQLState
		out.Message = s.Msg
		out.Hint = s.Hint
		out.Position = position(text, s.Pos.Line, s.Pos.Col)
	case errcode.Of(err) == errcode.Unavailable:
		out.Code = stateInsufficientResources
	case errcode.Of(err) == errcode.Invalid:
		out.Code = stateQueryCanceled
	}

	if len(out.Code) != 5 {
		out.Code = stateSyntaxOrAccess
	}

	// The engine quotes identifiers with backticks, and PostgreSQL with double quotes.
	out.Message = strings.ReplaceAll(out.Message, "`", `"`)
	out.Hint = strings.ReplaceAll(out.Hint, "`", `"`)
	return out
}

// position converts a line and column to a character position in text, counted from 1. It returns 0 if the position is
// not known.
func position(text string, line, col int) int32 {
	if line < 1 || text == "" {
		return 0
	}

	at := 0
	for ; line > 1; line-- {
		n := strings.IndexByte(text[at:], '\n')
		if n < 0 {
			return 0
		}
		at += n + 1
	}
	return int32(utf8.RuneCountInString(text[:at]) + col)
}
