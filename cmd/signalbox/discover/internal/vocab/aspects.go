package vocab

import (
	"slices"
	"strings"
)

// Some words come in families: supply and return, relative and absolute. One of them may be in the name of a room.
// Names that differ by the words of one family are aspects of one device.

// AreAspects reports whether at least half of the names differ by words of one family. within means that the names
// are nested in a device.
func AreAspects(names []string, within bool) bool {
	list := FamiliesOfValues()
	if within {
		list = slices.Concat(list, FamiliesOfParts())
	}
	if slices.ContainsFunc(names, IsID) {
		return false
	}

	var each [][]string
	common := map[string]int{}
	for _, name := range names {
		words := strings.Split(Snake(Unaccented(name)), "_")
		if slices.ContainsFunc(words, IsThingOrPlace) && len(words) > 1 { // inlet_pump
			words = nil
		}
		each = append(each, words)
		for _, w := range words {
			common[w]++
		}
	}

	return slices.ContainsFunc(list, func(family map[string]bool) bool {
		aspects := map[string]bool{}
		for _, words := range each {
			own := slices.DeleteFunc(slices.Clone(words), func(w string) bool {
				isFiller := !family[w] && (w == "air" || IsKnownWord(w))
				return common[w] == len(names) || isFiller
			})
			if len(own) > 0 && !slices.ContainsFunc(own, func(w string) bool { return !family[w] }) {
				aspects[strings.Join(words, "_")] = true
			}
		}
		return len(aspects) > 1 && len(aspects)*2 >= len(names)
	})
}

func IsThingOrPlace(word string) bool {
	if word == "line" {
		return false
	}
	return KindName.MatchString(word) || MachineWord.MatchString(word) || AreaName.MatchString(word)
}
