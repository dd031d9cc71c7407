package raftstore

import (
	"sync/atomic"
	"time"
)

// defaultLogBytes is the default bound on the size of the log. hashicorp/raft counts only entries, and each may have
// MaxEntryBytes.
const defaultLogBytes = 1 << 30

// fewestTrailing is how many entries are kept behind a snapshot whatever their size, so that a follower that is
// slightly behind needs no snapshot.
const fewestTrailing = 64

// growth measures what the log has gained since the last snapshot. The zero value has no channel, so it never asks for
// a snapshot.
type growth struct {
	limit          uint64 // the bound on the log, in bytes
	bytes, entries atomic.Uint64
	applying       atomic.Int64  // the time that applying the entries took, ns
	snapshotBytes  atomic.Uint64 // the size of the last snapshot
	postponed      atomic.Bool   // an earlier check has already found Snapshots.Entries reached
	full           chan struct{} // signals that a snapshot is due because of limit
}

// add counts an applied entry. A snapshot is due at half of the limit. The other half is for the entries that are kept
// behind the snapshot.
func (g *growth) add(size int, took time.Duration) {
	g.applying.Add(int64(took))
	g.entries.Add(1)
	if g.bytes.Add(uint64(size)) < g.limit/2 {
		return
	}
	select {
	case g.full <- struct{}{}:
	default:
	}
}

// reset restarts the counts at a snapshot. It returns how many entries may be kept behind it: as many as fill half of
// the limit at the recent average size.
func (g *growth) reset() (trailing uint64) {
	bytes := g.bytes.Swap(0)
	entries := g.entries.Swap(0)
	g.applying.Store(0)
	g.postponed.Store(false)
	select {
	case <-g.full:
	default:
	}
	// This is half of the limit divided by the average size, bytes/entries. Both counts may be 0.
	return max(fewestTrailing, g.limit/2*max(entries, 1)/max(bytes, 1))
}

// setTrailing sets how many entries stay in the log after the snapshot that is being taken, up to the configured
// number.
func (s *Store) setTrailing(entries uint64) {
	s.mu.Lock()
	r := s.raft
	s.mu.Unlock()
	if r == nil {
		return // Open has not finished yet
	}

	c := r.ReloadableConfig()
	c.TrailingLogs = min(entries, s.trailing)
	_ = r.ReloadConfig(c) // it cannot fail, because only TrailingLogs differs from a valid configuration
}
