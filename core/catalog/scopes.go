package catalog

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"signalbox/core/document"
	"signalbox/core/web/dashboard"
	"signalbox/engine"
	"signalbox/engine/ddl"
)

func checkScope(read func(into any) error) error {
	_, err := ddl.ReadScope(read)
	return err
}

// filtersOf returns the scopes by which a dashboard can be filtered.
func filtersOf(d ddl.Document) []string {
	t, _ := dashboard.Read(d)
	return t.Filters
}

// warnOfScopes checks all scopes, because editing a table changes what their users see. It only warns, because a
// reference to something missing grants no access.
func warnOfScopes(p *engine.Plan) {
	scopes := p.Next.Scopes()
	for _, s := range scopes {
		if problems := missingIn(p.Next, s); len(problems) > 0 {
			p.Step(ddl.KindScope, s.Name).Warning = strings.Join(problems, "; ")
		}
		p.DescribeScope(s)
	}

	for _, d := range p.Next.Documents {
		for _, name := range filtersOf(d) {
			if !slices.ContainsFunc(scopes, func(s *ddl.Scope) bool { return s.Name == name }) {
				p.Warn(d.Kind, p.Step(d.Kind, d.Name).Name, "there is no scope "+name+", so that filter is not shown")
			}
		}
	}
}

// builtInGroup is the group of the built-in alert rules. Every cluster has it, but it is missing from the plan of
// signalbox check, and from that of an apply right after the first start.
const builtInGroup = "signalbox"

// isHiddenByDesign reports whether a scope asks for the built-in alerts of its agents or devices, while the rule r is
// about something else, such as a node. label is the label by which the scope selects alerts.
func isHiddenByDesign(r *ddl.Rule, label string) bool {
	isBuiltIn := r.Group == builtInGroup && slices.ContainsFunc(r.Sources, ddl.IsSystemStream)
	return isBuiltIn && (label == "agent" || label == "device") && !slices.Contains(r.By, label)
}

// missingIn describes what a scope refers to, but the catalog lacks or cannot restrict.
func missingIn(c *ddl.Catalog, s *ddl.Scope) (problems []string) {
	say := func(format string, args ...any) { problems = append(problems, fmt.Sprintf(format, args...)) }
	if members, _, _ := s.MembersIn(c); members == nil {
		say("it has no members: there is no static table %s with the string or integer columns %s and %s",
			s.Members.Table, s.Members.By, s.Members.Key)
	}

	for _, name := range s.Tables() {
		if r := c.Find(name); r == nil {
			say("there is no stream or table %s", name)
		} else if s.KeyOf(r) < 0 && !s.HasWhole(r) {
			say("%s is hidden, because it has no string or integer column %q", name, s.Rows[name])
		}
	}

	for _, group := range slices.Sorted(maps.Keys(s.Alerts)) {
		rules := slices.DeleteFunc(slices.Clone(c.Rules), func(r *ddl.Rule) bool { return r.Group != group })
		if len(rules) == 0 && group != builtInGroup {
			say("there is no rule group %s", group)
		}
		for _, r := range rules {
			if err := s.CheckRule(r); err != nil && !isHiddenByDesign(r, s.Alerts[group]) {
				say("the alerts of %s are hidden, because %v", r.ID(), err)
			}
		}
	}

	for _, name := range s.Pages {
		if !slices.ContainsFunc(c.Documents, func(d ddl.Document) bool { return d.Kind == ddl.KindPage && d.Name == name }) {
			say("there is no page %s (one without a name is called %s)", name, document.DefaultName)
		}
	}
	return problems
}
