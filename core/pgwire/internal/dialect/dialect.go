// Package dialect gives a query PostgreSQL's meaning: its functions, operators, casts and time zone rules.
//
// Every function is declared in one table (table.go) with its PostgreSQL signature. The engine's functions get the names
// that PostgreSQL lacks, and the calls that it refuses (lenient.go). The work has two phases. While the text is
// parsed (syntax.go), aggregates and special syntax are rewritten. While it is analysed (bind.go), argument types are
// known and select an overload.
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

// Statement is what one statement may know of its session. It is not safe for concurrent planning.
type Statement struct {
	Zone                    *time.Location
	User, Database, Version string
	ProcessID               uint32
	Settings                map[string]string // by lower-case name
	// Objects lists what a cast to regclass, regtype, regproc, regnamespace or regrole can name.
	Objects func(kind string) []Object

	// Types names the type of each parameter. Parsing extends the list, and planning fills in the empty names that it can infer.
	Types  []string
	Values []*string // as text; nil or missing = NULL

	// Changes are the calls of set_config in the last plan. The session applies them if the statement succeeds.
	Changes []Change
	// Warnings are those of the last plan.
	Warnings []string

	scaled bool // a value was cast to a numeric whose scale PostgreSQL would choose per value
	wide   bool // such casts keep fewer decimals and more integer digits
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

// SQLSTATEs.
const (
	notSupported     = "0A000"
	outOfRange       = "22003"
	badDatetime      = "22007"
	datetimeOverflow = "22008"
	divisionByZero   = "22012"
	badParameter     = "22023"
	badText          = "22P02"
	noFunction       = "42883"
)

func failure(state, format string, args ...any) *expr.Error {
	return &expr.Error{Phase: expr.Runtime, Condition: "POSTGRES", SQLState: state, Message: fmt.Sprintf(format, args...)}
}

// try runs f and returns its error.
func try(f func()) (err *expr.Error) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case *expr.Error:
			err = p
		default:
			panic(p)
		}
	}()
	f()
	return nil
}

// must unwraps a result of package expr.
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
