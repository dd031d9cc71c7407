package catalog

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"signalbox/core/fsm"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/raftstore"
)

var (
	walkSteps = flag.Int("steps", 2000, "steps of the random walk")
	walkSeed  = flag.Uint64("seed", 1, "seed of the random walk")
)

// nodes are state machines that apply the same log. One is restarted now and then, one gets snapshots of another.
type nodes struct {
	State // an empty machine, for what the walk does not change

	t      *testing.T
	all    []*fsm.Machine
	log    [][]byte
	clock  int64
	before func() // called once, before the next change is applied: somebody else is faster
	saved  []byte // a snapshot, and the length of the log then
	behind int
}

func (n *nodes) machine() *fsm.Machine {
	m, err := fsm.New(fsm.Options{Engine: engine.DefaultOptions()})
	if err != nil {
		n.t.Fatal(err)
	}
	return m
}

func (n *nodes) Plan(c ddl.Change) (*engine.Plan, error) { return n.all[0].Plan(c) }
func (n *nodes) Tables() []engine.TableInfo              { return nil }
func (n *nodes) Readers(string) []string                 { return nil }
func (n *nodes) Chain() (index, hash uint64)             { return n.all[0].Chain() }

func (n *nodes) Submit(_ context.Context, it fsm.Item) (fsm.Result, error) {
	if f := n.before; f != nil && it.Kind == fsm.ItemChange {
		n.before = nil
		f()
	}
	return n.apply(it)[0], nil
}

func (n *nodes) apply(items ...fsm.Item) (first []fsm.Result) {
	n.t.Helper()
	n.clock += sec
	n.log = append(n.log, fsm.EncodeEntry(nil, fsm.Header{Clock: n.clock}, items))
	for i, m := range n.all {
		res, ok := m.Apply(raftstore.Entry{Index: uint64(len(n.log)), Term: 1, Data: n.log[len(n.log)-1]}).([]fsm.Result)
		if !ok {
			n.t.Fatalf("node %d stopped at entry %d", i, len(n.log))
		}
		if i == 0 {
			first = res
		}
	}
	return first
}

func (n *nodes) snapshot(m *fsm.Machine) []byte {
	s, err := m.Snapshot()
	if err != nil {
		n.t.Fatal(err)
	}
	defer s.Release()
	var b bytes.Buffer
	if err := s.Write(&b); err != nil {
		n.t.Fatal(err)
	}
	return b.Bytes()
}

// restart replaces node i: it reads a snapshot of another one, or an older one and the log behind it.
func (n *nodes) restart(i int, old bool) {
	m := n.machine()
	if !old || n.saved == nil {
		n.saved, n.behind = n.snapshot(n.all[(i+1)%len(n.all)]), len(n.log)
	}
	if err := m.Restore(bytes.NewReader(n.saved)); err != nil {
		n.t.Fatal(err)
	}
	for at, data := range n.log[n.behind:] {
		m.Apply(raftstore.Entry{Index: uint64(n.behind + at + 1), Term: 1, Data: data})
	}
	n.all[i] = m
}

// agree holds all nodes to the same state, to the byte.
func (n *nodes) agree(step int) {
	n.t.Helper()
	want := n.snapshot(n.all[0])
	for i, m := range n.all[1:] {
		if !bytes.Equal(n.snapshot(m), want) {
			n.t.Fatalf("step %d: node %d differs from node 0", step, i+1)
		}
	}
}

// walker edits files as operators do, and applies them.
type walker struct {
	*nodes
	rng                     *rand.Rand
	cat                     *Catalog
	world                   *world
	files                   map[string]string // declaration to the file it is in
	seq                     uint64
	next                    int // number of the next name
	right, wrong, met, rows int // what was tried and compared
}

func (w *walker) pick(kind string) *decl {
	var list []*decl
	for _, name := range slices.Sorted(maps.Keys(w.world.running)) {
		if d := w.world.running[name]; kind == "" || d.kind == kind {
			list = append(list, d)
		}
	}
	if len(list) == 0 {
		return nil
	}
	return list[w.rng.IntN(len(list))]
}

var letters = []string{"a", "b", "c", "d", "e"}

func (w *walker) letter() string { return letters[w.rng.IntN(len(letters))] }

// create makes a new declaration, now and then one that reads what is not there.
func (w *walker) create(to setup) {
	w.next++
	from := func(kind, other string) string {
		if d := w.pick(kind); d != nil && w.rng.IntN(12) > 0 {
			return d.name
		}
		return other
	}
	column := func(name string) string {
		if d := to[name]; d != nil && len(d.columns()) > 0 && w.rng.IntN(12) > 0 {
			return d.columns()[w.rng.IntN(len(d.columns()))]
		}
		return w.letter()
	}
	d := &decl{}
	switch kind := w.rng.IntN(10); {
	case kind < 2 || w.pick("stream") == nil:
		d = &decl{kind: "stream", name: fmt.Sprint("s", w.next), cols: map[string]string{w.letter(): "BIGINT", w.letter(): "BIGINT"}}
	case kind < 5:
		d = &decl{kind: "table", name: fmt.Sprint("t", w.next), from: from("stream", "s0"), size: int64(20 + 10*w.rng.IntN(4)), delay: int64(1 + w.rng.IntN(9)), factor: 1}
		d.aggs = []string{"sum(" + column(d.from) + ")", "count(*)"}
	case kind < 7:
		d = &decl{kind: "filter", name: fmt.Sprint("f", w.next), from: from("table", "t0"), threshold: int64(w.rng.IntN(30))}
		d.column = column(d.from)
	case kind < 8:
		d = &decl{kind: "static", name: fmt.Sprint("l", w.next), cols: map[string]string{w.letter(): "BIGINT"}}
	default:
		d = &decl{kind: "rule", name: fmt.Sprint("R", w.next), from: from([]string{"stream", "table"}[w.rng.IntN(2)], "s0"), threshold: int64(w.rng.IntN(50))}
		d.column = column(d.from)
	}
	to[d.name] = d
}

// edit changes a declaration.
func (w *walker) edit(d *decl) {
	switch d.kind {
	case "stream", "static":
		c := w.letter()
		switch {
		case d.cols[c] == "":
			d.cols[c] = "BIGINT"
		case w.rng.IntN(2) == 0:
			d.cols[c] = "DOUBLE"
		default:
			delete(d.cols, c)
		}
	case "table":
		switch w.rng.IntN(7) {
		case 0:
			d.size = int64(20 + 10*w.rng.IntN(4))
		case 1:
			d.delay = int64(1 + w.rng.IntN(9))
		case 2:
			d.factor = int64(1 + w.rng.IntN(4))
		case 3:
			d.threshold = int64(w.rng.IntN(3))
		case 4:
			if i := w.rng.IntN(len(d.aggs)); d.aggs[i] != "count(*)" && len(d.aggs) > 2 {
				d.aggs = slices.Delete(d.aggs, i, i+1)
			}
		default:
			a := []string{"sum(", "max(", "count("}[w.rng.IntN(3)] + w.letter() + ")"
			if !slices.Contains(d.aggs, a) {
				d.aggs = append(d.aggs, a)
			}
		}
	case "filter", "rule":
		if w.rng.IntN(3) == 0 {
			d.column = w.letter()
		}
		d.threshold = int64(w.rng.IntN(40))
	}
}

// request writes the files that declare some names, and what else the operator types.
func (w *walker) request(to setup, names []string, extra string) Request {
	texts := map[string]string{}
	for _, name := range names {
		d := to[name]
		if w.files[name] == "" || w.rng.IntN(10) == 0 { // a new one, or it moves to another file
			w.files[name] = fmt.Sprint("file", w.rng.IntN(4))
		}
		end := ".sql"
		if d.kind == "rule" {
			end = ".yaml"
		}
		texts[w.files[name]+end] += d.text(w.rng)
	}
	if extra != "" {
		texts["more.sql"] = extra
	}
	var r Request
	for name, text := range texts { // unordered: the order of files means nothing
		if strings.HasSuffix(name, ".yaml") {
			text = "groups:\n  - name: g\n    rules:\n" + text
		}
		r.Files = append(r.Files, Text(name, text))
	}
	return r
}

// step makes one edit, applies it, and holds the outcome to the model's.
func (w *walker) step(n int) {
	w.t.Helper()
	to := w.world.running.clone()
	var touched []string
	extra, prune, set := "", false, []string{"", "north"}[w.rng.IntN(2)]
	edits := 1 + w.rng.IntN(3)
	for range edits {
		switch d := w.pick(""); {
		case d == nil || len(to) < 6 || len(to) < 16 && w.rng.IntN(4) == 0:
			w.create(to)
		case w.rng.IntN(10) == 0 && to[d.name] != nil && d.set == set: // taken out of its file
			prune = true
			delete(to, d.name)
		case w.rng.IntN(10) == 0 && to[d.name] != nil && d.set == set: // renamed
			c := to[d.name].clone()
			w.next++
			c.name = fmt.Sprintf("%c%d", d.name[0], w.next)
			delete(to, d.name)
			to[c.name], prune = c, true
		case w.rng.IntN(12) == 0 && to[d.name] != nil && !prune:
			extra += w.drop(to, d)
		case to[d.name] != nil:
			w.edit(to[d.name])
			touched = append(touched, d.name)
		}
	}
	names := slices.Sorted(maps.Keys(to))
	if !prune { // only some of the files
		names = slices.DeleteFunc(names, func(name string) bool {
			return w.world.running[name] != nil && !slices.Contains(touched, name) && w.rng.IntN(2) == 0
		})
	}
	r := w.request(to, names, extra)
	r.Prune, r.Set = prune, set
	if !prune && w.rng.IntN(6) == 0 {
		w.before = func() { w.interfere(to) }
	}
	before := w.snapshot(w.all[0])
	a, err := w.cat.Apply(w.t.Context(), r)
	w.before = nil // a change that changes nothing is not proposed
	switch right := to.right() && !strings.Contains(extra, "refused"); {
	case right && err != nil:
		w.t.Fatalf("step %d: a right change was refused: %v\n%s", n, err, w.shown(r))
	case !right && err == nil:
		w.t.Fatalf("step %d: a wrong change was accepted: %+v\n%s", n, a.Steps, w.shown(r))
	case right:
		w.right++
		for name, d := range to { // what does not change stays with its set
			if d.set = set; w.world.running[name] != nil {
				if d.set = w.world.running[name].set; !reflect.DeepEqual(d, w.world.running[name]) {
					d.set = set
				}
			}
		}
		w.world.change(to)
	default:
		w.wrong++
		if !bytes.Equal(before, w.snapshot(w.all[0])) {
			w.t.Fatalf("step %d: a refused change changed something: %v", n, err)
		}
	}
}

// interfere is another operator, who is faster: the change at hand has to be planned anew.
func (w *walker) interfere(to setup) {
	w.next++
	d := &decl{kind: "stream", name: fmt.Sprint("s", w.next), cols: map[string]string{"a": "BIGINT"}}
	if _, err := w.cat.Apply(w.t.Context(), Request{Files: []File{Text("other.sql", d.text(w.rng))}}); err != nil {
		w.t.Fatal(err)
	}
	to[d.name], w.world.running[d.name] = d, d.clone()
	w.met++
}

// rows gives a static table new rows, alone.
func (w *walker) upload() {
	d := w.pick("static")
	if d == nil {
		return
	}
	text, want := "k", ""
	for _, c := range d.columns() {
		text += "," + c
	}
	for i := range w.rng.IntN(5) {
		line := fmt.Sprint("k", i)
		for range d.columns() {
			line += fmt.Sprint(",", w.rng.IntN(9))
		}
		text += "\n" + line
		want += line + "\n"
	}
	if _, err := w.cat.Apply(w.t.Context(), Request{Files: []File{Text(d.name+".csv", text+"\n")}}); err != nil {
		w.t.Fatal(err)
	}
	b, _, err := w.all[1].Query(w.t.Context(), "SELECT * FROM "+d.name, engine.QueryLimits{})
	if err != nil {
		w.t.Fatal(err)
	}
	got := ""
	for i := range b.Len {
		got += b.Cols[0].Str(i)
		for j, f := range b.Schema.Fields[1:] {
			if c := b.Cols[j+1]; f.Type.Kind == column.Double {
				got += fmt.Sprint(",", c.F64[i])
			} else {
				got += fmt.Sprint(",", c.I64[i])
			}
		}
		got += "\n"
	}
	if got != want {
		w.t.Fatalf("%s has %q, want %q", d.name, got, want)
	}
}

// drop writes a DROP and does it to the model.
func (w *walker) drop(to setup, d *decl) string {
	gone := []string{d.name}
	for range 3 {
		for name, x := range to {
			if slices.Contains(gone, x.from) && !slices.Contains(gone, name) {
				gone = append(gone, name)
			}
		}
	}
	what := map[string]string{"stream": "STREAM ", "static": "TABLE ", "table": "STREAMING TABLE ", "filter": "STREAMING TABLE ", "rule": "ALERT g/"}[d.kind]
	for _, name := range gone {
		delete(to, name)
	}
	if len(gone) > 1 {
		return "DROP " + what + d.name + " CASCADE;\n"
	}
	return "DROP " + what + d.name + ";\n"
}

func (w *walker) shown(r Request) string {
	c, _, err := Read(r.Files)
	if err != nil {
		return err.Error()
	}
	out := fmt.Sprintln("prune:", r.Prune)
	for _, f := range append(c.SQL, c.Rules...) {
		out += "-- " + f.Name + "\n" + f.Text
	}
	return out + "-- running\n" + fmt.Sprint(slices.Sorted(maps.Keys(w.world.running)))
}

// send brings readings of every stream.
func (w *walker) send() {
	var frames [][]byte
	var fronts []wire.Frontier
	from := w.clock
	w.clock += int64(1+w.rng.IntN(12)) * sec
	for _, name := range slices.Sorted(maps.Keys(w.world.running)) {
		if w.world.running[name].kind != "stream" {
			continue
		}
		s := &column.Schema{Name: name, Fields: []column.Field{{Name: "time", Type: column.Of(column.TimestampNS)}, {Name: "k", Type: column.Of(column.String)}}}
		for _, c := range letters {
			s.Fields = append(s.Fields, column.Field{Name: c, Type: column.Of(column.BigInt)})
		}
		b := column.NewBatch(s, 3)
		var list []reading
		for i := range int64(3) {
			x := reading{time: from + (w.clock-from)*(i+1)/4, k: []string{"x", "y"}[w.rng.IntN(2)], values: map[string]int64{}}
			cells := []column.Datum{column.I64(x.time * 1000), column.Str(x.k)}
			for _, c := range letters {
				x.values[c] = w.rng.Int64N(20)
				cells = append(cells, column.I64(x.values[c]))
			}
			b.AppendRow(cells...)
			list = append(list, x)
		}
		frame, err := wire.EncodeFrame(nil, b)
		if err != nil {
			w.t.Fatal(err)
		}
		frames = append(frames, frame)
		last := list[2].time * 1000
		fronts = append(fronts, wire.Frontier{Stream: name, MaxTime: last, LowWater: last})
		w.world.read(name, list)
	}
	if len(frames) == 0 {
		return
	}
	body, err := wire.AppendBatch(nil, &wire.Batch{Lane: wire.Live, Received: w.clock * 1000, Frames: frames, Frontiers: fronts})
	if err != nil {
		w.t.Fatal(err)
	}
	w.seq++
	if r := w.apply(fsm.BatchItem(wire.BatchID{Agent: "a", Epoch: 1, Seq: w.seq}, wire.HashBody(body), body)); r[0].Verdict != fsm.Applied {
		w.t.Fatalf("batch %d: %+v", w.seq, r[0])
	}
	w.world.close()
}

// owners holds who applied each declaration to the model.
func (w *walker) owners(n int) {
	w.t.Helper()
	b, _, err := w.all[n%len(w.all)].Query(w.t.Context(), "SELECT name, declared_by FROM `$declarations`", engine.QueryLimits{})
	if err != nil || b.Len != len(w.world.running) {
		w.t.Fatalf("step %d: %d declarations, want %d: %v", n, b.Len, len(w.world.running), err)
	}
	for i := range b.Len {
		name := strings.TrimPrefix(b.Cols[0].Str(i), "g/")
		if d := w.world.running[name]; d == nil || d.set != b.Cols[1].Str(i) {
			w.t.Fatalf("step %d: %s belongs to %q, want %+v", n, name, b.Cols[1].Str(i), d)
		}
	}
}

// compare holds the rows of every table to those of the model.
func (w *walker) compare(n int) {
	w.t.Helper()
	for name, d := range w.world.running {
		if d.kind != "table" && d.kind != "filter" {
			continue
		}
		b, _, err := w.all[n%len(w.all)].Query(w.t.Context(), "SELECT * FROM "+name+" ORDER BY start, k", engine.QueryLimits{})
		if err != nil {
			w.t.Fatalf("step %d: %s: %v", n, name, err)
		}
		var got, want []string
		for i := range b.Len {
			line := fmt.Sprint(b.Cols[0].I64[i]/sec, " ", b.Cols[1].Str(i))
			for j, f := range b.Schema.Fields[2:] {
				if c := b.Cols[j+2]; !c.IsNull(i) && f.Type.Kind == column.Double {
					line += fmt.Sprint(" ", f.Name, "=", c.F64[i])
				} else if !c.IsNull(i) {
					line += fmt.Sprint(" ", f.Name, "=", float64(c.I64[i]))
				}
			}
			got = append(got, line)
		}
		for _, r := range w.world.results[name].rows {
			line := fmt.Sprint(r.start/sec, " ", r.k)
			for _, c := range d.columns() {
				if v, some := r.values[c]; some {
					line += fmt.Sprint(" ", c, "=", v)
				}
			}
			want = append(want, line)
		}
		slices.Sort(want)
		w.rows += len(got)
		if slices.Sort(got); !slices.Equal(got, want) {
			w.t.Fatalf("step %d: %s (%s)\ngot  %s\nwant %s", n, name, d.text(w.rng), strings.Join(got, "; "), strings.Join(want, "; "))
		}
	}
}

// TestRandomEdits: whatever an operator edits, in whatever order and however often, what is right is accepted at once,
// what is wrong changes nothing, all nodes agree to the byte, and a table whose meaning stays has the rows of one that
// was never touched.
func TestRandomEdits(t *testing.T) {
	n := &nodes{t: t, clock: 1_700_000_000 * sec}
	for range 3 {
		n.all = append(n.all, n.machine())
	}
	w := &walker{nodes: n, rng: rand.New(rand.NewPCG(*walkSeed, 1)), files: map[string]string{},
		world: &world{running: setup{}, readings: map[string][]reading{}, results: map[string]*result{}}}
	n.State = n.machine()
	w.cat = &Catalog{State: n, Submit: n}
	w.apply(fsm.GrantItem(&wire.Hello{Protocol: wire.Protocol, Agent: "a", Install: [16]byte{1}}))
	steps := *walkSteps
	if testing.Short() {
		steps = min(steps, 200)
	}
	for i := range steps {
		w.step(i)
		if w.rng.IntN(3) > 0 {
			w.send()
		}
		if w.rng.IntN(20) == 0 {
			w.upload()
		}
		if w.rng.IntN(20) == 0 {
			w.restart(w.rng.IntN(3), w.rng.IntN(2) == 0)
		}
		w.compare(i)
		w.owners(i)
		if i%10 == 0 {
			w.agree(i)
		}
	}
	w.agree(steps)
	t.Logf("seed %d: %d right changes, %d wrong ones, %d planned anew, %d entries, %d rows compared", *walkSeed, w.right, w.wrong, w.met, len(n.log), w.rows)
}
