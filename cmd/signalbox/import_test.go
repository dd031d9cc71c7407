package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"signalbox/cmd/config"
	"signalbox/cmd/signalbox/importer"
	"signalbox/core"
	"signalbox/core/client/admin"
	"signalbox/deploy/dev/freeport"
	"signalbox/deploy/dev/suite"
	"signalbox/sinks"
	"signalbox/sinks/sqlite"
)

var yearDevices = flag.Int("year-devices", 2, "devices in the import of a year; a shop has 40")

// newNodeUser starts a real node with history and results.db, and applies a pipeline.
func newNodeUser(t *testing.T, sql string, edits ...func(*core.Config)) *user {
	addrs, err := freeport.Addresses(1)
	if err != nil {
		t.Fatal(err)
	}
	u, cfg := &user{t: t, dir: t.TempDir(), url: addrs[0]}, config.Defaults[core.Config]()
	cfg.Listen, cfg.DataDir = u.url, t.TempDir()
	for _, edit := range edits {
		edit(&cfg)
	}
	db, err := sqlite.Open(config.Fill(sqlite.Options{Path: filepath.Join(cfg.DataDir, "results.db")}))
	if err != nil {
		t.Fatal(err)
	}
	n, err := core.New(cfg, core.Options{Sinks: []sinks.Sink{db}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(run(t, n.Run))
	<-n.Started()
	t.Setenv("SIGNALBOX_CORE", u.url)
	t.Chdir(u.dir)
	u.write("p.sql", sql)
	u.runs("apply p.sql")
	return u
}

// csv compares the rows of a query, separated by spaces.
func (u *user) csv(query, want string) {
	u.t.Helper()
	answer, err := admin.New(u.url).QueryText(u.t.Context(), query, "csv")
	if err != nil {
		u.t.Fatal(err)
	}
	_, rows, _ := strings.Cut(string(answer.Text), "\n")
	if got := strings.Join(strings.Fields(rows), " "); got != want {
		u.t.Errorf("%s\n got %s\nwant %s", query, got, want)
	}
}

const meterSQL = `CREATE STREAM meter (time TIMESTAMP, device STRING, kwh BIGINT, note STRING) OPTIONS (key 'device');
CREATE STREAMING TABLE hourly OPTIONS (retention '50 years') AS
SELECT window.start AS start, device, count(*) AS n, sum(kwh) AS kwh
FROM STREAM meter WATERMARK time DELAY OF INTERVAL 1 MINUTE GROUP BY window(time, '1 hour'), device;`

const influxExport = `# INFLUXDB EXPORT: 1677-09-21T00:12:43Z - 2262-04-11T23:47:16Z
# DDL
CREATE DATABASE site WITH NAME autogen
# DML
meter,device=a kwh=1i 1700000000000000000
meter,device=a kwh=2i 1700007200000000000
meter,device=a note="first" 1700000000000000000
door,device=a open=true 1700000000000000000
meter,device=b kwh=4i 1700000000000000000
meter,device=b kwh="many" 1700000001000000000
meter,device=b kwh=5i 4700000000000000000
`

func TestImportFormats(t *testing.T) {
	u := newNodeUser(t, meterSQL+"CREATE STREAMING TABLE brief AS SELECT *, 1 / (kwh - 2) AS x FROM STREAM meter")
	u.write("r.yaml", "groups: [{name: g, rules: [{alert: Any, from: meter, by: [device], expr: kwh > 0}]}]")
	u.runs("apply r.yaml")
	influx := put(t, "export.gz", gzipped(t, influxExport))
	u.fails("import meter --dry-run "+influx, ":10: ", ":11: its time", "brief: retention in sqlite is 30 days", `"door"`, "2 bad rows")
	u.csv("SELECT count(*) FROM meter", "0")
	u.fails("import meter "+influx, "3 readings added", "that the table rejects")
	u.fails("import meter "+influx, "imported before")
	u.write("m.csv", "time,device,energy\n2023-11-14 22:13:20,b,4\n2023-11-14 22:14:00,b,x\n1,2,3,4\n,b,1\n"+
		strings.Repeat("2023-11-14 22:15:00,b,8\n", 2))
	u.fails("import meter m.csv m.csv --column kwh=energy", "m.csv:3: ", "m.csv:4: ", "m.csv:5: ", "2 readings added, 4 already")
	u.write("m.jsonl", `{"time": "2023-11-14T22:16:00Z", "device": "c", "kwh": 16, "note": ""}`+"\n{oops\n"+
		`{"time": "`+time.Now().UTC().Format(time.RFC3339)+`", "device": "d", "kwh": 32}`)
	u.fails("import meter m.jsonl", "m.jsonl:2: ", "2 readings added")
	u.csv("SELECT device, n, kwh FROM hourly WHERE device < 'd' ORDER BY start, device", "a,1,1 b,3,20 c,1,16 a,1,2")
	u.csv("SELECT kwh FROM meter WHERE note = 'first'", "1")
	u.csv("SELECT count(*) FROM alerts WHERE rule = 'Any'", "0")
	for _, format := range []string{"parquet", "csv", "jsonl"} {
		u.runs("export meter --format " + format)
		u.runs("import meter --again meter."+format, "0 readings added, 7 already there")
	}
	u.fails("import metre m.csv", "no stream")
	u.fails("import meter p.sql", "nothing was imported")
}

func TestImportOfAYearIsResumed(t *testing.T) {
	suite.Slow(t)
	u := newNodeUser(t, meterSQL)
	const hours, begins = 365 * 24, 1_735_689_600 // 2025
	var lines []byte
	for device := range *yearDevices {
		for i := range hours * 12 {
			lines = fmt.Appendf(lines, "meter,device=%d kwh=%di %d\n", device, i+device, begins+i*300)
		}
	}
	ctx, kill := context.WithCancel(t.Context())
	defer kill()
	m, err := importer.Begin(ctx, admin.New(u.url), importer.Options{Stream: "meter", Note: func(string) {},
		Progress: func(_ string, done, total int64) {
			if total > 0 && done > total/2 {
				kill()
			}
		}})
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	if err := cmp.Or(os.WriteFile("year.lp", lines, 0o600), m.Read(ctx, "year.lp")); err != nil {
		t.Fatal(err)
	}
	if err := m.Send(ctx); err == nil || m.Added == 0 {
		t.Fatalf("not interrupted halfway: %d readings, %v", m.Added, err)
	}
	u.runs("status", "import into meter is not finished")
	u.runs("import meter year.lp", fmt.Sprintf("%d readings added, %d already there", m.Rows-m.Added, m.Added))
	u.csv("SELECT count(*) FROM meter", fmt.Sprint(m.Rows))
	if s, err := admin.New(u.url).Status(t.Context()); err != nil || strings.Contains(fmt.Sprint(s.Notices), "finished") {
		t.Errorf("after the second import: %q, %v", s.Notices, err)
	}
	right := fmt.Sprintf("n = 12 AND kwh = 12 * ((unix_seconds(start) - %d) DIV 300 + CAST(device AS INT)) + 66", begins)
	u.csv("SELECT count(DISTINCT start), count(*), count_if("+right+") FROM hourly", fmt.Sprintf("%d,%d,%[2]d", hours, hours**yearDevices))
}
