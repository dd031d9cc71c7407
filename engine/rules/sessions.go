package rules

import (
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/stream"
)

// openSessions has the session behind each result row of a rule, if its table shows sessions while they last. Such a
// table emits all its rows whenever one changes, and replaces the row of a session that grows.
type openSessions []stream.OpenSession

// findOpenSessions returns nil if the rows are not those of open sessions.
func findOpenSessions(from Relation, in *input, origins []int32) (list openSessions) {
	table := from.Pipeline()
	if table == nil || in.IDs == nil || in.repaired {
		return nil
	}

	for _, origin := range origins {
		session, found := table.OpenSession(in.IDs[origin])
		if !found {
			return nil
		}
		list = append(list, session)
	}
	return list
}

// dates returns alert.Observation.Date: a row counts as of the reading that changed it. Readings are current from the
// time oldest on.
func (list openSessions) dates(oldest int64) func(int, int64) alert.WindowDate {
	return func(i int, _ int64) alert.WindowDate {
		s := list[i]
		return alert.WindowDate{At: s.Newest, End: s.End, Open: s.End > oldest, Ignored: !s.Changed}
	}
}

// dropReplaced removes the deleted rows of the alerts for which a session has changed. A session that has grown must
// not end its alert.
func (list openSessions) dropReplaced(deleted []deletedRows, rows *column.Batch, by []string) {
	changed := map[string]bool{}
	for i, s := range list {
		if s.Changed {
			changed[keyOf(rows, by, i)] = true
		}
	}

	for i := range deleted {
		d := &deleted[i]
		var kept []int32
		for row := range d.rows.Len {
			if !changed[keyOf(d.rows, by, row)] {
				kept = append(kept, int32(row))
			}
		}

		d.rows = d.rows.Pick(kept)
		if window := d.how.Windows; window != nil {
			d.how.Windows = func(row int) uint64 { return window(int(kept[row])) }
		}
	}
}
