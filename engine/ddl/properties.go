package ddl

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/engine/plan"
	"signalbox/engine/plan/property"
	"signalbox/engine/stream"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
)

// This file keeps the derived properties of each streaming table in the catalog, and tells users what follows from them.
//
// From feature.ColumnBounds on, the properties of a table always match its inputs in the same catalog. A restored node
// derives them again, and must get the same result.

// derive works out the properties of a streaming table from those of the relations that it reads.
func (c *Catalog) derive(r *Relation) {
	r.context = property.Context{Table: strings.ToLower(r.Name), Level: r.IDLevel, Inputs: map[string]property.Table{}}
	r.context.CountedJoins = r.CountedJoins
	for _, name := range r.Reads {
		r.context.Inputs[name] = c.propertiesOf(name)
	}
	r.properties = plan.Derive(r.Query, r.Options, r.context)
	r.settleShape()
}

// waitsForUnboundedTime reports whether a query waits for a time that follows no watermark, whatever its inputs are.
func waitsForUnboundedTime(q *plan.Query, level int) bool {
	gaps := plan.Derive(q, plan.Options{}, property.Context{Level: level}).Gaps
	return slices.ContainsFunc(gaps, func(gap property.Gap) bool { return gap.Table == "" && !gap.Loose })
}

// propertiesOf returns what the readers of a relation inherit.
func (c *Catalog) propertiesOf(name string) property.Table {
	switch r := c.Find(name); {
	case r == nil:
		return property.Table{}
	case r.Kind == KindStreaming:
		return r.properties.Table
	default:
		return property.Table{Shape: r.declaredShape()}
	}
}

// WithContext returns options for the pipeline of a table, with what it inherits. It is for the engine's use.
func (r *Relation) WithContext(o stream.Options) stream.Options {
	if r.properties == nil {
		return o
	}
	return o.WithContext(&r.context)
}

// Rederive returns a copy of a streaming table with the properties that it has over another catalog.
func (s *State) Rederive(old *Relation, over *Catalog) *Relation {
	r := *old
	_, _ = s.assess(over, &r) // it has compiled before
	return &r
}

// affectsTable reports whether a streaming table has to be planned again, because of the relations that it reads.
func (p *planner) affectsTable(r *Relation) bool {
	if p.inputsChange(r.Reads) {
		return true
	}
	differs := func(name string) bool { return !p.propertiesOf(name).Equal(p.next.propertiesOf(name)) }
	return p.features().Has(feature.ColumnBounds) && slices.ContainsFunc(r.Reads, differs)
}

// warnOfProperties adds to the step of a table what its author should know. No other warning displaces these.
func (p *planner) warnOfProperties(r *Relation, s *Step) {
	if !p.features().Has(feature.ColumnBounds) {
		return
	}
	for _, text := range append(r.gapWarnings(), r.nullTimeWarning(), r.shapeWarning()) {
		if text != "" {
			s.warn(text)
		}
	}
}

// JoinDelay is how much longer (µs) than its DELAY a table waits, because its input comes from a join of two streams.
func (r *Relation) JoinDelay() int64 { return r.properties.Lag }

// BoundNotes says how the bounds of its times affect a table.
func (r *Relation) BoundNotes() []string {
	notes := r.gapWarnings()
	if delay := r.JoinDelay(); delay > 0 {
		notes = append(notes, fmt.Sprintf("its rows come %s later than its DELAY says, because it waits for a time "+
			"that a join of two streams can still match for that long", plan.DurationText(delay)))
	}
	return notes
}

// gapWarnings returns a warning for each operator that waits for a time without a reliable bound.
func (r *Relation) gapWarnings() []string {
	const remedy = "use an event time, or the start or end of a window, or the end of a session"
	return lists.Map(r.properties.Gaps, func(gap property.Gap) string {
		switch {
		case gap.Table != "":
			return fmt.Sprintf("%s waits for `%s`, and only new rows of %s advance its WATERMARK: the last results stay open "+
				"during a pause, and rows that are out of order by more than the DELAY are late; %s",
				gap.Operator, gap.Column, gap.Table, remedy)
		case gap.Loose:
			return fmt.Sprintf("%s waits for `%s`, but a row that has waited for the end of a session or for the next "+
				"reading (lead, time-weighted aggregates) can come after the watermark has passed it, and is then late; "+
				"raise the DELAY to the longest such wait, or %s; a time-weighted aggregate needs a streaming table of its own",
				gap.Operator, gap.Column, remedy)
		}
		return fmt.Sprintf("%s waits for `%s`, which follows no WATERMARK, so rows that are on time can be missed; %s",
			gap.Operator, gap.Column, remedy)
	})
}

// nullTimeWarning returns a warning if the rows are stored by a time that an outer join can leave NULL, and otherwise
// "".
func (r *Relation) nullTimeWarning() string {
	i := r.Schema.Ordinal(r.Time)
	if i < 0 || !r.properties.Table.Columns[i].Optional {
		return ""
	}
	return fmt.Sprintf("its time `%s` is NULL in rows without a match, which databases store as '' or -infinity; "+
		"select the time of the side that is always there, or coalesce the two times", r.Time)
}
