package edge

import (
	"errors"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"signalbox/edge/decode"
	"signalbox/edge/source"
	"signalbox/edge/spool"
	"signalbox/edge/wire"
	"signalbox/engine/column"
	"signalbox/raftstore/atomicfile"
)

// silentAfter is how long a mapping may have had no message before it is named.
const silentAfter = time.Minute

// Bounds of a group of messages that is decoded and made durable together.
const (
	maxGroupBytes = 1 << 20 // payloads; a batch has room for four times as much
	groupFrames   = wire.MaxFramesPerBatch - 56
)

// groupBytes bounds a group by what a full spool still has room for: it keeps an eighth for batches.
func (a *Agent) groupBytes() int { return int(min(maxGroupBytes, a.cfg.Spool.QuotaBytes/16)) }

// takeMessages takes what the source has queued, decodes it and makes it durable. While one group is on its way to the disk the
// next one gathers in the source.
func (a *Agent) takeMessages() {
	l := &a.loop
	if l.clock.wasSet(time.Now()) && l.link != nil {
		l.link.close(errClock)
	}
	if a.managed.switching() {
		return
	}
	if !l.ready || l.group != nil || l.closing || l.failed != nil || a.timeIsComing() || a.gathering() {
		return
	}
	direct := a.cfg.Linger == 0 && l.tail.empty()
	if direct && l.intake != intakeOverdue && l.session.Up() && !a.canSeal() {
		if l.intake == intakeOpen { // an acknowledgement is about to bring credit
			l.intake = intakeHolding
			l.hold.Reset(a.cfg.HoldDelay)
		}
		return
	}
	l.hold.Stop()
	l.intake, l.ready = intakeOpen, false // the source says when it has more
	l.msgs = a.source.Take(l.msgs[:0], a.cfg.BatchReadings, a.groupBytes())
	if len(l.msgs) == 0 {
		return
	}
	g := a.decode(slices.Clone(l.msgs))
	if g.part.rows == 0 { // comments, empty payloads: there is nothing to keep
		a.source.Ack(g.msgs)
		return
	}
	if direct && a.canSeal() && time.Since(g.part.at) <= a.cfg.LiveWindow {
		if lane, _ := l.session.Lane(true, a.backlogMayGo()); lane == wire.Live && a.sealGroup(g) {
			return
		}
	}
	a.persist(g)
}

// takeOverdue makes a group without messages, of the nodes of Sparkplug B whose births have not come. One that waits may be a birth.
func (a *Agent) takeOverdue() {
	l := &a.loop
	if a.decoder.Host() == nil || l.ready || l.group != nil || l.closing || a.timeIsComing() {
		return
	}
	from := a.source
	if a.broker != nil { // whatever other sources do
		from = a.broker
	}
	if s := from.Status(); !s.Connected || s.Waiting > 0 {
		return
	}
	now := source.Message{At: time.Now()}
	ok, bad := a.decoder.Overdue(a.message(&now), l.clock.since()+1)
	if ok+bad == 0 { // else a death is noted when it is on the disk
		a.answer()
		return
	}
	l.rejected += uint64(bad)
	a.persist(a.decoded(&group{part: part{oldest: math.MaxInt64, rows: ok + bad, at: now.At}}))
}

// decode makes a group of messages.
func (a *Agent) decode(msgs []source.Message) *group {
	l := &a.loop
	g := &group{msgs: msgs, part: part{oldest: math.MaxInt64}}
	for i := range msgs {
		if a.decoder.Open() > groupFrames { // more streams than a batch has room for: the rest follows
			a.source.Return(msgs[i:])
			g.msgs = msgs[:i]
			break
		}
		ok, bad := a.decodeOne(&msgs[i])
		g.part.rows += ok + bad
		l.rejected += uint64(bad)
		if msgs[i].At.After(g.part.at) {
			g.part.at = msgs[i].At
		}
	}
	a.answer()
	return a.decoded(g)
}

func (a *Agent) decodeOne(m *source.Message) (readings, rejected int) {
	in := a.message(m)
	if a.managed != nil {
		a.managed.samples.Add(a.decoder, in)
	}
	readings, rejected = a.decoder.Decode(in)
	a.noteProgress(m, in.Received)
	if r, ok := a.sources[m.Origin].(source.Responder); ok {
		o := a.decoder.Outcome()
		r.Decoded(m, source.Outcome{Readings: readings, Rejected: rejected, Reason: string(o.Reason), Detail: o.Detail})
	}
	return readings, rejected
}

// decoded gives a group the readings of the decoder.
func (a *Agent) decoded(g *group) *group { return a.holding(g, a.decoder.Take()) }

// holding gives it some readings.
func (a *Agent) holding(g *group, readings []*column.Batch) *group {
	l := &a.loop
	l.taken, g.part.received = g.part.at, l.clock.stamp(g.part.at)
	g.batches = readings
	l.received += uint64(g.part.rows)
	for _, b := range g.batches {
		if b.Schema.Name == decode.RejectedStream || b.Schema.Time < 0 {
			continue
		}
		if oldest, newest, ok := decode.Times(b); ok {
			// What is later than its receipt gets the time of receipt in the core.
			l.fronts.Note(b.Schema.Name, min(newest, g.part.received), l.clock.elapsed(g.part.at))
			g.part.oldest = min(g.part.oldest, oldest)
		}
	}
	if first := l.fronts.Beyond; first != l.beyond {
		l.beyond = first
		a.log.Warn(tooManyStreams(first))
	}
	g.part.oldest = min(g.part.oldest, g.part.received)
	a.logFaults()
	return g
}

// answer publishes what the messages ask for, and notes the nodes and devices that were heard: the next process asks for their births.
func (a *Agent) answer() {
	if h := a.decoder.Host(); h != nil && h.Changes() != a.nodes {
		a.nodes = h.Changes()
		select {
		case <-a.heard: // an older list
		default:
		}
		a.heard <- h.Known()
	}
	for _, r := range a.decoder.Requests() {
		if a.broker != nil {
			a.broker.Publish(r.Topic, r.Payload)
		}
	}
}

// noteNodes writes beside the loop, which must not wait for the disk, and once a second at most: each message may bring a new node.
func (a *Agent) noteNodes() {
	for nodes := range a.heard {
		if err := atomicfile.Write(a.nodesFile(), []byte(strings.Join(nodes, "\n")), 0o600); err != nil {
			a.log.Warn("the nodes of Sparkplug B are not noted: after a restart they are known when they send", "error", err)
		}
		select {
		case <-time.After(time.Second):
		case <-a.stopped:
		}
	}
}

func (a *Agent) nodesFile() string { return filepath.Join(a.cfg.DataDir, "sparkplug-nodes") }

// message is what the decoder gets: received at the core's time as soon as it is known, because it may become an event time.
func (a *Agent) message(m *source.Message) decode.Message {
	out := decode.Message{Topic: m.Topic, Payload: m.Payload, Received: a.loop.clock.stamp(m.At), Retained: m.Retained, Unsure: a.loop.clock.synced.IsZero()}
	out.Key, out.Headers, out.Invalid, out.KeepEmpty = m.Key, m.Headers, m.Invalid, a.configOf(m) != nil
	if m.Sent > 0 && m.Sent < out.Received { // it waited elsewhere
		if m.SentByProducer {
			out.Fetched = out.Received
		}
		out.Received = m.Sent
	}
	return out
}

// timeIsComing reports that the first attempt to reach the core, which knows the time and which clocks of devices are wrong, is
// under way: what the broker kept while the agent was away waits for it, at most until the first heartbeat is due. The same holds
// when the device's own clock was set.
func (a *Agent) timeIsComing() bool {
	l := &a.loop
	if !l.clock.set.IsZero() {
		return time.Since(l.clock.set) < min(a.cfg.Heartbeat, mostHeartbeat)
	}
	return l.clock.synced.IsZero() && l.health.linkError == "" && l.health.refusal == "" && time.Since(l.clock.began) < a.cfg.Heartbeat
}

// logFaults names what is wrong with the messages, once for each stream, column and reason; /healthz and /metrics count it.
func (a *Agent) logFaults() {
	for _, f := range a.decoder.Faults(a.loop.faults) {
		a.log.Warn("part of the messages is left out or corrected; the rest is kept", "stream", f.Stream, "column", f.Column, "reason", f.Reason, "first", f.Detail)
		a.loop.faults++
	}
}

// nameSilent names the mappings that have had no message, once the agent has been subscribed for a while.
func (a *Agent) nameSilent() {
	if !a.source.Status().Connected {
		a.loop.silence.Reset(silentAfter)
		return
	}
	a.decoder.NameSilent()
	a.logFaults()
}

// persist makes a group durable without sealing it.
func (a *Agent) persist(g *group) {
	l := &a.loop
	if g.part.payload == nil {
		if err := a.encode(g); err != nil {
			a.tooLarge(g, err)
			return
		}
	}
	a.writing(g)
	g.part.received = l.clock.stamp(g.part.at)
	l.clock.wrote(g.part.number, g.part.at)
	space := a.spool.Space()
	data := spool.Data{Readings: g.part.rows, Received: g.part.received, MinTime: g.part.oldest, Payload: g.part.payload}
	if len(g.rest) == 0 && len(g.msgs) > 0 { // with the last record of a group that needs several
		data.Positions = a.positions(g.msgs)
		data.Before = func(number uint64) { a.source.Receipt(g.msgs, source.Place{Number: number}) }
	}
	err := a.spool.Append(data,
		func(number uint64, err error) { a.post(func() { a.persisted(g, number, err) }) })
	switch {
	case err == nil:
	case errors.Is(err, spool.ErrDropped): // the declared policy: counted, reported as a gap, acknowledged
		a.finishRecord(g)
	case errors.Is(err, spool.ErrFull): // not acknowledged: the broker keeps what follows
		l.intake, l.space = intakeBlocked, space
	case errors.Is(err, spool.ErrTooLarge) && a.halve(g):
		a.persist(g)
	case errors.Is(err, spool.ErrTooLarge):
		a.tooLarge(g, err)
	default:
		l.failed = err
	}
}

// writing notes that a group is on its way to the disk. Its record gets the spool's next number, or a later one.
func (a *Agent) writing(g *group) {
	l := &a.loop
	l.intake, l.group, l.health.committed = intakeWriting, g, time.Now()
	g.part.number = a.spool.NextNumber()
}

// persisted adds a durable record to the tail.
func (a *Agent) persisted(g *group, number uint64, err error) {
	l := &a.loop
	if err != nil {
		l.failed = err
		return
	}
	g.part.number = number
	if l.tail.empty() && a.cfg.Linger > 0 {
		l.linger.Reset(a.cfg.Linger - l.gatherer.held)
	}
	l.tail.add(g.part)
	l.due = l.due || a.cfg.Linger == 0 || l.tail.rows >= a.cfg.BatchReadings
	a.finishRecord(g)
}

// finishRecord continues with the rest of a group, or acknowledges it to the broker.
func (a *Agent) finishRecord(g *group) {
	a.evaluate(g.part.payload, g.part.rows)
	if len(g.rest) > 0 {
		g.part = part{at: g.part.at, oldest: g.part.oldest, rows: rowsOf(g.rest)}
		g.batches, g.rest = g.rest, nil
		a.persist(g)
		return
	}
	a.finishGroup(g)
}

func (a *Agent) finishGroup(g *group) {
	if a.loop.intake, a.loop.group = intakeOpen, nil; len(g.msgs) > 0 {
		a.source.Ack(g.msgs)
	}
}
