package sqlite

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/zeebo/xxh3"

	"signalbox/engine/column"
	"signalbox/sinks"
)

// The test is not parallel, because temp_store_directory applies to the whole process.
func TestScatteredRowsNeedNoTemporaryFile(t *testing.T) {
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	s, temp := openTest(t, Options{Path: filepath.Join(t.TempDir(), "db")}), t.TempDir()
	must(s.db.Exec("PRAGMA temp_store_directory = '" + temp + "'"))
	defer func() { must(s.db.Exec("PRAGMA temp_store_directory = ''")) }()
	events, err := syscall.InotifyInit1(syscall.IN_NONBLOCK)
	must(nil, err)
	defer syscall.Close(events)
	must(syscall.InotifyAddWatch(events, temp, syscall.IN_MODIFY))
	schema := &column.Schema{Time: -1, Fields: []column.Field{{Name: "note", Type: column.Of(column.String)}}}
	for i, rows := range []int{2000, 100} {
		b := sinks.Batch{Index: uint64(i + 1), Table: sinks.Table{Name: "latest", Schema: schema}}
		b.Rows = column.NewBatch(schema, rows)
		for n := range rows {
			b.Rows.AppendRow(column.Str(strings.Repeat(fmt.Sprint(i), 500)))
			b.IDs = append(b.IDs, xxh3.HashString128(fmt.Sprint(n)).Bytes())
			b.Revisions = append(b.Revisions, uint32(i+1))
		}
		must(nil, s.Write(t.Context(), []sinks.Batch{b}, b.Index))
	}
	if _, err := syscall.Read(events, make([]byte, 4096)); !errors.Is(err, syscall.EAGAIN) {
		t.Errorf("SQLite has written a temporary file (%v)", err)
	}
	store := -1
	if err := s.db.QueryRow("PRAGMA temp_store").Scan(&store); err != nil || store != 0 {
		t.Errorf("temp_store is %d after a write, so large sorts would stay in memory (%v)", store, err)
	}
}
