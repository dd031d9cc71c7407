package dashboard

import (
	"regexp"
	"strings"
	"time"

	"signalbox/internal/zone"
)

// AllTime is the range without bounds.
const AllTime = "all"

// PageRange makes a figure follow the range of its page, as other panels do by default.
const PageRange = "page"

var rangeLength = regexp.MustCompile(`^[1-9]\d{0,3}[mhd]$`)

// IsLength reports whether a range is a duration, such as 24h.
func IsLength(text string) bool { return rangeLength.MatchString(text) }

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

// maxBuckets is the most times that :interval fits into a range. Only the longest interval, one day, may fit more
// often.
const maxBuckets = 200

// RangeParams returns the values of :from, :to and :interval.
func RangeParams(from, to time.Time) map[string]any {
	var interval time.Duration
	for _, seconds := range []int{1, 5, 10, 30, 60, 120, 300, 600, 1800, 3600, 3 * 3600, 6 * 3600, 24 * 3600} {
		interval = time.Duration(seconds) * time.Second
		if to.Sub(from) <= maxBuckets*interval {
			break
		}
	}
	return map[string]any{"from": from, "to": to, "interval": interval}
}
