package expr

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/engine/column"
	"signalbox/internal/civil"
)

// Step describes the times at which a step function of time changes its value, as the local date does at midnight.
// NewSpans cuts the time between two readings at these times.
type Step struct {
	// text describes the step, and identifies it among the steps of an expression.
	text string

	// searched means that next does a binary search, so the step should come after the others, which narrow its range.
	searched bool

	// next returns the first change after t and before to, or to if there is none.
	next func(t, to int64) int64
}

// Every returns a Step that changes at from, and at intervals of every µs before and after it.
func Every(every, from int64) Step {
	return Step{text: fmt.Sprintf("every %d from %d", every, from), next: func(t, to int64) int64 {
		return min(to, t-floorMod(t-from, every)+every)
	}}
}

// changeAt returns a Step that changes only once.
func changeAt(when int64) Step {
	return Step{text: fmt.Sprintf("at %d", when), next: func(t, to int64) int64 {
		if t < when {
			return min(to, when)
		}
		return to
	}}
}

// Steps lists the times at which e may change as the column time advances. Between these times e is constant, except
// where it depends on fractions of a second.
func Steps(e, time Expr) []Step {
	s := &stepList{time: time}
	s.add(e)
	return s.steps
}

// stepList collects the steps of an expression with respect to the column time.
type stepList struct {
	time  Expr
	steps []Step
}

func (s *stepList) isTime(e Expr) bool { return e.String() == s.time.String() }

// add adds the steps of e and its subexpressions.
func (s *stepList) add(e Expr) {
	args := e.Children()
	_, null := e.(*isNull)
	_, comparison := e.(*compare)

	switch {
	case len(args) == 0 || null: // neither a leaf nor a NULL test has steps
	case comparison && slices.ContainsFunc(args, s.isTime):
		s.addComparison(args)
	case isLocalTime(e):
		s.addZoneChanges(e)
		s.add(args[0])
	case smallestUnit(e) != "" && s.readsTime(args[0]):
		s.addRising(truncated(smallestUnit(e), args[0]))
	case s.isStepFunction(e):
		s.addRising(e)
	default:
		for _, a := range args {
			// An unknown function of the time is assumed to change at most once per second.
			if isTimestamp(a) && !isTimestamp(e) && s.readsTime(a) {
				a = truncated("SECOND", a)
			}
			s.add(a)
		}
	}
}

func isTimestamp(e Expr) bool {
	return e.Type().Kind == column.Timestamp || e.Type().Kind == column.TimestampNTZ
}

// readsTime reports whether e contains the time column.
func (s *stepList) readsTime(e Expr) bool {
	return s.isTime(e) || slices.ContainsFunc(e.Children(), s.readsTime)
}

// addComparison adds the steps of a comparison with the time. A comparison with a constant changes at that constant or
// one µs later, depending on the operator. Other values, such as the start of a tariff in a table, are assumed to fall
// on a full minute.
func (s *stepList) addComparison(args []Expr) {
	for _, a := range args {
		if d, constant := Constant(Fold(a)); constant {
			s.addOnce(changeAt(d.I))
			s.addOnce(changeAt(d.I + 1))
			return
		}
	}
	s.addOnce(Every(60*civil.Second, 0))
}

// addZoneChanges adds the transitions of the zone of e, which is a conversion to local time. Between transitions the
// local time rises.
func (s *stepList) addZoneChanges(e Expr) {
	args := e.Children()
	name, constant := Constant(Fold(args[1]))
	if !constant || !s.readsTime(args[0]) {
		return
	}

	level := e.(*scalar).level
	utc := asFunctionOf(args[0], s.time)
	s.addOnce(Step{text: "clocks of " + name.S, next: func(t, to int64) int64 {
		zoneLevel := newestLevel
		if level != nil {
			zoneLevel = *level
		}
		loc, found := location(name.S, zoneLevel)
		if !found {
			return to
		}

		now := utc(t)
		_, transition := time.UnixMicro(now).In(loc).ZoneBounds()
		if transition.IsZero() || transition.UnixMicro() <= now {
			return to
		}
		return min(to, t+transition.UnixMicro()-now)
	}})
}

// isStepFunction reports whether e rises with the time and changes at most about once per second.
func (s *stepList) isStepFunction(e Expr) bool {
	if e.Type().Kind.Storage() != column.StoreI64 {
		return false
	}
	// Follow the arguments with which e rises, which must lead to the time column.
	for arg := risingArg(e); ; arg = risingArg(arg) {
		if arg == nil {
			return false
		}
		if s.isTime(arg) {
			break
		}
	}

	// Sample e ten times over one arbitrary second.
	const sampleTime = 1_800_000_123_456_789
	value := asFunctionOf(e, s.time)
	changes := 0
	for t := int64(sampleTime); t < sampleTime+civil.Second; t += civil.Second / 10 {
		if value(t) != value(t+civil.Second/10) {
			changes++
		}
	}
	return changes <= 1
}

// addRising adds the steps of e, which rises with the time. It computes the changes if they are periodic, and otherwise
// finds them by binary search.
func (s *stepList) addRising(e Expr) {
	s.add(risingArg(e)) // for the transitions of a zone
	if every, x := periodOf(e); every > 0 && s.tracksTime(x) {
		s.addOnce(periodicStep(e, every, asFunctionOf(x, s.time)))
		return
	}

	value := asFunctionOf(e, s.time)
	s.addOnce(Step{text: e.String(), searched: true, next: func(t, to int64) int64 {
		was := value(t)
		if t+1 >= to || value(to-1) == was {
			return to
		}

		// Bisect between a time that still has the old value and one that has another.
		same := t
		other := to - 1
		for other-same > 1 {
			if half := same + (other-same)/2; value(half) == was {
				same = half
			} else {
				other = half
			}
		}
		return other
	}})
}

// tracksTime reports whether x advances at the same rate as the time column, except at the transitions of a zone.
func (s *stepList) tracksTime(x Expr) bool {
	args := x.Children()
	name := nameOf(x)
	if s.isTime(x) {
		return true
	}
	shifted := (name == "+" || name == "-") && isTimestamp(x) && args[1].Type().Kind == column.IntervalDT
	return (isLocalTime(x) || shifted) && s.tracksTime(args[0])
}

// periodOf returns x and the period in µs if e is date_trunc(unit, x) or the date of x. Such an e changes at the
// multiples of the period since 1970. The period is 0 for other expressions, and for units longer than a day or shorter
// than a second.
func periodOf(e Expr) (every int64, x Expr) {
	args := e.Children()
	switch {
	case nameOf(e) == "date_trunc":
		unit, _ := Constant(Fold(args[0]))
		periods := map[string]int64{
			"SECOND": civil.Second,
			"MINUTE": civil.Minute,
			"HOUR":   civil.Hour,
			"DAY":    24 * civil.Hour,
			"DD":     24 * civil.Hour,
		}
		return periods[strings.ToUpper(unit.S)], args[1]
	case nameOf(e) == "cast" && e.Type().Kind == column.Date && isTimestamp(args[0]):
		return 24 * civil.Hour, args[0]
	}
	return 0, nil
}

// periodicStep returns the Step of e, which changes whenever clock(t) reaches a multiple of every.
func periodicStep(e Expr, every int64, clock func(t int64) int64) Step {
	return Step{text: e.String(), next: func(t, to int64) int64 { return min(to, t-floorMod(clock(t), every)+every) }}
}

// floorMod returns how far t is past the last multiple of every, also for a negative t.
func floorMod(t, every int64) int64 {
	t %= every
	if t < 0 {
		t += every
	}
	return t
}

func (s *stepList) addOnce(x Step) {
	if !slices.ContainsFunc(s.steps, func(have Step) bool { return have.text == x.text }) {
		s.steps = append(s.steps, x)
	}
}

// smallestUnit returns the smallest unit of time on which e depends, if e extracts a part of a time or formats a time.
// Otherwise it returns "".
func smallestUnit(e Expr) string {
	args := e.Children()
	name := strings.TrimPrefix(nameOf(e), "extract_")
	switch name {
	case "second", "minute", "hour":
		return strings.ToUpper(name)
	case "date_format", "from_unixtime", "to_char", "to_varchar":
		pattern, constant := Constant(Fold(args[len(args)-1]))
		// The pattern letters with the finest resolution decide. An unknown pattern may show seconds.
		switch {
		case !constant || len(args) < 2 || strings.ContainsAny(pattern.S, "sSAnN"):
			return "SECOND"
		case strings.ContainsAny(pattern.S, "mI"):
			return "MINUTE"
		case strings.ContainsAny(pattern.S, "HhKkaB"):
			return "HOUR"
		}
		return "DAY"
	}

	if len(args) == 1 && (TimePart(e) >= 0 || (Repeats(e) && isDatetime(args[0].Type().Kind))) {
		return "DAY"
	}
	return ""
}

// truncated builds date_trunc(unit, x). A numeric x is taken as seconds since 1970.
func truncated(unit string, x Expr) Expr {
	if x.Type().Kind.IsNumeric() {
		x = MustCall("timestamp_seconds", x)
	}
	return MustCall("date_trunc", NewLiteral(column.Of(column.String), column.Str(unit)), x)
}

// MustCall is Call for arguments that are known to be valid. It panics on an error.
func MustCall(name string, args ...Expr) Expr {
	e, err := Call(name, args...)
	if err != nil {
		panic(err)
	}
	return e
}
