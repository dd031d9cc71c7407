// Package civil converts between days since 1970-01-01 and the year, month and day of the proleptic Gregorian calendar.
//
// It matches Spark's calendar for every int64, and knows nothing about time zones or clocks.
package civil

// Units of a timestamp, in microseconds.
const (
	Second = 1_000_000
	Minute = 60 * Second
	Hour   = 60 * Minute
	Day    = 24 * Hour
)

// FloorDivMod divides and rounds down, so that the remainder is never negative. b must be positive.
func FloorDivMod(a, b int64) (q, r int64) {
	q = a / b
	r = a % b
	if r < 0 {
		q--
		r += b
	}
	return q, r
}

// FloorDiv is the quotient of FloorDivMod.
func FloorDiv(a, b int64) int64 {
	q, _ := FloorDivMod(a, b)
	return q
}

// The calendar repeats after an era of 400 years. The calculations count years from March, so that the leap day is the
// last day of its year.
const (
	days400 = 146_097
	toMarch = 719_468 // days from 0000-03-01 to 1970-01-01
)

// Date converts days since 1970-01-01 to a year, month and day.
func Date(days int64) (y int64, m, d int) {
	// doe is the day of the era, yoe the year of the era, doy the day of the year, and mp the month counted from March.
	// All of them start at 0.
	era, doe := FloorDivMod(days+toMarch, days400)
	// Remove the leap days before dividing by 365: one after every 1460 days, but none after every 36524, and yet one
	// on the last day of the era.
	yoe := (doe - doe/1460 + doe/36524 - doe/146096) / 365
	doy := doe - (365*yoe + yoe/4 - yoe/100)
	// From March on, the lengths of the months repeat as 31, 30, 31, 30, 31, which is 153 days in 5 months. So month mp
	// begins on day (153*mp+2)/5.
	mp := (5*doy + 2) / 153
	d = int(doy - (153*mp+2)/5 + 1)

	// Convert to a year that starts in January.
	m = int(mp) + 3
	if m > 12 {
		m -= 12
	}
	y = yoe + era*400
	if m <= 2 {
		y++
	}
	return y, m, d
}

// Days is the inverse of Date, which explains the variables and the formulas.
func Days(y int64, m, d int) int64 {
	if m <= 2 {
		y--
	}
	era, yoe := FloorDivMod(y, 400)
	mp := (m + 9) % 12
	doy := (153*mp+2)/5 + d - 1
	doe := yoe*365 + yoe/4 - yoe/100 + int64(doy)
	return era*days400 + doe - toMarch
}

// Leap reports whether y is a leap year.
func Leap(y int64) bool { return y%4 == 0 && (y%100 != 0 || y%400 == 0) }

// MonthDays returns the number of days in a month.
func MonthDays(y int64, m int) int {
	switch m {
	case 2:
		if Leap(y) {
			return 29
		}
		return 28
	case 4, 6, 9, 11:
		return 30
	}
	return 31
}

// Valid reports whether the date exists.
func Valid(y int64, m, d int) bool { return m >= 1 && m <= 12 && d >= 1 && d <= MonthDays(y, m) }
