package peercopy

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"signalbox/core/cluster/diskroom"
)

// A process that was killed while it made or fetched a copy of a database leaves it behind.
func TestCopiesOfAKilledProcessAreRemoved(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"copy-123/copy", "copy-77", "copy-of-mine/x", "results.db"} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte("x"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	DropStaged(dir)
	for name, want := range map[string]bool{"copy-123": false, "copy-77": false, "copy-of-mine": true, "results.db": true} {
		if _, err := os.Stat(filepath.Join(dir, name)); (err == nil) != want {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestACopyThatDoesNotFitIsRefusedBeforeItsFirstByte(t *testing.T) {
	d := download{path: filepath.Join(t.TempDir(), "results.db.partial")}
	for _, method := range []string{http.MethodPost, http.MethodGet} {
		res := &http.Response{StatusCode: http.StatusOK, Request: &http.Request{Method: method},
			ContentLength: 1e18, Header: http.Header{snapshotHeader: {"1000000000000000000 7"}}}
		if err := d.receive(res, nil, nil); !errors.Is(err, diskroom.ErrNoRoom) {
			t.Errorf("%s: %v", method, err)
		}
	}
}
