package batch

import (
	"math"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/plan"
)

// Nearest returns the best of the pairs of one left row, in their order. A pair is a row of ranks. It reuses the memory
// of pairs.
func Nearest(by *plan.Nearest, ranks *column.Column, pairs []int32) []int32 {
	// NaN sorts above all numbers, so it would be the best similarity.
	isFloat := ranks.Type.Kind.Storage() == column.StoreF64
	pairs = slices.DeleteFunc(pairs, func(i int32) bool {
		return ranks.IsNull(int(i)) || (isFloat && math.IsNaN(ranks.Datum(int(i)).F))
	})
	if len(pairs) <= by.Count {
		return pairs
	}

	order := []plan.SortKey{{Desc: by.Largest}}
	keys := []*column.Column{ranks}
	compare := func(a, b int32) int { return Compare(order, keys, int(a), int(b)) }
	if by.Count == 1 {
		return append(pairs[:0], slices.MinFunc(pairs, compare))
	}

	slices.SortStableFunc(pairs, compare)
	pairs = pairs[:by.Count]
	slices.Sort(pairs)
	return pairs
}

// nearest returns the best matches of each left row. The first row may have matches from an earlier flush, which it
// takes back from j.pairs to compete again.
func (j *joiner) nearest(pairs [][2]int32) (best [][2]int32) {
	if len(pairs) == 0 {
		return nil
	}
	earlier := len(j.pairs)
	for earlier > 0 && j.pairs[earlier-1][0] == pairs[0][0] {
		earlier--
	}
	pairs = slices.Concat(j.pairs[earlier:], pairs)
	j.pairs = j.pairs[:earlier]

	ranks := column.New(j.n.Nearest.Rank.Type(), len(pairs))
	j.appendRanks(ranks, pairs)

	var ofRow []int32
	for i, p := range pairs {
		ofRow = append(ofRow, int32(i))
		if i+1 < len(pairs) && pairs[i+1][0] == p[0] {
			continue
		}
		for _, k := range Nearest(&j.n.Nearest, ranks, ofRow) {
			best = append(best, pairs[k])
		}
		ofRow = ofRow[:0]
	}
	return best
}

// appendRanks evaluates the rank of each pair. It is NULL for a pair that fails.
func (j *joiner) appendRanks(ranks *column.Column, pairs [][2]int32) {
	b := j.combine(pairs)
	ctx := j.x.context()
	values := j.n.Nearest.Rank.Eval(ctx, b, nil)
	if half := len(pairs) / 2; ctx.Crowded() && half > 0 {
		j.appendRanks(ranks, pairs[:half])
		j.appendRanks(ranks, pairs[half:])
		return
	}

	j.x.refuse(ctx, b)
	for i := range pairs {
		if ctx.Failed(int32(i)) {
			ranks.AppendNull()
		} else {
			ranks.AppendFrom(values, i)
		}
	}
}
