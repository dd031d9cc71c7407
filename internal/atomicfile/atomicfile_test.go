package atomicfile_test

import (
	"os"
	"path/filepath"
	"testing"

	"signalbox/internal/atomicfile"
)

// TestReplace holds the promise: until Commit the old text is there, and nothing is left beside it.
func TestReplace(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "a.yaml")
	expect := func(text string, mode os.FileMode) {
		t.Helper()
		have, err := os.ReadFile(path)
		if err != nil || string(have) != text {
			t.Errorf("read %q, %v; want %q", have, err, text)
		}
		if st, err := os.Stat(path); err != nil || st.Mode() != mode {
			t.Errorf("mode %v, %v; want %v", st.Mode(), err, mode)
		}
	}
	if err := atomicfile.Write(path, []byte("old"), 0o644); err != nil {
		t.Fatal(err)
	}
	expect("old", 0o644)
	f, err := atomicfile.Create(path, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteString("half"); err != nil {
		t.Fatal(err)
	}
	expect("old", 0o644)
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	expect("old", 0o644)
	if err := atomicfile.Write(path, []byte("new"), 0o600); err != nil {
		t.Fatal(err)
	}
	expect("new", 0o600)
	if err := atomicfile.Write(filepath.Join(dir, "missing", "b"), nil, 0o600); err == nil {
		t.Error("wrote into a folder that is not there")
	}
	left, err := os.ReadDir(dir)
	if err != nil || len(left) != 1 {
		t.Errorf("left in the folder: %v, %v", left, err)
	}
}
