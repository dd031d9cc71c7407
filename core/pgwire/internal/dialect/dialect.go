// Package dialect gives a query PostgreSQL's meaning: its functions, operators, casts and time zone rules.
//
// Every function is declared with its PostgreSQL signature in the function table, which the comments here call "the
// table" (table.go). A call falls back to the engine's functions if PostgreSQL has no function of that name, or would
// refuse the argument types (lenient.go).
//
// The work has two phases. While the text is parsed (syntax.go), aggregates and special syntax are rewritten. While the
// query is analysed (bind.go), the argument types are known and select an overload.
//
// Inside the package an error is a panic with *expr.Error, as in the analyser. It is recovered at each entry point.
// The package knows nothing of connections or the wire format.
package dialect

import (
	"fmt"
	"time"

	"signalbox/engine/column"
	"signalbox/engine/expr"
)

// Statement holds the session state that one statement can see, and what planning finds out about the statement. It is
// not safe for concurrent planning.
type Statement struct {
	Zone                    *time.Location
	User, Database, Version string
	ProcessID               uint32
	Settings                map[string]string // by lower-case name
	// Objects lists what a cast to regclass, regtype, regproc, regnamespace or regrole can name.
	Objects func(kind string) []Object

	// Types names the type of each parameter. Parsing extends the list, and planning fills in the empty names that it can infer.
	Types []string
	// Values has the text form of each parameter. A nil or missing value is NULL.
	Values []*string

	// Changes are the calls of set_config in the last plan. The session applies them if the statement succeeds.
	Changes []Change
	// Warnings has the warnings of the last plan.
	Warnings []string

	// scaled is set once a value has been cast to a numeric with a fixed scale, where PostgreSQL would choose the
	// scale for each value.
	scaled bool
	// wide makes such casts keep fewer decimals and more integer digits. See Widen.
	wide bool
}

// Object is a named entry of the catalog. Of several with one ID, the first is displayed.
type Object struct {
	ID   int64
	Name string
}

// Change is a new value of a setting.
type Change struct {
	Name, Value string
	Local       bool
}

type datum = column.Datum

var null = column.NullDatum

// PostgreSQL's error codes (SQLSTATE).
const (
	notSupported     = "0A000"
	outOfRange       = "22003"
	badDatetime      = "22007"
	datetimeOverflow = "22008"
	divisionByZero   = "22012"
	badParameter     = "22023"
	badText          = "22P02"
	noFunction       = "42883"

	nullNotAllowed  = "22004"
	substringError  = "22011"
	syntaxError     = "42601"
	undefinedObject = "42704"
	wrongObjectType = "42809"
	cannotCoerce    = "42846"
	undefinedTable  = "42P01"
	limitExceeded   = "54000"
)

func failure(state, format string, args ...any) *expr.Error {
	return &expr.Error{Phase: expr.Runtime, Condition: "POSTGRES", SQLState: state, Message: fmt.Sprintf(format, args...)}
}

// try is expr.Try with the concrete type of the error.
func try(f func()) *expr.Error {
	err, _ := expr.Try(f).(*expr.Error)
	return err
}

// must returns the result of a call into package expr, or panics with its error.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func check(err *expr.Error) {
	if err != nil {
		panic(err)
	}
}
