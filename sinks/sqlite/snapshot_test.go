package sqlite

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"signalbox/sinks"
)

func TestASnapshotIgnoresLaterWrites(t *testing.T) {
	s := openTest(t, Options{Path: filled(t)})
	index := uint64(5000)
	write := func() {
		index++
		if err := s.Write(t.Context(), []sinks.Batch{counterBatch(counterTable(), index, 1)}, index); err != nil {
			t.Fatal(err)
		}
	}
	write() // only in the write-ahead log
	v, err := s.Snapshot(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer v.Close()
	file := make([]byte, v.Size())
	for _, part := range [][]byte{file[:100], file[100:]} {
		write()
		if _, err := s.db.Exec("PRAGMA wal_checkpoint(PASSIVE)"); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadFull(v, part); err != nil {
			t.Fatal(err)
		}
	}
	if n, err := v.Read(make([]byte, 1)); n != 0 || err != io.EOF {
		t.Errorf("beyond its size: %d bytes, %v", n, err)
	}
	path := filepath.Join(t.TempDir(), "copy")
	if err := os.WriteFile(path, file, 0o600); err != nil {
		t.Fatal(err)
	}
	if upTo, err := inspect(t.Context(), path); err != nil || upTo != 5001 || v.Cursor() != 5001 {
		t.Errorf("the copy is at %d, the snapshot at %d: %v", upTo, v.Cursor(), err)
	}
}
