package reducesql

import (
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/plan/window"
)

// The values of reduce.late.
const (
	LateDrop = "drop"
	LateKeep = "keep"
)

// KeepsLate reports whether the setting says to keep late samples. For its default, see LatePolicy.
func (p *Program) KeepsLate() bool { return p.Setting.Late == LateKeep }

// DeviceColumns returns the columns that distinguish the devices of a stream: its key, or else all its string columns.
func (p *Program) DeviceColumns(stream string) []string { return deviceColumns(p.catalog.Find(stream)) }

func deviceColumns(stream *ddl.Relation) (names []string) {
	if stream == nil {
		return nil
	}
	if len(stream.Entity) > 0 {
		return stream.Entity
	}
	for _, f := range stream.Schema.Fields {
		if f.Type.Kind == column.String {
			names = append(names, f.Name)
		}
	}
	return names
}

// firstStage describes the first operator that a table's samples reach and for which they can be late.
type firstStage struct {
	node  plan.Node                     // nil if there is no such operator
	delay int64                         // the DELAY (µs) of the watermark below it
	late  func(t, watermark int64) bool // reports whether time t is late; nil if the operator has no watermark
}

func firstStageOf(root plan.Node) (s firstStage) {
	// plan.All goes from the root down, so the lowest operator wins.
	for n := range plan.All(root) {
		switch n := n.(type) {
		case *plan.Watermark:
			s.delay = n.Delay
		case *plan.Aggregate, *plan.Analytic, *plan.Dedup:
			s.node = n
		case *plan.Join:
			if plan.IsStreaming(n.Left) && plan.IsStreaming(n.Right) {
				s.node = n
			}
		}
	}

	if s.node != nil && plan.Has[*plan.Watermark](s.node) {
		s.late = lateFor(s.node)
	}
	return s
}

// lateFor returns a function that reports whether a sample with time t is too late for an operator at a watermark.
func lateFor(n plan.Node) func(t, watermark int64) bool {
	switch n := n.(type) {
	case *plan.Analytic:
		if n.When() == plan.OverPeriod {
			_, over := n.Period()
			return func(t, watermark int64) bool { return over(t) < over(watermark) }
		}
		return func(t, watermark int64) bool { return t < watermark }
	case *plan.Aggregate:
		if n.Computed {
			key := n.Ends()
			return func(t, watermark int64) bool { return key(t) < key(watermark) }
		}
		for below := range plan.All(n) {
			if w, ok := below.(*plan.TimeAssign); ok {
				return lateFor(w)
			}
		}
	case *plan.TimeAssign:
		if n.Kind == plan.SessionWindow {
			gap, _ := expr.Constant(n.Gap)
			return func(t, watermark int64) bool { return t+gap.I <= watermark }
		}
		w := window.Spec{Size: n.Size, Slide: n.Slide, Start: n.Start}
		// The sample is late once the earliest window that contains it has closed.
		return func(t, watermark int64) bool { return w.Last(t-w.Size)+w.Slide+w.Size <= watermark }
	}
	return func(t, watermark int64) bool { return t <= watermark }
}

// LateAgain reports whether a sample is late, given that its device has sent the same timestamp before. earlier means
// that the device did so in an earlier input to the engine.
func (t *Table) LateAgain(at, watermark int64, earlier bool) bool {
	if t.first.late != nil {
		return t.first.late(at, watermark-t.first.delay)
	}
	_, ordered := t.first.node.(*plan.Analytic)
	return ordered && earlier
}

// Deduplicates reports whether the table's first stage is a DEDUP BY.
func (t *Table) Deduplicates() bool {
	_, is := t.first.node.(*plan.Dedup)
	return is
}

// LookBack describes a table whose first stage is an OVER that only looks back, as lag does.
type LookBack struct {
	Stream *column.Schema
	Keys   []string // the stream's columns that distinguish devices, channels and partitions
}

// lookBackOf returns the LookBack for a table's first stage, or nil if that stage is no such OVER.
func lookBackOf(first plan.Node, stream *ddl.Relation) *LookBack {
	over, ok := first.(*plan.Analytic)
	if !ok || over.LooksAhead() {
		return nil
	}
	if over.When() != plan.OverEntry && over.When() != plan.OverWatermark {
		return nil
	}
	l := &LookBack{Stream: stream.Schema}
	l.Keys = append(l.Keys, stream.Entity...)
	for _, key := range over.Partition {
		l.addKey(over.Input, key)
	}
	for n := range plan.All(over.Input) {
		if filter, ok := n.(*plan.Filter); ok {
			l.addChannels(filter.Input, filter.Cond)
		}
	}
	return l
}

// addKey adds the columns from which key is computed, except for the event time.
func (l *LookBack) addKey(input plan.Node, key expr.Expr) {
	from, e, _ := plan.Origin(input, key)
	if from == nil {
		return
	}
	for _, c := range expr.Columns(nil, e) {
		if c != from.Schema().Time {
			l.Keys = append(l.Keys, from.Schema().Fields[c].Name)
		}
	}
}

// addChannels adds the columns that a condition compares with a constant, as in signal = 'gear'. Otherwise a sample
// that is filtered out before the OVER would be mistaken for the last one of its partition.
func (l *LookBack) addChannels(input plan.Node, cond expr.Expr) {
	op, args := expr.OperatorOf(cond)
	for i, arg := range args {
		if op == "and" {
			l.addChannels(input, arg)
		} else if _, constant := expr.Constant(arg); constant && op == "=" {
			l.addKey(input, args[1-i])
		}
	}
}
