package static

import (
	"math"

	"signalbox/engine/column"
	"signalbox/engine/column/decimal"
)

// endsWithTotals reports whether the last row looks like the totals row of a spreadsheet. Each of its numbers must be
// the sum of the values above it, and it must be NULL in some column that all other rows fill.
func endsWithTotals(b *column.Batch) bool {
	last := b.Len - 1
	if last < 3 { // In a short table a sum may be a coincidence, as with the row numbers 1, 2 and 3.
		return false
	}

	lacksValue := false // the last row is NULL in a column that all other rows fill
	hasSum := false
	for _, c := range b.Cols {
		switch {
		case c.IsNull(last):
			lacksValue = lacksValue || full(c, last)
		case c.Type.Kind.IsNumeric():
			if !isSumOfAbove(c, last) {
				return false
			}
			hasSum = true
		}
	}
	return lacksValue && hasSum
}

// full reports whether a column has a value in each of the first n rows.
func full(c *column.Column, n int) bool {
	for i := range n {
		if c.IsNull(i) {
			return false
		}
	}
	return true
}

// isSumOfAbove reports whether the value in row last is the sum of the values above it, apart from rounding errors.
func isSumOfAbove(c *column.Column, last int) bool {
	sum := 0.0
	size := 0.0
	for i := range last {
		if !c.IsNull(i) {
			x := number(c, i)
			sum += x
			size += math.Abs(x)
		}
	}
	return size > 0 && math.Abs(sum-number(c, last)) <= 1e-9*size
}

func number(c *column.Column, i int) float64 {
	switch c.Type.Kind.Storage() {
	case column.StoreI64:
		return float64(c.I64[i])
	case column.StoreF64:
		return c.F64[i]
	}
	return decimal.Float(c.Dec[i], int(c.Type.Scale))
}
