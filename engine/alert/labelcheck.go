package alert

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"signalbox/internal/lists"
)

// labelNames lists the labels that matchers see on a rule's alerts.
func (r *Rule) labelNames() []string {
	own := lists.Map(r.Labels, func(l Label) string { return l.Name })
	return slices.Concat([]string{RuleLabel, GroupLabel}, lists.Map(r.By, LabelName), own)
}

// selects reports whether a rule satisfies the matchers on rule and group names. Other matchers are ignored.
func (ms Matchers) selects(r *Rule) bool {
	own := r.labelNames()[2:] // without RuleLabel and GroupLabel
	return !slices.ContainsFunc(ms, func(m Matcher) bool {
		names := (m.Name == RuleLabel || m.Name == GroupLabel) && !slices.Contains(own, m.Name)
		return names && !Matchers{m}.Match(r.Group, r.Name, nil)
	})
}

// mayMatch reports whether some alert of a rule could satisfy the matchers. Only the values of by columns and of
// templates are unknown.
func (ms Matchers) mayMatch(r *Rule) bool {
	varies := map[string]bool{}
	for _, column := range r.By {
		varies[LabelName(column)] = true
	}
	for _, l := range r.Labels {
		varies[l.Name] = strings.Contains(l.Value, "{{")
	}

	fixed := slices.DeleteFunc(slices.Clone(ms), func(m Matcher) bool { return varies[m.Name] })
	return fixed.Match(r.Group, r.Name, r.Labels)
}

// Unmet explains why no alert of the rules can satisfy the matchers. It returns "" if one can.
func (ms Matchers) Unmet(rules []Rule) string {
	if slices.ContainsFunc(rules, func(r Rule) bool { return ms.mayMatch(&r) }) {
		return ""
	}
	return cmp.Or(ms.Warning(rules), fmt.Sprintf("no rule has labels that match %s", ms))
}

// Warning describes the matchers that refer to a label which none of the selected rules has, or says that no rule is
// selected. It returns "" if there is nothing to warn about.
func (ms Matchers) Warning(rules []Rule) string {
	var selected, labels, problems []string
	for i := range rules {
		if r := &rules[i]; ms.selects(r) {
			selected = append(selected, r.Name)
			labels = append(labels, r.labelNames()...)
		}
	}
	if len(selected) == 0 {
		return fmt.Sprintf("no rule matches %s", ms)
	}

	subject := "the selected rules"
	if len(slices.Compact(selected)) == 1 {
		subject = selected[0]
	}

	for _, m := range ms {
		if slices.Contains(labels, m.Name) {
			continue
		}
		effect := "none"
		if (Matchers{m}).Match("", "", nil) {
			effect = "all"
		}
		problems = append(problems, fmt.Sprintf("no label %s, so %s matches %s of them", m.Name, Matchers{m}, effect))
	}
	if problems == nil {
		return ""
	}

	slices.Sort(labels)
	return fmt.Sprintf("alerts of %s have %s. Their labels are %s; to match another column, add it to the rule's by",
		subject, strings.Join(problems, ", and "), strings.Join(slices.Compact(labels), ", "))
}

// Warning is Matchers.Warning for an action, which can also select an alert by its id.
func (c *Action) Warning(rules []Rule) string {
	match, _ := c.Check() // an invalid action has no matchers
	match = slices.DeleteFunc(match, func(m Matcher) bool { return m.Name == alertIDMatcher })
	if len(match) == 0 {
		return ""
	}
	return match.Warning(rules)
}
