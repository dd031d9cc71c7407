package topics

import (
	"context"
	"maps"
	"slices"

	"signalbox/sinks"
	"signalbox/sinks/commands"
)

// sentAtOnce is how many requested commands are delivered together. It is below the 100 messages a second that a
// managed broker may allow.
const sentAtOnce = 40

// Reconcile is the tracker's background work between writes. It learns the last payload of each topic before a job can
// change it, and sends the unsent commands that an operator has requested with `signalbox sinks sync`.
//
// hasAll reports whether the sink has been given all rows that a table has in memory. Only then can those rows be taken
// as published.
func (r *Running) Reconcile(ctx context.Context, hasAll func(table string) bool) error {
	r.forgetDropped()

	transport := r.tracker.transport
	for i := range r.All {
		t := &r.All[i]
		if transport.Options(t).Template == "" || !hasAll(t.Name) {
			continue
		}

		d, err := r.topicsOf(t)
		if err != nil {
			return err
		}

		clear(d.staged)
		if !d.isLoaded(transport.Connection()) {
			// Check hasAll again after reading the rows, because the table may have changed in between.
			if rows := r.memory(d); hasAll(t.Name) {
				d.load(transport, rows, true)
			}
		}
	}

	return r.tracker.settleUnsent(ctx, r, hasAll)
}

// settleUnsent sends the commands that were requested. It also removes from the list of unsent topics those that their
// table no longer writes.
func (s *Tracker) settleUnsent(ctx context.Context, tables *Running, hasAll func(string) bool) error {
	var ended []string
	requested := map[*tableTopics][]string{}
	for name, u := range s.Node.Unsent() { // unordered: they are sorted below
		if u.Sink() != s.terms.Sink {
			continue
		}
		isWriter := func(t sinks.Table) bool { return t.Name == u.Table && s.template(&t) == u.Template }
		if !slices.ContainsFunc(tables.All, isWriter) {
			ended = append(ended, name)
		} else if d := s.declared[u.Table]; u.Requested && d != nil {
			requested[d] = append(requested[d], name)
		}
	}

	slices.Sort(ended)
	if err := s.Node.RecordUnsent(ctx, nil, ended); err != nil {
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

// sendNewest publishes the newest command of some topics, and removes them from the list of unsent topics. A topic that
// has no row, or whose command is refused, stays listed, but is no longer requested.
func (s *Tracker) sendNewest(ctx context.Context, tables *Running, d *tableTopics, topics []string,
	hasAll func(string) bool) error {
	newest, ok := s.currentRows(ctx, tables, d, topics, hasAll)
	if !ok {
		return nil
	}

	for part := range slices.Chunk(topics, sentAtOnce) {
		var list []Message
		var left []string
		for _, name := range part {
			if c, found := newest[name]; found {
				m := c.message(name, c.owner.options.Retain)
				m.Expires = 0 // an operator has asked for it, whatever its age
				list = append(list, m)
			} else {
				left = append(left, name)
			}
		}
		if err := s.transport.Deliver(ctx, list); err != nil {
			return err
		}

		var sent []string
		for _, m := range list {
			if m.Refused {
				left = append(left, m.Topic)
				continue
			}
			c := newest[m.Topic]
			c.sentHash = hashOf(c.payload)
			d.newest[m.Topic] = c.topicRow
			sent = append(sent, m.Topic)
		}
		if err := s.Node.RecordUnsent(context.WithoutCancel(ctx), s.withoutRequest(left), sent); err != nil {
			return err
		}
	}
	return nil
}

// withoutRequest returns the entries that some topics have in the list of unsent topics, with Requested cleared.
func (s *Tracker) withoutRequest(topics []string) (list []commands.Unsent) {
	for _, name := range topics {
		if u, isListed := s.Node.Unsent()[name]; isListed {
			u.Requested = false
			list = append(list, u)
		}
	}
	return list
}

// currentRows returns the newest row of each topic of a table and its siblings, from memory and results.db. If wanted
// is not nil, it may leave out other topics. It returns false if rows are still waiting for a Write, or if ctx has
// ended.
func (s *Tracker) currentRows(ctx context.Context, tables *Running, d *tableTopics, wanted []string,
	hasAll func(string) bool) (map[string]candidate, bool) {
	newest := map[string]candidate{}
	for _, x := range append(tables.siblings(d), d) {
		recent := tables.newest(x)
		if !hasAll(x.table.Name) {
			return nil, false
		}

		// Search the store unless memory has every wanted topic. Rows in memory take precedence.
		own := recent
		if wanted == nil || slices.ContainsFunc(wanted, func(name string) bool { return recent[name].owner == nil }) {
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
