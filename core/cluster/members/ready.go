package members

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"signalbox/internal/errcode"
	"signalbox/raftstore"
)

// lagTracker measures how far in time a node is behind its leader. It samples the leader's applied index as a target,
// and takes the next sample only after this node has reached that target.
type lagTracker struct {
	mu        sync.Mutex
	target    uint64    // the leader's applied index in the last sample
	asked     time.Time // when that sample was taken
	reachedAt time.Time // the time of the last sample that this node has reached; zero before the first
}

// KeepsUp is how far a ready node may be behind its leader.
const KeepsUp = 10 * time.Second

// caughtUpTo takes this node's applied index, and records whether that has reached the target. It returns the latest
// time as of which the node is known to have all the leader's entries, or zero if it has not caught up since it
// started.
func (k *lagTracker) caughtUpTo(applied uint64) time.Time {
	k.mu.Lock()
	defer k.mu.Unlock()
	if applied >= k.target {
		k.reachedAt = k.asked
	}
	return k.reachedAt
}

// sampleLeader offers a sample of the leader's applied index. It is ignored until the previous target is reached.
func (k *lagTracker) sampleLeader(applied uint64, asked time.Time) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.reachedAt.Equal(k.asked) {
		k.target = applied
		k.asked = asked
	}
}

// measure compares this node with its leader.
func (m *Membership) measure() {
	// The first caughtUpTo records whether the old target is reached, so that sampleLeader accepts a new one. The
	// second checks the new target at once.
	index, _ := m.Machine.Chain()
	m.lag.caughtUpTo(index)
	if m.Store.Ready() {
		m.lag.sampleLeader(index, time.Now())
	} else if id, _ := m.Store.Leader(); id != "" {
		if a, ok := m.Peers.Find(id); ok && a.Leads { // the index of a leader that is still replaying its log is too low
			m.lag.sampleLeader(a.Index, a.at)
		}
	}
	m.lag.caughtUpTo(index)
}

// Current returns nil once this node has caught up since it started, and otherwise an error that says why it has not.
// Until then the node may not know all tables and alerts.
func (m *Membership) Current() error {
	at, _ := m.Machine.Chain()
	if m.Store.Ready() || !m.lag.caughtUpTo(at).IsZero() {
		return nil
	}

	if why := m.waiting.Load(); why != nil {
		return errcode.Errorf(errcode.Unavailable, "this node is in no cluster yet: %s", *why)
	}
	s := m.state(Info{Hello: m.Peers.mux.Self()})
	if away := s.silent(m.Peers.Why); away != "" && time.Since(m.opened) > 2*silentAfter {
		return errcode.Errorf(errcode.Unavailable,
			"the cluster has no majority without %s: start them; their logs say what they wait for. %s", away, s.forceAdvice("this node"))
	}
	return errcode.Errorf(errcode.Unavailable,
		"this node has just started and catches up, it is at entry %d: try again in a moment, or ask another node", at)
}

// Ready returns nil if this node is a voter that leads or keeps up with the leader, and otherwise the reason. A ready
// node must let the cluster survive the restart of another node.
func (m *Membership) Ready() error {
	if err := m.checkKeepsUp(); err != nil {
		return err
	}
	self := m.Peers.mux.Self().ID
	if !slices.ContainsFunc(m.Store.Members(), func(x raftstore.Member) bool { return x.ID == self && x.Voter }) {
		return errors.New("it has caught up and has no vote yet")
	}
	return nil
}

// checkKeepsUp returns nil if this node is healthy and keeps up with the leader, and otherwise the reason.
func (m *Membership) checkKeepsUp() error {
	if f := m.Store.Status().Fault; f != "" {
		return errors.New(f)
	}
	if d := m.Machine.Diverged(); d != "" {
		return errors.New(d)
	}

	self := m.Peers.mux.Self()
	removed := func(a Info) bool {
		return a.Leads && a.Cluster == self.Cluster && !slices.Contains(a.Members, self.ID)
	}
	if self.Cluster != "" && slices.ContainsFunc(m.Peers.All(), removed) {
		return fmt.Errorf("it was removed from the cluster: stop it, or add it again with signalbox cluster add %s=%s",
			self.Name, self.Addr)
	}

	if err := m.Current(); err != nil {
		return err
	}
	if _, addr := m.Store.Leader(); addr == "" {
		return errors.New("no leader is known")
	}
	at, _ := m.Machine.Chain()
	if behind := time.Since(m.lag.caughtUpTo(at)); behind > KeepsUp && !m.Store.Ready() {
		return fmt.Errorf("it is at entry %d and %s behind the leader", at, behind.Round(time.Second))
	}
	return nil
}
