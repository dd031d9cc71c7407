package expr

import (
	"regexp"

	"signalbox/engine/column"
)

// Func is a scalar function that a dialect defines outside the registry.
type Func struct {
	Name   string // together with the arguments, it identifies the expression within one query
	Result column.Type
	Nulls  bool // Eval sees NULL arguments; otherwise they make the result NULL
	Safe   bool // Eval never fails

	// Eval computes one row and must not keep the slice. Its result is charged to the row.
	Eval func(c *Context, args []column.Datum) (column.Datum, *Error)
}

// Of applies the function to arguments, which it does not check.
func (f Func) Of(args ...Expr) Expr {
	grow := func(c *Context, a []column.Datum) (column.Datum, *Error) {
		d, err := f.Eval(c, a)
		if err == nil {
			err = c.spendOnResult(f.Result, &d)
		}
		return d, err
	}
	return &scalar{name: f.Name, args: args, t: f.Result, nulls: f.Nulls, safe: f.Safe, metered: grow}
}

// Charge counts bytes or work against MaxRowCost. A Func calls it before work that its arguments do not bound.
func (c *Context) Charge(units int64) *Error { return c.spend(units) }

// CannotFail reports whether e is known not to fail for any row. Its value may still be NULL.
func CannotFail(e Expr) bool { return neverFails(e) }

// Regexp is a regular expression whose matching is charged to the row.
type Regexp struct{ p *pattern }

// CompileRegexp compiles a pattern in the syntax of package regexp. If longest is set, the longest of the leftmost
// matches is preferred, as in POSIX.
func CompileRegexp(c *Context, text string, longest bool) (Regexp, *Error) {
	const condition, state = "INVALID_PARAMETER_VALUE.PATTERN", "2201B"
	if len(text) > maxPattern {
		return Regexp{}, runtimeErr(condition, state, "a regular expression may have %d bytes", maxPattern)
	}

	var next *regexp.Regexp
	p, err := newPattern(text)
	if err == nil {
		// This variant skips one character of context; see pattern.next.
		next, err = regexp.Compile(`(?s:.)(` + p.String() + `)`)
	}
	if err != nil {
		return Regexp{}, runtimeErr(condition, state, "%v (look-around and back-references are not supported)", err)
	}

	if longest {
		p.Longest()
		next.Longest()
	}
	p.next = func() *regexp.Regexp { return next }
	return Regexp{p}, c.spend(costToCompile * p.size)
}

// Find returns the byte offsets of the first match that starts at or after from, and those of its groups. It returns
// nil if there is no match.
func (r Regexp) Find(c *Context, s string, from int) ([]int, *Error) {
	if from == 0 {
		return r.p.findFirst(c, s)
	}
	return r.p.findFrom(c, s, from)
}
