package rulecheck

import (
	"fmt"
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/internal/condition"
)

func TestDiscardedRowsAreCounted(t *testing.T) {
	c := New(nil)
	for _, step := range []struct{ detail, want string }{
		{"413 too large", "at least 1 row of t"},
		{fmt.Sprintf(condition.Discarded+", because the table was edited", 9), "at least 10 rows of t"},
	} {
		c.noteRejected(&engine.Refused{Reason: "sink", Topic: "cassandra", Stream: "t", Detail: step.detail})
		if got := c.rejectionConditions()[0].Message; !strings.Contains(got, step.want) {
			t.Errorf("got %q, want %q", got, step.want)
		}
	}
}

func TestATotalWithoutEvictedRowsIsWrong(t *testing.T) {
	opt := engine.DefaultOptions()
	opt.ResultRows = 3
	e, index := engine.New(opt), uint64(0)
	// declare gives a new table five readings, and returns the conditions that this causes.
	declare := func(sql string) []condition.Condition {
		t.Helper()
		if err := e.Execute(sql); err != nil {
			t.Fatal(err)
		}
		index++
		rows := column.NewBatch(e.Declared().Find("m").Schema, 0)
		for n := range 5 {
			rows.AppendRow(column.I64(1e15), column.Str(fmt.Sprint("device", n)))
		}
		out, err := e.Apply(&engine.Input{Index: index, Time: 1e15,
			Batches: []engine.StreamBatch{{Stream: "m", Rows: rows}}})
		if err != nil {
			t.Fatal(err)
		}
		c := New(nil)
		for i := range out.Rejected {
			c.noteRejected(&out.Rejected[i])
		}
		return c.rejectionConditions()
	}
	declare("CREATE STREAM m (time TIMESTAMP, id STRING); CREATE STREAMING TABLE ranks AS " +
		"SELECT id, rank() OVER (ORDER BY n) AS place FROM (SELECT id, count(*) AS n FROM STREAM m GROUP BY id)")
	got := declare("CREATE STREAMING TABLE total AS SELECT count(*) AS n FROM STREAM ranks")
	if len(got) != 1 || got[0].Code != condition.InputEvicted || !strings.Contains(got[0].Message, "table total") {
		t.Errorf("over the table: %v", got)
	}
	got = declare("DROP STREAMING TABLE total; " +
		"CREATE STREAMING TABLE total AS SELECT count(DISTINCT id) AS n FROM STREAM m")
	if len(got) != 0 {
		t.Errorf("over the stream: %v", got)
	}
}
