package importer

import (
	"math"

	"github.com/zeebo/xxh3"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
)

// A record is the form in which a row is sorted. It consists of the row's source, the ID of its InfluxDB point (or 0),
// and its cells, which are the encoded column values.
//
// The source is one of these constants, or firstFile plus the number of the file. All line protocol and annotated CSV
// is one source, because the fields of a point may be spread over several files.
const (
	inHistory = iota
	lineProtocol
	firstFile
)

// appendCells appends the encoded values of a row to dst.
func appendCells(dst []byte, s *column.Schema, row []column.Datum) []byte {
	for i, d := range row {
		if math.IsNaN(d.F) {
			d.F = math.NaN() // NaNs differ in their bits, but must encode alike
		}
		dst = codec.AppendValue(dst, s.Fields[i].Type, d)
	}
	return dst
}

// deduplicator finds the readings of the files that history lacks. It handles the records of one timestamp at a time,
// and reuses its maps and slices for the next.
type deduplicator struct {
	schema   *column.Schema
	readings []reading      // the readings of the files, with the lines of each point merged
	points   map[uint64]int // maps the ID of a point to its index in readings

	have map[xxh3.Uint128]int    // by hash of the cells: copies that history has or will receive
	seen map[readingInSource]int // copies of a reading that a source has supplied so far

	// fresh holds the readings of the files without an identical copy in history or another source. stored holds the
	// readings of history.
	fresh, stored []reading
	overlap       overlap
}

type reading struct {
	source uint64
	cells  []byte
}

// readingInSource identifies the identical readings of one source. content is the hash of their cells.
type readingInSource struct {
	content xxh3.Uint128
	source  uint64
}

func (m *Import) newDeduplicator() *deduplicator {
	s := m.schema
	c := &m.found
	have := map[xxh3.Uint128]int{}
	seen := map[readingInSource]int{}
	o := overlap{schema: s, key: c.key, keyed: c.keyed, labels: c.labels, have: have, seen: seen,
		completes: m.completes, archived: m.archived, omitted: map[int]bool{}}
	return &deduplicator{schema: s, points: map[uint64]int{}, have: have, seen: seen, overlap: o}
}

// missing returns the readings of one timestamp that history lacks, and the number of the other readings in the files.
//
// History ends up with as many copies of a reading as the source with the most copies has. An export therefore keeps
// its duplicates, while overlapping files add none.
func (x *deduplicator) missing(records [][]byte) (fresh []reading, known int) {
	x.gather(records)

	clear(x.seen)
	x.fresh = x.fresh[:0]
	for _, r := range x.readings {
		id := readingInSource{xxh3.Hash128(r.cells), r.source}
		x.seen[id]++
		if x.seen[id] > x.have[id.content] {
			x.have[id.content]++
			x.fresh = append(x.fresh, r)
		}
	}

	fresh = x.overlap.withoutDuplicates(x.fresh, x.stored)
	return fresh, len(x.readings) - len(fresh)
}

// gather divides records into x.stored and x.readings, and counts the stored ones in x.have. It merges the lines of
// each point, because InfluxDB exports one line per field.
func (x *deduplicator) gather(records [][]byte) {
	clear(x.points)
	clear(x.have)
	x.readings = x.readings[:0]
	x.stored = x.stored[:0]

	for _, record := range records {
		r := codec.NewReader(record, "record")
		source := r.Uvarint()
		point := r.Uvarint()
		cells := r.Take(r.Left())

		switch i, again := x.points[point]; {
		case source == inHistory:
			x.have[xxh3.Hash128(cells)]++
			x.stored = append(x.stored, reading{source, cells})
		case source == lineProtocol && again:
			x.readings[i].cells = x.overlay(x.readings[i].cells, cells)
		default:
			x.points[point] = len(x.readings)
			x.readings = append(x.readings, reading{source, cells})
		}
	}
}

// overlay merges the cells of two lines of a point. The later value of a field wins, as in InfluxDB.
func (x *deduplicator) overlay(earlier, later []byte) []byte {
	out := make([]byte, 0, len(earlier)+len(later))
	a := codec.NewReader(earlier, "reading")
	b := codec.NewReader(later, "reading")
	for _, f := range x.schema.Fields {
		value := a.Value(f.Type)
		if newer := b.Value(f.Type); !newer.Null {
			value = newer
		}
		out = codec.AppendValue(out, f.Type, value)
	}
	return out
}
