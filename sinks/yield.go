package sinks

import "signalbox/engine/alert"

// Yielder is a sink that interrupts a long Write of rows for the alerts that are queued behind them.
type Yielder interface {
	// SetOvertake is called before the first Write.
	SetOvertake(Overtake)
}

// Overtake passes the next waiting transitions to write, if there are any. Once that has succeeded, later Writes leave
// them out. Only Write may call it, after storing its own alerts; after is the log index of the last of those, or 0.
type Overtake func(after uint64, write func([]alert.Transition) error) error
