package engine

import (
	"math"
	"slices"
	"sort"

	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/engine/rules"
	"signalbox/engine/stream"
	"signalbox/internal/lists"
)

// This file has the methods with which a replay of history drives a branch.

// Part describes the rows of one origin in a merged batch.
type Part = stream.Part

// Imported reports whether signalbox import has brought the batch, or has added values to it.
func (b *StreamBatch) Imported() bool { return b.imported() }

// From returns the origin of a row, and the row's position in that origin.
func (b *StreamBatch) From(row int) (origin Origin, position int) {
	if b.Parts == nil {
		return b.Origin, b.First + row
	}
	i := sort.Search(len(b.Parts), func(i int) bool { return b.Parts[i].To > row })
	if i > 0 {
		row -= b.Parts[i-1].To
	}
	return b.Parts[i].Origin, b.Parts[i].First + row
}

// Needs describes what a branch needs from history.
type Needs struct {
	// Columns are the columns to read; nil means all.
	Columns []string
	// Also selects further stored columns, which decide whether a reading is accepted.
	Also func(column.Field) bool
	// Statics says that the versions of static tables are needed.
	Statics bool

	// Columnar says that entries may be combined, unless a reading is more than Lateness (µs) behind the watermark.
	Columnar bool
	Lateness int64
	// Order says that an aggregate, such as first, depends on the order of the readings.
	Order bool
}

// Needs describes the tables and rules of a branch.
func (e *Engine) Needs() Needs {
	n := Needs{Columnar: len(e.alerts.Rules()) == 0, Lateness: math.MaxInt64 / 4}
	var queries []*plan.Query
	var rejects []func(column.Field) bool
	for i := range e.alerts.Rules() {
		queries = append(queries, e.alerts.Rules()[i].Query)
	}

	allColumns := false
	for _, r := range e.cat.list {
		switch r.Kind {
		case ddl.KindStatic:
			n.Statics = true
		case ddl.KindStream:
			rejects = append(rejects, mayReject(r.Schema, r.Senders))
		case ddl.KindStreaming:
			n.Columnar = n.Columnar && e.cat.columnarSource(r) != nil
			n.Order = n.Order || !commutes(r)
			allColumns = !n.Columnar
			queries = append(queries, r.Query)
			if r.pipe.Stateful() {
				n.Lateness = min(n.Lateness, r.Options.AllowedLateness)
			}
		}
	}
	if allColumns {
		return n
	}

	for _, q := range queries {
		for s := range plan.Scans(q.Root) {
			for _, c := range s.Columns {
				n.Columns = append(n.Columns, s.Out.Fields[c].Name)
			}
		}
	}
	n.Also = func(f column.Field) bool {
		return slices.ContainsFunc(rejects, func(may func(column.Field) bool) bool { return may(f) })
	}
	return n
}

// ReadsColumn reports whether a table or a rule of a branch uses a column of a table.
func (e *Engine) ReadsColumn(table string, ordinal int) bool {
	uses := func(n plan.Node) bool {
		s, isScan := n.(*plan.Scan)
		return isScan && s.Table == table && slices.Contains(s.Columns, ordinal)
	}
	byTable := func(r *relation) bool { return r.Kind == ddl.KindStreaming && plan.Any(r.Query.Root, uses) }
	byRule := func(r rules.Rule) bool { return plan.Any(r.Query.Root, uses) }
	return slices.ContainsFunc(e.cat.list, byTable) || slices.ContainsFunc(e.alerts.Rules(), byRule)
}

// Accept returns a batch in the declared columns and with corrected times, and the rows of it that the branch accepts.
// It is for a branch that runs no entries. The caller must not modify either result.
func (e *Engine) Accept(in *StreamBatch) (rows *column.Batch, accepted []int32) {
	e.out.Rejected = e.out.Rejected[:0]
	a, ok := e.adaptBatch(in)
	if !ok {
		return nil, nil
	}
	e.applyBranchFilter(&a.b, true)
	if a.b.Sel == nil {
		return a.b.Rows, batch.Ordinals(a.b.Rows.Len)
	}
	return a.b.Rows, a.b.Sel
}

// applyBranchFilter deselects the readings that the BranchOptions exclude. The others keep their positions, and so
// their row IDs.
func (e *Engine) applyBranchFilter(b *stream.Batch, reordered bool) {
	o := &e.branch
	t := b.Rows.Schema.Time
	if !e.isBranch || t < 0 {
		return
	}

	wanted := Period{o.From, o.To}
	elsewhere := Never()
	if o.Part != nil {
		wanted = wanted.Within(*o.Part)
	}
	if o.Sorted != nil && !reordered {
		elsewhere = *o.Sorted
	}

	// Most batches need no check row by row.
	whole := b.Ranged && wanted.Holds(b.MinTime) && wanted.Holds(b.MaxTime)
	if whole && o.Groups.Column == "" && !elsewhere.Overlaps(Period{b.MinTime, b.MaxTime + 1}) {
		return
	}

	all := b.Sel
	if all == nil {
		all = batch.Ordinals(b.Rows.Len)
	}
	sel := []int32{}
	inGroups := o.Groups.Selects(b.Rows)
	for _, row := range all {
		if at := b.Rows.Cols[t].I64[row]; wanted.Holds(at) && !elsewhere.Holds(at) && inGroups(int(row)) {
			sel = append(sel, row)
		}
	}

	if len(sel) < len(all) {
		b.Sel = sel
		b.Ranged = false
		e.counters.Received -= uint64(len(all) - len(sel))
	}
}

// useStored handles a table in BranchOptions.Stored. It drops the table's recomputed rows outside the replaced range,
// which are incomplete, and gives its readers the stored rows instead.
func (e *Engine) useStored(r *relation, in *Input) {
	i := slices.IndexFunc(e.branch.Stored, func(b Backfill) bool { return b.Table == r.Name })
	if n := len(e.out.Changes); i >= 0 && n > 0 && e.out.Changes[n-1].Table == r.Name {
		c := &e.out.Changes[n-1]
		covered := e.branch.Stored[i].Covers(c.Rows)
		if slices.ContainsFunc(batch.Ordinals(c.Rows.Len), func(row int32) bool { return !covered(int(row)) }) {
			*c = c.Filter(covered)
		}
	}

	if in.Stored != nil && in.Stored.Table == r.Name {
		r.store(*in.Stored)
		e.out.Changes = append(e.out.Changes, *in.Stored)
	}
}

// dateStoredRows extends the horizon of the entry's sources to the period of its stored rows. The table of these rows
// has no watermark in the branch yet. A total would otherwise treat the rows as final at the first watermark, and count
// a later revision a second time.
func (e *Engine) dateStoredRows(period Period) {
	for i := range e.sources {
		if s := &e.sources[i]; s.Horizon.Lateness > 0 && len(s.Batches) > 0 {
			s.Horizon.High = max(s.Horizon.High, period.To)
			s.Horizon.Low = max(s.Horizon.Low, period.From)
		}
	}
}

// Watermarks returns the current certified watermark of each stream that has one.
func (p *Plan) Watermarks() (out []Certified) {
	p.e.mu.Lock()
	defer p.e.mu.Unlock()
	for _, r := range p.e.cat.list {
		if r.Kind == ddl.KindStream && r.certified {
			out = append(out, Certified{Stream: r.Name, LowWater: r.lowWater, AgentsComplete: r.agents.Complete,
				AgentsExpected: r.agents.Expected, Behind: slices.Clone(r.agents.Listed())})
		}
	}
	return out
}

// Results returns the rows that a streaming table has in memory before the plan.
func (p *Plan) Results(table string) Changes {
	p.e.mu.Lock()
	defer p.e.mu.Unlock()
	return p.was.find(table).resultRows()
}

// Inputs lists tables and everything that they read, after the plan.
func (p *Plan) Inputs(tables []string) []string {
	return lists.Map(p.next.Dependencies(tables), func(r *ddl.Relation) string { return r.Name })
}

// Revise returns an empty entry that makes a branch emit the revisions that it delays for Options.ReviseEvery. The
// entry advances the tick, but not the clock.
func (e *Engine) Revise() *Input {
	return &Input{Index: e.lastIndex, Time: e.tick + e.opt.ReviseEvery, Clock: e.now()}
}

// StopWaiting returns an input after which the tables of a branch wait for no agent that is behind.
func (e *Engine) StopWaiting() *Input {
	in := &Input{Index: e.lastIndex, Time: e.tick, Clock: e.now()}
	for _, r := range e.cat.list {
		if r.certified && len(r.agents.Behind) > 0 {
			in.Certified = append(in.Certified, Certified{Stream: r.Name, LowWater: r.lowWater,
				AgentsComplete: r.agents.Complete, AgentsExpected: r.agents.Expected})
		}
	}
	return in
}
