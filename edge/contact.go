package edge

import "time"

const (
	maxContactGap = 4 * time.Second // a longer pause may have left a backlog in the broker
	backlogGrace  = 2 * time.Second // for which watermarks then stand still, so that it can begin to arrive
)

// brokerContact tells a silent sensor from a broker, a network or an agent that has stalled, which MQTT reveals only
// after its keep-alive. The SQL on the agent cannot revise a window, so it must not close one on such a silence.
type brokerContact struct {
	since, last time.Time // of the current run of samples and answers without a pause
	asking      bool
}

func (c *brokerContact) heard(at time.Time) {
	if at.Sub(c.last) > maxContactGap {
		c.since = at
	}
	if at.After(c.last) {
		c.last = at
	}
}

// limit is the time that no watermark of the broker's streams may pass.
func (c *brokerContact) limit(clock *clock) int64 {
	if c.last.Sub(c.since) < backlogGrace {
		return nothing
	}
	return clock.stamp(c.last)
}

// askBroker keeps the contact while no sample comes.
func (in *intake) askBroker() {
	if in.broker == nil || in.contact.asking || time.Since(in.contact.last) < reduceTick/2 {
		return
	}
	in.contact.asking = true
	go func() {
		answered := in.broker.Answers()
		in.post(func() {
			in.contact.asking = false
			if answered {
				in.contact.heard(time.Now())
			}
		})
	}()
}
