package catalog

import (
	"context"
	"slices"

	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/internal/errcode"
	"signalbox/internal/feature"
)

// This file upgrades the row IDs of a table, if the IDs of an earlier release can make it lose rows. Only a backfill
// can change IDs, because it deletes the stored rows of its time range whatever their IDs are.

// changePlanner plans a change together with its backfill.
type changePlanner func(ctx context.Context, change ddl.Change, from string) (*engine.Plan, *backfill, error)

// planUpgrades plans a change together with the backfill of the tables in Request.Upgrade.
func (c *Catalog) planUpgrades(ctx context.Context, planner changePlanner, change ddl.Change,
	r *Request) (*engine.Plan, *backfill, error) {
	if len(r.Upgrade) == 0 {
		return planner(ctx, change, r.From)
	}
	if err := c.needs("--upgrade", feature.DistinctRowIDs); err != nil {
		return nil, nil, err
	}

	first, err := c.State.Plan(change)
	if err != nil {
		return nil, nil, err
	}
	for _, name := range r.Upgrade {
		if t := first.Next.Find(name); t == nil || t.Kind != ddl.KindStreaming {
			return nil, nil, errcode.Errorf(errcode.NotFound,
				"there is no streaming table %q; signalbox query 'SHOW TABLES' lists them", name)
		}
	}

	change.Anew = c.outdatedIDs(first, r.Upgrade)
	p, b, err := planner(ctx, change, r.From)
	if err != nil {
		return nil, nil, err
	}

	for _, name := range r.Upgrade {
		t := p.Next.Find(name)
		if step := p.Step(t.Kind, t.Name); step.Effect == ddl.Unchanged {
			step.Because("it needs no upgrade")
		} else if t.HasOutdatedIDs() {
			return nil, nil, refuseUpgrade(t.Name, b)
		}
	}
	return p, b, nil
}

// refuseUpgrade returns the error for a table that would still have outdated IDs after the change. b may be nil.
func refuseUpgrade(table string, b *backfill) error {
	why := "history has no readings in that range to recompute it from; declare its query under another name instead"
	if b != nil && b.keepsIDs != "" {
		why = b.keepsIDs
	}
	return errcode.Errorf(errcode.Invalid, "%s cannot be upgraded: %s", table, why)
}

// outdatedIDs returns the tables that still have outdated IDs after a plan. It returns nil if the cluster's feature
// level has no newer IDs.
func (c *Catalog) outdatedIDs(p *engine.Plan, tables []string) []string {
	if !feature.At(c.Level()).Has(feature.DistinctRowIDs) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(tables), func(name string) bool { return !p.Next.Find(name).HasOutdatedIDs() })
}

// doubledByNewIDs checks whether stored rows with outdated IDs would remain beside their successors with new IDs. If
// so, it returns the reason and what the user can do instead, and otherwise "". first is the plan without the backfill.
func (b *backfill) doubledByNewIDs(first *engine.Plan) string {
	for _, a := range b.Actions {
		t := first.Next.Find(a.Name())
		hasRows := a.Existed || t.HasOutdatedIDs() // a new table has outdated IDs only if it inherits them from a dropped one
		if !hasRows || !t.StoresOutdatedIDs() {
			continue
		}

		if a.Overlay {
			return "history does not cover all rows of " + t.Name + ", and none of its columns has the time that tells " +
				"which, so new IDs would double them; declare its query under another name instead"
		}
		if input := b.revisesUncovered(t, a.Since); input != "" {
			return "late readings can still revise rows of " + input + " from before the recomputed range, and new IDs " +
				"would double them in " + t.Name + "; use an earlier --from, or wait until their allowed_lateness is over"
		}
	}
	return ""
}

// revisesUncovered returns the name of a table that can still revise rows of t up to an event time, or "" if there is
// none. A recomputed aggregate leaves out the windows from before its range, but a table without an aggregate passes on
// all revisions of its inputs.
func (b *backfill) revisesUncovered(t *ddl.Relation, until int64) string {
	if until == 0 || t.Kind != ddl.KindStreaming || t.Changelog == plan.AppendOnly {
		return ""
	}

	if len(plan.Aggregates(t.Query.Root)) > 0 {
		if !slices.Contains(b.Tables, t.Name) && b.Catalog.Traits(t.Name).StateFrom <= until {
			return t.Name
		}
		return ""
	}

	for _, name := range t.Reads {
		if input := b.revisesUncovered(b.Catalog.Next.Find(name), until); input != "" {
			return input
		}
	}
	return ""
}
