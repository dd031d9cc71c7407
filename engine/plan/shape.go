package plan

import (
	"fmt"
	"slices"

	"signalbox/engine/internal/property"
	"signalbox/engine/lists"
)

// This file has the rules of Derive for the shape of rows, except those of groups and joins.

func (d *derivation) newValue() property.Value {
	d.values++
	return d.values
}

// widen returns a copy of a shape with the further columns of a node, of which nothing is known.
func (d *derivation) widen(in property.Shape, n Node) property.Shape {
	in.Columns = slices.Clone(in.Columns)
	for len(in.Columns) < len(n.Schema().Fields) {
		in.Columns = append(in.Columns, property.Meaning{Value: d.newValue()})
	}
	return in
}

// withPart returns the keys of rows that have become several, which a value tells apart.
func withPart(keys []property.Key, part property.Value) []property.Key {
	return lists.Map(keys, func(key property.Key) property.Key { return append(slices.Clip(key), part) })
}

func valuesOf(columns []property.Meaning) []property.Value {
	return lists.Map(columns, func(c property.Meaning) property.Value { return c.Value })
}

// renumbered gives a shape values that are new in this derivation.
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
	if n.Late { // the parts between two readings begin with their time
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

	window.Time.Span = n.Size
	window.Edges = [2]property.Value{window.Value, window.Value}
	if n.Size > n.Slide {
		s.Keys = withPart(s.Keys, window.Value)
	}
	return s
}

func (n *Union) shape(d *derivation, in []property.Shape) property.Shape {
	s := d.widen(property.Shape{}, n)
	live := slices.DeleteFunc(slices.Clone(in), func(branch property.Shape) bool { return branch.Kind == "" })
	for _, branch := range live {
		switch {
		case s.Kind == "", branch.Kind == property.Latest:
			s.Kind = branch.Kind
		case s.Kind != branch.Kind && s.Kind != property.Latest:
			s.Kind = property.Series
		}
	}

	bases := map[string]property.Value{} // columns that follow one time in each branch do so in the union
	for i := range s.Columns {
		choices := columnOfEach(live, i)
		c := d.oneOf(choices)
		if slices.ContainsFunc(columnOfEach(in, i), isConstant) { // rows without a time
			c.Time = property.Time{}
		}

		of := fmt.Sprint(lists.Map(choices, func(x property.Meaning) property.Value { return x.Time.Base }))
		if c.Time.Label != nil && c.Time.Role == property.Own {
			if bases[of] == 0 {
				bases[of] = c.Time.Base
			}
			c.Time.Base = bases[of]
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

// unionKeys finds a key if each branch has one, and a column has another constant in each branch.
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
	s.Keys = []property.Key{{}}
	return s
}

// A LIMIT on changing rows keeps the best of all time, as a ranking without a partition does.
func (n *Limit) shape(_ *derivation, in []property.Shape) property.Shape {
	s := in[0]
	if Changing(n.Input) {
		s.Kind = kindOfGroups(s.Kind, nil)
	}
	return s
}

// These operators pass some of the rows of their first input on. DEDUP adds no key, because it can forget a row.

func (n *Dedup) shape(_ *derivation, in []property.Shape) property.Shape     { return in[0] }
func (n *Sort) shape(_ *derivation, in []property.Shape) property.Shape      { return in[0] }
func (n *Recompute) shape(_ *derivation, in []property.Shape) property.Shape { return in[0] }
func (n *SetOp) shape(_ *derivation, in []property.Shape) property.Shape     { return in[0] }

// Nothing is known about the columns of these.

func (n *Recursive) shape(d *derivation, in []property.Shape) property.Shape {
	return d.widen(property.Shape{Kind: in[0].Kind}, n)
}

func (n *StepRows) shape(d *derivation, _ []property.Shape) property.Shape {
	return d.widen(property.Shape{}, n)
}

func (n *Values) shape(d *derivation, _ []property.Shape) property.Shape {
	return d.widen(property.Shape{}, n)
}
