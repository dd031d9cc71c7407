// Package file writes results to JSON Lines, CSV or Parquet files, on every node.
//
// Delivery is exactly once for each range of the log. A finished file FIRST-LAST.jsonl holds every change that the log
// entries FIRST to LAST made to one table, once and in log order. Its bytes depend only on the log: not on the node,
// nor on how writes were split, repeated or interrupted. The package does not know how the log is replicated.
//
//	DIR/TABLE/FIRST-LAST.jsonl        a finished file, which is safe to move away
//	DIR/TABLE/FIRST-LAST.jsonl.part   a *part*: a file that is still being written
//	DIR/alerts/FIRST-LAST.jsonl       alert transitions, always as JSON Lines
//	DIR/cursor.json                   the *manifest*: the cursor, and the committed length of each part
//
// Each range has RangeEntries log entries, so the log index alone determines the file. A write first appends to the
// parts and syncs them. It then commits by replacing the manifest atomically (temporary file, sync, rename, sync of the
// folder). Bytes beyond the committed length are cut off before the next append. When the range of a part is complete,
// the part is renamed, or converted to a Parquet file. The names of CSV and Parquet files contain a hash of their
// columns, so that rows with another schema go to another file.
//
// Each row has _id, _revision, _index, _complete, _expected and _deleted before
// its own columns. In CSV an empty field is NULL and "" the empty string.
package file

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"signalbox/engine/column/codec"
	"signalbox/internal/atomicfile"
	"signalbox/internal/condition"
	"signalbox/internal/errcode"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// Format is the format of the result files.
type Format string

// The formats.
const (
	JSONL   Format = "jsonl"
	CSV     Format = "csv"
	Parquet Format = "parquet" // a file is readable only once its range is complete
)

// Options configures the sink. The default tags apply when the options are read from a file.
type Options struct {
	Dir          string `yaml:"dir" help:"output directory; empty = no file sink"`
	Format       Format `yaml:"format" default:"jsonl" help:"jsonl, csv or parquet"`
	RangeEntries uint64 `yaml:"range_entries" default:"100000" help:"log entries per file; it must not change while parts are open"`
	KeepFiles    int    `yaml:"keep_files" default:"0" help:"finished files kept per table; 0 keeps all"`
	Nested       string `yaml:"nested" help:"structs, arrays and maps in Parquet: columns, or json for strings; empty = columns, with a notice if older files have strings"`
}

// Sink writes below one folder. Its methods may be called from several goroutines; writes are serial.
type Sink struct {
	opt Options

	// mixed is the set of folders that have both Parquet files with nested columns and older ones with JSON strings.
	mixed sync.Map

	// mu guards the fields below, and serializes writes.
	mu    sync.Mutex
	state manifest
	// loaded is false if load has to run before the next operation, because a part could not be finished.
	loaded bool
	closed bool
}

var (
	_ sinks.Sink         = (*Sink)(nil)
	_ sinks.TableCursors = (*Sink)(nil)
	_ condition.Source   = (*Sink)(nil)
)

// manifest is the content of cursor.json.
type manifest struct {
	// UpTo is the cursor: all tables are written up to this log index.
	UpTo         uint64 `json:"up_to"`
	RangeEntries uint64 `json:"range_entries"`
	// Open has the committed length of each part in bytes. The key is the path below DIR, without .part.
	Open map[string]int64 `json:"open"`
	// Ahead has the last log index of each table that was written beyond UpTo while another table failed.
	Ahead map[string]uint64 `json:"ahead,omitempty"`
}

// Is reports whether a file sink has written to a folder. The files in such a folder are results, and should not be
// read as input tables.
func Is(dir string) bool {
	var m manifest
	text, err := os.ReadFile(filepath.Join(dir, manifestName))
	return err == nil && json.Unmarshal(text, &m) == nil && m.RangeEntries > 0
}

const manifestName = "cursor.json"

// Open creates the sink, and its folder if that is missing.
func Open(o Options) (*Sink, error) {
	switch {
	case o.Dir == "":
		return nil, errors.New("file: no dir: set the folder that the files go to")
	case o.Format != JSONL && o.Format != CSV && o.Format != Parquet:
		return nil, errcode.Errorf(errcode.Invalid, "file: format %q: use jsonl, csv or parquet", o.Format)
	case o.Nested != "" && o.Nested != nestedColumns && o.Nested != nestedJSON:
		return nil, errcode.Errorf(errcode.Invalid, "file: nested %q: use columns or json", o.Nested)
	case o.RangeEntries == 0:
		return nil, errcode.Errorf(errcode.Invalid, "file: range_entries must be at least 1")
	case o.KeepFiles < 0:
		return nil, errcode.Errorf(errcode.Invalid, "file: keep_files %d is negative", o.KeepFiles)
	}

	if err := os.MkdirAll(o.Dir, 0o750); err != nil {
		return nil, fmt.Errorf("file: %w", err)
	}

	s := &Sink{opt: o}
	if err := s.load(); err != nil {
		return nil, fmt.Errorf("file: %w", err)
	}
	return s, nil
}

// Name returns the name of the sink.
func (s *Sink) Name() string { return "files" }

// Scope returns EveryNode: each node keeps its own copy.
func (s *Sink) Scope() sinks.Scope { return sinks.EveryNode }

// Prepare does nothing, because a file is created with its first row.
func (s *Sink) Prepare(context.Context, []sinks.Table) error { return nil }

// Cursor returns the upTo of the last committed Write.
func (s *Sink) Cursor(context.Context) (uint64, bool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.ready(); err != nil {
		return 0, true, err
	}
	return s.state.UpTo, true, nil
}

// Ahead implements sinks.TableCursors.
func (s *Sink) Ahead(context.Context) (map[string]uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.ready()
	return maps.Clone(s.state.Ahead), err
}

// Close makes later calls fail. Everything is on disk already.
func (s *Sink) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	return nil
}

// ready fails if the sink is closed, and reloads the manifest if that is needed. The caller holds mu.
func (s *Sink) ready() error {
	if s.closed {
		return errors.New("file: the sink is closed")
	}
	if s.loaded {
		return nil
	}
	return s.load()
}

func (s *Sink) manifestPath() string { return filepath.Join(s.opt.Dir, manifestName) }

// load reads the manifest, and finishes the parts that a crash has left unfinished.
func (s *Sink) load() error {
	m := manifest{RangeEntries: s.opt.RangeEntries, Open: map[string]int64{}}
	text, err := os.ReadFile(s.manifestPath())
	switch {
	case errors.Is(err, os.ErrNotExist):
	case err != nil:
		return err
	default:
		if err := json.Unmarshal(text, &m); err != nil {
			return fmt.Errorf("%s: %w", s.manifestPath(), err)
		}
	}
	if m.Open == nil {
		m.Open = map[string]int64{}
	}

	if m.RangeEntries != s.opt.RangeEntries && len(m.Open) > 0 {
		return fmt.Errorf("%s: files are open with ranges of %d entries, configured are %d: keep the old number, or move the folder away",
			s.manifestPath(), m.RangeEntries, s.opt.RangeEntries)
	}
	m.RangeEntries = s.opt.RangeEntries
	s.state = m

	// Write a manifest before the first part, so that Is recognizes the folder from the start.
	if text == nil {
		if err := s.commit(nil, 0); err != nil {
			return err
		}
	}

	if err := s.finish(); err != nil {
		return err
	}
	s.loaded = true
	return nil
}

// Write appends the changes that have not been written yet, and commits them.
func (s *Sink) Write(ctx context.Context, batches []sinks.Batch, upTo uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.ready(); err != nil {
		return err
	}

	fresh := s.unwritten(batches)
	if ctx.Err() != nil || (len(fresh) == 0 && upTo <= s.state.UpTo) {
		return ctx.Err()
	}
	if err := s.commit(fresh, max(upTo, s.state.UpTo)); err != nil {
		return err
	}

	if err := s.finish(); err != nil {
		// The write is committed regardless. The next call reloads the manifest, and tries again to finish the parts.
		s.loaded = false
	}
	return nil
}

// unwritten returns the batches that lie beyond both the cursor and the last written entry of their table.
func (s *Sink) unwritten(batches []sinks.Batch) []sinks.Batch {
	return slices.DeleteFunc(slices.Clone(batches), func(b sinks.Batch) bool {
		return b.Index <= max(s.state.UpTo, s.state.Ahead[b.Table.Name])
	})
}

// render encodes batches, and returns the bytes to append to each file, keyed by its path below DIR.
func (s *Sink) render(batches []sinks.Batch) (map[string][]byte, error) {
	texts := map[string][]byte{}
	for i := range batches {
		b := &batches[i]
		if err := row.Check(b); err != nil {
			return nil, err
		}

		if len(b.Alerts) > 0 {
			name := s.path("alerts", b.Index, "", JSONL)
			texts[name] = appendAlerts(texts[name], b)
		}
		if b.Rows == nil || b.Rows.Len == 0 {
			continue
		}

		if s.opt.Format == JSONL {
			name := s.path(folder(b.Table.Name), b.Index, "", JSONL)
			texts[name] = appendJSONL(texts[name], b)
			continue
		}

		if s.opt.Format == Parquet {
			rows := withMetadata(b)
			name := s.path(folder(b.Table.Name), b.Index, "-"+hash(codec.AppendSchema(nil, rows.Schema)), Parquet)
			texts[name] = appendPiece(texts[name], rows)
			continue
		}

		head := csvHeader(b.Rows.Schema)
		name := s.path(folder(b.Table.Name), b.Index, "-"+hash(head), CSV)
		if len(texts[name]) == 0 && s.state.Open[name] == 0 {
			texts[name] = append(texts[name], head...)
		}
		texts[name] = appendCSV(texts[name], b)
	}
	return texts, nil
}

// path returns the path, below DIR, of the file in a folder whose range contains a log index.
func (s *Sink) path(folder string, index uint64, suffix string, f Format) string {
	first := index - index%s.opt.RangeEntries
	return fmt.Sprintf("%s/%020d-%020d%s.%s", folder, first, first+s.opt.RangeEntries-1, suffix, f)
}

// commit appends to the parts and then replaces the manifest.
func (s *Sink) commit(batches []sinks.Batch, upTo uint64) error {
	next := manifest{UpTo: upTo, RangeEntries: s.opt.RangeEntries, Open: maps.Clone(s.state.Open), Ahead: map[string]uint64{}}
	maps.Copy(next.Ahead, s.state.Ahead)

	for _, group := range sinks.ByTable(batches) {
		texts, err := s.render(group)
		if err != nil {
			return err
		}

		last := group[len(group)-1]
		for _, name := range slices.Sorted(maps.Keys(texts)) {
			if err := appendPart(filepath.Join(s.opt.Dir, name)+".part", s.state.Open[name], texts[name]); err != nil {
				return blame(last.Table.Name, err)
			}
			next.Open[name] = s.state.Open[name] + int64(len(texts[name]))
		}
		next.Ahead[last.Table.Name] = last.Index
	}
	maps.DeleteFunc(next.Ahead, func(_ string, index uint64) bool { return index <= upTo })

	text, err := json.MarshalIndent(next, "", " ")
	if err != nil {
		return err
	}
	if err := atomicfile.Write(s.manifestPath(), append(text, '\n'), 0o640); err != nil {
		return err
	}
	s.state = next
	return nil
}

// finish turns the parts whose range is complete into finished files. A crash halfway is harmless: if a part is missing
// and its finished file exists, the part was finished earlier.
func (s *Sink) finish() error {
	for _, name := range slices.Sorted(maps.Keys(s.state.Open)) {
		if rangeEnd(name) > s.writtenUpTo(name) {
			continue
		}

		final := filepath.Join(s.opt.Dir, name)
		err := truncate(final+".part", s.state.Open[name])
		switch {
		case errors.Is(err, os.ErrNotExist):
			if !exists(final) && !exists(nestedPath(final)) {
				return fmt.Errorf("%s.part was committed and is gone: restore it, or remove its line from %s", final, s.manifestPath())
			}
		case err != nil:
			return err
		case strings.HasSuffix(name, "."+string(Parquet)):
			if err := s.toParquet(final+".part", final); err != nil {
				return err
			}
		default:
			if err := errors.Join(os.Rename(final+".part", final), atomicfile.Sync(filepath.Dir(final))); err != nil {
				return err
			}
		}

		delete(s.state.Open, name)
		if err := s.removeOldFiles(filepath.Dir(final)); err != nil {
			return err
		}
	}
	return nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// writtenUpTo returns the log index up to which the table of a file has been written.
func (s *Sink) writtenUpTo(name string) uint64 {
	dir, _, _ := strings.Cut(name, "/")
	for table, upTo := range s.state.Ahead {
		if dir == folder(table) || (dir == "alerts" && table == sinks.Alerts) {
			return upTo
		}
	}
	return s.state.UpTo
}

// finishedName matches the file names that Sink.path generates. The sink never removes other files.
var finishedName = regexp.MustCompile(`^\d{20}-\d{20}(-[0-9a-f]{8})?\.(jsonl|csv|parquet)$`)

// rangeEnd returns the last log index of a file's range, which it parses from a name that Sink.path has generated.
func rangeEnd(name string) (last uint64) {
	base := name[strings.LastIndexByte(name, '/')+1:]
	var first uint64
	if _, err := fmt.Sscanf(base, "%d-%d", &first, &last); err != nil {
		return ^uint64(0) // a file with a foreign name is never finished
	}
	return last
}

// removeOldFiles removes the oldest finished files in a table's folder, until at most KeepFiles remain.
func (s *Sink) removeOldFiles(dir string) error {
	if s.opt.KeepFiles == 0 {
		return nil
	}

	entries, err := os.ReadDir(dir) // sorted by name, and thus by range
	if err != nil {
		return err
	}
	var finished []string
	for _, e := range entries {
		if finishedName.MatchString(e.Name()) {
			finished = append(finished, e.Name())
		}
	}

	for len(finished) > s.opt.KeepFiles {
		if err := os.Remove(filepath.Join(dir, finished[0])); err != nil {
			return err
		}
		finished = finished[1:]
	}
	return nil
}
