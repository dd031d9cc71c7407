package sqlite

import (
	"encoding/binary"
	"hash/crc32"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
)

// columnCodec encodes the values of one column of a chunk as a blob. The blob consists of a dictionary if the values
// are strings, a codec page, and a checksum. The zero value is ready to use.
type columnCodec struct {
	pages codec.Pages
	blob  []byte // the last result of encode, which the next call overwrites
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func withChecksum(data []byte) []byte {
	return binary.LittleEndian.AppendUint32(data, crc32.Checksum(data, castagnoli))
}

// verified checks the checksum at the end of a blob, and returns the data before it.
func verified(blob []byte) ([]byte, error) {
	n := len(blob) - crc32.Size
	if n < 0 || crc32.Checksum(blob[:n], castagnoli) != binary.LittleEndian.Uint32(blob[n:]) {
		return nil, errChecksum
	}
	return blob[:n], nil
}

// encode returns the blob of a column. The dictionary of strings must be the column's own; see gather.
func (x *columnCodec) encode(c *column.Column) []byte {
	data := x.blob[:0]
	if c.Dict != nil {
		data = binary.AppendUvarint(data, uint64(c.Dict.Len()))
		for _, v := range c.Dict.Values {
			data = codec.AppendString(data, v)
		}
	}
	x.blob = withChecksum(x.pages.Append(data, c))
	return x.blob
}

// gather replaces the values of to by some rows of src. Strings get a dictionary of their own, because a shared one has
// the strings of other rows, which may be deleted later.
func gather(to, src *column.Column, rows []int32) {
	to.Reset()
	if src.Dict == nil {
		to.Take(src, rows)
		return
	}

	to.Dict = column.NewPackedDict(min(len(rows), src.Dict.Len()))
	for n, i := range rows {
		repeats := n > 0 && src.Codes[i] == src.Codes[rows[n-1]] && !to.IsNull(n-1)
		switch {
		case src.IsNull(int(i)):
			to.AppendNull()
		case repeats:
			to.Codes = append(to.Codes, to.Codes[n-1])
			to.SetLen(n + 1)
		default:
			to.AppendString(src.Str(int(i)))
		}
	}
}

// decode replaces the values of c by the n values of a blob. A nil blob stands for n NULLs.
func (x *columnCodec) decode(blob []byte, c *column.Column, n int) error {
	if blob == nil {
		*c = *nulls(c.Type, n)
		return nil
	}

	data, err := verified(blob)
	if err != nil {
		return err
	}

	r := codec.NewReader(data, "chunk")
	if c.Type.Kind.Storage() == column.StoreDict {
		// The strings share one allocation.
		copied := string(data)
		values := make([]string, r.Count())
		for i := range values {
			length := len(r.Bytes())
			end := len(data) - r.Left()
			values[i] = copied[end-length : end]
		}
		c.Dict = column.DictOf(values)
	}
	x.pages.Read(r, c, n)
	return r.End()
}

// eachString passes each dictionary entry of a blob of strings to use. If the column has no NULLs, the entries are
// exactly its distinct values.
func eachString(blob []byte, use func(value []byte)) error {
	data, err := verified(blob)
	if err != nil {
		return err
	}
	r := codec.NewReader(data, "chunk")
	for range r.Count() {
		use(r.Bytes())
	}
	return r.Err()
}

// The statistics of a chunk are stored as three rows with the columns of the table. In the statistics of a partition,
// those of chunk k begin at row statRows*k.
const (
	statMin   = iota // NULL if all values are NULL
	statMax          // NULL if all values are NULL
	statFirst        // the chunk's first row
	statRows         // the number of these rows
)

// appendStatistics appends to stats the minimum, the maximum and the first value of one column of a chunk.
func appendStatistics(stats, c *column.Column) {
	least, most := c.Extremes()
	for _, i := range [statRows]int{statMin: least, statMax: most, statFirst: 0} {
		// If all values are NULL, there are no extremes, and row 0 supplies the NULL.
		stats.Append(c.Datum(max(0, i)))
	}
}
