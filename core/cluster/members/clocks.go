package members

import (
	"slices"
	"sync"
	"time"

	"signalbox/edge/wire"
)

const (
	// clockFor is how long a peer's report of its clock stays valid. A node that has just died can then still outvote
	// one whose clock is wrong.
	clockFor = time.Hour
	// ClockAgree is the offset from the cluster's time within which a node uses its own clock uncorrected.
	ClockAgree = 2 * time.Second
)

// Clocks estimates the cluster's time. That is this node's clock while it agrees with the others, and otherwise the
// median of all clocks. A clock that is a day ahead must not close all windows when its node becomes the leader.
type Clocks struct {
	own       func() time.Time
	lastEntry func() int64 // returns the time of the last entry in µs; a clock behind that is known to be slow

	mu    sync.Mutex
	peers map[string]clockAnswer // by node name
}

// clockAnswer is the time that a peer's clock showed at the local instant at. Only the monotonic time since at is used,
// which does not jump when this node's clock is set.
type clockAnswer struct {
	at    time.Time
	clock time.Time
}

// NewClocks takes this node's clock, and a function that returns the time of the last log entry in µs.
func NewClocks(own func() time.Time, passed func() int64) *Clocks {
	return &Clocks{own: own, lastEntry: passed, peers: map[string]clockAnswer{}}
}

// Now is the cluster's time.
func (c *Clocks) Now() time.Time {
	own := c.own()
	if off := c.offset(own); off.Abs() > ClockAgree {
		return own.Round(0).Add(-off)
	}
	return own
}

// offset returns how far this node's clock is ahead of the cluster's.
func (c *Clocks) offset(own time.Time) time.Duration {
	all := []time.Duration{0} // how far each clock is ahead of own, starting with this node's
	c.mu.Lock()
	for _, p := range c.peers {
		if age := time.Since(p.at); age < clockFor {
			all = append(all, p.clock.Add(age).Sub(own.Round(0)))
		}
	}
	c.mu.Unlock()

	slices.Sort(all)
	at := (len(all) - 1) / 2
	// An even number of clocks has two medians. Prefer the slower one, which only delays windows, whereas the faster
	// one would close them early. But a clock that is behind the last entry is wrong.
	if len(all)%2 == 0 && own.Add(all[at]).UnixMicro() < c.lastEntry()-ClockAgree.Microseconds() {
		at++
	}
	return -all[at]
}

func (c *Clocks) set(id string, clock time.Time, at time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.peers[id] = clockAnswer{at: at, clock: clock.Round(0)}
}

// Known counts the peers whose clocks are known.
func (c *Clocks) Known() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.peers)
}

// Ahead returns how far a node's clock is ahead of the cluster's. id is the node's name, or "" for this node. ok is
// false if there is no valid report of that clock.
func (c *Clocks) Ahead(id string) (d time.Duration, ok bool) {
	own := c.own()
	off := c.offset(own)
	if id == "" {
		return off, true
	}

	c.mu.Lock()
	p, ok := c.peers[id]
	c.mu.Unlock()
	age := time.Since(p.at)
	return p.clock.Add(age).Sub(own.Round(0)) + off, ok && age < clockFor
}

// Wrong describes the offset of a node's clock if it exceeds ClockAgree, and returns "" otherwise. id is as for Ahead.
func (c *Clocks) Wrong(id string) string {
	d, ok := c.Ahead(id)
	if !ok || d.Abs() <= ClockAgree {
		return ""
	}
	return wire.Offset(int64(d.Round(time.Second)))
}
