package dialect

import (
	"math"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/sql"
	"signalbox/internal/civil"
)

// Interval has PostgreSQL's three parts. Months and days follow the calendar of the session's time zone.
type Interval struct{ Months, Days, Micros int64 }

const (
	daysPerMonth = 30
	// maxMicros bounds intervals and timestamps at about 146,000 years, so that their sums cannot overflow.
	maxMicros = 1 << 62
)

// IntervalOf returns the Interval in a value of any type whose TypeName is "interval".
func IntervalOf(t column.Type, d column.Datum) Interval {
	if t.Kind == column.IntervalYM {
		return Interval{Months: d.I}
	}
	return intervalOf(d)
}

// intervalOf returns the Interval in an argument that is declared as interval. The value has durationType, which is a
// number of microseconds, or it is a struct that ends with months, days and microseconds.
func intervalOf(d datum) Interval {
	if len(d.L) == 0 {
		return Interval{Days: d.I / civil.Day, Micros: d.I % civil.Day}
	}
	parts := d.L[len(d.L)-3:]
	return Interval{parts[0].I, parts[1].I, parts[2].I}
}

func parseInterval(s string) Interval {
	months, days, micros, err := sql.PostgresInterval(s)
	if err != nil {
		panic(failure(badDatetime, "%v; write it like '1 day 2 hours 30 minutes' or '02:30:00'", err))
	}
	return Interval{months, days, micros}
}

// checkInterval fails if an interval's length reaches maxMicros. The negated comparison also catches NaN.
func checkInterval(months, days, micros float64) {
	if !((math.Abs(months)*daysPerMonth+math.Abs(days))*float64(civil.Day)+math.Abs(micros) < maxMicros) {
		panic(failure(datetimeOverflow, "interval out of range"))
	}
}

// length returns the interval in µs, counting a month as 30 days and a day as 24 hours.
func (v Interval) length() int64 {
	checkInterval(float64(v.Months), float64(v.Days), float64(v.Micros))
	return (v.Months*daysPerMonth+v.Days)*civil.Day + v.Micros
}

// fixedLength is like length, but refuses an interval with months.
func (v Interval) fixedLength() int64 {
	if v.Months != 0 {
		panic(failure(notSupported, "this interval cannot contain months or years, whose length varies"))
	}
	return v.length()
}

// datum returns the interval as a value of intervalType.
func (v Interval) datum() datum {
	return datum{L: []datum{{I: v.length()}, {I: v.Months}, {I: v.Days}, {I: v.Micros}}}
}

// as returns the interval as a value of t, which must be durationType or intervalType.
func (v Interval) as(t column.Type) datum {
	if t.Kind == column.IntervalDT {
		return column.I64(v.fixedLength())
	}
	if !t.Equal(intervalType) {
		panic(failure(notSupported, "cast the values of type %s to interval first", t))
	}
	return v.datum()
}

// literal returns the interval as a constant. It has the smaller durationType if that preserves all three parts.
func (v Interval) literal() expr.Expr {
	if d := column.I64(v.length()); intervalOf(d) == v {
		return expr.NewLiteral(durationType, d)
	}
	return expr.NewLiteral(intervalType, v.datum())
}

func (v Interval) times(n int64) Interval { return Interval{v.Months * n, v.Days * n, v.Micros * n} }

// scaled multiplies or divides an interval by applying scale to each part. Fractions of months become days, and
// fractions of days become time.
func (v Interval) scaled(scale func(float64) float64) Interval {
	const secondsPerDay = 86400
	round := func(f float64) float64 { return math.RoundToEven(f*1e6) / 1e6 }

	months, monthFraction := math.Modf(scale(float64(v.Months)))
	days, dayFraction := math.Modf(scale(float64(v.Days)))
	moreDays, moreFraction := math.Modf(round(monthFraction * daysPerMonth))
	seconds := round((dayFraction + moreFraction) * secondsPerDay)
	days += moreDays + math.Trunc(seconds/secondsPerDay)
	micros := math.RoundToEven(scale(float64(v.Micros)) + math.Mod(seconds, secondsPerDay)*1e6)

	checkInterval(months, days, micros)
	return Interval{int64(months), int64(days), int64(micros)}
}

// sign returns -1 if the call is a subtraction, and otherwise 1.
func (c *call) sign() int64 {
	if c.f.Name == "-" {
		return -1
	}
	return 1
}

func intervalFunctions() []Function {
	return slices.Concat(
		def("*(interval, float8) interval", strict(func(_ row, a []datum) datum {
			return intervalOf(a[0]).scaled(func(f float64) float64 { return f * a[1].F }).datum()
		})),
		def("*(float8, interval) interval", swapped),
		def("/(interval, float8) interval", strict(func(_ row, a []datum) datum {
			if a[1].F == 0 {
				panic(errDivisionByZero())
			}
			return intervalOf(a[0]).scaled(func(f float64) float64 { return f / a[1].F }).datum()
		})),
		// An untyped operand takes the first overload that fits, so those with equal types come first.
		def("+ -(interval, interval) interval", strict(func(r row, a []datum) datum {
			v := intervalOf(a[0])
			w := intervalOf(a[1]).times(r.sign())
			return Interval{v.Months + w.Months, v.Days + w.Days, v.Micros + w.Micros}.datum()
		})),
		def("-(timestamptz|timestamp, timestamptz|timestamp) interval", sameInEngine),
		def("-(date, date) int4", viaEngine("datediff")),
		def("-(time, time) interval", strict(func(_ row, a []datum) datum {
			return Interval{Micros: TimeMicros(a[0].S) - TimeMicros(a[1].S)}.datum()
		})),
		def("+ -(timestamptz|timestamp, interval) same", shiftTimestamp),
		def("+ -(date, int4) date", sameInEngine),
		def("+ -(date, interval) timestamp", func(c *call) expr.Expr {
			return c.function(c.f.Name, c.cast(c.args[0], "timestamp"), c.args[1])
		}),
		def("+ -(time, interval) time", strict(func(r row, a []datum) datum {
			return timeOfDay(TimeMicros(a[0].S) + r.sign()*intervalOf(a[1]).Micros)
		})),
		def("+(interval, timestamptz|timestamp|time) same", swapped),
		def("+(interval, date) timestamp", swapped),
		def("+(int4, date) date", swapped),
		def("make_interval(years int4 = 0, months int4 = 0, weeks int4 = 0, days int4 = 0, "+
			"hours int4 = 0, mins int4 = 0, secs float8 = 0) interval", strict(func(_ row, a []datum) datum {
			minutes := a[4].I*60 + a[5].I
			micros := math.RoundToEven(a[6].F * 1e6)
			checkInterval(0, float64(minutes)/(24*60), micros)
			return Interval{a[0].I*12 + a[1].I, a[2].I*7 + a[3].I, minutes*civil.Minute + int64(micros)}.datum()
		})),
		def("justify_hours justify_days justify_interval(interval) interval", strict(justify)),
		withOrigin(Extension, def("abs(interval) interval", func(c *call) expr.Expr {
			return engineCall("abs", c.native(c.args[0]))
		})),
	)
}

// justify implements justify_hours, which turns every 24 hours into a day, justify_days, which turns every 30 days into
// a month, and justify_interval, which does both.
func justify(r row, a []datum) datum {
	v := intervalOf(a[0])
	if r.f.Name == "justify_interval" {
		v = Interval{Micros: v.length()}
	}

	if r.f.Name != "justify_days" {
		micros := v.Days*civil.Day + v.Micros
		v.Days = micros / civil.Day
		v.Micros = micros % civil.Day
	}

	if r.f.Name != "justify_hours" {
		days := v.Months*daysPerMonth + v.Days
		v.Months = days / daysPerMonth
		v.Days = days % daysPerMonth
	}
	return v.datum()
}

// shiftTimestamp adds an interval to a timestamp, or subtracts it. A constant interval of fixed length is left to the
// engine, which is faster and can derive a time range from it.
func shiftTimestamp(c *call) expr.Expr {
	if d, ok := c.constant(1); ok {
		if v := intervalOf(d); v.Months == 0 && (v.Days == 0 || c.inUTC(c.result)) {
			return engineCall(c.f.Name, c.args[0], expr.NewLiteral(durationType, column.I64(v.length())))
		}
	}
	return c.evaluate(propagateNulls, func(_ row, a []datum) datum {
		return c.shift(c.result, a[0], intervalOf(a[1]).times(c.sign()))
	})
}

// shift adds months and days on the wall clock, and then the elapsed time.
func (b *binder) shift(t column.Type, d datum, v Interval) datum {
	if v.Months != 0 {
		d = fromWall(t, addMonths(toWall(t, d, b.Zone), v.Months), b.Zone)
	}
	if v.Days != 0 {
		d = fromWall(t, toWall(t, d, b.Zone)+v.Days*civil.Day, b.Zone)
	}
	return column.I64(checkTimestamp(d.I + v.Micros))
}

// addMonths adds months to a wall time. A day that the resulting month lacks becomes that month's last day.
func addMonths(wall, months int64) int64 {
	days, clock := civil.FloorDivMod(wall, civil.Day)
	y, m, d := civil.Date(days)
	y, month := civil.FloorDivMod(y*12+int64(m)-1+months, 12)
	return midnight(y, int(month)+1, min(d, civil.MonthDays(y, int(month)+1))) + clock
}

// age subtracts two timestamps field by field. If it has to borrow a month, that month has as many days as the month of
// the earlier timestamp.
func age(r row, a []datum) datum {
	t := r.args[0].Type()
	later := a[0]
	earlier := a[1]
	sign := int64(1)
	if later.I < earlier.I {
		later, earlier, sign = earlier, later, -1
	}

	x, y := r.fields(t, later), r.fields(t, earlier)
	v := Interval{(x.year-y.year)*12 + x.month - y.month, x.day - y.day, x.clock - y.clock}
	if v.Micros < 0 {
		v.Days = v.Days - 1
		v.Micros = v.Micros + civil.Day
	}
	if v.Days < 0 {
		v.Months = v.Months - 1
		v.Days = v.Days + int64(civil.MonthDays(y.year, int(y.month)))
	}
	return v.times(sign).datum()
}
