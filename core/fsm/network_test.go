package fsm_test

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"signalbox/core/fsm"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
)

const networkStreams = `
CREATE STREAM door (time TIMESTAMP, bus STRING, n BIGINT) OPTIONS (key 'bus');
CREATE STREAM gps (time TIMESTAMP, bus STRING, n BIGINT) OPTIONS (key 'bus');
CREATE STREAM keyless (time TIMESTAMP, bus STRING, n BIGINT);`

// network is a fleet on virtual time. Its links have a live lane that overtakes the backlog, as real agents do.
type network struct {
	t       *testing.T
	opt     engine.Options
	m, twin *fsm.Machine // the twin is restored from snapshots, and must emit the same
	clock   int64
	index   uint64
	links   []*link
	rows    map[string]map[engine.RowID]sinkRow // by table
	alerts  []string                            // live transitions
	fired   int                                 // live or historical
	late    int
	engine  *engine.Engine

	transitions []alert.Transition
}

type sinkRow struct {
	text     string
	revision uint32
	final    bool
}

type link struct {
	name     string
	down     bool
	capacity int // backlog readings per step
	seq      uint64
	live     []sample
	backlog  []sample

	slow         int64 // µs by which the clock of its devices is behind
	newest       int64 // µs, of the last reading, if the agent has been idle since and certifies by its clock
	linger       int64 // µs
	sqlHold      int64 // µs, of every stream
	moreHolds    []wire.Hold
	sourceBehind bool
	keepsClocks  bool
}

type sample struct {
	stream, bus string
	at, n       int64
}

func newNetwork(t *testing.T, level, agents int, tables string, tune ...func(*engine.Options)) *network {
	w := &network{t: t, opt: engine.DefaultOptions(), clock: clockStart, rows: map[string]map[engine.RowID]sinkRow{}}
	w.opt.DefaultLateness = 24 * 3600 * second
	for _, f := range tune {
		f(&w.opt)
	}
	w.m = w.machine(func(e *engine.Engine, in *engine.Input) (*engine.Output, error) {
		out, err := e.Apply(in)
		w.engine = e
		w.collect(out)
		return out, err
	})
	w.twin = w.machine(nil)
	streams := networkStreams
	if level == engine.FirstLevel {
		streams = strings.ReplaceAll(streams, " OPTIONS (key 'bus')", "")
	}
	w.entry(fsm.RaiseItem(level), sqlItem(streams+tables))
	for i := range agents {
		l := &link{name: fmt.Sprint("b", i), capacity: 1 << 20}
		w.links = append(w.links, l)
		w.entry(fsm.GrantItem(&wire.Hello{Protocol: wire.Protocol, Agent: l.name, Install: [16]byte{1}}))
	}
	return w
}

func (w *network) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *network) machine(run func(*engine.Engine, *engine.Input) (*engine.Output, error)) *fsm.Machine {
	m, err := fsm.New(fsm.Options{Engine: w.opt, Run: run})
	w.must(err)
	return m
}

func (w *network) entry(items ...fsm.Item) {
	w.index++
	data := fsm.EncodeEntry(nil, fsm.Header{Clock: w.clock}, items)
	for _, r := range append(apply(w.t, w.m, w.index, data), apply(w.t, w.twin, w.index, data)...) {
		if r.Verdict != fsm.Applied {
			w.t.Fatalf("entry %d: %+v", w.index, r)
		}
	}
	_, chain := w.m.Chain()
	if _, other := w.twin.Chain(); other != chain {
		w.t.Fatalf("entry %d: a restored replica emits something else", w.index)
	}
	if w.index%23 == 0 {
		w.must(w.twin.Restore(bytes.NewReader(snapshot(w.t, w.m))))
	}
}

func (w *network) collect(out *engine.Output) {
	w.late += len(out.Late)
	w.transitions = append(w.transitions, out.Alerts...)
	for _, a := range out.Alerts {
		if a.To == alert.Firing {
			w.fired++
		}
		if !a.Historical {
			w.alerts = append(w.alerts, fmt.Sprint(a.Rule, " ", a.To))
		}
	}
	for _, c := range out.Changes {
		if w.rows[c.Table] == nil {
			w.rows[c.Table] = map[engine.RowID]sinkRow{}
		}
		for i, id := range c.IDs {
			row := sinkRow{text.RowJSON(c.Rows.Schema, c.Rows.Row(i)), c.Revisions[i], c.Complete != nil && c.Complete[i] == c.Expected[i]}
			if was := w.rows[c.Table][id]; row.revision <= was.revision {
				w.t.Errorf("%s: %v follows %v", c.Table, row, was)
			}
			if w.rows[c.Table][id] = row; c.IsDeleted(i) {
				delete(w.rows[c.Table], id)
			}
		}
	}
}

func (w *network) table(name string) (rows []string) {
	for row := range maps.Values(w.rows[name]) {
		rows = append(rows, row.text)
	}
	slices.Sort(rows)
	return rows
}

func (w *network) expect(table string, want ...string) {
	w.t.Helper()
	if got := w.table(table); !slices.Equal(got, want) {
		w.t.Fatalf("%s after %d s: %v, want %v", table, (w.clock-clockStart)/second, got, want)
	}
}

// read gives an agent a door reading of its own bus, and lets a second pass.
func (w *network) read(l *link, n int64) {
	l.live = append(l.live, sample{"door", l.name, w.clock - l.slow, n})
	w.pass(1)
}

func (w *network) pass(seconds int) {
	for range seconds {
		items := []fsm.Item{fsm.TickItem()}
		for _, l := range w.links {
			items = append(items, w.transmit(l)...)
		}
		w.entry(items...)
		w.clock += second
	}
}

func (w *network) transmit(l *link) (items []fsm.Item) {
	live := l.live
	if l.live = nil; l.down {
		l.backlog = append(l.backlog, live...)
		return nil
	}
	items = w.seal(items, l, wire.Live, live)
	old := l.backlog[:min(len(l.backlog), l.capacity)]
	l.backlog = l.backlog[len(old):]
	items = w.seal(items, l, wire.Backlog, old)
	beat := &wire.Heartbeat{Epoch: 1, Sent: l.seq, Frontiers: w.frontiers(l), Backlog: wire.Queue{Readings: uint64(len(l.backlog))}}
	beat.Linger = l.linger * 1000
	beat.KeepsClocks = l.keepsClocks
	if l.sqlHold > 0 {
		beat.Reduction = &wire.Reduction{Holds: slices.Clone(l.moreHolds)}
		for _, f := range beat.Frontiers {
			beat.Reduction.Holds = append(beat.Reduction.Holds, wire.Hold{Stream: f.Stream, Micros: l.sqlHold})
		}
	}
	if l.sourceBehind {
		beat.MarkSourceBehind()
	}
	return append(items, fsm.HeartbeatItem(l.name, beat))
}

func (w *network) frontiers(l *link) (list []wire.Frontier) {
	newest := w.clock - l.slow
	low := newest
	if l.newest != 0 {
		newest, low = l.newest, w.clock
	}
	for _, s := range l.backlog {
		low = min(low, s.at)
	}
	for _, stream := range []string{"door", "gps", "keyless"} {
		list = append(list, wire.Frontier{Stream: stream, MaxTime: newest * 1000, LowWater: low * 1000})
	}
	return list
}

func (w *network) seal(items []fsm.Item, l *link, lane wire.Lane, samples []sample) []fsm.Item {
	if len(samples) == 0 {
		return items
	}
	l.seq++
	return append(items, batch(w.t, l.name, 1, l.seq, w.body(l, lane, samples)))
}

func (w *network) body(l *link, lane wire.Lane, samples []sample) []byte {
	b := &wire.Batch{Lane: lane, Received: w.clock * 1000, Frontiers: w.frontiers(l)}
	for _, f := range b.Frontiers {
		rows := column.NewBatch(&column.Schema{Name: f.Stream, Fields: []column.Field{
			{Name: "time", Type: column.Of(column.TimestampNS)}, {Name: "bus", Type: column.Of(column.String)},
			{Name: "n", Type: column.Of(column.BigInt)}}}, 0)
		for _, s := range samples {
			if s.stream == f.Stream {
				rows.AppendRow(column.I64(s.at*1000), column.Str(s.bus), column.I64(s.n))
			}
		}
		if rows.Len > 0 {
			frame, err := wire.EncodeFrame(nil, rows)
			w.must(err)
			b.Frames = append(b.Frames, frame)
		}
	}
	data, err := wire.AppendBatch(nil, b)
	w.must(err)
	return data
}
