package vocab

import (
	"maps"
	"slices"
	"strings"
)

// Industrial gateways combine the device and the measurement in one name, such as Well1:Level. Names that share one
// structure are split. Otherwise each name gets a row, with a column for its device.

// CutNames returns the part() patterns that extract the device and the measurement from each name, or "" if there are
// none. Most devices must have the same measurements.
func CutNames(names []string) (device, measurement string) {
	for _, separator := range []string{"@", ":", "/", ".", "_", "-", " "} {
		prefix := CommonStart(names)
		prefix = prefix[:strings.LastIndex(prefix, separator)+1]
		if strings.ContainsAny(prefix, "'*{}") {
			continue
		}

		var heads, tails []string
		for _, name := range names {
			if head, tail, _ := strings.Cut(name[len(prefix):], separator); head != "" && tail != "" {
				heads = append(heads, head)
				tails = append(tails, tail)
			}
		}
		if len(heads) < len(names) {
			continue
		}

		heads = slices.Compact(slices.Sorted(slices.Values(heads)))
		tails = slices.Compact(slices.Sorted(slices.Values(tails)))
		headPattern := prefix + "{}" + separator + "*"
		tailPattern := prefix + "*" + separator + "{}"
		sparse := len(names)*3 < len(heads)*len(tails)*2 // under two thirds of the combinations occur
		switch {
		case len(heads) < 2 || len(tails) < 2 || sparse:
		case areDevices(heads) && (QuantitiesIn(tails) > 0 || onlyHeadsNumbered(heads, tails)):
			return headPattern, tailPattern
		case areDevices(tails) && QuantitiesIn(heads) > 1:
			return tailPattern, headPattern
		}
	}
	return "", ""
}

// areDevices reports whether none of the names is a measurement or a part of a device.
func areDevices(names []string) bool {
	return !slices.ContainsFunc(names, func(name string) bool {
		if NamesQuantity(name) && !IsID(name) && !IsMachine(name) {
			return true
		}
		return Aspects.MatchString(Snake(name)) || SideName.MatchString(name) || NumberedPart.MatchString(name)
	})
}

// onlyHeadsNumbered reports whether the heads are numbered like Well1 and Well2 and are not areas, and no tail is an
// ID.
func onlyHeadsNumbered(heads, tails []string) bool {
	return SameStem(heads[0], heads[1]) && !AreaName.MatchString(CommonStart(heads)) && !slices.ContainsFunc(tails, IsID)
}

// IsMachine reports whether name is a machine with a number, even one whose name is also that of a measurement, such as
// Press1 or Battery2.
func IsMachine(name string) bool {
	stem := strings.TrimRight(Snake(name), "0123456789_")
	return DigitsOf(name) != "" && (MachineWord.MatchString(stem) || QuantityOrThing.MatchString(stem))
}

const (
	maxDeviceWords   = 3   // the most words that a device name has within a longer name
	minSharedContext = 0.5 // how similar the names must be in which two interchangeable words occur
)

// InterchangeableWords returns the words that replace each other in the most names, and the number of those names. In
// plant_north_power and plant_south_power, these words are north and south.
func InterchangeableWords(names []string) (words []string, covered int) {
	contexts := map[string]map[string]bool{} // by word: each name that has it, with * in its place
	for _, name := range names {
		parts := strings.Split(name, "_")
		for from := range parts {
			for to := from + 1; to <= min(from+maxDeviceWords, len(parts)) && to-from < len(parts); to++ {
				w := strings.Join(parts[from:to], "_")
				if contexts[w] == nil {
					contexts[w] = map[string]bool{}
				}
				contexts[w][strings.Join(parts[:from], "_")+"*"+strings.Join(parts[to:], "_")] = true
			}
		}
	}

	candidates := slices.DeleteFunc(slices.Sorted(maps.Keys(contexts)), cannotNameDevice)
	for _, word := range candidates {
		var group []string
		coveredNames := map[string]bool{}
		for _, other := range candidates {
			if share, _ := Similarity(contexts[word], contexts[other]); share >= minSharedContext {
				group = append(group, other)
				for rest := range contexts[other] {
					coveredNames[strings.Trim(strings.Replace(rest, "*", "_"+other+"_", 1), "_")] = true
				}
			}
		}

		better := len(coveredNames) > covered || (len(coveredNames) == covered && len(group) < len(words))
		if len(group) > 1 && better {
			words = group
			covered = len(coveredNames)
		}
	}
	return words, covered
}

// cannotNameDevice reports whether w is an index, or a word for a part or a value.
func cannotNameDevice(w string) bool {
	last := LastPart(w)
	isIndex := Digits.MatchString(w) || frequencyBand.MatchString(w) || len(w) == 1
	isPart := SideName.MatchString(last) || NumberedPart.MatchString(w) || Aspects.MatchString(w)
	if isIndex || isPart || HasMeasurement(w) {
		return true
	}
	isActuator := ActuatorName.MatchString(strings.TrimRight(w, "0123456789")) || ActuatorName.MatchString(last)
	return IsKnownWord(w) && len(last) > 1 && !isActuator
}

// frequencyBand matches a frequency at which one device measures.
var frequencyBand = Compile(`(^|_)\d+_?k?hz$`)

// Similarity returns the Jaccard index of two sets and the size of their intersection.
func Similarity[K comparable](a, b map[K]bool) (share float64, common int) {
	for k := range a {
		if b[k] {
			common++
		}
	}
	return float64(common) / float64(max(1, len(a)+len(b)-common)), common
}

// SameStem reports whether x and y both end in a number and are otherwise equal.
func SameStem(x, y string) bool {
	stem := strings.TrimRight(x, "0123456789")
	bothNumbered := stem != x && stem != y
	return stem != "" && bothNumbered && strings.TrimRight(y, "0123456789") == stem
}
