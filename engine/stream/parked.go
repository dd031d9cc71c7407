package stream

import (
	"iter"
	"slices"
	"sort"
	"strings"
	"time"

	"signalbox/engine/plan/window"
)

// An agent can park, that is, go offline by plan, while its own SQL still holds samples. Such an agent is a holder. It
// is listed as behind, but it is not expected: nothing waits for it, and only the windows that its samples can reach
// are not final. Later windows must become final, because in a large fleet some bus is always parked.

const holdingPrefix = "parked with samples until "

// ReasonHolding returns the reason of a holder whose rows will be dated no later than until (µs). The time is part of
// the string, so snapshots and history store it like any other reason.
func ReasonHolding(until int64) string {
	return holdingPrefix + time.UnixMicro(until).UTC().Format(time.RFC3339)
}

// holding reports whether the reason is a ReasonHolding.
func (b Behind) holding() bool { return strings.HasPrefix(b.Reason, holdingPrefix) }

// holder is an agent with a ReasonHolding.
type holder struct {
	Behind
	until  int64 // µs; none of its held rows is later
	latest int64 // the highest until in holders.list, up to and including this element
}

// holders is the set of holders of a stream. It is immutable, and is replaced only when its content changes.
type holders struct {
	list []holder         // sorted by Low; not empty
	lows map[string]int64 // Low by agent, and the least of them for slowestAgent
}

func newHolders(parked []Behind) *holders {
	h := &holders{lows: map[string]int64{slowestAgent: parked[0].Low}}
	latest := int64(noMark)
	for _, b := range parked {
		// ReasonHolding wrote the time, so it parses. It was truncated to seconds, so take the end of that second.
		second, _ := time.Parse(time.RFC3339, b.Reason[len(holdingPrefix):])
		until := second.Add(time.Second).UnixMicro() - 1
		latest = max(latest, until)
		h.list = append(h.list, holder{b, until, latest})
		h.lows[b.Agent] = b.Low
	}
	return h
}

// takeHolders stores the holders among the agents that were passed to Certify, and returns the other agents.
func (a *Agents) takeHolders(all []Behind) (others []Behind) {
	if !slices.ContainsFunc(all, Behind.holding) {
		a.holders = nil
		a.listed = nil
		return all
	}

	if slices.Equal(all, a.listed) {
		return a.Behind
	}

	var parked []Behind
	for _, b := range all {
		if b.holding() {
			parked = append(parked, b)
		} else {
			others = append(others, b)
		}
	}

	same := func(h holder, b Behind) bool { return h.Behind == b }
	if a.holders == nil || !slices.EqualFunc(a.holders.list, parked, same) {
		a.holders = newHolders(parked)
	}
	a.listed = slices.Clone(all)
	return others
}

// heldPosition is like position, but treats a holder like an offline agent, which is behind.
func (a *Agents) heldPosition(agent string, when phase) position {
	at := a.position(agent, when)
	h := a.holders
	if when == beforeEntry {
		h = a.wasHolders
	}
	if h == nil {
		return at
	}

	if low, holds := h.lows[agent]; holds && (!at.behind || low < at.low) {
		at.behind = true
		at.low = low
	}
	return at
}

// formerHolders returns the holders from before this entry if the entry has changed them, and otherwise nil.
func (a *Agents) formerHolders() []holder {
	if a.wasHolders == nil || a.wasHolders == a.holders {
		return nil
	}
	return a.wasHolders.list
}

// Listed returns the agents as Certify got them: Behind, and those that are holding. It must not be modified.
func (a *Agents) Listed() []Behind {
	if a.listed != nil {
		return a.listed
	}
	return a.Behind
}

func (p *Pipeline) hasHolders() bool {
	return slices.ContainsFunc(p.scans, func(s *scanOp) bool { return s.agents != nil && s.agents.holders != nil })
}

// holders yields the parked agents that may hold samples of a window.
func (p *Pipeline) holders(m *mark, w window.Span) iter.Seq[Behind] {
	return func(yield func(Behind) bool) {
		for _, s := range p.scans {
			if !s.certified || s.agents == nil || s.agents.holders == nil {
				continue
			}

			list := s.agents.holders.list
			// For a calendar period, certifiedEnd is one less than the key of the current one.
			reaches := func(t int64) bool { return s.certifiedEnd(m, t+s.slack)+1 >= w.Start }

			// The first n holders stopped before the window's end. Walk back among them for as long as any can reach
			// its start.
			n := sort.Search(len(list), func(i int) bool { return s.certifiedEnd(m, list[i].Low+s.slack) >= w.End })
			for i := n - 1; i >= 0 && reaches(list[i].latest); i-- {
				if reaches(list[i].until) && !yield(list[i].Behind) {
					return
				}
			}
		}
	}
}

// isHeld reports whether an agent is among the holders of a window. With wholeFleet, it reports whether any agent is.
func (p *Pipeline) isHeld(m *mark, w window.Span, agent string) bool {
	for h := range p.holders(m, w) {
		if agent == wholeFleet || h.Agent == agent {
			return true
		}
	}
	return false
}

// windowCompleteness is like completeness, but also counts the holders of the window as expected.
func (p *Pipeline) windowCompleteness(m *mark, w window.Span) Completeness {
	c := p.completeness(m, w.End)
	for range p.holders(m, w) {
		c.Expected++
	}
	return c
}
