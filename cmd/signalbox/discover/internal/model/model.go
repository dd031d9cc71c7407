// Package model defines the types that pass between the stages.
package model

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
)

const EdgeFile = "edge.yaml"

// PlainValue normalizes the spelling of a number or a boolean.
func PlainValue(s string) string {
	s = strings.TrimSpace(s)
	if f, ok := decode.Number(s); ok {
		return prose.Number(f)
	}
	switch l := strings.ToLower(s); l {
	case "on", "yes", "true":
		return "true"
	case "off", "no", "false":
		return "false"
	}
	return s
}

// OfMinute is the field with the start of the minute for which a Shelly counts energy. Its other values are current.
const OfMinute = "minute_ts"

// ListOf returns the path of the list that contains an element.
func ListOf(path string) (list string, ok bool) {
	at := strings.LastIndexByte(path, '[')
	if at < 0 || !vocab.Digits.MatchString(strings.TrimSuffix(path[at+1:], "]")) {
		return "", false
	}
	return path[:at], true
}

// Quantities maps a unit to its quantity. It provides names for unnamed numbers.
var Quantities = map[string]string{"°C": "temperature", "℃": "temperature", "C": "temperature", "°F": "temperature",
	"F": "temperature", "%": "percent", "%RH": "humidity", "V": "voltage", "mV": "voltage", "A": "current",
	"mA": "current", "W": "power", "kW": "power",
	"Wh": "energy", "kWh": "energy", "Hz": "frequency", "hPa": "pressure", "mbar": "pressure", "bar": "pressure",
	"kPa": "pressure", "psi": "pressure", "kg": "weight", "g": "weight", "t": "weight", "lbs": "weight",
	"lx": "brightness", "rpm": "speed", "km/h": "speed", "m/s": "speed"}

// HaveDecimalComma reports whether each string is a name and a number with a decimal comma (Truhe -18,6), rather than
// two CSV fields (Tank 2,80). Without a colon, that takes exactly one decimal, and a sign or several names.
func HaveDecimalComma(texts []string) bool {
	allColons := true
	allTenths := true
	anySign := false
	largeDigit := false
	names := map[string]bool{}
	for _, text := range texts {
		m := vocab.BehindName.FindStringSubmatch(strings.TrimSpace(text))
		if m == nil {
			return false
		}

		allColons = allColons && strings.TrimSpace(m[2]) != ""
		allTenths = allTenths && len(m[4]) == 1
		names[m[1]] = true
		anySign = anySign || m[3] != ""
		largeDigit = largeDigit || m[4] > "3" // smaller digits may be states
	}

	likeReadings := anySign || (largeDigit && len(names) > 1)
	return allColons || (allTenths && likeReadings)
}

// MaxProperties is how many topics of a device get their own columns. Beyond it, each message is a name/value row.
const MaxProperties = 40

// FullScale lists values that converters and registers hold without a sensor, but that may also be real readings.
var FullScale = []float64{0, -1, 99.9, 127, 127.5, 128, 254, 255, 511, 1023, 4095, 16383, 32766, 65534, -40, -50, -99,
	-100, -128, -255, -273, -273.15, -1000, -32767}

// MaxFlagValues limits the distinct values of a flag.
const MaxFlagValues = 5

const NMEA = "nmea"

// BinaryWhy is the Format.Unreadable of payloads in an unknown binary format.
const BinaryWhy = "the payloads have an unknown binary format. For protobuf, pass --schema FILE.proto. " +
	"If you know the byte layout, pass --bytes"

func IsLongID(name string) bool {
	const minLength, minDigits = 8, 4
	return len(name) >= minLength && len(vocab.DigitsOf(name)) >= minDigits && !strings.ContainsAny(name, " .")
}

// IsUsualNone reports whether f is a common sentinel, or a value at the limit of a register, also in tenths or
// hundredths.
func IsUsualNone(f float64) bool {
	const maxBelowLimit = 3
	for _, limit := range []float64{1 << 15, 1 << 16, 1 << 24, 1 << 31, 1 << 32} {
		for _, scale := range []float64{1, 10, 100} {
			if below := limit - math.Round(math.Abs(f)*scale); below >= 0 && below <= maxBelowLimit {
				return true
			}
		}
	}
	return slices.Contains(payload.KnownSentinels, f) || slices.Contains(FullScale, f)
}

// SuggestedLimit returns a round alert threshold a little above the observed range.
func SuggestedLimit(lo, hi float64) float64 {
	const headroom = 0.2
	margin := max(math.Abs(hi)*headroom, hi-lo, 1)
	step := math.Pow(10, math.Floor(math.Log10(margin)))
	return math.Ceil((hi+margin)/step) * step
}

// NamesIt reports whether a string field is named like a label or an ID, and does not hold several values.
func NamesIt(name string, v *payload.Stats) bool {
	return (vocab.NoReading.MatchString(name) || vocab.IDWord.MatchString(name)) && !v.Sentences()
}

// Calculation returns a string for comparing how columns convert their values.
func Calculation(c decode.Column) string {
	return fmt.Sprintf("(%v %v %v %s)", c.Signed, c.Divide, c.Plus, c.Exponent+c.Bits+c.Decimal+c.UnitFrom)
}

// AsSent is the Calculation of a column that stores values as they are sent.
const AsSent = "(0 0 0 )"

// These are the suffixes of the tables that every stream gets.
const (
	NowTable  = "_now"
	MeanTable = "_minutes"
)

func matchesAny(s string, patterns ...vocab.Pattern) bool {
	return slices.ContainsFunc(patterns, func(p vocab.Pattern) bool { return p.MatchString(s) })
}

func every(list []string, holds func(string) bool) bool {
	return !slices.ContainsFunc(list, func(s string) bool { return !holds(s) })
}
