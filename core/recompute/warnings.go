package recompute

import (
	"context"
	"fmt"
	"slices"

	"signalbox/core/deliver/sinkset"
	"signalbox/core/fsm/job"
	"signalbox/engine"
	"signalbox/sinks"
)

// maxCountedRows limits the stored rows that are scanned for an estimate.
const maxCountedRows = 4096

// SinkWarning is a warning about what a planned job does to a sink.
type SinkWarning struct {
	Table string // the first of the job's tables that the sink takes
	Text  string
}

// SinkWarnings asks the sinks about a planned import, refresh or backfill.
func (r *Runner) SinkWarnings(ctx context.Context, request Request, p *Planned) (warnings []SinkWarning) {
	for _, sink := range r.Sinks.All {
		if sink.JobWarner == nil {
			continue
		}
		outputs := r.outputs(ctx, request, p, sink)
		if len(outputs) == 0 {
			continue
		}
		if text := sink.JobWarner.WarnOfJob(outputs); text != "" {
			warnings = append(warnings, SinkWarning{outputs[0].Table.Name, text})
		}
	}

	return slices.Concat(warnings, r.userTableWarnings(request.Cause, p), endpointWarnings(request.Cause, p))
}

// endpointWarnings warns about the tables that have an endpoint. A job sends nothing there, so the endpoint keeps the
// rows that the job replaces, and lacks those that it adds.
func endpointWarnings(cause job.Cause, p *Planned) (warnings []SinkWarning) {
	before, after := p.catalog.Tables()
	for _, t := range sinks.Tables(after) {
		_, existed := FindTable(before, t.Name)
		isNew := cause == job.Backfill && !existed // the step that creates the table says this already
		if name := t.Destinations.Endpoint.Name; name != "" && !isNew && len(p.actionsOf(t.Name)) > 0 {
			warnings = append(warnings, SinkWarning{t.Name, fmt.Sprintf("this job sends no rows or retractions to the "+
				"endpoint %s. To send the rows afterwards, run signalbox sinks sync %[1]s --table %s", name, t.Name)})
		}
	}
	return warnings
}

// actionsOf returns the actions that write rows of a table.
func (p *Planned) actionsOf(table string) []Action {
	return slices.DeleteFunc(slices.Clone(p.Actions), func(a Action) bool {
		return a.Name() != table || a.Kind == Skip || a.Kind == Refill
	})
}

// outputs estimates how many rows a job writes to each table that a sink takes.
func (r *Runner) outputs(ctx context.Context, request Request, p *Planned, sink *sinkset.Sink) (all []sinks.JobOutput) {
	before, after := p.catalog.Tables()
	for _, table := range sinks.Tables(after) {
		actions := p.actionsOf(table.Name)
		if len(actions) == 0 || !sink.Takes(table.Name) {
			continue
		}

		was, existed := FindTable(before, table.Name)
		output := sinks.JobOutput{Table: table, IsNew: !existed, Rows: p.Readings}
		if request.Cause == job.Import {
			output.Rows = importedRows(request, table, p.catalog.Traits(table.Name).Class.Spacing)
		} else if existed && r.Sinks.Store.Queries != nil {
			output.Rows = r.replacedRows(ctx, was, actions)
		}
		all = append(all, output)
	}
	return all
}

// importedRows estimates the rows of an import. It assumes one row per reading, unless the table has only one row per
// window.
func importedRows(request Request, table sinks.Table, windowSpacing int64) uint64 {
	if windowSpacing == 0 || len(table.Entity) > 0 {
		return request.Adds
	}
	return min(request.Adds, uint64((request.Range.To-request.Range.From)/windowSpacing+1))
}

// replacedRows counts the stored rows that some actions replace, up to about maxCountedRows.
func (r *Runner) replacedRows(ctx context.Context, table sinks.Table, actions []Action) (n uint64) {
	for _, a := range actions {
		stale := a.Stale()
		if table.Schema.Ordinal(stale.Column) < 0 { // the edit adds or renames the column
			stale = &engine.Backfill{}
		}

		// An error only lowers the estimate. The job itself reports a store that it cannot read.
		_ = r.scanStored(ctx, askFor(table, stale, engine.Groups{}), func(old engine.Changes) error {
			n += uint64(len(old.Filter(stale.Covers(old.Rows)).IDs))
			if n >= maxCountedRows {
				return errEnough
			}
			return nil
		})
	}
	return n
}
