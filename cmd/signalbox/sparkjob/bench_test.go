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

// BenchmarkStream runs the six tables of the bus example into Cassandra. In a warm JVM, it measures rounds of one
// minute, a backlog of ten, and rounds beside a month of old files. Run it with -benchtime 1x.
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
	rounds := func(n int) (cpu, delay float64) {
		for range n {
			c, d := measure(60)
			cpu += c / float64(n)
			delay += d / float64(n)
		}
		return cpu, delay
	}
	const warmUp, measured, backlog = 20, 10, 600 // ten rounds include one compaction of Spark's logs
	rounds(warmUp)
	cpu, delay := rounds(measured)
	b.ReportMetric(cpu, "cpu-s/round")
	b.ReportMetric(delay, "s-delay")
	cpu, _ = measure(backlog)
	b.ReportMetric(cpu, "cpu-s/backlog")

	addOldFiles(b, dir)
	rounds(3) // which read them
	cpu, _ = rounds(measured)
	b.ReportMetric(cpu, "cpu-s/aged-round")
}

// addOldFiles adds an empty file for each minute of 30 days to both archives.
func addOldFiles(b *testing.B, dir string) {
	const perDay = 24 * 60
	for i := range 2 * 30 * perDay {
		folder := fmt.Sprintf("%s/%d/bus/date=2026-01-%02d", dir, i%2, i/2/perDay+1)
		file := fmt.Sprintf("%s/0-%d-%[2]d-0.parquet", folder, i)
		if err := errors.Join(os.MkdirAll(folder, 0o700), os.WriteFile(file, nil, 0o600)); err != nil {
			b.Fatal(err)
		}
	}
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
