package sqlite

import (
	"math"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/sinks/row"
)

// The place of a row decides which partition holds it, and in which order it is read. It is the row's time in µs, also
// if that is stored as the text of a date or a window. Rows without a time come before all others, in the order of the
// log entries that wrote them. A place depends only on the row, so it is the same on every node.
const (
	firstPlace = math.MinInt64
	firstTimed = math.MinInt64 / 2 // the first place that is a time; earlier times are rounded up to it
	lastPlace  = math.MaxInt64
)

// span is an inclusive range of places.
type span struct{ oldest, newest int64 }

var (
	everywhere = span{firstPlace, lastPlace}
	nowhere    = span{lastPlace, firstPlace}
)

func (s span) isEmpty() bool          { return s.oldest > s.newest }
func (s span) holds(place int64) bool { return s.oldest <= place && place <= s.newest }
func (s span) covers(o span) bool     { return s.oldest <= o.oldest && o.newest <= s.newest }
func (s span) overlaps(o span) bool   { return !s.intersect(o).isEmpty() }
func (s span) intersect(o span) span  { return span{max(s.oldest, o.oldest), min(s.newest, o.newest)} }
func (s span) hull(o span) span       { return span{min(s.oldest, o.oldest), max(s.newest, o.newest)} }

// isTimed reports whether all rows in the span have a time.
func (s span) isTimed() bool { return s.oldest >= firstTimed }

// placePositions returns the positions of the columns from which the places of rows in a span are computed.
func (t *table) placePositions(s span) (positions []int) {
	if at := t.position(t.time); at >= 0 {
		positions = append(positions, at)
	}
	if at := t.position(row.Index); at >= 0 && !s.isTimed() {
		positions = append(positions, at)
	}
	return positions
}

// places returns the place of each row. The result may share its memory with the time column.
func (t *table) places(rows *column.Batch) []int64 {
	var times, indexes *column.Column
	if at := t.position(t.time); at >= 0 {
		times = asTimestamps(rows.Cols[at])
	}
	if at := t.position(row.Index); at >= 0 {
		indexes = rows.Cols[at]
	}
	return placesOf(times, indexes, rows.Len)
}

// placesOf returns the places of n rows with these times and log indexes. Either column may be nil.
func placesOf(times, indexes *column.Column, n int) []int64 {
	tooEarly := func(time int64) bool { return time < firstTimed }
	if times != nil && !times.HasNulls() && !slices.ContainsFunc(times.I64, tooEarly) {
		return times.I64
	}

	places := make([]int64, n)
	for i := range places {
		switch {
		case times != nil && !times.IsNull(i):
			places[i] = max(times.I64[i], firstTimed)
		case indexes != nil && !indexes.IsNull(i):
			places[i] = firstPlace + indexes.I64[i]
		default:
			places[i] = firstPlace
		}
	}
	return places
}

// windowPrefix precedes the start in the JSON of a window. Windows therefore sort by their start.
const windowPrefix = `{"start":"`

// asTimestamps returns the times of a time column. A date stands for its midnight, and a window for its start.
func asTimestamps(c *column.Column) *column.Column {
	if c.Dict == nil {
		return c
	}

	const midnight = "0000-00-00T00:00:00.000000Z"
	times := column.New(column.Of(column.Timestamp), c.Len())
	parsed := map[string]column.Datum{}
	for i := range c.Len() {
		if c.IsNull(i) {
			times.AppendNull()
			continue
		}

		time, known := parsed[c.Str(i)]
		if !known {
			start, _, _ := strings.Cut(strings.TrimPrefix(c.Str(i), windowPrefix), `"`)
			time = parseTimestamp(start + midnight[min(len(start), len(midnight)):])
			parsed[c.Str(i)] = time
		}
		times.Append(time)
	}
	return times
}

// timePrefix returns the text that precedes the time in the plain values of the time column.
func (t *table) timePrefix() string {
	if t.typeOf(t.time) == sqlTypes[column.Struct] {
		return windowPrefix
	}
	return ""
}

// textAfter returns a string that sorts after the plain values of the time column up to a place, and before those of
// later places. This holds for the years 0 to 9999.
func (t *table) textAfter(place int64) string {
	if place < firstTime {
		return t.timePrefix() + "0"
	}
	return t.timePrefix() + text.Timestamp(min(place, lastTime)) + "~"
}
