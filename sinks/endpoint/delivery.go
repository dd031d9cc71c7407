package endpoint

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"signalbox/sinks"
)

const (
	// maxTroubleTime is how long a write spends on requests that are not accepted, before it leaves the lanes that have
	// such requests to a later write.
	maxTroubleTime = time.Second
	// slowAnswer is the time after which a request counts as slow; see slowRetry.
	slowAnswer = time.Second

	// minPause is the shortest pause after a busy answer. It applies if the endpoint sends no Retry-After.
	minPause = 100 * time.Millisecond
	// maxPause is the longest Retry-After that a write waits for. While more time than that remains, writes fail at
	// once.
	maxPause = 10 * time.Second
)

// pace is the pause of the whole endpoint after a busy answer.
type pace struct {
	notBefore time.Time
	cause     error
	// busyLanes counts the lanes that have become busy since the last other answer.
	busyLanes int
}

// delivery is one attempt to send records. Each lane goes on until it fails, whatever happens to the others.
type delivery struct {
	*Sink
	turns map[laneKey]*turn
	// commanding has, by target, the first lane that has left a command unsettled. The commands of other tables must not
	// pass that command, because the delivery may yet repeat it. Between deliveries, package topics keeps their order.
	commanding map[string]*turn
	// trouble is the time spent on requests that were not accepted.
	trouble time.Duration
}

// turn is the state of a lane within a delivery.
type turn struct {
	*lane
	key       laneKey
	aside     []record // the rows that are set aside, in order
	wasTried  bool     // a request was made
	isStopped bool     // the remaining rows wait
	err       error    // why they wait; see sinks.WaitingLane
}

// deliver sends the records that have no outcome yet. It adds to s.refused those that were refused in this or an
// earlier attempt. If only some lanes are left, its error wraps sinks.Waiting.
func (s *Sink) deliver(ctx context.Context, records []record) error {
	requests := s.requests(records)
	if len(requests) > 0 {
		if err := s.sender.readSecrets(); err != nil {
			return fmt.Errorf("the endpoint %s: %w", s.opt.Name, err)
		}
	}

	s.takeTurns(requests)
	d := &delivery{Sink: s, turns: map[laneKey]*turn{}, commanding: map[string]*turn{}}
	for _, request := range requests {
		if err := d.send(ctx, request); err != nil {
			return err
		}
	}

	// Rows that were set aside before the last accepted one can be decided now.
	for _, request := range requests {
		if t := d.turns[request[0].lane]; len(t.aside) > 0 && !s.outcomes.isSetAside(&t.aside[0]) {
			if err := d.send(ctx, t.takeAside()); err != nil {
				return err
			}
		}
	}

	if waiting := d.waiting(records); len(waiting) > 0 {
		return sinks.InTable(waiting[0].Table, waiting)
	}
	for i := range records {
		refusal := records[i].source
		if _, refusal.Err = s.outcomes.of(&records[i]); refusal.Err != nil && refusal.Batch != nil {
			s.refused = append(s.refused, refusal)
		}
	}
	s.written = append(s.written, records...)
	return nil
}

// takeTurns sorts the requests of one table so that the lanes that have failed go last, and the latest failure at the
// very end. A write may have time for only some of them, and must not try the same ones each time. The requests of several
// tables keep their order, because they may share a URL.
func (s *Sink) takeTurns(requests [][]record) {
	if slices.ContainsFunc(requests, func(r []record) bool { return r[0].lane.Table != requests[0][0].lane.Table }) {
		return
	}

	failedAt := func(request []record) time.Time {
		if l := s.outcomes.lanes[request[0].lane]; l != nil && l.failure != nil {
			return l.answeredAt
		}
		return time.Time{}
	}
	slices.SortStableFunc(requests, func(a, b []record) int { return failedAt(a).Compare(failedAt(b)) })
}

func (t *turn) takeAside() []record {
	aside := t.aside
	t.aside = nil
	return aside
}

func (t *turn) stop(err error) {
	t.isStopped = true
	t.err = err
}

// waiting lists the lanes that have records without an outcome.
func (d *delivery) waiting(records []record) (list sinks.Waiting) {
	for i := range records {
		r := &records[i]
		t := d.turns[r.lane]
		if t == nil || d.outcomes.settleIfOvertaken(r) {
			continue
		}

		// A sync must end. Its rows stay in results.db, so it refuses those of a URL that fails while others work.
		hasFailed := t.err != nil && !errors.Is(t.err, sinks.ErrPartial) && t.notBefore.IsZero()
		if r.lane.isSync && d.outcomes.syncWorks && hasFailed && len(d.address.columns) > 0 {
			d.outcomes.settle(r, t.err)
			continue
		}

		w := sinks.WaitingLane{Lane: r.lane.Lane, From: r.index, Err: t.err, SetAside: !t.isStopped}
		if w.SetAside {
			w.Err = fmt.Errorf("%w; the setup may be wrong, so the rows wait until another one is accepted", t.doubts[r.change].err)
			if _, byStatus := errors.AsType[statusError](w.Err); byStatus {
				w.Err = fmt.Errorf("%w. To refuse them at once, add the status to the skip_statuses of the endpoint %s in core.yaml",
					w.Err, d.opt.Name)
			}
		}
		list = append(list, w)
		delete(d.turns, r.lane)
	}

	for _, finished := range d.turns { // unordered: each by itself
		finished.failure = nil
	}
	return list
}

// send sends records of one lane, with as many requests as it takes. It returns only errors that concern more than
// the lane.
func (d *delivery) send(ctx context.Context, queue []record) error {
	key := queue[0].lane
	if d.turns[key] == nil {
		d.turns[key] = &turn{lane: d.outcomes.lane(key), key: key}
	}
	t := d.turns[key]

	if target := queue[0].target; queue[0].table.Destinations.IsEndpointCommand() {
		if other := d.commanding[target]; other != nil && other != t {
			t.stop(t.err)
		}
		defer func() {
			if d.commanding[target] == nil && (t.isStopped || len(t.aside) > 0) {
				d.commanding[target] = t
			}
		}()
	}

	for len(queue) > 0 && !t.isStopped {
		if t.pending != nil {
			if err := d.collect(t); err != nil {
				return err
			}
			continue
		}

		// Once another row has been accepted, those that are set aside go first.
		if len(t.aside) > 0 && !d.outcomes.isSetAside(&t.aside[0]) {
			queue = append(t.takeAside(), queue...)
		}

		first := &queue[0]
		if d.outcomes.settleIfOvertaken(first) {
			queue = queue[1:]
			continue
		}

		// Until then, only the first of them is repeated, to find out whether the setup has been corrected.
		if d.outcomes.isSetAside(first) && (t.wasTried || d.isEarly) {
			t.aside = append(t.aside, *first)
			queue = queue[1:]
			continue
		}

		if d.mustWait(t) {
			break
		}
		if err := d.request(ctx, t, queue[:d.fittingRows(t, queue)]); err != nil {
			return err
		}
	}
	return nil
}

// mustWait stops a lane that has asked for a pause, that waits for a slowRetry, or for which the write has no time left.
func (d *delivery) mustWait(t *turn) bool {
	switch {
	case time.Now().Before(t.notBefore):
		t.stop(fmt.Errorf("%w at %s, as it asks", t.failure, t.notBefore.UTC().Format(time.RFC3339)))
	case d.waitsForSlowRetry(t):
		t.stop(cmp.Or(t.failure, fmt.Errorf("%s has not answered an earlier request for that URL yet", d.sender.host())))
	case d.trouble <= d.troubleTime:
	case t.wasTried && t.rows > 0:
		t.stop(partialError{fmt.Errorf("%s has refused rows, which are being told from the others", d.sender.host())})
	case t.failure != nil || d.trouble > d.opt.Timeout+d.troubleTime:
		t.stop(nil)
	}
	return t.isStopped
}

// fittingRows returns how many records from the start of a queue go into the next request.
func (d *delivery) fittingRows(t *turn, queue []record) int {
	first := &queue[0]
	limit := min(len(queue), d.RowsPerRequest(first.table))
	for _, lower := range []int{t.rows, d.fitting[first.table.Name]} {
		if lower > 0 {
			limit = min(limit, lower)
		}
	}
	if d.outcomes.isSetAside(first) {
		return 1
	}

	f := formatOf(first.table)
	bytes := len(f.before) + len(first.text) + len(f.after)
	for n := 1; n < limit; n++ {
		r := &queue[n]
		bytes += len(f.between) + len(r.text)
		if bytes > d.opt.BatchBytes || formatOf(r.table) != f || d.outcomes.settleIfOvertaken(r) {
			return n
		}
	}
	return limit
}

// request makes one request.
func (d *delivery) request(ctx context.Context, t *turn, records []record) error {
	if err := d.pause(ctx); err != nil {
		return err
	}
	now := d.topics.Node.Now().UnixMicro()
	if slices.ContainsFunc(records, func(r record) bool { return r.expires != 0 && now > r.expires }) {
		return errExpired
	}

	if d.retriesInBackground(t) {
		d.startSlowRetry(ctx, t, records)
		return nil
	}

	began := time.Now()
	a := d.sender.send(ctx, d.requestFor(records))
	took := time.Since(began)
	if a.err != nil || a.items != nil {
		d.trouble += took
	}
	return d.handle(t, records, a, took)
}

// handle records what the answer to a request says about the rows and the lane.
func (d *delivery) handle(t *turn, records []record, a answer, took time.Duration) error {
	table := records[0].table.Name
	d.fit(table, len(records), a, took)
	if a.verdict != busy {
		d.pace.busyLanes = 0
	}
	wasFailing := t.failure != nil
	t.failure = a.err
	t.notBefore = time.Time{}
	t.wasTried = true
	t.answeredAt = time.Now()
	t.failedSlowly = took > slowAnswer && (a.verdict == failing || a.verdict == busy)

	switch a.verdict {
	case delivered:
		d.record(t, records, a.items)
	case refused, skipped:
		d.refuse(t, records, a)
	case unconfirmed:
		for i := range records {
			d.outcomes.settle(&records[i], a.err)
		}
		if errors.Is(a.err, errWebPage) {
			return sinks.InTable(table, a.err)
		}
	case failing:
		if a.retryAfter > 0 {
			t.notBefore = time.Now().Add(a.retryAfter)
		}
		t.stop(a.err)
	case busy:
		return d.backOff(t, a, wasFailing)
	case misdirected:
		return sinks.InTable(table, a.err)
	case unreachable:
		return a.err
	}
	return nil
}

// record handles a request that has succeeded as a whole. items is nil, or has an answer for each record.
func (d *delivery) record(t *turn, records []record, items []answer) {
	isAhead := len(t.aside) > 0 || d.isEarly
	accepted := d.outcomes.accepted
	hasAccepted := items == nil || slices.ContainsFunc(items, func(a answer) bool { return a.verdict == delivered })

	for i := range records {
		r := &records[i]
		var a answer
		if items != nil {
			a = items[i]
		}

		switch {
		case a.verdict == delivered:
			d.outcomes.accept(r, isAhead)
		case a.verdict == skipped, a.verdict == refused && hasAccepted:
			d.outcomes.settle(r, a.err)
		case a.verdict == refused:
			isAhead = !d.outcomes.refuse(r, a.err) || isAhead
			t.failure = a.err
		default:
			d.outcomes.doubt(r, a.err, false)
			isAhead = true
			t.failure = a.err
			t.stop(a.err)
		}
	}

	t.rows *= 2
	if t.rows > d.opt.BatchRows {
		t.rows = 0
	}
	if d.isEarly && d.outcomes.accepted > accepted && !t.isStopped {
		t.stop(partialError{errors.New("older rows go first")})
	}
}

// refuse handles a request that is refused as a whole. It halves the lane's requests until a refused row is alone.
func (d *delivery) refuse(t *turn, records []record, a answer) {
	t.rows = max(1, len(records)/2)
	switch {
	case len(records) > 1:
	case a.verdict == skipped:
		d.outcomes.settle(&records[0], a.err)
	default:
		d.outcomes.refuse(&records[0], a.err)
	}
}

// fit halves a table's requests after a timeout. They grow again, at most to twice their size, until they take three
// quarters of the timeout.
func (d *delivery) fit(table string, rows int, a answer, took time.Duration) {
	switch limit := d.fitting[table]; {
	case a.isTooSlow && rows > 1:
		d.fitting[table] = rows / 2
	case a.err == nil && rows == limit:
		growth := min(2, max(1, 0.75*float64(d.opt.Timeout)/float64(max(took, 1))))
		d.fitting[table] = int(math.Ceil(growth * float64(limit)))
	}
}

// backOff handles a busy answer. wasFailing says that the lane's previous request has failed too.
//
// If the endpoint has one URL, all of it pauses. The request is retried once within the write, so that an endpoint that
// states its rate limit with Retry-After gets rows at that rate. All other retries are left to the caller.
//
// If it has many, the limit may be that of one device, so only the lane waits as long as it is asked to. The others
// slow down with each further lane that becomes busy.
func (d *delivery) backOff(t *turn, a answer, wasFailing bool) error {
	wait := max(a.retryAfter, minPause)
	d.pace.cause = a.err
	if len(d.address.columns) == 0 {
		d.pace.notBefore = time.Now().Add(wait)
		d.pace.busyLanes++
		if d.pace.busyLanes > 1 || a.isTooSlow {
			return a.err
		}
		return nil
	}

	if !wasFailing {
		d.pace.notBefore = time.Now().Add(min(wait, maxPause, minPause<<min(d.pace.busyLanes, 10)))
		d.pace.busyLanes++
	}
	t.notBefore = time.Now().Add(a.retryAfter)
	t.stop(a.err)
	return nil
}

// pause waits until the endpoint may get the next request. It returns an error instead if the wait would be too long,
// or if ctx ends first.
func (d *delivery) pause(ctx context.Context) error {
	wait := time.Until(d.pace.notBefore)
	if wait <= 0 {
		return nil
	}
	if wait > maxPause {
		return fmt.Errorf("%w at %s, as it asks", d.pace.cause, d.pace.notBefore.UTC().Format(time.RFC3339))
	}

	select {
	case <-time.After(wait):
		return nil
	case <-ctx.Done():
		return d.pace.cause
	}
}
