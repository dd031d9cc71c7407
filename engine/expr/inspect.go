package expr

import "slices"

// NullTested returns x if e is x IS NULL, and nil for any other expression.
func NullTested(e Expr) Expr {
	if test, ok := e.(*isNull); ok && !test.neg {
		return test.e
	}
	return nil
}

// Subscripted returns the operands of container[index], and nil for any other expression.
func Subscripted(e Expr) (container, index Expr) {
	if call, ok := e.(*scalar); ok && call.name == "[]" {
		args := call.Children()
		return args[0], args[1]
	}
	return nil, nil
}

// CallArgs returns the arguments of a call of the named function, and nil for any other expression.
func CallArgs(e Expr, name string) []Expr {
	if call, ok := e.(*scalar); ok && call.name == name {
		return call.args
	}
	return nil
}

// PassedOn returns the possible results of a cast, a coalesce or a CASE, and nil for other expressions.
func PassedOn(e Expr) []Expr {
	switch e := e.(type) {
	case *caseExpr:
		return append(slices.Clip(e.vals), e.other)
	case *cast, *coalesce:
		return e.Children()
	}
	return nil
}
