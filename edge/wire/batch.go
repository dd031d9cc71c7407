package wire

import (
	"errors"
	"fmt"

	"github.com/zeebo/xxh3"
)

// errCorrupt is wrapped by every error of a decoder of this package: the bytes
// are not what an encoder of this package wrote, or exceed a bound.
var errCorrupt = errors.New("wire: corrupt")

// Batch is a sealed batch without its BatchID. Its canonical bytes, called the body, are what is hashed, spooled, sent
// and replicated. The ID travels beside the body, so that a batch keeps its hash when a new epoch gives it a new ID.
type Batch struct {
	Lane      Lane
	Sealed    int64 // ns, agent clock
	Received  int64 // ns, agent clock when the newest reading of the batch was made durable
	Frontiers []Frontier
	Gaps      []Gap
	Frames    [][]byte // frames as EncodeFrame wrote them, in the order they are applied
}

// Gap reports readings that an agent has dropped or lost instead of sending them.
type Gap struct {
	Stream   string // empty if several streams may be affected
	From, To int64  // the inclusive range of event times in ns; both are 0 if it is unknown
	Readings uint64
	Reason   string // drop_oldest, drop_new, quarantine, ...
}

// GapRestored is the reason of a gap that is not the agent's fault: the core was restored from a backup that lacks the
// readings, and the agent no longer has them.
const GapRestored = "restored"

// batchVersion is the format version of a batch body.
const batchVersion = 1

// MaxStreams bounds the streams whose frontiers an agent or a cluster keeps. One message names at most MaxFrontiers.
const MaxStreams = 1024

// Bounds of a batch body beside those in wire.go.
const (
	MaxFrontiers  = MaxFramesPerBatch // frontiers in a batch or a heartbeat
	MaxGaps       = 64                // gaps in a batch
	MaxBatchCells = maxFrameCells     // decoded values of all frames, as FrameInfo.Cells weighs them
)

// LaneOf returns the lane of a canonical body without reading the rest.
func LaneOf(body []byte) Lane {
	if len(body) < 2 {
		return Live
	}
	return Lane(body[1])
}

// Lingered returns how long after its newest reading a body was sealed, in ns, without reading the rest.
func Lingered(body []byte) int64 {
	r := reader{b: body, what: "batch"}
	r.take(2)  // version and lane
	r.varint() // Sealed
	return -r.varint()
}

// HashBody returns the hash that identifies a canonical body.
func HashBody(body []byte) Hash { return xxh3.Hash128(body).Bytes() }

// Fields implements Record.
func (b *Batch) Fields(f *Fields) {
	version := uint8(batchVersion)
	Uint(f, &version)
	if version != batchVersion {
		f.Fail("version %d, this program reads version %d", version, batchVersion)
	}

	Uint(f, &b.Lane)
	if b.Lane > Backlog {
		f.Fail("lane %d", b.Lane)
	}

	f.Int(&b.Sealed)
	f.Delta(&b.Received, b.Sealed)
	f.frontiers(&b.Frontiers)
	List(f, &b.Gaps, MaxGaps, "gaps", func(g *Gap) { g.Fields(f) })
	List(f, &b.Frames, MaxFramesPerBatch, "frames", f.Bytes)
}

func (f *Fields) frontiers(fs *[]Frontier) {
	List(f, fs, MaxFrontiers, "frontiers", func(fr *Frontier) {
		f.Text(&fr.Stream, MaxNameBytes, "stream")
		f.Int(&fr.MaxTime)
		f.Delta(&fr.LowWater, fr.MaxTime)
	})
}

// Fields implements Record.
func (g *Gap) Fields(f *Fields) {
	f.Text(&g.Stream, MaxNameBytes, "stream")
	f.Int(&g.From)
	f.Delta(&g.To, g.From)
	Uint(f, &g.Readings)
	f.Text(&g.Reason, MaxNameBytes, "reason")
}

// AppendBatch appends the canonical bytes of b to dst.
func AppendBatch(dst []byte, b *Batch) ([]byte, error) {
	out := AppendRecord(dst, b)
	switch n := len(out) - len(dst); {
	case n > MaxBatchBytes:
		return dst, fmt.Errorf("wire: batch of %d bytes, at most %d are allowed: seal fewer readings", n, MaxBatchBytes)
	case len(b.Frames) > MaxFramesPerBatch:
		return dst, fmt.Errorf("wire: batch of %d frames, at most %d are allowed", len(b.Frames), MaxFramesPerBatch)
	case len(b.Frontiers) > MaxFrontiers || len(b.Gaps) > MaxGaps:
		return dst, fmt.Errorf("wire: batch with %d frontiers and %d gaps, at most %d and %d are allowed",
			len(b.Frontiers), len(b.Gaps), MaxFrontiers, MaxGaps)
	}
	return out, nil
}

// DecodeBatch decodes a canonical body. The frames alias body. Only their headers are read, to bound the memory that
// decoding all of them with a Decoder would take.
func DecodeBatch(body []byte) (*Batch, error) {
	b, _, err := new(Decoder).Batch(body)
	return b, err
}

// Batch is DecodeBatch, and also counts the rows of all frames. It is faster for schemas that d has decoded before.
func (d *Decoder) Batch(body []byte) (b *Batch, rows int, err error) {
	b = &Batch{}
	if rows, err = d.BatchInto(body, b); err != nil {
		return nil, 0, err
	}
	return b, rows, nil
}

// BatchInto is like Batch, but reuses the memory of b. After an error, the content of b is undefined.
func (d *Decoder) BatchInto(body []byte, b *Batch) (rows int, err error) {
	if len(body) > MaxBatchBytes {
		return 0, fmt.Errorf("%w: batch of %d bytes, at most %d are allowed",
			errCorrupt, len(body), MaxBatchBytes)
	}

	defer d.release()
	d.fields = Fields{in: d.read(body, "batch"), reuse: true}
	b.Fields(&d.fields)
	if err := d.in.end(); err != nil {
		return 0, err
	}

	cells := 0
	for _, f := range b.Frames {
		info, err := frameInfo(d.read(f, "frame"), d.schemas)
		if err != nil {
			return 0, err
		}
		rows += info.Rows
		cells += info.Cells
		if cells > MaxBatchCells {
			return 0, fmt.Errorf("%w: batch with more than %d values in its frames", errCorrupt, MaxBatchCells)
		}
	}
	return rows, nil
}
