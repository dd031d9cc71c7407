package fsm

import (
	"fmt"
	"math"
	"slices"
	"time"

	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/stream"
)

// lagging is why a connected agent is left out of a watermark: its frontier has trailed the others for too long.
const lagging = "lagging"

// From engine.FeatureDelayedAgents on, a lagging agent whose frontier advances is only delayed: tables that cannot take
// late readings wait for it. Times are µs.
const (
	// maxSkew is how far it may trail unless it has clock: keep. Beyond that its clock is more likely to be wrong.
	maxSkew = 2 * 60 * 1_000_000
	// stallTimeouts is for how many idle timeouts, plus its linger, the frontier may stand still. With the default,
	// that is long enough for timestamps in whole minutes.
	stallTimeouts = 3
)

// delay says since when (µs of tick time) a frontier has trailed the newest one of its stream; 0 = it does not.
// Reconnecting does not reset it, or an agent with a flapping link could hold a stream back for ever.
type delay struct {
	slow    int64 // by more than the idle timeout
	overdue int64 // by more than that plus the agent's linger

	// From engine.FeatureDelayedAgents on:
	skewed   bool  // it trails by maxSkew or more
	advanced int64 // when it last rose; 0 = not known
}

func (d *delay) shift(by int64) {
	for _, since := range []*int64{&d.slow, &d.overdue, &d.advanced} {
		if *since != 0 {
			*since += by
		}
	}
}

// presence is what engine.FeatureBoundedWaiting adds to an agent. Times are µs of tick time.
type presence struct {
	connected    int64 // its last Hello
	linger       int64 // µs
	sourceBehind bool  // see wire.Heartbeat.SourceBehind
	keepsClocks  bool  // see wire.Heartbeat.KeepsClocks
	rejection    string
	rejectedAt   int64
	parkedBy     parkingCause
	lastReading  parkingVerdict
}

func (a *agent) presenceFields(f *wire.Fields) {
	f.Int(&a.connected, &a.linger, &a.rejectedAt)
	f.Bool(&a.sourceBehind)
	f.String(&a.rejection)
	wire.Uint(f, &a.parkedBy)
	a.lastReading.fields(f)
	for i := range a.fronts {
		f.Int(&a.fronts[i].slow, &a.fronts[i].overdue, &a.fronts[i].sent)
	}
}

// delayFields passes what engine.FeatureDelayedAgents adds.
func (a *agent) delayFields(f *wire.Fields) {
	f.Bool(&a.keepsClocks)
	for i := range a.fronts {
		f.Bool(&a.fronts[i].skewed)
		f.Int(&a.fronts[i].advanced)
	}
}

func (s *state) boundsWaiting() bool { return engine.FeatureBoundedWaiting.At(s.level) }

func (s *state) awaitsDelayed() bool { return engine.FeatureDelayedAgents.At(s.level) }

// advanceFront moves a frontier forward to low (ns), if that is ahead of it.
func (s *state) advanceFront(f *front, low int64) {
	if low <= f.low {
		return
	}
	f.low = low
	if s.awaitsDelayed() {
		f.advanced = s.tick
	}
}

// reviewAgents decides, once per recertifyEvery, whom the watermarks stop waiting for.
func (s *state) reviewAgents() {
	s.dropForbiddenFronts()
	// Absent agents count too, so that a stuck clock stays left out when the rest of the fleet goes offline.
	newest := slices.Repeat([]int64{math.MinInt64}, len(s.streams))
	for _, a := range s.order {
		for _, f := range a.fronts {
			newest[f.stream] = max(newest[f.stream], f.low)
		}
	}
	for _, a := range s.order {
		for i, f := range a.fronts {
			gap := column.FloorMicros(newest[f.stream]) - column.FloorMicros(f.low)
			now := f.delay
			now.slow = s.since(f.slow, gap > s.idleTimeout)
			now.overdue = s.since(f.overdue, gap > s.idleTimeout+a.linger)
			now.skewed = s.awaitsDelayed() && gap >= maxSkew
			if now != f.delay {
				a = s.writable(a)
				a.fronts[i].delay = now
			}
		}
		s.parkIfSilent(a)
	}
}

// since updates the time at which a condition began to hold.
func (s *state) since(began int64, holds bool) int64 {
	switch {
	case !holds:
		return 0
	case began == 0:
		return s.tick
	}
	return began
}

// lags reports whether the watermark of a stream has stopped waiting for a frontier.
func (s *state) lags(a *agent, f front) bool {
	return f.overdue != 0 && s.tick-f.overdue >= s.idleTimeout && !a.sourceBehind
}

// delayed reports whether tables that cannot take late readings wait for a frontier that lags.
func (s *state) delayed(a *agent, f front) bool {
	advances := f.advanced != 0 && s.tick-f.advanced < stallTimeouts*s.idleTimeout+a.linger
	return advances && (a.keepsClocks || !f.skewed)
}

// leftOutOf is leftOut for one stream.
func (s *state) leftOutOf(a *agent, f front) string {
	switch why := s.leftOut(a); {
	case why != "" || !s.lags(a, f):
		return why
	case s.delayed(a, f):
		return stream.ReasonDelayed
	}
	return lagging
}

// mayCertify reports whether an agent's frontier counts for a stream. readings are those that came with it.
func (s *state) mayCertify(a *agent, name string, readings []engine.StreamBatch) bool {
	known := func(f front) bool { return s.streams[f.stream].name == name }
	return !s.boundsWaiting() || slices.ContainsFunc(a.fronts, known) || s.engine.Admits(name, a.name, readings)
}

// dropForbiddenFronts stops expecting agents that the agents option of a stream no longer allows.
func (s *state) dropForbiddenFronts() {
	for i := range s.streams {
		senders := s.engine.Senders(s.streams[i].name)
		if senders == nil {
			continue
		}
		ofStream := func(f front) bool { return f.stream == i }
		for _, a := range s.order {
			if slices.ContainsFunc(a.fronts, ofStream) && !senders.Possible(a.name) {
				a = s.writable(a)
				a.fronts = slices.DeleteFunc(a.fronts, ofStream)
				s.report(a, front{stream: i}, false)
			}
		}
	}
}

// delayText describes the stream that a live agent has trailed longest, or is "". An agent that has just connected
// gets the idle timeout to catch up. The built-in alert StreamHeldBack matches the first words.
func (s *state) delayText(a *agent) string {
	var worst front
	for _, f := range a.fronts {
		if f.slow != 0 && (worst.slow == 0 || f.slow < worst.slow) {
			worst = f
		}
	}
	confirmed := worst.slow != 0 && a.seen > max(worst.slow, a.connected+s.idleTimeout)
	if !confirmed || s.leftOut(a) != "" {
		return ""
	}
	where := fmt.Sprintf("stream %s since %s",
		s.streams[worst.stream].name, time.UnixMicro(worst.slow).UTC().Format(time.RFC3339))
	switch {
	case s.lags(a, worst) && s.delayed(a, worst):
		return "lags on " + where + ": tables that cannot take late readings wait for it, and the others are revised"
	case s.lags(a, worst):
		return "lags on " + where + ": windows no longer wait for it, and alerts on tables may miss it; " +
			"check the clocks of its devices"
	case a.sourceBehind:
		return "holds back " + where + ": its source has unread messages"
	case worst.overdue == 0:
		return fmt.Sprintf("holds back %s: its linger is %v", where, time.Duration(a.linger)*time.Microsecond)
	}
	return "holds back " + where + ": its readings have old timestamps; check the clocks of its devices"
}

// maxDelayNotices bounds the agents that DelayNotices names.
const maxDelayNotices = 5

// DelayNotices names the agents that hold a stream back or lag behind it.
func (s *Status) DelayNotices() (notices []string) {
	for i := range s.Agents {
		if a := &s.Agents[i]; a.Diagnosis.Delay != "" {
			notices = append(notices, "agent "+a.Agent+" "+a.Diagnosis.Delay)
		}
	}
	if more := len(notices) - maxDelayNotices; more > 0 {
		return append(notices[:maxDelayNotices], fmt.Sprintf("%d more agents are behind: see signalbox agents", more))
	}
	return notices
}
