// Package walstore keeps a Raft log and its snapshots on disk: raft-wal for the log, and files for the snapshots. What
// it acknowledges is fsynced, and a closed store can be opened again in the same process. It is separate from raftstore
// so that a simulation can link that package without a disk.
package walstore

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	walfs "github.com/hashicorp/raft-wal/fs"
	walsegment "github.com/hashicorp/raft-wal/segment"

	"signalbox/raftstore"
)

// snapshotsKept is how many snapshots stay on disk: when the newest is damaged the one before it still opens.
const snapshotsKept = 2

// defaultSegmentBytes is the size of a log segment, allocated in advance. Entries leave the disk, and
// stop being readable, one whole segment at a time.
const defaultSegmentBytes = 64 << 20

// Options configures Open. The zero value takes the defaults.
type Options struct {
	SegmentBytes int
	LogOutput    io.Writer
}

// markDamaged wraps err in raftstore.ErrDamaged, unless its cause is the environment and not the data.
func markDamaged(err error) error {
	for _, cause := range []error{fs.ErrPermission, syscall.ENOSPC, syscall.EMFILE, syscall.EROFS} {
		if errors.Is(err, cause) {
			return err
		}
	}
	return fmt.Errorf("%w: %w", raftstore.ErrDamaged, err)
}

// Open opens or creates the stores below dir.
func Open(dir string, opts Options) (_ raftstore.Stores, err error) {
	opts.SegmentBytes = cmp.Or(opts.SegmentBytes, defaultSegmentBytes)
	opts.LogOutput = cmp.Or(opts.LogOutput, io.Discard)

	var opened []io.Closer
	closeAll := func() (err error) {
		for _, c := range opened {
			err = errors.Join(err, c.Close())
		}
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(explainFullDisk(fmt.Errorf("walstore: %w", err), dir, opts.SegmentBytes), closeAll())
		}
	}()

	if err := errors.Join(installNewLog(dir), os.MkdirAll(dir, 0o700)); err != nil {
		return raftstore.Stores{}, err
	}

	// Create the promise before the log, because a log without a promise counts as damage.
	promised, err := openPromiseStore(dir)
	if err != nil {
		return raftstore.Stores{}, err
	}
	opened = append(opened, promised)

	logger := hclog.New(&hclog.LoggerOptions{Name: "wal", Level: hclog.Warn, Output: opts.LogOutput})
	snaps, err := openSnapshots(dir, logger)
	if err != nil {
		return raftstore.Stores{}, err
	}
	log, err := openLog(filepath.Join(dir, "log"), opts.SegmentBytes, logger)
	if err != nil {
		return raftstore.Stores{}, err
	}
	opened = append(opened, closer{log})

	snaps.removePartial(logger) // the log is locked, so no other process is writing a snapshot
	if err := verify(log, promised.Last, snaps); err != nil {
		return raftstore.Stores{}, fmt.Errorf("%w: the log in %s: %w", raftstore.ErrDamaged, dir, err)
	}

	return raftstore.Stores{Log: &logStore{log, dir, opts.SegmentBytes, promised}, Stable: promised,
		Snapshots: snaps, Close: closeAll}, nil
}

func openLog(dir string, segment int, logger hclog.Logger) (*wal.WAL, error) {
	err := os.MkdirAll(dir, 0o700)
	if err != nil {
		return nil, err
	}

	table := &segmentTable{}
	files := segmentFiles{walsegment.NewFiler(dir, walfs.New())}
	log, err := wal.Open(dir, wal.WithMetaStore(table), wal.WithSegmentFiler(files),
		wal.WithSegmentSize(segment), wal.WithLogger(logger))
	if err != nil {
		return nil, errors.Join(markDamaged(fmt.Errorf("open log in %s: %w", dir, err)), table.Close())
	}
	return log, nil
}

// verify checks that the log continues the newest snapshot and reaches the promised end, and that every entry after the
// snapshot is intact.
func verify(log *wal.WAL, end entryID, snaps raft.SnapshotStore) error {
	first, err := log.FirstIndex()
	last, err2 := log.LastIndex()
	list, err3 := snaps.List()
	if err := errors.Join(err, err2, err3); err != nil {
		return err
	}

	base := uint64(0)
	if len(list) > 0 {
		base = list[0].Index
	}
	if first > base+1 {
		return fmt.Errorf("it begins at entry %d, and no snapshot has those before it", first)
	}
	if end.Index > max(last, base) {
		return fmt.Errorf("it had %d entries, and %d can be read", end.Index, last)
	}

	for i := max(first, base+1); i <= last; i++ {
		if err := load(log, i, new(raft.Log)); err != nil {
			return fmt.Errorf("entry %d: %w", i, err)
		}
	}
	return nil
}
