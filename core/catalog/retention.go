package catalog

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"signalbox/core/recompute"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/sinks"
	sinkrow "signalbox/sinks/row"
)

// planRetention marks the steps that shorten a retention as losing data. The engine's planner cannot do that, because
// the default retentions are settings of the node.
func (c *Catalog) planRetention(p *engine.Plan) {
	before, after := p.Tables()
	for _, r := range after {
		var was time.Duration
		if old := p.Was.Find(r.Name); old != nil {
			was = old.Options.Retention
		}

		switch {
		case r.Kind == ddl.KindStream && was != r.Options.Retention:
			c.planStreamRetention(p, r.Name, was, r.Options.Retention)
		case r.Kind == ddl.KindStreaming:
			// An edit also changes the retention if it turns days into hours; see sinks.Lasting.
			from, existed := recompute.FindTable(before, r.Name)
			to, _ := recompute.FindTable(after, r.Name)
			if from.Retention == to.Retention {
				continue
			}
			if i, _ := sinkrow.TimeColumn(&to); i < 0 && !to.Expires() && to.Retention > 0 {
				p.Warn(r.Kind, r.Name, "retention has no effect: no TIMESTAMP column has the time of its rows")
			} else if existed {
				c.planTableRetention(p.Step(r.Kind, r.Name), from, to)
			}
		}
	}
}

func (c *Catalog) planStreamRetention(p *engine.Plan, stream string, was, is time.Duration) {
	if c.History == nil {
		p.Warn(ddl.KindStream, stream, "retention has no effect: history.keep is 0, which disables history")
		return
	}

	view := c.History()
	was = cmp.Or(was, view.DefaultRetention())
	is = cmp.Or(is, view.DefaultRetention())
	if existed := p.Was.Find(stream) != nil || readingsOf(view, []string{stream}) > 0; existed && is < was {
		p.Step(ddl.KindStream, stream).Lose("readings older than " + ddl.RetentionText(is))
	}
}

func (c *Catalog) planTableRetention(step *ddl.Step, from, to sinks.Table) {
	var losses []string
	for _, s := range c.sinks().All {
		if was, is := s.Retention(from), s.Retention(to); is != 0 && (was == 0 || is < was) {
			losses = append(losses, ddl.RetentionText(is)+" in "+s.Name())
		}
	}

	slices.Sort(losses)
	if losses != nil {
		step.Lose("rows older than " + strings.Join(losses, ", "))
	}
}
