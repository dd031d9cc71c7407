package vocab

import (
	"slices"
	"strings"
)

// Some words come in families, such as supply and return, or relative and absolute. A single one of them may be part of
// the name of a room. Names that differ by the words of one family are aspects of one device.

// AreAspects reports whether at least half of the names differ by words of one family. nested means that the names are
// nested in a device, so that words for its parts count too.
func AreAspects(names []string, nested bool) bool {
	families := FamiliesOfValues()
	if nested {
		families = slices.Concat(families, FamiliesOfParts())
	}
	if slices.ContainsFunc(names, IsID) {
		return false
	}

	var wordsOfName [][]string
	occurrences := map[string]int{}
	for _, name := range names {
		words := strings.Split(Snake(Unaccented(name)), "_")
		if slices.ContainsFunc(words, IsThingOrPlace) && len(words) > 1 { // such as inlet_pump
			words = nil
		}
		wordsOfName = append(wordsOfName, words)
		for _, w := range words {
			occurrences[w]++
		}
	}

	return slices.ContainsFunc(families, func(family map[string]bool) bool {
		aspects := map[string]bool{}
		for _, words := range wordsOfName {
			distinguishing := slices.DeleteFunc(slices.Clone(words), func(w string) bool {
				isFiller := !family[w] && (w == "air" || IsKnownWord(w))
				return occurrences[w] == len(names) || isFiller
			})
			outsideFamily := func(w string) bool { return !family[w] }
			if len(distinguishing) > 0 && !slices.ContainsFunc(distinguishing, outsideFamily) {
				aspects[strings.Join(words, "_")] = true
			}
		}
		return len(aspects) > 1 && len(aspects)*2 >= len(names)
	})
}

// IsThingOrPlace reports whether word names a kind of device, a machine or an area.
func IsThingOrPlace(word string) bool {
	if word == "line" {
		return false
	}
	return KindName.MatchString(word) || MachineWord.MatchString(word) || AreaName.MatchString(word)
}
