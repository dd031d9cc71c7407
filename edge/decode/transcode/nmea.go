package transcode

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

// fix is a GPS fix, merged from the sentences with the same time of day. Values that they lack are null.
type fix = map[string]any

// sentences has the supported sentence types, with the least number of fields that each must have.
var sentences = map[string]struct {
	fields int
	read   func(fix, []string)
}{"RMC": {10, readRMC}, "GGA": {10, readGGA}, "VTG": {9, readVTG}}

// fromNMEA reads the NMEA 0183 sentences of a GPS receiver, and returns a list of fixes. It skips unsupported sentence
// types.
func fromNMEA(payload []byte) (any, error) {
	fixes := []any{}
	last := fix(nil)
	for line := range strings.Lines(string(payload)) {
		line = strings.TrimSpace(line)
		if line == "" {
			continue
		}
		f, err := fieldsOf(line)
		if err != nil {
			return nil, err
		}

		kind := f[0][min(2, len(f[0])):] // the type follows a talker ID such as GP or GN
		sentence, known := sentences[kind]
		if !known || f[0][0] == 'P' { // P marks a proprietary sentence
			continue
		}
		if len(f) < sentence.fields {
			return nil, fmt.Errorf("%.90q is cut off", line)
		}

		// A new time of day begins a new fix. VTG has no time, and belongs to the current fix.
		clock := last["clock"]
		if kind != "VTG" {
			clock = reformatTime(f[1], "150405", "15:04:05.000")
		}
		if last == nil || (last["clock"] != nil && last["clock"] != clock) {
			last = fix{"time": nil, "latitude": nil, "longitude": nil, "speed_kmh": nil, "course": nil, "altitude": nil, "satellites": nil}
			fixes = append(fixes, last)
		}
		last["clock"] = clock
		sentence.read(last, f)
	}
	return fixes, nil
}

// fieldsOf validates a sentence and splits it into fields. The checksum is optional, because a gateway may have removed
// it.
func fieldsOf(line string) ([]string, error) {
	body, checksum, checked := strings.Cut(line[1:], "*")
	sum := byte(0)
	for i := range len(body) {
		sum ^= body[i]
	}

	switch {
	case line[0] != '$':
		return nil, fmt.Errorf("%.90q does not begin with $", line)
	case !strings.Contains(body, ","):
		return nil, fmt.Errorf("%.90q is cut off", line)
	case checked && !strings.EqualFold(checksum, fmt.Sprintf("%02X", sum)):
		return nil, fmt.Errorf("the checksum of %.90q is wrong", line)
	}
	return strings.Split(body, ","), nil
}

func readRMC(to fix, f []string) {
	const kmhPerKnot = 1.852
	to["time"] = reformatTime(f[9]+" "+f[1], "020106 150405", time.RFC3339Nano)
	to["fix"] = f[2] == "A"
	if f[2] == "A" { // without a valid fix, the receiver may repeat its last position
		to["latitude"], to["longitude"] = inDegrees(f[3], f[4], "N", "S", 90), inDegrees(f[5], f[6], "E", "W", 180)
		to["speed_kmh"], to["course"] = scaled(f[7], kmhPerKnot), scaled(f[8], 1)
	}
}

func readGGA(to fix, f []string) {
	fixed := f[6] != "" && f[6] != "0"
	to["fix"], to["satellites"] = fixed, scaled(f[7], 1)
	if fixed {
		to["latitude"], to["longitude"] = inDegrees(f[2], f[3], "N", "S", 90), inDegrees(f[4], f[5], "E", "W", 180)
		to["altitude"] = scaled(f[9], 1)
	}
}

func readVTG(to fix, f []string) {
	if to["fix"] != false && f[len(f)-1] != "N" { // mode N means that the data is not valid
		to["course"], to["speed_kmh"] = scaled(f[1], 1), scaled(f[7], 1)
	}
}

// reformatTime converts a time from one layout to another. It returns nil if text does not fit layout.
func reformatTime(text, layout, as string) any {
	t, err := time.Parse(layout, text)
	if err != nil {
		return nil
	}
	return t.Format(as)
}

// scaled parses a number, multiplies it, and rounds it to three decimals. It returns nil if text is not a number.
func scaled(text string, factor float64) any {
	f, err := strconv.ParseFloat(text, 64)
	if err != nil {
		return nil
	}
	return math.Round(f*factor*1e3) / 1e3
}

// inDegrees converts a coordinate such as 6009.12, which means 60° 9.12', to degrees. side is its hemisphere, which
// must be plus or minus. It returns nil if the coordinate is invalid or exceeds most.
func inDegrees(text, side, plus, minus string, most float64) any {
	f, err := strconv.ParseFloat(text, 64)
	minutes := math.Mod(f, 100)
	f = math.Round((math.Floor(f/100)+minutes/60)*1e7) / 1e7
	switch {
	case err != nil, f < 0, f > most, minutes >= 60, side != plus && side != minus:
		return nil
	case side == minus:
		return -f
	}
	return f
}
