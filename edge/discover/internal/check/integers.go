package check

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
)

// Nothing in a message shows that 239 means 2.39 bar. So each integer is named, unless its name says that it is whole
// by nature.

// guessedScales names numbers that were divided without an answer, and those that are too large for what they measure.
func guessedScales(s *model.Stream, e *model.Readings) (out []model.Finding) {
	var taken, large []string
	var fix fmt.Stringer
	for _, c := range slices.Concat(s.Columns, rowsAsColumns(s, e)) {
		switch {
		case c.ScaleGuessed:
			taken = append(taken,
				fmt.Sprintf("%s %s for %s", c.Name, prose.Number(c.Undivided(c.Stats.Farthest())),
					prose.Number(c.Stats.Farthest())))
		case traits.LooksScaled(s, &c):
			large = append(large, withValue(&c))
			if c.Value == "" { // not a single row
				fix = cmp.Or(fix, s.FixFor(c.Name, "divide", "10"))
			}
		}
	}
	if len(taken) > 0 {
		out = append(out,
			model.Findingf("%s: not sure, some numbers were divided: %s. If the device shows other values: %s",
				s.Name, prose.Clean(strings.Join(taken, ", "), prose.MaxListLength),
				s.FixFor(firstListed(taken), "divide", "1")))
	}
	if len(large) > 0 {
		out = append(out,
			model.Findingf("%s: %s may count tenths, hundredths or thousandths. Compare with the display of the "+
				"device. For tenths: %s", s.Name, prose.Clean(strings.Join(large, ", "), prose.MaxListLength),
				cmp.Or[fmt.Stringer](fix, model.Advice("divide in SQL"))))
	}
	return out
}

func withValue(c *model.Column) string {
	if c.Value != "" { // of rowsAsColumns
		return fmt.Sprintf("the row %s (%s)", prose.Clean(c.Value, 60), prose.Number(c.Stats.Farthest()))
	}
	return fmt.Sprintf("%s (%s)", c.Name, prose.Number(c.Stats.Farthest()))
}

// Integers lists the other integers of a stream. Where some count parts, nothing is whole for sure.
func Integers(s *model.Stream, e *model.Readings) (list []Observation) {
	unsure := slices.ContainsFunc(s.Columns, func(c model.Column) bool {
		return c.ScaleGuessed && !vocab.Position.MatchString(c.Name) || traits.LooksScaled(s, &c)
	})
	for _, c := range slices.Concat(s.Columns, rowsAsColumns(s, e)) {
		last := vocab.LastPart(strings.TrimRight(c.Name, "0123456789_"))
		usual := traits.InMillivolts(s, &c) && c.Stats.Min > 2400 ||
			vocab.InWholeUnits.MatchString(last) &&
				!slices.Contains([]string{"mv", "ma", "mm", "cm", "ml", "g", "s"},
					strings.TrimRight(c.Name, "0123456789_")) &&
				!(vocab.QuantityOrThing.MatchString(last) &&
					(vocab.HasMeasurement(traits.QuantityName(s, &c)) || c.Stats.Magnitude() > 100))
		cell := strings.HasPrefix(last, "bat") && c.Stats.Min >= 20 && c.Stats.Max <= 42 // percents, or tenths of a volt
		if traits.MeasuresWhole(s, &c) && !traits.LooksScaled(s, &c) && (unsure || !usual || cell) {
			o := Observation{Text: withValue(&c)}
			if c.Value == "" { // a single row can be divided only in SQL
				o.Fix = s.FixFor(c.Name, "divide", "10")
			}
			list = append(list, o)
		}
	}
	return list
}

// rowsAsColumns are the numbers of rows whose keys say what their one number measures, each under its name. Some may
// be whole while others are not.
func rowsAsColumns(s *model.Stream, e *model.Readings) (out []model.Column) {
	value := slices.IndexFunc(s.Columns, func(c model.Column) bool {
		return c.When == nil && (c.Type == "DOUBLE" || c.HoldsNumbers()) &&
			(vocab.GenericValue.MatchString(vocab.LastPart(c.From)) || vocab.GenericValue.MatchString(c.Name) ||
				c.From == "$" || c.From == "@")
	})
	keys := slices.DeleteFunc(s.KeyIndexes(), func(k int) bool { return len(e.Texts[k]) < 3 })
	if value < 0 || len(keys) == 0 || vocab.NamesQuantity(s.Columns[value].Name) || s.Columns[value].Scaled {
		return nil
	}
	key := keys[len(keys)-1]
	if at := slices.IndexFunc(keys, func(k int) bool {
		return slices.ContainsFunc(e.Texts[k], vocab.NamesQuantity)
	}); at >= 0 {
		key = keys[at]
	} else if s.Columns[value].Stats.Integers && s.Columns[value].Type == "DOUBLE" { // the column says it for all
		return nil
	}
	seen := make([]payload.Stats, len(e.Texts[key]))
	for row, name := range e.Codes[key] {
		if f, ok := decode.Number(e.Texts[value][e.Codes[value][row]]); ok {
			seen[name].Add(decode.Value{Kind: decode.Word, Text: prose.Number(f)}, time.Time{})
		}
	}
	for name, text := range e.Texts[key][:min(len(seen), vocab.MaxColumns)] {
		if c := (model.Column{Column: decode.Column{Name: vocab.Snake(text), Value: text, Type: "DOUBLE"},
			Stats: &seen[name]}); name > 0 && c.Stats.Count > 0 &&
			(!traits.HasUnit(s, &s.Columns[value]) || traits.LooksScaled(s, &c)) {
			out = append(out, c)
		}
	}
	return out
}
