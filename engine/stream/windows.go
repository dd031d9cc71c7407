package stream

import (
	"math/bits"
	"slices"

	"signalbox/engine/plan"
	"signalbox/engine/plan/window"
)

// This file lists the windows of a query with their states, which users see in the table <table>$windows.

// The states of a window.
const (
	windowOpen    = "open"    // the watermark has not passed it
	windowEmitted = "emitted" // emitted, and not final: agents are missing, or are not known
	windowFinal   = "final"   // every expected agent is past it, and its rows say so
	windowClosed  = "closed"  // forgotten without having become final: late rows go to $late
)

// WindowInfo describes one window of a query.
type WindowInfo struct {
	Start, End         int64
	State              string
	Rows               int  // number of groups, before HAVING
	Known              bool // false if the query's sources have no agents
	Complete, Expected int32
	Missing            string // the missing agents, as MissingText lists them
	Revisions          uint32 // how often rows of the window were emitted again
}

// findWindowOwner sets p.windows and p.finals from the outermost aggregate over windows.
func (p *Pipeline) findWindowOwner() {
	// again stays true while all operators above tolerate a row that is emitted again.
	again := true
	for _, op := range slices.Backward(p.ops) {
		if o, ok := op.(windowOwner); ok {
			p.windows, p.finals = o.ownWindows(again)
			return
		}
		again = again && op.traits().repeats == repeatsPass
	}
}

func (o *paneOp) ownWindows(mayRepeat bool) (windows, finals *paneOp) {
	repeats := mayRepeat && o.late.mark != nil
	if repeats && !o.completeMode() {
		finals = o
	}

	if o.panes.assigned || o.structKey {
		windows = o
		o.log.listed = true
		o.log.repeatsFinal = repeats && (o.updateMode() || (o.p.mode == plan.Append && o.p.opt.Table.AllowedLateness > 0))
	}
	return windows, finals
}

// windowInfo describes a window that is not forgotten yet.
func (o *paneOp) windowInfo(w window.Span, panes []*pane) WindowInfo {
	x := WindowInfo{Start: w.Start, End: w.End, State: windowOpen}

	var has []uint64
	for _, pn := range panes {
		if len(panes) == 1 {
			x.Rows = pn.n
			break
		}
		has = orWords(has, o.panes.groupsOf(pn))
	}
	for _, word := range has {
		x.Rows += bits.OnesCount64(word)
	}

	if o.late.mark == nil {
		return x
	}

	f := o.p.windowCompleteness(o.late.mark, w)
	provisional := false
	if f.Known && !f.final() {
		x.Missing = o.p.missingText(o.late.mark, w)
	}
	x.Known = f.Known
	x.Complete = f.Complete
	x.Expected = f.Expected

	if i, found := slices.BinarySearchFunc(o.log.windows, w, compareEnd); found {
		x.Revisions = o.log.windows[i].revisions
		provisional = o.log.windows[i].provisional
	}

	switch {
	case o.completeMode() || o.log.emitted == noMark || w.End > o.log.emitted:
	case f.final() && !provisional:
		x.State = windowFinal
	default:
		x.State = windowEmitted
	}
	return x
}

// Windows lists the windows of a query: closed ones, oldest first, then those
// that were emitted, then the open ones. ok is false for a query without windows.
func (p *Pipeline) Windows() (list []WindowInfo, ok bool) {
	o := p.windows
	if o == nil {
		return nil, false
	}

	list = slices.Clone(o.log.closed)
	o.panes.windows(o.panes.panes, func(w window.Span, panes []*pane) {
		if w.End > o.log.forgotten && w != nullSpan {
			list = append(list, o.windowInfo(w, panes))
		}
	})
	return list, true
}

// Windowed reports whether Windows has something to list.
func (p *Pipeline) Windowed() bool { return p.windows != nil }

// Overlapping reports whether the windows share panes, so that Windows has to look at groups.
func (p *Pipeline) Overlapping() bool { return p.windows != nil && p.windows.panes.shared }
