package alerts

import (
	"slices"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
)

// onlyCounts reports a stream that measures nothing which would be missed sooner, such as a temperature.
func onlyCounts(s *model.Stream) bool {
	return !slices.ContainsFunc(s.Measurements(), func(c *model.Column) bool {
		return !c.Stats.Integers || traits.IsTemperature(s, c)
	})
}

// findSums marks the counts that begin anew with each event. Others are totals, or are repeated at a regular interval.
func findSums(s *model.Stream, e *model.Readings) {
	counts := traits.PassengerCounts(s)
	for i := range s.Columns {
		if c := &s.Columns[i]; slices.Contains(counts, c) && (s.EventDriven || oncePerStop(s, e)) {
			pairs, falls := 0, 0
			for _, rows := range e.RowsByDevice(s.KeyIndexes(), i) {
				for n := 1; n < len(rows); n++ {
					if pairs++; e.Numbers[i][rows[n]] < e.Numbers[i][rows[n-1]] {
						falls++
					}
				}
			}
			c.IsDelta = falls > 1 && falls*5 > pairs
		}
	}
}

// oncePerStop reports that each reading is of another stop than the one before, however even their interval is.
func oncePerStop(s *model.Stream, e *model.Readings) bool {
	for i := range s.Columns {
		if traits.IsStop(s, &s.Columns[i]) {
			if pairs, changed := e.Changes(i, s.KeyIndexes()); pairs > 0 && changed == pairs {
				return true
			}
		}
	}
	return false
}

// countsOnVehicle reports a counter at the doors or stops of a vehicle that tells nothing else of it. It is off at
// night, whatever its interval.
func countsOnVehicle(s *model.Stream) bool {
	return traits.OnVehicle(s) && s.DrivingSQL == "" && traits.Positions(s) == nil &&
		slices.ContainsFunc(s.Columns, func(c model.Column) bool {
			return c.Key && vocab.DoorName.MatchString(c.Name) || traits.IsStop(s, &c)
		})
}
