package engine_test

import (
	"strings"
	"testing"

	"signalbox/engine"
)

// Without a database, a query that needs evicted rows is refused, and one over a recent range is answered.
func TestEvictedRowsAreNeverLeftOutSilently(t *testing.T) {
	opt := engine.DefaultOptions()
	opt.ResultRows, opt.WholeTables = 2, true
	e := engine.New(opt)
	err := e.Execute(`CREATE STREAM bus (time TIMESTAMP, bus STRING);
		CREATE STREAMING TABLE q AS SELECT time, bus FROM STREAM bus`)
	if err != nil {
		t.Fatal(err)
	}
	rows := busBatch([]busRow{{t: 10 * second, bus: "a"}, {t: 20 * second, bus: "b"}, {t: 30 * second, bus: "c"}})
	apply(t, e, &engine.Input{Index: 1, Time: 1, Batches: []engine.StreamBatch{{Stream: "bus", Rows: rows}}})
	if _, err := e.Query("SELECT count(*) FROM q"); err == nil || !strings.Contains(err.Error(), "no results.db") {
		t.Errorf("all rows: %v", err)
	}
	if got, err := e.Query("SELECT bus FROM q WHERE time >= TIMESTAMP '1970-01-01 00:00:15'"); err != nil || got.Len != 2 {
		t.Errorf("recent rows: %v, %v", got, err)
	}
}
