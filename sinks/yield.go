package sinks

import "signalbox/engine/alert"

// Yielder is a sink that interrupts a long Write of rows for the alerts that are queued behind them.
type Yielder interface {
	// SetOvertake is called before the first Write.
	SetOvertake(Overtake)
}

// CommandYielder is a Yielder that also lets the rows of tables of commands overtake other rows.
type CommandYielder interface {
	// SetOvertakeCommands is called before the first Write.
	SetOvertakeCommands(OvertakeCommands)
}

// OvertakeCommands passes the next waiting batches of commands to write, if there are any, and later Writes leave them
// out once it has succeeded. Only Write may call OvertakeCommands, after storing its own commands.
type OvertakeCommands func(write func([]Batch) error) error

// Overtake passes the next waiting transitions to write, if there are any. Once write has succeeded, later Writes leave
// those transitions out. Only Write may call Overtake, after storing its own alerts. It passes the log index of the
// last of its own alerts as after, or 0 if it has none.
type Overtake func(after uint64, write func([]alert.Transition) error) error
