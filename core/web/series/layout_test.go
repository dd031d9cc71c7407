package series

import (
	"fmt"
	"slices"
	"testing"

	"signalbox/core/web/semantics"
	"signalbox/engine"
	"signalbox/engine/column"
)

func TestAnIntegerGroupIsDrawnUnlessItsRowsOverlap(t *testing.T) {
	const tables = `CREATE STREAM air (time TIMESTAMP, room INT, n INT, celsius DOUBLE) %s;
		CREATE STREAMING TABLE hourly AS SELECT window.start AS time, room, n, avg(celsius) AS celsius
		FROM STREAM air WATERMARK time DELAY OF INTERVAL 1 SECOND GROUP BY window(time, '1 hour'), room, n`
	const keyed = "OPTIONS (key 'room')"
	for name, c := range map[string]struct {
		options string
		hours   [][]int64 // the values of n in each
		want    string
	}{
		"a setpoint":                     {keyed, [][]int64{{18}, {18, 21}, {21}, {18}}, "[7 celsius 7 n]"},
		"channels":                       {keyed, [][]int64{{1, 2}, {1}, {1, 2}}, "[7 1 7 2]"},
		"channels that report by turns":  {keyed, [][]int64{{1}, {2}}, "[7 celsius 7 n]"},
		"a setpoint that changes hourly": {keyed, [][]int64{{18, 21}, {18, 21}}, "[7 18 7 21]"},
		"a part of the stream's key":     {"OPTIONS (key 'room, n')", [][]int64{{1}, {2}}, "[7 1 7 2]"},
		"a stream without a key":         {"", [][]int64{{1}, {2}}, "[7 1 7 2]"},
	} {
		e := engine.New(engine.DefaultOptions())
		if err := e.Execute(fmt.Sprintf(tables, c.options)); err != nil {
			t.Fatal(err)
		}
		catalog := func(name string) semantics.Table {
			all := e.Tables()
			info := all[slices.IndexFunc(all, func(t engine.TableInfo) bool { return t.Name == name })]
			return semantics.Table{Entity: info.Entity, Key: info.Key, Plan: info.Plan}
		}
		rows := column.NewBatch(e.Schema("hourly"), 0)
		for hour, values := range c.hours {
			for _, n := range values {
				rows.AppendRow(column.I64(int64(hour)*3600*second), column.I64(7), column.I64(n), column.F64(20))
			}
		}

		columns := semantics.OfTable("hourly", rows.Schema, catalog)
		var names []string
		for _, s := range reduce(t, rows, Options{Width: 100, Columns: func() []semantics.Column { return columns }}).Series {
			names = append(names, s.Name)
		}
		slices.Sort(names)
		if got := fmt.Sprint(names); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}
