package fsm

import (
	"slices"

	"signalbox/edge/wire"
	"signalbox/internal/errcode"
	"signalbox/internal/feature"
)

// ArchiveCursor is how far the readings of a stream are archived (feature level 3). A range is announced before its
// files are written, so that every leader writes the same files for it.
type ArchiveCursor struct {
	Stream  string // in lower case
	Version uint64 // incremented by each change
	Done    uint64 // the index of the last archived entry
	DoneAt  int64  // the time of that entry, µs

	// These fields describe the announced range, which begins after Done.
	Next        uint64 // its last entry; equal to Done if no range is announced
	NextAt      int64
	Declaration string // the declaration of the stream that applies to the range
	Generation  uint64 // the generation of the cluster that announced it; set by the state machine

	Error string // the error of the last attempt
	// MissedAt is nonzero if history has dropped readings before they were archived. They had arrived by this time.
	MissedAt int64

	// These fields exist from feature.ArchiveStatus on. The state machine sets all of them except WrittenTo.
	WrittenTo     string // where the last file went
	WrittenAt     int64
	RestoredAt    int64  // when a new generation began to archive
	RestoredAfter uint64 // Done at that time

	// Cluster identifies the cluster that announced the range. The state machine sets it from feature.ArchiveCluster
	// on.
	Cluster string
}

// snapshotFields reads or writes the cursor in a snapshot, which has more fields than a log item.
func (c *ArchiveCursor) snapshotFields(f *wire.Fields, level int) {
	c.Fields(f)
	if feature.At(level).Has(feature.ArchiveStatus) {
		f.String(&c.WrittenTo)
		f.Int(&c.WrittenAt, &c.RestoredAt)
		wire.Uint(f, &c.RestoredAfter)
	}
	if feature.At(level).Has(feature.ArchiveCluster) {
		f.String(&c.Cluster)
	}
}

// ArchiveWrittenItem is ArchiveItem for a range that had files. It needs feature.ArchiveStatus.
func ArchiveWrittenItem(c ArchiveCursor, to string) Item {
	return record(ItemArchive, wire.RecordFunc(func(f *wire.Fields) {
		c.Fields(f)
		f.String(&to)
	}))
}

// Fields implements wire.Record.
func (c *ArchiveCursor) Fields(f *wire.Fields) {
	f.String(&c.Stream, &c.Declaration, &c.Error)
	wire.Uint(f, &c.Version, &c.Done, &c.Next, &c.Generation)
	f.Int(&c.DoneAt, &c.NextAt, &c.MissedAt)
}

// ArchiveItem replaces the cursor of a stream. It is refused unless the stored cursor still has the Version of c.
func ArchiveItem(c ArchiveCursor) Item { return record(ItemArchive, &c) }

// Archived lists the cursors. The caller must not modify them.
func (m *Machine) Archived() []ArchiveCursor {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.st.archived
}

// moveArchive applies an ItemArchive.
func (s *state) moveArchive(d []byte) error {
	var c ArchiveCursor
	err := wire.ReadRecord(d, "archive item", wire.RecordFunc(func(f *wire.Fields) {
		c.Fields(f)
		if s.features().Has(feature.ArchiveStatus) && f.More(false) {
			f.String(&c.WrittenTo)
			c.WrittenAt = s.tick
		}
	}))
	if err != nil {
		return err
	}

	// Work on a copy, because callers of Archived and snapshots may be reading the old list.
	all := slices.Clone(s.archived)
	i := slices.IndexFunc(all, func(x ArchiveCursor) bool { return x.Stream == c.Stream })
	if i < 0 {
		i = len(all)
		all = append(all, ArchiveCursor{})
	}
	if c.Version != all[i].Version {
		return errcode.Errorf(errcode.Conflict, "another node has archived %s meanwhile", c.Stream)
	}

	c.Version++
	if c.Next != all[i].Next {
		c.Generation = s.generation
	}
	was := all[i]
	c.Cluster = was.Cluster
	if s.features().Has(feature.ArchiveCluster) && c.Next != was.Next {
		c.Cluster = s.cluster
	}

	if c.WrittenTo == "" {
		c.WrittenTo = was.WrittenTo
		c.WrittenAt = was.WrittenAt
	}

	// A range that another generation announces is the first one after a restore.
	c.RestoredAt = was.RestoredAt
	c.RestoredAfter = was.RestoredAfter
	if s.features().Has(feature.ArchiveStatus) && was.Version > 0 && c.Generation != was.Generation {
		c.RestoredAt = s.tick
		c.RestoredAfter = c.Done
	}

	all[i], s.archived = c, all
	return nil
}
