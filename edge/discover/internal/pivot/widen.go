package pivot

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/naming"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
	"signalbox/edge/recording"
)

// A name beside a value is a device, or it says what the value is. In the second case each name gets a column, and
// with it a type, a scale, a time and a limit of its own. The stream keeps name and value as they came, so a new name
// has a history.

// tellsFaults reports a field that is the same for all parts of a device only while all is well.
func tellsFaults(c *model.Column) bool {
	return vocab.AlarmTerm.MatchString(strings.TrimSuffix(c.Name, "_code")) || vocab.AlarmName.MatchString(c.Name) ||
		vocab.AlarmText.MatchString(c.Name)
}

// withFactor are such units that leave no doubt, alone or as M-Bus has them: Flow temperature (1e-2 deg C). 10 min
// may be how long a mean is.
var withFactor = vocab.Compile(`^(?:[\pL ]+ \()?(0\.0{0,5}1|1[eE][+-]?\d|10{1,6}) *(k?Wh?|MWh|[kM]?J|m\^?[3³](?:/h)?|deg C|°[CF]|[KVA%]|bar|Hz)\)?$`)

// takeFactor multiplies a column whose when has such a unit.
func takeFactor(c *model.Column) {
	m := withFactor.FindStringSubmatch(c.DisplayUnit)
	if m == nil || c.Scaled || c.Type != "DOUBLE" || !slices.Contains(slices.Collect(maps.Values(c.When)), c.DisplayUnit) {
		return
	}
	factor, _ := strconv.ParseFloat(m[1], 64) // it is a number
	traits.SetDivisor(c, math.Pow10(-int(math.Round(math.Log10(factor)))))
	c.DisplayUnit = strings.NewReplacer("deg ", "°", "^3", "³").Replace(m[2])
}

// decodeFunc runs messages through one mapping with the agent's decoder.
type decodeFunc func(decode.Mapping, []recording.Message) (*model.Trial, error)

func Messages(t *model.Draft) (out []recording.Message) {
	for _, s := range t.Samples {
		out = append(out, *s.Message)
	}
	return out
}

// AllRows are the numbers of the rows.
func AllRows(e *model.Readings) []int {
	out := make([]int, len(e.Instants))
	for i := range out {
		out[i] = i
	}
	return out
}

// simpleIn collects a column of JSON strings in some rows; nil = one of them is an object or a list.
func simpleIn(e *model.Readings, c int, rows []int) *payload.Stats {
	v := &payload.Stats{}
	for _, row := range rows {
		if e.Codes[c][row] == 0 {
			continue
		}
		docs, err := decode.Look("json", "", "", false, []byte(e.Text(c, row)))
		if err != nil || len(docs) != 1 || docs[0].Kind >= decode.Array {
			return nil
		}
		v.Add(docs[0], e.Times[row])
	}
	return v
}

// AsWritten is the evidence of a stream with its values as the messages have them: 20.0 is no integer, and 007 may be
// a name.
func AsWritten(s *model.Stream, run decodeFunc) (*model.Readings, error) {
	var all model.Trial
	for _, t := range s.Drafts {
		m := t.Mapping()
		for i, c := range m.Columns {
			if c.Type != "STRING" && c.From != "" && !strings.HasPrefix(c.From, "index(") &&
				(c.Type != "BIGINT" || vocab.GenericValue.MatchString(c.Name)) {
				m.Columns[i] = decode.Column{Name: c.Name, From: c.From, Required: c.Required}
			}
		}
		tried, err := run(m, Messages(t))
		if err != nil {
			return nil, err
		}
		all.Batches = append(all.Batches, tried.Batches...)
	}
	return s.ReadingsUpTo(all.Batches, maxPivotReadings), nil
}

// maxPivotReadings is larger than the usual sample, because a name that only one device sends needs its column too.
const maxPivotReadings = 50_000

// pivot gives each name in some columns its own columns in the tables of a stream. gone are keys that say nothing
// more then. It reports whether there are such columns, and room for them.
func (a *pivoter) pivot(s *model.Stream, by, gone []int, said bool) (bool, error) {
	e, err := AsWritten(s, a.Decode)
	if err != nil {
		return false, err
	}
	devices := slices.DeleteFunc(s.KeyIndexes(), func(k int) bool {
		return slices.Contains(by, k) || slices.Contains(gone, k)
	})
	p, valueless := &model.Pivot{Said: said, Rekeyed: gone != nil && !said}, len(traits.ValueIndexes(s)) == 0
	for _, m := range s.GroupByName(e, by) {
		p.Names = append(p.Names, m.Name)
	}
	if len(p.Names) == 0 {
		return false, nil
	}
	var spread, steady []int
	for i, c := range s.Columns {
		if c.Key && (gone == nil || !c.IsPiece()) || gone == nil && slices.Contains(by, i) {
			p.Key = append(p.Key, c.Name)
		}
		switch {
		case slices.Contains(by, i):
			p.By = append(p.By, c.Name)
		case said && !c.Key && isAround(s, e, i, devices, by), !c.Key && onlyWithout(e, i, by):
			continue
		case !c.Key &&
			(standsForValue(s, e, i, by) ||
				valueless && (c.Type == "DOUBLE" && !traits.IsMetadata(&c) ||
					c.Type == "BIGINT" && vocab.CountWord.MatchString(c.Name) && !isOfDevice(s, e, i, devices, by) &&
						!vocab.NotAveraged.MatchString(c.Name) || c.Type == "BOOLEAN" || c.Stats.AreStates())):
			spread = append(spread, i)
		case said && !c.Key && !c.InTopic &&
			(tellsFaults(&c) && !traits.IsValue(s, &c) ||
				valueless && (mayBeOfPart(&c) && i != wordsFor(s, e, by) || c.From == "$")):
			steady = append(steady, i)
		case slices.Contains(devices, i), !c.Key && isOfDevice(s, e, i, devices, by):
			continue
		case !c.Key &&
			(traits.IsValue(s, &c) || showsValue(s, e, i, by) || movesUnder(s, e, i, slices.Concat(devices, by))):
			spread = append(spread, i)
		case !c.Key && !c.InTopic && mayBeOfPart(&c) && c.Type != "STRING":
			steady = append(steady, i)
		}
		c.Key = false
		p.Long = append(p.Long, c)
	}
	if !said && len(slices.DeleteFunc(slices.Concat(spread, steady), func(i int) bool {
		return !s.Columns[i].HasFractions() || traits.IsValue(s, &s.Columns[i]) ||
			vocab.UserSetting.MatchString(s.Columns[i].Name)
	})) < 2 { // they describe the one value of a name
		steady = nil
	}
	if at := wordsFor(s, e, by); at >= 0 && len(s.Drafts) == 1 { // the next device may have its humidity on that channel
		by = append(slices.Clone(by), at)
	}
	by = withUnit(s, e, by)
	wide := ColumnsFor(s, e, s.GroupByName(e, by), slices.Concat(spread, steady), by, said)
	if len(wide)+len(s.Columns) <= vocab.MaxColumns || steady == nil {
		spread = append(spread, steady...)
	} else {
		wide = ColumnsFor(s, e, s.GroupByName(e, by), spread, by, said)
	}
	bytes := 0
	for _, c := range wide { // with its own time and its guards
		bytes += 400 + 16*len(c.Name) + 5*len(c.QualitySQL)
	}
	if len(wide) == 0 || len(wide)+len(s.Columns) > vocab.MaxColumns || bytes > a.SqlRoom {
		return false, nil
	}
	a.SqlRoom -= bytes
	if names := withoutValue(s, e, slices.Concat(devices, by), spread); names != nil {
		a.Note(model.ValueLost, s.Name, "%s: %s came without a value, and stay empty. If it stands elsewhere in the "+
			"message, write both paths in edge.yaml: from: \"first(@.a, $.b)\"", s.Name,
			prose.Clean(strings.Join(names, ", "), prose.MaxListLength))
	}
	if names := endWithoutValue(s, e, slices.Concat(devices, by[:len(p.By)])); names != nil {
		a.Note(model.StaleValue, s.Name, "%s: the last message has no value for %s. The row keeps the one "+
			"before, with its time", s.Name, prose.Clean(strings.Join(names, ", "), prose.MaxListLength))
	}
	if lost := withoutName(s, e, by[:len(p.By)], spread); lost != nil {
		a.Note(model.ValueLost, s.Name, "%s: %s also came without %s, and is only in the stream then. For a row of "+
			"each name instead of a column: %s", s.Name, traits.ColumnList(lost), strings.Join(p.By, " and "),
			model.Guess{Stream: s.Name, Pivot: []string{model.NoColumns}}.Flag())
	}
	if left := leftOut(p, wide); len(left) > 0 {
		a.Note(model.ValueLost, s.Name, "%s: only the stream has %s, and its tables do not. If you need one there, "+
			"add it in pipeline.sql", s.Name, traits.ColumnList(left))
	}
	for _, t := range s.Drafts {
		Widen(t, p, wide)
	}
	return true, nil
}

// leftOut are the columns that neither name nor fill one of the new ones. Unless the user has asked for these, only
// those count that may be measured.
func leftOut(p *model.Pivot, wide []model.Column) []model.Column {
	return slices.DeleteFunc(slices.Clone(p.Long), func(c model.Column) bool {
		unheeded := vocab.StateName.MatchString(c.Name) && !slices.ContainsFunc(wide, func(w model.Column) bool {
			return strings.Contains(w.QualitySQL, c.Name)
		}) // the same only while all is well
		if !p.Said &&
			(len(c.Stats.Distinct) < 2 && !unheeded || !mayBeOfPart(&c) ||
				traits.ColumnRelevance(&c) > traits.RelevanceState || slices.Contains(p.Key, c.Name)) {
			return true
		}
		return strings.HasPrefix(c.From, "index(") ||
			slices.ContainsFunc(wide, func(w model.Column) bool {
				_, names := w.When[c.Name]
				return names || w.PivotOf.Name == c.Name
			})
	})
}

// onlyWithout reports a column that has its values in readings without a name, as a position has among the inputs of
// a list.
func onlyWithout(e *model.Readings, c int, names []int) bool {
	for row, code := range e.Codes[c] {
		if code > 0 && hasAny(e, names, row) {
			return false
		}
	}
	return e.Filled(c) > 0
}

// isAround reports a field that stands around the list with the names, and so is the same for all of them.
func isAround(s *model.Stream, e *model.Readings, i int, devices, by []int) bool {
	c := &s.Columns[i]
	inList := !slices.ContainsFunc(by, func(k int) bool { return !strings.Contains(s.Columns[k].From, "@") })
	return inList && len(s.Drafts[0].Rows) > 1 && !strings.Contains(c.From, "@") && !traits.IsValue(s, c) &&
		!c.IsUnitColumn() && e.Sequence(devices, by...).Together
}

// mayBeOfPart reports what a part may measure although it has not changed so far.
func mayBeOfPart(c *model.Column) bool {
	return !c.IsUnitColumn() && (!vocab.TimeNames.MatchString(c.Name) || c.Type == "DOUBLE") && !c.Stats.AreTimes() &&
		!strings.HasPrefix(c.From, "index(") && !vocab.IDWord.MatchString(c.Name) && !vocab.NameTerm.MatchString(c.Name) &&
		!vocab.KindWord.MatchString(c.Name) && (!vocab.Technical.MatchString(c.Name) || c.Type == "DOUBLE")
}

// withoutValue are the names, with their devices, under which none of some columns ever has a value.
func withoutValue(s *model.Stream, e *model.Readings, by, columns []int) (names []string) {
	for _, m := range s.GroupByName(e, by) {
		if m.When[s.Columns[by[len(by)-1]].Name] != "" && !slices.ContainsFunc(columns, func(i int) bool {
			return e.ValuesIn(i, m.Rows).Count > 0
		}) {
			names = append(names, m.Name)
		}
	}
	return names
}

// endWithoutValue are those that had a value, and whose last reading has none.
func endWithoutValue(s *model.Stream, e *model.Readings, by []int) (names []string) {
	values := traits.ValueIndexes(s)
	has := func(row int) bool { return hasAny(e, values, row) }
	for _, m := range s.GroupByName(e, by) {
		if m.When[s.Columns[by[len(by)-1]].Name] != "" && slices.ContainsFunc(m.Rows, has) && !has(m.Rows[len(m.Rows)-1]) {
			names = append(names, m.Name)
		}
	}
	return names
}

// withoutName are those of some columns that also have a value in a reading without a name. No column of a name would
// get it.
func withoutName(s *model.Stream, e *model.Readings, by, columns []int) (out []model.Column) {
	for _, i := range columns {
		if slices.ContainsFunc(AllRows(e), func(row int) bool { return e.Text(i, row) != "" && !hasAny(e, by, row) }) {
			out = append(out, s.Columns[i])
		}
	}
	return out
}

func hasAny(e *model.Readings, columns []int, row int) bool {
	return slices.ContainsFunc(columns, func(c int) bool { return e.Text(c, row) != "" })
}

// standsForValue reports a column that some names have in place of the value, as a state in place of a number.
func standsForValue(s *model.Stream, e *model.Readings, i int, by []int) bool {
	values := traits.ValueIndexes(s)
	for row, code := range e.Codes[i] {
		has := func(c int) bool { return e.Codes[c][row] > 0 }
		if code > 0 && (slices.ContainsFunc(values, has) || !slices.ContainsFunc(by, has)) {
			return false
		}
	}
	return len(values) > 0 && e.Filled(i) > 0 && !s.Columns[i].IsUnitColumn()
}

// isOfDevice reports a column that says the same whatever is measured, or that is about the message.
func isOfDevice(s *model.Stream, e *model.Readings, i int, devices, by []int) bool {
	c := &s.Columns[i]
	around := strings.Contains(s.Columns[by[0]].From, "@") && s.Drafts[0].Rows != "" && !e.Sequence(devices, i).Together &&
		!strings.HasPrefix(c.From, "@.")
	if traits.IsValue(s, c) || c.IsUnitColumn() ||
		!around && (c.IsFlag() || traits.ReportsHealthy(s, c)) && e.Filled(i) == len(e.Instants) { // the same for all only while all is well
		return false
	}
	_, changed := e.Changes(i, devices)
	_, moves := e.Changes(i, slices.Concat(devices, by))
	return changed == 0 || around && (moves > 0 || e.Sequence(devices, i).Returns == 0) ||
		c.Type != "STRING" && (vocab.PowerSupply.MatchString(c.Name) || vocab.RadioWord.MatchString(c.Name) ||
			vocab.Position.MatchString(c.Name))
}

// showsValue reports such a one, unless it has the words for the names.
func showsValue(s *model.Stream, e *model.Readings, i int, by []int) bool {
	return vocab.ValueInWords.MatchString(s.Columns[i].Name) && i != wordsFor(s, e, by)
}

// movesUnder reports a column that changes under one name, and is no number or time of the message.
func movesUnder(s *model.Stream, e *model.Readings, i int, keys []int) bool {
	c := &s.Columns[i]
	_, changed := e.Changes(i, keys)
	return (changed > 0 || (c.IsFlag() || vocab.StateName.MatchString(c.Name)) && len(c.Stats.Distinct) > 1) &&
		!traits.IsMetadata(c) && !c.IsUnitColumn() && !vocab.Technical.MatchString(c.Name) &&
		!vocab.TimeNames.MatchString(c.Name) && !c.Stats.AreTimes()
}

// WithUnit adds the column that says the unit to those with the names, unless it comes and goes. So W and kW never
// meet in one column.
func withUnit(s *model.Stream, e *model.Readings, by []int) []int {
	for i := range s.Columns {
		some := func(m model.Measurement) bool { n := e.ValuesIn(i, m.Rows).Count; return n > 0 && n < len(m.Rows) }
		if s.Columns[i].IsUnitColumn() && !slices.Contains(by, i) && len(s.Drafts) == 1 &&
			!slices.ContainsFunc(s.GroupByName(e, by), some) {
			return append(slices.Clone(by), i)
		}
	}
	return by
}

// ColumnsFor makes a column of each name and each of some columns that has values under it.
func ColumnsFor(s *model.Stream, e *model.Readings, list []model.Measurement, of, by []int,
	said bool) (out []model.Column) {
	var sources []model.Candidate
	var taken []string
	for _, c := range s.Columns {
		taken = append(taken, c.Name)
	}
	slices.SortStableFunc(of, func(x, y int) int {
		return traits.ValueRank(s, &s.Columns[x]) - traits.ValueRank(s, &s.Columns[y])
	})
	labels := columnLabels(s, e, list, by)
	for n, m := range list {
		first := true
		for _, i := range of {
			long, v := &s.Columns[i], e.ValuesIn(i, m.Rows)
			// a probe that is not there yet
			if first && !slices.ContainsFunc(of, func(i int) bool { return e.ValuesIn(i, m.Rows).Count > 0 }) {
				v.Add(decode.Value{}, time.Time{})
			}
			if said && tellsFaults(long) { // which may have none so far
				v.Add(decode.Value{}, time.Time{})
			} else if v.Count == 0 || !first && v.Count == v.Unknown {
				continue
			}
			if long.Stats.Sentinel != 0 && vocab.NamesQuantity(long.Name) { // each probe says so when it is pulled out
				v.Sentinel = long.Undivided(long.Stats.Sentinel)
			}
			c, own := model.Column{Column: decode.Column{When: m.When}, PivotOf: long},
				model.Candidate{From: long.From, Names: []string{labels[n]}, Stats: v, Text: long.AsJSON}
			if long.AsJSON {
				simple := simpleIn(e, i, m.Rows) // only other names may have objects there
				own.Stats, own.Text = cmp.Or(simple, v), simple == nil
			}
			if !first || !traits.IsValue(s, long) && !standsForValue(s, e, i, by) && len(of) > 1 ||
				vocab.NamesQuantity(long.Name) && !traits.IsValue(s, long) {
				own.Names[0] += "_" + long.Name
			} else {
				own.Unit = cmp.Or(s.UnitUnder(e, m.Rows), long.DisplayUnit)
			}
			c.IsPivotValue = first || said && long.Watched
			c.QualitySQL, first = traits.QualityCondition(s, long), false
			sources, out = append(sources, own), append(out, c)
		}
	}
	for i, name := range naming.ColumnNames(sources, taken) {
		made, c := out[i], naming.NewColumn(s.Drafts[0], sources[i], name)
		if c.Stats.Count == c.Stats.Nulls+c.Stats.Unknown+c.Stats.Failures && made.PivotOf.Type == "DOUBLE" {
			c.Type = "DOUBLE"
		}
		if long := made.PivotOf; long.Scaled && c.Type == "DOUBLE" {
			traits.SetDivisor(&c, cmp.Or(long.Divide, 1))
			traits.SetOffset(&c, long.Plus)
			c.Exponent = long.Exponent
		}
		c.When, c.PivotOf, c.IsPivotValue, c.QualitySQL = made.When, made.PivotOf, made.IsPivotValue, made.QualitySQL
		takeFactor(&c)
		c.Key, c.KeyFixed, c.Required, c.Else = false, false, false, ""
		if said && tellsFaults(made.PivotOf) {
			c.Else, c.EndsWithName = made.PivotOf.Else, traits.IsCleared(s, made.PivotOf) ||
				made.PivotOf.Type == "STRING" && made.PivotOf.Stats.Nulls > 0 && len(s.Drafts) == 1
		}
		out[i] = c
	}
	return out
}

// columnLabels are what the columns of some names are called: as these, or as the words that come with their numbers.
// What all begin with is left out.
func columnLabels(s *model.Stream, e *model.Readings, list []model.Measurement, by []int) (out []string) {
	if names := slices.DeleteFunc(slices.Clone(by), func(k int) bool {
		return s.Columns[k].IsUnitColumn()
	}); len(names) > 0 {
		by = names
	}
	for _, k := range slices.Backward(by) {
		if len(by) > 1 && wordsFor(s, e, traits.Without(by, k)) == k {
			by = []int{k}
		}
	}
	for _, m := range list {
		var words []string
		for _, k := range by {
			words = append(words, e.Text(k, m.Rows[0]))
		}
		out = append(out, strings.ReplaceAll(strings.Join(words, " "), "/", " "))
	}
	start := vocab.CommonStart(out)
	start = start[:strings.LastIndexAny(start, " ._:=")+1]
	if len(out) > 1 && !vocab.NamesQuantity(start) && !vocab.MeasuredThing.MatchString(vocab.Snake(start)) &&
		!slices.ContainsFunc(out, func(name string) bool { return !vocab.BeginsWithWord.MatchString(name[len(start):]) }) {
		for i := range out {
			out[i] = out[i][len(start):]
		}
	}
	for i, name := range slices.Backward(out) {
		if unit := s.UnitUnder(e, list[i].Rows); slices.Contains(out[:i], name) {
			out[i] += " " + unit
		} else if what, _, has := strings.Cut(unit, " ("); has && vocab.Digits.MatchString(name) { // Flow temperature (1e-2 deg C)
			out[i] = what + " " + name
		} else if vocab.IsID(name) && vocab.QuantityOf(name) == "" {
			out[i] += " " + model.Quantities[unit]
		}
	}
	return out
}

// Widen gives a table those of the new columns whose names and values it reads.
func Widen(t *model.Draft, p *model.Pivot, wide []model.Column) {
	had := slices.Clone(t.Columns)
	find := func(name string) int {
		return slices.IndexFunc(had, func(c model.Column) bool { return c.Name == name })
	}
	own := *p
	own.Long, t.Pivot = nil, &own
	for _, c := range p.Long {
		if at := find(c.Name); at >= 0 {
			if slices.Contains(p.By, c.Name) && c.Type != "BIGINT" { // when compares strings
				had[at].Column = decode.Column{Name: c.Name, From: had[at].From, Value: had[at].Value,
					Names: had[at].Names, Type: "STRING"}
			}
			own.Long = append(own.Long, had[at])
			t.Columns = slices.DeleteFunc(t.Columns, func(o model.Column) bool { return o.Name == c.Name })
		}
	}
	for _, c := range wide {
		other := func(name string) bool {
			return find(name) < 0 || cmp.Or(had[find(name)].Value, c.When[name]) != c.When[name]
		}
		if at := find(c.PivotOf.Name); at >= 0 && !slices.ContainsFunc(p.By, other) {
			if c.From = had[at].From; c.PivotOf.AsJSON && !c.AsJSON {
				c.From = strings.TrimSuffix(strings.TrimPrefix(c.From, "json("), ")")
			}
			t.Columns = append(t.Columns, c)
		}
	}
}
