package vocab

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"signalbox/engine/sql"
)

// Names are made short, but never so short that they lose what is measured: that word is in the name of the column,
// or in that of its stream.

// NamesQuantity reports a name with a word for what is measured in it.
func NamesQuantity(name string) bool {
	return slices.ContainsFunc(strings.Split(Snake(name), "_"), QuantityWord.MatchString)
}

// IsWrapper reports a name that says nothing about what stands below it.
func IsWrapper(name string) bool {
	name = withoutData(name)
	return len(name) < 2 || MessageTerm.MatchString(name) || DataTerm.MatchString(name) || WrapperName.MatchString(name) ||
		NeutralLevel.MatchString(name) || GenericValue.MatchString(name)
}

// withoutData is a name without such a word at its end: battery of batteryState.
func withoutData(name string) string {
	own := Snake(name)
	if last := LastPart(own); last != own && DataTerm.MatchString(last) {
		return strings.TrimSuffix(own, "_"+last)
	}
	return name
}

// QuantityAt is the place of the last name of a path that says what is measured, -1 if none does. The battery of
// current.battery is no such word.
func QuantityAt(path []string) int {
	for i, name := range slices.Backward(path) {
		if NamesQuantity(name) && (i == 0 || MeasureIn(name) != "" || MeasureIn(path[i-1]) == "" ||
			!QuantityOrThing.MatchString(LastPart(Snake(name)))) {
			return i
		}
	}
	return -1
}

// Shortened leaves out the names of a path that say nothing, or what the next one says: power.value.power_l1 is
// power_l1.
func Shortened(names []string) (out []string) {
	last := len(names) - 1
	for i, name := range names[:last] {
		again := strings.Contains("_"+Snake(names[i+1])+"_", "_"+Singular(Snake(withoutData(name)))+"_") &&
			!Digits.MatchString(name)
		switch {
		case again:
		case !IsWrapper(name):
			out = append(out, withoutData(name))
		case i == 0, len(name) < 2, MessageTerm.MatchString(name): // it may be all that tells two apart
			out = append(out, name)
		}
	}
	return append(out, names[last])
}

// Qualified reports levels of a topic that only say which of several values it is.
func Qualified(levels []string) bool {
	return !slices.ContainsFunc(levels, func(l string) bool { return !Qualifier.MatchString(Snake(l)) })
}

// OwnWords is a name without what stands before the word for its measurement: temp_max of channel_1_temp_max.
func OwnWords(name string) string {
	parts := strings.Split(name, "_")
	return strings.Join(parts[max(0, slices.IndexFunc(parts, QuantityWord.MatchString)):], "_")
}

var (
	Plural  = Compile(`^[A-Za-z]{3,}[^su]s$`)
	Letters = Compile(`^\pL{3,}$`)
	Digits  = Compile(`^\d{1,3}$`)
)

// Code are names such as R01, 40004 and 1.3.6.1.4: of registers and points more often than of devices.
var Code = Compile(`^(\pL{1,3}[-_]?\d{1,6}|[34]\d{4}|\d+(\.\d+){3,})$`)

// Singular is one of several: a bus of buses.
func Singular(name string) string {
	if stem, ok := strings.CutSuffix(name, "ies"); ok && len(stem) > 2 {
		return stem + "y"
	}
	if stem, ok := strings.CutSuffix(name, "es"); ok && (strings.HasSuffix(stem, "us") || strings.HasSuffix(stem, "x") ||
		strings.HasSuffix(stem, "ch") || strings.HasSuffix(stem, "sh") || strings.HasSuffix(stem, "ss")) {
		return stem
	}
	return strings.TrimSuffix(name, "s")
}

// CommonStart is what all names begin with, without a number that not all of them end with.
func CommonStart(names []string) string {
	start := names[0]
	for _, n := range names {
		for !strings.HasPrefix(n, start) {
			_, size := utf8.DecodeLastRuneInString(start)
			start = start[:len(start)-size]
		}
	}
	return strings.TrimRight(start, "0123456789")
}

// NeedsHolder reports a name that says too little without that of what holds it: l1 of voltage, level of battery.
func NeedsHolder(outer, name string) bool {
	switch own := Snake(name); {
	case IsUnit(name), WrapperName.MatchString(name) && !IsWrapper(outer),
		len(name) == 1 && !WrapperName.MatchString(outer), slices.Contains(GenericNames(), own),
		GenericValue.MatchString(name), strings.Trim(name, "0123456789") == "":
		return true
	case strings.Contains(own, Snake(outer)):
		return false
	}
	return MeasuredThing.MatchString(outer) || OtherSense.MatchString(outer) ||
		CoreQuantity.MatchString(outer) && (!HasMeasurement(name) || Snake(name) == "current")
}

// SaysWhose reports a level of a topic that says what a measurement is of: coolant/temp.
func SaysWhose(outer, name string) bool {
	return (CoreQuantity.MatchString(name) || GenericProperty.MatchString(name)) && Letters.MatchString(outer) &&
		!IsKnownWord(outer) && !VagueLevel.MatchString(outer) && !WrapperName.MatchString(outer) &&
		!Collection.MatchString(outer) && !Plural.MatchString(outer)
}

// IsUnit reports a name that is a unit, and says nothing without the one before it: level/cm.
func IsUnit(name string) bool {
	m := NumberWithUnit.FindStringSubmatch("1 " + name)
	return len(name) > 1 && m != nil && m[2] != "" || UnitInWords.MatchString(name)
}

// Directed are names with a sign: A+, Q- L1.
var Directed = Compile(`([\pL\d])(\+|-(?:$|[_ ]))`)

func ColumnName(parts []string) string {
	if last := len(parts) - 1; last == 1 && GenericValue.MatchString(parts[last]) && WrapperName.MatchString(parts[0]) {
		parts = parts[1:]
	} else if last > 0 && GenericValue.MatchString(parts[last]) {
		parts = parts[:last]
	}
	name := Snake(strings.Join(parts, "_"))
	if sql.QuoteName(name) != name && name[0] < 128 || name == "window" { // a word of SQL, which would need quotes in each query
		name += "_value"
	}
	return name
}

// unitSpelling keep their letters together, unless they are those of two words: tankWeight.
var unitSpelling = strings.NewReplacer("kWh", "Kwh", "kWa", "kWa", "kWe", "kWe", "kWi", "kWi", "kW", "Kw", "mpH", "mpH",
	"pHe", "pHe", "pHi", "pHi", "pHo", "pHo", "pHu", "pHu", "pH", "Ph")

// Snake makes a name that needs no quotes in SQL: oil_temp of "Oil Temp", battery_level of batteryLevel.
func Snake(s string) string {
	var b strings.Builder
	runes := []rune(norm.NFD.String(unitSpelling.Replace(s)))
	for i, r := range runes {
		switch {
		case unicode.Is(unicode.Mn, r):
		case r == 'ß':
			b.WriteString("ss")
		case r == 'ø', r == 'Ø':
			b.WriteByte('o')
		case r == 'æ', r == 'Æ':
			b.WriteString("ae")
		case r == '%':
			b.WriteString("_percent_")
		case r < 128 && (unicode.IsLetter(r) || unicode.IsDigit(r)) || r >= 128 && unicode.IsLetter(r):
			if unicode.IsUpper(r) && i > 0 && unicode.IsLower(runes[i-1]) {
				b.WriteByte('_')
			}
			b.WriteRune(unicode.ToLower(r))
		default:
			b.WriteByte('_')
		}
	}
	name := strings.Join(strings.FieldsFunc(b.String(), func(r rune) bool { return r == '_' }), "_")
	if name == "" {
		return "value"
	}
	if name[0] >= '0' && name[0] <= '9' {
		name = "v" + name
	}
	for len(name) > maxNameBytes { // the end says what it is
		if _, rest, ok := strings.Cut(name, "_"); ok {
			name = rest
		} else {
			name = name[:maxNameBytes]
		}
	}
	return strings.ToValidUTF8(name, "")
}

// maxNameBytes is the length of the longest generated name.
const maxNameBytes = 60

// UnitBehind is a unit in brackets: Power [kW].
var UnitBehind = Compile(`[\[(][^\[\]()]{1,8}[\])]$`)

// HasMeasurement reports a name that says what is measured, and where: temp_10cm, Relative Flow [%].
func HasMeasurement(name string) bool {
	return UnitBehind.MatchString(name) || MeasureIn(name) != ""
}

// MeasureIn is the first word for a measurement in a name, "" if there is none.
func MeasureIn(name string) string {
	for part := range strings.SplitSeq(Snake(name), "_") {
		if len(part) > 3 && CoreQuantity.MatchString(part) {
			return part
		}
	}
	return ""
}

func LastPart(name string) string { return name[strings.LastIndexAny(name, "./:-_ ")+1:] }

// WithExponent is such a number. It needs a point or a sign: 12E4 may be hexadecimal.
const WithExponent = `[+-]?(?:\d+\.\d+[eE][+-]?\d+|\d[eE][+-]\d\d?)`

var NumberWithUnit = Compile(`^(` + WithExponent +
	`|[+−-]? *\.?\d[\d., '’\x{a0}\x{202f}]*?)[ \x{a0}\x{202f}]*(\*?(?:°C|°F|℃|℉|°|C|F|K|%|‰|%RH|[mkM]?V|[mµu]?A|[mkMG]?W|[kM]?Wh|k?VAh?|k?varh?|k?VA[rR]h?|[kMG]?Hz|[hkM]?Pa|m?bar|psi|[cmk]?m|in|ft|m[23²³]|ft3|[mc]?[lL]|gal|` +
	`ms|s|sec|min|h|d|ppm|ppb|[µu]g/m[3³]|lx|lux|klx|dBm?|dBA|rpm|km/h|kmh|m/s|mph|kn|knots|[mk]?g|t|lbs?|N|Nm|kN|[lL]/min|[lL]/h|m[3³]/h|mm/h|k?(?:Ω|ohm|Ohm)|[µu]S/cm|W/m[2²]|pcs|[kMGT]i?B|[KMGT]i|KiB|[kMG]bit/s|[kMG]bps|bytes|kWh/m[3³]|J|MJ|k?cal|VDC|VAC|€|EUR|\$|USD))?$`)
