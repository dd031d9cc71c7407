package job

import (
	"math"
	"slices"

	"signalbox/core/history/rowdiff"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/sinks"
)

// When a table is edited, its job recomputes all rows, although many come out the same. This file finds those, so that
// they are not written again to a table that the user owns. The owner is the node that works on the job. The mark is
// the entry up to which it replays history, and the commit is the entry at which the new version of the table takes
// over; see Phase.

// maxChangedKeys limits the memory of a comparison. Beyond it, all rows count as changed.
const maxChangedKeys = 1 << 21

// Comparison is the payload of OpCompare. The first step for a table has no Changed, and begins its comparison. The
// later steps add keys.
type Comparison struct {
	Table   string
	Key     []sinks.KeyColumn // the primary key of the table's cassandra_table
	Changed []uint64          // keys whose rows differ; see rowdiff.Diff.Changed
	Mask    uint64            // the bits of a key that count if keys are compared in groups
}

func (c *Comparison) fields(f *wire.Fields) {
	f.String(&c.Table)
	wire.List(f, &c.Key, math.MaxInt, "columns", func(k *sinks.KeyColumn) {
		f.String(&k.Name)
		f.Bool(&k.AsDate)
	})
	wire.List(f, &c.Changed, math.MaxInt, "keys", func(key *uint64) { wire.Uint(f, key) })
	wire.Uint(f, &c.Mask)
}

// comparison holds the primary keys whose rows an edit may change. The job marks its rows with any other key as
// Unchanged, and the user's table (cassandra_table) does not get those.
//
// The verdict is per key and is final at the commit, so a deletion is never sent without its replacement, whichever
// node finishes the job. In case of doubt, a key counts as changed. The owner supplies the keys that differ up to the
// mark, and the state machine adds those that either version of the table has changed since.
type comparison struct {
	// Changed is only appended to, so copies of the comparison may share it.
	Comparison
	// all is set if every key counts as changed, because there were too many or the rows could not be compared.
	all bool
	// gap is set if the user's table has lacked rows at any time since the commit. The job gives those rows a later log
	// index, so resending would miss them. All new rows are therefore written, while needless deletions are still left
	// out.
	gap bool

	// isChanged is Changed as a set. It is built on demand.
	isChanged map[uint64]bool
}

func (c *comparison) fields(f *wire.Fields) {
	c.Comparison.fields(f)
	f.Bool(&c.all)
	f.Bool(&c.gap)
}

func (c *comparison) changed() map[uint64]bool {
	if c.isChanged == nil {
		c.isChanged = map[uint64]bool{}
		for _, key := range c.Changed {
			c.isChanged[key] = true
		}
	}
	return c.isChanged
}

func (c *comparison) add(keys []uint64) {
	for _, key := range keys {
		if !c.all && !c.changed()[key] {
			c.isChanged[key] = true
			c.Changed = append(c.Changed, key)
		}
	}
	if len(c.Changed) > maxChangedKeys {
		*c = comparison{Table: c.Table, all: true}
	}
}

// Compares reports whether the current pass marks unchanged rows.
func (j *Job) Compares() bool { return len(j.compared) > 0 }

// comparisonOf returns the comparison of a table, or nil if its rows are not compared.
func (j *Job) comparisonOf(table string) *comparison {
	if i := slices.IndexFunc(j.compared, func(c comparison) bool { return c.Table == table }); i >= 0 {
		return &j.compared[i]
	}
	return nil
}

// compare applies an OpCompare step.
func (j *Job) compare(step Comparison) {
	if j.comparisonOf(step.Table) == nil {
		j.compared = append(j.compared, comparison{Table: step.Table})
	}

	c := j.comparisonOf(step.Table)
	// The first step resets the comparison, because a pass that is planned again may have another Key.
	if len(step.Changed) == 0 {
		*c = comparison{Comparison: step}
	}
	c.Mask = step.Mask
	c.add(step.Changed)
}

// observeOld adds the keys that the old version of a table changes before the commit.
func (j *Job) observeOld(live []engine.Changes) {
	for i := 0; j.Phase < Writing && i < len(live); i++ {
		if c := j.comparisonOf(live[i].Table); c != nil {
			c.add(rowdiff.Keys(live[i].Rows, c.Key))
		}
	}
}

// ComparedRows returns the rows in the memory of a branch, by table, for the tables that a job compares.
func (s *Set) ComparedRows(id uint64, branch *engine.Engine) map[string]engine.Changes {
	rows := map[string]engine.Changes{}
	if j := s.find(id); j != nil {
		for _, c := range j.compared {
			if branch.Schema(c.Table) != nil {
				rows[c.Table] = branch.Results(c.Table)
			}
		}
	}
	return rows
}

// observeNew adds the keys that the new version of a table has changed between the mark and the commit.
func (j *Job) observeNew(t *Table, atMark engine.Changes) {
	c := j.comparisonOf(t.Table)
	if c == nil {
		return
	}
	held, err := j.Held(t.Table)
	if err != nil || atMark.Rows == nil {
		c.all = true
		return
	}

	diff := rowdiff.Diff{Key: c.Key, Schema: atMark.Rows.Schema}
	diff.AddOld(atMark.Filter(t.Covers(atMark.Rows)).Rows)
	if held.Rows != nil {
		diff.AddNew(held.Filter(t.Covers(held.Rows)))
	}
	keys, _ := diff.Changed()
	c.add(keys)
}

// markUnchanged returns the rows with Unchanged set, if their table is compared.
func (j *Job) markUnchanged(rows engine.Changes) engine.Changes {
	c := j.comparisonOf(rows.Table)
	if c == nil || c.all {
		return rows
	}

	rows.Unchanged = make([]bool, rows.Rows.Len)
	for i, key := range rowdiff.Keys(rows.Rows, c.Key) {
		changed := c.changed()[key] || c.changed()[key&c.Mask]
		// After a gap, only a deletion can be left out; see comparison.gap.
		rows.Unchanged[i] = !changed && (!c.gap || rows.IsDeleted(i))
	}
	return rows
}

// NoteGaps asks, for each compared table, whether its cassandra_table lacks rows. It is called for every entry.
func (s *Set) NoteGaps(hasGap func(table string) bool) {
	for _, j := range s.jobs {
		for i := 0; j.Phase >= Writing && i < len(j.compared); i++ {
			c := &j.compared[i]
			c.gap = c.gap || hasGap(c.Table)
		}
	}
}
