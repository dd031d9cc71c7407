package file

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/internal/condition"
	"signalbox/sinks/parquet"
)

// The values of Options.Nested.
const (
	nestedColumns = "columns"
	nestedJSON    = "json"
)

// cutChecksum splits the path of a Parquet file before the checksum of its columns.
func cutChecksum(path string) (prefix, rest string) {
	at := strings.LastIndexByte(path, '-') + 1
	return path[:at], path[at:]
}

// nestedPath returns the name that a Parquet file gets if it has nested columns. The checksum is hashed again, so that
// it differs from that of a file which stores the same columns as JSON strings.
func nestedPath(path string) string {
	prefix, rest := cutChecksum(path)
	return prefix + hash([]byte(rest)) + filepath.Ext(path)
}

// finishedPath returns the name that the Parquet file of a part gets. It also records in s.mixed whether the folder
// needs a notice.
func (s *Sink) finishedPath(path string, schema *column.Schema) string {
	if s.opt.Nested == nestedJSON || !parquet.IsNested(schema) {
		return path
	}

	dir := filepath.Dir(path)
	s.mixed.Delete(dir)
	if s.opt.Nested == "" && followsJSON(path) {
		s.mixed.Store(dir, true)
	}
	return nestedPath(path)
}

// followsJSON reports whether the oldest file with the same checksum as path has no nested columns, which means that it
// stores them as JSON strings.
func followsJSON(path string) bool {
	_, checksum := cutChecksum(path)
	entries, _ := os.ReadDir(filepath.Dir(path)) // if the folder is unreadable, writing the file reports that
	i := slices.IndexFunc(entries, func(e os.DirEntry) bool { return strings.HasSuffix(e.Name(), checksum) })
	return i >= 0 && parquet.IsFlatFile(filepath.Join(filepath.Dir(path), entries[i].Name()))
}

// Conditions implements condition.Source.
func (s *Sink) Conditions() []condition.Condition {
	var notices []string
	for dir := range s.mixed.Range {
		notices = append(notices, fmt.Sprintf("Older Parquet files in %s store structs, arrays and maps as JSON strings, "+
			"and newer ones as nested columns, so one query cannot read both. "+
			"Set files.nested to json for strings, or to columns to confirm the change.", dir))
	}
	slices.Sort(notices)
	return condition.Each(condition.SinkAdvice, "", notices...)
}
