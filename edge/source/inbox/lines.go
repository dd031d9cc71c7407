package inbox

import (
	"math"
	"strconv"

	"signalbox/engine/lineproto"
)

// units of timestamps, by the parameter precision, in ns.
var units = map[string]int64{"": 1, "ns": 1, "n": 1, "us": 1e3, "u": 1e3, "µ": 1e3, "ms": 1e6, "s": 1e9, "m": 60e9, "h": 3600e9}

// unitsV3 are the further names of version 3. With auto, the decoder finds the unit by the size of the number.
var unitsV3 = map[string]int64{"auto": 1, "nanosecond": 1, "microsecond": 1e3, "millisecond": 1e6, "second": 1e9}

// inNanoseconds rewrites timestamps of another unit.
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
