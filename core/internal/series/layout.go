package series

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/errcode"
)

// layout assigns the columns of a result to the parts of a chart.
type layout struct {
	bars           bool
	x              int
	xName          string
	numbers, names []int
}

// Check returns an error if rows with these columns cannot be charted.
func Check(s *column.Schema) error {
	_, err := layoutOf(s)
	return err
}

func layoutOf(s *column.Schema) (layout, error) {
	l := layout{x: slices.IndexFunc(s.Fields, func(f column.Field) bool { return f.Type.Kind == column.Timestamp })}
	if l.x < 0 {
		l.bars = true
		l.x = categoryOf(s.Fields)
	}
	for i, f := range s.Fields {
		switch {
		case i == l.x:
			l.xName = f.Name
		case f.Type.Kind.IsNumeric():
			l.numbers = append(l.numbers, i)
		case f.Type.Kind == column.String:
			l.names = append(l.names, i)
		}
	}
	if len(l.numbers) == 0 {
		return l, errcode.Errorf(errcode.Invalid, "a chart needs a TIMESTAMP or a category, and a numeric column, "+
			"as in SELECT start, route, passengers_max FROM route_load")
	}
	return l, nil
}

// categoryOf picks the first column that is not a number. A leading integer, such as a stop or an hour, takes
// precedence if the last column is a number too.
func categoryOf(fields []column.Field) int {
	if len(fields) > 1 && fields[0].Type.Kind.IsIntegral() && fields[len(fields)-1].Type.Kind.IsNumeric() {
		return 0
	}
	return max(0, slices.IndexFunc(fields, func(f column.Field) bool { return !f.Type.Kind.IsNumeric() }))
}
