package lineage

import "signalbox/engine/plan"

// Device is one device of a stream, as the operators of a query see it.
type Device struct {
	Values []string // of the key columns, as text
	Scan   func(*plan.Scan) Rows
}

// In describes the output of an operator.
func (d *Device) In(n plan.Node) Rows { return Of(n, d.Scan) }
