package walstore

import (
	"errors"
	"fmt"
	"math"
	"syscall"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/types"

	"signalbox/internal/disk"
)

// segmentFiles opens the segments of the log. The last segment may be full and have no successor, because the disk was
// full or the process died at that moment. raft-wal would open such a log, but refuse every further entry. segmentFiles
// reports it as damage instead. All entries are intact, so the repair rewrites the log from them.
type segmentFiles struct{ types.SegmentFiler }

var errNoSuccessor = errors.New("its last file is full, and the next one was never begun")

func (f segmentFiles) RecoverTail(info types.SegmentInfo) (types.SegmentWriter, error) {
	w, err := f.SegmentFiler.RecoverTail(info)
	if err != nil {
		return nil, err
	}
	if full, _, err := w.Sealed(); full || err != nil {
		return nil, errors.Join(errNoSuccessor, err, w.Close())
	}
	return w, nil
}

// closer closes a log only after its next segment has been created. raft-wal does that in the background, and its Close
// does not wait.
type closer struct{ *wal.WAL }

func (c closer) Close() error {
	const none = math.MaxUint64 // DeleteRange waits for the new segment, even if it deletes nothing
	return errors.Join(c.DeleteRange(none, none), c.WAL.Close())
}

// logStore is the raft.LogStore of a node. It seals and verifies entries, records the end of the log in the promise,
// and reports a full disk. raft-wal allocates the next segment in the background, so on a full disk the next write
// fails with "segment is sealed", which does not help an operator.
type logStore struct {
	*wal.WAL
	dir      string
	segment  int // the size of a segment in bytes
	promised *promiseStore
}

func (d *logStore) StoreLog(l *raft.Log) error { return d.StoreLogs([]*raft.Log{l}) }

func (d *logStore) StoreLogs(logs []*raft.Log) error {
	err := store(d.WAL, logs)
	if n := len(logs); err == nil && n > 0 {
		d.promised.setEnd(entryID{logs[n-1].Index, logs[n-1].Term})
	}
	return explainFullDisk(err, d.dir, d.segment)
}

// DeleteRange records the new end of the log before it deletes entries there. Otherwise, after a crash, the deleted
// entries would count as lost.
func (d *logStore) DeleteRange(lo, hi uint64) error {
	if last, err := d.LastIndex(); err == nil && hi >= last {
		end := entryID{Index: lo - 1}
		var l raft.Log
		if load(d.WAL, lo-1, &l) == nil {
			end.Term = l.Term
		}
		d.promised.setEnd(end)
	}
	return d.WAL.DeleteRange(lo, hi)
}

// GetLog reads an entry. It reports a damaged entry as not found, so that a follower that needs it gets a snapshot
// instead.
func (d *logStore) GetLog(i uint64, l *raft.Log) error {
	err := load(d.WAL, i, l)
	if err != nil && i > 0 {
		return raft.ErrLogNotFound
	}
	return err
}

// explainFullDisk wraps err in ENOSPC and the free space, if the disk has no room for another segment.
func explainFullDisk(err error, dir string, segment int) error {
	if err == nil {
		return nil
	}
	if free, _, unknown := disk.Room(dir); unknown == nil && free < uint64(segment) {
		return fmt.Errorf("%w: %s has %d bytes left and the next segment of the log needs %d: %w",
			syscall.ENOSPC, dir, free, segment, err)
	}
	return err
}
