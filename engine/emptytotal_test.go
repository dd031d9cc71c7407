package engine_test

import (
	"fmt"
	"testing"

	"signalbox/engine"
	"signalbox/internal/feature"
)

func TestATotalOverAnEmptyTableHasItsRow(t *testing.T) {
	const crowded = "CREATE STREAMING TABLE crowded AS SELECT time, bus, passengers FROM STREAM bus WHERE passengers > 99"
	level := feature.TotalsOfEmptyTables.Level()

	for _, total := range []string{
		"AS SELECT count(*) AS n FROM STREAM crowded",
		"OPTIONS (mode 'complete') AS SELECT count(*) AS n FROM STREAM crowded",
		"AS SELECT count(*) AS n FROM (SELECT bus, max(passengers) AS p FROM STREAM crowded GROUP BY bus)",
	} {
		for declaredAt, want := range map[int]string{level: "[0] [] [1]", level - 1: "[] [] [1]"} {
			opt := engine.DefaultOptions()
			opt.Level = declaredAt
			e := newEngine(t, opt, crowded, "CREATE STREAMING TABLE total "+total)
			e.Raise(level)

			var emitted [3][]string
			for i, passengers := range []int64{1, 2, 100} {
				rows := busBatch([]busRow{{t: int64(i+1) * second, bus: "b1", passengers: &passengers}})
				in := &engine.Input{Index: uint64(i + 1), Batches: []engine.StreamBatch{{Stream: "bus", Rows: rows}}}
				for _, c := range apply(t, e, in).Changes {
					if c.Table == "total" {
						emitted[i] = append(emitted[i], rowText(c.Rows, 0))
					}
				}
				e = throughSnapshot(t, e, opt)
			}

			if got := fmt.Sprint(emitted[0], emitted[1], emitted[2]); got != want {
				t.Errorf("%s, declared at level %d: the entries emit %s, want %s", total, declaredAt, got, want)
			}
		}
	}
}
