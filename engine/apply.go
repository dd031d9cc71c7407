package engine

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/stream"
	"signalbox/internal/feature"
)

// This file runs one log entry through the streaming tables. Each table has a pipeline (relation.pipe), which turns the
// entry's readings into changed rows, and a store (relation.results), which keeps the newest rows in memory. The second
// half of the file gives pipelines the rows of the tables that they join or read as a whole.

// Apply processes one log entry: it checks the readings, runs the streaming tables, and then evaluates the alert rules.
//
// An error means that a row failed under Options.Strict, or that the entry is out of order, which is a bug of the
// caller. The state is then undefined.
func (e *Engine) Apply(in *Input) (*Output, error) {
	if in.Index <= e.lastIndex && e.lastIndex != 0 && !e.isBranch { // a branch may get an entry in several parts
		return nil, fmt.Errorf("engine: entry %d after entry %d: indexes must rise", in.Index, e.lastIndex)
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.open) > 0 {
		e.sweepOpen()
	}

	e.newSecond = in.Time/1e6 > e.tick/1e6
	e.lastIndex = in.Index
	e.tick = max(in.Time, e.tick)
	e.clock = in.Clock
	e.ended = e.ended || in.End
	e.counters.Entries++
	e.out = Output{Changes: e.out.Changes[:0], Late: e.out.Late[:0], Partly: e.out.Partly[:0],
		Revised: e.out.Revised[:0], Rejected: e.out.Rejected[:0], Parking: e.out.Parking[:0]}
	e.expiring = nil
	e.working.Store(nil)

	e.advanceWatermarks(in)
	e.adaptAll(in)
	e.judgeParking()
	e.prepareRules(in.Batches)

	// The catalog lists each table after its inputs, so a table sees their changes within the same entry.
	meter := cmp.Or[Meter](e.meter, noMeter{})
	meter.Begin()
	for _, r := range e.cat.list {
		if r.Kind == ddl.KindStreaming {
			emitted := len(e.out.Changes)
			if err := e.runTable(r, in); err != nil {
				return nil, err
			}
			e.purgeResults(r)
			e.useStored(r, in)
			meter.Ran(r.Kind, r.Name, countRows(e.sources), countChanges(e.out.Changes[emitted:]))
		}
	}

	if err := e.runRules(meter, in.Repaired); err != nil {
		return nil, err
	}
	e.finishPurge()
	// This is not deferred, so that Working still names the query after a panic.
	e.working.Store(nil)
	return &e.out, nil
}

// now returns the time (µs) against which ages are measured: the clock of the last entry, or else its tick.
func (e *Engine) now() int64 { return cmp.Or(e.clock, e.tick) }

// runTable applies the entry to one streaming table.
func (e *Engine) runTable(r *relation, in *Input) error {
	e.sources = e.sources[:0]
	if r.quota.Suspended {
		e.countSkippedRows(r)
		return nil
	}

	for _, name := range r.pipe.Sources() {
		if !slices.ContainsFunc(e.sources, func(s stream.Source) bool { return strings.EqualFold(s.Name, name) }) {
			e.addSource(name)
		}
	}
	if in.StoredPeriod != (Period{}) {
		e.dateStoredRows(in.StoredPeriod)
	}

	e.working.Store(&r.Name)
	entry := stream.Entry{Index: in.Index, Time: e.tick, Clock: e.now(), Spent: r.quota.Refill(e.tick), Sources: e.sources, End: in.End}
	if e.features().Has(feature.DeviceWatermarks) {
		entry.MaxAge = e.opt.MaxAlertAge
		entry.Catalog = e.version
		e.bindDeviceWatermarks(r)
	}

	res, err := r.pipe.Apply(&entry)
	if err != nil {
		return fmt.Errorf("engine: %s: %w", r.Name, err)
	}

	e.collectResults(r, res)
	r.quota.Charge(e.tick, res)
	clear(res.Failed) // the pipeline reuses the list, which would keep the boxed rows of its largest entry
	return nil
}

// addSource appends to e.sources the batches and watermarks that a stream or table contributes to this entry.
func (e *Engine) addSource(name string) {
	n := len(e.sources)
	// Reslicing, unlike append, reuses the Batches buffer that the element had before.
	e.sources = slices.Grow(e.sources, 1)[:n+1]
	s := &e.sources[n]
	*s = stream.Source{Name: name, Batches: s.Batches[:0]}
	r := e.cat.find(name)
	if r == nil {
		return
	}

	s.Certified = r.certified
	s.LowWater = r.lowWater
	s.Agents = &r.agents
	for i := range e.batches {
		if e.batches[i].rel == r {
			s.Batches = append(s.Batches, e.batches[i].b)
		}
	}

	if r.Kind == ddl.KindStreaming {
		s.Low, s.Horizon = r.pipe.Low, r.pipe.Horizon()
		s.Evicted = r.evictedRows > 0
		for _, c := range e.out.Changes {
			if c.Table == r.Name {
				s.Timely = r.pipe.Timely
				s.Batches = append(s.Batches, stream.Batch{Rows: c.Rows, IDs: c.IDs, Revisions: c.Revisions,
					Deleted: c.Deleted, LeftOut: c.leftOut, Completeness: c.runs})
			}
		}
	}
}

// collectResults adds the result of one streaming table to the entry's output, and stores its rows in memory.
func (e *Engine) collectResults(r *relation, res *stream.Result) {
	for i := range res.Failed {
		x := e.describeRefused(r, &res.Failed[i])
		e.reject(e.cat.find(x.Stream), x)
	}

	// Only Late counts as late. The rows in Partly were counted, and are listed to show which windows lack them.
	e.counters.Late += uint64(len(res.Late))
	for _, x := range []struct {
		from []stream.Refused
		to   *[]Refused
	}{{res.Late, &e.out.Late}, {res.Partly, &e.out.Partly}, {res.Revised, &e.out.Revised}} {
		e.noteMissed(r, x.from)
		for i := range x.from {
			out := e.describeRefused(r, &x.from[i])
			*x.to = append(*x.to, out)
			e.listLate(r, out)
		}
	}

	rows := &column.Batch{Schema: r.Schema, Cols: res.Rows.Cols, Len: res.Rows.Len}
	r.restoreFrozen(rows, res.IDs)
	e.noteExpiry(r, res)
	filtered := e.filteredRows(r, res)

	// A query that returns its whole result does not say what has changed, so compare the result with the rows in
	// memory.
	if res.Whole {
		rows, res.IDs, res.Revisions, res.Deleted = r.results.Difference(rows, res, e.level)
		res.LeftOut = res.Deleted // These rows have not expired: the SELECT no longer returns them.
	}
	if rows.Len == 0 {
		return
	}
	if r.Query.Mode == plan.Complete && feature.At(r.Planned).Has(feature.Retractions) && !r.results.Once {
		rows, res.IDs, res.Revisions, res.Deleted = r.results.AddRemoved(rows, res.IDs, res.Revisions, res.Deleted, e.level)
		res.LeftOut = res.Deleted
	}

	c := Changes{Table: r.Name, Rows: rows, IDs: res.IDs, Revisions: res.Revisions, Deleted: res.Deleted, leftOut: res.LeftOut}
	c.Expired = e.expiredRows(r, &c, filtered)
	c.Complete, c.Expected = e.completeness(r, rows.Len)
	c.setCompleteness(res.Completeness)
	e.out.Changes = append(e.out.Changes, c)
	e.counters.ResultsOut += uint64(rows.Len)

	if r.Query.Mode == plan.Complete {
		r.results.Clear()
	}
	evicted := r.results.Apply(rows, res.IDs, res.Revisions, res.Deleted, c.Unchanged)
	r.rowsVersion = r.rowsVersion + 1
	r.evictedRows = r.evictedRows + evicted
	e.counters.ResultsEvict += evicted
}

// listLate adds a row to the $late table of its stream. A row that comes from another streaming table goes to the $late
// table of its reader r.
func (e *Engine) listLate(r *relation, x Refused) {
	at := e.cat.find(x.Stream)
	if at == nil || at.Kind == ddl.KindStreaming {
		at = r
	}
	if at.late != nil {
		e.counters.RingEvict += at.late.add(x, e.tick)
	}
}

// setCompleteness expands the run-length encoded completeness of window rows into Complete, Expected and Unchanged.
func (c *Changes) setCompleteness(runs []stream.CompletenessRun) {
	c.runs = runs

	from := 0
	for i := range runs {
		r := &runs[i]
		for row := from; row < r.To; row++ {
			if r.Known {
				if c.Complete == nil {
					c.Complete = make([]int32, c.Rows.Len)
					c.Expected = make([]int32, c.Rows.Len)
				}
				c.Complete[row], c.Expected[row] = r.Complete, r.Expected
			}
			if r.Unchanged {
				if c.Unchanged == nil {
					c.Unchanged = make([]bool, c.Rows.Len)
				}
				c.Unchanged[row] = true
			}
		}

		from = r.To
	}
}

// completeness returns the values of Changes.Complete and Changes.Expected for n rows of a table. Among the certified
// streams that the table reads directly, the one with the most missing agents decides. Both results are nil if there is
// no such stream.
func (e *Engine) completeness(r *relation, n int) (complete, expected []int32) {
	worstComplete := 0
	worstExpected := 0
	found := false
	for _, name := range r.pipe.Sources() {
		s := e.cat.find(name)
		if s == nil || !s.certified {
			continue
		}
		if !found || s.agents.Expected-s.agents.Complete > worstExpected-worstComplete {
			worstComplete = s.agents.Complete
			worstExpected = s.agents.Expected
			found = true
		}
	}

	if !found {
		return nil, nil
	}
	return slices.Repeat([]int32{int32(worstComplete)}, n), slices.Repeat([]int32{int32(worstExpected)}, n)
}

// describeRefused converts a row that the pipeline of r has refused. The row is attributed to the relation whose schema
// it has, or else to the first source of the table.
func (e *Engine) describeRefused(r *relation, x *stream.Refused) Refused {
	from := ""
	if src := r.pipe.Sources(); len(src) > 0 {
		from = src[0]
	}
	if s := e.cat.find(x.Schema.Name); s != nil {
		from = s.Name
	}
	return refusedBy(r.Name, from, x)
}

func refusedBy(query, from string, x *stream.Refused) Refused {
	return Refused{Stream: from, Query: query, Reason: x.Reason, Detail: x.Detail, Time: x.Time,
		Origin: x.Origin, Ordinal: x.Ordinal, Row: text.RowJSON(x.Schema, x.Row), LeftOut: x.LeftOut}
}

// MaxStaticRows bounds the rows any operator over static tables may hold inside
// a continuous query; beyond it the rows that would be joined go to $rejected.
const MaxStaticRows = 10_000_000

// evaluateIn sets the functions with which the pipeline of a query evaluates plans over tables. They cache the static
// parts of the query and the static sides of its joins from one call to the next.
func (t queryTables) evaluateIn(opt *stream.Options, query plan.Node) {
	statics := &batch.StaticCache{
		Root:     query,
		IsStatic: func(table string) bool { return !t.cat.varies(&plan.Scan{Table: table}) },
		Version:  func(n plan.Node) uint64 { return 31*t.staticVersion(n) + uint64(t.level) },
	}
	joins := &batch.JoinCache{Prepared: t.preparedSide, Version: func(n plan.Node) (uint64, bool) {
		return t.staticVersion(n), !plan.Any(n, t.cat.varies)
	}}

	// Results from static tables alone are cached while the level rises, so they must not depend on it.
	mergeFrames := func(n *plan.Analytic) bool {
		return t.features().Has(feature.MergedFrames) && plan.Any(n, t.cat.varies)
	}

	opt.StaticVersion = t.staticVersion
	opt.Prepared = t.preparedSide
	opt.Static = func(n plan.Node) (*column.Batch, error) {
		opt := t.batchOptions()
		opt.Strict = true
		opt.Statics = statics
		opt.MergeFrames = mergeFrames
		return batch.RunNode(n, t.rowsFor(n), opt)
	}
	opt.Recompute = func(n plan.Node, work *int64, refused func(*column.Batch, int, *expr.Error)) (*column.Batch, error) {
		opt := t.batchOptions()
		opt.Refused = refused
		opt.Joins = joins
		opt.Statics = statics
		opt.MergeFrames = mergeFrames
		opt.Work = work
		return batch.RunNode(n, t.rowsFor(n), opt)
	}
}

// varies reports whether an operator's own result depends on more than static tables.
func (c *catalog) varies(n plan.Node) bool {
	switch n := n.(type) {
	case *plan.StepRows:
		return true
	case *plan.Scan:
		r := c.find(n.Table)
		return r == nil || r.Kind != ddl.KindStatic
	}
	return plan.AsksTime(n)
}

// batchOptions returns the options for the parts of a continuous query that read only tables.
func (e *Engine) batchOptions() batch.Options {
	return batch.Options{MaxRows: MaxStaticRows, NoJoinIndexes: !e.features().Has(feature.JoinIndexes)}
}

// rowsFor returns a source that gives the plan n the current rows of each table.
func (t queryTables) rowsFor(n plan.Node) batch.Source {
	return func(s *plan.Scan) ([]*column.Batch, error) {
		r := t.find(s.Table)
		switch {
		case r != nil && r.Keyed != nil:
			return []*column.Batch{r.Keyed.Capture().Batch()}, nil
		case r != nil && r.Kind == ddl.KindStatic:
			return []*column.Batch{r.Rows}, nil
		case r == nil || r.Kind != ddl.KindStreaming || !t.features().Has(feature.Retractions):
			return nil, fmt.Errorf("%s is not a static table", s.Table)
		case r.evictedRows > 0:
			if err := r.checkEvicted(n); err != nil {
				return nil, err
			}
		}

		rows, _, _ := r.results.View().List()
		return []*column.Batch{rows}, nil
	}
}

// currentRowsOf returns all rows that a streaming table has now. If some were evicted from memory, it rebuilds the rows
// from a copy of the table's state, and fails where that is not possible.
func (e *Engine) currentRowsOf(table string) (*column.Batch, []RowID, error) {
	r := e.cat.find(table)
	withholds := r.withholdsOpenRows() && e.features().Has(feature.EvictedViews)
	if r.evictedRows == 0 || !r.pipe.Opens() || withholds {
		var err error
		if r.evictedRows > 0 {
			err = r.checkEvicted(nil)
		}
		rows, ids, _ := r.results.View().List()
		return rows, ids, err
	}

	copied, err := e.compile(r, r.pipe.Save)
	if err != nil {
		return nil, nil, err
	}
	rows, ids, _ := copied.Open()
	return rows, ids, nil
}

// checkEvicted is for a table that has evicted rows from memory. It returns an error unless the plan n reads only rows
// that are newer than all evicted ones. A nil plan reads all rows.
func (r *relation) checkEvicted(n plan.Node) error {
	hint := "read the stream that it is made of"
	if t := r.Schema.Time; t >= 0 && n != nil {
		name := r.Schema.Fields[t].Name
		if from, _ := plan.Span(n, r.Name, name); from > r.results.EvictedUpTo {
			return nil
		}
		hint = fmt.Sprintf("leave out older ones, as with WHERE %s > now() - INTERVAL 1 DAY, or %s", name, hint)
	}
	return fmt.Errorf("%s has had more than %d rows, and only the newest are kept for other tables: %s",
		r.Name, r.results.Cap(), hint)
}

// staticVersion combines the versions of the static tables a sub-plan reads.
func (t queryTables) staticVersion(n plan.Node) uint64 {
	v := uint64(0)
	if s, ok := n.(*plan.Scan); ok {
		if r := t.find(s.Table); r != nil {
			v = r.rowsVersion
		}
	}
	for _, in := range plan.Inputs(n) {
		v = v*31 + t.staticVersion(in)
	}
	return v
}
