package history

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"strings"

	"signalbox/edge/wire"
	"signalbox/engine/column"
	"signalbox/engine/static/keyed"
)

// This file handles the static tables that change by rows. Such a table is stored as whole versions, each followed by
// changes. A whole version is either a replacement or a checkpoint, which repeats all rows as the change of the same
// entry left them.

// changedTable is the part of a head that describes a table with changes or checkpoints in the block.
type changedTable struct {
	name        string
	changes     int
	checkpoints []uint64
	// bytes is the size of the changes and checkpoints on disk, or 0 if it was not recorded. See
	// Store.RecordChangeSizes.
	bytes int
}

// Fields implements wire.Record.
func (t *changedTable) Fields(f *wire.Fields) {
	f.String(&t.name)
	wire.Uint(f, &t.changes)
	wire.List(f, &t.checkpoints, math.MaxInt, "checkpoints", func(index *uint64) { wire.Uint(f, index) })
}

func changedTables(marks []tableMark) (list []changedTable) {
	for i := range marks {
		t := &marks[i]
		if t.isReplacement() {
			continue
		}

		at := slices.IndexFunc(list, func(x changedTable) bool { return strings.EqualFold(x.name, t.name) })
		if at < 0 {
			at = len(list)
			list = append(list, changedTable{name: t.name})
		}
		if t.IsChange {
			list[at].changes++
		} else {
			list[at].checkpoints = append(list[at].checkpoints, t.index)
		}
	}
	return list
}

// replacements returns how many of the block's table versions are replacements.
func (h *head) replacements() int {
	n := h.tables
	for _, t := range h.changed {
		n -= t.changes + len(t.checkpoints)
	}
	return n
}

func (h *head) changesOf(name string) *changedTable {
	if i := slices.IndexFunc(h.changed, func(t changedTable) bool { return strings.EqualFold(t.name, name) }); i >= 0 {
		return &h.changed[i]
	}
	return nil
}

// TableVersion records a version of a table that changes by rows. The caller must then call Add for its entry.
func (s *Store) TableVersion(name string, v keyed.Version) {
	s.locked(func() { s.tables = append(s.tables, tableMark{index: v.Index, name: name, Version: v}) })
}

// addTables appends versions of static tables. It counts the memory of changes towards the block's size, so that a
// block without readings also fills up and is written.
func (b *block) addTables(marks []tableMark) {
	const perColumn, perValue = 256, 16
	for i := range marks {
		if marks[i].IsChange {
			rows := marks[i].inMemory()
			b.bytes += len(rows.Cols) * (perColumn + perValue*rows.Len)
		}
	}
	b.tables = append(b.tables, marks...)
}

// byLogOrder orders marks by entry and table name. Within one entry, a change comes before its checkpoint.
func byLogOrder(a, b tableMark) int {
	order := cmp.Or(cmp.Compare(a.index, b.index), strings.Compare(a.name, b.name))
	if order != 0 || a.IsChange == b.IsChange {
		return order
	}
	if a.IsChange {
		return -1
	}
	return 1
}

// lastVersions merges two lists, and leaves out what a later whole version makes obsolete.
func lastVersions(a, b []tableMark) (out []tableMark) {
	if len(b) == 0 {
		return a
	}

	all := slices.Concat(a, b)
	slices.SortStableFunc(all, byLogOrder)

	// Walk backwards. A table is complete once its last whole version has been reached.
	complete := map[string]bool{}
	for _, t := range slices.Backward(all) {
		name := strings.ToLower(t.name)
		if repeated := len(out) > 0 && byLogOrder(out[len(out)-1], t) == 0; !repeated && !complete[name] {
			out = append(out, t)
			complete[name] = !t.IsChange
		}
	}
	slices.Reverse(out)
	return out
}

// ChangedByRows reports whether history has changes of single rows of a table.
func (v *View) ChangedByRows(name string) bool {
	for x := range v.blocks() {
		if x.head.changesOf(name) != nil {
			return true
		}
	}
	return slices.ContainsFunc(v.absentTables(), func(t tableMark) bool {
		return !t.isReplacement() && strings.EqualFold(t.name, name)
	})
}

// WholeVersions lists the entries in g that hold a whole version of a table, in log order.
func (v *View) WholeVersions(name string, g Gap) (list []uint64, err error) {
	note := func(marks []tableMark) {
		for i := range marks {
			if !marks[i].IsChange && strings.EqualFold(marks[i].name, name) {
				list = append(list, marks[i].index)
			}
		}
	}

	note(v.absentTables())
	for x := range v.blocksIn(g) {
		if t := x.head.changesOf(name); t != nil {
			list = append(list, t.checkpoints...)
		}
		if x.head.replacements() > 0 {
			marks, err := v.tablesOf(x)
			if err != nil {
				return nil, err
			}
			note(marks)
		}
	}

	slices.Sort(list)
	return slices.DeleteFunc(slices.Compact(list), func(index uint64) bool { return !g.holds(index) }), nil
}

// blocksIn iterates over the blocks that have entries in g.
func (v *View) blocksIn(g Gap) iter.Seq[*blockRef] {
	return func(yield func(*blockRef) bool) {
		for i := v.search(g.After); i < v.len() && v.at(i).head.first <= g.UpTo && yield(v.at(i)); {
			i++
		}
	}
}

// TableVersions returns the versions of a static table that the entries of g have set, in log order. Where entries are
// absent, some versions may be missing, which Version.Previous reveals.
func (v *View) TableVersions(name string, g Gap) (versions []keyed.Version, err error) {
	if i := slices.IndexFunc(v.gaps(), g.overlaps); i >= 0 {
		return nil, v.holes[i].err()
	}

	var found []tableMark
	note := func(marks []tableMark) {
		for _, t := range marks {
			if !g.holds(t.index) || !strings.EqualFold(t.name, name) {
				continue
			}
			if t.pieces != nil {
				t = t.packed() // otherwise the pieces keep their whole block in memory
			}
			found = append(found, t)
		}
	}

	for _, a := range v.absent.touching(g) {
		note(a.tables)
	}
	for x := range v.blocksIn(g) {
		if x.head.replacements() > 0 || x.head.changesOf(name) != nil {
			marks, err := v.tablesOf(x)
			if err != nil {
				return nil, err
			}
			note(marks)
		}
	}

	slices.SortStableFunc(found, byLogOrder)
	for _, t := range slices.CompactFunc(found, func(a, b tableMark) bool { return byLogOrder(a, b) == 0 }) {
		version := t.Version
		version.Index = t.index
		version.Rows = t.read
		versions = append(versions, version)
	}
	return versions, nil
}

// RecoverRows offers the store the current state of a table that changes by rows. If changes were lost with absent
// entries, the store reconstructs the rows at the end of the absence by undoing the later changes, and keeps them as a
// checkpoint.
func (s *Store) RecoverRows(now *keyed.State) {
	v := s.View()
	for _, a := range v.absent {
		last, err := v.versionAt(now, a.UpTo)
		if err != nil || !a.holds(last) || a.leadsTo(now.Name, last) {
			// An error means a hole. RecoverRows is called again after its repair.
			continue
		}

		later, err := v.changesAfter(now, a.UpTo)
		if err != nil {
			continue
		}
		if t, ok := undo(now, later); ok {
			a.tables = []tableMark{t.packed()}
			a.readings = 0 // the recorded absence counts them already
			s.locked(func() { s.recordAbsence(a) })
		}
	}
}

// versionAt returns the version of a table that applied at the entry index. It infers this from the next version, or
// from the current state if there is none. It returns 0 if the version is unknown.
func (v *View) versionAt(now *keyed.State, index uint64) (uint64, error) {
	g := Gap{index, max(index, now.Version)}
	for x := range v.blocksIn(g) {
		if x.head.changesOf(now.Name) != nil {
			g.UpTo = min(g.UpTo, x.head.last)
			break
		}
	}

	later, err := v.TableVersions(now.Name, g)
	if len(later) == 0 {
		return now.Version, err
	}
	return later[0].Previous, nil
}

// changesAfter returns the versions of a table that follow the entry after, up to the first whole version or the
// current one.
func (v *View) changesAfter(now *keyed.State, after uint64) ([]keyed.Version, error) {
	g := Gap{after, max(after, now.Version)}
	whole, err := v.WholeVersions(now.Name, g)
	if err != nil {
		return nil, err
	}
	if len(whole) > 0 {
		g.UpTo = whole[0]
	}
	return v.TableVersions(now.Name, g)
}

// leadsTo reports whether the absence holds an unbroken chain of a table's versions that ends at version. The chain
// must begin with a whole version, or continue one from before the absence.
func (a *absence) leadsTo(name string, version uint64) bool {
	for _, t := range slices.Backward(a.tables) {
		switch {
		case !strings.EqualFold(t.name, name):
		case t.index != version:
			return false
		case !t.IsChange:
			return true
		default:
			version = t.Previous
		}
	}
	return version <= a.After && a.After > 0
}

// undo returns a checkpoint with the rows that the table had before the versions in later. It starts from the
// checkpoint that ends later, or else from the current state. It fails if a version is missing or replaces all rows.
func undo(now *keyed.State, later []keyed.Version) (_ tableMark, ok bool) {
	rows := func() (*column.Batch, error) { return now.Rows(), nil }
	version := keyed.Version{Index: now.Version, Key: now.Key, Rows: rows}
	if n := len(later); n > 0 && later[n-1].Checkpoint {
		version = later[n-1]
		later = later[:n-1]
	}

	all, err := version.Rows()
	if err != nil {
		return tableMark{}, false
	}
	table, err := keyed.New(all, version.Key)
	if err != nil {
		return tableMark{}, false
	}

	for _, change := range slices.Backward(later) {
		changed, err := change.Rows()
		if err != nil || !change.IsChange || change.Index != version.Index {
			return tableMark{}, false
		}
		table.Undo(&keyed.Change{Rows: changed, Removed: change.Removed})
		version.Index = change.Previous
	}

	return tableMark{index: version.Index, name: now.Name, rows: table.Capture().Batch(),
		Key: version.Key, Checkpoint: true}, true
}
