package vocab

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"signalbox/engine/sql"
)

// Shortening a name never drops the measured quantity: it stays in the name of the column or of the stream.

// NamesQuantity reports whether a name contains a word for a quantity.
func NamesQuantity(name string) bool {
	return slices.ContainsFunc(strings.Split(Snake(name), "_"), QuantityWord.MatchString)
}

// IsWrapper reports whether name is too generic to describe its content.
func IsWrapper(name string) bool {
	name = trimGenericSuffix(name)
	return len(name) < 2 || matchesAny(name, messageTerm, dataTerm, WrapperName, NeutralLevel, GenericValue)
}

// trimGenericSuffix removes a generic last word, so batteryState becomes battery.
func trimGenericSuffix(name string) string {
	own := Snake(name)
	if last := LastPart(own); last != own && dataTerm.MatchString(last) {
		return strings.TrimSuffix(own, "_"+last)
	}
	return name
}

// QuantityAt returns the index of the last quantity in a path, or -1. In current.battery, battery is a thing and not
// a quantity.
func QuantityAt(path []string) int {
	for i, name := range slices.Backward(path) {
		if !NamesQuantity(name) {
			continue
		}
		followsMeasure := i > 0 && MeasureIn(name) == "" && MeasureIn(path[i-1]) != ""
		if !followsMeasure || !QuantityOrThing.MatchString(LastPart(Snake(name))) {
			return i
		}
	}
	return -1
}

// Shortened drops wrappers from a path, and names that the next one repeats. For example, power.value.power_l1 becomes
// power_l1.
func Shortened(names []string) (out []string) {
	last := len(names) - 1
	for i, name := range names[:last] {
		repeated := strings.Contains("_"+Snake(names[i+1])+"_", "_"+Singular(Snake(trimGenericSuffix(name)))+"_") &&
			!Digits.MatchString(name)
		switch {
		case repeated:
		case !IsWrapper(name):
			out = append(out, trimGenericSuffix(name))
		case i == 0, len(name) < 2, messageTerm.MatchString(name): // it may be the only difference between two paths
			out = append(out, name)
		}
	}
	return append(out, names[last])
}

// Qualified reports whether all topic levels are qualifiers, which select one of several values.
func Qualified(levels []string) bool {
	return !slices.ContainsFunc(levels, func(l string) bool { return !qualifier.MatchString(Snake(l)) })
}

// OwnWords drops the words before the quantity, so channel_1_temp_max becomes temp_max.
func OwnWords(name string) string {
	parts := strings.Split(name, "_")
	return strings.Join(parts[max(0, slices.IndexFunc(parts, QuantityWord.MatchString)):], "_")
}

var (
	// Plural matches a word that looks like an English plural.
	Plural = Compile(`^[A-Za-z]{3,}[^su]s$`)
	// Letters matches a word of at least three letters.
	Letters = Compile(`^\pL{3,}$`)
	// Digits matches a number of up to three digits.
	Digits = Compile(`^\d{1,3}$`)
)

// Code matches names such as R01, 40004 and 1.3.6.1.4, which identify registers and points more often than devices.
var Code = Compile(`^(\pL{1,3}[-_]?\d{1,6}|[34]\d{4}|\d+(\.\d+){3,})$`)

// Singular returns the singular of an English noun, such as bus for buses.
func Singular(name string) string {
	if stem, ok := strings.CutSuffix(name, "ies"); ok && len(stem) > 2 {
		return stem + "y"
	}
	if stem, ok := strings.CutSuffix(name, "es"); ok {
		for _, sibilant := range []string{"us", "x", "ch", "sh", "ss"} {
			if strings.HasSuffix(stem, sibilant) {
				return stem
			}
		}
	}
	return strings.TrimSuffix(name, "s")
}

// CommonStart returns the common prefix of the names, without trailing digits.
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

// NeedsHolder reports whether name is ambiguous without its parent, as l1 is without voltage, or level without battery.
func NeedsHolder(parent, name string) bool {
	switch own := Snake(name); {
	case IsUnit(name), slices.Contains(GenericNames(), own), GenericValue.MatchString(name):
		return true
	case WrapperName.MatchString(name) && !IsWrapper(parent):
		return true
	case len(name) == 1 && !WrapperName.MatchString(parent), strings.Trim(name, "0123456789") == "":
		return true
	case strings.Contains(own, Snake(parent)):
		return false
	case matchesAny(parent, MeasuredThing, OtherSense):
		return true
	}
	return CoreQuantity.MatchString(parent) && (!HasMeasurement(name) || Snake(name) == "current")
}

// SaysWhose reports whether the topic level parent is the subject of the measurement name, as in coolant/temp.
func SaysWhose(parent, name string) bool {
	if !matchesAny(name, CoreQuantity, GenericProperty) || !Letters.MatchString(parent) {
		return false
	}
	return !IsKnownWord(parent) && !matchesAny(parent, VagueLevel, WrapperName, Collection, Plural)
}

// IsUnit reports whether name is only a unit, such as cm in level/cm.
func IsUnit(name string) bool {
	return (len(name) > 1 && IsUnitText(name)) || UnitInWords.MatchString(name)
}

// Directed matches names with a sign, such as A+ or Q- L1.
var Directed = Compile(`([\pL\d])(\+|-(?:$|[_ ]))`)

// ColumnName joins the parts of a path into a column name that needs no quotes in SQL. It drops a generic last part,
// such as value, unless the only other part is a wrapper.
func ColumnName(parts []string) string {
	if last := len(parts) - 1; last == 1 && GenericValue.MatchString(parts[last]) && WrapperName.MatchString(parts[0]) {
		parts = parts[1:]
	} else if last > 0 && GenericValue.MatchString(parts[last]) {
		parts = parts[:last]
	}
	name := Snake(strings.Join(parts, "_"))
	if (sql.QuoteName(name) != name && name[0] < utf8.RuneSelf) || name == "window" { // a keyword would need quotes
		name += "_value"
	}
	return name
}

// unitSpelling keeps Snake from splitting kWh or pH, except where the letters belong to two words, as in tankWeight.
var unitSpelling = strings.NewReplacer("kWh", "Kwh", "kWa", "kWa", "kWe", "kWe", "kWi", "kWi", "kW", "Kw", "mpH", "mpH",
	"pHe", "pHe", "pHi", "pHi", "pHo", "pHo", "pHu", "pHu", "pH", "Ph")

// Snake converts a name to snake case, so that it needs no quotes in SQL. "Oil Temp" becomes oil_temp, and batteryLevel
// becomes battery_level.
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
		case unicode.IsLetter(r), r < utf8.RuneSelf && unicode.IsDigit(r):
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

	for len(name) > maxNameBytes { // keep the end, which is the most specific part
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

// UnitBehind matches a trailing unit in brackets, as in Power [kW].
var UnitBehind = Compile(`[\[(][^\[\]()]{1,8}[\])]$`)

// HasMeasurement reports whether name contains a measurement or a unit, as temp_10cm and Relative Flow [%] do.
func HasMeasurement(name string) bool {
	return UnitBehind.MatchString(name) || MeasureIn(name) != ""
}

// MeasureIn returns the first word for a measurement in a name, or "" if there is none.
func MeasureIn(name string) string {
	for part := range strings.SplitSeq(Snake(name), "_") {
		if len(part) > 3 && CoreQuantity.MatchString(part) {
			return part
		}
	}
	return ""
}

// LastPart returns what follows the last separator in name, or the whole name if it has none.
func LastPart(name string) string { return name[strings.LastIndexAny(name, "./:-_ ")+1:] }

// WithExponent is the regular expression for a number in scientific notation. It requires a point or a signed exponent,
// because 12E4 may be hexadecimal.
const WithExponent = `[+-]?(?:\d+\.\d+[eE][+-]?\d+|\d[eE][+-]\d\d?)`

// NumberWithUnit matches a number with an optional known unit, and captures both.
var NumberWithUnit = Compile(`^(` + WithExponent +
	`|[+−-]? *\.?\d[\d., '’\x{a0}\x{202f}]*?)[ \x{a0}\x{202f}]*(\*?(?:°C|°F|℃|℉|°|C|F|K|%|‰|%RH|[mkM]?V|[mµu]?A|[mkMG]?W|[kM]?Wh|k?VAh?|k?varh?|k?VA[rR]h?|[kMG]?Hz|[hkM]?Pa|m?bar|psi|[cmk]?m|in|ft|m[23²³]|ft3|[mc]?[lL]|gal|` +
	`ms|s|sec|min|h|d|ppm|ppb|[µu]g/m[3³]|lx|lux|klx|dBm?|dBA|rpm|km/h|kmh|m/s|mph|kn|knots|[mk]?g|t|lbs?|N|Nm|kN|[lL]/min|[lL]/h|m[3³]/h|mm/h|k?(?:Ω|ohm|Ohm)|[µu]S/cm|W/m[2²]|pcs|[kMGT]i?B|[KMGT]i|KiB|[kMG]bit/s|[kMG]bps|bytes|kWh/m[3³]|J|MJ|k?cal|VDC|VAC|€|EUR|\$|USD))?$`)
