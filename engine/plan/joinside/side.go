// Package joinside prepares the static side of a join: its rows, a hash table of their keys, and an index.
//
// A side depends only on its plan, its tables and the feature level, so query results never depend on when it was built
// or who shares it. The caller supplies the function that evaluates a plan.
package joinside

import (
	"slices"

	"signalbox/engine/agg"
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/plan/joinindex"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
)

// Spec describes one side of a join: the plan of its rows, and the keys and the shape by which they are looked up.
type Spec struct {
	Node     plan.Node
	Keys     []expr.Expr // excludes the keys of an IN, which are compared with three-valued logic
	NullSafe []bool      // for each key, whether NULL matches NULL
	Shape    *plan.Shape // nil if no index serves the join

	// NullAware means that the join reads all rows of the side, not only those with a matching key.
	NullAware bool
}

// Of returns the side of a join in which rows are looked up. That is the right side, unless the right side is a stream.
func Of(j *plan.Join) Spec {
	s := Spec{Node: j.Right, Keys: j.RightKeys, NullSafe: j.NullSafe, NullAware: j.NullAware}
	side := 1
	if plan.IsStreaming(j.Right) {
		s.Node = j.Left
		s.Keys = j.LeftKeys
		side = 0
	}

	if j.NullAware {
		s.Keys = s.Keys[:len(s.Keys)-j.InKeys]
	}
	if index := plan.IndexOf(j); index != nil {
		s.Shape = &index.Sides[side]
	}
	return s
}

// Exprs returns the expressions that are evaluated over the rows of Node: the keys and the parts of the shape.
func (s Spec) Exprs() []expr.Expr {
	list := slices.Clone(s.Keys)
	if s.Shape != nil {
		list = append(list, s.Shape.Lat, s.Shape.Lon, s.Shape.Radius, s.Shape.Polygon)
		for _, r := range s.Shape.Ranges {
			list = append(list, r.Lo.Value, r.Hi.Value)
		}
	}
	return slices.DeleteFunc(list, func(e expr.Expr) bool { return e == nil })
}

// Side is a prepared Spec. Rows with equal keys form a group. A side does not change, unless a Follower maintains it.
// Lookups use scratch memory, however, so each goroutine needs its own Copy.
type Side struct {
	Err        error // the error of evaluating the plan; if it is set, no other field is
	Rows       *column.Batch
	Table      *agg.GroupTable  // maps keys to group numbers
	Index      *joinindex.Index // searches within a group; nil if there is no index
	FailedKeys bool             // whether some rows match nothing because their key cannot be computed

	// The rows of group g are members[starts[g]:starts[g+1]], in table order.
	members []int32
	starts  []int32

	follower *Follower // nil if the side never changes
}

// Build evaluates the plan of a side with run, groups the rows by key, and builds the index if the join has one.
func Build(spec Spec, f feature.Set, run func(plan.Node) (*column.Batch, error)) *Side {
	rows, err := run(spec.Node)
	if err != nil {
		return &Side{Err: err}
	}

	s := &Side{Rows: rows, Table: agg.NewGroupTable(lists.Map(spec.Keys, expr.Expr.Type))}
	if rows.Len == 0 {
		return s
	}

	s.sortByGroup(s.groupsOf(spec, f, rows))
	s.Table = s.Table.Finder() // drops the scratch memory for all rows

	if f.Has(feature.JoinIndexes) && spec.Shape != nil {
		boxes := joinindex.Boxes(nil, new(expr.Context), spec.Shape, rows, nil)
		s.Index = joinindex.New(boxes, s.Table.Len(), s.Group)
	}
	return s
}

// groupsOf adds the keys of rows to s.Table, and returns the group of each row. The group is -1 if the row cannot
// match.
func (s *Side) groupsOf(spec Spec, f feature.Set, rows *column.Batch) []int32 {
	if len(spec.Keys) == 0 {
		return s.Table.GroupRows(rows.Len, nil)
	}

	var ctx expr.Context
	cols := lists.Map(spec.Keys, func(k expr.Expr) *column.Column { return k.Eval(&ctx, rows, nil) })
	if ctx.Crowded() && f.Has(feature.CostlyJoinKeys) {
		// Together the rows exceed the memory limit for expressions, so evaluate them in parts.
		var groups []int32
		for from, size := 0, ctx.Part(nil, rows.Len); from < rows.Len; from += size {
			groups = append(groups, s.groupsOf(spec, f, rows.Slice(from, min(from+size, rows.Len)))...)
		}
		return groups
	}

	s.FailedKeys = s.FailedKeys || ctx.Crowded() || len(ctx.Errors) > 0
	groups := s.Table.Groups(cols, nil, nil)
	for r := range groups {
		if ctx.Failed(int32(r)) || NullKey(spec.NullSafe, cols, r) {
			groups[r] = -1
		}
	}
	return groups
}

// sortByGroup fills s.members and s.starts from the group of each row, with a counting sort.
func (s *Side) sortByGroup(groups []int32) {
	s.starts = make([]int32, s.Table.Len()+1)
	for _, g := range groups {
		if g >= 0 {
			s.starts[g]++
		}
	}

	// Turn the size of each group into its end.
	for g := range s.Table.Len() {
		s.starts[g+1] += s.starts[g]
	}

	// Fill each group from the back, which moves its element of starts from its end to its beginning.
	s.members = make([]int32, s.starts[s.Table.Len()])
	for r, g := range slices.Backward(groups) {
		if g >= 0 {
			s.starts[g]--
			s.members[s.starts[g]] = int32(r)
		}
	}
}

// Group returns the rows of group g, which have equal keys, in table order.
func (s *Side) Group(g int) []int32 {
	if s.follower != nil {
		// The follower has the groups that have changed. A group that it has added lies beyond s.starts.
		if members, changed := s.follower.groups[int32(g)]; changed || g+1 >= len(s.starts) {
			return members
		}
	}
	return s.members[s.starts[g]:s.starts[g+1]]
}

// Position returns the index of a row in the result of Group, or the index at which the row would be inserted.
func (s *Side) Position(group []int32, row int32) (at int) {
	if s.follower != nil {
		at, _ = slices.BinarySearchFunc(group, row, s.follower.compare)
	} else {
		at, _ = slices.BinarySearch(group, row)
	}
	return at
}

// Followed reports whether a Follower maintains the side. Its Rows are then unordered and include removed rows, so the
// side can only be used for lookups.
func (s *Side) Followed() bool { return s.follower != nil }

// RowsPerKey returns how many rows have the same key as a given row, averaged over all rows.
func (s *Side) RowsPerKey() int {
	// Each of the n rows of a group sees n rows with its key, so the group adds n² to the sum.
	var pairs int64
	for g := range len(s.starts) - 1 {
		size := int64(len(s.Group(g)))
		pairs += size * size
	}
	return int(pairs / int64(max(len(s.members), 1)))
}

// Copy returns a side for use by another goroutine. It shares the rows, the keys and the index with s.
func (s *Side) Copy() *Side {
	c := *s
	if s.Err == nil {
		c.Rows = s.Rows.Frozen()
		c.Table = s.Table.Finder()
	}
	return &c
}

// NullKey reports whether a row has a NULL key that prevents it from matching. safe marks the keys for which NULL
// matches NULL.
func NullKey(safe []bool, cols []*column.Column, row int) bool {
	for k, c := range cols {
		if c.IsNull(row) && !(k < len(safe) && safe[k]) {
			return true
		}
	}
	return false
}
