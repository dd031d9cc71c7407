package recompute

import (
	"context"
	"errors"
	"slices"
	"time"

	"signalbox/core/deliver"
	"signalbox/core/deliver/sinkset"
	"signalbox/core/fsm"
	"signalbox/core/fsm/outbox"
	"signalbox/sinks"
)

const (
	// stalledAfter is how long a sink may keep a job waiting without progress before it counts as dead.
	stalledAfter = 15 * time.Second
	// maxProbes is how often that time is extended for a server that still answers. It covers writes that time out and
	// are repeated in smaller parts.
	maxProbes    = int(3 * deliver.WriteTimeout / stalledAfter)
	probeTimeout = 5 * time.Second

	// jobShare is the fraction of the outbox that a job may fill for a dead sink. The rest is for live rows.
	jobShare = 0.5

	// slowAfter is how long a database may keep a job waiting in total, before the job leaves its rows to be resent.
	slowAfter = 2 * time.Second
	// keptShare is the fraction of the outbox that the job may then fill with entries that cannot be deferred.
	keptShare = 1.0 / 16
)

// pacer decides which sinks a job waits for, so that it writes no faster than they take its rows. See "Pacing" in
// DESIGN.md.
type pacer struct {
	sinks sinkset.Set

	// tables names the tables that the job writes.
	tables []string
	// unstored is set once the job has sent rows beyond the retention of results.db, which cannot be resent.
	unstored bool
	// compares is set if the job marks unchanged rows, which resending cannot tell from the others.
	compares bool

	// Both maps are keyed by the name of an outbox cursor.
	waiting map[string]wait
	slow    map[string]*slowSink
}

// slowSink is a database that the job has waited for.
type slowSink struct {
	// waited is the total time for which the job has waited for the sink.
	waited time.Duration
	// passed is the entry up to which the job need not wait for the sink.
	passed uint64
	// examined is the last entry that was found not to be deferrable.
	examined uint64
	// kept lists the entries that the job has passed without deferring them. They stay in the outbox.
	kept []sentRows
}

// outrun lets the job go on without the slow databases that lack the entry rows. waited is how long the job has waited
// since the previous call. submit records that rows are deferred, which means that they are resent from results.db
// later.
func (p *pacer) outrun(ob *outbox.Outbox, rows sentRows, waited time.Duration, submit func(fsm.GapStep) error) error {
	for _, c := range ob.Cursors() {
		sink := p.sinks.Find(c.Name)
		if !p.mayOutrun(ob, sink) || c.UpTo >= rows.index || !ob.HasPolicy() {
			continue
		}

		s := p.slowSink(c.Name)
		s.waited += waited
		if isSlow := s.waited >= slowAfter || sink.JobsWait(); !isSlow || s.passed >= rows.index {
			continue
		}

		if s.examined != rows.index {
			if backlog, ok := deliver.Deferrable(ob, rows.index, sink, p.sinks.List()); ok {
				if err := submit(fsm.GapStep{Sink: c.Name, Defer: backlog}); err != nil {
					return err
				}
				s.passed = backlog.UpTo
				continue
			}
			s.examined = rows.index
		}

		// The entry cannot be deferred. Pass it anyway while such entries take little of the outbox.
		s.kept = slices.DeleteFunc(s.kept, func(x sentRows) bool { return x.index <= c.UpTo })
		if float64(totalBytes(s.kept)+rows.bytes) <= keptShare*float64(ob.MaxBytes()) {
			s.kept = append(s.kept, rows)
			s.passed = rows.index
		}
	}
	return nil
}

// mayOutrun reports whether the job may leave its rows for a sink to be resent. That includes a sink that jobs normally
// wait for, once it is down and the outbox is about to overflow. Its rows would be resent anyway, and an overflow
// counts as a fault.
func (p *pacer) mayOutrun(ob *outbox.Outbox, sink *sinkset.Sink) bool {
	if sink == nil {
		return false
	}

	rows, _ := ob.Usage()
	isDown := p.waiting[sink.Name()].probes == maxProbes && rows >= jobShare
	if sink.JobsWait() && !isDown {
		return false
	}
	if p.compares && sink.KeyReader != nil && rows < jobShare {
		return false
	}
	return sink.CanReorder() && p.sinks.FillsGaps(sink)
}

// slowSink returns the state of a sink, and creates it if necessary.
func (p *pacer) slowSink(name string) *slowSink {
	if p.slow == nil {
		p.slow = map[string]*slowSink{}
	}
	if p.slow[name] == nil {
		p.slow[name] = &slowSink{}
	}
	return p.slow[name]
}

// wait records for how long a sink's cursor has not moved.
type wait struct {
	// upTo is the position of the cursor.
	upTo uint64
	// since is when the job first saw that position, or when the server last answered a probe.
	since time.Time
	// probes counts the answered probes. It is set to maxProbes when one fails.
	probes int
}

// probeStalled distinguishes a long write from an outage, for the sinks that jobs wait for. This matters only once the
// outbox fills up, because rows stay in order until it overflows. The job may run on a follower, so it probes the
// server itself.
func (p *pacer) probeStalled(ctx context.Context, ob *outbox.Outbox, now time.Time) {
	if rows, _ := ob.Usage(); rows < jobShare {
		return
	}

	for _, sink := range p.sinks.All {
		w, known := p.waiting[sink.Name()]
		stalled := known && now.Sub(w.since) >= stalledAfter
		if !stalled || !sink.JobsWait() || w.probes == maxProbes {
			continue
		}

		if isReachable(ctx, sink) {
			w.since = now
			w.probes++
		} else {
			w.probes = maxProbes
		}
		p.waiting[sink.Name()] = w
	}
}

// isReachable reports whether a sink's server responds. It reads the markers, because that does not wait for a running
// write.
func isReachable(ctx context.Context, sink *sinkset.Sink) bool {
	if sink.Shareable == nil {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	_, err := sink.Shareable.Markers(ctx)
	return err == nil || errors.Is(err, sinks.ErrPermanent)
}

// waits reports whether the job must wait, because a sink that it cannot skip lacks the output up to the entry index.
func (p *pacer) waits(ob *outbox.Outbox, index uint64, now time.Time) (waits bool) {
	if p.waiting == nil {
		p.waiting = map[string]wait{}
	}

	index = min(index, ob.Stats().Newest)
	for _, c := range ob.Cursors() {
		// Only the cursors of the leader's sinks and of each node's own sinks count.
		ofNode := outbox.SinkName(c.Name) != c.Name
		c.UpTo = max(c.UpTo, ob.Passed(c.Name))
		if (!c.OfLeader() && !ofNode) || max(c.UpTo, p.slowSink(c.Name).passed) >= index {
			continue
		}

		if w, known := p.waiting[c.Name]; !known || w.upTo != c.UpTo {
			p.waiting[c.Name] = wait{upTo: c.UpTo, since: now}
		}

		dead := now.Sub(p.waiting[c.Name].since) >= stalledAfter
		if ofNode { // a node that is down gets a copy of results.db later
			waits = waits || !dead
		} else {
			waits = waits || !p.canSkip(ob, c.Name, dead)
		}
	}
	return waits
}

// canSkip reports whether the job may go on without a sink that the leader writes. dead means that the sink has made no
// progress for stalledAfter.
func (p *pacer) canSkip(ob *outbox.Outbox, name string, dead bool) bool {
	rows, deletions := ob.Usage()
	sink := p.sinks.Find(name)
	if sink == nil { // only other nodes have it
		return dead && rows < jobShare
	}
	if slices.ContainsFunc(p.tables, func(table string) bool { return ob.GetsAllJobRows(name, table) }) {
		return dead // if the outbox then overflows, the endpoint gets a gap
	}
	if tables, all := sink.Selection(); !all && len(tables) == 0 {
		return true // it takes only alerts, which are never dropped
	}

	// A job always waits for a sink that makes progress. It goes on without a dead one if the rows can be resent or the
	// sink takes none of them, but only while what the outbox must keep for the sink is below jobShare.
	resendable := p.sinks.FillsGaps(sink) && ob.TracksGaps()
	switch takes := slices.ContainsFunc(p.tables, sink.Takes); {
	case !dead:
		return false
	case resendable && (!takes || !p.unstored):
		return deletions < jobShare
	default:
		return !takes && rows < jobShare
	}
}
