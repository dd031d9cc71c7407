package rules

import (
	"math"
	"slices"

	"signalbox/internal/feature"
)

// Bounds of event time, in µs.
const (
	// inFlightDelay is the allowance for readings that are still on their way, as when an agent disconnects.
	inFlightDelay = 10 * 1_000_000
	// clockSetBackMargin is how far an event time may lie after the cluster's clock. A later time is taken to be from
	// before the clock was set back.
	clockSetBackMargin = 5 * 60 * 1_000_000
)

// environment adapts a Runner to the interface alert.Environment, which documents its methods.
type environment struct{ *Runner }

func (e environment) Fades(rule int) bool { return e.sources(rule).fades }

func (e environment) Windowed(rule int) bool { return e.sources(rule).windowed }

func (e environment) Clocked(rule int) bool { return e.rules[rule].reeval.clocked }

func (e environment) Owes(rule int, agent string, before int64) bool {
	return e.owes(rule, agent, before)
}

// Heard returns the event time up to which an agent has certainly sent everything that a rule watches. While an agent
// is unreachable, nobody knows whether its devices are still in the state that they last reported. If the agent is
// unknown (""), a stream limits the result only while all of its agents are unreachable.
func (e environment) Heard(rule int, agent string) int64 {
	up := int64(math.MaxInt64)
	for _, s := range e.sources(rule).streams {
		agents := s.Frontiers()
		_, certified := s.Certified()
		// Expected counts the agents that should send the stream, and Complete those that its watermark waits for.
		if !certified || (agent == "" && (agents.Expected == 0 || agents.Complete > 0)) {
			continue
		}

		low := agents.Heard(agent)
		if agent == "" && e.host.Features().Has(feature.DeviceWatermarks) {
			low -= agents.Unconfirmed()
		}
		up = min(up, low)
	}
	return up
}

func (e environment) Frontier(rule int, agent string) int64 {
	if agent == "" {
		return e.Heard(rule, agent)
	}

	up := int64(math.MaxInt64)
	for _, s := range e.sources(rule).streams {
		if _, ok := s.Certified(); ok {
			low, _ := s.Frontiers().Frontier(agent)
			up = min(up, low)
		}
	}
	return up
}

func (e environment) Vehicle(rule int, agent string) bool {
	return e.sources(rule).vehicles || e.host.Vehicle(agent)
}

func (e environment) Present(rule int) bool {
	incomplete := func(s Relation) bool { return s.Frontiers().Complete < s.Frontiers().Expected }
	return !slices.ContainsFunc(e.sources(rule).streams, incomplete)
}

// eventTime returns how far event time has certainly advanced for a rule, which drives its timers. That is the latest
// watermark of its sources, and at least the time before which readings are too old to change an alert. It does not
// advance past window rows that are held back.
func (r *Runner) eventTime(rule int) int64 {
	c := int64(math.MinInt64)
	clock := r.host.Clock()
	if clock.Now > 0 {
		c = clock.Now - clock.MaxAge - r.windowDelay(rule)
	}

	for _, name := range r.rules[rule].Sources {
		if from := r.host.Catalog().Running(name); from != nil {
			c = max(c, r.watermark(from, &clock))
		}
	}

	for _, table := range r.sources(rule).appendedWindows {
		c = min(c, r.heldSince(table))
	}
	return c
}

// windowDelay returns how long (µs) after their end the closed windows of a rule are due.
func (r *Runner) windowDelay(rule int) int64 {
	if s := r.sources(rule); s.followsRows && s.appendedWindows != nil {
		return s.windows.delay
	}
	return 0
}

// watermark returns the watermark of a stream or table, or math.MinInt64 if it has no usable one.
func (r *Runner) watermark(from Relation, clock *Clock) int64 {
	if low, ok := from.Certified(); ok {
		if agents := from.Frontiers(); agents.Expected > 0 && agents.Complete == 0 {
			// All agents are unreachable. None of them certifies, and few readings are on their way, so follow the
			// clock.
			return max(low, clock.Now-inFlightDelay)
		}
		return low
	}

	if from.Pipeline() == nil {
		return math.MinInt64
	}
	w, ok := from.Pipeline().Watermark()
	if !ok {
		w = r.host.Catalog().Certified(from)
	}
	if setBack := clock.Wall && w >= clock.Now+clockSetBackMargin; setBack || w == math.MaxInt64 {
		return math.MinInt64
	}
	return w
}
