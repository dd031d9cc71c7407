package core_test

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"signalbox/core"
	"signalbox/core/client/admin"
	"signalbox/sinks"
)

// backup asks a node for a backup.
func (c *cluster) backup(m *member) []byte {
	c.t.Helper()
	_, body, err := admin.New(m.cfg.Listen).Backup(c.t.Context())
	if err != nil {
		c.t.Fatal(err)
	}
	defer body.Close()
	all, err := io.ReadAll(body)
	if err != nil {
		c.t.Fatal(err)
	}
	return all
}

// withDatabases gives each node a sink whose content is in a backup, as SQLite's is.
func (c *cluster) withDatabases() {
	c.withSinks = func(m *member) []sinks.Sink {
		return []sinks.Sink{&copySink{memorySink{scope: sinks.EveryNode, own: true, place: m.place}}}
	}
}

// All machines are lost. A backup becomes a cluster of other machines, with other names: of one, of three that all got the backup,
// of three of which one got it. Then it is restored on a machine of a cluster that lives, and changes nothing there.
func TestABackupBecomesAClusterOfOtherMachines(t *testing.T) {
	c := newCluster(t, 0, nil)
	c.withDatabases()
	old := []*member{c.member("n0"), c.member("n1"), c.member("n2")}
	for _, m := range old {
		m.cfg.Peers = peers(old...)
		c.start(m)
	}
	c.apply(old[0], "pipeline.sql", pipeline)
	a := &agent{t: t, name: "bus1", install: [16]byte{1}, addrs: c.addrs()}
	c.send100(a)
	lead := c.leader()
	saved := c.backup(lead)
	was, err := c.status(lead)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range old {
		c.stop(m)
	}
	for _, names := range [][]string{{"alone"}, {"p", "q"}, {"r", "s", "t"}, {"x", "y", "z"}} {
		c.members = nil
		for _, name := range names {
			c.member(name)
		}
		now := slices.Clone(c.members)
		first := now[len(now)-1] // not the one that would begin an empty cluster
		if about, err := core.Restore(bytes.NewReader(saved), first.cfg.DataDir); err != nil || about.Cluster != was.Cluster {
			t.Fatalf("%+v, %v", about, err)
		}
		if names[0] == "r" {
			for _, m := range now[:2] {
				if _, err := core.Restore(bytes.NewReader(saved), m.cfg.DataDir); err != nil {
					t.Fatal(err)
				}
			}
		}
		for _, m := range now {
			m.cfg.Peers = peers(now...)
			c.start(m)
		}
		c.voters(first, names...)
		if s, err := c.status(first); err != nil || s.Cluster == was.Cluster || s.Readings.Applied != 100 || s.Index <= was.Index {
			t.Errorf("%v: it was cluster %s and is %s with %+v, %v", names, was.Cluster, s.Cluster, s.Readings, err)
		}
		a.addrs = c.addrs()
		c.send100(a) // it continues: what it had sent is known
		a.bodies, a.acked = a.bodies[:1], 1
		c.sameChain()
		if _, err := core.Restore(bytes.NewReader(saved), first.cfg.DataDir); err == nil || !strings.Contains(err.Error(), "never overwrites") {
			t.Errorf("a folder with data was taken: %v", err)
		}
		for _, m := range now {
			if names[0] != "x" {
				c.stop(m)
			}
		}
	}
	lost := c.members[0]
	c.stop(lost)
	if err := os.RemoveAll(lost.cfg.DataDir); err != nil {
		t.Fatal(err)
	}
	if _, err := core.Restore(bytes.NewReader(saved), lost.cfg.DataDir); err != nil {
		t.Fatal(err)
	}
	c.start(lost)
	c.voters(c.members[1], "x", "y", "z")
	c.poll("it has what the others have", func() bool { s, err := c.status(lost); return err == nil && s.Readings.Applied == 200 })
	c.sameChain()
}

// The node that leads makes backups by itself, and every node says when.
func TestBackupsAreMadeByThemselves(t *testing.T) {
	to := filepath.Join(t.TempDir(), "backups")
	c := newCluster(t, 3, func(cfg *core.Config) { cfg.Backup.To = to })
	c.apply(c.members[0], "pipeline.sql", pipeline)
	c.send100(&agent{t: t, name: "bus1", install: [16]byte{1}, addrs: c.addrs()})
	for _, m := range c.members {
		c.poll("the backup in the status of "+m.cfg.NodeID, func() bool {
			s, err := c.status(m)
			return err == nil && s.Backup != nil && s.Backup.Kept == 1 && s.Backup.Last != "" && s.Backup.Error == ""
		})
	}
	left, err := filepath.Glob(to + "/*")
	if err != nil || len(left) != 1 {
		t.Errorf("%q, %v", left, err)
	}
}

// The machine stopped while a backup was restored. The node does not begin an empty cluster there, and the same command works again.
func TestAnInterruptedRestore(t *testing.T) {
	c := newCluster(t, 1, nil)
	c.apply(c.members[0], "pipeline.sql", pipeline)
	saved := c.backup(c.members[0])
	m := c.member("new")
	if _, err := core.Restore(bytes.NewReader(saved[:len(saved)/2]), m.cfg.DataDir); err == nil {
		t.Fatal("half a backup was restored")
	}
	if left, err := os.ReadDir(m.cfg.DataDir); err != nil || len(left) > 0 {
		t.Errorf("it left %v, %v", left, err)
	}
	for _, name := range []string{"restore.partial/state", "results.db"} { // as after a power cut
		path := filepath.Join(m.cfg.DataDir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, saved[:100], 0o600); err != nil {
			t.Fatal(err)
		}
	}
	n, err := core.New(m.cfg, core.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if err := n.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "run signalbox restore again") {
		t.Errorf("the node started: %v", err)
	}
	if _, err := core.Restore(bytes.NewReader(saved), m.cfg.DataDir); err != nil {
		t.Fatal(err)
	}
	c.start(m)
	c.voters(m, "new")
}
