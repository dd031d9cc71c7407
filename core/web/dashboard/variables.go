package dashboard

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"

	"signalbox/internal/yamlfile"
)

// These limits apply to a variable's list of values, because the browser sends the selected ones with each query. They
// do not apply to a variable with a query.
const (
	MaxListedValues = 5000
	maxListedBytes  = 60 << 10 // a request has 64 KiB, including its query
)

// Variable is a selector on a dashboard. The selected value is a query parameter of the panels and of later variables.
type Variable struct {
	Name     string           `yaml:"name"`
	Title    string           `yaml:"title"`
	Query    string           `yaml:"query"`
	Values   []*yamlfile.Node `yaml:"values"`
	Multiple bool             `yaml:"multiple"`
}

var leadingZero = regexp.MustCompile(`^0\d`)

// Options returns the listed values. They are all strings, as typed, if one has a leading zero or their types differ.
func (v Variable) Options() (options []any) {
	asText := slices.ContainsFunc(v.Values, func(n *yamlfile.Node) bool {
		return leadingZero.MatchString(n.Text) || kindOf(n.Value) != kindOf(v.Values[0].Value)
	})
	for _, n := range v.Values {
		if asText {
			options = append(options, n.Text)
		} else {
			options = append(options, n.Value)
		}
	}
	return options
}

func kindOf(value any) string {
	switch value.(type) {
	case string:
		return "string"
	case bool:
		return "boolean"
	}
	return "number"
}

// sizeWarning returns a warning if a variable lists too many values, and otherwise "".
func (v Variable) sizeWarning() string {
	const remedy = "load them into a static table, and give the variable a query"
	if len(v.Values) > MaxListedValues {
		return fmt.Sprintf("variable %q lists %d values, more than the limit of %d (MaxListedValues): %s",
			v.Name, len(v.Values), MaxListedValues, remedy)
	}
	if all, _ := json.Marshal(v.Options()); v.Multiple && len(all) > maxListedBytes {
		return fmt.Sprintf("variable %q lists %d KiB of values, but All takes at most %d KiB: %s",
			v.Name, len(all)>>10, maxListedBytes>>10, remedy)
	}
	return ""
}
