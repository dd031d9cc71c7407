package memory

import (
	"context"
	"fmt"
	"math"
	"runtime"
	"sync"
	"time"

	"signalbox/internal/errcode"
)

const (
	// A claim below limit/smallClaimShare is always granted.
	smallClaimShare = 50

	// A claim above limit/largeClaimShare is large. Only one large claim is granted at a time.
	largeClaimShare = 10

	// roomWait is how long a claim waits for other work to free memory.
	roomWait = 10 * time.Second
	// roomPollInterval is how often a waiting claim checks again.
	roomPollInterval = time.Second
	// lastingAfter is how long memory must have been in use before it no longer counts as a momentary load.
	lastingAfter = 5 * time.Minute
)

// Claim is the memory that the rows of a static table need on their way into the log. One goroutine uses it.
type Claim struct {
	watch     *Watch
	retryable bool
	others    int64         // the least that the rest of the node has used since the claim began
	isLarge   bool          // the claim holds Watch.turn
	waited    time.Duration // how long it has waited for room in total
}

// Claim begins a claim, which Release must end. A nil Watch grants everything.
//
// A retryable claim is refused while other work has the memory. Any other claim is refused only if it does not fit
// beside the memory that has been in use for minutes.
func (w *Watch) Claim(retryable bool) *Claim {
	return &Claim{watch: w, retryable: retryable, others: math.MaxInt64}
}

// Need asks for bytes of memory in total, of which the caller has already allocated the amount allocated. It may wait
// for other work to free memory.
func (c *Claim) Need(ctx context.Context, bytes, allocated int64) error {
	if c.watch == nil {
		return nil
	}
	used, limit := c.watch.Use()
	c.others = min(c.others, used)
	if limit <= 0 || limit == math.MaxInt64 || bytes < limit/smallClaimShare {
		return nil
	}

	room := roomIn(limit)
	if bytes > room {
		return c.refusal(bytes, limit)
	}
	if bytes > limit/largeClaimShare {
		if err := c.takeTurn(ctx); err != nil {
			return err
		}
	}

	// The claim does not fit beside the other work. Measure again, and wait up to roomWait for that work to end.
	for c.others+bytes > room {
		runtime.GC() // the last collection may have counted what is garbage by now
		used, _ = c.watch.measure()
		c.others = min(c.others, max(0, used-allocated))

		// fitsLater says that the claim would fit if only the lasting memory were in use.
		fitsLater := c.watch.lowest.get()+bytes <= room
		switch {
		case c.others+bytes <= room:
		case !fitsLater || (c.waited >= roomWait && c.retryable):
			return c.refusal(bytes, limit)
		case c.waited >= roomWait:
			// A claim that cannot be retried is granted after the wait, by counting only the lasting memory.
			c.others = min(c.others, c.watch.lowest.get())
		default:
			if err := c.pause(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// CheckLimit refuses an amount only if it could not fit even on an otherwise empty node. It never waits.
func (c *Claim) CheckLimit(bytes int64) error {
	if c.watch == nil {
		return nil
	}
	used, limit := c.watch.Use()
	c.others = min(c.others, used)
	if limit > 0 && bytes > roomIn(limit) {
		return c.refusal(bytes, limit)
	}
	return nil
}

// roomIn is how much of a limit may be in use before live readings have to wait.
func roomIn(limit int64) int64 { return int64(refuseAt[Live] * float64(limit)) }

func (c *Claim) pause(ctx context.Context) error {
	c.waited += roomPollInterval
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(roomPollInterval):
		return nil
	}
}

func (c *Claim) refusal(bytes, limit int64) error {
	left := max(0, roomIn(limit)-c.others)
	return errcode.Errorf(errcode.Invalid, "the rows need at least %d MiB of memory, but the node's limit of %d MiB "+
		"(GOMEMLIMIT) leaves them %d MiB; use fewer rows or columns, or give all nodes more memory",
		bytes>>20+1, limit>>20, left>>20)
}

// takeTurn waits until no other claim is large.
func (c *Claim) takeTurn(ctx context.Context) error {
	if c.isLarge {
		return nil
	}
	w := c.watch
	w.makeTurn.Do(func() { w.turn = make(chan struct{}, 1) })

	// Try without waiting first, because only a claim that had to wait must measure again.
	select {
	case w.turn <- struct{}{}:
	default:
		select {
		case w.turn <- struct{}{}:
			c.others, _ = w.measure() // the previous claim's rows now count as other memory
		case <-ctx.Done():
			return fmt.Errorf("%w: the rows of another large table are being loaded; try again", ErrFull)
		}
	}
	c.isLarge = true
	return nil
}

// Release lets the next large claim proceed. isStored says that the node has kept the rows, so that they count as
// lasting memory from now on. A later Need starts the claim again.
func (c *Claim) Release(isStored bool) {
	if c == nil || !c.isLarge {
		return
	}
	c.isLarge = false
	c.others = math.MaxInt64

	if isStored {
		c.watch.Rebase()
	}
	<-c.watch.turn
}

// Rebase treats the memory that is in use now as lasting. Call it after the node has loaded state.
func (w *Watch) Rebase() {
	runtime.GC()
	w.lowest.reset()
	w.measure()
}

// lowest tracks the minimum of the values that were added in the current and the previous period of lastingAfter. For
// memory use, that is the lasting part.
type lowest struct {
	mu                sync.Mutex
	began             time.Time // when the current period began; zero if there is no value yet
	current, previous int64
}

func (l *lowest) add(value int64) {
	l.mu.Lock()
	defer l.mu.Unlock()

	switch age := time.Since(l.began); {
	case l.began.IsZero() || age >= 2*lastingAfter:
		l.previous = value
	case age >= lastingAfter:
		l.previous = l.current
	default:
		l.current = min(l.current, value)
		return
	}
	l.current = value
	l.began = time.Now()
}

func (l *lowest) get() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return min(l.current, l.previous)
}

func (l *lowest) reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.began = time.Time{}
}
