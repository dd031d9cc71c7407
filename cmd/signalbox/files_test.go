package main

import (
	"encoding/binary"
	"errors"
	"os"
	"strings"
	"testing"
	"unicode/utf16"

	"signalbox/sinks/file"
)

func utf16Text(text string) string {
	b := []byte{0xff, 0xfe}
	for _, c := range utf16.Encode([]rune(text)) {
		b = binary.LittleEndian.AppendUint16(b, c)
	}
	return string(b)
}

// Programs of Windows write UTF-16, byte order marks, CRLF, and semicolons or tabs between values: all of it means the same.
func TestFilesFromWindows(t *testing.T) {
	u := newUser(t)
	const types, rows = "CREATE TABLE types (type STRING, seats BIGINT);", "type,seats\nBüssli,12\n"
	u.write("p.sql", busSchema+types)
	u.write("types.csv", rows)
	u.write("rules.yaml", busFull)
	u.runs("apply .", "+ types static table new: 1 row", "+ g alert group new: 1 rule")
	for _, as := range []func(string) string{
		utf16Text,
		func(s string) string { return "\ufeff" + s },
		func(s string) string { return strings.ReplaceAll(s, "\n", "\r\n") },
	} {
		u.write("p.sql", as(busSchema+types))
		u.write("rules.yaml", as(busFull))
		for _, separator := range []string{",", ";", "\t"} {
			u.write("types.csv", as(strings.ReplaceAll(rows, ",", separator)))
			u.runs("apply --prune .", "3 unchanged")
			u.runs("check .", "3 files checked, no errors")
		}
	}
	u.write("types.csv", "type,seats\nB\xfcssli,12\n")
	for _, line := range []string{"check .", "apply --dry-run .", "apply ."} {
		u.fails(line, "types.csv: it is not text in UTF-8: save it as UTF-8")
	}
}

// What is wrong with the rows of a static table is found by check, and named with its file.
func TestWrongRows(t *testing.T) {
	u := newUser(t)
	u.write("p.sql", "CREATE TABLE types (type STRING, seats BIGINT);")
	for rows, want := range map[string]string{
		"type,seats\nlong,many\n":  `types.csv: line 2, column seats: "many" is not bigint`,
		"type,seats\nlong\n":       "types.csv: line 2 has 1 values, but line 1 names 2 columns",
		"type,places\nlong,1\n":    `types.csv: line 1: column "places" is not declared; types has type, seats`,
		"":                         "types.csv: line 1: empty file",
		"type,seats\n\"long,1\n\n": "types.csv: ",
	} {
		u.write("types.csv", rows)
		for _, line := range []string{"check .", "apply --dry-run .", "apply .", "apply p.sql types=types.csv"} {
			u.fails(line, want)
		}
	}
	u.write("types.csv", "type,seats\n")
	u.write("new.csv", "type,seats\nlong,90\n")
	u.fails("apply p.sql new.csv", "new.csv: there is no static table new", "TABLE=new.csv")
	u.fails("apply . types=new.csv", "the table types gets rows from two files")
	u.fails("apply types=p.sql", "types= must be followed by a .csv, .xlsx or .jsonl file")
}

// A path may be named twice, and a folder may have any name.
func TestPathsAreOnlyPaths(t *testing.T) {
	u := newUser(t)
	if err := os.Mkdir("depot=north", 0o700); err != nil {
		t.Fatal(err)
	}
	u.write("depot=north/p.sql", busSchema)
	u.write("depot=north/rules.yaml", busFull)
	u.runs("apply depot=north depot=north/p.sql ./depot=north/../depot=north/rules.yaml", "+ bus stream new", "+ g alert group new: 1 rule")
	u.write("depot=north/rules.yaml", strings.Replace(busFull, "groups", "group", 1))
	u.fails("apply depot=north", `unknown key "group"`)
}

// What Signalbox itself writes beside the configuration, results and recordings, are no rows of tables.
func TestWhatSignalboxWritesIsNotRead(t *testing.T) {
	u := newUser(t)
	u.write("p.sql", busSchema)
	s, err := file.Open(file.Options{Dir: "out", Format: file.JSONL, RangeEntries: 2})
	if err == nil {
		err = errors.Join(s.Write(t.Context(), nil, 5), s.Close())
	}
	for _, table := range []string{"out/t", "out/u"} {
		err = errors.Join(err, os.Mkdir(table, 0o700))
		u.write(table+"/1-2.jsonl", `{"a":1}`)
	}
	if err != nil {
		t.Fatal(err)
	}
	u.write("heard.jsonl", `{"time":"2026-01-01T06:00:00Z","topic":"tank/a","qos":1,"retain":false,"payload":"{}"}`+"\n")
	u.runs("apply .", "+ bus stream new")
	u.fails("apply heard.jsonl", "there is no static table heard") // it was named
}

// A plan says in a few words what changes and what it costs.
func TestPlanInFewWords(t *testing.T) {
	u := newUser(t)
	u.write("p.sql", busSchema+busLoad+"CREATE STREAMING TABLE full AS SELECT time, route FROM STREAM bus WHERE passengers > 50;")
	u.runs("apply p.sql")
	for _, c := range [][3]string{
		{"GROUP BY", "WHERE route <> 'x' GROUP BY", "! route_load streaming table starts empty: the condition: (route <> 'x') is new"},
		{"AS p FROM", "AS p, count(*) AS n FROM", "~ route_load streaming table keeps its state, adds from now on: count(*)"},
		{"sum(passengers) AS p", "max(passengers) AS p", "! route_load streaming table starts empty: the aggregates changed from sum(passengers) to max(passengers)"},
		{"'10 seconds')", "'20 seconds')", "! route_load streaming table starts empty: the window changed from 10 seconds to 20 seconds"},
		{"time TIMESTAMP, route STRING", "route STRING, time TIMESTAMP", "~ bus stream changes: the order of its columns"},
		{"time, route FROM", "time, route, passengers FROM", "~ full streaming table changes: adds passengers BIGINT"},
	} {
		text, err := os.ReadFile("p.sql")
		if err != nil {
			t.Fatal(err)
		}
		u.write("new.sql", strings.Replace(string(text), c[0], c[1], 1))
		u.runs("apply --dry-run new.sql", c[2])
	}
	u.write("again.sql", "DROP STREAMING TABLE route_load; "+busLoad)
	if out := u.runs("apply --dry-run again.sql", "! route_load streaming table starts empty: dropped and declared again"); strings.Count(out, "! route_load")+strings.Count(out, "- route_load") != 1 {
		t.Error(out)
	}
	u.write("drop.sql", "DROP TABLE full")
	u.fails("apply drop.sql", "full is a streaming table; write DROP STREAMING TABLE `full`")
	u.write("other.sql", busSchema)
	u.runs("diff other.sql", "- route_load streaming table runs, but is not in the files")
	for _, q := range []string{"SHOW ALERTS", "drop table full"} {
		if _, failure := command(t, "query", q); !strings.Contains(failure, strings.ToUpper(strings.Join(strings.Fields(q)[:2], " "))+" is no query") {
			t.Error(failure)
		}
	}
}

// A file of a folder is read however its keys are written, and one that is left out is named.
func TestFolderSaysWhatItReads(t *testing.T) {
	u := newUser(t)
	u.write("p.sql", busSchema+busLoad)
	u.write("rules.yaml", busFull)
	u.runs("apply .", "+ g alert group new: 1 rule")
	u.write("rules.yaml", strings.Replace(busFull, "groups:", `"groups":`, 1))
	u.runs("apply --prune .", "3 unchanged")
	u.write("r.yaml", "receiver:\n  - name: boss\n")
	u.fails("check .", `did you mean "receivers"?`)
	u.write("r.yaml", "")
	u.write("more.yaml.txt", busFull)
	u.write("core.yaml", "external_url: https://box\n")
	if out := u.runs("check .", "more.yaml.txt was not read"); strings.Contains(out, "core.yaml") {
		t.Error(out)
	}
	u.write("in.lp", "bus,route=a passengers=5i 1772949600000000000\n")
	u.write("q", "SELECT route FROM bus")
	u.runs("replay --schema . --query q --input in.lp", "route")
	if out, says := command(t, "schema", "cassandra", "."); !strings.Contains(out, "route_load") {
		t.Error(out, says)
	}
}

// A folder may have the rows of a table in any of the forms in which programs keep them. What it does not read it names.
func TestTablesOfAFolder(t *testing.T) {
	for name, rows := range map[string]string{"types.tsv": "type\tseats\nlong\t40\n", "types.txt": "type;seats\nlong;40\n", "types.ndjson": `{"type":"long","seats":40}`, "types.json": `[{"type":"long","seats":40}]`} {
		u := newUser(t)
		u.write("p.sql", "CREATE TABLE types (type STRING, seats BIGINT);")
		u.write(name, rows)
		u.runs("apply .", "+ types static table new: 1 row")
		u.write("types.csv", "type,seats,zone\nlong,40,1\nshort,20,2\n")
		u.runs("apply .", name+" was not read: the table types has its rows from another file", "2 rows instead of 1", "left out because it is not declared: zone")
	}
}

// What export writes comes back as it was, also from within the folder that was applied.
func TestExportComesBack(t *testing.T) {
	u := newUser(t)
	u.write("p.sql", busSchema+"CREATE TABLE types (type STRING, seats BIGINT, note STRING);")
	u.write("types.jsonl", `{"type":"","note":" a "}`+"\n"+`{"type":"=1+2","seats":1036,"note":"'-F07"}`+"\n"+`{"type":"a, \"b\"\nc","seats":-1,"note":""}`+"\n"+`{"type":"1.036"}`)
	u.write("rules.yaml", busFull)
	u.runs("apply .", "+ types static table new: 4 rows")
	u.fails("export shop saved", "signalbox export config saved")
	u.runs("export config saved", "types.csv")
	u.runs("diff saved", "3 unchanged")
	u.runs("apply .", "saved was not read: it is the output of signalbox export", "3 unchanged")
	sheet, failure := command(t, "query", "SELECT * FROM types", "--format", "sheet")
	if failure != "" {
		t.Fatal(failure)
	}
	sheet, _, _ = strings.Cut(sheet, "4 rows as of")
	u.write("types.csv", sheet)
	u.runs("diff p.sql types.csv rules.yaml", "3 unchanged")
}

func TestExportOfAnEditableTableStaysText(t *testing.T) {
	const rows = `{"id":1,"note":"=1+1"}` + "\n" + `{"id":2,"note":"<b>"}` + "\n" + `{"id":3,"note":"'"}` + "\n" +
		`{"id":4,"note":"'=1+1"}` + "\n" + `{"id":5,"note":"''=1+1"}` + "\n"
	u := newUser(t)
	u.write("p.sql", busSchema+"CREATE TABLE notes (id BIGINT, note STRING) OPTIONS (key 'id', editable 'true');"+
		"CREATE STREAMING TABLE noted AS SELECT time, note FROM STREAM bus JOIN notes ON passengers = id;")
	u.write("notes.jsonl", rows)
	u.runs("apply .", "new: 5 rows; its file fills it once")
	u.runs("apply .", "its file is ignored")
	u.runs("spark job.py", "notes is a reference table")
	u.runs("export config saved", "notes.csv")
	if saved, _ := os.ReadFile("saved/notes.csv"); !strings.Contains(string(saved), "\n1,'=1+1\n2,<b>\n3,'\n") {
		t.Errorf("a spreadsheet would calculate %q", saved)
	}
	u.write("drop.sql", "DROP TABLE notes CASCADE")
	u.runs("apply drop.sql --yes", "dropped")
	u.runs("apply saved", "new: 5 rows")
	if got, failure := command(t, "query", "SELECT * FROM notes", "--format", "jsonl"); !strings.HasPrefix(got, rows) {
		t.Errorf("the rows came back as %s%s", got, failure)
	}
}

func TestExportOfAView(t *testing.T) {
	u := newNodeUser(t, meterSQL+"CREATE VIEW large AS SELECT time, kwh FROM STREAM meter WHERE kwh > 1")
	u.write("in.csv", "time,device,kwh\n2024-05-01,a,1\n2024-05-02,a,22\n2024-05-03,a,33\n")
	u.runs("import meter in.csv")

	u.runs("export large --format csv --output -", "time,kwh 2024-05-02", ",22", ",33")
	u.runs("export large --format csv --output - --from 2024-05-03", "time,kwh 2024-05-03")
	u.fails("export larg", "there is no stream or table")
}
