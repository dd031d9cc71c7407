package vocab

import (
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"
)

// Unaccented writes é as e.
func Unaccented(s string) string {
	if strings.IndexFunc(s, func(r rune) bool { return r >= 128 }) < 0 {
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

// Numbered are names that end or begin with a number, or have a part that does: freezer7, 7-north.
var Numbered = Compile(`(\d|@.*)$|^\d|\d[-_:. ]|[-_:. ]\d`)

// IsID reports a name that looks like one of many: with a number, an address, a mail address.
func IsID(s string) bool {
	s = withoutRegister(s)
	return (Numbered.MatchString(s) || IsHardID(s)) && !versionLevel.MatchString(s) && !IsKnownWord(s)
}

// IsKnownWord reports a name of a kind or a measurement.
func IsKnownWord(s string) bool {
	s = withoutRegister(s)
	return KnownWord.MatchString(Unaccented(s)) || QuantitySuffix.MatchString(s)
}

// register is the place of a value in a device, behind its name: boilertemperature_0x1f.
var register = Compile(`^(\pL{3}[\pL_]*)_0x[0-9a-f]{1,4}$`)

func withoutRegister(name string) string {
	if m := register.FindStringSubmatch(name); m != nil {
		return m[1]
	}
	return name
}

// IsMeasured reports a name of something that is measured.
func IsMeasured(s string) bool {
	return IsKnownWord(s) && !NumberedPart.MatchString(s) && !HasSeveral.MatchString(s)
}

// hardID is a name that nobody gives to a measurement.
var hardID = Compile(`(?i)^([0-9a-f]{2}([:-][0-9a-f]{2}){1,7}|(0x)?[0-9a-f]*\d[0-9a-f]*|[\w.+-]+@[\w.-]+|[0-9a-f-]{36}|.*[0-9a-f]{6,}.*)$`)

// Token is a name that a program made of letters and digits by chance.
var Token = Compile(`^[A-Za-z]*(\d+[A-Za-z]+){3,}\d*$`)

func IsHardID(s string) bool {
	return len(s) > 4 && (hardID.MatchString(s) || len(s) > 11 && Token.MatchString(s)) &&
		strings.ContainsAny(s, "0123456789") && !IsKnownWord(s)
}

// QuantityOf is the last word of a name that says what is measured, "" if none does. A battery room is a room.
func QuantityOf(name string) string {
	for i, word := range slices.Backward(strings.Split(Snake(name), "_")) {
		stem := strings.TrimRight(word, "0123456789")
		switch {
		case i > 0 && (KindName.MatchString(stem) || AreaName.MatchString(stem) || MachineWord.MatchString(stem)) &&
			stem != "sensor":
			return ""
		case QuantityWord.MatchString(stem), QuantitySuffix.MatchString(stem), stem == "level", stem == "count":
			return stem
		}
	}
	return ""
}

// QuantitiesIn counts the different ones in some names.
func QuantitiesIn(names []string) int {
	seen := map[string]bool{"": true}
	for _, name := range names {
		seen[QuantityOf(name)] = true
	}
	return len(seen) - 1
}

func ArePoints(names []string) bool {
	return !slices.ContainsFunc(names, func(name string) bool { return !PointName.MatchString(name) })
}

// OBIS is the code of a measurement of a meter.
var OBIS = Compile(`^\d-\d:\d+\.\d+\.\d+|^0100[[:xdigit:]]{6}(ff|FF)$`)

// IsQuantity reports a word for what is measured that no device is called: motion, but not battery.
func IsQuantity(name string) bool {
	return QuantityWord.MatchString(name) && !QuantityOrThing.MatchString(name) && DigitsOf(name) == ""
}

// IsPart reports the name of a thing with its number: pump2.
func IsPart(name string) bool {
	stem := strings.TrimRight(name, "0123456789_-: ")
	return NumberedPart.MatchString(name) ||
		stem != name && (KindName.MatchString(stem) || MachineWord.MatchString(Snake(stem)))
}

// IsSerial reports a serial number or the like.
func IsSerial(name string) bool { return len(name) > 7 && IsHardID(name) && !NamesQuantity(name) }

// HaveDevices reports names with several devices in them: kitchen_temperature, cellar_temperature, kitchen_humidity.
func HaveDevices(names []string) bool {
	var plain []string
	for _, name := range names[:min(len(names), MaxColumns)] {
		plain = append(plain, Snake(name))
	}
	devices, covered := InterchangeableWords(plain)
	return covered > 2 && covered*2 > len(names) && (covered > len(devices) || QuantitiesIn(names) > 0)
}

// MaxColumns leaves room for those of the topic: a mapping has at most 255.
const MaxColumns = 240

func DigitsOf(text string) string {
	return strings.Join(strings.FieldsFunc(text, func(r rune) bool { return r < '0' || r > '9' }), " ")
}
