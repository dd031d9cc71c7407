package sinktest

import (
	"context"
	"errors"
	"fmt"

	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/sinks"
)

// checks returns the clauses of the contract.
func checks() []Check {
	return []Check{
		{Name: "every type and NULL keeps every digit", Rows: true, steps: everyType},
		{Name: "the same write again changes nothing", Rows: true, steps: repeatedWrite},
		{Name: "an older write changes nothing", Rows: true, steps: olderWrite},
		{Name: "a later revision replaces values and NULLs", Rows: true, steps: revisions},
		{Name: "a deleted row is gone and stays gone", Rows: true, steps: deletes},
		{Name: "a row made anew after deletion shows nothing old", Rows: true, steps: recreatedRow},
		{Name: "several changes of a row in one write", Rows: true, steps: severalChanges},
		{Name: "many tables in one write", Rows: true, steps: manyTables},
		{Name: "restart between write and acknowledgement", Rows: true, steps: restarts},
		{Name: "cursor follows writes only", steps: cursor},
		{Name: "prepare again and with another schema", Rows: true, steps: prepareAgain},
		{Name: "tables follow their definitions", Rows: true, steps: definitions},
		{Name: "a changed retention blocks no row", Rows: true, steps: changedRetention, needs: countsRows},
		{Name: "forget after a type change and its undo", Rows: true, steps: forgetAfterTypeChanges, needs: countsRows},
		{Name: "forget after a restore", Rows: true, steps: forgetAfterRestore, needs: countsRows},
		{Name: "forget deletes the alerts of one device", Alerts: true, steps: forgetAlerts, needs: countsRows},
		{Name: "resent rows fill a gap and yield to later changes", Rows: true, steps: resentRows, needs: countsRows},
		{Name: "rows of a backup yield to the lost log", Rows: true, steps: resentAfterRestore, needs: countsRows},
		{Name: "older changes yield to early rows", Rows: true, steps: earlyRows, needs: countsRows},
		{Name: "older transitions yield to early ones", Alerts: true, steps: earlyAlerts, needs: countsRows},
		{Name: "the newest stamp stays", Rows: true, steps: stamps, needs: countsRows},
		{Name: "resent alerts keep the newest state", Alerts: true, steps: resentAlerts, needs: countsRows},
		{Name: "an import after a restore replaces only its own readings", steps: importAfterRestore,
			needs: func(t Target) bool { return t.ReplacesLost }},
		{Name: "definitions and the rows of a lost log are found", Rows: true, steps: lostDefinitions, needs: countsRows},
		{Name: "each cluster has one marker", steps: markers, needs: countsRows},
		{Name: "a reset removes the old rows", Rows: true, steps: reset, needs: countsRows},
		{Name: "a batch that cannot be taken is refused for good", Rows: true, steps: refusal},
		{Name: "a cancelled write can be repeated", Rows: true, steps: cancelled},
		{Name: "alerts keep their newest state", Alerts: true, steps: alerts},
		{Name: "an alert counts anew when its rule was made anew", Alerts: true, steps: recreatedRule},
		{Name: "historical alerts are not the state of now", Alerts: true, steps: historical},
		{Name: "random history with repeats and restarts", Rows: true, steps: randomHistory},
		{Name: "names that a database reserves", Rows: true, steps: reservedNames},
		{Name: "a failing table is named and catches up later", steps: failingTable,
			needs: func(t Target) bool { return t.Break != nil }},
		{Name: "a table of another application stays as it is", steps: foreignTable,
			needs: func(t Target) bool { return t.Foreign != nil }},
		{Name: "an outage blames no row or table and shows no secret", steps: unreachable,
			needs: func(t Target) bool { return t.Unreachable != nil }},
	}
}

func everyType(s *session) {
	b, want := typesBatch(1)
	s.prepare(b.Table)
	s.write(1, b)
	s.rowsAre(b.Table, want)
}

func repeatedWrite(s *session) {
	t := s.prepareLoadTable()
	a := change{id: 1, revision: 1, n: 10}
	b := change{id: 2, revision: 1, n: 20, note: "x"}
	c := change{id: 3, revision: 1, n: 30}
	first := batch(t, 5, a, b)
	second := batch(t, 7, c)

	s.write(6, first)
	s.write(6, first)
	s.rowsAre(t, expectAll(a, b))
	s.write(8, first, second)
	s.write(8, first, second)
	s.rowsAre(t, expectAll(a, b, c))
}

func olderWrite(s *session) {
	t := s.prepareLoadTable()
	old := change{id: 1, revision: 1, n: 1, note: "old"}
	newer := change{id: 1, revision: 2, n: 2, note: "new"}
	s.write(10, batch(t, 10, old))
	s.write(20, batch(t, 20, newer))
	s.write(10, batch(t, 10, old))
	s.rowsAre(t, expectAll(newer))
	s.write(21, batch(t, 10, old))
	s.rowsAre(t, expectAll(newer))
}

func revisions(s *session) {
	t := s.prepareLoadTable()
	for i, c := range []change{
		{n: 1, revision: 1},
		{n: 2, revision: 2, note: "a value for a NULL"},
		{n: -3, revision: 3},
		{n: 4, revision: 7, note: "revisions may be skipped"}} {
		s.write(uint64(i+1), batch(t, uint64(i+1), c))
		s.rowsAre(t, expectAll(c))
	}
}

func deletes(s *session) {
	t := s.prepareLoadTable()
	a := change{id: 1, revision: 1, n: 1}
	b := change{id: 2, revision: 1, n: 2, note: "stays"}
	gone := change{id: 1, revision: 2, deleted: true}
	never := change{id: 7, revision: 1, deleted: true}

	s.write(1, batch(t, 1, a, b))
	s.write(2, batch(t, 2, gone, never))
	s.rowsAre(t, expectAll(b))
	s.write(1, batch(t, 1, a, b))
	s.rowsAre(t, expectAll(b))
	s.write(2, batch(t, 1, a, b), batch(t, 2, gone, never))
	s.rowsAre(t, expectAll(b))
}

// recreatedRow checks that a row which is deleted and created again keeps none of its old values.
func recreatedRow(s *session) {
	t := s.prepareLoadTable()
	anew := change{id: 1, revision: 1, n: 5}
	other := change{id: 2, revision: 1, n: 6}

	s.write(1, batch(t, 1, change{id: 1, revision: 3, n: 1, note: "old"}))
	s.write(2, batch(t, 2, change{id: 1, revision: 4, deleted: true}))
	s.write(3, batch(t, 3, anew))
	s.rowsAre(t, expectAll(anew))

	// The same holds if the deletion and the new row are in one write.
	s.write(4, batch(t, 4, change{id: 2, revision: 1, n: 9, note: "old"}))
	s.write(6, batch(t, 5, change{id: 2, revision: 2, deleted: true}), batch(t, 6, other))
	s.rowsAre(t, expectAll(anew, other))
}

func severalChanges(s *session) {
	t := s.prepareLoadTable()
	last := change{id: 1, revision: 4, n: 4}
	second := change{id: 2, revision: 2, n: 8, note: "second"}
	s.write(4,
		batch(t, 1, change{id: 1, revision: 1, n: 1, note: "first"}),
		batch(t, 2, change{id: 1, revision: 2, n: 2}),
		batch(t, 3, change{id: 1, revision: 3, n: 3, note: "third"}, change{id: 2, revision: 1, n: 7, note: "first"}, second),
		batch(t, 4, last))
	s.rowsAre(t, expectAll(last, second))
}

func manyTables(s *session) {
	var tables []sinks.Table
	for _, n := range []string{"route_load", "Route Load", "bus$late", "bus__late", "order", "_tables", "alerts", "sqlite_x",
		"a_name_that_is_rather_longer_than_what_some_databases_take_1", "a_name_that_is_rather_longer_than_what_some_databases_take_2"} {
		tables = append(tables, loadTable(n))
	}

	s.prepare(tables...)
	var batches []sinks.Batch
	for index := uint64(1); index <= 3; index++ {
		for i, t := range tables {
			batches = append(batches, batch(t, index, change{id: byte(i), revision: uint32(index), n: int64(index), note: t.Name}))
		}
	}

	s.write(3, batches...)
	for i, t := range tables {
		s.rowsAre(t, expectAll(change{id: byte(i), revision: 3, n: 3, note: t.Name}))
	}
}

func restarts(s *session) {
	t := s.prepareLoadTable()
	a := change{id: 1, revision: 1, n: 1}
	b := change{id: 2, revision: 1, n: 2}

	s.write(3, batch(t, 1, a))
	s.reopen()
	s.cursorIs(3)
	s.prepare(t)
	s.write(3, batch(t, 1, a))
	s.rowsAre(t, expectAll(a))

	s.reopen()
	s.write(9, batch(t, 1, a), batch(t, 9, b)) // without a Prepare since the restart
	s.reopen()
	s.cursorIs(9)
	s.rowsAre(t, expectAll(a, b))
}

func cursor(s *session) {
	s.prepare()
	s.cursorIs(0)
	s.write(17) // entries without results move the cursor too
	s.cursorIs(17)
	s.write(5)
	s.cursorIs(17)
	s.reopen()
	s.cursorIs(17)
}

func prepareAgain(s *session) {
	t := s.prepareLoadTable()
	wide := t
	wide.Schema = &column.Schema{Name: t.Schema.Name,
		Fields: append(append([]column.Field{}, t.Schema.Fields...), field("extra", column.Double))}
	a := change{id: 1, revision: 1, n: 1, note: "a"}

	b := change{id: 2, revision: 1, n: 2, note: "b"}
	wideBatch := batch(wide, 2, b)
	wideBatch.Rows.Cols[4] = column.New(column.Of(column.Double), 1)
	wideBatch.Rows.Cols[4].AppendF64(2.5)
	wideRow := expect(b)
	wideRow.Values["extra"] = "2.5"
	want := map[[16]byte]Row{rowID(1): expect(a), rowID(2): wideRow}

	s.prepare(t)
	s.prepare(t, t)
	s.write(1, batch(t, 1, a))

	s.prepare(wide)
	s.write(2, wideBatch)
	s.rowsAre(wide, want)

	s.reopen()
	s.prepare(wide)
	s.prepare(wide)
	s.rowsAre(wide, want)
}

func refusal(s *session) {
	t := s.prepareLoadTable()
	good := change{id: 1, revision: 1, n: 1}
	after := change{id: 3, revision: 1, n: 3}
	bad := batch(t, 2, change{id: 2, revision: 1, n: 2})
	bad.IDs = nil

	s.write(1, batch(t, 1, good))
	s.do(func() error {
		if err := s.Write(s.ctx, []sinks.Batch{bad}, 2); !errors.Is(err, sinks.ErrPermanent) {
			return fmt.Errorf("a batch without row ids gave %v, want sinks.ErrPermanent", err)
		}
		return nil
	})

	s.cursorIs(1)
	s.write(3, batch(t, 3, after))
	s.rowsAre(t, expectAll(good, after))
}

func cancelled(s *session) {
	t := s.prepareLoadTable()
	dead, cancel := context.WithCancel(s.ctx)
	cancel()
	a := change{id: 1, revision: 1, n: 1}

	s.do(func() error {
		err := s.Write(dead, []sinks.Batch{batch(t, 1, a)}, 1)
		if err == nil || errors.Is(err, sinks.ErrPermanent) {
			return fmt.Errorf("a write whose context had ended gave %v, want an error that can be retried", err)
		}
		return nil
	})

	s.cursorIs(0)
	s.write(1, batch(t, 1, a))
	s.rowsAre(t, expectAll(a))
}

// transition returns a transition of an alert, whose strings have characters that need escaping.
func transition(id string, seq uint64, from, to alert.State) alert.Transition {
	return alert.Transition{ID: id, Seq: seq, Episode: epoch, Group: "buses/a+b", Rule: "AtCapacity#1", From: from, To: to,
		At: epoch + int64(seq)*1_000_000, Value: "1.02",
		Labels:      []alert.Label{{Name: "bus_id", Value: "läuft " + id}, {Name: "severity", Value: "page"}},
		Annotations: []alert.Label{{Name: "summary", Value: "Bus \"7\" is\nfull"}}}
}

func alertBatch(index uint64, list ...alert.Transition) sinks.Batch {
	return sinks.Batch{Index: index, Time: timeOf(index), Alerts: list}
}

// stored returns the state that a reader should find after a transition of the alert id.
func stored(id string, seq uint64, state alert.State) Alert {
	return Alert{Seq: seq, State: state, Label: "läuft " + id}
}

func alerts(s *session) {
	s.prepare()
	first := alertBatch(1, transition("a1", 1, alert.Inactive, alert.Firing), transition("b2", 1, alert.Inactive, alert.Firing))
	second := alertBatch(2, transition("a1", 2, alert.Firing, alert.Resolved))
	want := map[string]Alert{"a1": stored("a1", 2, alert.Resolved), "b2": stored("b2", 1, alert.Firing)}

	s.write(1, first)
	s.write(2, second)
	s.alertsAre(want)

	s.write(2, first, second)
	s.alertsAre(want)
	s.reopen()
	s.write(2, first, second)
	s.alertsAre(want)

	s.write(3, alertBatch(3, transition("a1", 3, alert.Resolved, alert.Firing)))
	want["a1"] = stored("a1", 3, alert.Firing)
	s.alertsAre(want)
}

func historical(s *session) {
	s.prepare()
	past := transition("a1", 2, alert.Inactive, alert.Firing)
	past.Historical = true

	s.write(1, alertBatch(1, transition("b2", 1, alert.Inactive, alert.Firing)))
	s.write(2, alertBatch(2, past))
	s.alertsAre(map[string]Alert{"b2": stored("b2", 1, alert.Firing)})
}

// recreatedRule checks an alert whose rule was removed and created again. Its Seq restarts at 1, in a later episode.
func recreatedRule(s *session) {
	s.prepare()
	old := alertBatch(1, transition("a1", 1, alert.Inactive, alert.Firing), transition("a1", 2, alert.Firing, alert.Resolved))
	anew := transition("a1", 1, alert.Inactive, alert.Firing)
	const hour = 3_600_000_000 // µs
	anew.Episode += hour
	anew.At += hour
	want := map[string]Alert{"a1": stored("a1", 1, alert.Firing)}

	s.write(1, old)
	s.write(2, alertBatch(2, anew))
	s.alertsAre(want)
	s.write(2, old, alertBatch(2, anew))
	s.alertsAre(want)
}
