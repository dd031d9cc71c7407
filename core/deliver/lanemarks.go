package deliver

import (
	"maps"
	"slices"
	"strings"
	"time"

	"signalbox/core/fsm/outbox"
	"signalbox/sinks"
)

// A held lane keeps the sink's cursor back, perhaps for days. So that the next leader does not repeat what the other
// lanes have got meanwhile, three kinds of mark are replicated as table cursors. Like those, they only rise, and vanish
// when the sink's cursor reaches them.
//
//	TABLE#PLACEHOLDERS#written   the table is written up to this entry, except for its held lanes
//	TABLE#PLACEHOLDERS#URL#from  the first entry that the lane may lack
//	TABLE#PLACEHOLDERS#URL#done  the lane has caught up at this entry; it is held if from is higher
//
// A lane's from is queued before the written that passes it. A leader that does not know the marks, or whose URL has
// other placeholders, ignores them all, and repeats rows.

const (
	writtenMark = "written"
	fromMark    = "#from"
	doneMark    = "#done"
)

// markInfix follows the table's name in each mark.
func (l *laneDriver) markInfix() string {
	return "#" + strings.Join(l.w.sink.Endpoint.Columns(), ",") + "#"
}

func (l *laneDriver) mark(table, name string, index uint64) {
	l.w.d.ack(outbox.TableCursor(l.w.cursor, table+l.markInfix()+name), index, nil)
}

func (l *laneDriver) markHeld(lane sinks.Lane, h *heldLane) {
	l.mark(lane.Table, lane.URL+fromMark, h.upTo+1)
}

func (l *laneDriver) markReleased(lane sinks.Lane, upTo uint64) {
	l.mark(lane.Table, lane.URL+doneMark, upTo)
}

// noteDelivered records a regular write that has succeeded.
func (l *laneDriver) noteDelivered(batches []sinks.Batch) {
	if len(l.held) > 0 && slices.ContainsFunc(batches, func(b sinks.Batch) bool { return l.w.endpoint.takes(&b) }) {
		l.othersWork = true
	}
}

// markPassed lets jobs go on without the lanes that have long failed while other URLs work.
func (l *laneDriver) markPassed(ob *outbox.Outbox) {
	if !l.othersWork || len(l.w.sink.Endpoint.Columns()) == 0 {
		return
	}

	upTo := min(l.w.upTo(), ob.Stats().Newest)
	for _, h := range l.w.held { // unordered: a minimum
		upTo = min(upTo, h.upTo)
	}
	for _, h := range l.held { // unordered: a minimum
		if time.Since(h.since) < jobsWaitFor || !h.hasFailed() {
			upTo = min(upTo, h.upTo)
		}
	}

	if upTo > max(l.passed, l.completeUpTo(upTo)) {
		l.passed = upTo
		l.w.d.ack(outbox.PassedCursor(l.w.cursor), upTo, nil)
	}
}

// load holds the lanes that an earlier process or leader has held, and adds its written marks to worker.ahead.
func (l *laneDriver) load() {
	if l.w.sink.Endpoint == nil {
		return
	}

	held := map[sinks.Lane]*heldLane{}
	written := map[string]uint64{}
	for name, index := range l.w.ahead { // unordered: into maps
		table, mark, _ := strings.CutLast(name, l.markInfix())
		if mark == writtenMark {
			written[table] = index
		}
		url, isFrom := strings.CutSuffix(mark, fromMark)
		if isFrom && index > l.w.ahead[table+l.markInfix()+url+doneMark] {
			held[sinks.Lane{Table: table, URL: url}] = &heldLane{upTo: index - 1, since: time.Now()}
		}
	}

	for table, index := range written { // unordered: into a map
		l.w.ahead[table] = max(l.w.ahead[table], index)
	}
	l.w.withStatus(func(*Status) { l.held = held })
	l.passed = 0
	l.w.sink.Endpoint.Inherit(slices.Collect(maps.Keys(held)))
}
