package replay

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"signalbox/core"
	"signalbox/core/output"
	"signalbox/deploy/dev/cookbook"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
	"signalbox/sinks"
	"signalbox/sinks/sqlite"
)

var update = flag.Bool("update", false, "rewrite the .expected files in deploy/cookbook; read the difference before you commit it")

// recipe is a query or a set of alert rules, with its input.
type recipe struct {
	question, schema, readings, query, rules string
	queryFile                                string            // the name that errors show; query.sql if empty
	tables                                   map[string]string // the files with the rows of static tables
}

func queryRecipe(q cookbook.Query) recipe {
	question, _ := cookbook.Split(q.Text)
	return recipe{
		question: question, schema: q.Schema, readings: q.Input, query: q.Text,
		queryFile: filepath.Base(q.Path), tables: q.Tables,
	}
}

// alertRecipe has the tables that the rules read as its query.
func alertRecipe(t *testing.T, files map[string]string) recipe {
	question, _ := cookbook.Split(files["rules.yaml"])
	return recipe{
		question: question, schema: cookbook.Read(t, cookbook.Path(t, "schema.sql")),
		readings: files["input.lp"], query: files["pipeline.sql"], rules: files["rules.yaml"],
	}
}

// Every recipe has the output that its .expected file shows.
func TestCookbook(t *testing.T) {
	unchecked := cookbook.Glob(t, "*/*/*.expected")
	check := func(path, got string) {
		unchecked = slices.DeleteFunc(unchecked, func(other string) bool { return other == path })
		if *update {
			if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
				t.Fatal(err)
			}
		} else if want := cookbook.Read(t, path); got != want {
			t.Errorf("%s is out of date; run this test with -update\ngot\n%swant\n%s", path, got, want)
		}
	}

	for _, q := range cookbook.Queries(t) {
		r := queryRecipe(q)
		check(q.Expected, r.answer(t))
	}
	for _, dir := range cookbook.Glob(t, "alerts/*") {
		files := cookbook.Files(t, "alerts/"+filepath.Base(dir))
		r, expected := alertRecipe(t, files), "rules.expected"
		if files["query.sql"] != "" {
			expected = "query.expected"
		}
		check(filepath.Join(dir, expected), r.alerts(t, files["query.sql"]))
	}
	if len(unchecked) > 0 {
		t.Errorf("no recipe gives %q", unchecked)
	}
}

// answer is what the terminal shows. Readings that arrive in another order, and a core node, must say the same while none is late.
func (r *recipe) answer(t *testing.T) string {
	shown := r.replay(r.readings, 1)
	if strings.Contains(shown, " late: ") || strings.Contains(shown, " rejected: ") {
		return shown
	}
	lines := strings.SplitAfter(r.readings, "\n")
	slices.Reverse(lines)
	others := map[string]string{"backwards": r.replay(strings.Join(lines, ""), 1000), "live": r.live(t, rand.New(rand.NewSource(1)), false)}
	for how, other := range others {
		if other != "" && !slices.Equal(sorted(shown), sorted(other)) {
			t.Errorf("%s\nin order\n%s%s\n%s", r.question, shown, how, other)
		}
	}
	return shown
}

func sorted(s string) []string { return slices.Sorted(strings.Lines(s)) }

func (r *recipe) options(readings string, batchRows int) Options {
	return Options{
		Schema: []File{{Name: "schema.sql", Text: r.schema}}, Tables: r.tables,
		Query:  File{Name: cmp.Or(r.queryFile, "query.sql"), Text: r.query},
		Inputs: []string{"-"}, Stdin: strings.NewReader(readings), Unit: "s", Format: "table", BatchRows: batchRows,
	}
}

func (r *recipe) replay(readings string, batchRows int) string {
	var out bytes.Buffer
	if err := Run(context.Background(), r.options(readings, batchRows), &out, &out); err != nil {
		fmt.Fprintln(&out, "signalbox:", err)
	}
	return out.String()
}

// live runs a continuous query as a core node does: agents certify what they have sent, some of them later than others.
// Other queries give "".
func (r *recipe) live(t *testing.T, random *rand.Rand, late bool) string {
	t.Helper()
	var out bytes.Buffer
	node := &run{opt: r.options(r.readings, 1), stdout: &out, stderr: &out}
	if err := node.prepare(); err != nil || node.target == "" {
		return ""
	}
	text := node.opt.Query.Text
	if node.target == resultTable {
		text = "CREATE STREAMING TABLE " + resultTable + " AS " + text
	}
	opt := engine.DefaultOptions()
	if opt.DefaultLateness = core.DefaultLateness.Microseconds(); late {
		opt.DefaultLateness *= 90
	}
	node.eng = engine.New(opt)
	err := commit(node.eng, ddl.Change{SQL: append(node.opt.Schema, File{Name: "query.sql", Text: text})})
	if err := errors.Join(err, node.loadTables()); err != nil {
		t.Fatalf("%s\n%v", text, err)
	}
	info, err := node.table(node.target)
	if err != nil {
		t.Fatal(err)
	}
	w, err := output.New(node.opt.Format, node.stdout, info.Schema)
	if err != nil {
		t.Fatal(err)
	}
	shown := sink{w: w, keep: true, rows: map[engine.RowID]int{}, latest: column.NewBatch(info.Schema, 0)}
	readings, mark, now := node.single(t), int64(0), int64(0)
	entry := func(at, sent int64, batches ...engine.StreamBatch) {
		now = max(now+1, at)
		res := node.entry(t, now, sent, batches...)
		for _, x := range res.Late {
			fmt.Fprintf(&out, "late: %+v\n", x)
		}
		for _, c := range res.Changes {
			if c.Table == info.Name {
				err = errors.Join(err, shown.write(&c))
			}
		}
	}
	away := map[int]bool{} // readings of an agent that nobody waited for
	if late {
		for i := range len(readings) / 8 {
			from := random.Intn(len(readings))
			x := readings[from]
			readings = slices.Insert(slices.Delete(readings, from, from+1), len(readings)-1-i, x)
			away[len(readings)-1-i] = true
		}
	}
	for i, x := range readings {
		sent := int64(math.MaxInt64)
		for j := i; j < len(readings); j++ {
			if !away[j] {
				sent = min(sent, readings[j].time)
			}
		}
		if sent == math.MaxInt64 {
			sent = mark
		}
		if random.Intn(3) > 0 {
			mark = max(mark, sent)
		}
		entry(x.time, mark, x.StreamBatch)
	}
	for year := range int64(3) { // later every window is over
		entry(now+year*400*24*3600e6, now+year*400*24*3600e6)
	}
	if err := errors.Join(err, shown.close()); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

// entry applies what agents sent; they certify that they have sent everything before a time.
func (r *run) entry(t *testing.T, now, sent int64, batches ...engine.StreamBatch) *engine.Output {
	t.Helper()
	r.index++
	in := engine.Input{Index: r.index, Time: now, Batches: batches}
	for _, s := range r.eng.Tables() {
		if s.Kind == ddl.KindStream {
			in.Certified = append(in.Certified, engine.Certified{Stream: s.Name, LowWater: sent, AgentsComplete: 1, AgentsExpected: 1})
		}
	}
	out, err := r.eng.Apply(&in)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// alerts runs the rules as a core node does, with an entry every second, and lists how alerts change. Given a query
// about past alerts, it returns the rows of that query instead.
func (r *recipe) alerts(t *testing.T, query string) string {
	var out strings.Builder
	node := &run{opt: r.options(r.readings, 1), stderr: &out}
	db, err := sqlite.Open(sqlite.Options{Path: filepath.Join(t.TempDir(), "results.db")})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	opt := engine.DefaultOptions()
	opt.PastAlerts = db.AlertHistory
	node.eng = engine.New(opt)
	var all []alert.Transition
	change := ddl.Change{SQL: []File{{Name: "schema.sql", Text: r.schema}, node.opt.Query}, Rules: []File{{Name: "rules.yaml", Text: r.rules}}}
	if err := commit(node.eng, change); err != nil {
		t.Fatalf("%s: %v", r.question, err)
	}
	readings := node.single(t)
	for now := readings[0].time; len(readings) > 0; now += 1e6 {
		var arrived []engine.StreamBatch
		for len(readings) > 0 && readings[0].time <= now {
			arrived = append(arrived, readings[0].StreamBatch)
			readings = readings[1:]
		}
		for _, a := range node.entry(t, now, now, arrived...).Alerts {
			fmt.Fprintf(&out, "%s %s", text.Timestamp(now), a.Rule)
			for _, l := range a.Labels {
				fmt.Fprintf(&out, " %s=%s", l.Name, l.Value)
			}
			fmt.Fprintf(&out, ": %s → %s\n", a.From, a.To)
			all = append(all, a)
		}
	}
	if query == "" {
		return out.String()
	}
	if err := db.Write(t.Context(), []sinks.Batch{{Index: 1, Alerts: all}}, 1); err != nil {
		t.Fatal(err)
	}
	rows, err := node.eng.Query(query)
	if err != nil {
		t.Fatal(err)
	}
	out.Reset()
	for i := range rows.Len {
		fmt.Fprintln(&out, text.RowJSON(rows.Schema, rows.Row(i)))
	}
	return out.String()
}

type reading struct {
	engine.StreamBatch
	time int64
}

// single returns the input, one reading each, with all columns.
func (r *run) single(t *testing.T) (list []reading) {
	t.Helper()
	batches, err := r.readings(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range batches {
		list = append(list, reading{engine.StreamBatch{Stream: b.Schema.Name, Rows: b}, b.Cols[b.Schema.Time].I64[0]})
	}
	return list
}
