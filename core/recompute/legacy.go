package recompute

import (
	"context"
	"slices"

	"signalbox/core/fsm"
	"signalbox/core/fsm/job"
	"signalbox/engine"
	"signalbox/engine/ddl"
)

// During a rolling upgrade, the runner writes the log items of feature levels 2 and 3. At level 3, each pass is a job
// of its own. Level 2 has no jobs: a change replaces tables as a whole, and carries all their rows.

// downgrade changes a pass to what a node at feature level 3 will decode from it. That level sorts either all readings
// or none.
func (t *task) downgrade(p *job.Pass, catalog *engine.Plan) {
	p.ChangedOnly = false
	if p.Sorted.Empty() && len(t.State.Imported().Into(catalog.Streams(p.Names()))) == 0 {
		p.Ordered = 0
	} else {
		p.Sorted = engine.Period{}
	}
}

// hasLegacyImport reports whether a table reads a stream with an import from feature level 3. That import counted all
// readings in event-time order. Later jobs must do the same, or late readings would drop out or join other static rows.
func (p *planner) hasLegacyImport(t table) bool {
	imports := slices.Concat(p.Imports, p.Dropped).Into(p.catalog.Streams([]string{t.name}))
	return slices.ContainsFunc(imports, func(x job.Imported) bool { return x.Arrived == 0 })
}

// uploadRows uploads the rows that a job would send at a later feature level: the deletions of a forget, and the rows
// that left memory.
func (t *task) uploadRows(ctx context.Context, evicted *job.Pieces) (u fsm.Upload, err error) {
	var pieces [][]byte
	for _, table := range t.State.Footprint(engine.Selector{Name: t.Stream, Key: t.Readings.Key}).Tables {
		err := t.ScanDevice(ctx, table, 0, func(rows engine.Changes) error {
			pieces = job.AppendPieces(pieces, &rows)
			return nil
		})
		if err != nil {
			return u, err
		}
	}

	pieces = append(pieces, evicted.All()...)
	if len(pieces) == 0 {
		return u, nil
	}
	return t.Upload(ctx, "$rows", pieces)
}

// finishLegacy is finish for the feature levels that have no OpFinish.
func (t *task) finishLegacy(ctx context.Context) error {
	if t.Cause != job.Refresh {
		return t.flush(ctx) // a forget without tables to recompute
	}

	catalog, err := t.State.Plan(ddl.Change{})
	if err == nil {
		done := fsm.Refresh{Base: catalog.Version, Tables: t.Tables, From: t.Range.From, To: t.Range.To}
		_, err = t.takeEffect(ctx, fsm.RefreshItem(done))
	}
	return err
}
