// Package condition is the one way in which a node or an agent reports a problem.
//
// A component implements Source, and returns the conditions that hold now. The node (core/conditions.go) and the agent
// (edge/conditions.go) pass them through a Tracker, and derive status, metrics, log lines and alerts from the result.
// To add a problem, give it an entry in codes.go, and run: go test ./internal/condition -update.
package condition

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// Condition is one problem of one subject.
type Condition struct {
	Code    Code
	Subject string    // such as "table trips"; if empty, it is the sink, node or agent that reports the condition
	Message string    // what happened, and to what
	Since   time.Time `json:",omitzero"` // when it began; if zero, the Tracker fills it in

	// Last is the latest occurrence of an Event or of Damage. If it is zero, each change of Count is an occurrence.
	Last  time.Time `json:",omitzero"`
	Count uint64    `json:",omitempty"`

	// Quiet keeps the condition from raising an alert, for example because another built-in alert reports it.
	Quiet bool `json:",omitempty"`

	Input  *Input `json:",omitempty"` // set if the condition is about a column without usable values
	Folded int    `json:",omitempty"` // how many subjects the condition summarizes, or 0; see Fold

	// Members are the devices that the condition is about, or the subjects that Fold has put into it. See Growth.
	Members []string `json:"-"`
}

// Input is a column that gets no usable values from some devices. The core finds the rules that read it.
type Input struct {
	Stream, Column string
	Devices        []Device // a sample of the devices, most recently affected first; Condition.Count counts all
	Example        string

	// NeverUsable means that the devices have sent neither a usable value nor changing digits, so their input may be
	// normal.
	NeverUsable bool `json:",omitempty"`
}

// Device is a sender of unusable input.
type Device struct {
	Name  string
	Agent string `json:",omitempty"`
	Since int64  `json:",omitempty"` // when it began to send such input, in Unix seconds; agents of release 0.7.0 send 0
	Last  int64  // when it last sent such input, in Unix seconds
}

// Source is a component that reports conditions. A sink only has to implement it to have its conditions published.
type Source interface {
	// Conditions returns the conditions that hold now. Any goroutine may call it, and it must return quickly.
	Conditions() []Condition
}

// New returns a condition with a formatted message.
func New(code Code, subject, format string, args ...any) Condition {
	return Condition{Code: code, Subject: subject, Message: fmt.Sprintf(format, args...)}
}

// Each returns a condition for each message that is not empty.
func Each(code Code, subject string, messages ...string) (list []Condition) {
	for _, m := range messages {
		if m != "" {
			list = append(list, Condition{Code: code, Subject: subject, Message: m})
		}
	}
	return list
}

// At returns a copy of c with Last set.
func (c Condition) At(last time.Time) Condition {
	c.Last = last
	return c
}

// Counting returns a copy of c with Count set.
func (c Condition) Counting(total uint64) Condition {
	c.Count = total
	return c
}

// About returns a copy of list in which the conditions without a subject have the given one.
func About(subject string, list []Condition) []Condition {
	list = slices.Clone(list)
	for i := range list {
		list[i].Subject = cmp.Or(list[i].Subject, subject)
	}
	return list
}

// Messages returns the messages of the conditions, for the interfaces that return notices. It omits the conditions for
// which the status has its own field.
func Messages(list []Condition) (messages []string) {
	for i := range list {
		if !list[i].Code.Info().HasField {
			messages = append(messages, list[i].Message)
		}
	}
	return messages
}

// Key identifies a condition over time.
func (c Condition) Key() string { return string(c.Code) + " " + c.Subject }

// AlertFor is how long the alert about an event or a loss lasts after its last occurrence.
const AlertFor = time.Hour

// Notifies reports whether a tracked condition raises the built-in alert of its class.
func (c Condition) Notifies(now time.Time) bool {
	info := c.Code.Info()
	if info.Class == Advice || c.Quiet {
		return false
	}
	if info.After > 0 && now.Sub(c.Since) < info.After {
		return false
	}

	expires := info.Kind == Event || info.Class == Lost
	return !expires || now.Sub(c.Last) < AlertFor
}

// Time formats a time for a message.
func Time(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// Discarded begins the detail of a sink's rejection that stands for several rows. The log has no field for their count.
const Discarded = "%d waiting rows were discarded"
