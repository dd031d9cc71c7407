package main

import (
	"bytes"
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"signalbox/core/api"
	"signalbox/core/catalog"
	"signalbox/core/client/admin"
	"signalbox/core/fsm"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/raftstore"
)

// user is somebody with a folder of files and a cluster, whose log is this process.
type user struct {
	*fsm.Machine
	t     *testing.T
	dir   string
	url   string
	index uint64
	clock int64 // µs
	seq   uint64
}

func newUser(t *testing.T) *user {
	m, err := fsm.New(fsm.Options{Engine: engine.DefaultOptions()})
	if err != nil {
		t.Fatal(err)
	}
	u := &user{Machine: m, t: t, dir: t.TempDir(), clock: 1_700_000_000_000_000}
	h := (&api.Server{Access: &api.Access{Open: true}, State: m, Queries: api.NewQueries(m, api.QueryLimits{Concurrent: 1, Timeout: time.Minute}), Events: &api.Events{}, Agents: http.NotFoundHandler(),
		Metrics: http.NotFoundHandler(), Current: func() error { return nil }, Catalog: &catalog.Catalog{State: m, Submit: u}}).Handler()
	web := httptest.NewServer(h)
	t.Cleanup(web.Close)
	u.url = web.URL
	t.Setenv("SIGNALBOX_CORE", web.URL)
	t.Chdir(u.dir)
	if _, err := u.Submit(t.Context(), fsm.RaiseItem(engine.Level)); err != nil {
		t.Fatal(err)
	}
	return u
}

func (u *user) Submit(_ context.Context, it fsm.Item) (fsm.Result, error) {
	u.index++
	u.clock += 1_000_000
	res, ok := u.Apply(raftstore.Entry{Index: u.index, Term: 1, Data: fsm.EncodeEntry(nil, fsm.Header{Clock: u.clock}, []fsm.Item{it})}).([]fsm.Result)
	if !ok {
		u.t.Fatal("the machine stopped")
	}
	return res[0], nil
}

func (u *user) write(name, text string) {
	u.t.Helper()
	if err := os.WriteFile(filepath.Join(u.dir, name), []byte(text), 0o600); err != nil {
		u.t.Fatal(err)
	}
}

// runs is a command that has to succeed, and to print some texts.
func (u *user) runs(line string, want ...string) string {
	u.t.Helper()
	out, failure := command(u.t, strings.Fields(line)...)
	if failure != "" {
		u.t.Fatalf("$ signalbox %s\n%s%s", line, out, failure)
	}
	for _, w := range want {
		if !strings.Contains(strings.Join(strings.Fields(out), " "), w) {
			u.t.Errorf("$ signalbox %s\n%s\nwant …%s…", line, out, w)
		}
	}
	return out
}

// fails is a command that has to fail with some texts.
func (u *user) fails(line string, want ...string) {
	u.t.Helper()
	out, failure := command(u.t, strings.Fields(line)...)
	for _, w := range want {
		if failure == "" || !strings.Contains(out+failure, w) {
			u.t.Errorf("$ signalbox %s\n%s%s\nwant …%s…", line, out, failure, w)
		}
	}
}

// reads sends readings of the stream bus, a second apart.
func (u *user) reads(at int64, passengers ...int64) {
	u.t.Helper()
	s := &column.Schema{Name: "bus", Fields: []column.Field{{Name: "time", Type: column.Of(column.TimestampNS)}, {Name: "route", Type: column.Of(column.String)}, {Name: "passengers", Type: column.Of(column.BigInt)}}}
	b := column.NewBatch(s, len(passengers))
	last := int64(0)
	for i, p := range passengers {
		last = (1_700_000_000 + at + int64(i)) * 1_000_000_000
		b.AppendRow(column.I64(last), column.Str("R1"), column.I64(p))
	}
	frame, err := wire.EncodeFrame(nil, b)
	if err != nil {
		u.t.Fatal(err)
	}
	body, err := wire.AppendBatch(nil, &wire.Batch{Lane: wire.Live, Received: last, Frames: [][]byte{frame}, Frontiers: []wire.Frontier{{Stream: "bus", MaxTime: last, LowWater: last}}})
	if err != nil {
		u.t.Fatal(err)
	}
	u.clock = max(u.clock, last/1000)
	if u.seq++; u.seq == 1 {
		_, _ = u.Submit(u.t.Context(), fsm.GrantItem(&wire.Hello{Protocol: wire.Protocol, Agent: "a", Install: [16]byte{1}}))
	}
	if r, _ := u.Submit(u.t.Context(), fsm.BatchItem(wire.BatchID{Agent: "a", Epoch: 1, Seq: u.seq}, wire.HashBody(body), body)); r.Verdict != fsm.Applied {
		u.t.Fatalf("%+v", r)
	}
}

const (
	busSchema = "CREATE STREAM bus (time TIMESTAMP, route STRING, passengers BIGINT);\n"
	busLoad   = "CREATE STREAMING TABLE route_load AS SELECT window.start AS start, route, sum(passengers) AS p FROM STREAM bus WATERMARK time DELAY OF INTERVAL 2 SECONDS GROUP BY window(time, '10 seconds'), route;\n"
	busFull   = "groups:\n  - name: g\n    rules:\n      - {alert: Full, from: bus, expr: passengers > 50, by: [route]}\n"
)

// The shipped example is applied, a comment is added, and everything can be applied again, for ever.
func TestApplyAgainAfterAComment(t *testing.T) {
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	u := newUser(t)
	for _, name := range []string{"schema.sql", "pipeline.sql", "rules.yaml"} {
		text, err := os.ReadFile(filepath.Join(root, "deploy", "helsinki", name))
		if err != nil {
			t.Fatal(err)
		}
		u.write(name, string(text))
	}
	u.runs("apply schema.sql pipeline.sql rules.yaml", "new")
	text, _ := os.ReadFile("schema.sql")
	u.write("schema.sql", "-- reviewed\n"+strings.ToLower(strings.Replace(string(text), "CREATE", "CREATE /* sic */", 1)))
	for range 2 {
		if out := u.runs("apply rules.yaml ./pipeline.sql schema.sql", "unchanged"); strings.ContainsAny(out, "+~!") {
			t.Error(out)
		}
		u.runs("apply ./rules.yaml", "1 unchanged", "still running")
	}
}

// What was dropped comes back with its unchanged file; what is taken out of a file is named, and goes with --prune.
func TestDropAndComeBack(t *testing.T) {
	u := newUser(t)
	u.write("p.sql", busSchema+busLoad)
	u.write("rules.yaml", busFull)
	u.runs("apply .", "+ bus stream new", "+ route_load streaming table new", "+ g alert group new: 1 rule")
	u.write("drop.sql", "DROP STREAM bus;")
	u.fails("apply drop.sql", "bus is read by route_load, alert g/Full", "DROP STREAM bus CASCADE")
	u.write("drop.sql", "DROP STREAM bus CASCADE;")
	u.runs("check drop.sql", "no errors")
	u.runs("apply --yes drop.sql", "- g/Full alert dropped", "- route_load streaming table dropped", "- bus stream dropped")
	u.runs("apply drop.sql", "not there")
	u.runs("apply p.sql rules.yaml", "+ bus stream new")
	if out, failure := command(t, "apply", "--yes", "DROP ALERT g/Full"); !strings.Contains(out, "dropped") { // SQL needs no file
		t.Error(out, failure)
	}
	u.runs("apply rules.yaml", "+ g alert group new: 1 rule")
	u.write("p.sql", busSchema)
	u.runs("apply p.sql", "1 unchanged", "still running: route_load, alert g/Full")
	u.runs("diff p.sql rules.yaml", "- route_load streaming table runs, but is not in the files")
	u.runs("apply --prune --dry-run p.sql rules.yaml", "- route_load streaming table dropped", "nothing was changed")
	u.fails("apply --prune p.sql", "- g/Full ", "nothing was changed", "--yes") // in a script, where nobody can be asked
	u.runs("apply --prune --yes p.sql rules.yaml", "- route_load streaming table dropped", "2 unchanged")
}

// A stream gains a column under its readers; a column gets another name in one step with the SQL and the rules that read it.
func TestColumnsChangeUnderTheirReaders(t *testing.T) {
	u := newUser(t)
	u.write("p.sql", busSchema+busLoad+"CREATE TABLE routes (route STRING);")
	u.write("rules.yaml", busFull)
	u.write("routes.csv", "route\nR1\n")
	u.runs("apply .")
	u.reads(0, 1, 2, 3)
	wider := strings.Replace(busSchema, "route STRING", "speed DOUBLE, route STRING", 1)
	u.write("p.sql", wider+busLoad+"CREATE TABLE routes (route STRING, depot STRING);")
	u.runs("apply p.sql", "~ bus stream changes: adds speed DOUBLE", "~ routes static table changes: adds depot STRING", "1 unchanged")
	u.reads(3, 4)
	u.reads(20, 0)
	u.rows("SELECT p FROM route_load", "10")
	u.rows("SELECT route, depot FROM routes", "R1,")

	renamed := strings.ReplaceAll(wider, "passengers", "riders")
	u.write("p.sql", renamed+busLoad)
	u.fails("apply p.sql", "there is no column `passengers`")
	u.write("p.sql", renamed+strings.ReplaceAll(busLoad, "passengers", "riders"))
	for _, dry := range []string{"--dry-run ", ""} { // both say the same
		u.fails("apply "+dry+"p.sql", "the alert g/Full would not work any more", "change it in the same step")
	}
	u.write("rules.yaml", strings.ReplaceAll(busFull, "passengers", "riders"))
	u.runs("apply --yes rules.yaml p.sql", "~ bus stream changes: adds riders BIGINT, drops passengers", "~ g/Full alert changes")
}

// Options and delays change without losing anything; what loses its state is named with the reason, in the words of the SQL.
func TestStateBelongsToTheMeaning(t *testing.T) {
	u := newUser(t)
	now := "CREATE STREAMING TABLE now OPTIONS (mode 'update', state_ttl '15 minutes') AS SELECT route, sum(passengers) AS p FROM STREAM bus GROUP BY route;\n"
	u.write("p.sql", busSchema+busLoad+now)
	u.runs("apply p.sql")
	u.reads(0, 1, 2, 3)
	u.write("p.sql", busSchema+strings.Replace(busLoad, "2 SECONDS", "5 SECONDS", 1)+strings.Replace(now, "15", "20", 1))
	u.runs("apply p.sql", "~ route_load streaming table keeps its state", "~ now streaming table keeps its state")
	u.reads(3, 4)
	u.rows("SELECT p FROM now", "10")
	u.reads(20, 0)
	u.rows("SELECT p FROM route_load", "10")
	u.write("p.sql", busSchema+strings.Replace(busLoad, "'10 seconds'", "'30 seconds'", 1)+now)
	u.runs("apply --yes p.sql", "! route_load streaming table starts empty: the window changed from 10 seconds to 30 seconds; has results of windows that begin after 2023-11-14 22:13:40 UTC")
	u.reads(21, 5)
	u.reads(42, 7)
	u.reads(100, 0)
	u.rows("SELECT p FROM route_load", "7") // the window of second 10 to 40 saw only a part
}

// A changed alert names the keys that changed.
func TestTheKeysOfAnAlertThatChange(t *testing.T) {
	u := newUser(t)
	rule := func(settings string) {
		u.write("rules.yaml", strings.Replace(busFull, "expr: passengers > 50, by", settings+", by", 1))
	}
	u.write("p.sql", busSchema)
	rule("expr: passengers > 50, labels: {severity: warning}")
	u.runs("apply .")
	rule("expr: passengers > 60, for: 5m, labels: {severity: page}")
	u.runs("apply rules.yaml", "~ g/Full alert changes: expr, for, labels")
	rule("expr: passengers > 60, for: 300s, labels: {severity: page}")
	u.runs("apply rules.yaml", "1 unchanged")
	rule("expr: passengers > 60")
	u.runs("apply rules.yaml", "~ g/Full alert changes: for, labels")
	u.write("drop.sql", "DROP ALERT g/Full;")
	if out := u.runs("apply drop.sql rules.yaml", "1 unchanged"); strings.Contains(out, "dropped") { // it is declared, so it continues
		t.Error(out)
	}
}

// Files that declare nothing do not drop everything.
func TestPruneWithEmptyFiles(t *testing.T) {
	u := newUser(t)
	u.write("p.sql", busSchema+busLoad+"CREATE TABLE routes (route STRING);")
	u.write("rules.yaml", busFull)
	u.runs("apply .")
	u.write("empty.sql", "-- nothing yet\n")
	u.write("empty.yaml", "groups: []\n")
	u.write("routes.csv", "route\nR1\n")
	for _, line := range []string{"apply --prune empty.sql", "apply --prune --yes --dry-run empty.sql empty.yaml", "apply --prune routes.csv"} {
		u.fails(line, "these files declare nothing", "bus, ", "alert g/Full", "DROP STREAM bus CASCADE", "--set NAME")
	}
	u.runs("apply --prune --set depot-north empty.sql") // nothing was applied under that name
	u.write("empty.sql", "DROP STREAM bus CASCADE;")
	u.fails("apply --prune empty.sql", "these files declare nothing", "routes") // it names bus, and not the others
	u.runs("apply --yes empty.sql", "- bus stream dropped")
	u.write("empty.sql", "DROP TABLE routes;")
	u.runs("apply --prune --yes empty.sql", "- routes static table dropped")
}

// What something else still reads is not dropped because it left the files: the error names both.
func TestPruneOfWhatIsRead(t *testing.T) {
	u := newUser(t)
	u.write("p.sql", busSchema)
	u.write("load.sql", busLoad)
	u.write("rules.yaml", busFull)
	u.write("tram.sql", "CREATE STREAM tram (time TIMESTAMP);")
	u.runs("apply p.sql")
	u.runs("apply --set ops load.sql rules.yaml")
	for _, line := range []string{"apply --prune tram.sql", "diff tram.sql"} {
		u.fails(line, "route_load (set ops) would not work any more; change it in the same step, or drop it", "it reads bus, which is not in these files and would be dropped; to keep bus, declare it in them",
			"the alert g/Full (set ops) would not work any more")
	}
	u.fails("apply --prune tram.sql load.sql rules.yaml", "load.sql:1", "rules.yaml:4", "it reads bus, which is not in these files and would be dropped; to keep bus, declare it in them")
	u.write("drop.sql", "DROP STREAM bus;"+busLoad)
	u.fails("apply drop.sql", "it reads bus, which this change drops")
}

// A declaration belongs to the set of files that declared it first, until another one changes it.
func TestDeclarationsOfAnotherSet(t *testing.T) {
	u := newUser(t)
	owners := func(want string) {
		t.Helper()
		u.rows("SELECT string_agg(name || ':' || declared_by, ' ') FROM `$declarations`", want)
	}
	u.write("p.sql", busSchema+busLoad)
	u.write("rules.yaml", busFull)
	u.runs("apply --set ops p.sql rules.yaml")
	if out := u.runs("apply p.sql rules.yaml", "3 unchanged"); strings.Contains(out, "applied") {
		t.Error(out)
	}
	owners("bus:ops route_load:ops g/Full:ops")
	u.write("p.sql", strings.Replace(busSchema, "route", "speed DOUBLE, route", 1)+busLoad)
	u.write("rules.yaml", strings.Replace(busFull, "50", "60", 1))
	u.runs("apply --set depot p.sql rules.yaml", "~ bus stream changes: adds speed DOUBLE; moves from set ops to set depot",
		"~ g/Full alert changes: expr; moves from set ops to set depot", "1 unchanged")
	owners("bus:depot route_load:ops g/Full:depot")
	u.write("p.sql", strings.Replace(busSchema, "passengers BIGINT", "passengers DOUBLE", 1)+busLoad+"-- checked")
	u.runs("apply --yes --set depot p.sql", "! route_load streaming table starts empty") // because of what it reads
	owners("bus:depot route_load:ops g/Full:depot")
	u.write("p.sql", strings.Replace(busLoad, "2 SECONDS", "5 SECONDS", 1))
	u.runs("apply p.sql", "~ route_load streaming table keeps its state: moves from set ops to no set")
}

// What reads a table that starts empty lacks the windows that this table leaves out.
func TestReadersOfATableThatStartsEmpty(t *testing.T) {
	u := newUser(t)
	hour := "CREATE STREAMING TABLE hour AS SELECT window.start AS start, sum(p) AS p FROM STREAM route_load WATERMARK start DELAY OF INTERVAL 2 SECONDS GROUP BY window(start, '1 hour');\n"
	day := "CREATE STREAMING TABLE day AS SELECT start, p FROM STREAM hour;\n"
	u.write("p.sql", busSchema+busLoad+hour+day)
	u.runs("apply p.sql")
	u.reads(0, 1, 2, 3)
	u.write("p.sql", busSchema+strings.Replace(busLoad, "'10 seconds'", "'30 seconds'", 1)+hour+day)
	const want = "warning: what reads it keeps its state and lacks the windows that are left out: "
	u.runs("apply --dry-run p.sql", "! route_load", want+"hour, day", "3 unchanged")
	again := strings.Replace(hour, "1 hour", "2 hours", 1)
	u.write("p.sql", busSchema+strings.Replace(busLoad, "'10 seconds'", "'30 seconds'", 1)+again+day)
	if out := u.runs("apply --dry-run p.sql", "! hour", want+"day"); strings.Count(out, "warning") != 1 {
		t.Error(out)
	}
	u.write("p.sql", "DROP STREAMING TABLE route_load;"+busSchema+busLoad+hour+day)
	u.runs("apply --yes p.sql", "! route_load", want+"hour, day")
}

// One checker stands behind check, --dry-run and apply.
func TestCheckSaysWhatApplySays(t *testing.T) {
	u := newUser(t)
	for text, want := range map[string]string{
		busSchema + "CREATE STREAMING TABLE alerts AS SELECT time FROM STREAM bus;":      "the name alerts is taken: it is the table of alerts",
		busSchema + "CREATE STREAMING TABLE x AS SELECT time FROM STREAM bus; SELECT 1;": "only CREATE and DROP change what runs",
		busSchema + busSchema: "bus is declared twice, first in p.sql:1",
		busSchema + "CREATE STREAMING TABLE a AS SELECT time FROM STREAM b;\nCREATE STREAMING TABLE b AS SELECT time FROM STREAM a;": "reads itself",
		"CREATE STREAMING TABLE load OPTIONS (mod 'update') AS SELECT 1;":                                                            "unknown option mod",
	} {
		u.write("p.sql", text)
		for _, line := range []string{"check p.sql", "apply --dry-run p.sql", "apply p.sql"} {
			u.fails(line, want, "p.sql:")
		}
	}
	forEver := "CREATE STREAMING TABLE n OPTIONS (mode 'complete') AS SELECT window.start AS s, count(*) AS n FROM STREAM bus GROUP BY window(time, '1 minute');"
	u.write("p.sql", busSchema+forEver)
	for _, line := range []string{"check p.sql", "apply --dry-run p.sql", "apply p.sql"} {
		u.runs(line, "its windows are kept for ever", "WATERMARK")
	}
	for key, warns := range map[string]bool{"time": false, "date(time)": false, "hour(time)": false, "year(time) = 2026": false, "time > TIMESTAMP '2026-01-01 00:00:00'": false,
		"unix_timestamp(time) % 100000": true, "date_format(time, 'mm:yyyy')": true} {
		u.write("p.sql", busSchema+"CREATE STREAMING TABLE n AS SELECT count(*) AS n FROM STREAM bus WATERMARK time DELAY OF INTERVAL 5 SECONDS GROUP BY "+key+";")
		if out := u.runs("check p.sql"); strings.Contains(out, "kept for ever") != warns {
			t.Errorf("GROUP BY %s:\n%s", key, out)
		}
	}
}

// What is exported says the same when it is applied again.
func TestExportIsUnchanged(t *testing.T) {
	u := newUser(t)
	u.write("p.sql", busSchema+busLoad+"CREATE TABLE routes (route STRING, opened TIMESTAMP, share DOUBLE, fare DECIMAL(9,2), open BOOLEAN);")
	u.write("rules.yaml", busFull)
	u.write("routes.csv", "route,opened,share,fare,open\n\"R \"\"1\"\", x\",2020-01-01 10:00:00,0.25,1.50,true\n,,,,false\n\"\",,1,-3,false\n")
	u.runs("apply p.sql rules.yaml routes.csv", "+ routes static table new: 3 rows")
	u.runs("export config saved", "saved/pipeline.sql", "saved/rules.yaml", "saved/routes.csv")
	if out := u.runs("apply saved", "4 unchanged"); strings.Contains(out, "applied") {
		t.Error(out)
	}
	u.fails("export config saved", "is there already")
}

// On a terminal apply asks before something is lost, and asks again when somebody else was faster.
func TestApplyAsksBeforeSomethingIsLost(t *testing.T) {
	u := newUser(t)
	u.write("p.sql", busSchema+busLoad)
	u.runs("apply p.sql")
	answer := func(text string) (string, error) {
		var out bytes.Buffer
		a := applyRun{interactive: true, in: &typist{text: text, before: func() { u.runs("apply other.sql") }}, out: &out, core: admin.New(u.url),
			Files: []catalog.File{catalog.Text("drop.sql", "DROP STREAMING TABLE route_load")}}
		err := a.run(t.Context())
		return out.String(), err
	}
	u.write("other.sql", "CREATE STREAM tram (time TIMESTAMP)")
	if out, err := answer("n\n"); err == nil || !strings.Contains(out, "Apply? [y/N]") || len(u.Tables()) != 3 {
		t.Errorf("no: %s %v", out, err)
	}
	u.write("other.sql", "CREATE STREAM metro (time TIMESTAMP)")
	if out, err := answer("y\ny\n"); err != nil || strings.Count(out, "- route_load") != 2 || len(u.Tables()) != 3 {
		t.Errorf("yes, yes: %s %v", out, err)
	}
}

// typist answers line by line; before the first one somebody else does something.
type typist struct {
	text   string
	before func()
}

func (p *typist) Read(b []byte) (int, error) {
	if p.before != nil {
		p.before()
		p.before = nil
	}
	line, rest, _ := strings.Cut(p.text, "\n")
	p.text = rest
	return copy(b, line+"\n"), nil
}

// rows asks the cluster; the rows are without the header.
func (u *user) rows(query, want string) {
	u.t.Helper()
	out, failure := command(u.t, "query", "--format", "csv", query)
	_, out, _ = strings.Cut(out, "\n")
	out, _, _ = strings.Cut(out, "row")
	out = strings.TrimSpace(out[:max(strings.LastIndex(out, "\n"), 0)])
	if failure != "" || out != want {
		u.t.Errorf("%s: %q %s, want %q", query, out, failure, want)
	}
}
