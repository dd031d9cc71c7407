package engine

import (
	"slices"

	"signalbox/engine/internal/latest"
	"signalbox/engine/stream"
)

// latestTables lets rules on tables of latest values see every reading; see package latest.
type latestTables struct {
	cat       *catalog       // for which the next two hold
	views     []*latest.View // by rule; nil = it reads something else
	recorders map[string]*latest.Recorder
	lanes     latest.Lanes
}

// prepare runs before the tables of an entry.
func (a *alerting) prepare() {
	if !FeatureAlertEpisodes.At(a.e.level) {
		return
	}
	l := &a.latest
	if l.cat != a.e.cat {
		a.findLatest()
	}
	for name, recorder := range l.recorders { // unordered: one each
		recorder.Reset()
		a.e.cat.find(name).pipe.SetTap(stream.Tap{Node: recorder.Node, Use: recorder.Record})
	}
	l.lanes.Expire(a.e.version, a.e.now(), func(table, agent string, since int64) bool {
		rule := slices.IndexFunc(l.views, func(v *latest.View) bool { return v != nil && v.Table == table })
		return rule >= 0 && (a.behind(rule, agent) || a.owes(rule, agent, since))
	})
}

func (a *alerting) findLatest() {
	l, cat := &a.latest, a.e.cat
	for _, r := range cat.list {
		if r.pipe != nil {
			r.pipe.SetTap(stream.Tap{})
		}
	}
	l.cat = cat
	l.views, l.recorders = make([]*latest.View, len(a.pipes)), map[string]*latest.Recorder{}
	for i := range a.pipes {
		l.views[i] = a.latestView(i)
		v := l.views[i]
		if v == nil {
			continue
		}
		if l.recorders[v.Table] == nil {
			l.recorders[v.Table] = &latest.Recorder{Table: v.Table, Node: v.Node, Lanes: &l.lanes, Backlog: a.isBacklog,
				Behind: func(agent string) bool { return a.behind(i, agent) }}
		}
		l.recorders[v.Table].Need(v.Columns)
	}
}

func (a *alerting) latestView(rule int) *latest.View {
	p := &a.pipes[rule]
	if len(p.reeval.scans) != 1 || p.reeval.clocked { // now() would misjudge an old version
		return nil
	}
	v := latest.Find(a.e.cat.Catalog, p.reeval.scans[0])
	if v == nil || !v.Filters {
		return v
	}
	// A row that is left out must neither be missed later, nor clear the alert of another row.
	if p.AbsentFor > 0 || !a.identifies(rule, a.e.cat.find(v.Table)) {
		return nil
	}
	return v
}

// isBacklog reports whether a batch came in the backlog lane. Rows of a table did if the whole entry did.
func (a *alerting) isBacklog(b *stream.Batch) bool {
	all := len(a.e.batches) > 0
	for i := range a.e.batches {
		x := &a.e.batches[i]
		if b != nil && x.b.Rows == b.Rows {
			return x.replayed
		}
		all = all && x.replayed
	}
	return all
}

// feedVersions runs a rule over the versions of its table's rows. complete says that the table's own rows add nothing.
func (a *alerting) feedVersions(rule int, r *relation) (complete bool, err error) {
	if a.latest.views == nil || a.latest.views[rule] == nil {
		return false, nil
	}
	view := a.latest.views[rule]
	versions := a.latest.recorders[view.Table].Versions()
	disordered := a.set.Disordered()
	for i := 0; i < len(versions) && !a.pipes[rule].suspended; i++ {
		v := &versions[i]
		in := ruleInput{replayed: v.Backlog}
		in.Rows, in.hidden = view.Rows(v)
		if v.Agent(0) != "" {
			in.agent = v.Agent
		}
		if err := a.observe(rule, r, in); err != nil {
			return false, err
		}
	}
	// A reading that is out of order may still be the newest one for some columns.
	partial := func(v latest.Versions) bool { return v.Carried && !v.Backlog }
	missed := a.set.Disordered() > disordered && slices.ContainsFunc(versions, partial)
	return len(versions) > 0 && !missed, nil
}

// expired lists the rows that are gone, as opposed to left out by a filter.
func (c *Changes) expired() (rows []int32) {
	for i, deleted := range c.Deleted {
		if deleted && (c.leftOut == nil || !c.leftOut[i]) {
			rows = append(rows, int32(i))
		}
	}
	return rows
}
