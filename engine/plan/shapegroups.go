package plan

import (
	"slices"

	"signalbox/engine/expr"
	"signalbox/engine/plan/property"
)

// This file has the rules of Derive for the shape of groups: aggregates, OVER, and the best rows of a ranking. shape.go
// introduces shapes, and property.Shape defines the kinds of table and the subject, role and edge of a column.

func (n *Aggregate) shape(d *derivation, in []property.Shape) property.Shape {
	input := in[0]
	keys := d.meaningsOf(n.Keys, input.Columns)
	s := d.widen(property.Shape{Kind: kindOfGroups(input.Kind, keys), Columns: keys}, n)

	written := keys
	if n.Added { // the other keys determine the added one
		written = keys[:len(keys)-1]
	}
	s.Keys = []property.Key{valuesOf(written)}

	for i := range keys {
		key := &s.Columns[i]
		key.Subject = true
		key.Time.Role = property.Own
		key.Rank = nil
	}

	for i, call := range n.Calls {
		if at := len(keys) + i; len(call.Args) > 0 && call.Args[0].Type().Equal(n.Out.Fields[at].Type) {
			s.Columns[at].Time = d.pickedTime(call.Args[0], input.Columns, property.Inside)
			if call.Filter == nil && s.Columns[at].Time.Label != nil {
				s.Columns[at].Time.Edge = edgeOfGroup(call.Func.Name(), d.meaningOf(call.Args[0], input.Columns).Time)
			}
		}
	}
	if n.Window >= 0 && input.Kind != "" {
		n.shapeWindows(&s)
	}
	return s
}

// pickedTime describes the result of a function that has the type of its argument, such as max(time). It returns the
// zero Time if the argument is not a time.
func (d *derivation) pickedTime(arg expr.Expr, in []property.Meaning, role property.TimeRole) property.Time {
	if !IsTime(arg.Type()) {
		return property.Time{}
	}
	return d.someTimeOf(d.meaningOf(arg, in).Time, role)
}

// edgeOfGroup returns the edge that an aggregate function makes of a time: min(time) is the start of its group.
func edgeOfGroup(function string, of property.Time) property.Edge {
	edge := property.Start
	wantedOffset := int64(0)
	if function == "max" {
		edge = property.End
		wantedOffset = of.Span
	} else if function != "min" {
		return property.NoEdge
	}

	// The column must be the very start or end of its row's time, without a further offset. It must also be either the
	// time of a reading, or that same edge of a smaller group.
	_, offset, shifted := OffsetOf(of.Label)
	isExact := (shifted && offset == wantedOffset) || (!shifted && of.Span == 0)
	isReading := of.Edge == property.NoEdge && of.Role == property.Own
	if isExact && (isReading || of.Edge == edge) {
		return edge
	}
	return property.NoEdge
}

// shapeWindows adds what follows from the aggregate's own windows.
func (n *Aggregate) shapeWindows(s *property.Shape) {
	window := s.Columns[n.Window]
	var substitutes []property.Value // values that can replace the window in a key

	s.Kind = property.Periods
	if n.Kind == SessionWindow {
		s.Kind = property.Episodes
		substitutes = window.Edges[:]
	}

	// Windows that do not overlap are also identified by the first or last time in them.
	if assign, ok := n.Input.(*TimeAssign); ok && assign.Size <= assign.Slide {
		for i, call := range n.Calls {
			extreme := call.Func.Name() == "min" || call.Func.Name() == "max"
			if extreme && call.Filter == nil && call.Args[0].String() == assign.Time.String() {
				substitutes = append(substitutes, s.Columns[len(n.Keys)+i].Value)
			}
		}
	}

	others := slices.DeleteFunc(slices.Clone(s.Keys[0]), func(v property.Value) bool { return v == window.Value })
	for _, v := range substitutes {
		s.Keys = append(s.Keys, append(slices.Clip(others), v))
	}
}

// kindOfGroups returns the kind of a table that has a fixed number of rows for each value of the keys.
func kindOfGroups(input property.TableKind, keys []property.Meaning) property.TableKind {
	if input == "" || input == property.Latest {
		return input
	}

	// Without a key that advances with time, there is one current row per group. Such a key makes the groups periods if
	// it has a fixed step, as a date has, or episodes if the readings decide when it changes.
	kind := property.Latest
	for _, key := range keys {
		switch rises := key.Time.Rises(); {
		case key.Run:
			kind = property.Episodes
		case !rises:
		case key.Time.Step() > 0:
			if kind == property.Latest {
				kind = property.Periods
			}
		case key.Time.Role == property.Carried:
			kind = property.Episodes
		default: // every distinct time has its own rows
			return input
		}
	}
	return kind
}

func (n *Analytic) shape(d *derivation, in []property.Shape) property.Shape {
	input := in[0]
	s := d.widen(input, n)
	partition := d.meaningsOf(n.Partition, input.Columns)
	byTime := len(n.Order) > 0 && d.meaningOf(n.Order[0].Expr, input.Columns).Time.Label != nil

	// There are three cases. The operator ranks all rows again when one changes (ranksAll), numbers the rows as they
	// pass (counts), or ranks the rows of each period (neither).
	when := n.When()
	ranksAll := n.Top > 0 || when == OverNever || Changing(n.Input) || !IsStreaming(n)
	counts := !ranksAll && (when == OverWatermark || when == OverEntry)

	for i, call := range n.Calls {
		c := &s.Columns[len(input.Columns)+i]
		switch call.Name {
		case "row_number":
			if !counts { // a count starts again if its partition expires
				s.Keys = append(slices.Clip(s.Keys), append(valuesOf(partition), c.Value))
			}
			fallthrough
		case "rank", "dense_rank":
			c.Rank = &property.Rank{Partition: valuesOf(partition)}
			if ranksAll {
				c.Rank.Kind = kindOfGroups(input.Kind, partition)
			}
		case "sum", "count", "count_if":
			c.Run = byTime && call.Type.Kind.IsIntegral() && call.Frame.StartUnbounded
		default:
			if len(call.Args) > 0 && call.Args[0].Type().Equal(call.Type) {
				c.Time = d.pickedTime(call.Args[0], input.Columns, property.Carried)
				if byTime && c.Time.Label != nil && n.looksBack(call) {
					c.Time.Edge = property.Start
				}
			}
		}
	}
	return s
}

// looksBack reports whether a call reads no row that is later in ascending order. The node must have an order.
func (n *Analytic) looksBack(call AnalyticCall) bool {
	if n.Order[0].Desc || call.Name == "lead" {
		return false
	}
	return call.Name == "lag" || (!call.Frame.EndUnbounded && call.Frame.End.I <= 0)
}

func (n *Filter) shape(_ *derivation, in []property.Shape) property.Shape {
	s := in[0]
	for i, c := range in[0].Columns {
		if c.Rank == nil {
			continue
		}
		if limit, ok := RankLimit(n.Cond, func(ordinal int) bool { return ordinal == i }); ok {
			s = bestRows(s, c, limit)
		}
	}
	return s
}

// bestRows describes the rows whose rank is at most a limit.
func bestRows(s property.Shape, rank property.Meaning, limit int64) property.Shape {
	// If only rank 1 is left, the keys no longer need the rank.
	if limit <= 1 {
		isRank := func(v property.Value) bool { return v == rank.Value }
		var shorter []property.Key
		for _, key := range s.Keys {
			if slices.ContainsFunc(key, isRank) {
				shorter = append(shorter, slices.DeleteFunc(slices.Clone(key), isRank))
			}
		}
		s.Keys = append(shorter, s.Keys...)
	}
	if rank.Rank.Kind == "" {
		return s
	}

	s.Kind = rank.Rank.Kind
	if len(rank.Rank.Partition) == 0 { // an overall ranking does not change the subject of the rows
		return s
	}
	s.Columns = slices.Clone(s.Columns)
	for i, c := range s.Columns {
		s.Columns[i].Subject = slices.Contains(rank.Rank.Partition, c.Value) || (c.Value == rank.Value && limit > 1)
	}
	return s
}

// RankLimit returns the largest rank that satisfies a condition, if the condition sets such a limit. isRank tells which
// columns are ranks. It is for the engine's use.
func RankLimit(cond expr.Expr, isRank func(ordinal int) bool) (limit int64, found bool) {
	for _, e := range SplitAnd(cond) {
		op, args := expr.OperatorOf(e)
		if len(args) != 2 {
			continue
		}

		rank := args[0]
		bound := args[1]
		if IsConstant(rank) {
			rank, bound, op = bound, rank, Flipped[op]
		}
		if i, plain := expr.ColumnOrdinal(rank); !plain || !isRank(i) {
			continue
		}
		if !IsConstant(bound) || expr.AsksTime(bound) || !bound.Type().Kind.IsIntegral() {
			continue
		}

		most, err := expr.EvalDatum(bound)
		if err != nil || (op != "=" && op != "<=" && op != "<") {
			continue
		}
		if op == "<" {
			most.I--
		}
		if !found || most.I < limit {
			limit = most.I
			found = true
		}
	}
	return limit, found
}
