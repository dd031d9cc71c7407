package sqlite

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

func TestACopyHasNoDeletedValuesInFreePages(t *testing.T) {
	s := newStore(t, defaultSizes)
	s.exec(`CREATE TABLE old AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 3000)
		SELECT 'secret' || hex(zeroblob(1000)) FROM n`) // more than one trunk page lists
	s.exec("DROP TABLE old")
	s.exec("PRAGMA wal_checkpoint(TRUNCATE)")
	path := filepath.Join(t.TempDir(), "copy")
	_, err := s.CopyTo(t.Context(), path, nil)
	s.must(err)
	for file, want := range map[string]bool{s.Path(): true, path: false} {
		data, err := os.ReadFile(file)
		s.must(err)
		if got := bytes.Contains(data, []byte("secret")); got != want {
			t.Errorf("%s has deleted values: %v", file, got)
		}
	}
	_, err = inspect(t.Context(), path)
	s.must(err)
}
