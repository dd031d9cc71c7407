package walstore

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"signalbox/raftstore"
)

// Salvage is the intact part of a damaged log. A repair begins with Examine. It fetches what is Missing from other
// nodes, as entries (Take) or, if no node has those any more, as a snapshot (TakeSnapshot). Rebuild then writes a new
// log.
//
// The node keeps its term and its vote, so its log must end up as it was. The repair relies on Raft's guarantee that an
// entry with the same index and term is the same on all nodes, and so is everything before it.
//
// Only one goroutine may call its methods. The methods of Source may be called concurrently, because other nodes ask
// for entries during the repair.
type Salvage struct {
	dir string

	mu         sync.RWMutex     // held while entries, base or last change, and by Get and Bounds
	entries    map[uint64]place // the intact entries, by index
	files      []*os.File       // the segments of the log, followed by takenFile
	takenBytes int64            // the size of takenFile, where the next entry is appended
	base       uint64           // the index of the newest intact snapshot; the log begins after it
	last       entryID          // the end of the log

	snaps   snapshots
	bad     []string // the directory names of the damaged snapshots
	promise promise
	lost    bool // the promise could not be read
}

// place is the location of an entry in Salvage.files. Only locations are kept, because a log may not fit into memory.
type place struct {
	term uint64
	file int
	at   int64
	size int
}

// takenFile holds the entries that were fetched from other nodes.
const takenFile = "taken.wal"

// Examine searches the files of an unusable log for intact entries and snapshots. The caller must close the result.
func Examine(dir string) (_ *Salvage, err error) {
	s := &Salvage{dir: dir, entries: map[uint64]place{}}
	defer func() {
		if err != nil {
			s.Close()
		}
	}()

	if s.promise, err = readPromise(dir); errors.Is(err, errNoPromise) {
		s.lost = true
	} else if err != nil {
		return nil, err
	}

	if s.snaps, err = openSnapshots(dir, hclog.NewNullLogger()); err != nil {
		return nil, fmt.Errorf("walstore: %w", err)
	}
	good, bad, err := s.snaps.verifyAll()
	if err != nil {
		return nil, err
	}
	s.bad = bad
	if len(good) > 0 {
		s.base = good[0].Index
	}

	files, err := filepath.Glob(filepath.Join(dir, "log", "*.wal"))
	if err != nil {
		return nil, err
	}
	for _, path := range append(files, filepath.Join(dir, takenFile)) {
		if err := s.search(path); err != nil {
			return nil, fmt.Errorf("walstore: %w", err)
		}
	}

	// The recorded end of the log is not synced, so extend it over any entries that follow.
	s.last = s.promise.Last
	if s.last.Index < s.base {
		s.last = entryID{s.base, good[0].Term}
	}
	for {
		next, ok := s.entries[s.last.Index+1]
		if !ok || next.term < s.last.Term {
			break
		}
		s.last = entryID{s.last.Index + 1, next.term}
	}
	return s, nil
}

// readBytes is the size of one read, and so how much is lost around an unreadable sector.
const readBytes = 64 << 10

// search opens a file, and records the intact entries in it.
func (s *Salvage) search(path string) error {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	s.files = append(s.files, f)
	info, err := f.Stat()
	if err != nil {
		return err
	}

	b := make([]byte, info.Size())
	for at := 0; at < len(b); at += readBytes {
		_, _ = f.ReadAt(b[at:min(at+readBytes, len(b))], int64(at)) // unreadable bytes stay zero
	}

	Entries(b, func(l *raft.Log, at, size int) { s.add(l, place{l.Term, len(s.files) - 1, int64(at), size}) })
	s.takenBytes = int64(len(b))
	return nil
}

// Entries calls f for each intact entry in b, with its offset and size. It skips all other bytes.
func Entries(b []byte, f func(l *raft.Log, at, size int)) {
	for from := 0; ; {
		at := bytes.Index(b[from:], []byte(entryMark))
		if at < 0 {
			return
		}
		from += at
		l := new(raft.Log)
		n, err := unseal(b[from:], l)
		if err == nil && (l.Type != raft.LogCommand || raftstore.Whole(l.Data) == nil) {
			f(l, from, n)
		}
		from += max(n, 1)
	}
}

// add records the location of an entry. Of several entries with one index it keeps that of the latest term, which has
// replaced the others.
func (s *Salvage) add(l *raft.Log, at place) {
	if old, ok := s.entries[l.Index]; !ok || old.term < l.Term {
		s.entries[l.Index] = at
	}
}

// Close closes the files.
func (s *Salvage) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range s.files {
		_ = f.Close()
	}
	s.files = nil
	s.entries = nil
}

// Promised reports whether the node still knows for whom it has voted. Otherwise it cannot rejoin under its old
// identity.
func (s *Salvage) Promised() bool { return !s.lost }

// Get returns an entry if it is intact, and otherwise nil.
func (s *Salvage) Get(i uint64) *raft.Log {
	s.mu.RLock()
	defer s.mu.RUnlock()
	at, ok := s.entries[i]
	if !ok {
		return nil
	}

	b := make([]byte, at.size)
	l := new(raft.Log)
	if _, err := s.files[at.file].ReadAt(b, at.at); err != nil {
		return nil
	}
	if _, err := unseal(b, l); err != nil {
		return nil
	}
	return l
}

// Bounds returns the indexes of the first entry after the snapshot and of the last entry that this node had.
func (s *Salvage) Bounds() (first, last uint64) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.base + 1, s.last.Index
}

// Usable returns the last index up to which nothing is missing. It returns 0 if there is neither a snapshot nor a first
// entry.
func (s *Salvage) Usable() uint64 {
	if i := s.Missing(); i != 0 {
		return i - 1
	}
	return s.last.Index
}

// Snapshots returns the store with the node's remaining snapshots.
func (s *Salvage) Snapshots() raft.SnapshotStore { return s.snaps }

// Missing returns the index of the first entry that is missing or damaged, or 0 if there is none.
func (s *Salvage) Missing() uint64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for i := s.base + 1; i <= s.last.Index; i++ {
		if _, ok := s.entries[i]; !ok {
			return i
		}
	}
	return 0
}

// fill adds entries from another node. The two logs are known to be equal only up to the last entry that has the same
// term in both, so it ignores later entries. A lost entry of the term in which this log ends counts too, because one
// leader has written both it and that end.
func (s *Salvage) fill(other []*raft.Log) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	endHolds := s.endHolds()
	same := uint64(0)
	for _, l := range other {
		mine, ok := s.entries[l.Index]
		ofLastTerm := endHolds && l.Index <= s.last.Index && l.Term == s.last.Term
		if (ok && mine.term == l.Term) || ofLastTerm {
			same = max(same, l.Index)
		}
	}

	for _, l := range other {
		if mine, ok := s.entries[l.Index]; l.Index > same || (ok && mine.term == l.Term) {
			continue
		}
		b, err := sealed(l)
		if err == nil {
			_, err = s.files[len(s.files)-1].WriteAt(b, s.takenBytes)
		}
		if err != nil {
			return err
		}
		s.entries[l.Index] = place{l.Term, len(s.files) - 1, s.takenBytes, len(b)}
		s.takenBytes += int64(len(b))
	}
	return nil
}

// endHolds reports whether the term of the recorded end can serve as proof. That record is not synced. If this log has
// an entry of a later term, the record is outdated.
func (s *Salvage) endHolds() bool {
	for _, mine := range s.entries {
		if mine.term > s.last.Term {
			return false
		}
	}
	return true
}

// Cut ends the log before entry i, either because no majority had that entry, or because the rest is given up.
func (s *Salvage) Cut(i uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last.Index = i - 1
	if s.last.Index > s.base {
		s.last.Term = s.entries[i-1].term
	}
}

// TakeSnapshot stores a snapshot that SendSnapshot has written. It replaces all entries up to its index.
func (s *Salvage) TakeSnapshot(r io.Reader) error {
	if err := s.moveBadSnapshots(); err != nil {
		return err
	}

	in := bufio.NewReader(r)
	m := raft.SnapshotMeta{}
	head, err := in.ReadBytes('\n')
	if err == nil {
		err = json.Unmarshal(head, &m)
	}
	if err != nil {
		return fmt.Errorf("walstore: the snapshot of another node: %w", err)
	}

	_, trans := raft.NewInmemTransport("")
	sink, err := s.snaps.Create(m.Version, m.Index, m.Term, m.Configuration, m.ConfigurationIndex, trans)
	if err != nil {
		return err
	}
	if n, err := io.Copy(sink, in); err != nil || n != m.Size {
		return errors.Join(
			fmt.Errorf("walstore: the snapshot of another node ends after %d of %d bytes: %w", n, m.Size, err), sink.Cancel())
	}
	if err := sink.Close(); err != nil {
		return err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	// If this node's entry at the snapshot's index has another term, that entry and those after it were never
	// committed.
	if mine, ok := s.entries[m.Index]; s.last.Index <= m.Index || (ok && mine.term != m.Term) {
		s.last = entryID{m.Index, m.Term}
	}
	s.base = m.Index
	return nil
}

const badSnapshots = "snapshots.damaged"

// moveBadSnapshots moves the damaged snapshots aside. Otherwise hashicorp/raft would keep them, and delete an older one
// that is intact.
func (s *Salvage) moveBadSnapshots() error {
	if len(s.bad) == 0 {
		return nil
	}
	if err := os.MkdirAll(filepath.Join(s.dir, badSnapshots), 0o700); err != nil {
		return err
	}
	for _, id := range s.bad {
		if err := os.Rename(filepath.Join(s.dir, "snapshots", id), filepath.Join(s.dir, badSnapshots, id)); err != nil {
			return err
		}
	}
	s.bad = nil
	return nil
}

// Rebuild writes a new log, and moves the damaged log and snapshots into the directory aside. It fails if an entry is
// missing.
func (s *Salvage) Rebuild(aside string, opts Options) (err error) {
	if i := s.Missing(); i != 0 {
		return fmt.Errorf("walstore: entry %d is missing", i)
	}

	next := filepath.Join(s.dir, newLog)
	if err := os.RemoveAll(next); err != nil {
		return err
	}
	if err := errors.Join(s.writeLog(next, opts), s.moveBadSnapshots()); err != nil {
		return fmt.Errorf("walstore: repair: %w", err)
	}

	for _, name := range []string{badSnapshots, "log"} {
		if err := os.Rename(filepath.Join(s.dir, name), filepath.Join(aside, name)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}

	s.promise.Last = s.last
	if s.lost { // only a node that does not need the votes of others gets here
		s.promise.Kept = map[string][]byte{"CurrentTerm": binary.LittleEndian.AppendUint64(nil, s.last.Term)}
	}
	p, err := newPromiseStore(s.dir, s.promise)
	if err != nil {
		return err
	}
	return errors.Join(p.Close(), installNewLog(s.dir), os.Remove(filepath.Join(s.dir, takenFile)))
}

// newLog is the directory in which Rebuild writes the new log. The old log is moved away only afterwards, so newLog is
// complete whenever the directory "log" is absent.
const newLog = "log.new"

// installNewLog finishes a repair by renaming newLog, if there is no log. Open calls it too, in case a crash has
// interrupted Rebuild.
func installNewLog(dir string) error {
	if _, err := os.Stat(filepath.Join(dir, "log")); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if err := os.Rename(filepath.Join(dir, newLog), filepath.Join(dir, "log")); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// writeLog writes the salvaged entries as a new log in dir.
func (s *Salvage) writeLog(dir string, opts Options) (err error) {
	log, err := openLog(dir, cmp.Or(opts.SegmentBytes, defaultSegmentBytes), hclog.NewNullLogger())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, closer{log}.Close()) }()

	for i := s.base + 1; i <= s.last.Index; i++ {
		l := s.Get(i)
		if l == nil {
			return fmt.Errorf("entry %d can't be read any more", i)
		}
		if err := store(log, []*raft.Log{l}); err != nil {
			return err
		}
	}
	return nil
}

// Source is a log that may be damaged.
type Source interface {
	Bounds() (first, last uint64)
	Get(i uint64) *raft.Log // nil when it is damaged, or not there
	Snapshots() raft.SnapshotStore
}

// LogOf returns the log of a running node as a Source.
func LogOf(s raftstore.Stores) Source { return running{s.Log, s.Snapshots} }

type running struct {
	raft.LogStore
	snaps raft.SnapshotStore
}

func (r running) Snapshots() raft.SnapshotStore { return r.snaps }

func (r running) Bounds() (first, last uint64) {
	first, err := r.FirstIndex()
	last, err2 := r.LastIndex()
	if err != nil || err2 != nil {
		return 1 << 62, 1 << 62 // with these bounds, the asking node cannot conclude that this one never had an entry
	}
	return first, last
}

func (r running) Get(i uint64) *raft.Log {
	l := new(raft.Log)
	if r.GetLog(i, l) != nil || (l.Type == raft.LogCommand && raftstore.Whole(l.Data) != nil) {
		return nil
	}
	return l
}

// Limits of one answer to a node that lacks entries.
const (
	answerEntries = 1000
	answerBytes   = 16 << 20
)

// Send answers a node that lacks the entry from. It writes the bounds of the log (8 bytes each), followed by the intact
// entries from that index on.
func Send(w io.Writer, s Source, from uint64) error {
	first, last := s.Bounds()
	if _, err := w.Write(binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, first), last)); err != nil {
		return err
	}

	for i, size := from, 0; i <= last && i < from+answerEntries && size < answerBytes; i++ {
		if l := s.Get(i); l != nil {
			size += len(l.Data)
			b, err := sealed(l)
			if err == nil {
				_, err = w.Write(b)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// Take reads what Send has written on another node about the missing entry i. never says that the other node has never
// had that entry. It needs proof, because the log may be cut there: an entry that fill cannot confirm may still be the
// missing one.
func (s *Salvage) Take(r io.Reader, i uint64) (never bool, err error) {
	b, err := io.ReadAll(io.LimitReader(r, answerBytes+2*maxEntryBody))
	if err != nil {
		return false, err
	}
	if len(b) < 16 {
		return false, errors.New("walstore: the answer ends early")
	}

	last := binary.LittleEndian.Uint64(b[8:])
	var list []*raft.Log
	other := false // the answer has a different entry with index i
	Entries(b[16:], func(l *raft.Log, _, _ int) {
		list = append(list, l)
		other = other || (l.Index == i && s.excludes(l))
	})

	err = s.fill(list)
	_, have := s.entries[i]
	return !have && (last < i || other), err
}

// excludes reports whether the term of an entry proves that this log did not have it. Terms never fall within a log.
func (s *Salvage) excludes(l *raft.Log) bool {
	contradictsEnd := l.Term > s.last.Term || (l.Index == s.last.Index && l.Term != s.last.Term)
	return contradictsEnd && s.endHolds()
}
