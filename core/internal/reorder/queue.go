package reorder

import (
	"bufio"
	"cmp"
	"container/heap"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"slices"

	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/codec"
)

// runBytes is about how much memory the readings take that are sorted and written together.
const runBytes = 16 << 20

type reading struct {
	time     int64
	arrival  uint64 // breaks ties
	stream   string
	origin   engine.Origin
	position int // in the batch of its origin
	cells    []byte
	rest     *bufio.Reader // the readings after it in its run; nil = it was never on disk
}

// Fields implements wire.Record.
func (x *reading) Fields(f *wire.Fields) {
	f.Int(&x.time)
	wire.Uint(f, &x.arrival, &x.origin.Epoch, &x.origin.Seq)
	wire.Uint(f, &x.position)
	f.String(&x.stream, &x.origin.Agent)
	f.Rest(&x.cells)
}

func compare(a, b *reading) int {
	return cmp.Or(cmp.Compare(a.time, b.time), cmp.Compare(a.arrival, b.arrival))
}

// queue gives readings in order of time. It merges those in memory with sorted runs in a file.
type queue struct {
	dir   string
	first readingHeap // the readings in memory, and the first of each run
	run   []*reading
	bytes int // of run
	file  *os.File
	size  int64 // of file
	err   error
}

func (q *queue) add(x reading) { heap.Push(&q.first, &x) }

// spill adds a reading that may wait on disk. endRun must follow the last.
func (q *queue) spill(x reading) {
	const overhead = 128
	if q.run, q.bytes = append(q.run, &x), q.bytes+len(x.cells)+overhead; q.bytes >= runBytes {
		q.endRun()
	}
}

func (q *queue) endRun() {
	if len(q.run) > 0 && q.err == nil {
		q.fail(q.writeRun())
	}
	q.run, q.bytes = nil, 0
}

func (q *queue) writeRun() (err error) {
	if q.file == nil {
		if q.file, err = os.CreateTemp(q.dir, "reorder-*"); err != nil {
			return err
		}
		_ = os.Remove(q.file.Name()) // so that a crash leaves nothing behind
	}
	slices.SortFunc(q.run, compare)
	var data, record []byte
	for _, x := range q.run {
		record = wire.AppendRecord(record[:0], x)
		data = codec.AppendBytes(data, record)
	}
	if _, err := q.file.Write(data); err != nil {
		return err
	}
	run := io.NewSectionReader(q.file, q.size, int64(len(data)))
	q.size += run.Size()
	return q.next(bufio.NewReader(run))
}

// next adds the next reading of a run.
func (q *queue) next(run *bufio.Reader) error {
	size, err := binary.ReadUvarint(run)
	if errors.Is(err, io.EOF) {
		return nil
	} else if err != nil {
		return err
	}
	record, x := make([]byte, size), reading{rest: run}
	if _, err := io.ReadFull(run, record); err != nil {
		return err
	}
	if err = wire.ReadRecord(record, "reading", &x); err == nil {
		q.add(x)
	}
	return err
}

// until removes the readings up to a time, the oldest first.
func (q *queue) until(time int64) iter.Seq[reading] {
	return func(yield func(reading) bool) {
		for q.err == nil && len(q.first) > 0 && q.first[0].time <= time {
			x := heap.Pop(&q.first).(*reading)
			if x.rest != nil {
				q.fail(q.next(x.rest))
			}
			if !yield(*x) {
				return
			}
		}
	}
}

func (q *queue) fail(err error) {
	if err != nil {
		q.err = fmt.Errorf("sorting delayed readings on disk: %w", err)
	}
}

func (q *queue) close() {
	if q.file != nil {
		_ = q.file.Close()
	}
}

type readingHeap []*reading

func (h readingHeap) Len() int           { return len(h) }
func (h readingHeap) Less(i, j int) bool { return compare(h[i], h[j]) < 0 }
func (h readingHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *readingHeap) Push(x any)        { *h = append(*h, x.(*reading)) }

func (h *readingHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}
