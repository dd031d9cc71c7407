package dialect_test

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"signalbox/core/pgwire/internal/dialect"
	"signalbox/engine/agg"
	"signalbox/engine/analyze"
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/sql"
)

// anyTable gives every name the same columns.
type anyTable struct{ fields []column.Field }

func (anyTable) Names() []string { return nil }

func (c anyTable) Relation(name string) (analyze.Relation, bool) {
	return analyze.Relation{Schema: &column.Schema{Name: name, Fields: c.fields}, Stream: name == "bus"}, true
}

// fuzzPlanning holds that no text makes parsing or planning panic, hang or report an internal error. Planning folds
// constants, so it also runs the functions.
func fuzzPlanning(f *testing.F, parse func(text string) (*sql.Query, analyze.Dialect, error)) {
	row, err := sql.ParseSchema("time TIMESTAMP, bus_id STRING, route STRING, passengers BIGINT, capacity INT, " +
		"speed DOUBLE, late BOOLEAN, fare DECIMAL(10,2), day DATE, a ARRAY<INT>, m MAP<STRING,INT>, s STRUCT<x: INT>")
	if err != nil {
		f.Fatal(err)
	}
	for _, file := range []string{"dialect.sql", "queries.sql"} {
		text, err := os.ReadFile("../../testdata/" + file)
		if err != nil {
			f.Fatal(err)
		}
		for _, s := range sql.PostgresStatements(strings.ReplaceAll(string(text), "-- equals", ";")) {
			f.Add(s.Text)
		}
	}
	f.Fuzz(func(t *testing.T, text string) {
		q, d, err := parse(text)
		if err != nil {
			return
		}
		deadline := time.Now().Add(time.Second)
		_, err = analyze.AdHoc(q, anyTable{row.Fields}, analyze.Options{}, d, func() error {
			if time.Now().After(deadline) {
				return os.ErrDeadlineExceeded
			}
			return nil
		})
		if e, ok := errors.AsType[*expr.Error](err); ok && e.SQLState == "XX000" {
			t.Fatal(err)
		}
	})
}

var fuzzArguments = map[string]string{
	"text": "'day'", "bool": "true", "bytea": "'ab'", "interval": "interval '1 mon'", "time": "time '8:00'",
	"date": "date '2026-03-29'", "timestamp": "localtimestamp", "timestamptz": "now()", "numeric": "2.5", "float8": "1e1",
	"json": `'{"a":[1]}'`, "jsonb": `'[1,{"a":2}]'`, "anyarray": "ARRAY[1,2]", "text[]": "'{a,0}'",
}

func FuzzPostgres(f *testing.F) {
	for _, fn := range dialect.Functions() {
		args := make([]string, len(fn.Params))
		for i, p := range fn.Params {
			if args[i] = fuzzArguments[p.Type]; args[i] == "" {
				args[i] = "2"
			}
		}
		if fn.Name[0] < '_' {
			f.Add("SELECT " + strings.Join(args, fn.Name))
		} else {
			f.Add("SELECT " + fn.Name + "(" + strings.Join(args, ",") + ")")
		}
	}
	zone, _ := dialect.FindZone("Europe/Berlin")
	objects := func(string) []dialect.Object { return []dialect.Object{{ID: 1, Name: "trips"}} }
	fuzzPlanning(f, func(text string) (*sql.Query, analyze.Dialect, error) {
		sql.PostgresStatements(text)
		s := &dialect.Statement{Zone: zone, Objects: objects}
		q, err := s.Parse(text)
		return q, s.Semantics(0), err
	})
}

func FuzzSpark(f *testing.F) {
	for _, fn := range expr.Functions() {
		if fn.Example != "" {
			f.Add("SELECT " + fn.Example)
		}
	}
	for _, fn := range agg.Functions() {
		f.Add("SELECT " + fn.Example + " FROM STREAM bus WATERMARK time DELAY OF INTERVAL 2 SECONDS GROUP BY window(time, '1 hour')")
	}
	f.Add("SELECT * FROM t PIVOT (sum(fare) FOR late IN (true, false)) LATERAL VIEW posexplode(a) x AS i, v")
	f.Add("FROM t |> EXTEND m['k'] + s.x AS v |> AGGREGATE max(v) GROUP BY route |> ORDER BY 1")
	f.Add("SELECT route, grouping_id() FROM t UNPIVOT (v FOR n IN (speed, fare)) GROUP BY CUBE (route, n)")
	f.Add("CREATE STREAM s (t TIMESTAMP, a ARRAY<INT>) OPTIONS (key 'a'); CREATE STREAMING TABLE x AS SELECT 1; DROP TABLE t")
	fuzzPlanning(f, func(text string) (*sql.Query, analyze.Dialect, error) {
		sql.ParseScript(text)
		q, err := sql.ParseSelect(text)
		return q, nil, err
	})
}
