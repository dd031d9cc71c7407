package timeline

import (
	"errors"
	"slices"

	"signalbox/edge/wire"
	"signalbox/engine/column"
)

// Arrival says when a message reached the agent, and when it reached an upstream system such as Kafka.
type Arrival struct {
	At         int64 // when the agent got it
	Sent       int64 // when the upstream system got it, or 0 if that is unknown
	ByProducer bool  // Sent comes from the producer's clock
	Retained   bool
}

// Receipt returns the receive time of the message. If the message has waited in an upstream system, that is the time
// when it arrived there.
func (a Arrival) Receipt() Receipt {
	r := Receipt{Received: a.At, Retained: a.Retained}
	if a.Sent > 0 && a.Sent < a.At {
		r.Received = a.Sent
		if a.ByProducer {
			r.Fetched = a.At
		}
	}
	return r
}

// Source says where the event time of a reading comes from. The values are stored: append new ones, and never renumber.
type Source uint8

// The sources.
const (
	Verbatim    Source = iota // a timestamp whose clock is never corrected
	ReceiveTime               // the message had no usable timestamp
	DeviceClock               // a timestamp that is corrected if the device's clock is wrong
)

// Origin has what is needed to recompute the event time of one reading.
type Origin struct {
	Arrival
	Source   Source
	Device   string // set only if Source is DeviceClock
	Dateless bool   // the timestamp is a time of day, and its date is from the receive time
}

// Trace collects the origins of readings while they are decoded.
type Trace struct {
	Arrival Arrival                     // the arrival of the current message
	columns map[*column.Column][]Origin // by time column, an origin for each row
}

// Add notes the origin of a row in a time column.
func (t *Trace) Add(times *column.Column, row int, o Origin) {
	if t.columns == nil {
		t.columns = map[*column.Column][]Origin{}
	}
	o.Arrival = t.Arrival
	t.columns[times] = append(resize(t.columns[times], row), o)
}

// Take returns an origin for each row of the batches, and resets the trace. Unknown rows are Verbatim.
func (t *Trace) Take(batches []*column.Batch) (origins []Origin) {
	for _, b := range batches {
		var known []Origin
		if b.Schema.Time >= 0 {
			known = t.columns[b.Cols[b.Schema.Time]]
		}
		origins = append(origins, resize(known, b.Len)...)
	}
	t.columns = nil
	return origins
}

// resize truncates a list to n origins, or pads it with zero ones.
func resize(list []Origin, n int) []Origin {
	return append(list, make([]Origin, max(0, n-len(list)))...)[:n]
}

// Note accompanies readings with provisional times, and has what a Corrector needs to make those times final.
type Note struct {
	Basis
	Origins []Origin // one for each reading
}

const noteVersion = 1

// run is a number of consecutive readings of one origin.
type run struct {
	Origin
	rows, device int // device is an index into packedNote.devices
}

// packedNote is a Note with run-length encoding and a dictionary of devices.
type packedNote struct {
	Basis
	devices []string
	runs    []run
}

// Fields implements wire.Record.
func (p *packedNote) Fields(f *wire.Fields) {
	version := noteVersion
	wire.Uint(f, &version)
	if version != noteVersion {
		f.Fail("version %d is from a later release", version)
	}

	wire.Uint(f, &p.Boot)
	f.Int(&p.Start)
	f.Strings(&p.devices)

	last := Arrival{At: p.Start}
	wire.List(f, &p.runs, wire.MaxBatchCells, "runs", func(r *run) {
		wire.Uint(f, &r.rows, &r.device)
		wire.Uint(f, &r.Source)
		f.Delta(&r.At, last.At)
		f.Delta(&r.Sent, last.Sent)
		f.Bool(&r.ByProducer)
		f.Bool(&r.Retained)
		f.Bool(&r.Dateless)
		last = r.Arrival
	})
}

// Attach stores the note in the batch of a spool record. It uses the names of the frontiers, which such a batch does
// not otherwise have and older releases ignore, so that a downgraded agent still delivers the record.
func (n *Note) Attach(b *wire.Batch) {
	for piece := range slices.Chunk(n.Encode(), wire.MaxNameBytes) {
		b.Frontiers = append(b.Frontiers, wire.Frontier{Stream: string(piece)})
	}
}

// Encode returns what DecodeNote reads.
func (n *Note) Encode() []byte {
	p := packedNote{Basis: n.Basis}
	codes := map[string]int{}
	for i, o := range n.Origins {
		if _, known := codes[o.Device]; !known {
			codes[o.Device] = len(p.devices)
			p.devices = append(p.devices, o.Device)
		}
		if i == 0 || o != n.Origins[i-1] {
			p.runs = append(p.runs, run{Origin: o, device: codes[o.Device]})
		}
		p.runs[len(p.runs)-1].rows++
	}
	return wire.AppendRecord(nil, &p)
}

// NoteOf returns what Attach has stored, or nil if the times of the record are final.
func NoteOf(b *wire.Batch) (*Note, error) {
	if len(b.Frontiers) == 0 {
		return nil, nil
	}
	var data []byte
	for _, f := range b.Frontiers {
		data = append(data, f.Stream...)
	}
	return DecodeNote(data)
}

// DecodeNote reads what Encode has returned.
func DecodeNote(data []byte) (*Note, error) {
	var p packedNote
	if err := wire.ReadRecord(data, "time note", &p); err != nil {
		return nil, err
	}

	n := &Note{Basis: p.Basis}
	for _, r := range p.runs {
		if r.device >= len(p.devices) || r.rows > wire.MaxBatchCells-len(n.Origins) {
			return nil, errors.New("time note: a run is out of range")
		}
		r.Device = p.devices[r.device]
		for range r.rows {
			n.Origins = append(n.Origins, r.Origin)
		}
	}
	return n, nil
}

// each calls f for each batch that has a time column, with its event times and their origins.
func (n *Note) each(batches []*column.Batch, f func(times []int64, origins []Origin)) {
	rest := n.Origins
	for _, b := range batches {
		rows := min(b.Len, len(rest))
		if b.Schema.Time >= 0 {
			f(b.Cols[b.Schema.Time].I64[:rows], rest[:rows])
		}
		rest = rest[rows:]
	}
}
