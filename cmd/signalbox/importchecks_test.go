package main

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/parquet-go/parquet-go"
)

func TestImportReportsWhatItWouldGetWrong(t *testing.T) {
	u := newNodeUser(t, meterSQL)
	u.write("nokey.csv", "time,kwh\n2024-05-01,1\n")
	u.fails("import meter nokey.csv", "no key column", "--column device=")
	u.write("novalue.csv", "time,device,energy\n2024-05-01,a,1\n")
	u.fails("import meter novalue.csv", "no value column")

	u.write("a.csv", "time,device,kwh\n2024-05-01,a,1\n2024-05-01,b,2\n2024-05-02,,\n")
	u.runs("import meter a.csv", "column time, without a zone, read as UTC", "devices: 3 (a, b", "columns: time, device, kwh",
		`"device":"a"`, "3 readings added")
	u.write("wider.csv", "time,device,kwh,note\n2024-05-01,a,1,x\n2024-05-01,c,1,x\n2024-05-01,b,,part\n")
	u.runs("import meter wider.csv", "note: the files complete 1 stored reading", "2 readings added")
	u.write("other.csv", "time,device,kwh\n2024-05-01,a,5\n")
	u.runs("import meter other.csv --dry-run", "warning: history has other values")
	u.fails("import meter other.csv", "nothing was changed", "--yes")
	u.fails("import meter other.csv --refuse-conflicts --yes", "nothing was changed")
	u.csv("SELECT sum(kwh) FROM meter", "4")
	u.runs("import meter other.csv --yes", "1 reading added")
	u.runs("forget meter b --yes")
	u.runs("import meter a.csv --again --dry-run", "warning: the files would bring back forgotten devices: b")
	u.fails("import meter a.csv --again", "forgotten devices: b", "nothing was changed", "--yes")
}

func TestImportWarnsOfReadingsDatedByAnotherClock(t *testing.T) {
	u := newNodeUser(t, meterSQL)
	load := func(want string, rows ...string) {
		t.Helper()
		const hour = "\n2024-05-01 08:"
		u.write("in.csv", "time,device,kwh"+hour+strings.Join(rows, hour)+"\n")
		u.runs("import meter in.csv --refuse-conflicts", want)
	}
	load("5 readings added", "01:00,a,1", "02:00,a,2", "03:00,a,3", "04:00,a,4", "05:00,a,5")
	load("warning: 2 readings may count twice", "00:59.99,a,1", "02:00.01,a,2",
		"03:00,a,3", "03:01,a,3", "04:00.01,b,4", "05:03,a,5")
}

func TestImportAddsMissingValuesOnce(t *testing.T) {
	u := newNodeUser(t, `CREATE STREAM m (time TIMESTAMP, id STRING, site STRING, floor BIGINT, driver STRING,
		kwh BIGINT, volts BIGINT, amps BIGINT) OPTIONS (key 'id')`)
	load := func(flags, header, values string, wants ...string) {
		t.Helper()
		u.write("in.csv", "time,id"+header+"\n2024-05-01,a"+values+"\n")
		u.runs("import m in.csv --again"+flags, wants...)
	}
	const totals = "SELECT site, sum(kwh), sum(volts), sum(amps) FROM m WHERE site IS NOT NULL GROUP BY site"
	load("", ",site,floor,kwh", ",north,2,1")
	load(" --refuse-conflicts", ",site,volts", ",north,230", "1 completed")
	u.csv(totals, "north,1,230,")
	for _, want := range []string{"1 completed", "0 readings added, 1 already there"} {
		load(" --label floor", ",site,floor,kwh,volts,amps", ",north,2,1,230,5", want)
		u.csv(totals, "north,1,230,5")
	}
	u.csv("SELECT floor FROM m WHERE amps = 5", "2")
	load(" --dry-run", ",site,kwh,volts", ",north,9,230", "history has other values")
	u.fails("import m in.csv --label flor", "no such column")

	for _, want := range []string{"1 reading added", "0 readings added"} {
		load(" --refuse-conflicts", "", "", want) // a bare event
	}

	load("", ",driver", ",anna")
	u.runs("forget m driver=anna --yes")
	load(" --dry-run", ",driver", ",anna", "would bring back forgotten devices: driver=anna")
	load(" --refuse-conflicts", ",driver", ",ben", "1 reading added")
}

func TestImportOrdinaryExports(t *testing.T) {
	u := newNodeUser(t, meterSQL)
	section := func(database, policy, line string) string {
		return "# CONTEXT-DATABASE:" + database + "\n# CONTEXT-RETENTION-POLICY:" + policy + "\n" + line + " 1700000000\n"
	}
	u.write("v1.lp", section("_internal", "monitor", "meters n=1")+section("site", "raw", "meter,device=v1 kwh=1i")+
		section("site", "daily", "meter,device=v1 kwh=24i"))
	u.fails("import meter v1.lp", `"daily"`, `"raw"`)
	u.fails("import meter v1.lp --retention-policy typo", `"raw"`)
	u.runs("import meter v1.lp --retention-policy raw")

	u.write("v2.csv", "#default,_result,,,,,,v2\r\n,result,table,_time,_value,_field,_measurement,device\r\n"+
		",,0,2024-05-01T00:00:00Z,2,kwh,meter,\r\n,,1,2024-05-01T00:00:00Z,9,kwh,other,\r\n\r\n"+
		",result,table,_time,_field,_value,_measurement,device\r\n,,2,2024-05-01T00:00:00Z,note,x,meter,v2\r\n")
	u.write("pandas.csv", ",time,device,kwh,note\n0,1300000000,pandas,3,\\N\n")
	type row struct {
		Time int64    `parquet:"time"`
		KWh  int64    `parquet:"kwh,decimal(2:18)"`
		Note [16]byte `parquet:"note,uuid"`
	}
	if err := os.MkdirAll("lake/device=h%2F1", 0o700); err != nil {
		t.Fatal(err)
	}
	if err := parquet.WriteFile("lake/device=h%2F1/0.parquet", []row{{1_600_000_000_000, 400, [16]byte{15: 1}}}); err != nil {
		t.Fatal(err)
	}
	u.runs("import meter v2.csv pandas.csv lake", "other.kwh")
	u.csv("SELECT device, year(time), kwh, note FROM meter ORDER BY kwh",
		"v1,2023,1, v2,2024,2,x pandas,2011,3, h/1,2020,4,00000000-0000-0000-0000-000000000001")
	u.csv("SELECT first(kwh), last(kwh) FROM STREAM meter", "3,2") // by event time, not in the order of imports
}

func TestImportLocalTimes(t *testing.T) {
	u := newNodeUser(t, meterSQL)
	rows := []string{"2024-03-31 02:30,X,0", "2024-03-31 04:30,X,1", "2024-10-27 02:30,X,2", "2024-10-27 03:00,X,3",
		"2024-10-27 03:30,X,4", "2024-10-27 03:00,X,5", "2024-10-27 03:30,X,6", "2024-10-27 04:00,X,7", "2024-10-27 09:00Z,X,8"}
	for _, device := range []string{"ascending", "descending"} {
		u.write("a.csv", "time,device,kwh\n"+strings.ReplaceAll(strings.Join(rows, "\n"), "X", device))
		u.runs("import meter a.csv --time-zone Europe/Helsinki", "read as Europe/Helsinki; 4 in a repeated hour")
		u.csv("SELECT date_format(time, 'HHmm') FROM meter WHERE device = '"+device+"' ORDER BY kwh",
			"0030 0130 2330 0000 0030 0100 0130 0200 0900")
		slices.Reverse(rows)
	}
	u.write("a.csv", "time,device,kwh\n2024-03-31 03:30,a,1\n")
	u.fails("import meter a.csv --time-zone Europe/Helsinki", "a.csv:2: 2024-03-31 03:30:00 does not exist")
	u.fails("import meter a.csv --time-zone Helsinki", "Europe/Berlin")
}

func TestImportAsksBeforeItChangesClosedRows(t *testing.T) {
	u := newNodeUser(t, strings.Replace(meterSQL, "OPTIONS (retention", "OPTIONS (allowed_lateness '2 days', retention", 1))
	const header = "time,device,kwh\n"
	const first = "2024-05-01 08:10,a,1\n"
	u.write("in.csv", header+first)
	u.runs("import meter in.csv", "1 reading added")
	u.csv("SELECT sum(kwh) FROM hourly", "1")

	// Another device, another hour and a repeated reading change no closed row.
	u.write("in.csv", header+"2024-05-01 08:10,b,2\n")
	u.runs("import meter in.csv", "1 reading added")
	u.write("in.csv", header+first+"2024-05-01 09:00,a,4\n")
	u.runs("import meter in.csv", "1 reading added")
	u.runs("import meter in.csv --again", "0 readings added")

	for _, file := range []string{header + "2024-05-01 08:20,a,8\n", "time,device,kwh,note\n2024-05-01 08:10,a,1,x\n"} {
		u.write("in.csv", file)
		u.runs("import meter in.csv --dry-run", "may change closed rows of hourly")
		u.fails("import meter in.csv", "nothing was changed", "--yes")
	}
	u.csv("SELECT sum(kwh) FROM hourly", "7")

	u.write("in.csv", header+"2024-05-01 08:20,a,8\n")
	u.runs("import meter in.csv --yes --refuse-conflicts", "1 reading added")
	u.csv("SELECT sum(kwh) FROM hourly", "15")

	// The rows of the last two days are not closed.
	hour := time.Now().UTC().Add(-3 * time.Hour).Format("2006-01-02 15")
	for _, minute := range []string{":10", ":20"} {
		u.write("in.csv", header+hour+minute+",a,16\n")
		u.runs("import meter in.csv", "1 reading added")
	}
}
