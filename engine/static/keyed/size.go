package keyed

import "signalbox/engine/column"

// bytesPerString is the overhead of a string in a dictionary: the string header, a hash slot, and padding.
const bytesPerString = 32

// Size estimates the memory, in bytes, of the given number of rows with the columns and the string dictionaries of b.
func Size(b *column.Batch, rows int) (bytes int64) {
	for _, c := range b.Cols {
		switch {
		case c.Dict != nil:
			bytes += 4*int64(rows) + stringBytes(c.Dict)
		case c.Type.Kind == column.Decimal:
			bytes += 16 * int64(rows)
		default:
			bytes += 8 * int64(rows)
		}
	}
	return bytes
}

func stringBytes(d *column.Dict) int64 {
	characters := d.Bytes()
	if characters == 0 { // a frozen dictionary has not counted them
		for _, s := range d.Values {
			characters += len(s)
		}
	}
	return int64(characters + bytesPerString*d.Len())
}

// Size estimates the bytes of memory of the table's rows.
func (t *Table) Size() int64 { return Size(t.slots, t.slots.Len) }

// Size estimates the bytes of memory of the command's rows.
func (c *Command) Size() int64 { return Size(c.rows, c.rows.Len) }

// These factors estimate the peak memory that a node uses for rows, as multiples of their Size. It holds them as they
// were read, encoded for the log, decoded, in the table, in history, and in the index of a join. Changed rows are also
// in the Log.
const (
	fileFactor   = 2 // and one more with a join
	loadFactor   = 4
	changeFactor = 6
)

// FileCost estimates the memory needed to load a table from a file, given the Size of its rows.
func FileCost(size int64, isJoined bool) int64 {
	if isJoined {
		return (fileFactor + 1) * size
	}
	return fileFactor * size
}

// LoadCost estimates the memory needed to load all rows of a reference table at once, given their Size.
func LoadCost(size int64) int64 { return loadFactor * size }

// CostOf estimates the memory needed to commit a command.
func (s *State) CostOf(c *Command) int64 {
	if !s.Loaded {
		return LoadCost(c.Size())
	}
	return changeFactor * c.Size()
}
