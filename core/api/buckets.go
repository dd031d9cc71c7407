package api

import (
	"strings"
	"time"

	"signalbox/engine/civil"
	"signalbox/engine/quantity"
	"signalbox/engine/sql"
)

// bucket returns the bounds of the group that a time falls into.
type bucket func(at time.Time) (start, end time.Time)

// bucketsOf finds the time buckets that a query groups by. It also reports whether the query relates rows across time
// in another way, so that restricting its input may change the values that remain.
func bucketsOf(q *sql.Query) (buckets []bucket, sensitive bool) {
	grouped := false
	sql.Walk(q, func(n sql.Node) bool {
		switch n := n.(type) {
		case *sql.Select:
			grouped = grouped || n.GroupBy != nil
		case *sql.Interval:
			sensitive = true
		case *sql.Call:
			if b := bucketOf(n); b != nil && grouped {
				buckets = append(buckets, b)
				return false
			}
			switch n.Name {
			case "window", "session_window", "time_bucket", "date_trunc", "trunc", "to_date", "date":
				sensitive = true
			}
			sensitive = sensitive || n.Over != nil
		}
		return true
	})
	return buckets, sensitive
}

// bucketOf returns nil unless a call assigns a plain column to tumbling buckets in UTC.
func bucketOf(c *sql.Call) bucket {
	if len(c.Args) != 2 {
		return nil
	}
	size, of := c.Args[0], c.Args[1]
	if c.Name == "window" {
		size, of = of, size
	}
	if _, ok := of.(*sql.Ident); !ok {
		return nil
	}
	switch size := size.(type) {
	case *sql.Interval:
		if c.Name == "time_bucket" {
			return fixedBucket(size.Micros, 0)
		}
	case *sql.Literal:
		if c.Name == "date_trunc" {
			return calendarBuckets[strings.ToLower(size.Text)]
		}
		if us, err := quantity.Micros(size.Text); err == nil && (c.Name == "window" || c.Name == "time_bucket") {
			return fixedBucket(us, 0)
		}
	}
	return nil
}

var calendarBuckets = map[string]bucket{
	"minute":  fixedBucket(time.Minute.Microseconds(), 0),
	"hour":    fixedBucket(time.Hour.Microseconds(), 0),
	"day":     fixedBucket(civil.Day, 0),
	"week":    fixedBucket(7*civil.Day, 4*civil.Day), // 1970-01-05 was a Monday
	"month":   monthBucket(1),
	"quarter": monthBucket(3),
	"year":    monthBucket(12),
}

// fixedBucket takes microseconds.
func fixedBucket(size, origin int64) bucket {
	if size <= 0 {
		return nil
	}
	return func(at time.Time) (time.Time, time.Time) {
		start := origin + civil.FloorDiv(at.UnixMicro()-origin, size)*size
		return time.UnixMicro(start), time.UnixMicro(start + size)
	}
}

func monthBucket(months time.Month) bucket {
	return func(at time.Time) (time.Time, time.Time) {
		year, month, _ := at.UTC().Date()
		start := time.Date(year, month-(month-1)%months, 1, 0, 0, 0, 0, time.UTC)
		return start, start.AddDate(0, int(months), 0)
	}
}
