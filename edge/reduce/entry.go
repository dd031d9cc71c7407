package reduce

import (
	"cmp"
	"encoding/binary"
	"hash/crc32"
	"math"
	"strconv"

	"signalbox/edge/reduce/reducesql"
	"signalbox/edge/spool"
	"signalbox/edge/wire"
)

// Entry is one record of the journal: a group of samples, a new setting, or only the time. Times are ns.
type Entry struct {
	Number  uint64       // one more than that of the previous entry
	Setting *wire.Reduce // nil if the setting does not change

	// Clock is when the samples were received. If it is 0, no time passes.
	Clock int64
	// Quiet is the idle threshold: a stream that has had no sample since this time is complete up to it. It is 0 if it
	// is unknown.
	Quiet int64
	// Limits has, for each source, the event time up to which it has been read, or 0 if it has caught up.
	Limits []int64

	Source    int // the index of the source that the samples come from
	Samples   int // their number
	Frames    [][]byte
	Note      []byte          // an encoded timeline.Note, if the times are provisional
	Positions spool.Positions // the positions of the source after these samples
	Receipts  []byte          // see spool.ReceiptLog; the first entry of a segment also has the earlier ones

	// Tentative says that the same messages also gave readings for the spool. The entry takes effect only once those
	// are durable. See Reducer.Confirm.
	Tentative bool

	before   uint64 // the number of samples in all earlier entries, so that missing ones can be counted
	corrects bool   // the setting switches on machine.corrects
}

// Fields implements wire.Record.
func (e *Entry) Fields(f *wire.Fields) {
	wire.Uint(f, &e.Number, &e.before)
	wire.Uint(f, &e.Source, &e.Samples)
	f.Int(&e.Clock)
	f.Delta(&e.Quiet, e.Clock)
	wire.List(f, &e.Limits, math.MaxInt, "limits", func(limit *int64) { f.Int(limit) })
	wire.List(f, &e.Frames, math.MaxInt, "frames", f.Bytes)
	f.Bytes(&e.Note)
	e.positionFields(f)
	f.Bool(&e.Tentative)
	if f.More(e.Setting != nil) {
		if e.Setting == nil {
			e.Setting = &wire.Reduce{}
		}
		settingFields(f, e.Setting)
	}
}

// positionFields passes the positions, and the receipts among them.
func (e *Entry) positionFields(f *wire.Fields) {
	stored := e.Positions.WithReceipts(e.Receipts)
	stored.Fields(f)
	if f.Reading() {
		e.Positions, e.Receipts = stored.CutReceipts()
	}
}

// Earlier releases reject unknown fields, but ignore the positions of an entry without samples. So what was added to a
// setting after release 0.6.0 is stored as positions, under these names.
const (
	partLate  = "late"
	partLevel = "level" // reducesql.RunLevel; releases up to 0.9.0 do not write it
)

// storeLaterKeys marks a setting as written by this release, and fills in its positions. It spells out the default of
// late, because an empty value marks a setting that 0.6.0 has written.
func (e *Entry) storeLaterKeys() {
	if e.Setting == nil {
		return
	}

	e.Setting = new(*e.Setting)
	e.Setting.Late = cmp.Or(e.Setting.Late, reducesql.LateDrop)
	e.corrects = true
	e.Positions = spool.Positions{
		{Source: positionSource, Part: partLate, At: e.Setting.Late},
		{Source: positionSource, Part: partLevel, At: strconv.Itoa(reducesql.RunLevel)},
	}
}

// loadLaterKeys is the inverse of storeLaterKeys.
func (e *Entry) loadLaterKeys() {
	if e.Setting != nil {
		stored := e.Positions.Of(positionSource)
		e.Setting.Late = stored[partLate]
		e.corrects = stored[partLevel] != ""
	}
}

func settingFields(f *wire.Fields, s *wire.Reduce) {
	f.String(&s.SQL)
	f.Strings(&s.Send)
	f.Int(&s.MemoryBytes)
}

// provisional reports whether the entry was written before the agent learnt the time. See package timeline.
func (e *Entry) provisional() bool { return len(e.Note) > 0 }

// Entries and the checkpoint are stored as frames. The header of a frame is magic, whose last byte is the format
// version, followed by the length and the CRC-32 of the content.
const (
	magic       = "SR\x01"
	headerBytes = len(magic) + 8
)

func frame(x wire.Record) []byte {
	b := wire.AppendRecord(make([]byte, headerBytes, 1024), x)
	copy(b, magic)
	binary.LittleEndian.PutUint32(b[len(magic):], uint32(len(b)-headerBytes))
	binary.LittleEndian.PutUint32(b[len(magic)+4:], crc32.ChecksumIEEE(b[headerBytes:]))
	return b
}

// unframe returns the content of the record at the start of b, or nil if it is not intact.
func unframe(b []byte) []byte {
	if len(b) < headerBytes || string(b[:len(magic)]) != magic {
		return nil
	}

	size := binary.LittleEndian.Uint32(b[len(magic):])
	crc := binary.LittleEndian.Uint32(b[len(magic)+4:])
	b = b[headerBytes:]
	if uint64(size) > uint64(len(b)) || crc32.ChecksumIEEE(b[:size]) != crc {
		return nil
	}
	return b[:size]
}

// nextEntry returns the first intact entry of b and where it ends, or nil and the length of b.
func nextEntry(b []byte) (e *Entry, end int) {
	for at := range b {
		if content := unframe(b[at:]); content != nil {
			e = &Entry{}
			if wire.ReadRecord(content, "journal entry", e) == nil {
				e.loadLaterKeys()
				return e, at + headerBytes + len(content)
			}
		}
	}
	return nil, len(b)
}
