package values

import (
	"math"

	"signalbox/engine/column"
)

// plainNumber is a number as programs write it: an optional minus sign and at most maxPlainDigits digits, with at most
// one point between them.
type plainNumber struct {
	unscaled int64 // the digits, without sign and point
	scale    int   // the number of digits after the point
	negative bool
	// ambiguous says that the point could also separate thousands, as in 1.036.
	ambiguous bool
}

// maxPlainDigits keeps the digits and their power of ten exact as doubles, so that their quotient is rounded correctly.
const maxPlainDigits = 15

var powersOfTen = [maxPlainDigits]float64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14}

func parsePlain(text string) (n plainNumber, ok bool) {
	if text != "" && text[0] == '-' {
		n.negative = true
		text = text[1:]
	}

	point := 0 // its index, or 0 if there is none
	for i := range len(text) {
		switch digit := text[i] - '0'; {
		case digit <= 9:
			n.unscaled = n.unscaled*10 + int64(digit)
		case text[i] == '.' && point == 0 && i > 0 && i < len(text)-1:
			point = i
		default:
			return n, false
		}
	}
	if point == 0 {
		return n, text != "" && len(text) <= maxPlainDigits
	}

	n.scale = len(text) - point - 1
	n.ambiguous = n.scale == 3 && point <= 3 && text[0] != '0'
	return n, len(text)-1 <= maxPlainDigits
}

// lookAtPlain is lookAtNumber for a plain number.
func (c *Column) lookAtPlain(n plainNumber) {
	c.begun = true
	if n.scale > 0 && !n.ambiguous {
		c.marks.point = true
		c.file.marks.point = true
	}
}

// Number is a shortcut for Text and CAST, for a plain number in a column of doubles or integers. It stores the value in
// to, which must be zero. It returns false for anything else, and for a number that does not fit.
func (c *Column) Number(text string, to *column.Datum) bool {
	if c.kind != column.Double && !isInteger(c.kind) {
		return false
	}
	n, ok := parsePlain(text)
	if !ok || c.unit != "" || (n.ambiguous && !c.takesPoint()) {
		return false
	}

	if c.kind == column.Double {
		to.F = float64(n.unscaled) / powersOfTen[n.scale]
		if n.negative {
			to.F = -to.F
		}
		return true
	}

	if n.scale > 0 || n.unscaled > largestInteger(c.kind) {
		return false
	}
	to.I = n.unscaled
	if n.negative {
		to.I = -to.I
	}
	return true
}

func largestInteger(k column.Kind) int64 {
	switch k {
	case column.TinyInt:
		return math.MaxInt8
	case column.SmallInt:
		return math.MaxInt16
	case column.Int:
		return math.MaxInt32
	}
	return math.MaxInt64
}
