package sparkjob

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
)

// comparePeriods runs each table on one reading, whose rows must be in the periods that the job predicts for it.
const comparePeriods = `from job import *
pipeline, at = LivePipeline([]), 1798758000123456  # an hour before 2027
reading = pipeline.spark.sql(f"SELECT timestamp_micros({at}) AS time, 1L AS n, NULL AS _arrival")
for table in LIVE_TABLES:
    rows = pipeline.query(table, lambda _: reading).selectExpr(table.period.of_row).collect()
    got, want = periods_at(pipeline.spark, table.period, [at]), [(min(rows)[0], max(rows)[0])]
    assert got == want, (table, got, want)`

func TestPeriodsOnSpark(t *testing.T) {
	suite.Part(t, "spark")
	const local = "from_utc_timestamp(time, 'Europe/Helsinki')"
	script := "CREATE STREAM m (time TIMESTAMP, n BIGINT);"
	for i, c := range []struct{ keys, watermark, groups string }{
		{"window.start", "time", "window(time, '1 hour')"},
		{"window.end", "time", "window(time, '50 minutes', '15 minutes', '7 minutes')"},
		{"window", "time", "window(time, '1 day')"},
		{"window.start", "LOCAL AS t", "window(t, '1 day')"},
		{"time", "time", "time"},
		{"date_trunc('MONTH', LOCAL) d", "time", "1"},
		{"to_date(time - INTERVAL 4 HOURS) d", "time", "1"},
		{"time_bucket(INTERVAL 3 MONTHS, time) d", "time", "1"},
		{"to_date(LOCAL) d, hour(LOCAL) h", "time", "1, 2"},
		{"extract(YEAR FROM time) y, month(time) m", "time", "1, 2"},
		{"date_format(time, 'yyyy-MM') d", "time", "1"},
		{"unix_timestamp(time) div 300 d", "time", "1"},
		{"floor(unix_seconds(time) / 300) * 300 d", "time", "1"},
		{"time_bucket(INTERVAL 15 MINUTES, time) d", "time", "1"},
	} {
		script += fmt.Sprintf("CREATE STREAMING TABLE t%d AS SELECT %s, sum(n) n FROM STREAM m "+
			"WATERMARK %s DELAY OF INTERVAL 1 SECOND GROUP BY %s;", i, c.keys, c.watermark, c.groups)
	}
	var job Job
	var program bytes.Buffer
	dir := t.TempDir()
	err := errors.Join(job.Add(strings.ReplaceAll(script, "LOCAL", local)), job.WriteStream(&program),
		os.WriteFile(dir+"/job.py", program.Bytes(), 0o600), os.WriteFile(dir+"/compare.py", []byte(comparePeriods), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	for _, table := range job.Tables {
		if p := table.Live.Period; p == nil || !p.ByDate {
			t.Errorf("%s has the period %+v. %s", table.SQL, p, table.Live.Skipped)
		}
	}
	devservices.SparkSubmit(t, dir+"/compare.py")
}
