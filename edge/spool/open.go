package spool

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"signalbox/edge/wire"
)

// installFile holds the identity of this directory in hex, and its Account on a second line.
const installFile = "install"

// Open opens the spool in a directory. newInstall is the random identity to use if the directory is new. A torn write
// at the end is cut off. Damage inside a segment is moved to a .bad file and reported as a gap.
func Open(fs FS, cfg Config, newInstall [16]byte) (*Spool, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}

	cfg.SegmentBytes = min(cfg.SegmentBytes, cfg.QuotaBytes/16) // space is freed by segment, so segments must be small
	s := &Spool{cfg: cfg, fs: fs, nextNumber: 1, space: make(chan struct{}), done: make(chan struct{}),
		stats: Stats{Dropped: map[string]uint64{}}}
	s.wake.L = &s.mu
	s.state.NextSeq = 1
	s.receipts.Limit = s.ReceiptLimit()

	names, err := fs.List()
	if err == nil {
		err = s.install(names, newInstall)
	}
	if err == nil {
		err = s.recover(names)
	}
	if err == nil {
		err = s.openAcked()
	}
	if err == nil {
		err = s.findKept(names)
	}
	if err == nil {
		err = s.openReserve(names)
	}
	if err != nil {
		s.closeFiles()
		return nil, fmt.Errorf("spool: open: %w", err)
	}

	go s.commit()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.flushGap()
	s.trim()
	return s, nil
}

// install reads installFile, or creates it with id.
func (s *Spool) install(names []string, id [16]byte) error {
	if slices.Contains(names, installFile) {
		return s.readInstall()
	}
	return s.writeInstall(id, Account{})
}

func (s *Spool) readInstall() error {
	b, err := readFile(s.fs, installFile)
	if err != nil {
		return err
	}

	id, account, _ := strings.Cut(string(b), "\n")
	decoded, err := hex.DecodeString(id)
	if err != nil || len(decoded) != len(s.state.Install) {
		return fmt.Errorf("%s is damaged: restore it, or remove it to become a new install", installFile)
	}
	copy(s.state.Install[:], decoded)

	a := &s.state.Account
	if _, err := fmt.Sscanf(account, "%d %d %q", &a.Since, &a.Former, &a.Name); err != nil {
		*a = Account{} // an older release wrote the file
	}
	return nil
}

// writeInstall replaces the file as a whole: after a power cut it is the old or the new one.
func (s *Spool) writeInstall(id [16]byte, a Account) error {
	text := fmt.Sprintf("%x\n%d %d %q\n", id, a.Since, a.Former, a.Name)
	err := writeFile(s.fs, installFile+".new", []byte(text))
	if err == nil {
		err = s.fs.Rename(installFile+".new", installFile)
	}
	if err == nil {
		err = s.fs.SyncDir()
	}
	if err == nil {
		s.state.Install = id
		s.state.Account = a
	}
	return err
}

// recover rebuilds the spool's state from its segments, in three passes: it repairs them, replays their batches and
// checkpoints, and counts the unsealed data. It leaves at least one segment to write to.
func (s *Spool) recover(names []string) error {
	for i, name := range names {
		if !strings.HasSuffix(name, ".seg") {
			continue
		}
		last := true
		for _, later := range names[i+1:] {
			last = last && !strings.HasSuffix(later, ".seg")
		}
		if err := s.openSegment(name, last); err != nil {
			return fmt.Errorf("segment %s: %w", name, err)
		}
	}

	s.endDamage(record{number: s.nextNumber}) // damage may reach to the end of the log
	if err := s.replayRecords(); err != nil {
		return err
	}
	if err := s.countUnsealed(); err != nil {
		return err
	}

	if len(s.segments) > 0 {
		return nil
	}
	seg, err := createSegment(s.fs, s.nextNumber)
	s.segments = append(s.segments, seg)
	return err
}

// openSegment opens a segment file, repairs it and adds it to s.segments. last says that it is the newest one.
func (s *Spool) openSegment(name string, last bool) error {
	seg := &segment{name: name}
	if _, err := fmt.Sscanf(name, "%016x.seg", &seg.first); err != nil {
		return err
	}

	f, err := s.fs.Open(name)
	if err != nil {
		return err
	}
	seg.file = f
	if seg.size, err = f.Size(); err != nil {
		return err
	}

	b := make([]byte, seg.size)
	if len(b) > 0 {
		if _, err := f.ReadAt(b, 0); err != nil {
			return err
		}
	}

	if len(b) < headerBytes || string(b[:headerBytes]) != segmentMagic {
		return s.badSegment(seg, b, last)
	}

	s.nextNumber = max(s.nextNumber, seg.first)
	good, err := s.repair(seg, b, last)
	if err != nil {
		return err
	}
	if good {
		s.segments = append(s.segments, seg)
	}
	return nil
}

// badSegment handles a file without a valid header. It deletes a last segment whose creation was interrupted, and
// quarantines any other.
func (s *Spool) badSegment(seg *segment, b []byte, last bool) error {
	seg.file.Close()
	s.nextNumber = max(s.nextNumber, seg.first)
	if last && len(b) <= headerBytes {
		s.stats.TornBytes += uint64(len(b))
		return errors.Join(s.fs.Remove(seg.name), s.fs.SyncDir())
	}

	s.beginDamage(nil)
	return errors.Join(s.fs.Rename(seg.name, seg.name+".bad"), s.fs.SyncDir())
}

// repair checks the records of a segment whose content is b. A bad record at the end of the last segment is a torn
// write, and is cut off. Any other bad record is damage, and is quarantined: its bytes are moved to a .bad file. The
// first result says that the segment can be used, and is always true.
func (s *Spool) repair(seg *segment, b []byte, last bool) (bool, error) {
	// clean and bad stay nil until damage is found. From then on they collect the good and the damaged bytes.
	var clean, bad []byte
	at := headerBytes
	for at < len(b) {
		rec, n, err := parseRecord(b[at:])
		if err == nil && rec.number >= s.nextNumber {
			s.endDamage(rec)
			s.nextNumber = rec.number + 1
			s.totalReadings = rec.before + uint64(rec.readings)
			s.counted = true
			if bad != nil {
				clean = append(clean, b[at:at+n]...)
			}
			at += n
			continue
		}

		next, found := resync(b, at+1, s.nextNumber)
		if !found && last {
			s.stats.TornBytes += uint64(len(b) - at)
			break
		}

		if bad == nil {
			clean = append(clean, b[:at]...)
		}
		if !found {
			next = len(b)
		}
		s.beginDamage(b[at:next])
		bad = append(bad, b[at:next]...)
		at = next
	}

	if bad != nil {
		return true, s.rewrite(seg, clean, bad)
	}

	// The last segment is synced in any case. A killed process may have left records that are not durable yet, and their
	// receipts are about to acknowledge messages.
	if int64(at) == seg.size && !last {
		return true, nil
	}
	seg.size = int64(at)
	return true, errors.Join(seg.file.Truncate(seg.size), seg.file.Sync())
}

// resync returns the offset of the next good record, starting at at, whose number is at least min.
func resync(b []byte, at int, min uint64) (int, bool) {
	for ; at+frameBytes+minRest <= len(b); at++ {
		if !kind(b[at+frameBytes]).known() {
			continue
		}
		if rec, _, err := parseRecord(b[at:]); err == nil && rec.number >= min {
			return at, true
		}
	}
	return 0, false
}

// rewrite replaces a damaged segment by its good records and keeps the bad bytes beside it.
func (s *Spool) rewrite(seg *segment, clean, bad []byte) error {
	if err := writeFile(s.fs, seg.name+".bad", bad); err != nil {
		return err
	}
	if err := writeFile(s.fs, seg.name+".new", clean); err != nil {
		return err
	}

	seg.file.Close()
	if err := errors.Join(s.fs.Rename(seg.name+".new", seg.name), s.fs.SyncDir()); err != nil {
		return err
	}

	f, err := s.fs.Open(seg.name)
	seg.file = f
	seg.size = int64(len(clean))
	return err
}

func writeFile(fs FS, name string, b []byte) error {
	f, err := fs.Create(name)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(b, 0)
	return errors.Join(err, f.Sync(), f.Close())
}

func sizeOf(fs FS, name string) (int64, error) {
	f, err := fs.Open(name)
	if err != nil {
		return 0, err
	}
	size, err := f.Size()
	return size, errors.Join(err, f.Close())
}

func readFile(fs FS, name string) ([]byte, error) {
	f, err := fs.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	b := make([]byte, size)
	if _, err := f.ReadAt(b, 0); err != nil && size > 0 {
		return nil, err
	}
	return b, nil
}

// damage is a run of consecutive records that cannot be read.
type damage struct {
	// from is the number of its first record, and to is that of the next good one. to is 0 until endDamage sets it.
	from, to uint64
	before   uint64 // the readings in all earlier records
	known    bool   // before is valid
	batch    bool   // the damage is a single record, which holds a sealed batch
	readings uint64 // the readings in the damaged records
	atLeast  bool   // readings is only an estimate of one per record
}

// beginDamage notes damaged bytes at the next record number. bytes is nil for a whole segment.
func (s *Spool) beginDamage(bytes []byte) {
	if n := len(s.damages); n > 0 && s.damages[n-1].to == 0 {
		s.damages[n-1].batch = false
		return // the damage continues from the previous segment
	}

	d := damage{from: s.nextNumber, before: s.totalReadings, known: s.counted || s.nextNumber == 1}
	if len(bytes) > frameBytes+9 {
		// The kind (1 byte) and the number (8 bytes) follow the frame, and may still be intact. See the layout in
		// record.go.
		isSealed := kind(bytes[frameBytes])&^positioned == kindSealed
		d.batch = isSealed && binary.LittleEndian.Uint64(bytes[frameBytes+1:]) == s.nextNumber
	}
	s.damages = append(s.damages, d)
}

// endDamage closes the open damage, if there is one, and counts its readings from the next good record. next has kind 0
// at the end of the log.
func (s *Spool) endDamage(next record) {
	n := len(s.damages)
	if n == 0 || s.damages[n-1].to != 0 {
		return
	}

	d := &s.damages[n-1]
	d.to = max(next.number, d.from+1)
	if d.known && next.kind != 0 && next.before >= d.before {
		d.readings = next.before - d.before
	} else {
		d.readings = d.to - d.from
		d.atLeast = true
	}
	d.batch = d.batch && d.to == d.from+1
	s.stats.Quarantined += d.to - d.from
}

// reportDamage adds the damaged readings to the pending gap. It skips those that a batch has consumed, and batches that
// were acknowledged before the last checkpoint cp, whose record number is cpAt.
func (s *Spool) reportDamage(cp checkpoint, cpAt uint64) {
	for _, d := range s.damages {
		waits := slices.ContainsFunc(cp.waiting, func(p waitingBatch) bool { return p.number == d.from })
		acknowledged := d.batch && d.from < cpAt && !waits
		if d.readings == 0 || s.consumed.hasAll(Range{d.from, d.to - 1}) || acknowledged {
			continue
		}

		reason := "quarantine"
		if d.atLeast {
			reason = "quarantine, at least"
		}
		if s.pendingGap.Reason != "" && s.pendingGap.Reason != reason {
			reason = "quarantine, at least"
		}
		s.pendingGap.Reason = reason
		s.pendingGap.Readings += d.readings
		s.stats.Dropped["quarantine"] += d.readings
	}
	s.damages = nil
}

// replayRecords replays the records to restore the source positions, the consumed records, the State and the waiting
// batches.
func (s *Spool) replayRecords() error {
	var sealed []*Sealed
	var cp checkpoint
	var cpAt uint64

	err := s.scan(func(_ *segment, rec record, end int64) error {
		s.replayPositions(rec)

		var consumed Ranges
		switch rec.kind {
		case kindSealed:
			b := &Sealed{number: rec.number}
			if err := wire.ReadRecord(rec.content, "sealed batch", b); err != nil {
				return err
			}
			b.size = len(b.Body)
			b.offset = end - int64(b.size)
			b.Body = nil
			sealed = append(sealed, b)
			consumed = b.Consumes
		case kindEpoch, kindCheckpoint:
			cp = checkpoint{}
			cpAt = rec.number
			if err := wire.ReadRecord(rec.content, "checkpoint", &cp); err != nil {
				return err
			}
			consumed = cp.consumed
		}
		for _, r := range consumed {
			s.consumed = s.consumed.Add(r)
		}
		return nil
	})
	if err != nil {
		return err
	}

	s.restoreState(cp, cpAt, sealed)
	s.reportDamage(cp, cpAt)
	return nil
}

// replayPositions restores the positions and receipts of a record. A checkpoint has all of them, and any other record
// only the new ones.
func (s *Spool) replayPositions(rec record) {
	if rec.positions == nil {
		return
	}

	if rec.kind == kindCheckpoint || rec.kind == kindEpoch {
		s.positions = *rec.positions
		s.receipts.bytes = nil
	} else {
		s.positions = s.positions.With(*rec.positions)
	}
	s.receipts.Add(rec.receipts)
}

// scan calls f for each record of all segments.
func (s *Spool) scan(f func(seg *segment, rec record, end int64) error) error {
	for _, seg := range s.segments {
		if err := seg.scan(func(rec record, end int64) error { return f(seg, rec, end) }); err != nil {
			return fmt.Errorf("segment %s: %w", seg.name, err)
		}
	}
	return nil
}

// restoreState restores the State and the waiting batches from the last checkpoint and all sealed batches. cpAt is the
// checkpoint's record number, or 0 if there is none.
func (s *Spool) restoreState(cp checkpoint, cpAt uint64, sealed []*Sealed) {
	if cpAt > 0 {
		cp.state.Install = s.state.Install
		cp.state.Account = s.state.Account
		s.state = cp.state
	}

	waiting := map[uint64]waitingBatch{}
	for _, p := range cp.waiting {
		waiting[p.number] = p
	}

	for _, b := range sealed {
		b.sealedAs = wire.Name{Epoch: b.Epoch, Seq: b.Seq}
		// A batch older than the checkpoint waits only if the checkpoint lists it. A new epoch may have renumbered it.
		if b.number < cpAt {
			p, waits := waiting[b.number]
			if !waits {
				continue
			}
			b.Epoch = cp.state.Epoch
			b.Seq = p.seq
			b.sealedAs = p.sealedAs
		}

		s.state.Epoch = max(s.state.Epoch, b.Epoch) // the record of that epoch may be damaged
		s.state.NextSeq = max(s.state.NextSeq, b.Seq+1)
		s.waiting = append(s.waiting, b)
		s.segmentOf(b.number).sealed++
		s.stats.WaitingReadings += b.neverAcked()
		s.stats.Again += uint64(b.Readings) - b.neverAcked()
		s.stats.Recovered += b.neverAcked()
	}
}

// countUnsealed counts the readings that are in no sealed batch.
func (s *Spool) countUnsealed() error {
	return s.scan(func(seg *segment, rec record, _ int64) error {
		if (rec.kind != kindData && rec.kind != kindGap) || s.consumed.Has(rec.number) {
			return nil
		}

		d, err := parseData(rec)
		if err != nil {
			return err
		}
		if d.Gap != nil {
			d.MinTime = d.Gap.From
		}
		seg.addData(d.MinTime, len(rec.content))
		s.stats.UnsealedReadings += uint64(d.Readings)
		s.stats.UnsealedBytes += uint64(len(rec.content))
		s.stats.Recovered += uint64(d.Readings)
		return nil
	})
}

// Close waits until everything that was appended is durable and closes the files.
func (s *Spool) Close() error {
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return nil
	}

	if s.failed == nil {
		s.flushGap()
		s.checkpoint(kindCheckpoint, nil)
	}
	s.closed = true
	s.wake.Signal()
	s.mu.Unlock()

	<-s.done
	s.reserveRetries.Wait()
	return errors.Join(s.failed, s.closeFiles())
}

func (s *Spool) closeFiles() error {
	var errs []error
	if s.acked != nil {
		errs = append(errs, s.acked.Close())
	}
	for _, seg := range s.segments {
		if seg.file == nil {
			continue
		}
		if err := seg.file.Close(); err != nil && !errors.Is(err, os.ErrClosed) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
