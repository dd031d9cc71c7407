package engine

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/internal/lists"
)

// BranchOptions say what a branch runs. A branch is a separate, temporary engine that is fed with history, for a
// backfill, a refresh or a preview. The live engine keeps running meanwhile.
type BranchOptions struct {
	// Next selects the declarations after the plan instead of the current ones.
	Next bool
	// Names are the streaming tables and alert rules to run, as the steps of the plan name them.
	Names []string
	// From, unless it is 0, excludes the readings before this event time (µs).
	From int64
	// Since returns the event time up to which a table lacks readings; see Backfill. If it is nil, no table lacks any.
	Since func(table string) int64
	// Evicted is the Options.Evicted of the branch.
	Evicted func(string, *column.Batch, []RowID, []uint32)

	// To, unless it is 0, excludes the readings from this event time on.
	To int64
	// Groups excludes the readings that it does not select. It names a column of the stream.
	Groups Groups
	// Sorted, unless it is nil, is a period whose readings count only in an Input that is Reordered.
	Sorted *Period
	// Part, unless it is nil, excludes the readings outside a period. The caller changes the period between inputs.
	Part *Period
	// Stored are tables whose rows outside the replaced range come with Input.Stored.
	Stored []Backfill
}

// NewBranch makes an empty engine that runs some declarations and everything that they read. When it is fed with
// history, it produces what these declarations would have produced from those readings.
func (p *Plan) NewBranch(o BranchOptions) (*Engine, error) {
	b, relations, rules := p.beginBranch(o)
	for _, x := range relations {
		r, err := b.restoreRelation(&x.declared)
		if err != nil {
			return nil, fmt.Errorf("engine: %s: %w", x.declared.Name, err)
		}

		if x.rows != nil {
			r.Keyed = nil // until UseRows
			r.Rows = x.rows()
			r.rowsVersion = x.rowsVersion
		}
	}
	return b, b.runRulesOf(rules)
}

// branchRelation is what a branch needs of a relation. The fields about rows are set for a static table.
type branchRelation struct {
	declared    ddl.Relation
	rows        func() *column.Batch
	rowsVersion uint64
}

// beginBranch makes an engine without declarations, and copies those that it is to run. The caller plans them and copies
// their rows, so that the running engine does not wait for that.
func (p *Plan) beginBranch(o BranchOptions) (b *Engine, relations []branchRelation, rules []*ddl.Rule) {
	p.e.mu.Lock()
	defer p.e.mu.Unlock()

	cat := p.was
	next := o.Next
	names := o.Names
	if next {
		cat = p.next
	}

	opt := p.e.opt
	opt.Level = p.e.level
	opt.System = nil
	opt.Past = nil
	opt.Readings = nil
	opt.Evicted = o.Evicted
	b = New(opt)
	b.isBranch = true
	b.branch = o
	b.reportedUpTo = p.e.reportedUpTo
	b.ShareJoins(p.e)

	rules = slices.DeleteFunc(slices.Clone(cat.Rules), func(r *ddl.Rule) bool { return !slices.Contains(names, r.ID()) })
	wanted := cat.withInputs(names, rules)
	for _, r := range cat.list {
		if !wanted[strings.ToLower(r.Name)] {
			continue
		}

		x := branchRelation{declared: *r.Relation}
		x.declared.Written = "" // a branch has no functions, so LoadTable must not expand the calls again
		x.declared.Since = 0
		if o.Since != nil {
			x.declared.Since = o.Since(r.Name)
		}

		if r.Kind == ddl.KindStatic {
			x.rows = r.CurrentRows()
			x.rowsVersion = r.rowsVersion
		}
		// Rows that the plan loads take precedence over the current ones.
		for _, t := range p.rows {
			if next && t.table == r {
				x.declared.Version = t.version
				x.rowsVersion = r.rowsVersion + 1
				x.rows = func() *column.Batch { return t.rows }
			}
		}
		relations = append(relations, x)
	}
	return b, relations, rules
}

// withInputs returns a set of lower-case names: the given names, and every relation that they or the rules read,
// directly or indirectly.
func (c *catalog) withInputs(names []string, rules []*ddl.Rule) map[string]bool {
	for _, r := range rules {
		names = append(slices.Clip(names), r.Reads...)
	}

	wanted := map[string]bool{}
	for _, name := range names {
		wanted[strings.ToLower(name)] = true
	}
	for _, r := range c.Dependencies(names) {
		wanted[strings.ToLower(r.Name)] = true
	}
	return wanted
}

// Streams lists the streams of the engine, except for system streams such as the cluster's health.
func (e *Engine) Streams() (out []string) {
	for _, r := range e.cat.list {
		if r.Kind == ddl.KindStream && !ddl.IsSystemStream(r.Name) {
			out = append(out, r.Name)
		}
	}
	return out
}

// Streams lists the streams that tables read after the plan, directly or through other tables.
func (p *Plan) Streams(tables []string) []string {
	names := lists.Map(p.next.streams(tables, nil), func(r *relation) string { return r.Name })
	return slices.DeleteFunc(names, ddl.IsSystemStream)
}

// Learn hands backfilled state to the named streaming tables of a plan. The engine from has run these tables over all
// readings up to the last entry. When the plan is committed, the tables continue with that state.
func (p *Plan) Learn(from *Engine, names []string) error {
	for _, name := range names {
		to := p.next.find(name)
		learned := from.cat.find(name)
		bothStreaming := to != nil && learned != nil && to.Kind == ddl.KindStreaming && learned.Kind == ddl.KindStreaming
		if !bothStreaming || to.Text != learned.Text {
			return fmt.Errorf("engine: there is no state for %s", name)
		}
		if !ddl.SameSchema(to.Schema, learned.Schema) {
			return errors.New("engine: the state of " + name + " has other columns")
		}

		p.handovers = slices.DeleteFunc(p.handovers, func(m handover) bool { return m.to == to })
		p.handovers = append(p.handovers, handover{from: learned, to: to, backfilled: true})
		to.Since = learned.Since
		to.rowsVersion = learned.rowsVersion
		to.evictedRows = learned.evictedRows
		to.lateRows = learned.lateRows
		to.backlogs = learned.backlogs

		// Compile the pipeline again, because it depends on Since.
		var err error
		if to.pipe, err = p.e.compile(to, nil); err != nil {
			return fmt.Errorf("engine: %s: %w", name, err)
		}
		if to.late != nil && learned.late != nil {
			to.late = learned.late
		}
	}
	return nil
}

// Revision returns the newest revision of a result row, or 0 if the row is not in memory. It may also return 0 for a
// table that only filters a stream, whose rows are never revised; see results.Store.Once.
func (e *Engine) Revision(table string, id RowID) uint32 {
	if r := e.cat.find(table); r != nil && r.Kind == ddl.KindStreaming {
		return r.results.Revision(id)
	}
	return 0
}

// Learnt returns the rows of the tables that Learn has backfilled, with deletions for their former rows that the
// backfill did not produce. It serves log entries of feature level 2; later ones use Splice.
func (p *Plan) Learnt() (out []Changes) {
	for _, m := range p.handovers {
		if !m.backfilled {
			continue
		}

		rows, ids, revs := m.to.results.View().List()
		c := Changes{Table: m.to.Name, Rows: rows, IDs: ids, Revisions: revs, Deleted: make([]bool, rows.Len)}
		if was := p.was.find(m.to.Name); was != nil && was.Kind == ddl.KindStreaming {
			c.addGone(was, m.to)
		}
		if c.Rows.Len > 0 {
			out = append(out, c)
		}
	}
	return out
}

// addGone appends deletions for the rows of the former table that c lacks. It spares the rows up to is.Since, because
// history no longer has their readings.
func (c *Changes) addGone(was, is *relation) {
	here := make(map[RowID]bool, len(c.IDs))
	for _, id := range c.IDs {
		here[id] = true
	}

	rows, ids, revs := was.results.View().List()
	old, err := ddl.Conform(is.Schema, rows)
	if err != nil {
		return // The columns have other types, so the databases begin a new table.
	}

	t := old.Schema.Time
	for i, id := range ids {
		beforeHistory := is.Since != 0 && t >= 0 && !old.Cols[t].IsNull(i) && old.Cols[t].I64[i] <= is.Since
		if !here[id] && !beforeHistory {
			c.Rows.AppendRow(old.Row(i)...)
			c.IDs = append(c.IDs, id)
			c.Revisions = append(c.Revisions, revs[i]+1)
			c.Deleted = append(c.Deleted, true)
		}
	}
}

// Brings reports whether the plan loads new rows into a static table.
func (p *Plan) Brings(table string) bool {
	return slices.ContainsFunc(p.rows, func(t tableRows) bool { return strings.EqualFold(t.table.Name, table) })
}

// Exhausted returns an error if a table of a branch was suspended, so that its rows are incomplete.
func (e *Engine) Exhausted() error {
	for _, r := range e.cat.list {
		if r.quota.Suspended {
			return fmt.Errorf("%s would be suspended: on the readings in history it exceeds MaxCost%s",
				r.Name, r.quota.Culprit())
		}
	}
	return nil
}
