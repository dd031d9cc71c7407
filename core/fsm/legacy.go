package fsm

import (
	"fmt"
	"slices"

	"signalbox/core/fsm/job"
	"signalbox/engine"
)

// A backfill of feature level 2 has no job: the state machine keeps all its rows, and emits a piece with each entry.
// This file is frozen.

// keepLearnt queues the backfilled rows for the sinks, the older ones first.
func (s *state) keepLearnt(p *engine.Plan, older [][]byte) {
	s.backfill = append(slices.Clip(s.backfill), older...)
	for _, c := range p.Learnt() {
		s.backfill = job.AppendPieces(s.backfill, &c)
	}
}

// withBackfill puts the next piece before the changes of an entry, without the rows that were emitted again since.
func (s *state) withBackfill(changes []engine.Changes) []engine.Changes {
	if len(s.backfill) == 0 {
		return changes
	}
	return append(s.nextBackfill(), changes...)
}

func (s *state) nextBackfill() []engine.Changes {
	all, err := job.ReadPiece(s.backfill[0])
	s.backfill = s.backfill[1:]
	if err != nil {
		return s.unreadable(err)
	}
	c := all.Filter(func(i int) bool { return s.engine.Revision(all.Table, all.IDs[i]) <= all.Revisions[i] })
	if now := s.engine.Schema(c.Table); now == nil || !now.SameFields(c.Rows.Schema) || c.Rows.Len == 0 {
		return nil // the table was dropped, or changed again
	}
	return []engine.Changes{c}
}

// unreadable logs and skips a piece that cannot be decoded. The piece belongs to no entry that could be set aside, so
// every restart would fail on it again.
func (s *state) unreadable(err error) []engine.Changes {
	s.host.log.Error(fmt.Sprintf("rows of a table that learnt its past do not reach the databases (log index %d): %v",
		s.index, err), "index", s.index)
	return nil
}
