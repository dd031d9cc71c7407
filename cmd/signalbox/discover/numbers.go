package discover

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/edge/decode"
)

// Digits may be a name or a number. What a column is called and how it is written decide first; then its readings do.

// findNumbers finds numbers that were taken for names, and are no key. Those that are filled up with zeros change as measurements do,
// are called so, or stand beside one that changes.
func (s *stream) findNumbers(e *evidence, keys []int) {
	var moving []*col
	some := false
	for i := range s.columns {
		c := &s.columns[i]
		pairs, changed := e.changes(i, keys)
		if changed > 0 && !c.key && c.v.padded() && (c.v.hi < 1e6 || e.creeps(i, keys)) && !phoneWord.MatchString(c.Name) && !idWord.MatchString(c.Name) && !rawWord.MatchString(c.Name) && !timeNames.MatchString(c.Name) {
			moving, some = append(moving, c), some || changed > 1 && changed*2 >= pairs
		}
		some = some || c.Type == "DOUBLE" && c.v.padded() // since the last try
		all := !c.key && !c.topic && !c.text && c.v.numbers+c.v.quoted == c.v.n-c.v.nulls
		c.numeric = all && (howMany.MatchString(c.Name) && c.v.quoted == 0 && c.v.hi < 1e6 || (!c.v.whole || c.isNumberedInput()) && changed*2 > pairs || c.v.padded() && c.v.hi < 1e5 && saysWhat(c.Name) && !noMean.MatchString(c.Name) && !rawWord.MatchString(c.Name) && !idWord.MatchString(c.Name))
	}
	for i := range s.columns {
		c := &s.columns[i]
		c.numeric = c.numeric || some && !c.key && c.v.padded() && slices.ContainsFunc(moving, func(m *col) bool {
			return m == c || len(m.v.distinct[0]) == len(c.v.distinct[0]) && !idWord.MatchString(c.Name) && !rawWord.MatchString(c.Name) && !ofMaking.MatchString(c.Name)
		})
	}
}

// asDecimal names numbers that are filled up with zeros to two or four bytes.
func (s *stream) asDecimal(_ *evidence) []Finding {
	var list []string
	for _, c := range s.columns {
		if n := len(c.v.first()); c.Type == "DOUBLE" && c.v.padded() && c.v.whole && c.settings == nil && (n == 4 || n == 8) {
			list = append(list, fmt.Sprintf("%s (%s)", c.Name, c.v.first()))
		}
	}
	if len(list) == 0 {
		return nil
	}
	return oneFinding("%s: %s have zeros in front, and are read as decimal numbers. If they are codes, bits or hexadecimal: %s", s.name, clean(strings.Join(list, ", "), maxNamed), s.answer(firstListed(list), "type", "STRING"))
}

// isNumberedInput reports one such as "data":{"29":"27895"}. Its holder is called as bytes are.
func (c *col) isNumberedInput() bool {
	return !c.v.names && rawWord.MatchString(c.Name) && numberedMember.MatchString(c.From)
}

var numberedMember = lazy(`\['\d+'\]$`)

// howMany are names of what may be an id, or a count.
var howMany = lazy(`(^|_)number$`)

// creeps reports numbers in texts that only grow, and by little: a counter.
func (e *evidence) creeps(c int, keys []int) bool {
	last := map[int]float64{}
	for row, device := range e.by(keys) {
		if f, ok := decode.Number(e.texts[c][e.codes[c][row]]); ok {
			if before, ok := last[device]; ok && (f < before || f > before*1.1) {
				return false
			}
			last[device] = f
		}
	}
	return true
}
