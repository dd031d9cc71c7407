package keyed

import (
	"encoding/binary"
	"errors"
	"fmt"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/internal/errcode"
)

// Command is an atomic set of upserts and deletions. The methods Diff, Fail, Edit and Load of State create commands.
type Command struct {
	Table       string
	Fingerprint uint64  // identifies the definition for which the command was made
	Polled      bool    // whether the command comes from a poll of the table's source
	Base        uint64  // for a poll, the version of the rows that it was compared with
	By          string  // who made the change
	Failure     Failure // set for a failed poll, which has no rows
	Notes       *Notes  // the new notes after a successful poll, from feature.PollNotes on; nil keeps the old ones

	// Counts says what the command would do to the State that created it. It is not encoded.
	Counts Counts

	rows  *column.Batch
	marks []mark // one for each row
}

// Counts are numbers of rows.
type Counts struct{ Added, Changed, Deleted int }

// Failure describes the failed polls of a table since its last successful one. The zero Failure means that there are
// none.
type Failure struct {
	Since, LastGood int64 // µs
	Polls           int
	Cause           string
}

// Fields encodes or decodes the failure.
func (x *Failure) Fields(f *codec.Fields) { f.Pass(&x.Since, &x.LastGood, &x.Polls, &x.Cause) }

// mark says what a command does with one of its rows.
type mark struct {
	deleted bool   // the row with this key is deleted instead of upserted
	expects bool   // the command fails unless the stored row has version
	version uint64 // a RowVersion, or 0 if there must be no such row; see Edit.Expect
}

// Len is the number of upserts and deletions.
func (c *Command) Len() int { return c.rows.Len }

// Encode returns the command as it is stored in the Raft log.
func (c *Command) Encode() []byte {
	b := codec.AppendString(codec.AppendString(nil, c.Table), c.By)
	b = binary.AppendUvarint(binary.AppendUvarint(b, c.Fingerprint), c.Base)
	b = codec.Appended(codec.AppendBool(b, c.Polled), c.Failure.Fields)

	b = new(codec.RowEncoder).AppendRows(codec.AppendSchema(b, c.rows.Schema), c.rows)
	for _, m := range c.marks {
		b = codec.AppendBool(codec.AppendBool(b, m.deleted), m.expects)
		if m.expects {
			b = binary.AppendUvarint(b, m.version)
		}
	}

	if c.Notes != nil {
		b = codec.Appended(b, c.Notes.Fields)
	}
	return b
}

// TableOf returns the table of an encoded command, without decoding its rows.
func TableOf(b []byte) string { return codec.NewReader(b, "row changes").String() }

// Decode reads what Encode wrote.
func Decode(b []byte) (*Command, error) {
	r := codec.NewReader(b, "row changes")
	c := &Command{Table: r.String(), By: r.String(), Fingerprint: r.Uvarint(), Base: r.Uvarint(), Polled: r.Bool()}
	c.Failure.Fields(&codec.Fields{R: r})
	schema := r.Schema()
	if r.Err() != nil {
		return nil, r.Err()
	}

	c.rows = r.Rows(schema)
	for i := 0; r.Err() == nil && i < c.rows.Len; i++ {
		m := mark{deleted: r.Bool(), expects: r.Bool()}
		if m.expects {
			m.version = r.Uvarint()
		}
		c.marks = append(c.marks, m)
	}

	// The notes are optional, and are recognized by the remaining bytes.
	if r.Err() == nil && r.Left() > 0 {
		c.Notes = &Notes{}
		c.Notes.Fields(&codec.Fields{R: r})
	}
	return c, r.End()
}

// Change is the effect of a command. It includes the former rows, so it can be undone.
type Change struct {
	Rows    *column.Batch // the removed rows, then the added ones, each in the order of their keys
	Removed int           // the number of removed rows, which were deleted or replaced
}

// Version is a step in the history of a table: all its rows, or a change.
type Version struct {
	Index      uint64   // the log entry from which the version applies
	Key        []string // nil if a file owned the table
	IsChange   bool
	Previous   uint64 // for a change, the version to which it applies
	Removed    int    // for a change, Change.Removed
	Checkpoint bool   // the version repeats all rows, as the change with the same index left them
	Rows       func() (*column.Batch, error)
}

// Resolve returns the change that a command would make, without applying it. Upserts of equal rows and deletions of
// missing rows have no effect. log is used to name the last editor of a row in a conflict.
func (t *Table) Resolve(c *Command, log *Log) (*Change, error) {
	if columnsText(c.rows.Schema) != columnsText(t.slots.Schema) {
		return nil, errors.New("the rows have other columns than the table")
	}
	order, err := t.key.order(c.rows)
	if err != nil {
		return nil, err
	}

	var removed, added []int32
	var rows rowComparer
	for _, i := range order {
		slot := t.find(c.rows, int(i))
		m := c.marks[i]
		if m.expects && m.version != t.versionOf(slot) {
			return nil, t.conflict(c, int(i), slot, log)
		}

		if slot >= 0 && !m.deleted && rows.same(t.slots, slot, c.rows, int(i)) {
			continue
		}
		if slot >= 0 {
			removed = append(removed, int32(slot))
		}
		if !m.deleted {
			added = append(added, i)
		}
	}

	if n := t.Len() + len(added) - len(removed); n > MaxRows {
		return nil, tooManyRows(n)
	}

	change := &Change{Rows: Copy(t.slots, removed), Removed: len(removed)}
	copyRows(change.Rows, c.rows, added)
	return change, nil
}

// versionOf returns the RowVersion of a slot, or 0 for the slot -1.
func (t *Table) versionOf(slot int) uint64 {
	if slot < 0 {
		return 0
	}
	return RowVersion(t.slots, slot)
}

// conflict returns the error for row i of a command, whose stored row does not have the expected version.
func (t *Table) conflict(c *Command, i, slot int, log *Log) error {
	what := "changed"
	if slot < 0 {
		what = "deleted"
	} else if c.marks[i].version == 0 {
		what = "added"
	}

	if by := log.lastEditor(t.key, c.rows, i); by != "" {
		what = fmt.Sprintf("%s by %s", what, by)
	}
	return errcode.Errorf(errcode.Conflict, "the row %s was %s meanwhile, so nothing was saved: load it again, and "+
		"repeat the edit", t.key.describe(c.rows, i), what)
}
