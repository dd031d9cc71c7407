package core_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/core/client/admin"
	"signalbox/sinks"
	"signalbox/sinks/sqlite"
)

const copyPipeline = pipeline + "CREATE STREAMING TABLE copy AS SELECT time, bus, passengers FROM STREAM bus"

type resendableSink struct{ leaderSink }

func (*resendableSink) TakesResent() bool { return true }

func openStore(t *testing.T, m *member) sinks.Store {
	results, err := sqlite.Open(sqlite.Options{Path: filepath.Join(m.cfg.DataDir, "results.db"), Retention: -1})
	if err != nil {
		t.Fatal(err)
	}
	return results
}

// databaseCluster has results.db, and on some nodes a database that the leader writes.
func databaseCluster(t *testing.T, n int, hasDatabase func(*member) bool) *cluster {
	c := &cluster{t: t, shared: newPlace()}
	c.withSinks = func(m *member) []sinks.Sink {
		results := openStore(t, m)
		if !hasDatabase(m) {
			return []sinks.Sink{results}
		}
		return []sinks.Sink{results, &resendableSink{leaderSink{memorySink{scope: sinks.Leader, place: c.shared}}}}
	}
	c.begin(n)
	return c
}

func (c *cluster) awaitNotice(m *member, text string, shown bool) {
	c.t.Helper()
	c.poll("the notice "+text, func() bool {
		s, err := admin.New(m.cfg.Listen).Status(c.t.Context())
		hasText := func(n string) bool { return strings.Contains(n, text) }
		return err == nil && slices.ContainsFunc(s.Notices, hasText) == shown
	})
}

func TestANewDatabaseIsFilled(t *testing.T) {
	configured := false
	c := databaseCluster(t, 1, func(*member) bool { return configured })
	m := c.leader()
	c.apply(m, "p.sql", copyPipeline)
	c.apply(m, "r.yaml", "groups: [{name: g, rules: [{alert: Any, from: bus, by: [bus], expr: passengers >= 0}]}]")
	a := &agent{t: t, name: "bus1", install: [16]byte{1}, addrs: c.addrs()}
	a.seal("bus", 10, time.Now().UnixMilli()-10)
	if err := a.run(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.stop(m)
	configured = true
	c.start(m)
	c.shared.until(t, "rows and past alerts", func() bool {
		rows := c.shared.count("copy")
		c.shared.mu.Lock()
		defer c.shared.mu.Unlock()
		return rows == 10 && len(c.shared.alerts) > 0
	})
	c.poll("the end of the gap", func() bool {
		s, err := c.status(m)
		return err == nil && len(s.SinkGaps) == 0
	})
}

func TestEveryNodeReportsASinkThatTheLeaderLacks(t *testing.T) {
	var only *member
	c := databaseCluster(t, 3, func(m *member) bool { return m == only })
	leader := c.leader()
	c.apply(leader, "p.sql", copyPipeline)
	only = c.members[(slices.Index(c.members, leader)+1)%3]
	other, restarted := c.members[(slices.Index(c.members, leader)+2)%3], only
	c.stop(restarted)
	c.start(restarted)
	c.awaitNotice(other, "The leader sink gets no results", true)
	only = nil
	c.stop(restarted)
	c.start(restarted)
	c.awaitNotice(other, "leader sink", false)
}
