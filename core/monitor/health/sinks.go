package health

import "signalbox/core/deliver"

// sinkPrefix begins the receiver column in the rows of sinks.
const sinkPrefix = "sink "

func (r *reporter) sinks(all []deliver.Status, emit func(health)) {
	for _, k := range all {
		h := unknown
		h.receiver = sinkPrefix + k.Name
		h.state = "ok"
		if k.Behind >= sinkBehind {
			h.state = "behind"
		} else if k.Gap != "" {
			h.state = "gap"
		}
		h.diagnosis.Reason = k.Gap
		emit(h)
	}
}
