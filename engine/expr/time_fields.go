package expr

import (
	"math"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/column/decimal"
	"signalbox/internal/civil"
)

// dateInt adapts a function from a date, in days since 1970, to an integer.
func dateInt(f func(days int64) int) evalFunc {
	return func(a []column.Datum) (column.Datum, *Error) { return column.I64(int64(f(a[0].I))), nil }
}

// dateField makes the registry entry of a function that extracts a field of a date.
func dateField(name, doc, example, result string, f func(days int64) int) function {
	return fn(name, "date", "int", doc, example, result, dateInt(f)).infallible()
}

// clockField makes the registry entry of hour, minute or second.
func clockField(name, doc, example, result string, unit, mod int64) function {
	return bound(name, "ntz|ts", "time", doc, example, result, func(name string, args []Expr) (Expr, error) {
		return clockExpr(name, args[0], unit, mod), nil
	})
}

// clockExpr extracts the hour, minute or second of a timestamp. unit is the length of the field in µs, and mod is the
// number of its values.
func clockExpr(name string, e Expr, unit, mod int64) Expr {
	return unaryInt(name, e, column.Of(column.Int), func(us int64) (int64, *Error) {
		_, rest := civil.FloorDivMod(us, civil.Day)
		return rest / unit % mod, nil
	})
}

func yearOf(d int64) int { y, _, _ := civil.Date(d); return int(y) }

func quarterOf(d int64) int { _, m, _ := civil.Date(d); return (m + 2) / 3 }

func monthOf(d int64) int { _, m, _ := civil.Date(d); return m }

func dayOf(d int64) int { _, _, day := civil.Date(d); return day }

// dayOfWeek returns 1 for Sunday to 7 for Saturday.
func dayOfWeek(d int64) int { return (weekdayOf(d)+1)%7 + 1 }

// isoWeek returns the ISO week and the year it belongs to.
func isoWeek(days int64) (year, week int) {
	thursday := days - int64(weekdayOf(days)) + 3
	y, _, _ := civil.Date(thursday)
	return int(y), int(thursday-civil.Days(y, 1, 1))/7 + 1
}

func weekOf(d int64) int { _, w := isoWeek(d); return w }

func weekYear(d int64) int { y, _ := isoWeek(d); return y }

func datetimeFunctions() []function {
	return []function{
		dateField("year", "Year of a date.", "year(DATE'2016-07-30')", "2016", yearOf),
		dateField("quarter", "Quarter of a date, 1 to 4.", "quarter(DATE'2016-08-31')", "3", quarterOf),
		dateField("month", "Month of a date, 1 to 12.", "month(DATE'2016-07-30')", "7", monthOf),
		dateField("day dayofmonth", "Day of the month.", "day(DATE'2009-07-30')", "30", dayOf),
		dateField("dayofweek", "Day of the week, 1 = Sunday.", "dayofweek(DATE'2009-07-30')", "5", dayOfWeek),
		dateField("weekday", "Day of the week, 0 = Monday.", "weekday(DATE'2009-07-30')", "3", weekdayOf),
		dateField("dayofyear", "Day of the year.", "dayofyear(DATE'2016-04-09')", "100", yearDay),
		dateField("weekofyear", "ISO week of the year.", "weekofyear(DATE'2008-02-20')", "8", weekOf),
		fn("dayname", "date", "str",
			"Short name of the day of the week.",
			"dayname(DATE'2008-02-20')", "Wed",
			func(a []column.Datum) (column.Datum, *Error) {
				return column.Str(dayNames[weekdayOf(a[0].I)][:3]), nil
			}).infallible(),
		fn("monthname", "date", "str",
			"Short name of the month.",
			"monthname(DATE'2008-02-20')", "Feb",
			func(a []column.Datum) (column.Datum, *Error) {
				return column.Str(monthNames[monthOf(a[0].I)-1][:3]), nil
			}).infallible(),
		clockField("hour",
			"Hour of a time, 0 to 23.",
			"hour(TIMESTAMP'2009-07-30 12:58:59')", "12",
			civil.Hour, 24),
		clockField("minute",
			"Minute of a time.",
			"minute(TIMESTAMP'2009-07-30 12:58:59')", "58",
			civil.Minute, 60),
		clockField("second",
			"Second of a time.",
			"second(TIMESTAMP'2009-07-30 12:58:59')", "59",
			civil.Second, 60),
		bound("extract", "any any", "field FROM source",
			"A field of a date, time or interval.",
			"extract(YEAR FROM TIMESTAMP'2019-08-12 01:00:00')", "2019",
			bindExtract),
		bound("date_part datepart", "any any", "'field', source",
			"The same as extract.",
			"date_part('DOW', DATE'2019-08-12')", "2",
			bindExtract),
		bound("state_parts", "ts ts bigint bigint", "from, to, step, start", "", "", "", bindStateParts).unlisted(),
		bound("time_bucket", "any ntz|ts any?", "width, time, origin?",
			"Beginning of the interval of that width, counted from the origin (1970-01-01), that a time falls into.",
			"time_bucket(INTERVAL '15' MINUTE, TIMESTAMP'2024-01-01 11:27:00')", "2024-01-01 11:15:00",
			bindTimeBucket),
		bound("date_trunc", "str ts", "unit, time",
			"Time cut to a unit: YEAR, QUARTER, MONTH, WEEK, DAY, HOUR … MICROSECOND.",
			"date_trunc('HOUR', TIMESTAMP'2015-03-05 09:32:05')", "2015-03-05 09:00:00",
			bindDateTrunc),
		fn("trunc", "date str", "date",
			"Date cut to a unit: YEAR, QUARTER, MONTH or WEEK.",
			"trunc(DATE'2019-08-04', 'week')", "2019-07-29",
			func(a []column.Datum) (column.Datum, *Error) {
				d, unit, ok := truncDay(a[0].I, strings.ToUpper(a[1].S))
				if !ok || unit == "DAY" {
					return column.NullDatum, nil
				}
				return column.I64(d), nil
			}),
		bound("date_add dateadd", "date any", "date, days",
			"Date some days later; dateadd(unit, n, time) is timestampadd.",
			"date_add(DATE'2016-07-30', 1)", "2016-07-31",
			bindDateAdd),
		bound("date_sub", "date any", "date, days",
			"Date some days earlier.",
			"date_sub(DATE'2016-07-30', 1)", "2016-07-29",
			bindDateAdd),
		fn("datediff date_diff", "date date", "int",
			"Days from the second date to the first.",
			"datediff(DATE'2009-07-31', DATE'2009-07-30')", "1",
			func(a []column.Datum) (column.Datum, *Error) {
				return column.I64(int64(int32(a[0].I - a[1].I))), nil
			}).infallible(),
		fn("months_between", "ts ts bool?", "double",
			"Months from the second time to the first, with a fraction of 31-day months.",
			"months_between(TIMESTAMP'1997-02-28 10:30:00', TIMESTAMP'1996-10-30 00:00:00')", "3.94959677",
			evalMonthsBetween),
		fn("add_months", "date int", "date",
			"Date some months later; the day is cut to the length of the month.",
			"add_months(DATE'2016-08-31', 1)", "2016-09-30",
			func(a []column.Datum) (column.Datum, *Error) {
				return addMonths(a[0].I, a[1].I, true /* date */)
			}),
		fn("last_day", "date", "date",
			"Last day of the month.",
			"last_day(DATE'2009-01-12')", "2009-01-31",
			func(a []column.Datum) (column.Datum, *Error) {
				y, m, _ := civil.Date(a[0].I)
				return column.I64(civil.Days(y, m, civil.MonthDays(y, m))), nil
			}),
		fn("next_day", "date str", "date",
			"First date after a date that is a given day of the week.",
			"next_day(DATE'2015-01-14', 'TU')", "2015-01-20",
			evalNextDay),
		fn("unix_date", "date", "int",
			"Days since 1970-01-01.",
			"unix_date(DATE'1970-01-02')", "1",
			func(a []column.Datum) (column.Datum, *Error) { return a[0], nil }).infallible(),
		fn("date_from_unix_date", "int", "date",
			"Date from days since 1970-01-01.",
			"date_from_unix_date(1)", "1970-01-02",
			func(a []column.Datum) (column.Datum, *Error) { return a[0], nil }).infallible(),
		bound("timestampdiff", "any ts ts", "unit, start, end",
			"Whole units from start to end.",
			"timestampdiff(MINUTE, TIMESTAMP'2021-11-11 01:00:00', TIMESTAMP'2021-11-11 01:02:30')", "2",
			bindTimestampDiff),
		bound("timestampadd", "any bigint ntz|ts", "unit, n, time",
			"Time n units later.",
			"timestampadd(HOUR, 8, TIMESTAMP'2022-02-11 20:30:00')", "2022-02-12 04:30:00",
			bindTimestampAdd),
	}
}

// fieldNames maps each spelling that extract accepts to the canonical name of its field.
var fieldNames = fieldAliases("YEAR Y YEARS YR YRS;YEAROFWEEK;QUARTER QTR;MONTH MON MONS MONTHS;WEEK W WEEKS;" +
	"DAY D DAYS;DAYOFWEEK DOW;DAYOFWEEK_ISO DOW_ISO;\n" +
	"DOY;HOUR H HOURS HR HRS;MINUTE M MIN MINS MINUTES;SECOND S SEC SECONDS SECS")

// fieldAliases reads groups of names that are separated by semicolons, and maps each name to the first of its group.
func fieldAliases(text string) map[string]string {
	out := map[string]string{}
	for group := range strings.SplitSeq(text, ";") {
		names := strings.Fields(group)
		for _, n := range names {
			out[n] = names[0]
		}
	}
	return out
}

func bindExtract(name string, args []Expr) (Expr, error) {
	d, ok := Constant(Fold(args[0]))
	if !ok || args[0].Type().Kind != column.String {
		return nil, analysisErr("DATATYPE_MISMATCH.NON_FOLDABLE_INPUT", "42K09", "%s: the field must be a constant", name)
	}

	src := args[1]
	field, ok := fieldNames[strings.ToUpper(d.S)]
	bad := analysisErr("INVALID_EXTRACT_FIELD", "42000", "%s: cannot take the field %s from %s", name, d.S, src.Type())
	if !ok {
		if strings.EqualFold(d.S, "epoch") {
			if isInterval(src.Type().Kind) {
				bad.Message += "; write CAST(x AS BIGINT) for seconds"
			} else {
				bad.Message += "; write unix_seconds(time)"
			}
		}
		return nil, bad
	}

	if isInterval(src.Type().Kind) || src.Type().IsCalendarInterval() {
		if e := intervalField(field, src); e != nil {
			return e, nil
		}
		return nil, bad
	}

	if k := src.Type().Kind; k == column.String {
		src = castTo(src, column.Of(column.Timestamp))
	} else if !isDatetime(k) && k != column.Void {
		return nil, analysisErr("INVALID_EXTRACT_BASE_FIELD_TYPE", "42000",
			"%s: %s is no date, time or interval but %s", name, src, src.Type())
	}

	days := map[string]func(int64) int{
		"YEAR":          yearOf,
		"YEAROFWEEK":    weekYear,
		"QUARTER":       quarterOf,
		"MONTH":         monthOf,
		"WEEK":          weekOf,
		"DAY":           dayOf,
		"DAYOFWEEK":     dayOfWeek,
		"DAYOFWEEK_ISO": func(d int64) int { return weekdayOf(d) + 1 },
		"DOY":           yearDay,
	}
	if f, ok := days[field]; ok {
		return &scalar{
			name: "extract_" + strings.ToLower(field),
			args: []Expr{castTo(src, column.Of(column.Date))},
			t:    column.Of(column.Int),
			eval: dateInt(f),
			safe: true,
		}, nil
	}

	t, err := toClass(name, 1, src, "ntz|ts")
	if err != nil {
		return nil, err
	}
	switch field {
	case "HOUR":
		return clockExpr("hour", t, civil.Hour, 24), nil
	case "MINUTE":
		return clockExpr("minute", t, civil.Minute, 60), nil
	}
	return secondsOf(t), nil
}

// secondsOf extracts the seconds of a time or an interval with their fraction, as DECIMAL(8,6).
func secondsOf(e Expr) Expr {
	return &scalar{
		name: "extract_second",
		args: []Expr{e},
		t:    column.DecimalType(8, 6),
		safe: true,
		eval: func(a []column.Datum) (column.Datum, *Error) {
			v := a[0].I
			if e.Type().IsCalendarInterval() {
				v = a[0].L[2].I
			}
			if !isDatetime(e.Type().Kind) {
				return column.Datum{Dec: decimal.FromInt(v % civil.Minute)}, nil
			}
			_, rest := civil.FloorDivMod(v, civil.Minute)
			return column.Datum{Dec: decimal.FromInt(rest)}, nil
		},
	}
}

// intervalField extracts a field of an interval. It returns nil if the interval's type has no such field.
func intervalField(field string, e Expr) Expr {
	t := e.Type()
	name := "extract_" + strings.ToLower(field)
	if !t.IsCalendarInterval() {
		from, to := t.IntervalFields()
		if i := slices.Index(fieldWords[:], field); i < int(from) || i > int(to) {
			return nil
		}
	}

	part := func(k column.Kind, f func(months, days, us int64) int64) Expr {
		switch t.Kind {
		case column.IntervalYM:
			return unaryInt(name, e, column.Of(k), func(v int64) (int64, *Error) { return f(v, 0, 0), nil })
		case column.IntervalDT:
			return unaryInt(name, e, column.Of(k), func(v int64) (int64, *Error) { return f(0, 0, v), nil })
		}
		return &scalar{
			name: name,
			args: []Expr{e},
			t:    column.Of(k),
			safe: true,
			eval: func(a []column.Datum) (column.Datum, *Error) {
				return column.I64(f(calendarParts(a[0]))), nil
			},
		}
	}

	switch field {
	case "YEAR":
		return part(column.Int, func(m, _, _ int64) int64 { return m / 12 })
	case "MONTH":
		return part(column.TinyInt, func(m, _, _ int64) int64 { return m % 12 })
	case "DAY":
		return part(column.Int, func(_, d, us int64) int64 { return d + us/civil.Day })
	case "HOUR":
		return part(column.TinyInt, func(_, _, us int64) int64 { return us % civil.Day / civil.Hour })
	case "MINUTE":
		return part(column.TinyInt, func(_, _, us int64) int64 { return us % civil.Hour / civil.Minute })
	case "SECOND":
		return secondsOf(e)
	}
	return nil
}

// truncDay truncates a date to the unit with the given name, and also returns the unit's canonical name.
func truncDay(days int64, name string) (out int64, unit string, ok bool) {
	y, m, _ := civil.Date(days)
	switch name {
	case "YEAR", "YYYY", "YY":
		return civil.Days(y, 1, 1), "YEAR", true
	case "QUARTER":
		return civil.Days(y, (m-1)/3*3+1, 1), "QUARTER", true
	case "MONTH", "MM", "MON":
		return civil.Days(y, m, 1), "MONTH", true
	case "WEEK":
		return days - int64(weekdayOf(days)), "WEEK", true
	case "DAY", "DD":
		return days, "DAY", true
	}
	return 0, "", false
}

func bindDateTrunc(name string, args []Expr) (Expr, error) {
	// A constant unit in the plural, such as 'hours', is reported. Any other unknown unit gives NULL.
	if u, constant := Constant(Fold(args[0])); constant && !u.Null {
		units := []string{"YEAR", "QUARTER", "MONTH", "WEEK", "DAY", "HOUR", "MINUTE", "SECOND"}
		singular := strings.TrimSuffix(strings.ToUpper(u.S), "S")
		if len(u.S) > len(singular) && slices.Contains(units, singular) {
			return nil, analysisErr("DATATYPE_MISMATCH.VALUE_OUT_OF_RANGE", "42K09",
				"%s: there is no unit %s; write '%s'", name, u.S, singular)
		}
	}

	type unit struct {
		name   string
		micros int64
	}
	units := prepare(args[0], func(text string) (unit, *Error) {
		name := strings.ToUpper(text)
		return unit{name, unitSizes[name].micros}, nil
	})

	eval := func(a []column.Datum) (column.Datum, *Error) {
		u, _ := units.of(a[0].S)
		if u.micros > 0 && u.micros < civil.Day {
			_, rest := civil.FloorDivMod(a[1].I, u.micros)
			return column.I64(a[1].I - rest), nil
		}

		days, _, ok := truncDay(civil.FloorDiv(a[1].I, civil.Day), u.name)
		if !ok {
			return column.NullDatum, nil
		}
		us, ok := microsOf(days, 0)
		if !ok {
			return column.NullDatum, errDatetimeOverflow("date_trunc leaves the range of a timestamp")
		}
		return column.I64(us), nil
	}
	return &scalar{name: name, args: args, t: column.Of(column.Timestamp), eval: eval}, nil
}

// bindDateAdd binds date_add and date_sub. The number of days is an integer of at most 32 bits.
func bindDateAdd(name string, args []Expr) (Expr, error) {
	n := args[1]
	switch n.Type().Kind {
	case column.TinyInt, column.SmallInt, column.Int:
	case column.String, column.Void:
		n = castTo(n, column.Of(column.Int))
	default:
		return nil, errInputType(name, 1, "INT, SMALLINT or TINYINT", n)
	}

	sign := int64(1)
	if name == "date_sub" {
		sign = -1
	}
	eval := func(a []column.Datum) (column.Datum, *Error) {
		return column.I64(int64(int32(a[0].I + sign*a[1].I))), nil
	}
	return &scalar{name: name, args: []Expr{args[0], n}, t: column.Of(column.Date), eval: eval, safe: true}, nil
}

// evalMonthsBetween gives a whole number if both times are on the same day of the month, or both on the last day.
// Otherwise the fraction assumes months of 31 days, and is rounded to eight decimals unless the third argument is
// false.
func evalMonthsBetween(a []column.Datum) (column.Datum, *Error) {
	d1, r1 := civil.FloorDivMod(a[0].I, civil.Day)
	d2, r2 := civil.FloorDivMod(a[1].I, civil.Day)
	y1, m1, day1 := civil.Date(d1)
	y2, m2, day2 := civil.Date(d2)
	months := float64((y1-y2)*12 + int64(m1-m2))
	if day1 == day2 || (day1 == civil.MonthDays(y1, m1) && day2 == civil.MonthDays(y2, m2)) {
		return column.F64(months), nil
	}

	sec := int64(day1-day2)*86400 + r1/civil.Second - r2/civil.Second
	diff := months + float64(sec)/(31*86400)
	if len(a) == 3 && a[2].I == 0 {
		return column.F64(diff), nil
	}
	return column.F64(math.Floor(float64(diff*1e8)+0.5) / 1e8), nil
}

func evalNextDay(a []column.Datum) (column.Datum, *Error) {
	names := map[string]int{
		"MO":  0,
		"MON": 0,
		"TU":  1,
		"TUE": 1,
		"WE":  2,
		"WED": 2,
		"TH":  3,
		"THU": 3,
		"FR":  4,
		"FRI": 4,
		"SA":  5,
		"SAT": 5,
		"SU":  6,
		"SUN": 6,
	}
	for i, n := range dayNames {
		names[strings.ToUpper(n)] = i
	}

	want, ok := names[strings.ToUpper(trimAll(a[1].S))]
	if !ok {
		return column.NullDatum, runtimeErr("ILLEGAL_DAY_OF_WEEK", "22009",
			"next_day: %q is no day of the week; write for example 'MON'", clip(a[1].S))
	}

	_, ahead := civil.FloorDivMod(int64(want-weekdayOf(a[0].I)-1), 7)
	return column.I64(a[0].I + ahead + 1), nil
}

// timeUnit has a length in months or in microseconds.
type timeUnit struct{ months, micros int64 }

var unitSizes = map[string]timeUnit{
	"YEAR":        {12, 0},
	"QUARTER":     {3, 0},
	"MONTH":       {1, 0},
	"WEEK":        {0, 7 * civil.Day},
	"DAY":         {0, civil.Day},
	"DAYOFYEAR":   {0, civil.Day},
	"HOUR":        {0, civil.Hour},
	"MINUTE":      {0, civil.Minute},
	"SECOND":      {0, civil.Second},
	"MILLISECOND": {0, 1000},
	"MICROSECOND": {0, 1},
}

// unitOf reads a constant unit argument. label is the function's name with the unit appended, so that calls with
// different units print differently.
func unitOf(name string, e Expr) (unit timeUnit, label string, err error) {
	d, _ := Constant(Fold(e))
	unit, ok := unitSizes[strings.ToUpper(d.S)]
	if !ok {
		return unit, "", analysisErr("INVALID_PARAMETER_VALUE.DATETIME_UNIT", "22023",
			"%s: the unit %s is not one of YEAR, QUARTER, MONTH, WEEK, DAY, DAYOFYEAR, "+
				"HOUR, MINUTE, SECOND, MILLISECOND, MICROSECOND", name, e)
	}
	return unit, name + "_" + strings.ToLower(d.S), nil
}

func bindTimestampDiff(name string, args []Expr) (Expr, error) {
	unit, label, err := unitOf(name, args[0])
	if err != nil {
		return nil, err
	}
	eval := func(d []column.Datum) (column.Datum, *Error) {
		if unit.months > 0 {
			return column.I64(monthsUntil(d[0].I, d[1].I) / unit.months), nil
		}
		diff, ok := intOp('-', d[1].I, d[0].I)
		if !ok {
			return column.NullDatum, errDatetimeOverflow("timestampdiff")
		}
		return column.I64(diff / unit.micros), nil
	}
	return &scalar{name: label, args: args[1:], t: column.Of(column.BigInt), eval: eval}, nil
}

// monthsUntil counts whole months from a to b as java.time does.
func monthsUntil(a, b int64) int64 {
	d1, r1 := civil.FloorDivMod(a, civil.Day)
	d2, r2 := civil.FloorDivMod(b, civil.Day)
	// An incomplete last day does not count.
	if d2 > d1 && r2 < r1 {
		d2--
	} else if d2 < d1 && r2 > r1 {
		d2++
	}

	// With 32 slots per month, the integer division drops an incomplete last month.
	packed := func(d int64) int64 {
		y, m, day := civil.Date(d)
		return (y*12+int64(m)-1)*32 + int64(day)
	}
	return (packed(d2) - packed(d1)) / 32
}

func bindTimestampAdd(name string, args []Expr) (Expr, error) {
	unit, label, err := unitOf(name, args[0])
	if err != nil {
		return nil, err
	}
	eval := func(d []column.Datum) (column.Datum, *Error) {
		bad := errDatetimeOverflow("timestampadd leaves the range of a timestamp")
		if unit.micros > 0 {
			by, ok1 := mulInt(d[0].I, unit.micros)
			us, ok2 := intOp('+', d[1].I, by)
			if !ok1 || !ok2 {
				return column.NullDatum, bad
			}
			return column.I64(us), nil
		}

		m, ok := mulInt(d[0].I, unit.months)
		if !ok || m > math.MaxInt32 || m < math.MinInt32 {
			return column.NullDatum, bad
		}
		return addMonths(d[1].I, m, false /* date */)
	}
	return &scalar{name: label, args: args[1:], t: args[2].Type(), eval: eval}, nil
}

// bindTimeBucket binds time_bucket, which rounds a time down to a multiple of an interval after an origin. The default
// origin is 1970-01-01.
func bindTimeBucket(name string, args []Expr) (Expr, error) {
	width, ok := Constant(Fold(args[0]))

	// As in TimescaleDB, the width may be a string such as '15 minutes', if it does not mix months with smaller units.
	months, days, micros, err := ParseInterval(width.S)
	isIntervalString := ok && args[0].Type().Kind == column.String && err == nil
	if isIntervalString && (months == 0 || (days == 0 && micros == 0)) {
		width = column.I64(months)
		t := column.IntervalYM
		if months == 0 {
			width = column.I64(days*civil.Day + micros)
			t = column.IntervalDT
		}
		args[0] = NewLiteral(column.Of(t), width)
	}

	k := args[0].Type().Kind
	if !isInterval(k) {
		return nil, errInputType(name, 0, "an interval", args[0])
	}
	if !ok || (!width.Null && width.I <= 0) {
		return nil, analysisErr("DATATYPE_MISMATCH.VALUE_OUT_OF_RANGE", "42K09",
			"%s: the width must be a constant longer than nothing", name)
	}

	if len(args) == 3 {
		var err error
		if args[2], err = castArg(name, 2, args[2], args[1].Type()); err != nil {
			return nil, err
		}
	}

	return newScalar(name, args, args[1].Type(), func(a []column.Datum) (column.Datum, *Error) {
		origin := int64(0)
		if len(a) == 3 {
			origin = a[2].I
		}
		if k == column.IntervalDT {
			d, ok := intOp('-', a[1].I, origin)
			if !ok {
				return column.NullDatum, errDatetimeOverflow("the timestamp is out of range")
			}
			_, rest := civil.FloorDivMod(d, a[0].I)
			return column.I64(a[1].I - rest), nil
		}
		return monthBucket(a[0].I, a[1].I, origin)
	}), nil
}

// monthBucket returns the start of the bucket that contains at. The buckets are the given number of months wide, and
// one starts at origin.
func monthBucket(months, at, origin int64) (column.Datum, *Error) {
	y, m, _ := civil.Date(civil.FloorDiv(at, civil.Day))
	oy, om, _ := civil.Date(civil.FloorDiv(origin, civil.Day))
	n := civil.FloorDiv((y*12+int64(m))-(oy*12+int64(om)), months)
	d, err := addMonths(origin, n*months, false /* date */)
	if err == nil && d.I > at { // the origin is later within its month than at
		d, err = addMonths(origin, (n-1)*months, false /* date */)
	}
	return d, err
}
