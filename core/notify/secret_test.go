package notify_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"signalbox/core/notify"
	"signalbox/deploy/dev/bubble"
	"signalbox/engine/alert"
)

func TestMissingSecretIsReportedUntilEitherFolderHasIt(t *testing.T) {
	own, mounted := t.TempDir(), t.TempDir()
	t.Setenv("SIGNALBOX_SECRETS_DIR", mounted)
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, "[{name: boss, url: 'file:hook'}]")
		n := notify.New(notify.Options{State: w, Leadership: w, Ack: w.ack, Secrets: own, Transport: w})
		go n.Run(t.Context())
		expectError := func(want string) {
			t.Helper()
			time.Sleep(time.Minute)
			if got := n.Status()[0].Error; !strings.Contains(got, want) || want == "" && got != "" {
				t.Errorf("error %q, want %q", got, want)
			}
		}
		for name, dir := range map[string]string{"own": own, "mounted": mounted} { // unordered: each by itself
			expectError(filepath.Join(mounted, "hook"))
			w.turns(alert.Firing, name)
			expectError("can't be read")
			path := filepath.Join(dir, "hook")
			if err := os.WriteFile(path, []byte("https://hook/"), 0o600); err != nil {
				t.Fatal(err)
			}
			expectError("")
			w.expect("TooWarm: " + name)
			if err := os.Remove(path); err != nil {
				t.Fatal(err)
			}
		}
	})
}
