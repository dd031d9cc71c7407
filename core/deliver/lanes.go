package deliver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"signalbox/core/fsm"
	"signalbox/core/fsm/outbox"
	"signalbox/sinks"
)

// A lane is the rows of one table for one URL of an endpoint. A lane that cannot be written (sinks.Waiting) is held
// like a table: the worker continues without its rows, and reads them from the outbox again. Memory therefore depends
// on the number of held lanes, and not on their backlog. lanemarks.go lets the next leader continue.

const (
	// maxHeldLanes is the number of held lanes at which new rows wait too, until some of those lanes have caught up.
	maxHeldLanes = 4096
	// maxSetAside is how many refused rows may be set aside in search of one that the endpoint accepts.
	maxSetAside = 100_000
	// maxLanePause limits the pause between two rounds of retries, after one that has failed slowly.
	maxLanePause = 3 * RetryMax
	// jobsWaitFor is how long jobs wait for a lane that fails while other URLs work.
	jobsWaitFor = 10 * time.Minute
)

// heldLane is the delivery state of a held lane.
type heldLane struct {
	upTo     uint64    // the lane's rows are delivered or refused up to this entry
	since    time.Time // when the lane was held
	err      error     // why it waits, or nil
	failures int       // 0 if the lane only needs time to catch up
	due      time.Time // when the next attempt may begin

	// isSetAside is sinks.WaitingLane.SetAside. The lane's rows up to the entry tried have then all been refused, and
	// aside counts them.
	isSetAside bool
	tried      uint64
	aside      int
}

func (h *heldLane) hasFailed() bool { return h.err != nil && !isPartial(h.err) }

// laneDriver holds the lanes of an endpoint. Other goroutines read held under worker.mu.
type laneDriver struct {
	w    *worker
	held map[sinks.Lane]*heldLane
	// retryAt is the earliest time for the next attempt of lanes that have failed.
	retryAt time.Time
	// lost is the entry up to which the outbox has dropped rows of held lanes, and that was reported.
	lost uint64
	// othersWork is set if rows have been delivered since the last lane began to fail.
	othersWork bool
	// passed is the last position that markPassed has acknowledged.
	passed uint64
}

// completeUpTo lowers upTo to the position of the lane that is furthest behind.
func (l *laneDriver) completeUpTo(upTo uint64) uint64 {
	for _, h := range l.held {
		upTo = min(upTo, h.upTo)
	}
	return upTo
}

// isFull reports whether no further lanes may be held.
func (l *laneDriver) isFull() bool { return len(l.held) >= maxHeldLanes }

// tables returns the names of the tables that have a held lane.
func (l *laneDriver) tables() map[string]bool {
	tables := map[string]bool{}
	for lane := range l.held {
		tables[lane.Table] = true
	}
	return tables
}

// selectRows returns the rows of batches for which keep is true.
func (l *laneDriver) selectRows(batches []sinks.Batch, keep func(lane sinks.Lane, index uint64) bool) (out []sinks.Batch) {
	for _, b := range batches {
		out = appendRows(out, b, func(i int) bool { return keep(l.w.sink.Endpoint.LaneOf(&b, i), b.Index) })
	}
	return out
}

// withoutHeld leaves out the rows that wait in held lanes. A new row may show whether the rows that are set aside in its
// lane are to blame, so it makes that lane due.
func (l *laneDriver) withoutHeld(batches []sinks.Batch) []sinks.Batch {
	if len(l.held) == 0 {
		return batches
	}

	return l.selectRows(batches, func(lane sinks.Lane, index uint64) bool {
		h := l.held[lane]
		if h != nil && h.isSetAside && index > h.tried {
			h.failures = 0
			h.due = time.Time{}
		}
		return h == nil || index <= h.upTo
	})
}

// written is the result of a write that has succeeded, except for some lanes.
type written struct {
	batches []sinks.Batch // without the rows that wait
	refused []fsm.SinkRefusal
	waiting sinks.Waiting
}

// write is worker.writeOwnedPeriods for the lanes that need not wait.
func (l *laneDriver) write(ctx context.Context, batches []sinks.Batch, upTo uint64) (written, error) {
	out := written{batches: batches}
	for {
		var err error
		_, out.refused, err = l.w.writeOwnedPeriods(ctx, out.batches, l.completeUpTo(upTo))
		waiting, ok := errors.AsType[sinks.Waiting](err)
		if !ok {
			return out, err
		}

		from := map[sinks.Lane]uint64{}
		for _, lane := range waiting {
			from[lane.Lane] = lane.From
		}
		out.batches = l.selectRows(out.batches, func(lane sinks.Lane, index uint64) bool {
			first, waits := from[lane]
			return !waits || index < first
		})
		out.waiting = append(out.waiting, waiting...)
	}
}

// hold records the lanes that a write has left waiting. It must follow the success of the write's other rows.
func (l *laneDriver) hold(waiting sinks.Waiting) {
	for _, lane := range waiting {
		h := l.held[lane.Lane]
		isNew := h == nil
		if isNew {
			if lane.Err != nil && !l.tables()[lane.Table] {
				l.w.logTable(slog.LevelWarn, lane.Table, fmt.Sprintf("rows wait while those for other URLs continue: %v", lane.Err))
			}
			l.othersWork = l.othersWork && lane.Err == nil
			h = &heldLane{since: time.Now()}
			l.w.withStatus(func(*Status) { l.held[lane.Lane] = h })
		}

		if isNew || lane.From-1 > h.upTo {
			l.advance(h, lane.From-1)
			l.markHeld(lane.Lane, h)
		}
		if lane.Err != nil {
			h.isSetAside = lane.SetAside
			l.postpone(h, lane.Err)
		}
	}
}

// advance moves a lane's position.
func (l *laneDriver) advance(h *heldLane, upTo uint64) {
	l.w.withStatus(func(*Status) { h.upTo = upTo })
	h.tried = upTo
	h.aside = 0
}

// postpone schedules the next attempt for a lane after an error.
func (l *laneDriver) postpone(h *heldLane, err error) {
	l.w.withStatus(func(s *Status) {
		s.Retries++
		h.err = err
	})

	h.due = time.Now()
	if isPartial(err) {
		h.failures = 0
		return
	}
	h.failures++
	h.due = h.due.Add(l.w.backoff(h.failures))
}

// retry gives an attempt to some lanes that only have to catch up, and to some that have failed. It reports whether
// more can be done at once.
func (l *laneDriver) retry(ctx context.Context, ob *outbox.Outbox) (hasMore bool, err error) {
	if len(l.held) == 0 {
		return false, nil
	}
	l.reportLost(ob)
	l.markPassed(ob)

	if group := l.due(false); len(group) > 0 {
		if err := l.catchUp(ctx, ob, group); err != nil {
			return false, err
		}
	}

	if group := l.due(true); len(group) > 0 && !time.Now().Before(l.retryAt) {
		// Lanes that keep failing get half of the worker's time, or less if a timeout makes the others wait for long.
		began := time.Now()
		err = l.catchUp(ctx, ob, group)
		pause := time.Since(began)
		if pause > 2*endpointWriteFor {
			pause = min(retryShare*pause, maxLanePause)
		}
		l.retryAt = time.Now().Add(pause)
	}
	return len(l.due(false)) > 0, err
}

// nextDue returns the time until a lane that has failed is due.
func (l *laneDriver) nextDue() time.Duration {
	wait := time.Duration(math.MaxInt64)
	for _, h := range l.held {
		wait = min(wait, max(time.Until(h.due), time.Until(l.retryAt), retryFirst))
	}
	return wait
}

// due returns lanes of one table that are due, and have failed or have not. The first is the one whose turn it is, and
// none of the others is further behind.
func (l *laneDriver) due(haveFailed bool) (group []sinks.Lane) {
	now := time.Now()
	for lane, h := range l.held { // unordered: they are sorted below
		isAhead := h.upTo >= l.w.upTo() && l.w.upTo() < l.w.ahead[lane.Table]
		if (h.failures > 0) == haveFailed && !now.Before(h.due) && l.w.held[lane.Table] == nil && !isAhead {
			group = append(group, lane)
		}
	}
	if len(group) == 0 {
		return nil
	}

	slices.SortFunc(group, func(a, b sinks.Lane) int {
		x, y := l.held[a], l.held[b]
		return cmp.Or(x.due.Compare(y.due), cmp.Compare(x.upTo, y.upTo), cmp.Compare(a.Table, b.Table), cmp.Compare(a.URL, b.URL))
	})
	first := group[0]
	return slices.DeleteFunc(group, func(lane sinks.Lane) bool {
		return lane.Table != first.Table || l.held[lane].upTo < l.held[first].upTo
	})
}

// read returns one write of the rows that some lanes of a table have after their positions, and the entry up to which it
// is complete. It reads no further than the other lanes have been written.
func (l *laneDriver) read(ob *outbox.Outbox, table string, after map[sinks.Lane]uint64) ([]sinks.Batch, uint64, error) {
	from := slices.Min(slices.Collect(maps.Values(after)))
	batches, upTo, err := ob.Read(from, ReadBytes, ob.Stats().Trimmed)
	if err != nil {
		return nil, 0, err
	}

	upTo = max(from, min(upTo, l.w.upTo()))
	batches = slices.DeleteFunc(batches, func(b sinks.Batch) bool {
		return b.Table.Name != table || b.Index > upTo || !l.w.sink.TakesTable(&b.Table)
	})
	batches = l.selectRows(l.w.spareLogs(batches), func(lane sinks.Lane, index uint64) bool {
		position, isWanted := after[lane]
		return isWanted && index > position
	})

	batches, upTo = l.w.cutAtOutputChange(batches, upTo)
	batches, upTo = l.w.endpoint.limit(batches, upTo, l.w.endpoint.takes)
	return batches, upTo, nil
}

// catchUp writes the next rows of some lanes of one table, and releases those that have reached the others.
func (l *laneDriver) catchUp(ctx context.Context, ob *outbox.Outbox, group []sinks.Lane) error {
	table := group[0].Table
	after := map[sinks.Lane]uint64{}
	for _, lane := range group {
		after[lane] = l.held[lane].upTo
	}
	batches, upTo, err := l.read(ob, table, after)
	if errors.Is(err, outbox.ErrGap) { // trimmed meanwhile
		return nil
	}
	if err != nil {
		return err
	}

	began := time.Now()
	out, err := l.write(ctx, batches, l.w.upTo())
	if err != nil {
		for _, lane := range group {
			l.postpone(l.held[lane], err)
		}
		if _, ofTable := sinks.FailedTable(err); !ofTable {
			return err
		}
		if first := l.held[group[0]]; len(batches) == 0 || !l.isAbandoned(&batches[0].Table, first) {
			return nil
		}
		l.w.abandon(batches, err)
		out = written{}
	}

	out.waiting = slices.DeleteFunc(out.waiting, func(lane sinks.WaitingLane) bool { return l.discard(batches, lane) })
	l.hold(out.waiting)
	for _, lane := range out.waiting {
		delete(after, lane.Lane)
	}
	l.finish(ob, after, out.batches, upTo)

	l.w.d.ack(l.w.cursor, l.w.completeUpTo(l.w.upTo(), nil), out.refused)
	l.w.endpoint.wrote(out.batches, time.Since(began))

	for _, lane := range out.waiting {
		if lane.Lane == group[0] && lane.SetAside {
			return l.tryLater(ctx, ob, lane.Lane, upTo)
		}
	}
	return nil
}

// finish advances the lanes whose rows have all been written up to an entry, and releases those that have no more.
func (l *laneDriver) finish(ob *outbox.Outbox, lanes map[sinks.Lane]uint64, batches []sinks.Batch, upTo uint64) {
	hadRows := map[sinks.Lane]bool{}
	l.selectRows(batches, func(lane sinks.Lane, _ uint64) bool {
		hadRows[lane] = true
		return false
	})
	end, _ := ob.End()

	for lane, position := range lanes { // unordered: each by itself
		h := l.held[lane]
		if upTo >= min(l.w.upTo(), end) && l.w.upTo() >= l.w.ahead[lane.Table] {
			l.release(lane, max(position, upTo))
			continue
		}
		if upTo <= position {
			continue
		}

		l.advance(h, upTo)
		h.failures = 0
		h.due = time.Now()
		if hadRows[lane] {
			h.isSetAside = false
			l.w.withStatus(func(*Status) { h.err = nil })
			l.markHeld(lane, h)
		}
	}
}

func (l *laneDriver) release(lane sinks.Lane, upTo uint64) {
	hadFailed := l.held[lane].err != nil
	l.w.withStatus(func(*Status) { delete(l.held, lane) })
	l.w.sink.Endpoint.Release(lane)
	l.markReleased(lane, upTo)

	if hadFailed && len(l.held) == 0 {
		l.w.logTable(slog.LevelInfo, lane.Table, "caught up")
	}
}

// tryLater offers the sink the next rows of a lane whose first rows, up to the entry first, are set aside.
func (l *laneDriver) tryLater(ctx context.Context, ob *outbox.Outbox, lane sinks.Lane, first uint64) error {
	h := l.held[lane]
	h.tried = max(h.tried, first)
	aside := 0
	for _, other := range l.held {
		aside += other.aside
	}
	if h.tried >= l.w.upTo() || aside >= maxSetAside {
		return nil
	}

	batches, upTo, err := l.read(ob, lane.Table, map[sinks.Lane]uint64{lane: h.tried})
	for i := range batches {
		batches[i].Early = true
	}
	if err == nil && len(batches) > 0 {
		err = l.w.callSink(ctx, batches, l.w.completeUpTo(l.w.upTo(), nil))
	}

	waiting, ok := errors.AsType[sinks.Waiting](err)
	switch {
	case err != nil && !ok:
		l.postpone(h, err)
	case len(waiting) > 0 && !waiting[0].SetAside:
		l.postpone(h, cmp.Or(waiting[0].Err, sinks.ErrPartial))
	default:
		h.tried = upTo
		h.aside += int(countRows(batches))
		if upTo < l.w.upTo() {
			h.failures = 0
			h.due = time.Now()
		}
	}
	return nil
}

// isAbandoned reports whether a lane has failed for long, and the user has dropped its table or changed its endpoint.
// That is how an operator gets rid of rows that can never be written.
func (l *laneDriver) isAbandoned(t *sinks.Table, h *heldLane) bool {
	if time.Since(h.since) < lastingFailure {
		return false
	}
	versions := l.w.outbox.Definitions(t.Name)
	return l.w.isDropped(t.Name) || !l.w.sink.TakesTable(&versions[len(versions)-1])
}

// discard counts the waiting rows of an abandoned lane as refused, and reports whether it has.
func (l *laneDriver) discard(batches []sinks.Batch, waiting sinks.WaitingLane) bool {
	hasFailed := waiting.Err != nil && !isPartial(waiting.Err)
	if !hasFailed || !l.isAbandoned(&batches[0].Table, l.held[waiting.Lane]) {
		return false
	}

	isWaiting := func(lane sinks.Lane, index uint64) bool { return lane == waiting.Lane && index >= waiting.From }
	l.w.abandon(l.selectRows(batches, isWaiting), waiting.Err)
	return true
}

// reportLost reports that the outbox has dropped rows of held lanes.
func (l *laneDriver) reportLost(ob *outbox.Outbox) {
	gone := min(ob.Stats().Trimmed, l.w.upTo())
	if gone <= max(l.lost, l.completeUpTo(gone)) {
		return
	}

	gap := fmt.Sprintf("URLs that were held back lack results up to log entry %d: the outbox was full", gone)
	if l.lost == 0 {
		l.w.log(slog.LevelError, gap)
	}
	l.lost = gone

	isReplicated := l.w.hasReplicatedGaps(ob)
	l.w.withStatus(func(s *Status) {
		s.Skipped++
		if !isReplicated {
			s.gap = gap
		}
	})
}

// report adds the held lanes to a copy of the status, with the error of the oldest one of each table. The caller holds
// worker.mu.
func (l *laneDriver) report(s *Status) {
	oldest := map[string]*heldLane{}
	count := map[string]int{}
	for lane, h := range l.held { // unordered: maxima and counts
		count[lane.Table]++
		s.Behind = max(s.Behind, time.Since(h.since))
		if o := oldest[lane.Table]; h.err != nil && (o == nil || h.since.Before(o.since)) {
			oldest[lane.Table] = h
		}
	}

	for _, table := range slices.Sorted(maps.Keys(count)) {
		text := describeTable(table) + " held back"
		if len(l.w.sink.Endpoint.Columns()) > 0 {
			text += fmt.Sprintf(" for %d of its URLs", count[table])
		}
		why := "catching up"
		if h := oldest[table]; h != nil {
			why = h.err.Error()
		}

		s.LastError = strings.TrimPrefix(fmt.Sprintf("%s; %s (%s)", s.LastError, text, why), "; ")
		s.HeldTables++
	}
}
