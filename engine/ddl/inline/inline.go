// Package inline replaces calls of declared functions by their bodies, and the names of views by their queries.
//
// The result is plain SQL that has the same meaning without the declarations, so snapshots, agents and Spark do not
// need them. Names keep their meaning: a body sees only its parameters and the declared tables, and never captures a
// name in an argument.
//
// The result is replicated state: changing it for any valid input needs a feature level.
//
// A node that comes from a function or a view has a position with a negative line, which Expander.Locate resolves.
package inline

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"signalbox/engine/analyze"
	"signalbox/engine/expr"
	"signalbox/engine/sql"
	"signalbox/internal/lists"
)

// MaxExpansion bounds what the functions and views of one query or body expand to, in parts of the syntax tree.
const MaxExpansion = 20_000

// Function is a declaration, and where it was written.
type Function struct {
	*sql.CreateFunction
	// File is the file that contains the declaration. If it is "", messages count lines from the beginning of the
	// statement.
	File string
}

// Expander expands calls over one version of the declarations. It is not safe for concurrent use.
type Expander struct {
	// Find returns the declared function with a lower-case name, or nil. An error explains why that function cannot be
	// called.
	Find func(name string) (*Function, error)
	// FindView is Find for views. It may be nil.
	FindView func(name string) (*View, error)
	// Tables is the catalog of the tables that subqueries in function bodies may read.
	Tables analyze.Catalog
	// Level and Budget are passed in analyze.Options when a body is checked. Budget also pays for the expansions.
	Level  *int
	Budget *analyze.Budget
	// Broken, if set, replaces the error for a call of an invalid function. It is for callers that report the
	// function's own error separately, with Check.
	Broken error
	// Lenient leaves the conversions of arguments and results unchecked; see sql.Cast.Of.
	Lenient bool

	templates map[string]*template // the compiled functions by name, including invalid ones
	views     map[string]*viewTemplate
	compiling []declaration // what is being compiled, innermost last
	origins   []origin      // a position with line -n refers to origins[n-1]
}

// declaration identifies a function or a view in messages.
type declaration struct {
	kind, name string
	file       string // see Function.File
	line       int    // at which the statement begins
}

func (f *Function) declaration() declaration { return declaration{"function", f.Name, f.File, f.Line} }

// origin records where a node of an expansion comes from: its position in the declaration, and the position of the
// call. With nested calls, either position may have a negative line, which refers to another origin.
type origin struct {
	of   declaration
	body sql.Pos
	call sql.Pos
}

// Calls reports whether a tree calls a declared function or reads a view.
func (x *Expander) Calls(n sql.Node) bool { return len(x.callsIn(n)) > 0 || len(x.viewsIn(n)) > 0 }

// callsIn returns the calls of declared functions in a tree, including those for which Find returns an error.
func (x *Expander) callsIn(n sql.Node) []*sql.Call {
	return slices.DeleteFunc(all[*sql.Call](n), func(c *sql.Call) bool {
		f, err := x.Find(c.Name)
		return f == nil && err == nil
	})
}

// Expand returns a copy of a query, relation or expression without calls of declared functions and without views. A
// tree that has neither is returned as it is.
func Expand[T sql.Node](x *Expander, n T) (out T, err error) {
	if !x.Calls(n) {
		return n, nil
	}
	err = expr.Try(func() { out = x.expand(n).(T) })
	return out, x.Locate(err)
}

// Check returns the error in a function, if any. The position of the error lies in the function's declaration.
func (x *Expander) Check(f *Function) error { return x.compiled(f).err }

// Locate moves an error that lies inside an expansion to the outermost call, and adds the chain of functions and lines
// to its message. It returns other errors unchanged.
func (x *Expander) Locate(err error) error {
	var e *expr.Error
	if !errors.As(err, &e) || e.Line >= 0 {
		return err
	}

	located := *e
	call := sql.Pos{Line: e.Line, Col: e.Col}
	var path []string
	for call.Line < 0 {
		o := x.origins[-call.Line-1]
		path = append(path, x.describe(o))
		call = o.call
	}

	located.Line = call.Line
	located.Col = call.Col
	located.Message += fmt.Sprintf(" (in %s in line %d)", strings.Join(path, " in "), call.Line)
	return &located
}

// describe names the functions and lines of an origin, innermost first.
func (x *Expander) describe(o origin) string {
	var path []string
	body := o.body
	for body.Line < 0 {
		inner := x.origins[-body.Line-1]
		path = append(path, x.describe(inner))
		body = inner.call
	}
	return strings.Join(append(path, o.of.describeUse(body.Line)), " in ")
}

// describeUse names a line of the declaration in an error message, which goes on to say where it is used.
func (d declaration) describeUse(line int) string {
	verb := "called"
	if d.kind == "view" {
		verb = "read"
	}
	if d.file != "" {
		return fmt.Sprintf("the %s %s at %s:%d, %s", d.kind, d.name, d.file, line, verb)
	}
	return fmt.Sprintf("line %d of the %s %s, %s", line-d.line+1, d.kind, d.name, verb)
}

// checkNesting fails if a declaration that is used at pos depends on itself, or is nested too deeply.
func (x *Expander) checkNesting(d declaration, pos sql.Pos) {
	if i := slices.Index(x.compiling, d); i >= 0 {
		condition := map[string]string{"function": "USER_DEFINED_FUNCTIONS.RECURSIVE", "view": "RECURSIVE_VIEW"}[d.kind]
		names := lists.Map(x.compiling[i:], func(d declaration) string { return d.name })
		fail(pos, condition, "42P19", "the %s %s depends on itself (%s, %[2]s); recursion is not supported",
			d.kind, d.name, strings.Join(names, ", "))
	}
	if len(x.compiling) >= MaxNesting {
		fail(pos, "QUERY_TOO_LARGE", "54000", tooDeep, d.name, MaxNesting)
	}
}

// compileAs runs the compilation of a declaration, and returns its error.
func (x *Expander) compileAs(d declaration, compile func()) error {
	x.compiling = append(x.compiling, d)
	defer func() { x.compiling = x.compiling[:len(x.compiling)-1] }()
	return x.Locate(expr.Try(compile))
}

// failIfInvalid fails at the use of a declaration whose compilation gave an error.
func (x *Expander) failIfInvalid(d declaration, err error, use sql.Pos) {
	switch e, invalid := err.(*expr.Error); {
	case !invalid:
	case x.Broken != nil:
		failWith(use, x.Broken)
	default:
		fail(x.position(origin{d, sql.Pos{Line: e.Line, Col: e.Col}, use}), e.Condition, e.SQLState, "%s", e.Message)
	}
}

// position records an origin, and returns a position whose negative line refers to it.
func (x *Expander) position(o origin) sql.Pos {
	x.origins = append(x.origins, o)
	return sql.Pos{Line: -len(x.origins)}
}

// fail aborts an expansion by panicking with an analysis error. try recovers the panic, so it never leaves the package.
func fail(pos sql.Pos, condition, state, format string, args ...any) {
	panic(&expr.Error{Phase: expr.Analysis, Condition: condition, SQLState: state,
		Message: fmt.Sprintf(format, args...), Line: pos.Line, Col: pos.Col})
}

// failWith aborts an expansion with an error from another package. The error is reported at pos unless it has its own
// position.
func failWith(pos sql.Pos, err error) {
	var e *expr.Error
	if !errors.As(err, &e) {
		fail(pos, "INVALID_FUNCTION", "42000", "%v", err)
	}

	placed := *e
	if placed.Line == 0 {
		placed.Line = pos.Line
		placed.Col = pos.Col
	}
	panic(&placed)
}
