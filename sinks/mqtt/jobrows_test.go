package mqtt

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"signalbox/deploy/dev/bubble"
	"signalbox/engine/column"
	"signalbox/internal/condition"
	"signalbox/internal/lists"
	"signalbox/sinks"
)

var timedTable = sinks.Table{Name: "t", Time: "time",
	Schema: &column.Schema{Fields: []column.Field{{Name: "time", Type: column.Of(column.Timestamp)}}}}

func unconnectedSink(t *testing.T) *Sink {
	return openTest(t, Options{Brokers: []string{"tcp://127.0.0.1:1"}, Tables: []string{"t"}})
}

func TestWithoutJobRowsAJobOnlyCorrectsTheRetainedRow(t *testing.T) {
	s := unconnectedSink(t)
	s.DisableJobRows()
	const live, job = false, true
	for _, step := range []struct {
		what  string
		ofJob bool
		times []int64
		want  string // each message's time and retain flag
	}{
		{"live rows", live, []int64{4, 5}, "4 false, 5 true"},
		{"an import of older rows", job, []int64{1, 2}, ""},
		{"a refresh", job, []int64{1, 2, 4, 5}, "5 true"},
		{"an import of newer rows", job, []int64{6, 7, 8}, "8 true"},
		{"a late live row", live, []int64{3}, "3 false"},
	} {
		var batches []sinks.Batch
		for _, at := range step.times {
			b := sinks.Batch{Time: at, Table: timedTable, OfJob: step.ofJob,
				Rows: column.NewBatch(timedTable.Schema, 1), IDs: [][16]byte{{byte(at)}}, Revisions: []uint32{2}}
			b.Rows.AppendRow(column.I64(at))
			batches = append(batches, b)
		}
		list, err := s.messages(batches)
		got := lists.Map(list, func(m message) string { return fmt.Sprint(m.batch.Time, m.Retain) })
		if err != nil || strings.Join(got, ", ") != step.want {
			t.Errorf("%s: published %q, want %q: %v", step.what, got, step.want, err)
		}
	}
}

func TestWhichJobsGetAWarning(t *testing.T) {
	current := sinks.Table{Name: "now", Key: []string{"bus"}, Entity: []string{"bus"}}
	for name, c := range map[string]struct {
		outputs []sinks.JobOutput
		warns   bool
	}{
		"500 rows":       {[]sinks.JobOutput{{Table: timedTable, Rows: 500}}, false},
		"501 in all":     {[]sinks.JobOutput{{Table: timedTable, Rows: 500}, {Table: timedTable, Rows: 1}}, true},
		"a new table":    {[]sinks.JobOutput{{Table: timedTable, Rows: 900, IsNew: true}}, false},
		"current values": {[]sinks.JobOutput{{Table: current, Rows: 900}}, false},
	} {
		s := unconnectedSink(t)
		if got := s.WarnOfJob(c.outputs); strings.Contains(got, "mqtt.job_rows") != c.warns {
			t.Errorf("%s: the warning is %q", name, got)
		}
		s.DisableJobRows()
		if got := s.WarnOfJob(c.outputs); got != "" {
			t.Errorf("%s, without job rows: the warning is %q", name, got)
		}
	}
}

func TestOnlyABurstOfJobRowsIsReported(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := unconnectedSink(t)
		for _, step := range []struct {
			after   time.Duration
			rows    int
			ofJob   bool
			notices int
		}{
			{0, 900, false, 0}, {0, 500, true, 0},
			{time.Hour, 500, true, 0}, {0, 1, true, 1}, {2 * time.Hour, 0, true, 0},
		} {
			time.Sleep(step.after)
			for range step.rows {
				s.flood.count(&message{inSeries: true, batch: &sinks.Batch{OfJob: step.ofJob}})
			}
			if got := condition.Messages(s.Conditions()); len(got) != step.notices {
				t.Errorf("%+v: the notices are %q", step, got)
			}
		}
		s.DisableJobRows()
		job := sinks.Batch{Table: timedTable, OfJob: true, Rows: column.NewBatch(timedTable.Schema, 0)}
		for i := range 2 * floodRows {
			job.Rows.AppendRow(column.I64(int64(i)))
			job.IDs = append(job.IDs, [16]byte{byte(i), byte(i >> 8)})
			job.Revisions = append(job.Revisions, 2)
		}
		list, err := s.messages([]sinks.Batch{job})
		for i := range list {
			s.flood.count(&list[i])
		}
		if got := condition.Messages(s.Conditions()); err != nil || len(got) > 0 {
			t.Errorf("without job rows: the notices are %q, %v", got, err)
		}
	})
}
