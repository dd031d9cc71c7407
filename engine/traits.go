package engine

import (
	"math"
	"slices"
	"strings"

	"signalbox/engine/agg"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/ddl"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/plan/coverage"
	"signalbox/engine/plan/lineage"
	"signalbox/internal/feature"
)

// This file serves the jobs that recompute a streaming table from history: backfills, refreshes and repairs. provenance
// records what edits and earlier jobs have done to the table, and Traits tells a job which shortcuts the table allows.
//
// A replay normally passes readings in their order of arrival, so a late reading is late again. Within a table's sorted
// period it passes them in event-time order instead, so that late readings count. The tables "below" a table are those
// that it reads, directly or indirectly. A graft copies a part of a branch's state into the running table.

// provenance says how the rows of a streaming table came about. It is kept from feature.RecomputeJobs on.
type provenance struct {
	// editedAt, unless it is 0, is the event time up to which readings were counted under an earlier query.
	editedAt int64
	// editIndex is the log entry from which the current query runs.
	editIndex uint64
	// sorted is the period whose readings count in event-time order. It is valid only if the table was refreshed.
	sorted Period
	// moved is kept from feature.TimeEdits on.
	moved Moved

	// currentRows is kept from feature.CurrentRows on, and is never changed in place.
	currentRows []CurrentRows
}

func (p *provenance) saveOrLoad(f *codec.Fields) {
	f.Pass(&p.editedAt, &p.editIndex, &p.sorted.From, &p.sorted.To)
}

// noteEdits records, for each table that the plan declares, the event time and the log entry from which its query
// applies.
func (p *Plan) noteEdits() {
	if !p.e.features().Has(feature.RecomputeJobs) || p.resumed {
		return
	}

	for _, r := range p.next.list {
		was := p.was.find(r.Name)
		if r.Kind != ddl.KindStreaming || r == was {
			continue
		}

		continues := slices.ContainsFunc(p.handovers, func(m handover) bool { return m.to == r && !m.backfilled })
		switch {
		case !continues && p.backdatesRows(r):
			r.provenance.editedAt = max(0, p.next.Newest(r.Reads))
		case !continues:
			// The table has new state, and its Since field says where that begins.
			r.provenance.editedAt = 0
		case p.e.meaningOf(was).Same(p.e.meaningOf(r)):
			// The query means the same as before, so the edit is not recorded.
			continue
		case p.e.features().Has(feature.ColumnEditsKeepPast) && p.e.onlyAddsOrRemovesColumns(was, r):
			continue
		default:
			r.provenance.editedAt = max(r.provenance.editedAt, p.next.Newest(r.Reads))
		}
		r.provenance.editIndex = p.e.lastIndex + 1
	}
}

// meaningOf returns the meaning by which the query of a table is compared with its edit.
func (e *Engine) meaningOf(r *relation) *plan.Meaning {
	if e.features().Has(feature.FormatOptions) {
		return plan.MeaningWithOptions(r.Query.Root)
	}
	return plan.MeaningOf(r.Query.Root)
}

// onlyAddsOrRemovesColumns reports whether every value that an earlier definition has stored keeps its meaning.
func (e *Engine) onlyAddsOrRemovesColumns(was, r *relation) bool {
	before := e.meaningOf(was)
	after := e.meaningOf(r)
	edits := r.editsSince(was)

	for i, f := range was.Schema.Fields {
		// Check both names, because not every sink follows a rename.
		for _, name := range []string{f.Name, edits.Successor(f.Name)} {
			if j := ddl.Ordinal(r.Schema, name); j >= 0 && !before.SameColumn(i, after, j) {
				return false
			}
		}
	}
	return before.SameRows(after)
}

// backdatesRows reports whether the plan backfills a table with new rows of a static table that had other rows before.
// A later replay would join the same readings with those former rows. It must be called before the new rows are
// installed.
func (p *Plan) backdatesRows(r *relation) bool {
	backfilled := slices.ContainsFunc(p.handovers, func(m handover) bool { return m.to == r && m.backfilled })
	if !backfilled || len(p.rows) == 0 {
		return false
	}

	inputs := p.next.withInputs([]string{r.Name}, nil)
	return slices.ContainsFunc(p.rows, func(t tableRows) bool {
		name := t.table.Name
		return inputs[strings.ToLower(name)] && p.was.isKind(name, ddl.KindStatic) && p.was.find(name).RowCount() > 0
	})
}

// Resume marks the plan as one whose backfilled tables keep their queries. These tables got their state from Learn, but
// keep their older rows, and so also their Since, their closed periods and their record of missed rows.
func (p *Plan) Resume() {
	p.resumed = true
	for _, m := range p.handovers {
		if was := p.was.find(m.to.Name); m.backfilled && was != nil {
			m.to.Since = was.Since
			m.to.lateRows = was.lateRows
			m.to.backlogs = cloneBacklogs(was.backlogs)
			m.from.pipe.KeepClosed(was.pipe)
		}
	}
}

// NoteImport records the newest event time of imported readings, so that a later edit knows that they precede it.
func (e *Engine) NoteImport(stream string, newest int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if r := e.cat.find(stream); r != nil && e.features().Has(feature.RecomputeJobs) {
		r.Newest = max(r.Newest, newest)
	}
}

// Repair says that the rows of a table were recomputed in event-time order.
type Repair struct {
	Table  string
	Range  Period // the readings that the rows now include
	Sorted Period // the readings that later jobs must also replay in event-time order
	Missed uint64 // Missed.Rows before the replay
	Edits  bool   // whether the rows of earlier queries were replaced too
}

// Repaired removes the range from what the table has missed, unless more rows have come too late meanwhile. It also
// settles the claimed backlogs, so it must be called for the readers of a table before the table itself.
func (e *Engine) Repaired(x Repair) {
	e.mu.Lock()
	defer e.mu.Unlock()
	r := e.cat.find(x.Table)
	if r == nil || r.Kind != ddl.KindStreaming {
		return
	}

	if r.lateRows.Rows <= x.Missed {
		r.lateRows.remove(x.Range)
	}
	e.cat.settleBacklogs(r, x.Range)
	r.extendSorted(x.Sorted)
	if x.Edits && x.Range.Holds(r.provenance.editedAt) {
		// The rows from Range.From on are those of the current query, so only earlier readings remain under a former
		// one.
		r.provenance.editedAt = max(0, x.Range.From-1)
	}
}

// Retimed records that a job replaces the Moved rows of a table, for the readings from an event time on; 0 means all
// readings.
func (e *Engine) Retimed(table string, from int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.cat.find(table).provenance.moved.replacedFrom(from)
}

// extendSorted adds a period to the readings that later jobs must replay in event-time order.
func (r *relation) extendSorted(period Period) {
	if !period.Empty() {
		r.provenance.sorted = r.sorted().Hull(period)
		r.refreshed = true
	}
}

func (r *relation) sorted() Period {
	if !r.refreshed {
		return Never()
	}
	return r.provenance.sorted
}

// Traits are what a recomputation needs to know about a streaming table and the tables that it reads.
type Traits struct {
	Suspended bool
	// Closed says that the declarations forbid repairs of the table.
	Closed bool
	// Bounded says that each row depends on a bounded range of event time.
	Bounded bool
	// Sessions says that there are session windows. They are an exception to Bounded, because they may have any length.
	Sessions bool
	// Columnar says that the table is a filter or a window over one stream, and so may get many log entries at once.
	Columnar bool
	// Graftable says that the state can be replaced window by window; see Engine.Graft.
	Graftable bool
	// Unordered says that the order of the readings does not affect the result.
	Unordered bool
	// LacksBound says that, in a replay, the table or an input may treat rows as late that were originally on time.
	LacksBound bool

	// StateFrom is the event time before which readings no longer affect the state.
	StateFrom int64
	// RevisableFrom is the StateFrom that a table with an allowed_lateness and no DELAY will have once it has seen the
	// readings. It is 0 for a table without an allowed_lateness.
	RevisableFrom int64
	// Applies is the event time from which the rows are those of the current queries; 0 means that all rows are.
	Applies int64
	// EditedAt is the part of Applies that is due to edits which kept their state.
	EditedAt int64
	// EditIndex is the log entry from which the current queries run.
	EditIndex uint64

	// Sorted is the period whose readings a refresh has counted in event-time order.
	Sorted Period
	Missed Missed
	// Keys are the table's group keys. Below feature.Repairs, they are set only for a Columnar table.
	Keys []GroupKey
	// Claimed merges the claimed backlogs of the table and of the tables that it reads.
	Claimed  Backlog
	Windowed bool

	Class ddl.Class
	Moved Moved
	// Input is the only relation that the table reads, if that is a table whose stored rows suffice to recompute it.
	Input string
	// OnlyGrows says that further readings add or change rows, but never remove one.
	OnlyGrows bool
}

// GroupKey is a STRING column of a stream whose values divide the rows of a table into independent groups, such as the
// device ID. It has the column's name in the stream and in the table.
type GroupKey struct{ InStream, InTable string }

// Traits describes a streaming table as it is after the plan.
func (p *Plan) Traits(table string) Traits {
	p.e.mu.Lock()
	defer p.e.mu.Unlock()
	r := p.next.find(table)
	rows := p.rowsFrom(r, max(1, p.e.now()))
	ordinal, _, _ := rows.Boundary()
	t := Traits{Suspended: r.quota.Suspended, Missed: r.missed(), Sorted: Never(), StateFrom: math.MaxInt64}
	t.Bounded = ordinal >= 0 && !rows.Partial && !rows.Assumed
	t.Closed = p.next.staysClosed(r, feature.At(p.level))

	// Combine the properties of the table with those of the tables that it reads.
	below := p.next.tablesBelow(r)
	lateness := int64(0)
	for _, x := range below {
		if since := max(x.missesUpTo(), x.provenance.editedAt); since != 0 {
			t.Applies = max(t.Applies, since+1)
		}
		t.EditedAt = max(t.EditedAt, x.provenance.editedAt)
		t.EditIndex = max(t.EditIndex, x.provenance.editIndex)
		t.Sorted = t.Sorted.Hull(x.sorted())
		t.LacksBound = t.LacksBound || x.LacksBound
		t.Sessions = t.Sessions || plan.Any(x.Query.Root, isSession)
		lateness += x.Options.AllowedLateness + x.pipe.ExtendedLateness()
	}

	if r.pipe.Stateful() {
		// A reading can affect the state until it is behind both watermarks by the lateness of all these tables.
		watermark, _ := r.pipe.Watermark()
		t.StateFrom = max(0, min(max(watermark, r.pipe.ClosedBefore()), p.next.certified(r))) - lateness
		if r.Options.AllowedLateness > 0 {
			t.RevisableFrom = max(0, p.next.certified(r)) - lateness
		}
	}

	t.Class = p.next.classes[r]
	t.Moved = r.provenance.moved
	t.Applies = max(t.Applies, t.Moved.Past())
	t.OnlyGrows = len(below) == 1 && onlyGrows(r.Query.Root)
	if len(r.Reads) == 1 && p.e.features().Has(feature.StoredInputs) && !plan.Any(r.Query.Root, isEndlessOver) {
		if input := p.next.find(r.Reads[0]); p.next.classes[input].Time.Column != "" {
			t.Input = input.Name
		}
	}

	t.Claimed = p.next.claimed(r)
	t.Windowed = r.pipe.Windowed()
	t.Graftable = p.withinPartitions && r.pipe.GraftsPartitions()
	if p.next.columnarSource(r) != nil {
		t.Columnar = true
		t.Graftable = r.pipe.Graftable()
		// With a join, the order matters because the static table has versions.
		t.Unordered = commutes(r) && !plan.Has[*plan.Join](r.Query.Root)
	}
	if t.Columnar || p.e.features().Has(feature.Repairs) {
		t.Keys = p.next.groupKeys(r)
	}
	return t
}

// missesUpTo returns the event time up to which a table lacks a part of its input because it began later, or 0. A total
// over an updating table lacks nothing, because it begins with the rows of that table.
func (r *relation) missesUpTo() int64 {
	if plan.IsLiveTotal(r.Query.Root) {
		return 0
	}
	return r.Since
}

// onlyGrows reports whether a plan never removes a row that it has emitted. Unknown streaming operators count as
// removing rows.
func onlyGrows(root plan.Node) bool {
	return !plan.Any(root, func(n plan.Node) bool {
		switch n := n.(type) {
		case *plan.Scan, *plan.Project, *plan.Watermark, *plan.Union:
			return false
		case *plan.Filter, *plan.Aggregate, *plan.Dedup:
			return len(plan.Aggregates(plan.Inputs(n)[0])) > 0
		case *plan.Join:
			return plan.IsStreaming(n.Right) || len(plan.Aggregates(n)) > 0
		case *plan.TimeAssign:
			return isSession(n)
		}
		return plan.IsStreaming(n)
	})
}

func isSession(n plan.Node) bool {
	assign, ok := n.(*plan.TimeAssign)
	return ok && assign.Kind != plan.TimeWindow
}

// rowsFrom returns the coverage that a table would have if its readings began at the event time t.
func (p *Plan) rowsFrom(r *relation, t int64) coverage.Rows {
	whole := func(string, string) (int64, bool) { return 0, false }
	return p.analysis(p.Inputs([]string{r.Name}), whole, t).of(p.next, r)
}

// Settled returns the first event time from which the rows of a bounded table need no reading before t.
func (p *Plan) Settled(table string, t int64) int64 {
	p.e.mu.Lock()
	defer p.e.mu.Unlock()
	r := p.next.find(table)
	rows := p.rowsFrom(r, t+p.rowsFrom(r, t).Reach)
	_, _, start := rows.Boundary()
	return start
}

// columnarSource returns the stream of a table that is a filter or one window aggregate over it, or else nil.
func (c *catalog) columnarSource(r *relation) *relation {
	if r.Query.Clock != nil || r.Query.Mode == plan.Complete || r.Options.StateTTL != 0 {
		return nil
	}

	// Walk from the root down to the scan, along the first input of each operator. window is the aggregate once it has
	// been passed, and ok says whether the current operator is allowed.
	var window *plan.Aggregate
	for n := r.Query.Root; ; n = plan.Inputs(n)[0] {
		ok := true
		switch x := n.(type) {
		case *plan.Project, *plan.Filter:
		case *plan.TimeAssign:
			ok = x.Kind == plan.TimeWindow
		case *plan.Watermark:
			ok = window == nil || window.Computed || (x.Expr == nil && isEventTime(x.Input, x.Time))
		case *plan.Aggregate:
			ok = window == nil && x.EventKey >= 0
			window = x
		case *plan.Join:
			// Only a lookup in static tables is allowed, and only before the aggregation.
			for s := range plan.Scans(x.Right) {
				ok = ok && len(plan.Aggregates(x.Left)) == 0 && c.isKind(s.Table, ddl.KindStatic)
			}
		case *plan.Scan:
			if c.isKind(x.Table, ddl.KindStream) && x.Out.Time >= 0 {
				return c.find(x.Table)
			}
			return nil
		default:
			return nil
		}
		if !ok {
			return nil
		}
	}
}

func (c *catalog) isKind(name string, kind ddl.Kind) bool {
	r := c.find(name)
	return r != nil && r.Kind == kind
}

// isEventTime reports whether a column of an operator is the event time of a stream, unchanged.
func isEventTime(n plan.Node, ordinal int) bool {
	f := n.Schema().Fields[ordinal]
	below, e, _ := plan.Origin(n, expr.NewColumn(ordinal, f.Name, f.Type))
	scan, ok := below.(*plan.Scan)
	if !ok {
		return false
	}
	at, plain := expr.ColumnOrdinal(e)
	return plain && at == scan.Out.Time
}

// commutes reports whether all aggregates of a table are known to be independent of the order of their rows.
func commutes(r *relation) bool {
	for _, a := range plan.Aggregates(r.Query.Root) {
		for _, call := range a.Calls {
			if name, _, _ := strings.Cut(call.Key, "("); !agg.OrderInsensitive(name) {
				return false
			}
		}
	}
	return true
}

// groupKeys returns the STRING columns that all streams of a table have, and whose values no row of the table combines.
func (c *catalog) groupKeys(r *relation) (keys []GroupKey) {
	streams := c.streams(r.Reads, nil)
	if len(streams) == 0 || (c.columnarSource(r) == nil && c.dependsOnArrival(r)) {
		return nil
	}

	for _, f := range streams[0].Schema.Fields {
		lacks := func(s *relation) bool {
			i := ddl.Ordinal(s.Schema, f.Name)
			return i < 0 || s.Schema.Fields[i].Type.Kind != column.String
		}
		if slices.ContainsFunc(streams, lacks) {
			continue
		}
		if name := c.separableBy(r, f.Name); name != "" {
			keys = append(keys, GroupKey{f.Name, name})
		}
	}
	return keys
}

// dependsOnArrival reports whether the rows of one device may depend on when those of the others arrive.
func (c *catalog) dependsOnArrival(r *relation) bool {
	return slices.ContainsFunc(c.tablesBelow(r), func(x *relation) bool { return x.Outage != "" || x.LacksBound })
}

// tablesBelow lists the streaming tables that r reads, directly or indirectly, followed by r itself.
func (c *catalog) tablesBelow(r *relation) (tables []*relation) {
	for _, x := range c.Dependencies([]string{r.Name}) {
		if x.Kind == ddl.KindStreaming {
			tables = append(tables, c.find(x.Name))
		}
	}
	return tables
}

// separableBy returns the name of the table's column that copies the named column of its streams. It returns "" if
// there is no such column, or if a row may combine different values of it.
func (c *catalog) separableBy(r *relation, name string) string {
	rows := c.columnIn(r, name)
	if rows.Mixed || rows.Key() == nil {
		return ""
	}
	return r.Schema.Fields[rows.Key()[0]].Name
}

// columnIn traces the named column from the streams to a relation.
func (c *catalog) columnIn(r *relation, name string) lineage.Rows {
	switch {
	case r.Kind == ddl.KindStreaming:
		type question struct{ column string }
		return ddl.Derived(c.Catalog, r.Relation, question{name}, func() lineage.Rows {
			rows := lineage.Of(r.Query.Root, c.columnInScans(name))
			rows.Mixed = rows.Mixed || lineage.AcrossDevices(r.Query.Root, c.columnInScans(name)) != ""
			rows.Retracts = false
			return rows
		})
	case r.Kind == ddl.KindStream:
		return lineage.Rows{Copies: [][]int{{ddl.Ordinal(r.Schema, name)}}}
	}
	return lineage.Rows{}
}

func (c *catalog) columnInScans(name string) func(*plan.Scan) lineage.Rows {
	return func(scan *plan.Scan) lineage.Rows { return c.columnIn(c.find(scan.Table), name) }
}

// Graft replaces a part of a table's state with the state from a branch. It replaces the windows that overlap a period,
// and within them only the given groups. The table must be Graftable. Graft emits nothing.
func (e *Engine) Graft(branch *Engine, table string, period Period, groups Groups) {
	e.mu.Lock()
	defer e.mu.Unlock()
	r := e.cat.find(table)
	var only []*lineage.Device
	for _, value := range groups.Values {
		only = append(only, &lineage.Device{Values: []string{value}, Scan: e.cat.columnInScans(groups.Column)})
	}
	r.pipe.Graft(branch.cat.find(table).pipe, period.Start(), period.End(), only)
}

// WholeRows widens a period of readings so that it has all readings of the rows that they contribute to. It uses the
// table's definition before the plan.
func (p *Plan) WholeRows(table string, period Period) Period {
	before := &Plan{e: p.e, was: p.was, next: p.was, former: p.was}
	if !p.was.isKind(table, ddl.KindStreaming) || !before.Traits(table).Bounded {
		return period
	}
	whole := func(string, string) (int64, bool) { return 0, false }
	from := before.Refresh(table, p.was.Names(), whole, period.From, period.To).ReplayFrom
	return Period{from, before.Settled(table, period.To) + 1}
}
