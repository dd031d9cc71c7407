package core_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"signalbox/core/catalog"
	"signalbox/core/client/admin"
	"signalbox/engine/ddl"
	"signalbox/sinks"
)

// warningSink takes the table copy, repeats each estimate as a warning, and counts the rows of jobs.
type warningSink struct {
	leaderSink
	jobRows atomic.Int64
}

func (*warningSink) Selection() ([]string, bool) { return []string{"copy"}, false }

func (*warningSink) WarnOfJob(outputs []sinks.JobOutput) (text string) {
	for _, o := range outputs {
		text += fmt.Sprintf("%d rows of %s", o.Rows, o.Table.Name)
	}
	return text
}

func (s *warningSink) Write(ctx context.Context, batches []sinks.Batch, upTo uint64) error {
	for _, b := range batches {
		if b.OfJob {
			s.jobRows.Add(int64(len(b.IDs)))
		}
	}
	return s.leaderSink.Write(ctx, batches, upTo)
}

func TestASinkKnowsTheRowsOfJobsAndWarnsOfThem(t *testing.T) {
	c := &cluster{t: t, shared: newPlace()}
	sink := &warningSink{leaderSink: leaderSink{memorySink{scope: sinks.Leader, place: c.shared}}}
	c.withSinks = func(m *member) []sinks.Sink { return []sinks.Sink{openStore(t, m), sink} }
	c.begin(1)
	m, start := c.leader(), time.Now().Add(-time.Second)
	c.apply(m, "p.sql", copyPipeline)
	a := &agent{t: t, name: "bus1", install: [16]byte{1}, addrs: c.addrs()}
	a.seal("bus", 10, start.UnixMilli())
	if err := a.run(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.shared.until(t, "live rows", func() bool { return c.shared.count("copy") == 10 })
	if n := sink.jobRows.Load(); n != 0 {
		t.Errorf("%d live rows are marked as those of a job", n)
	}

	node := admin.New(m.cfg.Listen)
	c.poll("a refresh that counts the stored rows", func() bool {
		plan, err := node.Refresh(t.Context(), catalog.RefreshRequest{Table: "copy", DryRun: true})
		return err == nil && plan.Tables[0].Warning == "10 rows of copy"
	})
	imported, err := node.Import(t.Context(), catalog.ImportRequest{Do: catalog.ImportPlan, Stream: "bus",
		From: start.Add(-time.Minute).UnixMicro(), To: start.UnixMicro(), Readings: 700})
	if err != nil || !slices.Contains(imported.Warnings, "700 rows of copy") {
		t.Errorf("the plan of an import is %+v: %v", imported, err)
	}
	edit := []catalog.File{catalog.Text("p.sql", copyPipeline+" WHERE passengers > 0")}
	edited, err := node.Apply(t.Context(), catalog.Request{Files: edit, From: "1 hour ago", DryRun: true})
	warns := func(s ddl.Step) bool { return strings.Contains(s.Warning, "10 rows of copy") }
	if err != nil || !slices.ContainsFunc(edited.Steps, warns) {
		t.Errorf("the plan of an edit is %+v: %v", edited, err)
	}

	if _, err := node.Refresh(t.Context(), catalog.RefreshRequest{Table: "copy"}); err != nil {
		t.Fatal(err)
	}
	c.shared.until(t, "the rows of the refresh", func() bool { return sink.jobRows.Load() >= 10 })
}
