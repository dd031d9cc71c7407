package check

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
)

// Nothing in a message shows that 239 means 2.39 bar, so every integer is listed unless its name implies an integer.

const (
	minCellMillivolts = 2400
	minCellDecivolts  = 20
	maxCellDecivolts  = 42
	maxPlainCount     = 100 // above this, an ambiguous name is treated as a measurement
)

// guessedScales reports numbers that were divided by a guessed factor, and those that are too large for what they
// measure.
func guessedScales(s *model.Stream, e *model.Readings) (out []model.Finding) {
	var taken, large []string
	var fix fmt.Stringer
	for _, c := range slices.Concat(s.Columns, pseudoColumns(s, e)) {
		switch {
		case c.ScaleGuessed:
			taken = append(taken,
				fmt.Sprintf("`%s` = %s is stored as %s", c.Name, prose.Number(c.Undivided(c.Stats.Farthest())),
					prose.Number(c.Stats.Farthest())))
		case traits.LooksScaled(s, &c):
			large = append(large, nameWithExample(&c))
			if c.Value == "" { // a real column, not one from pseudoColumns
				fix = cmp.Or(fix, s.FixFor(c.Name, "divide", "10"))
			}
		}
	}

	if len(taken) > 0 {
		out = append(out,
			model.Findingf("stream `%s`: some values are implausibly large, so they are divided by a guessed factor: "+
				"%s. Compare with the device's display. If the values were right as sent, use %s",
				s.Name, prose.Clean(strings.Join(taken, ", "), prose.MaxListLength),
				s.FixFor(firstColumnName(taken), "divide", "1")))
	}
	if len(large) > 0 {
		out = append(out,
			model.Findingf("stream `%s`: the values of %s are outside the usual range, and are stored as sent. "+
				"The device may send tenths or hundredths: compare with its display. To divide by 10, use %s", s.Name,
				prose.And(large),
				cmp.Or[fmt.Stringer](fix, model.Advice("an expression in pipeline.sql"))))
	}
	return out
}

func nameWithExample(c *model.Column) string {
	if c.Value != "" { // a pseudo-column from pseudoColumns
		return fmt.Sprintf("measurement `%s` (e.g. %s)", prose.Clean(c.Value, 60), prose.Number(c.Stats.Farthest()))
	}
	return fmt.Sprintf("`%s` (e.g. %s)", c.Name, prose.Number(c.Stats.Farthest()))
}

// Integers lists the remaining integers that may need a scale. If any column seems scaled, all are in doubt.
func Integers(s *model.Stream, e *model.Readings) (list []Observation) {
	unsure := slices.ContainsFunc(s.Columns, func(c model.Column) bool {
		return (c.ScaleGuessed && !vocab.Position.MatchString(c.Name)) || traits.LooksScaled(s, &c)
	})

	for _, c := range slices.Concat(s.Columns, pseudoColumns(s, e)) {
		stem := strings.TrimRight(c.Name, "0123456789_")
		last := vocab.LastPart(stem)
		millivolts := traits.InMillivolts(s, &c) && c.Stats.Min > minCellMillivolts
		wholeUnit := vocab.InWholeUnits.MatchString(last) &&
			!slices.Contains([]string{"mv", "ma", "mm", "cm", "ml", "g", "s"}, stem)
		ambiguous := vocab.QuantityOrThing.MatchString(last) &&
			(vocab.HasMeasurement(traits.QuantityName(s, &c)) || c.Stats.Magnitude() > maxPlainCount)
		usual := millivolts || (wholeUnit && !ambiguous)

		// A battery level in this range may be percent or tenths of a volt.
		cell := strings.HasPrefix(last, "bat") && c.Stats.Min >= minCellDecivolts && c.Stats.Max <= maxCellDecivolts
		doubtful := unsure || !usual || cell
		if traits.MeasuresWhole(s, &c) && !traits.LooksScaled(s, &c) && doubtful {
			o := Observation{Text: nameWithExample(&c)}
			if c.Value == "" { // a pseudo-column can be divided only in SQL
				o.Fix = s.FixFor(c.Name, "divide", "10")
			}
			list = append(list, o)
		}
	}
	return list
}

// pseudoColumns returns a pseudo-column per measurement name in a name/value stream, since only some may be integers.
func pseudoColumns(s *model.Stream, e *model.Readings) (out []model.Column) {
	value := slices.IndexFunc(s.Columns, func(c model.Column) bool {
		if numeric := c.When == nil && (c.Type == "DOUBLE" || c.HoldsNumbers()); !numeric {
			return false
		}
		bare := c.From == "$" || c.From == "@"
		return bare || vocab.GenericValue.MatchString(vocab.LastPart(c.From)) || vocab.GenericValue.MatchString(c.Name)
	})

	keys := slices.DeleteFunc(s.KeyIndexes(), func(k int) bool { return len(e.Texts[k]) < 3 })
	notKeyedValue := value < 0 || len(keys) == 0
	if notKeyedValue || vocab.NamesQuantity(s.Columns[value].Name) || s.Columns[value].Scaled {
		return nil
	}

	key := keys[len(keys)-1]
	if at := slices.IndexFunc(keys, func(k int) bool {
		return slices.ContainsFunc(e.Texts[k], vocab.NamesQuantity)
	}); at >= 0 {
		key = keys[at]
	} else if s.Columns[value].Stats.Integers && s.Columns[value].Type == "DOUBLE" {
		// If all values are integers, the column is reported as a whole.
		return nil
	}

	seen := make([]payload.Stats, len(e.Texts[key]))
	for row, name := range e.Codes[key] {
		if f, ok := decode.Number(e.Texts[value][e.Codes[value][row]]); ok {
			seen[name].Add(decode.Value{Kind: decode.Word, Text: prose.Number(f)}, time.Time{})
		}
	}

	for name, text := range e.Texts[key][:min(len(seen), vocab.MaxColumns)] {
		c := model.Column{Name: vocab.Snake(text), Value: text, Type: "DOUBLE",
			Stats: &seen[name]}
		hasNumbers := name > 0 && c.Stats.Count > 0
		if hasNumbers && (!traits.HasUnit(s, &s.Columns[value]) || traits.LooksScaled(s, &c)) {
			out = append(out, c)
		}
	}
	return out
}
