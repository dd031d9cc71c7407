package outbox

import (
	"slices"

	"signalbox/engine"
)

// A job continues while a database is unreachable, so its rows may fill the outbox. They are kept in segments of their
// own, which are dropped before any live rows.

// needsJobSegment reports whether the changes of an entry belong in a segment of job rows. Such a segment has neither
// deletions nor marked JSON or events, because its loss is no gap for their endpoints; see ignoresJobs.
func (o *Outbox) needsJobSegment(job JobMark, changes []engine.Changes) bool {
	isNeeded := func(c engine.Changes) bool { return slices.Contains(c.Deleted, true) || o.isMarked(c.Table) }
	return o.tracksGaps && job.Alone && !slices.ContainsFunc(changes, isNeeded)
}

// minJobRecord is the share of a segment that a record must fill to begin a segment of job rows. Smaller records, such
// as those of most repairs, go with the live rows. Otherwise each would cost two files while a sink is down.
const minJobRecord = 1.0 / 32

// appendRows adds the record in o.scratch to o.rows, and returns its checksum. It starts a new segment to keep job rows
// and live rows apart, and after a segment that a sink has deferred.
func (o *Outbox) appendRows(index uint64, ofJob bool) (sum uint32) {
	limit := o.rowSegmentBytes()
	if n := len(o.rows.segs); n > 0 {
		last := o.rows.segs[n-1]
		begins := last.last != index && float64(len(o.scratch)) >= minJobRecord*float64(limit)
		ofJob = ofJob && (last.contents.ofJobs || begins)
		if last.contents.ofJobs != ofJob || len(last.contents.deferredBy) > 0 {
			// A limit of 0 makes append start a new segment, unless the record continues an entry.
			limit = 0
		}
	}

	sum = o.rows.append(index, o.scratch, limit)
	o.rows.segs[len(o.rows.segs)-1].contents.ofJobs = ofJob
	return sum
}

// dropJobRows drops the oldest segment of job rows in place of the first segment, and reports whether it did. It does
// so only if some sink has stored that segment, and every sink that lacks it also lacks the first one.
func (o *Outbox) dropJobRows() bool {
	segs := o.rows.segs
	i := slices.IndexFunc(segs, func(s *segment) bool { return s.contents.ofJobs })
	if i <= 0 {
		return false
	}

	s := segs[i]
	needsOnlyThis := func(c Cursor) bool {
		lacks := !c.isReceiver() && c.UpTo < s.last && !s.contents.isDeferredBy(c.Name)
		return lacks && segs[0].last <= c.UpTo
	}
	has := func(c Cursor) bool { return !c.isReceiver() && c.UpTo >= s.last }
	if slices.ContainsFunc(o.cursors, needsOnlyThis) || !slices.ContainsFunc(o.cursors, has) {
		return false
	}

	o.dropped += uint64(s.records)
	o.trimmed = max(o.trimmed, s.last)
	o.recordLoss(s.last, s.contents)
	o.rows.remove(i)
	return true
}
