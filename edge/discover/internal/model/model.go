// Package model defines the types that pass between the stages.
package model

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/vocab"
)

// Truhe -18,6 may be a line of two values, the first of which is Truhe -18. People who write a decimal comma mean one.

const EdgeFile = "edge.yaml"

// PlainValue makes the same text of the ways to write a value.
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

// OfMinute is when the minute began for which a Shelly counts energy. Its other values are of now.
const OfMinute = "minute_ts"

// ListOf returns the list that a path is a place of.
func ListOf(path string) (list string, ok bool) {
	at := strings.LastIndexByte(path, '[')
	if at < 0 || !vocab.Digits.MatchString(strings.TrimSuffix(path[at+1:], "]")) {
		return "", false
	}
	return path[:at], true
}

// Quantities are what a number without a name measures, as its unit says.
var Quantities = map[string]string{"°C": "temperature", "℃": "temperature", "C": "temperature", "°F": "temperature",
	"F": "temperature", "%": "percent", "%RH": "humidity", "V": "voltage", "mV": "voltage", "A": "current",
	"mA": "current", "W": "power", "kW": "power",
	"Wh": "energy", "kWh": "energy", "Hz": "frequency", "hPa": "pressure", "mbar": "pressure", "bar": "pressure",
	"kPa": "pressure", "psi": "pressure", "kg": "weight", "g": "weight", "t": "weight", "lbs": "weight",
	"lx": "brightness", "rpm": "speed", "km/h": "speed", "m/s": "speed"}

// HaveDecimalComma reports strings that all end with such a number. Tank 2,80 is a device and its value. So without a
// colon it needs tenths, and a sign or several names.
func HaveDecimalComma(texts []string) bool {
	colon, tenths, sign, many, names := true, true, false, false, map[string]bool{}
	for _, text := range texts {
		m := vocab.BehindName.FindStringSubmatch(strings.TrimSpace(text))
		if m == nil {
			return false
		}
		colon, tenths, names[m[1]] = colon && strings.TrimSpace(m[2]) != "", tenths && len(m[4]) == 1, true
		sign, many = sign || m[3] != "", many || m[4] > "3" // less may be states
	}
	return colon || tenths && (sign || many && len(names) > 1)
}

const MaxProperties = 40 // topics of a device that get columns of their own; of more each message is a row with a name and a value

// FullScale are numbers that converters and registers hold without a sensor, and that may be readings as well.
var FullScale = []float64{0, -1, 99.9, 127, 127.5, 128, 254, 255, 511, 1023, 4095, 16383, 32766, 65534, -40, -50, -99,
	-100, -128, -255, -273, -273.15, -1000, -32767}

// MaxFlagValues is how many values a flag has.
const MaxFlagValues = 5

const NMEA = "nmea"

const BinaryWhy = "binary. If it is protobuf, name the file that describes it: --schema FILE.proto. If the manual " +
	"says what each byte is: --bytes"

func IsLongID(name string) bool {
	return len(name) > 7 && len(vocab.DigitsOf(name)) > 3 && !strings.ContainsAny(name, " .")
}

// IsUsualNone reports a number that many devices say without a sensor, or one at the end of a register, also in
// tenths or hundredths.
func IsUsualNone(f float64) bool {
	for _, end := range []float64{1 << 15, 1 << 16, 1 << 24, 1 << 31, 1 << 32} {
		for _, parts := range []float64{1, 10, 100} {
			if below := end - math.Round(math.Abs(f)*parts); below >= 0 && below <= 3 {
				return true
			}
		}
	}
	return slices.Contains(payload.KnownSentinels, f) || slices.Contains(FullScale, f)
}

// SuggestedLimit is a number a bit above all that were seen, round enough to be changed.
func SuggestedLimit(lo, hi float64) float64 {
	size := max(math.Abs(hi)*0.2, hi-lo, 1)
	unit := math.Pow(10, math.Floor(math.Log10(size)))
	return math.Ceil((hi+size)/unit) * unit
}

// NamesIt reports a string that is named as names are, and is no line of several values.
func NamesIt(name string, v *payload.Stats) bool {
	return (vocab.NoReading.MatchString(name) || vocab.IDWord.MatchString(name)) && !v.Sentences()
}

func Calculation(c decode.Column) string {
	return fmt.Sprintf("(%v %v %v %s)", c.Signed, c.Divide, c.Plus, c.Exponent+c.Bits+c.Decimal+c.UnitFrom)
}

// AsSent is the calculation of a column that has none.
const AsSent = "(0 0 0 )"

// The tables that every stream gets.
const (
	NowTable  = "_now"
	MeanTable = "_minutes"
)
