package job

import (
	"slices"
	"strings"

	"signalbox/core/history"
	"signalbox/engine"
	"signalbox/engine/static/keyed"
	"signalbox/internal/errcode"
)

// maxTailBytes limits the size of a tail. A tail has to hold the readings that arrive while the state is uploaded.
const maxTailBytes = 128 << 20

// Tail is the engine's input since a mark in the log. Every node uses it to bring an uploaded state up to date.
type Tail struct {
	// from is the index of the mark's entry. It is 0 until that entry is recorded.
	from uint64
	// logged is the total size of the tail's entries in the log, in bytes.
	logged  int
	entries history.Tail
	// view takes the place of entries in the result of capture.
	view *history.View

	// mark identifies the tail below feature.RecomputeJobs.
	mark string
	// over is set if the tail is unusable, because it grew too large below feature.RecomputeJobs or could not be
	// encoded.
	over bool
}

func (t *Tail) add(in *engine.Input, frames [][]byte, logged int) {
	if t.from == 0 { // the uploaded state already includes the entry of the mark
		t.from = in.Index
		return
	}
	t.entries.Add(in, frames)
	t.logged += logged
}

// Record adds an entry to the tails. logged is its size in the log. A job whose tail is full has to catch up again.
func (s *Set) Record(in *engine.Input, frames [][]byte, logged int) {
	s.recordMarked(in, frames)
	for _, j := range s.jobs {
		if j.tail == nil {
			continue
		}
		j.tail.add(in, frames, logged)
		if max(j.tail.logged, j.tail.entries.Bytes()) > maxTailBytes {
			j.enter(Computing)
		}
	}
}

// RowsChanged adds a change of a static table to the tails of the jobs that read the table. logged is the size of the
// command in the log. The caller must then call Record. A tail cannot hold a whole version, such as a first load, so in
// that case the jobs have to catch up again.
func (s *Set) RowsChanged(table string, v keyed.Version, logged int) {
	isTable := func(name string) bool { return strings.EqualFold(name, table) }
	for _, j := range s.jobs {
		switch {
		case j.tail == nil || v.Checkpoint || !slices.ContainsFunc(j.Reads, isTable):
		case v.IsChange:
			j.tail.entries.TableVersion(table, v)
			j.tail.logged += logged
		default:
			j.enter(Computing)
		}
	}
}

// recordInput adds to the held rows what the Source of a FromStored pass emits, from the entry of the mark on.
func (j *Job) recordInput(changes []engine.Changes) {
	if j.Phase != CatchingUp || !j.FromStored {
		return
	}
	for i := range changes {
		if changes[i].Table == j.Sources[0].Table {
			j.held = AppendPieces(j.held, &changes[i])
		}
	}
}

// InputTail returns the rows that recordInput has collected for an admitted pass. TakeTail releases them.
func (s *Set) InputTail(c *Job) (rows engine.Changes, err error) {
	if j := s.find(c.ID); j != nil && c.FromStored {
		return j.Held(c.Sources[0].Table)
	}
	return rows, nil
}

// TakeTail returns the entries since the mark of an admitted pass, and releases them.
func (s *Set) TakeTail(c *Job, mark []byte) (*history.View, error) {
	var t *Tail
	if c.Legacy() {
		t = s.takeMarked(mark)
	} else if j := s.find(c.ID); j != nil {
		t = j.tail
		j.enter(Computing)
	}

	if t == nil || t.over {
		return nil, errcode.Errorf(errcode.Unavailable,
			"the backfill fell behind the live readings, or another one ran at the same time; try again")
	}
	return t.entries.View(), nil
}

// capture returns a copy of the tail that may be encoded while the tail grows. t may be nil.
func (t *Tail) capture() *Tail {
	if t == nil {
		return nil
	}
	return &Tail{from: t.from, logged: t.logged, view: t.entries.View(), mark: t.mark, over: t.over}
}

// StateUpload, followed by the token of a job, is the name under which that job uploads its state.
const StateUpload = "$state"

// Orphaned reports whether an upload is the state of a job that is no longer catching up.
func (s *Set) Orphaned(upload string) bool {
	token, isState := strings.CutPrefix(upload, StateUpload)
	owns := func(j *Job) bool { return j.Token == token && j.Phase == CatchingUp }
	return isState && token != "" && !slices.ContainsFunc(s.jobs, owns)
}
