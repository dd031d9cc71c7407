// Package vocab classifies names by the word lists in vocabulary.yaml.
package vocab

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
)

// Piece is a time, a number or some words of a string, with the signs before it.
type Piece struct {
	Before, Text string
	Number       bool
}

// PlausibleRange is the most that a measurement is, unless it is counted in parts.
type PlausibleRange struct {
	Name Pattern
	Most float64
	Sure bool // it cannot be more, and is seldom a tenth of that
}

// AmongAlarms are topics and paths of one of several: heat/alarm/FireRisk, $.alarms.filter_dirty.
var AmongAlarms = Compile(`(?i)[/.](alarms?|faults)[/.]\w+$`)

// WithZone are times of RFC 3339.
var WithZone = Compile(`^\d{4}-\d\d-\d\dT[\d:.]+(Z|[+-]\d\d:\d\d)$`)

// DecodedIn are objects into which gateways write what they have decoded.
var DecodedIn = Compile(`(?i)decoded|parsed|\.object`)

var CalledBytes = Compile(`(^|_)(b64|base_?64)(_|$)`)

var (
	OwnPlace       = Compile(`^[$@]\[\d+\]$`) // in a line, or in a message that is a list
	DateOnly       = Compile(`^(\d{4}[-/.]\d\d?[-/.]\d\d?|\d\d?[-/.]\d\d?[-/.]\d{4}|\d{8})$`)
	AnyDate        = Compile(`^(\d{1,4}|\pL{3,9})[-/. ](\d\d?|\pL{3,9})[-/., ]+\d{1,4}$|^\d{8}$`)
	FullTime       = Compile(`^\d{1,4}[-/.]\d\d?[-/.]\d{1,4}[Tt ,]+\d\d?:\d\d|^\d{10,19}(\.\d+)?$|^/Date\(\d{13}`)
	MayBeTimestamp = Compile(`^\D{0,12}(\d\D{0,10}){9,}$`) // it may be a time: it is one when it advances as the clock here does
	ClockOnly      = Compile(`^\d\d?:(\d\d|\d\d?:\d\d?(\.\d+|:\d{3})?)( ?[AaPp][Mm])?$`)
)

// BehindName is such a string: the name, what stands before the number, its sign and its fraction. A unit may follow.
var BehindName = Compile(`^(\pL[^,;|\n]*?)(: *| +)(-?)\d+,(\d{1,3})(?: ?[\pL°%][^\s,;\d]{0,5})?$`)

// StateWord are levels that say something beside others that do: pump/state beside pump/rpm.
var StateWord = Compile(`(?i)^(state|status)$`)

var ErrorName = Compile(`(^|_)err(or)?$`)

// OfSpan are times over which something is averaged: 5min.
var OfSpan = Compile(`^\d{1,3}_?(s|sec|m|min|h|d)$`)

var PlainKey = Compile(`^[\pL_$][\pL\d_$:\-]*$`)

// MayBeHomonym reports a word that people may also call a device.
func MayBeHomonym(name string) bool {
	return (!MessageWord.MatchString(name) || ActuatorName.MatchString(name)) && !AnyPlantTerm.MatchString(name) &&
		!WhichWords()[Snake(name)] && !ProgramWords()[Snake(name)] && !CoreQuantity.MatchString(Unaccented(name)) &&
		!HasMeasurement(name)
}

// AnyNamesQuantity reports names of which one says what is measured.
func AnyNamesQuantity(names map[string]bool) bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(names)), func(name string) bool {
		return NamesQuantity(name) || name == "h" || name == "rh" || name == "level"
	})
}

func CalledAfterPurpose(names ...string) bool {
	return !slices.ContainsFunc(names, func(name string) bool { return !ByPurpose.MatchString(Snake(name)) })
}

// MovesSlowly reports the name of a measurement that no switch changes.
func MovesSlowly(name string) bool {
	return NamesQuantity(name) && !OftenZero.MatchString(name) && !Diagnostic.MatchString(name) &&
		!BySwitch.MatchString(name)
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

// Words of which each names the same measurement.
var synonyms = []Pattern{Compile(`^temp(eratu\pL+)?$`),
	Compile(`^(hum|humid(ity|ade|ite)?|humedad|(luft)?feuchte|(luft)?feuchtigkeit)$`)}

// MeasureOf is one word for all names of a measurement, "" = the name is none.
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

// Multiple is how many of one unit another one is; 0 if they are the same, or differ in more than a prefix.
func Multiple(unit, of string) float64 {
	x, y := Prefixed.FindStringSubmatch(unit), Prefixed.FindStringSubmatch(of)
	if x == nil || y == nil || x[2] != y[2] || unit == of {
		return 0
	}
	tens := map[string]int{"m": -3, "k": 3, "M": 6, "G": 9}
	return math.Pow10(tens[x[1]] - tens[y[1]])
}

var BehindComma = Compile(`^[+-]?\d+,(\d+)`)

// pieceOf finds the next one. What has letters and digits in turn is one word.
var pieceOf = Compile(`^(?:\d{4}[-/.]\d\d?[-/.]\d\d?|\d\d?[-/.]\d\d?[-/.]\d{4})(?:[T ]\d\d?:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d:?\d\d)?)?|^\d\d?:\d\d:\d\d\b|^[[:xdigit:]]{2}(?::[[:xdigit:]]{2}){5}|^\d+(?:\.\d+){2,}` +
	`|^(?:\pL+\d+\pL|\d+\pL+\d)[\pL\d]*\b|^(` + WithExponent +
	`|(?:\+ *|-  +|[−-])?\d+(?:\.\d+)?(?:[eE][+-]\d+)?|[+−-]?\.\d+)|^[\pL°µ%]+(?:/\pL{1,3}\b|(?:[ _][\pL°µ%]+)*)`)

// Pieces takes a string apart. The last piece has only signs.
func Pieces(text string) (out []Piece) {
	before := ""
	for text != "" && len(out) <= MaxPieces && len(before) <= MaxPieces {
		m := pieceOf.FindStringSubmatch(text)
		if m == nil || before == "" && len(out) > 0 && strings.ContainsAny(text[:1], "+-") && out[len(out)-1].Number ||
			text[0] == '.' && (before == "" && len(out) > 0 || strings.HasSuffix(before, ".")) { // 12-40, No.5
			first := string([]rune(text[:min(4, len(text))])[0])
			before, text = before+first, text[min(len(first), len(text)):]
			continue
		}
		n := len(m[0])
		switch first, _, several := strings.Cut(m[0], " "); {
		case !several:
		case len(out) > 0 && out[len(out)-1].Number && (before == "" || IsUnit(first) || IsUnitText(first)): // 21 C humidity 40
			n = len(first)
		case strings.HasPrefix(text[n:], "="): // cellar temp=4
			n = strings.LastIndexByte(m[0], ' ')
		}
		out, before, text = append(out, Piece{before, text[:n], m[1] != ""}), "", text[n:]
	}
	return append(out, Piece{Before: before})
}

// MaxPieces is how many a string may have that is taken apart.
const MaxPieces = 64

var NumberText = Compile(`^\s*([+−-] *)?(\d+([.,]\d+)?|\.\d+)([eE][+-]?\d+)?\s*$`)

// TwoDegrees are a latitude and a longitude in one text, perhaps with the altitude.
var TwoDegrees = Compile(`^([+-]?\d{1,2}\.\d{3,}) *, *([+-]?1?\d{1,2}\.\d{3,})(?: *, *([+-]?\d+(?:\.\d+)?))?$`)

// SeveralValues are numbers in one text.
var SeveralValues = Compile(`^[+-]?\d+([.,]\d+)?(( *; *[+-]?\d+([.,]\d+)?)+|( *\| *[+-]?\d+([.,]\d+)?)+);?$|^[+-]?\d+\.\d+( *, *[+-]?\d+(\.\d+)?)+$`)

// Grouped is one number with a point between its thousands: 1.261,6.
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

// InList are paths of a list, and of a place in it.
var InList = Compile(`^([$@].*)\[(\d+)\]$`)

var MacAddress = Compile(`^([[:xdigit:]]{2}[:-]?){5,7}[[:xdigit:]]{2}$`)

var (
	// WithUnit are strings that begin with a measurement: 52% weak.
	WithUnit = Compile(`^[+-]?\d+([.,]\d+)?( ?[%°]| \pL+ ?\()`)
	// WithFraction are measurements with a sign before or behind them, or with the checksum of their line: *26.5, 0*4F.
	WithFraction = Compile(`^[^\pL\d]{1,2}\d+\.\d+$|^\d+\.\d+[^\pL\d]{1,2}$|\*[[:xdigit:]]{2}$`)
	// LaterPlace are places of a list within a message, behind those where a device may say who it is.
	LaterPlace = Compile(`\w\[([2-9]|\d\d+)\]$`)
	// Point are two or three numbers in a string.
	Point = Compile(`^-?\d+(, ?-?\d+){1,2}$`)
)

func EndsInID(name string) bool {
	stem, ok := strings.CutSuffix(name, "id")
	return GluedID.MatchString(name) && !LikeID.MatchString(name) && !TransientName.MatchString(stem) &&
		!WorkTerm.MatchString(stem) || ok && len(stem) > 2 && DeviceWord.MatchString(stem)
}

// NamesUnits reports a column called unit that has names of devices, and not °C.
func NamesUnits(name string, values []string) bool {
	return strings.HasSuffix(name, "unit_id") ||
		(name == "unit" || strings.HasSuffix(name, "_unit")) && !slices.ContainsFunc(values, func(v string) bool {
			return !IsID(v) || NumberWithUnit.MatchString("1 "+v)
		})
}

// MayBeUnit reports a string that is one, or is as short as most are.
func MayBeUnit(text string) bool {
	return len(text) < 3 || IsUnitText(text) || IsKnownWord(text) || strings.ContainsAny(text, "/°%") ||
		UnitInWords.MatchString(strings.ToLower(text))
}

// CardNumber are the four or seven bytes of an RFID card.
var CardNumber = Compile(`^[[:xdigit:]]{2}([ :-]?[[:xdigit:]]{2}){3}(([ :-]?[[:xdigit:]]{2}){3})?$`)

var MemberPath = Compile(`^[$@](\.\w+|\['[^']*'\])+$`)

// Receivers are lists of those who have heard a radio message.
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
	// SeveralDecimals are measurements one behind the other.
	SeveralDecimals = Compile(`^[^{\[]*(\d\.\d+[^\d.][^{\[]*\d\.\d|\d[;|]\D*\d+[;|]\D*\d)`)
	// OneNumber is a value within a string, perhaps with its unit, and no part of a name or a time.
	OneNumber = Compile(`^[+-]?\d+([.,]\d+)?(\pL{1,3}|%|°\pL?)?$`)
	// WholeTime are strings that are a day, a time of day or a duration, and nothing else.
	WholeTime = Compile(`^(\pL{3,9},? ){0,2}([\d\-/.:, ]*[T ,\-])?\d+:[0-5]\d(:[0-5]\d([.,]\d+)?)?([Z+\- ][\d\-/.:Z+, ]*)?(\pL{2,4}[+\d]*)?( \d{4}| \(.*\))?$`)
)

// DateLike are strings that look like a day with a time, or like one of the two.
var DateLike = Compile(`\d[-/. ](\d\d?|\pL{3,9})[-/. ,]+\d|\d\d?:\d\d`)

// Symbol is what people write for a measurement.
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
