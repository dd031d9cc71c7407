package expr

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"signalbox/engine/column"
	"signalbox/internal/lists"
)

// jsonOptions holds the options of from_json and to_json that affect the result.
type jsonOptions struct {
	// read and write hold the parsers and formatters of the date and time kinds for which a pattern was given.
	read  map[column.Kind]func(string) (column.Datum, bool, *Error)
	write map[column.Kind]func(column.Datum) (string, *Error)

	sorted    bool // write the fields of a struct in the order of their names
	keepNulls bool // also write the fields that are NULL

	// keepMisfits gives a struct field whose date or timestamp cannot be read a time in 1970 instead of NULL, as before
	// feature.CorrectedFunctions.
	keepMisfits bool
}

// jsonOptionsOf reads the options in argument i, which is 1 for to_json and 2 for from_json.
func jsonOptionsOf(name string, args []Expr, i int) (*jsonOptions, error) {
	opt, err := constOptions(name, args, i)
	if err != nil {
		return nil, err
	}

	o := &jsonOptions{
		read:  map[column.Kind]func(string) (column.Datum, bool, *Error){},
		write: map[column.Kind]func(column.Datum) (string, *Error){},
	}
	kinds := map[string][]column.Kind{
		"timestampformat":    {column.Timestamp},
		"timestampntzformat": {column.TimestampNTZ},
		"dateformat":         {column.Date},
	}

	for _, k := range slices.Sorted(maps.Keys(opt)) { // unordered: they are sorted here
		v := opt[k]
		switch {
		case k == "sortkeys":
			o.sorted = strings.EqualFold(v, "true")
		case k == "ignorenullfields":
			o.keepNulls = strings.EqualFold(v, "false")
		case kinds[k] == nil:
			// These options are accepted and ignored.
			if !slices.Contains([]string{"mode", "locale", "encoding", "primitivesasstring", "allowunquotedcontrolchars"}, k) {
				return nil, analysisErr("UNSUPPORTED_FEATURE", "0A000",
					"%s: the option %s is not known; there are timestampFormat, dateFormat, sortKeys and ignoreNullFields", name, k)
			}
		}

		for _, kind := range kinds[k] {
			if i == 1 { // to_json
				o.write[kind], err = patternWriter(name, v, column.Of(kind))
			} else {
				o.read[kind], err = newTextPattern(name, v, kind)
			}
			if err != nil {
				return nil, err
			}
		}
	}
	return o, nil
}

// order returns the indexes of a struct's fields in the order in which they are written.
func (o *jsonOptions) order(fields []column.Field) []int {
	out := make([]int, len(fields))
	for i := range out {
		out[i] = i
	}
	if o.sorted {
		lists.SortStable(out, func(a, b int) int { return strings.Compare(fields[a].Name, fields[b].Name) })
	}
	return out
}

// number formats a JSON number as Spark does, which has parsed it as a BIGINT or a DOUBLE.
func (n *jsonNode) number() string {
	if !strings.ContainsAny(n.text, ".eE") {
		return n.text
	}
	if v, err := strconv.ParseFloat(n.text, 64); err == nil {
		return javaDouble(v, false /* single */)
	}
	return n.text
}
