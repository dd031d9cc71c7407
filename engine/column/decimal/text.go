package decimal

import (
	"math/big"
	"math/bits"
	"strconv"
	"strings"
	"unicode"

	"signalbox/engine/column"
)

// maxDigits is the number of digits of the largest 128-bit integer. Append splits a value so that the lower part has
// lowDigits digits.
const (
	maxDigits = 39
	lowDigits = 19
)

// Append appends d as text, with exactly scale digits after the point. For example, 1200 with scale 2 is 12.00.
func Append(dst []byte, d column.Decimal128, scale int) []byte {
	if d.Hi < 0 {
		dst = append(dst, '-')
	}

	// Fill digits from the right. first is the index of the first digit to print, which is at the latest the one before
	// the point.
	hi, lo := Abs(d)
	// low holds the last lowDigits digits and high the others, so that the loop needs only 64-bit division.
	high, low := bits.Div64(hi, lo, 1e19)
	var digits [maxDigits]byte
	first := maxDigits - 1 - scale
	for i := maxDigits - 1; i >= 0 && (i >= first || low|high != 0); i-- {
		if i == maxDigits-lowDigits-1 {
			low = high
		}
		digits[i] = byte('0' + low%10)
		if digits[i] != '0' {
			first = min(first, i)
		}
		low /= 10
	}

	dst = append(dst, digits[first:maxDigits-scale]...)
	if scale > 0 {
		dst = append(append(dst, '.'), digits[maxDigits-scale:]...)
	}
	return dst
}

// Text is Append as a string.
func Text(d column.Decimal128, scale int) string { return string(Append(nil, d, scale)) }

// BigText is Text for values of any size.
func BigText(v *big.Int, scale int) string {
	s := v.String()
	sign := ""
	if scale <= 0 {
		return s
	}

	if s[0] == '-' {
		s = s[1:]
		sign = "-"
	}
	if len(s) <= scale {
		s = strings.Repeat("0", scale+1-len(s)) + s
	}
	return sign + s[:len(s)-scale] + "." + s[len(s)-scale:]
}

// asciiDigits replaces the digits of other scripts by 0-9, because Java's BigDecimal accepts them.
func asciiDigits(s string) string {
	if strings.IndexFunc(s, func(r rune) bool { return r > 0x7f }) < 0 {
		return s
	}
	return strings.Map(func(r rune) rune {
		if r <= 0x7f {
			return r
		}
		for _, x := range unicode.Nd.R16 { // Every range consists of whole blocks of ten digits.
			if rune(x.Lo) <= r && r <= rune(x.Hi) {
				return '0' + (r-rune(x.Lo))%10
			}
		}
		return r
	}, s)
}

// maxParsed limits the length and scale that Parse accepts, which bounds its work on hostile input. No decimal needs as
// many digits.
const maxParsed = 10_000

// Parse parses [+-]digits[.digits][e[+-]digits] exactly. It returns the unscaled value and its scale, which is never
// negative.
func Parse(s string) (v *big.Int, scale int, ok bool) {
	s = asciiDigits(s)
	if i := strings.IndexAny(s, "eE"); i >= 0 {
		e, err := strconv.Atoi(s[i+1:])
		if err != nil {
			return nil, 0, false
		}
		s = s[:i]
		scale = -e
	}

	whole, frac, _ := strings.Cut(s, ".")
	scale += len(frac)
	tooLarge := len(s) > maxParsed || scale > maxParsed || scale < -maxParsed
	signAfterPoint := frac != "" && (frac[0] == '-' || frac[0] == '+')
	if tooLarge || signAfterPoint {
		return nil, 0, false
	}

	if v, ok = new(big.Int).SetString(whole+frac, 10); ok && scale < 0 {
		return v.Mul(v, Pow10(-scale)), 0, true
	}
	return v, scale, ok
}
