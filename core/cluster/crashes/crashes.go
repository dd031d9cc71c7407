// Package crashes records the Raft log entries on which this process has crashed, and has a watchdog that ends the
// process when applying an entry does not finish. After a restart, the state machine skips the entry or suspends the
// query that was to blame. See fsm.Crashes.
package crashes

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"

	"signalbox/internal/atomicfile"
)

// Notes records on disk which entry is being applied. The record outlives the process, whether a panic, the kernel's
// OOM killer or the watchdog ended it. An entry is noted before it is applied. A power cut may lose the note, which is
// harmless because no entry is to blame for it.
type Notes struct {
	path   string                  // the file in which before is saved
	before map[uint64]crashQueries // the earlier crashes, by log index

	// applying is a file whose first 8 bytes are the index of the entry that is being applied, or 0 between entries. If
	// the cause of a crash is known, the index is followed by that cause as JSON.
	applying *os.File

	closed chan struct{}
	hung   atomic.Uint64 // see Hung

	// mu guards the following fields, which the watchdog reads.
	mu      sync.Mutex
	index   uint64        // the entry that is being applied, or 0
	working func() string // returns the query that is running, or ""
	thread  int           // the OS thread that applies the entry
	blamed  bool          // the file applying has a cause
}

// crashQueries has one element for each crash on an entry: the query that was running, or "" if there was none or it is
// unknown.
type crashQueries []string

// UnmarshalJSON also accepts a plain count of crashes, which is the format of the first release.
func (a *crashQueries) UnmarshalJSON(text []byte) error {
	var times int
	if json.Unmarshal(text, &times) == nil {
		*a = make([]string, max(0, min(times, 100)))
		return nil
	}
	return json.Unmarshal(text, (*[]string)(a))
}

// crashCause is the cause of a crash, as stored after the index in the file Notes.applying.
type crashCause struct {
	Query string
	// Sure makes the crash count twice, so that the entry is not retried as it is: another attempt would take minutes.
	Sure bool
}

// Open reads the notes that the previous process left in dir, the directory of the Raft log.
func Open(dir string) (c *Notes, err error) {
	c = &Notes{path: filepath.Join(dir, "crashes.json"), before: map[uint64]crashQueries{}, closed: make(chan struct{})}

	text, err := os.ReadFile(c.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("core: %w", err)
	}
	// A damaged file is ignored. At worst, an entry that crashes the process is tried twice more.
	if json.Unmarshal(text, &c.before) != nil {
		c.before = map[uint64]crashQueries{}
	}

	name := filepath.Join(dir, "applying")
	note, err := os.ReadFile(name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("core: %w", err)
	}
	if c.applying, err = os.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600); err != nil {
		return nil, fmt.Errorf("core: %w", err)
	}

	if len(note) < 8 { // the file is new
		return c, nil
	}

	// A nonzero index means that the previous process ended while it was applying that entry.
	if index := binary.LittleEndian.Uint64(note); index != 0 {
		var end crashCause
		_ = json.Unmarshal(note[8:], &end) // fails if the cause is unknown
		c.before[index] = append(c.before[index], end.Query)
		if end.Sure {
			c.before[index] = append(c.before[index], end.Query)
		}
		return c, c.save()
	}
	return c, nil
}

func (c *Notes) save() error {
	text, err := json.Marshal(c.before)
	if err != nil {
		return err
	}
	return atomicfile.Write(c.path, text, 0o600)
}

// note records the index of the entry that is being applied. It takes a microsecond, because it does not sync the file.
func (c *Notes) note(index uint64) {
	// If the write fails, an entry that crashes the process is merely tried once more.
	_, _ = c.applying.WriteAt(binary.LittleEndian.AppendUint64(nil, index), 0)
}

// blame records why the process is about to end.
func (c *Notes) blame(end crashCause) {
	text, err := json.Marshal(end)
	if err == nil {
		c.blamed = true
		_, _ = c.applying.WriteAt(text, 8)
		_ = c.applying.Truncate(int64(8 + len(text)))
	}
}

// Begin implements fsm.Crashes. It locks the goroutine to its OS thread until End, because the watchdog measures that
// thread's CPU time.
func (c *Notes) Begin(index uint64, working func() string) []string {
	runtime.LockOSThread()
	c.mu.Lock()
	c.index, c.working, c.thread = index, working, thisThread()
	c.mu.Unlock()
	c.note(index)
	return c.before[index]
}

// End implements fsm.Crashes.
func (c *Notes) End(harmless bool) {
	if harmless && len(c.before[c.index]) > 0 {
		delete(c.before, c.index)
		_ = c.save() // on failure, the file keeps the earlier count
	}

	c.mu.Lock()
	c.note(0)
	if c.blamed { // the entry has ended after all
		c.blamed = false
		_ = c.applying.Truncate(8)
	}
	c.index = 0
	c.mu.Unlock()
	runtime.UnlockOSThread()
}

// Close must be called after the last entry has been applied. An entry that has begun but not ended has panicked, so
// Close blames the query that was running.
func (c *Notes) Close() error {
	close(c.closed)
	if c.index != 0 {
		c.blame(crashCause{Query: c.working()})
	}
	return c.applying.Close()
}
