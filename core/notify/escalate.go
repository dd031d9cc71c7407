package notify

import (
	"cmp"
	"strings"
	"time"

	"signalbox/core/notify/service"
	"signalbox/engine/alert"
	"signalbox/engine/ddl"
	"signalbox/internal/quantity"
)

// This file implements escalation. A receiver with the key after gets an alert only once the alert has fired that long
// without an acknowledgement. Until then the worker holds the alert, and keeps the receiver's cursor before it. The
// next leader therefore reads the held alerts again, and knows that earlier ones were either sent or acknowledged.

// recheckAcked is how often a worker checks whether an acknowledgement was withdrawn.
const recheckAcked = 15 * time.Second

// heldAlert is a firing alert that has not been escalated yet.
type heldAlert struct {
	due       time.Time // when to escalate the alert, or to check its acknowledgement again
	position  uint64    // the log index that had been read before the alert fired
	acked     bool      // the alert was acknowledged in time, so it does not hold the cursor back
	mayBeSent bool      // an earlier leader may have sent the alert
}

// Escalates reports whether a receiver has the key after, which needs feature.Escalation.
func Escalates(d ddl.Document) bool {
	r, err := parse(d)
	return err == nil && r.after > 0
}

// escalates reports whether a receiver with the key after gets a transition now. An alert that the receiver may get
// later is added to w.held.
func (w *worker) escalates(t *alert.Transition, now time.Time) bool {
	h, isHeld := w.held[t.ID]
	// inherited says that the transition is one that an earlier leader has left. sent says that the receiver may
	// already know of the alert, or that it is queued for the receiver.
	inherited := !w.takeoverTime.IsZero()
	sent := !isHeld && (w.toldFiring[t.ID] || w.changes[t.ID] != nil)

	switch {
	case t.Historical:
		// Nobody can acknowledge a historical episode.
		return false
	case !t.To.On():
		delete(w.held, t.ID)
		// The resolution is also sent if an earlier leader may have escalated the alert. An incident service gets it
		// even if the episode was too short for that: closing an unknown incident does no harm, and a resolving reading
		// that arrives late makes an episode look shorter than it was.
		mayBeOpen := inherited && !isHeld && service.Incidents(w.r.kind)
		mayBeKnown := (inherited || h.mayBeSent) && w.wasDue(t)
		return t.From.On() && (sent || mayBeOpen || mayBeKnown)
	case t.From.On() && sent:
		return t.Notifies()
	case !isHeld || !t.From.On():
		// The alert has begun to fire, or was neither held nor sent so far. Its delay starts or continues.
		if w.changes[t.ID] == nil {
			delete(w.toldFiring, t.ID)
		}

		fired := now
		if inherited || continues(t) {
			fired = firedAt(t, now)
		}
		w.held[t.ID] = heldAlert{due: fired.Add(w.r.after), position: w.read, mayBeSent: inherited}
	}
	return false
}

// continues reports whether a transition belongs to an alert that was already firing, possibly under the former name of
// its rule.
func continues(t *alert.Transition) bool {
	return t.From.On() || strings.HasPrefix(t.Reason, alert.RenamedReason)
}

// firedAt estimates the wall-clock time at which an alert fired. The times in a transition are event times, so it adds
// the age that the reading had.
func firedAt(t *alert.Transition, now time.Time) time.Time {
	at := t.At
	if t.Incident != nil && continues(t) {
		at = cmp.Or(t.Incident.Fired, at)
	}
	if t.From != alert.Pending {
		age, _ := quantity.Micros(annotation(&change{Transition: *t}, alert.AgeAnnotation)) // 0 without one
		at += age
	}
	return time.UnixMicro(min(at, now.UnixMicro()))
}

// wasDue reports whether the episode that a transition ends had lasted long enough without an acknowledgement.
func (w *worker) wasDue(t *alert.Transition) bool {
	fired := t.Episode
	end := t.At
	if x := t.Incident; x != nil {
		fired = cmp.Or(x.Fired, fired)
		if x.Acked != nil {
			end = x.Acked.At
		}
	}
	return end-fired >= w.r.after.Microseconds()
}

// holdActive holds an alert that is already firing. The delay counts from the alert's last transition.
func (w *worker) holdActive(a *alert.Active, h heldAlert) {
	h.due = time.UnixMicro(a.Since).Add(w.r.after)
	w.held[a.ID] = h
}

// queueDueEscalations queues the held alerts that are due. Those that have been acknowledged stay held, and are checked
// again.
func (w *worker) queueDueEscalations(now time.Time) {
	anyDue := false
	for _, h := range w.held { // unordered: any will do
		anyDue = anyDue || !h.due.After(now)
	}
	if !anyDue {
		return
	}

	active, _, _ := w.n.alerts(0)
	for _, a := range active {
		h, isHeld := w.held[a.ID]
		switch {
		case !isHeld || h.due.After(now) || !a.State.On():
		case a.Acked != nil:
			h.acked = true
			h.due = now.Truncate(recheckAcked).Add(recheckAcked)
			w.held[a.ID] = h
		default:
			delete(w.held, a.ID)
			if w.r.match.Match(a.Group, a.Rule, a.Labels) {
				w.queueState(a, now)
				w.changes[a.ID].updated = now.Add(-w.r.wait) // it has waited long enough
			}
		}
	}
}

// withdrawAcked moves alerts from the queue back to w.held if they were acknowledged while their escalation could not
// be delivered.
func (w *worker) withdrawAcked() {
	if w.r.after == 0 || w.failingSince.IsZero() || len(w.changes) == 0 {
		return
	}
	active, _, _ := w.n.alerts(0)
	for _, a := range active {
		if n := w.changes[a.ID]; n != nil && n.reminds() && a.Acked != nil && !w.r.alertmanager() {
			delete(w.changes, a.ID)
			w.holdActive(&a, heldAlert{acked: true, mayBeSent: true})
		}
	}
}

// escalatedUpTo returns the log index up to which no alert is waiting to be escalated.
func (w *worker) escalatedUpTo() uint64 {
	upTo := w.read
	for _, h := range w.held { // unordered: a minimum
		if !h.acked {
			upTo = min(upTo, h.position)
		}
	}
	return upTo
}
