package stream

import (
	"math"
	"slices"
	"strings"

	"signalbox/engine/column/codec"
	"signalbox/internal/lists"
)

// Agents tracks how far each agent of a stream has come. An agent's frontier is the event time up to which it has sent
// everything. The certified watermark of the fleet is derived from those frontiers by the core, and passed to Certify.
//
// Positions are kept both for before and for after the current log entry; see phase.
type Agents struct {
	// Complete counts the agents that the watermark waits for, and Expected all agents that should send the stream.
	Complete, Expected int
	// Behind lists the agents that have not certified up to the watermark, for whatever reason, sorted by Low.
	Behind []Behind

	// holders and wasHolders are the parked agents that hold samples (see parked.go), after and before this entry. They
	// are nil if there are none. Holders are not in Behind.
	holders, wasHolders *holders
	// listed is Behind together with the holders, as Certify got them. It is nil if there are no holders.
	listed []Behind

	certified bool  // Certify has been called
	low       int64 // watermark of the fleet, µs

	// delay is how far (µs) the slowest agent whose readings are on their way trails low. nearDelay is the same without
	// the agents that are far behind.
	delay     int64
	nearDelay int64

	// byName has the agents with a position of their own. Any other agent follows the watermark of the fleet.
	byName map[string]*agentProgress
	// moved lists the agents whose position this entry has set.
	moved []*agentProgress

	// These are the values of slowest(), low and delay before this entry.
	wasSlowest       position
	wasLow, wasDelay int64
}

// position says how far one agent has come. The zero value means that it follows the watermark of the fleet.
type position struct {
	reported bool  // the agent has reported a frontier
	frontier int64 // µs; valid if reported
	pending  bool  // the agent has unsent readings at or after its frontier

	// lateFrom (µs), unless it is 0, means that the agent may also have unsent readings between this time and its
	// frontier.
	lateFrom int64

	behind bool  // the agent is listed in Agents.Behind
	low    int64 // its Behind.Low, µs; valid if behind
}

type agentProgress struct {
	name     string
	now, was position // after and before this entry
	moved    bool     // the agent is in Agents.moved
}

// BeginEntry must be called before the certificates and frontiers of each entry.
func (a *Agents) BeginEntry() {
	for _, x := range a.moved {
		x.was = x.now
		x.moved = false
		if !x.now.reported && !x.now.behind && x.now.lateFrom == 0 {
			delete(a.byName, x.name)
		}
	}

	a.moved, a.wasSlowest = a.moved[:0], a.slowest()
	a.wasLow = a.low
	a.wasDelay = a.delay
	a.wasHolders = a.holders
}

// move returns the position of an agent for the caller to change, and records that the agent has moved in this entry.
func (a *Agents) move(name string) *position {
	x := a.byName[name]
	if x == nil {
		if a.byName == nil {
			a.byName = map[string]*agentProgress{}
		}
		// An unknown agent counts as infinitely behind before this entry, because it may bring any backlog.
		x = &agentProgress{name: name, was: position{behind: true, low: noMark}}
		a.byName[name] = x
	}

	if !x.moved {
		x.moved = true
		a.moved = append(a.moved, x)
	}
	return &x.now
}

// Certify sets the watermark of the fleet (µs), and the list of the agents that are behind it.
func (a *Agents) Certify(low int64, behind []Behind) {
	behind = a.takeHolders(behind)

	// Skip the common prefix and suffix of the old and the new list, so that those agents do not count as moved.
	was := a.Behind
	is := behind
	for len(was) > 0 && len(is) > 0 && was[0] == is[0] {
		was = was[1:]
		is = is[1:]
	}
	for len(was) > 0 && len(is) > 0 && was[len(was)-1] == is[len(is)-1] {
		was = was[:len(was)-1]
		is = is[:len(is)-1]
	}

	for _, b := range was {
		a.move(b.Agent).behind = false
	}
	for _, b := range is {
		at := a.move(b.Agent)
		at.behind = true
		at.low = b.Low
	}

	a.certified = true
	a.low = low
	a.Behind = append(a.Behind[:0], behind...)
	a.nearDelay = a.delayOf(ReasonBehind, ReasonDelayed)
	a.delay = max(a.nearDelay, a.delayOf(ReasonFarBehind))
}

// delayOf returns how far (µs) the slowest agent with one of these reasons trails the watermark, or 0 if there is none.
func (a *Agents) delayOf(reasons ...string) int64 {
	for i := range a.Behind {
		if slices.Contains(reasons, a.Behind[i].Reason) {
			return a.low - a.Behind[i].Low
		}
	}
	return 0
}

// Report sets the frontier of an agent (µs). A frontier of 0 withdraws it.
func (a *Agents) Report(agent string, frontier int64, pending bool) {
	at := a.move(agent)
	at.reported = frontier != 0
	at.frontier = frontier
	at.pending = pending
}

// ReportLate records the time (µs) from which an agent may have unsent readings before its frontier. 0 means that it
// has none.
func (a *Agents) ReportLate(agent string, from int64) { a.move(agent).lateFrom = from }

// These names stand in for an agent, for example as the owner of a lane in timers. They cannot collide with the name of
// a real agent, which is printable and not empty.
const (
	wholeFleet   = ""
	slowestAgent = "\x00"
)

// slowest returns the position of the agent that is furthest behind.
func (a *Agents) slowest() position {
	if len(a.Behind) == 0 {
		return position{}
	}
	return position{behind: true, low: a.Behind[0].Low}
}

// phase selects the positions before or after an entry. Whether a row is late is judged by those before, because the
// frontier that arrives with a batch is already past the batch's rows.
type phase bool

const (
	beforeEntry phase = false
	afterEntry  phase = true
)

func (a *Agents) position(agent string, when phase) position {
	x := a.byName[agent]
	switch {
	case agent == slowestAgent && when == beforeEntry:
		return a.wasSlowest
	case agent == slowestAgent:
		return a.slowest()
	case x == nil:
		return position{}
	case when == beforeEntry:
		return x.was
	}
	return x.now
}

// Heard returns the watermark of the fleet, or what the agent has certified if it is behind.
func (a *Agents) Heard(agent string) int64 {
	if at := a.position(agent, afterEntry); at.behind {
		return at.low
	}
	return a.low
}

// Unconfirmed returns how far (µs) the clock has carried the watermark beyond every agent. It is 0 unless all expected
// agents are behind.
func (a *Agents) Unconfirmed() int64 {
	n := len(a.Behind)
	if n == 0 || n < a.Expected || a.Behind[n-1].Low < math.MinInt64/2 {
		return 0
	}
	return a.low - a.Behind[n-1].Low
}

// frontier returns the event time up to which an agent at this position has sent everything.
func (a *Agents) frontier(at position) int64 {
	switch {
	case at.behind && at.reported:
		// In a large fleet, Behind is a little older than the reported frontiers.
		return max(at.low, at.frontier)
	case at.behind:
		return at.low
	case at.reported:
		return at.frontier
	}
	return a.low
}

// Frontier returns the event time up to which an agent has sent everything, and whether it has more to send.
func (a *Agents) Frontier(agent string) (low int64, pending bool) {
	at := a.position(agent, afterEntry)
	if at.lateFrom != 0 {
		return at.lateFrom, true
	}
	return a.frontier(at), at.pending
}

// FrontierBefore returns the frontier that an agent had reported before this entry, or math.MinInt64 if there was none.
func (a *Agents) FrontierBefore(agent string) int64 {
	if at := a.position(agent, beforeEntry); at.reported {
		return at.frontier
	}
	return noMark
}

// AppendReturning appends the agents whose frontier was earlier than before, and has advanced in this entry.
func (a *Agents) AppendReturning(names []string, before int64) []string {
	for _, x := range a.moved {
		if was := a.frontier(x.was); was < before && was < a.frontier(x.now) {
			names = append(names, x.name)
		}
	}
	return names
}

// sorted lists the agents whose position meets a condition.
func (a *Agents) sorted(wanted func(position) bool) (list []agentProgress) {
	for _, x := range a.byName { // unordered: sorted below
		if wanted(x.now) {
			list = append(list, *x)
		}
	}
	lists.Sort(list, func(x, y agentProgress) int { return strings.Compare(x.name, y.name) })
	return list
}

// LateFields saves or loads the times that ReportLate has recorded.
func (a *Agents) LateFields(f *codec.Fields) {
	list := a.sorted(func(at position) bool { return at.lateFrom != 0 })
	codec.List(f, &list, func(x *agentProgress) {
		f.Pass(&x.name, &x.now.lateFrom)
		if f.R != nil {
			a.ReportLate(x.name, x.now.lateFrom)
		}
	})
}

// FrontierFields saves or loads the reported frontiers.
func (a *Agents) FrontierFields(f *codec.Fields) {
	list := a.sorted(func(at position) bool { return at.reported })
	codec.List(f, &list, func(x *agentProgress) {
		f.Pass(&x.name, &x.now.frontier, &x.now.pending)
		if f.R != nil {
			a.Report(x.name, x.now.frontier, x.now.pending)
		}
	})
}
