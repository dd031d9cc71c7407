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
	Kind SpanKind
	// Before has the time, the value and any further columns of the last earlier reading that has a value. It is either
	// one STRUCT of them, or an expression for each.
	Before []Expr

	Value   Expr // the value of the current reading
	Modulus Expr // the value at which a counter wraps around to 0, or nil
	Whole   bool // the counter is an integer, so each part gets a whole amount
	Timed   bool // the duration is needed too, as for a rate
}

// Earlier returns member i of Before.
func (s *Span) Earlier(i int) Expr {
	if len(s.Before) == 1 {
		return NewField(s.Before[0], i)
	}
	return s.Before[i]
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
		args = append(args, s.Before[:min(2, len(s.Before))]...)
		args = append(args, s.Value, s.Modulus)
	}

	evaluator := &spanner{spans: spans, steps: steps, uncut: whole}
	return &scalar{
		name:    "spans",
		args:    args,
		t:       column.ArrayOf(column.StructOf(SpanFields...)),
		nulls:   true,
		eval:    evaluator.evalRow,
		spanner: evaluator,
	}
}

// spanPart holds the values of SpanFields. at is NULL only for a reading without a time.
type spanPart struct {
	at     int64
	noTime bool
	of     int32
	amount float64
	lasted int64
}

// evalRow computes the parts for one reading as an array.
func (s *spanner) evalRow(a []column.Datum) (column.Datum, *Error) {
	box := func(p spanPart) column.Datum {
		at := column.Datum{I: p.at, Null: p.noTime}
		lasted := column.I64(p.lasted)
		return column.Datum{L: []column.Datum{at, column.I64(int64(p.of)), column.F64(p.amount), lasted, lasted}}
	}
	return column.Datum{L: lists.Map(s.appendParts(nil, new([]int64), a), box)}, nil
}

// appendParts appends the parts of one reading to out. The arguments are its time, the description of the steps, and
// then Before, Value and Modulus of each Span. scratch is memory to reuse.
func (s *spanner) appendParts(out []spanPart, scratch *[]int64, a []column.Datum) []spanPart {
	to := a[0].I
	out = append(out, spanPart{at: to, noTime: a[0].Null})
	if a[0].Null {
		return out
	}

	var ends []int64
	var cutFrom int64
	a = a[2:]
	for i := range s.spans {
		x := &s.spans[i]
		width := min(2, len(x.Before))
		before, value, modulus := a[:width], &a[width], &a[width+1]
		a = a[width+2:]
		if width == 1 && !before[0].Null {
			before = before[0].L
		}
		if before[0].Null || value.Null {
			continue
		}

		from := before[0].I
		of := int32(i + 1)
		sum := x.between(from, to, before[1].F, value.F, modulus)
		switch {
		case x.Kind == State && before[1].I == 0:
			continue
		case s.uncut:
			out = append(out, spanPart{at: to, of: of, amount: sum.upTo(to), lasted: to - from})
			continue
		case x.Kind == Growth && !x.Timed && sum.upTo(to) == 0:
			// A counter that has not grown needs no rows for the windows between the two readings.
			out = append(out, spanPart{at: from, of: of}, spanPart{at: to, of: of})
			continue
		}

		// The cuts can usually be reused, because most readings have all values, so that all spans start at the same
		// time.
		if ends == nil || from != cutFrom {
			ends = s.partEnds(*scratch, from, to)
			*scratch = ends
			cutFrom = from
		}
		done := 0.0
		for _, end := range ends {
			upTo := sum.upTo(end)
			out = append(out, spanPart{at: from, of: of, amount: upTo - done, lasted: end - from})
			from = end
			done = upTo
		}
	}
	return out
}

// partEnds returns the end of each part of the time from one reading to the next, in the memory of ends.
func (s *spanner) partEnds(ends []int64, from, to int64) []int64 {
	ends = append(ends[:0], s.partEnd(from, to))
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

// spanSum is the quantity of a Span between two readings. The earlier one has the value was at the time from, and the
// current one has the value is at the time to.
type spanSum struct {
	*Span
	from, to int64
	was, is  float64
	growth   float64 // of a counter
}

func (s *Span) between(from, to int64, was, is float64, modulus *column.Datum) spanSum {
	// A counter that has fallen was reset to 0, or has wrapped around at its modulus.
	growth := is - was
	if growth < 0 {
		growth = is
		if !modulus.Null {
			growth += modulus.F - was
		}
	}
	return spanSum{Span: s, from: from, to: to, was: was, is: is, growth: growth}
}

// upTo returns the amount from the earlier reading up to the time t.
func (s *spanSum) upTo(t int64) float64 {
	width := float64(s.to - s.from)
	x := float64(t - s.from)
	switch {
	case s.Kind == State, s.Kind == Area && t == s.from:
		return 0
	case s.Kind == Steady:
		return s.was * x / 1e6
	case s.Kind == Area:
		// This is the area of the trapezoid from the earlier reading to t: its mean height times its width in seconds.
		return (s.was + (s.is-s.was)*x/width/2) * x / 1e6
	case t >= s.to:
		return s.growth
	case s.Whole:
		return math.Floor(s.growth * x / width)
	}
	return s.growth * x / width
}
