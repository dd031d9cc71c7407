package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
)

// Release 0.8.0 stores only one of the two rows that points has for each reading, and judges only one limit per bus.
const (
	outdatedTables = outputStream + `
		CREATE TABLE limits (bus STRING, most BIGINT);
		CREATE STREAMING TABLE valid AS SELECT * FROM STREAM bus WHERE n > 0;
		CREATE STREAMING TABLE points AS
		SELECT time, bus, 'n' AS name, n FROM STREAM valid UNION ALL SELECT time, bus, 'twice', 2 * n FROM STREAM valid;
		CREATE STREAMING TABLE shared OPTIONS (cassandra_table '%s.shared') AS
		SELECT time, bus, explode(array(n, n + 100)) AS n FROM (SELECT time, bus, explode(array(n, n + 10)) AS n FROM STREAM bus);`
	joiningRule = `groups: [{name: load, rules: [{alert: Full, from: 'bus JOIN limits USING (bus)', by: [bus], expr: n > most}]}]`
)

// A site of release 0.8.0 is upgraded, and ends up like a new one without any command.
func TestAnUpgradedSiteEqualsANewOne(t *testing.T) {
	suite.Part(t, "cassandra")
	t.Parallel()
	cassandra := devservices.CassandraAway(t)
	cassandra.Start()
	a := &application{t: t, session: cassandraSession(t, cassandra.Host), broker: devservices.Mosquitto(t).URL,
		readings: map[busAt]int{}}

	start := func(name, programs string) *cluster {
		a.cql("CREATE KEYSPACE IF NOT EXISTS " + name + "_app WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
		a.cql("CREATE TABLE IF NOT EXISTS " + name + "_app.shared (bus text, time timestamp, n int, PRIMARY KEY (bus, time, n))")
		c := newCluster(t, 1)
		c.older = programs
		settings := strings.Replace(sinkConfig(a.broker, cassandra), "keyspace: "+keyspace, "keyspace: "+name, 1)
		c.startCores(settings + "files: {dir: " + filepath.Join(c.dir, "files") + "}\n")
		c.apply(c.write("tables.sql", fmt.Sprintf(outdatedTables, name+"_app")), c.write("alerts.yaml", joiningRule),
			c.write("limits.csv", "bus,most\nb1,2\nb1,50\n"))
		c.agent(name, a.broker, "mappings: [{topic: in}]\n")
		return c
	}
	upgraded := start("upgraded", releases[7].build(t))
	fresh := start("fresh", "")
	a.devices = a.connect()

	rowsOf := func(table string) []string {
		rows := strings.Split(strings.Trim(a.cql("SELECT time, bus, n FROM "+table), "[]"), "] ")
		slices.Sort(rows)
		return rows
	}
	expectRows := func(table string, want int) {
		eventually(t, "the rows of "+table, func(context.Context) error {
			if got := rowsOf(table); len(got) != want {
				return fmt.Errorf("%d rows, want %d: %v", len(got), want, got)
			}
			return nil
		})
	}
	for n := 3; n < 6; n++ {
		a.send("b1", time.Now(), n, "")
	}
	expectRows("upgraded.points", 3)
	expectRows("upgraded_app.shared", 12)

	for _, p := range append(upgraded.cores, upgraded.agents...) {
		p.signal(syscall.SIGTERM)
		p.bin = program(t, filepath.Base(p.bin))
		p.start()
	}
	expectRows("upgraded.points", 6)
	a.send("b1", time.Now(), 6, "")

	for _, table := range []string{".points", "_app.shared"} {
		want := map[string]int{".points": 8, "_app.shared": 16}[table]
		expectRows("upgraded"+table, want)
		expectRows("fresh"+table, want)
		if got, want := rowsOf("upgraded"+table), rowsOf("fresh"+table); !slices.Equal(got, want) {
			t.Errorf("upgraded%s has %v, want %v", table, got, want)
		}
	}
	for _, c := range []*cluster{upgraded, fresh} {
		eventually(t, "a firing alert, and no outdated table", func(ctx context.Context) error {
			state := mustRun(t, "signalbox", "query", "--core", c.urls(), "SELECT state FROM alerts WHERE rule = 'Full'")
			status, _, _ := run(t, "signalbox", "status", "--core", c.urls())
			if !strings.Contains(state, "firing") || strings.Contains(status, "earlier release") {
				return fmt.Errorf("%s\n%s", state, status)
			}
			return c.settled(ctx)
		})
	}

	// The log had received both rows of each reading, and must not get them again.
	files, _ := filepath.Glob(filepath.Join(upgraded.dir, "files", "points", "*"))
	lines := 0
	for _, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		lines += strings.Count(string(text), "\n")
	}
	if lines != 8 {
		t.Errorf("the file sink has %d lines, want 8", lines)
	}
	expectRows("upgraded_app.shared", 16)
}
