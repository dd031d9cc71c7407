package expr

import (
	"math"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/internal/lists"
)

// A span is the time between two consecutive readings of a device. Time-weighted aggregates add up a quantity over
// spans. A span may cross the boundary of a window or a group, so it is cut into parts, and each part becomes a row.
// For example, a counter that grows by 30 from 09:59 to 10:02 gives 10 to the hour from 09:00 and 20 to the hour from
// 10:00.

// SpanKind says what is added up over the time between two readings of a device.
type SpanKind uint8

// The kinds.
const (
	Growth SpanKind = iota // the increase of a counter; a counter that falls has restarted at 0
	State                  // the duration, if the condition was true at the earlier reading
	Area                   // the value times the seconds, with linear interpolation between the readings
	Steady                 // the value times the seconds, with the earlier value held until the next reading
)

// Span describes one quantity that is added up over the time between readings.
type Span struct {
	Kind    SpanKind
	Before  Expr // STRUCT<time, value, …> of the last earlier reading that has a value
	Value   Expr // the value of the current reading
	Modulus Expr // the value at which a counter wraps around to 0, or nil
	Whole   bool // the counter is an integer, so each part gets a whole amount
	Timed   bool // the duration is needed too, as for a rate
}

// SpanFields are the fields of each part that NewSpans returns.
var SpanFields = []column.Field{
	{Name: "at", Type: column.Of(column.Timestamp)},      // the start of the part
	{Name: "of", Type: column.Of(column.Int)},            // the number of its Span from 1, or 0 for the reading itself
	{Name: "amount", Type: column.Of(column.Double)},     // its share of the quantity
	{Name: "lasted", Type: column.Of(column.IntervalDT)}, // its duration
	{Name: "micros", Type: column.Of(column.BigInt)},     // its duration in µs
}

// maxSpanParts bounds the number of parts into which one span is cut. Beyond it, the oldest time is merged into one
// part.
const maxSpanParts = 100_000

// spanner computes the expression that NewSpans returns.
type spanner struct {
	spans []Span
	steps []Step // the times at which spans are cut
	uncut bool   // spans are not cut
}

// NewSpans returns an expression that gives an array of parts for each reading. The first element is the reading
// itself. For each Span, the time since the previous reading follows, cut at the steps.
//
// If whole is set, that time is not cut, and counts at the time of the current reading. Sessions need this, because a
// session that has ended accepts no more rows.
func NewSpans(time Expr, spans []Span, steps []Step, whole bool) Expr {
	steps = slices.Clone(steps)
	// Steps that need a search come last, because the other steps limit the range that they search.
	lists.SortStable(steps, func(a, b Step) int {
		switch {
		case a.searched == b.searched:
			return strings.Compare(a.text, b.text)
		case a.searched:
			return 1
		}
		return -1
	})

	// The steps are not expressions, so their description is an argument: equal strings must mean equal expressions.
	text := []string{}
	for _, s := range steps {
		text = append(text, s.text)
	}

	args := []Expr{time, NewLiteral(column.Of(column.String), column.Str(strings.Join(text, "; ")))}
	for _, s := range spans {
		if s.Modulus == nil {
			s.Modulus = nullOf(column.Of(column.Double))
		}
		args = append(args, s.Before, s.Value, s.Modulus)
	}

	evaluator := &spanner{spans: spans, steps: steps, uncut: whole}
	return &scalar{
		name:  "spans",
		args:  args,
		t:     column.ArrayOf(column.StructOf(SpanFields...)),
		nulls: true,
		eval:  evaluator.evalRow,
	}
}

func spanPart(at, of column.Datum, amount float64, lasted int64) column.Datum {
	return column.Datum{L: []column.Datum{at, of, column.F64(amount), column.I64(lasted), column.I64(lasted)}}
}

// evalRow computes the parts for one reading. The arguments are its time, the description of the steps, and then
// Before, Value and Modulus of each Span.
func (s *spanner) evalRow(a []column.Datum) (column.Datum, *Error) {
	out := []column.Datum{spanPart(a[0], column.I64(0), 0, 0)}
	var ends []int64
	var cutFrom int64
	for i := range s.spans {
		before := a[2+3*i]
		value := a[3+3*i]
		modulus := a[4+3*i]
		if a[0].Null || before.Null || value.Null || before.L[0].Null {
			continue
		}

		x := &s.spans[i]
		from := before.L[0].I
		to := a[0].I
		of := column.I64(int64(i + 1))
		sum := x.cumulative(before.L[1], value, modulus, from, to)
		switch {
		case x.Kind == State && before.L[1].I == 0:
			continue
		case s.uncut:
			out = append(out, spanPart(a[0], of, sum(to), to-from))
			continue
		case x.Kind == Growth && !x.Timed && sum(to) == 0:
			// A counter that has not grown needs no rows for the windows between the two readings.
			out = append(out, spanPart(before.L[0], of, 0, 0), spanPart(a[0], of, 0, 0))
			continue
		}

		// The cuts can usually be reused, because most readings have all values, so that all spans start at the same
		// time.
		if ends == nil || from != cutFrom {
			ends = s.partEnds(from, to)
			cutFrom = from
		}
		done := 0.0
		for _, end := range ends {
			upTo := sum(end)
			out = append(out, spanPart(column.I64(from), of, upTo-done, end-from))
			from = end
			done = upTo
		}
	}
	return column.Datum{L: out}, nil
}

// partEnds returns the end of each part of the time from one reading to the next.
func (s *spanner) partEnds(from, to int64) []int64 {
	ends := []int64{s.partEnd(from, to)}
	for end := ends[0]; end < to; ends = append(ends, end) {
		end = s.partEnd(end, to)
		// There are too many parts. Start again, with one long part followed by about as much time as was just cut.
		if len(ends) == maxSpanParts {
			ends = ends[:0]
			end = s.partEnd(to-(end-from), to)
		}
	}
	return ends
}

// partEnd returns the end of the part that starts at t, which is at most to.
func (s *spanner) partEnd(t, to int64) int64 {
	for _, x := range s.steps {
		to = x.next(t, to)
	}
	return to
}

// cumulative returns a function that gives the amount from the earlier reading up to a time t. The earlier reading has
// the value was at the time from, and the current one has the value is at the time to.
func (s *Span) cumulative(was, is, modulus column.Datum, from, to int64) func(t int64) float64 {
	width := float64(to - from)
	switch s.Kind {
	case State:
		return func(int64) float64 { return 0 }
	case Steady:
		return func(t int64) float64 { return was.F * float64(t-from) / 1e6 }
	case Area:
		return func(t int64) float64 {
			if t == from {
				return 0
			}
			// This is the area of the trapezoid from the earlier reading to t: its mean height times its width in
			// seconds.
			x := float64(t - from)
			return (was.F + (is.F-was.F)*x/width/2) * x / 1e6
		}
	}

	// A counter that has fallen was reset to 0, or has wrapped around at its modulus.
	growth := is.F - was.F
	if growth < 0 {
		growth = is.F
		if !modulus.Null {
			growth += modulus.F - was.F
		}
	}

	return func(t int64) float64 {
		switch {
		case t >= to:
			return growth
		case s.Whole:
			return math.Floor(growth * float64(t-from) / width)
		}
		return growth * float64(t-from) / width
	}
}
