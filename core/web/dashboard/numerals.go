package dashboard

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/engine/sql"
)

// A variable passes all its listed values as strings if one has a leading zero or their types differ (see
// Variable.Options). With the values [05, 9, 10], a query thus gets '9' instead of 9. This file warns of the queries in
// which that changes the result.

// variableMark is the prefix of the string that numeralWarnings binds to a variable, so that it can find the variable
// in the parsed query.
const variableMark = "\x00"

// hasNumeralsAsText reports whether Options has turned any of the listed numbers into strings.
func (v Variable) hasNumeralsAsText() bool {
	for i, option := range v.Options() {
		if kindOf(option) == "string" && kindOf(v.Values[i].Value) == "number" {
			return true
		}
	}
	return false
}

// numeralWarnings lists the panels that get a listed number as a string, and still compile, but give another result
// than they would with the number. For example, '10' sorts before '9'.
func (p *Page) numeralWarnings() (warnings []string) {
	params := sql.Params{Named: RangeParams(time.Unix(0, 0), time.Unix(3600, 0))}
	for _, v := range p.Variables {
		params.Named[v.Name] = nil
		if v.hasNumeralsAsText() {
			params.Named[v.Name] = variableMark + v.Name
		} else if len(v.Values) > 0 && kindOf(v.Options()[0]) == "string" {
			params.Named[v.Name] = v.Name
		}
	}

	for _, q := range p.queries() {
		parsed, err := params.ParseSelect(q.text)
		if err != nil {
			continue // Problems reports it
		}

		name := ""
		sql.Walk(parsed, func(n sql.Node) bool {
			for _, operand := range takenAsText(n) {
				if variable, ok := strings.CutPrefix(stringOf(operand), variableMark); ok {
					name = variable
				}
			}
			return name == ""
		})

		if name != "" {
			warnings = append(warnings, fmt.Sprintf("%s %q takes :%s as a string, because its values have a leading zero or "+
				"are not all numbers; write CAST(:%[3]s AS INT) for the number, or quote the values", q.kind, q.title, name))
		}
	}
	return warnings
}

// takenAsText returns the operands of a node that stay strings where a number would give another result. These are the
// operands of an ordering comparison, if all of them are strings, and the second argument of format_number.
func takenAsText(n sql.Node) []sql.Expr {
	var ordered []sql.Expr
	switch n := n.(type) {
	case *sql.Binary:
		if slices.Contains([]string{"<", "<=", ">", ">="}, n.Op) {
			ordered = []sql.Expr{n.L, n.R}
		}
	case *sql.Between:
		ordered = []sql.Expr{n.X, n.Lo, n.Hi}
	case *sql.Call:
		if n.Name == "format_number" && len(n.Args) == 2 { // it takes a string as a pattern
			return n.Args[1:]
		}
		if n.Name == "greatest" || n.Name == "least" {
			ordered = n.Args
		}
	}

	if slices.ContainsFunc(ordered, func(x sql.Expr) bool { return stringOf(x) == "" }) {
		return nil
	}
	return ordered
}

// stringOf returns the value of a string literal, and "" for any other expression.
func stringOf(x sql.Expr) string {
	if literal, ok := x.(*sql.Literal); ok && literal.Kind == sql.LitString {
		return literal.Text
	}
	return ""
}
