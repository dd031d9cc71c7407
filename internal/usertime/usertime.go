// Package usertime parses the times that users type into commands, URLs and requests.
package usertime

import (
	"strings"
	"time"

	"signalbox/internal/errcode"
	"signalbox/internal/quantity"
	"signalbox/internal/zone"
)

// Time is a parsed time.
type Time struct {
	At time.Time

	// End is set only if the text names a calendar period that has ended, such as yesterday. At is then its start.
	End time.Time

	// Local means that the result depends on the time zone.
	Local bool
}

var (
	offsetLayouts = []string{time.RFC3339, "2006-01-02T15:04Z07:00"}
	wallLayouts   = []string{time.DateOnly, time.DateTime, "2006-01-02 15:04", "2006-01-02T15:04", "2006-01-02T15:04:05"}
)

// Parse reads "now", a duration before now ("30 days ago" or "30 days"), a calendar period such as "today", a date
// (2026-12-24) or a timestamp. Periods, dates and timestamps without an offset are in the zone of now.
func Parse(text string, now time.Time) (Time, error) {
	if strings.EqualFold(text, "now") {
		return Time{At: now}, nil
	}
	if us, err := quantity.Micros(strings.TrimSpace(strings.TrimSuffix(text, "ago"))); err == nil && us > 0 {
		return Time{At: now.Add(-time.Duration(us) * time.Microsecond)}, nil
	}
	if start, end, ok := Calendar(text, now); ok {
		return Time{At: start, End: end, Local: true}, nil
	}

	for _, layout := range offsetLayouts {
		if at, err := time.Parse(layout, text); err == nil {
			return Time{At: at}, nil
		}
	}
	for _, layout := range wallLayouts {
		if wall, err := time.Parse(layout, text); err == nil {
			at := time.Unix(zone.Moment(now.Location(), wall.Unix()), int64(wall.Nanosecond()))
			return Time{At: at.In(now.Location()), Local: true}, nil
		}
	}
	return Time{}, errcode.Errorf(errcode.Invalid,
		"%q is not a time: write a duration, such as '30 days ago', a date, such as 2026-12-24, or now", text)
}

// Calendar resolves a range such as today or "this week" in the zone of now. A period that is still running has a
// zero end. Weeks begin on Monday. core/web/page/static/calendar.js does the same in the browser.
func Calendar(name string, now time.Time) (start, end time.Time, ok bool) {
	year, month, day := now.Date()

	// midnight avoids time.Date in the local zone, which is ambiguous if clocks change at midnight.
	midnight := func(month time.Month, day int) time.Time {
		return time.Unix(zone.Moment(now.Location(), time.Date(year, month, day, 0, 0, 0, 0, time.UTC).Unix()), 0)
	}

	switch strings.NewReplacer(" ", "-", "_", "-").Replace(name) {
	case "today":
		start = midnight(month, day)
	case "yesterday":
		start, end = midnight(month, day-1), midnight(month, day)
	case "this-week":
		start = midnight(month, day-(int(now.Weekday())+6)%7)
	case "this-month":
		start = midnight(month, 1)
	case "this-year":
		start = midnight(time.January, 1)
	}
	return start, end, !start.IsZero()
}
