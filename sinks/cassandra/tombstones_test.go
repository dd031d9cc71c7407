package cassandra

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/gocql/gocql"

	"signalbox/engine/column"
	"signalbox/sinks"
)

// reading is a change of the nth row of one partition. Two rows share each time.
func reading(table sinks.Table, index uint64, revision uint32, n int, value column.Datum, deleted bool) sinks.Batch {
	b := busBatch(table, index, revision, 0, value)
	b.IDs[0] = [16]byte{byte(n), byte(n >> 8)}
	b.Rows.Cols[table.Schema.Ordinal(table.Time)].I64[0] = int64(n/2) * 1_000_000
	b.Deleted = []bool{deleted}
	return b
}

// fewTombstones relies on the server's warning about a read that meets more than 1,000.
func fewTombstones(t *testing.T, o Options, reader *gocql.Session) {
	const rows = 1200
	s, table := openTest(t, o), busTable("route_load")
	write := func(index uint64, value column.Datum, deleted bool) {
		t.Helper()
		var batches []sinks.Batch
		for n := range rows {
			batches = append(batches, reading(table, index, 2, n, value, deleted))
		}
		if err := s.Write(t.Context(), batches, index); err != nil {
			t.Fatal(err)
		}
	}
	check := func(after string, want int) {
		t.Helper()
		found := reader.Query("SELECT * FROM " + o.Keyspace + ".route_load").Iter()
		if n, warnings := found.NumRows(), found.Warnings(); found.Close() != nil || n != want || len(warnings) > 0 {
			t.Errorf("after %s: %d rows, want %d; warnings: %q", after, n, want, warnings)
		}
	}
	write(1, column.NullDatum, false)
	check("a refresh", rows)
	write(3, column.NullDatum, true)
	check("deletions", 0)
	write(5, column.I64(1), false)
	check("writing them again", rows)
	forget := sinks.Purge{Table: table.Name, UpTo: 6, Key: map[string]string{"route": "10"}}
	if err := s.Purge(t.Context(), forget); err != nil {
		t.Fatal(err)
	}
	check("forget", 0)
}

// bulkChanges compares runs of deletions, NULLs and values with a map.
func bulkChanges(t *testing.T, o Options, reader *gocql.Session) {
	s, table := openTest(t, o), busTable("route_load")
	random, want := rand.New(rand.NewPCG(1, 2)), map[[16]byte]string{}
	for index := uint64(0); index < 120; {
		var batches []sinks.Batch
		for range 4 {
			index++
			kind, first := random.IntN(3), random.IntN(150)
			for n := first; n < first+50; n += 1 + random.IntN(10)/9 {
				value, text := column.NullDatum, ""
				if kind == 0 {
					value, text = column.I64(int64(index)), fmt.Sprint(index)
				}
				b := reading(table, index, 2, n, value, kind == 2)
				batches = append(batches, b)
				want[b.IDs[0]] = text
				if kind == 2 {
					delete(want, b.IDs[0])
				}
			}
		}
		if err := s.Write(t.Context(), batches, index); err != nil {
			t.Fatal(err)
		}
		rows, err := readRows(reader, o.Keyspace, table)
		got := map[[16]byte]string{}
		for id, r := range rows {
			got[id] = r.Values["passengers"]
		}
		if err != nil || !maps.Equal(got, want) {
			t.Fatalf("after entry %d: %d rows that differ from the %d expected: %v", index, len(got), len(want), err)
		}
	}
}
