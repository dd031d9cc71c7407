package recompute

import (
	"context"
	"fmt"
	"slices"

	"signalbox/core/deliver/sinkset"
	"signalbox/core/fsm/job"
	"signalbox/engine"
	"signalbox/internal/feature"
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

	return slices.Concat(warnings, r.userTableWarnings(request.Cause, p), r.endpointWarnings(request.Cause, p))
}

// endpointWarnings warns about the tables whose endpoint does not get all that a job writes.
func (r *Runner) endpointWarnings(cause job.Cause, p *Planned) (warnings []SinkWarning) {
	sendsCorrections := feature.At(r.Level()).Has(feature.EndpointCorrections)
	before, after := p.catalog.Tables()
	for _, t := range sinks.Tables(after) {
		_, existed := FindTable(before, t.Name)
		isNew := cause == job.Backfill && !existed // the step that creates the table says this already
		to := t.Destinations
		if to.Endpoint.Name == "" || isNew || len(p.actionsOf(t.Name)) == 0 {
			continue
		}

		sent := "no rows or retractions"
		switch {
		case sendsCorrections && to.SendsPoints():
			continue
		case sendsCorrections && to.SendsJSON() && cause != job.Backfill:
			sent = "only revisions of existing rows"
		}
		warnings = append(warnings, SinkWarning{t.Name, fmt.Sprintf("this job sends %s to the endpoint %s. "+
			"To send all rows afterwards, run signalbox sinks sync %[2]s --table %s", sent, to.Endpoint.Name, t.Name)})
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
