// Package alert evaluates Prometheus-style alert rules as a deterministic state machine. For each rule and key, an
// alert is inactive, pending, firing, without data or resolved. Every transition is reported exactly once, with the
// same ID on every node. Delivery is left to the caller.
//
// The package uses these terms, which DESIGN.md explains further:
//
//   - A key is one combination of values of a rule's by columns, typically one device. Each key has one alert.
//   - An episode is one occurrence of an alert, from its first true reading to its end.
//   - A backlog is the readings that an agent buffered during an outage and delivers afterwards.
//   - The live alert evaluates current readings. Its past is a second state machine, which evaluates late readings.
//   - A verdict is the newest late reading that starts or ends an alert. The live alert evaluates it after the backlog.
//   - An event rule has keep_firing_for and no resolve, so its alerts end without a reading that clears them.
//   - A true reading is one for which the rule's expr is true.
//   - A packed key is the by values of a key, encoded as one string.
//   - The texts of an alert are what it displays: its value, its limit and the columns that its templates read.
//   - A kept reading is the last reading of a key, which is stored so that the rule can evaluate it again.
//   - An upload is a series of late readings that no outage explains, such as those of a data logger.
package alert

import "signalbox/engine/alert/alertstate"

// State is the state of one alert.
type State string

// The states.
const (
	Inactive State = "inactive"
	Pending  State = "pending"
	Firing   State = "firing"
	NoData   State = "no-data"
	Resolved State = "resolved"
)

// On reports whether the state needs attention: firing or no-data.
func (s State) On() bool { return s == Firing || s == NoData }

// Label is a name and a value. Lists of labels are sorted by name.
type Label struct{ Name, Value string }

// Transition is a change of state that is emitted once.
type Transition struct {
	// ID identifies the alert over all its episodes. It is the hex of hash(group, rule, sorted by values).
	ID          string
	Episode     int64  // event time (µs) of the first true reading of this episode
	Seq         uint64 // numbers the transitions of this alert from 1; consumers keep the highest
	Group, Rule string

	From, To State
	At       int64 // event time of the transition, µs

	// Value is what the rule measures: its value expression, or else the side of expr that is compared.
	Value string
	// Limit is the threshold that Value is compared with. It is empty if the rule has no single threshold.
	Limit       string
	Labels      []Label
	Annotations []Label

	// Reason explains a change that no reading caused, but a timer, a rule edit or a user. It is otherwise empty.
	Reason string
	// Flaps is how often a flapping alert has fired recently. It is 0 below FlapLimit; see Notifies.
	Flaps int
	// Historical marks a transition that was found in replayed or old readings: the alert "would have fired".
	Historical bool

	Incident *Incident `json:",omitempty"` // nil without feature.AlertEpisodes

	// Index is the log entry that caused the transition. Only the results of a HistoryQuery have it.
	Index uint64 `json:"-"`
}

// An alert starts to flap when it has fired FlapLimit times, each less than flapCalm after the one before. It is calm
// again when it has not changed for flapCalm.
const (
	FlapLimit = alertstate.FlapLimit
	flapCalm  = alertstate.FlapCalm // µs
)

// Notifies reports whether a transition should cause a notification. A flapping alert notifies when it starts to flap,
// and again when it is calm. In the latter transition, From equals To.
func (t *Transition) Notifies() bool {
	if t.Reason == InheritedReason {
		return false
	}
	return t.Flaps < FlapLimit || (t.Flaps == FlapLimit && t.To == Firing) || t.From == t.To
}

// About describes an alert in one line: its summary annotation, or else its rule and labels.
func About(rule string, labels, annotations []Label) string {
	for _, x := range annotations {
		if x.Name == "summary" && x.Value != "" {
			return x.Value
		}
	}
	for _, l := range labels {
		rule += " " + l.Name + "=" + l.Value
	}
	return rule
}
