package semantics

import (
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
)

// reading identifies the newest of the rows of a group that pass a filter. Two aggregates with the same reading describe
// the same row: max_by(volts, time) FILTER (WHERE volts IS NOT NULL) is a value of it, and max(time) with that filter is
// its time. The zero value stands for no reading.
type reading struct {
	group  *plan.Aggregate
	filter string // the text of the FILTER, or ""
}

// readingOf returns the reading that an aggregate describes, if any, and whether the aggregate is that reading's time.
func readingOf(n *plan.Aggregate, call *plan.AggCall) (r reading, isTime bool) {
	name := call.Func.Name()
	if name != "max" && name != "max_by" {
		return reading{}, false
	}

	order := call.Args[len(call.Args)-1]
	if order.Type().Kind != column.Timestamp {
		return reading{}, false
	}

	r = reading{group: n}
	if call.Filter != nil {
		r.filter = call.Filter.String()
	}
	return r, call.Args[0].String() == order.String()
}

// inheritReading gives the result of a function the reading of its inputs. A value that is rounded or converted is as
// old as before. A choice between times, as of the earlier of two, dates the reading of its last alternative.
func (v *value) inheritReading(x expr.Expr, inputs []value) {
	last := inputs[len(inputs)-1]
	isChoice := expr.PassedOn(x) != nil && x.Type().Kind == column.Timestamp
	if (last.isReadingTime && isChoice) || (!last.isReadingTime && len(inputs) == 1) {
		v.reading = last.reading
		v.isReadingTime = last.isReadingTime
	}
}

// describeAges sets Newest and TimeColumn in the columns of a node.
func (t *tracer) describeAges(n plan.Node, columns []Column) {
	times := map[reading]string{}
	for i := range columns {
		if v := t.column(n, i); v.isReadingTime {
			times[v.reading] = columns[i].Name
			columns[i].Newest = v.reading.filter == ""
		}
	}

	for i := range columns {
		if v := t.column(n, i); v.reading.filter != "" && !v.isReadingTime {
			columns[i].TimeColumn = times[v.reading]
		}
	}
}
