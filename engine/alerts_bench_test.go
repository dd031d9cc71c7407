package engine_test

import (
	"fmt"
	"testing"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
)

// BenchmarkRulesOnLatestValues applies entries of 200 buses to a table of latest values with four rules. In "sparse",
// every other reading has no count. In "firing", all alerts fire.
func BenchmarkRulesOnLatestValues(b *testing.B) {
	const buses, start = 200, 1_800_000_000 * 1_000_000
	const tables = `CREATE STREAM door (time TIMESTAMP, bus STRING, n BIGINT);
CREATE STREAMING TABLE latest OPTIONS (mode 'update') AS
SELECT bus, max(time) AS time, max_by(n, time) FILTER (WHERE n IS NOT NULL) AS n FROM STREAM door GROUP BY bus;`
	rules := ""
	for i := range 4 {
		rules += fmt.Sprintf("{alert: R%d, from: latest, by: [bus], expr: n > %d, for: 10s}, ", i, 100+i)
	}
	for _, c := range []struct {
		name                 string
		perBus, gaps, lowest int
	}{{"one", 1, 0, 0}, {"ten", 10, 0, 0}, {"sparse", 10, 2, 0}, {"firing", 10, 0, 200}} {
		b.Run(c.name, func(b *testing.B) {
			e := engine.New(engine.DefaultOptions())
			p, err := e.Plan(ddl.Change{SQL: []ddl.File{{Text: tables}},
				Rules: []ddl.File{{Name: "rules.yaml", Text: "groups: [{name: g, rules: [" + rules + "]}]"}}})
			if err != nil || p.Commit() != nil {
				b.Fatal(err)
			}
			rows := column.NewBatch(e.Schema("door"), 0)
			for i := range buses * c.perBus {
				n := column.Datum{I: int64(c.lowest + i%90), Null: c.gaps > 0 && i%c.gaps == 1}
				rows.AppendRow(column.I64(start+int64(i%c.perBus)*1000), column.Str(fmt.Sprint("bus-", i/c.perBus)), n)
			}
			in := engine.Input{Time: start + 100_000, Batches: []engine.StreamBatch{{Stream: "door", Rows: rows}}}
			for b.Loop() {
				in.Index++
				in.Time += 1_000_000
				in.Batches[0].Origin = engine.Origin{Agent: "gateway", Epoch: 1, Seq: in.Index}
				for i := range rows.Len {
					rows.Cols[0].I64[i] += 1_000_000
				}
				if _, err := e.Apply(&in); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*rows.Len), "ns/reading")
		})
	}
}
