package sinktest

import (
	"signalbox/engine/alert"
	"signalbox/sinks"
)

// resent is a batch as it is sent again when the sink has reached an entry.
func resent(b sinks.Batch, reached uint64) sinks.Batch {
	b.Resent = true
	b.Time = timeOf(reached)
	return b
}

// resentRows misses the entries 2 to 9, except for a deletion.
func resentRows(s *session) {
	if !sinks.CanResend(s.Sink) {
		return
	}
	t := s.load()
	untouched, live := change{id: 1, revision: 1, n: 1}, change{id: 2, revision: 1, n: 2}
	revised, missed := change{id: 3, revision: 2, n: 4}, change{id: 4, revision: 1, n: 5}
	added := change{id: 5, revision: 1, n: 6}
	s.write(1, batch(t, 1, untouched, change{id: 3, revision: 1, note: "old"}, change{id: 5, revision: 1, note: "old"}))
	s.write(4, batch(t, 4, change{id: 5, revision: 2, deleted: true}))
	s.write(10, batch(t, 10, live))
	gap := []sinks.Batch{resent(batch(t, 3, revised, missed), 10), resent(batch(t, 5, added), 10)}
	for range 2 {
		s.write(10, gap...)
		s.rowsAre(t, expectAll(untouched, live, revised, missed, added))
		s.reopen()
	}
	revised = change{id: 3, revision: 3, n: 7, note: "new"}
	s.write(11, batch(t, 11, revised, change{id: 4, revision: 2, deleted: true}))
	s.do(func() error {
		_ = s.Write(s.ctx, gap, 10) // of a former leader: the sink may refuse it
		return nil
	})
	s.rowsAre(t, expectAll(untouched, live, revised, added))
}

func resentAlerts(s *session) {
	if !sinks.CanResend(s.Sink) {
		return
	}
	s.prepare()
	s.write(5, alertBatch(5, transition("a1", 2, alert.Firing, alert.Resolved)))
	past := resent(alertBatch(1, transition("a1", 1, alert.Inactive, alert.Firing)), 6)
	past.HistoryOnly = true
	s.write(6, past, resent(alertBatch(2, transition("b2", 1, alert.Inactive, alert.Firing)), 6))
	s.alertsAre(map[string]Alert{"a1": stored("a1", 2, alert.Resolved), "b2": stored("b2", 1, alert.Firing)})
}

// resentAfterRestore has a backup at entry 10, a lost entry 50, and a log that goes on at 11.
func resentAfterRestore(s *session) {
	if !sinks.CanResend(s.Sink) {
		return
	}
	t := s.load()
	old, missing := change{id: 1, revision: 1, n: 1}, change{id: 2, revision: 1, n: 2}
	revised := change{id: 1, revision: 2, n: 3}
	s.write(5, batch(t, 5, old))
	s.write(50, batch(t, 50, revised))
	s.reopen()
	backup := resent(batch(t, 5, old, missing), 61)
	backup.BackupTime = timeOf(10)
	s.write(11, backup)
	s.rowsAre(t, expectAll(revised, missing))
}
