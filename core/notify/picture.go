package notify

import (
	"cmp"
	"slices"
	"strconv"

	"signalbox/core/web/plot"
)

// picture draws the last hour of the first group of alerts in a message as a PNG chart. It returns nil if those alerts
// have resolved, are too many, or lack values. It recovers from panics, so that a bug in the drawing costs only the
// picture and never the message.
func (w *writer) picture(list []*change) (picture []byte) {
	defer func() {
		if recover() != nil {
			picture = nil
		}
	}()

	first := groups(list)[0]
	if !first[0].To.On() || len(first) > plot.MaxCurves {
		return nil
	}

	p := plot.Alert{Title: w.title(first), Since: first[0].Episode, Zone: w.r.zone}
	limits := []string{}
	for _, n := range first {
		trace, _ := w.trace(n.Group, n.Rule, n.Labels)
		c := plot.Curve{Name: cmp.Or(w.subject(n), n.Rule)}
		trace.Each(func(at int64, v float64) {
			c.At = append(c.At, at)
			c.Values = append(c.Values, v)
		})
		p.Curves = append(p.Curves, c)
		limits = append(limits, n.Limit)
	}

	// The limit is drawn only if all alerts have the same one.
	if limit, err := strconv.ParseFloat(limits[0], 64); err == nil && len(slices.Compact(limits)) == 1 {
		p.Limit = &limit
	}
	if unit := w.look(first[0]).Unit; unit != "" {
		p.Title += ", " + unit
	}

	png, err := p.PNG()
	if err != nil { // for example, a new device has too few readings; the text is enough
		return nil
	}
	return png
}
