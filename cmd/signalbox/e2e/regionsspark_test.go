package e2e

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/gocql/gocql"

	"signalbox/deploy/bus"
	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
)

// fleetColumns are the columns that are compared, by table.
var fleetColumns = map[string]string{
	"route_load":  "toUnixTimestamp(start), route, readings, passengers_max, passengers_avg",
	"bus_history": "toUnixTimestamp(start), bus_id, passengers, speed",
	"bus_now":     "bus_id, toUnixTimestamp(time), route, passengers",
	"bus_count":   "bus_id, readings",
	"full_bus":    "toUnixTimestamp(time), bus_id, passengers, description",
	"fleet_now":   "passengers, buses, full_buses",
}

// addedColumns edits a table of each output mode.
var addedColumns = strings.NewReplacer(
	"v.description", "v.description, b.speed AS added",
	"AS passengers_max,", "AS passengers_max, min(passengers) AS added,",
	"max(time) AS time,", "max(time) AS time, max(speed) AS added,")

// retypedFile is an archive file from before speed became a DOUBLE and seq was added. Its checksum has the
// usual eight digits, so that no other name ends with it.
const retypedFile = `import duckdb, os, sys
os.makedirs(sys.argv[1])
duckdb.sql(f"""COPY (SELECT to_timestamp({sys.argv[2]}) AS time, 'old' AS bus_id, 'R1' AS route, 'A2' AS vehicle_type,
5::BIGINT AS passengers, 60::BIGINT AS capacity, '8' AS speed) TO '{sys.argv[1]}/1-1-1-00000000.parquet'""")`

// commute is three weeks in which two buses fill up every morning.
func commute(region string, until time.Time) (readings []busReading) {
	for day := range 21 {
		morning := until.Truncate(24*time.Hour).AddDate(0, 0, -day-4).Add(7 * time.Hour)
		for step := range 7 {
			at := morning.Add(time.Duration(step) * 10 * time.Minute)
			readings = append(readings, busReading{at, region + "0", "R1", 10*step + day%3},
				busReading{at, region + "1", "R2", 5 * step})
		}
	}
	return readings
}

func TestRegionsOnSpark(t *testing.T) {
	suite.Part(t, "spark")
	suite.Long(t)
	t.Parallel()
	dir := t.TempDir()
	cassandra, spark := devservices.CassandraAway(t), devservices.LaunchSpark(t, 2)
	cassandra.Launch()
	northern, southern, job := dir+"/north", dir+"/south", dir+"/job.py"
	archive := func(to string) string { return fmt.Sprintf("archive: {to: %q, every: 1s}\n", to) }
	north, south := startRegion(t, archive(northern)), startRegion(t, archive(southern))
	now := func() time.Time { return time.Now().Truncate(time.Millisecond) }

	old := busReading{now().AddDate(0, 0, -40).Truncate(time.Second), "old", "R1", 5}
	devservices.Python(t, retypedFile, northern+"/bus/date="+old.time.UTC().Format(time.DateOnly),
		fmt.Sprint(old.time.Unix()))
	all := []busReading{old}
	for name, r := range map[string]*region{"n": north, "s": south} {
		past := commute(name, now())
		mustRun(t, "signalbox", "import", "bus", r.write("past.lp", lineProtocol(past)), "--core", r.urls())
		all = append(all, past...)
	}
	send := func(r *region, readings ...busReading) {
		r.send(readings...)
		all = append(all, readings...)
	}
	first := now()
	send(north, busReading{first, "n0", "R1", 10}, busReading{first, "n1", "", busCapacity},
		busReading{first.Add(-15*time.Minute + time.Second), "parked", "R1", 3}) // it expires with the next readings
	send(south, busReading{first, "s0", "R1", 20}, busReading{first, "s1", "R2", 20})

	listed := mustRun(t, "signalbox", "spark", "--stream", job, "--core", north.urls())
	if strings.Count(listed, "+ ") != len(fleetColumns) {
		t.Fatalf("the job lacks tables:\n%s", listed)
	}
	devservices.LintSparkJob(t, job, regionFiles+"/predict_load.py")
	kafka := devservices.Kafka(t)
	spark.Wait(t)
	session := fleetKeyspace(t, cassandra)
	driver := spark.Job(t, job, northern, southern, "--checkpoint", dir+"/checkpoint", "--every", "2",
		"--cassandra", cassandra.Host, "--keyspace", "fleet", "--kafka", kafka.Addr)
	var tooLate busReading
	expect := func(what string) {
		t.Helper()
		want, began := fleetTables(all, tooLate), time.Now()
		eventually(t, what, func(ctx context.Context) error {
			if driver.Ended() {
				t.Fatal("the job has ended")
			}
			time.Sleep(time.Second) // comparing is not cheap
			err := compareFleet(ctx, session, want)
			if err == nil {
				err = compareTopic(ctx, kafka, want["bus_now"])
			}
			if err != nil { // a changing text extends the wait: on a busy machine, the job is silent for minutes
				return fmt.Errorf("after %.0f CPU seconds: %w", driver.CPUSeconds(), err)
			}
			return nil
		})
		t.Logf("%s: %s", what, time.Since(began).Round(time.Second))
	}
	eventually(t, "the archives to have all readings", func(context.Context) error {
		return hasRows(t, dir+"/*/bus/*/*.parquet", "time", len(all))
	})
	driver.Launch()
	checkPredictions(t, job, len(all), northern, southern)
	expect("a first start on weeks of archive")

	north.cores[0].kill()
	send(north, busReading{now(), "n1", "R2", 30})
	send(south, busReading{now(), "n0", "R1", busCapacity + 1})
	north.cores[0].start()
	spark.Workers[0].Kill()
	expect("a killed node, a killed worker and a bus that changes region")
	eventually(t, "the watermarks to take effect", func(context.Context) error { return hasBatch(driver, 1) })

	driver.Kill()
	tooLate = busReading{first.Add(-48 * time.Hour), "s1", "R2", 1}
	backlog := []busReading{tooLate, {now(), "s0", "R1", 25}}
	for i := range 30 {
		backlog = append(backlog, busReading{first.Add(-23*time.Hour + time.Duration(i)*time.Second), "s1", "R2", 2 * i})
	}
	send(south, append(backlog, busReading{first.Add(-time.Second), "s2", "R1", 7})...) // it revises a window
	driver.Launch()
	expect("a restart of the job and a backlog of 23 hours")
	eventually(t, "a warning", func(context.Context) error {
		return lacks(driver.Output(), "route_load continues from", "route_load: Spark dropped 1 late rows")
	})

	driver.Kill()
	north.apply("--yes", north.write("pipeline.sql", addedColumns.Replace(bus.Pipeline)))
	mustRun(t, "signalbox", "spark", "--stream", job, "--core", north.urls())
	send(north, busReading{now(), "n1", "R2", busCapacity}, busReading{first.Add(-23 * time.Hour), "n2", "R2", 9})
	driver.Launch()
	expect("an edit, and a backlog for a window from before it")
	buses := len(fleetTables(all, tooLate)["bus_now"]) // on a busy machine, the first ones have expired by now
	for table, want := range map[string]int{"full_bus": 1, "route_load": 2, "bus_now": buses} {
		var got int
		if err := session.Query("SELECT count(added) FROM fleet." + table).Scan(&got); err != nil || got != want {
			t.Errorf("%d rows of %s have the added column, want %d: %v", got, table, want, err)
		}
	}
	if strings.Contains(driver.Output(), "cannot be read") {
		t.Error("the job could not look for outdated rows")
	}
}

func lacks(text string, parts ...string) (err error) {
	for _, part := range parts {
		if !strings.Contains(text, part) {
			err = errors.Join(err, fmt.Errorf("the output lacks %q", part))
		}
	}
	return err
}

// hasBatch returns nil if all tables have committed a micro-batch.
func hasBatch(driver *devservices.SparkJob, number int) (err error) {
	for table := range fleetColumns {
		err = cmp.Or(err, lacks(driver.Output(), fmt.Sprintf("%s: batch %d ", table, number)))
	}
	return err
}

func checkPredictions(t *testing.T, job string, readings int, archives ...string) {
	example, _ := filepath.Abs(regionFiles + "/predict_load.py")
	output := t.TempDir()
	printed := devservices.SparkSubmit(t,
		append([]string{"--py-files", job, example, "--once", "--output", output}, archives...)...)
	errs := regexp.MustCompile(`model (\S+) passengers, "same as now" (\S+)`).FindStringSubmatch(printed)
	if errs == nil {
		t.Fatalf("no comparison:\n%s", printed)
	}
	model, _ := strconv.ParseFloat(errs[1], 64)
	if unchanged, _ := strconv.ParseFloat(errs[2], 64); !(model < unchanged/2) {
		t.Errorf("the model has not learned the commute: %s", errs[0])
	}
	if err := hasRows(t, output+"/*.parquet", "expected", readings); err != nil {
		t.Errorf("predictions: %v", err)
	}
}

// hasRows counts the values of a column in Parquet files.
func hasRows(t *testing.T, files, column string, want int) error {
	const count = `import duckdb, sys
query = f"SELECT count({sys.argv[2]}) FROM read_parquet(?, union_by_name = true)"
print(duckdb.execute(query, [sys.argv[1]]).fetchall()[0][0])`
	if got := strings.TrimSpace(devservices.Python(t, count, files, column)); got != fmt.Sprint(want) {
		return fmt.Errorf("%s rows, want %d", got, want)
	}
	return nil
}

func fleetKeyspace(t testing.TB, node *devservices.CassandraNode) (session *gocql.Session) {
	if err := node.Wait(); err != nil {
		t.Fatal(err)
	}
	c := gocql.NewCluster(node.Host)
	c.Timeout, c.ConnectTimeout = time.Minute, time.Minute
	eventually(t, "a session", func(context.Context) (err error) {
		session, err = c.CreateSession()
		return err
	})
	t.Cleanup(session.Close)
	const create = "CREATE KEYSPACE fleet WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}"
	if err := session.Query(create).Exec(); err != nil {
		t.Fatal(err)
	}
	return session
}

// fleetTables computes fleetColumns, as sorted lines by table. One reading is too late for windows.
func fleetTables(readings []busReading, tooLate busReading) map[string][]string {
	type window struct {
		start int64
		key   string
	}
	tables := map[string][]string{}
	add := func(table string, values ...any) { tables[table] = append(tables[table], fmt.Sprintln(values...)) }
	byRoute, byBus := map[window][]int{}, map[window][]int{}
	latest, counts := map[string]busReading{}, map[string]int{}
	readings = slices.SortedFunc(slices.Values(readings), func(a, b busReading) int { return a.time.Compare(b.time) })
	for _, r := range readings {
		if start := r.time.Truncate(10 * time.Second).UnixMilli(); r != tooLate {
			route := window{start, cmp.Or(r.route, "\x00")}
			byRoute[route] = append(byRoute[route], r.passengers)
			byBus[window{start, r.bus}] = append(byBus[window{start, r.bus}], r.passengers)
		}
		if r.passengers >= busCapacity {
			add("full_bus", r.time.UnixMilli(), r.bus, r.passengers, "standard bus, 2 axles")
		}
		r.route = cmp.Or(r.route, latest[r.bus].route)
		latest[r.bus] = r
		counts[r.bus]++
	}
	for w, loads := range byRoute {
		total := 0
		for _, n := range loads {
			total += n
		}
		add("route_load", w.start, w.key, len(loads), slices.Max(loads), float64(total)/float64(len(loads)))
	}
	for w, loads := range byBus {
		add("bus_history", w.start, w.key, slices.Max(loads), 8)
	}
	var passengers, buses, full int
	expired := readings[len(readings)-1].time.Add(-15*time.Minute - 2*time.Second)
	for name, r := range latest {
		if add("bus_count", name, counts[name]); !r.time.After(expired) {
			continue
		}
		add("bus_now", name, r.time.UnixMilli(), r.route, r.passengers)
		passengers += r.passengers
		buses++
		if r.passengers >= busCapacity {
			full++
		}
	}
	add("fleet_now", passengers, buses, full)
	for _, lines := range tables {
		slices.Sort(lines)
	}
	return tables
}

func compareFleet(ctx context.Context, session *gocql.Session, want map[string][]string) error {
	for _, table := range slices.Sorted(maps.Keys(fleetColumns)) {
		rows := session.Query("SELECT " + fleetColumns[table] + " FROM fleet." + table).WithContext(ctx).Iter()
		found, err := rows.SliceMap()
		if err != nil {
			return err
		}
		var got []string
		for _, row := range found {
			var values []any
			for _, c := range rows.Columns() {
				values = append(values, row[c.Name])
			}
			got = append(got, fmt.Sprintln(values...))
		}
		if slices.Sort(got); !slices.Equal(got, want[table]) {
			return fmt.Errorf("%s has %d rows, want %d: %s", table, len(got), len(want[table]),
				difference(got, want[table]))
		}
	}
	return nil
}

// compareTopic keeps the last record of each key of bus_now, as compaction does.
func compareTopic(ctx context.Context, kafka *devservices.KafkaBroker, want []string) error {
	records, err := kafka.Read(ctx, "fleet.table.bus_now")
	rows := map[string]string{}
	for _, record := range records {
		var r struct {
			Bus        string `json:"bus_id"`
			Time       time.Time
			Route      string
			Passengers int
		}
		if delete(rows, string(record.Key)); record.Value != nil {
			err = errors.Join(err, json.Unmarshal(record.Value, &r))
			rows[string(record.Key)] = fmt.Sprintln(r.Bus, r.Time.UnixMilli(), r.Route, r.Passengers)
		}
	}
	if got := slices.Sorted(maps.Values(rows)); err == nil && !slices.Equal(got, want) {
		err = fmt.Errorf("the topic has %q, want %q", got, want)
	}
	return err
}
