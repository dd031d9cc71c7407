package ddl

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/internal/feature"
)

// Keys are the columns by which sinks store and send the rows of a result.
//
// They are fixed for released SQL, gaps included, because they become primary keys and topic names. The same holds for
// RowKey, ExpiringKey, EventTime and Dating. To describe a table, use Shape.
type Keys struct {
	// Key has the columns that identify a row, with the window first. If it is empty, only the row ID identifies a row.
	Key []string
	// Entity is Key without the window. For a stream, it has the columns that identify a device.
	Entity []string
	// Time is the column that orders rows in time, or "".
	Time string
}

// keysOf finds the key of a result by tracing its columns to the GROUP BY keys of the aggregation that produces them.
// The result has a key only if it selects all of those.
func keysOf(root plan.Node, level int) Keys {
	if plan.Any(root, isTopN) {
		return topKeys(root)
	}

	var k Keys
	s := root.Schema()
	var window []string
	seen := map[int]bool{} // the ordinals of the GROUP BY keys that are selected
	var agg *plan.Aggregate

	for i, f := range s.Fields {
		a, key, part := keyOrigin(root, i, level)
		if a == nil {
			if part == "time" && k.Time == "" {
				k.Time = f.Name
			}
			continue
		}

		agg = a
		switch {
		case seen[key] && part != "start":
			// The key is selected again. Only the start of a window displaces an earlier column.
		case part == "start":
			window = []string{f.Name}
			seen[key] = true
		case part == "end" || part == "window":
			window = append(window, f.Name)
			seen[key] = true
		default:
			k.Entity = append(k.Entity, f.Name)
			seen[key] = true
		}
	}

	// A key that the analyser has added follows from the others, so it need not be selected.
	if agg != nil && agg.Added {
		seen[len(agg.Keys)-1] = true
	}
	if agg == nil || len(seen) < len(agg.Keys) {
		if s.Time >= 0 && k.Time == "" {
			k.Time = s.Fields[s.Time].Name
		}
		return Keys{Time: k.Time}
	}

	// One column stands for the window: its start if that is selected, and otherwise the first of the others.
	if len(window) > 0 {
		k.Time = window[0]
		window = window[:1]
	}
	k.Key = append(window, k.Entity...)
	return k
}

func isTopN(n plan.Node) bool {
	over, ok := n.(*plan.Analytic)
	return ok && over.Top > 0
}

// topKeys finds the key of a top-N: the partition, and the row number unless N is 1. The result has no key unless all
// of these columns are selected. Time stays empty, because a revision of a row has another time.
func topKeys(root plan.Node) Keys {
	fields := root.Schema().Fields
	from := make([]int, len(fields)) // for each result column, the column of n that it copies, or -1
	for i := range from {
		from[i] = i
	}

	// Trace the result columns down to the top-N.
	n := root
	for ; !isTopN(n); n = plan.Inputs(n)[0] {
		switch x := n.(type) {
		case *plan.Filter:
		case *plan.Project:
			for i, c := range from {
				if c >= 0 {
					from[i] = plainColumn(x.Exprs[c])
				}
			}
		default:
			return Keys{}
		}
	}

	top := n.(*plan.Analytic)
	var key []string
	for _, e := range top.Partition {
		i := slices.IndexFunc(from, func(c int) bool { return c >= 0 && c == plainColumn(e) })
		if i < 0 {
			return Keys{}
		}
		if !slices.Contains(key, fields[i].Name) {
			key = append(key, fields[i].Name)
		}
	}

	if top.Top > 1 {
		i := slices.IndexFunc(from, func(c int) bool { return c >= len(top.Input.Schema().Fields) })
		if i < 0 {
			return Keys{}
		}
		key = append(key, fields[i].Name)
	}
	return Keys{Key: key, Entity: key}
}

// plainColumn returns the ordinal of the column if e is just a column reference, and otherwise -1.
func plainColumn(e expr.Expr) int {
	if i, ok := expr.ColumnOrdinal(e); ok {
		return i
	}
	return -1
}

// keyOrigin traces the column ord of a node to its origin. If that is a GROUP BY key, it returns the aggregation and
// the key's ordinal, and part is "window", "start" or "end" for a window or one of its edges, or else "". If the origin
// is the event time of a scanned relation, a is nil and part is "time". Otherwise all results are zero.
func keyOrigin(n plan.Node, ord, level int) (a *plan.Aggregate, key int, part string) {
	switch x := n.(type) {
	case *plan.Aggregate:
		switch {
		case ord >= len(x.Keys):
			return nil, 0, ""
		case x.IsWindowKey(ord),
			!feature.At(level).Has(feature.StructKeys) && x.Keys[ord].Type().Kind == column.Struct: // as in row IDs
			return x, ord, "window"
		}
		return x, ord, ""
	case *plan.Project:
		e := x.Exprs[ord]
		if o, ok := expr.ColumnOrdinal(e); ok {
			return keyOrigin(x.Input, o, level)
		}

		// An expression over a window alone, such as window.start, still stands for that key.
		if len(e.Children()) == 1 {
			if o, ok := expr.ColumnOrdinal(e.Children()[0]); ok {
				if a, key, part := keyOrigin(x.Input, o, level); part == "window" {
					return a, key, windowPart(e)
				}
			}
		}
	case *plan.Scan:
		if ord == x.Out.Time {
			return nil, 0, "time"
		}
	case *plan.Filter, *plan.Sort, *plan.Limit, *plan.Watermark, *plan.Dedup, *plan.TimeAssign, *plan.Analytic, *plan.Join:
		if in := plan.Inputs(n)[0]; ord < len(in.Schema().Fields) {
			return keyOrigin(in, ord, level)
		}
	}
	return nil, 0, ""
}

// windowPart returns "start" or "end" if an expression selects that field of a window, and otherwise "".
func windowPart(e expr.Expr) string {
	if i, ok := expr.FieldOrdinal(e); ok {
		if name := e.Children()[0].Type().Fields[i].Name; name == "start" || name == "end" {
			return name
		}
	}
	return ""
}

// inheritFrom copies to a streaming table what it inherits from its earlier definition, including the feature level. It
// derives the keys again for that level.
func (r *Relation) inheritFrom(was *Relation) {
	r.Since, r.Level, r.Keys = was.Since, was.Level, keysOf(r.Query.Root, was.Level)
	r.Expires = was.Expires
	r.Edits = was.Edits
	r.IDSalt = was.IDSalt
	r.IDLevel = was.IDLevel
	r.IDsFrom = was.IDsFrom
	r.CountedJoins = was.CountedJoins
}
