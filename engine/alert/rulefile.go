package alert

import (
	"errors"
	"slices"
	"strings"

	"signalbox/internal/feature"
	"signalbox/internal/lists"
	"signalbox/internal/quantity"
	"signalbox/internal/yamlfile"
)

// Limits of a rule file.
const (
	maxFileBytes = 1 << 20
	maxRules     = 10000 // in one file
)

// document is the top level of a YAML file: alert rules, and sections that other packages read. A field with a refuse
// tag is a Prometheus or Alertmanager key that is rejected with that message.
type document struct {
	Groups    []*yamlfile.Node `yaml:"groups"`
	Receivers *yamlfile.Node   `yaml:"receivers"`
	Page      *yamlfile.Node   `yaml:"page"`
	Agents    *yamlfile.Node   `yaml:"agent_configs"`
	Scopes    *yamlfile.Node   `yaml:"scopes"`

	Route     *yamlfile.Node `yaml:"route" refuse:"there is no route: each receiver says which alerts it gets, for example match: [severity=critical]"`
	Inhibit   *yamlfile.Node `yaml:"inhibit_rules" refuse:"no alert hides another one: say in expr of the one that should stay silent when it does not matter"`
	Muted     *yamlfile.Node `yaml:"mute_time_intervals" refuse:"a receiver says when it is quiet, for example quiet: [22:00-06:00, sat, sun]"`
	Intervals *yamlfile.Node `yaml:"time_intervals" refuse:"a receiver says when it is quiet, for example quiet: [22:00-06:00, sat, sun]"`
	Templates *yamlfile.Node `yaml:"templates" refuse:"a receiver has its templates itself: title and text"`
	Global    *yamlfile.Node `yaml:"global" refuse:"nothing is global: each receiver has its whole address in url"`
}

// group is the YAML form of a rule group.
type group struct {
	At          yamlfile.Position
	Name        string            `yaml:"name"`
	Interval    duration          `yaml:"interval"` // has no effect: rules are evaluated on every reading
	Limit       int               `yaml:"limit"`
	Labels      map[string]string `yaml:"labels"`
	Annotations map[string]string `yaml:"annotations"`
	Rules       []*yamlfile.Node  `yaml:"rules"`
	Offset      *yamlfile.Node    `yaml:"query_offset" refuse:"rules are evaluated on every reading: leave it out"`
}

// rule is the YAML form of a Rule.
type rule struct {
	Alert          string            `yaml:"alert"`
	Expr           string            `yaml:"expr"`
	From           string            `yaml:"from"`
	By             []string          `yaml:"by"`
	Time           string            `yaml:"time"`
	Value          string            `yaml:"value"`
	Resolve        string            `yaml:"resolve"`
	For            duration          `yaml:"for"`
	KeepFiringFor  duration          `yaml:"keep_firing_for"`
	AbsentFor      duration          `yaml:"absent_for"`
	IncludeOverdue bool              `yaml:"include_overdue"`
	Limit          int               `yaml:"limit"`
	Labels         map[string]string `yaml:"labels"`
	Annotations    map[string]string `yaml:"annotations"`
	OnBoard        bool              `yaml:"on_board"`
	MaxAge         duration          `yaml:"max_age"`
	NotifyLate     bool              `yaml:"notify_late"`
	Offline        string            `yaml:"offline"`
	Record         *yamlfile.Node    `yaml:"record" refuse:"a recording rule is a CREATE STREAMING TABLE"`
}

// laterKeys lists the YAML keys of a rule, or uses of them, that the first release does not support. Rule.Level reads
// it.
var laterKeys = []struct {
	key    string
	since  feature.Feature
	usedBy func(*Rule) bool
}{
	{"alert", feature.RuleVariants, func(r *Rule) bool { return r.twin }},
	{"labels", feature.RuleVariants, func(r *Rule) bool { return usesLaterFunctions(r.Labels) }},
	{"annotations", feature.RuleVariants, func(r *Rule) bool { return usesLaterFunctions(r.Annotations) }},
	{"on_board", feature.Fleet, func(r *Rule) bool { return r.OnBoard }},
	{"notify_late", feature.AlertEpisodes, func(r *Rule) bool { return r.NotifyLate }},
	{"offline", feature.UnconfirmedAlerts, func(r *Rule) bool { return r.Offline != "" }},
	{"max_age", feature.NewestRow, func(r *Rule) bool { return r.MaxAge != 0 }},
	{"labels", feature.BoundedTemplates, func(r *Rule) bool { return callsToJSON(r.Labels) }},
	{"annotations", feature.BoundedTemplates, func(r *Rule) bool { return callsToJSON(r.Annotations) }},
	{"include_overdue", feature.KnownKeys, func(r *Rule) bool { return r.IncludeOverdue }},
}

// duration is in microseconds.
type duration int64

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *duration) UnmarshalText(text []byte) error {
	us, err := quantity.Micros(string(text))
	*d = duration(us)
	return err
}

// ParseRules reads a rule file in the shape of Prometheus:
//
//	groups:
//	  - name: buses
//	    rules:
//	      - alert: AtCapacity
//	        from: bus
//	        expr: passengers >= capacity
//	        by: [bus_id]
//	        for: 30s
//
// The keys from, by, time, value, resolve and absent_for extend those of Prometheus. ParseRules reports every error
// that it finds, each as a *yamlfile.Error, and returns the rules that have no error.
func ParseRules(yaml []byte, file string) ([]Rule, []error) {
	f := &ruleFile{seen: map[[2]string]bool{}}
	if len(yaml) > maxFileBytes {
		return nil, []error{yamlfile.Position{File: file, Line: 1, Col: 1}.Errorf(
			"the file has %d bytes, more than the limit MaxFileBytes = %d", len(yaml), maxFileBytes)}
	}

	docs, err := yamlfile.Parse(file, yaml)
	if err != nil {
		return nil, []error{err}
	}

	for _, n := range docs {
		var d document
		f.errs = append(f.errs, n.Decode(&d)...)
		for _, g := range d.Groups {
			f.group(g)
		}
	}
	return f.rules, f.errs
}

// ruleFile collects the rules and errors of a file while it is parsed.
type ruleFile struct {
	rules []Rule
	errs  []error
	// seen detects duplicate rules. Each rule has two entries: {group, name}, and {group, name followed by labels}.
	seen map[[2]string]bool
}

func (f *ruleFile) fail(at yamlfile.Position, format string, args ...any) {
	f.errs = append(f.errs, at.Errorf(format, args...))
}

func (f *ruleFile) group(n *yamlfile.Node) {
	var g group
	f.errs = append(f.errs, n.Decode(&g)...)
	g.Name = strings.TrimSpace(g.Name)
	if g.Name == "" {
		f.fail(n.Position, "a group needs a name")
		return
	}
	for _, r := range g.Rules {
		f.rule(r, &g)
	}
}

// rule decodes and validates one rule of group g, and adds either the rule or its errors to f.
func (f *ruleFile) rule(n *yamlfile.Node, g *group) {
	y := rule{Limit: g.Limit}
	if errs := n.Decode(&y); len(errs) > 0 {
		f.errs = append(f.errs, errs...)
		return
	}

	r := Rule{
		Group:         g.Name,
		For:           int64(y.For),
		KeepFiringFor: int64(y.KeepFiringFor),
		AbsentFor:     int64(y.AbsentFor),
		Limit:         y.Limit,
		Labels:        overlay(labelsOf(g.Labels), labelsOf(y.Labels)),
		Annotations:   overlay(labelsOf(g.Annotations), labelsOf(y.Annotations)),
	}
	r.Name = strings.TrimSpace(y.Alert)
	r.Expr = strings.TrimSpace(y.Expr)
	r.From = strings.TrimSpace(y.From)
	r.Time = strings.TrimSpace(y.Time)
	r.Value = strings.TrimSpace(y.Value)
	r.Resolve = strings.TrimSpace(y.Resolve)
	for _, c := range y.By {
		r.By = append(r.By, strings.TrimSpace(c))
	}
	if r.Name == "" {
		f.fail(n.Position, "a rule needs the key alert with its name")
		return
	}

	r.Line = n.Get("alert").Value.Line
	r.OnBoard = y.OnBoard
	r.MaxAge = int64(y.MaxAge)
	r.OneAlert = n.Get("by") != nil && len(r.By) == 0
	r.IncludeOverdue = y.IncludeOverdue
	r.IgnoreOverdue = n.Get("include_overdue") != nil && !y.IncludeOverdue
	r.IgnoreLate = n.Get("notify_late") != nil && !y.NotifyLate
	r.NotifyLate, r.Offline = y.NotifyLate, strings.TrimSpace(y.Offline)

	if err := r.Validate(); err != nil {
		at := n.Position
		if e, ok := errors.AsType[*keyError](err); ok && n.Get(e.key) != nil { // A missing key was inherited from the group.
			at = n.Get(e.key).Value.Position
		}
		f.fail(at, "%v", err)
		return
	}

	// Two rules of a group may share a name if their labels differ, for example in severity. The labels are then
	// appended to the group of the later rule, so that its alerts get their own IDs.
	labels := labelText(labelsOf(y.Labels))
	labeled := [2]string{g.Name, r.Name + " " + labels} // Names never end with a space.
	if f.seen[[2]string{r.Group, r.Name}] {
		r.twin = true
		r.Group = r.Group + " " + labels
	}
	if f.seen[labeled] || f.seen[[2]string{r.Group, r.Name}] {
		f.fail(n.Position, "the group %q has two rules %q with the same labels: their alerts would share one id; "+
			"give one of them another name, or another severity", g.Name, r.Name)
		return
	}
	f.seen[labeled] = true
	f.seen[[2]string{r.Group, r.Name}] = true

	if len(f.rules) >= maxRules {
		f.fail(n.Position, "the file has more than MaxRules = %d rules", maxRules)
		return
	}
	f.rules = append(f.rules, r)
}

func labelText(list []Label) string {
	return strings.Join(lists.Map(list, func(l Label) string { return l.Name + "=" + l.Value }), ",")
}

func sortLabels(list []Label) {
	lists.Sort(list, func(a, b Label) int { return strings.Compare(a.Name, b.Name) })
}

func labelsOf(texts map[string]string) (out []Label) {
	for name, value := range texts { // unordered: sorted below
		out = append(out, Label{name, value})
	}
	sortLabels(out)
	return out
}

// overlay merges two lists of labels and sorts the result. A label in over replaces the one with the same name in base.
func overlay(base, over []Label) []Label {
	out := slices.Clone(over)
	for _, b := range base {
		if !slices.ContainsFunc(out, func(l Label) bool { return l.Name == b.Name }) {
			out = append(out, b)
		}
	}
	sortLabels(out)
	return out
}
