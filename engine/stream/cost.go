package stream

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/internal/feature"
)

// These constants price the work of a query, in the units of expr.MaxRowCost. The cost depends only on the rows, never
// on a clock, so that every node refuses the same rows and stops a query at the same row.
const (
	// MaxResultRow is the most bytes that a result row may have.
	MaxResultRow = 1 << 20

	costOfPair   = 64      // comparing two rows
	costOfRow    = 4 << 10 // each additional row made of a reading, which is computed, kept, and written for every sink
	costOfByte   = 8       // each byte of a long result row
	costOfColumn = 64      // each column of a result row
	costOfNode   = 16      // each operator or function of the query, per reading
	costOfHeld   = 64      // each value that an aggregate such as percentile keeps, per result
	costOfFrame  = 8       // each row in a frame of OVER, per row that has the frame; see overCall.mergeRange
	costRefused  = 4 << 20 // a row that was refused because of its cost

	longRow   = 1 << 10 // bytes above which a result row is charged for its length
	fewRows   = 16      // up to this many rows made of one row are not worth counting
	manyPairs = 1 << 20 // limit on the candidate pairs that a join collects at once

	// costPerReading is the allowance that each reading brings: a query may cost this much for it, whatever it did
	// before.
	costPerReading = 64 << 10
)

var errResultRow = &expr.Error{Phase: expr.Runtime, Condition: "RESULT_ROW_TOO_LONG", SQLState: "54000",
	Message: fmt.Sprintf("this result row has more than %d MiB (MaxResultRow); leave out long texts and arrays, or shorten them",
		MaxResultRow>>20)}

// tooCostly reports whether err refuses a row because of its cost or its size.
func tooCostly(err error) bool { return err == error(errResultRow) || expr.IsRowCost(err) }

// overBudget reports whether the query has exceeded MaxCost. The rest of the entry is then skipped.
func (p *Pipeline) overBudget() bool { return p.cost > p.opt.MaxCost }

// beginCost starts the cost account of an entry with the debt of earlier entries. Each reading is charged the weight of
// the query, and credited costPerReading.
func (p *Pipeline) beginCost(en *Entry) {
	p.cost = en.Spent
	for i := range en.Sources {
		for k := range en.Sources[i].Batches {
			b := &en.Sources[i].Batches[k]
			p.cost += int64(selLen(b.Sel, b.Rows.Len)) * (p.weight - costPerReading)
		}
	}

	p.costBefore = p.cost
	p.shares.Reset()
}

// maxCulpritBytes bounds the text of an expression in a message.
const maxCulpritBytes = 200

// culprit returns the text of the expression that has caused at least a quarter of the entry's cost. It returns "" if
// there is none, for example when the cost comes from a join.
func (p *Pipeline) culprit() string {
	call, cost := p.shares.Largest()
	if call == nil || cost < (p.cost-p.costBefore)/4 || !p.features().Has(feature.Checksums) {
		return ""
	}

	text := call.String()
	if len(text) > maxCulpritBytes {
		text = strings.ToValidUTF8(text[:maxCulpritBytes], "") + "…"
	}
	return text
}

// weightOf returns the cost per reading that follows from the size of the query alone.
func weightOf(root plan.Node) int64 {
	n := int64(costOfColumn * len(root.Schema().Fields))
	for x := range plan.All(root) {
		if u, ok := x.(*plan.Union); ok {
			n += costOfRow * int64(len(u.Branches)-1)
		}
		for e := range plan.Exprs(x) {
			n += costOfNode * int64(expr.Size(e))
		}
	}
	return n
}

// pushedInParts charges the cost of the expressions that ctx has evaluated over a chunk. If their values take too much
// memory together, it calls push again with smaller parts of the chunk and returns true. The caller must then return,
// so it has to call this before it changes any state.
func (p *Pipeline) pushedInParts(ctx *expr.Context, c *chunk, push func(*chunk)) bool {
	p.shares.Collect(ctx)
	if !ctx.Crowded() {
		p.cost += ctx.Cost()
		return false
	}

	// The work was wasted, and part of it was never done, so charge only a quarter.
	p.cost += ctx.Cost() / 4

	size := ctx.Part(c.sel, c.b.Len)
	sel := c.sel
	if sel == nil {
		sel = allRows(c.b.Len)
	}
	// Clone the selection, because operators reuse its memory.
	for sel = slices.Clone(sel); len(sel) > 0 && !p.overBudget(); sel = sel[min(size, len(sel)):] {
		part := *c
		part.sel = sel[:min(size, len(sel))]
		push(&part)
	}
	return true
}

// longColumns lists the columns whose values have no fixed length.
func longColumns(s *column.Schema) (list []int) {
	for i, f := range s.Fields {
		if k := f.Type.Kind.Storage(); k == column.StoreDict || k == column.StoreAny {
			list = append(list, i)
		}
	}
	return list
}

// dropTooLong charges for long result rows, and refuses those above MaxResultRow. It returns a chunk with the other
// rows.
func (o *sink) dropTooLong(c *chunk) *chunk {
	bad := false
	for i, n := 0, c.rows(); i < n && len(o.long) > 0; i++ {
		if bytes := o.bytes(c.b, c.row(i)); bytes > longRow {
			o.p.cost += costOfByte * min(bytes, MaxResultRow)
			bad = bad || bytes > MaxResultRow
		}
	}

	if !bad {
		return c
	}

	o.short = *c
	o.short.sel = filterSel(c.sel, c.b.Len, &o.sel, func(r int32) bool {
		if o.bytes(c.b, int(r)) <= MaxResultRow {
			return true
		}
		o.p.refuse(c, int(r), "cost", errResultRow)
		return false
	})
	return &o.short
}

// bytes returns the size of the strings and nested values in a row.
func (o *sink) bytes(b *column.Batch, r int) (n int64) {
	for _, i := range o.long {
		c := b.Cols[i]
		if c == nil || c.IsNull(r) {
			continue
		}
		if c.Type.Kind.Storage() == column.StoreDict {
			n += int64(len(c.Dict.Values[c.Codes[r]]))
		} else {
			n += expr.ValueBytes(c.Type, &c.Any[r])
		}
	}
	return n
}
