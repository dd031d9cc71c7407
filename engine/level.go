package engine

import "fmt"

// Feature levels. What the engine emits and stores changes with them, and only with them: the nodes of a cluster compare what they
// emit, and read each other's snapshots, while they are being upgraded one by one. A cluster works at the level that all of its
// programs know, and rises at one entry of the log. What an entry gave at its level it gives for ever.
//
// To correct what is emitted, or to store something in another way: keep the old way below the new level, and read both.
// Levels 1 and 2 are released and fixed. Level 3 is unreleased and may still change.
const (
	FirstLevel = 1 // of the first release
	Level      = 3 // the newest that this program knows
)

// Level is the feature level at which the engine works.
func (e *Engine) Level() int { return e.level }

// Raise begins a level, after the last entry and before the next.
func (e *Engine) Raise(level int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	was := e.level
	if e.level = level; was < 3 && level >= 3 {
		if err := e.adoptLevel3(); err != nil { // the same queries read their own state
			panic(fmt.Sprintf("engine: feature level 3: %v", err))
		}
	}
}

// Known says why this program can't use what was written at a level; nil = it can.
func Known(level int) error {
	if level < FirstLevel || level > Level {
		return fmt.Errorf("it was written at feature level %d, and this program knows levels up to %d: install the release that wrote it, or a later one. Nothing was changed", level, Level)
	}
	return nil
}
