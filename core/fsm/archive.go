package fsm

import (
	"slices"

	"signalbox/edge/wire"
	"signalbox/engine/errcode"
)

// ArchiveCursor is how far the readings of a stream are archived (feature level 3). A range is announced before its
// files are written, so that every leader writes the same files for it.
type ArchiveCursor struct {
	Stream  string // in lower case
	Version uint64 // rises with each change
	Done    uint64 // the last archived entry
	DoneAt  int64  // its time, µs

	Next        uint64 // the end of the announced range; Done = there is none
	NextAt      int64
	Declaration string // of the stream, for that range
	Generation  uint64 // of the cluster that announced it; the state machine sets it

	Error    string // of the last attempt
	MissedAt int64  // history dropped readings unarchived that had arrived by this time; 0 = none
}

// Fields implements wire.Record.
func (c *ArchiveCursor) Fields(f *wire.Fields) {
	f.String(&c.Stream, &c.Declaration, &c.Error)
	wire.Uint(f, &c.Version, &c.Done, &c.Next, &c.Generation)
	f.Int(&c.DoneAt, &c.NextAt, &c.MissedAt)
}

// ArchiveItem replaces a cursor, if that still has the same Version.
func ArchiveItem(c ArchiveCursor) Item { return record(ItemArchive, &c) }

// Archived lists the cursors. The caller must not modify them.
func (m *Machine) Archived() []ArchiveCursor {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.st.archived
}

func (s *state) moveArchive(d []byte) error {
	var c ArchiveCursor
	if err := wire.ReadRecord(d, "archive item", &c); err != nil {
		return err
	}
	all := slices.Clone(s.archived)
	i := slices.IndexFunc(all, func(x ArchiveCursor) bool { return x.Stream == c.Stream })
	if i < 0 {
		i, all = len(all), append(all, ArchiveCursor{})
	}
	if c.Version != all[i].Version {
		return errcode.Errorf(errcode.Conflict, "another node has archived %s meanwhile", c.Stream)
	}
	if c.Version++; c.Next != all[i].Next {
		c.Generation = s.generation
	}
	all[i], s.archived = c, all
	return nil
}
