package source

import (
	"context"
	"errors"
	"time"

	"signalbox/internal/routine"
)

// State says whether older messages can still come from a partition.
type State uint8

// These are the values of State.
const (
	Disconnected State = iota // unknown: the server may hold any number of messages
	Behind                    // messages wait on the server or in the queue
	CaughtUp                  // every message that the server had at Progress.Time has been taken
)

// Progress says how far a part has been read. A part is a partition, shard or queue that advances independently.
type Progress struct {
	Origin int    // as in Message
	Part   string // as in Message
	State  State

	// For CaughtUp, Time is when the server confirmed that state, by this machine's clock. It is zero if the server
	// only pushes messages and confirms nothing. For Behind, Time is the timestamp of the last record taken, or zero if
	// that is unknown.
	Time time.Time
	Lag  uint64 // messages not yet taken, as far as the server tells
}

// Reporter is a Source whose parts advance independently. It lists a part before it delivers a message of any part
// that it learned of at the same time, so that the agent can certify the minimum.
type Reporter interface {
	Progress() []Progress
}

// ProgressOf returns the progress of any source. One that is not a Reporter has a single part, "".
func ProgressOf(s Source) []Progress {
	if r, ok := s.(Reporter); ok {
		return r.Progress()
	}
	status := s.Status()
	p := Progress{State: CaughtUp, Lag: uint64(status.Waiting)}
	if !status.Connected {
		p.State = Disconnected
	} else if status.Waiting > 0 {
		p.State = Behind
	}
	return []Progress{p}
}

// part is what a Queue knows of the messages with one Message.Part.
type part struct {
	report  *Progress // the source's latest report; nil if it no longer reads this part
	queued  int       // messages in the queue
	unacked int       // messages in the queue, or taken and not yet acknowledged
	sent    int64     // Message.Sent of the last message taken
}

// part returns the named part, and adds it if necessary. The caller holds mu.
func (q *Queue) part(name string) *part {
	if q.parts[name] == nil {
		q.parts[name] = &part{}
	}
	return q.parts[name]
}

// adjustPart adds queued and unacked to the counts of a message's part. The caller holds mu.
func (q *Queue) adjustPart(m *Message, queued, unacked int) {
	if m.Part == "" {
		return
	}
	p := q.part(m.Part)
	p.queued += queued
	p.unacked += unacked
	if queued < 0 {
		p.sent = m.Sent
	}
}

// Report records the progress of a part as if all its queued messages had been taken. Call it after queueing them.
func (q *Queue) Report(p Progress) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.part(p.Part).report = &p
}

// Forget stops reporting a part once its queued messages have been taken.
func (q *Queue) Forget(part string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.part(part).report = nil
}

// Parts returns the progress of each part, taking the queue, the connection and the failures into account. A Reporter
// can return it from Progress.
func (q *Queue) Parts() (out []Progress) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.status.Connected {
		return []Progress{{State: Disconnected, Lag: uint64(len(q.list))}}
	}

	failed := func(name string) bool { return q.failures[name] != nil && !errors.Is(q.failures[name], ErrMissing) }
	for name, p := range q.parts {
		switch {
		case p.report == nil && p.unacked == 0:
			delete(q.parts, name)
		case !failed(name) && (p.report != nil || p.queued > 0):
			out = append(out, p.progress(name))
		}
	}

	for name := range q.failures {
		if failed(name) {
			out = append(out, Progress{Part: name, State: Disconnected})
		}
	}
	return out
}

// progress corrects the source's report for the messages that are still queued.
func (p *part) progress(name string) Progress {
	out := Progress{Part: name, State: Behind}
	if p.report != nil {
		out = *p.report
	}

	out.Lag += uint64(p.queued)
	if p.queued > 0 && out.State == CaughtUp {
		out.State = Behind
		out.Time = time.Time{}
	}
	if out.State == Behind && p.sent > 0 {
		out.Time = time.Unix(0, p.sent)
	}
	return out
}

// Unacked returns how many messages of a part are queued, or taken and not yet acknowledged.
func (q *Queue) Unacked(part string) int {
	q.mu.Lock()
	defer q.mu.Unlock()
	if p := q.parts[part]; p != nil {
		return p.unacked
	}
	return 0
}

// Drained waits until all queued messages of a part are on disk.
func (q *Queue) Drained(ctx context.Context, part string) error {
	for q.Unacked(part) > 0 && routine.Pause(ctx, 10*time.Millisecond) {
	}
	return ctx.Err()
}
