package series

import (
	"slices"
	"strings"

	"signalbox/core/web/semantics"
	"signalbox/engine/column"
	"signalbox/internal/errcode"
)

// layout assigns the columns of a result to the parts of a chart.
type layout struct {
	categorical bool // the x axis has categories instead of times
	x           int  // the ordinal of the x column; -1 for a pie
	xKind       column.Kind
	xName       string
	// xFacts says whether the x column has wall times or labels periods.
	xFacts semantics.Facts

	numbers []int // the ordinals of the columns whose values are drawn
	names   []int // the ordinals of the columns whose values name a series
	// drawsKeys is set if numbers includes extra keys, which could be part of the series' names instead. See
	// Options.splitByExtraKeys.
	drawsKeys bool
}

// layoutOf assigns the columns of s to the parts of the chart. It fails if they do not suit the chart's type.
func (o Options) layoutOf(s *column.Schema) (layout, error) {
	t := o.Type
	fields := s.Fields

	// The x axis is the first time column, or else a category.
	l := layout{x: slices.IndexFunc(fields, func(f column.Field) bool { return f.Type.Kind == column.Timestamp })}
	if l.x < 0 && t != "" && t != Pie {
		l.x = slices.IndexFunc(fields, func(f column.Field) bool { return isWallTime(f.Type.Kind) })
	}
	l.categorical = l.x < 0
	if l.categorical && t == Heatmap {
		l.x = 0
	} else if l.categorical && t != Pie {
		l.x = t.categoryOf(fields)
	}

	// last is the ordinal of the last column other than x. In a States chart, a heat map or a pie, it has the values,
	// and the columns before it name the series.
	last := len(fields) - 1
	if last == l.x {
		last--
	}

	// If a States chart ends with a boolean, each boolean column is a lane of its own. If it ends with another state,
	// the booleans before it are part of the lane's name.
	flags := t == States && last >= 0 && fields[last].Type.Kind == column.Boolean
	for i, f := range fields {
		kind := f.Type.Kind
		onlyNames := t == States || t == Heatmap || t == Pie
		switch {
		case i == l.x:
			l.xName = f.Name
			l.xKind = kind
		case t.isValue(kind) && (!onlyNames || i == last || (flags && kind == column.Boolean)):
			l.numbers = append(l.numbers, i)
		case kind == column.String || onlyNames:
			l.names = append(l.names, i)
		}
	}

	if columns := o.columns(); len(columns) == len(fields) {
		l.useFacts(columns, fields, o)
	}

	if !l.suits(t) {
		return l, errcode.Errorf(errcode.Invalid, "a %s needs %s", strings.TrimSpace(string(t)+" chart"), requiredColumns[t])
	}
	for _, name := range o.Right {
		if !slices.ContainsFunc(l.numbers, func(i int) bool { return fields[i].Name == name }) {
			return l, errcode.Errorf(errcode.Invalid, "the right axis lists %s, which is not a numeric column", name)
		}
	}
	return l, nil
}

// useFacts moves the integer columns that are device keys from l.numbers to l.names, unless the chart has nothing else
// to draw. For example, a bus_id then names a series instead of being drawn as one.
func (l *layout) useFacts(columns []semantics.Column, fields []column.Field, o Options) {
	if l.x >= 0 {
		l.xFacts = columns[l.x].Facts
	}

	var keys, extraKeys, values []int
	for _, i := range l.numbers {
		isKey := columns[i].DeviceKey != "" && fields[i].Type.Kind.IsIntegral()
		switch {
		case !isKey || slices.Contains(o.Right, fields[i].Name):
			values = append(values, i)
		case columns[i].ExtraKey && !o.splitByExtraKeys:
			extraKeys = append(extraKeys, i)
		default:
			keys = append(keys, i)
		}
	}

	l.drawsKeys = len(extraKeys) > 0 && len(values) > 0
	if drawn := append(values, extraKeys...); len(drawn) > 0 {
		l.numbers = slices.Sorted(slices.Values(drawn))
		l.names = slices.Sorted(slices.Values(append(l.names, keys...)))
	}
}

func (l layout) suits(t Type) bool {
	switch {
	case len(l.numbers) == 0:
		return false
	case t.holdsValues():
		return !l.categorical
	case t == Pie:
		return l.categorical && len(l.names) > 0
	}
	return t != Heatmap || len(l.names) > 0
}

func (t Type) isValue(k column.Kind) bool {
	switch t {
	case "":
		return k.IsNumeric()
	case States:
		return k.IsNumeric() || k == column.String || k == column.Boolean
	}
	return k.IsNumeric() || k == column.IntervalDT || k == column.Boolean
}

func isWallTime(k column.Kind) bool { return k == column.Date || k == column.TimestampNTZ }

// categoryOf picks the first column that is not a number. A leading integer, such as a stop or an hour, takes
// precedence if the last column is a number too.
func (t Type) categoryOf(fields []column.Field) int {
	if len(fields) > 1 && fields[0].Type.Kind.IsIntegral() && t.isValue(fields[len(fields)-1].Type.Kind) {
		return 0
	}
	return max(0, slices.IndexFunc(fields, func(f column.Field) bool { return !f.Type.Kind.IsNumeric() }))
}
