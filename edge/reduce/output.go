package reduce

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"signalbox/edge/spool"
	"signalbox/edge/wire"
	"signalbox/engine/column"
)

// These bound an Output, so that even the smallest spool can store and seal it.
const (
	maxOutputRows  = 1000
	maxOutputBytes = 64 << 10
)

// ID identifies and orders the outputs. Piece counts the outputs that follow the journal entry Entry, from 1.
type ID struct{ Entry, Piece uint64 }

// After reports whether id is the later one.
func (id ID) After(other ID) bool {
	return cmp.Or(cmp.Compare(id.Entry, other.Entry), cmp.Compare(id.Piece, other.Piece)) > 0
}

// Output is a record for the spool, with rows of one table or with a gap.
type Output struct {
	ID   ID
	data spool.Data
}

// The spool stores two positions of the reducer, as if it were a source.
const (
	positionSource = "$reduce"
	partOutput     = "output"  // the ID of the last output in the spool
	partJournal    = "journal" // the number of the last confirmed entry
)

// Data returns the record. It carries the ID as a position, so both are durable or neither is.
func (o *Output) Data() spool.Data {
	d := o.data
	d.Positions = spool.Positions{{Source: positionSource, Part: partOutput, At: fmt.Sprint(o.ID.Entry, o.ID.Piece)}}
	return d
}

// Confirmation returns the position that confirms a tentative entry. The readings that came with the entry must carry
// it into the spool.
func Confirmation(entry uint64) spool.Position {
	return spool.Position{Source: positionSource, Part: partJournal, At: strconv.FormatUint(entry, 10)}
}

// storedPositions reads the reducer's two positions from the spool. A missing position is zero.
func storedPositions(s *spool.Spool) (delivered ID, confirmed uint64) {
	stored := s.Positions().Of(positionSource)
	_, _ = fmt.Sscan(stored[partOutput], &delivered.Entry, &delivered.Piece)
	confirmed, _ = strconv.ParseUint(stored[partJournal], 10, 64)
	return delivered, confirmed
}

// emit adds rows to the outbox. It halves a batch until the pieces fit into outputs, and counts a single row that does
// not fit as failed.
func (m *machine) emit(list ...*column.Batch) {
	for _, b := range list {
		if b.Len == 0 || (b.Len <= maxOutputRows && m.emitWhole(b)) {
			continue
		}
		if b.Len > 1 {
			m.emit(b.Slice(0, b.Len/2), b.Slice(b.Len/2, b.Len))
			continue
		}

		m.counts.Failed++
		m.losses.add(b.Schema.Name, Failed, "", m.clock)
		m.counts.Failure = fmt.Sprintf("%s: a row has no time, or more than %d bytes", b.Schema.Name, maxOutputBytes)
	}
}

// emitWhole adds a batch to the outbox as one output. It returns false if a row has no time, or if the batch cannot be
// encoded within maxOutputBytes.
func (m *machine) emitWhole(b *column.Batch) bool {
	if b.Cols[b.Schema.Time].HasNulls() {
		return false
	}

	b = withNanos(b)
	encoded, err := m.encoder.Encode(nil, b)
	if err != nil || len(encoded) > maxOutputBytes {
		return false
	}

	m.enqueue(wire.Batch{Frames: [][]byte{encoded}}, b.Len, slices.Min(timesOf(b)))
	return true
}

func (m *machine) emitGap() {
	m.enqueue(wire.Batch{Gaps: []wire.Gap{m.lost}}, 0, m.lost.To)
	m.lost = wire.Gap{}
}

// enqueue appends an output with the next ID. oldest is its oldest event time, in ns.
func (m *machine) enqueue(b wire.Batch, rows int, oldest int64) {
	b.Received = m.clock * 1000
	m.at.Piece++
	data := spool.Data{Readings: rows, Received: b.Received, MinTime: oldest, Payload: wire.AppendRecord(nil, &b)}
	m.outbox = append(m.outbox, Output{m.at, data})
}

// withNanos gives rows an event time in ns, like every other reading in the spool.
func withNanos(b *column.Batch) *column.Batch {
	schema := *b.Schema
	schema.Fields = slices.Clone(schema.Fields)
	schema.Fields[schema.Time].Type = column.Of(column.TimestampNS)

	times := column.New(column.Of(column.TimestampNS), b.Len)
	for _, t := range timesOf(b) {
		times.AppendI64(t * 1000)
	}

	out := &column.Batch{Schema: &schema, Cols: slices.Clone(b.Cols), Len: b.Len}
	out.Cols[schema.Time] = times
	return out
}
