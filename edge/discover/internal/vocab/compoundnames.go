package vocab

import (
	"maps"
	"slices"
	"strings"
)

// Gateways of plants name each value with its device: Well1:Level. Where all names are built in one way, they are
// taken apart. Else each has a row, and a column says of which device it is.

// CutNames finds the patterns of part that take the device and the measurement out of each of some names, "" if there
// are none. Most devices must have the same measurements.
func CutNames(names []string) (device, what string) {
	for _, separator := range []string{"@", ":", "/", ".", "_", "-", " "} {
		start := CommonStart(names)
		if start = start[:strings.LastIndex(start, separator)+1]; strings.ContainsAny(start, "'*{}") {
			continue
		}
		var heads, tails []string
		for _, name := range names {
			if head, tail, _ := strings.Cut(name[len(start):], separator); head != "" && tail != "" {
				heads, tails = append(heads, head), append(tails, tail)
			}
		}
		if len(heads) < len(names) {
			continue
		}
		heads, tails = slices.Compact(slices.Sorted(slices.Values(heads))),
			slices.Compact(slices.Sorted(slices.Values(tails)))
		first, second := start+"{}"+separator+"*", start+"*"+separator+"{}"
		areDevices := func(list []string) bool {
			return !slices.ContainsFunc(list, func(name string) bool {
				return NamesQuantity(name) && !IsID(name) && !IsMachine(name) || Aspects.MatchString(Snake(name)) ||
					SideName.MatchString(name) || NumberedPart.MatchString(name)
			})
		}
		switch {
		case len(heads) < 2 || len(tails) < 2 || len(names)*3 < len(heads)*len(tails)*2:
		case areDevices(heads) &&
			(QuantitiesIn(tails) > 0 || SameStem(heads[0], heads[1]) && !AreaName.MatchString(CommonStart(heads)) &&
				!slices.ContainsFunc(tails, IsID)):
			return first, second
		case areDevices(tails) && QuantitiesIn(heads) > 1:
			return second, first
		}
	}
	return "", ""
}

// IsMachine reports a numbered thing whose name is also that of a measurement: Press1, Battery2.
func IsMachine(name string) bool {
	stem := strings.TrimRight(Snake(name), "0123456789_")
	return DigitsOf(name) != "" && (MachineWord.MatchString(stem) || QuantityOrThing.MatchString(stem))
}

// maxWords is how many words the name of a device has within a longer name.
const maxWords = 3

// InterchangeableWords finds the words that stand in place of each other in most names, and in how many:
// plant_0_power and plant_1_power.
func InterchangeableWords(names []string) (words []string, covered int) {
	rests := map[string]map[string]bool{} // what the names have besides, by word
	for _, name := range names {
		parts := strings.Split(name, "_")
		for from := range parts {
			for to := from + 1; to <= min(from+maxWords, len(parts)) && to-from < len(parts); to++ {
				w := strings.Join(parts[from:to], "_")
				if rests[w] == nil {
					rests[w] = map[string]bool{}
				}
				rests[w][strings.Join(parts[:from], "_")+"*"+strings.Join(parts[to:], "_")] = true
			}
		}
	}
	all := slices.DeleteFunc(slices.Sorted(maps.Keys(rests)), func(w string) bool {
		isIndex := Digits.MatchString(w) || ofBand.MatchString(w) || len(w) == 1
		isValueWord := IsKnownWord(w) && len(LastPart(w)) > 1 &&
			!ActuatorName.MatchString(strings.TrimRight(w, "0123456789")) && !ActuatorName.MatchString(LastPart(w))
		isPartWord := SideName.MatchString(LastPart(w)) || NumberedPart.MatchString(w) || Aspects.MatchString(w)
		return isIndex || HasMeasurement(w) || isValueWord || isPartWord
	})
	for _, word := range all {
		var same []string
		has := map[string]bool{}
		for _, other := range all {
			if share, _ := Similarity(rests[word], rests[other]); share >= 0.5 {
				same = append(same, other)
				for rest := range rests[other] {
					has[strings.Trim(strings.Replace(rest, "*", "_"+other+"_", 1), "_")] = true
				}
			}
		}
		if len(same) > 1 && (len(has) > covered || len(has) == covered && len(same) < len(words)) {
			words, covered = same, len(has)
		}
	}
	return words, covered
}

// ofBand are frequencies at which one device measures.
var ofBand = Compile(`(^|_)\d+_?k?hz$`)

// Similarity is the share of places that two messages have in common.
func Similarity[K comparable](a, b map[K]bool) (share float64, common int) {
	for k := range a {
		if b[k] {
			common++
		}
	}
	return float64(common) / float64(max(1, len(a)+len(b)-common)), common
}

// SameStem reports names that differ in the number at their end only.
func SameStem(x, y string) bool {
	stem := strings.TrimRight(x, "0123456789")
	return stem != "" && stem != x && strings.TrimRight(y, "0123456789") == stem && stem != y
}
