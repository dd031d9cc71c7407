package ingest

import (
	"context"
	"sync/atomic"
	"time"

	"signalbox/core/fsm"
)

// MaxTickInterval is the longest interval between the ticks of an idle cluster. It is below the step at which the state
// machine assumes that the clock was set.
const MaxTickInterval = 8 * time.Second

const (
	checkEvery  = 10 * time.Second       // how often the leader lets the others compare their state, busy or not
	defaultTick = 500 * time.Millisecond // a shorter interval asks for precision, and is never stretched
	idleDivisor = 10                     // a timer fires late by at most a tenth of the time without work
)

// tickInterval stretches the interval of an idle cluster, where each tick costs an fsync and rarely changes anything.
func tickInterval(every, idle time.Duration) time.Duration {
	if every < defaultTick {
		return every
	}
	return max(every, min(idle/idleDivisor, MaxTickInterval))
}

// isWork returns false for the items that even an idle cluster proposes. Output that time alone causes still counts as
// work, through the item that advances its sink cursor.
func isWork(it fsm.Item) bool {
	switch it.Kind {
	case fsm.ItemTick, fsm.ItemHeartbeat, fsm.ItemReport, fsm.ItemHealth, fsm.ItemFleetHealth:
		return false
	}
	return true
}

// Tick keeps time moving: it proposes a tick when no other entry has carried the time for an interval.
// It returns when ctx ends.
func (p *Proposer) Tick(ctx context.Context, every time.Duration) {
	t := time.NewTicker(every)
	defer t.Stop()
	var checked time.Time   // when the last check was proposed
	var pending atomic.Bool // a tick is queued or in flight
	// followed is when this node was last seen not to be the ready leader. Idle time counts from then at the earliest,
	// because a follower does not see the work of other nodes.
	followed := time.Now()

	for {
		select {
		case <-ctx.Done():
			return
		case <-t.C:
		}
		if !p.opts.Log.Ready() {
			followed = time.Now()
			continue
		}

		p.mu.Lock()
		interval := tickInterval(every, min(time.Since(p.worked), time.Since(followed)))
		due := time.Since(p.last) >= interval
		p.mu.Unlock()
		check := p.opts.Check != nil && time.Since(checked) >= checkEvery
		if (!due && !check) || pending.Swap(true) {
			continue
		}

		it := fsm.TickItem()
		if check {
			it = p.opts.Check()
			checked = time.Now()
		}
		if p.enqueueGrouped(it, interval, func(fsm.Result, error) { pending.Store(false) }) != nil {
			pending.Store(false)
		}
	}
}
