package backup

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestDamagedHistoryFailsTheCheckButNotARestore(t *testing.T) {
	dir, b := t.TempDir(), new(bytes.Buffer)
	err := os.WriteFile(filepath.Join(dir, ReadingsFile), []byte("SBXHIST\x01half a block"), 0o600)
	if err := errors.Join(err, Write(b, About{Cluster: "1", Index: 9}, nil, dir, ReadingsFile)); err != nil {
		t.Fatal(err)
	}
	if _, err := Read(bytes.NewReader(b.Bytes()), ""); !errors.Is(err, errHistory) {
		t.Errorf("check: %v", err)
	}
	if _, err := Read(b, t.TempDir()); err != nil {
		t.Errorf("restore: %v", err)
	}
}
