package history

import (
	"bytes"
	"errors"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path/filepath"

	"signalbox/edge/wire"
	"signalbox/internal/atomicfile"
)

// The manifest file consists of manifestMagic and one block without a head.
const (
	manifestFile  = "manifest"
	manifestMagic = "SBXHMAN\x01"
)

// manifest holds the state that cannot be derived from the blocks. Losing it is safe: absences become holes, and are
// settled again.
type manifest struct {
	absent absences
	// unwritten describes the holes that a failing disk left, in case no peer can fill them.
	unwritten absences
	files     []fileState
	lost      Lost
	// hadStart is set once the store has accounted for the first entry of the log. A later hole at the beginning is
	// then due to damage.
	hadStart bool
}

// fileState holds the fields of a segment that are restored at startup. They are zero for a damaged file.
type fileState struct {
	name    string
	headSum uint32
	swept   uint64
}

// Lost counts the history that is gone for a reason other than retention. It survives restarts.
type Lost struct {
	Readings int    // as far as their number is known
	Entries  uint64 // number of log entries
	Reason   string // cause of the latest loss
	Until    int64  // when the newest lost entry arrived, µs
}

// Fields implements wire.Record.
func (m *manifest) Fields(f *wire.Fields) {
	m.absent.Fields(f)
	m.unwritten.Fields(f)
	wire.List(f, &m.files, math.MaxInt, "files", func(x *fileState) {
		f.String(&x.name)
		wire.Uint(f, &x.headSum)
		wire.Uint(f, &x.swept)
	})
	wire.Uint(f, &m.lost.Readings)
	wire.Uint(f, &m.lost.Entries)
	f.String(&m.lost.Reason)
	f.Int(&m.lost.Until)
	f.Bool(&m.hadStart)
}

func (m *manifest) file(name string) (fileState, bool) {
	for _, f := range m.files {
		if f.name == name {
			return f, true
		}
	}
	return fileState{}, false
}

// readManifest loads the manifest, and reports whether an intact one exists.
func (s *Store) readManifest() bool {
	text, err := os.ReadFile(s.path(manifestFile))
	if errors.Is(err, fs.ErrNotExist) {
		return false
	}

	var e encoded
	if err == nil {
		e, err = readBlock(bytes.NewReader(bytes.TrimPrefix(text, []byte(manifestMagic))), int64(len(text)))
	}
	if err == nil {
		err = wire.ReadRecord(e.body, "manifest", &s.manifest)
	}
	if err != nil {
		s.manifest = manifest{}
		s.logf(slog.LevelWarn, s.path(manifestFile), "%s is damaged and will be rebuilt: %v", s.path(manifestFile), err)
	}
	return err == nil
}

// saveManifest writes the manifest atomically. The caller holds s.disk, but not s.mu.
func (s *Store) saveManifest() error {
	s.mu.Lock()
	s.manifest.hadStart = s.manifest.hadStart || holds(s.ranges, 1) || s.manifest.absent.holds(1)
	s.manifest.unwritten = s.manifest.unwritten.touching(s.view().gaps()...)

	m := s.manifest
	m.files = nil
	s.unsaved = false
	for _, seg := range s.segments {
		state := fileState{name: filepath.Base(seg.path)}
		if !seg.damaged {
			state.headSum = seg.headSum
			state.swept = seg.swept
		}
		m.files = append(m.files, state)
	}
	s.mu.Unlock()

	e := encoded{body: wire.AppendRecord(nil, &m)}
	err := atomicfile.Write(s.path(manifestFile), bytes.Join([][]byte{[]byte(manifestMagic), e.prefix(), e.body}, nil), 0o600)
	if err != nil {
		s.locked(func() { s.unsaved = true })
	}
	return err
}

// recordAbsence notes in the manifest that entries are gone for good. The caller holds s.mu.
func (s *Store) recordAbsence(a absence) {
	if a.UpTo > a.After {
		s.manifest.absent = s.manifest.absent.with(a)
		s.unsaved = true
	}
}

// countLoss adds an absence to the loss counters and logs it. The caller holds s.mu.
func (s *Store) countLoss(a *absence, reason string) {
	l := &s.manifest.lost
	l.Readings = l.Readings + a.readings
	l.Entries = l.Entries + a.UpTo - a.After
	l.Reason = reason
	l.Until = max(l.Until, a.arrived)
	s.describeLoss(&s.lost, a)
	s.logf(slog.LevelError, s.opt.Dir, "%s, are lost: %s", &s.lost, reason)
}
