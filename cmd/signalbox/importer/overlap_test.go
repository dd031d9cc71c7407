package importer

import (
	"testing"

	"signalbox/engine"
	"signalbox/engine/column"
)

func TestEveryFileIsComparedWithAStoredReading(t *testing.T) {
	e := engine.New(engine.Options{})
	must(t, e.Execute("CREATE STREAM m (time TIMESTAMP, a BIGINT, b BIGINT)"))
	found := newContents(e.Tables()[0])
	const one, other = firstFile, firstFile + 1
	for name, c := range map[string]struct {
		rows             [][3]int64 // source, a and b; 0 = NULL
		added, conflicts int
	}{
		"a file per column":        {[][3]int64{{one, 1, 0}, {other, 0, 2}}, 0, 0},
		"a row per column":         {[][3]int64{{one, 1, 0}, {one, 0, 2}}, 0, 0},
		"beside a full export":     {[][3]int64{{one, 1, 2}, {other, 1, 0}}, 0, 0},
		"a correction beside it":   {[][3]int64{{one, 1, 2}, {other, 9, 2}}, 1, 1},
		"twice in one file":        {[][3]int64{{one, 1, 2}, {one, 1, 2}}, 1, 0},
		"twice with fewer columns": {[][3]int64{{one, 1, 0}, {one, 1, 0}}, 1, 0},
	} {
		var records [][]byte
		for _, r := range append(c.rows, [3]int64{inHistory, 1, 2}) {
			m := Import{schema: e.Schema("m")}
			m.encode(uint64(r[0]), 0, []column.Datum{{I: 1}, {I: r[1], Null: r[1] == 0}, {I: r[2], Null: r[2] == 0}})
			records = append(records, m.record)
		}
		x := (&Import{schema: e.Schema("m"), found: found}).newDeduplicator()
		if fresh, _ := x.missing(records); len(fresh) != c.added || x.overlap.conflicts != c.conflicts {
			t.Errorf("%s: %d added, %d conflicts", name, len(fresh), x.overlap.conflicts)
		}
	}
}
