package stream

import (
	"slices"

	"signalbox/internal/deadline"
)

// timers fires the deadlines of an operator by the watermarks of their partitions; see progress.
//
// The operator pushes new deadlines to inbox. If one is not due, it is filed in the lane of one agent that holds its
// partition back, and is looked at again when that agent has passed it. The cost of an entry therefore depends on its
// rows and frontiers, and not on the size of the fleet.
//
// Lanes are only an index. What is due follows from the deadlines and the frontiers, so snapshots need not store them.
type timers struct {
	progress *progress
	inbox    *deadline.Heap

	// group returns the partition of a deadline; ok is false if the deadline is obsolete.
	group func(x deadline.Deadline) (g int32, ok bool)
	// upTo returns the latest deadline that is due at a watermark.
	upTo func(mark int64) int64
	// limit returns the most deadlines that may be held. nil means no limit.
	limit func() int

	lanes   []*lane
	byAgent map[string]*lane
	// next has the index of each lane, at the time of the first deadline in its ahead heap.
	next deadline.Heap

	filed  int   // deadlines in all lanes
	held   int   // deadlines in the held heaps of all lanes
	oldest int64 // no held deadline is earlier than this

	list []deadline.Deadline // the result of due, while it is being collected
}

// lane has the deadlines that wait for one agent.
type lane struct {
	agent string
	index int32 // index in timers.lanes

	// ahead has the deadlines that the watermark of the fleet has not reached. held has those that it has passed, and
	// that wait only for the agent.
	ahead, held deadline.Heap
	// queued is the time of the lane's current entry in timers.next, or never. Its other entries are obsolete.
	queued int64
}

func (g *progress) newTimers(inbox *deadline.Heap, limit func() int,
	group func(deadline.Deadline) (int32, bool)) *timers {
	t := &timers{progress: g, inbox: inbox, limit: limit, group: group, byAgent: map[string]*lane{}, oldest: never}
	t.upTo = func(mark int64) int64 { return mark }
	g.timers = append(g.timers, t)
	return t
}

func (t *timers) len() int { return len(*t.inbox) + t.filed }

// due removes and returns the deadlines that are due, earliest first. fleet is the watermark of the fleet. Some of the
// deadlines may be obsolete. The result is valid until the next call.
func (t *timers) due(fleet int64) []deadline.Deadline {
	t.list = t.list[:0]
	if !t.progress.active() {
		t.reset()
		t.list = t.inbox.AppendUntil(t.list, t.upTo(fleet))
		return t.list
	}

	// Take the new deadlines and those that may have become due, and file again the ones that must wait.
	t.list = append(t.list, *t.inbox...)
	*t.inbox = (*t.inbox)[:0]
	t.wake(fleet)
	t.list = slices.DeleteFunc(t.list, func(x deadline.Deadline) bool { return !t.fileUnlessDue(x, fleet) })

	if t.limit != nil && t.held > t.limit() {
		t.shed(fleet)
	}
	t.list = sortedOnce(t.list)
	return t.list
}

func sortedOnce(list []deadline.Deadline) []deadline.Deadline {
	deadline.Sort(list)
	return slices.Compact(list)
}

// wake visits the lanes whose agent has moved, or in which the fleet or the horizon has reached a deadline.
func (t *timers) wake(fleet int64) {
	for i := range t.progress.feeds {
		for _, a := range t.progress.feeds[i].Agents.moved {
			t.visit(t.byAgent[a.name], fleet)
		}
		if t.progress.awaitsHolders {
			for _, h := range t.progress.feeds[i].Agents.formerHolders() {
				t.visit(t.byAgent[h.Agent], fleet)
			}
		}
	}
	t.visit(t.byAgent[slowestAgent], fleet)

	for x := range t.next.Until(t.upTo(fleet)) {
		if l := t.lanes[x.N]; l.queued == x.At {
			l.queued = never
			t.visit(l, fleet)
		}
	}

	// If the horizon has reached a held deadline, it is due however far behind its agent is.
	if t.held == 0 || t.oldest > t.upTo(t.progress.floor(fleet, afterEntry)) {
		return
	}
	t.oldest = never
	for _, l := range t.lanes {
		if len(l.held) > 0 {
			t.visit(l, fleet)
		}
	}
}

// visit moves to t.list the deadlines of a lane that its agent or the fleet has newly passed.
func (t *timers) visit(l *lane, fleet int64) {
	if l == nil || len(l.ahead)+len(l.held) == 0 {
		return
	}

	own := t.upTo(t.progress.ofAgent(l.agent, fleet, afterEntry))
	n := len(t.list)
	t.list = l.held.AppendUntil(t.list, own)
	t.held -= len(t.list) - n
	t.list = l.ahead.AppendUntil(t.list, max(own, t.upTo(fleet)))
	t.filed -= len(t.list) - n
	t.schedule(l)
}

// schedule updates t.next and t.oldest after a lane has changed.
func (t *timers) schedule(l *lane) {
	if len(l.ahead) > 0 && l.ahead[0].At < l.queued {
		l.queued = l.ahead[0].At
		t.next.Push(l.queued, l.index)
	}
	if len(l.held) > 0 {
		t.oldest = min(t.oldest, l.held[0].At)
	}
}

// fileUnlessDue reports whether a deadline is due. If it is not, it goes to the lane of the agent that holds it back.
// An obsolete deadline is dropped.
func (t *timers) fileUnlessDue(x deadline.Deadline, fleet int64) (due bool) {
	group, ok := t.group(x)
	if !ok {
		return false
	}

	mark, agent := t.progress.ofDevice(t.progress.deviceOf(group), fleet, afterEntry)
	if x.At <= t.upTo(mark) {
		return true
	}

	l := t.byAgent[agent]
	if l == nil {
		l = &lane{agent: agent, index: int32(len(t.lanes)), queued: never}
		t.lanes = append(t.lanes, l)
		t.byAgent[agent] = l
	}

	t.filed++
	if x.At <= t.upTo(fleet) {
		l.held.Push(x.At, x.N)
		t.held++
	} else {
		l.ahead.Push(x.At, x.N)
	}
	t.schedule(l)
	return false
}

// shed enforces the limit: it makes the oldest held deadlines due, until three quarters of the limit remain. Obsolete
// deadlines must not count, because a restored replica does not have them.
func (t *timers) shed(fleet int64) {
	var held []deadline.Deadline
	for _, l := range t.lanes {
		held = append(held, l.held...)
		l.held = nil
	}
	t.filed = t.filed - t.held
	t.held = 0

	held = slices.DeleteFunc(sortedOnce(held), func(x deadline.Deadline) bool {
		_, ok := t.group(x)
		return !ok
	})
	excess := 0
	if limit := t.limit(); len(held) > limit {
		excess = len(held) - limit*3/4
	}
	t.progress.p.count.HeldEvict += uint64(excess)

	for i, x := range held {
		if i < excess || t.fileUnlessDue(x, fleet) {
			t.list = append(t.list, x)
		}
	}
}

// reset moves all deadlines back to the inbox, and removes the lanes.
func (t *timers) reset() {
	for _, l := range t.lanes {
		t.resetLane(l)
		delete(t.byAgent, l.agent)
	}
	t.lanes = nil
	t.next = nil
	t.oldest = never
}

// resetLane moves the deadlines of a lane back to the inbox. l may be nil.
func (t *timers) resetLane(l *lane) {
	if l == nil {
		return
	}

	for _, x := range slices.Concat(l.held, l.ahead) {
		t.inbox.Push(x.At, x.N)
	}
	t.filed = t.filed - len(l.held) - len(l.ahead)
	t.held = t.held - len(l.held)
	l.held = nil
	l.ahead = nil
}
