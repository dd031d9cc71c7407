package notify

import (
	"cmp"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"signalbox/core/notify/service"
	"signalbox/engine/alert"
)

// This file decides when a worker sends, and which changes go into the next message. An alert normally has one change
// in the queue, so sorting by severity cannot reorder its transitions. A receiver that gets every transition has
// several changes for an alert, and gets them in the order of the log.

// priority ranks severities, the most severe first.
type priority int

const (
	priorityCritical priority = iota
	priorityError             // also an unknown severity, or none
	priorityWarning
	priorityInfo
)

func (n *change) priority() priority {
	for _, l := range n.Labels {
		if l.Name != alert.SeverityLabel {
			continue
		}
		switch strings.ToLower(strings.TrimSpace(l.Value)) {
		case "critical", "page":
			return priorityCritical
		case "warning":
			return priorityWarning
		case "info":
			return priorityInfo
		}
	}
	return priorityError
}

// pages reports whether a change is urgent and critical. Such a change may bypass the rate limit.
func (n *change) pages() bool { return n.urgent() && n.priority() == priorityCritical }

// trueFirst compares two conditions for sorting.
func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// due reports whether a message may be sent now: the rate limit allows one, and the grouping window is over. The window
// ends when the most severe changes have had no update for the receiver's wait, or when the oldest change has waited
// several times as long.
func (w *worker) due(now time.Time) bool {
	// top is the highest priority in the queue, and last the latest update among the changes that have it. first is
	// when the oldest change was queued.
	top := priorityInfo
	first := now
	last := time.Time{}
	pages := false
	onlyLate := w.r.summarizesLate()
	for _, n := range w.changes { // unordered: minima and maxima
		if p := n.priority(); p < top || (p == top && n.updated.After(last)) {
			top = p
			last = n.updated
		}
		if n.queued.Before(first) {
			first = n.queued
		}
		pages = pages || n.pages()
		onlyLate = onlyLate && n.Historical
	}

	// The token bucket has less than one token if it needs more than burst-1 refills to be full. A critical alert
	// bypasses this rate limit, unless the last message already had one.
	if limited := w.bucketFullAt.Sub(now) > (burst-1)*refill; limited && (!pages || w.paged) {
		return false
	}
	wait := w.r.wait
	if onlyLate {
		wait = max(wait, lateWait)
	}
	return w.r.alertmanager() || now.Sub(last) >= wait || now.Sub(first) >= maxWaitFactor*wait
}

// nextBatch returns the changes for the next message. People get all of them. A program gets a limited number, and each
// alert only once unless it is an MQTT broker.
func (w *worker) nextBatch() []*change {
	list := slices.Collect(maps.Values(w.changes))
	for i, n := range list {
		if w.mustOpen(n) {
			list[i] = &change{Transition: *n.opened, order: n.order, since: n.since, opens: n}
		}
	}

	slices.SortFunc(list, func(a, b *change) int {
		if w.r.getsEveryTransition() {
			return cmp.Or(trueFirst(!a.restates, !b.restates), cmp.Compare(a.order, b.order))
		}
		return cmp.Or(cmp.Compare(a.priority(), b.priority()), trueFirst(a.urgent(), b.urgent()), a.order-b.order)
	})

	// An incident service gets one incident for all late episodes, after those of the live alerts.
	if service.Incidents(w.r.kind) {
		live := slices.DeleteFunc(slices.Clone(list), func(n *change) bool { return n.Historical })
		if len(live) == 0 {
			return list
		}
		list = live
	}

	most := cmp.Or(w.batchLimit, w.r.maxAlerts())
	if most == 0 {
		return list
	}

	seen := map[string]bool{}
	for i, n := range list {
		if i == most || (seen[n.ID] && !w.r.publishes()) {
			return list[:i]
		}
		seen[n.ID] = true
	}
	return list
}

// mustOpen reports whether an incident service must first be sent the start of an alert that has already resolved,
// because the incident may not have been opened. An alert that resolves during quiet hours pages nobody afterwards.
func (w *worker) mustOpen(n *change) bool {
	if !service.Incidents(w.r.kind) || n.urgent() || n.opened == nil {
		return false
	}
	isOpen := w.toldFiring[n.ID] && n.was.On() && !n.mayBeSent
	return !isOpen && !w.r.isQuiet(time.UnixMicro(n.At))
}

// delivered removes a change from the queue after its message has arrived. If the change has only opened an incident,
// the resolution stays queued for receivers that want resolutions.
func (w *worker) delivered(n *change) {
	if ended := n.opens; ended != nil {
		ended.opened = nil
		ended.was = n.To
		if !w.r.sendsResolved() {
			delete(w.changes, ended.key)
		}
	}

	delete(w.changes, n.key)
	delete(w.toldFiring, n.ID)
	delete(w.toldLabels, n.ID)
	if n.To.On() && !n.Historical {
		w.toldFiring[n.ID] = true
		if w.r.alertmanager() {
			w.toldLabels[n.ID] = alertmanagerLabels(n)
		}
	}
}

// shrink makes the next message smaller if a webhook or Alertmanager has refused this one for its size, and reports
// whether it could. It first halves the number of alerts, then drops the picture, and then truncates long annotations.
func (w *worker) shrink(part []*change, err error) bool {
	f, refused := errors.AsType[*service.Failure](err)
	tooLarge := refused && f.Status == http.StatusRequestEntityTooLarge
	if !tooLarge || (!w.r.webhook() && !w.r.alertmanager()) {
		return false
	}

	n := part[0]
	long := func(l alert.Label) bool { return len(l.Value) > maxTitle }
	switch {
	case len(part) > 1:
		w.batchLimit = len(part) / 2
	case !n.noPicture:
		n.noPicture = true
	case slices.ContainsFunc(n.Annotations, long):
		n.Annotations = slices.Clone(n.Annotations)
		for i, l := range n.Annotations {
			n.Annotations[i].Value = clip(l.Value, maxTitle)
		}
	default:
		return false
	}
	return true
}
