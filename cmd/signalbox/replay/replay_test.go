package replay

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"signalbox/cmd/config"
	"signalbox/edge/decode"
	"signalbox/internal/errcode"
	"signalbox/simulator/w1"
)

func small() w1.Config {
	c := config.Defaults[w1.Config]()
	c.Seconds, c.Buses, c.Routes, c.Seed = 90, 40, 7, 11
	return c
}

func file(t *testing.T, name string, text []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func workload(t *testing.T) []byte {
	t.Helper()
	var b bytes.Buffer
	if _, err := w1.Write(&b, small()); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func options(query string, inputs ...string) Options {
	return Options{Schema: []File{{Name: "schema.sql", Text: w1.Schema + "CREATE TABLE caps (bus STRING, seats BIGINT);"}}, Query: File{Name: "q.sql", Text: query},
		Inputs: inputs, Format: "csv", BatchRows: 500}
}

func replay(t *testing.T, opt Options) (rows []string, stderr string) {
	t.Helper()
	var out, diagnostics bytes.Buffer
	if err := Run(context.Background(), opt, &out, &diagnostics); err != nil {
		t.Fatalf("%v\n%s", err, diagnostics.String())
	}
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	slices.Sort(lines[1:])
	return lines[1:], diagnostics.String()
}

// Recorded messages become what the agent makes of them; what it refuses is reported.
func TestRecordedMessages(t *testing.T) {
	opt := Options{Schema: []File{{Text: "CREATE STREAM cold (time TIMESTAMP, room STRING, c DOUBLE);"}}, Query: File{Name: "q.sql", Text: "SELECT time, room, c FROM cold"}, Format: "csv", BatchRows: 2,
		Mappings: []decode.Mapping{{Topic: "cold/{room}", Format: "json", Stream: "cold", Time: decode.Time{From: "received"}, Columns: []decode.Column{{Name: "room", From: "{room}"}, {Name: "c", From: "$.c", Type: "DOUBLE"}}}}}
	opt.Inputs = []string{file(t, "m.txt", []byte("2026-01-01T06:00:00Z cold/a {\"c\":-18.5}\n2026-01-01T06:00:01Z cold/b {\"c\":4}\n2026-01-01T06:00:02Z cold/c <xml>\n2026-01-01T06:00:03Z cold/a {\"c\":-18}\n"))}
	rows, stderr := replay(t, opt)
	want := []string{"2026-01-01T06:00:00.000000Z,a,-18.5", "2026-01-01T06:00:01.000000Z,b,4.0", "2026-01-01T06:00:03.000000Z,a,-18.0"}
	if !slices.Equal(rows, want) || !strings.Contains(stderr, "cold/c refused (malformed)") {
		t.Errorf("%q\n%s", rows, stderr)
	}
	opt.Mappings[0].Columns[0].From = "$.room"
	opt.Inputs = []string{file(t, "m.txt", []byte(strings.Repeat("2026-01-01T06:00:00Z cold/a {\"room\":\"a\",\"c\":\"PF\"}\n", 3)))}
	if rows, stderr = replay(t, opt); len(rows) != 3 || strings.Count(stderr, `cold: 3 values were left out or corrected (type), first: column c: "PF" is not a double`) != 1 {
		t.Errorf("%q\n%s", rows, stderr)
	}
	opt.Mappings = nil
	opt.Inputs = []string{file(t, "m.txt", []byte(`{"topic":"cold/a","payload":"{}"}`))}
	if err := Run(context.Background(), opt, io.Discard, io.Discard); err == nil || !strings.Contains(err.Error(), "--edge") {
		t.Error(err)
	}
}

// A value that does not fit its column is refused, however the readings were recorded and whatever asks for them.
func TestDeclaredTypes(t *testing.T) {
	lines, messages := "", ""
	for i, v := range []string{"n=1.125", "n=300i", "n=7i", "n=2", "n=-1i", "n=true", `n="x"`, "n=1e300", "n=40000000000i", "other=1"} {
		line := fmt.Sprintf("a %s %d", v, 1_772_949_600_000_000_000+i*1_000_000_000)
		lines += line + "\n"
		messages += fmt.Sprintf("{\"time\":\"2026-03-08T06:00:00Z\",\"topic\":\"x\",\"payload\":%q}\n", line)
	}
	for _, kind := range []string{"DOUBLE", "TINYINT", "SMALLINT", "INT", "BIGINT", "DECIMAL(10,3)", "BOOLEAN", "STRING"} {
		for _, at := range []string{"time", "measured"} {
			opt := Options{Schema: []File{{Text: fmt.Sprintf("CREATE STREAM a (%s TIMESTAMP, n %s);", at, kind)}}, Format: "csv", BatchRows: 2}
			var want []string
			for _, from := range []string{"a", "STREAM a"} {
				opt.Query = File{Name: "q.sql", Text: fmt.Sprintf("SELECT %s, n, n AS m FROM %s", at, from)}
				opt.Inputs, opt.Mappings = []string{file(t, "a.lp", []byte(lines))}, nil
				text, _ := replay(t, opt)
				opt.Inputs, opt.Mappings = []string{file(t, "a.jsonl", []byte(messages))}, []decode.Mapping{{Topic: "x", Format: "line_protocol"}}
				recorded, _ := replay(t, opt)
				if want == nil {
					want = text
				}
				if len(want) == 0 || !slices.Equal(text, want) || !slices.Equal(recorded, want) {
					t.Errorf("%s %s FROM %s:\nlines    %q\nmessages %q\nwant     %q", kind, at, from, text, recorded, want)
				}
			}
		}
	}
}

// Every query of W1 equals the slow answers, from text, compressed text and frames.
func TestAnswersEqualTheOracle(t *testing.T) {
	text := workload(t)
	var zipped, zstded, frames bytes.Buffer
	gz := gzip.NewWriter(&zipped)
	gz.Write(text)
	gz.Close()
	zs, err := zstd.NewWriter(&zstded)
	if err != nil {
		t.Fatal(err)
	}
	zs.Write(text)
	zs.Close()
	if _, err := w1.WriteRecording(&frames, small()); err != nil {
		t.Fatal(err)
	}
	inputs := map[string]string{"text": file(t, "a.lp", text), "gzip": file(t, "b", zipped.Bytes()), "zstd": file(t, "c", zstded.Bytes()), "frames": file(t, "d", frames.Bytes())}
	answers := w1.Answers(small())
	for _, q := range w1.Queries() {
		for kind, input := range inputs {
			rows, diagnostics := replay(t, options(q.SQL, input))
			if q.Name == "Q3" {
				for i, r := range rows { // start, bus, avg, max: the oracle leaves the average out
					f := strings.Split(r, ",")
					rows[i] = strings.Join([]string{f[0], f[1], f[3]}, ",")
				}
			}
			if !slices.Equal(rows, answers[q.Name]) {
				t.Errorf("%s from %s: %d rows, want %d\n%s", q.Name, kind, len(rows), len(answers[q.Name]), diagnostics)
			}
		}
	}
}

// The same question asked continuously and over the whole input has the same answer while no row is late.
func TestContinuousEqualsBounded(t *testing.T) {
	input := file(t, "a.lp", workload(t))
	const tail = " WATERMARK time DELAY OF INTERVAL 10 SECONDS GROUP BY window(time, '20 seconds', '10 seconds'), route"
	const head = "SELECT window.start AS start, route, min(speed) AS slowest, count(*) AS n FROM "
	live, _ := replay(t, options(head+"STREAM bus"+tail, input))
	bounded, _ := replay(t, options(head+"bus"+tail, input))
	if len(live) == 0 || !slices.Equal(live, bounded) {
		t.Errorf("continuous %d rows, bounded %d rows, or others", len(live), len(bounded))
	}
}

func TestStandardInputAndStaticTable(t *testing.T) {
	opt := options("SELECT DISTINCT b.bus, c.seats FROM bus b JOIN caps c ON b.bus = c.bus", "-")
	opt.Stdin = bytes.NewReader(workload(t))
	opt.Tables = map[string]string{"caps": file(t, "caps.csv", []byte("bus,seats\nB0001,9223372036854775807\nB0999,1\n"))}
	rows, _ := replay(t, opt)
	if !slices.Equal(rows, []string{"B0001,9223372036854775807"}) {
		t.Errorf("got %q", rows)
	}
}

func TestBadLinesAreReportedAndTheRestContinues(t *testing.T) {
	input := file(t, "bad.lp", []byte("bus,bus=A passengers=1i 1000\nbus passengers=x 1000\nother,a=b c=1i 1000\nbus,bus=B passengers=2.5 1000\nbus,bus=C passengers=3i 1000\nbus,bus=D passengers=12 1000\n"))
	rows, diagnostics := replay(t, options("SELECT bus, passengers FROM STREAM bus", input))
	if !slices.Equal(rows, []string{"A,1", "C,3", "D,12"}) {
		t.Errorf("rows %q", rows)
	}
	for _, want := range []string{"bad.lp:2: refused (malformed)", "bad.lp:3: refused (unknown_stream)", "bad.lp:4: refused (type)", "3 of 6 lines were refused"} {
		if !strings.Contains(diagnostics, want) {
			t.Errorf("%q is not in the diagnostics:\n%s", want, diagnostics)
		}
	}
}

// The size of timestamps says their unit, as it does for an agent, unless somebody says it. That is said.
func TestTheUnitOfTimestamps(t *testing.T) {
	for unit, stamp := range map[string]string{"s": "1767247200", "ms": "1767247200123", "us": "1767247200123000", "ns": "1767247200123000000"} {
		want := "2026-01-01T06:00:00.123000Z"
		if unit == "s" {
			want = "2026-01-01T06:00:00.000000Z"
		}
		opt := options("SELECT time FROM STREAM bus", file(t, "t.lp", []byte("# x\nbus,bus=A passengers=1i "+stamp+"\n")))
		if rows, diagnostics := replay(t, opt); !slices.Equal(rows, []string{want}) || strings.Contains(diagnostics, "read as "+unit) != (unit != "ns") {
			t.Errorf("%s: %q, %q", unit, rows, diagnostics)
		}
		opt.Unit = unit
		if rows, diagnostics := replay(t, opt); !slices.Equal(rows, []string{want}) || diagnostics != "" {
			t.Errorf("%s: %q, %q", unit, rows, diagnostics)
		}
	}
}

// TestRows: readings that other programs keep as CSV or JSON, whatever they call the columns.
func TestRows(t *testing.T) {
	const a, b = "2026-01-01T06:00:00.000000Z,F07,-18.5", "2026-01-01T06:00:10.000000Z,F08,-17.25"
	for name, text := range map[string]string{
		"logger.csv":     "time,freezer,celsius\n2026-01-01T06:00:10Z,F08,-17.25\n2026-01-01T06:00:00Z,F07,-18.5\n",
		"excel.csv":      "\ufeffTimestamp;Freezer;Celsius;Remarks\r\n01.01.2026 06:00:00;F07;-18,5;\r\n01.01.2026 06:00:10;F08;-17,25;x\r\n",
		"lines.jsonl":    `{"time":"2026-01-01T06:00:00Z","freezer":"F07","celsius":-18.5}` + "\n" + `{"time":1767247210,"freezer":"F08","celsius":-17.25}`,
		"history.csv":    "entity_id,state,last_changed\nF07,-18.5,2026-01-01T06:00:00.000Z\nF07,unavailable,2026-01-01T06:00:05.000Z\nF08,-17.25,2026-01-01T06:00:10.000Z\n",
		"influx.csv":     "#group,false,false,true,true,false,false,true,true,true\n#datatype,string,long,dateTime:RFC3339,dateTime:RFC3339,dateTime:RFC3339,double,string,string,string\n#default,_result,,,,,,,,\n,result,table,_start,_stop,_time,_value,_field,_measurement,freezer\n,,0,2026-01-01T00:00:00Z,2026-01-02T00:00:00Z,2026-01-01T06:00:00Z,-18.5,celsius,cold,F07\n,,0,2026-01-01T00:00:00Z,2026-01-02T00:00:00Z,2026-01-01T06:00:10Z,-17.25,celsius,cold,F08\n",
		"grafana.csv":    "\"Time\",\"F07\",\"celsius {freezer=\"\"F08\"\"}\"\n2026-01-01 06:00:00,-18.5 °C,\n2026-01-01 06:00:10,,-17.25 °C\n",
		"other-name.csv": "time,box,t\n2026-01-01T06:00:00Z,F07,-18.5\n2026-01-01T06:00:10Z,F08,-17.25\n",
	} {
		opt := Options{Schema: []File{{Text: "CREATE STREAM cold (time TIMESTAMP, freezer STRING, celsius DOUBLE); CREATE STREAM other (time TIMESTAMP, a STRING, b STRING);"}},
			Query: File{Name: "q.sql", Text: "SELECT time, freezer, celsius FROM STREAM cold"}, Format: "csv", BatchRows: 1, Inputs: []string{file(t, name, []byte(text))}}
		if name == "other-name.csv" {
			opt.Columns = map[string]string{"box": "freezer", "t": "celsius"}
		}
		if rows, diagnostics := replay(t, opt); !slices.Equal(rows, []string{a, b}) {
			t.Errorf("%s: %q\n%s", name, rows, diagnostics)
		}
	}
}

// A file of which nothing fits is an error, whatever else is in it.
func TestNothingFits(t *testing.T) {
	for _, text := range []string{"# a comment\n\nother,a=b c=1i 1772949600000000000\n", "a,b\n1,2\n\n", "time,x\n1,2\n", "half a line", "PK\x03\x04 xl/", "shop/a {\"t\": 1}\n"} {
		opt := options("SELECT bus FROM STREAM bus", file(t, "in.lp", []byte(text)))
		if err := Run(t.Context(), opt, io.Discard, io.Discard); errcode.Of(err) != errcode.Invalid {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestFailingRowsAreRejectedOrStrictlyFail(t *testing.T) {
	opt := options("SELECT bus, 10 / passengers AS x FROM STREAM bus", file(t, "z.lp", []byte("bus,bus=A passengers=0i 1000\nbus,bus=B passengers=4i 1000\n")))
	rows, diagnostics := replay(t, opt)
	if !slices.Equal(rows, []string{"B,2.5"}) || !strings.Contains(diagnostics, "1 row was rejected: expression") {
		t.Errorf("rows %q, diagnostics %s", rows, diagnostics)
	}
	opt.Strict = true
	if err := Run(context.Background(), opt, &bytes.Buffer{}, &bytes.Buffer{}); err == nil || !strings.Contains(err.Error(), "DIVIDE_BY_ZERO") {
		t.Errorf("strict: got %v", err)
	}
}

func TestErrorsNameTheFileAndPlace(t *testing.T) {
	input := file(t, "a.lp", []byte("bus,bus=A passengers=1i 1000\n"))
	for query, want := range map[string]string{
		"SELECT\n  nope FROM STREAM bus":          "q.sql:2:3: error: [UNRESOLVED_COLUMN",
		"SELEC 1":                                 "q.sql:1:1",
		"SELECT bus FROM STREAM bus ORDER BY bus": "q.sql:1:",
		"":                                 "nothing to show",
		"SELECT 1; SELECT 2":               "must be the last statement",
		"CREATE STREAM x (time TIMESTAMP)": "nothing to show",
	} {
		err := Run(context.Background(), options(query, input), &bytes.Buffer{}, &bytes.Buffer{})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want …%s…", query, err, want)
		}
	}
	if err := Run(context.Background(), options("SELECT bus FROM bus", filepath.Join(t.TempDir(), "none")), &bytes.Buffer{}, &bytes.Buffer{}); err == nil {
		t.Error("a missing input is no error")
	}
}

// A query may read a streaming table of the schema; the others of the schema do not run.
func TestPipelineInTheSchema(t *testing.T) {
	opt := options("SELECT count(*) AS windows FROM STREAM per_route", file(t, "a.lp", workload(t)))
	opt.Schema = append(opt.Schema, File{Name: "more.sql", Text: `CREATE STREAMING TABLE per_route AS SELECT window.start AS start, route, count(*) AS n FROM STREAM bus
WATERMARK time DELAY OF INTERVAL 10 SECONDS GROUP BY window(time, '1 minute'), route;
CREATE STREAMING TABLE unused AS SELECT 1 / 0 AS boom FROM STREAM bus;`})
	rows, diagnostics := replay(t, opt)
	if !slices.Equal(rows, []string{"14"}) || diagnostics != "" {
		t.Errorf("got %q, %s", rows, diagnostics)
	}
}

// A SELECT over a streaming table without the word STREAM asks the table as it is after the whole input, as signalbox query does.
func TestATableIsAskedAfterTheWholeInput(t *testing.T) {
	in := file(t, "a.lp", []byte("bus,route=R1 p=3i 1000000000\nbus,route=R2 p=4i 2000000000\nbus,route=R1 p=5i 3000000000\n"))
	opt := Options{Schema: []File{{Name: "schema.sql", Text: "CREATE STREAM bus (time TIMESTAMP, route STRING, p BIGINT);\n" +
		"CREATE STREAMING TABLE load OPTIONS (mode 'update') AS SELECT route, sum(p) AS s FROM STREAM bus GROUP BY route;"}},
		Query: File{Name: "q.sql", Text: "SELECT route, s FROM load WHERE s > 4"}, Inputs: []string{in}, Format: "csv", BatchRows: 1}
	if rows, _ := replay(t, opt); !slices.Equal(rows, []string{"R1,8"}) {
		t.Errorf("got %q", rows)
	}
}

// A window that late readings revise is printed once, as it is in the end.
func TestARevisedWindowIsPrintedOnce(t *testing.T) {
	in := file(t, "a.lp", []byte("bus p=3i 1000000000\nbus p=1i 100000000000\nbus p=4i 2000000000\nbus p=1i 200000000000\n"))
	query := "CREATE STREAMING TABLE load OPTIONS (allowed_lateness '1 hour') AS SELECT sum(p) AS s FROM STREAM bus WATERMARK time DELAY OF INTERVAL 1 SECOND GROUP BY window(time, '10 seconds')"
	opt := Options{Schema: []File{{Name: "schema.sql", Text: "CREATE STREAM bus (time TIMESTAMP, p BIGINT);"}}, Query: File{Name: "q.sql", Text: query}, Inputs: []string{in}, Format: "csv", BatchRows: 1}
	if rows, _ := replay(t, opt); !slices.Equal(rows, []string{"1", "1", "7"}) {
		t.Errorf("got %q", rows)
	}
	opt.Changes = true
	if rows, _ := replay(t, opt); !slices.Equal(rows, []string{"1", "1", "3", "7"}) {
		t.Errorf("with every revision: got %q", rows)
	}
}

func TestTwoMappingsOfOneStreamMakeNoReadingLate(t *testing.T) {
	mapping := func(door string, columns ...decode.Column) decode.Mapping {
		return decode.Mapping{Topic: door, Format: "json", Stream: "doors", Time: decode.Time{From: "received"}, Columns: columns}
	}
	boarded := decode.Column{Name: "n", From: "$.n", Type: "BIGINT"}
	var messages strings.Builder
	for minute := range 3 {
		fmt.Fprintf(&messages, "2026-01-01T06:0%[1]d:00Z front {\"n\":1}\n2026-01-01T06:0%[1]d:07Z rear {\"n\":10}\n", minute)
	}

	rows, stderr := replay(t, Options{
		Schema: []File{{Text: "CREATE STREAM doors (time TIMESTAMP, n BIGINT);"}},
		Query: File{Name: "q.sql", Text: "SELECT sum(n) AS n FROM STREAM doors WATERMARK time DELAY OF INTERVAL 5 SECONDS " +
			"GROUP BY window(time, '1 minute')"},
		Mappings: []decode.Mapping{mapping("front", boarded), mapping("rear", boarded)},
		Inputs:   []string{file(t, "m.txt", []byte(messages.String()))},
		Format:   "csv", BatchRows: 500,
	})
	if !slices.Equal(rows, []string{"11", "11", "11"}) {
		t.Errorf("%q\n%s", rows, stderr)
	}
}
