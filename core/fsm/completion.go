package fsm

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"signalbox/core/fsm/completion"
	"signalbox/core/history"
	"signalbox/edge/wire"
	"signalbox/internal/errcode"
	"signalbox/internal/feature"
)

// MaxReplacedBytes bounds the tombstones of completed readings whose originals are within retention. A reading takes up
// to a few bytes, and far less than one if the readings are regular.
const MaxReplacedBytes = 16 << 20

// completesReadings is the prefix of an ImportStep.Frame that holds a completion.Step instead of a frame. Compare
// endOfImport.
const completesReadings = "\x00complete"

// CompleteItem is a step of an import that adds values to stored readings. It needs feature.CompletedReadings.
func CompleteItem(x ImportStep, step *completion.Step) Item {
	x.Frame = wire.AppendRecord([]byte(completesReadings), step)
	return ImportItem(x)
}

// completionIn decodes the completion that an import step carries. It returns nil for any other step.
func completionIn(x *ImportStep, level int) (*completion.Step, error) {
	rest, found := bytes.CutPrefix(x.Frame, []byte(completesReadings))
	if !found || !feature.At(level).Has(feature.CompletedReadings) {
		return nil, nil
	}
	step := &completion.Step{}
	return step, wire.ReadRecord(rest, "import item", step)
}

// replacedFields reads or writes x.Replaced. It copies what it reads, so that the tombstone does not keep the whole
// snapshot in memory.
func replacedFields(f *wire.Fields, x *history.Forgotten) {
	runs := x.Replaced
	f.Bytes(&runs)
	if x.Replaced == nil && len(runs) > 0 {
		x.Replaced = slices.Clone(runs)
	}
}

// completeReadings applies an import step that adds values to stored readings. It puts completed copies of the readings
// into the entry's input, and records a tombstone for the originals.
func (m *Machine) completeReadings(x *Imports, step *completion.Step) error {
	s := m.st
	declared := s.engine.Schema(x.Stream)
	if declared == nil || declared.Time < 0 {
		return errcode.Errorf(errcode.Conflict, "%s was changed during the import", x.Stream)
	}

	// The step fails if the archive has meanwhile reached entries that the importer took to be unarchived.
	overtook := func(c ArchiveCursor) bool { return strings.EqualFold(c.Stream, x.Stream) && c.Next >= step.Unarchived }
	if step.Unarchived != 0 && slices.ContainsFunc(s.archived, overtook) {
		return errcode.Errorf(errcode.Conflict, "%w", completion.ErrArchiving)
	}

	copies, err := step.Batches(&m.readings)
	if err != nil {
		return err
	}

	// Add the tombstone, and drop those of earlier completions whose originals have left history.
	times := completion.StoredTimes(step.Times)
	originals := history.Forgotten{Stream: declared.Name, UpTo: s.index - 1, Replaced: slices.Clone(step.Replaced),
		Time: declared.Fields[declared.Time].Name, From: times.From, To: times.To}
	obsolete := func(f history.Forgotten) bool { return len(f.Replaced) > 0 && f.UpTo < step.Oldest }
	deleted := append(slices.DeleteFunc(slices.Clone(s.deleted), obsolete), originals)
	size := 0
	for _, f := range deleted {
		size += len(f.Replaced)
	}
	if size > MaxReplacedBytes {
		return errcode.Errorf(errcode.Invalid, "the list of completed readings exceeds %d MiB (MaxReplacedBytes): "+
			"run signalbox forget %s with --from and --to, and import files with all values", MaxReplacedBytes>>20, x.Stream)
	}

	s.deleted = deleted
	s.noteImported(x, step.Times)
	x.From = min(cmp.Or(x.From, step.Times.From), step.Times.From)
	x.To = max(x.To, step.Times.To-1)
	m.input.Batches = append(m.input.Batches, copies...)
	return nil
}

// deleteOriginals deletes the readings that the current entry has completed. It runs just before history gets the
// copies. If it ran with the item, an entry that is set aside after a panic would lose the readings.
func (m *Machine) deleteOriginals() {
	// The tombstones of this entry are at the end of the list, and their UpTo is the previous entry.
	for _, f := range slices.Backward(m.st.deleted) {
		if f.UpTo+1 < m.st.index {
			return
		}
		if len(f.Replaced) > 0 {
			m.deleteReadings(f)
		}
	}
}
