package history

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

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/sinks/parquet"
)

var benchSeconds = flag.Int64("fleet-seconds", 1000, "how long the 2,000 buses of BenchmarkQueries send")

var benchQueries = [][2]string{
	{"device", "SELECT max(riders), avg(speed) FROM bus WHERE id = 'bus-0815'"},
	{"latest", "SELECT id, max_by(riders, time) FROM bus GROUP BY id"},
	{"count", "SELECT count(*) FROM bus"},
	{"grouped", "SELECT line, avg(riders) FROM bus GROUP BY line"},
	{"filtered", "SELECT count(*) FROM bus WHERE riders > 88 AND speed > 19.9"},
	{"top", "SELECT id, time FROM bus ORDER BY speed DESC, time LIMIT 10"},
	{"newest", "SELECT id, riders FROM bus ORDER BY time DESC LIMIT 100"},
	{"median", "SELECT line, median(speed) FROM bus GROUP BY line"},
	{"lag", "SELECT max(d) FROM (SELECT riders - lag(riders) OVER (PARTITION BY id ORDER BY time) AS d FROM bus) t"},
}

// BenchmarkQueries runs beside single-threaded DuckDB if that is on the PATH. Use -cpu 1.
func BenchmarkQueries(b *testing.B) {
	dir := b.TempDir()
	s := open(b, filepath.Join(dir, "history"))
	defer s.Close()
	e := engine.New(engine.Options{Readings: func() engine.Readings { return s.View().Readings }})
	must(b, e.Execute("CREATE STREAM bus (time TIMESTAMP, id STRING, line STRING, riders BIGINT, speed DOUBLE)"))
	loadBuses(b, s, e.Schema("bus"), filepath.Join(dir, "bus.parquet"))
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

// loadBuses writes the same random walks to a store, which compacts them as on a node, and to a Parquet file.
func loadBuses(b *testing.B, s *Store, schema *column.Schema, path string) {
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
		batches := []engine.StreamBatch{{Stream: "bus", Rows: rows}}
		s.Add(&engine.Input{Index: uint64(second + 1), Time: now, Batches: batches}, make([][]byte, 1))
		_, err := s.Compact(b.Context(), Compaction{Keys: func(string) []string { return []string{"id"} }})
		must(b, err)
	}
	must(b, w.Close())
}
