// Package timeline is the agent's model of time.
//
// A gateway's own clock may be unset or wrong, so the agent takes the time from the core. A boot is one start of the
// agent. A receive time is recorded as a boot and an offset, which is the monotonic time since that start. It becomes
// wall time once the boot has learnt the time from the core. Until then readings carry provisional times, and a Note
// with which a Corrector later gives them the times that they would have got with a network.
//
// The package reads no clock and does no I/O. Times and durations are nanoseconds.
package timeline

import (
	"slices"
	"time"
)

const (
	// maxBoots bounds the boots that are remembered. Readings of older ones keep their provisional times.
	maxBoots = 1024

	minStep     = 3 * int64(time.Second)      // a smaller change of the gateway's clock is drift
	maxDoubt    = int64(time.Second)          // if the core's time is more uncertain than this, it is asked again
	unsetBehind = 365 * 24 * int64(time.Hour) // a gateway's clock that is this far behind was never set
)

// Boot says when one start of the agent happened, according to each clock.
type Boot struct {
	ID      uint32
	Initial int64 // by the gateway's clock as it was at the start
	Gateway int64 // by the gateway's clock after its last step
	Core    int64 // by the core's clock; 0 if the boot has not learnt the time
	Length  int64 // the boot has run for at least this long
}

// gatewayError returns what had to be added to the gateway's clock at the start of the boot to get the core's time.
func (b Boot) gatewayError() int64 { return b.Core - b.Initial }

// Basis relates provisional times to their boot: such a time minus Start is the monotonic offset.
type Basis struct {
	Boot  uint32
	Start int64
}

// Clock is the time of the current boot, and what is known of earlier ones.
type Clock struct {
	earlier  []Boot // oldest first
	boot     Boot
	floor    int64 // the last wall time that an earlier boot had from the core
	observed int64 // the start of the boot, according to the gateway's clock at the last Observe
	doubted  bool  // the last AskAgain returned true
}

// Extend records in boots that a boot was still running at the provisional time at. A power cut may have kept that boot
// from saving its length.
func Extend(boots []Boot, basis Basis, at int64) []Boot {
	i := slices.IndexFunc(boots, func(b Boot) bool { return b.ID == basis.Boot })
	if i < 0 {
		i = len(boots)
		boots = append(boots, Boot{ID: basis.Boot, Initial: basis.Start, Gateway: basis.Start})
	}
	boots[i].Length = max(boots[i].Length, at-basis.Start, 1)
	return boots
}

// Start begins a boot at the time that the gateway's clock shows. earlier is the last result of Boots in the previous
// boot.
func Start(earlier []Boot, id uint32, gateway int64) *Clock {
	earlier = slices.DeleteFunc(slices.Clone(earlier), func(b Boot) bool { return b.Core == 0 && b.Length == 0 })
	c := &Clock{boot: Boot{ID: id, Initial: gateway, Gateway: gateway}, observed: gateway}
	c.earlier = earlier[max(0, len(earlier)+1-maxBoots):]

	for _, b := range earlier {
		if b.Core != 0 {
			c.floor = b.Core + b.Length
		}
	}
	return c
}

// Boots returns what the next boot needs to know.
func (c *Clock) Boots() []Boot { return append(slices.Clip(c.earlier), c.boot) }

// Forget drops the earlier boots, once none of their readings is left, and reports whether there were any.
func (c *Clock) Forget() bool {
	some := len(c.earlier) > 0
	c.earlier = nil
	return some
}

// Learnt reports whether the core has told this boot the time.
func (c *Clock) Learnt() bool { return c.boot.Core != 0 }

// Basis returns the basis of the times that Time currently returns.
func (c *Clock) Basis() Basis { return Basis{c.boot.ID, c.Time(0)} }

// Time returns the wall time at a monotonic offset. It is provisional unless Learnt is true.
func (c *Clock) Time(offset int64) int64 {
	switch {
	case c.Learnt():
		return c.boot.Core + offset
	case c.boot.Gateway < c.floor-unsetBehind:
		// The gateway's clock was never set. On-board rules and timestamps without a date need a plausible time.
		return c.floor + offset
	}
	return c.boot.Gateway + offset
}

// Stepped reports whether the gateway's clock has jumped since the last Observe.
func (c *Clock) Stepped(offset, gateway int64) bool { return abs(gateway-offset-c.observed) >= minStep }

// Observe records what the gateway's clock shows at a monotonic offset.
func (c *Clock) Observe(offset, gateway int64) {
	if c.Stepped(offset, gateway) {
		c.boot.Gateway = gateway - offset
	}
	c.observed = gateway - offset
}

// Answer is a time that the core read somewhere between two monotonic offsets.
type Answer struct{ Time, Asked, Answered int64 }

// start returns the start of the boot according to an answer, and its uncertainty. If the agent's own time or the
// gateway's clock is consistent with the answer, that is kept.
func (c *Clock) start(a Answer) (start, doubt int64) {
	earliest := a.Time - a.Answered
	latest := a.Time - a.Asked
	for _, own := range []int64{c.Time(0), c.observed} {
		if earliest <= own && own <= latest {
			return own, 0
		}
	}

	doubt = (latest - earliest) / 2
	return earliest + doubt, doubt
}

// AskAgain reports whether an answer took too long to correct a wrong clock by it. It never returns true twice in a
// row, so the next answer is used in any case.
func (c *Clock) AskAgain(a Answer) bool {
	_, doubt := c.start(a)
	c.doubted = !c.doubted && a.Time != 0 && doubt > maxDoubt
	return c.doubted
}

// Learn takes the time from the core.
func (c *Clock) Learn(a Answer) {
	c.boot.Core, _ = c.start(a)
	c.boot.Length = a.Answered
}

// placement says when a boot started.
type placement struct {
	start  int64
	learnt bool  // the boot has learnt the time; otherwise start is an estimate
	slack  int64 // how much later than that estimate the boot may have started
}

// place finds when the boot of a basis started. The current boot must have learnt the time. A boot that has been
// forgotten keeps its provisional start.
func (c *Clock) place(basis Basis) placement {
	if basis.Boot == c.boot.ID {
		return placement{start: c.boot.Core, learnt: true}
	}

	// Walk back through the boots, each of which must end before the following one starts.
	next := c.boot        // the nearest later boot that has learnt the time
	limit := c.boot.Core  // the start of the following boot, which may be an estimate
	latest := c.boot.Core // the latest possible start, if there was no pause between the boots up to next
	for i, b := range slices.Backward(c.earlier) {
		p := placement{start: b.Core, learnt: b.Core != 0}
		if p.learnt {
			next = b
			latest = b.Core
		} else {
			latest -= b.Length
			p.start = estimate(b, c.earlier[:i], next, limit-b.Length)
			p.slack = latest - p.start
		}
		if b.ID == basis.Boot {
			return p
		}
		limit = p.start
	}
	return placement{start: basis.Start, slack: c.boot.Core - basis.Start}
}

// estimate returns the start of a boot, b, that never learnt the time. before has the boots that precede it, next is
// the first later boot that did learn the time, and latest is the latest start that ends before the following boot.
//
// The estimate is the gateway's clock, with or without the error that next has found, provided that this keeps the
// boots in order. Otherwise it is latest.
func estimate(b Boot, before []Boot, next Boot, latest int64) int64 {
	// The boot cannot have started before the last boot that learnt the time, plus the lengths of that boot and of all
	// in between. If that boot found the gateway's clock to be right, the clock is tried without a correction first.
	earliest := latest - unsetBehind
	trusted := b.Gateway != b.Initial // a step of the clock was most likely NTP or GPS
	between := int64(0)
	for _, previous := range slices.Backward(before) {
		between += previous.Length
		if previous.Core != 0 {
			earliest = previous.Core + between
			trusted = trusted || abs(previous.gatewayError()) < minStep
			break
		}
	}

	candidates := []int64{b.Gateway + next.gatewayError(), b.Gateway}
	if trusted {
		slices.Reverse(candidates)
	}
	for _, start := range candidates {
		if earliest-maxDoubt <= start && start <= latest+maxDoubt {
			return min(max(start, earliest), latest)
		}
	}
	return latest
}

func abs(n int64) int64 { return max(n, -n) }
