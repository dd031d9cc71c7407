package importer

import (
	"bufio"
	"bytes"
	"cmp"
	"container/heap"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"signalbox/engine/column/codec"
	"signalbox/internal/lists"
)

// runBytes is the size of a run, which is a group of records that is sorted in memory. Merging takes 4 KiB per run.
const runBytes = 16 << 20

// sorter is an external merge sort of records by time. It writes sorted runs to a temporary file, and merges them
// whenever they are read. Records with the same time keep their order.
type sorter struct {
	file *os.File
	size int64 // bytes written to file
	runs []*io.SectionReader

	// data and index hold the run that is being collected. It ends when data reaches limit bytes.
	data  []byte
	index []span
	limit int
}

// span locates a record in sorter.data.
type span struct {
	time     int64
	from, to int32
}

// tempFile creates a temporary file and unlinks it at once, so that a killed import leaves nothing behind.
func tempFile(dir string) (*os.File, error) {
	f, err := os.CreateTemp(dir, "signalbox-import-*")
	if err != nil {
		return nil, fmt.Errorf("%w; choose another folder with --temp-dir", err)
	}
	_ = os.Remove(f.Name())
	return f, nil
}

func (s *sorter) add(time int64, record []byte) error {
	from := len(s.data)
	s.data = codec.AppendBytes(lists.Reserve(s.data, len(record)), record)
	s.index = append(s.index, span{time, int32(from), int32(len(s.data))})
	if len(s.data) >= s.limit {
		return s.endRun()
	}
	return nil
}

// endRun sorts the collected records and appends them to the file as a run. Each record is preceded by the difference
// between its time and the previous one, and by its length.
func (s *sorter) endRun() error {
	if len(s.index) == 0 {
		return nil
	}

	slices.SortFunc(s.index, func(a, b span) int {
		if a.time != b.time {
			return cmp.Compare(a.time, b.time)
		}
		return int(a.from - b.from)
	})

	out := bufio.NewWriterSize(s.file, 256<<10)
	start := s.size
	last := int64(0)
	for _, x := range s.index {
		record := append(binary.AppendVarint(out.AvailableBuffer(), x.time-last), s.data[x.from:x.to]...)
		_, _ = out.Write(record) // Flush returns the error
		s.size += int64(len(record))
		last = x.time
	}

	s.runs = append(s.runs, io.NewSectionReader(s.file, start, s.size-start))
	s.data = s.data[:0]
	s.index = s.index[:0]
	if err := out.Flush(); err != nil {
		return fmt.Errorf("sorting the readings: %w; choose another folder with --temp-dir", err)
	}
	return nil
}

// maxInstantBytes bounds the records of one timestamp, which are compared in memory.
const maxInstantBytes = 256 << 20

// each calls use with the records of each timestamp, oldest first. The records are valid only during the call.
func (s *sorter) each(use func(records [][]byte) error) error {
	if err := s.endRun(); err != nil {
		return err
	}

	var runs runHeap
	for i, section := range s.runs {
		r := &run{number: i, in: bufio.NewReader(io.NewSectionReader(section, 0, section.Size()))}
		if err := r.next(); err != nil {
			return err
		}
		heap.Push(&runs, r)
	}

	var records [][]byte
	var data bytes.Buffer
	for len(runs) > 0 {
		records = records[:0]
		data.Reset()
		for time := runs[0].time; len(runs) > 0 && runs[0].time == time; {
			from := data.Len()
			data.Write(runs[0].record)
			if data.Len() > maxInstantBytes {
				return fmt.Errorf("more than %d MiB of readings have the same timestamp (maxInstantBytes)", maxInstantBytes>>20)
			}
			records = append(records, data.Bytes()[from:])
			if err := runs.advance(); err != nil {
				return err
			}
		}

		if err := use(records); err != nil {
			return err
		}
	}
	return nil
}

// run is a cursor over a sorted run. time and record describe its current record.
type run struct {
	number int
	in     *bufio.Reader
	time   int64
	record []byte
}

func (r *run) next() error {
	delta, err := binary.ReadVarint(r.in)
	if err != nil {
		return err
	}
	size, err := binary.ReadUvarint(r.in)
	if err != nil {
		return err
	}

	r.time += delta
	r.record = slices.Grow(r.record[:0], int(size))[:size]
	_, err = io.ReadFull(r.in, r.record)
	return err
}

// runHeap orders runs by the time of their current record. The earlier run wins a tie, which makes the sort stable.
type runHeap []*run

// advance moves the first run to its next record, and removes the run once it is exhausted.
func (h *runHeap) advance() error {
	err := (*h)[0].next()
	if errors.Is(err, io.EOF) {
		heap.Pop(h)
		return nil
	}
	heap.Fix(h, 0)
	return err
}

func (h runHeap) Len() int      { return len(h) }
func (h runHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *runHeap) Push(x any)   { *h = append(*h, x.(*run)) }

func (h runHeap) Less(i, j int) bool {
	return h[i].time < h[j].time || (h[i].time == h[j].time && h[i].number < h[j].number)
}

func (h *runHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}
