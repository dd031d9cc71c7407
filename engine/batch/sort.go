package batch

import (
	"cmp"
	"math"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/internal/lists"
)

func (x *run) sort(n *plan.Sort, in *column.Batch) *column.Batch {
	cols, in := x.eval(in, sortExprs(n.Keys))
	rows := Ordinals(in.Len)
	x.sortRows(rows, n.Keys, cols)
	return x.take(in, rows)
}

func sortExprs(keys []plan.SortKey) []expr.Expr {
	return lists.Map(keys, func(k plan.SortKey) expr.Expr { return k.Expr })
}

// sortRows sorts row numbers by evaluated keys; rows that tie keep their order.
func (x *run) sortRows(rows []int32, keys []plan.SortKey, cols []*column.Column) {
	compare := func(a, b int32) int { return Compare(keys, cols, int(a), int(b)) }
	if len(keys) == 0 || len(rows) < 2 {
		return
	}
	if store := cols[0].Type.Kind.Storage(); store != column.StoreI64 && store != column.StoreF64 {
		x.sortRowsBy(rows, compare)
		return
	}

	// Sort by the first key as a word. Only rows with equal words need all keys compared.
	x.guard.holdBriefly(2 * 16 * int64(len(rows)))
	x.words = slices.Grow(x.words[:0], len(rows))
	for _, r := range rows {
		x.guard.poll()
		x.words = append(x.words, lists.Keyed[int32]{Key: wordOf(&keys[0], cols[0], int(r)), Value: r})
	}
	lists.SortByKey(x.words)
	for i, w := range x.words {
		rows[i] = w.Value
	}

	for from, to := range lists.Ties(x.words) {
		// With one key, rows with equal words are equal, except that NULL shares its word with an extreme value.
		if word := x.words[from].Key; len(keys) > 1 || word == math.MinInt64 || word == math.MaxInt64 {
			x.sortTies(rows[from:to], compare)
		}
	}
}

// sortTies is sortRowsBy in O(n log n) time. Unlike that, it needs memory for the rows' positions.
func (x *run) sortTies(rows []int32, compare func(a, b int32) int) {
	x.ties = x.ties[:0]
	for i, r := range rows {
		x.ties = append(x.ties, tiedRow{position: int32(i), row: r})
	}
	slices.SortFunc(x.ties, func(a, b tiedRow) int {
		x.guard.poll()
		return cmp.Or(compare(a.row, b.row), int(a.position-b.position))
	})
	for i, t := range x.ties {
		rows[i] = t.row
	}
}

// tiedRow is a row that is being sorted, with its position before the sort.
type tiedRow struct{ position, row int32 }

// wordOf maps a number or a time to an integer, so that a row with a smaller word sorts earlier. Rows with equal words
// may still differ.
func wordOf(key *plan.SortKey, c *column.Column, row int) (word int64) {
	switch {
	case c.IsNull(row) && key.NullsFirst:
		return math.MinInt64
	case c.IsNull(row):
		return math.MaxInt64
	case c.Type.Kind.Storage() == column.StoreI64:
		word = c.I64[row]
	case math.IsNaN(c.F64[row]):
		word = math.MaxInt64
	default:
		// The bits of a float are a sign and a magnitude. Both zeros become 0.
		word = int64(math.Float64bits(math.Abs(c.F64[row])))
		if c.F64[row] < 0 {
			word = -word
		}
	}

	if key.Desc {
		return ^word
	}
	return word
}

// Compare orders two rows by the values of their keys.
func Compare(keys []plan.SortKey, cols []*column.Column, a, b int) int {
	return CompareTo(keys, cols, a, cols, b)
}

// CompareTo is Compare for row a of cols and row b of others.
func CompareTo(keys []plan.SortKey, cols []*column.Column, a int, others []*column.Column, b int) int {
	for i := range keys {
		k := &keys[i]
		an := cols[i].IsNull(a)
		bn := others[i].IsNull(b)
		switch {
		case an && bn:
			continue
		case an || bn:
			if an == k.NullsFirst {
				return -1
			}
			return 1
		}

		c := cols[i].Compare(a, others[i], b)
		if c == 0 {
			continue
		}
		if k.Desc {
			return -c
		}
		return c
	}
	return 0
}

// sortRowsBy sorts row numbers stably, and polls for an interrupt while it does.
func (x *run) sortRowsBy(rows []int32, compare func(a, b int32) int) {
	slices.SortStableFunc(rows, func(a, b int32) int {
		x.guard.poll()
		return compare(a, b)
	})
}
