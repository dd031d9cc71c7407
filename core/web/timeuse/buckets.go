package timeuse

import (
	"slices"
	"time"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/internal/civil"
)

// maxBucketMicros bounds how far a time range grows at either end.
const maxBucketMicros = 367 * civil.Day

// Bucket is a grouping of rows into consecutive periods of time, such as hours or days. Each period is called a bucket.
type Bucket struct {
	// label maps a time to a value that is constant within a bucket, and higher in later buckets.
	label  func(us int64) int64
	Tables []string // the tables whose rows are grouped
}

// Bounds returns the bucket that a time falls into. ok is false if it extends beyond maxBucketMicros.
func (b Bucket) Bounds(at time.Time) (start, end time.Time, ok bool) {
	us := at.UnixMicro()
	label := b.label(us)

	// The label is an arbitrary function, so find each edge of the bucket by binary search.
	distanceToNext := func(direction int64) int64 {
		inside := int64(0)
		outside := int64(maxBucketMicros)
		for outside-inside > 1 {
			middle := (inside + outside) / 2
			if b.label(us+direction*middle) == label {
				inside = middle
			} else {
				outside = middle
			}
		}
		return outside
	}

	before := distanceToNext(-1)
	after := distanceToNext(1)
	return time.UnixMicro(us - before + 1), time.UnixMicro(us + after), max(before, after) < maxBucketMicros
}

// bucketLabel returns the Bucket.label for grouping keys that are given as functions of rowTime. It returns nil unless
// the keys divide time into consecutive periods. It applies the rule by which a watermark closes the groups of a
// continuous query.
func bucketLabel(keys []expr.Expr) func(us int64) int64 {
	times := &plan.Watermark{Out: &column.Schema{Fields: []column.Field{{Name: "time", Type: rowTime.Type()}}}}
	if skipsCalendarField(times, keys) {
		return nil
	}

	// Drop the string keys that plan.Ending would mistake for formatted times.
	keys = slices.DeleteFunc(keys, func(key expr.Expr) bool {
		if key.Type().Kind != column.String || len(key.Children()) != 2 {
			return false
		}
		_, err := expr.Call("to_timestamp", key, key.Children()[1])
		return err != nil
	})

	_, label := plan.Ending(times, keys)
	return label
}

// skipsCalendarField detects keys such as year and hour, or year and week, whose only enclosing period is much longer
// than what the query shows.
func skipsCalendarField(times plan.Node, keys []expr.Expr) bool {
	const year, month = 0, 1 // indexes into expr.timeParts
	has := func(field int) bool {
		return slices.ContainsFunc(keys, func(key expr.Expr) bool {
			return expr.TimePart(key) == field || key.Type().Kind == column.Date
		})
	}

	if !has(year) || len(keys) == 1 {
		return false
	}
	return !has(month) || len(plan.PeriodKeys(times, keys)) < len(keys)
}
