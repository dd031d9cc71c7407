package main

import (
	"bytes"
	"context"
	"errors"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"signalbox/cmd/config"
	"signalbox/core/api"
	"signalbox/core/client/admin"
	"signalbox/core/output"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/sinks"
	"signalbox/sinks/file"
)

// still is a node that answers every query with the same rows, or the same error.
type still struct {
	api.State // for what these tests do not ask

	rows *column.Batch
	err  error
}

func (s still) Query(context.Context, string, engine.QueryLimits) (*column.Batch, uint64, error) {
	return s.rows, 7, s.err
}
func (s still) Each(_ context.Context, _ string, _ engine.QueryLimits, use func(*column.Batch) error) error {
	if s.err != nil {
		return s.err
	}
	return use(s.rows)
}
func (still) Silences() alert.Silences                               { return nil }
func (still) Alerts(int) (active, over []alert.Active, index uint64) { return nil, nil, 7 }

func node(t *testing.T, s still) string {
	h := (&api.Server{Access: &api.Access{Open: true}, State: s, Queries: api.NewQueries(s, api.QueryLimits{Concurrent: 1, Timeout: time.Minute}), Events: &api.Events{}, Agents: http.NotFoundHandler(), Metrics: http.NotFoundHandler(), Current: func() error { return nil }}).Handler()
	web := httptest.NewServer(h)
	t.Cleanup(web.Close)
	return web.URL
}

func everyType() *column.Batch {
	of := column.Of
	text, double := of(column.String), of(column.Double)
	s := &column.Schema{Name: "x"}
	add := func(name string, t column.Type) { s.Fields = append(s.Fields, column.Field{Name: name, Type: t}) }
	add("tiny", of(column.TinyInt))
	add("big", of(column.BigInt))
	add("d", double)
	add("f", of(column.Float))
	add("dec", column.DecimalType(20, 3))
	add("yes", of(column.Boolean))
	add(`a "<b>" & 線`, text)
	add("bin", of(column.Binary))
	add("day", of(column.Date))
	add("at", of(column.Timestamp))
	add("local", of(column.TimestampNTZ))
	add("span", of(column.IntervalDT))
	add("age", of(column.IntervalYM))
	add("calendar", column.CalendarInterval())
	add("list", column.ArrayOf(double))
	add("pairs", column.Type{Kind: column.Map, Key: &text, Elem: &double})
	add("of", column.StructOf(column.Field{Name: "<x>", Type: text}, column.Field{Name: "y", Type: of(column.Timestamp)}))
	b := column.NewBatch(s, 0)
	null := make([]column.Datum, len(s.Fields))
	for i := range null {
		null[i] = column.NullDatum
	}
	b.AppendRow(null...)
	texts := []string{"", "a", "NULL", "null", "a,b", `"q"`, "<&>", "line\nbreak\ttab\x01", " ", "線", "25"}
	doubles := []float64{0, math.Copysign(0, -1), 25, 0.1, -1.5e300, 1e16, 1e-7, 123456789.25, math.NaN(), math.Inf(1), math.Inf(-1)}
	for i, v := range doubles {
		f, x := column.F64(float64(float32(v))), column.Str(texts[i%len(texts)])
		b.AppendRow(column.I64(int64(i-5)), column.I64(math.MinInt64+int64(i)), column.F64(v), f, column.Datum{Dec: column.Decimal128{Hi: int64(-i % 2), Lo: uint64(i) * 1000}},
			column.Bool(i%2 == 0), x, x, column.I64(int64(i)*-400), column.I64(int64(i)*1_234_567_890_123), column.I64(-1),
			column.I64(int64(i)*1_234_567), column.I64(int64(i)), column.Datum{L: []column.Datum{column.I64(1), column.I64(int64(i)), column.I64(0)}},
			column.Datum{L: []column.Datum{column.F64(v), column.NullDatum}}, column.Datum{L: []column.Datum{x, column.F64(v)}}, column.Datum{L: []column.Datum{x, column.I64(int64(i))}})
	}
	return b
}

// TestQueryPrintsAsReplay: the same rows look the same in every format, whether they come from the cluster or from a recording.
func TestQueryPrintsAsReplay(t *testing.T) {
	rows := everyType()
	url := node(t, still{rows: rows})
	for format := range strings.SplitSeq(strings.TrimSuffix(output.Formats, ", prometheus"), ", ") { // which does not take every type
		var want bytes.Buffer
		w, err := output.New(format, &want, rows.Schema)
		if err != nil {
			t.Fatal(err)
		}
		if err := w.Write(rows, nil); err != nil {
			t.Fatal(err)
		}
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
		got, err := admin.New(url).QueryText(t.Context(), "SELECT * FROM x", format)
		if err != nil {
			t.Fatal(err)
		}
		a, b := strings.Split(string(got.Text), "\n"), strings.Split(want.String(), "\n")
		for i := range max(len(a), len(b)) {
			if i >= len(a) || i >= len(b) || a[i] != b[i] {
				t.Errorf("%s, line %d: query\n%s\nreplay\n%s", format, i+1, at(a, i), at(b, i))
				break
			}
		}
	}
	out, failure := command(t, "query", "SELECT 1", "--core", url, "--format", "csv")
	if !strings.HasSuffix(out, "\n12 rows as of log index 7\n") || failure != "" { // on standard error; command gathers both
		t.Errorf("%q, %q", out, failure)
	}
}

// TestQueryPlots: the picture goes to the file, and what cannot be drawn says why.
func TestQueryPlots(t *testing.T) {
	path := filepath.Join(t.TempDir(), "x.svg")
	if out, failure := command(t, "query", "SELECT 1", "--core", node(t, still{rows: everyType()}), "--plot", path); failure != "" || !strings.HasPrefix(out, "12 rows") {
		t.Errorf("%q, %q", out, failure)
	}
	if svg, err := os.ReadFile(path); err != nil || !bytes.HasPrefix(svg, []byte("<svg")) {
		t.Errorf("%.80s (%v)", svg, err)
	}
	s := &column.Schema{Name: "n", Fields: []column.Field{{Name: "v", Type: column.Of(column.BigInt)}}}
	if _, failure := command(t, "query", "SELECT 1", "--core", node(t, still{rows: column.NewBatch(s, 0)}), "--plot", path); !strings.Contains(failure, "TIMESTAMP") {
		t.Errorf("%q", failure)
	}
}

// TestRefusedAndFiledRowsReadAsReplay: $rejected and the file sink write the values of every type as the command line does.
func TestRefusedAndFiledRowsReadAsReplay(t *testing.T) {
	rows := everyType()
	var lines bytes.Buffer
	w, err := output.New("jsonl", &lines, rows.Schema)
	if err == nil {
		err = errors.Join(w.Write(rows, nil), w.Close())
	}
	dir := t.TempDir()
	files, err2 := file.Open(config.Fill(file.Options{Dir: dir}))
	if err := errors.Join(err, err2); err != nil {
		t.Fatal(err)
	}
	b := sinks.Batch{Index: 1, Table: sinks.Table{Name: "x", Schema: rows.Schema}, Rows: rows, IDs: make([][16]byte, rows.Len), Revisions: make([]uint32, rows.Len)}
	if err := files.Write(t.Context(), []sinks.Batch{b}, 1); err != nil {
		t.Fatal(err)
	}
	parts, _ := filepath.Glob(filepath.Join(dir, "*", "*"))
	filed, err := os.ReadFile(parts[0])
	if err != nil {
		t.Fatal(err)
	}
	for i, line := range strings.Split(strings.TrimSpace(lines.String()), "\n")[1:] {
		if got := text.RowJSON(rows.Schema, rows.Row(i+1)); got != line {
			t.Errorf("refused: %s\nwant %s", got, line)
		}
		if values := strings.Trim(line, "{}"); !strings.Contains(string(filed), values) {
			t.Errorf("not in the file: %s", values)
		}
	}
}

func at(lines []string, i int) string {
	if i < len(lines) {
		return lines[i]
	}
	return "(no line)"
}

// TestQueryErrorsReachTheOperator as the engine wrote them: where, what, what to do.
func TestQueryErrorsReachTheOperator(t *testing.T) {
	e := engine.New(engine.DefaultOptions())
	if err := e.Execute("CREATE TABLE buses (bus STRING, seats BIGINT)"); err != nil {
		t.Fatal(err)
	}
	for query, want := range map[string]string{
		"SELECT * FROM busses":    "1:15: [TABLE_OR_VIEW_NOT_FOUND] there is no stream or table `busses`; did you mean one of `buses`",
		"SELECT seat FROM buses":  "1:8: [UNRESOLVED_COLUMN.WITH_SUGGESTION] there is no column `seat` here; did you mean one of `buses.seats`",
		"SELECT seats FRM buses":  "1:",
		"DROP TABLE buses":        "1:1",
		"SELECT 1 / 0":            "try_divide",
		"SELECT sum(seats FROM b": "1:",
	} {
		_, err := e.Query(query)
		if err == nil {
			t.Fatalf("%s: no error", query)
		}
		_, failure := command(t, "query", query, "--core", node(t, still{err: err}))
		if !strings.Contains(failure, err.Error()) || !strings.Contains(failure, want) {
			t.Errorf("%s: %q, want %q", query, failure, want)
		}
	}
}
