package rescue

import (
	"os"
	"path/filepath"
	"testing"

	"signalbox/core/history"
)

// The cleanup after an interrupted restore removes the readings of the backup, and keeps those that were there before.
func TestInterruptedRestoreKeepsEarlierHistory(t *testing.T) {
	interrupted := func(readings ...string) string {
		dir := t.TempDir()
		for _, name := range []string{partialDir, HistoryDir} {
			if err := os.Mkdir(filepath.Join(dir, name), 0o700); err != nil {
				t.Fatal(err)
			}
		}
		for _, name := range readings {
			if err := os.WriteFile(filepath.Join(dir, HistoryDir, name), []byte("readings"), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if err := DropInterrupted(dir); err != nil {
			t.Fatal(err)
		}
		return dir
	}

	left, err := os.ReadDir(filepath.Join(interrupted(history.SavedAs, "earlier"), HistoryDir))
	if err != nil || len(left) != 1 || left[0].Name() != "earlier" {
		t.Errorf("the history has %v, %v, want only the earlier file", left, err)
	}
	if HasData(interrupted(history.SavedAs)) {
		t.Error("a folder that had only the readings of the backup still has data")
	}
}
