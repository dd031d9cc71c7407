package vocab

import (
	"slices"
	"strings"
)

// Devices are named after a place, a thing or a user. Values are named after a property, which comes last, as in
// fan_speed or trunkOpen. A single such name may still be a device, but siblings with different properties are values
// of one device.

func wordsToSet(list string) map[string]bool {
	out := map[string]bool{}
	for word := range strings.FieldsSeq(list) {
		out[word] = true
	}
	return out
}

// PropertyOf returns the end of a name, starting at its property word, or "" if it has none.
func PropertyOf(name string) string {
	list := strings.FieldsFunc(Snake(name), func(r rune) bool { return r == '_' })
	end := ""
	for i, word := range slices.Backward(list) {
		stem := strings.TrimRight(word, "0123456789")
		switch {
		// A battery, a pump on duty or an input may be the device itself.
		case QuantityOrThing.MatchString(stem), stem == "duty", NumberedPart.MatchString(name):
			return ""
		case PropertyWords()[stem], PropertyWords()[strings.TrimSuffix(stem, "s")], QuantityWord.MatchString(word):
			return stem + end
		case propertyEnd.MatchString(stem):
			return propertyEnd.FindStringSubmatch(stem)[0] + end
		case WhichWords()[word]: // ac1 is a machine
			end = stem + end
		case stem == "": // the word has only digits
		case i == 0 || !isPropertySuffix(stem):
			return ""
		}
	}
	return end
}

// isPropertySuffix reports whether word may follow a property, as "sensor" and units do.
func isPropertySuffix(word string) bool {
	return word == "sensor" || (len(word) > 1 && IsUnitText(word))
}

// AreProperties reports whether most names have a property, and not all the same one. With the same property, as in
// bath_open and hall_open, they are two windows.
func AreProperties(names []string) bool {
	seen := map[string]bool{}
	n := 0
	for _, name := range names {
		if property := PropertyOf(name); property != "" {
			seen[property] = true
			n = n + 1
		}
	}
	return len(seen) > 1 && n*2 > len(names)
}

// IsUnitText reports whether text is one of the units that NumberWithUnit knows.
func IsUnitText(text string) bool {
	m := NumberWithUnit.FindStringSubmatch("1 " + text)
	return m != nil && m[2] != ""
}
