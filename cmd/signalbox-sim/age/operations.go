//go:build linux

package main

import (
	"bytes"
	_ "embed" // advised.sql
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"signalbox/deploy/bus"
)

//go:embed advised.sql
var advised string

const hourlyPeaks = "SELECT route, window.start AS start, max(passengers) AS peak " +
	"FROM STREAM bus WATERMARK time DELAY OF INTERVAL 2 SECONDS GROUP BY route, window(time, '1 hour')"

// signalbox runs a CLI command against the node.
func (b *bench) signalbox(args ...string) error {
	var stderr bytes.Buffer
	command := exec.Command(b.cli, append(args, "--core", b.node.addr)...)
	command.Stderr = &stderr
	if err := command.Run(); err != nil {
		return fmt.Errorf("signalbox %s: %w: %s", args[0], err, bytes.TrimSpace(stderr.Bytes()))
	}
	return nil
}

func (b *bench) path(name string) string { return filepath.Join(b.dataDir, name) }

func (b *bench) write(name, text string) error {
	return os.WriteFile(b.path(name), []byte(text), 0o600)
}

func (b *bench) declare() error {
	files := []string{"pipeline.sql", "history.sql", "doors.sql", "rules.yaml"}
	if b.pipeline != "base" {
		files = append(files, "passengers.sql", "planning.sql", "doors.yaml")
	}

	args := []string{"apply", "vehicle_types=" + filepath.Join(b.examples, "vehicle_types.csv")}
	for _, name := range files {
		args = append(args, filepath.Join(b.examples, name))
	}
	if b.pipeline == "advised" {
		args = append(args, b.path("advised.sql"))
	}
	return errors.Join(b.write("advised.sql", advised), b.signalbox(args...))
}

// measure prints what an action costs the node, unless --only excludes it. A failure is printed as a finding and does
// not end the run, because an action may fail only beyond some size.
func (b *bench) measure(title string, action func() error) {
	if !slices.ContainsFunc(strings.Split(b.only, ","), func(word string) bool { return strings.Contains(title, word) }) {
		return
	}

	cpu := nodeCPU()
	written := writtenMB()
	failure := ""
	if err := action(); err != nil {
		failure = " FAILED: " + err.Error()
	}

	cpu = nodeCPU() - cpu
	fmt.Fprintf(b.out, "%-36s %7.2f CPU s %8.3f µs/stored reading %6.0f MB written%s\n",
		title, cpu, cpu*1e6/float64(b.fleet.link.readings), writtenMB()-written, failure)
}

func (b *bench) ago(d time.Duration) string { return b.node.now().Add(-d).Format(time.DateTime) }

func (b *bench) queries() error {
	query := func(title, sql string) {
		b.measure(title, func() error { return b.signalbox("query", sql, "--format", "csv") })
	}

	for _, span := range []time.Duration{time.Hour, 24 * time.Hour} {
		for _, q := range [][2]string{
			{"load by route", "SELECT route, start, passengers_avg FROM route_load WHERE start > ? ORDER BY start"},
			{"readings per minute",
				"SELECT sum(readings), date_trunc('MINUTE', start) FROM route_load WHERE start > ? GROUP BY ALL"},
			{"one bus from results", "SELECT speed, start FROM bus_history WHERE start > ? AND bus_id = 'b0001'"},
			{"one bus from history", "SELECT avg(speed), window.start FROM bus WHERE time > ? AND bus_id = 'b0001' " +
				"GROUP BY window(time, '10 seconds')"},
		} {
			query(fmt.Sprintf("%s, %.0f h", q[0], span.Hours()), strings.Replace(q[1], "?", "TIMESTAMP'"+b.ago(span)+"'", 1))
		}
	}

	query("new table as a SELECT", hourlyPeaks)

	// Request the first chart of the bus example's dashboard, for the last hour.
	_, charts, _ := strings.Cut(bus.Page, "charts:")
	_, chart, _ := strings.Cut(charts, "query: ")
	chart, _, _ = strings.Cut(chart, "\n")
	lastHour := url.Values{"format": {"svg"}, "q": {chart}, "from": {b.node.now().Add(-time.Hour).Format(time.RFC3339)}}
	b.measure("dashboard chart", func() error { return b.node.get("/v1/query?" + lastHour.Encode()) })
	return nil
}

func (b *bench) operations() error {
	err := errors.Join(os.Mkdir(b.path("backups"), 0o700),
		b.write("rules.yaml", strings.Replace(bus.Rules, "for: 10s", "for: 20s", 1)),
		b.write("history.sql", strings.Replace(bus.History, "'10 seconds')", "'1 minute')", 1)),
		b.write("import.csv", "bus_id,route,capacity,passengers,time\nb0001,R01,56,12,"+b.ago(b.span()+24*time.Hour)+"\n"))
	if err != nil {
		return err
	}

	sinceStart := fmt.Sprintf("%.0fh", max(time.Since(monday), b.span()).Hours()+1) // the CLI uses the wall clock
	// Each step is a title followed by the arguments of the CLI.
	for _, step := range [][]string{
		{"new table", "apply", "CREATE STREAMING TABLE peaks AS " + hourlyPeaks},
		{"preview a rule", "apply", b.path("rules.yaml"), "--preview", sinceStart},
		{"backup", "backup", b.path("backups")},
		{"forget a bus", "forget", "--yes", "bus", b.fleet.vehicles[b.buses/2].name},
		{"edit the window of bus_history", "apply", "--yes", b.path("history.sql")},
		{"refresh the oldest minute", "refresh", "route_load",
			"--from", b.ago(b.span()), "--to", b.ago(b.span() - time.Minute)},
		{"refresh the newest minute", "refresh", "route_load", "--from", b.ago(time.Minute), "--to", b.ago(0)},
		{"forget a second bus", "forget", "--yes", "bus", b.fleet.vehicles[b.buses/2-1].name},
		{"import one reading", "import", "--yes", "bus", b.path("import.csv")},
		{"second new table", "apply", "CREATE STREAMING TABLE more_peaks AS " + hourlyPeaks},
	} {
		b.measure(step[0], func() error {
			defer b.node.settle()
			return b.signalbox(step[1:]...)
		})
	}
	return nil
}

// restart measures the CPU time and peak memory of a start from a fresh snapshot.
func (b *bench) restart() error {
	if err := errors.Join(b.node.sync(), b.node.log.Snapshot(), b.node.stop()); err != nil {
		return err
	}

	b.node.log = nil
	b.node.machine = nil
	debug.FreeOSMemory()
	// Reset the peak RSS, which would otherwise be that of the whole run.
	_ = os.WriteFile("/proc/self/clear_refs", []byte("5"), 0)

	began := nodeCPU()
	if err := b.node.start(); err != nil {
		return err
	}
	fmt.Fprintf(b.out, "%-36s %7.2f CPU s, peak %.0f MB\n", "restart", nodeCPU()-began, peakMB())
	return nil
}
