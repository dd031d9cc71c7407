package units

import (
	"slices"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
)

const (
	maxPlainNumber    = 1e6 // larger values are likely to be IDs
	maxPaddedQuantity = 1e5 // the same limit where only the column name suggests a measurement
	maxCounterGrowth  = 1.1 // the largest factor between consecutive readings
)

func namesIDOrBytes(name string) bool {
	return vocab.IDWord.MatchString(name) || vocab.RawWord.MatchString(name)
}

// findNumbers marks non-key columns that were typed as strings by name or notation, but behave as numbers. Zero-padded
// digits qualify if they change like a measurement, are named as one, or resemble a column that changes.
func findNumbers(s *model.Stream, e *model.Readings, keys []int) {
	var changing []*model.Column
	padsNumbers := false
	for i := range s.Columns {
		c := &s.Columns[i]
		pairs, changed := e.Changes(i, keys)
		paddedChanging := changed > 0 && !c.Key && c.Stats.Padded()
		plausible := paddedChanging && (c.Stats.Max < maxPlainNumber || isCounter(e, i, keys))
		namedAsString := vocab.PhoneWord.MatchString(c.Name) || namesIDOrBytes(c.Name) ||
			vocab.TimeNames.MatchString(c.Name)
		if plausible && !namedAsString {
			changing = append(changing, c)
			padsNumbers = padsNumbers || (changed > 1 && changed*2 >= pairs)
		}
		padsNumbers = padsNumbers || (c.Type == "DOUBLE" && c.Stats.Padded()) // an earlier pass changed its type

		plainField := !c.Key && !c.InTopic && !c.AsJSON
		allNumbers := c.Stats.Numbers+c.Stats.Quoted == c.Stats.Count-c.Stats.Nulls
		isCount := idOrCountName.MatchString(c.Name) && c.Stats.Quoted == 0 && c.Stats.Max < maxPlainNumber
		keepsChanging := (!c.Stats.Integers || isNumberedInput(c)) && changed*2 > pairs
		namedAsQuantity := vocab.NamesQuantity(c.Name) && !vocab.NotAveraged.MatchString(c.Name) &&
			!namesIDOrBytes(c.Name)
		paddedQuantity := c.Stats.Padded() && c.Stats.Max < maxPaddedQuantity && namedAsQuantity
		measured := isCount || keepsChanging || paddedQuantity
		c.Numeric = plainField && allNumbers && measured
	}

	for i := range s.Columns {
		c := &s.Columns[i]
		padded := padsNumbers && !c.Key && c.Stats.Padded()
		c.Numeric = c.Numeric || (padded && slices.ContainsFunc(changing, func(m *model.Column) bool {
			namedAsString := namesIDOrBytes(c.Name) || vocab.ProductInfo.MatchString(c.Name)
			return m == c || (len(m.Stats.Distinct[0]) == len(c.Stats.Distinct[0]) && !namedAsString)
		}))
	}
}

// isNumberedInput reports whether c is a field such as "data":{"29":"27895"}, whose parent is named like raw bytes.
func isNumberedInput(c *model.Column) bool {
	return !c.Stats.LooksLikeID && vocab.RawWord.MatchString(c.Name) && numberedField.MatchString(c.From)
}

var numberedField = vocab.Compile(`\['\d+'\]$`)

// idOrCountName matches names that may be an ID or a count.
var idOrCountName = vocab.Compile(`(^|_)number$`)

// isCounter reports whether the numeric strings in column c never fall, and grow only slowly.
func isCounter(e *model.Readings, c int, keys []int) bool {
	last := map[int]float64{}
	for row, device := range e.GroupBy(keys) {
		if f, ok := decode.Number(e.Texts[c][e.Codes[c][row]]); ok {
			if before, ok := last[device]; ok && (f < before || f > before*maxCounterGrowth) {
				return false
			}
			last[device] = f
		}
	}
	return true
}
