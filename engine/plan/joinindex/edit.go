package joinindex

import "slices"

// edits tracks the rows that were added or removed after an index was built. Removed rows stay in the trees, and are
// filtered out of each search result.
type edits struct {
	compare func(a, b int32) int
	removed func(row int32) bool
	added   map[int32]*added // by group
}

// added holds the rows that were added to one group. They collect in loose, which is searched linearly, until there are
// entriesPerTree of them. Then they are packed into a small tree.
type added struct {
	trees [][2]int32 // the start and the end of each tree in Index.nodes
	loose []entry
}

const entriesPerTree = 256

// Edit makes the index mutable, so it must have only one user. From then on, Search omits the rows for which removed
// reports true, and orders the others by compare.
func (x *Index) Edit(compare func(a, b int32) int, removed func(row int32) bool) {
	x.edits = &edits{compare: compare, removed: removed, added: map[int32]*added{}}
}

// Add indexes a further row, whose group may be new. Edit must have been called.
func (x *Index) Add(group, row int32, box Box) {
	if box.isNowhere() {
		return
	}

	a := x.edits.added[group]
	if a == nil {
		a = &added{}
		x.edits.added[group] = a
	}
	a.loose = append(a.loose, entry{box, row})
	if len(a.loose) < entriesPerTree {
		return
	}

	firstEntry := len(x.entries)
	firstNode := len(x.nodes)
	x.entries = append(x.entries, a.loose...)
	x.pack(firstEntry, len(x.entries), 0)
	a.trees = append(a.trees, [2]int32{int32(firstNode), int32(len(x.nodes))})
	a.loose = a.loose[:0]
}

// searchEdited implements Search for an index on which Edit was called.
func (x *Index) searchEdited(rows []int32, group int32, box Box) []int32 {
	before := len(rows)
	// A group that was added later has no tree in roots.
	if int(group)+1 < len(x.roots) {
		rows = x.searchTree(rows, x.roots[group], x.roots[group+1], box)
	}

	if a := x.edits.added[group]; a != nil {
		for _, tree := range a.trees {
			rows = x.searchTree(rows, tree[0], tree[1], box)
		}
		for i := range a.loose {
			if a.loose[i].overlaps(&box) {
				rows = append(rows, a.loose[i].row)
			}
		}
	}

	found := slices.DeleteFunc(rows[before:], x.edits.removed)
	slices.SortFunc(found, x.edits.compare)
	return rows[:before+len(found)]
}
