package core_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"signalbox/core"
	"signalbox/core/cluster/rescue"
	"signalbox/engine"
)

// snapshotIndex returns the log index of a node's newest complete snapshot, or 0.
func snapshotIndex(m *member) (newest uint64) {
	folder := filepath.Join(m.cfg.DataDir, rescue.LogDir, "snapshots")
	entries, _ := os.ReadDir(folder)
	for _, entry := range entries {
		var term, index uint64
		if _, err := fmt.Sscanf(entry.Name(), "%d-%d-", &term, &index); err == nil && filepath.Ext(entry.Name()) != ".tmp" {
			newest = max(newest, index)
		}
	}
	return newest
}

func TestSnapshotsAtAStopAndAtARiseOfTheLevel(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, func(cfg *core.Config) { cfg.FeatureLevel = engine.Level - 1 })
	c.apply(c.leader(), "a.sql", "CREATE STREAM a (time TIMESTAMP, x DOUBLE)")
	c.sameChain()

	stoppedAt := map[*member]uint64{}
	for _, m := range c.members {
		status, err := c.status(m)
		if err != nil {
			t.Fatal(err)
		}
		c.stop(m)
		if stoppedAt[m] = snapshotIndex(m); stoppedAt[m] < status.Index {
			t.Errorf("%s has applied entry %d, and its snapshot is of entry %d", m.cfg.NodeID, status.Index, stoppedAt[m])
		}
	}

	for _, m := range c.members {
		m.cfg.FeatureLevel = 0
		c.start(m)
	}
	for _, m := range c.members {
		c.poll("a snapshot at the new level", func() bool {
			hasNewSnapshot := snapshotIndex(m) > stoppedAt[m]
			status, _ := c.status(m)
			return hasNewSnapshot && status.Level == engine.Level
		})
	}
}
