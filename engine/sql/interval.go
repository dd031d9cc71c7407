package sql

import (
	"fmt"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/column/text"
)

const (
	microsPerSecond = 1_000_000
	microsPerMinute = 60 * microsPerSecond
	microsPerHour   = 60 * microsPerMinute
	microsPerDay    = 24 * microsPerHour
)

// multiUnits is the word set of the units in INTERVAL 1 DAY 2 HOURS, which Spark calls the multi-unit syntax.
const multiUnits = " MICROSECOND MICROSECONDS MILLISECOND MILLISECONDS SECOND SECONDS MINUTE MINUTES HOUR HOURS" +
	" DAY DAYS WEEK WEEKS MONTH MONTHS YEAR YEARS NANOSECOND NANOSECONDS "

// atInterval reports whether the current token, INTERVAL, begins a literal and is not a name.
func (p *parser) atInterval() bool {
	v := p.ahead(1)
	unit := p.ahead(2)
	if v.op("-") || v.op("+") {
		v = unit
		unit = p.ahead(3)
		return (v.kind == tNumber || v.kind == tString) && unit.isOneOf(multiUnits)
	}
	return v.kind == tString || v.kind == tNumber
}

// interval parses INTERVAL '1 day 2 hours', INTERVAL 1 DAY 2 HOURS and INTERVAL '1 02:03:04' DAY TO SECOND.
func (p *parser) interval() *Interval {
	iv := &Interval{Pos: p.take().pos}
	if t := p.peek(); t.kind == tString && !p.ahead(1).isOneOf(multiUnits) {
		p.i++
		p.wholeInterval(iv, t)
		return iv
	}

	t, sign := p.intervalValue()
	if p.peek().kind == tWord && p.ahead(1).is("TO") {
		p.unitToUnit(iv, t, sign)
		return iv
	}

	p.multiUnit(iv, t, sign)
	for p.atIntervalValue() {
		t, sign = p.intervalValue()
		if p.ahead(1).is("TO") {
			p.badInterval(t.pos, "a range such as DAY TO SECOND cannot be combined with other units")
		}
		p.multiUnit(iv, t, sign)
	}
	p.finishInterval(iv)
	return iv
}

// atIntervalValue reports whether another value and unit follow.
func (p *parser) atIntervalValue() bool {
	v := p.peek()
	unit := p.ahead(1)
	// A sign is an operator, as in INTERVAL 1 DAY - 2, unless a unit follows the value.
	if v.op("-") || v.op("+") {
		v = unit
		unit = p.ahead(2)
	}
	return v.isIntervalValue() && unit.isOneOf(multiUnits)
}

// isIntervalValue reports whether the token is a string, or a number without suffix and exponent.
func (t *token) isIntervalValue() bool {
	return t.kind == tString || (t.kind == tNumber && t.suffix == "" && !t.exp)
}

// intervalValue parses an optional sign and a number or string. sign is -1 or 1.
func (p *parser) intervalValue() (t *token, sign int) {
	sign = 1
	if p.acceptOp("-") {
		sign = -1
	} else {
		p.acceptOp("+")
	}

	t = p.peek()
	if !t.isIntervalValue() {
		p.unexpected("a number or string after INTERVAL")
	}
	p.i++
	return t, sign
}

// multiUnit parses the unit after the value t, and adds that amount to iv.
func (p *parser) multiUnit(iv *Interval, t *token, sign int) {
	u := p.peek()
	if !u.isOneOf(multiUnits) {
		p.unexpected("a unit such as SECONDS, MINUTES, HOURS or DAYS")
	}
	p.i++

	text := strings.TrimSpace(t.val)
	if strings.ContainsFunc(text, func(r rune) bool { return (r >= 'a' && r <= 'z') || (r >= 'A' && r <= 'Z') }) {
		p.badInterval(t.pos, "'"+clip(t.val)+"' "+strings.ToUpper(u.val)+" names a unit twice")
	}

	if strings.HasPrefix(text, "-") {
		text = text[1:]
		sign = -sign
	} else {
		text = strings.TrimPrefix(text, "+")
	}

	if err := iv.add(text, sign, u.val); err != nil {
		p.badInterval(t.pos, err.Error())
	}
}

// wholeInterval parses the string t of INTERVAL '1 day -2 hours', which has both the values and the units.
func (p *parser) wholeInterval(iv *Interval, t *token) {
	words := strings.Fields(t.val)
	if len(words) > 0 && strings.EqualFold(words[0], "interval") {
		words = words[1:]
	}
	if len(words) == 0 {
		p.badInterval(t.pos, "an interval without a value")
	}

	for len(words) > 0 {
		sign := 1
		text := words[0]
		if text[0] == '-' || text[0] == '+' {
			if text[0] == '-' {
				sign = -1
			}
			text = text[1:]
			if text == "" && len(words) > 1 {
				words = words[1:]
				text = words[0]
			}
		}

		if len(words) < 2 {
			if p.peek().kind == tWord { // INTERVAL '3' FORTNIGHT
				p.unexpected("a unit such as SECONDS, MINUTES, HOURS or DAYS")
			}
			p.badInterval(t.pos, "'"+clip(t.val)+"' has a value without a unit")
		}

		if err := iv.add(text, sign, words[1]); err != nil {
			p.badInterval(t.pos, err.Error())
		}
		words = words[2:]
	}
	p.finishInterval(iv)
}

// intervalOverflow ends the message of an overflow. badInterval recognizes that error by it.
const intervalOverflow = " overflows an interval"

func (p *parser) badInterval(pos Pos, msg string) {
	if strings.HasSuffix(msg, intervalOverflow) {
		p.failAt(pos, "INTERVAL_ARITHMETIC_OVERFLOW.WITHOUT_SUGGESTION", "22015", msg, "")
	}
	p.failAt(pos, "INVALID_INTERVAL_FORMAT", "22006", msg,
		"write for example INTERVAL 10 SECONDS or INTERVAL '1 02:03:04' DAY TO SECOND")
}

// finishInterval sets iv.YearMonth. It refuses to mix months with days, because months differ in length.
func (p *parser) finishInterval(iv *Interval) {
	year := isYearMonthField(iv.From)
	day := !isYearMonthField(iv.To)
	if year && day {
		p.badInterval(iv.Pos, "an interval has either years and months, or days and smaller units")
	}
	iv.YearMonth = year
}

// fieldIndex returns the index of a field in intervalFields, or -1.
func fieldIndex(f string) int { return slices.Index(intervalFields, f) }

// isYearMonthField reports whether a field comes before DAY, and so is counted in months.
func isYearMonthField(f string) bool { return fieldIndex(f) < fieldIndex("DAY") }

// unitSizes maps each unit to the interval field that it belongs to, and to its size in months or µs.
var unitSizes = map[string]struct {
	field string
	size  int64
}{
	"YEAR":        {"YEAR", 12},
	"MONTH":       {"MONTH", 1},
	"WEEK":        {"DAY", 7 * microsPerDay},
	"DAY":         {"DAY", microsPerDay},
	"HOUR":        {"HOUR", microsPerHour},
	"MINUTE":      {"MINUTE", microsPerMinute},
	"SECOND":      {"SECOND", microsPerSecond},
	"MILLISECOND": {"SECOND", 1000},
	"MICROSECOND": {"SECOND", 1},
}

// add adds sign × value × unit to the interval. Only seconds may have a fraction.
func (iv *Interval) add(value string, sign int, unit string) error {
	unit = strings.TrimSuffix(strings.ToUpper(unit), "S")

	whole, frac, dot := strings.Cut(value, ".")
	if dot && unit != "SECOND" {
		return fmt.Errorf("'%s': only seconds take a fraction, not the unit %s", clip(value), clip(unit))
	}
	if whole == "" && frac != "" {
		whole = "0"
	}

	n, err := strconv.ParseInt(whole, 10, 64)
	if err != nil || whole[0] == '-' || whole[0] == '+' {
		return fmt.Errorf("'%s' is not a number for an interval", clip(value))
	}

	u, ok := unitSizes[unit]
	if !ok {
		return fmt.Errorf("there is no interval unit %s", clip(unit))
	}
	iv.widen(u.field)

	sum := &iv.Micros
	limit := int64(math.MaxInt64)
	if isYearMonthField(u.field) {
		sum = &iv.Months
		limit = math.MaxInt32
	}

	micros, err := fraction(frac)
	if err != nil {
		return err
	}

	if !accumulate(sum, n, u.size, int64(sign), limit) || !accumulate(sum, micros, 1, int64(sign), limit) {
		return fmt.Errorf("'%s %s'"+intervalOverflow, clip(value), unit)
	}
	return nil
}

// widen extends From and To so that they cover the field.
func (iv *Interval) widen(field string) {
	if iv.From == "" || fieldIndex(field) < fieldIndex(iv.From) {
		iv.From = field
	}
	if iv.To == "" || fieldIndex(field) > fieldIndex(iv.To) {
		iv.To = field
	}
}

// accumulate adds sign × n × factor to sum. It reports false if the result lies outside -limit-1 to limit. n and factor
// must not be negative.
func accumulate(sum *int64, n, factor, sign, limit int64) bool {
	if factor > 0 && n > limit/factor {
		return false
	}

	d := sign * n * factor
	s := *sum + d
	wrapped := (d > 0 && s < *sum) || (d < 0 && s > *sum)
	if wrapped || s > limit || s < -limit-1 {
		return false
	}
	*sum = s
	return true
}

// fraction converts up to nine digits after the decimal point to microseconds, and truncates the rest.
func fraction(digits string) (int64, error) {
	if digits == "" {
		return 0, nil
	}
	if len(digits) > 9 || strings.Trim(digits, "0123456789") != "" {
		return 0, fmt.Errorf("'.%s': a fraction of a second has 1 to 9 digits", clip(digits))
	}
	return strconv.ParseInt((digits + "000000")[:6], 10, 64)
}

// unitToUnit parses the fields after the string t in '1-2' YEAR TO MONTH or '1 02:03:04.5' DAY TO SECOND, and converts
// t.
func (p *parser) unitToUnit(iv *Interval, t *token, sign int) {
	if t.kind != tString {
		p.badInterval(t.pos, "the value before "+strings.ToUpper(p.peek().val)+" TO … must be a string")
	}

	n := TypeName{}
	p.intervalType(&n)
	if n.From == n.To || fieldIndex(n.From) < 0 {
		p.badInterval(t.pos, "there is no interval "+n.From+" TO "+n.To)
	}

	iv.From = n.From
	iv.To = n.To
	iv.YearMonth = isYearMonthField(n.From)
	if iv.YearMonth && n.From != "YEAR" {
		p.badInterval(t.pos, "there is no interval "+n.From+" TO "+n.To)
	}

	value := strings.TrimSpace(t.val)
	if rest, ok := strings.CutPrefix(value, "-"); ok {
		value = rest
		sign = -sign
	} else {
		value = strings.TrimPrefix(value, "+")
	}

	from, to := iv.Fields()
	v, ok := IntervalParts(value, from, to, sign < 0)
	if !ok {
		p.badInterval(t.pos, "'"+clip(t.val)+"' is not an interval "+n.From+" TO "+n.To)
	}

	iv.Micros = v
	if iv.YearMonth {
		iv.Months = v
		iv.Micros = 0
	}
}

// fieldSteps has, for each of intervalFields, how many of it make one of the field before, such as 24 for HOUR.
var fieldSteps = [...]int64{0, 12, 0, 24, 60, 60}

// IntervalParts converts the text of an interval with the fields from to to, such as 1-2 or 1 02:03:04.5, to months or
// microseconds. It reports false if the text is malformed or out of range.
func IntervalParts(s string, from, to uint8, negative bool) (int64, bool) {
	sum := new(big.Int)
	for f := from; f <= to; f++ {
		if f > from {
			var ok bool
			if s, ok = strings.CutPrefix(s, text.FieldSeparators[f]); !ok {
				return 0, false
			}
		}
		n, ok := fieldDigits(&s, f == from, fieldSteps[f])
		if !ok {
			return 0, false
		}
		sum.Add(sum, n.Mul(n, big.NewInt(column.FieldSize(f))))
	}

	if to == column.FieldSecond {
		us, ok := fractionDigits(&s)
		if !ok {
			return 0, false
		}
		sum.Add(sum, big.NewInt(us))
	}

	if negative {
		sum.Neg(sum)
	}
	v := sum.Int64()
	inRange := sum.IsInt64() && (to > column.FieldMonth || v == int64(int32(v)))
	return v, s == "" && inRange
}

// fieldDigits consumes the digits of one field from s. Unless the field is the first, its value must be less than
// below.
func fieldDigits(s *string, first bool, below int64) (*big.Int, bool) {
	n := 0
	for n < len(*s) && (*s)[n] >= '0' && (*s)[n] <= '9' {
		n++
	}
	if n == 0 || n > 20 || (!first && n > 2) {
		return nil, false
	}

	v, ok := new(big.Int).SetString((*s)[:n], 10)
	*s = (*s)[n:]
	return v, ok && (first || v.Int64() < below)
}

// fractionDigits consumes an optional fraction such as .123456789 from s, and returns it truncated to microseconds.
func fractionDigits(s *string) (int64, bool) {
	rest, ok := strings.CutPrefix(*s, ".")
	if !ok {
		return 0, true
	}

	us := int64(0)
	n := 0
	for n < len(rest) && rest[n] >= '0' && rest[n] <= '9' {
		if n < 6 {
			us = us*10 + int64(rest[n]-'0')
		}
		n++
	}
	for i := n; i < 6; i++ {
		us *= 10
	}
	*s = rest[n:]
	return us, n >= 1 && n <= 9
}
