package series

import (
	"errors"
	"fmt"
	"slices"

	"signalbox/engine/column"
)

// Type is a kind of chart. Without one, the columns decide between lines and bars.
type Type string

// The types.
const (
	Line    Type = "line"
	Steps   Type = "steps"
	Bars    Type = "bars"
	States  Type = "states"
	Heatmap Type = "heatmap"
	Pie     Type = "pie"
)

// requiredColumns describes the columns that each type requires, for error messages.
var requiredColumns = map[Type]string{
	"":      "a TIMESTAMP or a category, and a numeric column, as in SELECT start, route, passengers_max FROM route_load",
	Line:    "a time or a category, and a numeric column, as in SELECT time, freezer, celsius",
	Steps:   "a time and a numeric column, as in SELECT time, room, setpoint",
	Bars:    "a time or a category, and a numeric column, as in SELECT day, inverter, kwh",
	States:  "a time and, last, a state, as in SELECT time, machine, state",
	Heatmap: "a time or a category, a row name and, last, a numeric column, as in SELECT hour, route, passengers",
	Pie:     "a name and a numeric column but no timestamp, as in SELECT reason, sum(minutes)",
}

// holdsValues reports whether, in this type of chart, a value lasts until the next one.
func (t Type) holdsValues() bool { return t == Steps || t == States }

// Check returns an error if the options are unknown or contradict each other.
func (o Options) Check() error {
	switch {
	case requiredColumns[o.Type] == "":
		return fmt.Errorf("unknown type %q; write line, steps, bars, states, heatmap or pie", o.Type)
	case o.Stack && o.Type != Line && o.Type != Bars:
		return errors.New("stack needs the type line or bars")
	case len(o.Right) > 0 && slices.Contains([]Type{States, Heatmap, Pie}, o.Type):
		return fmt.Errorf("the type %s has no right axis", o.Type)
	case o.Summarize && slices.Contains([]Type{States, Heatmap, Pie}, o.Type):
		return fmt.Errorf("the type %s has no legend of values", o.Type)
	case len(o.Only) > MaxSeries:
		return fmt.Errorf("select at most %d series, not %d", MaxSeries, len(o.Only))
	}
	return nil
}

// Fits returns an error if rows with these columns cannot be charted.
func (o Options) Fits(s *column.Schema) error {
	_, err := o.layoutOf(s)
	return err
}
