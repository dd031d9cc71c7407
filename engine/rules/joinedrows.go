package rules

import (
	"slices"

	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/internal/feature"
)

// A join can make several rows of one reading, as for a van in two overlapping zones. The rows of one reading, key and
// time are judged together: the condition holds if any of them meets it, and the alert clears only if all would clear it.

// combinesRows reports whether the joined rows of a rule are evaluated together in that way.
func (r *Runner) combinesRows(p *Rule) bool {
	return p.reeval.joins() && r.host.Features().Has(feature.JoinedRows)
}

// combine reduces the rows to one for each reading, key and time. origins has the input row behind each row, and the
// second result has the same for the combined rows.
func (r *Runner) combine(p *Rule, rows *column.Batch, origins []int32) (*column.Batch, []int32) {
	if !r.combinesRows(p) || strictlyAscending(origins) {
		return rows, origins
	}

	cond := rows.Cols[rows.Schema.Ordinal(alert.CondColumn)]
	resolveAt := rows.Schema.Ordinal(alert.ResolveColumn)
	identifying := append(slices.Clone(rows.Cols[:len(p.By)]), rows.Cols[rows.Schema.Ordinal(alert.TimeColumn)])

	// Choose the row that represents each group.
	groups := map[rowIdentity]int{}
	var chosen, from []int32 // for each group: the chosen row, and its origin
	var allResolve []bool
	var cells []byte

	for i, origin := range origins {
		cells = cells[:0]
		for _, c := range identifying {
			cells = codec.AppendCell(cells, c, i)
		}

		g, known := groups[rowIdentity{origin, string(cells)}]
		if !known {
			g = len(chosen)
			groups[rowIdentity{origin, string(cells)}] = g
			chosen = append(chosen, int32(i))
			from = append(from, origin)
			allResolve = append(allResolve, true)
		}

		if known && outranks(rows, cond, i, int(chosen[g])) {
			chosen[g] = int32(i)
		}
		allResolve[g] = allResolve[g] && isTrue(rows.Cols[resolveAt], i)
	}

	// A group resolves its alert only if all of its rows do.
	combined := rows.Pick(chosen)
	resolve := column.New(rows.Cols[resolveAt].Type, len(chosen))
	for g, row := range chosen {
		if allResolve[g] {
			resolve.Append(rows.Cols[resolveAt].Datum(int(row)))
		} else {
			resolve.AppendNull()
		}
	}
	combined.Cols[resolveAt] = resolve
	return combined, from
}

func strictlyAscending(list []int32) bool {
	for i := 1; i < len(list); i++ {
		if list[i] <= list[i-1] {
			return false
		}
	}
	return true
}

func isTrue(c *column.Column, i int) bool { return !c.IsNull(i) && c.I64[i] != 0 }

// outranks reports whether row i should represent its group rather than row j. As with OR, a true condition beats NULL,
// and NULL beats false. In a tie, the lowest value, limit and labels win, so that the order of a table's rows does not
// matter.
func outranks(rows *column.Batch, cond *column.Column, i, j int) bool {
	if isTrue(cond, i) != isTrue(cond, j) {
		return isTrue(cond, i)
	}
	if cond.IsNull(i) != cond.IsNull(j) {
		return cond.IsNull(i)
	}

	for _, c := range rows.Cols[rows.Schema.Ordinal(alert.ValueColumn):] {
		if c.IsNull(i) != c.IsNull(j) {
			return c.IsNull(j)
		}
		if order := column.Compare(c.Type, c.Datum(i), c.Datum(j)); order != 0 {
			return order < 0
		}
	}
	return false
}
