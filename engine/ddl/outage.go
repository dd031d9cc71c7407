package ddl

import (
	"slices"

	"signalbox/engine/plan"
	"signalbox/engine/plan/property"
	"signalbox/engine/sql"
	"signalbox/engine/stream"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
)

// Upstream describes a relation for stream.Pipeline.Bind, as far as its declaration determines it.
func (c *Catalog) Upstream(name string) stream.Upstream {
	switch r := c.Find(name); {
	case r == nil:
		return stream.Upstream{}
	case r.Kind == KindStreaming:
		below := Derived(c, r, "below", func() stream.Below { return stream.BelowOf(r.Query.Root, c.Upstream) })
		return stream.Upstream{Plan: r.Query.Root, Bounded: r.bounded, Below: below}
	default:
		return stream.Upstream{Key: lists.Map(r.Entity, func(key string) int { return Ordinal(r.Schema, key) })}
	}
}

// assessOutage sets r.Outage from a compiled pipeline of r. It returns the same text if it deserves a warning, and
// otherwise "".
func (c *Catalog) assessOutage(r *Relation, pipe *stream.Pipeline, features feature.Set) (warning string) {
	pipe.Bind(c.Upstream)
	r.Outage = ""

	var stalledBy string
	if features.Has(feature.ColumnBounds) {
		r.LacksBound = slices.ContainsFunc(r.properties.Gaps, r.affectsReplays)
	} else {
		r.bounded, stalledBy = pipe.Bounded(c.Upstream)
	}

	if why := pipe.OutageRisk(); why != "" {
		r.Outage = "a network outage can change its rows: " + why + "; signalbox refresh " + r.Name + " repairs them"
		if features.Has(feature.DefaultRepairs) && !plan.Has[*plan.Limit](r.Query.Root) {
			r.Outage = "after a network outage its rows are incomplete until they are repaired: " + why +
				"; the repair starts by itself, unless allowed_lateness or late_data 'report' has closed them"
		}
		return r.Outage
	}
	if stalledBy != "" {
		r.Outage = "during a pause or outage its last windows stay open, because only new rows of " + stalledBy +
			" advance its WATERMARK; put that on an event time, or on the start or end of a window or session"
		return r.Outage
	}
	if pipe.AssumesOneAgent() {
		r.Outage = "a network outage can change the rows of a partition that several agents send; " +
			"to prevent that, partition by the whole of the stream's OPTIONS (key '…')"
		if features.Has(feature.DefaultRepairs) {
			r.Outage = "after a network outage, the rows of a partition that several agents send are incomplete until they " +
				"are repaired; to prevent that, partition by the whole of the stream's OPTIONS (key '…')"
		}
	}
	return ""
}

// affectsReplays reports whether a gap, which is an operator that waits for a time without a reliable bound, makes a
// replay worse than the live run. It does not for the parts of a time-weighted aggregate: they are late by the distance
// between two readings, in whatever order those arrive.
func (r *Relation) affectsReplays(gap property.Gap) bool {
	isWeighted := func(n plan.Node) bool {
		parts, ok := n.(*plan.Explode)
		return ok && parts.Late
	}
	return !gap.Loose || !plan.Any(r.Query.Root, isWeighted)
}

// RaisedLateness returns the allowed_lateness that a running table gets when feature level 3 begins.
func (s *State) RaisedLateness(r *Relation) int64 {
	st, _ := r.statement() // it was parsed when the table was declared
	create, ok := st.(*sql.CreateStreamingTable)
	if !ok || stream.Revises(r.Query, feature.Retractions.Level()) {
		return r.Options.AllowedLateness
	}
	return s.lateness(create, r.Query, r.Options, &Relation{Planned: r.Planned, Options: plan.Options{AllowedLateness: undecided}})
}

// changelog returns the changelog mode for which the readers of a table are planned. A table that has gained its
// lateness with feature level 3 keeps its former mode until Replan has migrated its readers.
func changelog(q *plan.Query, lateness int64, was *Relation) plan.ChangelogMode {
	if !feature.At(was.Planned).Has(feature.DeviceWatermarks) && !was.WasAppendOnly && !stream.MayBeLate(q) {
		lateness = 0
	}
	return plan.ChangelogOf(q, lateness)
}
