package sourcetest

import (
	"slices"
	"time"

	"signalbox/edge/source"
	"signalbox/internal/routine"
)

// await polls until ok is true. what describes the condition, for the error after a timeout.
func (s *harness) await(what string, ok func() bool) {
	for s.err == nil && !ok() {
		if !routine.Pause(s.ctx, 5*time.Millisecond) {
			s.fail("waited in vain until %s; status %+v, progress %+v", what, s.src.Status(), source.ProgressOf(s.src))
		}
	}
}

// awaitCaughtUp waits until every part is caught up to the time of this call.
func (s *harness) awaitCaughtUp() {
	since := time.Now()
	s.await("all parts are caught up", func() bool {
		return !slices.ContainsFunc(source.ProgressOf(s.src), func(p source.Progress) bool {
			return p.State != source.CaughtUp || (!p.Time.IsZero() && p.Time.Before(since))
		})
	})
}

func (s *harness) awaitDisconnected() {
	s.await("the source is disconnected", func() bool {
		return slices.ContainsFunc(source.ProgressOf(s.src), disconnected)
	})
}

func disconnected(p source.Progress) bool { return p.State == source.Disconnected }

// checkIdle leaves messages in the queue, in one of possibly several partitions. The source must be behind until they
// are taken.
func checkIdle(s *harness) {
	s.open()
	s.send(numbered(0, 20)...)
	s.await("the source is behind", func() bool {
		return slices.ContainsFunc(source.ProgressOf(s.src), func(p source.Progress) bool {
			return p.State == source.Behind && p.Lag > 0
		})
	})
	s.finish()
	s.awaitCaughtUp()
}

// checkBacklog checks that every progress report holds the watermark back for a part that still has messages to
// deliver.
func checkBacklog(s *harness) {
	n := 2400 // more than one fetch or prefetch
	if s.Slow {
		n = 300
	}
	s.deliver(numbered(0, n)...)
	s.open()

	var reports [][]source.Progress
	last := map[string]int{} // by part, how many reports came before its last message
	s.await("the backlog is read", func() bool {
		reports = append(reports, source.ProgressOf(s.src))
		msgs := s.src.Take(nil, 500, 1<<20)
		for _, m := range msgs {
			last[m.Part] = len(reports)
		}
		s.keep(msgs)
		return !s.missing()
	})

	for part, n := range last {
		holds := func(p source.Progress) bool { return disconnected(p) || (p.Part == part && p.State == source.Behind) }
		for _, report := range reports[:n] {
			if !slices.ContainsFunc(report, holds) {
				s.fail("part %q had more messages after the report %+v", part, report)
			}
		}
	}
	s.awaitCaughtUp()
}
