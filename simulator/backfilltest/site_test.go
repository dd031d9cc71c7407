package backfilltest

import (
	"context"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"signalbox/core/catalog"
	"signalbox/core/fsm"
	"signalbox/deploy/dev/bubble"
	"signalbox/deploy/dev/testlog"
	"signalbox/engine"
	"signalbox/sinks"
	"signalbox/sinks/sqlite"
)

const siteStart = 1_700_000_040_000_000 // a whole minute

// site is a timeline whose first node has a real results.db and little memory for results. Its second node restarts
// from snapshots, and has to emit the same.
type site struct {
	*timeline
	*catalog.Catalog
	db   *sqlite.Sink
	path string
}

func newSite(t *testing.T, seed uint64, sql string) *site {
	return newSiteAt(t, engine.Level, seed, sql)
}

func newSiteAt(t *testing.T, level int, seed uint64, sql string) *site {
	s := newEmptySite(t, level, seed, nil)
	s.begin()
	s.seats()
	if r := s.add(sqlChange(sql))[0]; r.Verdict != fsm.Applied {
		t.Fatal(r.Reason)
	}
	return s
}

// newEmptySite returns a site with an empty log. options may be nil.
func newEmptySite(t *testing.T, level int, seed uint64, options func(*engine.Options)) *site {
	path := filepath.Join(t.TempDir(), "results.db")
	db, err := sqlite.Open(sqlite.Options{Path: path})
	if err != nil {
		t.Fatal(err)
	}
	first := newReplica(t, true)
	s := &site{db: db, path: path, timeline: &timeline{t: t, rng: rand.New(rand.NewPCG(seed, 8)), clock: siteStart, level: level,
		nodes: []*replica{first, newReplica(t, false)}, seqs: map[string]uint64{}}}
	t.Cleanup(func() { s.db.Close() })
	first.past = func(p engine.Past) error {
		if err := s.deliver(t.Context(), 0); err != nil {
			return err
		}
		return s.db.History(p)
	}
	for _, n := range s.nodes {
		n.options = options
		n.machine(t)
	}
	s.Catalog = s.newCatalog("n0", s.submitter(-1))
	return s
}

func (s *site) newCatalog(node string, submit catalog.Submitter) *catalog.Catalog {
	n := s.nodes[0]
	return &catalog.Catalog{Node: node, State: n, Submit: submit, History: n.history.View, Level: n.Level, Sinks: []sinks.Sink{s.db}, Stored: s.deliver}
}

type submitFunc func(fsm.Item) (fsm.Result, error)

func (f submitFunc) Submit(_ context.Context, it fsm.Item) (fsm.Result, error) { return f(it) }

// submitter fails after some items, as when the request ends; -1 = never.
func (s *site) submitter(items int) submitFunc {
	return func(it fsm.Item) (fsm.Result, error) {
		if items == 0 {
			return fsm.Result{}, context.Canceled
		}
		items--
		defer s.restart(s.nodes[1])
		return s.add(it)[0], nil
	}
}

func (s *site) deliver(ctx context.Context, _ uint64) error {
	after, _, err := s.db.Cursor(ctx)
	if err != nil {
		return err
	}
	batches, upTo, err := s.nodes[0].Outbox().Read(after, 1<<30, 0)
	if err != nil {
		return err
	}
	return s.db.Write(ctx, batches, upTo)
}

// run sends batches, about one a second.
func (s *site) run(batches int) *site {
	for range batches {
		s.readings()
	}
	s.add(fsm.TickItem())
	return s
}

func (s *site) rows(from string) []string { return rows(s.t, s.nodes[0], from) }

func (s *site) edit(sql, from string) catalog.Answer {
	s.t.Helper()
	a, err := s.Apply(s.t.Context(), catalog.Request{Files: []catalog.File{catalog.Text("q.sql", sql)}, From: from})
	if err != nil {
		s.t.Fatal(err)
	}
	return a
}

// expireHistory leaves the first node without the readings so far.
func (s *site) expireHistory() {
	n := s.nodes[0]
	n.history = newReplica(s.t, true).history
	s.restart(n)
	s.add(fsm.TickItem())
	for _, gap := range n.history.Gaps() {
		n.history.Settle(gap, nil, 0)
	}
	s.Catalog = s.newCatalog("n0", s.submitter(-1))
}

// takeOver lets another node finish the job.
func (s *site) takeOver() {
	bubble.Test(s.t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		other := s.newCatalog("n1", s.submitter(-1))
		other.Log = testlog.Messages(func(problem string) { t.Error(problem) })
		other.Run(ctx, func() bool { return other.Learning() != nil })
		if left := other.Learning(); left != nil {
			t.Errorf("not finished: %+v", left)
		}
	})
}

func siteTime(seconds int) string {
	return time.UnixMicro(siteStart).Add(time.Duration(seconds) * time.Second).UTC().Format(time.RFC3339)
}

func sameRows(t *testing.T, what string, got, want []string) {
	t.Helper()
	if len(want) == 0 {
		t.Errorf("%s: the reference has no rows", what)
	}
	if !slices.Equal(got, want) {
		t.Errorf("%s: %d rows, want %d\nunexpected: %s\nmissing: %s", what, len(got), len(want), few(got, want), few(want, got))
	}
}
