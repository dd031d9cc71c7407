package lineage

import (
	"signalbox/engine/column"
	"signalbox/engine/plan"
	"signalbox/engine/text"
)

// Device is one device of a stream, as the operators of a query see it.
type Device struct {
	Values []string // of the key columns, as text
	Scan   func(*plan.Scan) Rows
}

// In describes the output of an operator.
func (d *Device) In(n plan.Node) Rows { return Of(n, d.Scan) }

// Matching returns the rows in which the columns have the values. Without columns no row matches.
func Matching(b *column.Batch, columns []int, values []string) (rows []int32) {
	for row := 0; row < b.Len && len(columns) > 0; row++ {
		equal := true
		for i := 0; i < len(columns) && equal; i++ {
			c := b.Cols[columns[i]]
			equal = c != nil && !c.IsNull(row) && text.Of(c.Type, c.Datum(row)) == values[i]
		}
		if equal {
			rows = append(rows, int32(row))
		}
	}
	return rows
}
