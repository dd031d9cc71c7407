package reduce

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"signalbox/edge/reduce/reducesql"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/ddl"
	"signalbox/engine/stream"
)

// version runs one definition of a sent table, in an engine of its own. After an edit that cannot keep the state, the
// old and the new version run side by side for a while.
//
// Each version owns the event times in [from, until). If the table DividesSamples, that range selects the samples that
// the version takes. Otherwise it selects the rows that the version emits.
type version struct {
	*reducesql.Table
	engine      *engine.Engine
	from, until int64 // always and never stand for no bound

	// started is set once the version or its predecessor has had a sample. Until then it has no watermark.
	started bool

	// The Index, Clock and Time of the engine's last input. tick runs ahead of the clock, because each stride adds
	// strideBudget to it.
	index   uint64
	clock   int64
	tick    int64
	strides strides

	// The progress in event time.
	sampled int64 // the lowest watermark of its streams, as of its last step
	low     int64 // no row that is still to come is older, unless its sample is late
	hold    int64 // how far low may trail sampled (see wire.Hold); it only grows

	bytes   int64 // the size of the engine's state
	gathers bool  // late samples wait in the engine, and a snapshot would lack them
	last    lastSamples
	early   earlyRows
	failing failureRuns
}

// newVersion returns a version with an empty engine.
func (m *machine) newVersion(t *reducesql.Table) (*version, error) {
	level := reducesql.CheckLevel
	if m.corrects {
		level = t.PlanLevel()
	}

	v := &version{Table: t, engine: engine.New(reducesql.EngineOptions(level)), from: always, until: never}
	v.last = lastSamples{}
	v.early.devices = map[uint64]*deviceProgress{}
	err := v.engine.Execute(t.Script)
	if err == nil && m.corrects {
		v.raise()
	}
	return v, err
}

// raise gives the version the corrections that need no new plan.
func (v *version) raise() {
	// The engine may rebuild its operators from their stored state, which lacks these fields.
	sampling := codec.Appended(nil, v.engine.SamplingFields)
	v.engine.Raise(max(v.engine.Level(), reducesql.RunLevel))
	v.engine.SamplingFields(&codec.Fields{R: codec.NewReader(sampling, "sampling")})
}

// restoreEngine reads the result of version.snapshot. The engine gets the level that the snapshot has.
func restoreEngine(snapshot []byte) (*engine.Engine, error) {
	return engine.Restore(bytes.NewReader(snapshot), reducesql.EngineOptions(reducesql.RunLevel))
}

func (v *version) reads(b *column.Batch) bool { return reducesql.Contains(v.Streams, b.Schema.Name) }

// owns reports whether an event time is in the version's range. A row that is dated by the end of its window belongs to
// the moment before that time.
func (v *version) owns(t int64) bool {
	if v.DatedByEnd && !v.DividesSamples {
		t--
	}
	return v.from <= t && t < v.until
}

// pick returns the rows of b for which wanted is true. It returns b itself if that is all of them.
func pick(b *column.Batch, wanted func(row int, time int64) bool) *column.Batch {
	rows := make([]int32, 0, b.Len)
	for i, t := range timesOf(b) {
		if wanted(i, t) {
			rows = append(rows, int32(i))
		}
	}
	if len(rows) == b.Len {
		return b
	}
	return b.Pick(rows)
}

// apply runs the engine on one input. It returns the rows that the version has to send, and the engine's whole output.
// After an error the version is unusable.
func (v *version) apply(in *engine.Input, how stream.Sampling) (rows []*column.Batch, out *engine.Output, err error) {
	v.engine.AwaitOpenRows() // a restore or an edit resets this option
	if v.DividesSamples && v.LookBack != nil {
		how.OverFrom = max(0, v.from)
	}
	v.engine.SetSampling(how)

	v.index++
	v.tick += max(1, in.Clock-v.clock)
	v.clock = in.Clock
	in.Index = v.index
	in.Time = v.tick
	if out, err = v.engine.Apply(in); err != nil {
		return nil, nil, err
	}

	for _, c := range out.Changes {
		if c.Table != v.Name {
			continue
		}
		b := &column.Batch{Schema: v.Schema, Cols: c.Rows.Cols, Len: c.Rows.Len}
		if !v.DividesSamples {
			b = pick(b, func(_ int, t int64) bool { return v.owns(t) })
		}
		rows = append(rows, v.withoutEarly(b))
	}
	return rows, out, nil
}

func (v *version) snapshot() ([]byte, error) {
	snapshot, err := v.engine.Snapshot()
	if err != nil {
		return nil, err
	}
	defer snapshot.Release()

	var b bytes.Buffer
	err = snapshot.Write(&b)
	return b.Bytes(), err
}

// checkLimits updates v.bytes, and returns an error if the last input has exceeded the cost or memory limit.
func (v *version) checkLimits(memoryBytes int64) error {
	counters := v.engine.Counters()
	v.bytes = counters.StateBytes
	switch {
	case v.engine.Suspended() != nil:
		return errors.New("it takes more CPU time or memory per sample than a query may: simplify it")
	case v.bytes > memoryBytes, counters.StateLimited > 0:
		return fmt.Errorf("its state exceeds the memory limit of %d bytes: raise reduce.memory_bytes, "+
			"or use shorter windows or fewer keys, which sends each open window as two partial rows", memoryBytes)
	}
	return nil
}

// measure updates low, hold and gathers after an input.
func (v *version) measure() {
	if v.sampled <= 0 {
		return
	}

	bound := v.engine.OutputBound(v.Name, v.Schema.Time)
	v.gathers = bound.Gathers
	watermark := v.sampled - v.Delay
	// If the engine knows no bound, the oldest row to come is that of the window with the watermark, or with the oldest
	// sample that the engine still holds.
	if !bound.Known {
		bound.Low = v.WindowStart(min(watermark, bound.Open))
	} else if !v.DividesSamples && !v.DatedByEnd {
		// A filter passes a disordered sample at once, and an OVER may wait for its period.
		bound.Low = min(bound.Low, v.WindowStart(watermark))
	}
	v.low = max(0, min(bound.Low, v.sampled))

	// The hold starts at one window plus the delay, and grows if the rows trail further. It is left at 0 while low is
	// past the delayed watermark, as it is for rows that are dated by the end of their window.
	if datedByStart := v.low <= watermark; v.hold == 0 && datedByStart {
		v.hold = reducesql.Boundary(watermark, v.Table) - v.WindowStart(watermark) + v.Delay + second
	}
	if trails := v.sampled - v.low; v.low > 0 && trails > v.hold {
		v.hold = trails + trails/2 + second // with headroom, because each change is sent to the core
	}
}

// passed reports whether every window before the time t has closed.
func (v *version) passed(t int64) bool { return v.sampled-v.Delay-v.Gap >= t && v.low >= t }

// frontier returns the event time up to which the core may treat the table as complete, and the most by which that
// trails the watermark. The frontier moves past a row that is held for longer than the text of the SQL explains.
// Otherwise one endless session would stop the windows of all agents.
func (v *version) frontier() (low, bound int64) {
	low = max(v.low, v.early.low)
	if oldest, hold, applies := v.HoldLimit(v.sampled); applies && v.sampled > 0 {
		return max(low, oldest), hold + second
	}
	return low, v.hold
}

// plan prepares an edit of the version's engine.
func (v *version) plan(t *reducesql.Table) (*engine.Plan, error) {
	return v.engine.Plan(ddl.Change{SQL: []ddl.File{{Text: t.Script}}, Prune: true})
}

// runs reports whether a version already computes a table. If the machine corrects, it also needs the corrected plans.
func (m *machine) runs(v *version, t *reducesql.Table) bool {
	if t.Script != v.Script {
		return false
	}
	if !m.corrects {
		return true
	}
	plan, err := v.plan(t)
	return err == nil && t.MatchesPlans(plan.Next)
}

// edit switches a version to another definition of its table, provided that the open windows mean the same in it. It
// reports whether it has done so.
func (m *machine) edit(v *version, t *reducesql.Table) bool {
	if t.Script == v.Script {
		return m.runs(v, t)
	}

	sameDevice := func(a, b reducesql.RowKey) bool { return a.Sample.Name == b.Sample.Name }
	if len(v.early.sent) > 0 && !slices.EqualFunc(t.RowKeys, v.RowKeys, sameDevice) {
		return false // the new definition would not recognize the rows that were sent early
	}

	plan, err := v.plan(t)
	// A column that is added to an open window would cover only a part of the window's samples.
	losesState := func(s ddl.Step) bool {
		partial := s.Effect == ddl.AddsColumn && !t.Sessions // a session has no boundary to wait for
		return partial || s.Effect == ddl.IsNew || s.Loses()
	}
	if err != nil || t.Name != v.Name || slices.ContainsFunc(plan.Steps, losesState) {
		return false
	}
	if m.corrects && !t.MatchesPlans(plan.Next) {
		return false
	}
	if plan.Commit() != nil {
		return false
	}

	// Remember the last samples again, because the keys and columns of the new definition may differ.
	samples := v.remembered()
	v.Table = t
	v.last = lastSamples{}
	v.remember(samples, v.clock)
	return true
}
