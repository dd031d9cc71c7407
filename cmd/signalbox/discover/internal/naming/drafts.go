package naming

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
)

// NewColumn builds the column that reads a candidate field.
func NewColumn(t *model.Draft, s model.Candidate, name string) model.Column {
	s.Stats.ResolveSentinel()
	c := model.Column{Name: name, From: s.From, Type: s.Stats.ColumnType(name), Stats: s.Stats,
		Key: s.Key || (vocab.KindName.MatchString(name) && !vocab.ValueAttribute.MatchString(name)), AsJSON: s.Text,
		Split: s.Split, DisplayUnit: cmp.Or(s.Unit, s.Stats.Unit)}

	if c.MayBeNumbered() && t.WritesOnlyFloats() {
		c.Stats.Integers = true
	}

	if s.Owner != nil {
		c.ParentNulls = s.Owner.Stats.Nulls
	}
	if s.Owner != nil && s.Owner.LacksZeros() && c.Type != "STRING" {
		c.Else = "0"
		c.Key = false
	}

	if t.Format.Packed == model.NMEA && c.Type != "BOOLEAN" { // even without a GPS fix, when all values are null
		c.Type = "DOUBLE"
		if c.Stats.Count == c.Stats.Nulls {
			c.Stats.Min, c.Stats.Max = math.Inf(1), math.Inf(-1)
		}
	}

	if s.Codes != nil {
		c.Type = "STRING"
		c.Names = s.Codes
	}

	if c.Type == "DOUBLE" && !s.Text {
		c.Unit = s.Stats.Unit
		c.Units = s.Stats.Multiples
		c.Decimal = s.Stats.Decimal
		if s.Stats.HasDecimals() {
			c.Decimal = decode.LastMark
		}
		if s.Divide == 0 {
			traits.FindSign(&c)
		}
		traits.SetDivisor(&c, s.Divide)
		traits.SetOffset(&c, s.Plus)
	}

	// Ignore a parsed unit in strings (class 3A is not a current) and where some values lack it.
	if c.Type == "STRING" || s.Stats.Units+s.Stats.Unknown+s.Stats.Nulls < s.Stats.Count {
		c.DisplayUnit = s.Unit
	}

	if s.Text || strings.HasPrefix(s.From, "key(") {
		c.Type = "STRING"
	} else if strings.HasPrefix(s.From, "index(") {
		c.Type = "BIGINT"
	}

	if keys := t.Profile.Keys(); t.Rows == "" && slices.ContainsFunc(keys, func(k string) bool { return k[0] == '$' }) {
		c.Key = slices.Contains(keys, s.From)
		c.KeyFixed = true
		if c.Key {
			c.Type = "STRING"
		}
	}

	c.Required = (t.Shared && s.From == "$") || s.From == t.Needs
	c.Raw = t.Format == model.RawForm && s.From == "$"

	plainText := s.From == "$" && t.Format.Name == "text" && c.Type == "STRING"
	words := plainText && (s.Stats.Words > 0 || traits.AlarmsInWords(&c))
	if words && vocab.AlarmTerm.MatchString(name) {
		c.Else = "none"
	}

	return c
}
