package history

import (
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/text"
	"signalbox/raftstore/atomicfile"
)

// Forgotten is whose readings are removed: those of a stream up to an entry in which each of the columns has this value.
type Forgotten struct {
	Stream string            `json:"stream"`
	Key    map[string]string `json:"key"`
	UpTo   uint64            `json:"up_to"`
}

// forgottenFile remembers them: a file that comes from another node, or from a backup, may still have their readings.
const forgottenFile = "forgotten.json"

// readForgotten tolerates damage: the state machine repeats its tombstones when it restores a snapshot.
func (s *Store) readForgotten() {
	b, err := os.ReadFile(s.path(forgottenFile))
	if err == nil {
		err = json.Unmarshal(b, &s.forgotten)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.forgotten = nil
		s.notice("%s is damaged and will be rebuilt from the replicated state: %v", s.path(forgottenFile), err)
		s.unlink(s.path(forgottenFile))
	}
	s.forgotten = slices.DeleteFunc(s.forgotten, func(f Forgotten) bool { return len(f.Key) == 0 }) // it would match all
}

func (s *Store) writeForgotten() error {
	b, err := json.Marshal(s.forgotten)
	if err != nil {
		return err
	}
	return atomicfile.Write(s.path(forgottenFile), b, 0o600)
}

// Forget removes readings. Nobody gets them from now on; they leave the disk with the next Sweep.
func (s *Store) Forget(f Forgotten) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if slices.ContainsFunc(s.forgotten, func(o Forgotten) bool { return o.Stream == f.Stream && o.UpTo >= f.UpTo && maps.Equal(o.Key, f.Key) }) {
		return nil // the log is applied again
	}
	s.forgotten = append(slices.Clip(s.forgotten), f)
	s.cut()
	return s.writeForgotten()
}

// keep lists the rows that are not forgotten, nil = all.
func keep(list []Forgotten, index uint64, b *column.Batch) (rows []int32) {
	var gone []bool // by row
	for _, f := range list {
		if index > f.UpTo || !strings.EqualFold(f.Stream, b.Schema.Name) {
			continue
		}
		var cols []*column.Column
		var values []string
		for name, value := range f.Key { // unordered: all have to be equal
			if i := slices.IndexFunc(b.Schema.Fields, func(x column.Field) bool { return strings.EqualFold(x.Name, name) }); i >= 0 && b.Cols[i] != nil {
				cols, values = append(cols, b.Cols[i]), append(values, value)
			}
		}
		if len(cols) < len(f.Key) {
			continue
		}
		for i := range b.Len {
			all := true
			for j, c := range cols {
				all = all && !c.IsNull(i) && text.Of(c.Type, c.Datum(i)) == values[j]
			}
			if all && gone == nil {
				gone = make([]bool, b.Len)
			}
			if all {
				gone[i] = true
			}
		}
	}
	if gone == nil {
		return nil
	}
	rows = make([]int32, 0, b.Len)
	for i, x := range gone {
		if !x {
			rows = append(rows, int32(i))
		}
	}
	return rows
}

// concerning lists the tombstones that may match readings of a block.
func concerning(list []Forgotten, h *head) (out []Forgotten) {
	for _, f := range list {
		if h.first <= f.UpTo && h.has(f.Stream) {
			out = append(out, f)
		}
	}
	return out
}

// tombstones are those that concern a block and were not applied to its file yet.
func (v *View) tombstones(x *blockRef) []Forgotten {
	list := v.forgotten
	if x.segment != nil {
		list = list[min(len(list), int(x.segment.applied.Load())):]
	}
	return concerning(list, &x.head)
}

// withKeys also asks for the columns that say whose a reading is.
func (a Ask) withKeys(list []Forgotten) *Ask {
	for _, f := range list {
		for name := range f.Key { // unordered: it is a set
			if a.Columns != nil && !slices.Contains(a.Columns, name) {
				a.Columns = append(slices.Clip(a.Columns), name)
			}
		}
	}
	return &a
}

// appendSurvivors appends each run of the rows that are not forgotten as a batch of its own. That way they keep their
// positions, from which row ids derive.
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
		run.Rows, run.First = x.Rows.Pick(left[:n]), x.First+int(left[0])
		to, left = append(to, run), left[n:]
	}
	return to
}

func (h *head) has(stream string) bool {
	return slices.ContainsFunc(h.streams, func(x Span) bool { return strings.EqualFold(x.Stream, stream) })
}

func readings(list []Span) (n int) {
	for _, x := range list {
		n += x.Readings
	}
	return n
}
