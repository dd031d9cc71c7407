package deliver

import (
	"signalbox/core/fsm"
	"signalbox/engine/column/text"
	"signalbox/sinks"
)

// halve splits batches into two non-empty parts. It returns false if they have at most one row or transition.
func halve(batches []sinks.Batch) (left, right []sinks.Batch, ok bool) {
	if n := len(batches); n > 1 {
		return batches[:n/2], batches[n/2:], true
	}
	if len(batches) == 0 {
		return nil, nil, false
	}

	b := batches[0]
	if n := len(b.Alerts); n > 1 {
		l, r := b, b
		l.Alerts = b.Alerts[:n/2]
		r.Alerts = b.Alerts[n/2:]
		return []sinks.Batch{l}, []sinks.Batch{r}, true
	}

	if b.Rows == nil || b.Rows.Len < 2 {
		return nil, nil, false
	}
	n := b.Rows.Len
	return []sinks.Batch{slice(b, 0, n/2)}, []sinks.Batch{slice(b, n/2, n)}, true
}

// slice returns the rows [from, to) of a batch.
func slice(b sinks.Batch, from, to int) sinks.Batch {
	out := b
	out.Rows = b.Rows.Slice(from, to)
	out.IDs = b.IDs[from:to]
	out.Revisions = b.Revisions[from:to]
	out.Deleted = b.Deleted[from:to]

	if b.Expired != nil {
		out.Expired = b.Expired[from:to]
	}
	if b.Unchanged != nil {
		out.Unchanged = b.Unchanged[from:to]
	}
	if b.Complete != nil {
		out.Complete = b.Complete[from:to]
	}
	if b.Expected != nil {
		out.Expected = b.Expected[from:to]
	}
	return out
}

// refusals describes the rows that a sink has singled out. Beyond maxRefusals they are only counted.
func refusals(sink string, rows sinks.Refusals) []fsm.SinkRefusal {
	out := make([]fsm.SinkRefusal, len(rows))
	for i, r := range rows[:min(len(rows), maxRefusals)] {
		one := *r.Batch
		if len(one.Alerts) > 0 {
			one.Alerts = one.Alerts[r.Row : r.Row+1]
		} else {
			one = slice(one, r.Row, r.Row+1)
		}
		out[i] = refusal(sink, []sinks.Batch{one}, r.Err)
	}
	return out
}

// refusal describes the first row or transition of batches, which the sink has refused permanently.
func refusal(sink string, batches []sinks.Batch, err error) fsm.SinkRefusal {
	r := fsm.SinkRefusal{Sink: sink, Detail: err.Error()}
	if len(batches) == 0 {
		return r
	}

	b := batches[0]
	r.Time = b.Time
	if len(b.Alerts) > 0 {
		r.Table = "alerts"
		r.Row = b.Alerts[0].ID
		return r
	}

	r.Table = b.Table.Name
	r.Row = text.RowJSON(b.Rows.Schema, b.Rows.Row(0))
	return r
}
