package job

import (
	"signalbox/core/history"
	"signalbox/engine"
)

// At feature levels 2 and 3, no job exists while a node computes, and the set has a single tail that belongs to no job.
// This file implements that tail, and its behaviour must not change.

// Mark starts the tail of feature levels 2 and 3, in place of any earlier one.
func (s *Set) Mark(mark []byte) { s.marked = &Tail{mark: string(mark)} }

// Unmark drops the tail that Mark started. It is called when feature.RecomputeJobs takes effect.
func (s *Set) Unmark() { s.marked = nil }

// recordMarked adds an entry to the tail that Mark started, and empties that tail if it grows too large.
func (s *Set) recordMarked(in *engine.Input, frames [][]byte) {
	t := s.marked
	if t == nil || t.over {
		return
	}
	t.add(in, frames, 0)
	if t.entries.DiskBytes() > maxTailBytes {
		t.over = true
		t.entries = history.Tail{}
	}
}

// takeMarked removes and returns the tail that was started with this mark. It returns nil if that tail was replaced or
// grew too large.
func (s *Set) takeMarked(mark []byte) *Tail {
	t := s.marked
	if t == nil || t.mark != string(mark) || t.over {
		return nil
	}
	s.marked = nil
	return t
}

// committing returns the job that an admitted pass c belongs to. At feature level 3 that is a new job, which may
// replace a forget.
func (s *Set) committing(e Entry, c *Job) *Job {
	if !c.Legacy() {
		return s.find(c.ID)
	}

	s.end(s.find(c.ID))
	c.Index = e.Index
	c.fromLevel3()
	s.jobs = append(s.jobs, c)
	return c
}

// Proposed returns a copy of the job of a log item, which may be the zero Job, with all its derived fields.
func (j Job) Proposed() *Job {
	if j.Legacy() {
		j.fromLevel3()
	}
	return &j
}

// fromLevel3 derives the fields that a job of feature level 3 does not store.
func (j *Job) fromLevel3() {
	j.ID = j.Index
	j.Changed = true
	j.Sorted = engine.Never()
	if j.Ordered != 0 {
		j.Sorted = engine.Period{}
	}

	switch {
	case len(j.Tables) == 0:
		j.Request.Cause = Forget
	case j.RowsOnly:
		j.Request.Cause = Refresh
	}
}
