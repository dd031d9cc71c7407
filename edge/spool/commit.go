package spool

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/edge/wire"
	"signalbox/internal/lists"
)

// diskFullRetry is how long the committer waits before it tries a full disk again.
const diskFullRetry = time.Second

// enqueue numbers a record and hands it to the committer. apply and done may be nil, see pendingWrite. mu is held.
func (s *Spool) enqueue(r record, apply func(*segment, int64), done func(error)) {
	r.number = s.nextNumber
	r.before = s.totalReadings
	o := &pendingWrite{bytes: appendRecord(nil, r), apply: apply, done: done}

	s.nextNumber++
	s.totalReadings += uint64(r.readings)
	s.queue = append(s.queue, o)
	s.queued += int64(len(o.bytes))
	s.wake.Signal()
}

// commit is the committer, the only goroutine that appends to segments. It starts a write as soon as there is work.
// While it waits for the disk, the next group of records accumulates in the queue.
func (s *Spool) commit() {
	defer close(s.done)
	for {
		s.mu.Lock()
		for len(s.queue) == 0 && !s.closed {
			s.wake.Wait()
		}
		if len(s.queue) == 0 {
			s.mu.Unlock()
			return
		}

		group := s.takeGroup()
		seg := s.segments[len(s.segments)-1]
		err := s.failed
		s.mu.Unlock()

		if err == nil {
			err = s.writeGroup(seg, group)
		}
		for _, o := range group {
			if o.done != nil {
				o.done(err)
			}
		}
	}
}

// takeGroup removes up to GroupBytes of records from the queue, and at least one. mu is held.
func (s *Spool) takeGroup() []*pendingWrite {
	n := 0
	size := 0
	for n < len(s.queue) && (n == 0 || size+len(s.queue[n].bytes) <= s.cfg.GroupBytes) {
		size += len(s.queue[n].bytes)
		n++
	}

	group := append([]*pendingWrite(nil), s.queue[:n]...)
	s.queue = append(s.queue[:0], s.queue[n:]...)
	return group
}

// writeGroup makes a group durable. Any failure is final: after a failed fsync the
// kernel may have dropped the pages and would report success next time.
func (s *Spool) writeGroup(seg *segment, group []*pendingWrite) error {
	var buf []byte
	for _, o := range group {
		buf = append(buf, o.bytes...)
	}

	seg, err := s.rotate(seg, group)
	if err == nil {
		err = s.write(seg, buf)
	}
	if err == nil {
		err = seg.file.Sync()
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil {
		s.failed = fmt.Errorf("%w: segment %s: %w: stop, check the disk, start again", ErrFailed, seg.name, err)
		return s.failed
	}

	s.stats.Syncs++
	for _, o := range group {
		seg.size += int64(len(o.bytes))
		s.queued -= int64(len(o.bytes))
		if o.apply != nil {
			o.apply(seg, seg.size)
		}
	}
	s.signalSpace()
	return nil
}

// signalSpace wakes everybody who waits on the channel from Space. mu is held.
func (s *Spool) signalSpace() {
	close(s.space)
	s.space = make(chan struct{})
}

// write appends buf to a segment. It waits while the disk is full, so that nothing is acknowledged and nothing is lost.
func (s *Spool) write(seg *segment, buf []byte) error {
	return s.retryWhileDiskFull(func() error {
		_, err := seg.file.WriteAt(buf, seg.size)
		if !noRoom(err) {
			return err
		}
		if terr := seg.file.Truncate(seg.size); terr != nil {
			return terr
		}
		return err
	})
}

// rotate returns the segment to write a group to. It starts a new one if the group would make seg too large.
func (s *Spool) rotate(seg *segment, group []*pendingWrite) (*segment, error) {
	size := int64(0)
	for _, o := range group {
		size += int64(len(o.bytes))
	}
	if seg.size == headerBytes || seg.size+size <= s.cfg.SegmentBytes {
		return seg, nil
	}

	s.mu.Lock()
	s.evictKept(max(size, s.cfg.SegmentBytes))
	s.mu.Unlock()

	var next *segment
	err := s.retryWhileDiskFull(func() (err error) {
		// A segment is named after the number of its first record, which follows the frame and the byte with the kind.
		next, err = createSegment(s.fs, binary.LittleEndian.Uint64(group[0].bytes[frameBytes+1:]))
		return err
	})
	if err != nil {
		return seg, err
	}

	s.mu.Lock()
	s.segments = append(s.segments, next)
	s.mu.Unlock()
	return next, nil
}

// consume marks data records as no longer needed. mu is held.
func (s *Spool) consume(r Range) {
	for n := r.From; n <= r.To; n++ {
		if s.consumed.Has(n) {
			continue
		}
		if seg := s.segmentOf(n); seg != nil && seg.data > 0 {
			each := seg.bytes / int64(seg.data) // the mean is enough, because only the total has to be right
			seg.data--
			seg.bytes -= each
			s.stats.UnsealedBytes -= min(s.stats.UnsealedBytes, uint64(each))
		}
	}
	s.consumed = s.consumed.Add(r)
}

// trim frees the segments that have no unconsumed data and no unacknowledged batch. Their records may say that data in
// other segments is consumed, so a checkpoint is made durable first. mu is held.
func (s *Spool) trim() {
	if s.trimming || s.failed != nil || s.closed {
		return
	}

	var free []*segment
	for _, seg := range s.segments[:len(s.segments)-1] {
		if seg.data == 0 && seg.sealed == 0 {
			free = append(free, seg)
		}
	}
	if len(free) == 0 {
		return
	}

	s.trimming = true
	s.checkpoint(kindCheckpoint, func(err error) {
		if err == nil {
			s.removeSegments(free)
		}
	})
}

// removeSegments finishes trim after its checkpoint. It deletes dropped segments, and turns the others into kept ones.
func (s *Spool) removeSegments(free []*segment) {
	for _, seg := range free {
		seg.file.Close() // its content is synced, so an error would not matter
		// If the file keeps its name, the next Open frees it again.
		if seg.dropped {
			_ = s.fs.Remove(seg.name)
		} else {
			_ = s.fs.Rename(seg.name, seg.name+keptSuffix)
		}
	}
	_ = s.fs.SyncDir()

	s.mu.Lock()
	defer s.mu.Unlock()
	for _, seg := range free {
		if !seg.dropped {
			s.kept = append(s.kept, kept{seg.name, seg.size})
		}
	}

	lists.Sort(s.kept, func(a, b kept) int { return strings.Compare(a.name, b.name) })
	s.segments = slices.DeleteFunc(slices.Clone(s.segments), func(seg *segment) bool { return slices.Contains(free, seg) })
	s.consumed = s.consumed.forget(s.segments[0].first)

	s.trimming = false
	s.evictKept(0)
	s.signalSpace()
	s.trim()
}

// checkpoint enqueues a record with the current state. k is kindCheckpoint or kindEpoch. mu is held.
func (s *Spool) checkpoint(k kind, done func(error)) {
	c := checkpoint{state: s.state, consumed: s.consumed}
	for _, b := range s.waiting {
		c.waiting = append(c.waiting, waitingBatch{b.number, b.Seq, b.sealedAs})
	}

	r := record{kind: k, content: wire.AppendRecord(nil, &c), receipts: s.receipts.bytes}
	if s.positions != nil {
		all := s.positions
		r.positions = &all
		s.noted = nil
	}
	s.enqueue(r, nil, done)
}

// makeRoom checks that size more bytes fit, and applies the policy if they do not. An eighth of the quota is reserved
// for sealed batches, because space only comes back when batches are acknowledged. mu is held.
func (s *Spool) makeRoom(size int64, d *Data) error {
	limit := s.cfg.QuotaBytes - s.cfg.QuotaBytes/8 - s.reserveBytes()
	if size > limit {
		return ErrTooLarge
	}
	if s.stats.DiskTight {
		return s.applyPolicyWhileTight(size, d)
	}

	for s.bytes()+size > limit {
		switch {
		case s.cfg.Policy == StopAcknowledging:
			return ErrFull
		case s.cfg.Policy == DropOldest && s.dropOldest():
		case s.cfg.Policy == DropOldest && len(s.queue) > 0:
			return ErrFull // queued records can be dropped once they are written
		default: // the policy is drop_new, or no old segment may be dropped
			s.drop("drop_new", uint64(d.Readings), d.MinTime, d.MinTime)
			return ErrDropped
		}
	}
	return nil
}

// dropOldest drops the oldest segment that has unsealed data and no unacknowledged batch, and reports whether there was
// one. It never drops the segment that is being written.
func (s *Spool) dropOldest() bool {
	for i, seg := range s.segments[:len(s.segments)-1] {
		if seg.sealed > 0 || seg.data == 0 {
			continue
		}
		s.dropSegment(seg, s.segments[i+1].first-1)
		return true
	}
	return false
}

// dropSegment turns the unsealed records of a segment into a gap. last is the number of its last record.
func (s *Spool) dropSegment(seg *segment, last uint64) {
	_ = seg.scan(func(rec record, _ int64) error {
		if (rec.kind != kindData && rec.kind != kindGap) || s.consumed.Has(rec.number) {
			return nil
		}

		d, err := parseData(rec)
		if err != nil {
			return nil // its CRC was valid, so a newer release wrote it, and its readings cannot be counted
		}
		if d.Gap != nil {
			s.drop(d.Gap.Reason, 0, d.Gap.From, d.Gap.To)
			s.pendingGap.Readings += d.Gap.Readings
			return nil
		}

		s.drop("drop_oldest", uint64(d.Readings), d.MinTime, d.MinTime)
		s.stats.UnsealedReadings -= min(uint64(d.Readings), s.stats.UnsealedReadings)
		return nil
	})

	s.stats.UnsealedBytes -= min(s.stats.UnsealedBytes, uint64(seg.bytes))
	s.consumed = s.consumed.Add(Range{seg.first, last})
	seg.data = 0
	seg.bytes = 0
	seg.dropped = true
	s.flushGap()
	s.trim()
}

// bytes returns the size of the segments and the queued records, without dropped segments.
func (s *Spool) bytes() int64 {
	n := s.queued
	for _, seg := range s.segments {
		if !seg.dropped {
			n += seg.size
		}
	}
	return n
}
