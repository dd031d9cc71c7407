package up

import (
	"os"
	"testing"
)

func TestATerminalIsNotTheJournal(t *testing.T) {
	t.Setenv("JOURNAL_STREAM", "8:12345")
	for path, want := range map[string]bool{os.DevNull: true, "/dev/ptmx": false} {
		out, err := os.OpenFile(path, os.O_RDWR, 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := mayReachJournal(out); got != want {
			t.Errorf("%s: %v, want %v", path, got, want)
		}
		out.Close()
	}
}
