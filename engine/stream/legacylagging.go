package stream

import (
	"math"
	"slices"

	"signalbox/engine/column/codec"
	"signalbox/internal/deadline"
)

// laggingSenders holds back the rows of an OVER whose agent is behind. While that agent is connected and still has
// older readings to send, as after an outage, its newer rows wait. Otherwise the older ones would be late.
//
// It serves only feature levels 1 and 2, whose output is fixed. From level 3 on, progress replaces it.
type laggingSenders struct {
	senders []sender
	// numbers gives each sender its number, which is its index in senders plus 1.
	numbers map[sender]int32
	// senderOf has the sender's number for each slot of the waiting rows, or 0 if the row has no sender.
	senderOf []int32

	// These are indexed like senders.
	low  []int64               // the sender has sent everything before this time; never if it is not behind
	held [][]deadline.Deadline // the rows that wait for the sender
}

// sender is an agent, together with the scan that its rows came through.
type sender struct {
	agent string
	scan  int32
}

// number returns the number of a sender, and registers it if it is new.
func (l *laggingSenders) number(s sender) int32 {
	n := l.numbers[s]
	if n == 0 {
		if l.numbers == nil {
			l.numbers = map[sender]int32{}
		}
		l.senders = append(l.senders, s)
		l.low = append(l.low, never)
		l.held = append(l.held, nil)
		n = int32(len(l.senders))
		l.numbers[s] = n
	}
	return n
}

// sent records that the row in a slot came from the sender with the number by.
func (l *laggingSenders) sent(slot, by int32) {
	for len(l.senderOf) <= int(slot) {
		l.senderOf = append(l.senderOf, 0)
	}
	l.senderOf[slot] = by
}

// caughtUp updates how far each sender has come, and appends to due the held rows that need not wait any longer.
func (l *laggingSenders) caughtUp(p *Pipeline, due []deadline.Deadline) []deadline.Deadline {
	for i := range l.low {
		l.low[i] = never
	}
	for _, s := range p.scans {
		if !s.certified || s.agents == nil || p.ended {
			continue
		}
		for _, b := range s.agents.Behind {
			if n := l.numbers[sender{b.Agent, s.index}]; n > 0 && b.Reason != ReasonOffline {
				l.low[n-1] = b.Low
			}
		}
	}

	for i, list := range l.held {
		l.held[i] = slices.DeleteFunc(list, func(x deadline.Deadline) bool {
			if x.At >= l.low[i] {
				return false
			}
			due = append(due, x)
			return true
		})
	}
	return due
}

// filter takes the rows that the watermark has passed, and returns the rows to release. It holds back some of them, and
// adds those that were held before and are free now.
func (l *laggingSenders) filter(p *Pipeline, passed []deadline.Deadline) []deadline.Deadline {
	freed := l.caughtUp(p, nil)
	return append(slices.DeleteFunc(passed, l.hold), freed...)
}

// hold keeps back a row if its sender still has older ones to send, and reports whether it did.
func (l *laggingSenders) hold(x deadline.Deadline) bool {
	by := l.senderOf[x.N] - 1
	if by < 0 || x.At < l.low[by] || x.At < math.MinInt64/2 {
		return false
	}
	l.held[by] = append(l.held[by], x)
	return true
}

func (l *laggingSenders) saveOrLoad(f *fields) {
	senders := l.senders
	codec.List(&f.Fields, &senders, func(s *sender) { f.Pass(&s.agent, &s.scan) })
	f.Pass(&l.senderOf)
	if f.R == nil {
		return
	}
	for _, s := range senders {
		l.number(s)
	}
	f.fits(!slices.ContainsFunc(l.senderOf, func(by int32) bool { return int(by) > len(l.senders) }))
}
