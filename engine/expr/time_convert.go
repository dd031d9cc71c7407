package expr

import (
	"math"
	"math/big"

	"signalbox/engine/column"
	"signalbox/engine/column/decimal"
	"signalbox/internal/civil"
)

const defaultPattern = "yyyy-MM-dd HH:mm:ss"

// datetimeConversions lists the functions that parse, format and construct times, and that convert between time zones.
func datetimeConversions() []function {
	parse := func(name, params, doc, example, result string, t column.Kind, try bool) function {
		return bound(name, "any any?", params, doc, example, result, func(name string, args []Expr) (Expr, error) {
			return bindParseTime(name, args, t, try)
		})
	}
	ts := column.Of(column.Timestamp)

	return []function{
		parse("to_timestamp to_timestamp_ltz", "text, pattern?",
			"Time from a string.",
			"to_timestamp('2016-12-31 00:12:00')", "2016-12-31 00:12:00",
			column.Timestamp, false /* try */),
		parse("to_timestamp_ntz", "text, pattern?",
			"Time without zone from a string.",
			"to_timestamp_ntz('2016-12-31', 'yyyy-MM-dd')", "2016-12-31 00:00:00",
			column.TimestampNTZ, false /* try */),
		parse("try_to_timestamp", "text, pattern?",
			"Time from a string, NULL when it is malformed.",
			"try_to_timestamp('foo')", "NULL",
			column.Timestamp, true /* try */),
		parse("to_date", "text, pattern?",
			"Date from a string.",
			"to_date('20091201', 'yyyyMMdd')", "2009-12-01",
			column.Date, false /* try */),
		parse("try_to_date", "text, pattern?",
			"Date from a string, NULL when it is malformed.",
			"try_to_date('foo')", "NULL",
			column.Date, true /* try */),
		bound("date_format", "ts str", "time, pattern",
			"Formats a time by a pattern as in java.time.",
			"date_format(TIMESTAMP'2016-04-08 13:05:00', 'yyyy/M/d h:mm a')", "2016/4/8 1:05 PM",
			bindDateFormat).costs(func(a []column.Datum) int64 { return 32 * int64(len(a[1].S)) }),
		bound("from_unixtime", "bigint str?", "seconds, pattern?",
			"Formats a time given in seconds.",
			"from_unixtime(0)", "1970-01-01 00:00:00",
			bindFromUnixtime),
		bound("unix_timestamp to_unix_timestamp", "any any?", "time, pattern?",
			"Seconds since 1970 of a time or string, cut towards zero.",
			"unix_timestamp('2016-04-08', 'yyyy-MM-dd')", "1460073600",
			bindUnixTimestamp),
		fn("unix_seconds", "ts", "bigint",
			"Seconds since 1970, floor.",
			"unix_seconds(TIMESTAMP'1970-01-01 00:00:01')", "1",
			evalUnix(civil.Second)).infallible(),
		fn("unix_millis", "ts", "bigint",
			"Milliseconds since 1970, floor.",
			"unix_millis(TIMESTAMP'1970-01-01 00:00:01')", "1000",
			evalUnix(1000)).infallible(),
		fn("unix_micros", "ts", "bigint",
			"Microseconds since 1970.",
			"unix_micros(TIMESTAMP'1970-01-01 00:00:01')", "1000000",
			evalUnix(1)).infallible(),
		bound("timestamp_seconds", "num", "x",
			"Time from seconds since 1970.",
			"timestamp_seconds(1.5)", "1970-01-01 00:00:01.5",
			bindTimestampSeconds),
		fn("timestamp_millis", "bigint", "ts",
			"Time from milliseconds since 1970.",
			"timestamp_millis(1500)", "1970-01-01 00:00:01.5",
			func(a []column.Datum) (column.Datum, *Error) {
				v, ok := mulInt(a[0].I, 1000)
				if !ok {
					return column.NullDatum, errOverflow("timestamp_millis")
				}
				return column.I64(v), nil
			}),
		fn("timestamp_micros", "bigint", "ts",
			"Time from microseconds since 1970.",
			"timestamp_micros(1)", "1970-01-01 00:00:00.000001",
			func(a []column.Datum) (column.Datum, *Error) { return a[0], nil }).infallible(),
		fn("make_date", "int int int", "date",
			"Date from year, month and day.",
			"make_date(2013, 7, 15)", "2013-07-15",
			evalMakeDate),
		bound("make_timestamp make_timestamp_ltz", "int int int int int any str?", "year, month, day, hour, minute, second, zone?",
			"Time from its fields.",
			"make_timestamp(2014, 12, 28, 6, 30, 45.887)", "2014-12-28 06:30:45.887",
			bindMakeTimestamp(ts, false /* try */)),
		bound("make_timestamp_ntz", "int int int int int any str?", "year, month, day, hour, minute, second",
			"Time without zone from its fields.",
			"make_timestamp_ntz(2014, 12, 28, 6, 30, 45)", "2014-12-28 06:30:45",
			bindMakeTimestamp(column.Of(column.TimestampNTZ), false /* try */)),
		bound("try_make_timestamp try_make_timestamp_ltz", "int int int int int any str?", "year, month, day, hour, minute, second, zone?",
			"Time from its fields, NULL when they are invalid.",
			"try_make_timestamp(2014, 13, 28, 6, 30, 45)", "NULL",
			bindMakeTimestamp(ts, true /* try */)),
		bound("try_make_timestamp_ntz", "int int int int int any str?", "year, month, day, hour, minute, second",
			"Time without zone from its fields, NULL when they are invalid.",
			"try_make_timestamp_ntz(2014, 13, 28, 6, 30, 45)", "NULL",
			bindMakeTimestamp(column.Of(column.TimestampNTZ), true /* try */)),
		bound("make_dt_interval", "int? int? int? any?", "days?, hours?, minutes?, seconds?",
			"Interval from days, hours, minutes and seconds.",
			"make_dt_interval(1, 12, 30, 1.5)", "INTERVAL '1 12:30:01.5' DAY TO SECOND",
			bindMakeDT),
		bound("make_interval", "int? int? int? int? int? int? any?", "years?, months?, weeks?, days?, hours?, mins?, secs?",
			"Calendar interval: months, days and seconds that are not converted into each other.",
			"make_interval(0, 1, 0, 2, 3)", "1 months 2 days 3 hours",
			bindMakeInterval),
		bound("try_make_interval", "int? int? int? int? int? int? any?", "years?, months?, weeks?, days?, hours?, mins?, secs?",
			"make_interval, NULL on overflow.",
			"try_make_interval(2147483647)", "NULL",
			bindMakeInterval),
		fn("make_ym_interval", "int? int?", "ym",
			"Interval from years and months.",
			"make_ym_interval(1, 2)", "INTERVAL '1-2' YEAR TO MONTH",
			func(a []column.Datum) (column.Datum, *Error) {
				v := int64(0)
				for i, d := range a {
					v += d.I * [2]int64{12, 1}[i]
				}
				if v > math.MaxInt32 || v < math.MinInt32 {
					return column.NullDatum, errOverflow("make_ym_interval")
				}
				return column.I64(v), nil
			}),
		bound("from_utc_timestamp", "ts str", "time, zone",
			"UTC time shown as local time of a zone.",
			"from_utc_timestamp(TIMESTAMP'2016-08-31 00:00:00', 'Asia/Seoul')", "2016-08-31 09:00:00",
			bindUTCShift(utcToLocal)),
		bound("to_utc_timestamp", "ts str", "time, zone",
			"Local time of a zone as UTC.",
			"to_utc_timestamp(TIMESTAMP'2016-08-31 00:00:00', 'Asia/Seoul')", "2016-08-30 15:00:00",
			bindUTCShift(localToUTC)),
		bound("convert_timezone", "any any any?", "from?, to, time",
			"Local time of one zone as local time of another.",
			"convert_timezone('Europe/Brussels', 'America/Los_Angeles', TIMESTAMP_NTZ'2021-12-06 00:00:00')", "2021-12-05 15:00:00",
			bindConvertTimezone),
	}
}

// bindParseTime binds to_timestamp, to_date and their try_ forms, with the result kind k. Without a pattern, or for an
// argument that is not a string, they are casts.
func bindParseTime(name string, args []Expr, k column.Kind, try bool) (Expr, error) {
	t := column.Of(k)
	if len(args) == 1 || args[0].Type().Kind != column.String {
		from := args[0].Type().Kind
		isEpochSeconds := from.IsNumeric() && t.Kind == column.Timestamp
		castable := from == column.String || isDatetime(from) || from == column.Void
		if !castable && !isEpochSeconds {
			return nil, errInputType(name, 0, "STRING, DATE or TIMESTAMP", args[0])
		}
		return Cast(args[0], t, try)
	}

	pattern, err := toClass(name, 1, args[1], "str")
	if err != nil {
		return nil, err
	}

	eval := func(p *prepared[datePattern]) evalFunc {
		return func(a []column.Datum) (column.Datum, *Error) {
			pat, err := p.of(a[1].S)
			if err != nil {
				return column.NullDatum, err
			}
			us, ok := pat.parse(a[0].S, k != column.TimestampNTZ)
			switch {
			case !ok && try:
				return column.NullDatum, nil
			case !ok:
				return column.NullDatum, errCannotParse(name, a[0].S, a[1].S)
			case k == column.Date:
				us = civil.FloorDiv(us, civil.Day)
			}
			return column.I64(us), nil
		}
	}
	return newPatternCall(name, []Expr{args[0], pattern}, t, compileParsePattern, eval), nil
}

func errCannotParse(name, text, pattern string) *Error {
	return runtimeErr("CANNOT_PARSE_TIMESTAMP", "22007",
		"%s: the text %q does not match the pattern %q; use try_to_timestamp to get NULL instead", name, clip(text), clip(pattern))
}

func bindDateFormat(name string, b []Expr) (Expr, error) {
	e := newTimeFormat(name, b, func(us int64) int64 { return us })
	// With a constant pattern, consecutive rows of the same period can share their result.
	if p := prepare(b[1], compileDatePattern); p.known {
		e.period = p.fixed.period()
	}
	return e, nil
}

func bindFromUnixtime(name string, b []Expr) (Expr, error) {
	if len(b) == 1 {
		b = append(b, textLiteral(defaultPattern))
	}
	// Like Spark, this does not check the multiplication for overflow.
	return newTimeFormat(name, b, func(seconds int64) int64 { return seconds * civil.Second }), nil
}

// newTimeFormat builds a call that formats its first argument by the pattern in the second. micros converts the first
// argument to microseconds.
func newTimeFormat(name string, b []Expr, micros func(int64) int64) *scalar {
	return newPatternCall(name, b, column.Of(column.String), compileDatePattern, func(p *prepared[datePattern]) evalFunc {
		return func(a []column.Datum) (column.Datum, *Error) {
			pat, err := p.of(a[1].S)
			if err != nil {
				return column.NullDatum, err
			}
			s, err := pat.format(micros(a[0].I))
			return column.Str(s), err
		}
	})
}

func bindUnixTimestamp(name string, args []Expr) (Expr, error) {
	seconds := func(name string, e Expr) Expr {
		return unaryInt(name, e, column.Of(column.BigInt), func(us int64) (int64, *Error) { return us / civil.Second, nil })
	}

	if k := args[0].Type().Kind; isDatetime(k) {
		return seconds(name, castTo(args[0], column.Of(column.Timestamp))), nil
	}

	if len(args) == 1 {
		args = append(args, textLiteral(defaultPattern))
	}
	e, err := bindParseTime(name, args, column.Timestamp, false /* try */)
	if err != nil {
		return nil, err
	}
	return seconds("seconds", e), nil
}

// evalUnix converts a timestamp to a number of units since 1970, rounding down. The unit is in µs.
func evalUnix(unit int64) evalFunc {
	return func(a []column.Datum) (column.Datum, *Error) { return column.I64(civil.FloorDiv(a[0].I, unit)), nil }
}

func bindTimestampSeconds(name string, b []Expr) (Expr, error) {
	t := b[0].Type()
	eval := func(a []column.Datum) (column.Datum, *Error) {
		switch {
		case isFloating(t.Kind):
			if math.IsNaN(a[0].F) || math.IsInf(a[0].F, 0) {
				return column.NullDatum, nil
			}
			return column.I64(saturate(a[0].F * civil.Second)), nil
		case t.Kind == column.Decimal:
			v := new(big.Int).Mul(decimal.Big(a[0].Dec), big.NewInt(civil.Second))
			q, r := new(big.Int).QuoRem(v, decimal.Pow10(int(t.Scale)), new(big.Int))
			if r.Sign() != 0 || !q.IsInt64() {
				return column.NullDatum, errOverflow("timestamp_seconds (rounding necessary)")
			}
			return column.I64(q.Int64()), nil
		}

		v, ok := mulInt(a[0].I, civil.Second)
		if !ok {
			return column.NullDatum, errOverflow("timestamp_seconds")
		}
		return column.I64(v), nil
	}
	return &scalar{name: name, args: b, t: column.Of(column.Timestamp), eval: eval}, nil
}

func errField(what string) *Error {
	return runtimeErr("DATETIME_FIELD_OUT_OF_BOUNDS", "22023", "invalid value for %s; use the try_ form to get NULL instead", what)
}

func evalMakeDate(a []column.Datum) (column.Datum, *Error) {
	if !fieldsInRange(a[0].I, a[1].I, a[2].I) {
		return column.NullDatum, errField("year, month or day")
	}
	return column.I64(civil.Days(a[0].I, int(a[1].I), int(a[2].I))), nil
}

func fieldsInRange(y, m, d int64) bool {
	const maxYear = 5_000_000 // keeps the number of days within the range of a DATE
	validYear := y > -maxYear && y < maxYear
	validMonth := m >= 1 && m <= 12
	validDay := d >= 1 && d <= 31
	return validYear && validMonth && validDay && civil.Valid(y, int(m), int(d))
}

func bindMakeTimestamp(t column.Type, try bool) binder {
	return func(name string, b []Expr) (Expr, error) {
		seconds, err := castArg(name, 5, b[5], column.DecimalType(16, 6))
		if err != nil {
			return nil, err
		}
		b[5] = seconds

		return newZonedScalar(name, b, t, b[6:], func(level int) evalFunc {
			var zone zoneArg
			if len(b) == 7 {
				zone = prepareZone(b[6], level)
			}
			return nullOnError(try, func(a []column.Datum) (column.Datum, *Error) { return makeTimestamp(a, zone) })
		}), nil
	}
}

// makeTimestamp builds a timestamp from the year, month, day, hour, minute, second and an optional zone. The second is
// a decimal with six digits after the point, so its unscaled value is in microseconds.
func makeTimestamp(a []column.Datum, zone zoneArg) (column.Datum, *Error) {
	sec, ok := decimal.Small(a[5].Dec)
	if !ok || !fieldsInRange(a[0].I, a[1].I, a[2].I) {
		return column.NullDatum, errField("year, month or day")
	}
	validHour := a[3].I >= 0 && a[3].I <= 23
	validMinute := a[4].I >= 0 && a[4].I <= 59
	validSecond := sec >= 0 && sec <= civil.Minute // 60 is allowed, and carries into the next minute
	if !validHour || !validMinute || !validSecond {
		return column.NullDatum, errField("hour, minute or second")
	}

	us, ok := microsOf(civil.Days(a[0].I, int(a[1].I), int(a[2].I)), a[3].I*civil.Hour+a[4].I*civil.Minute+sec)
	if !ok {
		return column.NullDatum, errDatetimeOverflow("make_timestamp")
	}
	if len(a) == 7 {
		return zone.shift(us, a[6].S, localToUTC)
	}
	return column.I64(us), nil
}

// bindMakeDT binds make_dt_interval(days, hours, minutes, seconds).
func bindMakeDT(name string, b []Expr) (Expr, error) {
	if len(b) == 4 {
		b[3] = castTo(b[3], column.DecimalType(18, 6))
	}

	units := [3]int64{civil.Day, civil.Hour, civil.Minute}
	eval := func(a []column.Datum) (column.Datum, *Error) {
		v := int64(0)
		for i, d := range a {
			part := int64(0)
			ok := true
			if i == 3 {
				part, ok = decimal.Small(d.Dec)
			} else {
				part, ok = mulInt(d.I, units[i])
			}
			sum, ok2 := intOp('+', v, part)
			if !ok || !ok2 {
				return column.NullDatum, errOverflow(name)
			}
			v = sum
		}
		return column.I64(v), nil
	}
	return &scalar{name: name, args: b, t: column.Of(column.IntervalDT), eval: eval}, nil
}

func bindConvertTimezone(name string, args []Expr) (Expr, error) {
	if len(args) == 2 {
		args = append([]Expr{textLiteral("UTC")}, args...)
	}
	b, err := function{sig: "str str ntz"}.bindArgs(name, args)
	if err != nil {
		return nil, err
	}

	return newZonedScalar(name, b, column.Of(column.TimestampNTZ), b[:2], func(level int) evalFunc {
		from := prepareZone(b[0], level)
		to := prepareZone(b[1], level)
		return func(a []column.Datum) (column.Datum, *Error) {
			utc, err := from.shift(a[2].I, a[0].S, localToUTC)
			if err != nil {
				return utc, err
			}
			return to.shift(utc.I, a[1].S, utcToLocal)
		}
	}), nil
}

// bindUTCShift binds from_utc_timestamp if toLocal is set, and otherwise to_utc_timestamp.
func bindUTCShift(toLocal bool) binder {
	return func(name string, b []Expr) (Expr, error) {
		return newZonedScalar(name, b, column.Of(column.Timestamp), b[1:], func(level int) evalFunc {
			zone := prepareZone(b[1], level)
			return func(a []column.Datum) (column.Datum, *Error) { return zone.shift(a[0].I, a[1].S, toLocal) }
		}), nil
	}
}

// newTextPattern returns a parser of dates or timestamps for a pattern from the options of from_json or from_csv.
func newTextPattern(name, pattern string, k column.Kind) (func(string) (column.Datum, bool, *Error), error) {
	p, err := compileParsePattern(pattern)
	if err != nil {
		return nil, analysisErr(err.Condition, err.SQLState, "%s: %s", name, err.Message)
	}
	return func(s string) (column.Datum, bool, *Error) {
		us, ok := p.parse(s, true /* zoned */)
		if k == column.Date {
			us = civil.FloorDiv(us, civil.Day)
		}
		return column.I64(us), ok, nil
	}, nil
}

// patternWriter returns a formatter of dates or timestamps for a pattern, for to_json and to_csv.
func patternWriter(name, pattern string, t column.Type) (func(column.Datum) (string, *Error), error) {
	p, err := compileDatePattern(pattern)
	if err != nil {
		return nil, analysisErr(err.Condition, err.SQLState, "%s: %s", name, err.Message)
	}
	return func(d column.Datum) (string, *Error) {
		us := d.I
		if t.Kind == column.Date {
			var ok bool
			if us, ok = microsOf(d.I, 0); !ok {
				return "", errDatetimeOverflow("the date is out of range")
			}
		}
		return p.format(us)
	}, nil
}
