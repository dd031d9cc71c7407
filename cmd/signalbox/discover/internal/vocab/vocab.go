// Package vocab classifies names by the word lists in vocabulary.yaml.
package vocab

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
)

// Piece is a token of a string (a time, a number or words), with the separators before it.
type Piece struct {
	Before, Text string
	Number       bool
}

// PlausibleRange gives the upper bound of the measurements that match Name. Larger values suggest a scale factor.
type PlausibleRange struct {
	Name Pattern
	Most float64
	Sure bool // Most is a hard limit, and real values are rarely under a tenth of it
}

// AmongAlarms matches a topic or path within a group of alarms, such as heat/alarm/FireRisk or $.alarms.filter_dirty.
var AmongAlarms = Compile(`(?i)[/.](alarms?|faults)[/.]\w+$`)

// WithZone matches RFC 3339 timestamps.
var WithZone = Compile(`^\d{4}-\d\d-\d\dT[\d:.]+(Z|[+-]\d\d:\d\d)$`)

// DecodedIn matches the objects in which gateways put a decoded payload.
var DecodedIn = Compile(`(?i)decoded|parsed|\.object`)

// CalledBytes matches names that mention base64.
var CalledBytes = Compile(`(^|_)(b64|base_?64)(_|$)`)

var (
	// OwnPlace matches the path of a value that has only a position, in a line or in a message that is a list.
	OwnPlace = Compile(`^[$@]\[\d+\]$`)
	// DateOnly matches a numeric date with a four-digit year.
	DateOnly = Compile(`^(\d{4}[-/.]\d\d?[-/.]\d\d?|\d\d?[-/.]\d\d?[-/.]\d{4}|\d{8})$`)
	// AnyDate also matches dates with a short year or the name of a month.
	AnyDate = Compile(`^(\d{1,4}|\pL{3,9})[-/. ](\d\d?|\pL{3,9})[-/., ]+\d{1,4}$|^\d{8}$`)
	// FullTime matches a date with a time of day, or a Unix time.
	FullTime = Compile(`^\d{1,4}[-/.]\d\d?[-/.]\d{1,4}[Tt ,]+\d\d?:\d\d|^\d{10,19}(\.\d+)?$|^/Date\(\d{13}`)
	// MayBeTimestamp matches any string with enough digits for a timestamp. It is confirmed as one if it advances with
	// the local clock.
	MayBeTimestamp = Compile(`^\D{0,12}(\d\D{0,10}){9,}$`)
	// ClockOnly matches a time of day without a date.
	ClockOnly = Compile(`^\d\d?:(\d\d|\d\d?:\d\d?(\.\d+|:\d{3})?)( ?[AaPp][Mm])?$`)
)

// BehindName matches a name and a number with a decimal comma and an optional unit. It captures the name, the
// separator, the sign and the fraction.
var BehindName = Compile(`^(\pL[^,;|\n]*?)(: *| +)(-?)\d+,(\d{1,3})(?: ?[\pL°%][^\s,;\d]{0,5})?$`)

// StateWord matches levels that name a value if their siblings do, as pump/state does beside pump/rpm.
var StateWord = Compile(`(?i)^(state|status)$`)

var ErrorName = Compile(`(^|_)err(or)?$`)

// OfSpan matches averaging periods, such as 5min.
var OfSpan = Compile(`^\d{1,3}_?(s|sec|m|min|h|d)$`)

// PlainKey matches keys that need no brackets in a JSONPath.
var PlainKey = Compile(`^[\pL_$][\pL\d_$:\-]*$`)

// MayBeHomonym reports whether a word from the vocabulary may also be the name of a device.
func MayBeHomonym(name string) bool {
	switch {
	case messageWord.MatchString(name) && !ActuatorName.MatchString(name):
		return false
	case AnyPlantTerm.MatchString(name), WhichWords()[Snake(name)], ProgramWords()[Snake(name)]:
		return false
	}
	return !CoreQuantity.MatchString(Unaccented(name)) && !HasMeasurement(name)
}

// AnyNamesQuantity reports whether any of the names is a quantity.
func AnyNamesQuantity(names map[string]bool) bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(names)), func(name string) bool {
		return NamesQuantity(name) || slices.Contains([]string{"h", "rh", "level"}, name)
	})
}

// CalledAfterPurpose reports whether every name ends with the purpose of a detector or meter, as hall_motion does.
func CalledAfterPurpose(names ...string) bool {
	return !slices.ContainsFunc(names, func(name string) bool { return !byPurpose.MatchString(Snake(name)) })
}

// MovesSlowly reports whether name is that of a measurement that no switch changes.
func MovesSlowly(name string) bool {
	return NamesQuantity(name) && !matchesAny(name, OftenZero, Diagnostic, bySwitch)
}

// LevelName matches a named level of a topic pattern, such as {device}.
var LevelName = Compile(`^\{\pL[\pL\d_]*\}$`)

var BeginsWithWord = Compile(`^\pL{2}`)

// AreMeasured reports whether the names are those of measurements rather than devices. At least half of them must be
// known words or contain a measurement, and none may be a path.
func AreMeasured(names []string) bool {
	words := 0
	for _, name := range names {
		if strings.ContainsAny(name, "./:'") {
			return false
		}
		if IsKnownWord(name) || HasMeasurement(name) {
			words++
		}
	}
	return len(names) > 1 && words*2 >= len(names)
}

// synonyms has one pattern per measurement.
var synonyms = []Pattern{Compile(`^temp(eratu\pL+)?$`),
	Compile(`^(hum|humid(ity|ade|ite)?|humedad|(luft)?feuchte|(luft)?feuchtigkeit)$`)}

// MeasureOf returns an identifier shared by all synonyms of a measurement, or "" for other names.
func MeasureOf(name string) string {
	name = Snake(name)
	if at := slices.IndexFunc(synonyms, func(w Pattern) bool { return w.MatchString(name) }); at >= 0 {
		return fmt.Sprint(at)
	}
	if CoreQuantity.MatchString(name) {
		return name
	}
	return ""
}

// Multiple returns the factor that converts unit to base, or 0 if they are equal or differ in more than a prefix.
func Multiple(unit, base string) float64 {
	x := prefixed.FindStringSubmatch(unit)
	y := prefixed.FindStringSubmatch(base)
	sameBase := x != nil && y != nil && x[2] == y[2]
	if !sameBase || unit == base {
		return 0
	}
	exponents := map[string]int{"m": -3, "k": 3, "M": 6, "G": 9}
	return math.Pow10(exponents[x[1]] - exponents[y[1]])
}

// BehindComma matches a number with a decimal comma, and captures the digits after the comma.
var BehindComma = Compile(`^[+-]?\d+,(\d+)`)

// nextPiece matches the first token of a string. Alternating letters and digits are one word.
var nextPiece = Compile(`^(?:\d{4}[-/.]\d\d?[-/.]\d\d?|\d\d?[-/.]\d\d?[-/.]\d{4})(?:[T ]\d\d?:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d:?\d\d)?)?|^\d\d?:\d\d:\d\d\b|^[[:xdigit:]]{2}(?::[[:xdigit:]]{2}){5}|^\d+(?:\.\d+){2,}` +
	`|^(?:\pL+\d+\pL|\d+\pL+\d)[\pL\d]*\b|^(` + WithExponent +
	`|(?:\+ *|-  +|[−-])?\d+(?:\.\d+)?(?:[eE][+-]\d+)?|[+−-]?\.\d+)|^[\pL°µ%]+(?:/\pL{1,3}\b|(?:[ _][\pL°µ%]+)*)`)

// Pieces tokenizes a string. The last piece has only separators.
func Pieces(text string) (out []Piece) {
	before := ""
	for text != "" && len(out) <= MaxPieces && len(before) <= MaxPieces {
		m := nextPiece.FindStringSubmatch(text)
		adjacent := before == "" && len(out) > 0
		afterNumber := len(out) > 0 && out[len(out)-1].Number
		signSeparates := adjacent && afterNumber && strings.ContainsAny(text[:1], "+-")  // as in 12-40
		pointSeparates := text[0] == '.' && (adjacent || strings.HasSuffix(before, ".")) // as in No.5
		if m == nil || signSeparates || pointSeparates {
			first := string([]rune(text[:min(4, len(text))])[0])
			before = before + first
			text = text[min(len(first), len(text)):]
			continue
		}

		n := len(m[0])
		switch first, _, hasSpace := strings.Cut(m[0], " "); {
		case !hasSpace:
		case afterNumber && adjacent: // as in 21C humidity 40
			n = len(first)
		case afterNumber && (IsUnit(first) || IsUnitText(first)): // as in 21 C humidity 40
			n = len(first)
		case strings.HasPrefix(text[n:], "="): // as in cellar temp=4
			n = strings.LastIndexByte(m[0], ' ')
		}

		out = append(out, Piece{before, text[:n], m[1] != ""})
		before = ""
		text = text[n:]
	}
	return append(out, Piece{Before: before})
}

// MaxPieces limits the tokens of a string.
const MaxPieces = 64

var NumberText = Compile(`^\s*([+−-] *)?(\d+([.,]\d+)?|\.\d+)([eE][+-]?\d+)?\s*$`)

// TwoDegrees matches a latitude, a longitude and an optional altitude.
var TwoDegrees = Compile(`^([+-]?\d{1,2}\.\d{3,}) *, *([+-]?1?\d{1,2}\.\d{3,})(?: *, *([+-]?\d+(?:\.\d+)?))?$`)

// SeveralValues matches a delimited list of numbers.
var SeveralValues = Compile(`^[+-]?\d+([.,]\d+)?(( *; *[+-]?\d+([.,]\d+)?)+|( *\| *[+-]?\d+([.,]\d+)?)+);?$|^[+-]?\d+\.\d+( *, *[+-]?\d+(\.\d+)?)+$`)

// Grouped matches a number with a point as its thousands separator, such as 1.261,6.
var Grouped = Compile(`^[+-]?[1-9]\d{0,2}\.\d{3},\d+$`)

// Pair matches a name and its value, as in temp=21.5 or "Water level": 40 %.
var Pair = Compile(`^\s*"?[\pL_][\pL\d_ .\-/()%°]*"?\s*[=:]\s*([^=/]|/[^=/]|$)[^=]*$`)

var Colour = Compile(`(?i)^(rgb|hs[lv])a?\(`)

var UnixTime = Compile(`^1\d{9}(\d{3})?$`)

// IsKind reports whether word names one specific kind of machine. Sensor and room do not, since they may measure
// anything.
func IsKind(word string) bool {
	return MachineWord.MatchString(word) || applianceWord.MatchString(word)
}

// AsInJSON matches a number in JSON's notation.
var AsInJSON = Compile(`^-?(0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?$`)

// InList matches the path of a list element, and captures the list and the index.
var InList = Compile(`^([$@].*)\[(\d+)\]$`)

var MacAddress = Compile(`^([[:xdigit:]]{2}[:-]?){5,7}[[:xdigit:]]{2}$`)

var (
	// WithUnit matches strings that begin with a measurement, such as "52% weak".
	WithUnit = Compile(`^[+-]?\d+([.,]\d+)?( ?[%°]| \pL+ ?\()`)
	// WithFraction matches measurements with a leading or trailing symbol, or with a checksum, such as *26.5 or 0*4F.
	WithFraction = Compile(`^[^\pL\d]{1,2}\d+\.\d+$|^\d+\.\d+[^\pL\d]{1,2}$|\*[[:xdigit:]]{2}$`)
	// LaterPlace matches elements of a nested list after the first two, which may identify the device.
	LaterPlace = Compile(`\w\[([2-9]|\d\d+)\]$`)
	// Point matches two or three numbers in a string.
	Point = Compile(`^-?\d+(, ?-?\d+){1,2}$`)
)

// EndsInID reports whether name has "id" appended without a separator, as in deviceid.
func EndsInID(name string) bool {
	stem, ok := strings.CutSuffix(name, "id")
	if gluedID.MatchString(name) && !likeID.MatchString(name) && !matchesAny(stem, TransientName, WorkTerm) {
		return true
	}
	return ok && len(stem) > 2 && DeviceWord.MatchString(stem)
}

// NamesUnits reports whether a column called unit or unit_id holds device names rather than units such as °C.
func NamesUnits(name string, values []string) bool {
	calledUnit := name == "unit" || strings.HasSuffix(name, "_unit")
	return strings.HasSuffix(name, "unit_id") || (calledUnit && !slices.ContainsFunc(values, func(v string) bool {
		return !IsID(v) || NumberWithUnit.MatchString("1 "+v)
	}))
}

// MayBeUnit reports whether text is a unit or looks like one.
func MayBeUnit(text string) bool {
	const maxSymbolLength = 2
	if len(text) <= maxSymbolLength || strings.ContainsAny(text, "/°%") {
		return true
	}
	return IsUnitText(text) || IsKnownWord(text) || UnitInWords.MatchString(strings.ToLower(text))
}

// CardNumber matches the four or seven bytes of an RFID card.
var CardNumber = Compile(`^[[:xdigit:]]{2}([ :-]?[[:xdigit:]]{2}){3}(([ :-]?[[:xdigit:]]{2}){3})?$`)

// MemberPath matches a path that consists only of field names.
var MemberPath = Compile(`^[$@](\.\w+|\['[^']*'\])+$`)

// Receivers matches lists of the gateways that received a radio message.
var Receivers = Compile(`(?i)^\$[\w.]*\.(base_?stations|gateways|gws|hotspots|rx_?(info|metadata))$`)

// Percents lists the measurements that are percentages.
var Percents = []PlausibleRange{
	{Humidity, 110, true},
	{Compile(`(soc|progress)$`), 110, true},
	{Compile(`(moisture|percent|pct|batt(ery)?_level)$`), 110, false},
}

// PlausibleRanges lists the measurements that have a known upper bound.
var PlausibleRanges = append([]PlausibleRange{
	{Compile(`(^|_)ph$`), 14, true},
	{Position, 180, false},
	{Compile(`(^|_)(pm_?(1|2_?5|10)|load_?(1|5|15))$`), 1000, false},
	{Compile(`(^|_)power$`), 5_000_000, false},
	{Compile(`(^|_)(rsrp|rssi|dbm)$`), 150, false},
	{Compile(`(^|_)(rsrq|snr|sinr)$`), 50, false},
	{Compile(`(^|_)(db[ac]?|decibels?|noise|spl|laeq)$`), 255, false},
	{Compile(`(^|_)(pf|power_?factor|cos_?phi)(_?l?\d)?$`), 100, false},
	{Compile(`(^|_)(heading|hdg|cog|course|bearing|wind_?dir(ection)?)$`), 511, false},
	{Voltage, 1000, false},
	{Compile(`(^|_)(baro|air|atmospheric)_pressure$|^pressure$`), 200_000, false},
	{Compile(`(^|_)(amps?|ampere)(_|$)|(curr|currents?)(_value|_?(l|p|phase_?)?\d+|_(phase_)?[abc])?$|电流`), 100, false},
}, Percents...)

var Altitude = Compile(`(^|_)alt(itude)?(_value)?$`)

// OfSupply matches names for the voltage of a battery.
var OfSupply = Compile(`^battery_(v|volts?)$`)

// TemplateName matches names that an alert template can use as labels.
var TemplateName = Compile(`^[A-Za-z_][A-Za-z0-9_]*$`)

var (
	// SeveralDecimals matches a string with several measurements.
	SeveralDecimals = Compile(`^[^{\[]*(\d\.\d+[^\d.][^{\[]*\d\.\d|\d[;|]\D*\d+[;|]\D*\d)`)
	// OneNumber matches a value within a string, with an optional unit, that is not part of a name or a time.
	OneNumber = Compile(`^[+-]?\d+([.,]\d+)?(\pL{1,3}|%|°\pL?)?$`)
	// WholeTime matches a string that is only a date, a time of day or a duration.
	WholeTime = Compile(`^(\pL{3,9},? ){0,2}([\d\-/.:, ]*[T ,\-])?\d+:[0-5]\d(:[0-5]\d([.,]\d+)?)?([Z+\- ][\d\-/.:Z+, ]*)?(\pL{2,4}[+\d]*)?( \d{4}| \(.*\))?$`)
)

// DateLike matches strings that seem to contain a date or a time.
var DateLike = Compile(`\d[-/. ](\d\d?|\pL{3,9})[-/. ,]+\d|\d\d?:\d\d`)

// Symbol matches the symbol of a quantity or an axis, such as T1, U2 or x.
var Symbol = Compile(`(?i)^([tui]\d{1,2}|[xyz])$`)

// EndsInThing reports whether the last of several words in name is an actuator or a similar thing, as in front_door.
func EndsInThing(name string) bool {
	return LastPart(name) != name && ActuatorName.MatchString(LastPart(name))
}

// ByName matches a path that selects a list element by a field, such as $.metrics[?@.name=='rpm'].value.
var ByName = Compile(`^([$@].*)\[\?@\.(\w+)=='[^']*'\]\.(\w+)$`)

var (
	// UnitWord matches a number followed by a unit that NumberWithUnit may not know, such as 865 Watts or 4,1 mS/cm.
	UnitWord = Compile(`^(` + WithExponent +
		`|[+−-]?\.?\d[\d.,]*) ?((?:(?:Grad|degrees?|deg) )\pL{1,10}|(?:(?:cubic|square) )?\pL{1,12} per \pL{1,10}|(?:cubic|square) \pL{4,10}|(?:V|A|[Vv]olts?|[Aa]mps?) (?:AC|DC|RMS|rms)|\pL{3,12}\.?|[\pL°µ%]{1,12}/(?:10+)?\pL[\pL\d²³]{0,8})$`)
	// LetterUnit matches a decimal number directly followed by one or two letters, such as 889.9H.
	LetterUnit = Compile(`^([+-]?\d+[.,]\d+)(\pL{1,2})$`)
	// Typed matches a hexadecimal number with a prefix for its type, such as fl_41C80000.
	Typed       = Compile(`^(fl|[ui][1368])_[0-9A-F]{2,16}$`)
	Hexadecimal = Compile(`^[0-9A-Fa-f]+$`)
	HexByte     = Compile(`^\d[A-F]$`)
	MeterTime   = Compile(`^\d{12}[WS]$`)
	Exponent    = Compile(`^` + WithExponent + `$`)
)

var TrueOrFalse = Compile(`(?i)^(true|false)$`)

var UUID = Compile(`^[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}$`)
