package sinktest

import (
	"fmt"
	"testing"
	"time"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/sinks"
)

// Expiry checks which tables get a TTL, using definitions from a real engine. The sink's default retention must be one
// hour. ttl asks the server for the TTL of a table's only row, and returns 0 if the row never expires.
func Expiry(t *testing.T, sink sinks.Sink, ttl func(table string) (time.Duration, error)) {
	const (
		stream  = "STREAM m WATERMARK time DELAY OF INTERVAL 1 SECOND"
		daily   = "SELECT dev, to_date(time) AS day, sum(n) AS n FROM STREAM m GROUP BY ALL"
		instant = "SELECT time, sum(n) AS n FROM STREAM m GROUP BY time"
		lagged  = "SELECT to_date(time) AS day, lag(n) OVER (PARTITION BY dev ORDER BY time) AS n FROM " + stream
		joined  = "SELECT to_date(a.time) AS day, b.n FROM " + stream + " a JOIN " + stream + " b " +
			"ON a.dev = b.dev AND b.time BETWEEN a.time AND a.time + INTERVAL 1 MINUTE"
		latest = "SELECT dev, max(time) AS time FROM " + stream + " GROUP BY dev"
		create = "CREATE STREAMING TABLE %s OPTIONS (mode 'update'%s) AS %s"
	)

	options := engine.DefaultOptions()
	options.Level = 3 // the last feature level at which such tables did not expire
	e := engine.New(options)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	must(e.Execute("CREATE STREAM m (time TIMESTAMP, dev STRING, n BIGINT) OPTIONS (key 'dev')"))
	must(e.Execute(fmt.Sprintf(create, "older", "", daily)))
	e.Raise(engine.Level)

	for i, c := range []struct {
		table, options, query string
		want                  time.Duration
	}{
		{"older", "", daily, 0},
		{"older", ", retention '2 days'", daily, 48 * time.Hour},
		{"daily", "", daily, 0},
		{"daily", ", retention '2 days'", daily, 48 * time.Hour},
		{"daily", "", daily, 0},
		{"grown", "", latest + ", window(time, '1 hour')", time.Hour},
		{"grown", "", latest + ", window(time, '1 day')", 0},
		{"grown", "", latest + ", window(time, '1 hour')", time.Hour},
		{"instant", "", instant, time.Hour},
		{"lagged", "", lagged, time.Hour},
		{"joined", "", joined, time.Hour},
		{"latest", "", latest, 0},
		{"edited", "", latest + ", window(time, '1 minute')", time.Hour},
		{"edited", "", latest, 0},
		{"edited", "", latest + ", window(time, '1 minute')", time.Hour},
	} {
		must(e.Execute(fmt.Sprintf(create, c.table, c.options, c.query)))
		for _, table := range sinks.Tables(e.Tables()) {
			if table.Name == c.table {
				b := onlyRow(table, uint32(i+1))
				must(sink.Prepare(t.Context(), []sinks.Table{table}))
				must(Deliver(t.Context(), sink, []sinks.Batch{b}, b.Index))
			}
		}

		got, err := ttl(c.table)
		if err != nil || got.Round(time.Hour) != c.want {
			t.Errorf("step %d: %s has a TTL of %s, want %s: %v", i+1, c.table, got, c.want, err)
		}
	}
}

// onlyRow returns a batch with one revision of a row that has 1 in every column.
func onlyRow(t sinks.Table, revision uint32) sinks.Batch {
	var values []column.Datum
	for range t.Schema.Fields {
		values = append(values, column.Datum{I: 1, S: "1"})
	}
	rows := column.NewBatch(t.Schema, 1)
	rows.AppendRow(values...)
	return sinks.Batch{Index: uint64(revision), Time: time.Now().UnixMicro(), Table: t, Rows: rows,
		IDs: [][16]byte{{1}}, Revisions: []uint32{revision}}
}
