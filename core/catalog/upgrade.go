package catalog

import (
	"context"
	"slices"

	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/engine/errcode"
	"signalbox/internal/feature"
)

// This file gives the rows of a table new IDs, if those of an earlier release can make it lose rows. Only a backfill
// does that, because it deletes the stored rows of its time range whatever their IDs are.

// changePlanner plans a change together with its backfill.
type changePlanner func(ctx context.Context, change ddl.Change, from string) (*engine.Plan, *backfill, error)

// planUpgrades plans a change together with the backfill of the tables in Request.Upgrade.
func (c *Catalog) planUpgrades(ctx context.Context, plan changePlanner, change ddl.Change,
	r *Request) (*engine.Plan, *backfill, error) {
	if len(r.Upgrade) == 0 {
		return plan(ctx, change, r.From)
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
	p, b, err := plan(ctx, change, r.From)
	if err != nil {
		return nil, nil, err
	}
	for _, name := range r.Upgrade {
		t := p.Next.Find(name)
		if step := p.Step(t.Kind, t.Name); step.Effect == ddl.Unchanged {
			step.Because("it needs no upgrade")
		} else if t.HasOutdatedIDs() {
			return nil, nil, refuseUpgrade(t.Name, first, b)
		}
	}
	return p, b, nil
}

func refuseUpgrade(table string, first *engine.Plan, b *backfill) error {
	why := "history has no readings in that range to recompute it from"
	if b != nil && b.doubledByNewIDs(first) != "" {
		why = "history does not cover all rows of " + b.doubledByNewIDs(first) +
			", and none of its columns has the time that tells which, so new IDs would double them"
	}
	return errcode.Errorf(errcode.Invalid, "%s cannot be upgraded: %s; declare its query under another name instead", table, why)
}

// outdatedIDs returns those of some tables that need new IDs after a plan, and can get them.
func (c *Catalog) outdatedIDs(p *engine.Plan, tables []string) []string {
	if !feature.At(c.Level()).Has(feature.DistinctRowIDs) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(tables), func(name string) bool { return !p.Next.Find(name).HasOutdatedIDs() })
}

// doubledByNewIDs names a table in which the backfill replaces rows by their outdated IDs, and so would keep them
// beside rows with new ones; "" = there is none. first is the plan without the backfill.
func (b *backfill) doubledByNewIDs(first *engine.Plan) string {
	for _, a := range b.Actions {
		t := first.Next.Find(a.Name())
		hasRows := a.Existed || t.HasOutdatedIDs() // a new table inherits them only from a dropped one
		if a.Overlay && hasRows && t.StoresOutdatedIDs() {
			return t.Name
		}
	}
	return ""
}
