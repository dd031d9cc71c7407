package recompute

import (
	"context"
	"maps"
	"math"
	"slices"

	"signalbox/core/fsm/job"
	"signalbox/core/history"
	"signalbox/core/recompute/replay"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/internal/lists"
)

// This file plans the tables that have engine.Partitions. A run is the readings of one partition between two pauses of
// at least state_ttl. Its rows depend on no earlier reading, so they can be recomputed if history has the beginning of
// the run. Without state_ttl, a run reaches as far back as the rows look; see probe.go.

// RunQuery asks for the runs that a replay needs.
type RunQuery struct {
	*engine.Partitions
	Table  string
	Groups engine.Groups
	// Needed selects the runs whose state is alive in this period.
	Needed engine.Period
	// Start is the event time at which coverage begins, or 0 if history is complete.
	Start int64
}

// Runs answers a RunQuery. A run is covered if history has its beginning.
type Runs struct {
	// From is the event time of the first reading of the covered runs, or math.MaxInt64 if there is none.
	From int64
	// Uncovered holds the event time of the last reading of the other runs, by the engine.PartitionKey of
	// Partitions.Keys.
	Uncovered map[string]int64
	// Ongoing marks the uncovered runs whose state is still wrong at the end. It is not filled if Partitions.TTL tells
	// that.
	Ongoing  map[string]bool
	Vanished bool // see engine.Probe.Vanished
}

// byPartitions plans a table whose rows build on earlier readings only within runs. It plans nothing and returns false
// for other tables, and where replaying everything is the better choice.
func (p *planner) byPartitions(t table) bool {
	partitions := p.catalog.Partitions(t.name)
	if partitions == nil || p.Runs == nil || p.Stored == nil {
		return false
	}
	if t.Bounded || t.Suspended || p.hasInputWith(t, Skip) {
		return false
	}

	q := RunQuery{Partitions: partitions, Table: t.name, Start: p.coverageStart(t, p.replaceableFrom(t))}
	// Plan with a copy of the planner, whose catalog treats such tables as bounded.
	within := *p
	within.catalog = p.catalog.WithinPartitions()
	bounded := table{t.name, within.catalog.Traits(t.name)}
	if !bounded.Bounded || !p.needsRuns(bounded, q) {
		return false
	}

	within.planRuns(bounded, q)
	p.actions = within.actions
	p.noteForgottenBefore(t, &p.actions[len(p.actions)-1])
	if rows, _ := p.rowsFor(t, p.Horizon(t.Applies), p.Range); p.Cause == job.Import && rows.Uncovered != 0 {
		p.planUncovered(t, p.Range, rows.From)
	}
	return true
}

// needsRuns reports whether planning by runs is better than replaying everything, or than skipping the table.
func (p *planner) needsRuns(t table, q RunQuery) bool {
	switch {
	case q.TTL > 0:
		return q.Start != 0 || p.Cause == job.Repair
	case q.Start == 0:
		// History is complete, so runs only help if the state need not be replaced as a whole: the table has none, or
		// it can be grafted.
		grafts := t.StateFrom == math.MaxInt64 || (t.Graftable && !p.hasInputWith(t, ReplaceState))
		return grafts && (p.Cause == job.Repair || p.Cause == job.Import)
	case t.Class.Depends == ddl.OnAllEarlier && !q.Expire:
		groups, _ := p.groups(t)
		return !p.catalog.NewProbe(t.name, q.Partitions, groups).AllOlder(q.Start)
	}
	return true
}

// withLaterRows extends the period of the changed readings to include the rows that look back or ahead at them. A bound
// that it sets to 0 is open.
func (p *planner) withLaterRows(period engine.Period, partitions *engine.Partitions) engine.Period {
	if partitions == nil {
		period.From = 0
	} else if p.Cause != job.Refresh {
		period.From = max(0, period.From-partitions.Ahead)
	}
	if p.Cause != job.Refresh {
		period.To = 0
	}
	return period
}

const partitionsUncovered = "its rows build on readings that are older than history"

// planRuns adds the action for a table that is recomputed run by run.
func (p *planner) planRuns(t table, q RunQuery) {
	// covered is the event time from which history can prove that a run begins. That takes a whole pause within
	// coverage.
	covered := int64(0)
	period := p.Range
	if q.Start != 0 {
		covered = q.Start + q.TTL
	}
	if p.Cause != job.Refresh {
		period = p.affected(t)
	}
	if period.Empty() {
		p.skip(t, "")
		return
	}

	tooOld := period.End() <= covered || covered > p.Now
	period = p.withLaterRows(period, q.Partitions)
	rows, read := p.rowsFor(t, horizonFrom(covered), period)
	if read.To != 0 {
		read.To += q.Ahead
	}
	if tooOld || rows.Skipped != "" || rows.Column == "" {
		p.skip(t, partitionsUncovered).Edited = t.EditedAt != 0 && p.Cause != job.Refresh
		return
	}

	// If the range reaches into the live state, that state must be grafted or else replaced as a whole.
	q.Needed = read.Within(engine.Period{From: covered})
	inState := read.To == 0 && t.StateFrom != math.MaxInt64
	grafts := inState && t.Graftable && !p.hasInputWith(t, ReplaceState)
	if inState && !grafts && !q.Remembers && p.replaceStateOfRuns(t, q, covered) {
		return
	}

	a := p.add(t, ReplaceRows, rows.Backfill)
	a.Groups, a.GroupColumn = p.groups(t)
	q.Groups = a.Groups
	runs := p.Runs(q)
	a.Read = engine.Period{From: min(q.Needed.From, runs.From), To: read.To}
	a.partitioned = true
	a.Uncovered = rows.Uncovered
	p.spare(t, a, q, runs)

	switch {
	case inState && !grafts:
		a.Unfinished = true
	case grafts && t.Class.Spacing == 0:
		a.Graft = period
	case grafts && !a.Unfinished:
		a.Graft = period.Within(engine.Period{From: a.Uncovered})
	}
	a.GraftFrom = a.Read.From
	a.Restarts = runs.Vanished && q.Remembers
}

// spare excludes from an action the rows that uncovered runs contribute to, and records in it what therefore stays as
// it is.
func (p *planner) spare(t table, a *Action, q RunQuery, runs Runs) {
	a.Spared = &engine.Spared{Keys: q.Keys}
	for _, key := range slices.Sorted(maps.Keys(runs.Uncovered)) {
		last := runs.Uncovered[key]
		// The partition's rows are spared up to before. If its run has not ended, all of them are.
		before := int64(math.MaxInt64)
		if goesOn := runs.Ongoing[key] || last+q.TTL > p.Now; goesOn && q.Needed.To == 0 {
			sharesRows := len(q.Keys) < len(q.Columns)
			a.Unfinished = a.Unfinished || sharesRows || last >= q.Needed.From
		} else {
			rows, _ := p.rowsFor(t, horizonFrom(0), engine.Period{From: last, To: last + 1})
			before = rows.To
		}

		if before > a.From {
			a.Spared.List = append(a.Spared.List, engine.SparedKey{Key: key, Before: before})
		}
		if before > a.From && last >= q.Needed.From {
			a.Uncovered = max(a.Uncovered, p.catalog.Settled(t.name, last+1))
		}
	}
}

// replaceStateOfRuns plans to replace the whole state of a table that cannot be grafted. It plans nothing and returns
// false unless all runs in that state are covered.
func (p *planner) replaceStateOfRuns(t table, q RunQuery, covered int64) bool {
	waitingSince := p.readingsNeededFrom(t, t.StateFrom) - q.Ahead
	if q.Ahead > 0 && covered != 0 && waitingSince < covered {
		return false
	}

	q.Needed.From = max(covered, min(q.Needed.From, waitingSince))
	whole := p.catalog.Backfill(t.name, p.Tables, horizonFrom(q.Needed.From))
	runs := p.Runs(q)
	if q.TTL == 0 { // wrong rows before the needed period do not affect the result
		maps.DeleteFunc(runs.Uncovered, func(key string, last int64) bool {
			return last < q.Needed.From && !runs.Ongoing[key]
		})
	}
	if whole.Loss != "" || whole.Overlay || len(runs.Uncovered) > 0 {
		return false
	}

	a := p.add(t, ReplaceState, whole)
	a.Read.From = min(q.Needed.From, runs.From)
	a.partitioned = true
	if q.Needed.From == covered && covered != 0 {
		a.Uncovered = whole.Since + 1
	}
	return true
}

// runFinder collects the times at which each partition of a stream has readings.
type runFinder struct {
	RunQuery
	// branch is an engine that runs no entries. It only decides which readings the stream accepts.
	branch     *engine.Engine
	partitions map[string]*partition
}

// partition summarizes the event times of one partition's readings.
type partition struct {
	// key is the engine.PartitionKey of Partitions.Keys.
	key string
	// spans holds the period of the readings in each bucket of time, keyed by the event time divided by the TTL. A
	// bucket is too short to contain a pause that ends a run.
	spans map[int64]engine.Period
}

// findRuns answers a RunQuery that has a TTL. It scans back from the needed period, twice as far each time, until it
// has found the beginning of every run or reached the start of coverage.
func findRuns(ctx context.Context, view *history.View, catalog *engine.Plan, q RunQuery) (runs Runs, err error) {
	f := &runFinder{RunQuery: q, partitions: map[string]*partition{}}
	if f.branch, err = catalog.NewBranch(engine.BranchOptions{Next: true, Names: []string{q.Stream}}); err != nil {
		return runs, err
	}

	schema := f.branch.Schema(q.Stream)
	blocks := view.Blocks(history.Gap{UpTo: math.MaxUint64})
	oldest := int64(math.MaxInt64)
	for i := range blocks {
		if _, times := blocks[i].Times(schema); !times.Empty() {
			oldest = min(oldest, times.Start())
		}
	}

	ask := history.Ask{Streams: []string{q.Stream}, Columns: append(slices.Clip(q.Columns), timeColumn(schema))}
	ask.Also = f.branch.Needs().Also
	period := engine.Period{To: q.Needed.To}
	for back := 2 * q.TTL; ; back *= 2 {
		period.From = max(q.Needed.From-back, q.Start)
		last := period.From <= max(q.Start, oldest)
		if last {
			period.From = q.Start
		}

		overlapping := slices.DeleteFunc(slices.Clone(blocks), func(b history.Block) bool {
			_, times := b.Times(schema)
			return !times.Overlaps(period)
		})
		err = replay.Scan(ctx, view, overlapping, ask, func(b *engine.StreamBatch) { f.add(b, period) })
		runs = f.runs(period.From)
		if err != nil || last || len(runs.Uncovered) == 0 {
			return runs, err
		}

		period.To = period.From
	}
}

// add records the event times of the accepted readings of a batch that lie in the period and in the wanted groups.
func (f *runFinder) add(b *engine.StreamBatch, period engine.Period) {
	rows, accepted := f.branch.Accept(b)
	if len(accepted) == 0 {
		return
	}

	named := func(name string) *column.Column { return rows.Cols[ddl.Ordinal(rows.Schema, name)] }
	columns := lists.Map(f.Columns, named)
	inGroups := f.Groups.Selects(rows)
	keys := lists.Map(f.Keys, func(key engine.GroupKey) *column.Column { return named(key.InStream) })

	var id []byte
	for _, row := range accepted {
		t := rows.Cols[rows.Schema.Time].I64[row]
		if t <= 0 || !period.Holds(t) || !inGroups(int(row)) {
			continue
		}

		id = engine.PartitionKey(id[:0], columns, int(row))
		p := f.partitions[string(id)]
		if p == nil {
			p = &partition{key: string(engine.PartitionKey(nil, keys, int(row))), spans: map[int64]engine.Period{}}
			f.partitions[string(id)] = p
		}

		span := engine.Period{From: t, To: t + 1}
		if before, known := p.spans[t/f.TTL]; known {
			span = span.Hull(before)
		}
		p.spans[t/f.TTL] = span
	}
}

// runs classifies the needed runs, given that the readings from the event time since on have been added. If since is 0,
// all have been.
func (f *runFinder) runs(since int64) Runs {
	out := Runs{From: math.MaxInt64, Uncovered: map[string]int64{}}
	for _, p := range f.partitions { // unordered: only the least and the greatest time count
		for _, run := range p.runs(f.TTL) {
			switch last := run.To - 1; {
			case last+f.TTL <= f.Needed.From: // its state has expired before the needed period
			case since == 0 || run.From >= since+f.TTL: // a whole pause is known to precede it
				out.From = min(out.From, run.From)
			default:
				out.Uncovered[p.key] = max(out.Uncovered[p.key], last)
			}
		}
	}
	return out
}

// runs merges the spans that no pause of ttl separates, and returns them in order.
func (p *partition) runs(ttl int64) (runs []engine.Period) {
	for _, i := range slices.Sorted(maps.Keys(p.spans)) {
		if last := len(runs) - 1; last >= 0 && p.spans[i].From < runs[last].To+ttl {
			runs[last].To = p.spans[i].To
		} else {
			runs = append(runs, p.spans[i])
		}
	}
	return runs
}
