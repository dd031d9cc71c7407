package completion

import (
	"encoding/json"
	"errors"
	"slices"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
)

// unarchivedField is an undeclared field of a copy whose original is in the archive. It is a JSON array of the columns
// that the archive still gets: the added values with their time, key and labels.
const unarchivedField = "$unarchived"

// ErrArchiving means that the archive is writing one of the readings. Its files must not depend on the attempt.
var ErrArchiving = errors.New("the archive is writing these readings")

// Unarchived says what the archive gets of a stored reading: the whole of it, or only some columns.
func Unarchived(b *engine.StreamBatch, row int) (columns []string, whole bool) {
	if b.Origin.Epoch&engine.CompletedEpoch != 0 {
		if i := ddl.Ordinal(b.Rows.Schema, unarchivedField); i >= 0 {
			err := json.Unmarshal([]byte(b.Rows.Cols[i].Datum(row).S), &columns)
			return columns, err != nil
		}
	}
	return nil, b.Origin.Agent != "" || b.Origin.Epoch&engine.ArchivedEpoch == 0
}

// markUnarchived records what the archive gets of the copy of a reading in an entry.
func (b *builder) markUnarchived(to *reading, index uint64, from *engine.StreamBatch, row int, added []string) error {
	columns, whole := Unarchived(from, row)
	switch {
	case index <= b.Archived:
		columns, whole = nil, false
	case index > b.Announced:
		if b.step.Unarchived == 0 {
			b.step.Unarchived = index
		}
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
	list, err := json.Marshal(slices.Compact(columns))
	to.set(column.Field{Name: unarchivedField, Type: column.Of(column.String)}, column.Str(string(list)))
	return err
}
