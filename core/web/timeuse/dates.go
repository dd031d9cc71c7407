package timeuse

import (
	"strings"
	"time"

	"signalbox/core/web/semantics"
	"signalbox/engine/plan"
	"signalbox/internal/civil"
	"signalbox/internal/zone"
)

// InZone is Of for a viewer in a time zone. If the range consists of the viewer's whole days, and the query reads only
// tables of days or longer periods, the range stands for the same dates in the zone of those tables. Otherwise one day
// of the viewer would overlap two of theirs, and a sum would count both.
func InZone(root plan.Node, r Range, viewer *time.Location, tables semantics.Catalog) *Use {
	if !r.hasWholeDays(viewer) {
		return Of(root, r)
	}

	if place, ok := r.zoneOfDays(root, tables); ok {
		// A query that regroups the rows by the calendar of another zone would widen the dates to an extra group.
		if use := Of(root, r.sameDates(viewer, place)); use.Whole.hasWholeDays(place) {
			return use
		}
	}
	return Of(root, r)
}

// zoneOfDays returns the zone in which the days of all filtered tables begin. ok is false if there is no such zone. A
// query that also reads finer rows may join them with their days, so it needs every day that overlaps the range.
func (r Range) zoneOfDays(root plan.Node, tables semantics.Catalog) (place *time.Location, ok bool) {
	common := ""
	for s := range plan.Scans(root) {
		shape := r.ColumnOf(strings.ToLower(s.Table))
		if shape.Time == "" {
			continue
		}

		name := semantics.ZoneOfDays(s, shape.Time, tables)
		hasDays := shape.Kind == "periods" && name != ""
		if !hasDays || (common != "" && name != common) {
			return nil, false
		}
		common = name
	}

	if common == "" {
		return nil, false
	}
	return zone.Find(common)
}

// hasWholeDays reports whether the range begins with a day of a zone, and ends with one or has an open end.
func (r Range) hasWholeDays(place *time.Location) bool {
	beginsDay := func(at time.Time) bool { return at.Equal(startOfDate(dateAt(at, place), place)) }
	return beginsDay(r.From) && (r.To.IsZero() || beginsDay(r.To))
}

// sameDates converts a range of the viewer's whole days to the days with the same dates in another zone.
func (r Range) sameDates(viewer, place *time.Location) Range {
	moved := r
	moved.From = startOfDate(dateAt(r.From, viewer), place)

	today := dateAt(r.Now, viewer)
	if !r.To.IsZero() {
		moved.To = startOfDate(dateAt(r.To, viewer), place)
	} else if dateAt(r.Now, place) > today { // an open end must not add the viewer's tomorrow
		moved.To = startOfDate(today+1, place)
	}
	return moved
}

// dateAt returns the date that a zone has at an instant, in days since 1970.
func dateAt(at time.Time, place *time.Location) int64 {
	return civil.FloorDiv(semantics.ToWall(at.UnixMicro(), place), civil.Day)
}

func startOfDate(date int64, place *time.Location) time.Time {
	return time.UnixMicro(semantics.FromWall(date*civil.Day, place))
}
