package recompute

import (
	"slices"
	"time"

	"signalbox/core/deliver"
	"signalbox/core/outbox"
	"signalbox/sinks"
)

const (
	// stalledAfter is how long a sink may keep a job waiting without progress before it counts as dead.
	stalledAfter = 15 * time.Second
	// jobShare of the outbox may fill up for a dead sink. The rest is for live rows.
	jobShare = 0.5
)

// pacer decides which sinks a job waits for.
type pacer struct {
	sinks    []sinks.Sink
	tables   []string // that the job writes
	unstored bool     // it has sent rows beyond the retention of results.db
	waiting  map[string]wait
}

// wait is a cursor's position, and since when the job has seen it there.
type wait struct {
	upTo  uint64
	since time.Time
}

// waits reports whether a sink that the job cannot do without lacks output up to an entry.
func (p *pacer) waits(ob *outbox.Outbox, index uint64, now time.Time) (waits bool) {
	if p.waiting == nil {
		p.waiting = map[string]wait{}
	}
	index = min(index, ob.Stats().Newest)
	for _, c := range ob.Cursors() {
		ofNode := outbox.SinkName(c.Name) != c.Name
		if !c.OfLeader() && !ofNode || c.UpTo >= index {
			continue
		}
		if w, known := p.waiting[c.Name]; !known || w.upTo != c.UpTo {
			p.waiting[c.Name] = wait{c.UpTo, now}
		}
		dead := now.Sub(p.waiting[c.Name].since) >= stalledAfter
		if ofNode { // a node that is down gets a copy of results.db
			waits = waits || !dead
		} else {
			waits = waits || !p.canSkip(ob, c.Name, dead)
		}
	}
	return waits
}

func (p *pacer) canSkip(ob *outbox.Outbox, name string, dead bool) bool {
	rows, deletions := ob.Usage()
	i := slices.IndexFunc(p.sinks, func(s sinks.Sink) bool { return s.Name() == name })
	if i < 0 { // only other nodes have it
		return dead && rows < jobShare
	}
	sink := p.sinks[i]
	if s, ok := sink.(sinks.Selective); ok {
		if tables, all := s.Selection(); !all && len(tables) == 0 {
			return true // it takes only alerts, which are never dropped
		}
	}
	resendable := deliver.Resends(sink, p.sinks) && ob.TracksGaps()
	switch takes := slices.ContainsFunc(p.tables, func(table string) bool { return sinks.Takes(sink, table) }); {
	case !dead:
		return false
	case resendable && (!takes || !p.unstored):
		return deletions < jobShare
	default:
		return !takes && rows < jobShare
	}
}
