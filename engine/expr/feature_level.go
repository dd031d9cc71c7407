package expr

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/internal/feature"
)

// AtLevel ties an expression of a continuous query to the feature level at which the query runs. The level is a pointer
// because it rises while the query runs. A function whose results differ between levels keeps its old results until the
// level has risen. Without AtLevel, an expression uses the newest level.
func AtLevel(e Expr, level *int) Expr {
	return Rewrite(e, func(x Expr) Expr {
		if s, ok := x.(*scalar); ok && (s.olderEvals != nil || s.uncorrected != nil) {
			c := *s
			c.level = level
			return &c
		}
		return x
	})
}

// WithoutOptions leaves the options of a call out of its text, as plans from before feature.FormatOptions do. The state and
// the fingerprint of such a plan depend on that text.
func WithoutOptions(call Expr) Expr {
	s, ok := call.(*scalar)
	if !ok || s.options == "" {
		return call
	}
	c := *s
	c.hidesOptions = true
	return &c
}

// WithOptions undoes WithoutOptions.
func WithOptions(call Expr) Expr {
	s, ok := call.(*scalar)
	if !ok || !s.hidesOptions {
		return call
	}
	c := *s
	c.hidesOptions = false
	return &c
}

// UncorrectedIfConstant gives a call with constant arguments its result from before feature.CorrectedFunctions at all levels.
// Plans from before that feature have folded the call, so their fingerprints contain that result. Any other call is
// returned as it is.
func UncorrectedIfConstant(call Expr) Expr {
	s, ok := call.(*scalar)
	if !ok || s.uncorrected == nil {
		return call
	}
	for _, a := range s.args {
		if _, constant := Constant(Fold(a)); !constant {
			return call
		}
	}

	c := *s
	c.eval = s.uncorrected.eval
	c.metered = s.uncorrected.metered
	c.uncorrected = nil
	return &c
}

// implementation returns the call whose eval or metered applies at the current feature level.
func (e *scalar) implementation() *scalar {
	if e.uncorrected != nil && !feature.Live(e.level).Has(feature.CorrectedFunctions) {
		return e.uncorrected
	}
	return e
}

// newestLevel stands for the newest feature level where a level selects the time zone data.
const newestLevel = 0

// atLevel returns the implementation for the current feature level.
func (e *scalar) atLevel() evalFunc {
	if e.level != nil && *e.level <= len(e.olderEvals) {
		return e.olderEvals[*e.level-1]
	}
	return e.eval
}

// changesWithLevel reports whether a call with constant arguments has different results at different feature levels, so
// that it must not be folded.
func (e *scalar) changesWithLevel() bool {
	if e.level == nil {
		return false
	}
	if e.uncorrected != nil {
		return true
	}

	row := make([]column.Datum, len(e.args))
	for i, a := range e.args {
		row[i], _ = Constant(a)
	}

	newest, _ := e.eval(row)
	return slices.ContainsFunc(e.olderEvals, func(f evalFunc) bool {
		older, _ := f(row)
		return older.I != newest.I || older.Null != newest.Null
	})
}
