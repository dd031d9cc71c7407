package health

import (
	"slices"
	"strings"

	"signalbox/core/deliver"
)

// sinkPrefix begins the receiver column in the rows of sinks.
const sinkPrefix = "sink "

// sinks reports the sinks, and that those which are gone are ok: missing data would never resolve their alerts.
func (r *reporter) sinks(all []deliver.Status, say func(health)) {
	for _, k := range slices.Concat(all, r.removedSinks(all)) {
		h := unknown
		if h.receiver, h.state = sinkPrefix+k.Name, "ok"; k.Behind >= sinkBehind {
			h.state = "behind"
		} else if k.Gap != "" {
			h.state = "gap"
		}
		h.diagnosis.Reason = k.Gap
		say(h)
	}
}

// removedSinks have an active built-in alert, and are not among all.
func (r *reporter) removedSinks(all []deliver.Status) (removed []deliver.Status) {
	active, _, _ := r.Machine.Alerts(0)
	for _, a := range active {
		for _, l := range a.Labels {
			name, isSink := strings.CutPrefix(l.Value, sinkPrefix)
			exists := func(k deliver.Status) bool { return k.Name == name }
			if a.Group == "signalbox" && l.Name == "receiver" && isSink && !slices.ContainsFunc(all, exists) {
				removed = append(removed, deliver.Status{Name: name})
			}
		}
	}
	return removed
}
