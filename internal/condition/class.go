package condition

import (
	"maps"
	"slices"
	"time"
)

// Class says how bad a condition is, and which built-in alert reports it.
type Class string

// The classes.
const (
	Lost   Class = "lost"   // data was lost
	Wrong  Class = "wrong"  // results are wrong or incomplete
	Blind  Class = "blind"  // an alert rule cannot fire
	Advice Class = "advice" // never notifies
)

// classes lists the classes in the order in which they are shown.
var classes = []Class{Lost, Wrong, Blind, Advice}

// Alert returns the name of the built-in alert, or "".
func (c Class) Alert() string {
	return map[Class]string{Lost: "DataLost", Wrong: "ResultsIncomplete", Blind: "RuleCannotFire"}[c]
}

// Kind says how long a condition is listed.
type Kind int

// The kinds.
const (
	// State is listed while its source reports it.
	State Kind = iota
	// Event is listed for ListedFor after its last occurrence, whether or not its source still reports it.
	Event
	// Damage is listed while its source reports it. Unlike a State, it has a time at which it occurred.
	Damage
	// UntilDismissed is damage that its source forgets in a restart. After one, it stays listed until it is dismissed.
	UntilDismissed
)

// Code names a kind of problem. Users' rules match codes, so a released one keeps its spelling.
type Code string

// Info describes a code. Meaning and Remedy are sentences, with commands and settings in backquotes.
type Info struct {
	Class           Class
	Kind            Kind
	After           time.Duration // how long a condition must last before it notifies
	HasField        bool          // the status has its own field for the problem, so Messages leaves it out
	Meaning, Remedy string
}

// Info describes the code. An unknown code, which may come from a later release, has the class Advice.
func (c Code) Info() Info {
	if info, known := infoByCode[c]; known {
		return info
	}
	return Info{Class: Advice}
}

// Class returns the class of the code.
func (c Code) Class() Class { return c.Info().Class }

// Codes returns all codes, sorted.
func Codes() []Code { return slices.Sorted(maps.Keys(infoByCode)) }
