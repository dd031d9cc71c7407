package sqlite

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"signalbox/engine"
	"signalbox/engine/column"
)

// storedMeters returns a node whose table t has 100 rows of each of 6 devices in partitions, and one with plain rows.
// Every device often reports the highest value.
func storedMeters(t *testing.T) (packed, plain *node) {
	const table = "CREATE STREAMING TABLE t AS SELECT * FROM STREAM m;"
	packed = newNode(t, 0, table)
	plain = newNode(t, 0, table)
	plain.level = plainLevel
	for _, n := range []*node{packed, plain} {
		for i := range int64(600) {
			n.reading(epoch+i*second, fmt.Sprint("d", i%6), float64(min(i%5, 3)))
			n.settle()
		}
		n.now += 3600 * second
		n.settle()
	}
	return packed, plain
}

func TestQueriesSkipChunks(t *testing.T) {
	packed, plain := storedMeters(t)
	partitions := int64(len(packed.state.tables["t"].partitions))
	chunks := int64(600 / smallSizes.chunk)
	for query, most := range map[string]int64{
		"SELECT dev FROM t ORDER BY kwh DESC LIMIT 3":       partitions + 20,
		"SELECT dev FROM t ORDER BY kwh DESC, time LIMIT 3": partitions + 20,
		"SELECT count(*) FROM t":                            2 * 8, // the ids of the last partition
		"SELECT DISTINCT dev FROM t":                        2*partitions + chunks + 40,
		"SELECT dev, max_by(kwh, time) FROM t GROUP BY dev": 2*partitions + chunks + 50,
	} {
		packed.work.blobsRead.Store(0)
		if got, want := packed.query(query), plain.query(query); !slices.Equal(got, want) {
			t.Errorf("%s: %s", query, firstDifference(got, want))
		}
		if read := packed.work.blobsRead.Load(); read > most || partitions < 20 {
			t.Errorf("%s: %d blobs of %d partitions were read, want at most %d", query, read, partitions, most)
		}
	}
}

// endsOf returns the first and the last row of each device, in the order in which they come.
func (s *store) endsOf(p engine.Past) (lines []string) {
	var all []string
	first, last := map[string]int{}, map[string]int{}
	p.Use = func(part *column.Batch, _ []engine.RowID) bool {
		for i := range part.Len {
			device := fmt.Sprint(part.Cols[1].Datum(i))
			if _, known := first[device]; !known {
				first[device] = len(all)
			}
			last[device] = len(all)
			all = append(all, rowText(part, i))
		}
		return true
	}
	s.must(p.Read(s.History))
	for _, places := range []map[string]int{first, last} {
		for _, i := range slices.Sorted(maps.Values(places)) {
			lines = append(lines, all[i])
		}
	}
	return lines
}

func (s *store) count(p engine.Past) (rows int) {
	p.Lean = true
	p.Columns = []string{}
	p.Use = func(part *column.Batch, _ []engine.RowID) bool {
		rows += part.Len
		return true
	}
	s.must(s.History(p))
	return rows
}
