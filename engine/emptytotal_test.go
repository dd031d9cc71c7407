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
		for _, c := range []struct {
			declaredAt, runsAt int
			want               string
		}{{level, level, "[0] [] [1]"}, {level - 1, level, "[] [] [1]"}, {engine.FirstLevel + 1, engine.Level, "[0] [] [1]"}} {
			opt := engine.DefaultOptions()
			opt.Level = c.declaredAt
			e := newEngine(t, opt, crowded, "CREATE STREAMING TABLE total "+total)
			e.Raise(c.runsAt)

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

			if got := fmt.Sprint(emitted[0], emitted[1], emitted[2]); got != c.want {
				t.Errorf("%s, from level %d to %d: the entries emit %s, want %s", total, c.declaredAt, c.runsAt, got, c.want)
			}
		}
	}
}
