package analyze

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
	"signalbox/internal/lists"
)

// maxGroupings bounds the sets of one GROUP BY: every row is repeated for each.
const maxGroupings = 1024

// expandSets turns ROLLUP, CUBE and GROUPING SETS into sets of keys, by combining the sets of each element of GROUP BY
// with those of the others. A set lists indexes of keys. plain holds the keys that are in every set, and add binds a
// key and returns its index.
func expandSets(g *sql.GroupBy, plain []int, add func(sql.Expr) int) [][]int {
	sets := [][]int{plain}
	for _, element := range g.Sets {
		sets = combined(element.Pos, sets, setsOf(element, add))
	}
	return sets
}

// combined returns the concatenation of each set in a with each set in b.
func combined(pos sql.Pos, a, b [][]int) [][]int {
	if len(a)*len(b) > maxGroupings {
		panic(fail(pos, "QUERY_TOO_LARGE", "54000", "GROUP BY has %d sets of keys; at most %d", len(a)*len(b), maxGroupings))
	}

	var out [][]int
	for _, x := range a {
		for _, y := range b {
			out = append(out, slices.Concat(x, y))
		}
	}
	return out
}

// setsOf lists the sets of one ROLLUP, CUBE or GROUPING SETS.
func setsOf(g *sql.Groups, add func(sql.Expr) int) [][]int {
	parts := lists.Map(g.Sets, func(set []sql.Expr) []int { return lists.Map(set, add) })
	var sets [][]int
	switch g.Kind {
	case sql.Rollup:
		for n := len(parts); n >= 0; n-- {
			sets = append(sets, slices.Concat(parts[:n]...))
		}
		return sets
	case sql.Cube:
		sets = [][]int{nil}
		for _, p := range parts {
			sets = combined(g.Pos, sets, [][]int{p, nil})
		}
		return sets
	}

	sets = parts
	for _, nested := range g.Nested {
		sets = append(sets, setsOf(nested, add)...)
	}
	return sets
}

// repeatSets repeats every row for each set of GROUPING SETS, ROLLUP or CUBE. A
// key that is not in a set is NULL there; the number of the set is one more key.
// It returns the keys over the repeated rows.
func (b *binder) repeatSets(pos sql.Pos, keys []expr.Expr, sets [][]int) []expr.Expr {
	ids := make([]column.Datum, len(sets))
	for i := range sets {
		ids[i] = column.I64(int64(i))
	}

	num := column.Of(column.Int)
	n := &plan.Explode{Array: expr.NewLiteral(column.ArrayOf(num), column.Datum{L: ids})}
	out := b.a.exploded(b.rel, n, pos, attr{name: "grouping_set", typ: num, hidden: true})
	b.rel = out
	set := out.column(out.width() - 1)

	expanded := make([]expr.Expr, len(keys))
	for i, k := range keys {
		in := []expr.Expr{set}
		for at, members := range sets {
			if slices.Contains(members, i) {
				in = append(in, expr.NewLiteral(num, column.I64(int64(at))))
			}
		}

		// A key that is in all sets stays as it is, and one that is in none is always NULL.
		expanded[i] = k
		switch len(in) - 1 {
		case len(sets):
			continue
		case 0:
			expanded[i] = expr.NewLiteral(k.Type(), column.NullDatum)
			continue
		}
		there := call(pos, "in", in...)
		expanded[i] = call(pos, "case", there, k)
	}
	return append(expanded, set)
}

// groupingID computes the grouping id from the column that holds the number of the set. The id has one bit for each
// key, with the first key highest. A bit is 1 if the set omits that key.
func groupingID(pos sql.Pos, set expr.Expr, keys int, sets [][]int) expr.Expr {
	var args []expr.Expr
	for at, members := range sets {
		id := int64(0)
		for i := range keys {
			if !slices.Contains(members, i) {
				id |= 1 << (keys - 1 - i)
			}
		}
		is := call(pos, "=", set, expr.NewLiteral(set.Type(), column.I64(int64(at))))
		args = append(args, is, expr.NewLiteral(column.Of(column.BigInt), column.I64(id)))
	}
	return call(pos, "case", args...)
}
