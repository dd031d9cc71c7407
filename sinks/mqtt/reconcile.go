package mqtt

import (
	"cmp"
	"context"
	"slices"

	"signalbox/internal/lists"
	"signalbox/internal/mqttclient"
	"signalbox/sinks"
	"signalbox/sinks/commands"
	"signalbox/sinks/topics"
)

// A broker loses its retained messages if it is replaced, or restarts without persistence. The sink notices that
// because its own retained marker is gone; see watchMarker. Reconcile, which runs between writes, then lists the rows
// that should be retained in Sink.lost, and publishes a few of them in each call. Package topics defines commands, and
// when they are unsent.

// restoredAtOnce is how many lost rows one call of Reconcile handles. It is below the 50 subscriptions and the 100
// messages a second that a managed broker may allow.
const restoredAtOnce = 40

// lostRows are the retained rows that wait to be published again, after the broker has lost them.
type lostRows struct {
	tables  map[string]bool    // true for the tables whose rows have yet to be added to byTopic
	byTopic map[string]lostRow // a newer retained message on a topic removes its entry
}

type lostRow struct {
	message

	// See topics.Retained.
	unsent        *commands.Unsent
	mayBeExecuted bool
	entry         uint64
	time          int64
}

// isBefore orders the rows of two tables that share a topic but have no common order. It compares the log entries that
// published them, and then their times.
func (r *lostRow) isBefore(other *lostRow) bool {
	return cmp.Or(cmp.Compare(r.entry, other.entry), cmp.Compare(r.time, other.time)) < 0
}

// BeginTerm implements commands.Sender.
func (s *Sink) BeginTerm() {
	_ = s.Use(context.Background(), func() error { // it fails only once the sink is closed
		s.topics.BeginTerm()
		s.lost = lostRows{}
		return nil
	})
}

// Reconcile implements commands.Sender. It learns the last payload of each topic before a job can change it, sends the
// commands that sinks sync has asked for, and restores the retained rows that the broker has lost.
func (s *Sink) Reconcile(ctx context.Context, hasAll func(table string) bool) error {
	return s.Use(ctx, func() error {
		tables := s.topics.Running()
		retains := slices.ContainsFunc(tables.All, func(t sinks.Table) bool { return s.retainsRows(&t) })
		if err := tables.Reconcile(ctx, hasAll); err != nil || !retains {
			return err
		}
		return s.restoreRows(ctx, tables, hasAll)
	})
}

// retainsRows reports whether the sink publishes rows of a table as retained messages.
func (s *Sink) retainsRows(t *sinks.Table) bool {
	return t.Destinations.MQTTRetain || (t.Destinations.MQTTTopic == "" && sinks.Takes(s, t.Name))
}

// restoreRows publishes some of the retained rows that the broker has lost.
func (s *Sink) restoreRows(ctx context.Context, tables *topics.Running, hasAll func(string) bool) error {
	if err := s.watchMarker(ctx); err != nil {
		return err
	}

	// After a loss, list the rows of every table that has retained messages.
	if s.witness.TakeLoss() {
		s.lost = lostRows{tables: map[string]bool{}, byTopic: map[string]lostRow{}}
		for i := range tables.All {
			s.lost.tables[tables.All[i].Name] = s.retainsRows(&tables.All[i])
		}
	}

	for i := range tables.All {
		if t := &tables.All[i]; s.lost.tables[t.Name] && s.listLost(ctx, tables, t, hasAll) {
			delete(s.lost.tables, t.Name)
		}
	}

	var part []lostRow
	for name, m := range s.lost.byTopic { // unordered: each topic by itself
		if m.expires != 0 && s.topics.Node.Now().UnixMicro() > m.expires {
			s.topics.NoteTooOld(m.Owner)
			delete(s.lost.byTopic, name)
			continue
		}
		part = append(part, m)
		if len(part) == restoredAtOnce {
			break
		}
	}

	if len(part) == 0 {
		return nil
	}
	return s.restore(ctx, part)
}

// restore publishes the lost rows whose topics are still empty. A command that must not be repeated is recorded as
// unsent instead.
func (s *Sink) restore(ctx context.Context, rows []lostRow) error {
	list := lists.Map(rows, func(r lostRow) mqttclient.Message { return r.Message })
	if err := s.publisher.SkipRetained(ctx, list); err != nil {
		return err
	}

	var unsent []commands.Unsent
	for i, r := range rows {
		switch {
		case list[i].Done:
		// The topic has a retained message already.
		case r.unsent != nil:
			unsent = append(unsent, *r.unsent)
			list[i].Done = true
		case r.mayBeExecuted:
			s.topics.NoteRepeated(r.Owner)
		}
	}
	if err := s.topics.Node.RecordUnsent(ctx, unsent, nil); err != nil {
		return err
	}

	err := s.publisher.Publish(ctx, list, mqttclient.Pace{})
	for _, m := range list {
		if m.Done || m.Refused != nil {
			delete(s.lost.byTopic, m.Topic)
		}
	}
	return err
}

// listLost adds the retained rows of a table to s.lost.byTopic. It reports false if it must be tried again.
func (s *Sink) listLost(ctx context.Context, tables *topics.Running, t *sinks.Table, hasAll func(string) bool) bool {
	if t.Destinations.MQTTTopic == "" {
		b, newest := s.newestIn(&sinks.Batch{Table: *t}, tables.Recent(t.Name))
		if !hasAll(t.Name) {
			return false
		}
		for name, i := range newest { // unordered: into a map
			s.lost.byTopic[name] = lostRow{message: rowMessage(name, b, i, true)}
		}
		return true
	}

	rows, ok := tables.Retained(ctx, t.Name, hasAll)
	for _, r := range rows {
		lost := lostRow{message: s.publication(r.Message), unsent: r.Unsent, mayBeExecuted: r.MayBeExecuted,
			entry: r.Entry, time: r.Time}
		if other, found := s.lost.byTopic[r.Topic]; !found || !lost.isBefore(&other) {
			s.lost.byTopic[r.Topic] = lost
		}
	}
	return ok
}
