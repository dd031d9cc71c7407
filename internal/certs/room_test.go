package certs

import (
	"os"
	"path/filepath"
	"testing"
)

// Before Write there is no file under its name, and nothing is left when it does not come to that.
func TestReserve(t *testing.T) {
	for _, written := range []bool{false, true} {
		dir := filepath.Join(t.TempDir(), "new", Folder)
		r, err := Reserve(dir, CAFile, AgentFile)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := os.Stat(filepath.Join(dir, AgentFile)); err == nil {
			t.Error("there is a file before it was written")
		}
		if written {
			if err := r.Write([]byte("ca"), []byte("agent")); err != nil {
				t.Fatal(err)
			}
		}
		r.Close()
		left, _ := os.ReadDir(dir)
		if text, _ := os.ReadFile(filepath.Join(dir, AgentFile)); written && (string(text) != "agent" || len(left) != 2) || !written && left != nil {
			t.Errorf("written %v: the file has %q, in the folder are %v", written, text, left)
		}
	}
}
