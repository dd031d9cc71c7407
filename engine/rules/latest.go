package rules

import (
	"slices"

	"signalbox/engine/alert"
	"signalbox/engine/ddl"
	"signalbox/engine/rules/latest"
	"signalbox/engine/stream"
	"signalbox/internal/feature"
)

// latestTables lets rules on tables of latest values see every reading; see package latest.
type latestTables struct {
	// catalog is the catalog for which views and recorders were built. nil makes Prepare build them again.
	catalog Catalog
	// views has an element for each rule, which is nil if the rule does not read a table of latest values.
	views []*latest.View
	// recorders is keyed by table name. Rules on the same table share a recorder.
	recorders map[string]*latest.Recorder
	lanes     latest.Lanes
}

// Prepare attaches recorders to the tables of latest values that rules read. It must run before the tables of an entry.
func (r *Runner) Prepare() {
	if !r.host.Features().Has(feature.AlertEpisodes) {
		return
	}

	l := &r.latest
	catalog := r.host.Catalog()
	if l.catalog != catalog {
		r.findLatest(catalog)
	}

	for name, recorder := range l.recorders { // unordered: one each
		recorder.Reset()
		recorder.Withholds = r.host.Features().Has(feature.AlertReplays)
		recorder.WholeMessages = r.host.Features().Has(feature.WholeRows)
		catalog.Running(name).Pipeline().SetTap(stream.Tap{Node: recorder.Node, Use: recorder.Record})
	}

	l.lanes.Expire(r.entry.Version, r.host.Clock().Now, func(table, agent string, since int64) bool {
		rule := slices.IndexFunc(l.views, func(v *latest.View) bool { return v != nil && v.Table == table })
		return rule >= 0 && (r.behind(rule, agent) || r.owes(rule, agent, since))
	})

	for i, v := range l.views {
		if v != nil && r.entry.NewSecond {
			l.lanes.Interrupt(v.Table, func() map[string]bool { return r.offlineAgents(i) })
		}
	}
}

// offlineAgents returns the agents of a rule's streams that are offline.
func (r *Runner) offlineAgents(rule int) map[string]bool {
	offline := map[string]bool{}
	for _, s := range r.sources(rule).streams {
		for _, b := range s.Frontiers().Behind {
			if b.Reason == stream.ReasonOffline {
				offline[b.Agent] = true
			}
		}
	}
	return offline
}

// releaseVersions completes the versions that have waited for a backlog. It must run after the tables of an entry.
func (r *Runner) releaseVersions() {
	for _, recorder := range r.latest.recorders { // unordered: one each
		if recorder.Withholds {
			recorder.Release()
		}
	}
}

// findLatest removes all taps, and builds the views and recorders for a catalog.
func (r *Runner) findLatest(catalog Catalog) {
	for _, d := range catalog.Declared().Relations {
		if pipe := catalog.Running(d.Name).Pipeline(); pipe != nil {
			pipe.SetTap(stream.Tap{})
		}
	}

	l := &r.latest
	l.catalog = catalog
	l.views = make([]*latest.View, len(r.rules))
	l.recorders = map[string]*latest.Recorder{}

	for i := range r.rules {
		l.views[i] = r.latestView(i)
		v := l.views[i]
		if v == nil {
			continue
		}
		if l.recorders[v.Table] == nil {
			l.recorders[v.Table] = &latest.Recorder{Table: v.Table, Node: v.Node, Lanes: &l.lanes, Backlog: r.isBacklog,
				Behind:    func(agent string) bool { return r.behind(i, agent) },
				Overtakes: func(agent string, at int64) bool { return r.precededBy(i, agent, at) },
				Owes:      func(agent string, before int64) bool { return r.owes(i, agent, before) }}
		}
		l.recorders[v.Table].Need(v.Columns)
	}
}

// latestView returns the view through which a rule can read every version of its table's rows, or nil if there is none.
func (r *Runner) latestView(rule int) *latest.View {
	p := &r.rules[rule]
	declared := r.latest.catalog.Declared()
	// A rule with now() would misjudge an old version.
	if len(p.reeval.scans) != 1 || p.reeval.clocked {
		return nil
	}

	// A rule that tracks the rows of its table recognizes their versions by the key.
	scan := *p.reeval.scans[0]
	if table := declared.Find(scan.Table); table != nil && r.followsRows() && r.tracking(rule, table).Holders {
		scan.Columns = slices.Clone(scan.Columns)
		for _, name := range r.rowKey(rule, table) {
			if c := ddl.Ordinal(table.Schema, name); !slices.Contains(scan.Columns, c) {
				scan.Columns = append(scan.Columns, c)
			}
		}
	}

	v := latest.Find(declared, &scan, p.reeval.read[0])
	if v == nil || !v.Filters {
		return v
	}

	// The table filters rows. A row that it leaves out must neither be reported as absent later, nor clear the alert of
	// another row.
	if p.AbsentFor > 0 || !r.identifies(rule, declared.Find(v.Table)) {
		return nil
	}
	return v
}

// isBacklog reports whether a batch is part of a backlog. If b is nil or is not a batch of the entry, as for the rows
// of a table, it reports whether the entry has only backlog batches.
func (r *Runner) isBacklog(b *stream.Batch) bool {
	all := len(r.entry.Batches) > 0
	for _, x := range r.entry.Batches {
		if b != nil && x.Rows == b.Rows {
			return x.Backlog
		}
		all = all && x.Backlog
	}
	return all
}

// feedVersions runs a rule over the recorded versions of its table's rows. complete reports whether these versions
// cover all rows that the table emits in this entry.
func (r *Runner) feedVersions(rule int, table Relation) (complete bool, err error) {
	if r.latest.views == nil || r.latest.views[rule] == nil {
		return false, nil
	}

	view := r.latest.views[rule]
	recorder := r.latest.recorders[view.Table]
	var channels []int
	if r.host.Features().Has(feature.PlainChannels) {
		channels = view.Judged
	}
	versions := recorder.Versions()
	judge := func(v *latest.Versions) []int32 { return r.meetCondition(rule, table, view, v) }

	disordered := r.set.Disordered()
	for i := range versions {
		v := recorder.Messages(versions[i], channels, r.host.Features(), judge)
		if v = recorder.Judgeable(v, view.Judged); v.Rows.Len == 0 {
			continue
		}

		in := input{backlog: v.Backlog}
		in.Rows, in.hidden = view.Rows(v)
		if v.Agent(0) != "" {
			in.agent = v.Agent
		}
		if err := r.observe(rule, table, &in); err != nil {
			return false, err
		}
	}

	// The rule drops a reading that is out of order, but that reading may still be the newest one for some columns. The
	// rule then needs the table's own row too.
	partial := func(v latest.Versions) bool { return v.Carried && !v.Backlog }
	missed := r.set.Disordered() > disordered && slices.ContainsFunc(versions, partial)
	return len(versions) > 0 && !missed, nil
}

// meetCondition returns the versions for which a rule's condition is true. It changes no alert, and rejects no row.
func (r *Runner) meetCondition(rule int, table Relation, view *latest.View, v *latest.Versions) (met []int32) {
	p := &r.rules[rule]
	tick := r.host.Clock().Tick
	if p.Quota.Suspended {
		return nil
	}

	rows, hidden := view.Rows(v)
	res, err := r.apply(p.pipe, table.Declared().Name, stream.Batch{Rows: rows}, p.Quota.Refill(tick))
	// An error is reported later, by observe.
	if err != nil || res.Rows == nil {
		return nil
	}
	p.Quota.Charge(tick, res)

	for i, origin := range res.From {
		cond := res.Rows.Cols[res.Rows.Schema.Ordinal(alert.CondColumn)]
		if isTrue(cond, i) && (hidden == nil || !hidden[origin]) {
			met = append(met, origin)
		}
	}
	return met
}

// expired lists the deleted rows that are gone, as opposed to those that a filter leaves out.
func (c *Changes) expired() (rows []int32) {
	for i, deleted := range c.Deleted {
		if deleted && (c.LeftOut == nil || !c.LeftOut[i]) {
			rows = append(rows, int32(i))
		}
	}
	return rows
}
