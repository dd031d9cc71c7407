package plan

import (
	"fmt"
	"slices"

	"signalbox/engine/plan/property"
	"signalbox/internal/lists"
)

// This file has the rules of Derive for the shape of rows, except those of groups and joins. A shape says which keys
// identify a row and how its columns relate to time. See property.Shape.
//
// A property.Value is not data, but a number that stands for the information in a column: a copy of the column has the
// same. Keys list such values, so that they survive projections. property.Meaning describes one column, and is
// unrelated to the Meaning of this package.

func (d *derivation) newValue() property.Value {
	d.values++
	return d.values
}

// widen returns a copy of a shape, extended by the columns that n appends. Nothing is known about those columns.
func (d *derivation) widen(in property.Shape, n Node) property.Shape {
	in.Columns = slices.Clone(in.Columns)
	for len(in.Columns) < len(n.Schema().Fields) {
		in.Columns = append(in.Columns, property.Meaning{Value: d.newValue()})
	}
	return in
}

// withPart returns the keys that hold after each row has been expanded into several, which the value part tells apart.
func withPart(keys []property.Key, part property.Value) []property.Key {
	return lists.Map(keys, func(key property.Key) property.Key { return append(slices.Clip(key), part) })
}

func valuesOf(columns []property.Meaning) []property.Value {
	return lists.Map(columns, func(c property.Meaning) property.Value { return c.Value })
}

// renumbered replaces the values of a shape from another derivation by values that are new in this one.
func (d *derivation) renumbered(s property.Shape) property.Shape {
	values := map[property.Value]property.Value{}
	return s.Renamed(func(v property.Value) property.Value {
		if values[v] == 0 {
			values[v] = d.newValue()
		}
		return values[v]
	})
}

func (n *Scan) shape(d *derivation, _ []property.Shape) property.Shape {
	return d.widen(d.renumbered(d.input(n).Shape), n)
}

func (n *Watermark) shape(d *derivation, in []property.Shape) property.Shape {
	s := d.widen(in[0], n)
	time := &s.Columns[n.Time]
	if n.Expr != nil {
		*time = d.meaningOf(n.Expr, in[0].Columns)
	}
	if t := n.Out.Fields[n.Time].Type; time.Time.Label == nil && IsTimestamp(t) {
		time.Time = property.NewTime(time.Value, t)
	}
	return s
}

func (n *Project) shape(d *derivation, in []property.Shape) property.Shape {
	s := in[0]
	s.Columns = d.meaningsOf(n.Exprs, s.Columns)
	return s
}

func (n *Explode) shape(d *derivation, in []property.Shape) property.Shape {
	s := d.widen(in[0], n)
	first := &s.Columns[len(in[0].Columns)]

	s.Keys = nil
	if n.Position {
		s.Keys = withPart(in[0].Keys, first.Value)
	}
	if n.Late { // the first column is the time at which the part of the interval between two readings begins
		first.Time = d.someTimeOf(d.meaningOf(n.Array.Children()[0], in[0].Columns).Time, property.Own)
	}
	return s
}

func (n *TimeAssign) shape(d *derivation, in []property.Shape) property.Shape {
	s := d.widen(in[0], n)
	window := &s.Columns[len(in[0].Columns)]
	window.Time = property.NewTime(window.Value, n.Time.Type())
	window.Edges = [2]property.Value{d.newValue(), d.newValue()}
	if n.Kind != TimeWindow {
		return s
	}

	// A time window has a fixed length, so the window and its two edges determine each other.
	window.Time.Span = n.Size
	window.Edges = [2]property.Value{window.Value, window.Value}
	if n.Size > n.Slide {
		s.Keys = withPart(s.Keys, window.Value)
	}
	return s
}

func (n *Union) shape(d *derivation, in []property.Shape) property.Shape {
	s := d.widen(property.Shape{}, n)
	// Only the branches that come from a stream have a kind.
	live := slices.DeleteFunc(slices.Clone(in), func(branch property.Shape) bool { return branch.Kind == "" })
	// Latest prevails, and any other mix of kinds gives Series.
	for _, branch := range live {
		switch {
		case s.Kind == "", branch.Kind == property.Latest:
			s.Kind = branch.Kind
		case s.Kind != branch.Kind && s.Kind != property.Latest:
			s.Kind = property.Series
		}
	}

	// Columns that follow the same time in every branch also follow the same time in the union.
	bases := map[string]property.Value{}
	for i := range s.Columns {
		choices := columnOfEach(live, i)
		c := d.oneOf(choices)
		if slices.ContainsFunc(columnOfEach(in, i), isConstant) { // the rows of such a branch have no time
			c.Time = property.Time{}
		}

		branchBases := fmt.Sprint(lists.Map(choices, func(x property.Meaning) property.Value { return x.Time.Base }))
		if c.Time.Label != nil && c.Time.Role == property.Own {
			if bases[branchBases] == 0 {
				bases[branchBases] = c.Time.Base
			}
			c.Time.Base = bases[branchBases]
		}
		s.Columns[i] = c
	}

	s.Keys = unionKeys(in, s.Columns)
	return s
}

func columnOfEach(shapes []property.Shape, i int) []property.Meaning {
	return lists.Map(shapes, func(s property.Shape) property.Meaning { return s.Columns[i] })
}

func isConstant(c property.Meaning) bool { return c.Constant != "" }

// unionKeys returns a key of the union if each branch has a key, and some column has a different constant in each
// branch.
func unionKeys(in []property.Shape, columns []property.Meaning) []property.Key {
	var key property.Key
	for _, branch := range in {
		ordinals := branch.KeyColumns()
		if ordinals == nil {
			return nil
		}
		for _, i := range ordinals {
			key = append(key, columns[i].Value)
		}
	}

	for i, c := range columns {
		constants := lists.Map(columnOfEach(in, i), func(x property.Meaning) string { return x.Constant })
		slices.Sort(constants)
		if constants[0] != "" && len(slices.Compact(constants)) == len(in) {
			return []property.Key{append(key, c.Value)}
		}
	}
	return nil
}

func (n *Single) shape(_ *derivation, in []property.Shape) property.Shape {
	s := in[0]
	s.Keys = []property.Key{{}} // The empty key means that there is at most one row.
	return s
}

// A LIMIT over changing rows keeps the best rows of all time, like a ranking without a partition.
func (n *Limit) shape(_ *derivation, in []property.Shape) property.Shape {
	s := in[0]
	if Changing(n.Input) {
		s.Kind = kindOfGroups(s.Kind, nil)
	}
	return s
}

// These operators emit a subset of the rows of their first input. DEDUP adds no key, because it can forget a row.

func (n *Dedup) shape(_ *derivation, in []property.Shape) property.Shape     { return in[0] }
func (n *Sort) shape(_ *derivation, in []property.Shape) property.Shape      { return in[0] }
func (n *Recompute) shape(_ *derivation, in []property.Shape) property.Shape { return in[0] }
func (n *SetOp) shape(_ *derivation, in []property.Shape) property.Shape     { return in[0] }

// Nothing is known about the columns of these operators.

func (n *Recursive) shape(d *derivation, in []property.Shape) property.Shape {
	return d.widen(property.Shape{Kind: in[0].Kind}, n)
}

func (n *FillGaps) shape(d *derivation, in []property.Shape) property.Shape {
	return d.widen(property.Shape{Kind: in[0].Kind}, n)
}

func (n *StepRows) shape(d *derivation, _ []property.Shape) property.Shape {
	return d.widen(property.Shape{}, n)
}

func (n *Values) shape(d *derivation, _ []property.Shape) property.Shape {
	return d.widen(property.Shape{}, n)
}
