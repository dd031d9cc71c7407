package core_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"signalbox/core"
	"signalbox/core/api"
	"signalbox/core/catalog"
	"signalbox/core/client/admin"
	"signalbox/raftstore/walstore"
)

// oneSnapshot are settings with which a node takes snapshots only when it is told to, and cuts its log there.
func oneSnapshot(cfg *core.Config) { cfg.SnapshotEntries, cfg.TrailingEntries = 1e9, 4 }

// fill makes a cluster with two snapshots on each node, a cut log, and 30 tables, and stops it.
func (c *cluster) fill() {
	c.t.Helper()
	for i := range 30 {
		text := fmt.Sprintf("-- %s\nCREATE TABLE t%d (x STRING);", strings.Repeat("x", 9000), i)
		c.poll("a table", func() bool { // on a busy machine another node may come to lead
			code, _ := c.change(c.leader(), catalog.Request{Files: []catalog.File{catalog.Text(fmt.Sprintf("%d.sql", i), text)}})
			return code == http.StatusOK
		})
		if i%10 == 9 && i < 29 {
			c.sameChain()
			for _, m := range c.members {
				if err := m.node.Snapshot(); err != nil {
					c.t.Fatal(err)
				}
			}
		}
	}
	for {
		c.sameChain()
		for _, m := range c.members {
			c.crash(m)
		}
		if c.lastEntryTwice() {
			return
		}
		c.startAll()
		c.allReady()
	}
}

// lastEntryTwice reports that no node alone has the last entry of the log. It may: the leader writes one while the others stop.
func (c *cluster) lastEntryTwice() bool {
	c.t.Helper()
	var last []uint64
	for _, m := range c.members {
		last = append(last, lastEntry(c.t, m))
	}
	slices.Sort(last)
	return len(last) < 2 || last[len(last)-1] == last[len(last)-2]
}

// lastEntry is the last index in the log of a stopped node.
func lastEntry(t testing.TB, m *member) uint64 {
	t.Helper()
	stores, err := walstore.Open(filepath.Join(m.cfg.DataDir, "raft"), walstore.Options{})
	if err != nil {
		t.Fatal(err)
	}
	n, err := stores.Log.LastIndex()
	if err := errors.Join(err, stores.Close()); err != nil {
		t.Fatal(err)
	}
	return n
}

// startAll starts all nodes at once: none answers before the others are there.
func (c *cluster) startAll() {
	for _, m := range c.members {
		c.launch(m)
	}
}

// allReady waits until all nodes are ready. If it gives up, it says what each of the others has answered last.
func (c *cluster) allReady() {
	c.t.Helper()
	var problems []string
	defer func() {
		for _, problem := range problems {
			c.t.Log(problem)
		}
	}()

	c.poll("all nodes to be ready", func() bool {
		problems = nil
		for _, m := range c.members {
			if err := m.readiness(); err != nil {
				problems = append(problems, fmt.Sprintf("%s is not ready: %v", m.cfg.NodeID, err))
			}
		}
		return len(problems) == 0
	})
}

// readiness returns nil if the node passes its readiness probe, and otherwise the reason.
func (m *member) readiness() error {
	res, err := m.asAdmin().Get("http://" + m.cfg.Listen + "/readyz")
	if err != nil {
		return err
	}
	defer res.Body.Close()

	text, err := io.ReadAll(res.Body)
	if res.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", res.Status, bytes.TrimSpace(text))
	}
	return err
}

// tables checks that every node has n tables.
func (c *cluster) tables(n int) {
	c.t.Helper()
	for _, m := range c.members {
		if a, err := c.query(m, "SELECT count(*) FROM `$declarations` WHERE kind = 'static'"); err != nil || fmt.Sprint(a.Rows) != fmt.Sprintf("[[%d]]", n) {
			c.t.Errorf("%s: %v %v", m.cfg.NodeID, a.Rows, err)
		}
	}
}

// TestRandomDamage damages files of all nodes: bytes change, files are cut or gone. As long as each thing is whole somewhere, the
// cluster comes back, and nobody does anything but start the nodes.
func TestRandomDamage(t *testing.T) {
	c := newCluster(t, 3, oneSnapshot)
	c.fill()
	image := t.TempDir()
	for _, m := range c.members {
		if err := os.CopyFS(filepath.Join(image, m.cfg.NodeID), os.DirFS(m.cfg.DataDir)); err != nil {
			t.Fatal(err)
		}
	}
	for seed := range uint64(damageSeeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 1))
			one := &cluster{t: t, members: c.members, shared: newPlace()}
			for _, m := range one.members {
				m.place = newPlace()
				if err := errors.Join(os.RemoveAll(m.cfg.DataDir), os.CopyFS(m.cfg.DataDir, os.DirFS(filepath.Join(image, m.cfg.NodeID)))); err != nil {
					t.Fatal(err)
				}
			}
			spoil(t, r, one.members)
			one.startAll()
			defer func() {
				for _, m := range one.members {
					one.stop(m)
				}
			}()
			one.allReady()
			one.tables(30)
			one.sameChain()
		})
	}
}

const damageSeeds = 12

// TestDamageWhereNobodyKnowsThePeers: a cluster has grown from one node, so no configuration names all members. They find what is
// whole all the same.
func TestDamageWhereNobodyKnowsThePeers(t *testing.T) {
	c := newCluster(t, 1, oneSnapshot)
	first := c.leader()
	for _, name := range []string{"n1", "n2"} {
		m := c.member(name)
		m.cfg.Peers = peers(first, m)
		c.start(m)
		c.poll("it to be let in", func() bool {
			return admin.New(first.cfg.Listen).ChangeMembers(t.Context(), api.MemberChange{Do: api.AddMember, Node: name, Address: m.cfg.Listen}) == nil
		})
	}
	c.voters(first, "n0", "n1", "n2")
	c.fill()
	for k, m := range c.members {
		spoilEntry(t, m.cfg.DataDir, k)
	}
	c.startAll()
	c.allReady()
	c.tables(30)
}

// spoil leaves one copy of everything: entries are spoiled at different places, or not at all on one node; of the files that a
// node has twice one is left. One node may have lost its whole disk, or does not know its vote any more.
func spoil(t *testing.T, r *rand.Rand, members []*member) {
	t.Helper()
	thirds, good, lost := r.IntN(2) == 0, r.IntN(len(members)), r.IntN(3*len(members))
	if next := (good + 1) % len(members); lastEntry(t, members[good]) < lastEntry(t, members[next]) {
		good = next // the node that stopped first may lack the last entry
	}
	for k, m := range members {
		dir := filepath.Join(m.cfg.DataDir, "raft")
		if k == lost && k != good {
			gone := []string{dir, filepath.Join(dir, "promise*"), filepath.Join(dir, "node*")}[r.IntN(3)]
			t.Logf("%s: gone", gone)
			all, err := filepath.Glob(gone)
			for _, path := range all {
				err = errors.Join(err, os.RemoveAll(path))
			}
			if err != nil {
				t.Fatal(err)
			}
			continue
		}
		if thirds {
			spoilEntry(t, m.cfg.DataDir, k)
		}
		var files []string
		err := filepath.WalkDir(m.cfg.DataDir, func(path string, d fs.DirEntry, err error) error {
			if err == nil && !d.IsDir() {
				files = append(files, path)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{"promise", "node", "log/segments"} {
			if r.IntN(2) == 0 {
				hurt(t, r, filepath.Join(dir, name+[]string{"", ".copy"}[r.IntN(2)]))
			}
		}
		for _, f := range files {
			name := strings.TrimPrefix(f, dir+"/")
			switch {
			case strings.HasPrefix(name, "promise"), strings.HasPrefix(name, "node"), strings.HasPrefix(name, "log/segments"):
			case strings.HasSuffix(name, ".wal"), strings.HasPrefix(name, "snapshots"):
				if !thirds && k != good && r.IntN(2) == 0 {
					hurt(t, r, f)
				}
			case r.IntN(3) == 0:
				hurt(t, r, f)
			}
		}
	}
}

// hurt changes some bits of a file, cuts it, or removes it.
func hurt(t *testing.T, r *rand.Rand, path string) {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	how := r.IntN(3)
	switch {
	case how == 0:
		err = os.Remove(path)
	case how == 1 || len(b) == 0:
		err = os.WriteFile(path, b[:r.IntN(len(b)+1)], 0o600)
	default:
		for range 1 + r.IntN(20) {
			b[r.IntN(len(b))] ^= 1 << r.IntN(8)
		}
		err = os.WriteFile(path, b, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%s: %s", path, []string{"gone", "cut", "other bits"}[how])
}

// TestAnEntryThatIsLostEverywhere: nobody has an entry any more. The nodes say so, and what they say to do works.
func TestAnEntryThatIsLostEverywhere(t *testing.T) {
	for _, n := range []int{1, 3} {
		t.Run(fmt.Sprint(n, " nodes"), func(t *testing.T) {
			c := newCluster(t, n, oneSnapshot)
			c.fill()
			for _, m := range c.members {
				spoilTable(t, m.cfg.DataDir, 25)
			}
			c.startAll()
			for _, m := range c.members {
				var said string
				if n == 1 {
					said = (<-m.done).Error()
					m.cancel = nil
				} else {
					c.poll("it to say what is lost", func() bool {
						said = c.says(m)
						return strings.Contains(said, "damaged on every node")
					})
				}
				_, after, _ := strings.Cut(said, "`generation: ")
				if _, err := fmt.Sscan(after, &m.cfg.Generation); err != nil {
					t.Fatalf("%q names no cure: %v", said, err)
				}
			}
			for _, m := range c.members {
				c.stop(m)
			}
			c.startAll()
			c.allReady()
			c.tables(25) // t0 to t24
			c.sameChain()
		})
	}
}

// says is what a node answers an admin.
func (c *cluster) says(m *member) string {
	res, err := m.asAdmin().Get("http://" + m.cfg.Listen + "/v1/status")
	if err != nil {
		return ""
	}
	defer res.Body.Close()
	b, _ := io.ReadAll(res.Body) // half of it is no answer
	return string(b)
}

// spoilTable changes a byte of the entry that made a table.
func spoilTable(t *testing.T, dir string, k int) {
	t.Helper()
	files, _ := filepath.Glob(filepath.Join(dir, "raft", "log", "*.wal"))
	for _, f := range files {
		b, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		if at := bytes.Index(b, fmt.Appendf(nil, "CREATE TABLE t%d ", k)); at >= 0 {
			flip(t, f, func([]byte) int { return at })
			return
		}
	}
	t.Fatalf("no entry about t%d in %q", k, files)
}

// spoilEntry changes a byte of an entry in the k-th sixth of the log. The newest half stays: the node that stopped first may lack some of it.
func spoilEntry(t *testing.T, dir string, k int) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "raft", "log", "*.wal"))
	if err != nil {
		t.Fatal(err)
	}
	files = slices.DeleteFunc(files, func(file string) bool { // in a segment that has just begun, all sixths are one entry
		b, err := os.ReadFile(file)
		return err == nil && bytes.Count(b, []byte("SBXENTRY")) < 12
	})
	if len(files) == 0 {
		t.Fatal("no segment of the log has twelve entries")
	}
	flip(t, files[len(files)-1], func(b []byte) int {
		n, at := bytes.Count(b, []byte("SBXENTRY")), 0
		for range 1 + n*(2*k+1)/12 {
			if next := bytes.Index(b[at+1:], []byte("SBXENTRY")); next >= 0 {
				at += 1 + next
			}
		}
		return at + 24
	})
}

func flip(t *testing.T, file string, at func(b []byte) int) {
	t.Helper()
	b, err := os.ReadFile(file)
	if err == nil {
		b[at(b)] ^= 4
		err = errors.Join(err, os.WriteFile(file, b, 0o600))
	}
	if err != nil {
		t.Fatal(err)
	}
}

// A node that computes something else than the others gets their state and their results, and nobody does anything.
// renewedSink can begin anew, as SQLite's can.
type renewedSink struct{ copySink }

func (s *renewedSink) Missing() string { return "" }

func (s *renewedSink) Renew(string) error {
	s.place.mu.Lock()
	defer s.place.mu.Unlock()
	clear(s.place.rows)
	s.place.upTo = 0
	return nil
}
