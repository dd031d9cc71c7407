package edge

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"signalbox/edge/reduce"
	"signalbox/edge/wire"
	"signalbox/internal/condition"
	"signalbox/internal/feature"
	"signalbox/internal/wording"
)

// This file reports on the reducer; see reducer.go for its samples, journal and view. A sample is late if it came too
// late for a table, failed if it did not fit its stream or made an expression fail, and dropped if it was removed from
// a full spool. For the holds of tables, see wire.Hold.

// ReduceStatus is how the SQL of the setting reduce is doing. Status counts its rows as readings, and not its samples.
type ReduceStatus struct {
	Samples               uint64 // since the process started
	Waiting               uint64 // samples that the SQL has not seen
	Late, Failed, Dropped uint64 // samples, since the data directory was created
	Failure               string `json:",omitempty"` // why the last failed sample failed
	Problem               string `json:",omitempty"`
	StateBytes, DiskBytes int64
}

func (r *reducer) status() ReduceStatus {
	if r == nil {
		return ReduceStatus{}
	}

	v := &r.view
	s := ReduceStatus{Samples: r.samples, Late: v.Late, Failed: v.Failed, Dropped: v.Dropped, Failure: v.Failure,
		StateBytes: v.StateBytes}
	s.Waiting, s.DiskBytes = r.store.Backlog()

	switch {
	case r.diskWaits.Load() > 0:
		s.Problem = fmt.Sprintf("reduce: the disk of %s is full: free some", r.cfg.DataDir)
	case v.Suspended != "":
		s.Problem = "reduce: " + v.Suspended
	case time.Since(r.droppedAt) < reportDropsFor:
		s.Problem = "reduce: waiting samples have filled the spool, and the oldest are dropped: see agents$gaps"
	}
	return s
}

const (
	maxMissPause  = reduce.MaxBurstPause * time.Microsecond // a longer time without a late or failed sample ends a missRun
	missAlertTime = 3 * time.Minute                         // a run that lasts so long raises an alert
)

// missRun is a period in which samples keep being late or failing. Unlike the core, the agent cannot repair that later.
type missRun struct{ since, last time.Time }

func (m *missRun) note(now time.Time) {
	if now.Sub(m.last) > maxMissPause {
		m.since = now
	}
	m.last = now
}

func (m *missRun) problem(now time.Time) string {
	if m.last.Sub(m.since) < missAlertTime || now.Sub(m.last) > maxMissPause {
		return ""
	}
	return "reduce: samples keep being lost: for reduce_late, merge the rows in the core, or raise the DELAY; " +
		"for reduce_failed, see decode_error"
}

// failingDevices describes the devices whose samples all fail, but arrive too rarely for a missRun. It covers only the
// first affected table, and returns "" if there is none.
func failingDevices(runs []reduce.FailureRun, now time.Time) string {
	var table string
	var devices []string
	for _, run := range runs {
		if !run.Lasts(now.UnixMicro()) || (table != "" && run.Table != table) {
			continue
		}
		table = run.Table
		if run.Device != "" {
			devices = append(devices, run.Device)
		}
	}

	if table == "" {
		return ""
	}
	return fmt.Sprintf("reduce: all samples of %s fail in table %s: see decode_error, and correct the device or the SQL",
		cmp.Or(wording.Few(devices, 5), "its stream"), table)
}

// describe adds the reducer's problem to a report, where it raises the alert AgentConfigFails.
func (r *reducer) describe(report *wire.Report, l *link) {
	if r == nil {
		return
	}
	if config := &report.Rollouts[wire.PartConfig]; config.Error == "" {
		config.Error = cmp.Or(r.status().Problem, r.misses.problem(time.Now()),
			failingDevices(r.view.Failing, r.clock.now()))
	}

	report.Problem = cmp.Or(report.Problem, r.coreProblem(l), r.unseen.Problem(), r.view.Uncorrected)
	if r.view.Failed > 0 && report.DecodeError == "" {
		report.DecodeError = "reduce: " + r.view.Failure
	}
}

// maxUntoldHold is the longest hold that is accepted without a warning if the core cannot be told of it.
const maxUntoldHold = 30 * time.Second

// coreProblem returns a warning if the core is too old to be told the holds, and would mistake the windows of a table
// for lag.
func (r *reducer) coreProblem(l *link) string {
	if l == nil || (l.reductions && (l.level == 0 || feature.At(l.level).Has(feature.Reduce))) {
		return ""
	}

	holds := wire.Reduction{Holds: r.view.Holds}
	for _, f := range r.view.Frontiers {
		if holds.HoldOf(f.Stream) > maxUntoldHold.Microseconds() {
			return fmt.Sprintf("reduce: this core takes the windows of %s for lag, so rules with absent_for may not "+
				"fire, and those with for fire early: finish its upgrade", f.Stream)
		}
	}
	return ""
}

// reportReduction sends the reducer's state if it has changed. It precedes a heartbeat, with which the core replicates
// it.
func (a *Agent) reportReduction() {
	r := a.reducer
	link := a.sender.link
	if r == nil || !link.reductions {
		return
	}

	now := &wire.Reduction{Late: r.view.Late, Failed: r.view.Failed, Dropped: r.view.Dropped, Holds: r.view.Holds}
	if r.view.Stalled {
		now.Waiting, _ = r.store.Backlog()
	}

	if !reflect.DeepEqual(now, link.reduction) {
		link.reduction = now
		link.send(now)
	}
}

// reduceChanged reports a change to the core at once, because the core needs the holds before the rows.
func (a *Agent) reduceChanged() {
	a.heartbeat()
	a.report()
}

// reduceSeries are the metrics of an agent that has SQL.
func reduceSeries(s *ReduceStatus) []series {
	if *s == (ReduceStatus{}) {
		return nil
	}
	one := func(name, help string, value uint64) series {
		return series{name: "reduce_" + name, help: help, value: func(*Status) float64 { return float64(value) }}
	}
	return []series{
		one("samples_total", "samples stored for the SQL", s.Samples),
		one("samples_waiting", "samples that the SQL has not seen", s.Waiting),
		one("samples_late_total", "samples that came too late for a table", s.Late),
		one("samples_failed_total", "samples that did not fit their stream, or made an expression fail", s.Failed),
		one("samples_dropped_total", "samples that are reported as gaps", s.Dropped),
		one("state_bytes", "memory held by the tables", uint64(s.StateBytes)),
	}
}

// conditions reports late and failed samples. The core reports dropped ones, from their gaps.
func (r *reducer) conditions() (list []condition.Condition) {
	if r == nil {
		return nil
	}
	if r.view.Late > 0 {
		late := r.lossCondition(condition.SamplesLost, r.view.Late)
		if r.whyDropped != "" {
			late.Message += "; late samples are not kept, because " + r.whyDropped
		}
		if r.lateAfterWait.After(late.Last) {
			late.Last = r.lateAfterWait
		}
		list = append(list, late)
	}
	if r.view.Failed > 0 {
		list = append(list, r.lossCondition(condition.SamplesFailed, r.view.Failed))
	}
	return list
}

// lossCondition describes the late or the failed samples, depending on code. Its message lists the recent losses,
// newest first.
func (r *reducer) lossCondition(code condition.Code, samples uint64) condition.Condition {
	c := condition.New(code, "", "reduce has lost samples").Counting(samples)
	for _, loss := range slices.Backward(r.view.Losses) {
		if (loss.Cause == reduce.Failed) != (code == condition.SamplesFailed) {
			continue
		}
		last := time.UnixMicro(loss.Last)
		if c.Last.IsZero() { // a count would not do: it rises again when a restart replays the journal
			c.Last = last
		}
		if c.Last.Sub(last) < condition.ListedFor {
			c.Message += "; " + lossText(loss)
		}
	}
	return c
}

func lossText(l reduce.Loss) string {
	what := "came too late for"
	if l.Cause == reduce.Failed {
		what = "failed in"
	}
	text := fmt.Sprintf("%d %s table %s since %s", l.Samples, what, l.Table, condition.Time(time.UnixMicro(l.First)))
	if len(l.Devices) > 0 {
		text += ", most recently from " + strings.Join(l.Devices, ", ")
	}
	return text
}
