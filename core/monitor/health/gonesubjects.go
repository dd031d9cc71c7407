package health

import (
	"context"
	"slices"

	"signalbox/core/fsm"
	"signalbox/engine/alert"
	"signalbox/engine/ddl"
)

// Missing data never resolves an alert, so the leader closes the alerts whose subject, such as an agent or a node, no
// longer exists. It compares the active alerts with the subjects of each report, and needs no memory of earlier
// leaders. An unreachable subject is still reported, so its alerts stay.

// builtInGroup is the group of the built-in rules, and of the rules that override them.
const builtInGroup = "signalbox"

// subjects are the rows of one report, including those that were not due, by health.key.
type subjects map[string]health

// subjectOf returns the subject that the by columns of an alert name, if they name one.
func subjectOf(a *alert.Active, rule *alert.Rule) (h health, named bool) {
	columns := map[string]*string{
		"agent": &h.agent, "device": &h.device, "node": &h.node, "receiver": &h.receiver, "query_name": &h.query}
	for _, l := range a.Labels {
		identifies := slices.ContainsFunc(rule.By, func(c string) bool { return alert.LabelName(c) == l.Name })
		if to := columns[l.Name]; to != nil && identifies {
			*to = l.Value
		}
	}
	return h, h != health{} && (h.device == "" || h.agent != "")
}

// whyGone returns the reason for closing an alert whose subject is gone, or "" if the alert stays.
func (all subjects) whyGone(a *alert.Active, rule *alert.Rule) string {
	subject, named := subjectOf(a, rule)
	h, present := all[subject.key()]
	switch {
	case !named:
	case !present:
		return "its subject is gone"
	case rule.Group != builtInGroup:
	case h.state == "retired":
		return "the agent was retired"
	case h.backup < 0 && slices.Contains(rule.NamesRead(), "backup_late_hours"):
		return "the node no longer makes the backups"
	}
	return ""
}

// closeGone closes the alerts on $health whose subject is gone. It spares rules with absent_for, whose purpose is to
// detect missing subjects.
func (r *reporter) closeGone(ctx context.Context, all subjects) error {
	for key := range r.lastRow {
		if _, present := all[key]; !present {
			delete(r.lastRow, key)
			delete(r.writtenAt, key)
		}
	}

	rules := map[[2]string]*alert.Rule{}
	for _, rule := range r.Machine.Rules() {
		if rule.AbsentFor == 0 && rule.Reads(ddl.HealthStream) {
			rules[[2]string{rule.Group, rule.Name}] = &rule
		}
	}

	active, _, _ := r.Machine.Alerts(0)
	for _, a := range active {
		rule := rules[[2]string{a.Group, a.Rule}]
		if rule == nil {
			continue
		}
		action := alert.Action{Do: alert.DoClose, Match: []string{"id=" + a.ID}, By: builtInGroup, Why: all.whyGone(&a, rule)}
		if action.Why == "" {
			continue
		}
		if _, err := r.Submit.Submit(ctx, fsm.AlertActionItem(action)); err != nil {
			return err
		}
	}
	return nil
}
