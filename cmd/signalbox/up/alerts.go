package up

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"signalbox/engine/alert"
	"signalbox/engine/column/text"
	"signalbox/internal/condition"
	"signalbox/internal/lists"
	"signalbox/internal/routine"
)

const (
	alertsEvery = time.Second
	alertsShown = 10 // the most alerts that are printed at a time; signalbox alerts lists all
)

// followAlerts prints the alerts that begin and end, except silenced ones, until ctx ends. It also prints some of the
// node's conditions.
func (r *run) followAlerts(ctx context.Context) {
	known := map[string]string{}
	printed := []string{}
	// These notices come from the node. They are kept apart from r.notices, which the node adds to its own conditions.
	ofNode := &notices{out: r.Out, stop: ctx.Done()}
	var failing map[string]string

	for routine.Pause(ctx, alertsEvery) {
		now := map[string]string{}
		for _, a := range r.node.Alerts() {
			if a.State != alert.Pending && a.Silenced == nil {
				now[a.ID] = alert.About(a.Rule, a.Labels, a.Annotations)
			}
		}
		r.printAlerts("ALERT", now, known)
		r.printAlerts("over", known, now)
		known = now

		notices := r.node.AlertNotices() // the node's status already has these, so they are only printed
		for _, said := range notices {
			if !slices.Contains(printed, said) {
				r.notices.print("TO DO", said)
			}
		}
		printed = notices

		ofNode.set("devices that a table lacks", r.messages(condition.DevicesUnlisted, condition.RuleJoinMisses))
		ofNode.set("fields that are not read", r.messages(condition.FieldsUnread))
		failing = r.firstMessages(condition.SourceFailing, failing)
		ofNode.set("failing sources", strings.Join(slices.Sorted(maps.Values(failing)), "\n"))
	}
}

// firstMessages returns the message of each current condition with a code, by subject. A subject in known keeps its
// earlier message, because the messages contain an age that keeps changing.
func (r *run) firstMessages(code condition.Code, known map[string]string) map[string]string {
	now := map[string]string{}
	for _, c := range r.node.Conditions() {
		if condition.Code(c.Code) == code {
			now[c.Subject] = cmp.Or(known[c.Subject], text.Visible(c.Message))
		}
	}
	return now
}

// printAlerts prints the entries of alerts whose IDs are not in others.
func (r *run) printAlerts(mark string, alerts, others map[string]string) {
	fresh := maps.Clone(alerts)
	maps.DeleteFunc(fresh, func(id, _ string) bool { _, known := others[id]; return known })

	n := 0
	for _, said := range fresh { // unordered: all are from the same second
		n++
		if n > alertsShown {
			fmt.Fprintf(r.Out, "%s  %s  and %d more: %s alerts\n",
				time.Now().Format(time.TimeOnly), mark, len(fresh)-alertsShown, r.Program)
			return
		}
		text.Fprintf(r.Out, "%s  %s  %s\n", time.Now().Format(time.TimeOnly), mark, said)
	}
}

// messages joins the messages of the node's conditions that have one of the codes.
func (r *run) messages(codes ...condition.Code) string {
	var lines []string
	for _, c := range r.node.Conditions() {
		if slices.Contains(codes, condition.Code(c.Code)) {
			lines = append(lines, lists.Map(strings.Split(c.Message, "\n"), text.Visible)...)
		}
	}
	return strings.Join(lines, "\n")
}
