package fsm

import "signalbox/engine"

// SystemSchemas lists the core's system tables without their rows, for compiling queries.
func SystemSchemas() []engine.SystemTable {
	tables := new(Machine).systemTables()
	for i := range tables {
		tables[i].Capture = nil
	}
	return tables
}
