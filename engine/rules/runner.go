package rules

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/engine/alert"
	"signalbox/engine/column/codec"
	"signalbox/engine/ddl"
	"signalbox/engine/stream"
	"signalbox/engine/stream/budget"
	"signalbox/internal/feature"
)

// Runner evaluates the alert rules over streams and streaming tables.
type Runner struct {
	host  Host
	set   *alert.Set // its rules are sorted by group and name
	rules []Rule     // in the same order as those of set
	// pending has the transitions made between two entries; see Queue.
	pending []alert.Transition

	entry      Entry
	out        []alert.Transition
	observed   int      // the number of rows that the running rule has read in this entry
	returning  []string // see findReturning; sorted
	overtaking []string // see findOvertaking; sorted
	latest     latestTables
	held       map[string]*heldRows // by table name

	// apply reuses these fields to avoid allocations.
	input  stream.Entry
	source [1]stream.Source
	batch  [1]stream.Batch
}

// Rule is a declared rule together with its compiled query, which has no state.
type Rule struct {
	*ddl.Rule
	Quota budget.Quota

	pipe *stream.Pipeline
	// valuePipe is a second pipeline for the same query. It exists only if hasTimedValue; see environment.Reread.
	valuePipe *stream.Pipeline
	reeval    *reevaluator
	label     *string // "alert " followed by the rule's ID
	sources   sources // a cache; read it through Runner.sources
}

// New returns a Runner without rules.
func New(host Host) *Runner {
	set, err := alert.NewSet(nil, alert.Options{})
	if err != nil {
		panic("rules: no rules are always valid: " + err.Error())
	}
	r := &Runner{host: host, held: map[string]*heldRows{}}
	r.use(set)
	return r
}

func (r *Runner) use(set *alert.Set) {
	r.set = set
	set.Attach(environment{r}, r.host.Features())
}

// Set returns the set that holds the alerts.
func (r *Runner) Set() *alert.Set { return r.set }

// Rules returns the rules in force, in the order of the Set.
func (r *Runner) Rules() []Rule { return r.rules }

// Queue keeps transitions that were made between two entries for the output of the next entry.
func (r *Runner) Queue(list []alert.Transition) { r.pending = append(r.pending, list...) }

// Queued returns what Queue has kept.
func (r *Runner) Queued() []alert.Transition { return r.pending }

// Find returns the position of the rule with a label, or -1 if there is none.
func (r *Runner) Find(label string) int {
	return slices.IndexFunc(r.rules, func(p Rule) bool { return *p.label == label })
}

// Next returns the Rule that runs a declaration after a change. That is the current Rule if the declaration is the same
// object. A rule that is planned again with the same definition keeps its quota.
func (r *Runner) Next(d *ddl.Rule) (Rule, error) {
	i := r.Find("alert " + d.ID())
	if i >= 0 && r.rules[i].Rule == d {
		return r.rules[i], nil
	}

	p, err := r.compile(d)
	if i >= 0 && len(alert.Changes(r.rules[i].Rule.Rule, d.Rule)) == 0 {
		p.Quota = r.rules[i].Quota
	}
	return p, err
}

func (r *Runner) compile(d *ddl.Rule) (Rule, error) {
	label := "alert " + d.ID()
	pipe, err := r.host.Compile(label, d.Query)
	p := Rule{Rule: d, pipe: pipe, reeval: newReevaluator(d), label: &label}
	if err == nil && hasTimedValue(d) {
		p.valuePipe, err = r.host.Compile(label, d.Query)
	}
	return p, err
}

// Replace puts other rules in force, and returns the positions of those for which Reconsider has to be called. A rule
// with the same group, name and by columns keeps its alerts. The alerts of removed rules are resolved with the next
// entry.
func (r *Runner) Replace(rules []Rule) (changed []int, err error) {
	list := make([]alert.Rule, len(rules))
	for i := range rules {
		list[i] = rules[i].Rule.Rule
		if r.JudgesOtherwise(&rules[i]) {
			changed = append(changed, i)
		}
	}

	resolved, err := r.set.Replace(list, r.host.Clock().Tick)
	if err != nil {
		return nil, err
	}

	r.latest.catalog = nil
	r.rules = rules
	r.Queue(resolved)
	return changed, nil
}

// JudgesOtherwise reports whether p edits an existing rule so that it has the same input and the same alert keys, but
// another expr or resolve condition.
func (r *Runner) JudgesOtherwise(p *Rule) bool {
	i := r.Find(*p.label)
	if i < 0 || !r.host.Features().Has(feature.NoData) {
		return false
	}
	was := r.rules[i].Rule
	return slices.Equal(was.By, p.By) && was.From == p.From && (was.Expr != p.Expr || was.Resolve != p.Resolve)
}

// Retire makes the rules that alert by a device's whole key forget the device, and returns the names of the rules that
// knew it. If wider is set, it also covers the rules whose by columns are only a part of the key.
func (r *Runner) Retire(stream string, key map[string]string, why string, wider bool) (rules []string) {
	isStream := func(s Relation) bool { return strings.EqualFold(s.Declared().Name, stream) }
	for i := range r.rules {
		by := r.set.By(i)
		labels := map[string]string{}
		for name, value := range key { // unordered: into a map
			if at := slices.IndexFunc(by, func(c string) bool { return strings.EqualFold(c, name) }); at >= 0 {
				labels[by[at]] = value
			}
		}

		byDevice := len(labels) == len(key) || (wider && len(labels) == len(by))
		if len(labels) == 0 || !byDevice || !slices.ContainsFunc(r.sources(i).streams, isStream) {
			continue
		}

		ended, name := r.set.Forget(i, labels, r.host.Clock().Now, why)
		r.Queue(ended)
		if name != "" && !slices.Contains(rules, name) {
			rules = append(rules, name)
		}
	}
	return rules
}

// TableFields saves or loads what the rules remember about tables. In a snapshot, it is stored among the engine's own
// fields.
func (r *Runner) TableFields(f *codec.Fields) {
	if r.host.Features().Has(feature.AlertEpisodes) {
		r.latest.lanes.Fields(f, r.host.Features())
	}
	if r.host.Features().Has(feature.WholeRows) {
		r.heldFields(f)
	}
}

// Save writes the part of a snapshot that follows the encoded Set: the owner and the quota of each rule, and the queued
// transitions.
func (r *Runner) Save(w *codec.Writer) {
	for i := range r.rules {
		w.String(r.rules[i].Set)
	}
	for i := range r.rules {
		r.rules[i].Quota.Fields(&codec.Fields{W: w})
	}
	w.Write(alert.AppendTransitions(nil, r.pending))
}

// Load reads an encoded Set and what Save wrote. The function plan must plan a rule as it was planned before.
func (r *Runner) Load(d *codec.Reader, plan func(rule alert.Rule, owner string) (*ddl.Rule, error)) error {
	b := d.Bytes()
	if d.Err() != nil {
		return d.Err()
	}
	set, err := alert.DecodeSet(b, alert.Options{})
	if err != nil {
		return err
	}
	r.use(set)

	owners := make([]string, len(set.Rules()))
	for i := range owners {
		owners[i] = d.String()
	}
	quotas := make([]budget.Quota, len(owners))
	for i := range quotas {
		quotas[i].Fields(&codec.Fields{R: d})
	}
	r.pending = alert.ReadTransitions(d)
	if d.Err() != nil {
		return d.Err()
	}

	for i, rule := range set.Rules() {
		var p Rule
		planned, err := plan(rule, owners[i])
		if err == nil {
			p, err = r.compile(planned)
		}
		if err != nil {
			return fmt.Errorf("alert %s/%s: %w", rule.Group, rule.Name, err)
		}
		p.Quota = quotas[i]
		r.rules = append(r.rules, p)
	}
	return nil
}
