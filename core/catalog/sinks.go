package catalog

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"signalbox/core/deliver/sinkset"
	"signalbox/core/fsm"
	"signalbox/core/fsm/outbox"
	"signalbox/core/recompute"
	"signalbox/engine"
	"signalbox/internal/errcode"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
	"signalbox/sinks"
)

// pastAlerts stands for alert transitions in SyncRequest.Tables.
const pastAlerts = "alerts"

// SyncRequest asks to resend stored rows to a sink. From and To are event times, in the forms that When reads.
type SyncRequest struct {
	Sink   string   `json:"sink"`
	Tables []string `json:"tables,omitempty"` // empty for all tables that the sink takes, and "alerts"
	From   string   `json:"from,omitempty"`
	To     string   `json:"to,omitempty"` // exclusive
}

func (c *Catalog) sinks() sinkset.Set { return sinkset.Resolve(c.Sinks...) }

// sink returns the sink with this name. It fails if there is none, or if the cluster cannot run sink commands yet.
func (c *Catalog) sink(command, name string) (*sinkset.Sink, error) {
	if err := c.needs(command, feature.SinkGaps); err != nil {
		return nil, err
	}
	if sink := c.sinks().Find(name); sink != nil {
		return sink, nil
	}
	return nil, errcode.Errorf(errcode.NotFound, "this node has no sink %q; it has: %s", name,
		strings.Join(lists.Map(c.Sinks, sinks.Sink.Name), ", "))
}

// SyncSink has the leader resend rows from results.db. It returns once resending has begun, except that it waits for
// unsent commands (see commands.go). The rows are requested as spans, each a time range of one table, which become a
// gap of the sink that package deliver fills.
func (c *Catalog) SyncSink(ctx context.Context, r SyncRequest) error {
	sink, err := c.sink("sinks sync", r.Sink)
	switch {
	case err != nil:
		return err
	case sink.Endpoint != nil:
		return c.syncEndpoint(ctx, sink, r)
	case sink.Commands != nil:
		return c.syncCommands(ctx, sink, r)
	case !sink.TakesResent():
		return errcode.Errorf(errcode.Invalid, "rows can be resent to databases (this node has %s), but not to %s: "+
			"use signalbox export", cmp.Or(strings.Join(c.sinks().Databases(), ", "), "none"), r.Sink)
	case !c.sinks().FillsGaps(sink):
		return errcode.Errorf(errcode.Invalid, "sinks sync needs results.db: enable the sqlite sink")
	}
	period, err := periodOf(r.From, r.To, time.Now())
	if err != nil {
		return err
	}

	step := fsm.GapStep{Sink: r.Sink}
	names := r.Tables
	tables := c.State.Tables()

	// Without names, resend everything. Without a range too, that covers the gaps of a new or emptied sink and of new
	// tables.
	if len(names) == 0 {
		for _, t := range sinks.Tables(tables) {
			if sink.TakesTable(&t) {
				step.Sync = append(step.Sync, spanOf(t, period))
			}
		}
		step.Sync = append(step.Sync, alertSpan(period))
		if period == (engine.Period{}) {
			step.Dismiss = []outbox.GapKind{outbox.NewSink, outbox.Emptied, outbox.NewTables}
		}
	}

	for _, name := range names {
		span := alertSpan(period)
		switch t, found := recompute.FindTable(tables, name); {
		case found && !sink.TakesTable(&t):
			return errcode.Errorf(errcode.Invalid,
				"%s does not take %s: add it to %[1]s.tables in core.yaml", r.Sink, t.Name)
		case found && sink.WritesUserTable(&t):
			if _, eventTime := outbox.TimeColumns(&t); eventTime < 0 && period != (engine.Period{}) {
				return errcode.Errorf(errcode.Invalid, "%s has no event time, so all its rows would overwrite those "+
					"in %s: sync it without --from and --to", t.Name, sink.Declared(&t))
			}
			// Naming a user table (see usertables.go) also asks for its rows from before the destination was declared.
			step.Earlier = true
			step.EarlierFrom = span.From
			step.EarlierTo = span.To
			span = spanOf(t, period)
		case found:
			span = spanOf(t, period)
		case name != pastAlerts:
			return errcode.Errorf(errcode.NotFound,
				"there is no streaming table %q; signalbox query 'SHOW TABLES' lists them", name)
		}
		if !slices.Contains(step.Sync, span) {
			step.Sync = append(step.Sync, span)
		}
	}

	_, err = c.Do(ctx, "sinks sync", r.Sink, cmp.Or(strings.Join(names, ", "), "all tables"), fsm.GapItem(step))
	return err
}

// alertSpan returns the span of the alert transitions in a period. Unlike a period, a span includes its end.
func alertSpan(p engine.Period) outbox.Span {
	span := outbox.Span{Table: sinks.Alerts, From: p.Start(), To: math.MaxInt64}
	if p.To != 0 {
		span.To = p.To - 1
	}
	return span
}

// spanOf returns the span of a table's rows in a period. If the table has no time column, it covers all rows.
func spanOf(t sinks.Table, p engine.Period) outbox.Span {
	if outbox.TimeOrdinal(&t) < 0 {
		p = engine.Period{}
	}
	span := alertSpan(p)
	span.Table = t.Name
	return span
}

// DismissSink clears the warnings about a sink's gaps, and cancels its syncs. Automatic repairs continue.
func (c *Catalog) DismissSink(ctx context.Context, name string) error {
	sink, err := c.sink("sinks dismiss", name)
	if err != nil {
		return err
	}

	if sink.Commands != nil && len(c.unsent(name)) > 0 {
		if _, err := c.submit(ctx, fsm.UnsentItem(fsm.UnsentChange{Dismiss: true, Endpoint: endpointName(sink)})); err != nil {
			return err
		}
	}

	step := fsm.GapStep{Sink: name, DismissLost: true,
		Dismiss: []outbox.GapKind{outbox.NewSink, outbox.Emptied, outbox.Requested}}
	if !c.sinks().FillsGaps(sink) {
		step.Dismiss = append(step.Dismiss, outbox.Overflow, outbox.Deferred, outbox.Rewound, outbox.Repaired)
	}
	_, err = c.Do(ctx, "sinks dismiss", name, "", fsm.GapItem(step))
	return err
}

// resendSkipped resends the stored rows of the tables that a refresh could not recompute to the databases, and sets
// their Resent.
func (c *Catalog) resendSkipped(ctx context.Context, refreshed []RefreshedTable, period engine.Period) error {
	if !feature.At(c.Level()).Has(feature.SinkGaps) {
		return nil
	}

	tables := c.State.Tables()
	for _, sink := range c.sinks().All {
		step := fsm.GapStep{Sink: sink.Name()}
		for i, r := range refreshed {
			t, found := recompute.FindTable(tables, r.Table)
			if found && !r.Recomputed && c.sinks().FillsGaps(sink) && sink.TakesTable(&t) {
				step.Sync = append(step.Sync, spanOf(t, period))
				refreshed[i].Resent = true
			}
		}

		if len(step.Sync) == 0 {
			continue
		}
		if _, err := c.submit(ctx, fsm.GapItem(step)); err != nil {
			return err
		}
	}
	return nil
}
