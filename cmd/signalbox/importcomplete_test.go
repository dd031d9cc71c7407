package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"signalbox/core"
)

const usageSQL = `CREATE STREAM m (time TIMESTAMP, id STRING, kwh BIGINT, volts BIGINT, amps BIGINT) OPTIONS (key 'id');
CREATE STREAMING TABLE used AS SELECT time, id, kwh - lag(kwh) OVER (PARTITION BY id ORDER BY time) AS kwh
  FROM STREAM m WATERMARK time DELAY OF INTERVAL 1 SECOND;
CREATE STREAMING TABLE latest AS SELECT id, max_by(kwh, time) AS kwh, max_by(volts, time) AS volts
  FROM STREAM m GROUP BY id;`

// writeMeter writes a reading for each second from midnight two days ago, in which kwh rises by 10.
func (u *user) writeMeter(file string, readings int, moreColumns, moreValues string) {
	start := time.Now().Truncate(24*time.Hour).AddDate(0, 0, -2).Unix()
	var text strings.Builder
	fmt.Fprintf(&text, "time,id,kwh%s\n", moreColumns)
	for i := range readings {
		fmt.Fprintf(&text, "%d,a,%d%s\n", start+int64(i), 10*i, moreValues)
	}
	u.write(file, text.String())
}

func TestImportCompletesReadings(t *testing.T) {
	const readings = 9001 // two frames
	u := newNodeUser(t, usageSQL)
	u.writeMeter("narrow.csv", readings, "", "")
	u.writeMeter("volts.csv", readings, ",volts", ",230")
	u.writeMeter("amps.csv", 10, ",amps", ",5")
	u.runs("import m narrow.csv")
	u.runs("import m volts.csv amps.csv --refuse-conflicts", "0 readings added", "9001 completed")
	u.runs("import m narrow.csv volts.csv amps.csv", "0 readings added")
	u.csv("SELECT count(*), count(kwh), count(volts), sum(amps) FROM m", "9001,9001,9001,50")
	u.csv("SELECT count(*), sum(kwh) FROM used", "9001,90000")
	u.csv("SELECT kwh, volts FROM latest", "90000,230")
}

func TestCompletedReadingsOfOneTimeKeepTheirOrder(t *testing.T) {
	u := newNodeUser(t, usageSQL)
	u.write("session.csv", "time,id,kwh\n2024-05-01,a,1\n2024-05-01,a,2\n2024-05-01,a,2\n2024-05-01,a,3\n")
	u.runs("import m session.csv")
	u.write("a.csv", "time,id,kwh,volts\n2024-05-01,a,2,230\n")
	u.write("b.csv", "time,id,kwh,volts\n2024-05-01,a,2,231\n")
	u.fails("import m a.csv b.csv --refuse-conflicts", "nothing was changed")
	u.runs("import m a.csv", "1 completed")
	u.csv("SELECT kwh, volts FROM m", "1, 2,230 2, 3,")
}

// This is the repair that the upgrade notes describe.
func TestSplitReadingsAreRepairedByForgetAndImport(t *testing.T) {
	u := newNodeUser(t, usageSQL, func(c *core.Config) { c.FeatureLevel = 5 })
	u.writeMeter("narrow.csv", 24, "", "")
	u.writeMeter("wide.csv", 24, ",volts", ",230")
	u.runs("import m narrow.csv")
	u.runs("import m wide.csv --yes", "until all nodes are upgraded", "24 readings added")
	u.runs("forget m a --yes --from 2024-01-01 --to " + time.Now().UTC().Format(time.DateOnly))
	u.runs("import m wide.csv --again", "24 readings added")
	u.csv("SELECT count(*), sum(kwh) FROM used", "24,230")
}
