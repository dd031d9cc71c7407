package edge

import (
	"errors"
	"time"

	"signalbox/edge/reduce"
	"signalbox/edge/session"
	"signalbox/edge/spool"
	"signalbox/edge/wire"
)

// This file writes a group of messages (see intake.go) to the spool, and then acknowledges them. The usual way is
// persist, persisted once the record is durable, finishRecord and finishGroup. A group that needs several records
// returns from finishRecord to persist for each. Sealing is explained at batcher, and tentative entries in samples.go.

// persist makes a group durable without sealing it.
func (in *intake) persist(g *group) {
	if g.part.payload == nil {
		if err := in.encode(g); err != nil {
			in.tooLarge(g, err)
			return
		}
	}

	in.beginWrite(g)
	// Get the channel before Append, so that a signal between the two calls is not missed.
	space := in.spool.Space()

	data := spool.Data{Readings: g.part.rows, Received: g.part.received, MinTime: g.part.oldest, Payload: g.part.payload}
	if len(g.rest) == 0 && len(g.msgs) > 0 { // only the last record of a group has these
		data.Positions = in.positions(g.msgs)
		data.Receipts = in.receipts(g.msgs)
	}
	if len(g.rest) == 0 && g.tentative != nil {
		data.Positions = append(data.Positions, reduce.Confirmation(g.tentative.Number))
	}

	err := in.spool.Append(data,
		func(number uint64, err error) { in.post(func() { in.persisted(g, number, err) }) })
	switch {
	case err == nil:
	case errors.Is(err, spool.ErrDropped):
		// The configured policy counts the readings and reports them as a gap. The messages are acknowledged.
		g.dropped = true
		in.finishRecord(g)
	case errors.Is(err, spool.ErrFull):
		// The messages stay unacknowledged, so the broker keeps those that follow.
		in.state = intakeBlocked
		in.space = space
	case errors.Is(err, spool.ErrTooLarge) && in.halve(g):
		in.persist(g)
	case errors.Is(err, spool.ErrTooLarge):
		in.tooLarge(g, err)
	default:
		in.failed = err
	}
}

// beginWrite notes that a group is on its way to the disk. Its record gets the spool's next number, or a later one.
func (in *intake) beginWrite(g *group) {
	in.state = intakeWriting
	in.group = g
	in.began = time.Now()
	g.part.number = in.spool.NextNumber()
}

// persisted adds a durable record to the tail.
func (in *intake) persisted(g *group, number uint64, err error) {
	if err != nil {
		in.failed = err
		return
	}
	g.part.number = number
	in.batcher.add(g.part, in.gatherer.held)
	in.finishRecord(g)
}

// finishRecord continues with the rest of a group, or acknowledges the group to its source.
func (in *intake) finishRecord(g *group) {
	in.durable(g.part.payload, g.part.rows)

	if len(g.rest) > 0 {
		if g.part.provisional {
			g.note.Origins = g.note.Origins[rowsOf(g.batches):]
		}
		g.part.rows = rowsOf(g.rest)
		g.part.payload = nil
		g.batches = g.rest
		g.rest = nil
		in.persist(g)
		return
	}

	if g.tentative != nil {
		in.confirmSamples(g)
		return
	}
	in.finishGroup(g)
}

// finishGroup acknowledges a group's messages, and lets the intake take the next ones.
func (in *intake) finishGroup(g *group) {
	in.state = intakeOpen
	in.group = nil
	if len(g.msgs) > 0 {
		in.source.Ack(g.msgs)
	}
}

// retry writes a group that had found no room in the spool. A stopping agent does not, because its source could no
// longer receive the acknowledgement.
func (in *intake) retry() {
	if in.state == intakeBlocked && !in.closing {
		in.persist(in.group)
	}
}

// sealGroup seals a fresh group directly, so that one fsync makes its readings durable and the batch final. If it
// returns false, the caller has to persist the group as an ordinary record.
func (in *intake) sealGroup(g *group) bool {
	fs, err := pack(&in.encoder, g.batches)
	if err != nil {
		return false // the group needs more than one batch
	}

	in.beginWrite(g)
	s := &spool.Sealed{Readings: g.part.rows, Positions: in.positions(g.msgs), Receipts: in.receipts(g.msgs)}

	frontiers, _ := in.batcher.certify(g, false, session.Silence{})
	body := wire.Batch{Lane: wire.Live, Received: g.part.received, Frames: fs, Frontiers: session.FitBatch(frontiers, g.batches)}
	return in.batcher.sealBatch(body, s, func() {
		in.durable(s.Body, s.Readings)
		in.finishGroup(g)
	})
}
