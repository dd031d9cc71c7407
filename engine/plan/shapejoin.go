package plan

import (
	"slices"

	"signalbox/engine/expr"
	"signalbox/engine/plan/property"
)

// This file has the rule of Derive for the shape of a join.

func (n *Join) shape(d *derivation, in []property.Shape) property.Shape {
	if n.Kind == Semi || n.Kind == Anti || n.Kind == Mark {
		return d.widen(in[0], n)
	}

	left := d.joinSide(in[0], n.LeftKeys, n.Kind == Right || n.Kind == Full)
	right := d.joinSide(in[1], n.RightKeys, n.Kind == Left || n.Kind == Full || n.Kind == LeftSingle)
	right.unique = right.unique || n.Kind == LeftSingle || n.Nearest.Count == 1
	if len(n.Params) > 0 { // the keys of the right side hold only among the matches of one row
		left.unique = false
	}

	// The main side is the one that the rows are about, normally the first that is read as a stream. The other side
	// enriches them.
	main := &left
	other := &right
	otherInput := n.Right
	if !IsStreaming(n.Left) && (IsStreaming(n.Right) || left.Kind == "") {
		main = &right
		other = &left
		otherInput = n.Left
	}
	if IsStreaming(n) && !IsStreaming(otherInput) && !Changing(n) {
		main.unique = false // joined rows stay when the table changes, so one of its rows can match again
	}
	if n.Kind == Inner {
		other.equate(main.compared)
	}
	other.subordinate(main.Shape, IsStreaming(otherInput) && other.Kind != property.Latest)

	s := property.Shape{Kind: main.Kind, Keys: joinKeys(left, right), Columns: slices.Concat(left.Columns, right.Columns)}
	if main.optional && other.Kind == property.Latest {
		s.Kind = property.Latest
	}
	return s
}

// joinSide is one input of a join, with columns that the rule may change.
type joinSide struct {
	property.Shape
	compared []property.Value // the values of its join keys
	unique   bool             // a row of the other side has at most one match in this side
	optional bool             // an outer join may fill this side with NULLs
}

func (d *derivation) joinSide(s property.Shape, keys []expr.Expr, optional bool) joinSide {
	side := joinSide{Shape: s, compared: valuesOf(d.meaningsOf(keys, s.Columns)), optional: optional}
	side.unique = s.Identifies(side.compared)

	side.Columns = slices.Clone(s.Columns)
	for i := range side.Columns {
		c := &side.Columns[i]
		c.Rank = nil
		if optional {
			c.Constant = ""
			c.Time.Role = max(c.Time.Role, property.Inside)
		}
	}
	return side
}

// equate gives the join keys of this side the values of the other side's keys, since the join makes them equal.
func (s *joinSide) equate(values []property.Value) {
	s.Shape = s.Renamed(func(v property.Value) property.Value {
		if i := slices.Index(s.compared, v); i >= 0 {
			return values[i]
		}
		return v
	})
}

// subordinate removes the properties that would make the joined rows seem to be about this side rather than main.
func (s *joinSide) subordinate(main property.Shape, keepsTimes bool) {
	for i := range s.Columns {
		c := &s.Columns[i]
		c.Subject = slices.ContainsFunc(main.Columns, func(x property.Meaning) bool { return x.Subject && x.Value == c.Value })
		c.Time.Edge = property.NoEdge
		if !keepsTimes {
			c.Time = property.Time{}
		}
	}
}

// joinKeys returns the keys of the joined rows. These are the keys of a side whose rows appear at most once, or else
// the combinations of a key from each side. The keys of a side that may be NULL do not identify a row by themselves.
func joinKeys(left, right joinSide) (keys []property.Key) {
	if right.unique && !left.optional {
		keys = append(keys, left.Keys...)
	}
	if left.unique && !right.optional {
		keys = append(keys, right.Keys...)
	}

	// In a FULL JOIN, each side may have an unmatched row whose key is NULL.
	if keys == nil && (!left.optional || !right.optional) {
		for _, l := range left.Keys {
			for _, r := range right.Keys {
				keys = append(keys, slices.Concat(l, r))
			}
		}
	}
	return keys[:min(len(keys), property.MaxKeys)]
}
