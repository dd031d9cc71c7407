package units

import (
	"slices"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/vocab"
)

// Digits may be a name or a number. What a column is called and how it is written decide first; then its readings do.

// findNumbers finds numbers that were taken for names, and are no key. Those that are filled up with zeros change as
// measurements do, are called so, or stand beside one that changes.
func findNumbers(s *model.Stream, e *model.Readings, keys []int) {
	var moving []*model.Column
	some := false
	for i := range s.Columns {
		c := &s.Columns[i]
		pairs, changed := e.Changes(i, keys)
		if changed > 0 && !c.Key && c.Stats.Padded() && (c.Stats.Max < 1e6 || creeps(e, i, keys)) &&
			!vocab.PhoneWord.MatchString(c.Name) && !vocab.IDWord.MatchString(c.Name) &&
			!vocab.RawWord.MatchString(c.Name) && !vocab.TimeNames.MatchString(c.Name) {
			moving, some = append(moving, c), some || changed > 1 && changed*2 >= pairs
		}
		some = some || c.Type == "DOUBLE" && c.Stats.Padded() // since the last try
		all := !c.Key && !c.InTopic && !c.AsJSON && c.Stats.Numbers+c.Stats.Quoted == c.Stats.Count-c.Stats.Nulls
		isCount := howMany.MatchString(c.Name) && c.Stats.Quoted == 0 && c.Stats.Max < 1e6
		keepsChanging := (!c.Stats.Integers || isNumberedInput(c)) && changed*2 > pairs
		namedAsQuantity := vocab.NamesQuantity(c.Name) && !vocab.NotAveraged.MatchString(c.Name) &&
			!vocab.RawWord.MatchString(c.Name) && !vocab.IDWord.MatchString(c.Name)
		paddedQuantity := c.Stats.Padded() && c.Stats.Max < 1e5 && namedAsQuantity
		c.Numeric = all && (isCount || keepsChanging || paddedQuantity)
	}
	for i := range s.Columns {
		c := &s.Columns[i]
		c.Numeric = c.Numeric ||
			some && !c.Key && c.Stats.Padded() && slices.ContainsFunc(moving, func(m *model.Column) bool {
				return m == c ||
					len(m.Stats.Distinct[0]) == len(c.Stats.Distinct[0]) && !vocab.IDWord.MatchString(c.Name) &&
						!vocab.RawWord.MatchString(c.Name) && !vocab.ProductInfo.MatchString(c.Name)
			})
	}
}

// isNumberedInput reports one such as "data":{"29":"27895"}. Its holder is named as bytes are.
func isNumberedInput(c *model.Column) bool {
	return !c.Stats.LooksLikeID && vocab.RawWord.MatchString(c.Name) && numberedField.MatchString(c.From)
}

var numberedField = vocab.Compile(`\['\d+'\]$`)

// howMany are names of what may be an id, or a count.
var howMany = vocab.Compile(`(^|_)number$`)

// creeps reports numbers in strings that only grow, and by little: a counter.
func creeps(e *model.Readings, c int, keys []int) bool {
	last := map[int]float64{}
	for row, device := range e.GroupBy(keys) {
		if f, ok := decode.Number(e.Texts[c][e.Codes[c][row]]); ok {
			if before, ok := last[device]; ok && (f < before || f > before*1.1) {
				return false
			}
			last[device] = f
		}
	}
	return true
}
