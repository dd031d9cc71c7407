package payload

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/vocab"
)

// Stats is what was seen in one place of the messages.
type Stats struct {
	Count, Nulls                      int
	Numbers, Quoted, Localized, Units int // numbers as they are, in quotes, as people write them (1.250,5), with a unit
	Bools, switches, Words, Unknown   int // true; on and off; other strings; n/a and the like
	Failures                          int // those of words that say that nothing was measured
	Integers, wide                    bool
	ZeroFraction                      bool               // none has a fraction, but some are written as 215.0
	LooksLikeID                       bool               // some have leading zeros, or are too long for a measurement
	Blanks                            bool               // some have blanks around them, which distinct lacks
	Repeats                           bool               // one came again
	CommaAmbiguous                    bool               // 21,5 may be two values
	CommaCertain                      bool               // 1.234,5 can be one number only
	Unit, Decimal                     string             // of units and local
	Multiples                         map[string]float64 // other units that came, and how many of unit each is
	Min, Max                          float64            // without wrong
	Sentinel                          float64            // a number that devices send for "no value", 0 if none
	SentinelCounts                    map[float64]int
	Distinct                          []string
	Times                             []TimedValue // of the first ones
}

// TimedValue is a string that may be a time, and when it was received.
type TimedValue struct {
	Text     string
	Received time.Time
}

const (
	MaxDistinct = 200 // different strings of one place that are counted
	MaxMoments  = 50
)

var (
	switches       = []string{"on", "off", "yes", "no", "true", "false"}
	KnownSentinels = []float64{-127, 999, 999.9, -999, -9999, -99999, -999.9, 9999, 9999.9999, 99999, 32767, -32768, 65535,
		3276.7, -3276.8, 6553.5, 327.67, 327.6, -327.67, -327.68, -99.9, 655.35, 2147483647, 4294967295,
		1.4e-45, 5e-324, 3.4028235e38, -3.4028235e38} // the least and the largest of their types
)

// ParseQuantity reads a number with a unit, or one that is written as people do: 21,5 and 1.250,5 °C. decimal is its
// decimal mark if the mapping must say it.
func ParseQuantity(text string) (f float64, unit, decimal string, ok bool) {
	var m []string
	for _, form := range []vocab.Pattern{vocab.NumberWithUnit, vocab.UnitWord, vocab.LetterUnit} {
		if m = form.FindStringSubmatch(text); m != nil {
			break
		}
	}
	if m == nil {
		return 0, "", "", false
	}
	if digits := strings.TrimLeft(m[1], "+-"); len(digits) > 14 && strings.Count(digits, ".") != 1 ||
		len(digits) > 1 && digits[0] == '0' && !strings.ContainsAny(digits, ".,") &&
			strings.Trim(m[2], "abcdefABCDEF") == "" { // hexadecimal, perhaps
		return 0, "", "", false
	}
	if strings.HasPrefix(text, "0x") ||
		vocab.Hexadecimal.MatchString(text) && len(m[2]) > 1 && m[2] == strings.ToUpper(m[2]) ||
		vocab.MeterTime.MatchString(text) {
		return 0, "", "", false
	}
	if code := m[2]; len(code) > 2 && code == strings.ToUpper(code) && text == m[1]+code && !vocab.IsUnitText(code) &&
		vocab.Digits.MatchString(m[1]) { // 256QAM
		return 0, "", "", false
	}
	marked := strings.ContainsAny(m[1], "'’\u00a0\u202f") // 12'345.6
	comma, point := strings.LastIndexByte(m[1], ','), strings.LastIndexByte(m[1], '.')
	if f, ok = decode.Number(m[1]); ok {
		return f, m[2], "", m[2] != ""
	}
	switch {
	case comma < 0 && m[2] == "" && !marked, strings.Count(m[1], ",") > 1 && point < comma: // an address, a list
		return 0, "", "", false
	case comma < point && (comma >= 0 || marked):
		decimal = "."
	default:
		decimal = ","
	}
	f, ok = decode.LocalNumber(m[1], decimal)
	return f, m[2], decimal, ok
}

func (s *Stats) Add(v decode.Value, near time.Time) {
	if s.Count++; v.Kind == decode.Null {
		s.Nulls++
		return
	}
	text := strings.TrimSpace(v.Text)
	if s.Blanks = s.Blanks || text != v.Text; s.Distinct == nil {
		s.Integers, s.Min, s.Max, s.SentinelCounts = true, math.Inf(1), math.Inf(-1), map[float64]int{}
	}
	if slices.Contains(s.Distinct, text) {
		s.Repeats = true
	} else if len(s.Distinct) < MaxDistinct {
		s.Distinct = append(s.Distinct, text)
	}
	if len(s.Times) < MaxMoments {
		s.Times = append(s.Times, TimedValue{text, near})
	}
	f, ok := decode.Number(text)
	switch {
	case v.Kind == decode.Boolean:
		s.Bools++
	case ok && (v.Kind != decode.Text || strings.Trim(text, "0123456789+-−. ") == "" || vocab.Exponent.MatchString(text) ||
		vocab.Typed.MatchString(text)):
		s.addNumber(v, text, f)
	case slices.Contains(vocab.MissingWords(), strings.ToLower(text)):
		s.Unknown++
	case slices.Contains(switches, strings.ToLower(text)):
		s.switches++
	default:
		s.addText(text)
	}
	// among numbers they are as n/a is
	if s.Failures > 0 && s.Words == s.Failures && s.Min <= s.Max && (!s.Integers || s.Min < s.Max) {
		s.Words, s.Failures, s.Unknown = 0, 0, s.Unknown+s.Failures
	}
}

func (s *Stats) addText(text string) {
	f, unit, decimal, ok := ParseQuantity(text)
	if decode.Singular(unit) == decode.Singular(s.Unit) {
		unit = s.Unit
	}
	if many := vocab.Multiple(unit, s.Unit); many != 0 {
		if s.Multiples == nil {
			s.Multiples = map[string]float64{}
		}
		s.Multiples[unit], f, unit = many, f*many, s.Unit
	}
	if !ok || s.Unit != "" && s.Unit != unit || s.Decimal != "" && decimal != "" && s.Decimal != decimal {
		if s.Words++; vocab.Failure.MatchString(text) {
			s.Failures++
		}
		return
	}
	s.CommaCertain = s.CommaCertain || strings.Contains(text, ".") && decimal == ","
	if s.Decimal = cmp.Or(s.Decimal, decimal); unit != "" {
		s.Unit, s.Units = unit, s.Units+1
	} else {
		s.Localized++
	}
	s.Integers, s.ZeroFraction, s.Min, s.Max = false, false, min(s.Min, f), max(s.Max, f)
}

func (s *Stats) addNumber(v decode.Value, text string, f float64) {
	if v.Kind == decode.Text || len(text) >= 10 && text[0] == '0' && !strings.Contains(text, ".") {
		s.Quoted++
		digits := strings.Trim(text, "0123456789") == ""
		s.LooksLikeID = s.LooksLikeID || digits && (len(text) > 1 && text[0] == '0' || len(text) >= 10)
	} else {
		s.Numbers++
	}
	if f != math.Trunc(f) || strings.ContainsAny(text, ".eE") {
		s.Integers, s.ZeroFraction = false, f == math.Trunc(f) && (s.Integers || s.ZeroFraction)
	}
	s.wide = s.wide || math.Abs(f) > 1<<53
	if slices.Contains(KnownSentinels, f) || f > 1e9 && slices.Contains(KnownSentinels, math.Trunc(f)) {
		s.SentinelCounts[f]++
		return
	}
	s.Min, s.Max = min(s.Min, f), max(s.Max, f)
}

// AreIntegral reports numbers without fractions, however they are written: a gateway may pass a register on as 215.0.
func (s *Stats) AreIntegral() bool { return s.Integers || s.ZeroFraction }

func Opposites(v, w string) bool {
	if x, y := vocab.LastPart(v),
		vocab.LastPart(w); x != v && x != y && strings.TrimSuffix(v, x) == strings.TrimSuffix(w, y) { // lock.open and lock.closed
		v, w = x, y
	}
	return slices.ContainsFunc(vocab.StateGroups(), func(group map[string]bool) bool {
		return group[strings.ToLower(v)] && group[strings.ToLower(w)]
	})
}

// AreStates reports words of which one thing says one at a time.
func (s *Stats) AreStates() bool {
	return len(s.Distinct) > 1 && slices.ContainsFunc(s.Distinct[1:], func(v string) bool {
		return Opposites(s.Distinct[0], v)
	})
}

// ResolveSentinel decides whether a number such as -127 is a value or the lack of one: it is if the others are far
// from it.
func (s *Stats) ResolveSentinel() {
	if s.CommaCertain { // then 1.235 beside 1.234,5 is more than a thousand
		s.Min, s.Max = math.Inf(1), math.Inf(-1)
		for _, text := range s.Distinct {
			if f, ok := s.ParseInUnit(text, s.Decimal); ok {
				s.Min, s.Max = min(s.Min, f), max(s.Max, f)
			}
		}
	}
	for f := range s.SentinelCounts {
		far := f < s.Min-50-3*(s.Max-s.Min) || f > s.Max+50+3*(s.Max-s.Min)
		if s.Min > s.Max { // there are no others
			far = f < 0 || f == 327.67 || f == 327.6
		} else if f < Coldest && !s.Integers && s.Min > -60 && s.Max <= 125 { // however far freezers and ovens are apart
			far = true
		}
		if far && (s.Sentinel == 0 || f < s.Sentinel) {
			s.Sentinel = f
		}
	}
	for f := range s.SentinelCounts {
		if f != s.Sentinel {
			s.Min, s.Max = min(s.Min, f), max(s.Max, f)
		}
	}
}

// ColumnType chooses the type of a column by what was seen, so that what comes later fits too: a number that was
// whole so far may have decimals.
func (s *Stats) ColumnType(name string) string {
	some, numbers := s.Count-s.Nulls, s.Numbers+s.Quoted+s.Localized
	switch {
	case some == s.Unknown && vocab.QuantityWord.MatchString(vocab.LastPart(name)) &&
		!vocab.StateOrNumber.MatchString(name): // a probe that is not there yet
		return "DOUBLE"
	case some == s.Unknown, s.Unknown > 0 && vocab.AlarmTerm.MatchString(name),
		s.Quoted == some && s.Integers && vocab.IsLabel.MatchString(name),
		s.switches > 0 && s.Bools+numbers == 0 && vocab.HasMoreStates.MatchString(name) &&
			!vocab.TrueOrFalse.MatchString(s.First()):
		return "STRING"
	case s.Bools+s.switches > 0 && s.Bools+s.switches+s.Unknown+numbers == some &&
		(numbers == 0 || s.Integers && s.Min >= 0 && s.Max <= 1) && (s.Bools > 0 || s.Unknown == 0):
		return "BOOLEAN"
	case name != "" && s.Units > 0 && len(s.Distinct) == 1 && vocab.HexByte.MatchString(s.Distinct[0]) &&
		(!vocab.IsKnownWord(vocab.LastPart(name)) || vocab.Diagnostic.MatchString(name)): // 2F may be a code
		return "STRING"
	case s.Units > 0 && s.Units+s.Unknown+s.Quoted+s.Localized == some && !s.LooksLikeID &&
		!vocab.IDWord.MatchString(name) &&
		!(vocab.IsLabel.MatchString(name) && len(s.Unit) == 1 && !strings.ContainsAny(s.First(), ". ")):
		return "DOUBLE"
	case numbers == 0 || numbers+s.Unknown < some ||
		s.Localized > 0 && s.CommaAmbiguous && !s.CommaCertain && s.Unknown == 0 || s.LooksLikeID ||
		s.Quoted > 0 && s.Integers && vocab.RawWord.MatchString(name) && !vocab.HasMeasurement(name):
		return "STRING"
	case s.wide && s.Integers, s.Integers && vocab.CountWord.MatchString(name):
		return "BIGINT"
	case vocab.IDWord.MatchString(name):
		return "STRING"
	}
	return "DOUBLE"
}

// Padded reports numbers that may be measured although they look like names: 0045, or a counter of ten digits.
func (s *Stats) Padded() bool {
	return s.LooksLikeID && s.Quoted == s.Count-s.Nulls-s.Unknown && s.Max < 1<<53
}

// AreIDs reports names that each look like one of many.
func (s *Stats) AreIDs() bool {
	return !slices.ContainsFunc(s.Distinct, func(v string) bool { return !vocab.IsID(v) })
}

// AreUnits reports strings that are units: W, L/min.
func (s *Stats) AreUnits() bool {
	return s.Words > 0 && !slices.ContainsFunc(s.Distinct, func(v string) bool { return !vocab.IsUnitText(v) })
}

// AreTimes reports numbers since 1970 that are names of fields.
func (s *Stats) AreTimes() bool {
	return s.Count > 0 && !slices.ContainsFunc(s.Distinct, func(v string) bool {
		_, err := decode.ReadTime(v)
		return err != nil || !vocab.FullTime.MatchString(v)
	})
}

// BeginsWithTime reports names that were made a short time ago, of the seconds since 1970: of events, not of devices.
func (s *Stats) BeginsWithTime() bool {
	return len(s.Times) > 0 && !slices.ContainsFunc(s.Times, func(m TimedValue) bool {
		seconds, err := strconv.ParseInt(m.Text[:min(10, len(m.Text))], 10, 64)
		return err != nil || time.Unix(seconds, 0).Sub(m.Received).Abs() > MaxBehind
	})
}

// ArePerMessage reports names that are made for one message: times, and UUIDs.
func (s *Stats) ArePerMessage() bool {
	return !slices.ContainsFunc(s.Distinct, func(v string) bool {
		return !vocab.UnixTime.MatchString(v) && (!vocab.DateLike.MatchString(v) || strings.Count(v, ":") == 5) &&
			!vocab.UUID.MatchString(v)
	})
}

// First is the first value, "" if there is none.
func (s *Stats) First() string {
	if len(s.Distinct) == 0 {
		return ""
	}
	return s.Distinct[0]
}

// Examples are the first three values.
func (s *Stats) Examples() string {
	return prose.Clean(strings.Join(s.Distinct[:min(3, len(s.Distinct))], ", "), 80)
}

// Mixed reports numbers that a STRING column holds, because they may be two values or words stand between them.
func (s *Stats) Mixed() bool {
	if s.Words > 0 && !slices.ContainsFunc(s.Distinct, func(v string) bool { return !vocab.Hexadecimal.MatchString(v) }) {
		return false
	}
	return s.Localized > 0 || s.InUnitOrWords() ||
		(s.Numbers > 0 || s.Quoted > 1 && (!s.Integers || s.switches > 0)) && s.Others()
}

// InUnitOrWords reports numbers in one unit, and words between them: 40%, full.
func (s *Stats) InUnitOrWords() bool {
	return s.Units > 1 && s.Words > 0 && !slices.ContainsFunc(s.Distinct, func(v string) bool {
		_, unit, _, _ := ParseQuantity(v)
		return vocab.DigitsOf(v) != "" && unit != s.Unit
	})
}

// Others reports values that are no measured numbers.
func (s *Stats) Others() bool { return s.Words+s.switches+s.Bools > 0 || s.LooksLikeID }

// FollowReceipt reports times that are each about as old when they are received.
func (s *Stats) FollowReceipt() bool {
	var ages []time.Duration
	for _, m := range s.Times {
		at, err := decode.ReadTime(m.Text)
		if err != nil {
			return false
		}
		ages = append(ages, m.Received.Sub(at))
	}
	return len(s.Distinct) > 1 && len(ages) > 1 && slices.Max(ages)-slices.Min(ages) < OneMoment && ages[0].Abs() < MaxAhead
}

// lately is how old a time may be that is known by its size alone.
const lately = 30 * 24 * time.Hour

// AreRecent reports values that can each be read as a time of the last weeks, whatever they are called.
func (s *Stats) AreRecent() bool {
	return !slices.ContainsFunc(s.Times, func(m TimedValue) bool {
		ns, _, err := InUTC.Read(m.Text, "", m.Received)
		age := m.Received.Sub(time.Unix(0, ns))
		return err != nil || age > lately || age < -MaxAhead
	})
}

var InUTC, _ = decode.NewClock(decode.Time{Zone: "UTC"})

const (
	MaxAhead  = 4 * time.Minute // beyond it the time of receipt is better
	MaxBehind = 25 * time.Hour
)

// OneMoment is how far apart the times of devices may be that one message tells of. What is further apart may be a
// series of one.
const OneMoment = 10 * time.Second

// Coldest is below what no thermometer of a shop or a plant goes. A cut probe says -127, -99.9, -999 or -3276.8. Most
// that say a large number instead fire the alert for too high a one.
const Coldest = -99

// ParseInUnit reads one of the strings with some decimal mark, in the unit of them all.
func (s *Stats) ParseInUnit(text, decimal string) (float64, bool) {
	_, unit, _, _ := ParseQuantity(text)
	many, other := s.Multiples[unit]
	if !other {
		unit, many = s.Unit, 1
	}
	f, ok := decode.LocalNumber(strings.TrimSpace(strings.TrimSuffix(text, unit)), decimal)
	return f * many, ok
}

// HasDecimals reports numbers that always have their decimals behind a comma, and not just one if they are near a
// thousand. When 1.452 comes, its sender has changed to the point.
func (s *Stats) HasDecimals() bool {
	return s.Decimal == "," && !s.CommaCertain && !slices.ContainsFunc(s.Distinct, func(text string) bool {
		m := vocab.BehindComma.FindStringSubmatch(text)
		return m == nil || len(m[1]) == 3 || len(m[1]) == 1 && s.Magnitude() >= 100
	})
}

// Richest is the text with the most digits: no greeting.
func (s *Stats) Richest() string {
	return slices.MaxFunc(s.Distinct, func(x, y string) int { return len(vocab.DigitsOf(x)) - len(vocab.DigitsOf(y)) })
}

// AreShown reports strings most of which are measurements as a display has them: 35.2°C.
func (s *Stats) AreShown() bool {
	n := 0
	for _, text := range s.Distinct {
		if _, unit, _, ok := ParseQuantity(text); ok && unit != "" && strings.ContainsAny(text, ".,") {
			n++
		}
	}
	return n*2 > len(s.Distinct)
}

// LongNumbers reports digits in quotes that are too many for a reading: an IMEI.
func (s *Stats) LongNumbers() bool { return s.LooksLikeID && s.Min > 1e13 }

// Magnitude is that of the number that is farthest from zero.
func (s *Stats) Magnitude() float64 { return math.Abs(s.Farthest()) }

func (s *Stats) Farthest() float64 {
	if -s.Min > s.Max {
		return s.Min
	}
	return s.Max
}

// NeverRepeat reports names that are new with each message: its number, or its UUID.
func (s *Stats) NeverRepeat() bool { return s.Count-s.Nulls >= 4 && !s.Repeats }

// Sentences reports strings with a fraction among several words or numbers, which hardly come again.
func (s *Stats) Sentences() bool {
	return len(s.Distinct)*2 > min(s.Count, MaxDistinct) && len(s.Distinct) > 3 &&
		slices.ContainsFunc(vocab.Pieces(s.Distinct[0]), func(p vocab.Piece) bool {
			return p.Number && strings.Contains(p.Text, ".")
		}) && strings.ContainsAny(s.Distinct[0], " ;|\n")
}
