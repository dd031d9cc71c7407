package dashboard

import (
	"fmt"
	"time"

	"signalbox/core/web/semantics"
	"signalbox/engine/column"
	"signalbox/engine/plan"
	"signalbox/internal/zone"
)

// Planner returns the plan of a query without running it.
type Planner func(query string) (plan.Node, error)

// columns adapts a Planner to the signature of a Compiler.
func (planOf Planner) columns(query string) (*column.Schema, error) {
	planned, err := planOf(query)
	if err != nil {
		return nil, err
	}
	return planned.Schema(), nil
}

// Warnings lists the Problems, the variables with too many values, the panels that take numbers as strings, and the
// panels that use days in UTC although the page has another time zone.
func (p *Page) Warnings(planOf Planner, tables semantics.Catalog) []string {
	var planned plan.Node // set by the last call of compile
	compile := func(query string) (_ *column.Schema, err error) {
		if planned, err = planOf(query); err != nil {
			return nil, err
		}
		return planned.Schema(), nil
	}

	warnings := append(p.Problems(compile), p.numeralWarnings()...)
	for _, v := range p.Variables {
		if w := v.sizeWarning(); w != "" {
			warnings = append(warnings, w)
		}
	}

	if !p.hasLocalDays() {
		return warnings
	}
	bound := p.WithSamples(compile)
	for _, q := range p.queries() {
		if _, err := bound(q.text); err != nil {
			continue
		}
		if r := semantics.Describe(planned, tables); r.UTCDays || (r.ReadsUTCDays && !q.unranged) {
			warnings = append(warnings, fmt.Sprintf("%s %q has days in UTC, but the page's time_zone is %s; "+
				"for local days, use to_date(from_utc_timestamp(time, '%[3]s')) in its query or its table",
				q.kind, q.title, p.TimeZone))
		}
	}
	return warnings
}

// hasLocalDays reports whether the page's zone differs from UTC in winter or in summer.
func (p *Page) hasLocalDays() bool {
	place, known := zone.Find(p.TimeZone)
	differs := func(month time.Month) bool {
		return zone.Offset(place, time.Date(2026, month, 15, 0, 0, 0, 0, time.UTC).Unix()) != 0
	}
	return p.TimeZone != "" && known && (differs(time.January) || differs(time.July))
}
