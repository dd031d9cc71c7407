package engine

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"signalbox/engine/alert"
	"signalbox/engine/codec"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/engine/stream"
)

// alerting evaluates the alert rules over streams and streaming tables.
type alerting struct {
	e       *Engine
	set     *alert.Set         // its rules are sorted by group and name
	pipes   []rulePipe         // of each rule
	pending []alert.Transition // of a change of the rules, emitted with the next entry
	entry   stream.Entry
	source  [1]stream.Source
	batch   [1]stream.Batch

	returning  []string // see findReturning; sorted
	overtaking []string // see findOvertaking; sorted
	latest     latestTables
}

// rulePipe runs the stateless query of one rule.
type rulePipe struct {
	*ddl.Rule
	pipe   *stream.Pipeline
	reeval *reevaluator
	label  *string // see Engine.Working

	sourcesOf   *catalog    // for which the following holds
	streams     []*relation // from which the readings come, also through tables
	noDataAfter int64       // see sources
	leftOut     int64       // see sources
	windowed    bool        // it reads windows, whose revisions repeat an old time
	quota
}

func newAlerting(e *Engine) *alerting {
	set, err := alert.NewSet(nil, alert.Options{})
	if err != nil {
		panic("engine: no rules are always valid: " + err.Error())
	}
	a := &alerting{e: e}
	a.use(set)
	return a
}

func (a *alerting) use(set *alert.Set) {
	a.set, set.Heard, set.Present, set.Level, set.Fades = set, a.heard, a.present, a.e.Level, a.fades
	set.Episodes = func() bool { return FeatureAlertEpisodes.At(a.e.level) }
	set.Owes = a.owes
	set.Clocked = func(rule int) bool { return a.pipes[rule].reeval.clocked }
}

// find returns the place of a rule by its label, -1 = there is none.
func (a *alerting) find(label string) int {
	return slices.IndexFunc(a.pipes, func(p rulePipe) bool { return *p.label == label })
}

// replace puts other rules in force, and returns those that judge in another way now. A rule with the same group, name and by keeps its
// alerts; alerts of rules that are gone are resolved with the next entry.
func (a *alerting) replace(pipes []rulePipe) (changed []int, err error) {
	list := make([]alert.Rule, len(pipes))
	for i := range pipes {
		list[i] = pipes[i].Rule.Rule
		if a.judgesAnew(&pipes[i]) {
			changed = append(changed, i)
		}
	}
	resolved, err := a.set.Replace(list, a.e.tick)
	if err != nil {
		return nil, err
	}
	a.latest.cat = nil
	a.pipes, a.pending = pipes, append(a.pending, resolved...)
	return changed, nil
}

// judgesAnew reports whether a rule says something else of the same readings than the one in its place, about the same alerts.
func (a *alerting) judgesAnew(r *rulePipe) bool {
	i := a.find(*r.label)
	if i < 0 || a.e.level < 2 {
		return false
	}
	was := a.pipes[i].Rule
	return slices.Equal(was.By, r.By) && was.From == r.From && (was.Expr != r.Expr || was.Resolve != r.Resolve)
}

// Rules returns the alert rules in force.
func (e *Engine) Rules() []alert.Rule { return e.alerts.set.Rules() }

// ActiveAlerts lists the alerts that are pending, firing or without data.
func (e *Engine) ActiveAlerts() []alert.Active { return e.alerts.set.Active() }

// AlertView is the alerts as they were at one entry; it is read beside Apply, and has to be released.
type AlertView struct {
	*alert.ReadView
	held *heldState
}

// Alerts captures the alerts in little time, however many they are.
func (e *Engine) Alerts() *AlertView {
	e.mu.Lock()
	defer e.mu.Unlock()
	v := &AlertView{held: &heldState{lock: &e.mu}}
	v.ReadView = e.alerts.set.ReadView(&e.mu)
	v.held.give = append(v.held.give, v.ReadView.Release)
	hold(e, v, v.held)
	return v
}

// Release ends the view.
func (v *AlertView) Release() {
	v.held.end()
	v.ReadView = nil // v is in use until here: Apply does not take it for dropped while end waits for the lock
}

// Act does what somebody wants to happen to alerts; what changes is in the output of the next entry.
func (e *Engine) Act(c alert.Action, now int64) (done string, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	done, changed, err := e.alerts.set.Act(c, now)
	e.alerts.pending = append(e.alerts.pending, changed...)
	return done, err
}

// SetExternalURL says under which address people open the page: $externalURL in the texts of alerts. It is no part of a snapshot.
func (e *Engine) SetExternalURL(url string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.alerts.set.SetExternalURL(url)
}

// Silences returns the silences in force.
func (e *Engine) Silences() alert.Silences { return e.alerts.set.Silences() }

// Trace returns what a rule measured for one alert lately.
func (e *Engine) Trace(group, rule string, labels []alert.Label) (alert.Trace, bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.alerts.set.Trace(group, rule, labels)
}

// AlertStats returns the counters of the rules since this engine was made or restored.
func (e *Engine) AlertStats() alert.Stats { return e.alerts.set.Stats() }

// next is what runs a rule after a change: the same when nothing of it changes, and one that is planned anew keeps to the bounds as before.
func (a *alerting) next(r *ddl.Rule) (rulePipe, error) {
	i := a.find("alert " + r.ID())
	if i >= 0 && a.pipes[i].Rule == r {
		return a.pipes[i], nil
	}
	p, err := a.compile(r)
	if i >= 0 && len(alert.Changes(a.pipes[i].Rule.Rule, r.Rule)) == 0 {
		p.quota = a.pipes[i].quota
	}
	return p, err
}

func (a *alerting) compile(r *ddl.Rule) (rulePipe, error) {
	label := "alert " + r.ID()
	opt := a.e.streamOptions(&relation{Relation: &ddl.Relation{Name: label}})
	opt.Static, opt.StaticVersion, opt.ListFrom = a.e.static, a.e.staticVersion, true
	pipe, err := stream.Compile(r.Query, opt)
	return rulePipe{Rule: r, pipe: pipe, reeval: newReevaluator(r.Query), label: &label}, err
}

// run evaluates the rules for the entry that was just applied: first the rows
// in order of arrival, then the clock.
func (a *alerting) run() error {
	e := a.e
	e.out.Alerts = append(e.out.Alerts, a.pending...)
	a.pending = nil
	a.set.Expire(e.now())
	a.set.Oldest = e.now() - e.opt.MaxAlertAge
	a.findOvertaking()
	for i := range a.pipes {
		if a.pipes[i].suspended { // its alerts stay as they are
			continue
		}
		e.working.Store(a.pipes[i].label)
		a.findReturning(i)
		for _, name := range a.pipes[i].Sources {
			if err := a.feed(i, name); err != nil {
				return err
			}
		}
		e.out.Alerts = append(e.out.Alerts, a.catchUp(i)...)
		if err := a.repeat(i); err != nil {
			return err
		}
		e.out.Alerts = append(e.out.Alerts, a.set.AdvanceRule(i, a.clock(&a.pipes[i]))...)
	}
	return nil
}

// feed runs a rule over what one relation brought.
func (a *alerting) feed(rule int, name string) error {
	e := a.e
	r := e.cat.find(name)
	if r == nil {
		return nil
	}
	for i := range e.batches {
		if e.batches[i].rel == r && !a.pipes[rule].suspended {
			in := ruleInput{Batch: e.batches[i].b, replayed: e.batches[i].replayed}
			if in.Origin.Agent != "" {
				in.agent = e.batches[i].b.Agent
			}
			if err := a.observe(rule, r, in); err != nil {
				return err
			}
		}
	}
	if r.Kind != ddl.KindStreaming {
		return nil
	}
	complete, err := a.feedVersions(rule, r)
	if err != nil {
		return err
	}
	for _, c := range e.out.Changes {
		if c.Table == r.Name && !a.pipes[rule].suspended {
			b := stream.Batch{Rows: c.Rows, Sel: c.news(), IDs: c.IDs, Revisions: c.Revisions, Deleted: c.Deleted, LeftOut: c.leftOut}
			if complete {
				b.Sel = c.expired()
				if b.Sel == nil {
					continue
				}
			}
			if err := a.observe(rule, r, ruleInput{Batch: b, replayed: a.isBacklog(nil)}); err != nil {
				return err
			}
		}
	}
	p := a.sources(rule)
	for _, b := range e.batches {
		if !b.replayed && slices.Contains(p.streams, b.rel) {
			e.out.Alerts = append(e.out.Alerts, a.set.Sight(rule, b.b.Rows, b.b.Agent, p.leftOut)...)
		}
	}
	return nil
}

// news lists the rows that are more than a repetition; nil = all.
func (c *Changes) news() []int32 {
	if c.Unchanged == nil {
		return nil
	}
	sel := []int32{}
	for i, unchanged := range c.Unchanged {
		if !unchanged {
			sel = append(sel, int32(i))
		}
	}
	return sel
}

// ruleInput is rows for a rule, and how they came.
type ruleInput struct {
	stream.Batch
	replayed bool
	agent    func(row int) string // nil = not known
	hidden   []bool               // see latest.View.Rows
}

func (a *alerting) observe(rule int, r *relation, b ruleInput) error {
	e, p := a.e, &a.pipes[rule]
	a.batch[0] = b.Batch
	a.source[0] = stream.Source{Name: r.Name, Batches: a.batch[:]}
	a.entry = stream.Entry{Index: e.last, Time: e.tick, Clock: e.now(), Spent: p.refill(e.tick), Sources: a.source[:]}
	res, err := p.pipe.Apply(&a.entry)
	if err != nil {
		return fmt.Errorf("engine: %s: %w", *p.label, err)
	}
	for i := range res.Failed {
		e.reject(r, refusedBy(*p.label, r.Name, &res.Failed[i]))
	}
	p.charge(e.tick, res)
	rows, from := res.Rows, res.From
	if res.Deleted != nil {
		var left, gone *column.Batch
		if rows, left, gone, from = splitDeleted(res, a.e.level >= 2); a.identifies(rule, r) {
			e.out.Alerts = append(e.out.Alerts, a.left(rule, r, left, gone)...)
		}
	}
	how := alert.Observation{Tick: e.now(), MaxAge: e.opt.MaxAlertAge, Replayed: b.replayed}
	how.NoDataAfter = a.sources(rule).noDataAfter
	if b.hidden != nil {
		how.Hidden = func(i int) bool { return b.hidden[from[i]] }
		how.WhyHidden = leftOutOf(r)
	}
	if b.agent != nil {
		how.Agent = func(i int) string { return b.agent(int(from[i])) }
		if len(a.overtaking) > 0 && !a.fades(rule) {
			how.Overtakes = a.overtakes
		}
	}
	a.explainDelay(rule, r, &how)
	// A rule that only watches for silence must go on seeing a repeated stale reading as silence.
	how.StuckClocks = FeatureStuckClocks.At(e.level) && p.Expr != "" && !p.windowed
	if e.clock != 0 {
		how.Future = clockSet
	}
	if how.Needed = p.reeval.varies(); how.Needed || e.level >= 2 {
		how.Reading = func(dst []byte, i int) []byte {
			if b.hidden != nil && b.hidden[from[i]] {
				return dst
			}
			return p.reeval.append(dst, b.Rows, int(from[i]))
		}
	}
	e.out.Alerts = append(e.out.Alerts, a.set.Observe(rule, rows, how)...)
	return nil
}

// left tells a rule which rows left its table. One that the table leaves out now is well. Of one that is gone nothing is known any more:
// no device of it sends. Before level 2 both ended the alert.
func (a *alerting) left(rule int, r *relation, left, gone *column.Batch) []alert.Transition {
	if a.e.level < 2 {
		return a.set.Gone(rule, gone, a.e.now(), "its row left "+r.Name+": it expired, or the table leaves it out now")
	}
	return append(a.set.Gone(rule, left, a.e.now(), leftOutOf(r)), a.set.NoData(rule, gone, a.e.now())...)
}

func leftOutOf(r *relation) string { return "the table " + r.Name + " leaves its row out now" }

// splitDeleted parts the rows from those that only say that an earlier one is left out or gone; without apart both are gone.
func splitDeleted(res *stream.Result, apart bool) (rows, left, gone *column.Batch, from []int32) {
	var stay, out, away []int32
	for i := range int32(res.Rows.Len) {
		switch {
		case !res.Deleted[i]:
			if stay = append(stay, i); len(res.From) > 0 {
				from = append(from, res.From[i])
			}
		case apart && res.LeftOut[i]:
			out = append(out, i)
		default:
			away = append(away, i)
		}
	}
	return res.Rows.Pick(stay), res.Rows.Pick(out), res.Rows.Pick(away), from
}

// identifies reports whether the by columns of a rule name each row of a table: a row that leaves it ends its alert then.
func (a *alerting) identifies(rule int, r *relation) bool {
	by := a.set.By(rule)
	return len(r.Key) > 0 && !slices.ContainsFunc(r.Key, func(key string) bool {
		return !slices.ContainsFunc(by, func(c string) bool { return strings.EqualFold(c, key) })
	})
}

// How long after the last reading of its key an alert ends that nothing else ends.
const (
	defaultNoDataAfter  = 3600 * 1_000_000 // µs: the device sends nothing
	filteredNoDataAfter = 300 * 1_000_000  // µs: the table leaves out the rows that would end it; as long as Prometheus takes a sample for the newest
)

// sources finds out where the readings of a rule come from, and what it means there when no data comes.
func (a *alerting) sources(rule int) *rulePipe {
	p := &a.pipes[rule]
	if p.sourcesOf == a.e.cat {
		return p
	}
	p.sourcesOf, p.noDataAfter, p.leftOut = a.e.cat, defaultNoDataAfter, 0
	p.streams = a.e.cat.streams(p.Sources, nil)
	p.windowed = slices.ContainsFunc(a.e.cat.Dependencies(p.Reads), func(r *ddl.Relation) bool {
		return r.Kind == ddl.KindStreaming && rowsApart(r.Query.Root) > 0
	})
	for _, name := range p.Sources {
		r := a.e.cat.find(name)
		if r == nil || r.Kind != ddl.KindStreaming {
			continue
		}
		apart := 2 * rowsApart(r.Query.Root)
		p.noDataAfter += apart
		if plan.Has[*plan.Filter](r.Query.Root) {
			if p.leftOut = filteredNoDataAfter + apart; !a.known(rule, p.streams) {
				p.noDataAfter = p.leftOut
			}
		}
		break
	}
	return p
}

// fades reports whether an alert of a rule is over when nothing more is heard of it: each alert is about a time that has passed, or
// the table leaves out the rows that would end it, and nobody can tell them from a lack of data.
func (a *alerting) fades(rule int) bool {
	if p := a.sources(rule); p.leftOut > 0 && !a.known(rule, p.streams) {
		return true
	}
	by := a.pipes[rule].Query.Root.Schema().Fields[:len(a.set.By(rule))]
	return slices.ContainsFunc(by, func(f column.Field) bool { return f.Type.Kind == column.Timestamp || f.Type.Kind == column.Date })
}

// known reports whether readings name the devices of a rule, so that it is seen which of them still send.
func (a *alerting) known(rule int, streams []*relation) bool {
	return !slices.ContainsFunc(streams, func(s *relation) bool {
		return slices.ContainsFunc(a.set.By(rule), func(name string) bool { return ddl.Ordinal(s.Schema, name) < 0 })
	})
}

// rowsApart is how long after a row the next one of the same key comes at the earliest: a window gives one when it is over.
func rowsApart(root plan.Node) (apart int64) {
	for n := range plan.All(root) {
		if w, ok := n.(*plan.TimeAssign); ok {
			apart = max(apart, w.Slide)
		}
	}
	for n := range plan.All(root) {
		if g, ok := n.(*plan.Aggregate); ok && g.EventKey >= 0 && apart == 0 {
			return 86400 * 1_000_000 // GROUP BY date_trunc('DAY', …): a day, as far as anybody knows
		}
	}
	return apart
}

// awayDelay is for readings that are on their way when an agent goes away, µs.
const awayDelay = 10 * 1_000_000

// clock is how far event time has certainly come for a rule: what its source
// certified, and what is too old to change an alert anyway.
func (a *alerting) clock(p *rulePipe) int64 {
	c := int64(math.MinInt64)
	if a.e.now() > 0 {
		c = a.e.now() - a.e.opt.MaxAlertAge
	}
	for _, name := range p.Sources {
		switch r := a.e.cat.find(name); {
		case r == nil:
		case r.certified:
			if c = max(c, r.low); r.agents.Expected > 0 && r.agents.Complete == 0 { // all are away: nobody certifies, and little is on its way
				c = max(c, a.e.now()-awayDelay)
			}
		case r.Kind == ddl.KindStreaming:
			w, ok := r.pipe.Watermark()
			if !ok {
				w = a.e.cat.certified(r)
			}
			if w != math.MaxInt64 && (a.e.clock == 0 || w < a.e.clock+clockSet) { // else it is from before the clock was set back
				c = max(c, w)
			}
		}
	}
	return c
}

// heard is up to when an agent has certainly sent everything that a rule watches. Of an agent that is away nobody knows
// whether its devices still say what they said: their alerts go on meanwhile. When it is not known which agent it is, that
// holds while all are away.
func (a *alerting) heard(rule int, agent string) int64 {
	up := int64(math.MaxInt64)
	for _, r := range a.sources(rule).streams {
		if !r.certified || agent == "" && (r.agents.Expected == 0 || r.agents.Complete > 0) {
			continue
		}
		low := r.agents.Heard(agent)
		if agent == "" && a.e.level >= 3 {
			low -= r.agents.Unconfirmed()
		}
		up = min(up, low)
	}
	return up
}

func (a *alerting) present(rule int) bool {
	return !slices.ContainsFunc(a.sources(rule).streams, func(r *relation) bool { return r.agents.Complete < r.agents.Expected })
}

// Listen says that the cluster was down until now: nobody could hear of a device.
func (e *Engine) Listen(now int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.alerts.set.Listen(now)
}

// RetireAgent ends the alerts of the devices behind an agent that will not come back, with the next entry.
func (e *Engine) RetireAgent(agent string, now int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.alerts.pending = append(e.alerts.pending, e.alerts.set.Retire(agent, now)...)
}

func (a *alerting) decode(d *codec.Reader) error {
	b := d.Bytes()
	if d.Err() != nil {
		return d.Err()
	}
	set, err := alert.DecodeSet(b, alert.Options{})
	if err != nil {
		return err
	}
	a.use(set)
	owners := make([]string, len(set.Rules()))
	for i := range owners {
		owners[i] = d.String()
	}
	quotas := make([]quota, len(owners))
	for i := range quotas {
		quotas[i].fields(&codec.Fields{R: d})
	}
	if a.pending = alert.ReadTransitions(d); d.Err() != nil {
		return d.Err()
	}
	for i, r := range set.Rules() {
		if err := a.restore(r, owners[i], quotas[i]); err != nil {
			return fmt.Errorf("alert %s/%s: %w", r.Group, r.Name, err)
		}
	}
	return nil
}

// restore adds a rule as it ran before.
func (a *alerting) restore(r alert.Rule, set string, q quota) error {
	rule, err := a.e.declared().RestoreRule(r, set)
	if err != nil {
		return err
	}
	p, err := a.compile(rule)
	p.quota = q
	a.pipes, a.e.cat.Rules = append(a.pipes, p), append(a.e.cat.Rules, rule)
	return err
}
