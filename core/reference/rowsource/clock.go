package rowsource

import (
	"context"
	"time"

	"signalbox/internal/routine"
)

// MaxPaused bounds the time for which one read waits because the server limits its rate.
const MaxPaused = time.Hour

// clock ends a read after its timeout. The pauses that a server asks for do not count.
type clock struct {
	timer    *time.Timer
	deadline time.Time
	paused   time.Duration
}

// startClock returns a context that ends with the clock.
func startClock(ctx context.Context, timeout time.Duration) (*clock, context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	c := &clock{deadline: time.Now().Add(timeout), timer: time.AfterFunc(timeout, cancel)}
	return c, ctx, func() {
		c.timer.Stop()
		cancel()
	}
}

func (c *clock) isOver() bool { return !time.Now().Before(c.deadline) }

// pause waits, and reports whether the read may go on.
func (c *clock) pause(ctx context.Context, d time.Duration) bool {
	c.paused += d
	if c.paused > MaxPaused || !c.timer.Stop() {
		return false
	}

	c.deadline = c.deadline.Add(d)
	c.timer.Reset(time.Until(c.deadline))
	return routine.Pause(ctx, d)
}
