package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
)

const meterPipeline = `
CREATE STREAM meter (time TIMESTAMP, meter STRING, site STRING, wh BIGINT) OPTIONS (key 'meter');
CREATE TABLE prices (site STRING, cents BIGINT);
CREATE TABLE notes (note STRING);
CREATE STREAMING TABLE peaks AS SELECT time, meter, wh /* peaks */ FROM STREAM meter WHERE wh > 100;
CREATE STREAMING TABLE bills AS SELECT date_trunc('MONTH', time) AS month, site, sum(wh * cents) AS cents
FROM STREAM meter WATERMARK time DELAY OF INTERVAL 2 SECONDS JOIN prices USING (site) /* bills */ GROUP BY 1, 2;
CREATE STREAMING TABLE hours AS SELECT window.start AS start, sum(wh) AS wh
FROM STREAM meter WATERMARK time DELAY OF INTERVAL 2 SECONDS GROUP BY window(time, '1 hour');
CREATE STREAMING TABLE frugal AS SELECT site, sum(wh) AS total FROM STREAM meter GROUP BY site HAVING total < 6;
CREATE STREAMING TABLE latest OPTIONS (mode 'update') AS
SELECT meter, max_by(wh, time) AS wh, sum(wh) AS total /* latest */ FROM STREAM meter GROUP BY meter;`

// TestChangesOnSpark generates three jobs, which changes.py runs in turn on one checkpoint.
func TestChangesOnSpark(t *testing.T) {
	suite.Part(t, "spark")
	suite.Long(t)
	t.Parallel()
	cassandra := devservices.CassandraAway(t)
	cassandra.Launch()
	c, dir := startCluster(t, 1, ""), t.TempDir()
	generate := func(cli, name string) {
		if out, err := execOutput(cli, "spark", "--stream", filepath.Join(dir, name), "--core", c.urls()); err != nil {
			t.Fatal(out, err)
		}
	}
	c.apply(c.write("meter.sql", meterPipeline), c.write("notes.csv", "note\nread by nothing\n"),
		c.write("prices.csv", "site,cents\nmill,1\nfarm,1\nlab,1\n"))
	beforeLedgers := buildCommit(t, releases[4].commit, "signalbox") // 0.5.0, whose checkpoint the job converts
	generate(filepath.Join(beforeLedgers, "signalbox"), "released.py")
	generate(program(t, "signalbox"), "upgraded.py")
	edit := strings.NewReplacer("/* peaks */", ", site", "/* bills */", "WHERE site <> 'lab'", "1 hour", "4 hours",
		"/* latest */", ", count(*) AS n")
	c.apply("--yes", c.write("meter.sql", edit.Replace(meterPipeline)), c.write("prices.csv", "site,cents\nmill,2\nfarm,2\n"))
	generate(program(t, "signalbox"), "edited.py")
	if job, err := os.ReadFile(dir + "/edited.py"); err != nil || !strings.Contains(string(job), "read by nothing") {
		t.Errorf("the job lacks a small static table that a program may query, or %v", err)
	}

	script := filepath.Join(repository(t), "cmd/signalbox/e2e/testdata/spark/changes.py")
	fleetKeyspace(t, cassandra)
	devservices.SparkSubmitWithConnectors(t, script, dir, cassandra.Host)
	devservices.LintSparkJob(t, script, dir+"/edited.py")
}
