package lineage

import "signalbox/engine/plan"

// Device is one device of a stream, as the operators of a query see it.
type Device struct {
	Values []string              // the values of the key columns, as strings
	Scan   func(*plan.Scan) Rows // describes the relations that the query reads
}

// In describes how the output of an operator depends on the device.
func (d *Device) In(n plan.Node) Rows { return Of(n, d.Scan) }
