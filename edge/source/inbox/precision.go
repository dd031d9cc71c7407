package inbox

import (
	"math"
	"strconv"

	"signalbox/edge/decode/lineproto"
)

// units maps the values of the precision parameter to nanoseconds.
var units = map[string]int64{"": 1, "ns": 1, "n": 1, "us": 1e3, "u": 1e3, "µ": 1e3, "ms": 1e6, "s": 1e9, "m": 60e9, "h": 3600e9}

// unitsV3 has the additional names of version 3. With auto, the decoder infers the unit from the size of the number.
var unitsV3 = map[string]int64{"auto": 1, "nanosecond": 1, "microsecond": 1e3, "millisecond": 1e6, "second": 1e9}

// inNanoseconds converts the timestamps of a body from unit to nanoseconds. It leaves a line unchanged if the result
// would overflow.
func inNanoseconds(body []byte, unit int64) []byte {
	out := make([]byte, 0, len(body)+len(body)/8)
	for line := range lineproto.Lines(body) {
		if before, at, found := lineproto.CutTimestamp(line); found && at <= math.MaxInt64/unit && at >= math.MinInt64/unit {
			out = append(strconv.AppendInt(append(out, before...), at*unit, 10), '\n')
		} else {
			out = append(out, line...)
		}
	}
	return out
}
