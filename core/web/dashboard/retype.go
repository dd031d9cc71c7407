package dashboard

import (
	"encoding/json"
	"errors"
	"maps"
	"regexp"
	"slices"

	"signalbox/engine/expr"
	"signalbox/engine/sql"
)

// maxRetyped bounds the parameters of a query that Retype considers, because it tries each combination.
const maxRetyped = 6

// numeral matches a decimal number. Its groups are the sign and the digits without leading zeros, which JSON does not
// allow: -007.5 gives "-" and "7.5".
var numeral = regexp.MustCompile(`^(-?)0*(\d+(?:\.\d+)?)$`)

// Retype returns params with as few of the named strings as possible replaced by the number or boolean that they
// spell, so that the query compiles. A variable's 05 is thus text in line = :n, and 5 in ntile(:n). If no replacement
// helps, params is returned as it is.
func Retype(params sql.Params, names []string, compile func(sql.Params) error) sql.Params {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	names = slices.DeleteFunc(names, func(name string) bool { return parseSpelled(params.Named[name]) == nil })
	if len(names) == 0 {
		return params
	}

	names = names[:min(len(names), maxRetyped)]
	// The bits of set select the names to convert. In this order, each set is tried after all its subsets.
	for set := range 1 << len(names) {
		attempt := sql.Params{Positional: params.Positional, Named: maps.Clone(params.Named)}
		for i, name := range names {
			if set>>i&1 == 1 {
				attempt.Named[name] = parseSpelled(params.Named[name])
			}
		}
		if err := compile(attempt); err == nil || LacksTable(err) {
			return attempt
		}
	}
	return params
}

// LacksTable reports whether a query failed because a table does not exist for the caller.
func LacksTable(err error) bool {
	failure, ok := errors.AsType[*expr.Error](err)
	return ok && failure.Condition == "TABLE_OR_VIEW_NOT_FOUND"
}

// parseSpelled converts a string, or an array of strings, to numbers or booleans. It returns nil if that is not
// possible.
func parseSpelled(value any) any {
	switch v := value.(type) {
	case string:
		if v == "true" || v == "false" {
			return v == "true"
		}
		if parts := numeral.FindStringSubmatch(v); parts != nil {
			return json.Number(parts[1] + parts[2])
		}
	case []any:
		elements := make([]any, len(v))
		for i := range v {
			elements[i] = parseSpelled(v[i])
			if elements[i] == nil {
				return nil
			}
		}
		if len(elements) > 0 {
			return elements
		}
	}
	return nil
}
