package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"signalbox/deploy/dev/suite"
	"signalbox/internal/feature"
)

// Only samples close these windows, so the test does not depend on how long a restart takes.
const reducingFleet = `
agent_configs:
  - name: all
    match: ["*"]
    idle_after: 1h
    mappings: [{topic: can, time: {clock: keep}}]
    reduce:
      late: keep
      sql: |
        CREATE STREAM can (time TIMESTAMP, id STRING, v BIGINT) OPTIONS (key 'id');
        CREATE STREAMING TABLE sums AS SELECT window.start AS time, sum(v) AS v
        FROM STREAM can WATERMARK time DELAY OF INTERVAL 1 SECOND GROUP BY window(time, '1 minute');
        CREATE STREAMING TABLE steps AS SELECT time, v - lag(v, 1, 0) OVER (PARTITION BY id ORDER BY time) AS v
        FROM STREAM can;
        CREATE STREAMING TABLE formats AS SELECT window.start AS time,
          max(to_csv(struct(id, id AS b), map('sep', ';'))) || max(to_csv(struct(id, id AS b), map('sep', '+'))) AS v
        FROM STREAM can WATERMARK time DELAY OF INTERVAL 1 SECOND WHERE id = 'a' GROUP BY window(time, '1 minute');
`

// The agent is upgraded from the first release that has reduce, and is rolled back to the last release. The table formats
// needs a correction that changes its plan.
func TestReleasedAgentSharesItsWindowsWithThisOne(t *testing.T) {
	suite.Part(t, "upgrade")
	t.Parallel()
	first := releases[slices.IndexFunc(releases, func(r release) bool { return r.level == feature.Reduce.Level() })]
	oldest := filepath.Join(first.build(t), "signalbox-edge")
	released := filepath.Join(lastRelease().build(t), "signalbox-edge")
	c := startCluster(t, 1, "")
	c.apply(c.write("fleet.yaml", reducingFleet), c.write("pipeline.sql",
		"CREATE STREAM sums (time TIMESTAMP, v BIGINT); CREATE STREAM steps (time TIMESTAMP, v BIGINT);"+
			"CREATE STREAM formats (time TIMESTAMP, v STRING);"))
	v := c.vehicle(t, "b1", "linger: 0s\n")
	c.answers("SELECT config = config_desired FROM `agents$status`", "true")
	current, began := v.bin, time.Now().Add(-10*time.Minute).Truncate(time.Minute)
	restartOffline := func(bin string) {
		v.link.Cut()
		v.signal(syscall.SIGTERM)
		v.bin = bin
		v.start()
		v.says(t, `"Effective":"all@`)
	}
	send := func(id string, second time.Duration, value int) {
		line := fmt.Sprintf("can,id=%s v=%di %d", id, value, began.Add(second*time.Second).UnixNano())
		await(t, v.devices.Publish("can", 1, false, line))
	}
	expect := func(table, values string) {
		t.Helper()
		c.answers("SELECT v FROM "+table+" ORDER BY time, v", strings.Fields(values)...)
	}
	online := func() {
		v.link.Restore(0)
		v.says(t, `"Connected":true`)
	}

	v.signal(syscall.SIGTERM)
	if err := os.RemoveAll(filepath.Join(c.dir, "b1", "spool", "reduce")); err != nil { // that release cannot read it
		t.Fatal(err)
	}
	v.bin = oldest
	v.start()
	v.says(t, `"Effective":"all@`)
	address := strings.Split(v.health, "/")[2]
	if _, _, err := run(t, "signalbox-edge", "check-health", "--http", address); err == nil {
		t.Error("check-health succeeds although the former program runs")
	}
	online()
	send("a", 0, 1)
	send("a", 70, 2)
	expect("sums", "1")
	send("a", 70, 1000) // its OVER drops this one, and so must a replay by this program
	send("a", 71, 4)
	expect("steps", "1 1 2")

	restartOffline(current)
	mustRun(t, "signalbox-edge", "check-health", "--http", address, "--wait", "1m")
	online()
	send("a", 72, 8)
	send("slow", 1, 100) // it is still gathered at the stop
	expect("steps", "1 100 1 2 4")

	restartOffline(released)
	online()
	send("a", 130, 16)
	expect("steps", "1 100 1 2 4 8")
	expect("sums", "1 100 1014")

	restartOffline(current)
	online()
	send("a", 131, 32)
	expect("steps", "1 100 1 2 4 8 16")
	v.signal(syscall.SIGKILL)
	v.bin = released
	v.start()
	v.says(t, `"Connected":true`)
	send("a", 190, 64)
	expect("steps", "1 100 1 2 4 8 16 32")
	expect("sums", "1 100 1014 48")
	expect("formats", "a;aa;a a;aa;a a;aa+a")
	c.answers("SELECT count(*) FROM `agents$gaps`", "0")
}
