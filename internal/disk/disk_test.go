package disk

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestDisk(t *testing.T) {
	dir := t.TempDir()
	free, size, err := Room(dir)
	if err != nil || free == 0 || size < free {
		t.Errorf("free %d of %d, %v", free, size, err)
	}
	if _, _, err := Room(filepath.Join(dir, "nothing")); err == nil {
		t.Error("a folder that is not there has room")
	}
	path := filepath.Join(dir, "file")
	if err := os.WriteFile(path, bytes.Repeat([]byte("x"), 100_000), 0o600); err != nil {
		t.Fatal(err)
	}
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	if uid, gid, ok := Owner(info); ok && (uid != os.Getuid() || gid != os.Getgid()) {
		t.Errorf("the file belongs to %d:%d", uid, gid)
	}
	first, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	second, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer second.Close()
	if err := Lock(first); err != nil {
		t.Fatal(err)
	}
	if err := Lock(second); !errors.Is(err, ErrInUse) {
		t.Errorf("locked twice: %v", err)
	}
	first.Close()
	if err := Lock(second); err != nil {
		t.Errorf("closing does not unlock: %v", err)
	}
}
