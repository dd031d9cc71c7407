package purge

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"testing"

	"signalbox/engine"
	"signalbox/sinks"
)

type cluster struct {
	began      string
	tombstones []sinks.Tombstone
	failure    error
	purged     []string
}

func (c *cluster) Lives(uint64) (version, index uint64, began map[string]string) {
	return 1, 10, map[string]string{"now": c.began}
}
func (c *cluster) Shown(string) (map[engine.RowID]bool, bool) { return nil, true }
func (c *cluster) Tombstones() []sinks.Tombstone              { return c.tombstones }

func (c *cluster) Purge(_ context.Context, p sinks.Purge) error {
	c.purged = append(c.purged, p.Table)
	return c.failure
}

// Every step runs after a restart.
func TestAPurgeWaitsForDeliveryAndIsRetriedUntilItSucceeds(t *testing.T) {
	c, path := &cluster{began: "first"}, filepath.Join(t.TempDir(), "progress")
	step := func(delivered uint64, want ...string) {
		t.Helper()
		c.purged = nil
		w := &Worker{Sink: c, State: c, Path: path, Current: func() bool { return true },
			Delivered: func(index uint64) bool { return index <= delivered }}
		if err := w.step(t.Context()); !errors.Is(err, c.failure) || !slices.Equal(c.purged, want) {
			t.Errorf("purged %q, want %q: %v", c.purged, want, err)
		}
	}
	step(10) // rows that were there before the upgrade stay
	c.began = "second"
	c.tombstones = []sinks.Tombstone{{Index: 20, Tables: []engine.Selector{{Name: "trips", Key: map[string]string{"bus": "7"}}}}}
	step(9)
	c.failure = errors.New("no privilege")
	step(20, "now", "trips")
	c.failure = nil
	step(19, "now")
	step(20, "trips")
	step(20)
}
