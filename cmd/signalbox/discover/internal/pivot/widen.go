package pivot

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/naming"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
	"signalbox/edge/recording"
)

// A name beside a value identifies either a device or a measurement. Each measurement gets a column, with its own type,
// scale, time and threshold. The stream also keeps the original name and value, so a new name has a history.

// isAlarmField reports whether c is an alarm field, which is equal for all parts of a device only while none has
// failed.
func isAlarmField(c *model.Column) bool {
	return vocab.AlarmTerm.MatchString(strings.TrimSuffix(c.Name, "_code")) || vocab.AlarmName.MatchString(c.Name) ||
		vocab.AlarmText.MatchString(c.Name)
}

// unitWithFactor matches units with an unambiguous factor, alone or in M-Bus style: Flow temperature (1e-2 deg C).
// "10 min" is excluded because it may be an averaging period.
var unitWithFactor = vocab.Compile(`^(?:[\pL ]+ \()?(0\.0{0,5}1|1[eE][+-]?\d|10{1,6}) *(k?Wh?|MWh|[kM]?J|m\^?[3³](?:/h)?|deg C|°[CF]|[KVA%]|bar|Hz)\)?$`)

// applyUnitFactor scales a column whose when condition selects a unit with a factor.
func applyUnitFactor(c *model.Column) {
	m := unitWithFactor.FindStringSubmatch(c.DisplayUnit)
	scalable := m != nil && !c.Scaled && c.Type == "DOUBLE"
	if !scalable || !slices.Contains(slices.Collect(maps.Values(c.When)), c.DisplayUnit) {
		return
	}
	factor, _ := strconv.ParseFloat(m[1], 64) // the pattern matches only numbers
	traits.SetDivisor(c, math.Pow10(-int(math.Round(math.Log10(factor)))))
	c.DisplayUnit = strings.NewReplacer("deg ", "°", "^3", "³").Replace(m[2])
}

// decodeFunc runs messages through one mapping with the agent's decoder.
type decodeFunc func(decode.Mapping, []recording.Message) (*model.Trial, error)

// Messages returns the sampled messages of a draft.
func Messages(t *model.Draft) (out []recording.Message) {
	for _, s := range t.Samples {
		out = append(out, *s.Message)
	}
	return out
}

// AllRows returns the indexes of all rows.
func AllRows(e *model.Readings) []int {
	out := make([]int, len(e.Instants))
	for i := range out {
		out[i] = i
	}
	return out
}

// scalarStats returns the statistics of a JSON column in some rows, or nil if one holds an object or a list.
func scalarStats(e *model.Readings, c int, rows []int) *payload.Stats {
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

// AsWritten returns the readings of a stream in their original notation, in which 20.0 is not an integer and 007 may be
// a name.
func AsWritten(s *model.Stream, run decodeFunc) (*model.Readings, error) {
	var all model.Trial
	for _, t := range s.Drafts {
		m := t.Mapping()
		for i, c := range m.Columns {
			converted := c.Type != "STRING" && (c.Type != "BIGINT" || vocab.GenericValue.MatchString(c.Name))
			if converted && c.From != "" && !strings.HasPrefix(c.From, "index(") {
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

// role is what a pivot does with a column other than those it pivots by.
type role int

const (
	perDevice     role = iota // it stays an ordinary column
	perName                   // it gets a column for each name
	perNameSteady             // it has not changed so far, and gets a column for each name if there is room
	streamOnly                // it is left out of the tables
)

// roleOf classifies column i. explicit means that the user asked for the pivot, valueless that there is no value
// column.
func roleOf(s *model.Stream, e *model.Readings, i int, devices, by []int, explicit, valueless bool) role {
	c := s.Columns[i]
	switch {
	case c.Key && slices.Contains(devices, i):
		return perDevice
	case c.Key:
		return streamOnly
	case explicit && isOutsideList(s, e, i, devices, by), onlyInUnnamedRows(e, i, by):
		return perDevice
	case replacesValue(s, e, i, by), valueless && isMeasurement(s, e, i, devices, by):
		return perName
	}

	if explicit && !c.InTopic {
		isAlarm := isAlarmField(&c) && !traits.IsValue(s, &c)
		ofPart := valueless && mayBePartMeasurement(&c) && i != labelColumn(s, e, by)
		wholePayload := valueless && c.From == "$"
		if isAlarm || ofPart || wholePayload {
			return perNameSteady
		}
	}

	switch {
	case slices.Contains(devices, i), describesDevice(s, e, i, devices, by):
		return perDevice
	case traits.IsValue(s, &c), holdsDisplayValue(s, e, i, by), variesPerName(s, e, i, slices.Concat(devices, by)):
		return perName
	case !c.InTopic && mayBePartMeasurement(&c) && c.Type != "STRING":
		return perNameSteady
	}
	return streamOnly
}

// isMeasurement reports whether column i holds measured numbers, counts or states.
func isMeasurement(s *model.Stream, e *model.Readings, i int, devices, by []int) bool {
	c := &s.Columns[i]
	if (c.Type == "DOUBLE" && !traits.IsMetadata(c)) || c.Type == "BOOLEAN" {
		return true
	}
	isCount := c.Type == "BIGINT" && vocab.CountWord.MatchString(c.Name) && !vocab.NotAveraged.MatchString(c.Name)
	return (isCount && !describesDevice(s, e, i, devices, by)) || c.Stats.AreStates()
}

// These constants give an upper bound on what a pivoted column, with its time and its guards, adds to pipeline.sql: a
// fixed number of bytes, plus the uses of its name and of its quality condition.
const columnSQLBytes, nameUses, qualityUses = 400, 16, 5

// pivot adds columns to the drafts of a stream for each name in the columns by. redundant lists the keys that are no
// longer needed. It reports false if that gives no columns, or too many.
func (a *pivoter) pivot(s *model.Stream, by, redundant []int, explicit bool) (bool, error) {
	e, err := AsWritten(s, a.Decode)
	if err != nil {
		return false, err
	}

	devices := slices.DeleteFunc(s.KeyIndexes(), func(k int) bool {
		return slices.Contains(by, k) || slices.Contains(redundant, k)
	})
	p := &model.Pivot{Said: explicit, Rekeyed: redundant != nil && !explicit}
	valueless := len(traits.ValueIndexes(s)) == 0
	for _, m := range s.GroupByName(e, by) {
		p.Names = append(p.Names, m.Name)
	}

	if len(p.Names) == 0 {
		return false, nil
	}

	var perNameColumns, steady []int
	for i, c := range s.Columns {
		keptKey := c.Key && (redundant == nil || !c.IsPiece())
		if keptKey || (redundant == nil && slices.Contains(by, i)) {
			p.Key = append(p.Key, c.Name)
		}

		if slices.Contains(by, i) {
			p.By = append(p.By, c.Name)
		} else {
			switch roleOf(s, e, i, devices, by, explicit, valueless) {
			case perDevice:
				continue
			case perName:
				perNameColumns = append(perNameColumns, i)
			case perNameSteady:
				steady = append(steady, i)
			}
		}

		c.Key = false
		p.Long = append(p.Long, c)
	}

	if !explicit && len(slices.DeleteFunc(slices.Concat(perNameColumns, steady), func(i int) bool {
		return !s.Columns[i].HasFractions() || traits.IsValue(s, &s.Columns[i]) ||
			vocab.UserSetting.MatchString(s.Columns[i].Name)
	})) < 2 { // the steady columns are only metadata of a single value
		steady = nil
	}

	// Another device may use the same channel for another quantity, so the label selects the column too.
	if at := labelColumn(s, e, by); at >= 0 && len(s.Drafts) == 1 {
		by = append(slices.Clone(by), at)
	}
	by = withUnitColumn(s, e, by)

	wide := ColumnsFor(s, e, s.GroupByName(e, by), slices.Concat(perNameColumns, steady), by, explicit)
	if len(wide)+len(s.Columns) <= vocab.MaxColumns || steady == nil {
		perNameColumns = append(perNameColumns, steady...)
	} else {
		wide = ColumnsFor(s, e, s.GroupByName(e, by), perNameColumns, by, explicit)
	}

	bytes := 0
	for _, c := range wide {
		bytes += columnSQLBytes + nameUses*len(c.Name) + qualityUses*len(c.QualitySQL)
	}
	if len(wide) == 0 || len(wide)+len(s.Columns) > vocab.MaxColumns || bytes > a.SqlRoom {
		return false, nil
	}
	a.SqlRoom -= bytes

	if names := emptyNames(s, e, slices.Concat(devices, by), perNameColumns); names != nil {
		a.Note(model.ValueLost, s.Name, "stream `%s`: nothing is stored for %s, because the messages name it but "+
			"have no value where the others have theirs. If its value is in another field, list both fields in its "+
			"column's `from` in edge.yaml, e.g. \"first(@.value, @.text)\"", s.Name,
			prose.Labelled("measurement", prose.EachName(names)))
	}

	if names := staleNames(s, e, slices.Concat(devices, by[:len(p.By)])); names != nil {
		a.Note(model.StaleValue, s.Name, "stream `%s`: the last message had no value for %s. The dashboard keeps "+
			"showing the previous value. If the value stays missing, check the sensor", s.Name,
			prose.Labelled("measurement", prose.EachName(names)))
	}

	if lost := filledWithoutName(s, e, by[:len(p.By)], perNameColumns); lost != nil {
		a.Note(model.ValueLost, s.Name, "stream `%s`: some readings have a value in %s, but lack %s. The tables have "+
			"one column per %[3]s, so these readings are stored but not shown. To show them, use rows instead of "+
			"columns: %[4]s", s.Name,
			traits.ColumnList(lost), prose.Names(p.By),
			model.Guess{Stream: s.Name, Pivot: []string{model.NoColumns}}.Flag())
	}

	if omitted := omittedColumns(p, wide); len(omitted) > 0 {
		a.Note(model.ValueLost, s.Name, "stream `%s`: the values of %s are stored in the stream, but left out of its "+
			"tables and dashboard. If you need them there, add them to the SELECT of the tables in pipeline.sql",
			s.Name, traits.ColumnList(omitted))
	}

	for _, t := range s.Drafts {
		Widen(t, p, wide)
	}
	return true, nil
}

// omittedColumns returns the columns that neither name nor fill a pivoted column. Unless the user asked for the pivot,
// only possible measurements are included.
func omittedColumns(p *model.Pivot, wide []model.Column) []model.Column {
	return slices.DeleteFunc(slices.Clone(p.Long), func(c model.Column) bool {
		if !p.Said {
			// A status is constant only until something fails.
			unusedStatus := vocab.StateName.MatchString(c.Name) && !slices.ContainsFunc(wide, func(w model.Column) bool {
				return strings.Contains(w.QualitySQL, c.Name)
			})
			mayChange := len(c.Stats.Distinct) > 1 || unusedStatus
			relevant := mayChange && mayBePartMeasurement(&c) && traits.ColumnRelevance(&c) <= traits.RelevanceState
			if !relevant || slices.Contains(p.Key, c.Name) {
				return true
			}
		}

		return strings.HasPrefix(c.From, "index(") ||
			slices.ContainsFunc(wide, func(w model.Column) bool {
				_, names := w.When[c.Name]
				return names || w.PivotOf.Name == c.Name
			})
	})
}

// onlyInUnnamedRows reports whether column c has values only in readings without a name, such as a position among
// inputs.
func onlyInUnnamedRows(e *model.Readings, c int, names []int) bool {
	for row, code := range e.Codes[c] {
		if code > 0 && hasAnyValue(e, names, row) {
			return false
		}
	}
	return e.Filled(c) > 0
}

// isOutsideList reports whether column i is a field outside the list of names, which is therefore the same for all of
// them.
func isOutsideList(s *model.Stream, e *model.Readings, i int, devices, by []int) bool {
	c := &s.Columns[i]
	inList := !slices.ContainsFunc(by, func(k int) bool { return !strings.Contains(s.Columns[k].From, "@") })
	outside := inList && len(s.Drafts[0].Rows) > 1 && !strings.Contains(c.From, "@")
	if !outside || traits.IsValue(s, c) || c.IsUnitColumn() {
		return false
	}
	return e.Sequence(devices, by...).Together
}

// mayBePartMeasurement reports whether c may be a measurement of a device's part, even if it has not changed so far.
func mayBePartMeasurement(c *model.Column) bool {
	if c.IsUnitColumn() || strings.HasPrefix(c.From, "index(") {
		return false
	}
	isLabel := vocab.IDWord.MatchString(c.Name) || vocab.NameTerm.MatchString(c.Name) ||
		vocab.KindWord.MatchString(c.Name)
	isMetadata := c.Type != "DOUBLE" && (vocab.TimeNames.MatchString(c.Name) || vocab.Technical.MatchString(c.Name))
	return !isLabel && !isMetadata && !c.Stats.AreTimes()
}

// emptyNames returns the names, with their devices, for which all the given columns are always empty.
func emptyNames(s *model.Stream, e *model.Readings, by, columns []int) (names []string) {
	for _, m := range s.GroupByName(e, by) {
		if m.When[s.Columns[by[len(by)-1]].Name] != "" && !slices.ContainsFunc(columns, func(i int) bool {
			return e.ValuesIn(i, m.Rows).Count > 0
		}) {
			names = append(names, m.Name)
		}
	}
	return names
}

// staleNames returns the names that had a value, but have none in their last reading.
func staleNames(s *model.Stream, e *model.Readings, by []int) (names []string) {
	values := traits.ValueIndexes(s)
	has := func(row int) bool { return hasAnyValue(e, values, row) }
	for _, m := range s.GroupByName(e, by) {
		if m.When[s.Columns[by[len(by)-1]].Name] != "" && slices.ContainsFunc(m.Rows, has) && !has(m.Rows[len(m.Rows)-1]) {
			names = append(names, m.Name)
		}
	}
	return names
}

// filledWithoutName returns the columns that have a value in a reading without a name. No pivoted column gets it.
func filledWithoutName(s *model.Stream, e *model.Readings, by, columns []int) (out []model.Column) {
	for _, i := range columns {
		hasValueOnly := func(row int) bool { return e.Text(i, row) != "" && !hasAnyValue(e, by, row) }
		if slices.ContainsFunc(AllRows(e), hasValueOnly) {
			out = append(out, s.Columns[i])
		}
	}
	return out
}

func hasAnyValue(e *model.Readings, columns []int, row int) bool {
	return slices.ContainsFunc(columns, func(c int) bool { return e.Text(c, row) != "" })
}

// replacesValue reports whether some names have column i in place of the value, such as a state in place of a number.
func replacesValue(s *model.Stream, e *model.Readings, i int, by []int) bool {
	values := traits.ValueIndexes(s)
	for row, code := range e.Codes[i] {
		has := func(c int) bool { return e.Codes[c][row] > 0 }
		if code > 0 && (slices.ContainsFunc(values, has) || !slices.ContainsFunc(by, has)) {
			return false
		}
	}
	return len(values) > 0 && e.Filled(i) > 0 && !s.Columns[i].IsUnitColumn()
}

// describesDevice reports whether column i describes the device or the message, whatever is measured.
func describesDevice(s *model.Stream, e *model.Readings, i int, devices, by []int) bool {
	c := &s.Columns[i]
	if traits.IsValue(s, c) || c.IsUnitColumn() {
		return false
	}

	namesInList := strings.Contains(s.Columns[by[0]].From, "@") && s.Drafts[0].Rows != ""
	outsideElement := namesInList && !e.Sequence(devices, i).Together && !strings.HasPrefix(c.From, "@.")
	rowStatus := !outsideElement && (c.IsFlag() || traits.ReportsHealthy(s, c))
	if rowStatus && e.Filled(i) == len(e.Instants) { // it is equal for all names only until one fails
		return false
	}

	_, changed := e.Changes(i, devices)
	_, changedPerName := e.Changes(i, slices.Concat(devices, by))
	if changed == 0 {
		return true
	}

	ofMessage := outsideElement && (changedPerName > 0 || e.Sequence(devices, i).Returns == 0)
	deviceWide := vocab.PowerSupply.MatchString(c.Name) || vocab.RadioWord.MatchString(c.Name) ||
		vocab.Position.MatchString(c.Name)
	return ofMessage || (c.Type != "STRING" && deviceWide)
}

// holdsDisplayValue reports whether column i has the value as display text, unless it holds the labels of the names.
func holdsDisplayValue(s *model.Stream, e *model.Readings, i int, by []int) bool {
	return vocab.ValueInWords.MatchString(s.Columns[i].Name) && i != labelColumn(s, e, by)
}

// variesPerName reports whether column i changes for one name, and is not message metadata or a time.
func variesPerName(s *model.Stream, e *model.Readings, i int, keys []int) bool {
	c := &s.Columns[i]
	_, changed := e.Changes(i, keys)
	varyingState := (c.IsFlag() || vocab.StateName.MatchString(c.Name)) && len(c.Stats.Distinct) > 1
	if changed == 0 && !varyingState {
		return false
	}
	isMetadata := traits.IsMetadata(c) || c.IsUnitColumn() || vocab.Technical.MatchString(c.Name)
	return !isMetadata && !vocab.TimeNames.MatchString(c.Name) && !c.Stats.AreTimes()
}

// withUnitColumn adds the unit column to by, so that W and kW never share a column, unless a name has a unit only
// sometimes.
func withUnitColumn(s *model.Stream, e *model.Readings, by []int) []int {
	for i := range s.Columns {
		onlySometimes := func(m model.Measurement) bool {
			n := e.ValuesIn(i, m.Rows).Count
			return n > 0 && n < len(m.Rows)
		}
		candidate := s.Columns[i].IsUnitColumn() && !slices.Contains(by, i) && len(s.Drafts) == 1
		if candidate && !slices.ContainsFunc(s.GroupByName(e, by), onlySometimes) {
			return append(slices.Clone(by), i)
		}
	}
	return by
}

// ColumnsFor returns a pivoted column for each measurement and each of the sourceColumns that has values for it.
func ColumnsFor(s *model.Stream, e *model.Readings, list []model.Measurement, sourceColumns, by []int,
	explicit bool) (out []model.Column) {
	var sources []model.Candidate
	var taken []string
	for _, c := range s.Columns {
		taken = append(taken, c.Name)
	}

	slices.SortStableFunc(sourceColumns, func(x, y int) int {
		return traits.ValueRank(s, &s.Columns[x]) - traits.ValueRank(s, &s.Columns[y])
	})

	labels := columnLabels(s, e, list, by)
	for n, m := range list {
		first := true
		for _, i := range sourceColumns {
			long, v := &s.Columns[i], e.ValuesIn(i, m.Rows)
			// A name without any value may be a probe that is not connected yet, so it gets a column too.
			hasValues := func(i int) bool { return e.ValuesIn(i, m.Rows).Count > 0 }
			if first && !slices.ContainsFunc(sourceColumns, hasValues) {
				v.Add(decode.Value{}, time.Time{})
			}
			if explicit && isAlarmField(long) { // there may have been no alarm so far
				v.Add(decode.Value{}, time.Time{})
			} else if v.Count == 0 || (!first && v.Count == v.Unknown) {
				continue
			}

			if long.Stats.Sentinel != 0 && vocab.NamesQuantity(long.Name) { // any probe sends it when unplugged
				v.Sentinel = long.Undivided(long.Stats.Sentinel)
			}

			c := model.Column{When: m.When, PivotOf: long}
			candidate := model.Candidate{From: long.From, Names: []string{labels[n]}, Stats: v, Text: long.AsJSON}
			if long.AsJSON {
				simple := scalarStats(e, i, m.Rows) // only other names may have objects there
				candidate.Stats = cmp.Or(simple, v)
				candidate.Text = simple == nil
			}

			needsSuffix := !first
			if first && !traits.IsValue(s, long) {
				needsSuffix = (!replacesValue(s, e, i, by) && len(sourceColumns) > 1) || vocab.NamesQuantity(long.Name)
			}
			if needsSuffix {
				candidate.Names[0] += "_" + long.Name
			} else {
				candidate.Unit = cmp.Or(s.UnitUnder(e, m.Rows), long.DisplayUnit)
			}

			c.IsPivotValue = first || (explicit && long.Watched)
			c.QualitySQL = traits.QualityCondition(s, long)
			first = false
			sources = append(sources, candidate)
			out = append(out, c)
		}
	}

	for i, name := range naming.ColumnNames(sources, taken) {
		made := out[i]
		c := naming.NewColumn(s.Drafts[0], sources[i], name)
		if c.Stats.Count == c.Stats.Nulls+c.Stats.Unknown+c.Stats.Failures && made.PivotOf.Type == "DOUBLE" {
			c.Type = "DOUBLE"
		}

		if long := made.PivotOf; long.Scaled && c.Type == "DOUBLE" {
			traits.SetDivisor(&c, cmp.Or(long.Divide, 1))
			traits.SetOffset(&c, long.Plus)
			c.Exponent = long.Exponent
		}

		c.When = made.When
		c.PivotOf = made.PivotOf
		c.IsPivotValue = made.IsPivotValue
		c.QualitySQL = made.QualitySQL
		applyUnitFactor(&c)

		c.Key = false
		c.KeyFixed = false
		c.Required = false
		c.Else = ""
		if explicit && isAlarmField(made.PivotOf) {
			clearedByNull := made.PivotOf.Type == "STRING" && made.PivotOf.Stats.Nulls > 0 && len(s.Drafts) == 1
			c.Else = made.PivotOf.Else
			c.EndsWithName = traits.IsCleared(s, made.PivotOf) || clearedByNull
		}

		out[i] = c
	}
	return out
}

// columnLabels returns the base names of pivoted columns: the measurement names, or the labels that come with numeric
// ones, without their common prefix.
func columnLabels(s *model.Stream, e *model.Readings, list []model.Measurement, by []int) (out []string) {
	if names := slices.DeleteFunc(slices.Clone(by), func(k int) bool {
		return s.Columns[k].IsUnitColumn()
	}); len(names) > 0 {
		by = names
	}
	for _, k := range slices.Backward(by) {
		if len(by) > 1 && labelColumn(s, e, traits.Without(by, k)) == k {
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
	redundantPrefix := len(out) > 1 && !vocab.NamesQuantity(start) && !vocab.MeasuredThing.MatchString(vocab.Snake(start))
	if redundantPrefix &&
		!slices.ContainsFunc(out, func(name string) bool { return !vocab.BeginsWithWord.MatchString(name[len(start):]) }) {
		for i := range out {
			out[i] = out[i][len(start):]
		}
	}

	for i, name := range slices.Backward(out) {
		if unit := s.UnitUnder(e, list[i].Rows); slices.Contains(out[:i], name) {
			out[i] += " " + unit
			// The unit may include the quantity, as in Flow temperature (1e-2 deg C).
		} else if what, _, has := strings.Cut(unit, " ("); has && vocab.Digits.MatchString(name) {
			out[i] = what + " " + name
		} else if vocab.IsID(name) && vocab.QuantityOf(name) == "" {
			out[i] += " " + model.Quantities[unit]
		}
	}
	return out
}

// Widen adds to a draft the pivoted columns whose name and value fields it reads.
func Widen(t *model.Draft, p *model.Pivot, wide []model.Column) {
	original := slices.Clone(t.Columns)
	find := func(name string) int {
		return slices.IndexFunc(original, func(c model.Column) bool { return c.Name == name })
	}

	draftPivot := *p
	draftPivot.Long = nil
	t.Pivot = &draftPivot
	for _, c := range p.Long {
		if at := find(c.Name); at >= 0 {
			if slices.Contains(p.By, c.Name) && c.Type != "BIGINT" { // a when clause compares strings
				original[at].Column = decode.Column{Name: c.Name, From: original[at].From, Value: original[at].Value,
					Names: original[at].Names, Type: "STRING"}
			}
			draftPivot.Long = append(draftPivot.Long, original[at])
			t.Columns = slices.DeleteFunc(t.Columns, func(o model.Column) bool { return o.Name == c.Name })
		}
	}

	for _, c := range wide {
		lacksName := func(name string) bool {
			return find(name) < 0 || cmp.Or(original[find(name)].Value, c.When[name]) != c.When[name]
		}
		if at := find(c.PivotOf.Name); at >= 0 && !slices.ContainsFunc(p.By, lacksName) {
			c.From = original[at].From
			if c.PivotOf.AsJSON && !c.AsJSON {
				c.From = strings.TrimSuffix(strings.TrimPrefix(c.From, "json("), ")")
			}
			t.Columns = append(t.Columns, c)
		}
	}
}
