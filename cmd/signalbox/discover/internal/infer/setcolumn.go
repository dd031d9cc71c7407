package infer

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/naming"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/pivot"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/units"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
)

// A column that the user changes is decoded again, so that its limits and findings reflect the new values.

// setColumn applies a setting to each draft that has the setting's column.
func (pass *Pass) setColumn(drafts []*model.Draft, s model.Setting) error {
	for _, t := range drafts {
		if c := columnNamed(t, s.Column); c != nil && c.Name != s.Column && s.Key == "from" {
			c.OldName = "" // frees the name for a new column
		}
	}

	having := slices.DeleteFunc(slices.Clone(drafts), func(t *model.Draft) bool { return columnNamed(t, s.Column) == nil })
	switch each := pivotedFrom(drafts, s.Column); {
	case each != nil && s.Key != "from" && s.Key != "name":
		for _, s.Column = range each {
			if err := pass.setColumn(drafts, s); err != nil {
				return fmt.Errorf("%s: %w", s.Column, err)
			}
		}
		return nil
	case s.Key == "from" && s.Value != model.NoColumns:
		return pass.setFrom(drafts, having, s)
	case len(having) == 0:
		return noColumnError(drafts, s.Column)
	case slices.ContainsFunc(drafts, func(t *model.Draft) bool {
		return slices.ContainsFunc(t.Columns, func(c model.Column) bool { return c.Clock.Column == s.Column })
	}):
		return fmt.Errorf("column `%s` is the timestamp of another column, and cannot be changed", s.Column)
	case s.Key == "time":
		return pass.setValueTime(drafts, having, s)
	case s.Key == "name":
		return pass.rename(drafts, columnNamed(having[0], s.Column).Name, s.Value)
	}

	for _, t := range having {
		c := columnNamed(t, s.Column)
		switch name := c.Name; {
		case c.Key && (s.Key != "type" || !strings.EqualFold(s.Value, "STRING")):
			return fmt.Errorf("column `%s` is part of the device key. To change it, first choose other key columns "+
				"with --key",
				name)
		case s.Key == "from":
			t.Columns = slices.DeleteFunc(t.Columns, func(o model.Column) bool { return o.Name == name })
			if !slices.ContainsFunc(t.MappedColumns(), func(o model.Column) bool { return !o.InTopic && o.From != "" }) {
				return fmt.Errorf("this column cannot be removed, because it is the only value of %s. To skip that "+
					"topic, select the others with --topic",
					prose.Clean(model.TopicPattern(t.Levels), 80))
			}
		default:
			if err := pass.applyConversion(t, c, s); err != nil {
				return err
			}
		}
	}
	return nil
}

// pivotedFrom lists the columns that were pivoted from one measurement, such as temp.
func pivotedFrom(drafts []*model.Draft, long string) (names []string) {
	for _, t := range drafts {
		for _, c := range t.Columns {
			pivoted := c.PivotOf != nil && c.PivotOf.Name == long
			if pivoted && !vocab.GenericValue.MatchString(long) && !slices.Contains(names, c.Name) {
				names = append(names, c.Name)
			}
		}
	}
	return names
}

// columnNamed finds a column by its current name, or else by its name before a rename. It returns nil if none
// matches.
func columnNamed(t *model.Draft, name string) (renamed *model.Column) {
	for i := range t.Columns {
		if c := &t.Columns[i]; c.Name == name {
			return c
		} else if c.OldName == name {
			renamed = c
		}
	}
	return renamed
}

func noColumnError(drafts []*model.Draft, name string) error {
	names := []string{model.TimeColumn}
	for _, t := range drafts {
		if t.Pivot != nil && slices.ContainsFunc(t.Pivot.Long, func(c model.Column) bool { return c.Name == name }) {
			return fmt.Errorf("`%s` is split into one column per measurement, so it takes no settings itself. "+
				"Apply the setting to %s instead",
				name, traits.ColumnList(slices.DeleteFunc(slices.Clone(t.Columns), func(c model.Column) bool {
					return c.PivotOf == nil
				})))
		}

		for _, c := range t.Columns {
			if !slices.Contains(names, c.Name) {
				names = append(names, c.Name)
			}
		}
	}

	return fmt.Errorf("stream `%s` has no column `%s`. Its columns are: %s",
		drafts[0].Stream, prose.Clean(name, maxNameLength), prose.Clean(strings.Join(names, ", "), prose.MaxListLength))
}

func (pass *Pass) rename(drafts []*model.Draft, old, name string) error {
	for _, t := range drafts {
		if old != name && slices.ContainsFunc(t.MappedColumns(), func(c model.Column) bool { return c.Name == name }) {
			return fmt.Errorf("the column `%s` already exists. Choose another name, or rename that column first", name)
		}
		if c := columnNamed(t, old); c != nil {
			c.Name, c.OldName = name, cmp.Or(c.OldName, old)
		}
	}

	if key := slices.Clone(pass.Keys[drafts[0].Stream]); slices.Contains(key, old) {
		key[slices.Index(key, old)] = name
		pass.Keys[drafts[0].Stream] = key
	}
	return nil
}

// columnPath matches a path with a column name in place of $: hex(status, 2, int16).
var columnPath = vocab.Compile(`(?s)^((?:\w+\( *)*)([\pL_][\pL\d_]*)( *[,)].*)?$`)

// resolvedPath is a from setting, resolved for one draft.
type resolvedPath struct {
	*model.Draft
	from   string
	column *model.Column // the column it refers to, nil for a plain path
	stats  *payload.Stats
}

// resolvePath resolves the path from for each draft in whose messages it finds values. when is the condition of the
// target column.
func (pass *Pass) resolvePath(drafts []*model.Draft, from string,
	when map[string]string) (out []resolvedPath, err error) {
	m := columnPath.FindStringSubmatch(from)
	why := error(nil)
	if m != nil && !slices.ContainsFunc(drafts, func(t *model.Draft) bool { return columnNamed(t, m[2]) != nil }) {
		return nil, noColumnError(drafts, m[2])
	}

	for _, t := range drafts {
		p := resolvedPath{Draft: t, from: from}
		if m != nil {
			p.column = columnNamed(t, m[2])
			if p.column == nil {
				continue
			}
			p.from = m[1] + p.column.From + m[3]
			when = p.column.When
			if strings.HasPrefix(m[1], "registers") {
				if p.from, err = resolveRegisters(t, from); err != nil {
					return nil, err
				}
			}
		}

		if p.stats, err = pass.rawValues(t, decode.Column{From: p.from, When: when}); err == nil {
			out = append(out, p)
		}
		why = cmp.Or(why, err)
	}

	if len(out) == 0 {
		return nil, why
	}
	return out, nil
}

// setFrom sets the path of a column, creating the column if necessary.
func (pass *Pass) setFrom(drafts, having []*model.Draft, s model.Setting) error {
	old := model.Column{Name: s.Column}
	if len(having) > 0 {
		if m := columnPath.FindStringSubmatch(s.Value); m != nil && columnNamed(having[0], m[2]) == nil &&
			slices.ContainsFunc(drafts, func(t *model.Draft) bool { return columnNamed(t, m[2]) != nil }) {
			return fmt.Errorf("column `%s` is filled from another topic, so it cannot be read from `%s`. To store that "+
				"value, give it a new column name", s.Column, m[2])
		}
		old = *columnNamed(having[0], s.Column)
		drafts = having
	} else if err := columnSetters["name"](&old.Column, s.Column); err != nil {
		return err
	}

	list, err := pass.resolvePath(drafts, s.Value, old.When)
	if err != nil {
		return err
	}
	if len(having) == 0 && len(list) > 1 && wholeMessage.MatchString(s.Value) {
		return errors.New("this stream reads several topics, so it is unclear which payload `$` means. In place of " +
			"`$`, write the name of the column that holds that payload")
	}

	// The column must have the same type in all drafts.
	kind := ""
	for _, p := range list {
		c := naming.NewColumn(p.Draft, model.Candidate{From: p.from, Names: []string{old.Name}, Stats: p.stats}, old.Name)
		kind = cmp.Or(kind, c.Type)
		c.Type = kind
		c.Key = old.Key
		c.OldName = old.OldName
		c.When = old.When
		c.PivotOf = old.PivotOf
		c.IsPivotValue = old.IsPivotValue
		c.Required = old.Required
		c.Clock = old.Clock

		if p.column != nil {
			c.When = p.column.When
			c.PivotOf = p.column.PivotOf
			c.IsPivotValue = p.column.IsPivotValue
			p.column.Split = p.column.Split || p.column.Type == "STRING"
			p.column.Explained = true
		}
		// A copy of another column gets the same numbers, and so the same sentinels.
		if p.column != nil && p.column.From == c.From {
			c.NoValue = p.column.NoValue
		}

		if have := columnNamed(p.Draft, old.Name); have != nil {
			*have = c
		} else {
			p.Columns = append(p.Columns, c)
		}

		err = cmp.Or(err, validateMapping(p.Draft))
		for _, before := range old.Settings {
			err = cmp.Or(err, pass.applyConversion(p.Draft, columnNamed(p.Draft, old.Name), before))
		}
	}

	return err
}

var wholeMessage = vocab.Compile(`^(\w+\( *)*\$ *([,)]|$)`)

// applyConversion applies a setting that changes how a column's values are read, and recomputes the column's
// statistics.
func (pass *Pass) applyConversion(t *model.Draft, c *model.Column, s model.Setting) error {
	guessed := c.Undivided(c.Stats.Sentinel) // the inferred sentinel
	switch c.Settings = append(slices.Clone(c.Settings), s); s.Key {
	case "unit":
		c.DisplayUnit = strings.TrimPrefix(s.Value, model.NoColumns)
		// For a string, the unit is a suffix of the numbers.
		if c.Type == "STRING" {
			c.Unit = c.DisplayUnit
		}
	case "divide", "exponent", "bits":
		if c.ScaleGuessed {
			c.Divide = 0
		}
		c.Scaled = true
		c.ScaleGuessed = false
	}

	// Without the excluded word, the remaining values may all be numbers.
	if s.Key == "no_value" && c.Type == "STRING" && !c.HasSetting("type") {
		rest := c.Column
		rest.NoValue = append(slices.Clone(c.NoValue), s.Value)
		if v, err := pass.rawValues(t, rest); err == nil && v.Count > 0 {
			as := naming.NewColumn(t, model.Candidate{From: c.From, Names: []string{c.Name}, Stats: v}, c.Name)
			c.Type = as.Type
			c.Unit = as.Unit
			c.Units = as.Units
			c.Decimal = as.Decimal
			c.DisplayUnit = cmp.Or(c.DisplayUnit, as.DisplayUnit)
		}
	}

	if makesDouble(c, s.Key) {
		c.Type = "DOUBLE"
	}
	// The sign that was inferred for the whole integer does not apply to a range of its bits.
	if s.Key == "bits" && !c.HasSetting("signed") {
		c.Signed = 0
	}
	singleBit := s.Key == "bits" && vocab.Digits.MatchString(s.Value)
	typeIsFixed := c.HasSetting("type") || c.HasSetting("divide") || c.HasSetting("plus")
	if singleBit && !typeIsFixed {
		c.Type = "BOOLEAN"
		c.Divide = 0
		c.Plus = 0
		c.Scaled = false
	}

	if err := cmp.Or(columnSetters[s.Key](&c.Column, s.Value), validateMapping(t)); err != nil {
		return err
	}
	rescaled := cmp.Or(c.Divide, 1) != 1 || c.Plus != 0
	// The unit that the device sent no longer applies after scaling: 1500 W is not 1.5 W.
	if c.Unit != "" && !c.HasSetting("unit") && rescaled {
		c.DisplayUnit = ""
	}

	v, err := pass.rawValues(t, c.Column)
	// Finding no value is acceptable for a column whose probe has not sent one yet.
	if err != nil && c.Stats.Count > c.Stats.Nulls+c.Stats.Unknown {
		return err
	}

	// A device that writes 21.0 does not send integers, although its values have no fractions so far.
	v.Integers = v.Integers && (c.Stats.Integers || c.Stats.Min > c.Stats.Max)
	if c.HasNoSentinels() {
		for f := range v.SentinelCounts {
			v.Min = min(v.Min, f)
			v.Max = max(v.Max, f)
		}
		clear(v.SentinelCounts)
	} else if c.Stats.Sentinel != 0 && len(c.Stats.SentinelCounts) == 0 { // a product's documented sentinel
		v.Sentinel = guessed
	}
	v.ResolveSentinel()

	c.Stats = v
	c.AsJSON = false
	if c.Divide != 0 {
		traits.SetDivisor(c, c.Divide)
	}
	traits.SetOffset(c, c.Plus)
	return nil
}

// makesDouble reports whether setting a key changes the column's type to DOUBLE.
func makesDouble(c *model.Column, key string) bool {
	switch key {
	case "type", "no_value", "else":
		return false
	case "unit":
		return c.Type != "BIGINT"
	case "bits":
		return !c.HasSetting("type")
	}
	return true
}

// rawValues reads the values of a column as sent: unscaled, and without sentinels.
func (pass *Pass) rawValues(t *model.Draft, c decode.Column) (*payload.Stats, error) {
	const name = "as sent" // cannot collide with a real column

	m := t.Mapping()
	c.Name = name
	c.Divide = 0
	c.Plus = 0
	c.Required = false
	m.Time = decode.Time{From: "received", Zone: m.Time.Zone}
	m.Retained = "keep"
	m.Columns = append(m.Columns, c)

	tried, err := pass.Decode(m, pivot.Messages(t))
	if err != nil {
		return units.ValuesOf(nil), withoutLocation(err)
	}

	e := (&model.Stream{Name: t.Stream, Drafts: []*model.Draft{t},
		Columns: []model.Column{{Column: c, Stats: &payload.Stats{}}}}).Readings(tried.Batches)
	for i, text := range e.Texts[0] {
		if f, ok := decode.Number(text); ok && c.Type == "DOUBLE" { // format 214.0 as 214 again
			e.Texts[0][i] = prose.Number(f)
		}
	}

	v := e.ValuesIn(0, pivot.AllRows(e))
	if v.Count > 0 {
		return v, nil
	}

	for _, f := range tried.Faults {
		switch {
		case f.Column == name && f.Reason == decode.NoValue:
			return units.ValuesOf(nil), nil
		case f.Column == name && f.Reason == decode.WrongType:
			return units.ValuesOf(nil), errors.New(strings.TrimPrefix(f.Detail, "column "+name+": "))
		}
	}
	return units.ValuesOf(nil),
		fmt.Errorf("the path finds no value in messages such as %s. Use the path of a field in that message",
			prose.Clean(string(t.Samples[0].Payload), 200))
}

// validateMapping checks a draft's mapping as the agent would.
func validateMapping(t *model.Draft) error {
	_, err := decode.New([]decode.Mapping{t.Mapping()})
	return withoutLocation(err)
}

// withoutLocation strips the mapping number, topic and column from an error, because the setting already locates it.
func withoutLocation(err error) error {
	for range 3 {
		err = cmp.Or(errors.Unwrap(err), err)
	}
	return err
}

// resolveRegisters replaces the column names in registers(…) with their paths. Those columns no longer count as
// measurements.
func resolveRegisters(t *model.Draft, from string) (string, error) {
	args := strings.Split(strings.TrimPrefix(from, "registers("), ",")
	for i, name := range args[:len(args)-1] {
		c := columnNamed(t, strings.TrimSpace(name))
		switch {
		case c == nil:
			return "", noColumnError([]*model.Draft{t}, strings.TrimSpace(name))
		case c.When != nil:
			return "", fmt.Errorf("column `%s` is filled from a separate list element or message, so it cannot be "+
				"combined by name. Write the paths within one message instead, such as registers($.values[0], "+
				"$.values[1], float32)", c.Name)
		}

		args[i] = " " + c.From
		c.Explained = true
		c.Split = true
	}

	return "registers(" + strings.TrimSpace(strings.Join(args, ",")), nil
}
