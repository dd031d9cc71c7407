package rowsource

import (
	"fmt"
	"strings"
	"time"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/internal/zone"
)

const (
	declareWithoutZone = "give the source a time_zone, or declare the column TIMESTAMP_NTZ or DATE"
	wallClockLayout    = "2006-01-02T15:04:05.999999"
)

var (
	parseInstant, _   = expr.Parser(column.Of(column.Timestamp))
	parseWallClock, _ = expr.Parser(column.Of(column.TimestampNTZ))
)

// lacksZone reports whether a text has no time zone. The text must be one that CAST reads as a timestamp.
func lacksZone(text string) bool {
	_, clock, _ := strings.Cut(strings.Replace(strings.TrimSpace(text), "T", " ", 1), " ")
	return strings.Trim(clock, "0123456789:. ") == ""
}

func instantText(t time.Time) string { return t.UTC().Format(wallClockLayout) + "Z" }

// inZone converts a local time to an instant for a TIMESTAMP column, and an instant to a local time for a DATE or
// TIMESTAMP_NTZ column. Other texts stay as they are.
func inZone(text string, to column.Kind, z *time.Location) string {
	switch {
	case to == column.Timestamp && lacksZone(text):
		if wall, ok := parseWallClock(text); ok {
			local := time.UnixMicro(wall.I)
			return instantText(time.Unix(zone.Moment(z, local.Unix()), int64(local.Nanosecond())))
		}
	case (to == column.Date || to == column.TimestampNTZ) && !lacksZone(text):
		if instant, ok := parseInstant(text); ok {
			return time.UnixMicro(instant.I).In(z).Format(wallClockLayout)
		}
	}
	return text
}

// convertHTTPTime converts the text of a time from an HTTP source for its column, using the source's time zone. It
// never guesses a zone.
func (r *Request) convertHTTPTime(f column.Field, text string) (string, error) {
	kind := f.Type.Kind
	switch {
	case kind == column.Date && !isInstantWithinDay(text): // many APIs write a date as its midnight
		return text, nil
	case r.zone != nil:
		return inZone(text, kind, r.zone), nil
	case kind == column.Timestamp && lacksZone(text):
		if _, ok := parseInstant(text); ok {
			return "", fmt.Errorf("%q has no time zone; let the server send one, or %s", text, declareWithoutZone)
		}
	case kind == column.TimestampNTZ && !lacksZone(text):
		if _, ok := parseInstant(text); ok {
			return "", fmt.Errorf("%q is an instant, whose wall time depends on the time zone; give the source a time_zone, "+
				"such as Europe/Vienna, or declare the column TIMESTAMP", text)
		}
	case kind == column.Date && r.AnyInstantIsDate:
		r.found.advise("The DATE column " + f.Name + " gets instants, and takes the date that is written in them, which " +
			"may differ from the local date. Give the source a time_zone.")
	case kind == column.Date:
		return "", fmt.Errorf("%q is an instant, whose date depends on the time zone; give the source a time_zone, such "+
			"as Europe/Vienna, or declare the column TIMESTAMP", text)
	}
	return text, nil
}

// isInstantWithinDay reports whether a text is a time with a zone, other than midnight in that zone.
func isInstantWithinDay(text string) bool {
	const day = 24 * 3600 * 1_000_000
	if lacksZone(text) {
		return false
	}
	wall, ok := parseWallClock(text)
	return ok && wall.I%day != 0
}
