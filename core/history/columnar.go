package history

import (
	"encoding/binary"
	"hash/crc32"
	"math"

	"signalbox/edge/wire"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
)

// The body of a columnar block consists of a directory (contents) followed by sections. Each of them ends with its own
// CRC32C, so that a query can read and check only the sections that it needs. DESIGN.md describes the format.

// pageRows is how many rows share a minimum and a maximum. It is part of the format.
const pageRows = 1024

// section is a range of bytes in a columnar block. The offset counts from the end of the directory.
type section struct{ at, size int }

// contents is the directory of a columnar block.
type contents struct {
	// marks is the body of a row block without its rows. It has the entries, batches, watermarks and static tables.
	marks  section
	sorted []sortedRows
	// shapes is indexed by the group numbers of the batches in marks.
	shapes []shape
}

// sortedRows describes the stored rows of one union, which are sorted by device and time. The first and the newest
// reading of each device come before all other rows; see batch.Ends.
type sortedRows struct {
	layout
	// keys names the columns that, together with the agent, identify a device.
	keys []string
	// ends is the number of leading rows that are the first or the newest reading of a device.
	ends int
	// columns has one element per field, followed by the agent of each row and its position in log order.
	columns []storedColumn
}

// agents and positions return the indexes of the two columns that follow the fields.
func (t *sortedRows) agents() int    { return len(t.schema.Fields) }
func (t *sortedRows) positions() int { return len(t.schema.Fields) + 1 }
func (t *sortedRows) pages() int     { return (t.rows + pageRows - 1) / pageRows }

func (t *sortedRows) rowsIn(page int) int { return min(pageRows, t.rows-page*pageRows) }

func (t *sortedRows) typeOf(col int) column.Type {
	switch col {
	case t.agents():
		return column.Of(column.String)
	case t.positions():
		return column.Of(column.BigInt)
	}
	return t.schema.Fields[col].Type
}

// storedColumn locates the three parts of a column.
type storedColumn struct {
	pages section // the pages, each with its own checksum
	index section // the dictionary of a string column, and the size of each page
	stats section // for each page, its minimum, its maximum and whether it has NULLs
}

// shape is the schema with which readings arrived.
type shape struct {
	schema *column.Schema
	sorted int // index in contents.sorted of the rows that include these readings
}

// Fields implements wire.Record.
func (c *contents) Fields(f *wire.Fields) {
	wire.Uint(f, &c.marks.at, &c.marks.size)
	wire.List(f, &c.sorted, math.MaxInt, "streams", func(t *sortedRows) {
		passSchema(f, &t.schema)
		wire.Uint(f, &t.rows, &t.ends)
		f.Bool(&t.irregular)
		f.Strings(&t.keys)
		wire.List(f, &t.columns, math.MaxInt, "columns", func(x *storedColumn) {
			wire.Uint(f, &x.pages.at, &x.pages.size, &x.index.at, &x.index.size, &x.stats.at, &x.stats.size)
		})
	})
	wire.List(f, &c.shapes, math.MaxInt, "schemas", func(s *shape) {
		passSchema(f, &s.schema)
		wire.Uint(f, &s.sorted)
	})
}

// passSchema encodes *s, or decodes it if it is nil.
func passSchema(f *wire.Fields, s **column.Schema) {
	var text []byte
	if *s != nil {
		text = codec.AppendSchema(nil, *s)
	}
	f.Bytes(&text)
	if *s == nil {
		r := codec.NewReader(text, "history")
		*s = r.Schema()
		if r.End() != nil {
			f.Fail("%v", r.End())
		}
	}
}

// appendSum appends the checksum of dst[from:], which ends a section.
func appendSum(dst []byte, from int) []byte {
	return binary.LittleEndian.AppendUint32(dst, crc32.Checksum(dst[from:], castagnoli))
}

// verifySum verifies the checksum of a section, and returns the section without it.
func verifySum(text []byte) ([]byte, error) {
	n := len(text) - crc32.Size
	if n < 0 || crc32.Checksum(text[:n], castagnoli) != binary.LittleEndian.Uint32(text[n:]) {
		return nil, errChecksum
	}
	return text[:n], nil
}
