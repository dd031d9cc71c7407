package expr

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"signalbox/engine/column"
	"signalbox/internal/civil"
	zonedb "signalbox/internal/zone"
)

// This file formats and parses times by patterns such as yyyy-MM-dd HH:mm:ss, and resolves time zone arguments. The
// letters are those of java.time, and the length of a run selects the form: M is 7, MM is 07, MMM is Jul and MMMM is
// July. The less common letters are:
//
//   - G is the era, L the month, Q and q the quarter, D the day of the year, and E the name of the weekday.
//   - F is the day within the 7-day blocks of the month.
//   - The hour is H (0-23), k (1-24), K (0-11) or h (1-12). a is AM or PM, and S the fraction of a second.
//   - V and z are the name of the zone, and O, X, x and Z its offset.

// patternPart is a run of one letter of a date-time pattern, or a literal.
type patternPart struct {
	letter byte   // 0 for a literal; '[' and ']' enclose an optional section
	n      int    // the length of the run
	text   string // the literal
}

// datePattern is a compiled java.time.format.DateTimeFormatter pattern, as Spark accepts it.
type datePattern []patternPart

// patternLimits is the longest allowed run of each letter. Letters that are not listed are refused.
var patternLimits = map[byte]int{
	'G': 4, 'y': 6, 'M': 4, 'L': 4, 'd': 2, 'D': 3, 'Q': 4, 'q': 4, 'E': 4, 'F': 1, // date
	'a': 1, 'h': 2, 'K': 2, 'k': 2, 'H': 2, 'm': 2, 's': 2, 'S': 9, // time of day
	'V': 2, 'z': 4, 'O': 4, 'X': 5, 'x': 5, 'Z': 5, // zone
}

func compileDatePattern(p string) (datePattern, *Error) {
	var out datePattern
	for i := 0; i < len(p); {
		c := p[i]
		switch {
		case c == '\'':
			text, n, ok := quotedText(p[i:])
			if !ok {
				return nil, errPattern(p, "a quote is not closed")
			}
			out = append(out, patternPart{text: text})
			i += n
		case isASCIILetter(c):
			n := 1
			for i+n < len(p) && p[i+n] == c {
				n++
			}

			most, ok := patternLimits[c]
			if strings.IndexByte("YwWec", c) >= 0 {
				return nil, runtimeErr("INCONSISTENT_BEHAVIOR_CROSS_VERSION.DATETIME_WEEK_BASED_PATTERN", "42K0B",
					"the pattern %q uses the week-based letter %c, which is not supported; "+
						"a date is yyyy-MM-dd HH:mm:ss, a week weekofyear(time)",
					clip(p), c)
			}
			badZoneLength := (c == 'V' && n != 2) || (c == 'O' && n != 1 && n != 4)
			if !ok || n > most || badZoneLength {
				return nil, errPattern(p, "too many or unknown letters "+p[i:i+n])
			}

			out = append(out, patternPart{letter: c, n: n})
			i += n
		case c == '[' || c == ']':
			out = append(out, patternPart{letter: c})
			i++
		case c == '{' || c == '}' || c == '#':
			return nil, errPattern(p, "the character "+string(c)+" is reserved")
		default:
			_, n := utf8.DecodeRuneInString(p[i:])
			out = append(out, patternPart{text: p[i : i+n]})
			i += n
		}
	}
	return out, nil
}

// uncorrectedPattern returns a pattern that means what p meant before feature.CorrectedFunctions, when each byte of an
// unquoted character was taken for a character of its own.
func uncorrectedPattern(p string) string {
	var b strings.Builder
	quoted := false
	for _, c := range []byte(p) {
		if c == '\'' {
			quoted = !quoted
		}
		if quoted {
			b.WriteByte(c)
		} else {
			b.WriteRune(rune(c))
		}
	}
	return b.String()
}

// newPatternCall builds a call whose second argument is a date-time pattern. eval returns its implementation for the
// patterns that compile gives.
func newPatternCall(name string, args []Expr, t column.Type,
	compile func(string) (datePattern, *Error), eval func(*prepared[datePattern]) evalFunc) *scalar {
	call := &scalar{name: name, args: args, t: t, eval: eval(prepare(args[1], compile))}
	if d, constant := Constant(Fold(args[1])); constant && uncorrectedPattern(d.S) == d.S {
		return call
	}

	compileUncorrected := func(p string) (datePattern, *Error) {
		// An error must quote the pattern as it was written.
		if _, err := compile(p); err != nil {
			return nil, err
		}
		return compile(uncorrectedPattern(p))
	}
	call.uncorrected = &scalar{eval: eval(prepare(args[1], compileUncorrected))}
	return call
}

// errPattern builds the error for an invalid pattern. Spark uses a different condition for patterns that its older
// formatter, java.text.SimpleDateFormat, would have accepted.
func errPattern(p, why string) *Error {
	if readByOldFormatter(p) {
		return runtimeErr("INCONSISTENT_BEHAVIOR_CROSS_VERSION.DATETIME_PATTERN_RECOGNITION", "42K0B",
			"the date-time pattern %q is not valid: %s", clip(p), why)
	}
	return runtimeErr("INVALID_DATETIME_PATTERN", "22007", "the date-time pattern %q is not valid: %s", clip(p), why)
}

// readByOldFormatter reports whether java.text.SimpleDateFormat accepts the pattern.
func readByOldFormatter(p string) bool {
	quoted := false
	for i := range len(p) {
		c := p[i]
		switch {
		case c == '\'':
			quoted = !quoted
		case !quoted && isASCIILetter(c) && strings.IndexByte("GyYMLwWdDFEuaHkKhmsSzZX", c) < 0:
			return false
		}
	}
	return !quoted && !strings.Contains(p, "XXXX")
}

// quotedText parses the quoted literal at the start of s, in which two consecutive quotes stand for one. n is the
// number of bytes read.
func quotedText(s string) (text string, n int, ok bool) {
	var b strings.Builder
	for i := 1; i < len(s); i++ {
		if s[i] != '\'' {
			b.WriteByte(s[i])
			continue
		}
		if i+1 < len(s) && s[i+1] == '\'' {
			b.WriteByte('\'')
			i++
			continue
		}

		// This is the closing quote. An empty literal stands for a quote.
		if i == 1 {
			return "'", 2, true
		}
		return b.String(), i + 1, true
	}
	return "", 0, false
}

var monthNames = [12]string{
	"January", "February", "March", "April", "May", "June",
	"July", "August", "September", "October", "November", "December",
}

var dayNames = [7]string{"Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"}

// weekdayOf returns 0 for Monday … 6 for Sunday.
func weekdayOf(days int64) int {
	_, r := civil.FloorDivMod(days+3, 7)
	return int(r)
}

func yearDay(days int64) int {
	y, _, _ := civil.Date(days)
	return int(days-civil.Days(y, 1, 1)) + 1
}

// period returns the length in µs of the periods within which the formatted timestamp does not change. It returns 0 if
// the pattern shows fractions of a second.
func (p datePattern) period() int64 {
	period := int64(civil.Day)
	for _, part := range p {
		switch part.letter {
		case 'a', 'h', 'K', 'k', 'H':
			period = min(period, civil.Hour)
		case 'm':
			period = min(period, civil.Minute)
		case 's':
			period = min(period, civil.Second)
		case 'S':
			return 0
		}
	}
	return period
}

// format renders a timestamp (UTC).
func (p datePattern) format(us int64) (string, *Error) {
	days, rest := civil.FloorDivMod(us, civil.Day)
	y, m, d := civil.Date(days)

	var b strings.Builder
	b.Grow(32)
	for _, part := range p {
		if part.letter == 0 {
			b.WriteString(part.text)
			continue
		}
		if err := part.format(&b, y, m, d, days, rest); err != nil {
			return "", err
		}
	}
	return b.String(), nil
}

// writePadded writes a number that is not negative with at least width digits.
func writePadded(b *strings.Builder, v int64, width int) {
	var buf [20]byte
	digits := strconv.AppendInt(buf[:0], v, 10)
	for range width - len(digits) {
		b.WriteByte('0')
	}
	b.Write(digits)
}

// format writes one field of a timestamp. y, m and d are its date, days is that date in days since 1970, and rest is
// the time of day in µs.
func (p patternPart) format(b *strings.Builder, y int64, m, d int, days, rest int64) *Error {
	hour := int(rest / civil.Hour)
	num := func(v int) { writePadded(b, int64(v), p.n) }

	switch p.letter {
	case '[', ']':
	case 'G':
		era := [2]string{"AD", "Anno Domini"}
		if y <= 0 {
			era = [2]string{"BC", "Before Christ"}
		}
		b.WriteString(era[p.n/4])
	case 'y', 'u':
		p.formatYear(b, y)
	case 'M', 'L':
		switch {
		case p.n <= 2:
			num(m)
		case p.n == 3:
			b.WriteString(monthNames[m-1][:3])
		default:
			b.WriteString(monthNames[m-1])
		}
	case 'd':
		num(d)
	case 'D':
		if doy := yearDay(days); p.n == 2 && doy > 99 {
			return errPattern("DD", "the day of the year has three digits")
		}
		num(yearDay(days))
	case 'F':
		num((d-1)%7 + 1)
	case 'Q', 'q':
		q := (m + 2) / 3
		switch p.n {
		case 1, 2:
			num(q)
		case 3:
			b.WriteByte('Q')
			writePadded(b, int64(q), 1)
		default:
			b.WriteString([4]string{"1st", "2nd", "3rd", "4th"}[q-1] + " quarter")
		}
	case 'E':
		name := dayNames[weekdayOf(days)]
		if p.n < 4 {
			name = name[:3]
		}
		b.WriteString(name)
	case 'a':
		b.WriteString([2]string{"AM", "PM"}[hour/12])
	case 'h':
		num((hour+11)%12 + 1)
	case 'K':
		num(hour % 12)
	case 'k':
		num((hour+23)%24 + 1)
	case 'H':
		num(hour)
	case 'm':
		num(int(rest / civil.Minute % 60))
	case 's':
		num(int(rest / civil.Second % 60))
	case 'S':
		// Write the first p.n of the nine digits of the nanoseconds.
		writePadded(b, rest%civil.Second*1000/int64(math.Pow10(9-p.n)), p.n)
	default:
		p.formatZone(b)
	}
	return nil
}

func (p patternPart) formatYear(b *strings.Builder, y int64) {
	switch {
	case p.n == 2:
		_, r := civil.FloorDivMod(y, 100)
		writePadded(b, r, 2)
	case y < 0:
		b.WriteByte('-')
		writePadded(b, -y, p.n)
	default:
		if p.n >= 4 && float64(y) >= math.Pow10(p.n) {
			b.WriteByte('+')
		}
		writePadded(b, y, p.n)
	}
}

// formatZone renders UTC, the only session time zone.
func (p patternPart) formatZone(b *strings.Builder) {
	switch p.letter {
	case 'V':
		b.WriteString("UTC")
	case 'z':
		if p.n == 4 {
			b.WriteString("Coordinated Universal Time")
		} else {
			b.WriteString("UTC")
		}
	case 'O':
		b.WriteString("GMT")
	case 'X':
		b.WriteByte('Z')
	case 'x':
		b.WriteString([6]string{"", "+00", "+0000", "+00:00", "+0000", "+00:00"}[p.n])
	case 'Z':
		b.WriteString([6]string{"", "+0000", "+0000", "+0000", "GMT", "Z"}[p.n])
	}
}

// parsedTime collects the fields of a string while it is parsed.
type parsedTime struct {
	year       int64
	month, day int
	yday       int // the day of the year, or 0 if not given

	hour    int // 0 to 23, or -1 if not given
	clock12 int // the hour on a 12-hour clock, 0 to 11, or -1 if not given
	half    int // 0 for AM, 1 for PM, or -1 if not given

	minute, second int
	micros         int64

	offset int64  // from UTC, in µs
	zone   string // a region, whose offset resolve looks up
	zoned  bool   // the string has an offset or a region
}

// parse reads a string that must match the pattern completely, and returns microseconds. If zoned is false, an offset
// or region in the string is ignored.
func (p datePattern) parse(s string, zoned bool) (us int64, ok bool) {
	t := parsedTime{year: 1970, month: 1, day: 1, hour: -1, clock12: -1, half: -1}
	rest, ok := p.scan(s, &t)
	if !ok || rest != "" {
		return 0, false
	}
	return t.resolve(zoned)
}

// scan matches the pattern against the start of s, stores the fields in t, and returns the remaining input.
func (p datePattern) scan(s string, t *parsedTime) (string, bool) {
	for i := 0; i < len(p); i++ {
		part := p[i]
		switch part.letter {
		case ']':
			continue
		case '[':
			// An optional section that does not match consumes nothing and sets no field.
			end := p.closing(i)
			saved := *t
			rest, ok := p[i+1:end].scan(s, t)
			if ok {
				s = rest
			} else {
				*t = saved
			}
			i = end
			continue
		case 0:
			if len(s) < len(part.text) || !strings.EqualFold(s[:len(part.text)], part.text) {
				return s, false
			}
			s = s[len(part.text):]
			continue
		}

		n, ok := part.read(s, t, p.adjacent(i))
		if !ok {
			return s, false
		}
		s = s[n:]
	}
	return s, true
}

// closing returns the index of the bracket that closes the one at i, or len(p) if there is none.
func (p datePattern) closing(i int) int {
	depth := 0
	for j := i; j < len(p); j++ {
		switch p[j].letter {
		case '[':
			depth++
		case ']':
			depth--
			if depth == 0 {
				return j
			}
		}
	}
	return len(p)
}

// adjacent reports whether a numeric field directly follows part i. Part i must then take exactly as many digits as it
// has letters.
func (p datePattern) adjacent(i int) bool {
	if i+1 >= len(p) {
		return false
	}
	next := p[i+1]
	isMonthName := (next.letter == 'M' || next.letter == 'L') && next.n > 2
	return strings.IndexByte("yuMLdDhKkHmsSQq", next.letter) >= 0 && next.letter != 0 && !isMonthName
}

// read parses one field at the start of s into t, and returns the number of bytes read.
func (p patternPart) read(s string, t *parsedTime, adjacent bool) (int, bool) {
	switch p.letter {
	case 'y', 'u':
		return p.readYear(s, t, adjacent)
	case 'M', 'L':
		if p.n > 2 {
			return readName(s, monthNames[:], p.n == 3, func(i int) { t.month = i + 1 })
		}
	case 'E':
		return readName(s, dayNames[:], p.n < 4, func(int) {})
	case 'G':
		return readName(s, []string{"AD"}, false, func(int) {})
	case 'a':
		return readName(s, []string{"AM", "PM"}, false, func(i int) { t.half = i })
	case 'S':
		v, n := digitsAt(s, p.n)
		if n == 0 || (adjacent && n != p.n) {
			return 0, false
		}
		for i := n; i < 9; i++ {
			v *= 10
		}
		t.micros = v / 1000
		return n, true
	case 'V', 'z', 'O', 'X', 'x', 'Z':
		return readZone(s, t)
	}

	// All other fields are plain numbers.
	most := max(p.n, 2)
	if p.letter == 'D' {
		most = 3
	}
	if p.n > 1 || adjacent {
		most = p.n
	}
	v, n := digitsAt(s, most)
	if n < p.n {
		return 0, false
	}
	return n, t.set(p.letter, int(v))
}

// readYear is read for the year. A year of two letters is in the range 2000 to 2099.
func (p patternPart) readYear(s string, t *parsedTime, adjacent bool) (int, bool) {
	sign := 0 // the length of the sign in bytes
	if p.n != 2 && s != "" && (s[0] == '-' || (s[0] == '+' && p.n >= 4)) {
		sign = 1
	}
	most := 9
	if p.n == 2 || (adjacent && sign == 0) {
		most = p.n
	}

	v, n := digitsAt(s[sign:], most)
	// With four or more letters, a year that has more digits than letters needs a sign, as formatYear writes it.
	if n < p.n || (sign == 0 && p.n >= 4 && n > p.n) {
		return 0, false
	}

	if p.n == 2 {
		v += 2000
	}
	if sign == 1 && s[0] == '-' {
		v = -v
	}
	t.year = v
	return n + sign, true
}

// set stores the value of a numeric field, and reports whether it is in range. The field is the minute unless the
// letter selects another.
func (t *parsedTime) set(letter byte, v int) bool {
	lo, hi := 0, 59
	at := &t.minute
	switch letter {
	case 'M', 'L':
		at = &t.month
		lo = 1
		hi = 12
	case 'd':
		at = &t.day
		lo = 1
		hi = 31
	case 'D':
		at = &t.yday
		lo = 1
		hi = 366
	case 'H':
		at = &t.hour
		hi = 23
	case 'k':
		at = &t.hour
		// The hours are 1 to 24, where 24 is midnight. Adding 99 moves any other value out of range.
		v = v%24 + b2int(v == 0 || v > 24)*99
		lo, hi = 0, 23
	case 'h':
		if v < 1 || v > 12 {
			return false
		}
		at = &t.clock12
		v = v % 12
		hi = 11
	case 'K':
		at = &t.clock12
		hi = 11
	case 's':
		at = &t.second
	case 'Q', 'q', 'F':
		var ignored int
		at = &ignored
		lo = 1
		hi = 7
	}

	*at = v
	return v >= lo && v <= hi
}

func b2int(v bool) int { return int(b2i(v)) }

// readName matches one of the names at the start of s, ignoring case, and passes its index to found. With short, only
// the first three letters of each name are matched.
func readName(s string, names []string, short bool, found func(i int)) (int, bool) {
	for i, n := range names {
		if short {
			n = n[:3]
		}
		if len(s) >= len(n) && strings.EqualFold(s[:len(n)], n) {
			found(i)
			return len(n), true
		}
	}
	return 0, false
}

// readZone parses the longest prefix of s that is an offset or a region.
func readZone(s string, t *parsedTime) (int, bool) {
	n := 0
	for n < len(s) && isZoneChar(s[n]) {
		n++
	}

	for ; n > 0; n-- {
		if off, ok := fixedOffset(s[:n]); ok {
			t.offset = off
			t.zoned = true
			return n, true
		}
		if _, ok := location(s[:n], newestLevel); ok {
			t.zone = s[:n]
			t.zoned = true
			return n, true
		}
	}
	return 0, false
}

// isZoneChar reports whether c can occur in an offset or in the name of a region.
func isZoneChar(c byte) bool {
	switch c {
	case '+', '-', ':', '/', '_':
		return true
	}
	return isDigit(c) || isASCIILetter(c)
}

// resolve combines the fields into microseconds since 1970. If zoned is set, it converts from the parsed zone to UTC.
func (t *parsedTime) resolve(zoned bool) (int64, bool) {
	days := civil.Days(t.year, t.month, t.day)
	if t.yday > 0 {
		days = civil.Days(t.year, 1, 1) + int64(t.yday) - 1
		if t.yday == 366 && !civil.Leap(t.year) {
			return 0, false
		}
	} else if !civil.Valid(t.year, t.month, t.day) {
		return 0, false
	}

	hour := max(t.hour, 0)
	if t.hour < 0 && t.clock12 >= 0 {
		hour = t.clock12
		if t.half == 1 {
			hour += 12
		}
	}

	rest := int64(hour)*civil.Hour + int64(t.minute)*civil.Minute + int64(t.second)*civil.Second + t.micros
	us, ok := microsOf(days, rest)
	if !ok {
		return 0, false
	}

	if !zoned {
		return us, true
	}
	if t.zone != "" {
		off, ok := zoneOffset(t.zone, us)
		if !ok {
			return 0, false
		}
		t.offset = off
	}
	return intOp('-', us, t.offset)
}

// compileParsePattern is compileDatePattern for parsing. It refuses the letters that Spark can only format.
func compileParsePattern(text string) (datePattern, *Error) {
	p, err := compileDatePattern(text)
	for _, part := range p {
		if part.letter != 0 && strings.IndexByte("EFqQ", part.letter) >= 0 {
			return nil, errPattern(text, "texts cannot be read by the letter "+string(part.letter))
		}
	}
	return p, err
}

// zoneArg resolves the time zone argument of a call, only once if it is a constant.
type zoneArg struct{ *prepared[*time.Location] }

// prepareZone returns the zoneArg for e, which uses the time zone data of the given feature level.
func prepareZone(e Expr, level int) zoneArg {
	return zoneArg{prepare(e, func(zone string) (*time.Location, *Error) {
		loc, ok := location(strings.TrimSpace(zone), level)
		if !ok {
			return nil, runtimeErr("INVALID_TIMEZONE", "22009",
				"the time zone %q is not known; write a region such as Europe/Helsinki or an offset such as +02:00", clip(zone))
		}
		return loc, nil
	})}
}

// newZonedScalar builds a function that has the time zones zones among its arguments. eval returns its implementation
// for a feature level. Older levels get implementations of their own if a zone is not constant, or if its data differs
// between levels.
func newZonedScalar(name string, args []Expr, t column.Type, zones []Expr, eval func(level int) evalFunc) Expr {
	s := &scalar{name: name, args: args, t: t, eval: eval(newestLevel)}

	mayDiffer := func(e Expr) bool {
		d, ok := Constant(Fold(e))
		return !ok || zonedb.Differs(strings.TrimSpace(d.S))
	}
	if slices.ContainsFunc(zones, mayDiffer) {
		for level := range zonedb.Older {
			s.olderEvals = append(s.olderEvals, eval(level+1))
		}
	}
	return s
}

// The values of the parameter toLocal.
const (
	utcToLocal = true
	localToUTC = false
)

// shift is shiftZone for the zone that a row names.
func (z zoneArg) shift(us int64, zone string, toLocal bool) (column.Datum, *Error) {
	loc, err := z.of(zone)
	if err != nil {
		return column.NullDatum, err
	}
	return shiftZone(us, loc, toLocal)
}

// shiftZone converts a UTC time to the local time of a zone if toLocal is set, and otherwise a local time to UTC.
func shiftZone(us int64, loc *time.Location, toLocal bool) (column.Datum, *Error) {
	sec := civil.FloorDiv(us, civil.Second)
	off := zonedb.Moment(loc, sec) - sec
	if toLocal {
		off = zonedb.Offset(loc, sec)
	}
	v, ok := intOp('+', us, off*civil.Second)
	if !ok {
		return column.NullDatum, errDatetimeOverflow("the timestamp is out of range")
	}
	return column.I64(v), nil
}
