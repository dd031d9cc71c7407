package expr

import "signalbox/engine/column"

// Func is a scalar function that a dialect defines outside the registry.
type Func struct {
	Name   string // with the arguments it identifies the expression within one query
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
			err = c.built(f.Result, &d)
		}
		return d, err
	}
	return &scalar{name: f.Name, args: args, t: f.Result, nulls: f.Nulls, safe: f.Safe, grow: grow}
}

// Charge counts bytes or work against MaxRowCost. A Func calls it before work that its arguments do not bound.
func (c *Context) Charge(units int64) *Error { return c.spend(units) }

// CannotFail reports whether e is known to have a value for every row.
func CannotFail(e Expr) bool { return sure(e) }

// Regexp is a regular expression whose matching is charged to the row.
type Regexp struct{ p *pattern }

// CompileRegexp compiles the syntax of package regexp.
func CompileRegexp(c *Context, text string) (Regexp, *Error) {
	const condition, state = "INVALID_PARAMETER_VALUE.PATTERN", "2201B"
	if len(text) > maxPattern {
		return Regexp{}, runtimeErr(condition, state, "a regular expression may have %d bytes", maxPattern)
	}
	p, err := newPattern(text)
	if err != nil {
		return Regexp{}, runtimeErr(condition, state, "%v (look-around and back-references are not supported)", err)
	}
	return Regexp{p}, c.spend(costToCompile * p.size)
}

// Longest makes the expression prefer the longest of the leftmost matches, as POSIX does. Call it before any match.
func (r Regexp) Longest() {
	r.p.Longest()
}

// First returns the byte offsets of the first match and its groups; nil = no match.
func (r Regexp) First(c *Context, s string) ([]int, *Error) { return r.p.first(c, s) }

// All returns every match as First does.
func (r Regexp) All(c *Context, s string) (all [][]int, err *Error) {
	// Each search may read to the end of the text, so matches are paid for in doubling steps.
	for n := 16; ; n *= 2 {
		if err := c.spend((r.p.per + int64(n)) * int64(len(s))); err != nil {
			return nil, err
		}
		if all = r.p.FindAllStringSubmatchIndex(s, n); len(all) < n {
			return all, nil
		}
	}
}
