package alerts

import (
	"maps"
	"slices"
	"time"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

// markWatched marks the values that get an alert when they stop. These are the main value of each kind of device, the
// other probes beside a temperature, all measurements if there are few, and the position of a moving device.
func markWatched(s *model.Stream, e *model.Readings) {
	by := e.GroupBy(s.KeyIndexes())
	covered := map[int]bool{}
	main := s.MainValue()
	for range maxDeviceKinds {
		rest := model.Stream{Drafts: s.Drafts}
		places := []int{}
		for i, c := range s.Columns {
			has := e.Having(i, by)
			maps.DeleteFunc(has, func(device int, _ bool) bool { return covered[device] })
			if len(covered) == 0 ||
				(len(has) > 0 && !vocab.PowerSupply.MatchString(c.Name)) {
				rest.Columns = append(rest.Columns, c)
				places = append(places, i)
			}
		}

		at := rest.MainIndex()
		if at < 0 {
			break
		}

		c := &s.Columns[places[at]]
		c.Partial = len(e.Having(places[at], by)) < e.GroupCount(s.KeyIndexes()) && c.Stats.Nulls+c.Stats.Unknown == 0
		important := c == main || (!vocab.UserSetting.MatchString(c.Name) && !vocab.ActuatorTerm.MatchString(c.Name))
		c.Watched = e.Filled(places[at])+c.Stats.Nulls+c.Stats.Unknown > 0 && important
		c.IsMain = c.Watched
		maps.Copy(covered, e.Having(places[at], by))
	}

	probes, _ := traits.AveragedColumns(s)
	// So many topics may belong to several devices.
	if len(s.Drafts) > model.MaxProperties {
		for _, c := range probes {
			c.Watched = c.Watched || traits.ColumnRelevance(c) == traits.RelevanceVarying
		}
	}
	probes = probes[:min(len(probes), model.MaxProperties)] // each one adds a rule

	own := slices.DeleteFunc(s.Measurements(), func(c *model.Column) bool { return !c.IsMeasurement() })
	few := len(own) <= maxMainCandidates(s) && len(s.Drafts) == 1 && main != nil
	mainIsTemperature := main != nil && traits.IsTemperature(s, main)
	mainInDoubt := few && (mainIsTemperature || main.Importance() < 0) // the main value may be incidental

	for i := range s.Columns {
		c := &s.Columns[i]
		_, latitude, _ := traits.Coordinate(c)
		_, changed := e.Changes(i, s.KeyIndexes())

		secondProbe := mainIsTemperature && isTemperatureProbe(s, c)
		rival := mainInDoubt && slices.Contains(own, c) && mayBeMainValue(s, c, changed > 0)
		averaged := slices.Contains(probes, c) && c.Type == "DOUBLE"
		candidate := averaged && (secondProbe || rival)
		probe := candidate && isSensorValue(c)
		moving := latitude && changed > 1 && traits.OtherCoordinate(s, c) != nil
		if (probe || moving) && traits.InEachMessage(s, c.Name) {
			c.Watched = true
		}

		if isNMEA(s) { // all values depend on the GPS fix
			c.Watched = latitude
		}
	}
}

func isTemperatureProbe(s *model.Stream, c *model.Column) bool {
	return (traits.IsTemperature(s, c) && !c.Stats.Integers) || vocab.OwnProbe.MatchString(c.Name)
}

func isSensorValue(c *model.Column) bool {
	return !vocab.NotProbe.MatchString(c.Name) && !vocab.UserSetting.MatchString(c.Name) && !c.IsSetting()
}

// mayBeMainValue reports whether c could be what the device is there to measure.
func mayBeMainValue(s *model.Stream, c *model.Column, changes bool) bool {
	mayPause := vocab.ActuatorTerm.MatchString(c.Name) || vocab.MachineTerm.MatchString(c.Name) ||
		vocab.MayRest.MatchString(c.Name)
	positional := vocab.OwnPlace.MatchString(c.From) && s.Drafts[0].Format.Name != "csv"
	if traits.IsClimate(s, c) || mayPause || positional {
		return false
	}
	return changes || vocab.NamesQuantity(c.Name)
}

// maxDeviceKinds is the number of kinds of devices in one stream that get a main value.
const maxDeviceKinds = 12

// maxMainCandidates returns how many measurements a message may have for all to be watched. It is lower for machines,
// which omit values while idle.
func maxMainCandidates(s *model.Stream) int {
	if slices.ContainsFunc(s.Columns, func(c model.Column) bool {
		return vocab.MachineTerm.MatchString(c.Name) || vocab.RunningFlag.MatchString(c.Name) ||
			vocab.StateName.MatchString(c.Name)
	}) {
		return 3
	}
	return 6
}

// gpsFixGrace is how long a vehicle may lack a position: in a tunnel, or while it looks for satellites after a night.
const gpsFixGrace = 10 * time.Minute

// markUnusedProbePort marks the main value as optional if a LoRa sensor with a second thermometer sent only sentinels
// for it. On a controller, that would mean a cut probe.
func markUnusedProbePort(s *model.Stream, e *model.Readings) {
	main := s.MainIndex()
	if main < 0 || !traits.IsLoRa(s) {
		return
	}

	c := &s.Columns[main]
	builtIn := slices.ContainsFunc(s.Measurements(), func(o *model.Column) bool {
		return o != c && o.Watched && traits.IsTemperature(s, o)
	})
	valid := func(f float64) bool { return !traits.LeavesOut(c, f) }
	for _, own := range e.NumberSeries(main, e.GroupBy(s.KeyIndexes())) {
		if builtIn && len(own) > 0 && !slices.ContainsFunc(own, valid) {
			c.Partial = true
		}
	}
}

func isNMEA(s *model.Stream) bool {
	return len(s.Drafts) > 0 && s.Drafts[0].Format.Packed == model.NMEA
}
