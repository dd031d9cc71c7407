package fsm

import (
	"math"

	"signalbox/core/outbox"
	"signalbox/edge/wire"
	"signalbox/engine/errcode"
)

// GapStep changes the gaps of a sink, from engine.FeatureSinkGaps on. Its parts take effect in this order.
type GapStep struct {
	Sink        string
	Sync        []outbox.Span // opens a gap
	Dismiss     []outbox.GapKind
	DismissLost bool
	Progress    outbox.Progress
}

// Fields implements wire.Record.
func (g *GapStep) Fields(f *wire.Fields) {
	f.String(&g.Sink)
	wire.List(f, &g.Sync, math.MaxInt, "tables", func(s *outbox.Span) {
		f.String(&s.Table)
		f.Int(&s.From, &s.To)
	})
	wire.List(f, &g.Dismiss, math.MaxInt, "kinds", func(k *outbox.GapKind) { wire.Uint(f, k) })
	f.Bool(&g.DismissLost)
	p := &g.Progress
	wire.Uint(f, &p.Gap, &p.Version, &p.Rows)
	f.String(&p.Table)
	f.Int(&p.Next)
	f.Bool(&p.Done)
	f.Bool(&p.Lost)
}

// GapItem encodes g.
func GapItem(g GapStep) Item { return record(ItemGap, &g) }

// Apply takes the step in an entry with a log time.
func (g *GapStep) Apply(ob *outbox.Outbox, time int64) error {
	if len(g.Sync) > 0 && !ob.Sync(g.Sink, g.Sync, time) {
		return errcode.Errorf(errcode.Conflict, "the sink %s is not in use yet, or has %d syncs waiting: "+
			"see signalbox sinks, and try again later", g.Sink, outbox.MaxSyncs)
	}
	ob.Dismiss(g.Sink, g.Dismiss)
	if g.DismissLost {
		ob.DismissLost(g.Sink)
	}
	ob.Advance(g.Progress)
	return nil
}

func (s *state) gapStep(data []byte) error {
	var g GapStep
	if err := wire.ReadRecord(data, "gap item", &g); err != nil {
		return err
	}
	return g.Apply(s.outbox, s.time)
}
