package edge

import (
	"cmp"
	"math"
	"time"

	"signalbox/edge/decode"
	"signalbox/edge/timeline"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
)

// A boot is one start of the agent. Until the core has sent its time, the boot goes by the gateway's clock, which may
// be wrong, so the times that it writes are provisional (see clock). Such a record carries a timeline.Note, which says
// how to correct it. If its boot ended without reaching the core, its times may have to be estimated.

// corrections is the batcher's state for records with provisional times. Those were written before their boot had
// learnt the time from the core, and are corrected when they are sealed.
type corrections struct {
	// lanes has a corrector for each lane, because a corrector needs records in order of arrival. The entries are nil
	// until the time is learnt.
	lanes [wire.Backlog + 1]*timeline.Corrector
	// pending is set while such records may be unsealed. The event times that the spool knows may then be too late.
	pending bool
	// reached is the oldest event time of the last batch that left no older record behind. While pending is set and
	// readings are unsent, frontiers do not pass it, because it has been corrected and the spool's times have not.
	reached int64
	// warned is set once the warning about estimated times has been logged.
	warned bool
}

// onTimeLearnt ends the provisional times. It returns what is known about device clocks.
func (in *intake) onTimeLearnt(known wire.Clocks) *timeline.Devices {
	in.decoder.Trace(nil)
	in.decoder.Know(known, in.clock.stamp(time.Now()))
	in.survey.Conclude(in.clock.model, in.decoder.Devices())
	return in.decoder.Devices()
}

// onTimeLearnt prepares the correction of provisional times.
func (q *batcher) onTimeLearnt(devices *timeline.Devices) {
	for lane := range q.corrections.lanes {
		q.corrections.lanes[lane] = q.clock.model.Corrector(devices)
	}
}

// onTimeLearnt withdraws the progress that was measured in provisional times. Frontiers rise again as readings are
// sealed.
func (p *progress) onTimeLearnt() {
	p.fronts.Rewind(noProgress)
	// lead is the most by which provisional times were ahead of the core's time.
	lead := max(0, p.latestStart-p.clock.model.Time(0))
	for _, f := range p.parts {
		f.newest = max(noProgress, f.newest-lead)
	}
}

// load decodes the readings of a record and makes their times final. Further calls do nothing.
func (q *batcher) load(p *part, lane wire.Lane) error {
	if p.readings != nil {
		return nil
	}
	b, err := wire.DecodeBatch(p.payload)
	if err != nil {
		return err
	}

	readings := make([]*column.Batch, len(b.Frames))
	for i, f := range b.Frames {
		readings[i], err = q.decoder.Decode(f, wire.DecodeOptions{})
		if err != nil {
			return err
		}
	}
	p.readings = readings
	p.gaps = b.Gaps

	note, err := timeline.NoteOf(b)
	if err != nil {
		q.log.Error("readings keep the times of the gateway's clock", "record", p.number, "error", err)
		p.estimated = p.rows
	}

	if corrector := q.corrections.lanes[lane]; note != nil && corrector != nil {
		var shift int64
		shift, p.estimated = corrector.Correct(note, readings)
		p.received += shift
		p.oldest = q.progress.noteReadings(readings, p.received, q.clock.began)
	}
	return nil
}

// noteSealed updates the corrections and the count of estimated times with the records of a new batch.
func (q *batcher) noteSealed(lane wire.Lane, parts []part) {
	c := &q.corrections
	estimated := 0
	oldest := int64(math.MaxInt64)
	for i := range parts {
		estimated += parts[i].estimated
		oldest = min(oldest, parts[i].oldest)
	}

	if lane == wire.Backlog || !q.hasBacklog() {
		c.reached = oldest
	}

	if estimated == 0 {
		return
	}
	q.clock.estimated += uint64(estimated)
	q.clock.save()
	if !c.warned {
		c.warned = true
		q.log.Warn("readings of an earlier start that never reached the core are sent with estimated times; " +
			"estimated_times in agents$status counts them")
	}
}

// settle forgets earlier boots once every record with provisional times is in a durable batch.
func (q *batcher) settle() {
	g, _ := q.currentGroup()
	unsealed := q.hasBacklog() || (!q.tail.empty() && q.tail.parts[0].provisional)
	if unsealed || (g != nil && g.part.provisional) || !q.clock.model.Learnt() {
		return
	}

	q.corrections.pending = false
	samplesSettled := q.reducer == nil || q.reducer.store.Settled()
	if q.sender.sealing == 0 && samplesSettled && q.clock.model.Forget() {
		q.clock.save()
	}
}

// coreTolerance is how far a reading may lie after the receive time of its batch before the core replaces its time.
const coreTolerance = engine.ClockTolerance * int64(time.Microsecond)

// receiveTime returns the receive time of a batch, given that of its newest record. A record of an earlier boot or
// release may have one that is too early. The result is therefore raised, up to now, so that the core replaces only
// timestamps that are still in the future.
func receiveTime(recorded, now int64, readings []*column.Batch) int64 {
	received := cmp.Or(recorded, now)
	for _, b := range readings {
		if b.Schema.Time < 0 {
			continue
		}
		if _, newest, ok := decode.Times(b); ok && newest > received+coreTolerance {
			received = newest
		}
	}
	return min(received, now)
}
