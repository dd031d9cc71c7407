package reduce

import (
	"errors"
	"fmt"
	"slices"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/internal/reducesql"
)

// version runs one definition of a sent table, in an engine of its own. It owns the event times in [from, until): the
// samples if the table DividesSamples, and otherwise the rows.
type version struct {
	*reducesql.Table
	engine      *engine.Engine
	from, until int64

	started bool   // it or its predecessor has had a sample; until then it has no watermark
	index   uint64 // of the engine's last input
	clock   int64  // likewise
	tick    int64  // likewise; it runs ahead by the budgets of strides
	strides strides
	sampled int64 // the lowest watermark of its streams
	low     int64 // no row that is still to come is older, unless its sample is late
	hold    int64 // see wire.Hold; it only grows
	bytes   int64 // of its state
}

func newVersion(t *reducesql.Table) (*version, error) {
	v := &version{Table: t, engine: engine.New(reducesql.EngineOptions()), from: always, until: never}
	return v, v.engine.Execute(t.Script)
}

func (v *version) reads(b *column.Batch) bool { return reducesql.Contains(v.Streams, b.Schema.Name) }

func (v *version) owns(t int64) bool {
	if v.DatedByEnd && !v.DividesSamples {
		t--
	}
	return v.from <= t && t < v.until
}

// owned returns the samples or rows that belong to this version.
func (v *version) owned(b *column.Batch) *column.Batch {
	times := timesOf(b)
	if !slices.ContainsFunc(times, func(t int64) bool { return !v.owns(t) }) {
		return b
	}
	rows := []int32{}
	for i, t := range times {
		if v.owns(t) {
			rows = append(rows, int32(i))
		}
	}
	return b.Pick(rows)
}

// take returns its samples of a step.
func (v *version) take(s *step) (list []engine.StreamBatch) {
	next := engine.StreamBatch{Origin: engine.Origin{Epoch: 1, Seq: s.number}, Received: s.clock * 1000}
	for _, b := range s.samples {
		if !v.reads(b) {
			continue
		}
		v.started = true
		v.strides.add(timesOf(b), s.clock)
		next.Stream, next.Rows = b.Schema.Name, b
		if v.DividesSamples {
			next.Rows = v.owned(b)
		}
		list = append(list, next)
		next.First += b.Len
	}
	return list
}

// apply returns the new rows beside the engine's output. After an error the version is unusable.
func (v *version) apply(in *engine.Input) (rows []*column.Batch, out *engine.Output, err error) {
	v.engine.AwaitOpenRows() // a restore or an edit forgets it
	v.index++
	v.tick += max(1, in.Clock-v.clock)
	v.clock = in.Clock
	in.Index, in.Time = v.index, v.tick
	if out, err = v.engine.Apply(in); err != nil {
		return nil, nil, err
	}
	for _, c := range out.Changes {
		if c.Table != v.Name {
			continue
		}
		b := &column.Batch{Schema: v.Schema, Cols: c.Rows.Cols, Len: c.Rows.Len}
		if !v.DividesSamples {
			b = v.owned(b)
		}
		rows = append(rows, b)
	}
	return rows, out, nil
}

// checkLimits returns why the version cannot go on after its last input.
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

// measure updates low and hold after an input.
func (v *version) measure() {
	if v.sampled <= 0 {
		return
	}
	bound := v.engine.OutputBound(v.Name, v.Schema.Time)
	watermark := v.sampled - v.Delay
	if !bound.Known {
		bound.Low = v.WindowStart(min(watermark, bound.Open))
	} else if !v.DividesSamples && !v.DatedByEnd {
		// A filter passes a disordered sample at once, and an OVER may wait for its period.
		bound.Low = min(bound.Low, v.WindowStart(watermark))
	}
	v.low = max(0, min(bound.Low, v.sampled))
	if datedByStart := v.low <= watermark; v.hold == 0 && datedByStart {
		v.hold = reducesql.Boundary(watermark, v.Table) - v.WindowStart(watermark) + v.Delay + second
	}
	if trails := v.sampled - v.low; v.low > 0 && trails > v.hold {
		v.hold = trails + trails/2 + second // in steps, because each change is sent
	}
}

// finished reports that every window which it owns has closed.
func (v *version) finished() bool { return v.sampled-v.Delay-v.Gap >= v.until && v.low >= v.until }

// edit continues with another definition if the open windows mean the same in it.
func (v *version) edit(t *reducesql.Table) bool {
	if t.Script == v.Script {
		return true
	}
	plan, err := v.engine.Plan(ddl.Change{SQL: []ddl.File{{Text: t.Script}}, Prune: true})
	losesState := func(s ddl.Step) bool {
		partial := s.Effect == ddl.AddsColumn && !t.Sessions // a session has no boundary to wait for
		return partial || s.Effect == ddl.IsNew || s.Loses()
	}
	if err != nil || t.Name != v.Name || slices.ContainsFunc(plan.Steps, losesState) || plan.Commit() != nil {
		return false
	}
	v.Table = t
	return true
}
