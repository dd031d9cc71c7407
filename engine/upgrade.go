package engine

import (
	"signalbox/engine/ddl"
	"signalbox/engine/rules"
	"signalbox/internal/feature"
)

// This file brings the declarations of earlier feature levels up to date. engine/ddl/upgrade.go defines the terms.

// adoptCurrentPlans plans all tables and rules at the level that has just begun. A table whose new plan differs keeps
// the old one, and is outdated from now on.
func (e *Engine) adoptCurrentPlans() error {
	declared := e.ddlState()
	next := newCatalog(&ddl.Catalog{Documents: e.cat.Documents})
	declared.Catalog = next.Catalog

	for _, r := range e.cat.list {
		if r.Kind == ddl.KindStreaming {
			var err error
			if r, err = e.withCurrentPlan(declared, r); err != nil {
				return err
			}
		}
		next.Add(r.Relation)
		next.add(r)
	}

	e.cat = next
	e.version++ // a backfill that was planned at the former level must be planned again
	if err := e.replanRules(declared); err != nil {
		return err
	}
	e.listSides()
	return nil
}

// withCurrentPlan returns a copy of a table that runs over the catalog of declared, with the table's state.
func (e *Engine) withCurrentPlan(declared *ddl.State, r *relation) (*relation, error) {
	running := func(d *ddl.Relation) (_ *relation, err error) {
		d.Schema = r.Schema
		d.Suspended = r.Suspended
		x := *r
		x.Relation = d
		x.pipe, err = e.compile(&x, r.pipe.Save)
		return &x, err
	}

	// Plans with the same meaning can still differ in the layout of their state.
	if d, same := declared.AtCurrentLevel(r.Relation); same {
		if x, err := running(d); err == nil {
			return x, nil
		}
	}
	return running(declared.Rederive(r.Relation, declared.Catalog))
}

// replanRules plans the running rules again. Their alerts carry over.
func (e *Engine) replanRules(declared *ddl.State) error {
	var planned []rules.Rule
	for _, old := range e.alerts.Rules() {
		fresh, err := declared.RestoreRule(declared.WithDefaultBy(old.Rule.Rule), old.Set)
		if err != nil {
			return err
		}

		d := *old.Rule
		d.Rule = fresh.Rule
		d.Query, d.Sources, d.Reads = fresh.Query, fresh.Sources, fresh.Reads
		rule, err := e.alerts.Next(&d)
		if err != nil {
			return err
		}
		e.cat.Rules = append(e.cat.Rules, &d)
		planned = append(planned, rule)
	}

	_, err := e.alerts.Replace(planned) // no condition has changed, so no rule has to be reconsidered
	return err
}

// UpgradeWithoutHistory upgrades the outdated tables of an engine whose results are stored nowhere. It cuts a table
// over if that is possible. Otherwise a table that has had readings keeps its plan, because one that starts empty loses
// its totals, and has no rows for the open periods.
func (e *Engine) UpgradeWithoutHistory() error {
	if !e.features().Has(feature.TableUpgrades) {
		return nil
	}

	for _, r := range e.cat.list {
		if !e.cat.find(r.Name).IsOutdated(e.level) {
			continue
		}

		table := []string{r.Name}
		if e.commit(ddl.Change{Upgrade: table}) == nil || e.cat.Newest(r.Reads) > 0 {
			continue
		}
		p, err := e.Plan(ddl.Change{Upgrade: table, Anew: table})
		if err == nil && !p.Next.Find(r.Name).IsOutdated(e.level) {
			if err := p.Commit(); err != nil {
				return err
			}
		}
	}
	return nil
}

// newestRowTime returns an upper bound of the event times that the rows inside a table's query have had.
func (c *catalog) newestRowTime(r *relation) int64 {
	// The times of windows and of other tables may be shifted ahead of those of the readings.
	newest := max(c.Newest(r.Reads), r.pipe.NewestWindow())
	for _, name := range r.Reads {
		input := c.find(name)
		if input.Kind != ddl.KindStreaming || input.Schema.Time < 0 {
			continue
		}

		newest = max(newest, input.results.EvictedUpTo)
		times := input.resultRows().Rows.Cols[input.Schema.Time]
		for i := range times.Len() {
			if !times.IsNull(i) {
				newest = max(newest, times.I64[i])
			}
		}
	}
	return newest
}
