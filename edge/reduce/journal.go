package reduce

import (
	"errors"
	"fmt"
	"slices"
	"sort"
	"sync"

	"signalbox/edge/spool"
)

const segmentFormat = "%016x.samples"

// segment is one file of the journal.
type segment struct {
	first uint64 // the number of its first entry
	size  int64
}

func (s segment) name() string { return fmt.Sprintf(segmentFormat, s.first) }

// journal stores the entries on disk. One goroutine appends, and another one reads and trims.
//
// An entry passes through three states, which journalEnd tracks. It is written by append, synced by an fsync, and
// confirmed when the worker may process it. Only a tentative entry has to wait for its confirmation; see
// Entry.Tentative.
//
// Only the last segment can have unsynced or unconfirmed entries, and only the last entry can be unconfirmed. The
// newest confirmed entry is never trimmed, so numbers and counts continue after a restart.
type journal struct {
	fs           spool.FS
	segmentBytes int64
	beforeRotate func() error

	// receipts belongs to the goroutine that appends. The last segment has all of them.
	receipts spool.ReceiptLog

	writing sync.Mutex // held during I/O on file
	file    spool.File // the last segment, or nil if there is none

	mu       sync.Mutex // guards segments and end
	segments []segment
	end      journalEnd
}

// journalEnd has the numbers of the last entries in each state.
type journalEnd struct {
	written, synced, confirmed uint64
	provisional                uint64 // no later entry has provisional times
	samples                    uint64 // the number of samples in all entries that were ever written
}

// open finds the segments and repairs the last one. It cuts off a torn write. It also cuts off a tentative last entry
// whose number is above confirmed, because the readings that came with it never reached the spool. It returns the
// entries of the last segment.
func (j *journal) open(confirmed uint64) (recent []*Entry, err error) {
	names, err := j.fs.List()
	if err != nil {
		return nil, err
	}

	for _, name := range names {
		var s segment
		if _, err := fmt.Sscanf(name, segmentFormat, &s.first); err != nil {
			continue
		}
		err := withFile(j.fs, name, func(f spool.File) (err error) {
			s.size, err = f.Size()
			return err
		})
		if err != nil {
			return nil, err
		}
		j.segments = append(j.segments, s)
	}

	for len(recent) == 0 && len(j.segments) > 0 && err == nil {
		recent, err = j.repairLast(confirmed)
	}
	for _, e := range recent {
		j.receipts.Add(e.Receipts)
	}
	if n := len(recent); n > 0 {
		j.resume(recent[n-1].Number, recent[n-1].before+uint64(recent[n-1].Samples))
	}
	return recent, err
}

// repairLast truncates the last segment as open describes, and opens it for writing. It removes the segment if no entry
// is left.
func (j *journal) repairLast(confirmed uint64) (entries []*Entry, err error) {
	last := &j.segments[len(j.segments)-1]
	b, err := readFile(j.fs, last.name())
	if err != nil {
		return nil, err
	}

	size := 0
	withoutLast := 0
	for e, n := nextEntry(b); e != nil; e, n = nextEntry(b[size:]) {
		entries = append(entries, e)
		withoutLast = size
		size += n
	}

	if n := len(entries) - 1; n >= 0 && entries[n].Tentative && entries[n].Number > confirmed {
		entries = entries[:n]
		size = withoutLast
	}
	if len(entries) == 0 {
		j.segments = j.segments[:len(j.segments)-1]
		return nil, errors.Join(j.fs.Remove(last.name()), j.fs.SyncDir())
	}

	last.size = int64(size)
	if j.file, err = j.fs.Open(last.name()); err != nil {
		return nil, err
	}
	return entries, errors.Join(j.file.Truncate(last.size), j.file.Sync())
}

// resume makes a journal that was just opened continue after an entry, even if that is lost.
func (j *journal) resume(number, samples uint64) {
	n := max(j.end.written, number)
	j.end = journalEnd{written: n, synced: n, confirmed: n, provisional: n, samples: max(j.end.samples, samples)}
}

// append writes an entry, without a sync. After an error it may be called again.
func (j *journal) append(e *Entry) error {
	last, end := j.tail()
	if j.file == nil || last.size >= j.segmentBytes {
		last = segment{first: e.Number}
		if err := j.rotate(last); err != nil {
			return err
		}
	}

	e.before = end.samples
	stored := *e
	if last.size == 0 {
		stored.Receipts = append(j.receipts.All(), e.Receipts...)
	}
	stored.Receipts = j.receipts.Newest(stored.Receipts)

	b := frame(&stored)
	if _, err := j.file.WriteAt(b, last.size); err != nil {
		return err
	}
	j.receipts.Add(e.Receipts)

	j.mu.Lock()
	defer j.mu.Unlock()
	j.segments[len(j.segments)-1].size += int64(len(b))
	j.end.written = e.Number
	j.end.samples += uint64(e.Samples)
	if e.provisional() {
		j.end.provisional = e.Number
	}
	return nil
}

// rotate syncs the last segment, and begins a new one.
func (j *journal) rotate(next segment) error {
	if err := errors.Join(j.sync(next.first-1), j.beforeRotate()); err != nil {
		return err
	}

	f, err := j.fs.Create(next.name())
	if err != nil {
		return err
	}
	if err := j.fs.SyncDir(); err != nil {
		return errors.Join(err, f.Close())
	}

	j.replaceFile(f)
	j.mu.Lock()
	defer j.mu.Unlock()
	j.segments = append(j.segments, next)
	return nil
}

func (j *journal) replaceFile(f spool.File) {
	j.writing.Lock()
	defer j.writing.Unlock()
	if j.file != nil {
		j.file.Close() // the error does not matter, because every acknowledged entry has been synced
	}
	j.file = f
}

// sync makes the entries up to a number durable. An error is final, because a second fsync could succeed and hide the
// loss.
func (j *journal) sync(number uint64) error {
	if _, end := j.tail(); number <= end.synced {
		return nil
	}

	j.writing.Lock()
	defer j.writing.Unlock()
	_, end := j.tail()
	if err := j.file.Sync(); err != nil {
		return fmt.Errorf("%w: samples: %v: stop, check the disk, start again", spool.ErrFailed, err)
	}

	j.mu.Lock()
	defer j.mu.Unlock()
	j.end.synced = end.written
	return nil
}

func (j *journal) confirm(number uint64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.end.confirmed = max(j.end.confirmed, number)
}

// tail returns the last segment, which is zero if there is none, and the end of the journal.
func (j *journal) tail() (last segment, end journalEnd) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if n := len(j.segments); n > 0 {
		last = j.segments[n-1]
	}
	return last, j.end
}

// bytes returns the size of the journal, and how much of it trim(number) would free.
func (j *journal) bytes(number uint64) (all, done int64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for i, s := range j.segments {
		all += s.size
		if j.ended(i, number) {
			done += s.size
		}
	}
	return all, done
}

// ended reports whether segment i may be removed once the entries up to a number are not needed. That is so if the next
// segment begins no later than the first needed entry, and no later than the newest confirmed one. The caller must hold
// mu.
func (j *journal) ended(i int, number uint64) bool {
	return i+1 < len(j.segments) && j.segments[i+1].first <= min(number+1, j.end.confirmed)
}

// excess returns the number of the last entry that must be dropped for the journal to fit into limit bytes, or 0 if
// none can or need be.
func (j *journal) excess(limit int64) (last uint64) {
	size, _ := j.bytes(0)
	j.mu.Lock()
	defer j.mu.Unlock()
	for i := 0; size > limit && j.ended(i, j.end.confirmed); i++ {
		size -= j.segments[i].size
		last = j.segments[i+1].first - 1
	}
	return last
}

// trim removes the segments that hold no entry after a number.
func (j *journal) trim(number uint64) error {
	j.mu.Lock()
	n := 0
	for j.ended(n, number) {
		n++
	}
	old := slices.Clone(j.segments[:n])
	confirmed := j.end.confirmed
	j.segments = j.segments[n:]
	j.mu.Unlock()

	// Sync first, so that the entry which must survive is durable before older ones are removed.
	err := j.sync(confirmed)
	for i := 0; i < n && err == nil; i++ {
		err = j.fs.Remove(old[i].name())
	}
	return err
}

// cursor reads a journal in order. The zero value can begin at any entry.
type cursor struct {
	read   segment // the current segment; its size is the number of bytes read so far
	unread []byte  // read from the file, but not parsed yet
	entry  *Entry  // the last entry that was parsed
}

// after returns the first entry after a number, or nil if there is none or it is not confirmed. The number must not
// decrease between calls.
func (c *cursor) after(j *journal, number uint64) (*Entry, error) {
	for c.entry == nil || c.entry.Number <= number {
		if len(c.unread) == 0 {
			if more, err := c.fill(j, number); !more || err != nil {
				return nil, err
			}
		}
		var size int
		c.entry, size = nextEntry(c.unread)
		c.unread = c.unread[size:]
	}

	if _, end := j.tail(); c.entry.Number > end.confirmed {
		return nil, nil
	}
	return c.entry, nil
}

// fill reads the next bytes that may hold entries after a number: the rest of the current segment, or a later one. more
// is false if there are none.
func (c *cursor) fill(j *journal, number uint64) (more bool, err error) {
	j.mu.Lock()
	// Skip the segments before the current one, the current one unless it has grown, and those that are not needed.
	i := sort.Search(len(j.segments), func(i int) bool {
		s := j.segments[i]
		return s.first >= c.read.first && s != c.read && !j.ended(i, number)
	})
	if i == len(j.segments) {
		j.mu.Unlock()
		return false, nil
	}
	s := j.segments[i]
	from := int64(0)
	j.mu.Unlock()

	if s.first == c.read.first {
		from = c.read.size
	}
	c.read = s
	c.unread = make([]byte, s.size-from)
	return true, withFile(j.fs, s.name(), func(f spool.File) error { return readAt(f, c.unread, from) })
}

func withFile(fs spool.FS, name string, use func(spool.File) error) error {
	f, err := fs.Open(name)
	if err != nil {
		return err
	}
	return errors.Join(use(f), f.Close())
}

func readAt(f spool.File, b []byte, offset int64) (err error) {
	if len(b) > 0 {
		_, err = f.ReadAt(b, offset)
	}
	return err
}

func readFile(fs spool.FS, name string) (b []byte, err error) {
	err = withFile(fs, name, func(f spool.File) error {
		size, err := f.Size()
		b = make([]byte, size)
		return errors.Join(err, readAt(f, b, 0))
	})
	return b, err
}
