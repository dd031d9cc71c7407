package recompute

import (
	"context"
	"math"
	"slices"
	"time"

	"signalbox/core/deliver/sinkset"
	"signalbox/core/fsm"
	"signalbox/core/fsm/job"
	"signalbox/core/history/rowdiff"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
	"signalbox/sinks"
)

// An edit writes only the rows that it changes to a user's table, which is the destination of the option
// cassandra_table. The job's owner compares old and new rows before the commit, while the old rows are intact, and
// replicates the primary keys that differ. See "Edits and a user's table" in DESIGN.md.

const (
	// maxComparedKeys limits the owner's memory. The keys of a larger table are compared in this many groups.
	maxComparedKeys = 1 << 20
	keysPerStep     = 1 << 15          // changed keys in one log item
	keyTimeout      = 10 * time.Second // for reading a primary key from the sink
)

// keepsUserTable reports whether a table has the same cassandra_table before and after an edit.
func keepsUserTable(was, is *sinks.Table) bool {
	return is.Destinations.CassandraTable != "" && was.Destinations.CassandraTable == is.Destinations.CassandraTable
}

// whyIncomparable explains why the rows of two definitions cannot be compared. It returns "" if they can.
func whyIncomparable(was, is *sinks.Table, level int) string {
	switch {
	case !feature.At(level).Has(feature.OwnedRows):
		return "not all nodes run this release yet"
	case was.Edits.Version() != is.Edits.Version(), !ddl.SameSchema(was.Schema, is.Schema):
		// After such an edit, delivery may give up rows that are held back, so the user's table may lack them.
		return "it changes the columns"
	case !was.UserKey().Equal(is.UserKey()) || was.Destinations.Unique != is.Destinations.Unique:
		return "it changes the key"
	}
	return ""
}

// userSink returns the sink that writes the cassandra_table of a table, or nil.
func (r *Runner) userSink(t *sinks.Table) *sinkset.Sink {
	for _, sink := range r.Sinks.All {
		if sink.WritesUserTable(t) {
			return sink
		}
	}
	return nil
}

// comparisons holds a Diff for each compared table of a pass, by table name.
type comparisons map[string]*rowdiff.Diff

// newComparisons prepares a comparison for each table of a backfill pass that keeps its user's table and can be
// compared.
func (t *task) newComparisons(ctx context.Context, catalog *engine.Plan, p *pass) comparisons {
	all := comparisons{}
	if t.Cause != job.Backfill || p.RowsOnly {
		return all
	}

	before, after := catalog.Tables()
	for _, name := range p.replaced() {
		was, _ := FindTable(before, name)
		is, _ := FindTable(after, name)
		if !keepsUserTable(&was, &is) || whyIncomparable(&was, &is, t.Level()) != "" || t.userSink(&is) == nil {
			continue
		}

		key := primaryKey(ctx, t.userSink(&is), &is)
		unique := len(is.UserKey().Parts) > 0 && !key.Shared
		all[name] = &rowdiff.Diff{Key: key.Columns, Schema: is.Schema, Unique: unique, MaxKeys: maxComparedKeys}
	}
	return all
}

// primaryKey asks the sink for the primary key of a user's table. Without an answer, it returns a key that
// distinguishes no more rows than the real one does.
func primaryKey(ctx context.Context, sink *sinkset.Sink, t *sinks.Table) (key sinks.PrimaryKey) {
	if sink.KeyReader != nil {
		ctx, cancel := context.WithTimeout(ctx, keyTimeout)
		defer cancel()
		if key, err := sink.KeyReader.PrimaryKey(ctx, *t); err == nil {
			return key
		}
	}

	names := t.UserKey().Fixed
	if names == nil && t.Destinations.Unique == "" && t.Time != "" {
		names = []string{t.Time}
	}
	key.Columns = lists.Map(names, func(name string) sinks.KeyColumn { return sinks.KeyColumn{Name: name} })
	return key
}

// addNew adds rows of the replay to the comparison of their table, if it has one.
func (all comparisons) addNew(p *job.Pass, rows engine.Changes) {
	if diff := all[rows.Table]; diff != nil {
		diff.AddNew(rows.Filter(p.Table(rows.Table).Covers(rows.Rows)))
	}
}

// addDeletions adds the deletions in the output of the replay, because the replay may delete a row that has already
// left memory.
func (all comparisons) addDeletions(p *job.Pass, out *engine.Output) {
	for _, rows := range out.Changes {
		if all[rows.Table] != nil && slices.Contains(rows.Deleted, true) {
			all.addNew(p, rows.Filter(rows.IsDeleted))
		}
	}
}

// compareOld adds the rows that the pass replaces to the comparisons, both from memory and from results.db.
func (t *task) compareOld(ctx context.Context, catalog *engine.Plan, p *job.Pass, all comparisons) error {
	for _, x := range p.Tables {
		diff := all[x.Table]
		if diff == nil {
			continue
		}

		// From this step on, the state machine notes the keys of the old rows that change.
		begin := job.Comparison{Table: x.Table, Key: diff.Key, Mask: math.MaxUint64}
		if err := t.sendComparison(ctx, begin); err != nil {
			return err
		}

		inMemory := catalog.Results(x.Table)
		stale := x.Stale()
		diff.AddOld(inMemory.Filter(stale.Covers(inMemory.Rows)).Rows)

		if err := t.AllStored(ctx); err != nil {
			return err
		}
		before, _ := catalog.Tables()
		was, _ := FindTable(before, x.Table)
		ask := askFor(was, stale, engine.Groups{})
		ask.Except = idSet(inMemory.IDs)
		err := t.scanStored(ctx, ask, func(old engine.Changes) error {
			diff.AddOld(old.Filter(stale.Covers(old.Rows)).Rows)
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// sendChanged replicates the keys that differ, once the replay has reached the mark.
func (t *task) sendChanged(ctx context.Context, p *job.Pass, c *computed) error {
	for _, x := range p.Tables {
		if c.compared[x.Table] == nil {
			continue
		}
		diff := c.compared[x.Table].Clone() // the commit may be tried again, with a later mark
		comparisons{x.Table: diff}.addNew(p, c.run.Engine.Results(x.Table))
		changed, mask := diff.Changed()
		for keys := range slices.Chunk(changed, keysPerStep) {
			if err := t.sendComparison(ctx, job.Comparison{Table: x.Table, Changed: keys, Mask: mask}); err != nil {
				return err
			}
		}
	}
	return nil
}

func (t *task) sendComparison(ctx context.Context, c job.Comparison) error {
	step := t.step(job.OpCompare)
	step.Comparison = c
	_, err := t.Submit(ctx, fsm.StepItem(step))
	return err
}
