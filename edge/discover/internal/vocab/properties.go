package vocab

import (
	"slices"
	"strings"
)

// People call a device after a place, a thing or the user. A program calls a value after a property, and puts that
// word last: fan_speed, trunkOpen. One such name may still be a device; several different ones side by side are the
// values of one.

func setOf(list string) map[string]bool {
	out := map[string]bool{}
	for word := range strings.FieldsSeq(list) {
		out[word] = true
	}
	return out
}

// PropertyOf is the end of a name from the word on that says a property, "" if it says none.
func PropertyOf(name string) string {
	list := strings.FieldsFunc(Snake(name), func(r rune) bool { return r == '_' })
	end := ""
	for i, word := range slices.Backward(list) {
		stem := strings.TrimRight(word, "0123456789")
		switch {
		// a battery, a pump on duty or an input may be the device
		case QuantityOrThing.MatchString(stem), stem == "duty", NumberedPart.MatchString(name):
			return ""
		case PropertyWords()[stem], PropertyWords()[strings.TrimSuffix(stem, "s")], QuantityWord.MatchString(word):
			return stem + end
		case PropertyEnd.MatchString(stem):
			return PropertyEnd.FindStringSubmatch(stem)[0] + end
		case WhichWords()[word]: // ac1 is a machine
			end = stem + end
		case stem != "" && (i == 0 || stem != "sensor" && (len(stem) < 2 || !IsUnitText(stem))):
			return ""
		}
	}
	return end
}

// AreProperties reports names of which most say a property, and not all the same one: bath_open and hall_open are two
// windows.
func AreProperties(names []string) bool {
	seen, n := map[string]bool{}, 0
	for _, name := range names {
		if said := PropertyOf(name); said != "" {
			seen[said], n = true, n+1
		}
	}
	return len(seen) > 1 && n*2 > len(names)
}

func IsUnitText(text string) bool {
	m := NumberWithUnit.FindStringSubmatch("1 " + text)
	return m != nil && m[2] != ""
}
