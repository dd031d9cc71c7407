package recompute

import (
	"slices"

	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
)

// This file guards the readers of updating tables, such as months over days. If a pass does not replace the state of
// such an input, the readers are seeded with the rows that it has in memory; see engine.Plan.Seed.

// updatingInputs returns the updating tables with periods whose rows a table reads, directly or indirectly.
func (p *planner) updatingInputs(table string) (inputs []*ddl.Relation) {
	if !plan.Changing(p.catalog.Next.Find(table).Query.Root) {
		return nil
	}
	for _, r := range p.catalog.Next.Dependencies([]string{table}) {
		if r.Name != table && r.Kind == ddl.KindStreaming && r.Changelog == plan.Upsert && p.catalog.Next.Classify(r).Windowed {
			inputs = append(inputs, r)
		}
	}
	return inputs
}

// distrustPartialSeeds limits the job to coverage where a seed may lack periods. After an edit has started a table
// empty, only results.db has its older rows, and its readers must keep what they have computed from those.
func (p *planner) distrustPartialSeeds() {
	for _, name := range slices.Clone(p.Tables) {
		for _, input := range p.updatingInputs(name) {
			if input.Since != 0 && !slices.Contains(p.Tables, input.Name) {
				p.Tables = append(slices.Clip(p.Tables), input.Name) // the catalog then takes its rows from history
				p.seedsFrom = max(p.seedsFrom, input.Since+1)
			}
		}
	}
}

// cutsOpenPeriod reports whether a new state would have only a part of a period in which an input can still revise a row.
// That revision would rewrite the period with a part of its total.
func (p *planner) cutsOpenPeriod(t table, limit engine.Horizon) bool {
	revisesUncovered := func(input *ddl.Relation) bool {
		if plan.Changing(input.Query.Root) {
			return false // it revises its rows only when its own inputs do
		}
		rows, _ := p.rowsFor(t, limit, engine.Period{From: p.catalog.Traits(input.Name).StateFrom})
		return rows.Uncovered != 0
	}
	return t.Bounded && slices.ContainsFunc(p.updatingInputs(t.name), revisesUncovered) && !p.getsWholeSeeds(t, limit)
}

// getsWholeSeeds reports whether the new state of a table would come from seeds that lack no period.
func (p *planner) getsWholeSeeds(t table, limit engine.Horizon) bool {
	replayed := []string{t.name}
	for _, input := range p.updatingInputs(t.name) {
		replacesState := func(a Action) bool { return a.Name() == input.Name && a.Kind == ReplaceState }
		if input.Since != 0 || slices.ContainsFunc(p.actions, replacesState) {
			replayed = append(replayed, input.Name)
		}
	}
	return p.catalog.Backfill(t.name, replayed, limit).Since == 0
}

// seedTotals completes a repair for the totals whose periods began before history. It recomputes them once more, from
// seeds alone, after the other passes have corrected their inputs. Rows of earlier periods stay as they are.
func (p *planner) seedTotals() {
	var seeded []string
	for _, main := range slices.Clone(p.actions) {
		t := table{main.Name(), p.catalog.Traits(main.Name())}
		repaired := p.repairedInInputs(t)
		late := t.Claimed.Times().Within(repaired)
		leavesOut := !late.Empty() && late.Within(main.Repair.Range) != late
		if !leavesOut || t.Closed || !p.catalog.SeedsSuffice(append(seeded, t.name)) {
			continue
		}

		// An input that began later lacks the earlier rows, and a repair replaces no row from before an edit.
		rows, _ := p.rowsFor(t, horizonFrom(t.Applies), engine.Period{From: late.From})
		if rows.Skipped != "" || rows.Uncovered != 0 {
			continue
		}

		a := p.add(t, ReplaceState, rows.Backfill)
		a.Read = engine.Never()
		a.Sorted = engine.Never()
		a.seeded = true
		main.Repair.Range = repaired
		seeded = append(seeded, t.name)
	}
}

// repairedInInputs returns the period whose late readings the planned actions add to all tables that t reads.
func (p *planner) repairedInInputs(t table) engine.Period {
	repaired := p.Range
	reads := p.catalog.Next.Find(t.name).Reads
	for _, a := range p.actions {
		if a.Repair != nil && slices.Contains(reads, a.Name()) {
			repaired = repaired.Within(a.Repair.Range)
		}
	}
	return repaired
}
