package stream

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/plan"
	"signalbox/engine/window"
)

// opener is an aggregate that can say what its groups would say now.
type opener interface {
	operator
	peek()
}

// opener finds the one aggregate of a pipeline whose groups can be shown; nil when there is none.
func (p *Pipeline) opener() opener {
	var found opener
	for _, x := range p.ops {
		switch o := x.(type) {
		case *paneOp, *keyedOp:
			if found != nil {
				return nil
			}
			found = o.(opener)
		case *limitOp, *sessionOp, *dedupOp, *streamJoinOp, *totalOp, *overWindowOp:
			return nil
		case *overOp:
			if found != nil { // it would remember rows that are not final
				return nil
			}
		}
	}
	_, windows := found.(*paneOp)
	switch {
	case found == nil, p.mode == plan.Append && !windows, p.mode == plan.Complete:
		return nil
	}
	return found
}

// Opens reports whether Open has an answer. It looks at nothing that Apply changes.
func (p *Pipeline) Opens() bool { return p.opener() != nil }

// Open returns, in append mode, the rows that the windows which are open now
// would give, and in update mode the newest row of every group that is held and
// passes what is above the aggregate.
// The pipeline is used up by it: it is for one that was given the state of another.
func (p *Pipeline) Open() (rows *column.Batch, ids []RowID, ok bool) {
	op := p.opener()
	if op == nil {
		return nil, nil, false
	}
	op.peek()
	for _, x := range p.ops {
		if s, ok := x.(*sortOp); ok {
			s.close()
		}
	}
	all := &p.sink.rowList
	if all.dels == 0 {
		return all.rows, all.ids, true
	}
	left := newRowList(all.rows.Schema)
	kept := dropDeleted(&chunk{b: all.rows, del: all.del}, nil, new([]int32))
	left.add(p, &chunk{b: all.rows, sel: kept, ids: all.ids})
	return left.rows, left.ids, true
}

// OpenBefore reports whether a window or session that began before an event time has rows and is still open.
func (p *Pipeline) OpenBefore(t int64) bool {
	return slices.ContainsFunc(p.ops, func(op operator) (open bool) {
		switch o := op.(type) {
		case *paneOp:
			first := t
			if o.node.Computed && t != noMark {
				first = o.node.Ends()(t)
			}
			o.panes.windows(o.panes.active, func(w window.Span, _ []*pane) {
				open = open || w.Start < first && w.End > max(o.log.emitted, o.log.lost)
			})
		case *sessionOp:
			open = slices.ContainsFunc(o.lists, func(list []session) bool { return len(list) > 0 && list[0].Start < t })
		}
		return open
	})
}
