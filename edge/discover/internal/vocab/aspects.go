package vocab

import (
	"slices"
	"strings"
)

// Some words come in families: supply and return, relative and absolute. One of them may be in the name of a room.
// Names that differ by the words of one family are aspects of one device.

// AreAspects reports names of which half or more differ by words of one family. within says that they stand within a
// device.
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
		said := map[string]bool{}
		for _, words := range each {
			own := slices.DeleteFunc(slices.Clone(words), func(w string) bool {
				return common[w] == len(names) || !family[w] && (w == "air" || IsKnownWord(w))
			})
			if len(own) > 0 && !slices.ContainsFunc(own, func(w string) bool { return !family[w] }) {
				said[strings.Join(words, "_")] = true
			}
		}
		return len(said) > 1 && len(said)*2 >= len(names)
	})
}

func IsThingOrPlace(word string) bool {
	return word != "line" && (KindName.MatchString(word) || MachineWord.MatchString(word) || AreaName.MatchString(word))
}
