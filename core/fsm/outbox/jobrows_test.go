package outbox

import (
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/engine/column"
)

func TestJobRowsLeaveBeforeLiveRows(t *testing.T) {
	o, err := New(Options{MaxBytes: 20_000})
	if err != nil {
		t.Fatal(err)
	}
	o.TrackGaps(1)
	o.Register([]string{"dead", "healthy"})
	schema := &column.Schema{Time: -1, Fields: []column.Field{{Name: "text", Type: column.Of(column.String)}}}
	const entries = 100
	for index := uint64(1); index <= entries; index++ {
		table, rows := "live", column.NewBatch(schema, 1)
		if index%2 == 0 {
			table = strings.Repeat("recomputed", 200)
			o.MarkJob(JobMark{Alone: true})
		}
		rows.AppendRow(column.Str(table))
		o.Append(index, 1, []engine.Changes{{Table: table[:4], Rows: rows, IDs: []engine.RowID{{}},
			Revisions: []uint32{1}}}, nil)
		o.Ack("healthy", index-1)
	}
	batches, _, err := o.Read(0, 1<<20, o.Stats().Trimmed)
	live := 0
	for _, b := range batches {
		if b.Table.Name == "live" {
			live++
		}
	}
	if live != entries/2 || err != nil || o.Stats().Bytes > o.MaxBytes() {
		t.Errorf("%d of %d live rows are left in %+v: %v", live, entries/2, o.Stats(), err)
	}
	if gaps := o.Gaps(); len(gaps) != 1 || gaps[0].Sink != "dead" || len(gaps[0].Spans) != 1 {
		t.Errorf("%+v", gaps)
	}
}

func TestSmallJobsDoNotMultiplySegments(t *testing.T) {
	o, err := New(Options{})
	if err != nil {
		t.Fatal(err)
	}
	o.TrackGaps(1)
	o.Register([]string{"dead"})
	schema := &column.Schema{Time: -1, Fields: []column.Field{{Name: "text", Type: column.Of(column.String)}}}
	rows := column.NewBatch(schema, 1)
	rows.AppendRow(column.Str("x"))
	for index := uint64(1); index <= 1000; index++ {
		if index%2 == 0 {
			o.MarkJob(JobMark{Alone: true})
		}
		o.Append(index, 1, []engine.Changes{{Table: "t", Rows: rows, IDs: []engine.RowID{{}}, Revisions: []uint32{1}}}, nil)
	}
	if n := len(o.rows.segs); n != 1 {
		t.Errorf("%d segments for %d bytes", n, o.rows.bytes)
	}
}
