package expr

import (
	"math"
	"math/big"
	"strconv"
	"strings"
	"unicode/utf16"

	"signalbox/engine/column"
	"signalbox/engine/column/decimal"
)

func formatFunctions() []function {
	return []function{
		bound("format_string printf", "str any*", "pattern, a, ...",
			"String from a pattern as in Java's Formatter.",
			"format_string('Hello World %d %s', 100, 'days')", "Hello World 100 days",
			bindFormatString),
		bound("format_number", "num str|int", "x, digits",
			"Number with thousands separated and a fixed number of digits after the point.",
			"format_number(12332.123456, 4)", "12,332.1235",
			bindFormatNumber),
		bound("to_number", "str str", "text, format",
			"DECIMAL from a string by a format of 9 0 . , $ S MI PR.",
			"to_number('$78.12', '$99.99')", "78.12",
			bindToNumber),
		bound("try_to_number", "str str", "text, format",
			"to_number, NULL when the string does not match.",
			"try_to_number('foo', '999')", "NULL",
			bindToNumber),
		bound("to_char to_varchar", "any any", "x, format",
			"Formats a number by a format of 9 0 . , $ S MI PR, or of a time by a pattern.",
			"to_char(12454, '99,999')", "12,454",
			bindToChar),
	}
}

// formatSpec is one %[index$][flags][width][.precision]conversion.
type formatSpec struct {
	index      int // the argument, from 0; -1 means the next one
	flags      string
	width      int
	precision  int // -1 if not given
	conv       byte
	isRelative bool // as in %<s, which reuses the argument of the previous specifier
}

func errFormat(why string) *Error {
	return runtimeErr("INVALID_PARAMETER_VALUE.FORMAT", "22023", "format_string: %s", why)
}

// parseSpec parses the specifier at the start of s, which is a %, and returns its length in bytes.
func parseSpec(s string) (formatSpec, int, bool) {
	f := formatSpec{index: -1, precision: -1}
	i := 1

	v, n := digitsAt(s[i:], 6)
	if n > 0 && i+n < len(s) && s[i+n] == '$' && s[i] != '0' {
		f.index = int(v) - 1
		i += n + 1
	} else if i < len(s) && s[i] == '<' {
		f.isRelative = true
		i++
	}

	for i < len(s) && strings.IndexByte("-#+ 0,(", s[i]) >= 0 {
		f.flags += s[i : i+1]
		i++
	}

	v, n = digitsAt(s[i:], 6)
	f.width = int(v)
	i += n
	if i < len(s) && s[i] == '.' {
		v, n = digitsAt(s[i+1:], 6)
		if n == 0 {
			return f, 0, false
		}
		f.precision = int(v)
		i += n + 1
	}

	if i >= len(s) {
		return f, 0, false
	}
	f.conv = s[i]
	return f, i + 1, true
}

func bindFormatString(name string, args []Expr) (Expr, error) {
	types := typesOf(args[1:])
	return &scalar{
		name:  name,
		args:  args,
		t:     column.Of(column.String),
		nulls: true,
		metered: func(c *Context, a []column.Datum) (column.Datum, *Error) {
			if a[0].Null {
				return a[0], nil
			}
			return formatText(c, a[0].S, types, a[1:])
		},
	}, nil
}

// formatText formats the values a, which have the given types, by the pattern p of Java's Formatter.
func formatText(c *Context, p string, types []column.Type, a []column.Datum) (column.Datum, *Error) {
	var b strings.Builder
	next := 0  // the argument for the next specifier that has no index
	last := -1 // the argument of the previous specifier

	for i := 0; i < len(p); i++ {
		if p[i] != '%' {
			b.WriteByte(p[i])
			continue
		}

		f, n, ok := parseSpec(p[i:])
		if !ok {
			return column.NullDatum, errFormat("the pattern " + strconv.Quote(clip(p)) + " is not complete")
		}
		i += n - 1
		switch f.conv {
		case '%':
			b.WriteString(padTo("%", f))
			continue
		case 'n':
			b.WriteByte('\n')
			continue
		}

		at := f.index
		switch {
		case f.isRelative:
			at = last
		case at < 0:
			at = next
			next++
		}
		if at < 0 || at >= len(a) {
			return column.NullDatum, errFormat("there is no argument for %" + string(f.conv))
		}
		last = at

		if err := c.spend(int64(len(a[at].S)+f.width+f.precision) + 1); err != nil {
			return column.NullDatum, err
		}
		s, err := f.format(types[at], a[at])
		if err != nil {
			return column.NullDatum, err
		}
		b.WriteString(padTo(s, f))
	}
	return column.Str(b.String()), nil
}

func padTo(s string, f formatSpec) string {
	n := f.width - len(utf16.Encode([]rune(s))) // Java counts UTF-16 units
	if n <= 0 {
		return s
	}
	if strings.Contains(f.flags, "-") {
		return s + strings.Repeat(" ", n)
	}
	return strings.Repeat(" ", n) + s
}

// format formats one value. The caller pads the result with spaces to the width.
func (f formatSpec) format(t column.Type, d column.Datum) (string, *Error) {
	bad := errFormat("%" + string(f.conv) + " does not go with " + t.String())
	upperCase := f.conv >= 'A' && f.conv <= 'Z'
	s := ""

	switch f.conv | 32 { // in lower case
	case 's':
		s = partText(t, d)
		if isInterval(t.Kind) && !d.Null { // Spark prints the underlying integer
			s = strconv.FormatInt(d.I, 10)
		}
	case 'b':
		s = strconv.FormatBool(!d.Null && (t.Kind != column.Boolean || d.I != 0))
	case 'c':
		if d.Null {
			s = "null"
		} else if !t.Kind.IsIntegral() || t.Kind == column.BigInt || d.I < 0 || d.I > 0x10ffff {
			return "", bad
		} else {
			s = string(rune(d.I))
		}
	case 'd', 'x', 'o':
		if d.Null {
			s = "null"
			break
		}
		if !t.Kind.IsIntegral() || f.conv == 'D' {
			return "", bad
		}
		return f.integer(t, d.I, upperCase), nil
	case 'f', 'e', 'g':
		if d.Null {
			s = "null"
			break
		}
		if !isFractional(t.Kind) || f.conv == 'F' {
			return "", bad
		}
		return f.float(t, d, upperCase), nil
	default:
		return "", errFormat("%" + string(f.conv) + " is not known")
	}

	if f.precision >= 0 && f.conv|32 != 'c' && len([]rune(s)) > f.precision {
		s = string([]rune(s)[:f.precision])
	}
	if upperCase {
		s = upper(s)
	}
	return s, nil
}

// integer formats %d, %x and %o. The last two show a negative number as its two's complement in the width of its type.
func (f formatSpec) integer(t column.Type, v int64, upperCase bool) string {
	if f.conv != 'd' {
		u := uint64(v)
		if t.Kind != column.BigInt && v < 0 {
			u = uint64(uint32(v))
			if t.Kind == column.TinyInt {
				u &= 0xff
			} else if t.Kind == column.SmallInt {
				u &= 0xffff
			}
		}

		base := 16
		prefix := "0x"
		if f.conv == 'o' {
			base = 8
			prefix = "0"
		}
		s := strconv.FormatUint(u, base)

		if strings.Contains(f.flags, "#") {
			s = prefix + s
		}
		if strings.Contains(f.flags, "0") && len(s) < f.width {
			s = strings.Repeat("0", f.width-len(s)) + s
		}
		if upperCase {
			s = strings.ToUpper(s)
		}
		return s
	}
	return f.signed(v < 0, strconv.FormatUint(absU(v), 10))
}

// signed adds grouping, zero padding and the sign to digits.
func (f formatSpec) signed(neg bool, digits string) string {
	if strings.Contains(f.flags, ",") {
		whole, frac, dot := strings.Cut(digits, ".")
		digits = group3(whole)
		if dot {
			digits += "." + frac
		}
	}

	before := ""
	after := ""
	switch {
	case neg && strings.Contains(f.flags, "("):
		before = "("
		after = ")"
	case neg:
		before = "-"
	case strings.Contains(f.flags, "+"):
		before = "+"
	case strings.Contains(f.flags, " "):
		before = " "
	}

	if n := f.width - len(before) - len(digits) - len(after); n > 0 && strings.Contains(f.flags, "0") {
		digits = strings.Repeat("0", n) + digits
	}
	return before + digits + after
}

// group3 inserts a comma between each three digits, counted from the right.
func group3(s string) string {
	var b strings.Builder
	for i := range len(s) {
		if i > 0 && (len(s)-i)%3 == 0 {
			b.WriteByte(',')
		}
		b.WriteByte(s[i])
	}
	return b.String()
}

// float formats %f, %e and %g. Like Java, it rounds the decimal representation of the value half up.
func (f formatSpec) float(t column.Type, d column.Datum, upperCase bool) string {
	if isFloating(t.Kind) && (math.IsNaN(d.F) || math.IsInf(d.F, 0)) {
		s := strings.TrimPrefix(javaDouble(d.F, false /* single */), "-")
		g := f
		g.flags = strings.NewReplacer("0", "", ",", "").Replace(f.flags)
		return g.signed(d.F < 0, s)
	}

	v := decimal.Big(d.Dec)
	scale := int(t.Scale)
	neg := v.Sign() < 0
	if isFloating(t.Kind) {
		v, scale, _ = decimal.Parse(javaDouble(d.F, t.Kind == column.Float))
		neg = math.Signbit(d.F)
	}
	v = new(big.Int).Abs(v)

	prec := f.precision
	if prec < 0 {
		prec = 6
	}
	s := ""
	switch f.conv | 32 {
	case 'f':
		s = decimal.BigText(decimal.Rescale(v, scale, prec, decimal.HalfUp), prec)
	case 'e':
		s = scientific(v, scale, prec)
	default:
		// %g has prec significant digits, and uses scientific notation outside [10^-4, 10^prec).
		prec = max(prec, 1)
		lo := new(big.Rat).SetFrac(big.NewInt(1), big.NewInt(10000))
		hi := new(big.Rat).SetInt(decimal.Pow10(prec))
		r := new(big.Rat).SetFrac(v, decimal.Pow10(scale))
		if v.Sign() == 0 || (r.Cmp(lo) >= 0 && r.Cmp(hi) < 0) {
			// whole is the number of significant digits before the point. For 0.00123 it is -2, so that the leading
			// zeros do not count towards prec.
			whole := max(decimal.Digits(v)-scale, 1)
			if v.Sign() != 0 && decimal.Digits(v)-scale < 1 {
				whole = decimal.Digits(v) - scale
			}
			n := max(prec-whole, 0)
			s = decimal.BigText(decimal.Rescale(v, scale, n, decimal.HalfUp), n)
		} else {
			s = scientific(v, scale, prec-1)
		}
	}

	if upperCase {
		s = strings.ToUpper(s)
	}
	return f.signed(neg, s)
}

// scientific renders d.ddde±xx with prec digits after the point.
func scientific(v *big.Int, scale, prec int) string {
	exp := 0
	if v.Sign() != 0 {
		exp = decimal.Digits(v) - 1 - scale
		if drop := decimal.Digits(v) - prec - 1; drop > 0 {
			v = decimal.Div(v, decimal.Pow10(drop), decimal.HalfUp)
		} else {
			v = new(big.Int).Mul(v, decimal.Pow10(-drop))
		}
		v = normalizeMantissa(v, prec, &exp)
	} else {
		v = new(big.Int)
	}

	sign := "+"
	e := exp
	if e < 0 {
		sign = "-"
		e = -e
	}
	text := strconv.Itoa(e)
	if len(text) < 2 {
		text = "0" + text
	}
	return decimal.BigText(v, prec) + "e" + sign + text
}

// normalizeMantissa restores one digit before the point after rounding has carried, as from 9.99 to 10.0, and adjusts
// the exponent.
func normalizeMantissa(v *big.Int, prec int, exp *int) *big.Int {
	for decimal.Digits(v) > prec+1 {
		v = decimal.Div(v, decimal.Pow10(1), decimal.HalfUp)
		*exp++
	}
	return v
}

// bindFormatNumber binds format_number, whose second argument is a number of decimals or a pattern of
// java.text.DecimalFormat.
func bindFormatNumber(name string, args []Expr) (Expr, error) {
	t := args[0].Type()
	pattern := args[1].Type().Kind == column.String
	return newScalar(name, args, column.Of(column.String), func(a []column.Datum) (column.Datum, *Error) {
		group := true
		least := 0
		most := 0
		if pattern {
			group, least, most = decimalFormat(a[1].S)
		} else {
			least = int(a[1].I)
			most = least
			if least < 0 {
				return column.NullDatum, nil
			}
		}

		const maxDecimals = 400
		return column.Str(groupedNumber(t, a[0], group, min(least, maxDecimals), min(most, maxDecimals))), nil
	}), nil
}

// decimalFormat reads from a pattern of java.text.DecimalFormat whether thousands are grouped, and the minimum and
// maximum number of digits after the point.
func decimalFormat(p string) (group bool, least, most int) {
	whole, frac, _ := strings.Cut(p, ".")
	return p == "" || strings.Contains(whole, ","), strings.Count(frac, "0"), strings.Count(frac, "0") + strings.Count(frac, "#")
}

// groupedNumber formats a number with between least and most digits after the point. It rounds half to even, as
// java.text.DecimalFormat does.
func groupedNumber(t column.Type, d column.Datum, group bool, least, most int) string {
	s := ""
	neg := d.I < 0
	switch {
	case isFloating(t.Kind):
		if math.IsNaN(d.F) {
			return "NaN"
		}
		if math.IsInf(d.F, 0) { // written as ∞ or -∞
			return strings.Replace(strconv.FormatFloat(d.F, 'f', -1, 64), "Inf", "∞", 1)[b2int(d.F > 0):]
		}
		neg = math.Signbit(d.F)
		s = fixedDigits(d.F, most)
	case t.Kind == column.Decimal:
		neg = decimal.Big(d.Dec).Sign() < 0
		s = decimal.BigText(decimal.Rescale(decimal.Big(d.Dec), int(t.Scale), most, decimal.HalfEven), most)
	default:
		s = decimal.BigText(decimal.Rescale(big.NewInt(d.I), 0, most, decimal.HalfEven), most)
	}

	whole, frac, _ := strings.Cut(strings.TrimPrefix(s, "-"), ".")
	for len(frac) > least && frac[len(frac)-1] == '0' {
		frac = frac[:len(frac)-1]
	}

	if group {
		whole = group3(whole)
	}
	if frac != "" {
		whole += "." + frac
	}
	if neg { // a number that rounds to zero keeps its sign
		return "-" + whole
	}
	return whole
}

// fixedDigits formats f with exactly most digits after the point. As in Java, digits beyond those that identify the
// double are zeros, and not those of its exact value.
func fixedDigits(f float64, most int) string {
	s := strconv.FormatFloat(f, 'f', -1, 64)
	_, frac, _ := strings.Cut(s, ".")
	if len(frac) > most {
		return strconv.FormatFloat(f, 'f', most, 64)
	}
	if frac == "" && most > 0 {
		s += "."
	}
	return s + strings.Repeat("0", most-len(frac))
}
