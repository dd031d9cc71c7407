package spool

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"

	"signalbox/edge/wire"
)

// A segment is a header, followed by records. Each record has this layout:
//
//	length of the rest   4 bytes, little endian
//	CRC32C of the rest   4 bytes
//	kind                 1 byte; with the flag positioned, source positions precede the content
//	number               8 bytes, one more than that of the previous record
//	before               8 bytes, the readings in all earlier records, so that damaged ones can be counted
//	readings             4 bytes, the readings that this record adds
//	content
//
// The segment's header names the format as version 1. A record with the flag positioned is version 2. Its positions
// include its receipts, see receiptSource.

const (
	segmentMagic = "SBSPOOL\x01"
	headerBytes  = 8
	frameBytes   = 8  // length and CRC
	minRest      = 21 // the fields from kind to readings
	// maxRecordBytes bounds a record when reading. It has room for the largest batch and its metadata.
	maxRecordBytes = wire.MaxBatchBytes + 1<<20
)

type kind byte

// The kinds. Append, never renumber.
const (
	kindData       kind = 1 // readings that are not in a sealed batch yet
	kindSealed     kind = 2 // a sealed batch, and the numbers of the records that are in it
	kindGap        kind = 3 // a report of dropped readings; it goes into a batch like data
	kindEpoch      kind = 4 // a checkpoint that begins a new epoch, and renumbers the waiting batches
	kindCheckpoint kind = 5 // the state that results from all earlier records

	positioned kind = 0x20 // a flag that is added to a kind
)

var errBadRecord = errors.New("bad record")

// record is a decoded record. Its kind never has the flag positioned.
type record struct {
	kind     kind
	number   uint64
	before   uint64 // the readings in all earlier records
	readings uint32 // the readings that this record adds, not counting those that it consumes
	content  []byte

	// positions is nil if the record has none. A checkpoint has the positions of all sources.
	positions *Positions
	receipts  []byte
}

func crcTable() *crc32.Table { return crc32.MakeTable(crc32.Castagnoli) }

func appendRecord(dst []byte, r record) []byte {
	if r.positions != nil || len(r.receipts) > 0 {
		stored := cmp.Or(r.positions, new(Positions)).WithReceipts(r.receipts)
		r.kind |= positioned
		r.content = append(wire.AppendRecord(nil, &stored), r.content...)
	}

	at := len(dst)
	dst = binary.LittleEndian.AppendUint32(dst, uint32(minRest+len(r.content)))
	dst = append(dst, 0, 0, 0, 0, byte(r.kind))
	dst = binary.LittleEndian.AppendUint64(dst, r.number)
	dst = binary.LittleEndian.AppendUint64(dst, r.before)
	dst = binary.LittleEndian.AppendUint32(dst, r.readings)
	dst = append(dst, r.content...)
	binary.LittleEndian.PutUint32(dst[at+4:], crc32.Checksum(dst[at+frameBytes:], crcTable()))
	return dst
}

// parseRecord reads the record at the front of b; content aliases b.
func parseRecord(b []byte) (rec record, size int, err error) {
	if len(b) < frameBytes+minRest {
		return rec, 0, fmt.Errorf("%w: ends after %d bytes", errBadRecord, len(b))
	}
	n := binary.LittleEndian.Uint32(b)
	if n < minRest || n > maxRecordBytes || int(n) > len(b)-frameBytes {
		return rec, 0, fmt.Errorf("%w: length %d, %d bytes are left", errBadRecord, n, len(b)-frameBytes)
	}

	rest := b[frameBytes : frameBytes+int(n)]
	if crc32.Checksum(rest, crcTable()) != binary.LittleEndian.Uint32(b[4:]) {
		return rec, 0, fmt.Errorf("%w: CRC does not match", errBadRecord)
	}

	rec = record{kind: kind(rest[0]), number: binary.LittleEndian.Uint64(rest[1:]), before: binary.LittleEndian.Uint64(rest[9:]),
		readings: binary.LittleEndian.Uint32(rest[17:]), content: rest[minRest:]}
	if !rec.kind.known() {
		return rec, 0, fmt.Errorf("%w: kind %d, written by a newer program", errBadRecord, rec.kind)
	}

	if rec.kind&positioned != 0 {
		x := positionedContent{}
		if err := wire.ReadRecord(rec.content, "positions", &x); err != nil {
			return rec, 0, fmt.Errorf("%w: %w", errBadRecord, err)
		}
		rec.kind = rec.kind &^ positioned
		x.positions, rec.receipts = x.positions.CutReceipts()
		rec.positions = &x.positions
		rec.content = x.rest
	}
	return rec, frameBytes + int(n), nil
}

func (k kind) known() bool { return k&^positioned >= kindData && k&^positioned <= kindCheckpoint }

// Fields implements wire.Record.
func (s *Ranges) Fields(f *wire.Fields) {
	wire.List(f, (*[]Range)(s), math.MaxInt, "ranges", func(r *Range) { wire.Uint(f, &r.From, &r.To) })
}

// Data is a durable group of readings that is not in a sealed batch yet.
type Data struct {
	Number   uint64
	Readings int
	Received int64 // ns
	MinTime  int64 // ns, the oldest event time
	Payload  []byte
	Gap      *wire.Gap // a gap to report instead of readings

	// Positions say where the source stands after these readings.
	Positions Positions
	// Receipts identify the messages of these readings.
	Receipts []byte
}

// Fields implements wire.Record.
func (d *Data) Fields(f *wire.Fields) {
	wire.Uint(f, &d.Readings)
	f.Int(&d.Received, &d.MinTime)
	f.Rest(&d.Payload)
}

func parseData(rec record) (Data, error) {
	d := Data{Number: rec.number}
	if rec.kind == kindGap {
		d.Gap = &wire.Gap{}
		return d, wire.ReadRecord(rec.content, "gap", d.Gap)
	}
	return d, wire.ReadRecord(rec.content, "readings", &d)
}

// Sealed is a batch whose sequence, bytes and hash will never change. A new
// epoch may give it a new ID; the bytes stay.
type Sealed struct {
	Epoch, Seq uint64
	Hash       wire.Hash
	Readings   int
	Lane       wire.Lane
	// Body is nil for a batch that Open has recovered. Spool.Body reads it from the disk.
	Body     []byte
	Consumes Ranges // the numbers of the data and gap records that are in the batch

	// Positions and Receipts are for fresh readings, and work as in Data.
	Positions Positions
	Receipts  []byte
	// Again is the original name of an acknowledged batch that is resent to a restored core. It is zero for all others.
	Again wire.Name

	sealedAs wire.Name // its epoch and sequence number when it was sealed
	number   uint64    // of its record
	offset   int64     // of the body in its segment
	size     int       // of the body
}

// originalName returns the name that the batch keeps across epochs and resends.
func (b *Sealed) originalName() wire.Name {
	if b.Again.Epoch != 0 {
		return b.Again
	}
	return b.sealedAs
}

// First returns the batch's original name, for the core. It is zero if that equals the current epoch and sequence
// number.
func (b *Sealed) First() wire.Name {
	if n := b.originalName(); n != (wire.Name{Epoch: b.Epoch, Seq: b.Seq}) {
		return n
	}
	return wire.Name{}
}

// neverAcked returns how many of its readings have never been acknowledged: all of them, or none if it is being resent.
func (b *Sealed) neverAcked() uint64 {
	if b.Again.Epoch != 0 {
		return 0
	}
	return uint64(b.Readings)
}

// Fields implements wire.Record.
func (b *Sealed) Fields(f *wire.Fields) {
	wire.Uint(f, &b.Epoch, &b.Seq, &b.Again.Epoch, &b.Again.Seq)
	wire.Uint(f, &b.Readings)
	wire.Uint(f, &b.Lane)
	f.Fixed(b.Hash[:])
	b.Consumes.Fields(f)
	f.Rest(&b.Body)
}

// checkpoint is the state that results from all earlier records: the epoch and sequence numbers, the IDs of the waiting
// batches, and which data records are consumed.
type checkpoint struct {
	state    State
	waiting  []waitingBatch
	consumed Ranges
}

// waitingBatch is a waiting batch in a checkpoint: its record number, its current sequence number, and Sealed.sealedAs.
type waitingBatch struct {
	number, seq uint64
	sealedAs    wire.Name
}

// Fields implements wire.Record.
func (c *checkpoint) Fields(f *wire.Fields) {
	wire.Uint(f, &c.state.Epoch, &c.state.NextSeq, &c.state.Applied, &c.state.Generation, &c.state.Readings)
	wire.Uint(f, &c.state.Lacks)
	wire.List(f, &c.waiting, math.MaxInt, "waiting batches", func(p *waitingBatch) {
		wire.Uint(f, &p.number, &p.seq, &p.sealedAs.Epoch, &p.sealedAs.Seq)
	})
	c.consumed.Fields(f)
}
