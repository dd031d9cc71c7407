package batch_test

import (
	"cmp"
	"fmt"
	"slices"
	"testing"

	"signalbox/engine/analyze"
	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
)

// numbers is a catalog in which every table has one column, n.
type numbers struct{}

func (numbers) Names() []string { return nil }

func (numbers) Relation(name string) (analyze.Relation, bool) {
	fields := []column.Field{{Name: "n", Type: column.Of(column.BigInt)}}
	return analyze.Relation{Schema: &column.Schema{Name: name, Fields: fields, Time: -1}}, true
}

func TestStaticPartsAreComputedWhenTheyChange(t *testing.T) {
	const tenths = "(SELECT n DIV 10 AS n, sum(100 DIV (n - 7)) AS s FROM calls GROUP BY 1)"
	for query, wantReads := range map[string]int{
		"SELECT * FROM " + tenths + " JOIN live USING (n)":                                                                           2,
		"SELECT * FROM " + tenths + " JOIN live USING (n) WHERE s > unix_seconds(now()) * 20":                                        2,
		"SELECT * FROM (SELECT max(c.n) AS m FROM calls c JOIN days d ON c.n % 9 = d.n WHERE d.n = unix_seconds(now()) DIV 4), live": 3,
		"SELECT * FROM (SELECT count(*) FROM calls WHERE n < 9) x, (SELECT n + unix_seconds(now()) FROM days) y, live":               2,
	} {
		parsed, err := sql.ParseSelect(query)
		if err != nil {
			t.Fatal(err)
		}
		q, err := analyze.Query(parsed, numbers{}, analyze.Options{Live: true})
		if err != nil {
			t.Fatal(err)
		}
		root, clock := q.Root, cmp.Or(q.Clock, &expr.Clock{})

		version, reads := uint64(0), 0
		cache := &batch.StaticCache{Root: root, IsStatic: func(table string) bool { return table != "live" },
			Version: func(plan.Node) uint64 { return version }}
		run := func(statics *batch.StaticCache) (out []string) {
			var work int64
			refused := func(_ *column.Batch, _ int, err *expr.Error) { out = append(out[:0], err.Condition) }
			rows, err := batch.RunNode(root, func(s *plan.Scan) ([]*column.Batch, error) {
				if s.Table == "calls" && statics == cache {
					reads++
				}
				b := column.NewBatch(s.Out, 0)
				for n := range 30 + 5*int64(version) {
					b.AppendRow(column.I64(n))
				}
				return []*column.Batch{b}, nil
			}, batch.Options{Statics: statics, Work: &work, Refused: refused})
			if err != nil {
				t.Fatal(err)
			}

			for i := range rows.Len {
				out = append(out, fmt.Sprint(rows.Row(i)))
			}
			return append(out, fmt.Sprint(work))
		}

		for second := range int64(8) {
			clock.Now = second * 1e6
			version = uint64(second / 6)
			cold := &batch.StaticCache{Root: root, IsStatic: cache.IsStatic, Version: cache.Version}
			got, plain := run(cache), run(nil)
			if !slices.Equal(got, run(cold)) || !slices.Equal(got[:len(got)-1], plain[:len(plain)-1]) {
				t.Errorf("%s at %d: %v, want %v", query, second, got, plain)
			}
		}
		if reads != wantReads {
			t.Errorf("%s: %d reads of the large table, want %d", query, reads, wantReads)
		}
	}
}
