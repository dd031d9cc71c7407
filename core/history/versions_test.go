package history

import (
	"bytes"
	"math"
	"os"
	"path/filepath"
	"testing"
	"time"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/static/keyed"
)

// counterVersion is of a table with one row, whose value is the index of the entry that set it.
func counterVersion(index uint64, isChange bool) keyed.Version {
	number := column.Of(column.BigInt)
	fields := []column.Field{{Name: "id", Type: number}, {Name: "n", Type: number}}
	rows := column.NewBatch(&column.Schema{Time: -1, Fields: fields}, 2)
	v := keyed.Version{Index: index, Key: []string{"id"}, Checkpoint: !isChange && index > 1,
		Rows: func() (*column.Batch, error) { return rows, nil }}
	if isChange {
		v.IsChange, v.Previous, v.Removed = true, index-1, 1
		rows.AppendRow(column.I64(0), column.I64(int64(index-1)))
	}
	rows.AppendRow(column.I64(0), column.I64(int64(index)))
	return v
}

// checkChain requires a whole version at or before the oldest entry, and every change from there to the last.
func checkChain(t *testing.T, what string, v *View, last uint64, checkpointEvery int) {
	t.Helper()
	versions, err := v.TableVersions("Counter", Gap{UpTo: last})
	oldest := v.at(0).head.first
	if err != nil || oldest < 50 || versions[0].IsChange || versions[0].Index > oldest {
		t.Fatalf("%s: history begins at %d, the table at %+v: %v", what, oldest, versions[0], err)
	}
	if kept := int(oldest - versions[0].Index); kept > checkpointEvery {
		t.Errorf("%s: %d changes are kept from before history", what, kept)
	}
	at := versions[0].Index
	for _, x := range versions[1:] {
		rows, err := x.Rows()
		if err != nil || x.IsChange && x.Previous != at || rows.Cols[1].I64[rows.Len-1] != int64(x.Index) {
			t.Fatalf("%s: after %d comes %+v: %v", what, at, x, err)
		}
		at = x.Index
	}
	wholes, err := v.WholeVersions("counter", Gap{UpTo: last})
	if at != last || err != nil || wholes[0] != versions[0].Index {
		t.Errorf("%s: it ends at %d, and has the whole versions %d: %v", what, at, wholes, err)
	}
}

func TestRowChangesKeepTheirBaseThroughRetentionBackupAndRepair(t *testing.T) {
	const days, checkpointEvery = 300, 70
	opened := func(dir string) *Store {
		s, err := Open(Options{Dir: dir})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { s.Close() })
		return s
	}
	dir := t.TempDir()
	s := opened(dir)
	s.fsync = func(*os.File) error { return nil }
	s.Begin()
	for index := uint64(1); index <= days; index++ {
		s.TableVersion("counter", counterVersion(index, index > 1))
		if index%checkpointEvery == 0 {
			s.TableVersion("counter", counterVersion(index, false))
		}
		s.Add(&engine.Input{Index: index, Time: int64(index) * (24 * time.Hour).Microseconds()}, nil)
	}
	s.Sync()()
	checkChain(t, "after retention", s.View(), days, checkpointEvery)

	var saved, sent bytes.Buffer
	if err := s.View().Save(&saved, days, 1000); err != nil {
		t.Fatal(err)
	}
	restored := t.TempDir()
	if err := os.WriteFile(filepath.Join(restored, SavedAs), saved.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	checkChain(t, "from a small backup", opened(restored).View(), days, checkpointEvery)

	late := opened(t.TempDir())
	late.Restored(days)
	if err := s.View().Send(&sent, Gap{UpTo: math.MaxUint64}); err != nil {
		t.Fatal(err)
	}
	if _, err := late.Fill(&sent); err != nil {
		t.Fatal(err)
	}
	hole := late.Gaps()[0]
	explanation, err := s.Explain(hole)
	if err != nil || !late.Settle(hole, [][]byte{explanation}, 0) {
		t.Fatal("the hole stays: ", err)
	}
	checkChain(t, "on a node that joined late", late.View(), days, checkpointEvery)
}
