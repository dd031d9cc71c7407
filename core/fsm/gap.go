package fsm

import (
	"math"
	"slices"

	"signalbox/core/fsm/outbox"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/internal/errcode"
	"signalbox/internal/feature"
	"signalbox/sinks"
)

// GapStep changes the gaps of a sink, which are the rows that its destination lacks (see package outbox). It needs
// feature.SinkGaps. Its parts take effect in this order.
type GapStep struct {
	Sink        string
	Sync        []outbox.Span // opens a gap
	Dismiss     []outbox.GapKind
	DismissLost bool
	Progress    outbox.Progress

	// From feature.SinkPolicy on.

	Policy outbox.Policy // applies to all sinks
	Defer  outbox.Backlog
	Found  sinks.Stamp // if its Cluster is set, the sink's database has gone back to this stamp

	// Earlier says that Sync asks for the earlier rows too; see outbox.Route. It needs feature.Destinations.
	Earlier bool
	// EarlierFrom and EarlierTo bound their event times, inclusively. The spans of Sync cannot bound a date.
	EarlierFrom, EarlierTo int64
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

	paged := p.Position != "" || p.Stamp != 0
	opens := g.Defer.UpTo != 0 || g.Found.Cluster != ""
	usesSinkPolicy := paged || opens || g.Policy.MaxBytes != 0
	if f.More(g.Earlier || usesSinkPolicy) {
		g.Policy.Fields(f)
		f.String(&p.Position, &g.Found.Cluster)
		f.Int(&p.Stamp, &g.Found.Time)
		wire.Uint(f, &g.Found.UpTo)
		g.Defer.Fields(f)
	}
	if f.More(g.Earlier) {
		f.Bool(&g.Earlier)
		f.Int(&g.EarlierFrom, &g.EarlierTo)
	}
}

// GapItem encodes g.
func GapItem(g GapStep) Item { return record(ItemGap, &g) }

// Apply applies the step to an outbox. time is the hybrid time of its entry.
func (g *GapStep) Apply(ob *outbox.Outbox, time int64) error {
	if len(g.Sync) > 0 && !ob.Sync(g.Sink, g.Sync, time) {
		return errcode.Errorf(errcode.Conflict, "the sink %s is not in use yet, or has %d syncs waiting: "+
			"see signalbox sinks, and try again later", g.Sink, outbox.MaxSyncs)
	}
	if g.Earlier {
		for _, s := range g.Sync {
			ob.AskForEarlier([]outbox.Span{{Table: s.Table, From: g.EarlierFrom, To: g.EarlierTo}})
		}
	}

	ob.Dismiss(g.Sink, g.Dismiss)
	if g.DismissLost {
		ob.DismissLost(g.Sink)
	}
	ob.Advance(g.Progress)
	ob.Defer(g.Sink, g.Defer)
	if g.Found.Cluster != "" {
		ob.Rewind(g.Sink, g.Found, time)
	}
	return nil
}

func (s *state) gapStep(data []byte) error {
	var g GapStep
	if err := wire.ReadRecord(data, "gap item", &g); err != nil {
		return err
	}
	if g.Policy.MaxBytes > 0 && s.features().Has(feature.SinkPolicy) {
		s.outbox.SetPolicy(g.Policy, sinks.Tables(s.engine.Tables()))
	}
	return g.Apply(s.outbox, s.time)
}

// noteDeletions tells the outbox from which tables an entry has deleted rows, because those deletions could not be
// repeated in a restored database. It leaves out the rows of a device that is being forgotten, for which there is a
// tombstone, unless the table has the option cassandra_table.
func (s *state) noteDeletions(changes []engine.Changes) {
	for i := range changes {
		c := &changes[i]
		purged := func() bool { return s.deletesForgotten(c) && !s.outbox.HasUserTable(c.Table) }
		if slices.Contains(c.Deleted, true) && !purged() {
			s.outbox.NoteDeletions(c.Table)
		}
	}
}

// deletesForgotten reports whether all deleted rows are those of a device that is being forgotten.
func (s *state) deletesForgotten(c *engine.Changes) bool {
	for _, j := range s.jobs.List() {
		at := slices.IndexFunc(s.tombstones, func(t sinks.Tombstone) bool { return t.Index == j.ID })
		if at < 0 {
			continue
		}
		for _, device := range s.tombstones[at].Tables {
			if device.Name == c.Table {
				deleted := c.Filter(c.IsDeleted).Rows
				return len(device.Matching(deleted)) == deleted.Len
			}
		}
	}
	return false
}
