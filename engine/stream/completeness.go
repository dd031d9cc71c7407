package stream

import (
	"fmt"
	"math"
	"slices"
	"sort"
	"strings"

	"signalbox/engine/plan/window"
	"signalbox/internal/civil"
)

// Behind describes an agent that is expected, but has not certified up to the watermark of its stream. What it still
// has to send may change windows that were already emitted.
type Behind struct {
	Agent  string
	Reason string // one of the constants below
	Low    int64  // µs; the agent has sent everything up to this time
}

// These are the reasons of agents whose readings are on their way. The strings are stored in history.
const (
	// ReasonBehind means that the watermark of the fleet stands still until the agent has caught up.
	ReasonBehind = "behind"
	// ReasonDelayed means that the watermark of the fleet goes on, but the agent is connected and its frontier advances.
	ReasonDelayed = "delayed"
	// ReasonFarBehind means that the agent is delayed by so much that only tables which take no late readings wait for
	// it.
	ReasonFarBehind = "far behind"
)

// These are the reasons of agents that no watermark waits for. They are stored in history too.
const (
	ReasonBacklog  = "backlog"   // it delivers what an outage has delayed
	ReasonLagging  = "lagging"   // it is connected, but its frontier is stuck or its clock is wrong
	ReasonNoSource = "no source" // it is connected, but cannot reach its broker or another source
	ReasonOffline  = "offline"
	ReasonParked   = "parked"
	ReasonRevoked  = "revoked"
	ReasonRetired  = "retired"
)

// maxMissing is the most agents that MissingText names.
const maxMissing = 20

// Completeness says how many of the expected agents have sent everything up to the end of a row's window. When all of
// them have, the row is final.
type Completeness struct {
	// Known is false if the row belongs to no window, or if no source has agents.
	Known              bool
	Complete, Expected int32

	// Unchanged is set if the row repeats values that were emitted before, and only its completeness is new.
	Unchanged bool
}

func (c Completeness) final() bool { return c.Known && c.Complete >= c.Expected }

func (c Completeness) missing() int32 { return c.Expected - c.Complete }

// CompletenessRun gives the completeness of consecutive rows. It covers the rows from the To of the previous run up to,
// but not including, its own To.
type CompletenessRun struct {
	To int
	Completeness
}

// appendCompleteness notes the completeness of the next n rows.
func appendCompleteness(runs []CompletenessRun, n int, c Completeness) []CompletenessRun {
	k := len(runs)
	switch {
	case k == 0:
		return append(runs, CompletenessRun{n, c})
	case runs[k-1].Completeness == c:
		runs[k-1].To += n
		return runs
	}
	return append(runs, CompletenessRun{runs[k-1].To + n, c})
}

// fromQuery returns the value that the mark has when the watermark of the query is t.
func (m *mark) fromQuery(t int64) int64 {
	least := t
	for i, in := range m.inputs {
		if v := in.fromQuery(t); i == 0 || v < least {
			least = v
		}
	}
	return m.fromInput(least)
}

// setSlack sets the slack of each scan: how far its certified time must be past the end of a window to close it. That
// is the DELAY of its WATERMARK clause. The delays of operators are added by their marks.
func (p *Pipeline) setSlack() {
	// A scan without a clause of its own gets the largest DELAY of the clauses that cover several scans.
	common := int64(0)
	for _, w := range p.watermarkOps {
		if w.scan == nil {
			common = max(common, w.delay)
		}
	}

	for _, s := range p.scans {
		s.slack = common
		for _, w := range p.watermarkOps {
			if w.scan == s {
				s.slack = w.delay
			}
		}
	}
}

// certified reports whether any source of the query has a watermark that agents certify.
func (p *Pipeline) certified() bool {
	return slices.ContainsFunc(p.scans, func(sc *scanOp) bool { return sc.certified })
}

// certifiedEnd converts low, a certified time of the source, to the time of the operator with mark m. Windows that end
// at or before the result are complete as far as low is concerned. It returns noMark if low is unknown.
func (o *scanOp) certifiedEnd(m *mark, low int64) int64 {
	if low < math.MinInt64/2 {
		return noMark
	}

	t := civil.FloorDiv(low, 1000)*1000 - o.slack
	if o.toEventTime != nil {
		t = o.toEventTime(t)
	}
	return m.fromQuery(t)
}

// completeness counts the expected agents that have certified past a window that ends at end. With several sources, the
// least complete one counts. Until the watermark of a source has passed the window, none of its agents counts as
// complete.
func (p *Pipeline) completeness(m *mark, end int64) (f Completeness) {
	for _, s := range p.scans {
		if !s.certified || s.agents == nil {
			continue
		}

		g := Completeness{Known: true, Expected: int32(s.agents.Expected)}
		if s.certifiedEnd(m, s.low) >= end {
			g.Complete = int32(max(0, s.agents.Expected-s.missing(m, end)))
		}
		if !f.Known || g.missing() > f.missing() {
			f = g
		}
	}
	return f
}

// missing counts the agents that have not certified past a window that the watermark has passed.
func (o *scanOp) missing(m *mark, end int64) int {
	behind := o.agents.Behind
	return sort.Search(len(behind), func(i int) bool { return o.certifiedEnd(m, behind[i].Low) >= end })
}

// finalEnd returns the time up to which every expected agent has certified, so that windows which end by then are
// final. It returns noMark if there are no agents.
func (p *Pipeline) finalEnd(m *mark) int64 {
	end := int64(noMark)
	found := false
	for _, s := range p.scans {
		if !s.certified || s.agents == nil {
			continue
		}

		low := s.low
		if len(s.agents.Behind) > 0 {
			low = min(low, s.agents.Behind[0].Low)
		}
		if e := s.certifiedEnd(m, low); !found || e < end {
			end = e
			found = true
		}
	}
	return end
}

// missingText names the agents that have not certified past a window.
func (p *Pipeline) missingText(m *mark, w window.Span) string {
	var all []Behind
	for _, s := range p.scans {
		if s.certified && s.agents != nil {
			all = append(all, s.agents.Behind[:s.missing(m, w.End)]...)
		}
	}
	return MissingText(slices.AppendSeq(all, p.holders(m, w)))
}

// MissingText lists agents with the reasons why they are behind. It names each agent once, and at most maxMissing
// agents.
func MissingText(list []Behind) string {
	var b strings.Builder
	named := map[string]bool{}
	more := 0
	for i := range list {
		x := &list[i]
		switch {
		case named[x.Agent]:
			continue
		case len(named) >= maxMissing:
			more++
			continue
		case b.Len() > 0:
			b.WriteString(", ")
		}
		named[x.Agent] = true
		fmt.Fprintf(&b, "%s (%s)", x.Agent, x.Reason)
	}

	if more > 0 {
		fmt.Fprintf(&b, " and %d more", more)
	}
	return b.String()
}

// SetAgents connects a source of a restored pipeline to its agents, as the next entry would. It changes no stored
// state.
func (p *Pipeline) SetAgents(source string, agents *Agents) {
	for _, s := range p.scans {
		if s.certified && strings.EqualFold(s.node.Table, source) {
			s.agents = agents
		}
	}
}
