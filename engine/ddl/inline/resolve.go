package inline

import (
	"errors"
	"slices"
	"strings"

	"signalbox/engine/agg"
	"signalbox/engine/expr"
	"signalbox/engine/sql"
	"signalbox/internal/feature"
)

// maxAmbiguous bounds the names in a body that may be a parameter or a column. Each costs an analysis of the body.
const maxAmbiguous = 200

// resolve replaces the references to parameters in the body with placeholders, and checks the body. A column or lambda
// variable hides a parameter. So if the body binds a parameter's name somewhere, the name means the parameter only
// where the analyser cannot resolve it.
func (x *Expander) resolve(t *template) {
	// A name that the body never binds can only be a parameter.
	t.body = Replace(t.body, func(e sql.Expr) sql.Expr {
		if id, ok := e.(*sql.Ident); ok && !t.bound[strings.ToLower(id.Parts[0])] {
			return t.reference(id)
		}
		return nil
	})

	// The analyser reports one error at a time, so each round replaces one name or skips one call.
	var skipped []int
	for range maxAmbiguous {
		failure := x.probe(t, skipped, noCall)
		unknown := failure.unknown
		switch {
		case failure.err == nil:
			return
		case failure.call != noCall && x.needsConstant(t, skipped, failure.call):
			skipped = append(skipped, failure.call)
			continue
		case unknown == nil:
			failWith(t.Pos, failure.err)
		}

		reference := t.reference(unknown)
		if reference == nil {
			fail(unknown.Pos, "UNRESOLVED_COLUMN.WITH_SUGGESTION", "42703",
				"`%s` is no parameter of %s and no column of a subquery in it; a function does not see the columns of its caller",
				strings.Join(unknown.Parts, "."), t.Signature())
		}
		t.body = Replace(t.body, func(e sql.Expr) sql.Expr {
			if e == sql.Expr(unknown) {
				return reference
			}
			return nil
		})
	}

	fail(t.Pos, "QUERY_TOO_LARGE", "54000", "more than %d names in %s may be a parameter or a column; rename its parameters",
		maxAmbiguous, t.Name)
}

// needsConstant reports whether a call in the body takes a parameter only if that is a constant, as date_part does with
// its field. Such a call can be checked only where the function is called.
func (x *Expander) needsConstant(t *template, skipped []int, call int) bool {
	if !feature.Live(x.Level).Has(feature.FunctionsAnywhere) {
		return false
	}
	failure := x.probe(t, skipped, call)
	e, ok := errors.AsType[*expr.Error](failure.err)
	return ok && failure.call == call && e.Condition == "DATATYPE_MISMATCH.NON_FOLDABLE_INPUT" &&
		len(parametersIn(all[*sql.Call](t.body)[call])) > 0
}

// probeFailure is the error of a probe, with its cause. The calls of a body are numbered in the order of all.
type probeFailure struct {
	err     error
	unknown *sql.Ident // the name that is unresolved, or nil
	call    int        // the call that has failed, or noCall
}

const noCall = -1

// probe analyses the body with NULL in place of the parameters found so far. Of the skipped calls, it analyses only the
// arguments. In the call varied, the parameters are not constant.
func (x *Expander) probe(t *template, skipped []int, varied int) probeFailure {
	// Source positions cannot identify a node, because an argument that is used twice has the same position twice. So
	// names and calls get artificial positions: Line is the number of the node, from 1, and Col says which kind it is.
	const ofName, ofCall = -1, -2
	var names []*sql.Ident
	body := Replace(t.body, func(e sql.Expr) sql.Expr {
		if id, ok := e.(*sql.Ident); ok {
			names = append(names, id)
			return &sql.Ident{Line: len(names), Col: ofName, Parts: id.Parts}
		}
		return nil
	})

	calls := all[*sql.Call](body)
	for i, c := range slices.Backward(calls) { // inner calls first, because the outer ones copy their arguments
		c.Pos = sql.Pos{Line: i + 1, Col: ofCall}
		if i == varied {
			*c = *t.withNulls(c, true).(*sql.Call)
		} else if slices.Contains(skipped, i) {
			*c = nullAfter(c)
		}
	}

	failure := probeFailure{err: x.analyse(t.withNulls(body, false)), call: noCall}
	e, ok := errors.AsType[*expr.Error](failure.err)
	if !ok || e.Col >= 0 {
		return failure
	}

	var at sql.Pos
	if e.Col == ofCall {
		failure.call = e.Line - 1
		at = all[*sql.Call](t.body)[failure.call].Pos
	} else {
		at = names[e.Line-1].Pos
		if strings.HasPrefix(e.Condition, "UNRESOLVED_COLUMN") {
			failure.unknown = names[e.Line-1]
		}
	}

	placed := *e
	placed.Line = at.Line
	placed.Col = at.Col
	failure.err = &placed
	return failure
}

// withNulls replaces the parameters in e by NULLs of their types. If varies is set, those do not count as constants.
func (t *template) withNulls(e sql.Expr, varies bool) sql.Expr {
	return Replace(e, func(e sql.Expr) sql.Expr {
		i, ok := parameterOf(e)
		if !ok {
			return nil
		}

		pos := e.Position()
		null := &sql.Cast{Pos: pos, X: &sql.Literal{Pos: pos, Kind: sql.LitNull}, Type: t.Parameters[i].Type}
		if varies {
			return &sql.ScalarSubquery{Pos: pos, Query: queryOf(null)}
		}
		return null
	})
}

// nullAfter returns a call that evaluates the arguments of c, and gives an untyped NULL. It is an aggregate if c is one.
func nullAfter(c *sql.Call) sql.Call {
	null := &sql.Literal{Pos: c.Pos, Kind: sql.LitNull}
	args := &sql.IsNull{Pos: c.Pos, X: &sql.Call{Pos: c.Pos, Name: "struct", Args: c.Args}}
	out := sql.Call{Pos: c.Pos, Name: "if", Args: []sql.Expr{args, null, null}}
	if agg.Exists(c.Name) {
		return sql.Call{Pos: c.Pos, Name: "first", Args: []sql.Expr{&out}}
	}
	return out
}
