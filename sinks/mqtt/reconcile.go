package mqtt

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"signalbox/engine/lists"
	"signalbox/internal/commands"
	"signalbox/internal/mqttclient"
	"signalbox/internal/topic"
	"signalbox/sinks"
)

// restoredAtOnce is below the 50 subscriptions and the 100 messages a second that a managed broker may allow.
const restoredAtOnce = 40

// lostRows are the retained rows that wait to be published again, after the broker has lost them.
type lostRows struct {
	tables  map[string]bool    // whose rows are yet to be listed
	byTopic map[string]lostRow // a live message on a topic removes it
}

type lostRow struct {
	message
	// unsent is set for a command that is reported instead of being published again. See isTrigger.
	unsent *commands.Unsent
	// mayBeExecuted marks a payload that is published again although it may be such a command.
	mayBeExecuted bool

	entry uint64 // see topicRow
	time  int64
}

// isBefore orders the rows of two tables that share a topic but no order: as they were published, or else by time.
func (r *lostRow) isBefore(other *lostRow) bool {
	return cmp.Or(cmp.Compare(r.entry, other.entry), cmp.Compare(r.time, other.time)) < 0
}

// declaresValidity reports whether a retained row is known to be valid when the broker has lost it. Otherwise it may be
// a command that its device has executed and cleared, which the broker can no longer tell.
func (d *declaredTopics) declaresValidity() bool {
	return d.options.Payload == "" || d.hasRowPerTopic() || d.options.MQTTMaxAge != 0
}

// isTrigger reports a table whose topics can only ever get one payload. Such a message cannot be a state that changes:
// it tells a device something by being there, until the device clears it.
func (r *runningTables) isTrigger(d *declaredTopics) bool {
	sharesTopics := func(t sinks.Table) bool {
		other := t.Destinations.MQTTTopic
		return t.Name != d.table.Name && other != "" && topic.CanCoincide(other, d.options.MQTTTopic)
	}
	return r.constantPayload[d.table.Name] && !slices.ContainsFunc(r.all, sharesTopics)
}

// BeginTerm implements commands.Sender.
func (s *Sink) BeginTerm() {
	_ = s.Use(context.Background(), func() error { // it fails only once the sink is closed
		clear(s.declared)
		clear(s.orders)
		s.lost = lostRows{}
		return nil
	})
}

// Reconcile implements commands.Sender. It learns the last payload of each topic before a job can change it, sends the
// commands that sinks sync has asked for, and restores the retained rows that the broker has lost.
func (s *Sink) Reconcile(ctx context.Context, hasAll func(table string) bool) error {
	return s.Use(ctx, func() error {
		tables := s.runningTables()
		tables.forgetDropped()
		retains := false
		for i := range tables.all {
			t := &tables.all[i]
			retains = retains || s.retainsRows(t)
			if t.Destinations.MQTTTopic == "" || !hasAll(t.Name) {
				continue
			}
			d, err := tables.topicsOf(t)
			if err != nil {
				return err
			}
			clear(d.staged)
			if !d.isLoaded(s.Connection()) {
				if rows := tables.memory(d); hasAll(t.Name) {
					d.load(s.Connection(), rows, true)
				}
			}
		}
		if err := s.settleUnsent(ctx, tables, hasAll); err != nil || !retains {
			return err
		}
		return s.restoreRows(ctx, tables, hasAll)
	})
}

func (s *Sink) retainsRows(t *sinks.Table) bool {
	return t.Destinations.MQTTRetain || t.Destinations.MQTTTopic == "" && sinks.Takes(s, t.Name)
}

// settleUnsent sends the requested commands, and removes the topics that no table writes any more.
func (s *Sink) settleUnsent(ctx context.Context, tables *runningTables, hasAll func(string) bool) error {
	var ended []string
	requested := map[*declaredTopics][]string{}
	for name, u := range s.node.Unsent() { // unordered: they are sorted below
		isWriter := func(t sinks.Table) bool { return t.Name == u.Table && t.Destinations.MQTTTopic == u.Template }
		if !slices.ContainsFunc(tables.all, isWriter) {
			ended = append(ended, name)
		} else if d := s.declared[u.Table]; u.Requested && d != nil {
			requested[d] = append(requested[d], name)
		}
	}
	slices.Sort(ended)
	if err := s.node.RecordUnsent(ctx, nil, ended); err != nil {
		return err
	}
	for d, topics := range requested { // unordered: each topic has one table
		slices.Sort(topics)
		if err := s.sendNewest(ctx, tables, d, topics, hasAll); err != nil {
			return err
		}
	}
	return nil
}

func (s *Sink) sendNewest(ctx context.Context, tables *runningTables, d *declaredTopics, topics []string,
	hasAll func(string) bool) error {
	newest, ok := s.currentRows(ctx, tables, d, topics, hasAll)
	if !ok {
		return nil
	}
	for part := range slices.Chunk(topics, restoredAtOnce) {
		var list []message
		var sent []string
		var notFound []commands.Unsent // they stay listed, but are no longer requested
		for _, name := range part {
			if c, found := newest[name]; found {
				list = append(list, c.message(name, c.of.options.MQTTRetain))
				sent = append(sent, name)
				c.sent = hashOf(c.payload)
				d.staged[name] = c.topicRow
			} else if u, isListed := s.node.Unsent()[name]; isListed {
				u.Requested = false
				notFound = append(notFound, u)
			}
		}
		if err := s.deliver(ctx, list); err != nil {
			return err
		}
		d.commit()
		if err := s.node.RecordUnsent(context.WithoutCancel(ctx), notFound, sent); err != nil {
			return err
		}
	}
	return nil
}

// currentRows returns the newest row of each topic among a table and its siblings, from memory and results.db. With
// wanted, it may leave out other topics. It reports false if rows are waiting for a Write.
func (s *Sink) currentRows(ctx context.Context, tables *runningTables, d *declaredTopics, wanted []string,
	hasAll func(string) bool) (map[string]candidate, bool) {
	newest := map[string]candidate{}
	for _, x := range append(tables.siblings(d), d) {
		recent := tables.newest(x)
		if !hasAll(x.table.Name) {
			return nil, false
		}
		own := recent
		if wanted == nil || slices.ContainsFunc(wanted, func(name string) bool { return recent[name].of == nil }) {
			own = s.history.newest(ctx, x)
			maps.Copy(own, recent)
		}
		for name, c := range own { // unordered: maxima
			if other, has := newest[name]; !has || c.time >= other.time {
				newest[name] = c
			}
		}
	}
	return newest, ctx.Err() == nil
}

// restoreRows publishes some of the retained rows that the broker has lost.
func (s *Sink) restoreRows(ctx context.Context, tables *runningTables, hasAll func(string) bool) error {
	if err := s.watchMarker(ctx); err != nil {
		return err
	}
	if s.witness.TakeLoss() {
		s.lost = lostRows{tables: map[string]bool{}, byTopic: map[string]lostRow{}}
		for i := range tables.all {
			s.lost.tables[tables.all[i].Name] = s.retainsRows(&tables.all[i])
		}
	}
	for i := range tables.all {
		if t := &tables.all[i]; s.lost.tables[t.Name] && s.listLost(ctx, tables, t, hasAll) {
			delete(s.lost.tables, t.Name)
		}
	}

	var part []lostRow
	for name, m := range s.lost.byTopic { // unordered: each topic by itself
		if m.expires != 0 && s.node.Now().UnixMicro() > m.expires {
			s.dropped.add(m.Owner, drops{Dropped: commands.Dropped{TooOld: 1}})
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

// restore publishes or reports the lost rows whose topics are still empty.
func (s *Sink) restore(ctx context.Context, rows []lostRow) error {
	list := lists.Map(rows, func(r lostRow) mqttclient.Message { return r.Message })
	if err := s.publisher.SkipRetained(ctx, list); err != nil {
		return err
	}

	var unsent []commands.Unsent
	for i, r := range rows {
		switch {
		case list[i].Done:
		case r.unsent != nil:
			unsent = append(unsent, *r.unsent)
			list[i].Done = true
		case r.mayBeExecuted:
			s.dropped.add(r.Owner, drops{repeatedAt: time.Now()})
		}
	}
	if err := s.node.RecordUnsent(ctx, unsent, nil); err != nil {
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

// listLost reports false if it must be tried again.
func (s *Sink) listLost(ctx context.Context, tables *runningTables, t *sinks.Table, hasAll func(string) bool) bool {
	if t.Destinations.MQTTTopic == "" {
		b, newest := s.newestIn(&sinks.Batch{Table: *t}, tables.recent(t.Name))
		if !hasAll(t.Name) {
			return false
		}
		for name, i := range newest { // unordered: into a map
			s.lost.byTopic[name] = lostRow{message: rowMessage(name, b, i, true)}
		}
		return true
	}
	d := s.declared[t.Name]
	if d == nil {
		return false
	}
	newest, ok := s.currentRows(ctx, tables, d, nil, hasAll)
	if !ok {
		return false
	}

	unsent, isTrigger := s.node.Unsent(), tables.isTrigger(d)
	for name, c := range newest { // unordered: into a map
		if _, isUnsent := unsent[name]; isUnsent || !c.of.options.MQTTRetain {
			continue
		}
		lost := lostRow{message: c.message(name, true), mayBeExecuted: !c.of.declaresValidity(),
			entry: d.current(name).entry, time: c.time}
		if other, found := s.lost.byTopic[name]; found && lost.isBefore(&other) {
			continue
		}
		if lost.mayBeExecuted && isTrigger {
			lost.unsent = &commands.Unsent{Topic: name, Table: c.of.table.Name, Template: c.of.options.MQTTTopic}
		}
		s.lost.byTopic[name] = lost
	}
	return true
}
