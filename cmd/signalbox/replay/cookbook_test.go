package replay

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math"
	"math/rand"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"signalbox/core"
	"signalbox/core/output"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
	"signalbox/sinks"
	"signalbox/sinks/sqlite"
)

var update = flag.Bool("update", false, "write answers and list of questions into docs/cookbook.md; read the difference before you commit it")

const cookbook = "../../../docs/cookbook.md"

// recipe is one question of the cookbook.
type recipe struct {
	question, schema, readings, query, rules string
	tables                                   map[string]string // rows of static tables, as CSV
}

// part is a heading or a block of the page.
var part = regexp.MustCompile("(?ms)^##? ([^\n]+)$|^```([^\n]*)\n(.*?)^```$")

// topics are the pages in docs/cookbook, in the order of the index.
var topics = []string{"latest", "windows", "sequences", "joins", "transit", "anomalies", "invalid", "alerts", "reports",
	"dashboards", "reference-data", "commands"}

// Every question of the cookbook has the answer that is written there, and a line in the index.
func TestCookbook(t *testing.T) {
	checkPage(t, cookbook, func(index string) string {
		schema := regexp.MustCompile("(?s)```sql\n(.*?)```").FindStringSubmatch(index)[1]
		var questions strings.Builder
		for _, topic := range topics {
			link := "cookbook/" + topic + ".md"
			checkPage(t, filepath.Join(filepath.Dir(cookbook), link), func(page string) string {
				return answerRecipes(t, page, schema, link, &questions)
			})
		}
		list := regexp.MustCompile(`(?s)(<!-- questions -->\n).*(\n<!-- end of questions -->)`)
		return list.ReplaceAllString(index, "${1}"+questions.String()+"${2}")
	})
}

func checkPage(t *testing.T, path string, regenerate func(string) string) {
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if got := regenerate(string(page)); *update {
		err = os.WriteFile(path, []byte(got), 0o644)
	} else if got != string(page) {
		err = fmt.Errorf("%s is out of date; run this test with -update", path)
	}
	if err != nil {
		t.Error(err)
	}
}

// answerRecipes runs a page. Its recipes share the tables above the first one, and earlier blocks marked "sql shared".
func answerRecipes(t *testing.T, page, schema, link string, questions *strings.Builder) string {
	shared := map[string]string{}
	r := recipe{tables: shared}
	return part.ReplaceAllStringFunc(page, func(s string) string {
		m := part.FindStringSubmatch(s)
		kind, name, _ := strings.Cut(m[2], " ")
		switch {
		case strings.HasPrefix(s, "# "):
			fmt.Fprintf(questions, "\n## %s\n\n", m[1])
		case strings.HasPrefix(s, "## "):
			fmt.Fprintf(questions, "- [%s](%s#%s)\n", m[1], link, anchor(m[1]))
			r = recipe{question: m[1], schema: schema, tables: maps.Clone(shared)}
		case kind == "sql":
			r.query = m[3]
			if name == "shared" {
				schema += m[3]
			}
		case kind == "yaml":
			r.rules = m[3]
		case kind == "lp":
			r.readings = m[3]
		case kind == "csv", kind == "geojson":
			r.tables[name] = file(t, name+"."+kind, []byte(m[3]))
		case kind == "" && r.question != "":
			answer := r.answer(t)
			if answer != m[3] && !*update {
				t.Errorf("%s\ngot\n%swant\n%s", r.question, answer, m[3])
			}
			return "```\n" + answer + "```"
		}
		return s
	})
}

// Errors name questions of the cookbook that are there.
func TestErrorsNameQuestions(t *testing.T) {
	page, err := os.ReadFile(cookbook)
	if err != nil {
		t.Fatal(err)
	}
	files, _ := filepath.Glob("../../../engine/*/*.go")
	named := 0
	for _, f := range files {
		text, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range regexp.MustCompile(`docs/cookbook\.md[,:] ([^"]*\?)`).FindAllStringSubmatch(string(text), -1) {
			if named++; !strings.Contains(string(page), "- ["+m[1]+"](") {
				t.Errorf("%s: the cookbook does not ask %q", f, m[1])
			}
		}
	}
	if named < 4 {
		t.Errorf("%d questions are named", named)
	}
}

// anchor is GitHub's name of a heading.
func anchor(heading string) string {
	return strings.ReplaceAll(regexp.MustCompile(`[^\w -]`).ReplaceAllString(strings.ToLower(heading), ""), " ", "-")
}

// answer is what the terminal shows. Readings that arrive in another order, and a core node, must say the same while none is late.
func (r *recipe) answer(t *testing.T) string {
	if r.rules != "" {
		return r.alerts(t)
	}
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
		Schema: []File{{Name: "schema.sql", Text: r.schema}}, Query: File{Name: "query.sql", Text: r.query}, Tables: r.tables,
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

// alerts runs the rules as a core node does, with an entry every second, and lists how alerts change.
func (r *recipe) alerts(t *testing.T) string {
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
	asks := strings.HasPrefix(r.query, "SELECT") // about the alerts, once they have happened
	if asks {
		node.opt.Query.Text = ""
	}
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
	if !asks {
		return out.String()
	}
	if err := db.Write(t.Context(), []sinks.Batch{{Index: 1, Alerts: all}}, 1); err != nil {
		t.Fatal(err)
	}
	rows, err := node.eng.Query(r.query)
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
