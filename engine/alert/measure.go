package alert

import (
	"math"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/column/decimal"
	"signalbox/engine/sql"
)

// measure returns the expression that a rule measures and the threshold that it is compared with. Both come from the
// first comparison that must hold for expr to be true: for "temp > 8 AND door = 'shut'" they are temp and 8. A rule
// with an explicit value has a threshold only if expr compares that same column. Either result is nil if the rule has
// no obvious one.
func measure(r *Rule) (value, limit sql.Expr) {
	if e, err := sql.ParseExpr(r.Expr); err == nil {
		value, limit = compared(e)
	}
	if r.Value == "" {
		return value, limit
	}

	own, err := sql.ParseExpr(r.Value)
	if err != nil || bareColumn(own) == "" || bareColumn(own) != bareColumn(value) {
		limit = nil
	}
	return own, limit
}

// compared returns the measured side and the threshold of the first suitable inequality in a conjunction.
func compared(e sql.Expr) (value, limit sql.Expr) {
	b, ok := e.(*sql.Binary)
	if !ok {
		return nil, nil
	}
	switch b.Op {
	case "and":
		value, limit = compared(b.L)
		if value != nil {
			return value, limit
		}
		return compared(b.R)
	case "<", "<=", ">", ">=":
		value = b.L
		limit = b.R
		if !measured(value) {
			value, limit = limit, value
		}
		if _, span := limit.(*sql.Interval); !span && measured(value) {
			return value, limit
		}
	}
	return nil, nil
}

// measured reports whether an operand reads at least one column, and contains no function call or subquery.
func measured(e sql.Expr) bool {
	columns := 0
	pure := true
	sql.Walk(e, func(n sql.Node) bool {
		switch n.(type) {
		case *sql.Ident:
			columns++
		case *sql.Call, *sql.ScalarSubquery:
			pure = false
		}
		return pure
	})
	return columns > 0 && pure
}

// bareColumn returns the lower-case name of the column if the expression is just a column, and "" otherwise.
func bareColumn(e sql.Expr) string {
	if id, ok := e.(*sql.Ident); ok {
		return strings.ToLower(id.Parts[len(id.Parts)-1])
	}
	return ""
}

// Measures returns the lower-case name of the column that a rule measures, or "" if it does not measure a plain column.
func (r *Rule) Measures() string {
	value, _ := measure(r)
	return bareColumn(value)
}

// Tables returns the streams and tables that a rule reads, in lower case. air$late counts as air.
func (r *Rule) Tables() (names []string) {
	relation, err := sql.ParseRelation(r.From)
	if err != nil { // A message may be about a rule that was dropped.
		return nil
	}

	sql.Walk(relation, func(n sql.Node) bool {
		if t, ok := n.(*sql.Table); ok {
			name, _, _ := strings.Cut(t.Name, "$")
			names = append(names, strings.ToLower(name))
		}
		return true
	})
	return names
}

// Reads reports whether the rule's FROM clause names the given stream or table.
func (r *Rule) Reads(name string) (found bool) {
	if relation, err := sql.ParseRelation(r.From); err == nil {
		sql.Walk(relation, func(n sql.Node) bool {
			t, isTable := n.(*sql.Table)
			found = found || (isTable && strings.EqualFold(t.Name, name))
			return true
		})
	}
	return found
}

// NamesRead lists the identifiers that the conditions of a rule depend on, sorted and in lower case. It includes those
// in the FROM clause, because they select the row of a joined table or rename a column.
func (r *Rule) NamesRead() (names []string) {
	collect := func(n sql.Node) bool {
		switch n := n.(type) {
		case *sql.Ident:
			names = append(names, n.Parts...)
		case *sql.Join:
			names = append(names, n.Using...)
		}
		return true
	}

	for _, text := range []string{r.Expr, r.Resolve} {
		if e, err := sql.ParseExpr(text); err == nil {
			sql.Walk(e, collect)
		}
	}
	if from, err := sql.ParseRelation(r.From); err == nil {
		sql.Walk(from, collect)
	}

	for i := range names {
		names[i] = strings.ToLower(names[i])
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// TraceMinutes is how far back a Trace goes.
const TraceMinutes = 60

// maxTraces limits the number of traces in a keyGroup, which take about 500 bytes each. Further alerts have no trace.
const maxTraces = 10_000

// Trace holds the recent values that a rule measured for one alert: the minimum and maximum of each minute. It is for
// charts and is not replicated, so it is empty after a restart.
type Trace struct {
	newest int64                  // the latest minute, counted from 1970; 0 if the trace is empty
	values [TraceMinutes]extremes // a ring buffer, indexed by minute
}

const minute = 60 * 1_000_000 // µs

// extremes are a minimum and a maximum, in order of arrival.
type extremes [2]float32

var noExtremes = extremes{float32(math.NaN()), float32(math.NaN())}

func (e *extremes) empty() bool { return math.IsNaN(float64(e[0])) }

func (e *extremes) add(v float32) {
	switch {
	case v > e[0] && v > e[1]:
		*e = extremes{min(e[0], e[1]), v}
	case v < e[0] && v < e[1]:
		*e = extremes{max(e[0], e[1]), v}
	case e.empty():
		*e = extremes{v, v}
	}
}

// Add records the value v at a time in µs. A value older than the whole trace is ignored unless it is live. In that
// case a clock was set back, and the trace starts again.
func (t *Trace) Add(at int64, v float64, live bool) {
	m := at / minute
	switch gap := m - t.newest; {
	case gap <= -TraceMinutes && !live:
		return
	case gap >= TraceMinutes, gap <= -TraceMinutes: // the latter when a clock was set back
		for i := range t.values {
			t.values[i] = noExtremes
		}
		t.newest = m
	default:
		for ; t.newest < m; t.newest++ {
			t.values[(t.newest+1)%TraceMinutes] = noExtremes
		}
	}

	t.values[m%TraceMinutes].add(float32(v))
}

// Each calls f in order with the start of each minute that has a value. It calls f twice for a minute whose minimum and
// maximum differ.
func (t *Trace) Each(f func(at int64, v float64)) {
	if t.newest == 0 {
		return // nothing was measured
	}

	for m := t.newest - TraceMinutes + 1; m <= t.newest; m++ {
		e := t.values[m%TraceMinutes]
		if e.empty() {
			continue
		}
		f(m*minute, float64(e[0]))
		if e[1] != e[0] {
			f(m*minute, float64(e[1]))
		}
	}
}

// numberAt returns row i as a number, and whether it is a finite one.
func numberAt(value *column.Column, i int) (v float64, finite bool) {
	if !value.Type.Kind.IsNumeric() || value.IsNull(i) {
		return 0, false
	}
	switch value.Type.Kind.Storage() {
	case column.StoreF64:
		v = value.F64[i]
	case column.StoreI64:
		v = float64(value.I64[i])
	default:
		v = decimal.Float(value.Dec[i], int(value.Type.Scale))
	}
	return v, v-v == 0 // v-v is NaN for NaN and infinities
}

// trace adds the value of row i to the Trace of key k.
func (r *ruleState) trace(k int32, value *column.Column, i int, at int64, live bool) {
	v, finite := numberAt(value, i)
	if !finite || at < TraceMinutes*minute {
		return
	}
	if t := r.traceFor(k); t != nil {
		t.Add(at, v, live)
	}
}

// Trace returns what a rule measured for the alert with these labels.
func (s *Set) Trace(group, rule string, labels []Label) (t Trace, ok bool) {
	for _, r := range s.rules {
		if r.def.Group != group || r.def.Name != rule {
			continue
		}

		var packed []byte
		for _, name := range r.def.by {
			v := ""
			for _, l := range labels {
				if l.Name == name {
					v = l.Value
				}
			}
			if v == "" { // NULL
				packed = append(packed, 0)
				continue
			}
			packed = pack(packed, v)
		}

		if at, found := r.group.index[string(packed)]; found && r.group.traces[at].newest != 0 {
			return r.group.traces[at], true
		}
	}
	return Trace{}, false
}

// TestsForNull reports whether a condition of the rule can tell NULL from other values.
func (r *Rule) TestsForNull() bool { return testsForNull(r.Expr) || testsForNull(r.Resolve) }

// nullFunctions are the functions through which a condition can tell NULL from other values.
var nullFunctions = []string{"coalesce", "equal_null", "ifnull", "isnotnull", "isnull", "nvl", "nvl2", "zeroifnull"}

func testsForNull(condition string) (found bool) {
	e, err := sql.ParseExpr(condition)
	if err != nil {
		return false
	}

	sql.Walk(e, func(n sql.Node) bool {
		switch n := n.(type) {
		case *sql.IsNull, *sql.IsDistinct, *sql.IsBool:
			found = true
		case *sql.Binary:
			found = found || n.Op == "<=>"
		case *sql.Call:
			found = found || slices.Contains(nullFunctions, n.Name)
		}
		return !found
	})
	return found
}
