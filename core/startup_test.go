package core

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"signalbox/core/cluster/members"
	"signalbox/core/deliver/sinkset"
	"signalbox/deploy/dev/bubble"
	"signalbox/sinks/sqlite"
)

func TestRequestsWaitForANodeThatLoads(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		gate, answer := newStartupGate(), httptest.NewRecorder()
		time.AfterFunc(time.Hour, func() { gate.open(http.RedirectHandler("/", http.StatusFound)) })
		gate.ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "/v1/status", nil))
		if answer.Code != http.StatusFound {
			t.Errorf("the request did not reach the API: %d %s", answer.Code, answer.Body)
		}
	})
}

func TestOneEmptiedVolumeMakesANodeIncomplete(t *testing.T) {
	for _, lost := range []string{"nothing", "history/manifest", "results.db"} {
		dir := t.TempDir()
		in := func(name string) string { return filepath.Join(dir, name) }
		err := errors.Join(os.Mkdir(in("raft"), 0o700), os.MkdirAll(in("history/lost+found"), 0o700),
			os.WriteFile(in("history/manifest"), []byte("x"), 0o600), os.WriteFile(in("results.db"), []byte("x"), 0o600),
			os.RemoveAll(in(lost)))
		results, openErr := sqlite.OpenUnloaded(sqlite.Options{Path: in("results.db")})
		if err := errors.Join(err, openErr); err != nil {
			t.Fatal(err)
		}
		n := Node{cfg: Config{DataDir: dir, History: History{Keep: time.Hour}}, sinks: sinkset.Resolve(results)}
		var p parts
		err = errors.Join(n.markIncomplete(&p, members.Identity{Cluster: "c"}), results.Close())
		if err != nil || p.incomplete.Load() != (lost != "nothing") {
			t.Errorf("lost %s: incomplete is %t, %v", lost, p.incomplete.Load(), err)
		}
	}
}
