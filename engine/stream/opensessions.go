package stream

// Complete mode is the only one that shows a session while it lasts, and it emits all sessions whenever one changes.
// This file lets alert rules tell which of those rows are news.

// OpenSession describes a session that the last entry has emitted in complete mode.
type OpenSession struct {
	End int64
	// Changed says that the entry has added rows to the session. Newest is then the latest time among them.
	Changed bool
	Newest  int64
}

// OpenSession returns the session behind a row of the last entry. found is false for any other row.
func (p *Pipeline) OpenSession(id RowID) (s OpenSession, found bool) {
	s, found = p.openSessions[id]
	return s, found
}

// noteAdded records that a row with the given time has joined the session in slot, into which it merges the others.
func (o *sessionOp) noteAdded(slot int32, merged []session, at int64) {
	if o.newestAdded == nil {
		o.newestAdded = map[int32]int64{}
	}

	for _, s := range merged {
		if newest, found := o.newestAdded[s.slot]; found {
			at = max(at, newest)
			delete(o.newestAdded, s.slot)
		}
	}
	o.newestAdded[slot] = at
}

// noteEmitted records the session behind a row.
func (o *sessionOp) noteEmitted(id RowID, s *session) {
	if o.p.openSessions == nil {
		o.p.openSessions = map[RowID]OpenSession{}
	}

	newest, changed := o.newestAdded[s.slot]
	o.p.openSessions[id] = OpenSession{End: s.End, Changed: changed, Newest: newest}
}
