package naming

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

// partsNeeded returns how many trailing path parts a reading's name needs. Parts common to all readings are dropped,
// except the one that names the quantity, and the parent of a name that is only a qualifier.
func partsNeeded(s *model.Candidate, all []model.Candidate) int {
	if !isReading(s) {
		return 1
	}

	last := len(s.Names) - 1
	from := vocab.QuantityAt(s.Names)
	if from < 0 {
		from = last
	}

	for i, name := range slices.Backward(s.Names[:from]) {
		isReadingOutside := func(o model.Candidate) bool { return !slices.Contains(o.Names, name) && isReading(&o) }
		if vocab.IsWrapper(name) {
			continue
		}
		if slices.ContainsFunc(all, isReadingOutside) ||
			(vocab.Qualified(s.Names[last:]) && !slices.ContainsFunc(s.Names[i+1:], vocab.NamesQuantity)) {
			from = i
		}
	}

	return len(s.Names) - from
}

// isReading reports whether s is a number, state or unit that is not an ID or a time.
func isReading(s *model.Candidate) bool {
	own := vocab.Snake(s.Names[len(s.Names)-1])
	kind := s.Stats.ColumnType(own)
	if s.Key || vocab.TimeNames.MatchString(own) || vocab.NotAveraged.MatchString(own) {
		return false
	}
	typed := kind == "DOUBLE" || kind == "BOOLEAN"
	return typed || s.Stats.AreStates() || s.Stats.AreUnits()
}

// AreCodes reports whether the names are codes that contain dots or have no common prefix.
func AreCodes(names []string) bool {
	codes := len(names) > 1 && !slices.ContainsFunc(names, func(n string) bool { return !vocab.Code.MatchString(n) })
	return codes && (strings.Contains(names[0], ".") || vocab.CommonStart(names) == "")
}

// needsParent reports whether the name of a field is unclear without that of its parent.
func needsParent(s *model.Candidate) bool {
	if len(s.Names) < 2 {
		return false
	}
	parent := s.Names[len(s.Names)-2]
	own := s.Names[len(s.Names)-1]
	filtered := strings.HasSuffix(s.From, "']"+payload.PathStep(own)) && strings.Contains(s.From, "=='")
	property := (s.From == "$" || vocab.GenericProperty.MatchString(own)) && vocab.SaysWhose(parent, own)
	return vocab.NeedsHolder(parent, own) || filtered || property
}

// ColumnNames gives each candidate a short, unique name.
func ColumnNames(list []model.Candidate, taken []string) []string {
	out := make([]string, len(list))
	length := make([]int, len(list))

	list = slices.Clone(list)
	paths := map[string]int{} // the number of names with each first segment
	for i := range list {
		for _, name := range list[i].Names {
			paths[firstSegment(name)]++
		}
	}
	for i := range list {
		list[i].Names = splitPaths(list[i].Names, paths)
	}
	spellSigns(list)

	for i, s := range list {
		length[i] = 1
		if needsParent(&s) {
			length[i] = 2
		}
		length[i] = max(length[i], partsNeeded(&s, list))
	}

	numericFields := map[string]int{}   // the number of numeric fields of each parent
	hasOtherFields := map[string]bool{} // the parents with more than a value and its attributes
	for _, s := range list {
		if last := len(s.Names) - 1; last > 0 && !vocab.ValueAttribute.MatchString(s.Names[last]) {
			parent := strings.Join(s.Names[:last], "/")
			if s.Stats.ColumnType("") == "DOUBLE" {
				numericFields[parent]++
			}
			hasOtherFields[parent] = hasOtherFields[parent] ||
				(!vocab.GenericValue.MatchString(s.Names[last]) && !vocab.TimeNames.MatchString(vocab.Snake(s.Names[last])))
		}
	}

	const maxTries, maxShortened = 8, 5 // after maxShortened tries, names keep all their words
	for try := range maxTries {
		used := map[string][]int{}
		for i, s := range list {
			parts := s.Names[max(0, len(s.Names)-length[i]):]
			last := len(parts) - 1
			parent := strings.Join(s.Names[:len(s.Names)-1], "/")
			if last > 0 {
				// In a battery's t, v and p, the v is a voltage, not a generic value.
				quantity := (numericFields[parent] > 2 && vocab.GenericValue.MatchString(parts[last])) ||
					parts[last] == "V"
				state := hasOtherFields[parent] && vocab.StateWord.MatchString(parts[last]) &&
					s.Stats.ColumnType("") != "DOUBLE"
				if quantity || state {
					parts = append(slices.Clone(parts[:last]), parts[last]+"_")
				}
			}

			if isReading(&s) && try < maxShortened {
				parts = vocab.Shortened(parts)
			}
			out[i] = vocab.ColumnName(parts)
			used[out[i]] = append(used[out[i]], i)
		}

		clash := false
		for name, indexes := range used {
			inUse := len(indexes) > 1 || slices.Contains(taken, name) || name == "time"
			vague := slices.Contains(vocab.GenericNames(), name) && list[indexes[0]].From == "$" &&
				!vocab.GenericValue.MatchString(name)
			if inUse || vague || isAmbiguousSuffix(&list[indexes[0]], name, length[indexes[0]], used) {
				for _, i := range indexes {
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
			!strings.HasSuffix(base, last) { // such as raw beside value
			out[i] = base + "_" + last
		}

		for n := 2; slices.Contains(taken, out[i]); n++ {
			out[i] = fmt.Sprintf("%s_%d", base, n)
		}
		taken = append(taken, out[i])
	}
	return out
}

// isAmbiguousSuffix reports whether name omits a meaningful parent and is the end of another name, as power is beside
// battery_power.
func isAmbiguousSuffix(s *model.Candidate, name string, parts int, all map[string][]int) bool {
	at := len(s.Names) - parts - 1
	if at < 0 || s.Key || s.Stats.ColumnType("") != "DOUBLE" {
		return false
	}

	parent := s.Names[at]
	container := vocab.WrapperName.MatchString(parent) || vocab.Collection.MatchString(parent)
	if container || vocab.VagueLevel.MatchString(parent) || vocab.NeutralLevel.MatchString(parent) {
		return false
	}

	for other := range all {
		if strings.HasSuffix(other, "_"+name) {
			return true
		}
	}
	return false
}

// splitPaths splits names that are paths themselves, such as Line 1/Oven/Temperature.
func splitPaths(names []string, segmentCounts map[string]int) []string {
	parts := slices.Clone(names)
	for j := range parts { // a slash in a unit, as in Wind (m/s), separates nothing
		if unit := vocab.UnitBehind.FindStringSubmatch(parts[j]); unit != nil {
			parts[j] = strings.TrimSuffix(parts[j], unit[0]) + strings.ReplaceAll(unit[0], "/", " ")
		}
		// Nor does a single slash whose first segment no other name has, as in Thermostat on/off.
		if strings.Count(parts[j], "/") == 1 && segmentCounts[firstSegment(parts[j])] < 2 {
			parts[j] = strings.Replace(parts[j], "/", " ", 1)
		}
	}

	// Empty parts are dropped. They come from a level or a field without a name.
	parts = strings.FieldsFunc(strings.Join(parts, "/"), func(r rune) bool { return r == '/' })
	if len(parts) == 0 {
		return []string{"value"}
	}
	return parts
}

// spellSigns spells out + and - in names, but only if some name has a plus, because a minus alone may be a dash.
func spellSigns(list []model.Candidate) {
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

// firstSegment returns the part of a name before its first slash.
func firstSegment(name string) string {
	first, _, _ := strings.Cut(name, "/")
	return first
}
