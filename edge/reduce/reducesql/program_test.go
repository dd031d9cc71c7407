package reducesql

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"signalbox/edge/decode"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
)

const (
	can  = "CREATE STREAM can (time TIMESTAMP, id STRING, speed DOUBLE, gear BIGINT, rpm BIGINT) OPTIONS (key 'id');"
	from = " FROM STREAM can WATERMARK time DELAY OF INTERVAL 1 SECOND "
)

func TestWhatIsRefused(t *testing.T) {
	const byMinute, bySession = "GROUP BY window(time, '1 minute')", "GROUP BY session_window(time, '1 minute'), id"
	for _, c := range []struct{ table, want string }{
		{"AS SELECT window.start, avg(speed) AS v" + from + byMinute, "<nil>"},
		{"AS SELECT session_window.end AS time, id" + from + bySession, "<nil>"},
		{"AS SELECT session_window.start AS time, count(*) AS n" + from + bySession, "<nil>"},
		{"AS SELECT min(time) AS time, id" + from + bySession, "<nil>"},
		{"AS SELECT max(time) AS time, id" + from + bySession, "<nil>"},
		{"AS SELECT time, id FROM STREAM can UNION ALL SELECT time, 'x' FROM STREAM can", "<nil>"},
		{"AS SELECT time, name FROM STREAM can JOIN VALUES (1, 'low') AS g(gear, name) USING (gear)", "<nil>"},
		{"AS SELECT id, max(time) AS time FROM STREAM can GROUP BY id", "not final"},
		{"OPTIONS (mode 'update') AS SELECT window.start, count(*) AS n" + from + byMinute, "not final"},
		{"OPTIONS (allowed_lateness '1 hour') AS SELECT window.start, count(*) AS n" + from + byMinute, "not final"},
		{"AS SELECT * FROM STREAM can QUALIFY row_number() OVER (PARTITION BY id ORDER BY speed DESC) = 1", "not final"},
		{"AS SELECT max(time) AS time" + from + byMinute + "; CREATE STREAMING TABLE u AS SELECT window.start" +
			strings.Replace(from, "can", "t", 1) + byMinute, "put its WATERMARK on"},
		{"AS SELECT id, speed FROM STREAM can", "no event time"},
		{"AS SELECT now() AS time, speed FROM STREAM can", "no event time"},
		{"AS SELECT count(*) AS n" + from + byMinute, "no event time"},
		{"AS SELECT time, sped FROM STREAM can", "reduce.sql:1:"},
		{"AS SELECT time FROM STREAM can; CREATE TABLE s (x INT)", "static table"},
	} {
		_, err := Compile(wire.Reduce{SQL: can + "CREATE STREAMING TABLE t " + c.table})
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: %v, want %s", c.table, err, c.want)
		}
	}
}

// drive is 150 s of samples, ten a second, with one change of gear and one hard braking.
func drive(t *testing.T) []*column.Batch {
	d, err := decode.New([]decode.Mapping{{Topic: "can"}})
	if err != nil {
		t.Fatal(err)
	}
	for i := range int64(1500) {
		at, accel := 1_800_000_000e9+i*1e8, 0
		if i == 700 {
			accel = -5
		}
		line := fmt.Sprintf("can,id=b speed=9,accel=%d,gear=%di %d", accel, i/1000, at)
		d.Decode(decode.Message{Topic: "can", Payload: []byte(line), Received: at})
	}
	return d.Take()
}

func TestTrial(t *testing.T) {
	for value, want := range map[string]string{
		"speed / gear": "<nil>", "rpm": "have no can.rpm", "CAST(id AS INT)": "fails on all recent samples",
	} {
		p, err := Compile(wire.Reduce{SQL: can + "CREATE STREAMING TABLE t AS SELECT time, " + value + " AS v" + from})
		if err == nil {
			err = p.Trial(drive(t), nil)
		}
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %s", value, err, want)
		}
	}
}

func TestRecipesOfTheManual(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	page, err := os.ReadFile("../../../docs/reduce.md")
	must(err)
	rows := map[string]int{}
	recipes := regexp.MustCompile("(?s)sql: \\|\n(.*?)```").FindAllStringSubmatch(string(page), -1)
	inCore := regexp.MustCompile("(?s)```sql\n(CREATE .*?)```").FindAllStringSubmatch(string(page), -1)
	if len(recipes) != len(inCore) {
		t.Fatalf("%d recipes for agents, but %d for the core", len(recipes), len(inCore))
	}
	for i, m := range recipes {
		p, err := Compile(wire.Reduce{SQL: m[1]})
		must(err)
		e := engine.New(EngineOptions(RunLevel))
		core, err := e.Plan(ddl.Change{SQL: []ddl.File{{Text: inCore[i][1]}}})
		must(err)
		if errs := p.FitsCore(core.Next, nil); len(errs) > 0 {
			t.Error(errs)
		}
		must(e.Execute(p.Tables[0].Script))
		samples := []engine.StreamBatch{{Stream: "can", Rows: wire.Micros(drive(t)[0])}}
		out, err := e.Apply(&engine.Input{Index: 1, Time: 1, End: true, Batches: samples})
		must(err)
		rows[out.Changes[0].Table] = out.Changes[0].Rows.Len
	}
	if got := fmt.Sprint(rows); got != "map[braking:41 drive:15 gears:4]" {
		t.Error(got)
	}
}

func TestAColumnThatNoMappingWritesIsRefused(t *testing.T) {
	mappings := []decode.Mapping{
		{Stream: "can", Columns: []decode.Column{{Name: "id"}, {Name: "Speed", Type: "DOUBLE"}}},
		{Stream: "can", Columns: []decode.Column{{Name: "id"}, {Name: "gear", Type: "BIGINT"}}},
	}
	for query, want := range map[string]string{
		"time, speed / gear AS v" + from:                                                "<nil>",
		"time" + from + "DEDUP BY (id, time)":                                           "<nil>",
		"time" + from + "QUALIFY gear > lag(gear) OVER (PARTITION BY id ORDER BY time)": "<nil>",
		"time" + from + "WHERE rpm > 9":                                                 "the column can.rpm",
	} {
		p, err := Compile(wire.Reduce{SQL: can + "CREATE STREAMING TABLE t AS SELECT " + query})
		if err == nil {
			err = p.FitsMappings(mappings)
		}
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %s", query, err, want)
		}
	}
}

func TestEditsThatSplitAWindowAreWarnedOf(t *testing.T) {
	const windows = can + "CREATE STREAMING TABLE t AS SELECT window.start AS time, id" + from +
		"GROUP BY window(time, '1 minute'), id"
	sessions := strings.ReplaceAll(windows, "window", "session_window")
	for _, c := range []struct{ sql, old, new, want string }{
		{windows, "1 minute", "7 seconds", "[]"},
		{windows, "'1 minute'", "'1 minute', '1 minute', '5 seconds'", "share no boundary"},
		{windows, "can", "bus", "renamed"},
		{sessions, "1 minute", "1 minute", "[]"},
		{sessions, "1 minute", "2 minutes", "sessions end"},
	} {
		earlier, err := Compile(wire.Reduce{SQL: c.sql})
		if err != nil {
			t.Fatal(err)
		}
		p, err := Compile(wire.Reduce{SQL: strings.ReplaceAll(c.sql, c.old, c.new)})
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(p.Splits(earlier)); !strings.Contains(got, c.want) {
			t.Errorf("%s to %s: %s, want %s", c.old, c.new, got, c.want)
		}
	}
}
