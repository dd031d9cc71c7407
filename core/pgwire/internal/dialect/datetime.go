package dialect

import (
	"math"
	"math/big"
	"slices"
	"strings"
	"time"

	"signalbox/engine/column"
	"signalbox/engine/column/decimal"
	"signalbox/engine/expr"
	"signalbox/engine/sql"
	"signalbox/internal/civil"
)

func datetimeFunctions() []Function {
	const (
		day   = "year int4, month int4, day int4"
		clock = "hour int4, min int4, sec float8"
	)
	now := func(c *call) expr.Expr { return c.convert(expr.NewLiteral(instantType, column.I64(c.now)), c.result) }
	cast := func(c *call) expr.Expr { return c.convert(c.args[0], c.result) }

	return slices.Concat(
		withOrigin(Server,
			def("now current_timestamp clock_timestamp statement_timestamp transaction_timestamp() timestamptz", now),
			def("localtimestamp() timestamp", now),
			def("current_date() date", now),
			def("localtime() time", now),
			def("age(timestamptz|timestamp) interval", func(c *call) expr.Expr {
				return c.function("age", c.function("current_date"), c.args[0])
			}),
		),
		def("age(timestamptz|timestamp, timestamptz|timestamp) interval", strict(age)),
		def("date(moment text|timestamptz|timestamp) date", cast),
		def("timestamp(moment text|timestamptz|timestamp|date) timestamp", cast),
		def("extract(field text, timestamptz|timestamp|date|time|interval) numeric", extract),
		def("date_part(field text, timestamptz|timestamp|time|interval) float8", strict(datePart)),
		def("date_part(field text, date) float8", func(c *call) expr.Expr {
			return c.function("date_part", c.args[0], c.cast(c.args[1], "timestamp"))
		}),
		def("date_trunc(unit text, timestamptz|timestamp) same", dateTrunc),
		def("date_trunc(unit text, timestamptz, zone text) timestamptz", strict(func(r row, a []datum) datum {
			return truncate(truncationUnit(a[0].S), r.result, a[1], cached(r, a[2].S, zoneArgument))
		})),
		def("date_trunc(unit text, interval) interval", strict(truncateInterval)),
		def("timezone(zone text, timestamptz) timestamp", strict(atTimeZone)),
		def("timezone(zone text, timestamp) timestamptz", strict(atTimeZone)),
		def("to_timestamp(float8) timestamptz", strict(func(_ row, a []datum) datum {
			checkInterval(0, 0, a[0].F*1e6)
			seconds, fraction := math.Modf(a[0].F)
			return column.I64(checkTimestamp(int64(seconds)*civil.Second + int64(math.RoundToEven(fraction*1e6))))
		})),
		def("make_date("+day+") date", strict(makeDatetime)),
		def("make_timestamp("+day+", "+clock+") timestamp", strict(makeDatetime)),
		def("make_timestamptz("+day+", "+clock+") timestamptz", strict(makeDatetime)),
		def("make_timestamptz("+day+", "+clock+", timezone text) timestamptz", strict(makeDatetime)),
		def("make_time("+clock+") time", strict(makeTime)),
		def("isfinite(timestamptz|interval) bool", strict(func(row, []datum) datum { return column.Bool(true) })),
	)
}

func atTimeZone(r row, a []datum) datum {
	loc := cached(r, a[0].S, zoneArgument)
	return fromWall(r.result, toWall(r.args[1].Type(), a[1], loc), loc)
}

func makeTime(_ row, a []datum) datum { return timeText(clockMicros(a[0].I, a[1].I, a[2].F)) }

// makeDatetime implements make_date, make_timestamp and make_timestamptz. The arguments are year, month and day,
// optionally followed by hour, minute and second, and then by a time zone.
func makeDatetime(r row, a []datum) datum {
	wall := midnight(a[0].I, int(a[1].I), int(a[2].I))
	loc := r.Zone
	if len(a) > 3 {
		wall += clockMicros(a[3].I, a[4].I, a[5].F)
	}

	if len(a) > 6 {
		if east, ok := offsetSeconds(a[6].S); ok {
			loc = time.FixedZone("", east)
		} else {
			loc = cached(r, a[6].S, zoneArgument)
		}
	}
	return fromWall(r.result, wall, loc)
}

// fields holds the parts of a date, timestamp, time or interval.
type fields struct {
	year, month, day int64
	clock            int64     // the time of day, or the time part of an interval, in µs
	calendar         bool      // the value is a date or timestamp
	local            time.Time // the value on the session's wall clock; set only with calendar
	zoned            bool      // the value is a timestamptz
}

// fields splits a value into its parts. A value whose kind is String has the type time.
func (b *binder) fields(t column.Type, d datum) fields {
	switch {
	case t.Kind == column.String:
		return fields{clock: TimeMicros(d.S)}
	case !isDatetime(t):
		v := intervalOf(d)
		return fields{year: v.Months / 12, month: v.Months % 12, day: v.Days, clock: v.Micros}
	}

	wall := toWall(t, d, b.Zone)
	days, clock := civil.FloorDivMod(wall, civil.Day)
	year, month, day := civil.Date(days)
	f := fields{
		year: year, month: int64(month), day: int64(day), clock: clock,
		calendar: true, local: time.UnixMicro(wall).UTC(), zoned: t.Kind == column.Timestamp,
	}
	if f.zoned {
		f.local = time.UnixMicro(d.I).In(b.Zone)
	}
	return f
}

func unitName(s string) string { return sql.PostgresUnit(strings.ToLower(s)) }

var (
	unitMicros = map[string]int64{
		"microsecond": 1, "millisecond": 1000, "second": civil.Second, "minute": civil.Minute, "hour": civil.Hour,
	}
	unitMonths = map[string]int64{"month": 1, "quarter": 3, "year": 12, "decade": 120, "century": 1200, "millennium": 12000}
	// fieldScales has the decimal scale of the fields that get returns in µs. For example, 1.5 seconds are 1500000 with
	// a scale of 6.
	fieldScales = map[string]uint8{"epoch": 6, "second": 6, "millisecond": 3}
)

func errUnit(unit string) *expr.Error {
	return failure(badParameter, "unit %.80q is not supported for this type; units are words such as hour or day, "+
		"and time_bucket('5 minutes', time) groups by other widths", unit)
}

// get returns the field that extract returns for a unit, as an integer with the scale in fieldScales.
func (f fields) get(unit string) int64 {
	switch unit {
	case "microsecond", "millisecond", "second":
		return f.clock % civil.Minute
	case "minute":
		return f.clock / civil.Minute % 60
	case "hour":
		return f.clock / civil.Hour
	case "day":
		return f.day
	case "month":
		return f.month
	case "year":
		return f.year
	case "decade":
		return f.year / 10
	}

	if f.calendar {
		return f.calendarField(unit)
	}
	switch unit {
	case "epoch": // a year counts as 365.25 days
		return f.year*(1461*civil.Day/4) + (f.month*daysPerMonth+f.day)*civil.Day + f.clock
	case "quarter":
		return f.month/3 + 1
	case "century", "millennium":
		return f.year * 12 / unitMonths[unit]
	}
	panic(errUnit(unit))
}

// calendarField returns the fields that only dates and timestamps have, or that they count differently from intervals.
func (f fields) calendarField(unit string) int64 {
	switch unit {
	case "epoch":
		return f.local.UnixMicro()
	case "quarter":
		return (f.month + 2) / 3
	case "century", "millennium":
		return (f.year-1)*12/unitMonths[unit] + 1
	case "dow":
		return int64(f.local.Weekday())
	case "dayofweek": // this name, dow_iso, dayofweek_iso and yearofweek come from the engine
		return int64(f.local.Weekday()) + 1
	case "isodow", "dow_iso", "dayofweek_iso":
		return int64(f.local.Weekday()+6)%7 + 1
	case "doy":
		return int64(f.local.YearDay())
	case "week":
		_, week := f.local.ISOWeek()
		return int64(week)
	case "isoyear", "yearofweek":
		year, _ := f.local.ISOWeek()
		return int64(year)
	}

	_, east := f.local.Zone()
	v, ok := map[string]int{"timezone": east, "timezone_hour": east / 3600, "timezone_minute": east / 60 % 60}[unit]
	if !ok || !f.zoned {
		panic(errUnit(unit))
	}
	return int64(v)
}

// field extracts a unit from the second argument.
func (r row) field(unit string, d datum) int64 {
	t := r.args[1].Type()
	if unit == "epoch" && t.Kind == column.Timestamp {
		return d.I
	}

	ofClock := unitMicros[unit] != 0
	dateLacksIt := t.Kind == column.Date && ofClock
	timeLacksIt := t.Kind == column.String && !ofClock && unit != "epoch"
	if dateLacksIt || timeLacksIt {
		panic(errUnit(unit))
	}
	return r.fields(t, d).get(unit)
}

func datePart(r row, a []datum) datum {
	unit := cached(r, a[0].S, unitName)
	return column.F64(float64(r.field(unit, a[1])) / math.Pow10(int(fieldScales[unit])))
}

// extract implements extract(field FROM x). If the field is a constant, the result has the scale of that field.
func extract(c *call) expr.Expr {
	name, ok := c.constant(0)
	if !ok {
		return c.evaluate(propagateNulls, func(r row, a []datum) datum {
			unit := cached(r, a[0].S, unitName)
			return numeric(big.NewInt(r.field(unit, a[1])), int(fieldScales[unit]), c.result)
		})
	}

	unit := unitName(name.S)
	divisor := int64(1)
	c.args[0] = textLiteral(unit)
	c.result = column.DecimalType(20, fieldScales[unit])
	if unit == "epoch" && typeOf(c.args[1]) == "date" {
		c.result.Scale = 0
		divisor = civil.Second
	}
	return c.evaluate(propagateNulls, func(r row, a []datum) datum {
		return datum{Dec: decimal.FromInt(r.field(unit, a[1]) / divisor)}
	})
}

// dateTrunc implements date_trunc for timestamps. It uses the engine's date_trunc if the unit is constant and at most a
// year, and no time zone is involved.
func dateTrunc(c *call) expr.Expr {
	if name, ok := c.constant(0); ok {
		unit := truncationUnit(name.S)
		truncate(unit, c.result, datum{}, time.UTC) // reports a wrong unit without waiting for a row
		if c.inUTC(c.result) && unitMonths[unit] <= 12 {
			return engineCast(engineCall("date_trunc", textLiteral(unit), c.args[1]), c.result)
		}
	}

	return c.evaluate(propagateNulls, func(r row, a []datum) datum {
		return truncate(cached(r, a[0].S, truncationUnit), c.result, a[1], c.Zone)
	})
}

// truncate rounds a timestamp down to a unit on the wall clock of loc.
func truncate(unit string, t column.Type, d datum, loc *time.Location) datum {
	wall := toWall(t, d, loc)
	switch {
	case unitMicros[unit] != 0: // keeps the offset, so the two copies of a repeated hour stay apart
		return column.I64(d.I - wall + floorTo(wall, unitMicros[unit], 0))
	case unit == "day":
		wall = floorTo(wall, civil.Day, 0)
	case unit == "week":
		wall = floorTo(wall, 7*civil.Day, firstMonday)
	case unit == "century" || unit == "millennium":
		wall = floorToMonths(wall, unitMonths[unit], midnight(1, 1, 1))
	case unitMonths[unit] != 0:
		wall = floorToMonths(wall, unitMonths[unit], 0)
	default:
		panic(errUnit(unit))
	}
	return fromWall(t, wall, loc)
}

func truncateInterval(_ row, a []datum) datum {
	switch unit, v := unitName(a[0].S), intervalOf(a[1]); {
	case unitMicros[unit] != 0:
		return Interval{v.Months, v.Days, v.Micros - v.Micros%unitMicros[unit]}.datum()
	case unit == "day":
		return Interval{v.Months, v.Days, 0}.datum()
	case unitMonths[unit] != 0:
		return Interval{Months: v.Months - v.Months%unitMonths[unit]}.datum()
	}
	panic(errUnit(a[0].S))
}
