package history

import (
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"

	"signalbox/engine"
	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/internal/atomicfile"
)

// Forgotten is a tombstone: a record of which readings are deleted. It matches the readings of Stream, up to the entry
// UpTo, in which each column of Key has the given value.
type Forgotten struct {
	Stream string            `json:"stream"`
	Key    map[string]string `json:"key"`
	UpTo   uint64            `json:"up_to"`

	// From and To limit the tombstone to a range of event time in the column Time, as in engine.Period. With a range,
	// Key may be empty.
	Time string `json:"time,omitempty"`
	From int64  `json:"from,omitempty"`
	To   int64  `json:"to,omitempty"`

	// Replaced limits a tombstone with a range to the readings that the next entry has copies of. It is a result of
	// EncodeRuns.
	Replaced []byte `json:"replaced,omitempty"`
	// runs is Replaced in decoded form. It is set only in the results of tombstonesFor.
	runs runSet
}

func (f Forgotten) ranged() bool { return f.From != 0 || f.To != 0 }

func (f Forgotten) period() engine.Period { return engine.Period{From: f.From, To: f.To} }

// Matching returns the rows of a stored batch that have the key and lie in the range.
func (f Forgotten) Matching(b *engine.StreamBatch) []int32 {
	rows := engine.Selector{Key: f.Key}.Matching(b.Rows)
	if !f.ranged() {
		return rows
	}

	if len(f.Key) == 0 {
		rows = batch.AppendOrdinals(nil, b.Rows.Len)
	}
	return slices.DeleteFunc(rows, func(row int32) bool {
		t, ok := EventTime(b, f.Time, int(row))
		return !ok || !f.period().Holds(t)
	})
}

// EventTime returns the event time (µs) of a stored reading in a stream with this time column. Like the engine, it
// replaces a time that lies too far in the future by the time of receipt. ok is false if the reading has no time.
func EventTime(b *engine.StreamBatch, timeColumn string, row int) (t int64, ok bool) {
	at := ddl.Ordinal(b.Rows.Schema, timeColumn)
	if at < 0 {
		at = b.Rows.Schema.Time
	}
	if at < 0 {
		return 0, false
	}

	c := b.Rows.Cols[at]
	d, ok := ddl.Widen(c.Type, column.Of(column.Timestamp), c.Datum(row))
	if received := column.FloorMicros(b.Received); b.Received != 0 && d.I > latestEvent(received) {
		d.I = received
	}
	return d.I, ok && !d.Null
}

// forgottenFile stores the tombstones. They are kept after a sweep, because a file from another node or from a backup
// may still have their readings.
const forgottenFile = "forgotten.json"

// readForgotten loads the tombstones. It tolerates a damaged file, because the state machine repeats its tombstones
// when it restores a snapshot.
func (s *Store) readForgotten() {
	b, err := os.ReadFile(s.path(forgottenFile))
	if err == nil {
		err = json.Unmarshal(b, &s.forgotten)
	}
	for _, f := range s.forgotten {
		if f.replaces() && err == nil {
			_, err = decodeRuns(f.Replaced)
		}
	}

	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.forgotten = nil
		s.logf(slog.LevelWarn, s.path(forgottenFile),
			"%s is damaged and will be rebuilt from the replicated state: %v", s.path(forgottenFile), err)
		s.unlink(s.path(forgottenFile))
	}

	s.forgotten = slices.DeleteFunc(s.forgotten, func(f Forgotten) bool { return len(f.Key) == 0 && !f.ranged() })
}

func (s *Store) writeForgotten() error {
	b, err := json.Marshal(s.forgotten)
	if err != nil {
		return err
	}
	return atomicfile.Write(s.path(forgottenFile), b, 0o600)
}

// Forget deletes readings. No later view returns them, and the next Sweep removes them from the disk.
func (s *Store) Forget(f Forgotten) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	same := func(o Forgotten) bool {
		if o.replaces() || f.replaces() {
			return o.replaces() == f.replaces() && o.Stream == f.Stream && o.UpTo == f.UpTo
		}
		return o.Stream == f.Stream && maps.Equal(o.Key, f.Key) && o.period() == f.period()
	}
	if slices.ContainsFunc(s.forgotten, func(o Forgotten) bool { return same(o) && o.UpTo >= f.UpTo }) {
		return nil // the log is being replayed
	}

	// Append to a copy, because existing views share the old list.
	s.forgotten = append(slices.Clip(s.forgotten), f)
	s.emptyExpired(s.forgotten)
	s.cut()
	return s.writeForgotten()
}

// forgottenRows reports for each row of a batch whether a tombstone matches it. It returns nil if none does. index is
// the batch's entry. If index is 0, b is a whole group of batches, and the result marks the rows that may be forgotten.
func forgottenRows(list []Forgotten, index uint64, b *engine.StreamBatch) (gone []bool) {
	for _, f := range list {
		if index > f.UpTo || !strings.EqualFold(f.Stream, b.Rows.Schema.Name) {
			continue
		}

		var rows []int32
		if f.replaces() {
			rows = f.runs.matching(b, index != 0)
		} else {
			rows = f.Matching(b)
		}

		for _, row := range rows {
			if gone == nil {
				gone = make([]bool, b.Rows.Len)
			}
			gone[row] = true
		}
	}
	return gone
}

// survivingRows lists the rows of a batch that are not forgotten. It returns nil if all rows survive.
func survivingRows(list []Forgotten, index uint64, b *engine.StreamBatch) (rows []int32) {
	gone := forgottenRows(list, index, b)
	if gone == nil {
		return nil
	}

	rows = make([]int32, 0, len(gone))
	for i, x := range gone {
		if !x {
			rows = append(rows, int32(i))
		}
	}
	return rows
}

// tombstonesFor lists the tombstones that may match readings of the block with this head.
func tombstonesFor(list []Forgotten, h *head) (out []Forgotten) {
	for _, f := range list {
		ask := Ask{Streams: []string{f.Stream}, Time: f.Time, From: f.period().Start(), To: f.period().End() - 1}
		if h.first > f.UpTo || !ask.wants(h) {
			continue
		}
		if f.replaces() && f.runs == nil {
			// This cannot fail: Replaced comes from the log, or readForgotten has checked it.
			f.runs, _ = decodeRuns(f.Replaced)
		}
		out = append(out, f)
	}
	return out
}

// tombstones returns the tombstones that may match readings of a block and have not been applied to its file yet.
func (v *View) tombstones(x *blockRef) []Forgotten {
	list := v.forgotten
	if x.segment != nil {
		list = list[min(len(list), int(x.segment.applied.Load())):]
	}
	return tombstonesFor(list, &x.head)
}

// withKeys returns a copy of a that also asks for the columns that the tombstones need for matching.
func (a Ask) withKeys(list []Forgotten) *Ask {
	for _, f := range list {
		for _, name := range append(slices.Collect(maps.Keys(f.Key)), f.Time) { // unordered: it is a set
			if a.Columns != nil && name != "" && !slices.Contains(a.Columns, name) {
				a.Columns = append(slices.Clip(a.Columns), name)
			}
		}
	}
	return &a
}

// appendSurvivors appends the rows left of x, as returned by survivingRows. Each run of consecutive rows becomes a
// batch of its own, so that the rows keep their positions, from which row IDs derive.
func appendSurvivors(to []engine.StreamBatch, x *engine.StreamBatch, left []int32) []engine.StreamBatch {
	if left == nil {
		return append(to, *x)
	}

	for len(left) > 0 {
		n := 1
		for n < len(left) && left[n] == left[n-1]+1 {
			n++
		}

		run := *x
		run.Rows = x.Rows.Pick(left[:n])
		run.First = x.First + int(left[0])
		to = append(to, run)
		left = left[n:]
	}
	return to
}

func (h *head) has(stream string) bool {
	return slices.ContainsFunc(h.streams, func(x Span) bool { return strings.EqualFold(x.Stream, stream) })
}

func countReadings(list []Span) (n int) {
	for _, x := range list {
		n += x.Readings
	}
	return n
}
