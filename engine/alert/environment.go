package alert

import (
	"signalbox/engine/column"
	"signalbox/internal/feature"
)

// Environment is what a Set needs to know about the sources of its rules. Times are µs of event time.
type Environment interface {
	// Heard returns the time up to which an agent has sent everything for a rule, or math.MaxInt64 if the sources do
	// not track agents.
	Heard(rule int, agent string) int64
	// Frontier is like Heard, but considers this agent alone, even if others hold the rule's sources back.
	Frontier(rule int, agent string) int64
	// Vehicle reports whether an agent's devices are declared to power down with it.
	Vehicle(rule int, agent string) bool
	// Present reports whether all agents of a rule are connected.
	Present(rule int) bool
	// Owes reports whether an agent still has undelivered readings from before the given time.
	Owes(rule int, agent string, before int64) bool
	// Fades reports whether the alerts of a rule end when no data arrives, instead of changing to no-data.
	Fades(rule int) bool
	// Windowed reports whether a rule reads windows, whose rows can arrive after their agent has gone offline.
	Windowed(rule int) bool
	// Clocked reports whether a rule uses now(), and therefore also evaluates devices that send nothing.
	Clocked(rule int) bool
	// Reread returns the rows of a kept reading as of now, or nil if the value of the rule does not change with time.
	Reread(rule int, reading []byte) *column.Batch
}

// Attach gives a Set its Environment, and the features of the cluster.
func (s *Set) Attach(env Environment, features feature.Set) {
	s.env = env
	s.features = features
}

// detached is the Environment of a Set before Attach. It tracks no agents, and knows nothing special about any rule.
type detached struct{}

func (detached) Heard(int, string) int64          { return never }
func (detached) Frontier(int, string) int64       { return never }
func (detached) Vehicle(int, string) bool         { return false }
func (detached) Present(int) bool                 { return false }
func (detached) Owes(int, string, int64) bool     { return false }
func (detached) Fades(int) bool                   { return false }
func (detached) Windowed(int) bool                { return false }
func (detached) Clocked(int) bool                 { return false }
func (detached) Reread(int, []byte) *column.Batch { return nil }

// detachedFeatures are those of a Set before Attach. Later features need to know about agents and the clock.
var detachedFeatures = feature.At(feature.DeviceWatermarks.Level())

func (r *ruleState) features() feature.Set { return r.set.features }

func (r *ruleState) heard(agent string) int64 { return r.set.env.Heard(r.position, agent) }

func (r *ruleState) owes(agent string, before int64) bool {
	return r.set.env.Owes(r.position, agent, before)
}

// fades reports whether the rule's alerts end when no data arrives, instead of changing to no-data.
func (r *ruleState) fades() bool {
	return !r.features().Has(feature.NoData) || r.set.env.Fades(r.position)
}

// outlasts reports whether the rule's pending alerts stay pending when no data arrives.
func (r *ruleState) outlasts() bool { return r.features().Has(feature.UnconfirmedAlerts) && !r.fades() }
