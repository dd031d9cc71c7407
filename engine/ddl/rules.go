package ddl

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"signalbox/engine/alert"
	"signalbox/engine/analyze"
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
	"signalbox/engine/stream"
	"signalbox/internal/feature"
	"signalbox/internal/yamlfile"
)

// readRules parses the rule files of the change into p.rules.
func (p *planner) readRules() {
	first := map[string]*Rule{}
	for _, f := range p.change.Rules {
		rules, errs := alert.ParseRules([]byte(f.Text), f.Name)
		p.addMistakes(File{}, errs...)
		for _, r := range rules {
			d := &Rule{Rule: p.withoutLaterDefaults(r), file: f.Name, Set: p.change.Set}
			if r.Level() > *p.Level {
				p.addMistakes(File{}, d.mistake(
					"the alert %s uses a feature that not every node supports yet: apply it when all of them run this release", d.ID()))
				continue
			}
			if other := first[d.ID()]; other != nil {
				p.addMistakes(File{}, d.mistake("the alert %s is declared twice, first in %s:%d; keep one of them",
					d.ID(), other.file, other.Line))
				continue
			}

			first[d.ID()] = d
			p.rules = append(p.rules, d)
		}
	}
}

func (r *Rule) mistake(format string, args ...any) error {
	return &yamlfile.Error{File: r.file, Line: r.Line, Col: 1, Msg: fmt.Sprintf(format, args...)}
}

// planRules plans the declared and the remaining rules over the next catalog. They are sorted, so that the order of the
// files does not matter.
func (p *planner) planRules() {
	running := map[string]*Rule{}
	all := slices.Clone(p.rules)
	for _, r := range p.Rules {
		running[r.ID()] = r
		if id := "alert " + r.ID(); !p.declares(id) && !p.dropped[id] {
			all = append(all, r)
		}
	}
	slices.SortFunc(all, func(a, b *Rule) int { return strings.Compare(a.Group+"\x00"+a.Name, b.Group+"\x00"+b.Name) })

	for _, r := range all {
		if !p.budget.Spend(1) {
			return
		}
		expanded, err := p.expandRule(r)
		if err != nil {
			p.refuseRule(r, err)
			continue
		}
		r = p.buildRule(expanded, running[r.ID()])
		if r != nil {
			p.next.Rules = append(p.next.Rules, r)
			if r.OnBoard {
				p.checkOnBoard(r)
			}
		}
	}
}

// buildRule returns r as it runs after the change, or nil after an error. old is the running rule of the same name, or nil.
// If r is old itself, the change does not edit the rule, and it gets no step.
func (p *planner) buildRule(r, old *Rule) *Rule {
	// A rule without a step writes to a Step that is discarded. same is set if its definition does not change.
	s := &Step{}
	same := r == old
	if r != old {
		p.plan.Steps = append(p.plan.Steps, Step{Kind: KindAlert, Name: r.ID(), Effect: IsNew})
		s = &p.plan.Steps[len(p.plan.Steps)-1]
	}
	if r != old && old != nil {
		changes := alert.Changes(old.Rule, r.Rule)
		if len(changes) == 0 {
			changes = alert.Changes(old.AsWritten(), r.AsWritten())
		}
		same = len(changes) == 0
		s.Effect = Changed
		s.Reason = strings.Join(changes, ", ")
		if same {
			s.Effect = Unchanged
			s.Warning = old.Suspended
		}
		r.Set = s.moveToSet(old.Set, r.Set)
	}

	p.plan.Changes = p.plan.Changes || !same
	if same && !p.inputsChange(old.Reads) {
		return old
	}

	next := *r
	next.Rule = p.withDefaultBy(r.Rule, p.next, p)
	err := p.planRule(&next, next.Rule, &recordingCatalog{Catalog: p}, same)
	if err == nil && p.features().Has(feature.RuleAnalysis) { // At lower levels, its first row suspends such a rule.
		err = next.checkTypes()
	}
	if err != nil {
		p.refuseRule(r, err)
		return nil
	}

	s.Warning = cmp.Or(s.Warning, p.staleClockWarning(&next), p.sharedAlertWarning(&next), next.Hidden(), p.slidingWindowWarning(&next))

	if same {
		next.Suspended = old.Suspended
	} else {
		next.Suspended = ""
	}
	return &next
}

// refuseRule reports the error of a rule. It gives a hint if the expression looks like PromQL.
func (p *planner) refuseRule(r *Rule, err error) {
	switch {
	case isBroken(err):
	case !p.declares("alert " + r.ID()):
		p.reportBreakage("the alert "+r.ID(), r.Set, err)
	case promQL.MatchString(r.Expr) && !errors.As(err, new(aggregateInRuleError)):
		p.addMistakes(File{}, r.mistake("alert %s: expr is PromQL: write a SQL condition on a row of %s, such as "+
			"celsius > 8. Aggregates belong in a CREATE STREAMING TABLE that the alert reads", r.ID(), r.From))
	default:
		p.addMistakes(File{}, r.mistake("alert %s: %v", r.ID(), err))
	}
}

// checkTypes returns an error if a condition or the time of the rule has an unusable type. Any type that is stored as
// an integer is accepted.
func (r *Rule) checkTypes() error {
	for _, f := range r.Query.Root.Schema().Fields {
		if f.Type.Kind == column.Void || f.Type.Kind.Storage() == column.StoreI64 {
			continue
		}
		const compare = "%s is %s, and must be true or false: compare it with something, as in celsius > 8 or door = 'open'"
		switch is := strings.ToUpper(f.Type.String()); f.Name {
		case alert.CondColumn:
			return fmt.Errorf(compare, "expr", is)
		case alert.ResolveColumn:
			return fmt.Errorf(compare, "resolve", is)
		case alert.TimeColumn:
			return fmt.Errorf("its time is %s: name a TIMESTAMP in the key time of the rule", is)
		}
	}
	return nil
}

// RestoreRule plans a rule as it was planned before.
func (s *State) RestoreRule(r alert.Rule, set string) (*Rule, error) {
	out := &Rule{Rule: r, Set: set}
	return out, s.planRule(out, r, &recordingCatalog{Catalog: s.Catalog}, true)
}

// planRule sets the Query, Sources and Reads of r by analysing the definition def over the known relations. If that
// fails and def names no time, it tries again with the time that timeOf finds. running says that the definition is in
// force already.
func (s *State) planRule(r *Rule, def alert.Rule, known *recordingCatalog, running bool) error {
	if err := def.Validate(); err != nil {
		return err
	}

	st, text, err := alert.Select(def)
	if err != nil {
		return withoutPosition(err)
	}

	options := analyze.Options{Streaming: true, Mode: plan.Append, Live: true, Level: s.Level, Text: text, Budget: s.budget}
	q, err := analyze.Query(st, s.withOptionalColumns(known), options)
	if err != nil && running {
		// A correction may refuse what an earlier release has accepted. The rule must go on alerting.
		options.AsFormerRule = true
		q, err = analyze.Query(st, s.withOptionalColumns(known), options)
	}

	// If the analysis succeeds although from has no column time, a joined table has supplied it.
	mayLackTime := err != nil && def.Time == "" && s.features().Has(feature.RuleAnalysis)
	if time := s.timeOf(known, def.From); mayLackTime && time != "" {
		def.Time = time
		return s.planRule(r, def, known, running)
	}

	if isBroken(err) {
		return err
	}

	// If the rule aggregates, table is the statement of a streaming table that could do that instead.
	table := analyze.RuleTable(st, known, def.From, def.By)
	switch {
	case err != nil && table != "":
		return aggregateInRuleError(table)
	case err != nil:
		return withoutPosition(err)
	case !q.Streaming:
		return fmt.Errorf("from %s reads no stream", def.From)
	}

	pipe, err := stream.Compile(q, stream.Options{Current: s.Level, ListFrom: true})
	switch {
	case err != nil:
		return err
	case pipe.Stateful() && table != "":
		return aggregateInRuleError(table)
	case pipe.Stateful():
		return errors.New("expr and from of a rule look at one row at a time; " +
			"put aggregates, functions with state, joins of streams and DEDUP into a streaming table and watch that")
	}

	r.Query, r.Sources, r.Reads = q, pipe.Sources(), known.names()
	return nil
}

// withoutPosition strips the position from an error, because it may refer to a generated statement that the user never saw.
func withoutPosition(err error) error {
	switch e := err.(type) {
	case *sql.Error:
		return errors.New(e.Text())
	case *expr.Error:
		return errors.New((&expr.Error{Condition: e.Condition, Message: e.Message}).Error())
	}
	return err
}

// aggregateInRuleError is the error for an aggregate in a rule. Its value is the statement of a streaming table that
// the rule could read instead.
type aggregateInRuleError string

func (table aggregateInRuleError) Error() string {
	return "a rule looks at one row at a time; put the aggregate into a streaming table, " +
		"and write a rule from that table with `value` in expr: " + string(table)
}

// timeOf returns the default time expression of a rule whose from names a relation without a column called time: that
// relation's event time, or else now(). It returns "" if the column exists, or there is no default.
func (s *State) timeOf(known analyze.Catalog, from string) string {
	from, _, _ = strings.Cut(strings.TrimSpace(from), " ")
	r, ok := known.Relation(strings.Trim(from, "`"))
	switch {
	case !ok || r.Schema == nil || Ordinal(r.Schema, "time") >= 0:
		return ""
	case r.Schema.Time >= 0:
		return sql.QuoteName(r.Schema.Fields[r.Schema.Time].Name)
	case s.features().Has(feature.UntimedRules):
		return "now()"
	}
	return ""
}

// sharedAlertWarning returns a warning if a rule without by reads the rows of several devices, and otherwise "".
func (p *planner) sharedAlertWarning(rule *Rule) string {
	for _, name := range rule.Sources {
		if r := p.next.Find(name); r != nil && len(rule.By) == 0 && !rule.OneAlert && len(r.Entity) > 0 {
			return fmt.Sprintf("the rows of %s come from several devices, which would share one alert; "+
				"for one alert per device write by: [%s]", r.Name, strings.Join(r.Entity, ", "))
		}
	}
	return ""
}

// promQL matches syntax that PromQL has and a SQL condition does not: label matchers, a range such as [5m], an
// aggregation over labels, and absent().
var promQL = regexp.MustCompile(`\{[^{}]*=[^{}]*\}|\[\d+[smhdwy]\]|(?i)\b(sum|avg|min|max|count)\s+(by|without)\b|\babsent\s*\(`)

// staleClockWarning returns a warning if a rule does not see time pass, because its table evaluates now() only when a
// row changes.
func (p *planner) staleClockWarning(rule *Rule) string {
	for _, name := range rule.Sources {
		r := p.next.Find(name)
		tableUsesNow := r != nil && r.Kind == KindStreaming && r.Query.Clock != nil
		if tableUsesNow && rule.Query.Clock == nil {
			return "the table " + r.Name + " evaluates now() only when a row changes, so that this alert does not see time pass; " +
				"use now() in expr, for example now() - time > INTERVAL 5 MINUTES"
		}
	}
	return ""
}

// slidingWindowWarning returns a warning if several open sliding windows share one alert, because by includes no timestamp.
func (p *planner) slidingWindowWarning(rule *Rule) string {
	isTime := func(f column.Field) bool { return f.Type.Kind == column.Timestamp }
	if slices.ContainsFunc(rule.Query.Root.Schema().Fields[:len(rule.By)], isTime) {
		return ""
	}

	// A rule that knows which window a row belongs to judges only the full one.
	if p.features().Has(feature.AlertSources) && p.next.PeriodOf(rule, false) != nil {
		return ""
	}

	for _, name := range rule.Sources {
		r := p.next.Find(name)
		if r == nil || r.Kind != KindStreaming || r.Query.Mode == plan.Append {
			continue
		}
		for n := range plan.All(r.Query.Root) {
			if w, ok := n.(*plan.TimeAssign); ok && w.Kind == plan.TimeWindow && w.Slide < w.Size {
				return "the table " + r.Name + " has several open sliding windows, and only the newest, which has the " +
					"fewest readings, decides this alert; select window.start AS time, or use mode 'append', to judge whole windows"
			}
		}
	}
	return ""
}
