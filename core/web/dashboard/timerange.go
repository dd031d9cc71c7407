package dashboard

import (
	"regexp"
	"time"
)

// AllTime is the range without bounds.
const AllTime = "all"

// pageRange makes a figure follow the range of its page, as other panels do by default.
const pageRange = "page"

var rangeLength = regexp.MustCompile(`^[1-9]\d{0,3}[mhd]$`)

// IsLength reports whether a range is a duration, such as 24h.
func IsLength(text string) bool { return rangeLength.MatchString(text) }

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
