package sparkjob

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
)

const pipeline = `CREATE STREAM m (time TIMESTAMP, n BIGINT, code STRING);
CREATE STREAMING TABLE used AS SELECT last(n) - first(n) AS rise, last(code) IGNORE NULLS AS code,
max_by(struct(n), time).n FROM STREAM m AS x;
CREATE STREAMING TABLE shares AS SELECT time, CAST(code AS INT) / n AS share FROM STREAM m WHERE n < 3 OR n > 3;
CREATE STREAMING TABLE parsed AS SELECT count(to_date(code)) AS n FROM STREAM m;
CREATE STREAMING TABLE daily AS SELECT window.start AS start, count(*) AS n, sum(4 / n) / count(*) AS mean
FROM STREAM m WATERMARK time DELAY OF INTERVAL 1 MINUTE GROUP BY window(time, '2 days', '1 day')`

// prepare writes two archives that are not in order of time, and the output of an earlier run.
const prepare = `import duckdb, os, sys
os.chdir(sys.argv[1])
def write(folder, query):
    os.makedirs(folder)
    duckdb.sql(f"COPY ({query}) TO '{folder}/1-1-1-0.parquet'")
for archive, day, rows in (("the archive", 10, "(2, '8'), (0, '1')"), ("south", 10, "(1, 'x')"),
                           ("the archive", 11, "(5, NULL), (4, '2')")):
    write(f"{archive}/m/date=2026-03-{day}",
          f"SELECT TIMESTAMPTZ '2026-03-{day} 00:00:00Z' + to_hours(n) AS time, * FROM (VALUES {rows}) t(n, code)")
write("out/daily", "SELECT TIMESTAMPTZ '2026-03-09 00:00:00Z' + to_hours(24 * i) AS start, "
                   "99 AS n, 0e0 AS mean FROM range(3) t(i)")`

const results = `import duckdb, sys
for table, columns in (("used", 'rise, code, "max_by(struct(n), time).n"'), ("shares", "share"), ("parsed", "n"),
                       ("daily", "list(n ORDER BY start)")):
    print(duckdb.sql(f"SELECT {columns} FROM '{sys.argv[1]}/out/{table}/*.parquet'").fetchall())`

func TestADateRangeOnSpark(t *testing.T) {
	suite.Part(t, "spark")
	dir := t.TempDir()
	devservices.Python(t, prepare, dir)
	var job Job
	var program bytes.Buffer
	path := filepath.Join(dir, "job.py")
	if err := errors.Join(job.Add(pipeline), job.Write(&program), os.WriteFile(path, program.Bytes(), 0o600)); err != nil {
		t.Fatal(err)
	}
	devservices.SparkSubmit(t, path, dir+"/the archive", dir+"/out", "--archive", dir+"/south",
		"--from", "2026-03-10", "--to", "2026-03-10")
	const want = "[(5, '2', 5)]\n[(4.0,)]\n[(0,)]\n[([99, 4, 99],)]"
	if got := strings.TrimSpace(devservices.Python(t, results, dir)); got != want {
		t.Errorf("got\n%s\nwant\n%s\n%+v", got, want, job.Tables)
	}
}
