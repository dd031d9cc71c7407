package backfilltest

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sort"
	"strings"
	"testing"
	"time"

	"signalbox/core/catalog"
	"signalbox/core/fsm"
	"signalbox/core/fsm/outbox"
	"signalbox/core/history"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/ddl"
	"signalbox/raftstore"
)

const base = `CREATE STREAM bus (time TIMESTAMP, bus STRING, route STRING, passengers BIGINT) OPTIONS (key 'bus');
CREATE TABLE seats (bus STRING, seats BIGINT);`

// questions are declared when there are readings already.
const questions = `
CREATE STREAMING TABLE per_route AS SELECT window.start AS start, route, sum(passengers) AS p, count(*) AS n
  FROM STREAM bus WATERMARK time DELAY OF INTERVAL 5 SECONDS GROUP BY window(time, '10 seconds'), route;
CREATE STREAMING TABLE sliding AS SELECT window.start AS start, window.end AS ends, max(passengers) AS p
  FROM STREAM bus WATERMARK time DELAY OF INTERVAL 5 SECONDS GROUP BY window(time, '30 seconds', '10 seconds');
CREATE STREAMING TABLE trips AS SELECT session_window.start AS start, bus, count(*) AS n
  FROM STREAM bus WATERMARK time DELAY OF INTERVAL 5 SECONDS GROUP BY session_window(time, '4 seconds'), bus;
CREATE STREAMING TABLE fleet OPTIONS (mode 'update', state_ttl '5 minutes') AS
  SELECT sum(p) AS p, count(*) AS n FROM (SELECT bus, max_by(passengers, time) AS p FROM STREAM bus GROUP BY bus);
CREATE STREAMING TABLE latest OPTIONS (mode 'update') AS SELECT bus, max_by(passengers, time) AS p, count(*) AS n FROM STREAM bus GROUP BY bus;
CREATE STREAMING TABLE busiest AS SELECT window(start, '1 minute').start AS start, max(p) AS p
  FROM STREAM per_route WATERMARK start DELAY OF INTERVAL 10 SECONDS GROUP BY window(start, '1 minute');
CREATE STREAMING TABLE changes AS SELECT time, bus, passengers - lag(passengers) OVER (PARTITION BY bus ORDER BY time) AS more
  FROM STREAM bus WATERMARK time DELAY OF INTERVAL 5 SECONDS;
CREATE STREAMING TABLE once AS SELECT time, bus, passengers FROM STREAM bus WATERMARK time DELAY OF INTERVAL 5 SECONDS DEDUP BY (bus, time);
CREATE STREAMING TABLE full AS SELECT b.time, b.bus, b.passengers, s.seats
  FROM STREAM bus b JOIN seats s ON b.bus = s.bus WHERE b.passengers > s.seats;`

// replica is a node without a network.
type replica struct {
	*fsm.Machine
	history *history.Store
	past    func(engine.Past) error
	options func(*engine.Options) // changes those of its next machine; may be nil
}

func newReplica(t *testing.T, keeps bool) *replica {
	r := &replica{}
	if keeps {
		var err error
		if r.history, err = history.Open(history.Options{Dir: t.TempDir()}); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { r.history.Close() })
	}
	r.machine(t)
	return r
}

func (r *replica) machine(t *testing.T) {
	opt := engine.DefaultOptions()
	opt.ResultRows = 60 // so that most rows are in the sinks only
	opt.Past = r.past
	if r.options != nil {
		r.options(&opt)
	}
	if r.history != nil {
		opt.Readings = func() engine.Readings { return r.history.View().Readings }
	}
	m, err := fsm.New(fsm.Options{Engine: opt, Outbox: outbox.Options{MaxBytes: 1 << 30}, History: r.history})
	if err != nil {
		t.Fatal(err)
	}
	r.Machine = m
}

// timeline is a log, and the nodes that have applied it.
type timeline struct {
	level    int           // 0 = the newest
	without  string        // a bus whose readings do not come
	withheld *column.Batch // those readings
	t        *testing.T
	rng      *rand.Rand
	clock    int64
	log      [][]fsm.Item
	clocks   []int64
	nodes    []*replica
	seqs     map[string]uint64
}

func (w *timeline) add(items ...fsm.Item) []fsm.Result {
	w.log, w.clocks = append(w.log, items), append(w.clocks, w.clock)
	entry := fsm.EncodeEntry(nil, fsm.Header{Clock: w.clock, Level: cmp.Or(w.level, engine.Level)}, items)
	var out []fsm.Result
	for i, n := range w.nodes {
		res, ok := n.Apply(raftstore.Entry{Index: uint64(len(w.log)), Term: 1, Data: entry}).([]fsm.Result)
		if !ok {
			w.t.Fatalf("entry %d: %v", len(w.log), n.Apply(raftstore.Entry{Index: uint64(len(w.log)), Data: entry}))
		}
		if out = res; i > 0 {
			_, a := w.nodes[0].Chain()
			if _, b := n.Chain(); a != b {
				w.t.Fatalf("the nodes differ after entry %d", len(w.log))
			}
		}
	}
	return out
}

// Submit implements Submitter. Life goes on between two items, and a node may be started again from a snapshot.
func (w *timeline) Submit(_ context.Context, it fsm.Item) (fsm.Result, error) {
	r := w.add(it)[0]
	for range w.rng.IntN(3) {
		w.readings()
	}
	if w.rng.IntN(3) == 0 {
		w.restart(w.nodes[1])
	}
	return r, nil
}

func (w *timeline) restart(n *replica) {
	s, err := n.Snapshot()
	if err != nil {
		w.t.Fatal(err)
	}
	defer s.Release()
	var b bytes.Buffer
	if err := s.Write(&b); err != nil {
		w.t.Fatal(err)
	}
	n.machine(w.t)
	if err := n.Restore(&b); err != nil {
		w.t.Fatal(err)
	}
}

var busSchema = &column.Schema{Name: "bus", Time: 0, Fields: []column.Field{{Name: "time", Type: column.Of(column.TimestampNS)}, {Name: "bus", Type: column.Of(column.String)},
	{Name: "route", Type: column.Of(column.String)}, {Name: "passengers", Type: column.Of(column.BigInt)}}}

func (w *timeline) readings() {
	w.clock += w.rng.Int64N(2_000_000)
	agent := fmt.Sprint("depot", w.rng.IntN(3))
	n := 1 + w.rng.IntN(12)
	b := column.NewBatch(busSchema, n)
	for range n {
		bus := w.rng.IntN(8)
		at, passengers := w.clock-w.rng.Int64N(20_000_000), w.rng.Int64N(60)
		to := b
		if fmt.Sprint("b", bus) == w.without {
			to = w.withheld
		}
		to.AppendRow(column.I64(at*1000), column.Str(fmt.Sprint("b", bus)), column.Str(fmt.Sprint("r", bus%3)), column.I64(passengers))
	}
	w.send(agent, b)
}

func (w *timeline) send(agent string, b *column.Batch) {
	front := (w.clock - 20_000_000) * 1000
	w.sendFrames(agent, []wire.Frontier{{Stream: "bus", MaxTime: w.clock * 1000, LowWater: front}}, b)
}

func (w *timeline) sendFrames(agent string, frontiers []wire.Frontier, readings ...*column.Batch) {
	batch := &wire.Batch{Received: w.clock * 1000, Frontiers: frontiers}
	for _, rows := range readings {
		frame, err := wire.EncodeFrame(nil, rows)
		if err != nil {
			w.t.Fatal(err)
		}
		batch.Frames = append(batch.Frames, frame)
	}

	body, err := wire.AppendBatch(nil, batch)
	if err != nil {
		w.t.Fatal(err)
	}
	w.seqs[agent]++
	if r := w.add(fsm.BatchItem(wire.BatchID{Agent: agent, Epoch: 1, Seq: w.seqs[agent]}, wire.HashBody(body), body))[0]; r.Verdict != fsm.Applied {
		w.t.Fatalf("%+v", r)
	}
}

// elect makes the first node the leader, and begins the feature level.
func (w *timeline) elect() {
	ready := fsm.LeaderReady{Term: 1, Node: "n0", Sinks: []string{"a"}}
	w.add(fsm.LeaderReadyItem(ready), fsm.RaiseItem(cmp.Or(w.level, engine.Level)))
}

func (w *timeline) begin() {
	w.withheld = column.NewBatch(busSchema, 0)
	w.elect()
	w.add(sqlChange(base))
	w.add(fsm.TickItem()) // the place of what is declared later
	for i := range 3 {
		w.add(fsm.GrantItem(&wire.Hello{Protocol: wire.Protocol, Agent: fmt.Sprint("depot", i), Install: [16]byte{byte(i)}}))
	}
}

func sqlChange(text string) fsm.Item {
	return fsm.ChangeItem(fsm.Change{SQL: []ddl.File{{Text: text}}})
}

// seats gives the static table other rows.
func (w *timeline) seats() {
	b := column.NewBatch(&column.Schema{Name: "seats", Time: -1, Fields: []column.Field{{Name: "bus", Type: column.Of(column.String)}, {Name: "seats", Type: column.Of(column.BigInt)}}}, 3)
	for i := range 3 {
		b.AppendRow(column.Str(fmt.Sprint("b", i)), column.I64(30+w.rng.Int64N(20)))
	}
	u := fsm.Upload{Table: "seats", ID: [16]byte{byte(len(w.log)), byte(len(w.log) >> 8)}, Parts: 1}
	var enc codec.RowEncoder
	w.add(fsm.ChunkItem(u, 0, enc.AppendRows(nil, b)))
	if r := w.add(fsm.ChangeItem(fsm.Change{Uploads: []fsm.Upload{u}}))[0]; r.Verdict != fsm.Applied {
		w.t.Fatalf("%+v", r)
	}
}

// stored is what a database has that got everything: the newest of each row.
func stored(t *testing.T, n *replica) []string {
	batches, _, err := n.Outbox().Read(0, 1<<30, 0)
	if err != nil {
		t.Fatal(err)
	}
	rows := map[string]string{}
	for _, b := range batches {
		for i := range b.IDs {
			key := b.Table.Name + string(b.IDs[i][:])
			if delete(rows, key); b.Deleted[i] {
				continue
			}
			var row []byte
			for _, c := range b.Rows.Cols {
				row = codec.AppendCell(row, c, i)
			}
			rows[key] = fmt.Sprintf("%s %q", b.Table.Name, row)
		}
	}
	out := make([]string, 0, len(rows))
	for _, r := range rows {
		out = append(out, r)
	}
	sort.Strings(out)
	return out
}

// A table that is declared when there are readings already has what it would have had from the beginning, and goes on as it would have:
// in memory, and in the databases. Readings arrive and nodes start again meanwhile.
func TestTablesLearnTheirPast(t *testing.T) {
	for seed := range uint64(4) {
		w := &timeline{t: t, rng: rand.New(rand.NewPCG(seed, 3)), clock: 1_700_000_000_000_000, nodes: []*replica{newReplica(t, true), newReplica(t, true)}, seqs: map[string]uint64{}}
		w.begin()
		for i := range 150 {
			if i%40 == 0 {
				w.seats()
			}
			w.readings()
		}
		c := &catalog.Catalog{State: w.nodes[0], Submit: w, History: w.nodes[0].history.View, Level: w.nodes[0].Level}
		declared := len(w.log)
		done, err := c.Apply(t.Context(), catalog.Request{Files: []catalog.File{catalog.Text("q.sql", questions)}})
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if !strings.Contains(done.Steps[0].Reason, "all readings") {
			t.Errorf("the plan says %+v", done.Steps[0])
		}
		switched := len(w.log)
		for range 100 {
			w.readings()
		}
		for range 40 { // what is old reaches the sinks little by little
			w.add(fsm.TickItem())
		}
		ref := &timeline{t: t, nodes: []*replica{newReplica(t, false)}}
		for i, items := range w.log {
			ref.clock = w.clocks[i]
			switch {
			case i == 2:
				items = []fsm.Item{sqlChange(questions)}
			case i >= declared && i < switched && items[0].Kind != fsm.ItemBatch:
				items = []fsm.Item{fsm.TickItem()}
			}
			ref.add(items...)
		}
		for _, table := range []string{"per_route", "sliding", "trips", "fleet", "latest", "busiest", "changes", "once", "full"} {
			want, got := rows(t, ref.nodes[0], table), rows(t, w.nodes[0], table)
			if len(want) == 0 {
				t.Errorf("seed %d: %s has no rows", seed, table)
			}
			if !slices.Equal(got, want) {
				t.Errorf("seed %d: %s has %d rows, and would have had %d:\n%s\nwant\n%s", seed, table, len(got), len(want), few(got, want), few(want, got))
			}
		}
		if got, want := stored(t, w.nodes[0]), stored(t, ref.nodes[0]); !slices.Equal(got, want) {
			t.Errorf("seed %d: the sinks have %d rows, and would have had %d:\n%s\nwant\n%s", seed, len(got), len(want), few(got, want), few(want, got))
		}
	}
}

func rows(t *testing.T, n *replica, table string) (out []string) {
	b, _, err := n.Query(t.Context(), "SELECT * FROM "+table, engine.QueryLimits{})
	if err != nil {
		t.Fatal(err)
	}
	for i := range b.Len {
		out = append(out, fmt.Sprint(b.Row(i)))
	}
	sort.Strings(out)
	return out
}

// few are some rows that the other list does not have.
func few(list, other []string) string {
	only := slices.DeleteFunc(slices.Clone(list), func(s string) bool { _, found := slices.BinarySearch(other, s); return found })
	return fmt.Sprintf("%d others, such as %s", len(only), strings.Join(only[:min(4, len(only))], "\n"))
}

// A preview says what would have been different, and changes nothing.
func TestPreviewBesideTheOldTables(t *testing.T) {
	w := &timeline{t: t, rng: rand.New(rand.NewPCG(5, 3)), clock: time.Now().UnixMicro() - 300_000_000, nodes: []*replica{newReplica(t, true)}, seqs: map[string]uint64{}}
	w.begin()
	w.add(sqlChange(questions))
	rule := "groups: [{name: g, rules: [{alert: Full, from: bus, expr: passengers > %d, by: [bus]}]}]"
	w.add(fsm.ChangeItem(fsm.Change{Rules: []ddl.File{{Name: "r.yaml", Text: fmt.Sprintf(rule, 58)}}}))
	for range 150 {
		w.readings()
	}
	entries := len(w.log)
	c := &catalog.Catalog{State: w.nodes[0], Submit: w, History: w.nodes[0].history.View, Level: w.nodes[0].Level}
	ask := func(files ...catalog.File) *catalog.Preview {
		a, err := c.Apply(t.Context(), catalog.Request{Preview: "1h", Files: files})
		if err != nil {
			t.Fatal(err)
		}
		return a.Preview
	}
	if p := ask(catalog.Text("q.sql", questions), catalog.Text("r.yaml", fmt.Sprintf(rule, 58))); len(p.Tables)+len(p.Alerts) != 0 {
		t.Errorf("nothing changes, and the preview says %+v", p)
	}
	p := ask(catalog.Text("r.yaml", fmt.Sprintf(rule, 40)), catalog.Text("q.sql", strings.ReplaceAll(questions, "count(*) AS n\n  FROM STREAM bus WATERMARK time DELAY OF INTERVAL 5 SECONDS GROUP BY window(time, '10 seconds'), route", "2 * count(*) AS n\n  FROM STREAM bus WATERMARK time DELAY OF INTERVAL 5 SECONDS GROUP BY window(time, '10 seconds'), route")))
	if len(p.Alerts) != 1 || p.Alerts[0].Is <= p.Alerts[0].Was || p.Alerts[0].Was == 0 || len(p.Alerts[0].More) == 0 || !strings.HasPrefix(p.Alerts[0].More[0].Who, "bus b") {
		t.Errorf("a lower limit: %+v", p.Alerts)
	}
	if len(p.Tables) != 1 || p.Tables[0].Table != "per_route" || p.Tables[0].Rows < 20 || len(p.Tables[0].First) != 20 {
		t.Errorf("twice the count: %+v", p.Tables)
	}
	if p = ask(catalog.Text("r.yaml", fmt.Sprintf(rule, 1000))); p.Alerts[0].Is != 0 || len(p.Alerts[0].Fewer) == 0 {
		t.Errorf("a limit that nobody reaches: %+v", p.Alerts)
	}
	if len(w.log) != entries {
		t.Errorf("a preview wrote %d entries", len(w.log)-entries)
	}
}

// A silent device is an alert, too. A cluster that was down is none.
func TestPreviewOfSilence(t *testing.T) {
	w := &timeline{t: t, rng: rand.New(rand.NewPCG(5, 3)), clock: time.Now().Add(-3 * time.Hour).UnixMicro(), nodes: []*replica{newReplica(t, true)}, seqs: map[string]uint64{}}
	w.begin()
	rule := "groups: [{name: g, rules: [{alert: Silent, from: bus, absent_for: %s, by: [bus]}]}]"
	w.add(fsm.ChangeItem(fsm.Change{Rules: []ddl.File{{Name: "r.yaml", Text: fmt.Sprintf(rule, "2m")}}}))
	for _, w.without = range []string{"", "b3", ""} {
		for range 250 {
			w.readings()
		}
	}
	w.clock += time.Hour.Microseconds()
	w.readings()
	c := &catalog.Catalog{State: w.nodes[0], Submit: w, History: w.nodes[0].history.View, Level: w.nodes[0].Level}
	a, err := c.Apply(t.Context(), catalog.Request{Preview: "4h", Files: []catalog.File{catalog.Text("r.yaml", fmt.Sprintf(rule, "10m"))}})
	if err != nil {
		t.Fatal(err)
	}
	if p := a.Preview.Alerts[0]; p.Was != 1 || p.Is != 0 || p.Fewer[0].Who != "bus b3" || p.Fewer[0].Ends == "" {
		t.Errorf("%+v", p)
	}
}

// quiet submits without anything else happening.
type quiet struct{ w *timeline }

func (q quiet) Submit(_ context.Context, it fsm.Item) (fsm.Result, error) { return q.w.add(it)[0], nil }

// A table that is computed anew takes with it what reads it.
func TestReadersLearnToo(t *testing.T) {
	w := &timeline{t: t, rng: rand.New(rand.NewPCG(2, 3)), clock: 1_700_000_000_000_000, nodes: []*replica{newReplica(t, true)}, seqs: map[string]uint64{}}
	w.begin()
	w.seats()
	w.add(sqlChange(questions))
	for range 150 {
		w.readings()
	}
	c := &catalog.Catalog{State: w.nodes[0], Submit: quiet{w}, History: w.nodes[0].history.View, Level: w.nodes[0].Level}
	changed := strings.Replace(questions, "GROUP BY window(time, '10 seconds'), route", "AND passengers < 30 GROUP BY window(time, '10 seconds'), route", 1)
	changed = strings.Replace(changed, "DELAY OF INTERVAL 5 SECONDS AND passengers", "DELAY OF INTERVAL 5 SECONDS WHERE passengers", 1)
	done, err := c.Apply(t.Context(), catalog.Request{Files: []catalog.File{catalog.Text("q.sql", changed)}})
	if err != nil {
		t.Fatal(err)
	}
	effects := map[string]ddl.Effect{}
	for _, s := range done.Steps {
		effects[s.Name] = s.Effect
	}
	if effects["per_route"] != ddl.Recomputed || effects["busiest"] != ddl.Recomputed || effects["latest"] != ddl.Unchanged {
		t.Errorf("%+v", done.Steps)
	}
	first := rows(t, w.nodes[0], "(SELECT window(start, '1 minute').start AS start, max(p) AS p FROM per_route GROUP BY window(start, '1 minute'))")
	have := rows(t, w.nodes[0], "busiest")
	if len(have) == 0 || !slices.Equal(have, first[:len(have)]) { // the last minute is still open
		t.Errorf("busiest has %v, its SELECT gives %v", have, first)
	}
}

// TestAWindowThatChanges has the rows that it would always have had.
func TestAWindowThatChanges(t *testing.T) {
	w := &timeline{t: t, rng: rand.New(rand.NewPCG(3, 3)), clock: 1_700_000_000_000_000, nodes: []*replica{newReplica(t, true)}, seqs: map[string]uint64{}}
	w.begin()
	for range 100 {
		w.readings()
	}
	c := &catalog.Catalog{State: w.nodes[0], Submit: quiet{w}, History: w.nodes[0].history.View, Level: w.nodes[0].Level}
	for _, length := range []string{"10 seconds", "20 seconds", "1 minute"} {
		for name, unlike := range map[string]string{"changed": "", "fresh": " "} {
			text := "CREATE STREAMING TABLE " + name + " AS SELECT window.start AS start, max(passengers) AS p" + unlike + " FROM STREAM bus WATERMARK time DELAY OF INTERVAL 5 SECONDS GROUP BY window(time, '" + length + "');"
			if name == "fresh" {
				text = "DROP STREAMING TABLE IF EXISTS fresh; " + text
			}
			if _, err := c.Apply(t.Context(), catalog.Request{Files: []catalog.File{catalog.Text(name+".sql", text)}}); err != nil {
				t.Fatal(err)
			}
		}
		if a, b := rows(t, w.nodes[0], "changed"), rows(t, w.nodes[0], "fresh"); len(b) == 0 || !slices.Equal(a, b) {
			t.Errorf("%s: %v\nwant %v", length, a, b)
		}
	}
}
