package fsm

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"signalbox/core/fsm/job"
	"signalbox/core/history"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/internal/errcode"
	"signalbox/internal/feature"
)

// FromArchive is the ImportStep.Digest of a frame whose readings are already in the archive. It needs
// feature.ArchiveStatus.
const FromArchive = "from the archive"

// maxImports is how many finished imports of a stream are remembered.
const maxImports = 4096

// Imports is what the cluster remembers of the imports into a stream (feature level 3).
type Imports struct {
	Stream   string
	Frames   uint64   // the number of frames imported so far
	From, To int64    // event times (µs, inclusive) of the readings that tables have not counted yet; 0 = none
	Finished []string // content digests of the finished imports, oldest first
	last     uint64   // hash of the newest frame
}

// Fields implements wire.Record.
func (x *Imports) Fields(f *wire.Fields) {
	f.String(&x.Stream)
	wire.Uint(f, &x.Frames, &x.last)
	f.Int(&x.From, &x.To)
	f.Strings(&x.Finished)
}

// ImportStep adds readings to history, which the running tables and rules do not see. Without a frame it ends an import.
type ImportStep struct {
	Stream string
	// After must equal Imports.Frames. The importer has left out what history had by then, so nothing is added twice.
	After  uint64
	Digest string // in the last step, the digest of the whole import; with a frame, only FromArchive has a meaning
	Frame  []byte
}

// Fields implements wire.Record.
func (x *ImportStep) Fields(f *wire.Fields) {
	f.String(&x.Stream, &x.Digest)
	wire.Uint(f, &x.After)
	f.Rest(&x.Frame)
}

// FinishImportItem ends an import, from feature.RecomputeJobs on. alone becomes job.Imported.Alone.
func FinishImportItem(x ImportStep, alone engine.Period) Item {
	x.Frame = wire.AppendRecord([]byte(endOfImport), periodFields(&alone))
	return ImportItem(x)
}

// endOfImport is the prefix of an ImportStep.Frame that ends an import. No real frame begins with it.
const endOfImport = "\x00end"

func periodFields(p *engine.Period) wire.RecordFunc {
	return func(f *wire.Fields) { f.Int(&p.From, &p.To) }
}

// Imported says where imported readings are in history.
func (m *Machine) Imported() job.Imports {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.st.allImported()
}

// allImported returns where imported readings are in history. Below feature.RecomputeJobs that is not recorded, so it
// returns the whole log for each stream with an import.
func (s *state) allImported() (list job.Imports) {
	if s.features().Has(feature.RecomputeJobs) {
		return s.imported
	}
	for _, x := range s.imports {
		if x.Frames > 0 {
			list = list.Begin(job.Imported{Stream: x.Stream, Entries: history.Gap{UpTo: s.index}, Times: engine.Never()})
		}
	}
	return list
}

// noteImported records that the current entry has imported readings with these event times. It must be called before
// they are added to x, because x.To == 0 identifies the first frame of an import.
func (s *state) noteImported(x *Imports, times engine.Period) {
	entry := history.Gap{After: s.index - 1, UpTo: s.index}
	frame := job.Imported{Stream: x.Stream, Entries: entry, Arrived: s.time, Times: times}
	switch {
	case !s.features().Has(feature.RecomputeJobs):
	case x.To == 0:
		s.imported = s.imported.Begin(frame)
	default:
		s.imported = s.imported.Continue(frame)
	}
	s.engine.NoteImport(x.Stream, times.To-1)
}

// ImportItem encodes x. Repeating the newest step changes nothing.
func ImportItem(x ImportStep) Item { return record(ItemImport, &x) }

// Imports lists the streams that were imported into. The caller must not modify it.
func (m *Machine) Imports() []Imports {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.st.imports
}

// importStep applies an ItemImport, which adds a frame, completes stored readings, or ends an import.
func (m *Machine) importStep(d []byte) error {
	var step ImportStep
	if err := wire.ReadRecord(d, "import item", &step); err != nil {
		return err
	}

	// Instead of a frame, the step may hold the end of the import or a completion.
	alone := engine.Never()
	recordsLocations := m.st.features().Has(feature.RecomputeJobs) // see allImported
	if rest, ends := bytes.CutPrefix(step.Frame, []byte(endOfImport)); recordsLocations && ends {
		if err := wire.ReadRecord(rest, "import item", periodFields(&alone)); err != nil {
			return err
		}
		step.Frame = nil
	}
	completion, err := completionIn(&step, m.st.level)
	if err != nil {
		return err
	}
	hash := xxh3.Hash(step.Frame)
	if completion != nil {
		hash = completion.Request
	}

	// Work on a copy, because callers of Imports and snapshots may be reading the old list.
	all := slices.Clone(m.st.imports)
	i := slices.IndexFunc(all, func(x Imports) bool { return strings.EqualFold(x.Stream, step.Stream) })
	if i < 0 {
		i = len(all)
		all = append(all, Imports{Stream: step.Stream})
	}

	switch x := &all[i]; {
	case step.After+1 == x.Frames && hash == x.last:
		// The newest step was sent again, and changes nothing.
	case step.After != x.Frames:
		return errcode.Errorf(errcode.Conflict, "another import into %s is running: repeat this one afterwards", x.Stream)
	case len(step.Frame) == 0:
		// The import ends. Its digest moves to the end of Finished, whose oldest digests are dropped beyond maxImports.
		if recordsLocations && x.To != 0 {
			m.st.imported = m.st.imported.Finish(x.Stream, alone)
		}
		others := slices.DeleteFunc(slices.Clone(x.Finished), func(digest string) bool { return digest == step.Digest })
		x.From = 0
		x.To = 0
		x.Finished = append(others[max(0, len(others)+1-maxImports):], step.Digest)
	case completion != nil:
		if err := m.completeReadings(x, completion); err != nil {
			return err
		}
		x.Frames++
		x.last = hash
	default:
		if err := m.importFrame(x, step.Frame, step.Digest == FromArchive); err != nil {
			// importFrame has recorded the frame in m.frames, but has added no batch for it.
			m.frames = m.frames[:len(m.input.Batches)]
			return err
		}
		x.Frames = x.Frames + 1
		x.last = hash
	}

	m.st.imports = all
	return nil
}

// importFrame validates a frame of imported readings and adds it to the entry's input.
func (m *Machine) importFrame(x *Imports, frame []byte, archived bool) error {
	s := m.st
	rows, err := m.decodeFrame(frame)
	if err != nil {
		return err
	}

	declared := s.engine.Schema(x.Stream)
	t := rows.Schema.Time
	sameStream := declared != nil && declared.Name == rows.Schema.Name && declared.Time == t
	if !sameStream || !declared.SameFields(rows.Schema) {
		return errcode.Errorf(errcode.Conflict, "the readings do not have the columns of %s: repeat the import", x.Stream)
	}
	if t < 0 || rows.Len == 0 || rows.Cols[t].HasNulls() {
		return errcode.Errorf(errcode.Invalid, "imported readings need an event time")
	}
	from := slices.Min(rows.Cols[t].I64[:rows.Len])
	to := slices.Max(rows.Cols[t].I64[:rows.Len])
	if from <= 0 || to > s.time+engine.ClockTolerance {
		return errcode.Errorf(errcode.Invalid, "imported readings must be from between 1970 and now")
	}

	s.noteImported(x, engine.Period{From: from, To: to + 1})
	x.From = min(cmp.Or(x.From, from), from)
	x.To = max(x.To, to)

	origin := engine.Origin{Epoch: engine.ImportEpoch | s.generation, Seq: x.Frames + 1}
	if archived && s.features().Has(feature.ArchiveStatus) {
		origin.Epoch |= engine.ArchivedEpoch
	}
	m.input.Batches = append(m.input.Batches, engine.StreamBatch{Stream: declared.Name, Rows: rows, Origin: origin})
	s.tracker.Import(s.now(), declared.Name)
	return nil
}
