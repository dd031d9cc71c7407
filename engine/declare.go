package engine

import (
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/engine/stream"
	"signalbox/engine/stream/results"
	"signalbox/internal/feature"
)

// newRelation creates the running relation for a declaration, with an empty pipeline if it is a streaming table. settings
// is e, or the copy of its settings in a Draft.
func (e *Engine) newRelation(d *ddl.Relation, settings *Engine) (r *relation, err error) {
	r = &relation{Relation: d}
	if r.Kind == ddl.KindStreaming {
		r.pipe, err = stream.Compile(r.Query, e.withTables(settings.streamOptions(r), r))
	}
	return r, err
}

// startRelation completes a new relation of a catalog. The relation inherits the bookkeeping of the one that it replaces;
// replaces is nil if there is none.
func (e *Engine) startRelation(c *catalog, r *relation, replaces *ddl.Relation) {
	var old *relation
	if replaces != nil {
		old = e.cat.find(replaces.Name)
	}

	switch {
	case r.Kind == ddl.KindStreaming:
		if r.Suspended != "" {
			r.quota = old.quota
		}
		if old != nil {
			r.lateRows = old.lateRows
			r.refreshed = old.refreshed
			r.backlogs = cloneBacklogs(old.backlogs)
			r.provenance = old.provenance
			neverClosed := old.Kind == ddl.KindStreaming && !feature.At(old.Planned).Has(feature.ImpliedWatermarks)
			if r.Query.ClosesPeriods && neverClosed {
				// The former plan has counted readings however late they were, so replays must count them too.
				r.extendSorted(Period{To: max(0, e.cat.Newest(old.Reads)) + 1})
			}
		}
		e.startTable(c, r, old)
	case r.Kind == ddl.KindStatic && old != nil:
		r.rowsVersion = old.rowsVersion + 1
	case r.Kind == ddl.KindStream && old != nil:
		r.late = old.late
		r.rejected = old.rejected
		r.repaired = old.repaired
		r.retired = old.retired
		r.certified = old.certified
		r.lowWater = old.lowWater
		r.agents = old.agents
	case r.Kind == ddl.KindStream:
		r.late = newRing(rejectedSchema, e.opt.RingRows)
		r.rejected = newRing(rejectedSchema, e.opt.RingRows)
	}
}

// restoreRelation plans a declaration as it was planned before, and adds it to the engine's catalog without rows or
// state.
func (e *Engine) restoreRelation(was *ddl.Relation) (*relation, error) {
	d, err := e.ddlState().Restore(was)
	if err != nil {
		return nil, err
	}
	r, err := e.newRelation(d, e)
	if err != nil {
		return nil, err
	}

	e.cat.Add(d)
	e.cat.add(r)
	e.startRelation(e.cat, r, nil)
	return r, nil
}

// startTable gives a streaming table a store for its results.
func (e *Engine) startTable(c *catalog, r, old *relation) {
	r.results = results.New(r.Schema, e.opt.ResultRows)

	isStreamingTable := func(name string) bool { return c.isKind(name, ddl.KindStreaming) }
	if slices.ContainsFunc(r.pipe.Sources(), isStreamingTable) {
		r.late = newRing(rejectedSchema, e.opt.RingRows)
		if old != nil && old.late != nil {
			r.late = old.late
		}
	}

	// Some results are needed even if Options.ResultRows is 0: those of an input that this query reads as a table, and
	// those of a query whose whole result is compared with the previous one.
	_, whole := r.Query.Root.(*plan.Recompute)
	for s := range plan.Scans(r.Query.Root) {
		t := c.find(s.Table)
		keepsNoResults := t != nil && t.Kind == ddl.KindStreaming && t.results.Cap() == 0
		if keepsNoResults && (whole || !s.Stream) {
			t.results = results.New(t.Schema, DefaultResultRows)
		}
	}
	if (whole || r.Query.Mode == plan.Complete) && r.results.Cap() == 0 {
		r.results = results.New(r.Schema, DefaultResultRows)
	}

	r.results.Once = onlyFiltersStream(c, r.Query.Root)
	if onEvicted := e.opt.Evicted; onEvicted != nil {
		r.results.Evicted = func(rows *column.Batch, ids []RowID, revisions []uint32) { onEvicted(r.Name, rows, ids, revisions) }
	}
}

// compile makes the pipeline of a streaming table. Unless write is nil, the pipeline gets the state that write encodes.
func (e *Engine) compile(r *relation, write func(*codec.Writer)) (*stream.Pipeline, error) {
	return compileWith(r, e.withTables(e.streamOptions(r), r), write)
}

// withTables adds to the options of a table's pipeline its access to the other tables.
func (e *Engine) withTables(opt stream.Options, r *relation) stream.Options {
	e.tablesOf(r).evaluateIn(&opt, r.Query.Root)
	opt.Rows = e.currentRowsOf
	return opt
}

func compileWith(r *relation, opt stream.Options, write func(*codec.Writer)) (*stream.Pipeline, error) {
	p, err := stream.Compile(r.Query, opt)
	if err == nil && write != nil {
		err = reload(p, write)
	}
	return p, err
}

func (e *Engine) streamOptions(r *relation) stream.Options {
	return r.WithContext(stream.Options{
		ID: strings.ToLower(r.Name), Level: r.Level, Current: &e.level, Since: r.Since, Table: r.Options,
		Past: e.isBranch, Strict: e.opt.Strict,
		MaxKeys: e.opt.MaxKeys, MaxStateBytes: e.opt.MaxStateBytes, MaxClosedBytes: e.opt.MaxClosedBytes,
		MaxCost: e.opt.MaxCost, ReviseEvery: e.opt.ReviseEvery,
		FinalRows: e.opt.FinalRows, WindowRows: e.opt.WindowRows, ListPartly: e.opt.RingRows > 0,
		Salt: r.IDSalt, IDsFrom: r.IDsFrom, CurrentMaxKeys: &e.opt.MaxKeys,
	})
}

// onlyFiltersStream reports whether a query only filters and projects the rows of one stream. Each of its result rows
// is new and never changes.
func onlyFiltersStream(c *catalog, n plan.Node) bool {
	switch x := n.(type) {
	case *plan.Project, *plan.Filter, *plan.Watermark:
		return onlyFiltersStream(c, plan.Inputs(n)[0])
	case *plan.Scan:
		s := c.find(x.Table)
		return x.Stream && s != nil && s.Kind == ddl.KindStream
	}
	return false
}
