package sparkjob

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/gocql/gocql"

	"signalbox/deploy/bus"
	devservices "signalbox/deploy/dev"
)

const benchBuses = 2000

// fleetFiles adds a file to each of two archives: a range of seconds, with a reading of each bus in each.
const fleetFiles = `import duckdb, os, sys
folder, first, seconds, buses = sys.argv[1], *map(int, sys.argv[2:])
for region in 0, 1:
    os.makedirs(f"{folder}/{region}/bus/date=2026-03-02", exist_ok=True)
    duckdb.sql(f"""COPY (SELECT TIMESTAMPTZ '2026-03-02 07:00:00Z' + to_seconds(s) AS time, 'b' || b AS bus_id,
        'R' || b % 100 AS route, 'A2' AS vehicle_type, (b + s // 30) % 68 AS passengers, 67::BIGINT AS capacity,
        random() * 15 AS speed, 60 + random() AS lat, 25 + random() AS lon, s AS seq
        FROM range({first}, {first + seconds}) t(s), range({region}, {buses}, 2) u(b)) TO '{folder}/{region}.tmp'
        (FORMAT parquet)""")
for region in 0, 1:
    os.rename(f"{folder}/{region}.tmp", f"{folder}/{region}/bus/date=2026-03-02/1-{first}-1-0.parquet")`

// BenchmarkStream runs the six tables of the bus example into Cassandra. It measures a backlog of ten minutes, and
// then micro-batches of one minute. Run it with -benchtime 1x.
func BenchmarkStream(b *testing.B) {
	dir, cassandra := b.TempDir(), devservices.Cassandra(b)
	cluster := gocql.NewCluster(cassandra.Host)
	cluster.Timeout, cluster.ConnectTimeout = time.Minute, time.Minute
	session, err := cluster.CreateSession()
	if err != nil {
		b.Fatal(err)
	}
	defer session.Close()
	const create = "CREATE KEYSPACE fleet WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}"
	var job Job
	var program bytes.Buffer
	err = errors.Join(session.Query(create).Exec(), job.Add(bus.Pipeline+bus.History), job.WriteStream(&program),
		os.WriteFile(dir+"/job.py", program.Bytes(), 0o600))
	if err != nil {
		b.Fatal(err)
	}
	driver := devservices.LocalSparkJob(b, dir+"/job.py", dir+"/0", dir+"/1", "--checkpoint", dir+"/checkpoint",
		"--cassandra", cassandra.Host, "--keyspace", "fleet")
	elapsed := 0
	add := func(seconds int) {
		devservices.Python(b, fleetFiles, dir, fmt.Sprint(elapsed), fmt.Sprint(seconds), fmt.Sprint(benchBuses))
		elapsed += seconds
	}
	measure := func(seconds int) (cpu, delay float64) {
		add(seconds)
		before, began := driver.CPUSeconds(), time.Now()
		awaitReadings(b, driver, len(job.Tables), elapsed*benchBuses)
		return driver.CPUSeconds() - before, time.Since(began).Seconds()
	}
	add(10)
	driver.Start()
	measure(50) // to warm up
	const backlog, rounds = 600, 2
	cpu, _ := measure(backlog)
	b.ReportMetric(backlog*benchBuses/cpu, "backlog-readings/cpu-s")
	var totalCPU, totalDelay float64
	for range rounds {
		cpu, delay := measure(60)
		totalCPU += cpu
		totalDelay += delay
	}
	b.ReportMetric(rounds*60*benchBuses/totalCPU, "live-readings/cpu-s")
	b.ReportMetric(totalCPU/rounds, "cpu-s/batch")
	b.ReportMetric(totalDelay/rounds, "s-delay")
}

var batchLine = regexp.MustCompile(`(\w+): batch \d+ read (\d+) rows`)

// awaitReadings waits until all tables have read so many rows.
func awaitReadings(b *testing.B, driver *devservices.SparkJob, tables, readings int) {
	for ; !driver.Ended(); time.Sleep(200 * time.Millisecond) {
		read, done := map[string]int{}, 0
		for _, line := range batchLine.FindAllStringSubmatch(driver.Output(), -1) {
			n, _ := strconv.Atoi(line[2])
			read[line[1]] += n
		}
		for _, n := range read {
			if n >= readings {
				done++
			}
		}
		if done == tables {
			return
		}
	}
	b.Fatal("the job has ended")
}
