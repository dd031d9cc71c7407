// Package completion adds imported values to readings that history already has.
//
// The node that serves the import copies each reading with all stored fields, declared or not, and fills in the values.
// One log entry then stores the copies and deletes the originals, so no crash leaves both or neither. A copy counts as
// imported, but keeps its agent and position, and therefore the IDs of the rows derived from it.
package completion

import (
	"math"

	"signalbox/core/history"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/internal/errcode"
)

// Step is the replicated command that replaces readings with their completed copies.
type Step struct {
	Request  uint64        // hash of the request, by which a retry is recognized
	Times    engine.Period // covers the event times of the readings
	Replaced []byte        // the positions of the originals; see history.Forgotten

	// Unarchived is the oldest log entry with an original that the archive had not announced yet, or 0 if there is
	// none. The copy is to be archived instead of that original, so the step is void once the archive has announced the
	// entry.
	Unarchived uint64
	// Oldest is the first entry of the proposer's history. Tombstones of earlier steps are obsolete before it.
	Oldest uint64

	frames [][]byte // the copies, one frame for each stored schema
	runs   []run    // in the order of the originals
}

// run places the next Rows copies of a frame at the position of their originals.
type run struct {
	history.Run
	frame int
}

// Fields implements wire.Record.
func (x *Step) Fields(f *wire.Fields) {
	wire.Uint(f, &x.Request, &x.Unarchived, &x.Oldest)
	f.Int(&x.Times.From, &x.Times.To)
	f.Bytes(&x.Replaced)
	wire.List(f, &x.frames, math.MaxInt, "frames", f.Bytes)
	wire.List(f, &x.runs, math.MaxInt, "runs", func(r *run) {
		r.Fields(f)
		wire.Uint(f, &r.frame)
	})
}

// StoredTimes widens a period of corrected event times to the times under which history may list those readings. They
// differ because the engine spreads the readings of a fast clock over the microseconds before their receipt.
func StoredTimes(p engine.Period) engine.Period {
	return engine.Period{From: p.From, To: p.To + 1_000_000}
}

// Batches decodes the copies.
func (x *Step) Batches(decoder *wire.Readings) (batches []engine.StreamBatch, err error) {
	malformed := errcode.Errorf(errcode.Invalid, "import: the completed readings do not match their origins")
	if len(x.runs) == 0 || len(x.Replaced) == 0 {
		return nil, malformed
	}

	frames := make([]*column.Batch, len(x.frames))
	next := make([]int, len(x.frames)) // the first unused row of each frame
	for i, frame := range x.frames {
		if frames[i], err = decoder.Frame(frame, &wire.FrameBuffer{}, nil); err != nil {
			return nil, err
		}
	}

	for _, r := range x.runs {
		if r.frame >= len(frames) || r.Rows > frames[r.frame].Len-next[r.frame] {
			return nil, malformed
		}
		rows := frames[r.frame].Slice(next[r.frame], next[r.frame]+r.Rows)
		next[r.frame] += r.Rows
		r.Origin.Epoch |= engine.CompletedEpoch
		batches = append(batches, engine.StreamBatch{Stream: rows.Schema.Name, Rows: rows, Origin: r.Origin, First: r.First})
	}
	return batches, nil
}
