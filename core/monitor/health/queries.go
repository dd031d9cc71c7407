package health

import (
	"fmt"

	"signalbox/core/api"
	"signalbox/engine/column"
	"signalbox/internal/feature"
)

// overloaded is the busy_percent from which NodeOverloaded is pending.
const overloaded = 80

// queryRow returns the columns that fsm.queryHealthSchema adds.
func (h *health) queryRow() []column.Datum {
	return []column.Datum{{S: h.query, Null: h.query == ""}, {I: column.Bool(h.suspended).I, Null: h.query == ""},
		{I: h.busy, Null: h.busy < 0}, {S: h.costliest, Null: h.costliest == ""}}
}

// addLoad adds the leader's load to its row. It stands for all nodes, because they apply the same entries.
func (h *health) addLoad(p *api.Processing) {
	h.busy = int64(p.Busy*10) * 10
	if q := p.Costliest(); q != nil && h.busy >= overloaded {
		h.costliest = fmt.Sprintf("%s (%.0f %% of the processing time)", q.Name, 100*q.Share)
	}
}

// queries reports the suspended tables and rules, and once more those that have resumed. It returns the former.
func (r *reporter) queries(s Status, emit func(health)) map[string]bool {
	if !feature.At(s.Level).Has(feature.QueryHealth) || s.Processing == nil {
		return nil
	}

	now := map[string]bool{}
	h := unknown
	for _, q := range s.Processing.Queries {
		if q.Suspended {
			now[q.Name] = true
			h.query = q.Name
			h.suspended = true
			emit(h)
		}
	}

	for name := range r.suspended {
		if !now[name] {
			h.query = name
			h.suspended = false
			emit(h)
		}
	}
	return now
}
