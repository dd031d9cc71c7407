package engine

import (
	"slices"

	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/engine/rules"
	"signalbox/engine/stream"
	"signalbox/internal/feature"
)

// ruleHost adapts an Engine to the interface rules.Host.
type ruleHost struct{ e *Engine }

func (e *Engine) newRules() *rules.Runner {
	r := rules.New(ruleHost{e})
	r.Entry().Working = e.working.Store
	r.Entry().Reject = func(from rules.Relation, label string, row *stream.Refused) {
		e.reject(from.(*relation), refusedBy(label, from.Declared().Name, row))
	}
	return r
}

func (h ruleHost) Catalog() rules.Catalog { return h.e.cat }

func (h ruleHost) Features() feature.Set { return feature.Live(&h.e.level) }

func (h ruleHost) Clock() rules.Clock {
	e := h.e
	return rules.Clock{Index: e.lastIndex, Tick: e.tick, Now: e.now(), Wall: e.clock != 0, MaxAge: e.opt.MaxAlertAge}
}

func (h ruleHost) Vehicle(agent string) bool { return h.e.isVehicle != nil && h.e.isVehicle(agent) }

func (h ruleHost) Version(n plan.Node) uint64 { return h.e.tablesOf(nil).staticVersion(n) }

func (h ruleHost) Compile(label string, q *plan.Query) (*stream.Pipeline, error) {
	opt := h.e.streamOptions(&relation{Relation: &ddl.Relation{Name: label}})
	h.e.tablesOf(nil).evaluateIn(&opt, q.Root)
	opt.ListFrom = true
	opt.OmitIDs = true
	return stream.Compile(q, opt)
}

// prepareRules passes the readings of an entry to the rules. It runs before the tables.
func (e *Engine) prepareRules(sent []StreamBatch) {
	in := e.alerts.Entry()
	in.Version = e.version
	in.NewSecond = e.newSecond
	in.Batches = in.Batches[:0]
	for i := range e.batches {
		x := &e.batches[i]
		in.Batches = append(in.Batches, rules.Batch{Batch: &x.b, Stream: x.rel, Backlog: x.replayed})
	}
	in.HeldUp = e.appendHeldUp(in.HeldUp[:0], sent)
	e.alerts.Prepare()
}

// appendHeldUp appends the agents for rules.Entry.HeldUp.
func (e *Engine) appendHeldUp(agents []string, sent []StreamBatch) []string {
	if !e.features().Has(feature.BatchesInFlight) {
		return agents
	}

	oldest := e.now() - rules.MaxTransit
	for i := range sent {
		b := &sent[i]
		old := b.Received != 0 && column.FloorMicros(b.Received) < oldest
		if old && !b.Replayed && !b.imported() {
			agents = append(agents, b.Origin.Agent)
		}
	}
	slices.Sort(agents)
	return agents
}

// runRules evaluates the rules after the tables.
func (e *Engine) runRules(meter Meter, repaired []Changes) (err error) {
	in := e.alerts.Entry()
	in.Changes = in.Changes[:0]
	for i := range e.out.Changes {
		c := &e.out.Changes[i]
		rows := stream.Batch{Rows: c.Rows, IDs: c.IDs, Revisions: c.Revisions, Deleted: c.Deleted, LeftOut: c.leftOut}
		in.Changes = append(in.Changes, rules.Changes{Batch: rows, Table: c.Table, Unchanged: c.Unchanged, Runs: c.runs})
	}

	in.Repaired = nil
	for _, c := range repaired {
		// A later item of the entry may have dropped or edited the table.
		r := e.cat.find(c.Table)
		if r == nil || !r.Schema.SameFields(c.Rows.Schema) {
			continue
		}

		c = c.Filter(func(i int) bool { return !c.IsDeleted(i) })
		rows := &column.Batch{Schema: r.Schema, Cols: c.Rows.Cols, Len: c.Rows.Len}
		in.Repaired = append(in.Repaired, rules.Changes{Batch: stream.Batch{Rows: rows, IDs: c.IDs}, Table: r.Name})
	}

	e.out.Alerts, err = e.alerts.Run(meter.Ran)
	return err
}

// restoreRule declares a rule as it was planned before.
func (e *Engine) restoreRule(r alert.Rule, set string) (*ddl.Rule, error) {
	rule, err := e.ddlState().RestoreRule(r, set)
	if err == nil {
		e.cat.Rules = append(e.cat.Rules, rule)
	}
	return rule, err
}

// runRulesOf installs alert rules in a new branch. They start without alerts.
func (e *Engine) runRulesOf(list []*ddl.Rule) error {
	running := make([]rules.Rule, len(list))
	for i, r := range list {
		planned, err := e.restoreRule(r.Rule, r.Set)
		if err == nil {
			running[i], err = e.alerts.Next(planned)
		}
		if err != nil {
			return err
		}
	}

	_, err := e.alerts.Replace(running)
	return err
}

// The rest implements rules.Catalog and rules.Relation.

func (c *catalog) Declared() *ddl.Catalog { return c.Catalog }

func (c *catalog) Running(name string) rules.Relation {
	if r := c.find(name); r != nil {
		return r
	}
	return nil
}

func (c *catalog) Streams(names []string) (list []rules.Relation) {
	for _, r := range c.streams(names, nil) {
		list = append(list, r)
	}
	return list
}

func (c *catalog) Certified(table rules.Relation) int64 { return c.certified(table.(*relation)) }

func (r *relation) Declared() *ddl.Relation { return r.Relation }

func (r *relation) Certified() (low int64, ok bool) { return r.lowWater, r.certified }

func (r *relation) Frontiers() *stream.Agents { return &r.agents }

func (r *relation) Pipeline() *stream.Pipeline { return r.pipe }

func (r *relation) Loaded() uint64 { return r.rowsVersion }

func (r *relation) Retains(id RowID) bool { return r.results.Has(id) }

func (r *relation) Lookup(ids []RowID) stream.Batch {
	rows, found, revisions := r.results.Lookup(ids)
	return stream.Batch{Rows: rows, IDs: found, Revisions: revisions}
}
