package alerts

import (
	"slices"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

// hasOnlyCounts reports whether a stream has no measurement that needs a quicker alert, such as a temperature.
func hasOnlyCounts(s *model.Stream) bool {
	return !slices.ContainsFunc(s.Measurements(), func(c *model.Column) bool {
		return !c.Stats.Integers || traits.IsTemperature(s, c)
	})
}

// markDeltas marks the counts that reset with each event. Others are totals, or are repeated periodically.
func markDeltas(s *model.Stream, e *model.Readings) {
	counts := traits.PassengerCounts(s)
	for i := range s.Columns {
		if c := &s.Columns[i]; slices.Contains(counts, c) && (s.EventDriven || oncePerStop(s, e)) {
			pairs := 0
			falls := 0
			for _, rows := range e.RowsByDevice(s.KeyIndexes(), i) {
				for n := 1; n < len(rows); n++ {
					pairs++
					if e.Numbers[i][rows[n]] < e.Numbers[i][rows[n-1]] {
						falls++
					}
				}
			}

			c.IsDelta = falls > 1 && falls*5 > pairs
		}
	}
}

// oncePerStop reports whether the stop changes with every reading, however regular the interval.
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

// countsOnVehicle reports a door or stop counter without position or ignition data. It is off at night, whatever its
// interval.
func countsOnVehicle(s *model.Stream) bool {
	noDrivingData := traits.OnVehicle(s) && s.DrivingSQL == "" && traits.Positions(s) == nil
	return noDrivingData &&
		slices.ContainsFunc(s.Columns, func(c model.Column) bool {
			return (c.Key && vocab.DoorName.MatchString(c.Name)) || traits.IsStop(s, &c)
		})
}
