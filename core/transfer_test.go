package core_test

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"signalbox/sinks"
)

// slowCopySink gives a first copy that the outbox has left behind, as after hours on a slow link.
type slowCopySink struct {
	copySink
	copies *atomic.Int32
}

func (s *slowCopySink) CopyTo(ctx context.Context, path string, at func() error) (uint64, error) {
	if s.copies.Add(1) == 1 {
		return 1, os.WriteFile(path, []byte(`{"UpTo": 1}`), 0o600)
	}
	return s.copySink.CopyTo(ctx, path, at)
}

func TestAnOutdatedCopyIsRefreshedBeforeItIsInstalled(t *testing.T) {
	var copies atomic.Int32
	c := &cluster{t: t, tune: oneSnapshot, withSinks: func(m *member) []sinks.Sink {
		return []sinks.Sink{&slowCopySink{copySink{memorySink{scope: sinks.EveryNode, own: true, place: m.place}}, &copies}}
	}}
	c.begin(3)
	m := c.members[2]
	c.apply(m, "p.sql", "CREATE STREAM bus (time TIMESTAMP); CREATE STREAMING TABLE each AS SELECT * FROM STREAM bus;")
	c.send100(&agent{t: t, name: "bus1", install: [16]byte{1}, addrs: c.addrs()})
	c.poll("an empty outbox", func() bool {
		s, err := c.status(m)
		return err == nil && s.Readings.Applied == 100 && s.Outbox.Records == 0
	})
	if err := m.node.Snapshot(); err != nil {
		t.Fatal(err)
	}
	c.stop(m)
	m.place = newPlace()
	c.start(m)
	c.poll("the copy", func() bool {
		n := c.node(m, "n2")
		return n.Ready && !n.Data.Copying()
	})
	if rows := m.place.count("each"); rows != 100 || copies.Load() < 2 {
		t.Errorf("%d rows after %d copies", rows, copies.Load())
	}
}

// Otherwise the replacement of a dead node would wait for that node.
func TestHistoryThatOnlyADeadNodeHasIsNotAwaited(t *testing.T) {
	c := withHistory(t, 3, "CREATE STREAM bus (time TIMESTAMP);")
	for _, m := range c.members {
		c.stop(m)
	}
	for _, m := range c.members[:2] {
		if err := os.RemoveAll(filepath.Join(m.cfg.DataDir, "history")); err != nil {
			t.Fatal(err)
		}
		c.start(m)
	}
	c.poll("the hole to be reported", func() bool {
		n := c.node(c.members[0], "n1") // released CLIs wait for Ready
		return n.Ready && n.Data.HistoryUnreachable > 0 && strings.Contains(n.Problem, "unreachable member (n2)")
	})
	emptied := c.members[1]
	for range 2 { // it is not ready without that history, also after a restart
		c.probe(emptied, "/readyz", http.StatusServiceUnavailable, "unreachable member (n2)")
		c.stop(emptied)
		c.start(emptied)
	}
	c.start(c.members[2])
	c.probe(emptied, "/readyz", http.StatusOK, "ready")
	if a, err := c.query(emptied, "SELECT count(*) FROM bus"); err != nil || fmt.Sprint(a.Rows) != "[[1000]]" {
		t.Errorf("ready with %v, %v", a.Rows, err)
	}
}

func TestStatusWarnsOfAQuotaThatCutsRetentionShort(t *testing.T) {
	c := withHistory(t, 1, "CREATE STREAM bus (time TIMESTAMP);")
	m := c.members[0]
	c.stop(m)
	m.cfg.History.Bytes = 100
	m.cfg.History.Keep = 10 * 24 * time.Hour
	c.start(m)
	if s, err := c.status(m); !strings.Contains(fmt.Sprint(s.Notices), "instead of 10 days") {
		t.Errorf("%q, %v", s.Notices, err)
	}
}
