package vocab

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// Unaccented removes the accents from s, so é becomes e.
func Unaccented(s string) string {
	if strings.IndexFunc(s, func(r rune) bool { return r >= utf8.RuneSelf }) < 0 {
		return s
	}
	return norm.NFC.String(strings.Map(func(r rune) rune {
		if unicode.Is(unicode.Mn, r) {
			return -1
		}
		return r
	}, norm.NFD.String(s)))
}

var versionLevel = Compile(`(?i)^(v\d+(\.\d+)*|\d\.\d+|spBv1\.0)$`)

// Numbered matches names that end or begin with a number, or have a part that does, such as freezer7 or 7-north.
var Numbered = Compile(`(\d|@.*)$|^\d|\d[-_:. ]|[-_:. ]\d`)

// IsID reports whether s looks like an identifier, which is a numbered name, a hardware address or an email address.
func IsID(s string) bool {
	s = withoutRegister(s)
	looksLikeID := Numbered.MatchString(s) || IsHardID(s)
	return looksLikeID && !versionLevel.MatchString(s) && !IsKnownWord(s)
}

// IsKnownWord reports whether the vocabulary knows s as the name of a kind or a measurement.
func IsKnownWord(s string) bool {
	s = withoutRegister(s)
	return KnownWord.MatchString(Unaccented(s)) || QuantitySuffix.MatchString(s)
}

// registerSuffix matches a name followed by a register address, such as boilertemperature_0x1f.
var registerSuffix = Compile(`^(\pL{3}[\pL_]*)_0x[0-9a-f]{1,4}$`)

func withoutRegister(name string) string {
	if m := registerSuffix.FindStringSubmatch(name); m != nil {
		return m[1]
	}
	return name
}

// IsMeasured reports whether s names something that is measured.
func IsMeasured(s string) bool {
	return IsKnownWord(s) && !NumberedPart.MatchString(s) && !HasSeveral.MatchString(s)
}

// hardID matches hexadecimal IDs, UUIDs and addresses.
var hardID = Compile(`(?i)^([0-9a-f]{2}([:-][0-9a-f]{2}){1,7}|(0x)?[0-9a-f]*\d[0-9a-f]*|[\w.+-]+@[\w.-]+|[0-9a-f-]{36}|.*[0-9a-f]{6,}.*)$`)

// Token matches a random string of letters and digits.
var Token = Compile(`^[A-Za-z]*(\d+[A-Za-z]+){3,}\d*$`)

// These are the minimum lengths of identifiers, in bytes.
const (
	minHardIDLength = 5
	minSerialLength = 8
	minTokenLength  = 12
)

// IsHardID reports whether s is an identifier that cannot be the name of a measurement.
func IsHardID(s string) bool {
	if len(s) < minHardIDLength {
		return false
	}
	looksLikeID := hardID.MatchString(s) || (len(s) >= minTokenLength && Token.MatchString(s))
	return looksLikeID && strings.ContainsAny(s, "0123456789") && !IsKnownWord(s)
}

// QuantityOf returns the last quantity in a name, or "". A later thing or place cancels it, as in battery_room.
func QuantityOf(name string) string {
	for i, word := range slices.Backward(strings.Split(Snake(name), "_")) {
		stem := strings.TrimRight(word, "0123456789")
		switch {
		case i > 0 && matchesAny(stem, KindName, AreaName, MachineWord) && stem != "sensor":
			return ""
		case matchesAny(stem, QuantityWord, QuantitySuffix), stem == "level", stem == "count":
			return stem
		}
	}
	return ""
}

// QuantitiesIn counts the distinct quantities in the names.
func QuantitiesIn(names []string) int {
	seen := map[string]bool{"": true}
	for _, name := range names {
		seen[QuantityOf(name)] = true
	}
	return len(seen) - 1
}

// ArePoints reports whether all names are numbered registers of a controller, such as reg12.
func ArePoints(names []string) bool {
	return !slices.ContainsFunc(names, func(name string) bool { return !pointName.MatchString(name) })
}

// OBIS matches the standard code for a measurement of a meter.
var OBIS = Compile(`^\d-\d:\d+\.\d+\.\d+|^0100[[:xdigit:]]{6}(ff|FF)$`)

// IsQuantity reports whether name is a quantity that is never a device name. Motion is one, but battery is not.
func IsQuantity(name string) bool {
	return QuantityWord.MatchString(name) && !QuantityOrThing.MatchString(name) && DigitsOf(name) == ""
}

// IsPart reports whether name is that of a thing with its number, such as pump2.
func IsPart(name string) bool {
	stem := strings.TrimRight(name, "0123456789_-: ")
	if NumberedPart.MatchString(name) {
		return true
	}
	return stem != name && (KindName.MatchString(stem) || MachineWord.MatchString(Snake(stem)))
}

// IsSerial reports whether name is a serial number or a similar long identifier.
func IsSerial(name string) bool {
	return len(name) >= minSerialLength && IsHardID(name) && !NamesQuantity(name)
}

// HaveDevices reports whether the names mention several devices, as kitchen_temperature, cellar_temperature and
// kitchen_humidity do.
func HaveDevices(names []string) bool {
	var plain []string
	for _, name := range names[:min(len(names), MaxColumns)] {
		plain = append(plain, Snake(name))
	}
	devices, covered := InterchangeableWords(plain)
	coversMost := covered > 2 && covered*2 > len(names)
	return coversMost && (covered > len(devices) || QuantitiesIn(names) > 0)
}

// MaxColumns limits the payload columns. It leaves room for topic columns, since a mapping has at most 255 in all.
const MaxColumns = 240

// DigitsOf returns the runs of digits in text, separated by spaces.
func DigitsOf(text string) string {
	return strings.Join(strings.FieldsFunc(text, func(r rune) bool { return r < '0' || r > '9' }), " ")
}
