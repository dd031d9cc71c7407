package core

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"signalbox/cmd/config"
	"signalbox/core/cluster/members"
	"signalbox/core/deliver/sinkset"
	"signalbox/deploy/dev/bubble"
	"signalbox/raftstore"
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

// unreadableLog is a log with which Raft cannot start.
type unreadableLog struct{ raft.LogStore }

func (unreadableLog) LastIndex() (uint64, error) { return 0, raftstore.ErrCorrupt }

// The process lives on to repair the log. The bubble fails the test if a goroutine of the failed start remains.
func TestAFailedStartLeavesNothingRunning(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cfg := config.Defaults[Config]()
		cfg.NodeID, cfg.DataDir = "n0", t.TempDir()
		n, err := New(cfg, Options{})
		if err != nil {
			t.Fatal(err)
		}
		n.WithoutSockets()
		n.WithStores(func(s raftstore.Stores) raftstore.Stores {
			s.Log = unreadableLog{s.Log}
			return s
		})

		if _, err := n.open(); !errors.Is(err, raftstore.ErrDamaged) {
			t.Fatalf("the start has ended with %v, want damage", err)
		}
		time.Sleep(time.Minute)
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
