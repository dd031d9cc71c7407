package dialect

import (
	"slices"
	"time"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/internal/civil"
)

// This file implements date_bin and TimescaleDB's time_bucket. Buckets start at an origin plus a multiple of their
// width. They are computed in wall time, which wallclock.go defines. The word offset has two meanings: the parameter
// offset is an interval that shifts all buckets, and a UTC offset is the distance of a time zone from UTC.

// firstMonday is 2000-01-03, TimescaleDB's default origin. Buckets of months use only its month.
const firstMonday = 10_959 * civil.Day

func bucketFunctions() []Function {
	const head = "time_bucket(bucket_width interval, ts timestamptz|timestamp|date"
	return slices.Concat(
		def("date_bin(interval, timestamptz|timestamp, timestamptz|timestamp) same", bucketFrom),
		withOrigin(Extension,
			def(head+") same", func(c *call) expr.Expr {
				c.warnOfOrigin()
				c.args = append(c.args, expr.NewLiteral(c.result, fromWall(c.result, firstMonday, time.UTC)))
				return bucketFrom(c)
			}),
			def(head+", origin timestamptz|timestamp|date) same", bucketFrom),
			def(head+", offset interval) same", strict(func(r row, a []datum) datum {
				return bucket(r.result, a[1], intervalOf(a[0]), firstMonday, intervalOf(a[2]), time.UTC)
			})),
			def("time_bucket(bucket_width interval, ts timestamptz, timezone text, origin timestamptz = NULL, "+
				"offset interval = NULL) timestamptz", bucketInZone),
			def("time_bucket(bucket_width int8, ts int8, offset int8 = 0) int8", strict(func(_ row, a []datum) datum {
				return column.I64(floorTo(a[1].I, a[0].I, a[2].I))
			})),
		),
	)
}

const movedOrigin = "time_bucket counts from Monday 2000-01-03, as TimescaleDB does; Signalbox 0.2.0 counted from " +
	"Thursday 1970-01-01. To choose, add origin => '2000-01-03T00:00Z' or origin => '1970-01-01T00:00Z'"

// warnOfOrigin adds a warning if the call has a constant width whose buckets differ between the origins 1970-01-01 and
// 2000-01-03.
func (c *call) warnOfOrigin() {
	const monthsToOrigin = 30 * 12 // from 1970 to 2000
	d, constant := c.constant(0)
	if !constant || slices.Contains(c.Warnings, movedOrigin) {
		return
	}

	width := intervalOf(d).length()
	distance := int64(firstMonday)
	if months := intervalOf(d).Months; months != 0 {
		width = months
		distance = monthsToOrigin
	}

	if width > 0 && distance%width != 0 {
		c.Warnings = append(c.Warnings, movedOrigin)
	}
}

// bucketFrom implements a call with a width, a time and an origin. Its buckets are aligned in UTC, whatever the
// session's time zone. If the width is fixed and the origin constant, the engine's time_bucket does the work for
// timestamps.
func bucketFrom(c *call) expr.Expr {
	d, constant := c.constant(0)
	_, constantOrigin := c.constant(2)
	fixed := constant && constantOrigin && intervalOf(d).Months == 0 && intervalOf(d).length() > 0
	if fixed && c.result.Kind != column.Date {
		return engineCall("time_bucket", expr.Fold(c.native(c.args[0])), c.args[1], expr.Fold(c.args[2]))
	}

	return c.evaluate(propagateNulls, func(_ row, a []datum) datum {
		width := intervalOf(a[0])
		if c.f.Name == "date_bin" {
			width = Interval{Micros: width.fixedLength()}
		}
		return bucket(c.result, a[1], width, toWall(c.result, a[2], time.UTC), Interval{}, time.UTC)
	})
}

// bucketInZone implements time_bucket with a time zone argument.
func bucketInZone(c *call) expr.Expr {
	// An origin without a cast is a string literal too, so it selects this overload.
	if d, ok := c.constant(2); ok && datetimeSyntax.MatchString(d.S) {
		return c.function("time_bucket", c.args[0], c.args[1], c.cast(c.args[2], "timestamptz"))
	}

	return c.evaluate(passNulls, func(r row, a []datum) datum {
		if a[0].Null || a[1].Null || a[2].Null {
			return null
		}

		loc := cached(r, a[2].S, zoneArgument)
		origin := int64(firstMonday)
		if !a[3].Null {
			origin = toWall(c.result, a[3], loc)
		}
		return bucket(c.result, a[1], intervalOf(a[0]), origin, intervalOf(a[4]), loc)
	})
}

// bucket returns the start of the bucket that contains d. Buckets are aligned on the wall clock of loc, and origin is a
// wall time.
func bucket(t column.Type, d datum, width Interval, origin int64, offset Interval, loc *time.Location) datum {
	startOf := func(d datum) int64 {
		return wallBucket(offset.times(-1).after(toWall(t, d, loc)), width, origin, offset)
	}
	wall := startOf(d)
	if !followsOffsets(t, width, loc) {
		return fromWall(t, wall, loc)
	}

	// Convert the start with the UTC offset of d. That is correct unless the offset has changed since the start.
	start := checkTimestamp(d.I - (toWall(t, d, loc) - wall))
	changed, _ := time.UnixMicro(d.I).In(loc).ZoneBounds()
	if changed.IsZero() || changed.UnixMicro() <= start {
		return column.I64(start)
	}

	// If the bucket began before the change of the offset, find its start from there. Otherwise it starts at the
	// change.
	if before := column.I64(changed.UnixMicro() - 1); startOf(before) == wall {
		return bucket(t, before, width, origin, offset, loc)
	}
	return column.I64(changed.UnixMicro())
}

// followsOffsets reports whether buckets keep the UTC offset of their readings. Buckets shorter than a day do, so that
// the two occurrences of the hour that repeats in autumn are not merged, and no bucket starts after its reading.
func followsOffsets(t column.Type, width Interval, loc *time.Location) bool {
	return t.Kind == column.Timestamp && loc != time.UTC && width.Months == 0 && width.length() < civil.Day
}

// nextBucket returns the start of the bucket after the one at start. It is for widths for which followsOffsets is true.
func nextBucket(start int64, width Interval, origin int64, loc *time.Location) int64 {
	// Advance by the width, but stop at each change of the UTC offset, because a bucket may start there.
	for at := start; ; {
		_, change := time.UnixMicro(at).In(loc).ZoneBounds()
		step := width.length()
		if !change.IsZero() && change.UnixMicro() > at {
			step = min(step, change.UnixMicro()-at)
		}
		at += step
		if next := bucket(instantType, column.I64(at), width, origin, Interval{}, loc).I; next > start {
			return next
		}
	}
}

// wallBucket returns the wall time at which a bucket starts. The caller must have subtracted offset from wall, and it
// is added to the result.
func wallBucket(wall int64, width Interval, origin int64, offset Interval) int64 {
	if width.Months == 0 {
		return offset.after(floorTo(wall, width.length(), origin))
	}
	if width.Days != 0 || width.Micros != 0 {
		panic(failure(notSupported, "a bucket width cannot mix months with days or time"))
	}
	return offset.after(floorToMonths(wall, width.Months, origin))
}

// after adds the interval to a wall time.
func (v Interval) after(wall int64) int64 {
	if v.Months != 0 {
		wall = addMonths(wall, v.Months)
	}
	return wall + v.Days*civil.Day + v.Micros
}

// floorTo rounds v down to origin plus a multiple of width.
func floorTo(v, width, origin int64) int64 {
	if width <= 0 {
		panic(failure(badParameter, "the bucket width must be greater than zero"))
	}
	_, rest := civil.FloorDivMod(v%width-origin%width, width)
	return v - rest
}

// floorToMonths rounds a wall time down to the start of a month that is a multiple of width months from the month of
// origin.
func floorToMonths(wall, width, origin int64) int64 {
	monthOf := func(wall int64) int64 {
		y, m, _ := civil.Date(civil.FloorDiv(wall, civil.Day))
		return y*12 + int64(m) - 1
	}

	month := floorTo(monthOf(wall), width, monthOf(origin))
	return midnight(month/12, int(month%12)+1, 1)
}
