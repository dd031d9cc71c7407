package dialect

import (
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/column/decimal"
)

// numberPatterns matches the patterns that PostgreSQL's to_char knows for numbers. parsePicture refuses those that are
// not supported.
const numberPatterns = `EEEE|FM|MI|PL|PR|RN|SG|SP|TH|[09.,BCDGLSV]`

// numberToken matches one token of a picture. Group 1 is a pattern, and group 2 is literal text.
var numberToken = regexp.MustCompile(`(?s)(` + numberPatterns + `|` + strings.ToLower(numberPatterns) + `)|(` + literalPattern + `)`)

// picture is a parsed to_char format for numbers, such as FM9,990.00.
type picture struct {
	tokens          []token
	whole, fraction string // the 0s and 9s before and after the point
	point, compact  bool   // the format has a decimal point; it has FM, which drops padding

	// sign is the sign pattern: "", "MI", "SG", "PR", "S" for an S before the digits, or "S after" for one after them.
	sign string
}

func parsePicture(format string) (p picture) {
	checkFormat(format)
	for _, m := range numberToken.FindAllStringSubmatch(format, -1) {
		t := token{pattern: strings.ToUpper(m[1]), literal: unquote(m[2])}
		switch t.pattern {
		case "0", "9":
			if p.sign == "S after" || p.sign == "PR" {
				panic(failure(notSupported, "a sign cannot stand between the digits of a format"))
			}
			if p.point {
				p.fraction += t.pattern
			} else {
				p.whole += t.pattern
			}
		case ".", "D":
			if p.point {
				panic(failure(syntaxError, "multiple decimal points in a format"))
			}
			p.point = true
		case "S", "MI", "SG", "PR":
			if p.sign != "" {
				panic(failure(syntaxError, "multiple signs in a format"))
			}
			p.sign = t.pattern
			if t.pattern == "S" && p.whole+p.fraction != "" {
				p.sign = "S after"
			}
		case "FM":
			p.compact = true
		case "", ",", "G":
		default:
			panic(errPattern(m[1]))
		}
		p.tokens = append(p.tokens, t)
	}
	return p
}

// rounded formats a number with the given number of decimals. A float gets no more decimals than are significant.
func rounded(t column.Type, d datum, decimals int) string {
	if !isFloat(t) {
		v := decimal.Big(d.Dec)
		if t.Kind.IsIntegral() {
			v = big.NewInt(d.I)
		}
		return decimal.BigText(decimal.Rescale(v, int(t.Scale), decimals, decimal.HalfUp), decimals)
	}

	if math.IsNaN(d.F) || math.IsInf(d.F, 0) {
		panic(failure(notSupported, "to_char cannot format %v", d.F))
	}

	significant := 15
	if t.Kind == column.Float {
		significant = 6
	}
	whole := len(strconv.FormatFloat(math.Abs(d.F), 'f', 0, 64))
	return strconv.FormatFloat(d.F, 'f', min(decimals, max(0, significant-whole)), 64)
}

// cells lays out an unsigned number, with one character for each digit position and the point of the picture. Unused
// leading positions are spaces, and trailing positions that are not shown are left out. If the number does not fit, its
// digits are replaced with #. For example, the picture 9900.0 lays out 5.0 as two spaces and 05.0.
func (p picture) cells(number string) string {
	whole, fraction, _ := strings.Cut(number, ".")
	overflow := len(whole) > len(p.whole)
	if overflow {
		whole = strings.Repeat("#", len(p.whole))
		fraction = strings.Repeat("#", len(fraction))
	}

	point := ""
	if fraction != "" || (overflow && p.point) {
		point = "."
	}

	// FM drops trailing zeros, except up to the last 0 of the picture.
	if p.compact {
		kept := max(len(strings.TrimRight(fraction, "0")), strings.LastIndexByte(p.fraction, '0')+1)
		fraction = fraction[:min(kept, len(fraction))]
	}

	if whole == "0" && fraction != "" {
		whole = ""
	}
	// Pad with zeros from the first 0 of the picture, and with spaces before it.
	whole = strings.Repeat("0", max(0, len(strings.TrimLeft(p.whole, "9"))-len(whole))) + whole
	return strings.Repeat(" ", len(p.whole)-len(whole)) + whole + point + fraction
}

// signs returns the sign's text before the first digit, after the last digit, and at the position of MI or SG. blank is
// what a positive number has in place of a minus sign or an angle bracket.
func (p picture) signs(negative bool, blank string) (before, after, placed string) {
	minus := blank
	explicit := "+"
	open := blank
	end := blank
	if negative {
		minus = "-"
		explicit = "-"
		open = "<"
		end = ">"
	}

	switch p.sign {
	case "S":
		return explicit, "", ""
	case "S after":
		return "", explicit, ""
	case "PR":
		return open, end, ""
	case "MI":
		return "", "", minus
	case "SG":
		return "", "", explicit
	}
	return minus, "", ""
}

// formatNumber implements to_char for numbers.
func formatNumber(r row, a []datum) datum {
	p := cached(r, a[1].S, parsePicture)
	blank := " "
	if p.compact {
		blank = ""
	}

	number, negative := strings.CutPrefix(rounded(r.args[0].Type(), a[0], len(p.fraction)), "-")
	before, after, placed := p.signs(negative, blank)
	cells := p.cells(number)

	// Each digit or point of the picture consumes one cell. The sign before is written once, next to the first cell
	// that is not a space.
	started := false // a digit or the point has been written
	var out strings.Builder
	for _, t := range p.tokens {
		switch t.pattern {
		case "0", "9", ".", "D":
			if cells == "" {
				continue
			}
			if cells[0] == ' ' {
				out.WriteString(blank)
			} else {
				out.WriteString(before + cells[:1])
				before = ""
				started = true
			}
			cells = cells[1:]
			if cells == "" {
				out.WriteString(after)
			}
		case ",", "G":
			if started {
				out.WriteByte(',')
			} else {
				out.WriteString(blank)
			}
		case "MI", "SG":
			out.WriteString(placed)
		default:
			out.WriteString(t.literal)
		}
	}
	return column.Str(out.String())
}
