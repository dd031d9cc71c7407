package payload

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
)

// Stats summarizes the scalar values of one field.
type Stats struct {
	Count, Nulls int
	// These count the numbers by notation: plain, quoted, localized (1.250,5), and with a unit.
	Numbers, Quoted, Localized, Units int
	// These count booleans, words such as on and off, other strings, and placeholders such as n/a.
	Bools, onOffWords, Words, Unknown int
	// Failures counts the Words that report a failed measurement.
	Failures int
	// Integers means that all numbers are written as integers, and beyondFloat64 that some are too large for a float64
	// to hold exactly.
	Integers, beyondFloat64 bool
	ZeroFraction            bool               // no number has a fraction, but some are written as 215.0
	LooksLikeID             bool               // some numbers have leading zeros, or are too long for a measurement
	Blanks                  bool               // some values have surrounding spaces, which Distinct omits
	Repeats                 bool               // some value occurred twice
	CommaAmbiguous          bool               // a value such as 21,5 may be two values
	CommaCertain            bool               // a value such as 1.234,5 can only be one number
	Unit, Decimal           string             // the unit and the decimal mark of Units and Localized
	Multiples               map[string]float64 // the other units seen, each with its factor to Unit
	Min, Max                float64            // the range of the numbers, excluding Sentinel
	Sentinel                float64            // the number that means "no value", or 0 if there is none
	SentinelCounts          map[float64]int    // how often each of the KnownSentinels occurred
	Distinct                []string           // the first MaxDistinct different values
	Times                   []TimedValue       // the first MaxMoments values
}

// TimedValue is a string that may be a time, together with its time of receipt.
type TimedValue struct {
	Text     string
	Received time.Time
}

const (
	MaxDistinct = 200 // how many distinct values are kept per field
	MaxMoments  = 50  // how many values are kept with their time of receipt
)

const (
	maxExactInteger   = 1 << 53 // a float64 holds all integers up to this one
	maxQuantityDigits = 14      // a longer integer is a code
	minIDDigits       = 10      // a quoted integer this long is an ID
	longIDAbove       = 1e13    // a larger number is an ID, such as an IMEI
	unixSecondsDigits = 10
	macColons         = 5
	minUniqueValues   = 4 // fewer values may differ by chance
)

const (
	// A sentinel is outside the observed range by sentinelMargin plus sentinelSpans times the width of that range.
	sentinelMargin, sentinelSpans = 50, 3
	largeSentinel                 = 1e9      // above it, a sentinel's fraction is ignored
	probeMin, probeMax            = -60, 125 // the range of common temperature probes, in °C
)

var (
	onOffWords     = []string{"on", "off", "yes", "no", "true", "false"}
	KnownSentinels = []float64{-127, 999, 999.9, -999, -9999, -99999, -999.9, 9999, 9999.9999, 99999, 32767, -32768, 65535,
		3276.7, -3276.8, 6553.5, 327.67, 327.6, -327.67, -327.68, -99.9, 655.35, 2147483647, 4294967295,
		1.4e-45, 5e-324, 3.4028235e38, -3.4028235e38} // the smallest and the largest values of float types
)

// ParseQuantity parses a localized number or one with a unit, such as 21,5 or 1.250,5 °C. decimal is the decimal mark,
// if the mapping must specify it.
func ParseQuantity(text string) (f float64, unit, decimal string, ok bool) {
	var m []string
	for _, form := range []vocab.Pattern{vocab.NumberWithUnit, vocab.UnitWord, vocab.LetterUnit} {
		m = form.FindStringSubmatch(text)
		if m != nil {
			break
		}
	}
	if m == nil || isCode(text, m[1], m[2]) {
		return 0, "", "", false
	}

	hasGroupMark := strings.ContainsAny(m[1], "'’\u00a0\u202f") // as in 12'345.6
	comma := strings.LastIndexByte(m[1], ',')
	point := strings.LastIndexByte(m[1], '.')
	if f, ok = decode.Number(m[1]); ok {
		return f, m[2], "", m[2] != ""
	}

	address := comma < 0 && m[2] == "" && !hasGroupMark
	list := strings.Count(m[1], ",") > 1 && point < comma
	switch {
	case address, list:
		return 0, "", "", false
	case comma < point && (comma >= 0 || hasGroupMark):
		decimal = "."
	default:
		decimal = ","
	}

	f, ok = decode.LocalNumber(m[1], decimal)
	return f, m[2], decimal, ok
}

// isCode reports whether text, which splits into number and suffix, is really an ID, a hexadecimal value or a
// timestamp.
func isCode(text, number, suffix string) bool {
	digits := strings.TrimLeft(number, "+-")
	tooLong := len(digits) > maxQuantityDigits && strings.Count(digits, ".") != 1
	zeroPadded := len(digits) > 1 && digits[0] == '0' && !strings.ContainsAny(digits, ".,")
	if tooLong || (zeroPadded && strings.Trim(suffix, "abcdefABCDEF") == "") {
		return true
	}

	upper := len(suffix) > 1 && suffix == strings.ToUpper(suffix)
	hex := strings.HasPrefix(text, "0x") || (upper && vocab.Hexadecimal.MatchString(text))
	if hex || vocab.MeterTime.MatchString(text) {
		return true
	}

	acronym := upper && len(suffix) > 2 && text == number+suffix // such as 256QAM
	return acronym && !vocab.IsUnitText(suffix) && vocab.Digits.MatchString(number)
}

func isNumericString(text string) bool {
	return strings.Trim(text, "0123456789+-−. ") == "" || vocab.Exponent.MatchString(text) || vocab.Typed.MatchString(text)
}

// Add records a value and its time of receipt.
func (s *Stats) Add(v decode.Value, received time.Time) {
	s.Count++
	if v.Kind == decode.Null {
		s.Nulls++
		return
	}

	text := strings.TrimSpace(v.Text)
	s.Blanks = s.Blanks || text != v.Text
	if s.Distinct == nil {
		s.Integers = true
		s.Min, s.Max = math.Inf(1), math.Inf(-1)
		s.SentinelCounts = map[float64]int{}
	}

	if slices.Contains(s.Distinct, text) {
		s.Repeats = true
	} else if len(s.Distinct) < MaxDistinct {
		s.Distinct = append(s.Distinct, text)
	}
	if len(s.Times) < MaxMoments {
		s.Times = append(s.Times, TimedValue{text, received})
	}

	f, ok := decode.Number(text)
	switch {
	case v.Kind == decode.Boolean:
		s.Bools++
	case ok && (v.Kind != decode.Text || isNumericString(text)):
		s.addNumber(v, text, f)
	case slices.Contains(vocab.MissingWords(), strings.ToLower(text)):
		s.Unknown++
	case slices.Contains(onOffWords, strings.ToLower(text)):
		s.onOffWords++
	default:
		s.addText(text)
	}

	onlyFailures := s.Failures > 0 && s.Words == s.Failures
	measured := s.Min <= s.Max && (!s.Integers || s.Min < s.Max)
	if onlyFailures && measured { // among measurements, failure words count as n/a
		s.Unknown += s.Failures
		s.Words = 0
		s.Failures = 0
	}
}

func (s *Stats) addText(text string) {
	f, unit, decimal, ok := ParseQuantity(text)
	if decode.Singular(unit) == decode.Singular(s.Unit) {
		unit = s.Unit
	}
	if factor := vocab.Multiple(unit, s.Unit); factor != 0 {
		if s.Multiples == nil {
			s.Multiples = map[string]float64{}
		}
		s.Multiples[unit] = factor
		f = f * factor
		unit = s.Unit
	}

	otherUnit := s.Unit != "" && s.Unit != unit
	otherDecimal := s.Decimal != "" && decimal != "" && s.Decimal != decimal
	if !ok || otherUnit || otherDecimal {
		s.Words++
		if vocab.Failure.MatchString(text) {
			s.Failures++
		}
		return
	}

	s.CommaCertain = s.CommaCertain || (strings.Contains(text, ".") && decimal == ",")
	s.Decimal = cmp.Or(s.Decimal, decimal)
	if unit != "" {
		s.Unit = unit
		s.Units = s.Units + 1
	} else {
		s.Localized++
	}

	s.Integers = false
	s.ZeroFraction = false
	s.Min = min(s.Min, f)
	s.Max = max(s.Max, f)
}

func (s *Stats) addNumber(v decode.Value, text string, f float64) {
	long := len(text) >= minIDDigits
	zeroPadded := len(text) > 1 && text[0] == '0'
	unquotedID := long && zeroPadded && !strings.Contains(text, ".")
	if v.Kind == decode.Text || unquotedID {
		s.Quoted++
		digits := strings.Trim(text, "0123456789") == ""
		if digits && (zeroPadded || long) {
			s.LooksLikeID = true
		}
	} else {
		s.Numbers++
	}

	if f != math.Trunc(f) || strings.ContainsAny(text, ".eE") {
		s.ZeroFraction = f == math.Trunc(f) && s.AreIntegral()
		s.Integers = false
	}
	s.beyondFloat64 = s.beyondFloat64 || math.Abs(f) > maxExactInteger

	if slices.Contains(KnownSentinels, f) || (f > largeSentinel && slices.Contains(KnownSentinels, math.Trunc(f))) {
		s.SentinelCounts[f]++
		return
	}
	s.Min = min(s.Min, f)
	s.Max = max(s.Max, f)
}

// AreIntegral reports whether no number has a fraction, however it is written. A gateway may forward a register as
// 215.0.
func (s *Stats) AreIntegral() bool { return s.Integers || s.ZeroFraction }

// Opposites reports whether v and w belong to one state group, as open and closed do. With the same word twice, it
// reports whether that word is a state.
func Opposites(v, w string) bool {
	x, y := vocab.LastPart(v), vocab.LastPart(w)
	if x != v && x != y && strings.TrimSuffix(v, x) == strings.TrimSuffix(w, y) { // such as lock.open and lock.closed
		v = x
		w = y
	}
	return slices.ContainsFunc(vocab.StateGroups(), func(group map[string]bool) bool {
		return group[strings.ToLower(v)] && group[strings.ToLower(w)]
	})
}

// AreStates reports whether the values include mutually exclusive state words.
func (s *Stats) AreStates() bool {
	return len(s.Distinct) > 1 && slices.ContainsFunc(s.Distinct[1:], func(v string) bool {
		return Opposites(s.Distinct[0], v)
	})
}

// ResolveSentinel treats a number such as -127 as a sentinel if it is far from all other values.
func (s *Stats) ResolveSentinel() {
	if s.CommaCertain { // then 1.235 beside 1.234,5 is more than a thousand
		s.Min, s.Max = math.Inf(1), math.Inf(-1)
		for _, text := range s.Distinct {
			if f, ok := s.ParseInUnit(text, s.Decimal); ok {
				s.Min = min(s.Min, f)
				s.Max = max(s.Max, f)
			}
		}
	}

	likeProbe := !s.Integers && s.Min > probeMin && s.Max <= probeMax
	for f := range s.SentinelCounts {
		span := s.Max - s.Min
		isOutlier := f < s.Min-sentinelMargin-sentinelSpans*span || f > s.Max+sentinelMargin+sentinelSpans*span
		if s.Min > s.Max { // there are no other values
			isOutlier = f < 0 || f == 327.67 || f == 327.6
		} else if f < Coldest && likeProbe { // even if freezers and ovens together make the span wide
			isOutlier = true
		}
		if isOutlier && (s.Sentinel == 0 || f < s.Sentinel) {
			s.Sentinel = f
		}
	}

	for f := range s.SentinelCounts {
		if f != s.Sentinel {
			s.Min = min(s.Min, f)
			s.Max = max(s.Max, f)
		}
	}
}

// ColumnType chooses a type that also fits future values, since a field with only integers so far may get decimals.
func (s *Stats) ColumnType(name string) string {
	allUnknown := s.nonNull() == s.Unknown
	switch {
	case allUnknown && vocab.QuantityWord.MatchString(vocab.LastPart(name)) &&
		!vocab.StateOrNumber.MatchString(name): // a probe that is not connected yet
		return "DOUBLE"
	case allUnknown, s.areLabels(name):
		return "STRING"
	case s.areBooleans():
		return "BOOLEAN"
	case name != "" && s.mayBeHexCode(name):
		return "STRING"
	case s.areQuantities(name):
		return "DOUBLE"
	case !s.areNumbers(name):
		return "STRING"
	case s.Integers && (s.beyondFloat64 || vocab.CountWord.MatchString(name)):
		return "BIGINT"
	case vocab.IDWord.MatchString(name):
		return "STRING"
	}
	return "DOUBLE"
}

func (s *Stats) nonNull() int { return s.Count - s.Nulls }

// unitless counts the numbers without a unit.
func (s *Stats) unitless() int { return s.Numbers + s.Quoted + s.Localized }

// areLabels reports whether the values look like numbers or booleans, but the name suggests that other strings will
// follow.
func (s *Stats) areLabels(name string) bool {
	alarm := s.Unknown > 0 && vocab.AlarmTerm.MatchString(name)
	label := s.Quoted == s.nonNull() && s.Integers && vocab.IsLabel.MatchString(name)
	onOff := s.onOffWords > 0 && s.Bools+s.unitless() == 0
	mode := onOff && vocab.HasMoreStates.MatchString(name) && !vocab.TrueOrFalse.MatchString(s.First())
	return alarm || label || mode
}

// areBooleans reports whether the values are booleans or on/off words, possibly mixed with 0 and 1.
func (s *Stats) areBooleans() bool {
	flags := s.Bools + s.onOffWords
	if flags == 0 || flags+s.Unknown+s.unitless() != s.nonNull() {
		return false
	}
	bits := s.Integers && s.Min >= 0 && s.Max <= 1
	thirdState := s.Bools == 0 && s.Unknown != 0
	return (s.unitless() == 0 || bits) && !thirdState
}

// mayBeHexCode reports whether the value is a constant such as 2F, unless the name suggests a measurement.
func (s *Stats) mayBeHexCode(name string) bool {
	hexByte := s.Units > 0 && len(s.Distinct) == 1 && vocab.HexByte.MatchString(s.Distinct[0])
	return hexByte && (!vocab.IsKnownWord(vocab.LastPart(name)) || vocab.Diagnostic.MatchString(name))
}

// areQuantities reports whether the values are numbers with a unit, as opposed to IDs and labels such as 12A.
func (s *Stats) areQuantities(name string) bool {
	if s.Units == 0 || s.Units+s.Unknown+s.Quoted+s.Localized != s.nonNull() {
		return false
	}
	label := vocab.IsLabel.MatchString(name) && len(s.Unit) == 1 && !strings.ContainsAny(s.First(), ". ")
	return !s.LooksLikeID && !vocab.IDWord.MatchString(name) && !label
}

// areNumbers reports whether a numeric column holds the values without loss.
func (s *Stats) areNumbers(name string) bool {
	if s.unitless() == 0 || s.unitless()+s.Unknown < s.nonNull() || s.LooksLikeID {
		return false
	}
	mayBePairs := s.Localized > 0 && s.CommaAmbiguous && !s.CommaCertain
	if mayBePairs && s.Unknown == 0 {
		return false
	}
	rawDigits := s.Quoted > 0 && s.Integers && vocab.RawWord.MatchString(name)
	return !rawDigits || vocab.HasMeasurement(name)
}

// Padded reports whether the values are numbers that look like IDs but may be measurements, such as 0045 or a ten-digit
// counter.
func (s *Stats) Padded() bool {
	return s.LooksLikeID && s.Quoted == s.nonNull()-s.Unknown && s.Max < maxExactInteger
}

// AreIDs reports whether every value looks like an ID.
func (s *Stats) AreIDs() bool {
	return !slices.ContainsFunc(s.Distinct, func(v string) bool { return !vocab.IsID(v) })
}

// AreUnits reports whether every value is a unit, such as W or L/min.
func (s *Stats) AreUnits() bool {
	return s.Words > 0 && !slices.ContainsFunc(s.Distinct, func(v string) bool { return !vocab.IsUnitText(v) })
}

// AreTimes reports whether every value is a full timestamp.
func (s *Stats) AreTimes() bool {
	return s.Count > 0 && !slices.ContainsFunc(s.Distinct, func(v string) bool {
		_, err := decode.ReadTime(v)
		return err != nil || !vocab.FullTime.MatchString(v)
	})
}

// BeginsWithTime reports whether the values start with a recent Unix time. Such IDs identify events, not devices.
func (s *Stats) BeginsWithTime() bool {
	return len(s.Times) > 0 && !slices.ContainsFunc(s.Times, func(m TimedValue) bool {
		seconds, err := strconv.ParseInt(m.Text[:min(unixSecondsDigits, len(m.Text))], 10, 64)
		return err != nil || time.Unix(seconds, 0).Sub(m.Received).Abs() > MaxBehind
	})
}

// ArePerMessage reports whether the values are generated per message, as timestamps and UUIDs are.
func (s *Stats) ArePerMessage() bool {
	return !slices.ContainsFunc(s.Distinct, func(v string) bool {
		isTime := vocab.UnixTime.MatchString(v) || (vocab.DateLike.MatchString(v) && strings.Count(v, ":") != macColons)
		return !isTime && !vocab.UUID.MatchString(v)
	})
}

// First returns the first value, or "" if there is none.
func (s *Stats) First() string {
	if len(s.Distinct) == 0 {
		return ""
	}
	return s.Distinct[0]
}

// Examples formats the first three distinct values for a message.
func (s *Stats) Examples() string {
	return prose.Join(s.Distinct[:min(3, len(s.Distinct))], func(v string) string {
		return prose.Name(prose.Clean(v, 40))
	})
}

// Mixed reports whether the values include numbers that need a STRING column, because they may be pairs or are mixed
// with words.
func (s *Stats) Mixed() bool {
	if s.Words > 0 && !slices.ContainsFunc(s.Distinct, func(v string) bool { return !vocab.Hexadecimal.MatchString(v) }) {
		return false
	}
	if s.Localized > 0 || s.InUnitOrWords() {
		return true
	}
	quotedNumbers := s.Quoted > 1 && (!s.Integers || s.onOffWords > 0)
	return (s.Numbers > 0 || quotedNumbers) && s.Others()
}

// InUnitOrWords reports whether the values mix numbers in one unit with words, as in "40%" and "full".
func (s *Stats) InUnitOrWords() bool {
	return s.Units > 1 && s.Words > 0 && !slices.ContainsFunc(s.Distinct, func(v string) bool {
		_, unit, _, _ := ParseQuantity(v)
		return vocab.DigitsOf(v) != "" && unit != s.Unit
	})
}

// Others reports whether any value is not a numeric measurement.
func (s *Stats) Others() bool { return s.Words+s.onOffWords+s.Bools > 0 || s.LooksLikeID }

// FollowReceipt reports whether the values are timestamps at a small, nearly constant offset from the time of receipt.
func (s *Stats) FollowReceipt() bool {
	var ages []time.Duration
	for _, m := range s.Times {
		at, err := decode.ReadTime(m.Text)
		if err != nil {
			return false
		}
		ages = append(ages, m.Received.Sub(at))
	}
	advances := len(s.Distinct) > 1 && len(ages) > 1
	return advances && slices.Max(ages)-slices.Min(ages) < OneMoment && ages[0].Abs() < MaxAhead
}

// maxRecentAge is the maximum age of a timestamp that is recognized by its value alone.
const maxRecentAge = 30 * 24 * time.Hour

// AreRecent reports whether every value parses as a recent timestamp, regardless of the field's name.
func (s *Stats) AreRecent() bool {
	return !slices.ContainsFunc(s.Times, func(m TimedValue) bool {
		ns, _, err := InUTC.Read(m.Text, "", m.Received)
		age := m.Received.Sub(time.Unix(0, ns))
		return err != nil || age > maxRecentAge || age < -MaxAhead
	})
}

// InUTC parses timestamps, and assumes UTC for those without a zone.
var InUTC, _ = decode.NewClock(decode.Time{Zone: "UTC"})

// MaxAhead and MaxBehind limit how far a plausible timestamp is from its time of receipt.
const (
	MaxAhead  = 4 * time.Minute // beyond this, the time of receipt is the better event time
	MaxBehind = 25 * time.Hour
)

// OneMoment is the maximum spread of the device timestamps in one message. A wider spread may be a time series of
// one device.
const OneMoment = 10 * time.Second

// Coldest is the lowest plausible temperature in a shop or plant. A disconnected probe sends -127, -99.9, -999 or
// -3276.8. Large sentinels mostly trigger the high-temperature alert anyway.
const Coldest = -99

// ParseInUnit parses a value with the given decimal mark and converts it to s.Unit.
func (s *Stats) ParseInUnit(text, decimal string) (float64, bool) {
	_, unit, _, _ := ParseQuantity(text)
	factor, isOtherUnit := s.Multiples[unit]
	if !isOtherUnit {
		unit = s.Unit
		factor = 1
	}
	f, ok := decode.LocalNumber(strings.TrimSpace(strings.TrimSuffix(text, unit)), decimal)
	return f * factor, ok
}

// HasDecimals reports whether the numbers always have a decimal comma, with more than one decimal if they approach a
// thousand. A later 1.452 then means that the sender has switched to a decimal point.
func (s *Stats) HasDecimals() bool {
	const groupDigits, nearThousand = 3, 100
	return s.Decimal == "," && !s.CommaCertain && !slices.ContainsFunc(s.Distinct, func(text string) bool {
		m := vocab.BehindComma.FindStringSubmatch(text)
		if m == nil {
			return true
		}
		return len(m[1]) == groupDigits || (len(m[1]) == 1 && s.Magnitude() >= nearThousand)
	})
}

// Richest returns the value with the most digits, which is unlikely to be a startup banner.
func (s *Stats) Richest() string {
	return slices.MaxFunc(s.Distinct, func(x, y string) int { return len(vocab.DigitsOf(x)) - len(vocab.DigitsOf(y)) })
}

// AreShown reports whether most values are measurements formatted for display, such as 35.2°C.
func (s *Stats) AreShown() bool {
	n := 0
	for _, text := range s.Distinct {
		if _, unit, _, ok := ParseQuantity(text); ok && unit != "" && strings.ContainsAny(text, ".,") {
			n++
		}
	}
	return n*2 > len(s.Distinct)
}

// LongNumbers reports whether the values are quoted numbers that are too long for a reading, such as an IMEI.
func (s *Stats) LongNumbers() bool { return s.LooksLikeID && s.Min > longIDAbove }

// Magnitude returns the largest absolute value.
func (s *Stats) Magnitude() float64 { return math.Abs(s.Farthest()) }

// Farthest returns whichever of Min and Max is farther from zero.
func (s *Stats) Farthest() float64 {
	if -s.Min > s.Max {
		return s.Min
	}
	return s.Max
}

// NeverRepeat reports whether the field has values that are unique per message, such as a sequence number or UUID.
func (s *Stats) NeverRepeat() bool { return s.nonNull() >= minUniqueValues && !s.Repeats }

// Sentences reports whether the values are mostly unique strings that contain a decimal number among other words or
// numbers.
func (s *Stats) Sentences() bool {
	mostlyUnique := len(s.Distinct)*2 > min(s.Count, MaxDistinct) && len(s.Distinct) >= minUniqueValues
	isDecimal := func(p vocab.Piece) bool { return p.Number && strings.Contains(p.Text, ".") }
	return mostlyUnique && slices.ContainsFunc(vocab.Pieces(s.Distinct[0]), isDecimal) &&
		strings.ContainsAny(s.Distinct[0], " ;|\n")
}
