package stream

import (
	"encoding/binary"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/plan"
	"signalbox/engine/plan/window"
)

// These say how long late rows are gathered, in µs of the clock.
const (
	gatherSlack    = 2 * 1_000_000      // after a steadily late device should have reached the end of the window
	maxGatherPause = 30 * 1_000_000     // after the last row of a group
	maxGatherTime  = 5 * 60 * 1_000_000 // after the first row of a group
)

// maxGatheredRows bounds the rows that wait in one gatherer.
const maxGatheredRows = 1 << 14

// gatherer collects the late rows of an aggregate on an agent, which cannot revise a row that it has sent (see
// Sampling.KeepLate). When a group of late rows is due, the batch executor aggregates them, and the result is pushed as
// an additional, partial row of the window. Each pair of a row and a window counts either here or in the operator, so
// the partial results of a window add up.
type gatherer struct {
	p    *Pipeline
	node *plan.Aggregate
	next operator

	rows    *column.Batch // the late rows, with the schema of node.Input
	groupOf []*lateGroup  // the group of each row
	groups  map[string]*lateGroup
	wake    int64 // no group is due before this time
}

// lateGroup is one window of one key, or all sessions of a key.
type lateGroup struct {
	key string

	// The group is due at the earlier of these clock times. New rows can only bring deadline forward, and each of them
	// sets quiet anew.
	deadline, quiet int64
}

// Gathers reports whether any late rows are waiting to be aggregated.
func (p *Pipeline) Gathers() bool {
	return slices.ContainsFunc(p.ops, func(op operator) bool {
		o, ok := op.(windowing)
		return ok && o.gathers()
	})
}

// gatherLate hands each row to the gatherer once for each of its windows that ends at or before closed.
func (o *paneOp) gatherLate(c *chunk, t *column.Column, sel []int32, closed int64) {
	if closed == noMark {
		return
	}

	var room [8]window.Span
	for i := range selLen(sel, c.b.Len) {
		r := int(rowAt(sel, i))
		if t.IsNull(r) || t.I64[r] > closed {
			continue
		}
		if !o.panes.assigned {
			o.gathered.add(c, r, o.keys, o.spanOf(t, r), maxGatherTime)
			continue
		}
		for _, w := range o.panes.Windows(room[:0], t.I64[r]) {
			if w.End <= closed {
				o.gathered.add(c, r, o.keys, w, w.End-t.I64[r])
			}
		}
	}
}

// add stores row r for the window w. remaining is the time (µs) from the row to the end of that window.
func (g *gatherer) add(c *chunk, r int, k *keys, w window.Span, remaining int64) {
	now := g.p.now
	session := g.node.Kind == plan.SessionWindow
	if len(g.groupOf) == 0 {
		g.rows = column.NewBatch(g.node.Input.Schema(), 0)
		g.groups = map[string]*lateGroup{}
		g.wake = never
	}

	var key []byte
	if !session {
		key = binary.AppendVarint(key, w.End)
	}
	for _, col := range k.cols {
		key = codec.AppendCell(key, col, r)
	}
	group := g.groups[string(key)]
	if group == nil {
		group = &lateGroup{key: string(key), deadline: now + maxGatherTime}
		g.groups[group.key] = group
	}

	group.quiet = now + min(remaining+gatherSlack, maxGatherPause)
	if !session {
		group.deadline = min(group.deadline, now+remaining+gatherSlack)
	}
	g.wake = min(g.wake, group.deadline, group.quiet)

	g.groupOf = append(g.groupOf, group)
	for i, col := range g.rows.Cols {
		if i < len(c.b.Cols) {
			take(col, c.b.Cols[i], []int32{int32(r)}, 1)
		} else { // The operator assigns the windows itself, so the chunk lacks the window column.
			col.Append(column.Datum{L: []column.Datum{column.I64(w.Start), column.I64(w.End)}})
		}
	}
	g.rows.Len++

	if g.rows.Len >= maxGatheredRows {
		g.release(never)
	}
}

func (g *gatherer) endPass() {
	switch {
	case len(g.groupOf) == 0:
	case g.p.sampling.Flush:
		g.release(never)
	case g.p.sampling.KeepLate && g.wake <= g.p.now:
		g.release(g.p.now)
	}
}

// release emits the groups that are due at the clock time now. With never, it emits all groups.
func (g *gatherer) release(now int64) {
	rows := g.rows
	of := g.groupOf
	due := emptySel(nil)
	rest := emptySel(nil)
	g.groupOf = nil
	g.wake = never

	for r, group := range of {
		if at := min(group.deadline, group.quiet); at > now {
			rest = append(rest, int32(r))
			g.groupOf = append(g.groupOf, group)
			g.wake = min(g.wake, at)
		} else {
			due = append(due, int32(r))
			delete(g.groups, group.key)
		}
	}

	if len(due) > 0 {
		g.rows = column.NewBatch(rows.Schema, len(rest))
		takeBatch(g.rows, rows, rest)
		g.emit(rows.Pick(due))
	}
}

// emit aggregates rows and pushes the results. If that fails, it bisects the rows to refuse only those that cause the
// error.
func (g *gatherer) emit(rows *column.Batch) {
	n := *g.node
	n.Input = &plan.StepRows{Out: rows.Schema, Rows: rows}
	switch out, err := g.p.opt.Static(&n); {
	case err == nil:
		c := &chunk{b: out, ids: make([]RowID, out.Len), time: out.Cols[n.EventKey]}
		for i := range c.ids {
			g.p.partials++
			c.ids[i] = hashID(binary.AppendUvarint(binary.AppendUvarint(nil, g.p.index), g.p.partials))
		}
		g.p.hasData = true
		g.next.push(c)
	case rows.Len == 1:
		g.p.refuse(&chunk{b: rows}, 0, "expression", err)
	default:
		g.emit(rows.Slice(0, rows.Len/2))
		g.emit(rows.Slice(rows.Len/2, rows.Len))
	}
}
