package endpoint

import (
	"context"
	"encoding/hex"
	"hash/fnv"
	"maps"
	"time"

	"signalbox/sinks"
	"signalbox/sinks/row"
)

// syncIdleTimeout is the idle time after which a sync counts as cancelled. A sync is a resend that an operator has requested
// with `sinks sync`. A running sync never pauses this long, neither between two attempts nor between two writes.
const syncIdleTimeout = time.Minute

// change identifies one revision of a row. A row that was retracted and has come back begins with revision 1 again, so
// the log index is needed to tell the two apart.
type change struct {
	id       [16]byte
	revision uint32
	index    uint64
	deleted  bool
}

func changeOf(b *sinks.Batch, i int) change {
	return change{id: b.IDs[i], revision: b.Revisions[i], index: b.Index, deleted: row.Deleted(b, i)}
}

// laneKey identifies a lane. The rows of a sync have lanes of their own.
type laneKey struct {
	sinks.Lane
	isSync bool
}

// LaneOf implements sinks.Endpoint. The rows without a valid URL share a lane, which never waits.
func (s *Sink) LaneOf(b *sinks.Batch, i int) sinks.Lane {
	target := ""
	if s.address.checkTable(&b.Table) == nil {
		target, _ = s.address.targetOf(b, i)
	}
	return sinks.Lane{Table: b.Table.Name, URL: digest(target)}
}

// digest shortens a target. The result is replicated, so it must not show a device's name.
func digest(target string) string {
	hash := fnv.New64a()
	_, _ = hash.Write([]byte(target)) // never fails
	return hex.EncodeToString(hash.Sum(nil))
}

// lane is what the sink remembers about a sinks.Lane until a write of its rows succeeds. A write that fails halfway
// therefore continues where it stopped, and repeats at most its last request.
//
// A wrong setup makes an endpoint refuse every row, so one refusal proves nothing. A row that is refused by itself is
// set aside as a doubt, and later rows are tried. Once the endpoint has accepted another row, the doubt is sent again.
// If it is refused then, that is final. If it is accepted, the setup was wrong, and all doubts so far are void.
type lane struct {
	// settled has the refusal of each row whose outcome is final, or nil if it was accepted.
	settled map[change]error
	doubts  map[change]doubt
	// overtakers has, by record.subject, when a row was last accepted ahead of an older one that had failed. That older
	// row must not follow it if it has the same subject.
	overtakers map[[16]byte]uint64

	// rows limits the next request while refused rows are isolated. It is 0 if there is no such limit.
	rows int
	// failure is the reason why the last request was not accepted, or nil.
	failure error
	// answeredAt is when the answer to the last request was handled.
	answeredAt time.Time
	// failedSlowly is set if that request has taken longer than slowAnswer, and was neither accepted nor refused.
	failedSlowly bool
	// pending is a request whose answer has not been handled yet, or nil.
	pending *slowRetry
	// notBefore is the earliest time for the next request, according to Retry-After.
	notBefore time.Time
}

// doubt is a failure of one row that is not final.
type doubt struct {
	at        uint64 // outcomes.accepted at that time
	err       error
	isRefusal bool // otherwise the endpoint has asked for a retry of this row of a batch
}

// outcomes holds the lanes. The zero value is ready to use.
type outcomes struct {
	lanes map[laneKey]*lane
	// accepted counts the rows that the endpoint has accepted. It is the clock by which doubts are dated.
	accepted uint64
	// voidBefore is the value of accepted before which refusals are known to have come from a wrong setup.
	voidBefore uint64
	// settled counts the final outcomes.
	settled uint64

	syncAt time.Time // when the last attempt of a sync ended
	// syncWorks is set once the endpoint has accepted a row of the running sync.
	syncWorks bool
}

// lane returns the state of a lane, which it creates if necessary.
func (o *outcomes) lane(key laneKey) *lane {
	if o.lanes == nil {
		o.lanes = map[laneKey]*lane{}
	}
	if o.lanes[key] == nil {
		o.lanes[key] = &lane{settled: map[change]error{}}
	}
	return o.lanes[key]
}

// of returns whether a record's outcome is final, and its refusal if it has one.
func (o *outcomes) of(r *record) (isSettled bool, refusal error) {
	if l := o.lanes[r.lane]; l != nil {
		refusal, isSettled = l.settled[r.change]
	}
	return isSettled, refusal
}

// settle records a final outcome.
func (o *outcomes) settle(r *record, refusal error) {
	l := o.lane(r.lane)
	l.settled[r.change] = refusal
	delete(l.doubts, r.change)
	o.settled++
}

// accept records that the endpoint has taken a row. isAhead says that an older row of its lane is not settled.
func (o *outcomes) accept(r *record, isAhead bool) {
	l := o.lane(r.lane)
	o.accepted++
	o.syncWorks = o.syncWorks || r.lane.isSync
	if l.doubts[r.change].isRefusal {
		o.voidBefore = o.accepted
	}

	if isAhead {
		if l.overtakers == nil {
			l.overtakers = map[[16]byte]uint64{}
		}
		l.overtakers[r.subject()] = o.accepted
	}
	o.settle(r, nil)
}

// doubt records a failure of a row that is not final.
func (o *outcomes) doubt(r *record, err error, isRefusal bool) {
	l := o.lane(r.lane)
	if l.doubts == nil {
		l.doubts = map[change]doubt{}
	}
	l.doubts[r.change] = doubt{at: o.accepted, err: err, isRefusal: isRefusal}
}

// refuse handles the refusal of a single row, and reports whether it is final. A row of a sync stays in results.db, so
// it needs no second refusal once the sync is known to work.
func (o *outcomes) refuse(r *record, err error) (isFinal bool) {
	d := o.lane(r.lane).doubts[r.change]
	isConfirmed := d.isRefusal && d.at >= o.voidBefore && d.at < o.accepted
	if isConfirmed || (r.lane.isSync && o.syncWorks) {
		o.settle(r, err)
		return true
	}

	o.doubt(r, err, true)
	return false
}

// isSetAside reports whether the endpoint has refused a row, and has accepted none since.
func (o *outcomes) isSetAside(r *record) bool {
	d := o.lane(r.lane).doubts[r.change]
	return d.isRefusal && d.at == o.accepted
}

// settleIfOvertaken refuses a failed row for good if a newer command or revision has been accepted meanwhile. It reports
// whether the row is settled now.
func (o *outcomes) settleIfOvertaken(r *record) (isSettled bool) {
	l := o.lane(r.lane)
	if d, failed := l.doubts[r.change]; failed && l.overtakers[r.subject()] > d.at {
		o.settle(r, d.err)
	}
	_, isSettled = l.settled[r.change]
	return isSettled
}

// beginSyncAttempt discards the outcomes of a cancelled sync, so that the next sync sends those rows again.
func (o *outcomes) beginSyncAttempt() {
	if time.Since(o.syncAt) > syncIdleTimeout {
		maps.DeleteFunc(o.lanes, func(key laneKey, _ *lane) bool { return key.isSync })
		o.syncWorks = false
	}
}

func (o *outcomes) endSyncAttempt() { o.syncAt = time.Now() }

// forget discards the outcomes of a write that has succeeded. It also discards those of older rows of the same lanes.
// The outbox has dropped such rows, so they will not be written again.
func (o *outcomes) forget(records []record) {
	written := map[laneKey]uint64{}
	for i := range records {
		written[records[i].lane] = records[i].index
	}

	for key, index := range written { // unordered: each by itself
		l := o.lanes[key]
		if l == nil {
			continue
		}
		maps.DeleteFunc(l.settled, func(c change, _ error) bool { return key.isSync || c.index <= index })
		maps.DeleteFunc(l.doubts, func(c change, _ doubt) bool { return key.isSync || c.index <= index })
		if len(l.settled)+len(l.doubts) == 0 && l.failure == nil {
			delete(o.lanes, key)
		}
	}
}

// Inherit implements sinks.Endpoint.
func (s *Sink) Inherit(lanes []sinks.Lane) {
	s.Anew(func() {
		s.inherited = map[sinks.Lane]bool{}
		for _, lane := range lanes {
			s.inherited[lane] = true
		}
	})
}

// Release implements sinks.Endpoint.
func (s *Sink) Release(lane sinks.Lane) {
	_ = s.Use(context.Background(), func() error { // a closed sink has nothing to release
		delete(s.outcomes.lanes, laneKey{Lane: lane})
		delete(s.inherited, lane)
		return nil
	})
}
