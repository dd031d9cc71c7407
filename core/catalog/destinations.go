package catalog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/core/notify"
	"signalbox/core/recompute"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/internal/lists"
	"signalbox/sinks"
)

// verifyTimeout is how long a plan waits for a database. Status reports a mismatch that the plan has missed.
const verifyTimeout = 10 * time.Second

// plannedTables returns the streaming tables that have a step in a plan, as they are after the change.
func plannedTables(p *engine.Plan) []sinks.Table {
	_, after := p.Tables()
	return slices.DeleteFunc(sinks.Tables(after), func(t sinks.Table) bool {
		return p.StepsOf(ddl.KindStreaming, t.Name) == nil
	})
}

// warnOfMovedKeys warns if an edit can change values in the primary key of a Cassandra table. It also checks unchanged
// tables, because a table that they read may be edited.
func warnOfMovedKeys(p *engine.Plan) {
	_, after := p.Tables()
	for _, t := range sinks.Tables(after) {
		target := t.Destinations.CassandraTable
		was := p.Was.Find(t.Name)
		key := t.RowKey.Fixed
		if target == "" || was == nil || was.Destinations.CassandraTable != target {
			continue
		}

		if key == nil { // any column may be in the primary key
			key = lists.Map(t.Schema.Fields, func(f column.Field) string { return f.Name })
		}
		if recompute.MovesKeys(p, t.Name, key) {
			// p.Step adds a step for the warning if the table is unchanged and has none.
			p.Warn(p.Step(ddl.KindStreaming, t.Name).Kind, t.Name, "if this edit changes values in the primary key of "+
				target+", rows can remain under their former keys: delete those there")
		}
	}
}

// warnOfExpiringTotals warns about tables with a Cassandra destination whose rows do not each belong to one expiring
// key. It also checks unchanged tables, because a table that they read may get a state_ttl.
func warnOfExpiringTotals(p *engine.Plan) {
	mayGoStale := func(c *ddl.Catalog, r *ddl.Relation) bool {
		if r == nil || r.Destinations.CassandraTable == "" {
			return false
		}
		key := c.ExpiringKey(r)
		return key.Table != "" && key.Columns == nil
	}

	for _, r := range p.Next.Relations {
		if mayGoStale(p.Next, r) && !mayGoStale(p.Was, p.Was.Find(r.Name)) {
			p.Warn(p.Step(r.Kind, r.Name).Kind, r.Name, fmt.Sprintf("state_ttl deletes nothing in %s, so a row that is "+
				"retracted while keys of %s expire stays there with its last values: give the Cassandra table a "+
				"default_time_to_live, or select a time by which readers can skip old rows",
				r.Destinations.CassandraTable, p.Next.ExpiringKey(r).Table))
		}
	}
}

// warnOfTopics checks the MQTT topics of receivers against the rules, if either change. An unknown placeholder is only
// a warning: its rule may come with a later apply, and alerts are still sent meanwhile.
func warnOfTopics(p *engine.Plan) {
	if !changesAlerts(p) {
		return
	}

	rules := rulesOf(p.Next)
	for _, d := range p.Next.Documents {
		if d.Kind != ddl.KindReceiver {
			continue
		}

		warning, err := notify.CheckTopic(d, rules)
		if err != nil {
			warning = err.Error() + ". Until then, that level of the topic is _"
		}
		if warning != "" {
			p.Warn(p.Step(d.Kind, d.Name).Kind, d.Name, warning)
		}
	}
}

// warnOfRetained reports the edits after which a retained topic may not show the current state.
func warnOfRetained(p *engine.Plan) {
	for i := range p.Steps {
		s := &p.Steps[i]
		was := retainedTopic(p.Was, s)
		is := retainedTopic(p.Next, s)
		if was != "" && was != is {
			s.Storage = append(s.Storage, "mqtt: the broker keeps the retained messages on "+was+
				", which go stale; clear them there")
		}

		switch {
		case is == "" || s.Effect == ddl.IsNew:
		case s.Kind == ddl.KindStreaming && was != is:
			p.Warn(s.Kind, s.Name, "existing rows are not published again, so each topic of "+is+" has no retained "+
				"message until its row changes: copy the messages on the broker if subscribers need them sooner")
		case s.Kind == ddl.KindReceiver && was == is && notify.NarrowsMatch(documentOf(p.Was, s), documentOf(p.Next, s)):
			s.Storage = append(s.Storage, "mqtt: alerts that no longer match are cleared from "+is+", unless the leader "+
				"restarts around this edit or another receiver has their topics; clear any that remain on the broker")
		}
	}
}

// retainedTopic returns the MQTT topic on which the table or receiver of a step publishes retained messages, or "".
func retainedTopic(c *ddl.Catalog, s *ddl.Step) string {
	if r := c.Find(s.Name); r != nil && r.Kind == s.Kind && r.Destinations.MQTTRetain {
		return r.Destinations.MQTTTopic
	}
	if d := documentOf(c, s); d.Kind == ddl.KindReceiver {
		return notify.RetainedTopic(d)
	}
	return ""
}

// documentOf returns the document that a step is about, or the zero Document.
func documentOf(c *ddl.Catalog, s *ddl.Step) ddl.Document {
	for _, d := range c.Documents {
		if d.Kind == s.Kind && d.Name == s.Name {
			return d
		}
	}
	return ddl.Document{}
}

// planDestinations adds the declared destinations to the plan steps, with the warnings that follow from the
// declarations alone. It contacts no sink.
func planDestinations(p *engine.Plan) {
	warnOfMovedKeys(p)
	warnOfRetained(p)
	warnOfSharedTopics(p)
	warnOfExpiringTotals(p)

	before, _ := p.Tables()
	former := map[string]sinks.Table{}
	for _, t := range sinks.Tables(before) {
		former[strings.ToLower(t.Name)] = t
	}

	running := slices.ContainsFunc(p.Was.Relations, func(r *ddl.Relation) bool { return r.Set != ddl.SystemSet })
	for _, t := range plannedTables(p) {
		step := p.Step(ddl.KindStreaming, t.Name)
		to := t.Destinations

		for _, sink := range to.Sinks() {
			step.Storage = append(step.Storage, fmt.Sprintf("%s: its rows go to %s", sink, to.In(sink)))
		}
		planEndpoint(p, step, &t)
		if len(to.Sinks()) > 0 && runsOnBoard(p.Next, t.Name) {
			p.Warn(step.Kind, t.Name, "agents compute it for an on-board rule, but ignore its destinations")
		}

		was := former[strings.ToLower(t.Name)]
		isNew := step.Effect == ddl.IsNew || to.CassandraTable != was.Destinations.CassandraTable
		planOwnedRows(p, step, &t, to.CassandraTable != "" && isNew, running)

		unordered := cmp.Or(t.Time, t.EventTime.Column) == "" && t.AppendOnly
		if needsOrder(to) && unordered {
			p.Warn(step.Kind, t.Name,
				"a stale row from a backlog can be the last one on its topic: select the event time")
		}
	}
}

// needsOrder reports whether the last message on each topic must be that of the newest row.
func needsOrder(to ddl.Destinations) bool {
	return to.MQTTRetain || to.IsCommand() || to.IsEndpointCommand()
}

// runsOnBoard reports whether agents compute a table, because an on-board rule depends on it.
func runsOnBoard(c *ddl.Catalog, table string) bool {
	return slices.ContainsFunc(c.Rules, func(r *ddl.Rule) bool {
		return r.OnBoard && slices.Contains(c.Dependencies(r.Reads), c.Find(table))
	})
}

// verifyDestinations warns about the declared destinations that this node cannot write to.
func (c *Catalog) verifyDestinations(ctx context.Context, p *engine.Plan) {
	tables := plannedTables(p)
	for _, t := range tables {
		for _, name := range t.Destinations.Sinks() {
			if c.sinks().Find(name) == nil {
				p.Warn(ddl.KindStreaming, t.Name, fmt.Sprintf("nothing is written to %s, because the %s sink is not "+
					"configured: add it to core.yaml", t.Destinations.In(name), name))
			}
		}
		c.warnOfURL(p, &t)
		c.warnOfFormerEndpoint(p, &t)

		isSent := c.sinks().Find("mqtt") != nil || t.Destinations.Endpoint.Name != ""
		if needsOrder(t.Destinations) && isSent && c.sinks().Store.Queries == nil {
			p.Warn(ddl.KindStreaming, t.Name, "without results.db, a stale row can be the last one on its topic "+
				"after a restart or failover: enable sqlite in core.yaml")
		}
	}

	// Ask the sinks whether the destinations of new and edited tables fit them.
	ctx, cancel := context.WithTimeout(ctx, verifyTimeout)
	defer cancel()
	for _, sink := range c.sinks().All {
		edited := slices.DeleteFunc(slices.Clone(tables), func(t sinks.Table) bool {
			return sink.Declared(&t) == "" || p.Step(ddl.KindStreaming, t.Name).Effect == ddl.Unchanged
		})
		if sink.Verifier == nil || len(edited) == 0 {
			continue
		}

		mismatches, err := sink.Verifier.Verify(ctx, edited)
		for _, t := range edited {
			if err != nil {
				p.Warn(ddl.KindStreaming, t.Name, fmt.Sprintf("%s was not checked: %v", sink.Declared(&t), err))
			} else if caveat, ok := errors.AsType[sinks.Caveat](mismatches[t.Name]); ok {
				p.Warn(ddl.KindStreaming, t.Name, string(caveat))
			} else if why := mismatches[t.Name]; why != nil {
				p.Warn(ddl.KindStreaming, t.Name, "its rows are held back, because "+why.Error())
			}
		}
	}
}
