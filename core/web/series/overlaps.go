package series

import "signalbox/engine/column"

const maxSampledPositions = 4096

// overlaps counts the rows that a series has at each x position, for the first maxSampledPositions positions. It shows
// whether an extra key column must split the series. For example, the doors of a bus each have a row in nearly every
// window, while two setpoints of a room share only the windows in which the setpoint changes.
type overlaps map[seriesPosition]int

type seriesPosition struct {
	series   string
	at       int64
	category string
}

func (o overlaps) add(series []byte, x column.Datum) {
	p := seriesPosition{string(series), x.I, x.S}
	if o[p] > 0 || len(o) < maxSampledPositions {
		o[p]++
	}
}

// areUsual reports whether most positions have several rows.
func (o overlaps) areUsual() bool {
	shared := 0
	for _, rows := range o {
		if rows > 1 {
			shared++
		}
	}
	return shared > len(o)/2
}
