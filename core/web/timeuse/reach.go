package timeuse

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
)

// nowTolerance allows for now() being the time of the last log entry, not that of the request.
const nowTolerance = time.Minute

// reachesOutside reports whether an expression asks about times that the range may have removed: it shifts a time,
// takes an age from min(time), or compares a time with one outside the range.
func (r Range) reachesOutside(e expr.Expr, in []timeValue) bool {
	args := e.Children()
	if slices.ContainsFunc(args, func(x expr.Expr) bool { return r.reachesOutside(x, in) }) {
		return true
	}
	if len(args) < 2 {
		return false
	}

	var filtered, extreme bool
	plan.EachColumn(e, func(i int) {
		filtered = filtered || len(in[i].tables) > 0
		extreme = extreme || in[i].extreme
	})

	op, _ := expr.OperatorOf(e)
	switch kind := e.Type().Kind; {
	case isTime(e.Type()):
		return filtered && (op == "+" || op == "-" || isCall(e, "date_add", "date_sub", "add_months", "timestampadd"))
	case extreme:
		return kind != column.String
	case kind == column.Boolean:
		return filtered && slices.ContainsFunc(args, r.isTimeOutside)
	}
	return false
}

// isTimeOutside reports whether an expression is a constant time outside the range.
func (r Range) isTimeOutside(e expr.Expr) bool {
	at, ok := constantTime(e)
	return ok && (at.Before(r.From.Add(-nowTolerance)) || at.After(r.End().Add(nowTolerance)))
}

func constantTime(e expr.Expr) (time.Time, bool) {
	if !isTime(e.Type()) || !plan.IsConstant(e) {
		return time.Time{}, false
	}

	e, err := expr.Cast(e, rowTime.Type(), false)
	if err != nil {
		return time.Time{}, false
	}
	d, err := expr.EvalDatum(e)
	return time.UnixMicro(d.I), err == nil && !d.Null
}

func isCall(e expr.Expr, names ...string) bool {
	if expr.Nodes(e, maxTimeExprNodes) > maxTimeExprNodes {
		return false
	}
	name, _, _ := strings.Cut(e.String(), "(")
	op, _ := expr.OperatorOf(e)
	return op == "" && slices.Contains(names, name)
}

// hasWholeCycles reports whether all keys that depend on time repeat in cycles, such as the hour of the day, and the
// range covers at least one whole cycle of each.
func (r Range) hasWholeCycles(keys []timeValue) bool {
	length := cmp.Or(r.To, r.Now).Sub(r.From) + time.Hour // allow for a change to daylight saving time
	return !slices.ContainsFunc(keys, func(k timeValue) bool {
		return len(k.tables) > 0 && (k.cycle == 0 || k.cycle > length)
	})
}

// cycleOf returns the period after which an expression repeats. ok is false if it also depends on time in a way that
// does not repeat.
func cycleOf(e expr.Expr, in []timeValue) (cycle time.Duration, ok bool) {
	const day = 24 * time.Hour
	if i, plain := expr.ColumnOrdinal(e); plain {
		return in[i].cycle, in[i].cycle > 0 || len(in[i].tables) == 0
	}

	// formatsOnly reports whether e is a date_format whose pattern has only the given letters and separators.
	formatsOnly := func(letters string) bool {
		if len(expr.CallArgs(e, "date_format")) < 2 {
			return false
		}
		pattern, constant := expr.Constant(e.Children()[1])
		return constant && strings.Trim(pattern.S, letters+"0:. ") == ""
	}

	switch {
	case isCall(e, "hour", "minute") || formatsOnly("Hhma"):
		return day, true
	case isCall(e, "dayofweek", "weekday", "dayname") || formatsOnly("HhmaE"):
		return 7 * day, true
	}

	for _, x := range e.Children() {
		own, ok := cycleOf(x, in)
		if !ok {
			return 0, false
		}
		cycle = max(cycle, own)
	}
	return cycle, true
}
