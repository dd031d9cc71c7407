package catalog

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"signalbox/core/fsm"
	"signalbox/deploy/dev/bubble"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/internal/errcode"
	"signalbox/raftstore"
	"signalbox/sinks"
)

// follower is a node that applies an entry some time after the leader answered for it.
type follower struct {
	State // for what these tests do not ask

	begun time.Time
	lag   time.Duration
}

func (f *follower) Plan(ddl.Change) (*engine.Plan, error) { return nil, errors.New("nothing runs") }
func (f *follower) Tables() []engine.TableInfo            { return nil }
func (f *follower) Readers(string) []string               { return nil }
func (f *follower) Chain() (index, hash uint64) {
	if time.Since(f.begun) < f.lag {
		return 6, 0
	}
	return 7, 0
}

func (f *follower) Submit(context.Context, fsm.Item) (fsm.Result, error) {
	return fsm.Result{Verdict: fsm.Applied, Index: 7}, nil
}

// TestFollowerReadsItsOwnWrites: what was applied through a follower is there when it answers.
func TestFollowerReadsItsOwnWrites(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := &follower{begun: time.Now(), lag: time.Second}
		c := Catalog{State: f, Submit: f}
		if _, err := c.submit(t.Context(), fsm.TickItem()); err != nil {
			t.Fatal(err)
		}
		if at, _ := f.Chain(); at < 7 {
			t.Fatalf("answered at entry %d, before entry 7 was applied here", at)
		}
	})
}

func TestFollowerThatStaysBehindSaysSo(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := &follower{begun: time.Now(), lag: time.Hour}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		c := Catalog{State: f, Submit: f}
		if r, err := c.submit(ctx, fsm.TickItem()); err == nil || r.Index != 7 {
			t.Fatalf("got %+v, %v; want the index and an error", r, err)
		}
	})
}

// cluster is a state machine whose log is this process.
type cluster struct {
	*fsm.Machine
	t      *testing.T
	index  uint64
	before func() // called once, before the next item is applied
	chunks int    // of static tables
}

func newCluster(t *testing.T) (*cluster, *Catalog) {
	m, err := fsm.New(fsm.Options{Engine: engine.DefaultOptions()})
	if err != nil {
		t.Fatal(err)
	}
	c := &cluster{Machine: m, t: t}
	return c, &Catalog{State: c, Submit: c}
}

func (c *cluster) Submit(_ context.Context, it fsm.Item) (fsm.Result, error) {
	if f := c.before; f != nil {
		c.before = nil
		f()
	}
	if it.Kind == fsm.ItemChunk {
		c.chunks++
	}
	c.index++
	res, ok := c.Apply(raftstore.Entry{Index: c.index, Term: 1, Data: fsm.EncodeEntry(nil, fsm.Header{Clock: 1_700_000_000_000_000}, []fsm.Item{it})}).([]fsm.Result)
	if !ok {
		c.t.Fatal("the machine stopped")
	}
	return res[0], nil
}

const bus = "CREATE STREAM bus (time TIMESTAMP, bus STRING, type STRING, passengers BIGINT);\n"

// TestRowsComeWithTheirTable: a static table, its rows and what reads them are one change, in any order.
func TestRowsComeWithTheirTable(t *testing.T) {
	c, cat := newCluster(t)
	files := []File{
		Text("types.csv", "type,seats\nlong,90\n"),
		Text("load.sql", "CREATE STREAMING TABLE load AS SELECT time, bus, passengers / seats AS load FROM STREAM bus JOIN types ON bus.type = types.type;"),
		Text("schema.sql", bus+"CREATE TABLE types (type STRING, seats BIGINT);"),
	}
	a, err := cat.Apply(t.Context(), Request{Files: files})
	if err != nil || len(a.Steps) != 3 || a.Index != c.index {
		t.Fatalf("%+v %v", a, err)
	}
	entries := c.index
	if a, err = cat.Apply(t.Context(), Request{Files: files}); err != nil || a.Index != 0 || c.index != entries {
		t.Errorf("the same again: %+v %v", a, err)
	}
	files[0] = Text("types.csv", "type,seats\nlong,90\nshort,40\n")
	if a, err = cat.Apply(t.Context(), Request{Files: files[:1], DryRun: true}); err != nil || a.Index != 0 || a.Steps[0].Reason != "2 rows instead of 1" {
		t.Errorf("new rows, dry: %+v %v", a, err)
	}
	if a, err = cat.Apply(t.Context(), Request{Files: files[:1]}); err != nil || a.Index == 0 {
		t.Errorf("new rows: %+v %v", a, err)
	}
}

// TestSomebodyElseAtTheSameTime: a plan that was made on other declarations changes nothing and is made anew, unless
// somebody was shown it.
func TestSomebodyElseAtTheSameTime(t *testing.T) {
	c, cat := newCluster(t)
	other := func() {
		if _, err := cat.Apply(t.Context(), Request{Files: []File{Text("other.sql", "CREATE STREAM tram"+string(rune('a'+c.index))+" (time TIMESTAMP)")}}); err != nil {
			t.Error(err)
		}
	}
	c.before = other
	a, err := cat.Apply(t.Context(), Request{Files: []File{Text("a.sql", bus)}})
	if err != nil || a.Version != 2 {
		t.Fatalf("%+v %v", a, err)
	}
	c.before = other
	if a, err = cat.Apply(t.Context(), Request{Files: []File{Text("b.sql", "CREATE TABLE types (type STRING, seats BIGINT)"), Text("types.csv", "type,seats\nlong,90\n")}}); err != nil || c.chunks != 1 {
		t.Errorf("%+v %v, and the rows were sent %d times", a, err, c.chunks)
	}
	c.before = other
	drop := Request{Files: []File{Text("a.sql", "DROP STREAM bus")}, Base: a.Version + 1}
	if _, err = cat.Apply(t.Context(), drop); !errors.Is(err, ddl.ErrOutdated) {
		t.Errorf("a plan that somebody agreed to was replaced by another one: %v", err)
	}
	if _, err := cat.Apply(t.Context(), Request{Files: []File{Text("a.sql", strings.Replace(bus, "BIGINT", "BIGINT,", 1))}}); err == nil {
		t.Error("a syntax error was accepted")
	}
}

// TestSomebodyElseAllTheTime: who never gets his turn is told to try again.
func TestSomebodyElseAllTheTime(t *testing.T) {
	c, cat := newCluster(t)
	other := &Catalog{State: c, Submit: c}
	var faster func()
	faster = func() {
		c.before = nil
		if _, err := other.Apply(t.Context(), Request{Files: []File{Text("other.sql", fmt.Sprintf("CREATE STREAM tram%d (time TIMESTAMP)", c.index))}}); err != nil {
			t.Error(err)
		}
		c.before = faster
	}
	c.before = faster
	_, err := cat.Apply(t.Context(), Request{Files: []File{Text("a.sql", bus)}})
	if errcode.Of(err) != errcode.Unavailable || !strings.Contains(err.Error(), "try again") {
		t.Errorf("%s: %v", errcode.Of(err), err)
	}
}

// database is a sink that only says what it would do.
type database struct{ sinks.Sink }

func (database) Name() string { return "database" }

func (database) Change(from, to sinks.Table) (string, bool) {
	if to.Schema == nil {
		return "keeps " + from.Name, true
	}
	if more := len(to.Schema.Fields) - len(from.Schema.Fields); more != 0 {
		return fmt.Sprintf("%s: %+d columns", from.Name, more), true
	}
	return "", true
}

// TestThePlanSaysWhatHappensInDatabases before it happens.
func TestThePlanSaysWhatHappensInDatabases(t *testing.T) {
	_, cat := newCluster(t)
	cat.Sinks = []sinks.Sink{database{}}
	const load = "CREATE STREAMING TABLE load AS SELECT time, bus%s FROM STREAM bus;"
	for _, c := range []struct{ sql, want string }{
		{bus + fmt.Sprintf(load, ""), ""},
		{fmt.Sprintf(load, ""), ""},
		{fmt.Sprintf(load, ", passengers"), "load: +1 columns"},
		{"DROP STREAMING TABLE load;", "keeps load"},
	} {
		for _, dry := range []bool{true, false} {
			a, err := cat.Apply(t.Context(), Request{Files: []File{Text("a.sql", c.sql)}, DryRun: dry})
			if err != nil {
				t.Fatal(err)
			}
			if got := strings.Join(a.Steps[len(a.Steps)-1].Storage, "; "); got != c.want {
				t.Errorf("%s\n got %q, want %q", c.sql, got, c.want)
			}
		}
	}
}
