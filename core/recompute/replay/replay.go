// Package replay feeds history to a branch, which is a separate engine that runs some of the declared tables and rules.
//
// Live readings are applied with the log entries that brought them, so late ones stay late. Imported readings, and live
// ones on request, are applied in event-time order instead. A replay reads only the blocks and columns that the branch
// needs. Its memory is bounded, and it writes no files.
package replay

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"signalbox/core/fsm"
	"signalbox/core/fsm/job"
	"signalbox/core/history"
	"signalbox/core/recompute/idle"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/internal/lists"
	"signalbox/internal/panics"
)

// recentFrontiers is how far before the end of history the frontiers of agents are replayed, in µs. Windows need no
// older ones: frontiers decide only when their rows are final, and the watermark names the agents that have been silent
// for longer.
const recentFrontiers = 5 * 60 * 1_000_000

// Options describe a replay.
type Options struct {
	Branch engine.BranchOptions
	Fixed  []string // static tables that keep their current rows throughout

	// Up to the log entry Ordered, the readings of Imports and the live readings in the period Sorted are applied in
	// event-time order. If Ordered is 0, that holds up to the end of the first view. Later imports are left out.
	Ordered uint64
	Imports job.Imports
	Sorted  engine.Period

	// Refreshed is the table that an unfinished job is refreshing with --current-rows, or "". CurrentRows describes
	// that refresh.
	Refreshed   string
	CurrentRows engine.CurrentRows

	// Reference replays every block entry by entry, with all columns. Tests compare the fast path with it.
	Reference bool
	SortRows  int // overrides maxSortedRows, unless it is 0

	See      func(*engine.Input, *engine.Output) error // gets the output of each input
	Progress func(job.Progress) error                  // may be nil
}

// Replay is a branch and its position in history.
type Replay struct {
	Options
	Engine *engine.Engine

	// converter only converts stored readings to the declared columns. It runs no query.
	converter *engine.Engine
	streams   []*column.Schema
	certified []engine.Certified // the streams that have a watermark

	needs  engine.Needs
	stride history.Stride

	after    uint64 // the last entry applied
	clock    int64  // the last Input.Clock applied, µs
	progress job.Progress

	declaredByRows []string // the static tables that are declared to change row by row
	timelines      timelines

	// lastNeeded is the last entry that is read while a period with an end is replayed, and otherwise 0. The windows
	// of the period close with the static tables as of this entry.
	lastNeeded uint64

	plan    *engine.Plan
	started map[string]*timeline // the timelines of StartFrom, by table
	retyped []string             // the static tables whose past rows did not fit; see conform

	// These fields serve the tables that were refreshed with --current-rows. See currentrows.go.
	readers     []*refreshedTable
	spanEnds    []int64       // the bounds of all refreshed ranges, sorted
	lastRefresh uint64        // the log entry of the newest refresh
	eventTime   int64         // a time in the span of the readings that were applied last
	part        engine.Period // the span whose readings count, while an input is applied once for each span
}

// New creates a branch of a plan, and a Replay that is positioned before the first entry.
func New(p *engine.Plan, o Options) (r *Replay, err error) {
	r = &Replay{Options: o, plan: p, started: map[string]*timeline{}, eventTime: math.MinInt64}
	o.Branch.Sorted = &r.Sorted
	o.Branch.Part = &r.part
	if r.Engine, err = p.NewBranch(o.Branch); err != nil {
		return nil, err
	}

	// The converter is a second branch with only the streams.
	names := r.Engine.Streams()
	o.Branch.Names = names
	r.Imports = r.Imports.Into(names)
	r.streams = lists.Map(names, r.Engine.Schema)
	r.certified = slices.DeleteFunc(p.Watermarks(), func(c engine.Certified) bool { return !r.reads(c.Stream) })

	for _, t := range p.Next.Relations {
		if t.Definition.ChangesByRows() {
			r.declaredByRows = append(r.declaredByRows, t.Name)
		}
	}
	r.findRefreshedTables(p)

	r.needs = r.Engine.Needs()
	if o.Reference {
		r.needs = engine.Needs{Statics: true}
	}
	r.stride = history.Stride{Combine: r.needs.Columnar, Lateness: r.needs.Lateness}

	r.converter, err = p.NewBranch(o.Branch)
	return r, err
}

// reads reports whether the branch has a stream or table of that name.
func (r *Replay) reads(name string) bool { return r.Engine.Schema(name) != nil }

func (r *Replay) period() engine.Period { return engine.Period{From: r.Branch.From, To: r.Branch.To} }

// Feed applies the entries of a view that have not been applied yet, up to the entry upTo, or all of them if upTo is 0.
// It runs at idle priority.
func (r *Replay) Feed(ctx context.Context, view *history.View, upTo uint64) error {
	return idle.Do(func() (err error) {
		defer panics.From(ctx).Recover("a replay of history", &err)
		return r.feed(ctx, view, upTo)
	})
}

func (r *Replay) feed(ctx context.Context, view *history.View, upTo uint64) error {
	end, _ := view.End()
	end = min(end, cmp.Or(upTo, end))

	err := view.Whole()
	if err == nil {
		err = r.followTables(view)
	}
	if err == nil && r.after == 0 && end > 0 {
		err = r.feedPast(ctx, view, min(end, cmp.Or(r.Ordered, end)))
	}
	if err != nil || r.after >= end {
		return err
	}

	ask := r.ask(history.Gap{After: r.after, UpTo: end})
	return r.read(view, ask, func(in *engine.Input) error { return r.Apply(ctx, in) })
}

// followTables extends the timelines to the end of a view. It creates them if nothing has been applied yet.
func (r *Replay) followTables(view *history.View) error {
	if r.after == 0 {
		r.timelines = r.findTimelines(view)
	}
	for _, t := range r.timelines {
		if err := t.follow(view); err != nil {
			return err
		}
	}
	return nil
}

// ask returns the request to history for the streams and columns that the branch needs, in a range of entries.
func (r *Replay) ask(g history.Gap) history.Ask {
	return history.Ask{Streams: append([]string{}, r.Engine.Streams()...), Columns: r.needs.Columns, Also: r.needs.Also,
		After: g.After, UpTo: g.UpTo, SplitAtTables: r.timelines != nil}
}

func (r *Replay) read(view *history.View, ask history.Ask, use func(*engine.Input) error) error {
	if r.needs.Statics {
		ask.Tables = r.loadTable
	}
	if r.Reference {
		return view.Entries(ask, use)
	}

	ask.SkipImported = true
	ask.WholeIfLate = true
	return view.Merged(ask, &r.stride, use)
}

// feedPast applies the entries from the start of history up to end. Unlike later entries, these may be skipped if the
// period does not need them, and their readings may be reordered.
func (r *Replay) feedPast(ctx context.Context, view *history.View, end uint64) error {
	blocks := view.Blocks(history.Gap{UpTo: end})
	needed := Needed(blocks, r.streams, r.period(), r.needs.Statics)
	if r.Reference {
		needed = blocks
	}

	if _, now := view.End(); r.needs.Columnar {
		r.stride.FrontiersFrom = now - recentFrontiers
	}
	r.progress.Total = Readings(needed, r.streams)

	m, err := r.newMerge(ctx, view, blocks, needed)
	if err != nil {
		return err
	}

	ask := r.ask(history.Gap{UpTo: end})
	ask.Skip = func(upTo uint64) bool {
		_, found := slices.BinarySearchFunc(needed, upTo,
			func(b history.Block, i uint64) int { return cmp.Compare(b.UpTo, i) })
		return !found
	}
	if len(needed) > 0 {
		ask.After = needed[0].After
	}
	if len(needed) > 0 && r.Branch.To != 0 {
		r.lastNeeded = needed[len(needed)-1].UpTo
	}
	if m.sortsAll { // the sorter reads all streams that have an event time
		ask.Streams = slices.DeleteFunc(ask.Streams, func(name string) bool { return r.Engine.Schema(name).Time >= 0 })
	} else if r.needs.Order {
		r.stride.Alone = m.sorter.dueBy
	}

	if err := r.read(view, ask, m.applyEntry); err != nil {
		return err
	}

	err = cmp.Or(m.finish(end), r.timelines.seek(end, r.eventTime))
	// All later entries are applied as they are, so nothing is sorted from here on.
	r.after = end
	r.lastNeeded = 0
	r.Sorted = engine.Never()
	return err
}

// Needed selects the blocks that a replay of a period reads. statics says that the branch needs the versions of static
// tables.
func Needed(blocks []history.Block, streams []*column.Schema, period engine.Period,
	statics bool) (out []history.Block) {
	// The extra element stands for the end of history.
	wanted := make([]bool, len(blocks)+1)
	last := -1 // the last block with readings of the period
	for i := range blocks {
		if _, times := blocks[i].Times(streams...); times.Overlaps(period) {
			wanted[i] = true
			last = i
		}
	}

	// Add the blocks without such readings that still matter: for a period without an end, all later ones, and
	// otherwise those that change a static table before the last readings.
	wanted[len(blocks)] = period.To == 0
	for i, b := range blocks {
		switch {
		case period.To == 0: // time passes in every entry up to now
			followsWanted := i > 0 && wanted[i-1]
			wanted[i] = wanted[i] || period.Start() <= b.Arrived || followsWanted
		case statics && b.Statics && i < last:
			wanted[i] = period.Start() <= blocks[i+1].Arrived || slices.Contains(wanted[:i+1], true)
		}
	}

	// The block before a wanted one has the watermark that its readings met.
	for i, b := range blocks {
		if wanted[i] || wanted[i+1] {
			out = append(out, b)
		}
	}
	return out
}

// Readings counts the readings of some streams in blocks.
func Readings(blocks []history.Block, streams []*column.Schema) (sum uint64) {
	for i := range blocks {
		n, _ := blocks[i].Times(streams...)
		sum += uint64(n)
	}
	return sum
}

// Apply gives the branch one input.
func (r *Replay) Apply(ctx context.Context, in *engine.Input) error {
	return r.applyAsOf(ctx, in, in.Index)
}

// applyAsOf gives the branch an input whose readings join the rows that static tables had at the given entry.
func (r *Replay) applyAsOf(ctx context.Context, in *engine.Input, entry uint64) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}

	// After a long pause between entries the cluster was down, so the silence of devices in that time does not count.
	if r.clock > 0 && in.Clock-r.clock > fsm.WasDown {
		r.Engine.Listen(in.Clock)
	}

	r.after = in.Index
	r.clock = cmp.Or(in.Clock, r.clock)
	for i := range in.Batches {
		r.progress.Readings += uint64(in.Batches[i].Rows.Len)
	}
	r.progress.At = in.Time
	if r.Progress != nil {
		if err := r.Progress(r.progress); err != nil {
			return err
		}
	}

	return r.applyInSpans(in, entry)
}

// applyJoining moves the static tables to the rows that the readings of an entry join, and applies an input.
func (r *Replay) applyJoining(in *engine.Input, entry uint64) error {
	if err := r.timelines.seek(min(entry, cmp.Or(r.lastNeeded, entry)), r.eventTime); err != nil {
		return err
	}
	for _, t := range r.timelines {
		t.release(min(in.Index, entry))
	}

	out, err := r.Engine.Apply(in)
	if err == nil {
		err = r.See(in, out)
	}
	if err != nil {
		return fmt.Errorf("at the readings of %s: %w", text.Timestamp(in.Time), err)
	}
	return nil
}

// loadTable gives a static table without a timeline the past rows that history has for it. If they no longer fit its
// columns, the table keeps its rows.
func (r *Replay) loadTable(name string, rows *column.Batch) {
	isNamed := func(t *timeline) bool { return t.reader == nil && strings.EqualFold(t.schema.Name, name) }
	if !r.reads(name) || r.isFixed(name) || slices.ContainsFunc(r.timelines, isNamed) {
		return
	}

	rows = r.conform(r.Engine.Schema(name), rows)
	if rows != nil {
		_ = r.Engine.LoadTable(name, r.after+1, rows) // it fails only if the name is no longer that of a static table
	}
}

func (r *Replay) isFixed(name string) bool {
	return slices.ContainsFunc(r.Fixed, func(fixed string) bool { return strings.EqualFold(fixed, name) })
}

// scan reads the readings of a block in large batches, whatever their entries.
func scan(view *history.View, ask history.Ask, use func(*engine.Input) error) error {
	return view.Merged(ask, &history.Stride{Combine: true, Lateness: math.MaxInt64 / 4, FrontiersFrom: math.MaxInt64}, use)
}

// Scan reads the stored batches of a stream in some blocks, with some columns and the event time.
func Scan(ctx context.Context, view *history.View, blocks []history.Block, ask history.Ask,
	use func(*engine.StreamBatch)) error {
	return scanEntries(ctx, view, blocks, ask, func(b *engine.StreamBatch, _ uint64) { use(b) })
}

// scanEntries is like Scan, but also passes the index of the last entry that a batch comes from.
func scanEntries(ctx context.Context, view *history.View, blocks []history.Block, ask history.Ask,
	use func(b *engine.StreamBatch, entry uint64)) error {
	for _, b := range blocks {
		ask.After = b.After
		ask.UpTo = b.UpTo
		err := scan(view, ask, func(in *engine.Input) error {
			for i := range in.Batches {
				use(&in.Batches[i], in.Index)
			}
			return context.Cause(ctx)
		})
		if err != nil {
			return err
		}
	}
	return nil
}
