// Package recompute plans and runs the jobs that recompute streaming tables from history: backfill, refresh, forget,
// import and repair.
//
// Coverage is the period of event time for which history has all readings of a table. A graft replaces single windows
// or partitions in the state of a live table with recomputed ones. DESIGN.md describes the package.
package recompute

import (
	"cmp"
	"slices"

	"signalbox/core/fsm/job"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/internal/feature"
)

// This file has the planner, which gives each table of a request its actions. It relies on these terms:
//
//   - A horizon (engine.Horizon) gives the newest event time at which history lacks readings. Coverage begins after it.
//   - The state of a table is what the running engine holds for it, such as open windows. Its rows are its output.
//     Readings before Traits.StateFrom no longer affect the state, so replacing rows is enough for them.
//   - A table is bounded if each row depends on a bounded range of event time. engine.Traits defines this and the other
//     properties of a table.
//   - A backlog records the readings that came too late for a table. A repair makes them count; see repair.go.
//
// For example, a forget of last Tuesday's readings gives a table of hourly averages a ReplaceRows action for those
// hours. If the forget reaches into the open window, the action also has a Graft.

// Request asks to recompute tables. Tables must be in dependency order.
type Request struct {
	job.Request

	// Touched describes the readings that a forget deletes. If it is nil, they may be any readings in the range.
	Touched *Scope
	// Adds is the number of readings that an import has yet to store. It serves only for estimates.
	Adds uint64
	// Committed is set if the tables of a backfill have already taken effect, so that only imported ranges may be
	// missing.
	Committed bool
	// Dismiss makes a refresh also clear the warnings about the late rows that it skips.
	Dismiss bool
	// Rough is set if the plan serves only for an estimate, and is not worth a trial replay.
	Rough bool
	// Refills names the tables of the engine.Replacements in a backfill's change. Those that history does not cover get
	// no action.
	Refills []string
}

// Coverage tells the planner what a node has stored.
type Coverage struct {
	Level int   // feature level
	Now   int64 // µs

	// Horizon returns the horizon of history, treating the readings before the event time from as missing. If from is
	// 0, all readings count. Horizon is nil if the node has no history.
	Horizon func(from int64) engine.Horizon
	// Runs finds the runs of a partitioned table in history. See partitions.go.
	Runs func(RunQuery) Runs
	// Late counts the rows that the replay of an action would drop as late for lack of a bound. If it is nil, no trial
	// replay is made.
	Late func(*Action) uint64

	// Imports lists the imports that history still has, and Dropped those that it may have lost readings of.
	Imports job.Imports
	Dropped job.Imports

	// Stored is nil if the node has no results.db.
	Stored Stored
}

// Stored describes the rows in results.db.
type Stored interface {
	// Oldest returns the time from which retention keeps the rows of a table, or 0 if it keeps all.
	Oldest(table string) int64
	// ExpiredBefore returns the time before which rows of a table may have expired, or 0 if none has. Other sinks may
	// still have those rows.
	ExpiredBefore(table string) int64
	// CompleteFrom returns the time from which no row of a table is missing or lacks a column, or 0 if the table is
	// complete.
	CompleteFrom(table string) int64
	// First returns the least value of rows.Column among the stored rows in this range and these groups. It considers
	// only the rows that were written before the log entry before, or all rows if that is 0.
	First(rows engine.Backfill, groups engine.Groups, before uint64) (value int64, found bool)
}

// Kind is what happens to a table.
type Kind int

// These are the kinds of action, in the order in which they run.
const (
	// Skip leaves the table as it is.
	Skip Kind = iota
	// ReplaceRows replaces the rows of a time range, and also the state of its windows if Graft is set.
	ReplaceRows
	// AddRows adds the rows that do not exist yet, in a range where history may lack readings.
	AddRows
	// ReplaceState replaces the whole state of the table, and its rows.
	ReplaceState
	// Refill recomputes replaced and added aggregates in the groups that have not ended.
	Refill
)

func (k Kind) String() string {
	return [...]string{"skip", "replace rows", "add rows", "replace state", "refill"}[k]
}

func (k Kind) computesState() bool { return k == ReplaceState || k == Refill }

// Action is one thing that a job does to a table. Each table has a main action, which may be followed by others for
// imported ranges outside coverage, or by one of seedTotals.
type Action struct {
	job.Table
	Kind Kind
	// Reason says why the table is skipped, or why it needs all of history. A Skip without a reason means that the job
	// affects no rows that history covers.
	Reason string

	// Uncovered is the event time before which rows stay as they are, or 0 if none do.
	Uncovered int64
	// Edited is set if rows stay because an earlier query computed them.
	Edited bool
	// Moved is set if rows stay because an earlier expression computed their time.
	Moved bool
	// StaysClosed is set if the job skips the table to keep late readings out of its closed rows.
	StaysClosed bool
	// Reopens is set if a backfill gives the table readings that came too late for its closed rows.
	Reopens bool
	// Imported is set if the action is for an imported range outside coverage.
	Imported bool
	// Unfinished is set if some later rows or state also stay as they are, because of a partition that is older than
	// history.
	Unfinished bool
	// Restarts is set if a forget leaves such a partition without readings in history, so that its next row is computed
	// as its first.
	Restarts bool
	// UncertainUntil is the event time before which the rows of a backfill may have only a part of a session, or 0 if
	// none may.
	UncertainUntil int64

	// Read is the period of the readings that the replay needs.
	Read engine.Period
	// GraftFrom is the event time from which the readings suffice for Graft.
	GraftFrom int64
	// Sorted is the period of the readings that are replayed in event-time order.
	Sorted engine.Period
	// Groups limits the replay to some values of a column of the stream.
	Groups     engine.Groups
	Columnar   bool // see engine.Traits
	Sources    []job.Source
	FromStored bool // see job.Pass
	// Repair tells the engine, when the job finishes, which late readings count. It is nil if the job makes none count.
	Repair *engine.Repair

	partitioned bool // see byPartitions
	seeded      bool // see seedTotals
}

// Name returns the name of the action's table.
func (a *Action) Name() string { return a.Table.Table }

// Plan decides what happens to each table. It has no side effects, and accesses history and results.db only through
// coverage.
func Plan(r Request, catalog *engine.Plan, coverage Coverage) []Action {
	r.Tables = slices.DeleteFunc(slices.Clone(r.Tables), func(name string) bool {
		t := catalog.Next.Find(name)
		return t == nil || t.Kind != ddl.KindStreaming
	})

	p := &planner{Request: r, Coverage: coverage, catalog: catalog, limitedPasses: feature.At(coverage.Level).Has(feature.RecomputeJobs)}
	if r.Cause == job.Forget || r.Cause == job.Refresh {
		p.distrustPartialSeeds()
	}

	for _, name := range r.Tables {
		t := table{name, catalog.Traits(name)}
		main := len(p.actions) // index of the table's main action, which is added next
		switch {
		case p.Horizon == nil:
			p.skip(t, "this node has no history")
		case r.Cause == job.Backfill:
			p.backfill(t)
		case r.Cause == job.Repair && t.Closed:
			p.skip(t, "its rows are closed")
		default:
			p.preferStored(t, p.fromHistory)
		}

		if t.LacksBound && (r.Cause == job.Refresh || r.Cause == job.Repair) {
			p.skipIfLossy(t, main)
		}
		if r.Cause != job.Backfill {
			p.skipIfReopening(t, main)
		}
		if r.Cause == job.Refresh && t.Moved.Until != 0 && p.Horizon != nil {
			p.retime(t, main)
		}
		if r.Cause != job.Backfill {
			p.noteRepair(t, &p.actions[main])
		}
	}

	for _, x := range catalog.Replacements() {
		if slices.Contains(r.Refills, x.Table) {
			p.refill(x)
		}
	}

	if r.Cause == job.Backfill {
		p.noteReopened()
	}
	if p.limitedPasses && r.Cause != job.Backfill && r.Cause != job.Refresh {
		p.narrowState()
	}
	if r.Cause == job.Repair && feature.At(p.Level).Has(feature.DefaultRepairs) {
		p.seedTotals()
	}
	return p.actions
}

// planner accumulates the actions for one request, table by table in dependency order.
//
// Like engine.Period, it uses the event time 0 for an open bound.
type planner struct {
	Request
	Coverage
	catalog *engine.Plan
	// limitedPasses is set if the feature level allows passes that are limited to what they affect.
	limitedPasses bool
	// seedsFrom is the event time before which a seed may lack rows; see distrustPartialSeeds.
	seedsFrom int64
	actions   []Action
}

// table is a streaming table that is being planned.
type table struct {
	name string
	engine.Traits
}

// fromHistory plans a table for any cause but a backfill, by replaying readings. byPartitions and overlay plan the
// table if they return true.
func (p *planner) fromHistory(t table) {
	switch {
	case p.byPartitions(t), p.overlay(t):
	case p.Cause == job.Refresh:
		p.refresh(t)
	default:
		p.correct(t)
	}
}

// replaceableFrom returns the event time from which the job may replace the rows of a table, or 0 if it may replace
// all.
func (p *planner) replaceableFrom(t table) int64 {
	switch {
	case p.Cause != job.Refresh:
		return t.Applies
	case p.retimes(t):
		return p.seedsFrom
	}
	return max(t.Moved.Past(), p.seedsFrom)
}

// coverageStart returns the event time from which history has all readings for a table, or 0 if none is missing.
// Readings before the event time from count as missing.
func (p *planner) coverageStart(t table, from int64) (start int64) {
	for _, name := range p.catalog.Streams([]string{t.name}) {
		if newest, truncated := p.Horizon(from)(name, timeColumn(p.catalog.Next.Find(name).Schema)); truncated {
			start = max(start, newest+1)
		}
	}
	return start
}

// noteForgottenBefore records in a that a forget leaves the rows before coverage unchanged, although they may include
// the device's readings.
func (p *planner) noteForgottenBefore(t table, a *Action) {
	if start := p.coverageStart(t, t.Applies); p.Cause == job.Forget && p.Range.Start() < start && !a.Refused() {
		a.Uncovered = max(a.Uncovered, start)
	}
}

// local reports whether a reading affects only the rows near its own event time.
func (t table) local() bool { return t.Bounded && !t.Sessions }

// add appends an action for a table. The returned pointer is valid until the next action is added.
func (p *planner) add(t table, kind Kind, rows engine.Backfill) *Action {
	a := Action{Kind: kind, Sorted: t.Sorted, Columnar: t.Columnar,
		Table: job.Table{Backfill: rows, Evicted: !kind.computesState(), Graft: engine.Never()}}
	a.Existed = p.catalog.Was.Find(t.name) != nil
	if p.countsLateReadings(t) || p.hasLegacyImport(t) {
		a.Sorted = engine.Period{}
	}

	p.actions = append(p.actions, a)
	return &p.actions[len(p.actions)-1]
}

// skip appends a Skip action. An empty reason means that the job affects no rows that history covers.
func (p *planner) skip(t table, reason string) *Action {
	a := p.add(t, Skip, engine.Backfill{Table: t.name})
	a.Reason = reason
	return a
}

// hasInputWith reports whether t reads, directly or indirectly, a table that has an action of this kind. A Skip counts
// only if the table was refused, not if it is unaffected.
func (p *planner) hasInputWith(t table, kind Kind) bool {
	inputs := p.catalog.Inputs([]string{t.name})
	return slices.ContainsFunc(p.actions, func(a Action) bool {
		return a.Kind == kind && (kind != Skip || a.Refused()) && slices.Contains(inputs, a.Name())
	})
}

// rowsFor returns the rows that the readings of a period contribute to, as far as limit covers them. It also returns
// the period of the readings that are needed to recompute those rows.
func (p *planner) rowsFor(t table, limit engine.Horizon, period engine.Period) (engine.Refresh, engine.Period) {
	rows := p.catalog.Refresh(t.name, p.Tables, limit, max(0, period.From), period.To)
	read := engine.Period{From: rows.ReplayFrom}
	if t.local() && period.To != 0 && p.limitedPasses {
		read.To = p.catalog.Settled(t.name, p.catalog.Settled(t.name, period.To))
	}
	return rows, read
}

// horizonFrom returns the horizon of a history that has every reading from the event time t on. If t is 0, that history
// is complete.
func horizonFrom(t int64) engine.Horizon {
	return func(string, string) (int64, bool) { return t - 1, t != 0 }
}

// readingsNeededFrom returns the event time from which readings are needed to recompute the rows of the event time at,
// and all later rows.
func (p *planner) readingsNeededFrom(t table, at int64) int64 {
	_, read := p.rowsFor(t, horizonFrom(0), engine.Period{From: at})
	return read.From
}

// backfill plans a table that a change declares or edits. If the change is already committed, only the imported ranges
// remain.
func (p *planner) backfill(t table) {
	start := p.Range.From
	if p.Committed {
		start = t.Applies
	}

	sources, oldest := p.sources(t)
	rows := p.catalog.BackfillOver(t.name, p.Tables, p.Horizon(start), oldest)

	if !p.Committed {
		a := p.add(t, ReplaceState, rows)
		a.Read.From = start
		a.Sources = sources
		if sources == nil && !t.Bounded {
			// A backfill writes the uncertain rows too, so use a copy to find out where they end.
			certain := *a
			p.spareUncertain(t, &certain, p.Horizon(start))
			a.UncertainUntil = certain.Uncovered
		}
		if t.Columnar && rows.Column != "" && p.limitedPasses {
			a.Read.From = rows.Since + 1
		}
	}

	if t.Bounded && rows.Column != "" && sources == nil {
		p.backfillImported(t, rows)
	}
}

// sources finds the inputs of a table whose stored rows reach further back than history can compute them. It also
// returns the time from which each of them has rows.
func (p *planner) sources(t table) (list []job.Source, oldest map[string]int64) {
	oldest = map[string]int64{}
	inputs := p.catalog.Inputs([]string{t.name})
	for _, name := range inputs {
		r := p.catalog.Next.Find(name)
		if !p.limitedPasses || p.Stored == nil || r.Kind != ddl.KindStreaming || !p.readAsPast(r) {
			continue
		}

		limit := p.Horizon(max(p.Range.From, p.catalog.Traits(name).Applies))
		s := job.Source{Backfill: p.catalog.Backfill(name, inputs, limit), Oldest: max(p.Stored.Oldest(name), p.Range.From)}
		if s.Column != "" {
			s.Oldest = max(s.Oldest, p.outlivedUntil(name))
		}
		if s.Column != "" && s.Oldest <= s.Since {
			list = append(list, s)
			oldest[name] = s.Oldest
		}
	}
	return list, oldest
}

// readAsPast reports whether the job leaves the table r as it is, and a recomputed table reads r as a record of the
// past rather than for its current rows.
func (p *planner) readAsPast(r *ddl.Relation) bool {
	if p.catalog.Was.Find(r.Name) == nil || slices.Contains(p.Tables, r.Name) {
		return false
	}

	for _, name := range p.Tables {
		root := p.catalog.Next.Find(name).Query.Root
		_, view := root.(*plan.Recompute)
		for scan := range plan.Scans(root) {
			current := r.Changelog == plan.Upsert && (scan.Live || view) // see engine.Plan.Seed
			if p.catalog.Next.Find(scan.Table) == r && !current {
				return true
			}
		}
	}
	return false
}

// countsLateReadings reports whether the job replays its range in event-time order, so that late readings count in t.
func (p *planner) countsLateReadings(t table) bool {
	if p.Cause != job.Import {
		return p.Cause == job.Refresh || p.Cause == job.Repair
	}

	// An import does so if the table has missed readings, unless its rows are closed: they wait for a refresh. It also
	// does if the table depends on an OVER. Otherwise the imported readings would overtake a backlog.
	return (p.hasMissed(t, p.Range) && !t.Closed) || p.anyUpstream(t, func(r *ddl.Relation) bool {
		return plan.Any(r.Query.Root, func(n plan.Node) bool {
			over, ok := n.(*plan.Analytic)
			return ok && over.Top == 0 && over.When() != plan.OverWindow
		})
	})
}

// hasMissed reports whether a table or one of its inputs has missed readings of a period, because they were late.
func (p *planner) hasMissed(t table, period engine.Period) bool {
	return p.anyUpstream(t, func(r *ddl.Relation) bool { return missed(p.catalog.Traits(r.Name), period) })
}

// anyUpstream reports whether test holds for t or for a streaming table that t reads, directly or indirectly.
func (p *planner) anyUpstream(t table, test func(*ddl.Relation) bool) bool {
	return slices.ContainsFunc(p.catalog.Inputs([]string{t.name}), func(name string) bool {
		r := p.catalog.Next.Find(name)
		return r.Kind == ddl.KindStreaming && test(r)
	})
}

func missed(t engine.Traits, period engine.Period) bool {
	return t.Missed.Rows > 0 && period.Overlaps(engine.Period{From: t.Missed.From, To: t.Missed.To + 1})
}

// noteRepair sets a.Repair, which says which late readings count after the action, and what later jobs have to sort so
// that they do not undo it.
func (p *planner) noteRepair(t table, a *Action) {
	if !p.countsLateReadings(t) {
		return
	}

	a.Repair = &engine.Repair{Table: t.name, Range: p.Range}
	if p.Cause != job.Repair { // a repair recomputes only the groups of its backlogs
		a.Repair.Missed = t.Missed.Rows
	}

	// Reduce the range to what the action really recomputes. The first two cases keep the whole range.
	plainRepair := p.Cause == job.Repair && !a.partitioned && !a.FromStored
	switch {
	case p.Dismiss:
	case plainRepair && !a.Refused() && p.beganLater(t):
	case a.Kind == Skip || a.Unfinished:
		a.Repair.Range = engine.Never()
	case a.Uncovered != 0 && t.local():
		a.Repair.Range.From = max(p.Range.From, p.catalog.Settled(t.name, a.Uncovered))
	case a.Uncovered != 0:
		a.Repair.Range.From = max(p.Range.From, a.Uncovered)
	}
	if a.Repair.Range.Empty() {
		a.Repair.Range = engine.Never()
	}

	a.Repair.Edits = p.Cause == job.Refresh && a.Kind != Skip
	switch {
	case a.Kind == Skip, t.Unordered && !missed(t.Traits, a.Read):
		a.Repair.Sorted = engine.Never()
	case t.Unordered:
		a.Repair.Sorted = a.Read.Within(engine.Period{From: t.Missed.From, To: t.Missed.To + 1})
	case t.Columnar:
		a.Repair.Sorted = a.Read.Within(engine.Period{To: p.Now + engine.ClockTolerance})
	}
}

// beganLater reports whether history covers a table's backlog, so that the only part that the job leaves out lies
// before the table began. The table then lacks no row.
func (p *planner) beganLater(t table) bool {
	return t.EditedAt == 0 && p.catalog.Backfill(t.name, p.Tables, p.Horizon(0)).Since < t.Claimed.From
}

const needsEverything = "its rows may depend on any earlier reading"

// affected returns the period of the readings that were forgotten, imported or late, widened to the readings whose rows
// they can change.
func (p *planner) affected(t table) engine.Period {
	period := p.Range
	if p.Touched != nil {
		period = period.Within(p.Touched.Times)
	}
	if p.Cause == job.Repair {
		period = t.Claimed.Times()
	}

	// With OVER, a reading also changes the other rows of its day.
	if t.Bounded && !t.Columnar && !period.Empty() {
		period.From = p.readingsNeededFrom(t, period.From)
		if period.To != 0 {
			period.To = p.catalog.Settled(t.name, period.To)
		}
	}
	return period
}

// correct plans a table after a forget, an import or a backlog. It replaces no row that an earlier query has computed.
func (p *planner) correct(t table) {
	limit := p.Horizon(t.Applies)
	period := p.affected(t)
	// whole describes replacing everything that history covers, and rows only what the period affects.
	whole := p.catalog.Backfill(t.name, p.Tables, limit)
	rows, read := p.rowsFor(t, limit, period)

	// If the readings reach into the live state, replacing rows is enough only together with a graft.
	inState := read.End() > t.StateFrom
	grafts := inState && t.Graftable && p.limitedPasses
	rowsSuffice := !inState || grafts

	// Replacing a range of rows needs a column that delimits them, and results.db.
	delimited := rows.Column != "" && !whole.Overlay
	hasRows := delimited && p.Stored != nil && (p.limitedPasses || p.Cause == job.Import)

	var a *Action
	switch {
	case t.Suspended:
		p.skip(t, "it is suspended")
		return
	case p.hasInputWith(t, Skip):
		p.skip(t, "it reads a table that history cannot recompute")
		return
	case t.Bounded && (period.Empty() || (!whole.Overlay && rows.Skipped != "")):
		a = p.skip(t, "")
	case t.local() && hasRows && rowsSuffice && !p.hasInputWith(t, ReplaceState):
		a = p.add(t, ReplaceRows, rows.Backfill)
		a.Read = read
		a.Groups, a.GroupColumn = p.groups(t)
		if grafts {
			a.Graft = period.Within(engine.Period{From: rows.Uncovered})
			a.GraftFrom = max(read.From, p.readingsNeededFrom(t, t.StateFrom))
		}
	case whole.Loss == "" && p.cutsOpenPeriod(t, limit):
		p.skip(t, "one of its open periods began before history")
		return
	case whole.Loss == "" && !whole.Overlay:
		a = p.add(t, ReplaceState, whole)
		if !t.Bounded {
			p.spareUncertain(t, a, limit)
		}
		if !t.local() {
			a.Reason = needsEverything
		}
	case hasRows && rows.Skipped == "" && p.Cause == job.Import:
		a = p.add(t, ReplaceRows, rows.Backfill)
		a.Read = read
		a.Unfinished = !t.Bounded || inState
	case t.EditedAt != 0:
		a = p.skip(t, "its query was edited; signalbox refresh applies the current one to all readings")
	default:
		a = p.skip(t, cmp.Or(rows.Skipped, "its rows build on readings that are older than history"))
	}

	// Record which rows stay as they are, and plan the imported ones among them.
	if whole.Since != 0 && p.Range.Start() <= whole.Since && !a.Refused() {
		a.Uncovered = max(a.Uncovered, whole.Since+1)
	}

	// Rows stay because of an edit if history alone would reach further back than limit does.
	a.Edited = t.EditedAt != 0 && whole.Since > p.catalog.Backfill(t.name, p.Tables, p.Horizon(0)).Since

	if p.Cause == job.Repair {
		a.Uncovered = max(a.Uncovered, rows.Uncovered)
	} else if hasRows && rows.Uncovered != 0 {
		p.correctImported(t, period, rows.From)
	}
}

// spareUncertain leaves the first rows of an action as they are if they may stem from readings before coverage. This
// happens with windows over the ends of sessions.
func (p *planner) spareUncertain(t table, a *Action, limit engine.Horizon) {
	certain, _ := p.rowsFor(t, limit, engine.Period{})
	if certain.Column != a.Column || certain.Uncovered == 0 || certain.From <= a.From {
		return
	}

	a.From = certain.From
	if p.Range.Start() < certain.Uncovered {
		a.Uncovered = certain.Uncovered
	}
}

// overlay plans a table in which no column separates the covered rows from older ones, such as totals by the name of a
// month. Its rows are replaced by ID, which is exact as long as no row has to be deleted. For any other table, overlay
// plans nothing and returns false.
func (p *planner) overlay(t table) bool {
	if !t.OnlyGrows || t.Class.Spacing == 0 || t.Suspended {
		return false
	}
	if p.Cause == job.Forget || !p.limitedPasses {
		return false
	}
	covered := p.catalog.Backfill(t.name, p.Tables, p.Horizon(p.replaceableFrom(t)))
	period := p.Range
	if p.Cause == job.Repair {
		period = t.Claimed.Times()
	}
	if !covered.Overlay || covered.Loss != "" || period.End() <= covered.Since {
		return false
	}

	a := p.add(t, ReplaceState, covered)
	a.Read.From = covered.Since + 1
	if period.From <= covered.Since {
		a.Uncovered = covered.Since + 1
	}

	// Look for a later start of the replay that still yields the needed rows and state, going back twice as far each
	// time.
	needed := min(period.From, t.StateFrom)
	for back := t.Class.Spacing; needed-back > covered.Since; back *= 2 {
		if fewer := p.catalog.Backfill(t.name, p.Tables, horizonFrom(needed-back)); fewer.Since < needed && fewer.Loss == "" {
			a.Since = fewer.Since
			a.Read.From = needed - back
			break
		}
	}
	return true
}

// Refused reports whether the job affects the table but cannot recompute it.
func (a *Action) Refused() bool { return a.Kind == Skip && a.Reason != "" }

// groups returns the groups that the deleted or late readings were in, so that only these are recomputed. It picks the
// grouping column with the fewest values, and also returns the name of that column in the table. Zero results select
// all groups.
func (p *planner) groups(t table) (inStream engine.Groups, inTable string) {
	for _, key := range t.Keys {
		values := p.Touched.Values(key.InStream)
		if p.Cause == job.Repair {
			values = t.Claimed.Values(key.InStream)
		}
		if len(values) > 0 && (inTable == "" || len(values) < len(inStream.Values)) {
			inStream = engine.Groups{Column: key.InStream, Values: values}
			inTable = key.InTable
		}
	}
	return inStream, inTable
}

// canNarrow reports whether recent readings suffice for the state of a table. Like a refresh, a repair assumes that
// sessions last at most a day.
func (p *planner) canNarrow(t table) bool { return t.local() || (t.Bounded && p.Cause == job.Repair) }

// narrowState moves the start of the ReplaceState actions as late as all of them allow, because they share one replay.
// It changes nothing if any of them needs all readings or would lose rows, so it works on a copy of the actions.
func (p *planner) narrowState() {
	start := p.Now
	narrowed := slices.Clone(p.actions)
	for _, a := range narrowed {
		if t := (table{a.Name(), p.catalog.Traits(a.Name())}); a.Kind == ReplaceState && p.canNarrow(t) && !a.Overlay {
			start = min(start, p.readingsNeededFrom(t, min(t.StateFrom, p.affected(t).From)))
		} else if a.Kind == ReplaceState && !a.partitioned && !a.Overlay {
			return
		}
	}

	for i := range narrowed {
		if a := &narrowed[i]; a.Kind == ReplaceState && !a.partitioned && !a.Overlay {
			a.Backfill = p.catalog.Backfill(a.Name(), p.Tables, p.Horizon(max(start, p.catalog.Traits(a.Name()).Applies)))
			a.Read.From = start
			if a.Loss != "" || a.Overlay {
				return
			}
		}
	}

	p.actions = narrowed
}
