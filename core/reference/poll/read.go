package poll

import (
	"context"
	"fmt"
	"strings"

	"signalbox/core/memory"
	"signalbox/core/reference/rowsource"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
	"signalbox/engine/static/keyed"
)

// textCopies is how many copies of the text of an HTTP response are in memory while it is decoded. One of them remains
// afterwards.
const textCopies = 3

// Result is the rows of a successful poll, and the table's notes after it.
type Result struct {
	Rows  *column.Batch
	Notes keyed.Notes
}

// reading reads the rows of one poll, and claims the memory for them.
type reading struct {
	table *keyed.State // the table as it is declared for this poll
	// stored has the rows of the last poll, perhaps under an earlier declaration. It is nil if the table's rows have
	// come from a file so far.
	stored *keyed.State
	claim  *memory.Claim
	// isWhole says that the rows will replace all stored ones, instead of being compared with them.
	isWhole bool
}

func newReader(sources rowsource.Sources, t *keyed.State) rowsource.Reader {
	request := rowsource.Request{Source: t.Source, Query: t.Query, Schema: t.Schema,
		MaxRows: keyed.MaxRows, MaxBytes: keyed.MaxBytes}
	return rowsource.Reader{Sources: sources, Request: request}
}

// Edited polls a table with a declaration that is not committed yet. stored is the table's current state, or nil if its
// rows come from a file. Edited adds the memory that it takes to commit the rows to claim.
func Edited(ctx context.Context, sources rowsource.Sources, edited, stored *keyed.State,
	claim *memory.Claim) (Result, error) {
	reader := newReader(sources, edited)
	defer reader.Close()

	result, err := (&reading{table: edited, stored: stored, claim: claim, isWhole: true}).read(ctx, &reader)
	if err == nil {
		_, err = edited.CheckPoll(result.Rows)
	}
	return result, err
}

// changes reads the source, and returns the command that makes the table equal to it, or nil if it already is.
//
// A row that moves to an earlier page during a read is missed. So after a read of several pages, a row is deleted only if
// a second read lacks it too.
func (r *reading) changes(ctx context.Context, reader *rowsource.Reader) (Result, *keyed.Command, error) {
	t := r.table
	result, err := r.read(ctx, reader)
	if err != nil {
		return result, nil, err
	}
	command, err := t.Diff(result.Rows, result.Notes)
	if err != nil || command == nil || command.Counts.Deleted == 0 || !reader.Found.IsPaged {
		return result, command, err
	}

	inFirst := storedAmong(t, result.Rows)
	reader.Request.Confirms = true
	result, err = r.read(ctx, reader)
	reader.Request.Confirms = false
	if err != nil {
		return result, nil, err
	}

	for i, inSecond := range storedAmong(t, result.Rows) {
		if inFirst[i] && !inSecond {
			result.Rows.AppendRow(t.Rows().Row(i)...)
		}
	}
	command, err = t.Diff(result.Rows, result.Notes)
	return result, command, err
}

// storedAmong reports for each row of a table whether rows has its key.
func storedAmong(t *keyed.State, rows *column.Batch) []bool {
	found := make([]bool, t.Len)
	for i := range rows.Len {
		if at, exists := t.Find(rows.Row(i)); exists {
			found[at] = true
		}
	}
	return found
}

func (r *reading) read(ctx context.Context, reader *rowsource.Reader) (Result, error) {
	notes := r.table.Notes
	request := &reader.Request
	request.Earlier = notes.NotationsOf(r.table.Schema)
	request.AnyInstantIsDate = !notes.Strict
	request.Reread = r.checkReread
	request.Hold = func(textBytes int, read *column.Batch, rows int) error { return r.hold(ctx, textBytes, read, rows) }

	rows, err := reader.Fetch(ctx)
	// The reader outlives the poll, and must not keep the stored rows alive through these callbacks.
	request.Reread = nil
	request.Hold = nil
	if err != nil {
		return Result{}, err
	}

	found := reader.Found
	return Result{rows, notes.After(r.table.Schema, found.Notations, strings.Join(found.Advice, " "))}, nil
}

// hold claims the memory for what has been read so far. It implements rowsource.Request.Hold.
func (r *reading) hold(ctx context.Context, textBytes int, read *column.Batch, rows int) error {
	var size int64
	if read != nil {
		size = keyed.Size(read, rows)
	}
	if !r.isWhole && r.isLikeStored(textBytes, size) {
		return nil
	}

	need := max(textCopies*int64(textBytes), int64(textBytes)+size)
	if r.isWhole {
		need = max(need, keyed.LoadCost(size))
	}
	return r.claim.Need(ctx, need, int64(textBytes))
}

// isLikeStored reports whether a result is at most 10 % larger than the stored rows. Such a result is read however
// little memory is free, so that a table that was loaded once keeps following its source.
func (r *reading) isLikeStored(textBytes int, size int64) bool {
	allowed := r.stored.Size + r.stored.Size/10
	return size <= allowed && int64(textBytes) <= allowed
}

// checkReread returns an error if an unchanged text in the source would now be read as another value, because the
// notation of its column has changed. earlier and now are one row, parsed with the earlier and the current notation.
// The texts are not stored, so a text counts as unchanged if the stored row has its value under the earlier notation.
func (r *reading) checkReread(earlier, now []column.Datum) error {
	if r.stored == nil {
		return nil
	}

	asRead := column.NewBatch(r.table.Schema, 1)
	asRead.AppendRow(earlier...)
	asStored := keyed.Convert(asRead, r.stored.Schema, keyed.Recasting(ddl.Widen)).Row(0)
	at, exists := r.stored.Find(asStored)
	if !exists {
		return nil
	}

	stored := r.stored.Rows().Row(at)
	for i, f := range r.table.Schema.Fields {
		j := ddl.Ordinal(r.stored.Schema, f.Name)
		if j < 0 || earlier[i].Null || asStored[j].Null || stored[j].Null {
			continue
		}
		isSameText := column.Compare(r.stored.Schema.Fields[j].Type, asStored[j], stored[j]) == 0
		if isSameText && column.Compare(f.Type, earlier[i], now[i]) != 0 {
			return fmt.Errorf("column %s: other rows are now written in another way, so the value %s would become %s; "+
				"write them as before, or %s", f.Name, text.Of(f.Type, earlier[i]), text.Of(f.Type, now[i]),
				rowsource.DeclareNotation(!f.Type.Kind.IsNumeric()))
		}
	}
	return nil
}
