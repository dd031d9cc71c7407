// Package spool is the agent's bounded queue on disk. It stores readings before their messages are acknowledged to the
// broker, and sealed batches until the core has acknowledged them.
//
// What Append or Seal has reported as durable survives a power cut. A sealed batch keeps its bytes, and a reading is in
// at most one sealed batch. Disk use stays below the quota. Whatever the spool drops is counted by reason, and becomes
// a gap to report. The package knows nothing of MQTT, the network, the format of readings or the time.
package spool

import (
	"errors"
	"fmt"
	"maps"
	"sync"

	"signalbox/edge/wire"
)

// Errors that callers branch on.
var (
	// ErrFull means that the quota is used up and the policy is not to drop. Wait for Space and try again.
	ErrFull = errors.New("spool: full")
	// ErrDropped means that the quota is used up and the policy has dropped the new readings. They are counted in a
	// gap, so acknowledge their messages.
	ErrDropped = errors.New("spool: full, new reading dropped")
	// ErrTooLarge means that a record would not fit even an empty spool.
	ErrTooLarge = errors.New("spool: record larger than the quota")
	// ErrGone means that a record that the batch consumes is in another batch, or was dropped. Seal without it.
	ErrGone = errors.New("spool: record is gone")
	// ErrFailed wraps the first failed fsync or write. No guarantee holds after it, and the process must restart.
	ErrFailed = errors.New("spool: failed")
	// errClosed means that Close was called.
	errClosed = errors.New("spool: closed")
)

// Policy says what happens when the quota is used up.
type Policy string

// The policies.
const (
	StopAcknowledging Policy = "stop_acknowledging"
	DropNew           Policy = "drop_new"
	DropOldest        Policy = "drop_oldest"
)

// Config of a spool.
type Config struct {
	QuotaBytes   int64  `yaml:"quota_bytes" default:"1073741824" help:"disk quota; 1 GiB is about a month of one offline bus. Up to a quarter retains delivered readings, for resending after a restore of the core"`
	SegmentBytes int64  `yaml:"segment_bytes" default:"4194304" help:"segment file size; disk space is freed one segment at a time"`
	GroupBytes   int    `yaml:"group_bytes" default:"65536" help:"maximum bytes per fsync; a group is written as soon as the disk is idle"`
	Policy       Policy `yaml:"policy" default:"stop_acknowledging" help:"when the spool is full: stop_acknowledging (backpressure: the broker queues messages), drop_new or drop_oldest (both reported as gaps)"`
}

// Validate returns what is wrong with the configuration.
func (c *Config) Validate() error {
	switch {
	case c.QuotaBytes < 1<<20:
		return fmt.Errorf("spool.quota_bytes is %d, at least 1048576 (1 MiB) is needed", c.QuotaBytes)
	case c.SegmentBytes < 512:
		return fmt.Errorf("spool.segment_bytes is %d, at least 512 is needed", c.SegmentBytes)
	case c.GroupBytes < 1:
		return fmt.Errorf("spool.group_bytes is %d, at least 1 is needed", c.GroupBytes)
	case c.Policy != StopAcknowledging && c.Policy != DropNew && c.Policy != DropOldest:
		return fmt.Errorf("spool.policy is %q, it must be stop_acknowledging, drop_new or drop_oldest", c.Policy)
	}
	return nil
}

// State is the agent's persistent progress with the core. The core grants an epoch to each install, and batches have
// consecutive sequence numbers within it.
type State struct {
	Install [16]byte // the random identity of this directory
	Account Account
	Epoch   uint64 // 0 until one is granted
	NextSeq uint64 // the sequence number that the next batch for Seal must have
	Applied uint64 // the highest acknowledged sequence number of Epoch

	Generation uint64 // of the cluster that the agent follows, see wire.Welcome
	Readings   uint64 // the acknowledged readings of all epochs, which the core should have
	Lacks      uint8  // 1 if the core was restored and lacks some of those readings
}

// Account says under which name the core counts what this spool sends.
type Account struct {
	// Name is the agent's name. It is empty if the spool is new, or an older release has written it.
	Name string
	// Since is the first epoch under this name. The core has the batches of earlier epochs under other names.
	Since uint64
	// Former counts the readings that were acknowledged under those names. It may be negative if this name had belonged
	// to another agent.
	Former int64
}

// Stats are counts since Open, and sizes now.
type Stats struct {
	Bytes            int64  // on disk, without Kept
	Kept             int64  // bytes of kept segments, which are deleted when their room is needed
	UnsealedReadings uint64 // appended, and not in a sealed batch
	UnsealedBytes    uint64
	WaitingReadings  uint64 // readings in sealed, unacknowledged batches, without Again
	Again            uint64 // readings in unacknowledged batches that are being resent to a restored core

	Syncs         uint64
	Recovered     uint64            // readings found by Open that are not acknowledged
	AckedReadings uint64            // readings of acknowledged batches
	Dropped       map[string]uint64 // readings dropped, by reason
	TornBytes     uint64            // cut off the end by Open
	Quarantined   uint64            // records lost to damage inside a segment, needed or not

	DiskFull  uint64 // writes that found the disk full and were tried again
	DiskWaits bool   // a write is waiting for disk space now
	DiskTight bool   // the disk is full and the reserve is gone, so the policy applies to new readings
}

// Spool is a log of numbered records in segment files. It is safe for concurrent use.
//
// Append writes a data record. A later Seal consumes that record, by writing a batch that contains its readings. The
// batch waits until Acked releases it. A segment is freed once it has neither unconsumed data nor waiting batches.
type Spool struct {
	cfg Config
	fs  FS

	// mu guards the mutable fields below.
	mu    sync.Mutex
	state State
	stats Stats

	segments []*segment // sorted; the last one is written to
	kept     []kept     // oldest first
	acked    File       // see ackedFile
	shared   int64      // see Share
	trimming bool       // trim is waiting for its checkpoint

	nextNumber    uint64       // the number of the next record
	totalReadings uint64       // the readings in all records so far
	consumed      Ranges       // the data and gap records that are in a sealed batch or were dropped
	waiting       []*Sealed    // the unacknowledged batches, by sequence number
	read          readPosition // where ReadBacklog continues

	// positions are the newest positions of all sources, or nil if none has had one. The slice is copied on write.
	positions Positions
	// noted are the positions from NotePositions that no record has yet.
	noted Positions

	receipts ReceiptLog

	pendingGap wire.Gap // dropped readings that are in no gap record yet; its Reason is empty if there are none
	recorded   uint64   // readings in the gaps of RecordDrops since an Append last succeeded
	lastGap    uint64   // see LastGap

	// These pass records to the committer.
	queue  []*pendingWrite
	queued int64         // bytes that are queued or being written
	wake   sync.Cond     // signalled when a record is queued or the spool is closed
	done   chan struct{} // closed when the committer has ended

	space             chan struct{}  // see Space
	droppedForReserve bool           // a segment was dropped since the last attempt to recreate the reserve
	reserveRetries    sync.WaitGroup // waits for the goroutine that recreates the reserve

	// These are used only during recovery.
	damages []damage
	counted bool // a good record has been read, so the total of readings is known

	failed error
	closed bool
}

// pendingWrite is a record on its way to the disk.
type pendingWrite struct {
	bytes []byte
	// apply, unless it is nil, is called under mu after a successful fsync. end is the offset after the record.
	apply func(s *segment, end int64)
	// done, unless it is nil, is called afterwards without mu, also on failure.
	done func(error)
}

// readPosition is an offset in a segment. With offset 0, it is the start of the first segment whose number is at least
// first.
type readPosition struct {
	first  uint64 // identifies the segment, see segment.first
	offset int64
}

// recordOverhead is the room, in bytes, that Append asks for in addition to the content of a record.
const recordOverhead = 64

// Append makes readings durable. done is called from another goroutine after the fsync, or with an error that wraps
// ErrFailed. If Append itself returns an error, done is not called.
func (s *Spool) Append(d Data, done func(number uint64, err error)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.usable(); err != nil {
		return err
	}

	content := wire.AppendRecord(nil, &d)
	needed := len(content) + len(s.receipts.Newest(d.Receipts)) + recordOverhead
	if err := s.makeRoom(int64(needed), &d); err != nil {
		if errors.Is(err, ErrDropped) {
			// The dropped messages count as read.
			s.positions = s.positions.With(d.Positions)
			s.noted = s.noted.without(d.Positions)
		}
		return err
	}

	s.flushGap()
	s.recorded = 0

	n := s.nextNumber
	s.stats.UnsealedReadings += uint64(d.Readings)
	s.stats.UnsealedBytes += uint64(len(content))
	minTime := d.MinTime
	size := len(content)

	rec := s.attachPositions(record{kind: kindData, readings: uint32(d.Readings), content: content}, d.Positions)
	rec = s.attachReceipts(rec, d.Receipts)
	apply := func(seg *segment, _ int64) { seg.addData(minTime, size) }
	s.enqueue(rec, apply, func(err error) { done(n, err) })
	return nil
}

// Seal makes a sealed batch durable, in one fsync with whatever else is queued. b.Consumes names the records whose
// readings the batch contains, and those must be durable already. fresh is the number of its other readings, which are
// in no record yet. done is called as for Append.
func (s *Spool) Seal(b *Sealed, fresh int, done func(error)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.usable(); err != nil {
		return err
	}

	switch {
	case s.state.Epoch == 0 || b.Epoch != s.state.Epoch || b.Seq != s.state.NextSeq:
		return fmt.Errorf("spool: batch (epoch %d, seq %d) is not the next: epoch %d, seq %d",
			b.Epoch, b.Seq, s.state.Epoch, s.state.NextSeq)
	case s.bytes()+int64(len(b.Body))+s.reserveBytes() > s.cfg.QuotaBytes:
		return ErrFull
	case s.anyConsumed(b.Consumes):
		return ErrGone
	}

	s.state.NextSeq++
	b.number = s.nextNumber
	b.size = len(b.Body)
	b.sealedAs = wire.Name{Epoch: b.Epoch, Seq: b.Seq}
	s.waiting = append(s.waiting, b)
	s.stats.UnsealedReadings -= min(uint64(b.Readings-fresh), s.stats.UnsealedReadings)
	s.stats.WaitingReadings += b.neverAcked()
	s.stats.Again += uint64(b.Readings) - b.neverAcked()

	rec := s.attachPositions(record{kind: kindSealed, readings: uint32(fresh), content: wire.AppendRecord(nil, b)}, b.Positions)
	rec = s.attachReceipts(rec, b.Receipts)
	s.enqueue(rec, func(seg *segment, end int64) {
		b.offset = end - int64(b.size)
		seg.sealed++
	}, done)

	// Consume the records before the fsync, so that no other batch and no policy takes them. That is safe, because a
	// checkpoint that says so is written after this record, and a segment is freed only after its checkpoint.
	for _, r := range b.Consumes {
		s.consume(r)
	}
	s.trim()
	return nil
}

func (s *Spool) anyConsumed(rs Ranges) bool {
	for _, r := range rs {
		for n := r.From; n <= r.To; n++ {
			if n < s.segments[0].first || s.consumed.Has(n) {
				return true
			}
		}
	}
	return false
}

// Acked releases the batches up to a sequence number, which the core has stored. It returns how many readings were
// acknowledged for the first time.
func (s *Spool) Acked(epoch, seq uint64) (readings int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if epoch != s.state.Epoch || seq >= s.state.NextSeq {
		return 0
	}

	readings = s.releaseUpTo(seq)
	s.noteAcked()
	s.trim()
	return readings
}

// releaseUpTo releases the batches up to a sequence number, and returns their newly acknowledged readings. mu is held.
func (s *Spool) releaseUpTo(seq uint64) (readings int) {
	n := 0
	for n < len(s.waiting) && s.waiting[n].Seq <= seq {
		readings += int(s.waiting[n].neverAcked())
		s.release(s.waiting[n])
		n++
	}

	s.waiting = append(s.waiting[:0:0], s.waiting[n:]...)
	s.state.Applied = max(s.state.Applied, seq)
	return readings
}

// release accounts for an acknowledged batch. The caller removes it from s.waiting.
func (s *Spool) release(b *Sealed) {
	s.stats.WaitingReadings -= min(b.neverAcked(), s.stats.WaitingReadings)
	s.stats.Again -= min(uint64(b.Readings)-b.neverAcked(), s.stats.Again)
	s.stats.AckedReadings += b.neverAcked()
	s.state.Readings += b.neverAcked()
	if seg := s.segmentOf(b.number); seg != nil {
		seg.sealed--
	}
}

// Grant is a new epoch, and what the core already has of this agent.
type Grant struct {
	Epoch, Applied uint64
	Readings       uint64             // how many readings the core has
	Former         int64              // readings that were acknowledged under earlier names, and that the core may lack
	Known          map[wire.Hash]bool // the batches that the core has, by content
	Had            wire.Had           // the batches that the core has, by name

	// Image says that this spool's sequence numbers may belong to other batches in the core, because the spool is a
	// copy or the agent has a new name. Had is then ignored.
	Image bool
}

// Has reports whether the core has a batch already.
func (g *Grant) Has(b *Sealed) bool {
	return g.Known[b.Hash] || (!g.Image && g.Had.Has(b.originalName()))
}

// SetEpoch switches to the epoch that the core has granted. Batches that the core already has are released, and the
// others get sequence numbers from g.Applied+1 on. done is called after the fsync.
func (s *Spool) SetEpoch(g Grant, done func(error)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.usable(); err != nil {
		return err
	}

	kept := make([]*Sealed, 0, len(s.waiting))
	seq := g.Applied
	for _, b := range s.waiting {
		if g.Has(b) {
			s.release(b)
			continue
		}

		seq++
		moved := *b // a batch that is being sent keeps its old ID until the caller fetches Waiting again
		moved.Epoch = g.Epoch
		moved.Seq = seq
		if g.Image {
			moved.sealedAs = wire.Name{Epoch: g.Epoch, Seq: seq}
		}
		kept = append(kept, &moved)
	}

	s.waiting = kept
	s.state.Epoch = g.Epoch
	s.state.Applied = g.Applied
	s.state.NextSeq = seq + 1

	// If the core has fewer readings than it has acknowledged, it was restored from a backup, and the rest must be
	// resent (see kept.go). The count of a copied or renamed spool proves nothing. Former may be negative, which the
	// unsigned addition handles by wrapping around.
	s.state.Lacks = 0
	s.state.Readings += uint64(g.Former)
	if s.state.Readings > g.Readings && !g.Image {
		s.state.Lacks = 1
	} else {
		s.state.Readings = g.Readings
	}

	s.checkpoint(kindEpoch, done)
	return nil
}

// Follow remembers the generation of the cluster that welcomed the agent.
func (s *Spool) Follow(generation uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if generation > s.state.Generation && s.usable() == nil {
		s.state.Generation = generation
		s.checkpoint(kindCheckpoint, nil)
	}
}

// SetInstall gives the directory a new identity after a conflict. The core then grants a new epoch.
func (s *Spool) SetInstall(id [16]byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.writeInstall(id, s.state.Account)
}

// SetAccount notes under which name the core counts what this spool sends from now on.
func (s *Spool) SetAccount(a Account) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if a == s.state.Account {
		return nil
	}
	return s.writeInstall(s.state.Install, a)
}

// State returns the agent's progress with the core.
func (s *Spool) State() State {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state
}

// Waiting returns the sealed batches that are not acknowledged, oldest first.
func (s *Spool) Waiting() []*Sealed {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]*Sealed(nil), s.waiting...)
}

// Stats returns counts and sizes.
func (s *Spool) Stats() Stats {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := s.stats
	st.Bytes = s.bytes()
	st.Kept = s.keptBytes()
	st.Dropped = maps.Clone(s.stats.Dropped)
	return st
}

// Space returns a channel that is closed when it is worth trying again after ErrFull.
func (s *Spool) Space() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.space
}

// OldestUnsealed returns a lower bound of the event times that are durable and
// in no sealed batch, and false when there are none.
func (s *Spool) OldestUnsealed() (minTime int64, some bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, seg := range s.segments {
		if seg.data > 0 && (!some || seg.minTime < minTime) {
			minTime = seg.minTime
			some = true
		}
	}
	return minTime, some
}

// NextNumber returns the number that the next record will get. All existing records have lower numbers.
func (s *Spool) NextNumber() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.nextNumber
}

// Err returns why the spool failed, or nil.
func (s *Spool) Err() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.failed
}

func (s *Spool) usable() error {
	if s.closed {
		return errClosed
	}
	return s.failed
}
