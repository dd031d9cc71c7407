package core

import (
	"context"
	"time"

	"signalbox/core/deliver"
	"signalbox/core/output"
	"signalbox/engine/errcode"
	"signalbox/raftstore/disk"
)

const (
	maxLogReserve = 1 << 30
	lookForRoom   = 100 * time.Millisecond
)

// logReserve is what backups and copies leave free on a disk of some size: a node whose log cannot grow stops.
func logReserve(size uint64) uint64 { return min(size/20, maxLogReserve) }

// borrowDisk is for work that takes space in data_dir until release is called. The context ends before the disk is
// full. A disk that is nearly full already may lose half of what is left, so that its data can still be moved.
func (n *Node) borrowDisk(ctx context.Context) (_ context.Context, release func()) {
	ctx, stop := context.WithCancelCause(ctx)
	before, size, _ := disk.Room(n.cfg.DataDir) // 0 if unknown, which stops nothing
	floor := min(logReserve(size), before/2)
	go func() {
		for deliver.Pause(ctx, lookForRoom) {
			if free, _, err := disk.Room(n.cfg.DataDir); err == nil && free < floor {
				stop(errcode.Errorf(errcode.Conflict, "cancelled because the disk of %s has only %s left, which the Raft "+
					"log needs. Free some space, or keep fewer backups on this disk", n.cfg.DataDir, output.Bytes(int64(free))))
			}
		}
	}()
	return ctx, func() { stop(nil) }
}
