package edge

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"signalbox/edge/session"
	"signalbox/edge/spool"
	"signalbox/edge/wire"
	"signalbox/engine/column"
)

// batcher decides which durable records go into the next batch, and which frontiers that batch certifies. A frontier
// tells the core up to which event time it has all readings of a stream (see wire.Frontier), so it must not pass a
// reading that is still unsent.
//
// Records wait in one of two lanes. The live lane is the tail, which is held in memory. All older records are backlog,
// which is read back from the spool. To seal a batch is to fix its sequence number and bytes. That happens only while
// the agent has credit, which means that the core accepts another batch.
//
// A part (see tail.go) describes one unsealed record. A gap record has no readings, and reports some that were lost.
// The linger is how long live records wait for more, so that they share a batch.
type batcher struct {
	*env
	sender       *sender
	progress     *progress
	currentGroup func() (g *group, writing bool) // see intake.currentGroup

	tail   tail
	linger *time.Timer
	// due is set when the tail should be sealed, because its linger has expired or it fills a batch.
	due bool

	// backlog is set when the spool may hold unsealed records that are older than the tail.
	backlog bool
	// readBack holds backlog records that have been read from the spool and are not sealed yet.
	readBack []part
	// lastGap is the number of the newest gap record that findGaps has seen.
	lastGap uint64

	decoder wire.Decoder
	demoted uint64 // readings that were moved from the tail to the backlog

	corrections corrections
}

// open puts the newest records back into the live lane, so that a restart during a stall makes no backlog of them.
func (q *batcher) open() error {
	q.linger = stoppedTimer()
	_, q.backlog = q.spool.OldestUnsealed() // readings or gaps
	q.corrections.pending = true

	now := time.Now()
	stamp := q.clock.stamp(now)
	recent, err := q.spool.Recent(stamp-int64(q.cfg.LiveWindow), stamp, q.cfg.LiveBytes/2)
	for i := range recent {
		p := partOf(&recent[i])
		p.at = now.Add(time.Duration(p.received - stamp))
		q.tail.add(p)
	}
	q.due = len(recent) > 0
	return err
}

// add appends a durable record to the tail. waited is the part of the linger that its readings have already spent.
func (q *batcher) add(p part, waited time.Duration) {
	if q.tail.empty() && q.cfg.Linger > 0 {
		q.linger.Reset(q.cfg.Linger - waited)
	}
	q.tail.add(p)
	q.due = q.due || q.cfg.Linger == 0 || q.tail.rows >= q.cfg.BatchReadings
}

// canSealDirectly reports whether fresh readings may become a batch without becoming a record first.
func (q *batcher) canSealDirectly() bool { return q.cfg.Linger == 0 && q.tail.empty() }

func (q *batcher) awaitsCredit() bool { return q.sender.session.Up() && !q.sender.canSeal() }

// takesLive reports whether readings that arrived at the given time could be sealed now, as a live batch.
func (q *batcher) takesLive(arrived time.Time) bool {
	if !q.sender.canSeal() || time.Since(arrived) > q.cfg.LiveWindow {
		return false
	}
	lane, _ := q.sender.session.Lane(true, q.backlogMayGo())
	return lane == wire.Live
}

func (q *batcher) hasBacklog() bool {
	return q.backlog || len(q.readBack) > 0 || q.sender.resend.ready()
}

func (q *batcher) backlogMayGo() bool { return q.hasBacklog() && q.sender.hasBacklogRoom() }

// sealBatch encodes b into s and passes s to sender.seal. It returns false if the spool does not accept the batch now.
func (q *batcher) sealBatch(b wire.Batch, s *spool.Sealed, durable func()) bool {
	b.Sealed = q.clock.stamp(time.Now())
	body, err := wire.AppendBatch(nil, &b)
	if err != nil {
		q.failed = err
		return true
	}

	s.Body, s.Hash = body, wire.HashBody(body)
	s.Lane = b.Lane

	err = q.sender.seal(s, durable)
	if errors.Is(err, spool.ErrGone) {
		// The spool's policy has dropped some of the records in the meantime, and a gap record replaces them.
		q.tail.filter(q.spool.Unsealed)
		q.tailChanged()
		q.readBack = slices.DeleteFunc(q.readBack, func(p part) bool { return !q.spool.Unsealed(p.number) })
		q.backlog = true
	}
	return err == nil
}

// oldestUnsent returns a lower bound of the event times that will still be in no batch after the current one is sealed.
// some is false if there are no such readings.
//
// The intake's current group counts as unsent, unless it is the group being sealed. more says that other records stay
// unsealed.
func (q *batcher) oldestUnsent(sealing *group, more bool) (oldest int64, some bool) {
	if q.sender.resend.active() {
		// During a resend only the resent batches certify anything, each with the frontiers that it was sealed with.
		return noProgress, true
	}

	if more || q.hasBacklog() {
		oldest, some = q.spool.OldestUnsealed()
	}

	if g, _ := q.currentGroup(); g != nil && g != sealing && (!some || g.part.oldest < oldest) {
		oldest = g.part.oldest
		some = true
	}

	// The spool's event times may be provisional, and too late. See corrections.
	if some && q.corrections.pending {
		oldest = min(oldest, max(noProgress, q.corrections.reached))
	}
	return oldest, some
}

// sealBatches turns durable records into batches for as long as there is credit.
func (q *batcher) sealBatches() {
	q.demote()
	q.findGaps()

	for q.failed == nil && !q.sender.full && q.sender.canSeal() {
		lane, some := q.sender.session.Lane((q.due || q.closing) && !q.tail.empty(), q.backlogMayGo())
		if !some {
			return
		}
		if lane == wire.Live {
			q.sealTail()
		} else {
			q.sealBacklog()
		}
	}
}

// sealTail seals the oldest of the live readings.
func (q *batcher) sealTail() {
	t := &q.tail
	if n := q.sealParts(wire.Live, t.parts); n > 0 {
		t.drop(n)
		q.due = true // the remaining records are due as well
		q.tailChanged()
	}
}

// findGaps marks new gap records as backlog, because they never join the tail. It waits until they precede all live
// records, since sealBacklog reads no further.
func (q *batcher) findGaps() {
	if gap := q.spool.LastGap(); gap > q.lastGap && gap < q.firstLive() {
		q.lastGap = gap
		q.backlog = true
	}
}

// firstLive returns a lower bound of the numbers of the records that are in the tail or on their way there.
func (q *batcher) firstLive() uint64 {
	first := q.reducer.firstUnlisted()
	if g, writing := q.currentGroup(); writing {
		first = min(first, g.part.number)
	}
	if !q.tail.empty() {
		first = min(first, q.tail.parts[0].number)
	}
	return first
}

// recordDrops writes a gap record for the readings that the spool's policy has dropped. It does so at once if the
// record can be sent, and otherwise rarely.
func (q *batcher) recordDrops() {
	canSend := q.sender.canSeal() && !q.hasBacklog() && !q.spool.Stats().DiskTight
	if canSend || q.spool.DropsHaveDoubled() {
		q.spool.RecordDrops()
	}
}

// sealBacklog seals one backlog batch. Batches that a restored core lacks go before the spool's unsealed records.
func (q *batcher) sealBacklog() {
	if q.sender.resend.ready() {
		q.sender.sealResent()
		return
	}

	if len(q.readBack) == 0 {
		_, writing := q.currentGroup()
		before := q.firstLive()
		live := !q.tail.empty() || writing
		_, size := q.sender.link.pacer.Limit()
		data, err := q.spool.ReadBacklog(before, q.cfg.BatchReadings, min(size, session.BacklogBytes(live)))
		if err != nil {
			q.failed = err
			return
		}
		if len(data) == 0 {
			q.backlog = false
			return
		}
		for _, d := range data {
			q.readBack = append(q.readBack, partOf(&d))
		}
	}

	n := q.sealParts(wire.Backlog, q.readBack)
	q.readBack = slices.Delete(q.readBack, 0, n)
}

// sealParts seals as many of the oldest parts as fit a batch, and returns how many. It returns 0 if it cannot seal any
// now.
func (q *batcher) sealParts(lane wire.Lane, parts []part) int {
	b := wire.Batch{Lane: lane}
	list, n, err := q.mergeParts(&b, parts)
	if err == nil {
		b.Frames, err = pack(&q.encoder, list)
	}
	if errors.Is(err, errTooMuch) && n > 1 {
		// The parts are too large together, but each was made to fit a batch on its own.
		return q.sealParts(lane, parts[:1])
	}
	if err != nil {
		q.failed = fmt.Errorf("edge: readings of record %d: %w", parts[0].number, err)
		return 0
	}

	rows := 0
	var consumes spool.Ranges
	for i := range parts[:n] {
		p := &parts[i]
		consumes = consumes.AddNumber(p.number)
		rows += p.rows
		b.Received = max(b.Received, p.received)
	}

	b.Received = receiveTime(b.Received, q.clock.stamp(time.Now()), list)
	// Other records may stay unsealed if this batch is backlog, or takes only some of the tail.
	frontiers, _ := q.certify(nil, lane == wire.Backlog || n < len(q.tail.parts), session.Silence{})
	b.Frontiers = session.FitBatch(frontiers, list)

	if !q.sealBatch(b, &spool.Sealed{Readings: rows, Consumes: consumes}, nil) {
		return 0
	}
	q.noteSealed(lane, parts[:n])
	return n
}

// mergeParts merges the readings of the oldest n parts, as many as a batch should have, and adds their gaps to b.
func (q *batcher) mergeParts(b *wire.Batch, parts []part) (list []*column.Batch, n int, err error) {
	var m merger
	size := 0
	for ; n < len(parts) && len(b.Gaps) < wire.MaxGaps; n++ {
		p := &parts[n]
		if n > 0 && (m.rows+p.rows > 2*q.cfg.BatchReadings || size+len(p.payload) > q.groupBytes()) {
			break
		}
		if p.gap != nil {
			b.Gaps = append(b.Gaps, *p.gap)
			continue
		}

		err := q.load(p, b.Lane)
		if err != nil {
			// The record's CRC was valid, so a bug wrote it. It must not block the records after it.
			q.log.Error("a record of the spool cannot be read; it is reported as a gap",
				"record", p.number, "readings", p.rows, "error", err)
			b.Gaps = append(b.Gaps, wire.Gap{Reason: "unreadable", From: p.oldest, To: p.received, Readings: uint64(p.rows)})
			continue
		}
		if n > 0 && len(m.list)+len(p.readings) > groupFrames {
			break
		}

		for _, rows := range p.readings {
			m.add(rows)
		}
		b.Gaps = append(b.Gaps, p.gaps...)
		size += len(p.payload)
	}
	return m.list, n, nil
}

// certify returns the frontiers to send. They are held back by unsent readings (see oldestUnsent) and by the slowest
// partition of any source. others is the low-water mark of all streams that are not in the list.
func (q *batcher) certify(sealing *group, more bool, s session.Silence) (list []wire.Frontier, others int64) {
	limit, _ := q.progress.sourceLimit()
	if oldest, some := q.oldestUnsent(sealing, more); some {
		limit = min(limit, oldest)
	}
	list, others = q.progress.fronts.Certify(limit, true, s)
	return q.reducer.forCore(list, limit), others
}

// queues describes the unsent readings of both lanes, for a heartbeat.
func (q *batcher) queues(st *spool.Stats) (live, backlog wire.Queue) {
	if !q.tail.empty() {
		live = wire.Queue{Readings: uint64(q.tail.rows), Oldest: q.tail.parts[0].received}
	}

	// The backlog is what is unsealed but not in the tail, plus what is left to resend.
	older := st.UnsealedReadings - min(st.UnsealedReadings, live.Readings) + q.sender.resend.left
	if older > 0 && (q.hasBacklog() || q.sender.resend.active()) {
		oldest, _ := q.oldestUnsent(nil, true)
		return live, wire.Queue{Readings: older, Bytes: st.UnsealedBytes, Oldest: oldest}
	}

	// Live readings that have waited too long are reported as backlog too. They may still alert, but windows do not
	// wait for them.
	if n, since := q.tail.receivedBefore(time.Now().Add(-behindAfter - q.cfg.Linger)); n > 0 {
		backlog = wire.Queue{Readings: uint64(n), Bytes: uint64(q.tail.bytes), Oldest: since}
	}
	return live, backlog
}
