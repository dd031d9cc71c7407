package job

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/internal/errcode"
)

// cluster has a stream m with the tables a and b. A job is known by the relation that it began with.
type cluster struct {
	Set
	Entry
	ids  map[string]uint64
	seen Job
}

func (c *cluster) do(node, verb, name string) error {
	j := Job{ID: c.ids[name], Token: name, Owner: node, Reads: []string{"m", name}, Writes: []string{name}}
	switch verb {
	case "refresh", "forget":
		j.Request.Cause = Refresh
		if verb == "forget" {
			j.Request, j.Writes = Request{Cause: Forget, Stream: name}, []string{"a", "b"}
		}
		err := c.Begin(c.Entry, j)
		if err == nil {
			c.ids[name] = c.Index
		}
		return err
	case "commit":
		j.Tables = []Table{{Table: name}}
		err := c.Admit(&j, &ddl.Plan{})
		if err == nil {
			c.CommitRows(c.Entry, j, nil)
		}
		return err
	case "edit":
		return c.edit(name)
	case "look":
		c.seen = *c.find(j.ID)
		return nil
	case "claim":
		return c.Apply(c.Entry, c.seen.Claim(node))
	case "flood":
		return nil
	}
	ops := map[string]Op{"beat": OpBeat, "mark": OpMark, "flush": OpFlush,
		"finish": OpFinish, "abandon": OpAbandon, "cancel": OpCancel}
	return c.Apply(c.Entry, j.Step(ops[verb]))
}

func (c *cluster) edit(table string) error {
	sql := fmt.Sprintf("CREATE STREAM m (time TIMESTAMP); "+
		"CREATE STREAMING TABLE %s AS SELECT %d AS n FROM STREAM m", table, c.Index)
	p, err := c.Engine.Plan(ddl.Change{SQL: []ddl.File{{Text: sql}}})
	if err == nil {
		err = c.Admit(&Job{}, p.Plan)
	}
	if err == nil {
		err = p.Commit()
		c.Declared(p, 0)
	}
	return err
}

func (c *cluster) restart() error {
	fields := func(s *Set) wire.RecordFunc { return func(f *wire.Fields) { s.Fields(f, engine.Level) } }
	captured := c.Capture()
	c.Set = Set{}
	return wire.ReadRecord(wire.AppendRecord(nil, fields(&captured)), "jobs", fields(&c.Set))
}

func (c *cluster) describe(err error) string {
	verdict := "ok"
	if errors.Is(err, ddl.ErrOutdated) {
		verdict = "outdated"
	} else if err != nil {
		verdict = string(errcode.Of(err))
	}
	var jobs []string
	for _, j := range c.List() {
		jobs = append(jobs, fmt.Sprint(j.Token, " ", j.Owner, " ", j.Phase))
		if j.tail != nil {
			jobs[len(jobs)-1] += " +tail"
		}
	}
	return strings.TrimSpace(verdict + " | " + strings.Join(jobs, ", "))
}

// Each line of a script is "NODE VERB RELATION | verdict | jobs afterwards". The set is restored after every line.
func TestScripts(t *testing.T) {
	for _, name := range []string{"owner.txt", "exclusion.txt", "tail.txt"} {
		script, err := os.ReadFile(filepath.Join("testdata", name))
		c := &cluster{Engine: engine.New(engine.DefaultOptions()), ids: map[string]uint64{}}
		if err := errors.Join(err, c.edit("a"), c.edit("b")); err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(script)) {
			c.Index++
			words, logged := strings.Fields(line), 0
			if words[0] == "#" {
				continue
			} else if words[1] == "flood" {
				logged = maxTailBytes * 6 / 10
			}
			verdict := c.do(words[0], words[1], words[2])
			c.Record(&engine.Input{Index: c.Index}, nil, logged)
			if err := c.restart(); err != nil {
				t.Fatal(err)
			}
			if got := c.describe(verdict); got != strings.Join(words[4:], " ") {
				t.Errorf("%s:%d: got %q", name, c.Index, got)
			}
		}
	}
}
