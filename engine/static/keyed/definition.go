// Package keyed holds the rows of reference tables. These are the static tables that change row by row, because they
// are polled from a source or edited by people.
//
// A table's rows are always read in key order, whatever changes led to them, so that a snapshot, a replay and the live
// table give the same join results. A change takes time in proportion to its own rows, and never waits for a reader.
// The package is as deterministic as the engine, and knows nothing about SQL, the Raft log or where rows come from.
package keyed

import (
	"fmt"
	"strings"

	"github.com/zeebo/xxh3"

	"signalbox/engine/column"
)

// The limits of a reference table.
const (
	MaxRows     = 1_000_000
	MaxBytes    = 128 << 20 // limits the rows of one poll, or the edits of one command
	MaxRowBytes = 256 << 10
)

// Definition holds the options of a static table.
type Definition struct {
	Key        []string // column names as declared
	Source     string   // the name of the source in core.yaml, or "" if the table is not polled
	Query      string
	Every      int64 // µs between polls
	AllowEmpty bool
	Editable   bool
}

// ChangesByRows reports whether a source or people own the table. Otherwise a file does.
func (d Definition) ChangesByRows() bool { return d.Source != "" || d.Editable }

// Owner names the owner in messages.
func (d Definition) Owner() string {
	switch {
	case d.Source != "":
		return "the source " + d.Source
	case d.Editable:
		return "people"
	}
	return "a file"
}

// Fingerprint identifies a definition together with the table's columns. It ignores the case of column names, because
// an edit of the case takes effect on a node only when that node restarts.
func (d Definition) Fingerprint(s *column.Schema) uint64 {
	key := strings.ToLower(strings.Join(d.Key, ","))
	text := fmt.Sprintf("%q %q %q %d %t %t", key, d.Source, d.Query, d.Every, d.AllowEmpty, d.Editable)
	return xxh3.HashString(text + columnsText(s))
}

// columnsText returns the lower-case names and the types of the columns, for hashing and comparing.
func columnsText(s *column.Schema) (text string) {
	for _, f := range s.Fields {
		text += fmt.Sprintf(" %q %s", strings.ToLower(f.Name), f.Type)
	}
	return text
}

// Differences describes how the options, other than the key, differ from earlier ones.
func (d Definition) Differences(was Definition) (list []string) {
	if d.Owner() != was.Owner() {
		return []string{fmt.Sprintf("it is owned by %s instead of %s", d.Owner(), was.Owner())}
	}

	if d.Query != was.Query {
		list = append(list, "its query")
	}
	if d.Every != was.Every {
		list = append(list, "how often it is polled")
	}
	if d.AllowEmpty != was.AllowEmpty {
		list = append(list, "whether a poll may empty it")
	}
	return list
}
