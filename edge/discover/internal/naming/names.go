package naming

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/vocab"
)

// meaning is how many names of its path a reading needs: all but those that stand before each reading of its stream.
// Of these it needs the one that says what is measured, and the last one if its own name only says which of several
// it is.
func meaning(s *model.Candidate, all []model.Candidate) int {
	if !isReading(s) {
		return 1
	}
	last := len(s.Names) - 1
	from := vocab.QuantityAt(s.Names)
	if from < 0 {
		from = last
	}
	for i, name := range slices.Backward(s.Names[:from]) {
		beside := func(o model.Candidate) bool { return !slices.Contains(o.Names, name) && isReading(&o) }
		if !vocab.IsWrapper(name) &&
			(slices.ContainsFunc(all, beside) ||
				vocab.Qualified(s.Names[last:]) && !slices.ContainsFunc(s.Names[i+1:], vocab.NamesQuantity)) {
			from = i
		}
	}
	return len(s.Names) - from
}

// IsReading reports a number, a state or a unit, and no name of a device or of a message, and no time.
func isReading(s *model.Candidate) bool {
	own := vocab.Snake(s.Names[len(s.Names)-1])
	kind := s.Stats.ColumnType(own)
	return !s.Key && (kind == "DOUBLE" || kind == "BOOLEAN" || s.Stats.AreStates() || s.Stats.AreUnits()) &&
		!vocab.TimeNames.MatchString(own) && !vocab.NotAveraged.MatchString(own)
}

// AreCodes reports codes that have no common beginning.
func AreCodes(names []string) bool {
	return len(names) > 1 && !slices.ContainsFunc(names, func(n string) bool { return !vocab.Code.MatchString(n) }) &&
		(strings.Contains(names[0], ".") || vocab.CommonStart(names) == "")
}

// ColumnNames gives each source a short name that no other has.
func ColumnNames(list []model.Candidate, taken []string) []string {
	out, length := make([]string, len(list)), make([]int, len(list))
	list = slices.Clone(list)
	paths := map[string]int{} // how many begin with it
	for i := range list {
		for _, name := range list[i].Names {
			paths[firstOf(name)]++
		}
	}
	for i := range list {
		list[i].Names = onPath(list[i].Names, paths)
	}
	withSigns(list)
	for i, s := range list {
		last := len(s.Names) - 1
		if length[i] = 1; last > 0 &&
			(vocab.NeedsHolder(s.Names[last-1], s.Names[last]) ||
				strings.HasSuffix(s.From, "']"+payload.PathStep(s.Names[last])) && strings.Contains(s.From, "=='") ||
				(s.From == "$" || vocab.GenericProperty.MatchString(s.Names[last])) &&
					vocab.SaysWhose(s.Names[last-1], s.Names[last])) {
			length[i] = 2
		}
		length[i] = max(length[i], meaning(&s, list))
	}
	members := map[string]int{} // that measure something, by what holds them
	others := map[string]bool{} // it holds more than a value and what describes that
	for _, s := range list {
		if last := len(s.Names) - 1; last > 0 && !vocab.ValueAttribute.MatchString(s.Names[last]) {
			holder := strings.Join(s.Names[:last], "/")
			if s.Stats.ColumnType("") == "DOUBLE" {
				members[holder]++
			}
			others[holder] = others[holder] ||
				!vocab.GenericValue.MatchString(s.Names[last]) && !vocab.TimeNames.MatchString(vocab.Snake(s.Names[last]))
		}
	}
	const maxShortened = 5 // then names that are still the same get all their words
	for try := range 8 {
		used := map[string][]int{}
		for i, s := range list {
			own := s.Names[max(0, len(s.Names)-length[i]):]
			last, holder := len(own)-1, strings.Join(s.Names[:len(s.Names)-1], "/")
			if last > 0 && (members[holder] > 2 && vocab.GenericValue.MatchString(own[last]) || own[last] == "V" ||
				others[holder] && vocab.StateWord.MatchString(own[last]) && s.Stats.ColumnType("") != "DOUBLE") { // t, v, p of a battery
				own = append(slices.Clone(own[:last]), own[last]+"_")
			}
			if isReading(&s) && try < maxShortened {
				own = vocab.Shortened(own)
			}
			out[i] = vocab.ColumnName(own)
			used[out[i]] = append(used[out[i]], i)
		}
		clash := false
		for name, who := range used {
			if len(who) > 1 || saysLess(&list[who[0]], name, length[who[0]], used) ||
				slices.Contains(vocab.GenericNames(), name) && list[who[0]].From == "$" &&
					!vocab.GenericValue.MatchString(name) || slices.Contains(taken, name) || name == "time" {
				for _, i := range who {
					clash = clash || length[i] < len(list[i].Names)
					length[i]++
				}
			}
		}
		if !clash {
			break
		}
	}
	taken = append(slices.Clone(taken), "time")
	for i, base := range out {
		if last := vocab.Snake(list[i].Names[len(list[i].Names)-1]); slices.Contains(out[:i], base) &&
			!strings.HasSuffix(base, last) { // raw beside value
			out[i] = base + "_" + last
		}
		for n := 2; slices.Contains(taken, out[i]); n++ {
			out[i] = fmt.Sprintf("%s_%d", base, n)
		}
		taken = append(taken, out[i])
	}
	return out
}

// saysLess reports a name of so many parts that is the end of another one, and has left out what it is of: power
// beside battery_power.
func saysLess(s *model.Candidate, name string, parts int, all map[string][]int) bool {
	at := len(s.Names) - parts - 1
	if at < 0 || s.Key || s.Stats.ColumnType("") != "DOUBLE" || vocab.VagueLevel.MatchString(s.Names[at]) ||
		vocab.WrapperName.MatchString(s.Names[at]) || vocab.Collection.MatchString(s.Names[at]) ||
		vocab.NeutralLevel.MatchString(s.Names[at]) {
		return false
	}
	for other := range all {
		if strings.HasSuffix(other, "_"+name) {
			return true
		}
	}
	return false
}

// onPath takes names apart that are paths themselves: Line 1/Oven/Temperature.
func onPath(names []string, paths map[string]int) []string {
	parts := slices.Clone(names)
	for j := range parts { // Wind (m/s)
		if unit := vocab.UnitBehind.FindStringSubmatch(parts[j]); unit != nil {
			parts[j] = strings.TrimSuffix(parts[j], unit[0]) + strings.ReplaceAll(unit[0], "/", " ")
		}
		if strings.Count(parts[j], "/") == 1 && paths[firstOf(parts[j])] < 2 { // Thermostat on/off
			parts[j] = strings.Replace(parts[j], "/", " ", 1)
		}
	}
	// a level or a field without a name
	if parts = strings.FieldsFunc(strings.Join(parts, "/"), func(r rune) bool { return r == '/' }); len(parts) == 0 {
		return []string{"value"}
	}
	return parts
}

// withSigns writes the signs of names as words, where some have a plus: a minus alone may be a dash.
func withSigns(list []model.Candidate) {
	if !slices.ContainsFunc(list, func(s model.Candidate) bool {
		return strings.Contains(strings.Join(s.Names, ""), "+")
	}) {
		return
	}
	for _, s := range list {
		for i, name := range s.Names {
			if m := vocab.Directed.FindStringSubmatch(name); m != nil {
				s.Names[i] = strings.Replace(name, m[0], m[1]+map[byte]string{'+': "_plus_", '-': "_minus_"}[m[2][0]], 1)
			}
		}
	}
}

// firstOf is what a name has before its first slash.
func firstOf(name string) string {
	first, _, _ := strings.Cut(name, "/")
	return first
}
