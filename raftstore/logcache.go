package raftstore

import (
	"sync"

	"github.com/hashicorp/raft"
)

// Bounds of the cache of recent log entries that followers are fed from.
const (
	cacheEntries = 4096
	CacheBytes   = 16 << 20
)

// logCache keeps recently stored entries in memory, bounded by entries and by bytes. The cache of hashicorp/raft counts
// only entries, so large ones would take unbounded memory.
type logCache struct {
	wrappedLog
	mu          sync.RWMutex
	ring        []*raft.Log // entry i is at i % cacheEntries
	first, last uint64      // the cached range of indexes; first > last when it is empty
	bytes       int
}

func newLogCache(s raft.LogStore) *logCache {
	return &logCache{wrappedLog: wrappedLog{s}, ring: make([]*raft.Log, cacheEntries), first: 1}
}

func (c *logCache) GetLog(i uint64, out *raft.Log) error {
	c.mu.RLock()
	if i >= c.first && i <= c.last {
		*out = *c.ring[i%cacheEntries]
		c.mu.RUnlock()
		return nil
	}
	c.mu.RUnlock()
	return c.LogStore.GetLog(i, out)
}

func (c *logCache) StoreLog(l *raft.Log) error { return c.StoreLogs([]*raft.Log{l}) }

func (c *logCache) StoreLogs(logs []*raft.Log) error {
	if err := c.LogStore.StoreLogs(logs); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range logs {
		c.add(l)
	}
	return nil
}

// add caches an entry, and evicts the oldest ones beyond the bounds. mu is held.
func (c *logCache) add(l *raft.Log) {
	if l.Index != c.last+1 {
		c.clear(l.Index)
	}

	c.last = l.Index
	c.ring[l.Index%cacheEntries] = l
	c.bytes += len(l.Data)

	for c.first < c.last && (c.last-c.first >= cacheEntries-1 || c.bytes > CacheBytes) {
		c.bytes -= len(c.ring[c.first%cacheEntries].Data)
		c.ring[c.first%cacheEntries] = nil
		c.first++
	}
}

// clear empties the cache. next is the index of the entry that is expected next. mu is held.
func (c *logCache) clear(next uint64) {
	clear(c.ring)
	c.first = next
	c.last = next - 1
	c.bytes = 0
}

func (c *logCache) DeleteRange(lo, hi uint64) error {
	c.mu.Lock()
	c.clear(1)
	c.mu.Unlock()
	return c.LogStore.DeleteRange(lo, hi)
}
