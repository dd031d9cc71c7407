package edge

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"signalbox/edge/session"
	"signalbox/edge/source"
	"signalbox/edge/spool"
	"signalbox/edge/wire"
	"signalbox/engine/column"
)

func (a *Agent) hasBacklog() bool {
	return a.loop.backlog || len(a.loop.held) > 0 || len(a.loop.again.list) > 0
}

// backlogMayGo reports whether there is a backlog, and room on the link for another batch of it. The link is up.
func (a *Agent) backlogMayGo() bool {
	if !a.hasBacklog() {
		return false
	}
	room, _ := a.loop.link.pacer.Limit()
	for _, b := range a.spool.Waiting() {
		if b.Lane == wire.Backlog {
			room--
		}
	}
	return room > 0
}

// canSeal reports whether a batch that is sealed now could be sent at once.
func (a *Agent) canSeal() bool { return a.loop.session.CanSeal(a.loop.clock.since(), a.loop.sealing) }

// sealGroup seals a fresh group: one fsync makes readings durable and the batch final.
func (a *Agent) sealGroup(g *group) bool {
	fs, err := pack(&a.loop.encoder, g.batches)
	if err != nil {
		return false // more than one batch: by way of the disk
	}
	a.writing(g)
	body := wire.Batch{Lane: wire.Live, Received: g.part.received, Frames: fs}
	return a.sealBatch(body, g.part.rows, g, nil, false)
}

// sealBatch completes a batch, makes it durable and hands it to the session. Its readings are durable records already, which it
// consumes, or a fresh group. It returns false when the spool does not take it now; more says that it leaves unsealed readings behind.
func (a *Agent) sealBatch(b wire.Batch, rows int, fresh *group, consumes spool.Ranges, more bool) bool {
	l := &a.loop
	b.Sealed = l.clock.stamp(time.Now())
	b.Frontiers, _ = a.certify(fresh, more, session.Silence{})
	body, err := wire.AppendBatch(nil, &b)
	if err != nil {
		l.failed = err
		return true
	}
	st := a.spool.State()
	s := &spool.Sealed{Epoch: st.Epoch, Seq: st.NextSeq, Hash: wire.HashBody(body), Readings: rows, Lane: b.Lane, Body: body, Consumes: consumes}
	freshRows := 0
	if fresh != nil {
		freshRows, s.Positions = rows, a.positions(fresh.msgs)
		s.Before = func() { a.source.Receipt(fresh.msgs, source.Place{Epoch: s.Epoch, Seq: s.Seq}) }
	}
	return a.seal(s, freshRows, fresh)
}

// seal makes a batch durable; freshRows of its readings are in no record yet. It returns false when the spool does not take it now.
func (a *Agent) seal(s *spool.Sealed, freshRows int, fresh *group) bool {
	l, space := &a.loop, a.spool.Space()
	err := a.spool.Seal(s, freshRows, func(err error) { a.post(func() { a.sealed(s, fresh, err) }) })
	switch {
	case err == nil:
		if l.sealing++; l.sealing == 1 && l.intake != intakeWriting {
			l.health.committed = time.Now()
		}
		return true
	case errors.Is(err, spool.ErrFull):
		l.space, l.full = space, true
	case errors.Is(err, spool.ErrGone): // the policy dropped some of it meanwhile: that is a gap now
		l.tail.filter(a.spool.Unsealed)
		a.tailChanged()
		l.held = slices.DeleteFunc(l.held, func(p part) bool { return !a.spool.Unsealed(p.number) })
		l.backlog = true
	default:
		l.failed = err
	}
	return false
}

// unsent is the oldest event time that is in no batch once the one being sealed is: a lower bound, or false when there is none.
// The group in the agent's hands counts, unless it is that batch; more says that other readings stay unsealed. While older
// batches are sent again nothing is certified but by them: each says what held when it was made.
func (a *Agent) unsent(sealing *group, more bool) (oldest int64, some bool) {
	if a.loop.again.epoch != 0 {
		return 1, true
	}
	if more || a.hasBacklog() {
		oldest, some = a.spool.OldestUnsealed()
	}
	if g := a.loop.group; g != nil && g != sealing && (!some || g.part.oldest < oldest) {
		oldest, some = g.part.oldest, true
	}
	return oldest, some
}

// sealed takes a durable batch. It is on its way before its fresh readings are acknowledged to the broker.
func (a *Agent) sealed(s *spool.Sealed, fresh *group, err error) {
	l := &a.loop
	l.sealing--
	if err != nil {
		l.failed = err
		return
	}
	l.batches++
	l.bodies[s.Seq] = s
	l.session.Sealed(session.Item{Seq: s.Seq, Hash: s.Hash, Lane: s.Lane})
	l.health.committed = time.Now() // of the next one
	a.sendBatches()
	if l.closing {
		a.heartbeat() // asks for the acknowledgement at once
	}
	if fresh != nil {
		a.evaluate(s.Body, s.Readings)
		a.finishGroup(fresh)
	}
}

// sealBatches makes batches of what is durable, as long as there is credit for them.
func (a *Agent) sealBatches() {
	l := &a.loop
	a.demote()
	for l.failed == nil && !l.full && a.canSeal() {
		lane, some := l.session.Lane((l.due || l.closing) && !l.tail.empty(), a.backlogMayGo())
		if !some {
			return
		}
		if lane == wire.Live {
			a.sealTail()
		} else {
			a.sealBacklog()
		}
	}
}

// sealTail seals the oldest of the live readings.
func (a *Agent) sealTail() {
	t := &a.loop.tail
	if n := a.sealParts(wire.Live, t.parts); n > 0 {
		t.drop(n)
		a.loop.due = true // those that are left have waited as long
		a.tailChanged()
	}
}

// sealBacklog reads older readings back and seals some.
func (a *Agent) sealBacklog() {
	l := &a.loop
	if len(l.again.list) > 0 {
		a.sealAgain()
		return
	}
	if len(l.held) == 0 {
		before, live := uint64(math.MaxUint64), !l.tail.empty() || l.intake == intakeWriting
		if l.intake == intakeWriting {
			before = l.group.part.number
		}
		if !l.tail.empty() {
			before = min(before, l.tail.parts[0].number)
		}
		_, size := l.link.pacer.Limit()
		data, err := a.spool.ReadBacklog(before, a.cfg.BatchReadings, min(size, session.BacklogBytes(live)))
		if err != nil {
			l.failed = err
			return
		}
		if len(data) == 0 {
			l.backlog = false
			return
		}
		for _, d := range data {
			l.held = append(l.held, part{number: d.Number, received: l.clock.corrected(d.Number, d.Received), oldest: d.MinTime, rows: d.Readings, payload: d.Payload, gap: d.Gap})
		}
	}
	l.held = l.held[a.sealParts(wire.Backlog, l.held):]
}

// sealParts seals the oldest of some durable records, as many as a batch has room for, and returns how many; 0 = none now.
func (a *Agent) sealParts(lane wire.Lane, parts []part) int {
	l := &a.loop
	b := wire.Batch{Lane: lane}
	list, n, err := a.gather(&b, parts)
	if err == nil {
		b.Frames, err = pack(&l.encoder, list)
	}
	if errors.Is(err, errTooMuch) && n > 1 { // together; each alone was made to fit
		return a.sealParts(lane, parts[:1])
	}
	if err != nil {
		l.failed = fmt.Errorf("edge: readings of record %d: %w", parts[0].number, err)
		return 0
	}
	rows := 0
	var consumes spool.Ranges
	for i := range parts[:n] {
		p := &parts[i]
		consumes = consumes.AddNumber(p.number)
		rows += p.rows
		if !p.at.IsZero() {
			p.received = l.clock.stamp(p.at)
		}
		b.Received = max(b.Received, p.received)
	}
	if b.Received == 0 {
		b.Received = l.clock.stamp(time.Now())
	}
	if !a.sealBatch(b, rows, nil, consumes, lane == wire.Backlog || n < len(l.tail.parts)) {
		return 0
	}
	return n
}

// gather merges the readings of the oldest parts, as many as a batch should have, and puts their gaps into it.
func (a *Agent) gather(b *wire.Batch, parts []part) (list []*column.Batch, n int, err error) {
	var m merger
	size := 0
	for ; n < len(parts) && len(b.Gaps) < wire.MaxGaps; n++ {
		p := &parts[n]
		if n > 0 && (m.rows+p.rows > 2*a.cfg.BatchReadings || size+len(p.payload) > a.groupBytes()) {
			break
		}
		if p.gap != nil {
			b.Gaps = append(b.Gaps, *p.gap)
			continue
		}
		batches, err := p.read(&a.loop.readers)
		if err != nil { // its CRC was right, so a bug wrote it: it must not stop what follows it
			a.log.Error("a record of the spool cannot be read; it is reported as a gap", "record", p.number, "readings", p.rows, "error", err)
			b.Gaps = append(b.Gaps, wire.Gap{Reason: "unreadable", From: p.oldest, To: p.received, Readings: uint64(p.rows)})
			continue
		}
		if n > 0 && len(m.list)+len(batches) > groupFrames {
			break
		}
		for _, rows := range batches {
			m.add(rows)
		}
		size += len(p.payload)
	}
	return m.list, n, nil
}
