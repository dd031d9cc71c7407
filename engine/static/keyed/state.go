package keyed

import (
	"encoding/json"
	"strconv"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/internal/errcode"
	"signalbox/internal/quantity"
)

// State is a table as of one log entry. It is immutable, and safe for concurrent use.
type State struct {
	Definition
	Name        string
	Schema      *column.Schema
	Fingerprint uint64 // see Definition.Fingerprint

	Version    uint64 // the log entry that last changed the rows
	Loaded     bool   // false while a table without rows waits for the first poll of its source
	Len        int
	HasMembers bool  // whether it is the members table of a scope
	Size       int64 // see Table.Size

	Failure    Failure
	Notes      Notes
	KeepsNotes bool // whether the feature level supports Notes and Added
	Added      []AddedColumn
	Log        Log

	Captured *Rows
}

// Rows returns the rows in key order.
func (s *State) Rows() *column.Batch { return s.Captured.Batch() }

func (s *State) key() key {
	k, _ := keyOf(s.Schema, s.Key) // the declaration was checked
	return k
}

// Find returns the index in Rows of the row that has the same key as row, which must have a value for each column.
// It is for many searches: for a single one, Captured.Lookup avoids building Rows.
func (s *State) Find(row []column.Datum) (int, bool) {
	wanted := column.NewBatch(s.Schema, 1)
	k := s.key()
	wanted.AppendRow(row...)
	if _, err := k.order(wanted); err != nil {
		return 0, false
	}
	return k.search(s.Rows(), s.Len, wanted, 0)
}

// command returns an empty command for the table.
func (s *State) command(by string) *Command {
	return &Command{Table: s.Name, Fingerprint: s.Fingerprint, By: by, rows: column.NewBatch(s.Schema, 0)}
}

// CheckPoll returns an error if the table cannot accept the rows of a poll. Otherwise it returns their row numbers in
// key order.
func (s *State) CheckPoll(polled *column.Batch) (order []int32, err error) {
	switch {
	case s.Source == "":
		return nil, errcode.Errorf(errcode.Invalid, "%s has no source", s.Name)
	case polled.Len == 0 && s.Len > 0 && !s.AllowEmpty:
		return nil, errcode.Errorf(errcode.Invalid, "the source gave no rows, and the table has %d: "+
			"if that can be right, declare allow_empty 'true'", s.Len)
	}
	return s.checkRows(polled)
}

// checkRows checks the keys and the size limits of rows, and returns their row numbers in key order.
func (s *State) checkRows(rows *column.Batch) (order []int32, err error) {
	if rows.Len > MaxRows {
		return nil, tooManyRows(rows.Len)
	}
	if order, err = s.key().order(rows); err != nil {
		return nil, err
	}
	return order, checkSize(s.key(), rows)
}

// Diff returns the command that gives the table the rows and the notes of a poll, or nil if that would change nothing.
// An error means that the poll's result is unacceptable.
func (s *State) Diff(polled *column.Batch, notes Notes) (*Command, error) {
	order, err := s.CheckPoll(polled)
	if err != nil {
		return nil, err
	}

	c := s.command("source " + s.Source)
	c.Polled = true
	c.Base = s.Version
	if s.KeepsNotes && !notes.equal(&s.Notes) {
		c.Notes = &notes
	}

	rows := s.Rows()
	var compare rowComparer
	s.pairByKey(polled, order, func(was, is int) {
		switch {
		case is < 0:
			c.add(rows, was, mark{deleted: true})
			c.Counts.Deleted++
		case was < 0:
			c.add(polled, is, mark{})
			c.Counts.Added++
		case !compare.same(rows, was, polled, is):
			c.add(polled, is, mark{})
			c.Counts.Changed++
		}
	})

	// Even an empty command is needed to complete the first load, to end a failure, or to record the first poll of a
	// column.
	isSettled := s.Loaded && s.Failure == (Failure{}) && !AwaitsPoll(s.Added)
	if c.Len() == 0 && c.Notes == nil && isSettled {
		return nil, nil
	}
	return c, nil
}

// pairByKey merges the table's rows with others, whose key order is given. It calls visit for each key, in order, with
// the key's index in Rows (was) and in others (is). An index is -1 where the key is missing.
func (s *State) pairByKey(others *column.Batch, order []int32, visit func(was, is int)) {
	k := s.key()
	rows := s.Rows()
	next := 0 // the first row of the table that has not been visited
	for _, i := range order {
		for ; next < rows.Len && k.compare(rows, next, others, int(i)) < 0; next++ {
			visit(next, -1)
		}
		if next < rows.Len && k.compare(rows, next, others, int(i)) == 0 {
			visit(next, int(i))
			next++
		} else {
			visit(-1, int(i))
		}
	}

	for ; next < rows.Len; next++ {
		visit(next, -1)
	}
}

// Fail returns the command that records failed polls. f must not be the zero Failure. The command changes no row, and
// the next command from Diff ends the failure.
func (s *State) Fail(f Failure) *Command {
	const maxCauseBytes = 2048
	c := s.command("source " + s.Source)
	c.Polled = true
	c.Base = s.Version
	c.Failure = f
	c.Failure.Cause = strings.ToValidUTF8(f.Cause[:min(len(f.Cause), maxCauseBytes)], "")
	return c
}

func (c *Command) add(rows *column.Batch, i int, m mark) {
	copyRow(c.rows, rows, i)
	c.marks = append(c.marks, m)
}

// checkSize enforces MaxRowBytes and MaxBytes on the encoded rows.
func checkSize(k key, rows *column.Batch) error {
	var row []byte
	total := 0
	for i := range rows.Len {
		row = appendRow(row[:0], rows, i)
		if len(row) > MaxRowBytes {
			return errcode.Errorf(errcode.Invalid, "the row %s is larger than %d KiB (MaxRowBytes)",
				k.describe(rows, i), MaxRowBytes>>10)
		}
		total += len(row)
		if total > MaxBytes {
			return errcode.Errorf(errcode.Invalid, "the rows are larger than %d MiB (MaxBytes)", MaxBytes>>20)
		}
	}
	return nil
}

// Edit is a person's change of one row.
type Edit struct {
	Row    []column.Datum // a value for each column; for a deletion, only the key matters
	Delete bool
	// Expect is the RowVersion that the stored row must still have, or 0 if there must be no such row. If it is nil,
	// the edit is unconditional.
	Expect *uint64
}

// Edit returns the command that applies edits.
func (s *State) Edit(by string, edits []Edit) (*Command, error) {
	if !s.Editable {
		return nil, errcode.Errorf(errcode.Invalid, "%s is owned by %s, so its rows cannot be edited", s.Name, s.Owner())
	}

	c := s.command(by)
	for _, e := range edits {
		m := mark{deleted: e.Delete}
		if e.Expect != nil {
			m.expects = true
			m.version = *e.Expect
		}
		c.rows.AppendRow(e.Row...)
		c.marks = append(c.marks, m)
	}

	if _, err := s.checkRows(c.rows); err != nil {
		return nil, err
	}
	return c, nil
}

// Parse converts text to a value of a column, as CAST does. An interval may also be a duration, such as 5 minutes.
func Parse(f column.Field, text string) (column.Datum, error) {
	if parse, err := expr.Parser(f.Type); err == nil {
		if d, ok := parse(text); ok {
			return d, nil
		}
	}
	if f.Type.Kind == column.IntervalDT {
		if micros, err := quantity.Micros(text); err == nil {
			return column.I64(micros), nil
		}
	}

	const mostBytes = 100
	shown := strconv.Quote(text[:min(len(text), mostBytes)])
	return column.NullDatum, errcode.Errorf(errcode.Invalid, "column %s: %s is not %s", f.Name, shown, f.Type)
}

// ParseJSON is like Parse, for a JSON value. Any value other than a string or null is parsed from its JSON text.
func ParseJSON(f column.Field, value json.RawMessage) (column.Datum, error) {
	var text *string
	if json.Unmarshal(value, &text) != nil {
		return Parse(f, string(value))
	}
	if text == nil {
		return column.NullDatum, nil
	}
	return Parse(f, *text)
}
