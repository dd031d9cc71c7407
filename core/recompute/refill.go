package recompute

import (
	"slices"

	"signalbox/engine"
)

// refill plans to recompute the new aggregate functions of a table in the groups that have not ended. The table keeps
// its state and emits the changed rows itself, so the job writes no rows, and the table's readers only get revisions.
func (p *planner) refill(x engine.Replacement) {
	t := table{x.Table, p.catalog.Traits(x.Table)}
	if p.Horizon == nil || t.Suspended || x.Inseparable {
		return
	}

	limit := p.Horizon(x.Since)
	covered := p.catalog.Backfill(t.name, p.Tables, limit).Loss == ""
	read := engine.Period{From: x.Since}
	if x.Windowed && t.local() {
		open, needed := p.rowsFor(t, limit, engine.Period{From: x.Watermark})
		covered = covered || (open.Skipped == "" && open.Uncovered == 0)
		if t.Columnar {
			read.From = max(read.From, needed.From)
		}
	}

	if covered {
		p.add(t, Refill, engine.Backfill{Table: t.name}).Read = read
	}
}

// Refilled lists the tables whose replaced aggregates the plan recomputes.
func (p *Planned) Refilled() (tables []string) {
	for _, a := range p.Actions {
		if a.Kind == Refill {
			tables = append(tables, a.Name())
		}
	}
	return tables
}

// Written lists all tables that the job of a request changes.
func (r *Request) Written() []string { return slices.Concat(r.Tables, r.Refills) }

// replaced lists the tables of a pass whose rows the job writes.
func (p *pass) replaced() []string {
	return slices.DeleteFunc(p.Names(), func(name string) bool { return slices.Contains(p.refills, name) })
}
