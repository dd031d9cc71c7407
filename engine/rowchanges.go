package engine

import (
	"cmp"
	"maps"
	"slices"

	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/engine/plan/joinside"
	"signalbox/engine/static/keyed"
	"signalbox/internal/errcode"
	"signalbox/internal/feature"
)

// This file handles the static tables that change row by row, because users edit them or a source is polled for them.
// Their rows are in ddl.Relation.Keyed instead of Rows.
//
// A version of such a table is named by the index of the log entry that made it. History keeps the versions, so that a
// replay can join each reading with the rows of its time. A version has either all rows, or only the change from the
// previous one.

// KeyedTables captures the tables that change by rows.
func (e *Engine) KeyedTables() (out []*keyed.State) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, r := range e.cat.list {
		if r.Keyed == nil {
			continue
		}
		out = append(out, &keyed.State{Definition: r.Definition, Name: r.Name, Schema: r.Schema, Version: r.Version,
			Fingerprint: r.Definition.Fingerprint(r.Schema), Loaded: !r.AwaitsPoll(), Len: r.Keyed.Len(),
			HasMembers: e.cat.hasMembers(r), Size: r.Keyed.Size(), Failure: r.Failure, Notes: r.Notes,
			KeepsNotes: e.features().Has(feature.PollNotes), Added: r.Added, Log: r.Log, Captured: r.Keyed.Capture()})
	}
	return out
}

// hasMembers reports whether a table lists the members of some scope.
func (c *catalog) hasMembers(r *relation) bool {
	return slices.ContainsFunc(c.scopes(), func(s *ddl.Scope) bool { return c.find(s.Members.Table) == r })
}

// History gets a checkpoint with all rows of a table once the changes since the last checkpoint weigh as much as those
// rows. Weights are counted in rows. This bounds what a replay reads before it begins, and at most doubles the history
// of large changes.
const (
	minChangeWeight     = 8
	minCheckpointWeight = 4096
)

// ChangeRows executes a command as part of the log entry that Apply gets next, which has the given index and time (µs).
// It returns the versions that history has to keep: nothing if no row has changed, all rows for a first load, and
// otherwise the change, perhaps followed by a checkpoint.
func (e *Engine) ChangeRows(c *keyed.Command, index uint64, time int64) ([]keyed.Version, error) {
	e.mu.Lock()
	defer e.mu.Unlock()

	r := e.cat.find(c.Table)
	switch {
	case r == nil || r.Keyed == nil || r.Definition.Fingerprint(r.Schema) != c.Fingerprint:
		return nil, ddl.ErrOutdated
	case c.Polled && c.Base != r.Version, r.Version == index:
		// A poll must be based on the current version, and one entry can make only one version.
		return nil, ddl.ErrOutdated
	case c.Polled == r.Definition.Editable:
		// A poll cannot change an editable table, and a user cannot change a polled one.
		return nil, errcode.Errorf(errcode.Invalid, "%s is owned by %s", r.Name, r.Definition.Owner())
	case c.Notes != nil && !e.features().Has(feature.PollNotes):
		return nil, ddl.ErrOutdated
	}

	if c.Failure != (keyed.Failure{}) {
		r.Failure = c.Failure
		return nil, nil
	}
	change, err := r.Keyed.Resolve(c, &r.Log)
	if err != nil {
		return nil, err
	}

	r.Failure = keyed.Failure{}
	if c.Notes != nil {
		r.Notes = *c.Notes
	}
	// fillsColumns says that this poll is the first to bring values for columns that an edit has added.
	fillsColumns := keyed.AwaitsPoll(r.Added)
	if fillsColumns {
		r.Added = keyed.PolledAt(r.Added, index)
	}

	if r.AwaitsPoll() {
		r.Keyed.Load(change)
		r.noteVersion(index)
		return []keyed.Version{r.wholeVersion()}, nil
	}
	if change.Rows.Len == 0 && fillsColumns {
		r.Version = index
		return []keyed.Version{r.wholeVersion()}, nil
	}
	if change.Rows.Len == 0 {
		return nil, nil
	}

	versions := []keyed.Version{{Index: index, Key: r.Definition.Key, IsChange: true, Previous: r.Version,
		Removed: change.Removed, Rows: func() (*column.Batch, error) { return change.Rows.Frozen(), nil }}}
	r.Keyed.Apply(change)
	r.Log.Add(r.Keyed, change, index, time, c.By)
	r.noteVersion(index)

	r.SinceCheckpoint += max(change.Rows.Len, minChangeWeight)
	if fillsColumns || r.SinceCheckpoint >= max(r.Keyed.Len(), minCheckpointWeight) {
		checkpoint := r.wholeVersion()
		checkpoint.Checkpoint = true
		versions = append(versions, checkpoint)
	}
	return versions, nil
}

// SetAsidePoll records a failed poll whose command, of the given size, has crashed the nodes. time is in µs. If bytes
// is 0, the next poll may propose a command of the same size again.
func (e *Engine) SetAsidePoll(table string, bytes int, time int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	r := e.cat.find(table)
	if r == nil || r.Definition.Source == "" {
		return
	}

	r.Notes.SetAsideBytes = bytes
	r.Failure.Since = cmp.Or(r.Failure.Since, time)
	r.Failure.Polls++
	r.Failure.Cause = "because its result has ended the nodes, and was set aside"
}

func (r *relation) noteVersion(index uint64) {
	r.Version = index
	r.Filled = true
	r.rowsVersion++
}

// wholeVersion returns a version with all current rows, to which later changes apply, and resets the weight of changes.
func (r *relation) wholeVersion() keyed.Version {
	r.SinceCheckpoint = 0
	rows := r.CurrentRows()
	return keyed.Version{Index: r.Version, Key: r.Definition.Key,
		Rows: func() (*column.Batch, error) { return rows(), nil }}
}

// KeyedVersion is called after Commit, for a table that changes row by row. If the plan has given the table other
// columns, another key or its first rows, KeyedVersion returns all rows as the version of the log entry index. Later
// changes apply to that version.
func (p *Plan) KeyedVersion(table string, index uint64) (v keyed.Version, isNew bool) {
	p.e.mu.Lock()
	defer p.e.mu.Unlock()

	r := p.next.find(table)
	was := p.was.find(table)
	if r.Keyed == nil || r.AwaitsPoll() {
		return v, false
	}
	keepsRows := was != nil && was.Keyed == r.Keyed && !p.Brings(table)
	if keepsRows && !wasUnloaded(was, r) {
		return v, false
	}

	r.Version = index
	if slices.Contains(p.Polled, r.Name) {
		r.Added = keyed.PolledAt(r.Added, index)
	}
	return r.wholeVersion(), true
}

// AddedColumns returns ddl.Relation.Added of a table after the plan, and the rows of a poll that comes with the plan,
// or nil.
func (p *Plan) AddedColumns(table string) (added []keyed.AddedColumn, polled *column.Batch) {
	p.e.mu.Lock()
	defer p.e.mu.Unlock()
	r := p.next.find(table)
	if slices.Contains(p.Polled, r.Name) {
		polled = p.rowsAfter(r)
	}
	return r.Added, polled
}

// wasUnloaded reports whether a table was redeclared before its first poll, as when it becomes editable. History then
// has no version of it.
func wasUnloaded(was, is *relation) bool { return was != is && was.AwaitsPoll() }

// AwaitsPoll reports whether a table has no rows after the plan because its source has not answered yet.
func (p *Plan) AwaitsPoll(table string) bool {
	p.e.mu.Lock()
	defer p.e.mu.Unlock()
	return p.next.find(table).AwaitsPoll()
}

// UseRows makes a static table of a branch use rows, which must have the table's columns. The caller changes these rows
// between entries, and calls UseRows again after each change.
func (e *Engine) UseRows(name string, rows *keyed.Table) {
	e.mu.Lock()
	defer e.mu.Unlock()
	r := e.cat.find(name)
	wasWhole := r.Keyed == nil
	r.Keyed = rows
	r.rowsVersion++
	if wasWhole {
		r.Rows = column.NewBatch(r.Schema, 0)
		e.listSides()
	}
}

// follower returns the index that keeps the side of a join up to date row by row. It returns nil if the side has to be
// built as a whole.
func (t queryTables) follower(spec joinside.Spec) *joinside.Follower {
	scan := spec.FollowedScan()
	if scan == nil || plan.Any(spec.Node, t.cat.varies) {
		return nil
	}
	table := t.find(scan.Table).Keyed
	if table == nil {
		return nil
	}

	digest := spec.Digest()
	f, _ := table.Indexes[digest].(*joinside.Follower)
	if f == nil {
		f = joinside.Follow(spec, table)
		table.Indexes[digest] = f
	}
	return f
}

// prepareFollower builds a follower's side ahead of its use. It ignores a panic, as largeSide.prepare does.
func (e *Engine) prepareFollower(spec joinside.Spec) {
	defer func() { _ = recover() }()
	if f := e.tablesOf(nil).follower(spec); f != nil {
		f.Side(e.features(), e.evaluateOver)
	}
}

// evaluateOver runs a plan that scans one table over the given rows.
func (e *Engine) evaluateOver(n plan.Node, rows *column.Batch) (*column.Batch, error) {
	opt := e.batchOptions()
	opt.Strict = true
	return batch.RunNode(n, func(*plan.Scan) ([]*column.Batch, error) { return []*column.Batch{rows}, nil }, opt)
}

// dropFollowers frees the indexes of joins that are no longer declared.
func (e *Engine) dropFollowers() {
	used := map[[32]byte]bool{}
	for _, spec := range e.cat.lookups() {
		if spec.FollowedScan() != nil {
			used[spec.Digest()] = true
		}
	}
	for _, r := range e.cat.list {
		if r.Keyed != nil {
			maps.DeleteFunc(r.Keyed.Indexes, func(digest [32]byte, _ any) bool { return !used[digest] })
		}
	}
}
