package edge

import (
	"errors"
	"fmt"

	"signalbox/edge/decode"
	"signalbox/edge/source"
	"signalbox/edge/timeline"
	"signalbox/edge/wire"
	"signalbox/engine/column"
)

// frameRoom is how many bytes the frames of a batch may take. The rest of wire.MaxBatchBytes is for frontiers and gaps.
const frameRoom = wire.MaxBatchBytes - 256<<10

var errTooMuch = errors.New("more than a batch has room for")

// pack encodes readings as the frames of one batch, or returns why they do not fit.
func pack(e *wire.Encoder, list []*column.Batch) ([][]byte, error) {
	fs, err := frames(e, list)
	if err != nil {
		return nil, err
	}

	size := 0
	cells := 0
	for _, f := range fs {
		info, err := wire.Info(f)
		if err != nil {
			return nil, err
		}
		size += len(f)
		cells += info.Cells
	}

	if size > frameRoom || cells > wire.MaxBatchCells || len(fs) > wire.MaxFramesPerBatch {
		return nil, fmt.Errorf("%w: %d frames of %d bytes and %d values", errTooMuch, len(fs), size, cells)
	}
	return fs, nil
}

// split divides readings into two halves. ok is false if there is at most one row.
func split(list []*column.Batch) (first, rest []*column.Batch, ok bool) {
	if n := len(list); n > 1 {
		return list[:n/2], list[n/2:], true
	}
	if len(list) == 0 || list[0].Len < 2 {
		return nil, nil, false
	}
	b := list[0]
	return []*column.Batch{b.Slice(0, b.Len/2)}, []*column.Batch{b.Slice(b.Len/2, b.Len)}, true
}

func rowsOf(list []*column.Batch) (n int) {
	for _, b := range list {
		n += b.Len
	}
	return n
}

// encode sets the payload of a group's next record. Readings that do not fit one record move to g.rest.
//
// Even a small group may need several records. If its rows share few columns, a few kilobytes of text become millions
// of values.
func (in *intake) encode(g *group) error {
	for {
		fs, err := pack(&in.encoder, g.batches)
		if err == nil {
			b := &wire.Batch{Received: g.part.received, Frames: fs}
			if g.part.provisional {
				note := timeline.Note{Basis: g.note.Basis, Origins: g.note.Origins[:rowsOf(g.batches)]}
				note.Attach(b)
			}
			g.part.payload, err = wire.AppendBatch(nil, b)
		}
		if err == nil || !in.halve(g) {
			return err
		}
	}
}

// halve moves the second half of a group's readings to g.rest. It returns false if they cannot be split.
func (in *intake) halve(g *group) bool {
	first, rest, ok := split(g.batches)
	if ok {
		g.batches = first
		g.rest = append(append([]*column.Batch(nil), rest...), g.rest...)
		g.part.rows = rowsOf(first)
		g.part.payload = nil
	}
	return ok
}

// tooLarge replaces a row that no batch can carry with a rejected row, which is persisted and acknowledged like any
// other.
func (in *intake) tooLarge(g *group, err error) {
	if g.batches[0].Schema.Name == decode.RejectedStream {
		in.failed = fmt.Errorf("edge: not even the refusal of a message fits a batch: %w", err)
		return
	}

	m := &source.Message{At: g.part.at}
	if len(g.msgs) > 0 {
		m = &g.msgs[0]
	}
	if len(g.msgs) != 1 {
		err = fmt.Errorf("a row of stream %s: %w", g.batches[0].Schema.Name, err)
	}

	in.decoder.Refuse(in.message(m), decode.Oversized, err.Error())
	in.rejected++
	g.batches = in.decoder.Take()
	g.part.payload = nil
	if g.part.provisional {
		copy(g.note.Origins, in.trace.Take(g.batches))
	}
	in.persist(g)
}
