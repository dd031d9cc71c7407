package querybench

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"signalbox/core/history"
	"signalbox/deploy/dev/testlog"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/sinks"
	"signalbox/sinks/parquet"
	"signalbox/sinks/sqlite"
)

var benchSeconds = flag.Int64("fleet-seconds", 1000, "how long the 2,000 buses send")

const fleetStart = 1_700_000_000_000_000

var benchQueries = [][2]string{
	{"range", "SELECT time, riders FROM bus WHERE id = 'bus-0815' AND time < TIMESTAMP '2023-11-14 22:20:00' ORDER BY 1"},
	{"distinct", "SELECT DISTINCT id FROM bus"},
	{"device", "SELECT max(riders), avg(speed) FROM bus WHERE id = 'bus-0815'"},
	{"latest", "SELECT id, max_by(riders, time) FROM bus GROUP BY id"},
	{"count", "SELECT count(*) FROM bus"},
	{"grouped", "SELECT date_trunc('minute', time), line, avg(riders) FROM bus GROUP BY 1, 2"},
	{"filtered", "SELECT count(*) FROM bus WHERE riders > 88 AND speed > 19.9"},
	{"top", "SELECT id, time FROM bus ORDER BY speed DESC, time LIMIT 10"},
	{"newest", "SELECT id, riders FROM bus ORDER BY time DESC LIMIT 100"},
	{"median", "SELECT line, median(speed) FROM bus GROUP BY line"},
	{"lag", "SELECT max(d) FROM (SELECT riders - lag(riders) OVER (PARTITION BY id ORDER BY time) AS d FROM bus) t"},
}

func must(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

const columns = "(time TIMESTAMP, id STRING, line STRING, riders BIGINT, speed DOUBLE) OPTIONS (key 'id');"

func BenchmarkHistory(b *testing.B) {
	s, err := history.Open(history.Options{Dir: b.TempDir(), Log: testlog.Messages(func(text string) { b.Log(text) })})
	must(b, err)
	defer s.Close()
	e := engine.New(engine.Options{Readings: func() engine.Readings { return s.View().Readings }})
	must(b, e.Execute("CREATE STREAM bus "+columns))
	compare(b, e, "bus", func(in *engine.Input) {
		s.Add(in, make([][]byte, 1))
		_, err := s.Compact(b.Context(), history.Compaction{Keys: func(string) []string { return []string{"id"} }})
		must(b, err)
	})
}

func BenchmarkResults(b *testing.B) {
	db, err := sqlite.Open(sqlite.Options{Path: filepath.Join(b.TempDir(), "results.db")})
	must(b, err)
	defer db.Close()
	options := engine.DefaultOptions()
	options.Past = db.History
	e := engine.New(options)
	must(b, e.Execute("CREATE STREAM raw "+columns+"CREATE STREAMING TABLE bus AS SELECT * FROM STREAM raw"))
	table := sinks.Tables(e.Tables())[0]
	compare(b, e, "raw", func(in *engine.Input) {
		out, err := e.Apply(in)
		must(b, err)
		c := out.Changes[0]
		batch := sinks.Batch{Index: in.Index, Table: table, Rows: c.Rows, Revisions: c.Revisions}
		for _, id := range c.IDs {
			batch.IDs = append(batch.IDs, id)
		}
		must(b, db.Write(b.Context(), []sinks.Batch{batch}, in.Index))
		for db.Maintain(b.Context()) {
		}
	})
}

// compare stores the readings of a stream, and runs the queries beside single-threaded DuckDB if that is on the PATH.
// Use -cpu 1.
func compare(b *testing.B, e *engine.Engine, stream string, store func(*engine.Input)) {
	dir := b.TempDir()
	loadBuses(b, store, e.Schema(stream), filepath.Join(dir, "bus.parquet"))
	_, noDuckDB := exec.LookPath("duckdb")
	if noDuckDB == nil {
		duckDB(b, dir, "CREATE TABLE bus AS FROM 'bus.parquet'")
	}
	for _, q := range benchQueries {
		b.Run(q[0], func(b *testing.B) {
			for b.Loop() {
				_, err := e.Query(q[1])
				must(b, err)
			}
			if noDuckDB == nil {
				b.ReportMetric(b.Elapsed().Seconds()/float64(b.N)/duckDB(b, dir, q[1], q[1]), "x-DuckDB")
			}
		})
	}
}

// duckDB returns the seconds that the last statement took; its clock counts milliseconds.
func duckDB(b *testing.B, dir string, statements ...string) float64 {
	cmd := exec.Command("duckdb", "-bail", "duck.db")
	cmd.Dir = dir
	cmd.Stdin = strings.NewReader("SET threads = 1;\n.mode trash\n.timer on\n" + strings.Join(statements, ";\n") + ";\n")
	out, err := cmd.CombinedOutput()
	times := regexp.MustCompile(`real ([0-9.]+)`).FindAllSubmatch(out, -1)
	if err != nil || times == nil {
		b.Fatalf("duckdb: %v: %s", err, out)
	}
	seconds, err := strconv.ParseFloat(string(times[len(times)-1][1]), 64)
	must(b, err)
	return max(seconds, 1e-3)
}

// loadBuses writes the same random walks to a store and to a Parquet file.
func loadBuses(b *testing.B, store func(*engine.Input), schema *column.Schema, path string) {
	file, err := os.Create(path)
	must(b, err)
	defer file.Close()
	w := parquet.New(file, schema, []string{"time", "id", "line", "riders", "speed"})
	rng, rows := rand.New(rand.NewPCG(1, 1)), column.NewBatch(schema, 0)
	var riders, speed [2000]int64
	for second := range *benchSeconds {
		now := fleetStart + second*1e6
		rows.Reset()
		for i := range riders {
			riders[i] = min(max(riders[i]+rng.Int64N(5)-2, 0), 90)
			speed[i] = min(max(speed[i]+rng.Int64N(21)-10, 0), 200)
			rows.AppendRow(column.I64(now-rng.Int64N(1000)*1000), column.Str(fmt.Sprintf("bus-%04d", i)),
				column.Str(strconv.Itoa(i%80)), column.I64(riders[i]), column.F64(float64(speed[i])/10))
		}
		must(b, w.Write(rows, nil))
		batches := []engine.StreamBatch{{Stream: schema.Name, Rows: rows}}
		store(&engine.Input{Index: uint64(second + 1), Time: now, Batches: batches})
	}
	must(b, w.Close())
}
