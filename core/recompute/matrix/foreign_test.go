package matrix

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"signalbox/core/catalog"
	"signalbox/core/recompute"
	"signalbox/deploy/dev/suite"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/internal/lists"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// writeFrom lies between two shifts of the long outage, so backlogs, imports and forgets have rows on both sides.
var writeFrom = at("2024-07-31 16:00")

// observer stands where the Cassandra sink does, and has a user's table for each table of a project.
type observer struct {
	mu     sync.Mutex
	tables map[string]*observedTable
	leaks  func(b *sinks.Batch, row int) bool // a planted bug: these rows get past the filter
}

type observedTable struct {
	got     *userTable
	want    *userTable      // all changes of our periods, whether an edit repeats a row or not
	early   map[string]bool // keys that had a row before writeFrom, so that their periods began earlier
	touched map[string]bool // keys that got has had a write or deletion for
	ofJobs  int             // rows and deletions
}

// observed returns the project with cassandra_table on each table that can have it, and write_from where that fits.
func (p *project) observed() *project {
	q := *p
	q.tables = slices.Clone(p.tables)
	q.primaryKeys = map[string][]string{}
	keyed := userTablesOf(p.plan.Next)
	for i, x := range q.tables {
		key := readingKey(p.relation(x).Schema)
		if u := keyed[x.name]; u != nil {
			key = u.primaryKey
		} else if p.plan.Next.Classify(p.relation(x)).Rows != ddl.OfReading {
			continue
		}
		q.primaryKeys[x.name] = key
		x.options = maps.Clone(x.options)
		x.options["cassandra_table"] = "user." + x.name
		x.options["write_from"] = time.UnixMicro(writeFrom).UTC().Format(time.RFC3339)
		if !p.accepts(x, x) {
			delete(x.options, "write_from")
		}
		q.tables[i] = x
	}
	q.plan = must(q.planOf(q.tables))
	return &q
}

func readingKey(s *column.Schema) (key []string) {
	for _, f := range s.Fields {
		if f.Type.Kind == column.Timestamp || f.Type.Kind == column.String {
			key = append(key, f.Name)
		}
	}
	return key
}

func newObserver(p *project) *observer {
	o := &observer{tables: map[string]*observedTable{}}
	for name, key := range p.primaryKeys {
		o.tables[name] = &observedTable{got: newUserTable(key), want: newUserTable(key),
			early: map[string]bool{}, touched: map[string]bool{}}
	}
	return o
}

func (*observer) Name() string                                 { return "cassandra" }
func (*observer) Scope() sinks.Scope                           { return sinks.Leader }
func (*observer) TakesResent() bool                            { return true }
func (*observer) Selection() ([]string, bool)                  { return nil, false }
func (*observer) Prepare(context.Context, []sinks.Table) error { return nil }
func (*observer) Cursor(context.Context) (uint64, bool, error) { return 0, false, nil }
func (*observer) Close() error                                 { return nil }

func (o *observer) PrimaryKey(_ context.Context, t sinks.Table) (sinks.PrimaryKey, error) {
	keyColumn := func(name string) sinks.KeyColumn { return sinks.KeyColumn{Name: name} }
	return sinks.PrimaryKey{Columns: lists.Map(o.tables[t.Name].got.primaryKey, keyColumn)}, nil
}

func (o *observer) Write(_ context.Context, batches []sinks.Batch, _ uint64) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, b := range batches {
		for i := range b.IDs {
			o.tables[b.Table.Name].write(&b, i)
		}
	}
	return nil
}

func (x *observedTable) write(b *sinks.Batch, i int) {
	x.got.storeRow(b, i)
	x.touched[x.got.keyOf(b, i)] = true
	if b.OfJob {
		x.ofJobs++
	}
}

// expect takes a batch of the database, which no filter applies to.
func (o *observer) expect(b *sinks.Batch) {
	o.mu.Lock()
	defer o.mu.Unlock()
	x, filtered := o.tables[b.Table.Name], b.Table.Destinations.WriteFrom != 0
	for i := 0; x != nil && i < len(b.IDs); i++ {
		if filtered && b.Time < writeFrom {
			x.early[x.want.keyOf(b, i)] = true
		}
		switch {
		case b.Earlier, b.Expired != nil && b.Expired[i]:
		case !filtered || b.Table.Owned.First.Includes(b.Rows)(i):
			x.want.storeRow(b, i)
		case o.leaks != nil && o.leaks(b, i):
			x.write(b, i)
		}
	}
}

// overwritten lists the keys that were written or deleted, although an undisturbed run shows that they are foreign.
func (o *observer) overwritten(undisturbed *observer) (keys []string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for name, x := range o.tables {
		for key := range x.touched {
			if undisturbed.tables[name].early[key] {
				keys = append(keys, fmt.Sprintf("%s %q", name, key))
			}
		}
	}
	slices.Sort(keys)
	return keys
}

// checkOwnRows makes sure that the filters have withheld nothing else.
func (o *observer) checkOwnRows(t *testing.T) {
	t.Helper()
	o.mu.Lock()
	defer o.mu.Unlock()
	for name, x := range o.tables {
		if got, want := x.got.values(), x.want.values(); !maps.Equal(got, want) {
			t.Errorf("user.%s lacks %s; has too many %s", name, few(want.without(got)), few(got.without(want)))
		}
	}
}

// kindsProject returns that of testdata/kinds.sql.
func kindsProject(t *testing.T) *project {
	p := readExample(t, "testdata")
	p.addModes()
	p.begins = sixWeeksAgo
	return p
}

// observedProjects has a table of each kind, unless -tables selects others.
func observedProjects(t *testing.T) []*project {
	if *onlyTables != "" {
		return lists.Map(loadProjects(t), (*project).observed)
	}
	p := kindsProject(t)
	p.keepOnly(regexp.MustCompile(`^(copied|daily|daily_update|daily_over_table|used|newest)$`))
	return []*project{p.observed()}
}

func (op *operation) observe(t *testing.T, p *project, leaks func(*sinks.Batch, int) bool) *observer {
	s := newSite(t, p, op.repairs)
	defer s.stop()
	s.observer.mu.Lock()
	s.observer.leaks = leaks
	s.observer.mu.Unlock()
	op.disturb(s)
	s.runUntil(nextMonth)
	s.idle(nextMonth)
	s.settle()
	return s.observer
}

var plantedLeaks = map[string]func(*sinks.Batch, int) bool{ // by an operation that shows them
	"refresh": func(b *sinks.Batch, _ int) bool { return b.OfJob },
	"forget":  row.Deleted,
	"sync":    func(b *sinks.Batch, _ int) bool { return b.Resent },
}

func TestForeignRows(t *testing.T) {
	suite.Part(t, "matrix")
	t.Parallel()
	for _, p := range observedProjects(t) {
		undisturbed := (&operation{do: func(*site) {}}).observe(t, p, nil)
		for _, op := range operations {
			if op.aged && op.name != "backfill-aged" { // these jobs send a part of what the others do
				continue
			}
			t.Run(p.name+"/"+op.name, func(t *testing.T) {
				t.Parallel()
				o := op.observe(t, p, nil)
				if keys := o.overwritten(undisturbed); keys != nil {
					t.Errorf("FOREIGN %s", few(keys))
				}
				o.checkOwnRows(t)
				leaks := plantedLeaks[op.name]
				if leaks != nil && *onlyTables == "" && op.observe(t, p, leaks).overwritten(undisturbed) == nil {
					t.Error("nobody noticed the planted bug")
				}
			})
		}
	}
}

// without returns the tables with a filter on the readings of the stream meter.
func (p *project) without(device string) []table {
	return lists.Map(p.tables, func(x table) table {
		filtered := "FROM (SELECT * FROM STREAM meter WHERE id <> '" + device + "')"
		x.query = strings.ReplaceAll(x.query, "FROM STREAM meter", filtered)
		return x
	})
}

func TestAnEditWritesOnlyChangedRows(t *testing.T) {
	suite.Part(t, "matrix")
	t.Parallel()
	p := kindsProject(t).observed()
	for _, x := range p.tables {
		delete(x.options, "write_from") // so that rows which have left memory are compared too
	}
	s := newSite(t, p, false)
	s.declare(p.without("nobody"), "")
	s.runUntil(reconnect)
	for _, step := range s.declare(p.without("no one"), "") {
		if step.Effect != ddl.Recomputed {
			t.Errorf("%s is not recomputed: %s", step.Name, step.Effect)
		}
		if strings.Contains(step.Warning, recompute.Reverts) {
			t.Errorf("%s: %s", step.Name, step.Warning)
		}
	}
	s.settle()
	for name, x := range s.observer.tables {
		if x.ofJobs > 0 {
			t.Errorf("an edit that changes nothing has sent %d rows to user.%s", x.ofJobs, name)
		}
	}

	before := s.snapshot()
	for _, device := range []string{roaming.String(), "nobody"} {
		s.declare(p.without(device), "")
		s.runUntil(s.clock.Load() + 2*minute)
		s.settle()
		s.observer.checkOwnRows(t)
	}
	s.widenCopied()
	s.stop()
	s.checkSnapshotsSince(before)
}

// widenCopied makes an edit whose rows cannot be compared.
func (s *site) widenCopied() {
	copied := s.project.tables[slices.Index(s.project.names(), "copied")]
	copied.query = "SELECT time, id, n, power FROM STREAM meter WHERE id <> 'none'"
	warning := s.declare([]table{copied}, "")[0].Warning
	for _, want := range []string{"cannot compare rows", recompute.Reverts, "write_from"} {
		if !strings.Contains(warning, want) {
			s.t.Errorf("the warning lacks %q: %s", want, warning)
		}
	}
	s.settle()
	s.observer.checkOwnRows(s.t)
}

// checkSnapshotsSince replays the log, with a restart from a snapshot after every few entries.
func (s *site) checkSnapshotsSince(from snapshot) {
	want := s.snapshot()
	for from.entries < len(s.log) {
		s.machine = s.newMachine(from, nil)
		end := min(from.entries+7, len(s.log))
		for i := from.entries; i < end; i++ {
			s.applyEntry(i)
		}
		from = snapshot{end, s.snapshot().state}
	}
	if !slices.Equal(from.state, want.state) {
		s.t.Error("restarts during the edits lead to another state")
	}
}

// syncUserTables empties the users' tables and fills them again.
func (s *site) syncUserTables() {
	s.observer.mu.Lock()
	for _, x := range s.observer.tables {
		clear(x.got.rows)
		clear(x.want.rows)
	}
	s.observer.mu.Unlock()
	names := slices.Sorted(maps.Keys(s.observer.tables))
	s.check(s.catalog.SyncSink(s.t.Context(), catalog.SyncRequest{Sink: s.observer.Name(), Tables: names}))
}
