package analyze

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
)

// groupColumns are the ordinals of the columns that GROUP BY reads, and of those that it uses as names; see namesIn.
type groupColumns struct{ read, names []int }

// deviceKey returns the columns of a relation that identify a device: the declared key of its stream, or the grouping keys
// of the aggregation that it comes from. For a stream without a key it guesses one; see assumedKey.
//
// time is the ordinal of the time column. onlyCounters is set if all time-weighted aggregates of the query are counter
// functions.
//
// instrument is the column that withInstrument has appended, or -1.
func (a *analyzer) deviceKey(r *rel, time int, groups groupColumns, onlyCounters bool) (key []expr.Expr, instrument int) {
	instrument = -1
	from, _ := sourceOf(r.node, time)

	var by []int
	switch from := from.(type) {
	case *plan.Aggregate:
		for i := range r.attrs {
			n, k := sourceOf(r.node, i)
			isGroupKey := n == plan.Node(from) && k < len(from.Keys)
			if isGroupKey && k != from.EventKey && k != from.Window {
				by = append(by, i)
			}
		}
	case *plan.Scan:
		known, _ := a.cat.Relation(from.Table)
		for i := range r.attrs {
			n, at := sourceOf(r.node, i)
			isColumn := func(k string) bool { return strings.EqualFold(k, from.Out.Fields[at].Name) }
			if n == plan.Node(from) && slices.ContainsFunc(known.Key, isColumn) {
				by = append(by, i)
			}
		}
		if len(by) == 0 || len(by) < len(known.Key) {
			// No key was declared, or the relation lacks some of its columns.
			by = a.assumedKey(r, from, groups.read)
		} else if known.Recorded || (known.Certified && a.corrects(feature.SeparateSeries)) {
			declared := a.withChannels(r, from, by, groups)
			by = a.withInstrument(r, from, declared, onlyCounters)
			if len(by) > len(declared) {
				instrument = by[len(declared)]
			}
		}
	default:
		by = groups.read
	}

	return lists.Map(by, r.column), instrument
}

// withChannels extends a key by the GROUP BY columns that may name a part of a device, such as a door with its own
// counter. Unless such a column is named like a device, this is a guess. An ad hoc query then gets a notice. A continuous
// query is refused, because nobody would see a notice beside its stored rows.
func (a *analyzer) withChannels(r *rel, from *plan.Scan, key []int, groups groupColumns) []int {
	for _, g := range groups.read {
		name := r.attrs[g].name
		subject := strings.TrimSuffix(strings.TrimSuffix(strings.ToLower(name), "_id"), "_name")
		isName := slices.Contains(groups.names, g) && !isMeasured(r, g)
		if !isName || slices.Contains(key, g) || namesChangingValue(subject) {
			continue
		}

		if from.Stream && !namesDevice(subject, from.Table) {
			panic(fail(a.positions[from], "AMBIGUOUS_SERIES", "42000", "the key of %[2]s lacks `%[1]s`, so it is unclear which "+
				"readings a time-weighted aggregate connects. If each %[1]s measures on its own, add it to the key, or group by a "+
				"subquery's %[1]s AS %[1]s_sensor. If a device has one %[1]s at a time, group by a subquery's %[1]s AS %[1]s_state",
				name, from.Table))
		}
		key = append(key, g)
		if from.Stream {
			continue // the name has said it, perhaps because the error above asked for that
		}
		a.notices = append(a.notices, fmt.Sprintf("Each %[1]s of a device counts as a series of its own, so totals are "+
			"too high if a device returns to an earlier %[1]s. If it can, group by a subquery's %[1]s AS %[1]s_state; "+
			"otherwise add %[1]s to the stream's key", name))
	}
	return key
}

// namesIn returns the columns that an expression uses as names: strings, and integers that it keeps or only spells out, as
// concat('door ', n) does. A number that it computes with, as in floor(speed / 10), is a measurement.
func namesIn(e expr.Expr) (columns []int) {
	if c, plain := expr.ColumnOrdinal(e); plain {
		if kind := e.Type().Kind; kind == column.String || kind.IsIntegral() {
			return []int{c}
		}
		return nil
	}

	for _, arg := range e.Children() {
		if arg != nil && (holdsText(e) || slices.Contains(expr.PassedOn(e), arg)) {
			columns = append(columns, namesIn(arg)...)
		}
	}
	return columns
}

// holdsText reports whether an expression or a part of it is a string.
func holdsText(e expr.Expr) bool {
	return e != nil && (e.Type().Kind == column.String || slices.ContainsFunc(e.Children(), holdsText))
}

// isMeasured reports whether a subquery has computed a column from measurements alone, as it does a band of speeds.
func isMeasured(r *rel, i int) bool {
	from, made, _ := plan.Origin(r.node, r.column(i))
	if from == nil {
		return false
	}

	mayHoldName := func(c int) bool {
		kind := from.Schema().Fields[c].Type.Kind
		return !kind.IsNumeric() && kind != column.Boolean && kind != column.Timestamp
	}
	return len(namesIn(made)) == 0 && !slices.ContainsFunc(expr.Columns(nil, made), mayHoldName)
}

// withInstrument handles a key that may name a place with several devices, such as a house with two meters.
//
// The first column that names a device is appended to the key if it is a meter, or a sensor in a query that only sums
// counters. Any other such column may be the gateway that received the reading, or one of two sensors that observe the
// same state, so it only causes a notice. The same holds for a meter or sensor that comes after a key column that names
// a device.
func (a *analyzer) withInstrument(r *rel, from *plan.Scan, key []int, onlyCounters bool) []int {
	isFirst := true
	for i, at := range r.attrs {
		subject, hasID := strings.CutSuffix(strings.ToLower(at.name), "_id")
		isName := at.typ.Kind == column.String || (hasID && at.typ.Kind.IsIntegral())
		source, _ := sourceOf(r.node, i)
		if at.hidden || source != plan.Node(from) {
			continue
		}

		isInstrument := subject == "meter" || subject == "sensor"
		switch {
		case !namesDevice(at.name, from.Table) || namesChangingValue(subject):
			// The column does not name a device.
		case slices.Contains(key, i) && isInstrument:
			// The key already tells meters or sensors apart.
			return key
		case slices.Contains(key, i):
			isFirst = false
		case !isName:
			// The column has a type that cannot hold a name or an ID.
		case isFirst && (subject == "meter" || (subject == "sensor" && onlyCounters)):
			a.notices = append(a.notices, instrumentNotice(at.name, from))
			return append(key, i)
		case isFirst || isInstrument:
			a.notices = append(a.notices, fmt.Sprintf("Readings with different values of %[1]s count as one series, "+
				"because the key of %[2]s lacks it. If each %[1]s measures on its own, the result is wrong: add %[1]s to the "+
				"key or to GROUP BY. Otherwise read %[2]s through a subquery without %[1]s", at.name, from.Table))
			return key
		}
	}
	return key
}

// instrumentNotice says that a column outside the key separates series. Only an ad hoc query can look ahead to see where
// the readings without a value there belong; see plan.Analytic.OptionalLastKey.
func instrumentNotice(name string, from *plan.Scan) string {
	unnamed := "Where a key has only one %[1]s, readings without one count for it if they fit its counter"
	if from.Stream {
		unnamed = "Readings without a %[1]s are one more series"
	}
	return fmt.Sprintf("Each %[1]s counts as a series of its own, although the key of %[2]s lacks it. "+unnamed+". "+
		"To keep them all apart, add %[1]s to the key; to keep none apart, read %[2]s through a subquery without %[1]s",
		name, from.Table)
}

// sourceOf traces column i of n down to the Scan or Aggregate that it comes from, and returns its ordinal there. from
// is nil if the column was computed on the way, or comes from a set operation.
func sourceOf(n plan.Node, i int) (from plan.Node, at int) {
	for {
		switch x := n.(type) {
		case *plan.Scan, *plan.Aggregate:
			return n, i
		case *plan.Project:
			at, plain := expr.ColumnOrdinal(x.Exprs[i])
			if !plain {
				return nil, 0
			}
			n = x.Input
			i = at
		case *plan.Join:
			if left := len(x.Left.Schema().Fields); i < left {
				n = x.Left
			} else {
				n = x.Right
				i = i - left
			}
		default:
			in := plan.Inputs(n)
			if len(in) != 1 || i >= len(in[0].Schema().Fields) {
				return nil, 0
			}
			n = in[0]
		}
	}
}

// assumedKey guesses the key of a stream that has none. It takes the string columns up to the first column that is named
// like a device, or else just the first string column, and adds the columns of GROUP BY. It skips columns whose names
// suggest that they change while a device runs.
//
// It adds a note to the query, unless the key consists of exactly the columns of GROUP BY.
func (a *analyzer) assumedKey(r *rel, from *plan.Scan, grouped []int) []int {
	// candidates are the columns that may be part of the key. own becomes those that are, before GROUP BY is added.
	var candidates, own []int
	for i, at := range r.attrs {
		if at.hidden || (at.typ.Kind != column.String && !at.typ.Kind.IsIntegral()) {
			continue
		}
		if n, _ := sourceOf(r.node, i); n != plan.Node(from) {
			continue
		}
		named := namesDevice(at.name, from.Table)
		if (at.typ.Kind == column.String && !namesChangingValue(at.name)) || named {
			candidates = append(candidates, i)
		}
		if named {
			own = candidates
			break
		}
	}

	if own == nil {
		own = candidates[:min(1, len(candidates))]
	}

	by := slices.Clone(own)
	for _, g := range grouped {
		if !slices.Contains(by, g) && !namesChangingValue(r.attrs[g].name) {
			by = append(by, g)
		}
	}

	slices.Sort(by)
	sorted := slices.Clone(grouped)
	slices.Sort(sorted)
	if !slices.Equal(by, sorted) {
		a.noteAssumedKey(from, r, by)
	}
	return by
}

// noteAssumedKey tells the user which columns were assumed to be the key of a stream.
func (a *analyzer) noteAssumedKey(from *plan.Scan, r *rel, by []int) {
	names := lists.Map(by, func(c int) string { return r.attrs[c].name })
	text := fmt.Sprintf("readings with the same %s are assumed to come from one device; if that is right, "+
		"write OPTIONS (key '%s') after the columns of CREATE STREAM %s, otherwise declare the right key",
		strings.Join(names, " and "), strings.Join(names, ", "), from.Table)
	if len(by) == 0 {
		text = fmt.Sprintf("all readings of %s are assumed to come from one device; if there are more, "+
			"write OPTIONS (key 'column') after the columns of CREATE STREAM %s", from.Table, from.Table)
	}

	if !slices.Contains(a.notes, text) {
		a.notes = append(a.notes, text)
	}
}

// deviceNames lists the last words of column names that identify a device. Each word has a space on both sides.
const deviceNames = " id uid uuid guid serial serialno sn mac eui imei mmsi device sensor meter node machine vehicle asset " +
	"station probe unit host hostname name "

// changingWords lists the last words of column names whose values change while a device runs.
const changingWords = " state status mode phase reason route line trip driver operator shift product order job batch " +
	"recipe program tariff plan stop direction color level error fault code alarm event action gear " +
	"activity message text comment "

// lastWordIn reports whether the last word of a name is in a space-separated list.
func lastWordIn(name, list string) bool {
	name = strings.ToLower(name)
	return strings.Contains(list, " "+name[strings.LastIndexAny(name, "_-. ")+1:]+" ")
}

// namesDevice reports whether a column is named like a device, or like its stream, as pump is in the stream pumps.
func namesDevice(name, stream string) bool {
	return lastWordIn(name, deviceNames) ||
		strings.EqualFold(strings.TrimSuffix(strings.ToLower(name), "s"), strings.TrimSuffix(strings.ToLower(stream), "s"))
}

// namesChangingValue reports whether a column's name suggests that its value changes while a device runs.
func namesChangingValue(name string) bool { return lastWordIn(name, changingWords) }
