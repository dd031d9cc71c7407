package discover

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"signalbox/edge/decode"
)

// A column that a person has changed is read again from the messages, so that its limits and remarks are those of its new values.

// setColumn writes a Setting into each table of a stream that has its column.
func (a *analysis) setColumn(tables []*table, s Setting) error {
	for _, t := range tables {
		if c := t.called(s.column); c != nil && c.Name != s.column && s.key == "from" { // its old name is free for a new one
			c.was = ""
		}
	}
	having := slices.DeleteFunc(slices.Clone(tables), func(t *table) bool { return t.called(s.column) == nil })
	switch each := madeOf(tables, s.column); {
	case each != nil && s.key != "from" && s.key != "name":
		for _, s.column = range each {
			if err := a.setColumn(tables, s); err != nil {
				return fmt.Errorf("%s: %w", s.column, err)
			}
		}
		return nil
	case s.key == "from" && s.value != noColumns:
		return a.setFrom(tables, having, s)
	case len(having) == 0:
		return noColumn(tables, s.column)
	case slices.ContainsFunc(tables, func(t *table) bool {
		return slices.ContainsFunc(t.columns, func(c col) bool { return c.clock.column == s.column })
	}):
		return fmt.Errorf("%s is the time of another column, and stays as it is", s.column)
	case s.key == "time":
		return a.setClock(tables, having, s)
	case s.key == "name":
		return a.rename(tables, having[0].called(s.column).Name, s.value)
	}
	for _, t := range having {
		c := t.called(s.column)
		switch name := c.Name; {
		case c.key && (s.key != "type" || !strings.EqualFold(s.value, "STRING")):
			return fmt.Errorf("%s tells the devices apart. If it does not, run discover again with --key and the columns that do", name)
		case s.key == "from":
			t.columns = slices.DeleteFunc(t.columns, func(o col) bool { return o.Name == name })
			if !slices.ContainsFunc(t.written(), func(o col) bool { return !o.topic && o.From != "" }) {
				return fmt.Errorf("it is the only value of %s. Leave that out with --topic", clean(pattern(t.levels), 80))
			}
		default:
			if err := a.calculate(t, c, s); err != nil {
				return err
			}
		}
	}
	return nil
}

// madeOf are the columns that parts got for one measurement, such as temp.
func madeOf(tables []*table, long string) (names []string) {
	for _, t := range tables {
		for _, c := range t.columns {
			if c.long != nil && c.long.Name == long && !oneValue.MatchString(long) && !slices.Contains(names, c.Name) {
				names = append(names, c.Name)
			}
		}
	}
	return names
}

// called is the column that has a name, or had it before a person gave it another. nil = there is none.
func (t *table) called(name string) (had *col) {
	for i := range t.columns {
		if c := &t.columns[i]; c.Name == name {
			return c
		} else if c.was == name {
			had = c
		}
	}
	return had
}

func noColumn(tables []*table, name string) error {
	names := []string{timeColumn}
	for _, t := range tables {
		if t.pivot != nil && slices.ContainsFunc(t.pivot.long, func(c col) bool { return c.Name == name }) {
			return fmt.Errorf("%s stays as it came, for all measurements. Name the column of one: %s", name, columnList(slices.DeleteFunc(slices.Clone(t.columns), func(c col) bool { return c.long == nil })))
		}
		for _, c := range t.columns {
			if !slices.Contains(names, c.Name) {
				names = append(names, c.Name)
			}
		}
	}
	return fmt.Errorf("%s has no column %s. There are %s", tables[0].stream, clean(name, 60), clean(strings.Join(names, ", "), maxNamed))
}

func (a *analysis) rename(tables []*table, old, name string) error {
	for _, t := range tables {
		if old != name && slices.ContainsFunc(t.written(), func(c col) bool { return c.Name == name }) {
			return fmt.Errorf("there is a column %s already. Give that another name first", name)
		}
		if c := t.called(old); c != nil {
			c.Name, c.was = name, cmp.Or(c.was, old)
		}
	}
	if key := slices.Clone(a.keys[tables[0].stream]); slices.Contains(key, old) {
		key[slices.Index(key, old)] = name
		a.keys[tables[0].stream] = key
	}
	return nil
}

// ofColumn is a path that has the name of a column in the place of $: hex(status, 2, int16).
var ofColumn = lazy(`(?s)^((?:\w+\( *)*)([\pL_][\pL\d_]*)( *[,)].*)?$`)

// origin is where a table has what a person has written as from.
type origin struct {
	*table
	from string
	of   *col // that it names, nil = it is a path
	v    *values
}

// origins finds the tables in whose messages a from has values. when is that of the column which gets it.
func (a *analysis) origins(tables []*table, from string, when map[string]string) (out []origin, err error) {
	m, why := ofColumn.FindStringSubmatch(from), error(nil)
	if m != nil && !slices.ContainsFunc(tables, func(t *table) bool { return t.called(m[2]) != nil }) {
		return nil, noColumn(tables, m[2])
	}
	for _, t := range tables {
		p := origin{table: t, from: from}
		if m != nil {
			if p.of = t.called(m[2]); p.of == nil {
				continue
			}
			p.from, when = m[1]+p.of.From+m[3], p.of.When
			if strings.HasPrefix(m[1], "registers") {
				if p.from, err = t.registers(from); err != nil {
					return nil, err
				}
			}
		}
		if p.v, err = a.sent(t, decode.Column{From: p.from, When: when}); err == nil {
			out = append(out, p)
		}
		why = cmp.Or(why, err)
	}
	if len(out) == 0 {
		return nil, why
	}
	return out, nil
}

// setFrom says where a column is, which may be a new one.
func (a *analysis) setFrom(tables, having []*table, s Setting) error {
	old := col{Column: decode.Column{Name: s.column}}
	if len(having) > 0 {
		if m := ofColumn.FindStringSubmatch(s.value); m != nil && having[0].called(m[2]) == nil && slices.ContainsFunc(tables, func(t *table) bool { return t.called(m[2]) != nil }) {
			return fmt.Errorf("%s comes on another topic than %s. Make a new column of it", m[2], s.column)
		}
		old, tables = *having[0].called(s.column), having
	} else if err := columnKeys["name"](&old.Column, s.column); err != nil {
		return err
	}
	list, err := a.origins(tables, s.value, old.When)
	if err != nil {
		return err
	}
	if len(having) == 0 && len(list) > 1 && wholeMessage.MatchString(s.value) {
		return errors.New("$ is the message of several topics. Write the name of a column in its place")
	}
	kind := "" // the same in all tables
	for _, p := range list {
		c := p.column(source{from: p.from, names: []string{old.Name}, v: p.v}, old.Name)
		kind = cmp.Or(kind, c.Type)
		c.Type, c.key, c.was, c.When, c.long, c.own, c.Required = kind, old.key, old.was, old.When, old.long, old.own, old.Required
		if c.clock = old.clock; p.of != nil {
			c.When, c.long, c.own, p.of.apart, p.of.explained = p.of.When, p.of.long, p.of.own, p.of.apart || p.of.Type == "STRING", true
		}
		if p.of != nil && p.of.From == c.From { // it gets the same numbers
			c.NoValue = p.of.NoValue
		}
		if have := p.called(old.Name); have != nil {
			*have = c
		} else {
			p.columns = append(p.columns, c)
		}
		err = cmp.Or(err, p.valid())
		for _, before := range old.settings {
			err = cmp.Or(err, a.calculate(p.table, p.called(old.Name), before))
		}
	}
	return err
}

var wholeMessage = lazy(`^(\w+\( *)*\$ *([,)]|$)`)

// calculate changes how the values of a column are read.
func (a *analysis) calculate(t *table, c *col, s Setting) error {
	guessed := c.undivided(c.v.wrong) // to mean: no value
	switch c.settings = append(slices.Clone(c.settings), s); s.key {
	case "unit":
		if c.unit = strings.TrimPrefix(s.value, noColumns); c.Type == "STRING" { // it stands behind the numbers
			c.Unit = c.unit
		}
	case "divide", "exponent", "bits":
		if c.guessed {
			c.Divide = 0
		}
		c.scaled, c.guessed = true, false
	}
	if s.key == "no_value" && c.Type == "STRING" && !c.says("type") { // without that word the rest may be numbers
		rest := c.Column
		rest.NoValue = append(slices.Clone(c.NoValue), s.value)
		if v, err := a.sent(t, rest); err == nil && v.n > 0 {
			as := t.column(source{from: c.From, names: []string{c.Name}, v: v}, c.Name)
			c.Type, c.Unit, c.Units, c.Decimal, c.unit = as.Type, as.Unit, as.Units, as.Decimal, cmp.Or(c.unit, as.unit)
		}
	}
	if s.key != "type" && s.key != "no_value" && s.key != "else" && (c.Type != "BIGINT" || s.key != "unit") && (s.key != "bits" || !c.says("type")) {
		c.Type = "DOUBLE"
	}
	if s.key == "bits" && !c.says("signed") { // what was guessed of the whole number does not hold for a part
		c.Signed = 0
	}
	if s.key == "bits" && digits.MatchString(s.value) && !c.says("type") && !c.says("divide") && !c.says("plus") {
		c.Type, c.Divide, c.Plus, c.scaled = "BOOLEAN", 0, 0, false
	}
	if err := cmp.Or(columnKeys[s.key](&c.Column, s.value), t.valid()); err != nil {
		return err
	}
	if c.Unit != "" && !c.says("unit") && (cmp.Or(c.Divide, 1) != 1 || c.Plus != 0) { // 1500 W are not 1.5 W
		c.unit = ""
	}
	v, err := a.sent(t, c.Column)
	if err != nil && c.v.n > c.v.nulls+c.v.unknown { // else its probe is not there yet
		return err
	}
	v.whole = v.whole && (c.v.whole || c.v.lo > c.v.hi) // the device writes 21.0
	if c.allCount() {
		for f := range v.wrongs {
			v.lo, v.hi = min(v.lo, f), max(v.hi, f)
		}
		clear(v.wrongs)
	} else if c.v.wrong != 0 && len(c.v.wrongs) == 0 { // as the manual of a product says
		v.wrong = guessed
	}
	v.settle()
	if c.v, c.text = v, false; c.Divide != 0 {
		c.divide(c.Divide)
	}
	c.add(c.Plus)
	return nil
}

// says reports a key that a person has said for a column.
func (c *col) says(key string) bool {
	return slices.ContainsFunc(c.settings, func(s Setting) bool { return s.key == key })
}

// allCount reports a column of which a person has said that each number is a reading.
func (c *col) allCount() bool { return c.says("no_value") && c.NoValue == nil }

// undivided is a number of a column before divide and plus.
func (c *col) undivided(f float64) float64 {
	return math.Round((f-c.Plus)*cmp.Or(c.Divide, 1)*1e6) / 1e6
}

// asNoValue is a number of a column as no_value has it.
func (c *col) asNoValue(f float64) string {
	if f = c.undivided(f); f < 0 && c.Signed > 0 {
		f += math.Exp2(float64(c.Signed))
	}
	return short(f)
}

// sent reads the values of a column as the devices send them: before they are divided, and without those that mean no value.
func (a *analysis) sent(t *table, c decode.Column) (*values, error) {
	const name = "as sent" // which no other has
	m := t.mapping()
	c.Name, c.Divide, c.Plus, c.Required = name, 0, 0, false
	m.Time, m.Retained, m.Columns = decode.Time{From: "received", Zone: m.Time.Zone}, "keep", append(m.Columns, c)
	tried, err := a.decode(m, t.messages())
	if err != nil {
		return valuesOf(nil), innermost(err)
	}
	e := (&stream{name: t.stream, tables: []*table{t}, columns: []col{{Column: c, v: &values{}}}}).evidence(tried.batches)
	for i, text := range e.texts[0] {
		if f, ok := decode.Number(text); ok && c.Type == "DOUBLE" { // 214.0 was 214
			e.texts[0][i] = short(f)
		}
	}
	v := e.valuesIn(0, e.all())
	if v.n > 0 {
		return v, nil
	}
	for _, f := range tried.faults {
		switch {
		case f.Column == name && f.Reason == decode.NoValue:
			return valuesOf(nil), nil
		case f.Column == name && f.Reason == decode.WrongType:
			return valuesOf(nil), errors.New(strings.TrimPrefix(f.Detail, "column "+name+": "))
		}
	}
	return valuesOf(nil), fmt.Errorf("it finds no value in messages such as %s", clean(string(t.samples[0].Payload), 200))
}

// valid says what the agent has against the mapping of a table.
func (t *table) valid() error {
	_, err := decode.New([]decode.Mapping{t.mapping()})
	return innermost(err)
}

// innermost is an error of a mapping without its number, its topic and its column: a Setting says where it is.
func innermost(err error) error {
	for range 3 {
		err = cmp.Or(errors.Unwrap(err), err)
	}
	return err
}
