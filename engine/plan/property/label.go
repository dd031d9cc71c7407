package property

import (
	"time"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/internal/civil"
)

// A label (Time.Label) is an expression that computes a column from one time, such as to_date(time). It can be any
// function, so this file finds its properties by evaluating it at sample times.

// probe is the first sample time. It lies in a 31-day month of a leap year, far from changes of daylight saving time.
var probe = time.Date(2024, 8, 14, 10, 17, 23, 123_456_000, time.UTC).UnixMicro()

// NewTime describes a column that is a time itself.
func NewTime(base Value, t column.Type) Time {
	return Time{Label: expr.NewColumn(0, "time", t), Base: base}
}

// SameLabel reports whether two columns are computed from their times by the same expression, or both have no label.
func (t Time) SameLabel(other Time) bool {
	if t.Label == nil || other.Label == nil {
		return t.Label == nil && other.Label == nil
	}
	return t.Label.String() == other.Label.String()
}

// at evaluates the label for a base time in µs. It returns NULL if the evaluation fails.
func (t Time) at(base int64) column.Datum {
	value, err := expr.EvalDatum(expr.Rewrite(t.Label, func(e expr.Expr) expr.Expr {
		if _, isBase := expr.ColumnOrdinal(e); isBase {
			return expr.NewLiteral(e.Type(), column.I64(base))
		}
		return e
	}))
	if err != nil {
		return column.NullDatum
	}
	return value
}

// Rises reports whether the column grows with time, as a date does. An hour or a weekday does not, because it wraps
// around.
func (t Time) Rises() bool {
	// Each field of the calendar below the year wraps around within these steps, or does not change.
	const steps, step = 12, 400*civil.Day + int64((7*time.Hour+13*time.Minute)/time.Microsecond)

	if t.Label == nil {
		return false
	}

	before := t.at(probe)
	for i := range int64(steps) {
		value := t.at(probe + (i+1)*step)
		rose := value.I > before.I || value.S > before.S
		if before.Null || value.Null || !rose {
			return false
		}
		before = value
	}
	return true
}

// Step returns how long (µs) a column that Rises keeps its value, such as a day for a date. It returns 0 if the value
// changes every µs.
func (t Time) Step() int64 {
	value := t.at(probe)

	// reach returns the distance from probe to the nearest time with another value, in the direction 1 or -1.
	reach := func(direction int64) int64 {
		return civil.Reach(1000*civil.Day, func(distance int64) bool {
			other := t.at(probe + direction*distance)
			return other.I == value.I && other.S == value.S
		})
	}

	if step := reach(-1) + reach(1) - 1; step > 1 {
		return step
	}
	return 0
}
