package engine

import (
	"bytes"
	"fmt"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/ddl"
	"signalbox/engine/rules"
	"signalbox/engine/static/keyed"
	"signalbox/engine/stream"
	"signalbox/internal/errcode"
	"signalbox/internal/feature"
)

// A change of the declarations has two steps. Engine.Plan builds the next catalog beside the running one, and
// Plan.Commit switches over. In between, the caller may add rows for static tables (SetRows) or backfilled state
// (Learn). An edited streaming table starts empty, and gets the state of its predecessor at Commit; see handover.

// Plan is a validated change of the declarations, together with the relations and rules that will run after it. It has
// no effect before Commit.
type Plan struct {
	*ddl.Plan
	entry uint64 // index of the last entry when the plan was made
	level int
	e     *Engine

	// was and next are the catalogs before and after the change. They share the relations that do not change.
	was       *catalog
	next      *catalog
	nextRules []rules.Rule // all rules after the change
	rows      []tableRows
	handovers []handover
	sides     largeSides // see PrepareJoins

	former      *catalog // see formerCatalog
	needHistory []string // see RulesNeedingHistory

	resumed          bool // see Resume
	withinPartitions bool // see WithinPartitions
}

// tableRows are the new rows of a static table.
type tableRows struct {
	table   *relation
	rows    *column.Batch
	keyed   *keyed.Table // the same rows, indexed by key, if the table changes row by row
	version uint64
}

// handover describes how a streaming table takes over the state of another one at Commit. The source is either the
// table's former definition or, after a backfill, the same table in a branch.
type handover struct {
	from, to *relation
	how      ddl.Continued
	// backfilled is set if the source is in a branch; see Plan.Learn.
	backfilled bool
	// refill, unless it is nil, supplies the state of replaced aggregate functions; see Plan.Refill.
	refill *stream.Pipeline
}

// ddlState describes the engine to package ddl, which plans changes. It also brings the Suspended field of each
// declaration up to date.
func (e *Engine) ddlState() *ddl.State {
	for _, r := range e.cat.list {
		r.Suspended = r.quota.Hint()
	}
	for i := range e.alerts.Rules() {
		p := &e.alerts.Rules()[i]
		p.Suspended = p.Quota.Hint()
	}

	s := &ddl.State{Catalog: e.cat.Catalog, Version: e.version, Level: &e.level, Now: e.tick,
		NullTimes: e.opt.NullTimes, Lateness: e.opt.DefaultLateness, Dropped: e.dropped}
	if e.features().Has(feature.OptionalHealthColumns) {
		s.HealthColumns = len(HealthSchema.Fields)
	}
	return s
}

// Plan works out what a change would do. The error joins one *ddl.Mistake for each problem. The engine's owner calls
// Plan between two entries, and the plan is valid until the next entry.
func (e *Engine) Plan(c ddl.Change) (*Plan, error) {
	d, err := e.ddlState().Plan(c)
	if err != nil {
		return nil, err
	}
	e.cutOver(d)
	next, err := e.nextCatalog(d, e)
	if err != nil {
		return nil, err
	}
	return e.completePlan(d, next)
}

// nextCatalog makes the catalog of a plan. Unchanged relations keep running. New and changed ones start empty, and may be
// handed state at Commit. It reads no running state: was has the catalog and the settings of e; see Draft.
func (e *Engine) nextCatalog(d *ddl.Plan, was *Engine) (next *catalog, err error) {
	next = newCatalog(d.Next)
	for _, declared := range d.Next.Relations {
		r := was.cat.find(declared.Name)
		if r == nil || r.Relation != declared {
			if r, err = e.newRelation(declared, was); err != nil {
				return nil, err
			}
		}
		next.add(r)
	}
	return next, nil
}

// cutOver sets the event time from which the rows of upgraded tables get new IDs.
func (e *Engine) cutOver(d *ddl.Plan) {
	for _, m := range d.Continues {
		if m.GetsNewIDs {
			m.Is.IDsFrom = e.cat.newestRowTime(e.cat.find(m.Was.Name)) + 1
		}
	}
}

// completePlan adds to a plan what depends on the running state.
func (e *Engine) completePlan(d *ddl.Plan, next *catalog) (*Plan, error) {
	p := &Plan{Plan: d, entry: e.lastIndex, level: e.level, e: e, was: e.cat, next: next}
	for _, r := range next.list {
		if r != e.cat.find(r.Name) {
			e.startRelation(next, r, d.Replaces[r.Relation])
		}
	}

	p.former = p.formerCatalog()
	p.inheritLateReadings()
	for _, m := range d.Continues {
		p.handovers = append(p.handovers, handover{from: p.was.find(m.Was.Name), to: p.next.find(m.Is.Name), how: m})
	}

	for _, r := range d.Next.Rules {
		pipe, err := e.alerts.Next(r)
		if err != nil {
			return nil, err
		}
		p.nextRules = append(p.nextRules, pipe)
	}

	// Tell the user which current alerts an edited condition would start or end.
	for i := range p.nextRules {
		if r := &p.nextRules[i]; e.alerts.JudgesOtherwise(r) {
			p.Step(ddl.KindAlert, r.ID()).Because(e.alerts.Foresee(r, p.next))
		}
	}
	p.findRulesNeedingHistory()
	return p, nil
}

// Empty reports whether Commit would change nothing.
func (p *Plan) Empty() bool { return !p.Changes && len(p.rows) == 0 }

// Tables describes what is declared before and after the change: names, columns and keys.
func (p *Plan) Tables() (before, after []TableInfo) {
	return p.was.describeAll(p.level), p.next.describeAll(p.level)
}

// SetRows makes the change load new rows into a static table. Columns are matched by name, and a missing column is
// NULL. version becomes the version of the table's rows.
//
// SetRows reports whether the rows differ from the current ones; if not, nothing changes. A table that changes row by
// row keeps its own rows; see TakesRows.
func (p *Plan) SetRows(table string, version uint64, rows *column.Batch) (changed bool, err error) {
	if !p.TakesRows(table) {
		return false, nil
	}
	return p.setRows(table, version, rows)
}

// TakesRows reports whether the rows of a table may be replaced. They may not if a source owns the table, or if it is
// editable and has had rows. TakesRows then adds a warning to the plan.
func (p *Plan) TakesRows(table string) bool {
	r := p.next.find(table)
	p.e.mu.Lock()
	defer p.e.mu.Unlock()
	if r == nil || r.TakesFile() || slices.Contains(p.Polled, r.Name) {
		return true
	}

	p.Step(r.Kind, r.Name)
	p.Warn(r.Kind, r.Name, "its file is ignored, because its rows belong to "+r.Definition.Owner()+"; remove the file")
	return false
}

// HasRows reports whether a static table that loads from a file has exactly these rows, and at least one. It changes
// nothing.
func (p *Plan) HasRows(table string, rows *column.Batch) bool {
	r := p.next.find(table)
	if r == nil || r.Kind != ddl.KindStatic || rows.Len == 0 {
		return false
	}
	rows, err := ddl.Conform(r.Schema, rows)

	p.e.mu.Lock()
	current := r.CurrentRows()
	p.e.mu.Unlock()
	return err == nil && sameRows(current(), rows)
}

// setRows is SetRows without the check of who owns the rows.
func (p *Plan) setRows(table string, version uint64, rows *column.Batch) (changed bool, err error) {
	r := p.next.find(table)
	if r == nil || r.Kind != ddl.KindStatic {
		return false, errcode.Errorf(errcode.NotFound, "there is no static table %s: declare it with CREATE TABLE %s (…)", table, table)
	}

	next := tableRows{table: r, version: version}
	next.rows, err = ddl.Conform(r.Schema, rows)
	switch {
	case err != nil, p.e.isBranch:
		// A branch gets the rows of earlier times, when the key may have been different, so the key is not checked.
	case r.Definition.ChangesByRows():
		if next.keyed, err = keyed.New(next.rows, r.Definition.Key); err == nil {
			next.rows = next.keyed.Capture().Batch()
		}
	default:
		err = keyed.CheckKey(next.rows, r.Definition.Key)
	}
	if err != nil {
		return false, errcode.Errorf(errcode.Invalid, "table %s: %w", r.Name, err)
	}

	// The lock is needed because a plan that is only shown is made concurrently with Apply.
	p.e.mu.Lock()
	current := r.CurrentRows()
	borrowed := p.e.isBranch && r.Keyed != nil // The rows belong to the caller of UseRows.
	p.e.mu.Unlock()
	was := current()

	step := p.Step(r.Kind, r.Name)
	p.noteReplacedEdits(r, next.rows)
	if !borrowed && sameRows(was, next.rows) {
		return false, nil
	}

	if step.Effect == ddl.Unchanged {
		step.Effect = ddl.Changed
	}
	step.Because(rowCount(was.Len, next.rows.Len))
	if r.Definition.Editable {
		step.Because("its file fills it once, and is ignored from then on")
	}
	p.rows = append(p.rows, next)
	return true, nil
}

// noteReplacedEdits reports a loss if a table stops being editable and its file has other rows than users have entered.
func (p *Plan) noteReplacedEdits(r *relation, rows *column.Batch) {
	old := p.was.find(r.Name)
	if old == nil || !old.Definition.Editable || r.Definition.Editable {
		return
	}

	p.e.mu.Lock()
	entered := old.CurrentRows()
	p.e.mu.Unlock()
	if was := entered(); was.Len > 0 && !(ddl.SameSchema(was.Schema, rows.Schema) && sameRows(was, rows)) {
		p.Step(r.Kind, r.Name).Lose("the rows that people have entered, unless you leave the file out")
	}
}

// rowCount describes the new size of a table, as in "3 rows instead of 2".
func rowCount(was, is int) string {
	unit := "rows"
	if is == 1 {
		unit = "row"
	}
	if was == 0 || was == is {
		return fmt.Sprintf("%d %s", is, unit)
	}
	return fmt.Sprintf("%d %s instead of %d", is, unit, was)
}

// sameRows reports whether two batches have equal rows in the same order.
func sameRows(a, b *column.Batch) bool {
	const piece = 8192 // rows that are compared at once
	var e codec.RowEncoder
	var was, is []byte
	same := a.Len == b.Len
	for from := 0; same && from < a.Len; from += piece {
		to := min(from+piece, a.Len)
		was = e.AppendRows(was[:0], a.Slice(from, to))
		is = e.AppendRows(is[:0], b.Slice(from, to))
		same = bytes.Equal(was, is)
	}
	return same
}

// Commit applies the change. It may have to wait for a reader of a snapshot or a view.
func (p *Plan) Commit() error {
	e := p.e
	if p.entry != e.lastIndex || p.Version != e.version {
		return ddl.ErrOutdated
	}

	// Readers of snapshots and views must wait while tables hand over their state.
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, m := range p.handovers {
		if err := m.perform(e, p.next.Newest(m.to.Reads)); err != nil {
			return err
		}
	}

	var changed []int
	if p.Changes {
		var err error
		if changed, err = e.alerts.Replace(p.nextRules); err != nil {
			return err
		}
	}

	// These steps compare the new tables with the old ones, so they precede the new rows and the new catalog.
	p.noteEdits()
	p.noteTimeEdits()
	p.noteDropped()
	p.followLateData()

	for _, t := range p.rows {
		t.table.Rows = t.rows
		t.table.Version = t.version
		t.table.Keyed = t.keyed
		if t.keyed != nil {
			// The rows are in Keyed alone, so Rows stays empty; see rowchanges.go.
			t.table.Rows = column.NewBatch(t.table.Schema, 0)
			t.table.Filled = true
		}
		t.table.rowsVersion++
	}

	if !p.Empty() {
		e.version++
	}
	e.cat = p.next
	e.listSides()
	p.sides = nil // the engine holds them now

	// Edited rules evaluate their last readings again, against the new catalog.
	for _, rule := range changed {
		if err := e.alerts.Reconsider(rule); err != nil {
			return err
		}
	}
	return nil
}

// perform copies the state and the result rows to the new table. The old table keeps its own state. newest is the
// latest event time in the streams that the table reads.
func (m *handover) perform(e *Engine, newest int64) (err error) {
	from := m.from.pipe
	if m.how.Aggregate != nil {
		m.to.pipe.Adopt(m.how.Aggregate, m.how.Saved)
	}

	if was, is := m.from.Options.StateTTL, m.to.Options.StateTTL; (was == 0) != (is == 0) {
		// SetTTL changes the layout of the state, so it gets a copy: the old table goes on if the commit fails.
		if from, err = e.compile(m.from, from.Save); err != nil {
			return errcode.Errorf(errcode.Internal, "engine: the state of %s: %w", m.to.Name, err)
		}
		from.SetTTL(is, newest)
	}

	// An edited query cannot reprocess the rows of the old one, so both sides treat those rows as final.
	if !m.how.Stateless {
		edited := !e.meaningOf(m.from).Same(e.meaningOf(m.to))
		if edited {
			from.Settle()
		}
		if err := reload(m.to.pipe, from.Save); err != nil {
			return errcode.Errorf(errcode.Internal, "engine: the state of %s: %w", m.to.Name, err)
		}
		if edited {
			m.to.pipe.Settle()
		}
		if m.to.Options.AllowedLateness > m.from.Options.AllowedLateness && e.features().Has(feature.SealedWindows) {
			m.to.pipe.SealForgotten(from)
		}
	}

	edits := m.to.editsSince(m.from)
	// The branch has run the new query, so its rows already have the new columns.
	if m.backfilled {
		edits = nil
	}
	m.to.adoptRows(m.from, edits)
	if e.features().Has(feature.ViewEdits) {
		m.to.evictedRows = m.from.evictedRows
	}

	m.to.inheritFrozen(m.from)
	if err := m.replaceAggregates(e, newest); err != nil {
		return errcode.Errorf(errcode.Internal, "engine: the replaced aggregates of %s: %w", m.to.Name, err)
	}
	return nil
}

// Execute plans and commits a script of CREATE and DROP statements.
func (e *Engine) Execute(script string) error {
	return e.commit(ddl.Change{SQL: []ddl.File{{Text: script}}})
}

func (e *Engine) commit(c ddl.Change) error {
	p, err := e.Plan(c)
	if err != nil {
		return err
	}
	return p.Commit()
}

// LoadTable replaces the rows of a static table, whoever owns it. The rows take effect with the next entry.
func (e *Engine) LoadTable(name string, version uint64, rows *column.Batch) error {
	p, err := e.Plan(ddl.Change{Tables: []string{name}})
	if err == nil {
		_, err = p.setRows(name, version, rows)
	}
	if err != nil {
		return err
	}
	return p.Commit()
}

// reload loads into a pipeline the state that write encodes. That state must come from a pipeline with the same
// stateful operators.
func reload(to *stream.Pipeline, write func(*codec.Writer)) error {
	s := new(codec.Writer)
	write(s)
	if s.Err() != nil {
		return s.Err()
	}
	d := codec.NewReader(s.Take(), "moved state")
	to.Load(d)
	return d.End()
}
