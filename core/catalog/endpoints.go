package catalog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/core/deliver/sinkset"
	"signalbox/core/fsm"
	"signalbox/core/fsm/outbox"
	"signalbox/core/recompute"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/internal/errcode"
	"signalbox/sinks"
)

// checkEndpoints refuses a new or edited table whose endpoint this node lacks, whose URL it cannot fill, or whose
// rows the receiver cannot keep.
func (c *Catalog) checkEndpoints(p *engine.Plan) error {
	var mistakes []error
	for _, t := range plannedTables(p) {
		name := t.Destinations.Endpoint.Name
		if name == "" || p.Step(ddl.KindStreaming, t.Name).Effect == ddl.Unchanged {
			continue
		}

		sink := c.sinks().Find(name)
		if sink == nil || sink.Endpoint == nil {
			mistakes = append(mistakes, errcode.Errorf(errcode.Invalid, "table %s: there is no endpoint %s: add it to "+
				"endpoints in core.yaml of every node. This node has: %s",
				t.Name, name, cmp.Or(strings.Join(c.sinks().Endpoints(), ", "), "none")))
			continue
		}

		for _, column := range sink.Endpoint.Columns() {
			if ddl.Ordinal(t.Schema, column) < 0 {
				mistakes = append(mistakes, errcode.Errorf(errcode.Invalid, "table %s: the URL of the endpoint %s has {%s}, "+
					"and the query has no such column: select it, or rename one with AS", t.Name, name, column))
			}
		}

		// A table that had this flaw before only gets a warning, so that it can still be edited.
		if text := c.movingURL(p.Next, p.Next.Find(t.Name)); text != "" && c.movingURL(p.Was, p.Was.Find(t.Name)) == "" {
			mistakes = append(mistakes, errcode.Errorf(errcode.Invalid, "table %s: %s", t.Name, text))
		}
	}
	return errors.Join(append(mistakes, checkPoints(p))...)
}

// checkPoints refuses a table whose points may overwrite each other, unless it lists its tags. A table that was
// stored like that only gets a warning.
func checkPoints(p *engine.Plan) error {
	var mistakes []error
	for _, t := range plannedTables(p) {
		text := p.Next.AmbiguousPoints(p.Next.Find(t.Name))
		if text != "" && t.Destinations.Endpoint.Tags == "" && p.Was.AmbiguousPoints(p.Was.Find(t.Name)) == "" {
			mistakes = append(mistakes, errcode.Errorf(errcode.Invalid, "table %s: %s", t.Name, text))
		}
	}
	return errors.Join(mistakes...)
}

// planEndpoint adds notes and warnings to the step of a table that sends its rows to an endpoint.
func planEndpoint(p *engine.Plan, step *ddl.Step, t *sinks.Table) {
	name := t.Destinations.Endpoint.Name
	if name == "" {
		return
	}

	unsent := "Existing rows, and those of a backfill, import, refresh or repair,"
	if t.Destinations.SendsPoints() {
		unsent = "Existing rows"
	} else if t.Destinations.SendsJSON() {
		unsent = "Existing rows, and those that a backfill, import or refresh adds,"
	} else if t.Destinations.Endpoint.Late {
		unsent = "Existing rows, and those of a backfill, import or refresh,"
	}
	step.Storage = append(step.Storage, fmt.Sprintf("%s: it gets new rows from now on. %s need signalbox sinks sync %[1]s --table %[3]s",
		name, unsent, t.Name))
	if t.Point.Time != "" {
		step.Storage = append(step.Storage, fmt.Sprintf("%s: the timestamp of its points is %s; their tags: %s",
			name, t.Point.Time, cmp.Or(strings.Join(t.Point.Tags, ", "), "none")))
	}

	for _, warning := range p.Next.EndpointWarnings(p.Next.Find(t.Name)) {
		p.Warn(step.Kind, t.Name, warning)
	}
}

// warnOfURL warns of a stored table whose rows can move to another URL.
func (c *Catalog) warnOfURL(p *engine.Plan, t *sinks.Table) {
	if text := c.movingURL(p.Next, p.Next.Find(t.Name)); text != "" {
		p.Warn(ddl.KindStreaming, t.Name, text)
	}
}

// movingURL explains how a revision or a retraction of a JSON row can go to another URL than the row did, or returns "".
// r may be nil.
func (c *Catalog) movingURL(in *ddl.Catalog, r *ddl.Relation) string {
	if r == nil || !r.Destinations.SendsJSON() || r.Changelog == plan.AppendOnly {
		return ""
	}
	sink := c.sinks().Find(r.Destinations.Endpoint.Name)
	if sink == nil || sink.Endpoint == nil {
		return ""
	}

	for _, column := range sink.Endpoint.Columns() {
		if ddl.Ordinal(r.Schema, column) >= 0 && !containsName(in.RowKey(r).Fixed, column) {
			return fmt.Sprintf("`%s` is in the URL of the endpoint %s, but not in the table's key, so a row would stay at its "+
				"former URL when that value changes: group by it, or take it out of the URL", column, sink.Name())
		}
	}
	return ""
}

// warnOfFormerEndpoint reports rows that wait for an endpoint which was renamed in core.yaml before the table was edited.
func (c *Catalog) warnOfFormerEndpoint(p *engine.Plan, t *sinks.Table) {
	was := p.Was.Find(t.Name)
	name := t.Destinations.Endpoint.Name
	if was == nil || name == "" {
		return
	}

	former := was.Destinations.Endpoint.Name
	if former != "" && former != name && c.sinks().Find(former) == nil {
		p.Warn(ddl.KindStreaming, t.Name, fmt.Sprintf("its rows that wait for the endpoint %s are discarded, because "+
			"core.yaml lacks that name. To send them, run signalbox sinks sync %s --table %s --from TIME", former, name, t.Name))
	}
}

// syncEndpoint has the leader send stored rows to an endpoint. For a table of commands, the sink sends only the newest
// ones.
func (c *Catalog) syncEndpoint(ctx context.Context, sink *sinkset.Sink, r SyncRequest) error {
	if len(r.Tables) == 0 {
		return errcode.Errorf(errcode.Invalid, "an endpoint may act on every row that it gets, so name the table with --table")
	}
	if !c.sinks().Syncs(sink) {
		return errcode.Errorf(errcode.Invalid, "sinks sync needs results.db: enable the sqlite sink")
	}
	period, err := periodOf(r.From, r.To, time.Now())
	if err != nil {
		return err
	}

	step := fsm.GapStep{Sink: r.Sink}
	isRange := r.From+r.To != ""
	var commandTables []string
	for _, name := range slices.Compact(slices.Sorted(slices.Values(r.Tables))) {
		switch t, found := recompute.FindTable(c.State.Tables(), name); {
		case !found:
			return errcode.Errorf(errcode.NotFound, "there is no streaming table %q; signalbox query 'SHOW TABLES' lists them", name)
		case !sink.TakesTable(&t):
			return errcode.Errorf(errcode.Invalid, "%s does not take %s: give the table OPTIONS (endpoint '%[1]s')", r.Sink, t.Name)
		case isRange && outbox.TimeOrdinal(&t) < 0:
			return errcode.Errorf(errcode.Invalid, "%s is not stored by a timestamp, so no range can select its rows: "+
				"sync it without --from and --to", t.Name)
		case t.Destinations.IsEndpointCommand() && !isRange:
			commandTables = append(commandTables, t.Name)
			step.Sync = append(step.Sync, c.lostSpans(r.Sink, t.Name)...)
		default:
			step.Sync = append(step.Sync, spanOf(t, period))
		}
	}

	if len(commandTables) > 0 {
		if err := c.sendUnsent(ctx, sink, commandTables); err != nil {
			return err
		}
	}
	if len(step.Sync) > 0 {
		_, err = c.Do(ctx, "sinks sync", r.Sink, strings.Join(r.Tables, ", "), fsm.GapItem(step))
	}
	return err
}

// lostSpans returns the ranges of a table's rows that the outbox has dropped before a sink received them.
func (c *Catalog) lostSpans(sink, table string) (spans []outbox.Span) {
	for _, g := range c.State.Outbox().Gaps() {
		for _, s := range g.Spans {
			if g.Sink == sink && g.Kind == outbox.Overflow && s.Table == table {
				spans = append(spans, outbox.Span{Table: table, From: s.From, To: s.To})
			}
		}
	}
	return spans
}

// endpointSyncWarnings says what a sync leaves out.
func (c *Catalog) endpointSyncWarnings(r SyncRequest) (warnings []string) {
	for _, name := range r.Tables {
		if t, _ := recompute.FindTable(c.State.Tables(), name); t.Destinations.IsEndpointCommand() && r.From+r.To == "" {
			warnings = append(warnings, t.Name+": only the commands that were reported as unsent or lost are sent. "+
				"To send the newest one to every URL, add --from")
		}
	}
	return warnings
}
