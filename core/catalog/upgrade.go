package catalog

import (
	"cmp"
	"context"
	"slices"
	"time"

	"signalbox/core/recompute"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
	"signalbox/internal/errcode"
	"signalbox/internal/feature"
)

// This file plans the upgrade of outdated tables, which engine/ddl/upgrade.go defines.

// changePlanner plans a change together with its backfill.
type changePlanner func(ctx context.Context, change ddl.Change, from string) (*engine.Plan, *backfill, error)

// planUpgrades plans a change together with the upgrade of the tables in Request.Upgrade, which it may add to the
// change. A request for nothing but one upgrade gets a way that loses nothing, if there is one. Otherwise the tables
// are recomputed, and the plan shows what that loses.
func (c *Catalog) planUpgrades(ctx context.Context, planner changePlanner, change *ddl.Change,
	r *Request) (*engine.Plan, *backfill, error) {
	if len(r.Upgrade) == 0 {
		return planner(ctx, *change, r.From)
	}
	if err := c.needs("--upgrade", feature.DistinctRowIDs); err != nil {
		return nil, nil, err
	}

	first, err := c.propose(ctx, *change)
	if err != nil {
		return nil, nil, err
	}
	for _, name := range r.Upgrade {
		if t := first.Next.Find(name); t == nil || t.Kind != ddl.KindStreaming {
			return nil, nil, errcode.Errorf(errcode.NotFound,
				"there is no streaming table %q; signalbox query 'SHOW TABLES' lists them", name)
		}
	}

	outdated := c.outdated(first, r.Upgrade)
	isAlone := len(outdated) == 1 && !first.Changes && len(r.Files) == 0 && r.From == ""
	if isAlone && feature.At(c.Level()).Has(feature.TableUpgrades) {
		p, b, err := c.planLosslessUpgrade(ctx, planner, change, first, first.Next.Find(outdated[0]).Name)
		if err == nil || r.automatic {
			return p, b, err
		}
	}

	recomputing := *change
	recomputing.Anew = outdated
	p, b, err := planner(ctx, recomputing, r.From)
	if err != nil {
		return nil, nil, err
	}

	for _, name := range r.Upgrade {
		t := p.Next.Find(name)
		if step := p.Step(t.Kind, t.Name); step.Effect == ddl.Unchanged {
			step.Because("it needs no upgrade")
		} else if t.IsOutdated(c.Level()) {
			return nil, nil, errcode.Errorf(errcode.Invalid, "%s cannot be upgraded: %s", t.Name, whyStillOutdated(b))
		}
	}
	return p, b, nil
}

// planLosslessUpgrade recomputes a table if history suffices for it and for its readers, and otherwise cuts it over.
// first is the plan without any change.
func (c *Catalog) planLosslessUpgrade(ctx context.Context, planner changePlanner, change *ddl.Change, first *engine.Plan,
	table string) (*engine.Plan, *backfill, error) {
	recomputing := *change
	recomputing.Anew = []string{table}
	p, b, err := planner(ctx, recomputing, currentQueriesFrom(first, table))
	if err != nil {
		return nil, nil, err
	}
	harm := c.harmOfUpgrade(first, p, b, table)
	if harm == "" {
		return p, b, nil
	}

	cuttingOver := *change
	cuttingOver.Upgrade = []string{table}
	p, _, err = planner(ctx, cuttingOver, "now")
	if err == nil && slices.ContainsFunc(p.Steps, func(s ddl.Step) bool { return s.Loses() }) {
		err = errcode.Errorf(errcode.Invalid, "a table that reads it would start empty")
	}
	if err != nil {
		return nil, nil, errcode.Errorf(errcode.Invalid, "it cannot be recomputed, because %s. "+
			"Nor can it be corrected from now on: %v", harm, err)
	}

	p.Step(ddl.KindStreaming, table).Because("it is not recomputed, because " + harm)
	*change = cuttingOver
	return p, nil, nil
}

// currentQueriesFrom returns the time from which the rows of a table and its readers are those of their current
// queries, as Request.From. Earlier rows belong to other queries, or were left out on purpose.
func currentQueriesFrom(p *engine.Plan, table string) string {
	from := int64(0)
	for _, name := range append(p.Next.Readers(table), table) {
		from = max(from, p.Traits(name).Applies)
	}
	if from == 0 {
		return ""
	}
	return time.UnixMicro(from).UTC().Format(time.RFC3339Nano)
}

// harmOfUpgrade says why a table must not be upgraded by the plan p with the backfill b, which may be nil. It returns
// "" if that loses nothing. first is the plan without any change.
func (c *Catalog) harmOfUpgrade(first, p *engine.Plan, b *backfill, table string) string {
	if b == nil || p.Next.Find(table).IsOutdated(c.Level()) {
		return whyStillOutdated(b)
	}

	// A replay would run a query that has exceeded its budget, or has even ended the process.
	for _, name := range first.Inputs(b.Tables) {
		if first.Next.Find(name).Suspended != "" {
			return name + " is suspended"
		}
	}

	for i := range b.Actions {
		a := &b.Actions[i]
		was := first.Traits(a.Name())
		if hadLateness := first.Next.Find(a.Name()).Options.AllowedLateness > 0; !hadLateness && was.StateFrom <= 0 {
			was.StateFrom = p.Traits(a.Name()).RevisableFrom // its periods are meant to close from now on
		}

		// Windows from before the table's own start never had state.
		isCutShort := a.Since != 0 && (a.Since >= was.Applies || was.EditedAt != 0)
		switch {
		case a.Loss != "":
			return a.Name() + " would lose " + a.Loss
		case a.Reopens:
			return "the closed rows of " + a.Name() + " would get readings that came too late for them"
		case a.Kind != recompute.ReplaceState || a.Overlay || a.UncertainUntil != 0:
			return "history covers only a part of the rows of " + a.Name()
		case was.LacksBound:
			return "a replay of " + a.Name() + " may treat rows as late that were on time"
		case isCutShort && a.Since >= was.StateFrom:
			return a.Name() + " would no longer take late readings for its older windows"
		case c.runner().RewritesUserTable(b.Planned, a.Name()):
			return "the rows of " + a.Name() + " in its cassandra_table cannot be compared"
		}
	}
	return ""
}

// whyStillOutdated explains why a backfill, which may be nil, leaves a table outdated.
func whyStillOutdated(b *backfill) string {
	if b == nil {
		return "history has no readings in that range to recompute it from"
	}
	return cmp.Or(b.keepsIDs, "this release refuses its query, for the reason that signalbox check gives")
}

// outdated returns those of some tables that are still outdated after a plan.
func (c *Catalog) outdated(p *engine.Plan, tables []string) []string {
	return slices.DeleteFunc(slices.Clone(tables), func(name string) bool { return !p.Next.Find(name).IsOutdated(c.Level()) })
}

// redeclaredAfterCutOver returns those of some tables that a plan creates or edits, and whose only flaw is that older
// rows keep their former IDs. A backfill would lose rows with those.
func (c *Catalog) redeclaredAfterCutOver(p *engine.Plan, tables []string) []string {
	return slices.DeleteFunc(slices.Clone(tables), func(name string) bool {
		was, is := p.Was.Find(name), p.Next.Find(name)
		return is.IDsFrom == 0 || is.IsOutdated(c.Level()) || (was != nil && sql.Same(was.Text, is.Text))
	})
}

// doubledByNewIDs checks whether stored rows with outdated IDs would remain beside their successors with new IDs. If
// so, it returns the reason and what the user can do instead, and otherwise "". first is the plan without the backfill.
func (b *backfill) doubledByNewIDs(first *engine.Plan) string {
	undoesCutOver := func(name string) bool { return first.Next.Find(name).IDsFrom != b.Catalog.Next.Find(name).IDsFrom }
	for _, a := range b.Actions {
		t := first.Next.Find(a.Name())
		// A new table has former IDs only if it inherits them from a dropped one.
		hasRows := a.Existed || t.HasOutdatedIDs() || t.IDsFrom != 0
		getsNewIDs := t.StoresOutdatedIDs() || slices.ContainsFunc(first.Inputs([]string{t.Name}), undoesCutOver)
		if !hasRows || !getsNewIDs {
			continue
		}

		if a.Overlay {
			return "history does not cover all rows of " + t.Name + ", and none of its columns has the time that tells " +
				"which, so new IDs would double them; declare its query under another name instead"
		}
		if input := b.revisesUncovered(t, a.Since, map[*ddl.Relation]bool{}); input != "" {
			return "late readings can still revise rows of " + input + " from before the recomputed range, and new IDs " +
				"would double them in " + t.Name + "; use an earlier --from, or wait until their allowed_lateness is over"
		}
	}
	return ""
}

// revisesUncovered returns the name of a table that can still revise rows of t up to an event time, or "" if there is
// none. A recomputed aggregate leaves out the windows from before its range, but a table without an aggregate passes on
// all revisions of its inputs. seen has the tables that the search has reached by another path.
func (b *backfill) revisesUncovered(t *ddl.Relation, until int64, seen map[*ddl.Relation]bool) string {
	if until == 0 || t.Kind != ddl.KindStreaming || t.Changelog == plan.AppendOnly || seen[t] {
		return ""
	}
	seen[t] = true

	if len(plan.Aggregates(t.Query.Root)) > 0 {
		if !slices.Contains(b.Tables, t.Name) && b.Catalog.Traits(t.Name).StateFrom <= until {
			return t.Name
		}
		return ""
	}

	for _, name := range t.Reads {
		if input := b.revisesUncovered(b.Catalog.Next.Find(name), until, seen); input != "" {
			return input
		}
	}
	return ""
}
