package matrix

import (
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"signalbox/core/catalog"
	"signalbox/core/fsm"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/static/keyed"
	"signalbox/sinks"
)

// site is a node with a project and its agents. Its commands collect what the product says about each table.
type site struct {
	*node
	project *project
	steps   []step // that are still to come
	agents  []*agent

	withholds func(reading) bool // these never reach their agent; nil = all do
	withheld  []reading

	warnings  map[string]string // by table
	leftovers map[string]string // warnings that only the database may have further rows
	before    map[string]bag    // the rows before the operation, of which it must keep the right ones
}

type agent struct {
	device
	epoch, seq uint64
	offline    bool
	spool      []reading
}

func newSite(t *testing.T, p *project, repairs bool) *site {
	s := &site{project: p, steps: schedule(p.begins), warnings: map[string]string{}, leftovers: map[string]string{},
		node: &node{t: t, dir: t.TempDir(), cluster: "first", database: newDatabase(p), follower: p.follower,
			service: p.service}}
	if p.primaryKeys != nil {
		s.observer = newObserver(p)
		s.database.observer = s.observer
	}
	s.clock.Store(p.begins - hour)
	s.start(snapshot{})
	s.apply(catalog.Request{Files: p.schemaFiles(repairs)})
	for _, d := range devices {
		hello := &wire.Hello{Protocol: wire.Protocol, Agent: d.String(), Install: [16]byte{byte(d)}}
		s.agents = append(s.agents, &agent{device: d, epoch: s.append(fsm.GrantItem(hello))[0].Welcome.Epoch})
	}
	return s
}

func (s *site) agent(d device) *agent { return s.agents[slices.Index(devices, d)] }

func (s *site) warn(table, text string) {
	if text != "" {
		s.warnings[table] += text + "; "
	}
}

func (s *site) apply(r catalog.Request) []ddl.Step {
	answer, err := s.catalog.Apply(s.t.Context(), r)
	s.check(err)
	return answer.Steps
}

func (s *site) declare(tables []table, from string) []ddl.Step {
	return s.apply(catalog.Request{Files: []catalog.File{catalog.Text("tables.sql", declarations(tables))}, From: from})
}

// runUntil sends the readings before a time.
func (s *site) runUntil(end int64) {
	for ; len(s.steps) > 0 && s.steps[0].time < end; s.steps = s.steps[1:] {
		now := s.steps[0]
		s.changeRows(now)
		s.send(now.time, func(a *agent) []reading {
			switch r := (reading{now, a.device}); {
			case !a.sends(now):
			case s.withholds != nil && s.withholds(r):
				s.withheld = append(s.withheld, r)
			case a.offline:
				a.spool = append(a.spool, r)
			default:
				return []reading{r}
			}
			return nil
		})
		if now.time%day == minute {
			s.history.Sync()() // ends a block
		}
	}
}

// changeRows edits the table of testdata/changing before a step. The rows of devices with outages stay as they are, and
// the reading that lateBacklog withholds arrives when its row is the same again, so no operation may change a result.
func (s *site) changeRows(now step) {
	state, err := s.machine.KeyedTable("tariffs")
	if err != nil {
		return
	}
	var edits []keyed.Edit
	for _, d := range []device{steady, newcomer} {
		cents := int64(10*(now.minute/2) + now.shift%2)
		row := []column.Datum{column.Str(d.String()), column.I64(cents)}
		edits = append(edits, keyed.Edit{Row: row, Delete: now.minute == 9})
	}
	must(s.catalog.ChangeRows(s.t.Context(), must(state.Edit("operator", edits))))
}

// send appends an entry with a batch and a heartbeat of each connected agent.
func (s *site) send(now int64, readingsOf func(*agent) []reading) {
	var items []fsm.Item
	for _, a := range s.agents {
		if readings := readingsOf(a); !a.offline {
			items = append(items, a.messages(now, s.project.streams(), readings)...)
		}
	}
	for _, r := range s.appendAt(now, items) {
		if r.Verdict != fsm.Applied {
			s.t.Fatalf("%+v", r)
		}
	}
}

func (a *agent) messages(now int64, streams []*ddl.Relation, readings []reading) (items []fsm.Item) {
	batch, low := &wire.Batch{Sealed: now * 1000, Received: now * 1000}, now
	if len(a.spool) > 0 {
		low = a.spool[0].eventTime() - second
	}
	for _, stream := range streams {
		frontier := wire.Frontier{Stream: stream.Name, MaxTime: now * 1000, LowWater: low * 1000}
		batch.Frontiers = append(batch.Frontiers, frontier)
		if len(readings) > 0 {
			batch.Frames = append(batch.Frames, frameOf(stream, readings))
		}
	}
	if len(readings) > 0 {
		if readings[0].time < now {
			batch.Lane = wire.Backlog
		}
		a.seq++
		id, body := wire.BatchID{Agent: a.String(), Epoch: a.epoch, Seq: a.seq}, must(wire.AppendBatch(nil, batch))
		items = append(items, fsm.BatchItem(id, wire.HashBody(body), body))
	}
	heartbeat := &wire.Heartbeat{Epoch: a.epoch, Sent: a.seq, Frontiers: batch.Frontiers}
	heartbeat.Backlog.Readings = uint64(len(a.spool))
	return append(items, fsm.HeartbeatItem(a.String(), heartbeat))
}

func frameOf(stream *ddl.Relation, readings []reading) []byte {
	return must(wire.EncodeFrame(nil, batchOf(stream.Schema, stream.Entity[0], readings)))
}

// idle lets time pass without readings.
func (s *site) idle(until int64) { s.send(until, func(*agent) []reading { return nil }) }

// outage disconnects agents. When they return, a live reading overtakes their backlog.
func (s *site) outage(from, to int64, away ...device) {
	s.runUntil(from)
	for _, d := range away {
		s.agent(d).offline = true
	}
	s.runUntil(to)
	for _, d := range away {
		s.agent(d).offline = false
	}
	s.runUntil(to + 1)
	for slices.ContainsFunc(s.agents, func(a *agent) bool { return len(a.spool) > 0 }) {
		s.send(s.clock.Load()+second, func(a *agent) []reading {
			batch := a.spool[:min(25, len(a.spool))]
			a.spool = a.spool[len(batch):]
			return batch
		})
	}
}

// expireHistory leaves the node without the readings so far.
func (s *site) expireHistory() {
	s.stop()
	state := s.snapshot()
	s.check(os.RemoveAll(filepath.Join(s.dir, "history")))
	s.start(state)
	for _, gap := range s.history.Gaps() {
		s.history.Settle(gap, nil, 0)
	}
	for _, table := range s.machine.KeyedTables() {
		s.history.RecoverRows(table)
	}
}

// repair runs the repairs that are due after a pause.
func (s *site) repair() {
	s.idle(s.clock.Load() + 6*second)
	s.idle(s.clock.Load() + 6*second)
	for range 20 {
		tables, err := s.catalog.Repair(s.t.Context())
		if s.check(err); tables == nil {
			return
		}
	}
	s.t.Fatal("the repairs do not end")
}

func (s *site) noteSkipped(tables []catalog.RefreshedTable) {
	for _, x := range tables {
		s.warn(x.Table, x.Skipped)
		s.leftovers[x.Table] = x.Warning
	}
}

func (s *site) refresh(r catalog.RefreshRequest) {
	done, err := s.catalog.Refresh(s.t.Context(), r)
	s.check(err)
	s.noteSkipped(done.Tables)
}

// refreshAll leaves it to the product to include the readers of a table.
func (s *site) refreshAll() {
	for _, x := range s.project.tables {
		if !s.project.readsTable(x) {
			s.refresh(catalog.RefreshRequest{Table: x.name})
		}
	}
}

func (s *site) importWithheld() {
	for _, stream := range s.project.streams() {
		r := catalog.ImportRequest{Stream: stream.Name, From: s.withheld[0].eventTime(), To: s.withheld[0].eventTime(),
			Frame: base64.StdEncoding.EncodeToString(frameOf(stream, s.withheld))}
		for _, r.Do = range []string{catalog.ImportPlan, catalog.ImportAdd, catalog.ImportFinish} {
			answer, err := s.catalog.Import(s.t.Context(), r)
			s.check(err)
			s.noteSkipped(answer.Tables)
			r.After = answer.Frames
		}
	}
}

func (s *site) forget(d device) {
	for _, stream := range s.project.streams() {
		done, err := s.catalog.Forget(s.t.Context(),
			catalog.ForgetRequest{Stream: stream.Name, Key: map[string]string{stream.Entity[0]: d.String()}})
		s.check(err)
		for _, kept := range done.Kept {
			if kept.Before == "" || kept.Before > "2024-07-30" { // the newcomer has no earlier reading
				s.warn(kept.Table, "rows still include the device")
			}
		}
	}
}

// noteStatus adds the warnings of signalbox status.
func (s *site) noteStatus() {
	for _, m := range s.catalog.Missed() {
		for name := range strings.SplitSeq(m.Table+", "+m.Readers, ", ") {
			s.warn(name, fmt.Sprintf("%s has missed %d late rows", m.Table, m.Rows))
		}
	}
	for _, x := range s.machine.Tables() {
		if x.IgnoredRevisions() > 0 {
			s.warn(x.Name, "ignored revisions")
		}
	}
}

// contents returns the rows of all tables, as queries and as the database have them.
func (s *site) contents() (core, database, byKey map[string]bag) {
	s.settle()
	core, database, byKey = map[string]bag{}, map[string]bag{}, map[string]bag{}
	for _, x := range sinks.Tables(s.machine.Tables()) {
		rows, _, err := s.machine.Query(s.t.Context(), "SELECT * FROM "+x.Name, engine.QueryLimits{})
		s.check(err)
		core[x.Name] = bag{}
		for i := range rows.Len {
			core[x.Name][rowText(rows, i)]++
		}
		database[x.Name] = s.database.rows(&x)
		byKey[x.Name] = s.database.rowsByKey(&x)
	}
	return core, database, byKey
}

func (s *site) noteRows() { s.before, _, _ = s.contents() }
