package conditions

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"signalbox/engine/alert"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
	"signalbox/internal/condition"
)

// This file reports the alerts that would have fired if their readings had arrived in time. They may have notified
// nobody, but they still matter: a fridge that was warm while it was offline has spoiled its goods.

const (
	reportLateFor      = 24 * time.Hour // how long an alert is reported after it was found
	maxLateAlerts      = 1000           // how many alerts are kept; older ones are only in the sinks
	maxLateAlertsShown = 5              // how many alerts the notice lists
)

// lateAlerts holds the alerts that were found in late readings. It is not part of the replicated state.
type lateAlerts struct {
	mu   sync.Mutex
	list []lateAlert // in the order in which they were found
}

type lateAlert struct {
	id, about string
	labels    []alert.Label

	// found is the log time at which the alert was found. from and to are the event times of its start and end. All are
	// in µs. to is 0 until a late reading ends the alert.
	found, from, to int64
}

// observe records the alert transitions of one log entry. now is the log time in µs.
func (l *lateAlerts) observe(now int64, changes []alert.Transition) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range changes {
		t := &changes[i]
		open := func(a lateAlert) bool { return a.to == 0 && a.id == t.ID }
		switch {
		case !t.Historical, t.Group == ddl.SystemSet:
			// Ignore live alerts and built-in alerts.
		case t.To == alert.Firing:
			l.list = append(l.list[max(0, len(l.list)+1-maxLateAlerts):], lateAlert{id: t.ID, labels: slices.Clone(t.Labels),
				about: alert.About(t.Rule, t.Labels, t.Annotations), found: now, from: t.Episode})
		case t.From == alert.Firing:
			if at := slices.IndexFunc(l.list, open); at >= 0 {
				l.list[at].to = t.At
			}
		}
	}
}

// forget drops the alerts of a forgotten device that were found up to the time of the removal.
func (l *lateAlerts) forget(r condition.Removal) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.list = slices.DeleteFunc(l.list, func(a lateAlert) bool { return a.found/1e6 <= r.At && isAbout(a.labels, r) })
}

// notice returns the message that lists the newest alerts, or "" if there are none. It drops the alerts that have
// expired.
func (l *lateAlerts) notice(now time.Time) string {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.list = slices.DeleteFunc(l.list, func(a lateAlert) bool { return now.Sub(time.UnixMicro(a.found)) > reportLateFor })
	if len(l.list) == 0 {
		return ""
	}

	at := func(us int64) string { return time.UnixMicro(us).In(now.Location()).Format("2 Jan 15:04 MST") }
	var b strings.Builder
	b.WriteString("Readings came too late for a live alert. Look at what happened then:")

	more := max(0, len(l.list)-maxLateAlertsShown)
	for _, a := range slices.Backward(l.list[more:]) {
		fmt.Fprintf(&b, "\n- %s, from %s", text.Visible(a.about), at(a.from))
		if a.to != 0 {
			b.WriteString(" to " + at(a.to))
		}
	}
	if more > 0 {
		fmt.Fprintf(&b, "\n- at least %d more", more)
	}

	return b.String() + "\nThis notice ends after a day. The table alerts_history of results.db keeps them"
}
