package main

import (
	"strings"
	"testing"
	"time"
)

// Import and forget reach the rows from before an edit, unless it changed what a stored value means.
func TestImportAndForgetAfterAnEdit(t *testing.T) {
	const byDay = "WATERMARK time DELAY OF INTERVAL 1 SECOND GROUP BY window(time, '1 day')"
	const before = "sum(kwh) AS kwh, count(*) AS n FROM STREAM m ~"
	edits := map[string]struct{ query, imported, forgotten string }{
		"derived":    {"sum(kwh) AS kwh, count(*) AS n, sum(kwh) / count(*) AS mean FROM STREAM m ~", "111", "101"},
		"aggregate":  {"max(volts) AS volts, sum(kwh) AS kwh, count(*) AS n FROM STREAM m ~", "111", "101"},
		"removed":    {"sum(kwh) AS kwh FROM STREAM m ~", "111", "101"},
		"renamed":    {"sum(kwh) AS kwh, count(*) AS readings, min(kwh) AS least FROM STREAM m ~", "111", "101"},
		"expression": {"2 * sum(kwh) AS kwh, count(*) AS n, min(kwh) AS least FROM STREAM m ~", "11", "11"},
		"having":     {"sum(kwh) AS kwh FROM STREAM m ~ HAVING count(*) > 1", "11", "11"},
	}
	declare := func(name, query string) string {
		return "CREATE STREAMING TABLE t_" + name + " AS SELECT window.start AS start, " +
			strings.Replace(query, "~", byDay, 1) + ";\n"
	}
	first := "CREATE STREAM m (time TIMESTAMP, id STRING, kwh BIGINT, volts BIGINT) OPTIONS (key 'id');\n"
	second := ""
	for name, e := range edits {
		first += declare(name, before)
		second += declare(name, e.query)
	}
	u, day := newNodeUser(t, first), time.Now().UTC().AddDate(0, 0, -5).Format(time.DateOnly)
	u.write("ab.csv", "time,id,kwh\n"+day+",a,1\n"+day+",b,10\n")
	u.runs("import m ab.csv --yes")
	u.write("edited.sql", second)
	u.runs("apply edited.sql --yes")
	u.write("c.csv", "time,id,kwh\n"+day+",c,100\n")
	u.runs("import m c.csv --yes")
	for name, e := range edits {
		u.csv("SELECT kwh FROM t_"+name, e.imported)
	}
	u.runs("forget m b --yes")
	for name, e := range edits {
		u.csv("SELECT kwh FROM t_"+name, e.forgotten)
	}
}
