package notify

import (
	"fmt"
	"slices"
	"time"

	"signalbox/engine/alert"
)

// foundLate is the outcome of an episode that a rule has found in a backlog of readings.
const foundLate = "found late"

// lateWait is the least time for which late episodes are collected into one summary. The agents of a fleet return from
// an outage one after another.
const lateWait = 10 * time.Second

// summarizesLate reports whether a receiver gets late episodes together. A message with a payload or a topic describes a
// single alert, and may be a command to a device.
func (r *receiver) summarizesLate() bool { return r.payload == nil && !r.publishes() }

// asksForLate reports whether the rule of a transition has notify_late: true.
func (w *worker) asksForLate(t *alert.Transition) bool {
	return slices.ContainsFunc(w.n.opts.State.Rules(), func(r alert.Rule) bool {
		return r.NotifyLate && r.Group == t.Group && r.Name == t.Rule
	})
}

// takeLate queues a historical transition that is marked as late. Each episode gets an ID of its own, so that it
// neither replaces nor resolves the live alert at the receiver.
func (w *worker) takeLate(t alert.Transition) {
	if t.Incident == nil || !t.Incident.Late || (t.To != alert.Firing && t.To != alert.Resolved) {
		return
	}
	if !w.r.summarizesLate() && !w.asksForLate(&t) {
		return
	}
	if w.n.opts.State.Silences().Of(t.ID, t.Group, t.Rule, t.Labels, w.features()) != nil {
		return
	}

	t.ID = fmt.Sprintf("%s-%d", t.ID, t.Episode)
	t.Value = t.Incident.Value
	w.lastOrder++
	w.changes[t.ID] = &change{Transition: t, key: t.ID, order: w.lastOrder, since: t.At}
}

// urgent reports whether people have to act on a change: the alert fires, has no data, or was found late.
func (n *change) urgent() bool { return n.To.On() || n.Historical }

// lateTimes says when a late episode happened.
func (w *writer) lateTimes(n *change) string {
	if n.To.On() {
		return "reported late, from " + w.formatTime(n.Episode)
	}
	return "reported late, from " + w.formatTime(n.Episode) + " to " + w.formatTime(n.At)
}
