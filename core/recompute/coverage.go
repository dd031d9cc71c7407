package recompute

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strings"

	"signalbox/core/fsm/job"
	"signalbox/core/history"
	"signalbox/core/recompute/replay"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
	"signalbox/sinks"
)

// Planned is the plan of a job, together with the catalog and the view of history that it was made from.
type Planned struct {
	Actions  []Action
	Readings uint64  // number of readings that its replays read
	Seconds  float64 // rough estimate of the time that the replays take

	catalog *engine.Plan
	view    *history.View
}

// These replay speeds serve for estimates, in readings per second.
const (
	columnarSpeed = 2_000_000
	entrySpeed    = 300_000
)

// Plan plans a request from what this node has stored in history and in results.db, and estimates its cost.
func (r *Runner) Plan(ctx context.Context, request Request, catalog *engine.Plan) (*Planned, error) {
	p := &Planned{catalog: catalog}
	db := &storedRows{Runner: r, ctx: ctx}
	c := Coverage{Level: r.Level(), Now: r.State.Clock()}
	if r.Sinks.Store.Queries != nil {
		c.Stored = db
	}

	if r.History != nil {
		p.view = r.History()
		if err := p.view.Whole(); err != nil {
			return nil, err
		}
		c.Horizon = func(from int64) engine.Horizon { return viewHorizon(p.view, from) }

		// The planner cannot handle errors, so its callbacks collect them in db.err.
		c.Runs = func(q RunQuery) (runs Runs) {
			var err error
			switch {
			case q.TTL > 0:
				runs, err = findRuns(ctx, p.view, catalog, q)
			case request.Rough:
				runs.From = q.Start
			default:
				runs, err = probeRuns(ctx, p.view, catalog, r.State.Imported(), q)
			}
			db.err = cmp.Or(db.err, err)
			return runs
		}

		if !request.Rough {
			c.Late = func(a *Action) uint64 {
				late, err := probeLate(ctx, p.view, catalog, r.State.Imported(), a)
				db.err = cmp.Or(db.err, err)
				return late
			}
		}

		for _, x := range r.State.Imported() {
			if p.view.Dropped(x.Stream, x.Entries, x.Arrived-1) {
				c.Dropped = append(c.Dropped, x)
			} else {
				c.Imports = append(c.Imports, x)
			}
		}
	}

	p.Actions = Plan(request, catalog, c)

	for _, x := range passes(p.Actions, request.Cause) {
		streams := lists.Map(catalog.Streams(x.Names()),
			func(name string) *column.Schema { return catalog.Next.Find(name).Schema })
		const withStatics = false
		blocks := replay.Needed(p.view.Blocks(history.Gap{UpTo: math.MaxUint64}), streams, x.Read, withStatics)
		n := replay.Readings(blocks, streams)
		n += request.Adds
		p.Readings += n

		if x.columnar {
			p.Seconds += float64(n) / columnarSpeed
		} else {
			p.Seconds += float64(n) / entrySpeed
		}
	}
	return p, db.err
}

// viewHorizon returns the horizon of a view, treating the readings before the event time from as missing. If from is 0,
// all readings count.
func viewHorizon(view *history.View, from int64) engine.Horizon {
	spans := view.Spans()
	return func(stream, timeColumn string) (int64, bool) {
		newest, truncated := view.Horizon(stream, timeColumn)
		excludes := slices.ContainsFunc(spans, func(s history.Span) bool {
			return strings.EqualFold(s.Stream, stream) && (s.Min < from || !strings.EqualFold(s.Time, timeColumn))
		})
		if from != 0 && excludes && (!truncated || newest < from) {
			return from - 1, true
		}
		return newest, truncated
	}
}

// storedRows implements Stored with this node's database.
type storedRows struct {
	*Runner
	ctx context.Context
	// err is the first error, which the methods of Stored cannot return.
	err error
}

// Oldest implements Stored.
func (r *Runner) Oldest(name string) int64 {
	table, ok := FindTable(r.State.Tables(), name)
	if db := r.Sinks.Store.Queries; ok && db != nil && db.Retention(table) != 0 {
		return max(0, r.State.Clock()-db.Retention(table).Microseconds())
	}
	return 0
}

// ExpiredBefore implements Stored. It differs from Oldest for a table that is exempt from the default retention, but
// was not in an earlier release.
func (r *Runner) ExpiredBefore(name string) int64 {
	table, ok := FindTable(r.State.Tables(), name)
	db := r.Sinks.Store.Queries
	if !ok || db == nil || table.Retention != sinks.Lasting {
		return r.Oldest(name)
	}

	table.Retention = 0
	byDefault := db.Retention(table)
	if byDefault == 0 {
		return 0
	}
	return max(0, min(r.CompleteFrom(name), r.State.Clock()-byDefault.Microseconds()))
}

// CompleteFrom implements Stored.
func (r *Runner) CompleteFrom(name string) int64 {
	table, ok := FindTable(r.State.Tables(), name)
	if db := r.Sinks.Store.Queries; ok && db != nil {
		if since, err := db.CompleteFrom(table); err == nil {
			return since
		}
	}
	return math.MaxInt64
}

// errEnough ends a scan early. It is not a failure.
var errEnough = errors.New("enough rows")

// First implements Stored.
func (s *storedRows) First(rows engine.Backfill, groups engine.Groups, before uint64) (least int64, found bool) {
	table, ok := FindTable(s.State.Tables(), rows.Table)
	if !ok || ddl.Ordinal(table.Schema, rows.Column) < 0 {
		return rows.From, ok
	}

	ask := askFor(table, rows.Stale(), groups)
	ask.Before = before
	least = math.MaxInt64
	err := cmp.Or(s.AllStored(s.ctx), s.scanStored(s.ctx, ask, func(old engine.Changes) error {
		covered := rows.Stale().Covers(old.Rows)
		selected := groups.Selects(old.Rows)
		for i := range old.IDs {
			if covered(i) && selected(i) {
				least = min(least, timeOf(old.Rows, rows.Column, i)-rows.Shift)
				found = true
			}
		}
		// The rows come in the order of this column, so later parts have no smaller value.
		if found && ask.Time == rows.Column {
			return errEnough
		}
		return nil
	}))

	if !errors.Is(err, errEnough) {
		s.err = cmp.Or(s.err, err)
	}
	return least, found
}

// timeOf returns the value of a time column in a row. For a window, it returns the start.
func timeOf(rows *column.Batch, name string, row int) int64 {
	d := rows.Cols[ddl.Ordinal(rows.Schema, name)].Datum(row)
	if len(d.L) > 0 {
		return d.L[0].I
	}
	return d.I
}

// askFor returns a query for the stored rows in a range and in some groups. The result may include other rows. It is
// ordered by time if the time of a row never changes.
func askFor(table sinks.Table, rows *engine.Backfill, groups engine.Groups) engine.Past {
	ask := engine.Past{Table: table.Name, Schema: table.Schema, Edits: table.Edits, From: math.MinInt64, To: math.MaxInt64}

	i := table.Schema.Ordinal(table.Time)
	fixed := table.AppendOnly || slices.Contains(table.Key, table.Time)
	if i >= 0 && fixed && table.Schema.Fields[i].Type.Kind == column.Timestamp {
		ask.Time = table.Time
	}

	if ask.Time != "" && rows.Column == ask.Time {
		ask.From = rows.From
		ask.To = cmp.Or(rows.To, math.MaxInt64)
	}
	if groups.Column != "" {
		ask.Equal = map[string][]string{groups.Column: groups.Values}
	}
	return ask
}

// FindTable returns the description of the streaming table with this name, if there is one.
func FindTable(relations []engine.TableInfo, name string) (t sinks.Table, ok bool) {
	for i := range relations {
		if !strings.EqualFold(relations[i].Name, name) {
			continue
		}
		if found := sinks.Tables(relations[i : i+1]); len(found) > 0 {
			return found[0], true
		}
	}
	return t, false
}

// scanStored calls use with rows of this node's database, marked as deletions. A node without a database has no rows.
func (r *Runner) scanStored(ctx context.Context, p engine.Past, use func(engine.Changes) error) (err error) {
	p.Interrupt = ctx.Err
	p.Use = func(rows *column.Batch, ids []engine.RowID) bool {
		err = use(asDeletions(engine.Changes{Table: p.Table, Rows: rows, IDs: ids}))
		return err == nil
	}

	if db := r.Sinks.Store.Queries; db != nil {
		failed := p.Read(db.Historian.History)
		return cmp.Or(err, failed)
	}
	return nil
}

// asDeletions marks all rows as deleted, with the highest possible revision.
func asDeletions(c engine.Changes) engine.Changes {
	c.Revisions = slices.Repeat([]uint32{math.MaxUint32}, c.Rows.Len)
	c.Deleted = slices.Repeat([]bool{true}, c.Rows.Len)
	return c
}

// ScanDevice calls use with a device's stored rows, marked as deletions. It reads only the rows that were written
// before the log entry before, or all rows if that is 0.
func (r *Runner) ScanDevice(ctx context.Context, rows engine.Selector, before uint64,
	use func(engine.Changes) error) error {
	table, ok := FindTable(r.State.Tables(), rows.Name)
	if !ok {
		return nil
	}

	p := engine.Past{Table: table.Name, Schema: table.Schema, Edits: table.Edits, Before: before}
	p.Equal = map[string][]string{}
	for name, value := range rows.Key { // unordered: into a map
		p.Equal[name] = []string{value}
	}
	return r.scanStored(ctx, p, func(part engine.Changes) error { return use(part.Pick(rows.Matching(part.Rows))) })
}

// periodOf returns the event time from the oldest of some stored rows to the end of the newest one's window.
func periodOf(catalog *engine.Plan, rows engine.Changes, s job.Source) engine.Period {
	unit := timeUnit(rows.Rows.Schema, s.Column)
	oldest := int64(math.MaxInt64)
	newest := int64(math.MinInt64)
	for row := range rows.Rows.Len {
		t := timeOf(rows.Rows, s.Column, row) * unit
		oldest = min(oldest, t)
		newest = max(newest, t)
	}
	return engine.Period{From: oldest, To: max(newest, catalog.Settled(s.Table, newest+1))}
}

// feedSource feeds a replay the stored rows that a pass takes from the source table s, oldest first.
func (r *Runner) feedSource(ctx context.Context, catalog *engine.Plan, run *replay.Replay, p *job.Pass,
	s job.Source) error {
	table, ok := FindTable(run.Engine.Tables(), s.Table) // the same change may rename its columns
	if !ok {
		return ddl.ErrOutdated
	}

	// A FromStored pass reads the range of the source. Any other pass reads the rows before those that history covers.
	wanted := engine.Backfill{Column: s.Column, From: math.MinInt64, To: s.From}
	if p.FromStored {
		wanted = s.Backfill
	}
	ask := askFor(table, &wanted, engine.Groups{})
	ask.Time = s.Column
	if !p.FromStored {
		ask.From = engine.Period{From: s.Oldest}.Start()
	} else if p.Index == 0 { // before the commit, the rows after the mark are in the job's tail
		ask.Before = p.Mark
	}

	var pending engine.Changes
	// give feeds the pending rows that are earlier than before. Rows with the same time must stay together, or the
	// later ones would be late.
	give := func(before int64) error {
		due := func(row int) bool { return timeOf(pending.Rows, s.Column, row) < before }
		rows := pending.Filter(due)
		pending = pending.Filter(func(row int) bool { return !due(row) })
		rows.Revisions = slices.Repeat([]uint32{1}, rows.Rows.Len)
		rows.Deleted = nil
		rows.Rows.Schema = ask.Schema
		if rows.Rows.Len == 0 {
			return nil
		}

		in := &engine.Input{Time: timeOf(rows.Rows, s.Column, 0), Stored: &rows}
		if !p.FromStored && feature.At(r.Level()).Has(feature.RevisableStoredRows) {
			in.StoredPeriod = periodOf(catalog, rows, s)
		}
		return run.Apply(ctx, in)
	}

	if err := r.AllStored(ctx); err != nil {
		return err
	}
	if p.FromStored && beginsBefore(wanted, table.Schema, r.CompleteFrom(s.Table)) { // rows were lost since planning
		return ddl.ErrOutdated
	}

	err := r.scanStored(ctx, ask, func(part engine.Changes) error {
		pending.Append(part.Filter(wanted.Covers(part.Rows)))
		if pending.Rows.Len == 0 || table.Schema.Fields[table.Schema.Ordinal(s.Column)].Type.Kind != column.Timestamp {
			return nil // the database orders rows only by timestamps
		}
		return give(timeOf(pending.Rows, s.Column, pending.Rows.Len-1))
	})
	if err != nil || pending.Rows == nil {
		return err
	}
	return give(math.MaxInt64)
}
