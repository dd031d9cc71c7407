package discover

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"signalbox/edge/decode"
	"signalbox/engine/sql"
)

// A name beside a value is a device, or it says what the value is. In the second case each name gets a column, and with it a type, a
// scale, a time and a limit of its own. The stream keeps name and value as they came, so a new name has a history.

// pivot is what the tables of such a stream have besides their columns.
type pivot struct {
	by      []string // the columns with the names
	names   []string // that were heard
	long    []col    // stay in the stream, and are not in the tables: they are of one measurement, and not of the device
	key     []string // with which each name would have a row
	said    bool     // by a person
	rekeyed bool     // it took the place of a key: --pivot cannot say that
}

// measurand is one of the names, with its readings.
type measurand struct {
	when map[string]string
	name string
	rows []int
}

// measurands groups the readings by some columns. Those without any of them are of none.
func (s *stream) measurands(e *evidence, by []int) []measurand {
	out := make([]measurand, e.rows(by))
	for row, n := range e.by(by) {
		m := &out[n-1]
		if m.rows = append(m.rows, row); m.when != nil {
			continue
		}
		m.when = map[string]string{}
		for _, k := range by {
			m.when[s.columns[k].Name] = e.text(k, row)
		}
		m.name = nameIn(m.when)
	}
	return slices.DeleteFunc(out, func(m measurand) bool { return m.name == "" })
}

// nameIn is what the agent calls the readings that fit a when.
func nameIn(when map[string]string) string {
	var names []string
	for _, column := range slices.Sorted(maps.Keys(when)) {
		names = append(names, when[column])
	}
	return decode.JoinNames(names)
}

func (e *evidence) text(c, row int) string { return e.texts[c][e.codes[c][row]] }

// all are the numbers of the rows.
func (e *evidence) all() []int {
	out := make([]int, len(e.at))
	for i := range out {
		out[i] = i
	}
	return out
}

// valuesIn collects a column in some rows.
func (e *evidence) valuesIn(c int, rows []int) *values {
	v := &values{}
	for _, row := range rows {
		text, kind := e.text(c, row), decode.Text
		switch {
		case e.codes[c][row] == 0:
			continue
		case text == "true" || text == "false":
			kind = decode.Boolean
		case asInJSON.MatchString(text):
			kind = decode.Word
		}
		v.add(decode.Value{Kind: kind, Text: text}, e.times[row])
	}
	return v
}

// simpleIn collects a column of JSON texts in some rows; nil = one of them is an object or a list.
func (e *evidence) simpleIn(c int, rows []int) *values {
	v := &values{}
	for _, row := range rows {
		if e.codes[c][row] == 0 {
			continue
		}
		docs, err := decode.Look("json", "", "", false, []byte(e.text(c, row)))
		if err != nil || len(docs) != 1 || docs[0].Kind >= decode.Array {
			return nil
		}
		v.add(docs[0], e.times[row])
	}
	return v
}

var asInJSON = lazy(`^-?(0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?$`)

// asWritten is the evidence of a stream with its values as the messages have them: 20.0 is no whole number, and 007 may be a name.
func asWritten(s *stream, run decodeFunc) (*evidence, error) {
	var all trial
	for _, t := range s.tables {
		m := t.mapping()
		for i, c := range m.Columns {
			if c.Type != "STRING" && c.From != "" && !strings.HasPrefix(c.From, "index(") && (c.Type != "BIGINT" || oneValue.MatchString(c.Name)) {
				m.Columns[i] = decode.Column{Name: c.Name, From: c.From, Required: c.Required}
			}
		}
		tried, err := run(m, t.messages())
		if err != nil {
			return nil, err
		}
		all.batches = append(all.batches, tried.batches...)
	}
	return s.readingsUpTo(all.batches, maxPivotReadings), nil
}

// maxPivotReadings is larger than the usual sample, because a name that only one device sends needs its column too.
const maxPivotReadings = 50_000

// pivot gives each name in some columns its own columns in the tables of a stream. gone are keys that say nothing more then. It
// reports whether there are such columns, and room for them.
func (a *pivoter) pivot(s *stream, by, gone []int, said bool) (bool, error) {
	e, err := asWritten(s, a.decode)
	if err != nil {
		return false, err
	}
	devices := slices.DeleteFunc(s.keyPlaces(), func(k int) bool { return slices.Contains(by, k) || slices.Contains(gone, k) })
	p, valueless := &pivot{said: said, rekeyed: gone != nil && !said}, len(s.valuePlaces()) == 0
	for _, m := range s.measurands(e, by) {
		p.names = append(p.names, m.name)
	}
	if len(p.names) == 0 {
		return false, nil
	}
	var spread, steady []int
	for i, c := range s.columns {
		if c.key && (gone == nil || !c.piece()) || gone == nil && slices.Contains(by, i) {
			p.key = append(p.key, c.Name)
		}
		switch {
		case slices.Contains(by, i):
			p.by = append(p.by, c.Name)
		case said && !c.key && s.isAround(e, i, devices, by), !c.key && e.onlyWithout(i, by):
			continue
		case !c.key && (s.standsForValue(e, i, by) || valueless && (c.Type == "DOUBLE" && !c.describes() || c.Type == "BIGINT" && countWord.MatchString(c.Name) && !s.isOfDevice(e, i, devices, by) && !noMean.MatchString(c.Name) || c.Type == "BOOLEAN" || c.v.areStates())):
			spread = append(spread, i)
		case said && !c.key && !c.topic && (c.tellsFaults() && !s.isValue(&c) || valueless && (c.mayBeOfPart() && i != s.wordsFor(e, by) || c.From == "$")):
			steady = append(steady, i)
		case slices.Contains(devices, i), !c.key && s.isOfDevice(e, i, devices, by):
			continue
		case !c.key && (s.isValue(&c) || s.showsValue(e, i, by) || s.movesUnder(e, i, slices.Concat(devices, by))):
			spread = append(spread, i)
		case !c.key && !c.topic && c.mayBeOfPart() && c.Type != "STRING":
			steady = append(steady, i)
		}
		c.key = false
		p.long = append(p.long, c)
	}
	if !said && len(slices.DeleteFunc(slices.Concat(spread, steady), func(i int) bool {
		return !s.columns[i].hasFractions() || s.isValue(&s.columns[i]) || chosenNumber.MatchString(s.columns[i].Name)
	})) < 2 { // they describe the one value of a name
		steady = nil
	}
	if at := s.wordsFor(e, by); at >= 0 && len(s.tables) == 1 { // the next device may have its humidity on that channel
		by = append(slices.Clone(by), at)
	}
	by = s.withUnit(e, by)
	wide := s.columnsFor(e, s.measurands(e, by), slices.Concat(spread, steady), by, said)
	if len(wide)+len(s.columns) <= maxColumns || steady == nil {
		spread = append(spread, steady...)
	} else {
		wide = s.columnsFor(e, s.measurands(e, by), spread, by, said)
	}
	bytes := 0
	for _, c := range wide { // with its own time and its guards
		bytes += 400 + 16*len(c.Name) + 5*len(c.judged)
	}
	if len(wide) == 0 || len(wide)+len(s.columns) > maxColumns || bytes > a.sqlRoom {
		return false, nil
	}
	a.sqlRoom -= bytes
	if names := s.withoutValue(e, slices.Concat(devices, by), spread); names != nil {
		a.note(ValueLost, s.name, "%s: %s came without a value, and stay empty. If it stands elsewhere in the message, write both paths in edge.yaml: from: \"first(@.a, $.b)\"", s.name, clean(strings.Join(names, ", "), maxNamed))
	}
	if names := s.endWithoutValue(e, slices.Concat(devices, by[:len(p.by)])); names != nil {
		a.note(StaleValue, s.name, "%s: the last message has no value for %s. The row keeps the one before, with its time", s.name, clean(strings.Join(names, ", "), maxNamed))
	}
	if lost := s.withoutName(e, by[:len(p.by)], spread); lost != nil {
		a.note(ValueLost, s.name, "%s: %s also came without %s, and is only in the stream then. For a row of each name instead of a column: %s", s.name, columnList(lost), strings.Join(p.by, " and "), guess{stream: s.name, pivot: []string{noColumns}}.flag())
	}
	if left := p.leftOut(wide); len(left) > 0 {
		a.note(ValueLost, s.name, "%s: only the stream has %s, and its tables do not. If you need one there, add it in pipeline.sql", s.name, columnList(left))
	}
	for _, t := range s.tables {
		t.widen(p, wide)
	}
	return true, nil
}

// leftOut are the columns that neither name nor fill one of the new ones. Unless a person has asked for these, only those count that
// may be measured.
func (p *pivot) leftOut(wide []col) []col {
	return slices.DeleteFunc(slices.Clone(p.long), func(c col) bool {
		unheeded := stateName.MatchString(c.Name) && !slices.ContainsFunc(wide, func(w col) bool { return strings.Contains(w.judged, c.Name) }) // the same only while all is well
		if !p.said && (len(c.v.distinct) < 2 && !unheeded || !c.mayBeOfPart() || c.worth() > aState || slices.Contains(p.key, c.Name)) {
			return true
		}
		return strings.HasPrefix(c.From, "index(") || slices.ContainsFunc(wide, func(w col) bool { _, names := w.When[c.Name]; return names || w.long.Name == c.Name })
	})
}

// onlyWithout reports a column that has its values in readings without a name, as a position has among the inputs of a list.
func (e *evidence) onlyWithout(c int, names []int) bool {
	for row, code := range e.codes[c] {
		if code > 0 && e.hasAny(names, row) {
			return false
		}
	}
	return e.filled(c) > 0
}

// isAround reports a member that stands around the list with the names, and so is the same for all of them.
func (s *stream) isAround(e *evidence, i int, devices, by []int) bool {
	c := &s.columns[i]
	inList := !slices.ContainsFunc(by, func(k int) bool { return !strings.Contains(s.columns[k].From, "@") })
	return inList && len(s.tables[0].rows) > 1 && !strings.Contains(c.From, "@") && !s.isValue(c) && !c.isUnit() && e.course(devices, by...).together
}

// mayBeOfPart reports what a part may measure although it has not changed so far.
func (c *col) mayBeOfPart() bool {
	return !c.isUnit() && (!timeNames.MatchString(c.Name) || c.Type == "DOUBLE") && !c.v.areTimes() && !strings.HasPrefix(c.From, "index(") && !idWord.MatchString(c.Name) && !ofName.MatchString(c.Name) && !kindWord.MatchString(c.Name) && (!technical.MatchString(c.Name) || c.Type == "DOUBLE")
}

// withoutValue are the names, with their devices, under which none of some columns ever has a value.
func (s *stream) withoutValue(e *evidence, by, columns []int) (names []string) {
	for _, m := range s.measurands(e, by) {
		if m.when[s.columns[by[len(by)-1]].Name] != "" && !slices.ContainsFunc(columns, func(i int) bool { return e.valuesIn(i, m.rows).n > 0 }) {
			names = append(names, m.name)
		}
	}
	return names
}

// endWithoutValue are those that had a value, and whose last reading has none.
func (s *stream) endWithoutValue(e *evidence, by []int) (names []string) {
	values := s.valuePlaces()
	has := func(row int) bool { return e.hasAny(values, row) }
	for _, m := range s.measurands(e, by) {
		if m.when[s.columns[by[len(by)-1]].Name] != "" && slices.ContainsFunc(m.rows, has) && !has(m.rows[len(m.rows)-1]) {
			names = append(names, m.name)
		}
	}
	return names
}

// withoutName are those of some columns that also have a value in a reading without a name. No column of a name would get it.
func (s *stream) withoutName(e *evidence, by, columns []int) (out []col) {
	for _, i := range columns {
		if slices.ContainsFunc(e.all(), func(row int) bool { return e.text(i, row) != "" && !e.hasAny(by, row) }) {
			out = append(out, s.columns[i])
		}
	}
	return out
}

func (e *evidence) hasAny(columns []int, row int) bool {
	return slices.ContainsFunc(columns, func(c int) bool { return e.text(c, row) != "" })
}

// standsForValue reports a column that some names have in place of the value, as a state in place of a number.
func (s *stream) standsForValue(e *evidence, i int, by []int) bool {
	values := s.valuePlaces()
	for row, code := range e.codes[i] {
		has := func(c int) bool { return e.codes[c][row] > 0 }
		if code > 0 && (slices.ContainsFunc(values, has) || !slices.ContainsFunc(by, has)) {
			return false
		}
	}
	return len(values) > 0 && e.filled(i) > 0 && !s.columns[i].isUnit()
}

// isOfDevice reports a column that says the same whatever is measured, or that is about the message.
func (s *stream) isOfDevice(e *evidence, i int, devices, by []int) bool {
	c := &s.columns[i]
	around := strings.Contains(s.columns[by[0]].From, "@") && s.tables[0].rows != "" && !e.course(devices, i).together && !strings.HasPrefix(c.From, "@.")
	if s.isValue(c) || c.isUnit() || !around && (c.isFlag() || s.isWell(c)) && e.filled(i) == len(e.at) { // the same for all only while all is well
		return false
	}
	_, changed := e.changes(i, devices)
	_, moves := e.changes(i, slices.Concat(devices, by))
	return changed == 0 || around && (moves > 0 || e.course(devices, i).returns == 0) || c.Type != "STRING" && (ofEveryDevice.MatchString(c.Name) || radioWord.MatchString(c.Name) || position.MatchString(c.Name))
}

// valueInWords are members that say a value in words.
var valueInWords = lazy(`^(value_)?(text|display|formatted)$`)

// showsValue reports such a one, unless it has the words for the names.
func (s *stream) showsValue(e *evidence, i int, by []int) bool {
	return valueInWords.MatchString(s.columns[i].Name) && i != s.wordsFor(e, by)
}

// movesUnder reports a column that changes under one name, and is no number or time of the message.
func (s *stream) movesUnder(e *evidence, i int, keys []int) bool {
	c := &s.columns[i]
	_, changed := e.changes(i, keys)
	return (changed > 0 || (c.isFlag() || stateName.MatchString(c.Name)) && len(c.v.distinct) > 1) && !c.describes() && !c.isUnit() && !technical.MatchString(c.Name) && !timeNames.MatchString(c.Name) && !c.v.areTimes()
}

func (c *col) isUnit() bool {
	return c.Type == "STRING" && !c.key && (unitName.MatchString(c.Name) || c.v.areUnits() && c.From != "$")
}

// withUnit adds the column that says the unit to those with the names, unless it comes and goes. So W and kW never meet in one column.
func (s *stream) withUnit(e *evidence, by []int) []int {
	for i := range s.columns {
		some := func(m measurand) bool { n := e.valuesIn(i, m.rows).n; return n > 0 && n < len(m.rows) }
		if s.columns[i].isUnit() && !slices.Contains(by, i) && len(s.tables) == 1 && !slices.ContainsFunc(s.measurands(e, by), some) {
			return append(slices.Clone(by), i)
		}
	}
	return by
}

// columnsFor makes a column of each name and each of some columns that has values under it.
func (s *stream) columnsFor(e *evidence, list []measurand, of, by []int, said bool) (out []col) {
	var sources []source
	var taken []string
	for _, c := range s.columns {
		taken = append(taken, c.Name)
	}
	slices.SortStableFunc(of, func(x, y int) int { return s.valueRank(&s.columns[x]) - s.valueRank(&s.columns[y]) })
	labels := s.labels(e, list, by)
	for n, m := range list {
		first := true
		for _, i := range of {
			long, v := &s.columns[i], e.valuesIn(i, m.rows)
			if first && !slices.ContainsFunc(of, func(i int) bool { return e.valuesIn(i, m.rows).n > 0 }) { // a probe that is not there yet
				v.add(decode.Value{}, time.Time{})
			}
			if said && long.tellsFaults() { // which may have none so far
				v.add(decode.Value{}, time.Time{})
			} else if v.n == 0 || !first && v.n == v.unknown {
				continue
			}
			if long.v.wrong != 0 && saysWhat(long.Name) { // each probe says so when it is pulled out
				v.wrong = long.undivided(long.v.wrong)
			}
			c, own := col{Column: decode.Column{When: m.when}, long: long}, source{from: long.From, names: []string{labels[n]}, v: v, text: long.text}
			if long.text {
				simple := e.simpleIn(i, m.rows) // only other names may have objects there
				own.v, own.text = cmp.Or(simple, v), simple == nil
			}
			if !first || !s.isValue(long) && !s.standsForValue(e, i, by) && len(of) > 1 || saysWhat(long.Name) && !s.isValue(long) {
				own.names[0] += "_" + long.Name
			} else {
				own.unit = cmp.Or(s.unitUnder(e, m.rows), long.unit)
			}
			c.own = first || said && long.missed
			c.judged, first = s.quality(long), false
			sources, out = append(sources, own), append(out, c)
		}
	}
	for i, name := range columnNames(sources, taken) {
		made, c := out[i], s.tables[0].column(sources[i], name)
		if c.v.n == c.v.nulls+c.v.unknown+c.v.failures && made.long.Type == "DOUBLE" {
			c.Type = "DOUBLE"
		}
		if long := made.long; long.scaled && c.Type == "DOUBLE" {
			c.divide(cmp.Or(long.Divide, 1))
			c.add(long.Plus)
			c.Exponent = long.Exponent
		}
		c.When, c.long, c.own, c.judged = made.When, made.long, made.own, made.judged
		c.takeFactor()
		c.key, c.fixed, c.Required, c.Else = false, false, false, ""
		if said && made.long.tellsFaults() {
			c.Else, c.ends = made.long.Else, s.isCleared(made.long) || made.long.Type == "STRING" && made.long.v.nulls > 0 && len(s.tables) == 1
		}
		out[i] = c
	}
	return out
}

// unitUnder is the first unit that some readings say.
func (s *stream) unitUnder(e *evidence, rows []int) string {
	for i := range s.columns {
		if s.columns[i].isUnit() {
			if v := e.valuesIn(i, rows); v.n > v.unknown {
				return v.first()
			}
		}
	}
	return ""
}

// labels are what the columns of some names are called: as these, or as the words that come with their numbers. What all begin with is left out.
func (s *stream) labels(e *evidence, list []measurand, by []int) (out []string) {
	if names := slices.DeleteFunc(slices.Clone(by), func(k int) bool { return s.columns[k].isUnit() }); len(names) > 0 {
		by = names
	}
	for _, k := range slices.Backward(by) {
		if len(by) > 1 && s.wordsFor(e, without(by, k)) == k {
			by = []int{k}
		}
	}
	for _, m := range list {
		var words []string
		for _, k := range by {
			words = append(words, e.text(k, m.rows[0]))
		}
		out = append(out, strings.ReplaceAll(strings.Join(words, " "), "/", " "))
	}
	start := commonStart(out)
	start = start[:strings.LastIndexAny(start, " ._:=")+1]
	if len(out) > 1 && !saysWhat(start) && !subject.MatchString(snake(start)) && !slices.ContainsFunc(out, func(name string) bool { return !beginsWithWord.MatchString(name[len(start):]) }) {
		for i := range out {
			out[i] = out[i][len(start):]
		}
	}
	for i, name := range slices.Backward(out) {
		if unit := s.unitUnder(e, list[i].rows); slices.Contains(out[:i], name) {
			out[i] += " " + unit
		} else if what, _, has := strings.Cut(unit, " ("); has && digits.MatchString(name) { // Flow temperature (1e-2 deg C)
			out[i] = what + " " + name
		} else if isID(name) && quantityOf(name) == "" {
			out[i] += " " + quantities[unit]
		}
	}
	return out
}

// widen gives a table those of the new columns whose names and values it reads.
func (t *table) widen(p *pivot, wide []col) {
	had := slices.Clone(t.columns)
	find := func(name string) int { return slices.IndexFunc(had, func(c col) bool { return c.Name == name }) }
	own := *p
	own.long, t.pivot = nil, &own
	for _, c := range p.long {
		if at := find(c.Name); at >= 0 {
			if slices.Contains(p.by, c.Name) && c.Type != "BIGINT" { // when compares texts
				had[at].Column = decode.Column{Name: c.Name, From: had[at].From, Value: had[at].Value, Names: had[at].Names, Type: "STRING"}
			}
			own.long = append(own.long, had[at])
			t.columns = slices.DeleteFunc(t.columns, func(o col) bool { return o.Name == c.Name })
		}
	}
	for _, c := range wide {
		other := func(name string) bool {
			return find(name) < 0 || cmp.Or(had[find(name)].Value, c.When[name]) != c.When[name]
		}
		if at := find(c.long.Name); at >= 0 && !slices.ContainsFunc(p.by, other) {
			if c.From = had[at].From; c.long.text && !c.text {
				c.From = strings.TrimSuffix(strings.TrimPrefix(c.From, "json("), ")")
			}
			t.columns = append(t.columns, c)
		}
	}
}

// pivoted is that of a stream, nil = it has none.
func (s *stream) pivoted() *pivot {
	if len(s.tables) == 0 {
		return nil
	}
	return s.tables[0].pivot
}

// longColumns are those that only the stream has.
func (s *stream) longColumns() (out []col) {
	for _, t := range s.tables {
		for i := 0; t.pivot != nil && i < len(t.pivot.long); i++ {
			if c := t.pivot.long[i]; !slices.ContainsFunc(out, func(o col) bool { return o.Name == c.Name }) {
				out = append(out, c)
			}
		}
	}
	return out
}

// guessedPivot is the guess that some names are no devices.
func (s *stream) guessedPivot() []guess {
	p := s.pivoted()
	if p == nil || p.said {
		return nil
	}
	return []guess{{stream: s.name, made: fmt.Sprintf("each %s has a column", strings.Join(p.by, " and ")), names: p.names, unless: "they are devices", key: p.key}}
}

// whenYAML writes the when of a column.
func whenYAML(when map[string]string) string {
	return "{" + joined(slices.Sorted(maps.Keys(when)), func(name string) string { return quoteIf(name) + ": " + quote(when[name]) }) + "}"
}

// whenSQL is the same as a condition.
func whenSQL(when map[string]string) string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(when)) {
		all = append(all, fmt.Sprintf("coalesce(CAST(%s AS STRING), '') = %s", sql.QuoteName(name), sql.QuoteString(when[name])))
	}
	return strings.Join(all, " AND ")
}
