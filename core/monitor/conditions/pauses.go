package conditions

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"signalbox/engine/alert"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
	"signalbox/internal/condition"
)

// This file reports devices that repeatedly go silent and return. A no-data alert that fires every night teaches people
// to ignore it. Only a person can tell whether such pauses are normal, so the notice lists them and suggests an
// absent_for.

const (
	// minPauses is how many pauses a device must have had before it is reported.
	minPauses = 3
	// rememberPausesFor is how long a device is remembered after its last pause. It spans a week, to catch pauses on
	// weekends.
	rememberPausesFor = 8 * 24 * time.Hour
	// reportPausesFor is how long a device is reported after its last pause.
	reportPausesFor = 24 * time.Hour
	// maxPausingDevices bounds the devices that are remembered. One device of a rule is enough for the notice about
	// that rule.
	maxPausingDevices = 10_000
)

// pauses tracks the no-data alerts that ended because their device sent a reading again. It is not part of the
// replicated state.
type pauses struct {
	mu      sync.Mutex
	byAlert map[string]*devicePauses // by the id of the alert
}

// devicePauses holds the recent pauses of one alert, that is, of one device under one rule.
type devicePauses struct {
	group, rule, about string
	labels             []alert.Label

	silent  bool    // the device is silent now, although its agent is reachable
	ended   int64   // the log time of the end of the last pause, or of the start of the first one, µs
	lengths []int64 // the durations of the latest pauses, µs
}

// observe records the alert transitions of one log entry. now is the log time in µs.
func (l *pauses) observe(now int64, changes []alert.Transition) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range changes {
		t := &changes[i]
		wasHealthy := t.From == alert.Inactive || t.From == alert.Resolved
		switch p := l.byAlert[t.ID]; {
		case t.Historical, t.Group == ddl.SystemSet, t.From == t.To:
			// Ignore alerts in old readings, built-in alerts, and transitions that keep the state.
		case t.To == alert.NoData && wasHealthy && t.Reason == "":
			if p == nil && len(l.byAlert) < maxPausingDevices {
				p = &devicePauses{group: t.Group, rule: t.Rule, about: alert.About(t.Rule, t.Labels, nil), ended: now,
					labels: slices.Clone(t.Labels)}
				l.add(t.ID, p)
			}
			if p != nil {
				p.silent = true
			}
		case p != nil && p.silent:
			p.silent = false
			if t.Reason == "" { // a reading has ended the pause, not a person
				p.ended = now
				const maxLengths = 4 * minPauses
				p.lengths = append(p.lengths[max(0, len(p.lengths)+1-maxLengths):], t.At-t.Episode)
			}
		}
	}
}

func (l *pauses) add(id string, p *devicePauses) {
	if l.byAlert == nil {
		l.byAlert = map[string]*devicePauses{}
	}
	l.byAlert[id] = p
}

// forget drops the pauses of a forgotten device, unless it has had one since the removal.
func (l *pauses) forget(r condition.Removal) {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.byAlert, func(_ string, p *devicePauses) bool { return p.ended/1e6 <= r.At && isAbout(p.labels, r) })
}

// recent returns the devices that have paused at least minPauses times, most recently within reportPausesFor. They are
// sorted by name, and the lengths of each are in ascending order. It also drops the devices that have expired.
func (l *pauses) recent(now time.Time) (out []devicePauses) {
	l.mu.Lock()
	defer l.mu.Unlock()

	maps.DeleteFunc(l.byAlert, func(_ string, p *devicePauses) bool { return now.Sub(time.UnixMicro(p.ended)) > rememberPausesFor })
	for _, p := range l.byAlert {
		if len(p.lengths) >= minPauses && now.Sub(time.UnixMicro(p.ended)) <= reportPausesFor {
			out = append(out, devicePauses{group: p.group, rule: p.rule, about: p.about, lengths: slices.Sorted(slices.Values(p.lengths))})
		}
	}
	slices.SortFunc(out, func(x, y devicePauses) int { return strings.Compare(x.about, y.about) })
	return out
}

// notice returns the message that lists, for each rule, the device with the longest pause, or "" if there is none. A
// device counts only if at least minPauses of its pauses exceed the rule's current absent_for.
func (l *pauses) notice(now time.Time, rules func() []alert.Rule) string {
	list := l.recent(now)
	if list == nil {
		return ""
	}

	var b strings.Builder
	for _, r := range rules() {
		about := ""
		longest := int64(0)
		for _, p := range list {
			// The lengths are sorted, so these are the longest pauses, and top[0] is the shortest of them.
			top := p.lengths[len(p.lengths)-minPauses:]
			isOfRule := p.group == r.Group && p.rule == r.Name
			wouldAlert := r.AbsentFor > 0 && top[0] > r.AbsentFor
			if isOfRule && wouldAlert && slices.Max(top) > longest {
				about = p.about
				longest = slices.Max(top)
			}
		}
		if pause := time.Duration(longest) * time.Microsecond; pause > 0 {
			fmt.Fprintf(&b, "\n- %s, for up to %s: absent_for: %s", text.Visible(about), roundedUp(pause), roundedUp(pause*3/2))
		}
	}

	if b.Len() == 0 {
		return ""
	}
	return "Devices repeatedly go silent and return. Check their signal and power. If such gaps are normal, " +
		"raise absent_for in the rule and update its summary. The longest gap per rule:" + b.String()
}

// roundedUp formats a duration as a rule would declare it, rounded up to whole minutes or, above two hours, to whole
// hours.
func roundedUp(d time.Duration) string {
	if d > 2*time.Hour {
		return fmt.Sprintf("%dh", (d+time.Hour-1)/time.Hour)
	}
	return fmt.Sprintf("%dm", (d+time.Minute-1)/time.Minute)
}
