package fsm

import "signalbox/engine"

// StaticTables captures the static tables. The version of each is the log entry that set its rows.
func (m *Machine) StaticTables() []engine.StaticTable { return ask(m, (*engine.Engine).StaticTables) }
