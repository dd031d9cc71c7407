package catalog

import (
	"errors"
	"slices"

	"signalbox/core/notify"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/ddl"
	"signalbox/internal/errcode"
	"signalbox/internal/lists"
)

// checkMatches refuses a new or edited receiver whose match no rule can meet, because it would never be notified. It
// warns about another receiver that loses its last rule. Receivers may be declared before the first rule of the user.
func (c *Catalog) checkMatches(p *engine.Plan) error {
	if !changesAlerts(p) {
		return nil
	}

	var builtIn []alert.Rule
	if c.BuiltInRules != nil {
		builtIn = c.BuiltInRules()
	}
	isOwn := func(r *ddl.Rule) bool {
		return !slices.ContainsFunc(builtIn, func(b alert.Rule) bool { return b.Group == r.Group && b.Name == r.Name })
	}
	if !slices.ContainsFunc(p.Was.Rules, isOwn) && !slices.ContainsFunc(p.Next.Rules, isOwn) {
		return nil
	}

	// A new cluster may not have declared the built-in rules yet.
	before, after := append(rulesOf(p.Was), builtIn...), append(rulesOf(p.Next), builtIn...)
	var mistakes []error
	for _, d := range p.Next.Documents {
		if d.Kind != ddl.KindReceiver {
			continue
		}

		match := notify.Match(d)
		problem := match.Unmet(after)
		if problem == "" {
			continue
		}

		was := documentOf(p.Was, &ddl.Step{Kind: d.Kind, Name: d.Name})
		switch {
		case was.Name == "" || notify.Match(was).String() != match.String():
			mistakes = append(mistakes, errcode.Errorf(errcode.Invalid, "receiver %s would never be notified: %s. "+
				"Correct its match, or apply it together with its rule", d.Name, problem))
		case match.Unmet(before) == "" || !slices.ContainsFunc(p.Was.Rules, isOwn):
			p.Warn(p.Step(d.Kind, d.Name).Kind, d.Name, "it gets no notifications: "+problem)
		}
	}
	return errors.Join(mistakes...)
}

// changesAlerts reports whether a plan changes a rule or a receiver.
func changesAlerts(p *engine.Plan) bool {
	return slices.ContainsFunc(p.Steps, func(s ddl.Step) bool {
		return (s.Kind == ddl.KindAlert || s.Kind == ddl.KindReceiver) && s.Effect != ddl.Unchanged
	})
}

func rulesOf(c *ddl.Catalog) []alert.Rule {
	return lists.Map(c.Rules, func(r *ddl.Rule) alert.Rule { return r.Rule })
}
