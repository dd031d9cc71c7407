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

// PlausibleRange is the upper bound of a measurement. Larger values suggest a scale factor.
type PlausibleRange struct {
	Name Pattern
	Most float64
	Sure bool // a hard limit, and real values are rarely under a tenth of it
}

// AmongAlarms matches a topic or path within a group of alarms: heat/alarm/FireRisk, $.alarms.filter_dirty.
var AmongAlarms = Compile(`(?i)[/.](alarms?|faults)[/.]\w+$`)

// WithZone matches RFC 3339 timestamps.
var WithZone = Compile(`^\d{4}-\d\d-\d\dT[\d:.]+(Z|[+-]\d\d:\d\d)$`)

// DecodedIn matches the objects in which gateways put a decoded payload.
var DecodedIn = Compile(`(?i)decoded|parsed|\.object`)

var CalledBytes = Compile(`(^|_)(b64|base_?64)(_|$)`)

var (
	OwnPlace       = Compile(`^[$@]\[\d+\]$`) // in a line, or in a message that is a list
	DateOnly       = Compile(`^(\d{4}[-/.]\d\d?[-/.]\d\d?|\d\d?[-/.]\d\d?[-/.]\d{4}|\d{8})$`)
	AnyDate        = Compile(`^(\d{1,4}|\pL{3,9})[-/. ](\d\d?|\pL{3,9})[-/., ]+\d{1,4}$|^\d{8}$`)
	FullTime       = Compile(`^\d{1,4}[-/.]\d\d?[-/.]\d{1,4}[Tt ,]+\d\d?:\d\d|^\d{10,19}(\.\d+)?$|^/Date\(\d{13}`)
	MayBeTimestamp = Compile(`^\D{0,12}(\d\D{0,10}){9,}$`) // confirmed if it advances with the local clock
	ClockOnly      = Compile(`^\d\d?:(\d\d|\d\d?:\d\d?(\.\d+|:\d{3})?)( ?[AaPp][Mm])?$`)
)

// BehindName matches a name and a number with a decimal comma and an optional unit. It captures the name, the
// separator, the sign and the fraction.
var BehindName = Compile(`^(\pL[^,;|\n]*?)(: *| +)(-?)\d+,(\d{1,3})(?: ?[\pL°%][^\s,;\d]{0,5})?$`)

// StateWord matches levels that name a value if their siblings do: pump/state beside pump/rpm.
var StateWord = Compile(`(?i)^(state|status)$`)

var ErrorName = Compile(`(^|_)err(or)?$`)

// OfSpan matches averaging periods: 5min.
var OfSpan = Compile(`^\d{1,3}_?(s|sec|m|min|h|d)$`)

var PlainKey = Compile(`^[\pL_$][\pL\d_$:\-]*$`)

// MayBeHomonym reports a word that may also be a device name.
func MayBeHomonym(name string) bool {
	switch {
	case MessageWord.MatchString(name) && !ActuatorName.MatchString(name):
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

func CalledAfterPurpose(names ...string) bool {
	return !slices.ContainsFunc(names, func(name string) bool { return !ByPurpose.MatchString(Snake(name)) })
}

// MovesSlowly reports the name of a measurement that no switch changes.
func MovesSlowly(name string) bool {
	return NamesQuantity(name) && !matchesAny(name, OftenZero, Diagnostic, BySwitch)
}

var LevelName = Compile(`^\{\pL[\pL\d_]*\}$`)

var BeginsWithWord = Compile(`^\pL{2}`)

// AreMeasured reports names of measurements, not of devices: half of them or more are known words, and none is a path.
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

// Multiple returns the factor between two units, or 0 if they are equal or differ in more than a prefix.
func Multiple(unit, base string) float64 {
	x := Prefixed.FindStringSubmatch(unit)
	y := Prefixed.FindStringSubmatch(base)
	sameBase := x != nil && y != nil && x[2] == y[2]
	if !sameBase || unit == base {
		return 0
	}
	exponents := map[string]int{"m": -3, "k": 3, "M": 6, "G": 9}
	return math.Pow10(exponents[x[1]] - exponents[y[1]])
}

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
		signSeparates := adjacent && afterNumber && strings.ContainsAny(text[:1], "+-")  // 12-40
		pointSeparates := text[0] == '.' && (adjacent || strings.HasSuffix(before, ".")) // No.5
		if m == nil || signSeparates || pointSeparates {
			first := string([]rune(text[:min(4, len(text))])[0])
			before = before + first
			text = text[min(len(first), len(text)):]
			continue
		}

		n := len(m[0])
		switch first, _, hasSpace := strings.Cut(m[0], " "); {
		case !hasSpace:
		case afterNumber && adjacent: // 21C humidity 40
			n = len(first)
		case afterNumber && (IsUnit(first) || IsUnitText(first)): // 21 C humidity 40
			n = len(first)
		case strings.HasPrefix(text[n:], "="): // cellar temp=4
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

// Grouped matches a number with a point as its thousands separator: 1.261,6.
var Grouped = Compile(`^[+-]?[1-9]\d{0,2}\.\d{3},\d+$`)

// Pair is a name and its value, as in temp=21.5 or "Water level": 40 %.
var Pair = Compile(`^\s*"?[\pL_][\pL\d_ .\-/()%°]*"?\s*[=:]\s*([^=/]|/[^=/]|$)[^=]*$`)

var Colour = Compile(`(?i)^(rgb|hs[lv])a?\(`)

var UnixTime = Compile(`^1\d{9}(\d{3})?$`)

// IsKind reports a word for one kind of machine. A sensor or a room may have anything.
func IsKind(word string) bool {
	return MachineWord.MatchString(word) || ApplianceWord.MatchString(word)
}

var AsInJSON = Compile(`^-?(0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?$`)

// InList matches the path of a list element, and captures the list and the index.
var InList = Compile(`^([$@].*)\[(\d+)\]$`)

var MacAddress = Compile(`^([[:xdigit:]]{2}[:-]?){5,7}[[:xdigit:]]{2}$`)

var (
	// WithUnit matches strings that begin with a measurement: 52% weak.
	WithUnit = Compile(`^[+-]?\d+([.,]\d+)?( ?[%°]| \pL+ ?\()`)
	// WithFraction matches measurements with a leading or trailing symbol, or a checksum: *26.5, 0*4F.
	WithFraction = Compile(`^[^\pL\d]{1,2}\d+\.\d+$|^\d+\.\d+[^\pL\d]{1,2}$|\*[[:xdigit:]]{2}$`)
	// LaterPlace matches elements of a nested list after the first two, which may identify the device.
	LaterPlace = Compile(`\w\[([2-9]|\d\d+)\]$`)
	// Point matches two or three numbers in a string.
	Point = Compile(`^-?\d+(, ?-?\d+){1,2}$`)
)

func EndsInID(name string) bool {
	stem, ok := strings.CutSuffix(name, "id")
	if GluedID.MatchString(name) && !LikeID.MatchString(name) && !matchesAny(stem, TransientName, WorkTerm) {
		return true
	}
	return ok && len(stem) > 2 && DeviceWord.MatchString(stem)
}

// NamesUnits reports a column called unit that holds device names rather than units such as °C.
func NamesUnits(name string, values []string) bool {
	calledUnit := name == "unit" || strings.HasSuffix(name, "_unit")
	return strings.HasSuffix(name, "unit_id") || (calledUnit && !slices.ContainsFunc(values, func(v string) bool {
		return !IsID(v) || NumberWithUnit.MatchString("1 "+v)
	}))
}

// MayBeUnit reports a string that is a unit or looks like one.
func MayBeUnit(text string) bool {
	const maxSymbolLength = 2
	if len(text) <= maxSymbolLength || strings.ContainsAny(text, "/°%") {
		return true
	}
	return IsUnitText(text) || IsKnownWord(text) || UnitInWords.MatchString(strings.ToLower(text))
}

// CardNumber matches the four or seven bytes of an RFID card.
var CardNumber = Compile(`^[[:xdigit:]]{2}([ :-]?[[:xdigit:]]{2}){3}(([ :-]?[[:xdigit:]]{2}){3})?$`)

var MemberPath = Compile(`^[$@](\.\w+|\['[^']*'\])+$`)

// Receivers matches lists of the gateways that received a radio message.
var Receivers = Compile(`(?i)^\$[\w.]*\.(base_?stations|gateways|gws|hotspots|rx_?(info|metadata))$`)

var Percents = []PlausibleRange{
	{Humidity, 110, true},
	{Compile(`(soc|progress)$`), 110, true},
	{Compile(`(moisture|percent|pct|batt(ery)?_level)$`), 110, false},
}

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

var OfSupply = Compile(`^battery_(v|volts?)$`)

var TemplateName = Compile(`^[A-Za-z_][A-Za-z0-9_]*$`)

var (
	// SeveralDecimals matches a string with several measurements.
	SeveralDecimals = Compile(`^[^{\[]*(\d\.\d+[^\d.][^{\[]*\d\.\d|\d[;|]\D*\d+[;|]\D*\d)`)
	// OneNumber is a value within a string, perhaps with its unit, and no part of a name or a time.
	OneNumber = Compile(`^[+-]?\d+([.,]\d+)?(\pL{1,3}|%|°\pL?)?$`)
	// WholeTime matches a string that is only a date, a time of day or a duration.
	WholeTime = Compile(`^(\pL{3,9},? ){0,2}([\d\-/.:, ]*[T ,\-])?\d+:[0-5]\d(:[0-5]\d([.,]\d+)?)?([Z+\- ][\d\-/.:Z+, ]*)?(\pL{2,4}[+\d]*)?( \d{4}| \(.*\))?$`)
)

// DateLike matches strings that seem to contain a date or a time.
var DateLike = Compile(`\d[-/. ](\d\d?|\pL{3,9})[-/. ,]+\d|\d\d?:\d\d`)

// Symbol matches the symbol of a quantity or an axis: T1, U2, x.
var Symbol = Compile(`(?i)^([tui]\d{1,2}|[xyz])$`)

// EndsInThing reports names such as front_door.
func EndsInThing(name string) bool {
	return LastPart(name) != name && ActuatorName.MatchString(LastPart(name))
}

var ByName = Compile(`^([$@].*)\[\?@\.(\w+)=='[^']*'\]\.(\w+)$`) // $.metrics[?@.name=='rpm'].value

var (
	UnitWord = Compile(`^(` + WithExponent +
		`|[+−-]?\.?\d[\d.,]*) ?((?:(?:Grad|degrees?|deg) )\pL{1,10}|(?:(?:cubic|square) )?\pL{1,12} per \pL{1,10}|(?:cubic|square) \pL{4,10}|(?:V|A|[Vv]olts?|[Aa]mps?) (?:AC|DC|RMS|rms)|\pL{3,12}\.?|[\pL°µ%]{1,12}/(?:10+)?\pL[\pL\d²³]{0,8})$`) // 865 Watts, 4,1 mS/cm
	LetterUnit  = Compile(`^([+-]?\d+[.,]\d+)(\pL{1,2})$`)    // 889.9H
	Typed       = Compile(`^(fl|[ui][1368])_[0-9A-F]{2,16}$`) // fl_41C80000
	Hexadecimal = Compile(`^[0-9A-Fa-f]+$`)
	HexByte     = Compile(`^\d[A-F]$`)
	MeterTime   = Compile(`^\d{12}[WS]$`)
	Exponent    = Compile(`^` + WithExponent + `$`)
)

var TrueOrFalse = Compile(`(?i)^(true|false)$`)

var UUID = Compile(`^[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}$`)
