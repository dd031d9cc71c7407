package expr

import (
	"math/big"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/column/decimal"
)

// numberFormat is a parsed format of to_number and to_char, such as '$9,999.00MI'. In it, 9 and 0 stand for digits. S
// is a sign of + or -, MI is a sign only for negative numbers, and PR puts negative numbers in angle brackets.
type numberFormat struct {
	dollar bool // the digits are preceded by $

	// sign is "S<" or "MI<" for a leading sign, ">S" or ">MI" for a trailing one, "PR", or "" for none.
	sign string

	// whole is the format before the point, made of 9, 0 and commas. frac is the format after it, made of 9 and 0.
	whole, frac string
}

func parseNumberFormat(p string) (numberFormat, bool) {
	var f numberFormat
	// D and G are other spellings of the decimal point and the group separator.
	s := strings.NewReplacer("D", ".", "G", ",").Replace(strings.ToUpper(p))

	for _, lead := range []string{"MI", "S"} {
		if rest, ok := strings.CutPrefix(s, lead); ok {
			f.sign = lead + "<"
			s = rest
			break
		}
		if rest, ok := strings.CutSuffix(s, lead); ok {
			f.sign = ">" + lead
			s = rest
			break
		}
	}
	if rest, ok := strings.CutSuffix(s, "PR"); ok && f.sign == "" {
		f.sign = "PR"
		s = rest
	}
	if rest, ok := strings.CutPrefix(s, "$"); ok {
		f.dollar = true
		s = rest
	}

	f.whole, f.frac, _ = strings.Cut(s, ".")
	digits := strings.Count(f.whole, "9") + strings.Count(f.whole, "0") + len(f.frac)
	validChars := strings.Trim(f.whole, "09,") == "" && strings.Trim(f.frac, "09") == ""
	validLength := digits > 0 && digits <= 38 && (f.whole != "" || f.frac != "")
	commaAtEdge := strings.HasPrefix(f.whole, ",") || strings.HasSuffix(f.whole, ",")
	return f, validChars && validLength && !commaAtEdge
}

func (f numberFormat) wholeDigits() int {
	return strings.Count(f.whole, "9") + strings.Count(f.whole, "0")
}

// typ returns the decimal type that has the digits of the format.
func (f numberFormat) typ() column.Type {
	return column.DecimalType(uint8(f.wholeDigits()+len(f.frac)), uint8(len(f.frac)))
}

func constFormat(name string, e Expr) (numberFormat, error) {
	d, ok := Constant(Fold(e))
	if !ok || d.Null || e.Type().Kind != column.String {
		return numberFormat{}, analysisErr("DATATYPE_MISMATCH.NON_FOLDABLE_INPUT", "42K09",
			"%s: the format must be a constant string", name)
	}
	f, ok := parseNumberFormat(d.S)
	if !ok {
		return f, analysisErr("INVALID_FORMAT.UNEXPECTED_TOKEN", "42601",
			"%s: the format %q is not valid; it is made of 9 0 . , $ S MI PR", name, clip(d.S))
	}
	return f, nil
}

func bindToNumber(name string, b []Expr) (Expr, error) {
	f, err := constFormat(name, b[1])
	if err != nil {
		return nil, err
	}

	t := f.typ()
	return newScalar(name, b, t, func(a []column.Datum) (column.Datum, *Error) {
		v, ok := f.parse(a[0].S)
		if !ok && name == "try_to_number" {
			return column.NullDatum, nil
		}
		if !ok {
			return column.NullDatum, runtimeErr("INVALID_FORMAT.MISMATCH_INPUT", "42601",
				"to_number: the text %q does not match the format %q; use try_to_number to get NULL instead",
				clip(a[0].S), clip(a[1].S))
		}
		d, ok := decimal.Fit(v, t)
		return column.Datum{Dec: d, Null: !ok}, nil
	}), nil
}

// parse reads s by the format, and returns the unscaled value at the scale of the format.
func (f numberFormat) parse(s string) (*big.Int, bool) {
	s = strings.TrimSpace(s)
	neg := false
	// trim removes c from the start of s if lead is set, and otherwise from the end, and reports whether it was there.
	trim := func(lead bool, c string) bool {
		rest, ok := strings.CutSuffix(s, c)
		if lead {
			rest, ok = strings.CutPrefix(s, c)
		}
		s = rest
		return ok
	}

	switch f.sign {
	case "S<", "MI<":
		neg = trim(true, "-")
		if !neg && f.sign == "S<" {
			trim(true, "+")
		}
	case ">S", ">MI":
		neg = trim(false, "-")
		if !neg && f.sign == ">S" {
			trim(false, "+")
		}
	case "PR":
		neg = trim(true, "<")
		if neg && !trim(false, ">") {
			return nil, false
		}
	}
	if f.dollar && !trim(true, "$") {
		return nil, false
	}

	whole, frac, dot := strings.Cut(s, ".")
	unexpectedFraction := dot && f.frac == "" && frac != ""
	if unexpectedFraction || len(frac) > len(f.frac) || strings.Trim(frac, "0123456789") != "" {
		return nil, false
	}
	if !matchGroups(whole, f.whole) {
		return nil, false
	}
	digits := strings.ReplaceAll(whole, ",", "")
	if digits == "" && frac == "" {
		return nil, false
	}

	v, ok := new(big.Int).SetString("0"+digits+frac+strings.Repeat("0", len(f.frac)-len(frac)), 10)
	if ok && neg {
		v.Neg(v)
	}
	return v, ok
}

// matchGroups checks the digits before the point against the format f, from the right. The separators must be where the
// format has them.
func matchGroups(s, f string) bool {
	i, j := len(s)-1, len(f)-1
	for ; i >= 0; i, j = i-1, j-1 {
		if j < 0 {
			return false
		}
		comma := f[j] == ','
		if comma != (s[i] == ',') || (!comma && !isDigit(s[i])) {
			return false
		}
	}

	// If the format starts with 0, the input must have a digit for each 0.
	for ; j >= 0; j-- {
		if f[j] == '0' && strings.HasPrefix(f, "0") {
			return false
		}
	}
	return true
}

func bindToChar(name string, args []Expr) (Expr, error) {
	switch k := args[0].Type().Kind; {
	case isDatetime(k):
		return Call("date_format", args...)
	case k == column.Binary:
		return bindBinaryText(name, args), nil
	}

	f, err := constFormat(name, args[1])
	if err != nil {
		return nil, err
	}
	x, err := toClass(name, 0, args[0], "num")
	if err != nil {
		return nil, err
	}
	x = numberAsDecimal(x)
	scale := int(x.Type().Scale)

	return newScalar(name, []Expr{x, args[1]}, column.Of(column.String), func(a []column.Datum) (column.Datum, *Error) {
		v := decimal.Big(a[0].Dec)
		// The value fits if cutting it to the decimals of the format loses nothing.
		cut := decimal.Rescale(v, scale, len(f.frac), decimal.Down)
		common := max(scale, len(f.frac))
		fits := decimal.Rescale(cut, len(f.frac), common, decimal.Down).Cmp(decimal.Rescale(v, scale, common, decimal.Down)) == 0
		return column.Str(f.render(cut, !fits)), nil
	}), nil
}

// bindBinaryText binds to_char for a binary value.
func bindBinaryText(name string, args []Expr) Expr {
	return newScalar(name, args, column.Of(column.String), func(a []column.Datum) (column.Datum, *Error) {
		switch strings.ToLower(a[1].S) {
		case "base64":
			return column.Str(base64Lines(a[0].S)), nil
		case "hex":
			return column.Str(hexText(a[0].S)), nil
		case "utf-8":
			return column.Str(a[0].S), nil
		}
		return column.NullDatum, runtimeErr("INVALID_PARAMETER_VALUE.BINARY_FORMAT", "22023",
			"to_char: the format of bytes is base64, hex or utf-8, not %q", clip(a[1].S))
	})
}

// render formats an unscaled value that has the scale of the format. over says that the original value had more digits
// after the point than the format. In that case, or if it has too many before the point, the digits are written as #.
func (f numberFormat) render(v *big.Int, over bool) string {
	neg := v.Sign() < 0
	whole, frac, _ := strings.Cut(decimal.BigText(new(big.Int).Abs(v), len(f.frac)), ".")
	if whole == "0" {
		whole = ""
	}
	over = over || len(whole) > f.wholeDigits()

	// Fill the format before the point from right to left. Positions without a digit become zeros from the format's
	// first 0 onwards, and spaces to the left of it.
	out := []byte{}
	zeros := strings.IndexByte(f.whole, '0')
	at := len(whole) // the number of digits that are still to be written
	for j := len(f.whole) - 1; j >= 0; j-- {
		switch c := f.whole[j]; {
		case over && c != ',':
			out = append(out, '#')
		case c == ',':
			if !over && (at > 0 || (zeros >= 0 && zeros < j)) {
				out = append(out, ',')
			} else {
				out = append(out, ' ')
			}
		case at > 0:
			at--
			out = append(out, whole[at])
		case (zeros >= 0 && zeros <= j) || (f.frac != "" && f.sign == "" && j == len(f.whole)-1):
			// Without a sign, a format with decimals also gets a zero before the point, as in 0.5.
			out = append(out, '0')
		default:
			out = append(out, ' ')
		}
	}
	slices.Reverse(out)

	s := string(out)
	if f.frac != "" {
		if over {
			frac = strings.Repeat("#", len(f.frac))
		}
		s += "." + frac
	}

	// The dollar and a leading sign go between the padding and the digits.
	pad := len(s) - len(strings.TrimLeft(s, " "))
	body := s[pad:]
	if f.dollar {
		body = "$" + body
	}
	return strings.Repeat(" ", pad) + f.withSign(body, neg)
}

func (f numberFormat) withSign(body string, neg bool) string {
	switch {
	case f.sign == "PR" && neg:
		return "<" + body + ">"
	case f.sign == "PR":
		return body + "  "
	case f.sign == "":
		return body
	case f.sign == "S<" && neg, f.sign == "MI<" && neg:
		return "-" + body
	case f.sign == "S<":
		return "+" + body
	case f.sign == "MI<":
		return " " + body
	case neg:
		return body + "-"
	case f.sign == ">S":
		return body + "+"
	case f.sign == ">MI":
		return body + " "
	}
	return body
}
