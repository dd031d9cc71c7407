package edge

import (
	"context"
	"time"

	"signalbox/edge/source"
	"signalbox/edge/wire"
)

// How long a stopping agent tries to deliver. One that parks will not be back soon.
const (
	flushTimeout = 2 * time.Second
	parkTimeout  = 10 * time.Second
)

// drain makes the messages in hand durable, so that they are acknowledged while their source is still connected.
func (a *Agent) drain(timeout time.Duration) {
	l := &a.loop
	a.stopGathering()
	if a.cfg.ParkOnStop { // its broker may not keep them overnight
		l.gatherer = gatherer{}
		a.runUntil(func() bool { return l.group == nil && a.source.Status().Waiting == 0 }, time.Second)
	}
	l.closing = true
	a.runUntil(func() bool { return l.intake != intakeWriting && l.sealing == 0 }, timeout)
}

// flush sends what lingers and as much of a backlog as time allows. An agent that parks also tries to reconnect.
func (a *Agent) flush() {
	l, timeout := &a.loop, flushTimeout
	if a.cfg.ParkOnStop {
		timeout = parkTimeout
		close(a.up.hurry)
	}
	a.heartbeat() // the core withholds no acknowledgement after it
	a.runUntil(func() bool {
		if l.link == nil {
			return !a.cfg.ParkOnStop || l.health.refusal != ""
		}
		return l.session.Up() && a.undelivered() == 0
	}, timeout)
}

func (a *Agent) undelivered() uint64 {
	st := a.spool.Stats()
	return st.UnsealedReadings + st.WaitingReadings + st.Again + a.loop.again.left
}

// signOff tells the core why the agent goes, and closes the link. An agent that fails does not park.
func (a *Agent) signOff(sources source.Status, failure error) {
	l := &a.loop
	if l.link == nil {
		return
	}
	if a.canReport() {
		last := a.diagnosis(sources)
		if last.Stop, last.Unsent = wire.Stopped, a.undelivered(); failure != nil {
			last.Problem = failure.Error()
		} else if a.cfg.ParkOnStop {
			last.Stop = wire.Parked
		}
		if l.intake == intakeBlocked {
			last.Unsent += uint64(l.group.part.rows)
		}
		l.link.send(&last)
	}
	l.link.bye()
	for deadline := time.After(flushTimeout); l.link != nil; {
		select {
		case event := <-a.events:
			event()
		case <-deadline:
			return
		}
	}
}

// runUntil keeps the loop going until a condition holds, the time is over or the disk fails.
func (a *Agent) runUntil(done func() bool, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	a.advance()
	_ = a.work(ctx, done) // Run returns it
}
