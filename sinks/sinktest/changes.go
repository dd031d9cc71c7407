package sinktest

import (
	"fmt"
	"slices"
	"time"

	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/sinks"
)

// countsRows reports whether a target has Count, which means that the sink is a database.
func countsRows(t Target) bool { return t.Count != nil }

// changedRetention checks that rows are stored after each change of the retention. One retention ends after 2038, and
// one exceeds Cassandra's limit of 20 years.
func changedRetention(s *session) {
	const year = 365 * 24 * time.Hour
	t := s.prepareLoadTable()
	var all []change

	for i, retention := range []time.Duration{19 * year, 100 * year, 18 * year} {
		t.Retention = retention
		index := uint64(i + 1)
		all = append(all, change{id: byte(i), revision: 1})
		s.prepare(t)
		s.write(index, batch(t, index, all[i]))
		s.rowsAre(t, expectAll(all...))
	}
}

// forgetAfterTypeChanges checks that forgetting a device reaches all versions of a table. It writes one row each for
// routes 0 and 1 before a type change, after it, and after it is undone.
func forgetAfterTypeChanges(s *session) {
	var t sinks.Table
	for i, kind := range []column.Kind{column.BigInt, column.String, column.BigInt} {
		t = loadTable("route_load")
		t.Schema.Fields = append(slices.Clip(t.Schema.Fields), field("extra", kind))
		index := uint64(i + 1)
		s.prepare(t)
		s.write(index, batch(t, index, change{id: byte(4 * i), revision: 1}, change{id: byte(4*i + 1), revision: 1}))
	}
	s.countIs(t, 6)

	s.write(4, batch(t, 4, change{id: 9, revision: 2, deleted: true})) // the cluster knows only this row of route 1
	s.write(5, batch(t, 5, change{id: 13, revision: 1}))               // route 1 reports again after the forget

	s.do(func() error {
		key := map[string]string{"route": "route-1"}
		if p, ok := s.Sink.(sinks.Purger); ok {
			return p.Purge(s.ctx, sinks.Purge{Table: t.Name, UpTo: 4, Key: key})
		}
		if e, ok := s.Sink.(sinks.Eraser); ok {
			return e.Erase([]sinks.Tombstone{{Index: 4, Tables: []engine.Selector{{Name: t.Name, Key: key}}}})
		}
		return nil
	})
	s.countIs(t, 4)
}

// forgetAlerts checks that a purge deletes the states and the history of a device's alerts, and nothing else.
func forgetAlerts(s *session) {
	p, ok := s.Sink.(sinks.Purger)
	if !ok {
		return
	}

	// onBus returns a transition of the alert id for the bus a1.
	onBus := func(id string, seq uint64, from, to alert.State) alert.Transition {
		t := transition("a1", seq, from, to)
		t.ID = id
		return t
	}
	otherRule := onBus("other", 1, alert.Inactive, alert.Firing)
	otherRule.Rule = "OfAnotherStream"
	past := onBus("past", 1, alert.Inactive, alert.Firing)
	past.Historical = true
	past.At -= (72 * time.Hour).Microseconds()
	device := engine.Selector{Name: past.Group + "/" + past.Rule, Key: map[string]string{"bus_id": "läuft a1"}}
	purge := func() error {
		return p.Purge(s.ctx, sinks.Purge{Table: sinks.Alerts, UpTo: 2, Before: timeOf(2), Rules: []engine.Selector{device}})
	}

	s.prepare()
	s.do(purge) // there are no alerts yet
	s.write(1, alertBatch(1, onBus("ends", 1, alert.Inactive, alert.Firing), onBus("again", 1, alert.Inactive, alert.Firing),
		past, otherRule, transition("a12", 1, alert.Inactive, alert.Firing)))
	s.write(2, alertBatch(2, onBus("ends", 2, alert.Firing, alert.Resolved), onBus("again", 2, alert.Firing, alert.Resolved)))
	s.write(3, alertBatch(3, onBus("again", 3, alert.Inactive, alert.Firing))) // after the forget
	s.do(purge)
	want := map[string]Alert{"other": stored("a1", 1, alert.Firing), "a12": stored("a12", 1, alert.Firing),
		"again": stored("a1", 3, alert.Firing)}
	s.alertsAre(want)

	// A deletion hides no later write, and may be repeated.
	s.write(4, alertBatch(4, onBus("ends", 3, alert.Inactive, alert.Pending)))
	s.do(purge)
	want["ends"] = stored("a1", 3, alert.Pending)
	s.alertsAre(want)
	if s.target.Transitions == nil {
		return
	}
	s.do(func() error {
		got, err := s.target.Transitions()
		slices.Sort(got)
		if want := []string{"a12", "again", "ends", "other"}; err == nil && !slices.Equal(got, want) {
			err = fmt.Errorf("the history has transitions of %q, want %q", got, want)
		}
		return err
	})
}

// forgetAfterRestore checks that a purge finds the rows of a lost log by their time. The rows are from entry 50 of a
// log that was then restored to entry 10.
func forgetAfterRestore(s *session) {
	p, ok := s.Sink.(sinks.Purger)
	if !ok {
		return
	}

	t := s.prepareLoadTable()
	lost := change{id: 1, revision: 1}
	other := change{id: 2, revision: 1}
	later := change{id: 5, revision: 1}

	s.write(50, batch(t, 50, lost, other))
	again := batch(t, 12, later)
	again.Time = timeOf(62)
	s.write(12, again)

	s.do(func() error {
		key := map[string]string{"route": "route-1"}
		return p.Purge(s.ctx, sinks.Purge{Table: t.Name, UpTo: 11, Before: timeOf(61), Key: key})
	})
	s.rowsAre(t, expectAll(other, later))
}

// reset checks that the old rows are removed when a table of current values starts empty. A sink does that either as a
// sinks.Purger or as a sinks.Mirror.
func reset(s *session) {
	t := loadTable("route_now")
	t.Key = t.Entity
	kept := change{id: 1, revision: 1}
	added := change{id: 2, revision: 1}
	keep := map[engine.RowID]bool{rowID(kept.id): true}

	mirror := func(began string) error {
		m, ok := s.Sink.(sinks.Mirror)
		if !ok {
			return nil
		}
		return m.Mirror(map[string]string{t.Name: began}, func(string) (map[engine.RowID]bool, bool) {
			return map[engine.RowID]bool{rowID(kept.id): true, rowID(added.id): true}, true
		})
	}

	s.prepare(t)
	s.do(func() error { return mirror("first") })
	before := []change{kept}
	for id := byte(3); id < 255; id++ { // more than one page of a scan
		before = append(before, change{id: id, revision: 1})
	}
	s.write(2, batch(t, 1, before...), batch(t, 2, added))

	s.do(func() error {
		if p, ok := s.Sink.(sinks.Purger); ok {
			return p.Purge(s.ctx, sinks.Purge{Table: t.Name, UpTo: 1, Keep: keep})
		}
		return mirror("second")
	})
	s.rowsAre(t, expectAll(kept, added))
}

// countIs checks the number of rows in all versions of a table.
func (s *session) countIs(t sinks.Table, want int) {
	s.do(func() error {
		got, err := s.target.Count(t)
		if err == nil && got != want {
			err = fmt.Errorf("all versions of %s have %d rows, want %d", t.Name, got, want)
		}
		return err
	})
}
