package walstore

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"signalbox/internal/atomicfile"
)

// snapshots extends the snapshot store of hashicorp/raft, which checksums only the state, with a checksum of the
// metadata. A wrong digit there would name another entry or another member.
type snapshots struct {
	*raft.FileSnapshotStore
	dir string
}

func openSnapshots(dir string, logger hclog.Logger) (snapshots, error) {
	s, err := raft.NewFileSnapshotStoreWithLogger(dir, snapshotsKept, logger)
	return snapshots{s, filepath.Join(dir, "snapshots")}, err
}

// removePartial deletes the snapshots that a process was writing when it died. hashicorp/raft only ignores them.
func (s snapshots) removePartial(logger hclog.Logger) {
	entries, err := os.ReadDir(s.dir)
	for _, e := range entries {
		if filepath.Ext(e.Name()) == ".tmp" {
			err = errors.Join(err, os.RemoveAll(filepath.Join(s.dir, e.Name())))
		}
	}
	if err != nil {
		logger.Warn("cannot remove partial snapshots", "error", err)
	}
}

const sumFile = "meta.sum"

// sum computes the checksum of a snapshot's metadata, in the form that sumFile holds.
func (s snapshots) sum(id string) (string, error) {
	b, err := os.ReadFile(filepath.Join(s.dir, id, "meta.json"))
	return fmt.Sprintf("%08x\n", crc32.Checksum(b, castagnoli)), err
}

// List omits the snapshots whose metadata is damaged or has no checksum.
func (s snapshots) List() ([]*raft.SnapshotMeta, error) {
	all, err := s.FileSnapshotStore.List()
	return slices.DeleteFunc(all, func(m *raft.SnapshotMeta) bool {
		want, err := os.ReadFile(filepath.Join(s.dir, m.ID, sumFile))
		sum, err2 := s.sum(m.ID)
		return err != nil || err2 != nil || sum != string(want)
	}), err
}

// Create begins a snapshot.
func (s snapshots) Create(v raft.SnapshotVersion, index, term uint64, c raft.Configuration, at uint64,
	t raft.Transport) (raft.SnapshotSink, error) {
	sink, err := s.FileSnapshotStore.Create(v, index, term, c, at, t)
	return checksumSink{sink, s}, err
}

// checksumSink is a snapshot sink that writes sumFile when it is closed.
type checksumSink struct {
	raft.SnapshotSink
	s snapshots
}

// Close completes the snapshot and writes its checksum. The log is truncated only afterwards, so a snapshot that a
// crash has left without a checksum is not needed.
func (w checksumSink) Close() error {
	if err := w.SnapshotSink.Close(); err != nil {
		return err
	}
	sum, err := w.s.sum(w.ID())
	if err != nil {
		return err
	}
	return atomicfile.Write(filepath.Join(w.s.dir, w.ID(), sumFile), []byte(sum), 0o600)
}

// verifyAll returns the snapshots that can be read to their end, newest first, and the directory names of the others.
func (s snapshots) verifyAll() (good []*raft.SnapshotMeta, bad []string, err error) {
	list, err := s.List()
	if err != nil {
		return nil, nil, err
	}

	for _, m := range list {
		if _, r, err := s.Open(m.ID); err == nil { // reads and checks all of it
			good = append(good, m)
			_ = r.Close()
		}
	}

	dirs, err := os.ReadDir(s.dir)
	for _, d := range dirs {
		if !slices.ContainsFunc(good, func(m *raft.SnapshotMeta) bool { return m.ID == d.Name() }) {
			bad = append(bad, d.Name())
		}
	}
	return good, bad, err
}

// SendSnapshot writes the newest intact snapshot that includes entry i: its metadata as JSON, a line feed, and the
// state.
func SendSnapshot(w io.Writer, from raft.SnapshotStore, i uint64) error {
	list, err := from.List()
	if err != nil {
		return err
	}

	for _, m := range list {
		if m.Index < i {
			continue
		}
		_, r, err := from.Open(m.ID)
		if err != nil {
			continue // an older snapshot may be intact
		}
		defer r.Close()

		if err := json.NewEncoder(w).Encode(m); err != nil {
			return err
		}
		_, err = io.Copy(w, r)
		return err
	}
	return ErrNoSnapshot
}

// ErrNoSnapshot is returned by SendSnapshot before it writes anything.
var ErrNoSnapshot = errors.New("walstore: no snapshot that is whole has this entry")
