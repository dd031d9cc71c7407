package completion

import (
	"encoding/json"
	"errors"
	"slices"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
)

// The archive (see package archive) copies readings to Parquet files, one range of log entries at a time. It announces
// a range before it writes it. This file marks each completed copy, so that the archive gets every value once although
// the copy is in a later entry than its original.

// unarchivedField is an undeclared field of a copy whose original is in the archive. It holds a JSON array of the
// columns that still have to be archived: those of the added values, with their time, key and labels.
const unarchivedField = "$unarchived"

// announcedField is an undeclared field of a copy whose original was in a range that the archive had begun to write.
// Every attempt to write that range must produce the same files, so a later attempt rebuilds the original from the
// copy. The field holds an Original in JSON.
const announcedField = "$announced"

// Original tells the archive how to rebuild a replaced reading from its copy.
type Original struct {
	Index   uint64   `json:"index"`   // the log entry of the original
	Columns []string `json:"columns"` // the columns to take from the copy
}

// Announced returns the original of a copy with an announcedField.
func Announced(b *engine.StreamBatch, row int) (x Original, found bool) {
	i := ddl.Ordinal(b.Rows.Schema, announcedField)
	if i < 0 || b.Origin.Epoch&engine.CompletedEpoch == 0 {
		return x, false
	}
	err := json.Unmarshal([]byte(b.Rows.Cols[i].Datum(row).S), &x)
	return x, err == nil && len(x.Columns) > 0
}

// ErrArchiving means that the archive is writing one of the readings. The reading cannot be replaced yet, because every
// attempt to write its range must produce the same files.
var ErrArchiving = errors.New("the archive is writing these readings")

// Unarchived returns what has to be archived of a stored reading: the whole reading, only some columns, or nothing. A
// reading that was imported from the archive is not archived again.
func Unarchived(b *engine.StreamBatch, row int) (columns []string, whole bool) {
	if b.Origin.Epoch&engine.CompletedEpoch != 0 {
		if i := ddl.Ordinal(b.Rows.Schema, unarchivedField); i >= 0 {
			err := json.Unmarshal([]byte(b.Rows.Cols[i].Datum(row).S), &columns)
			return columns, err != nil
		}
	}

	fromArchive := b.Origin.Agent == "" && b.Origin.Epoch&engine.ArchivedEpoch != 0
	return nil, !fromArchive
}

// markUnarchived records in the copy "to" which of its columns still have to be archived. The original is the given row
// of from, in the log entry index. added lists the columns that the import has supplied.
func (b *builder) markUnarchived(to *reading, index uint64, from *engine.StreamBatch, row int, added []string) error {
	columns, whole := Unarchived(from, row)
	switch {
	case index <= b.Archived:
		// The archive has the original already.
		columns = nil
		whole = false
	case index > b.Announced:
		// The archive has not reached the original, so the copy will be archived in its place.
		if b.step.Unarchived == 0 {
			b.step.Unarchived = index
		}
	case b.Archiving && b.KeepOriginals:
		// The archive is writing the original, and must be able to rebuild it for another attempt.
		if whole {
			columns = columnsWithValues(from.Rows, row)
		}
		if err := to.setJSON(announcedField, Original{index, columns}); err != nil {
			return err
		}
		columns = nil
		whole = false
	case b.Archiving:
		return ErrArchiving
	}

	if whole {
		return nil
	}

	if !b.FromArchive {
		columns = append(columns, added...)
	}
	slices.Sort(columns)
	return to.setJSON(unarchivedField, slices.Compact(columns))
}

func columnsWithValues(rows *column.Batch, row int) (names []string) {
	for i, c := range rows.Cols {
		if !c.IsNull(row) {
			names = append(names, rows.Schema.Fields[i].Name)
		}
	}
	return names
}

func (x *reading) setJSON(field string, value any) error {
	text, err := json.Marshal(value)
	x.set(column.Field{Name: field, Type: column.Of(column.String)}, column.Str(string(text)))
	return err
}
