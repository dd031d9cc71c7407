package alerts

import (
	"maps"
	"slices"
	"time"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
)

// What is missed when it stays away.

// markWatched finds the values that get an alert when they stop: the main one of each kind of device, the other
// probes beside a temperature, each of a few measurements, and the position of what moves.
func markWatched(s *model.Stream, e *model.Readings) {
	by, covered, main := e.GroupBy(s.KeyIndexes()), map[int]bool{}, s.MainValue()
	for range maxKinds {
		rest, places := model.Stream{Drafts: s.Drafts}, []int{}
		for i, c := range s.Columns {
			has := e.Having(i, by)
			if maps.DeleteFunc(has, func(device int, _ bool) bool { return covered[device] }); len(covered) == 0 ||
				len(has) > 0 && !vocab.PowerSupply.MatchString(c.Name) {
				rest.Columns, places = append(rest.Columns, c), append(places, i)
			}
		}
		at := rest.MainIndex()
		if at < 0 {
			break
		}
		c := &s.Columns[places[at]]
		c.Partial = len(e.Having(places[at], by)) < e.GroupCount(s.KeyIndexes()) && c.Stats.Nulls+c.Stats.Unknown == 0
		c.Watched = e.Filled(places[at])+c.Stats.Nulls+c.Stats.Unknown > 0 &&
			(c == main || !vocab.UserSetting.MatchString(c.Name) && !vocab.ActuatorTerm.MatchString(c.Name))
		c.IsMain = c.Watched
		maps.Copy(covered, e.Having(places[at], by))
	}
	probes, _ := traits.AveragedColumns(s)
	if len(s.Drafts) > model.MaxProperties { // so many topics may be those of several devices
		for _, c := range probes {
			c.Watched = c.Watched || traits.ColumnRelevance(c) == traits.RelevanceVarying
		}
	}
	probes = probes[:min(len(probes), model.MaxProperties)] // each costs a rule
	own := slices.DeleteFunc(s.Measurements(), func(c *model.Column) bool { return !c.IsMeasurement() })
	few := len(own) <= fewMeasurements(s) && len(s.Drafts) == 1 && main != nil &&
		(traits.IsTemperature(s, main) || main.Importance() < 0) // it may only come along
	for i := range s.Columns {
		c := &s.Columns[i]
		_, latitude, _ := traits.Coordinate(c)
		_, changed := e.Changes(i, s.KeyIndexes())
		beside := main != nil && traits.IsTemperature(s, main) &&
			(traits.IsTemperature(s, c) && !c.Stats.Integers || vocab.OwnProbe.MatchString(c.Name))
		rival := few && slices.Contains(own, c) && !traits.IsClimate(s, c) && !vocab.ActuatorTerm.MatchString(c.Name) &&
			!vocab.MachineTerm.MatchString(c.Name) && !vocab.MayRest.MatchString(c.Name) &&
			(!vocab.OwnPlace.MatchString(c.From) || s.Drafts[0].Format.Name == "csv") &&
			(changed > 0 || vocab.NamesQuantity(c.Name))
		probe := slices.Contains(probes, c) && c.Type == "DOUBLE" && (beside || rival) &&
			!vocab.NotProbe.MatchString(c.Name) && !vocab.UserSetting.MatchString(c.Name) && !c.IsSetting()
		c.Watched = c.Watched ||
			traits.InEachMessage(s, c.Name) && (probe || latitude && changed > 1 && traits.OtherCoordinate(s, c) != nil)
		if hasFixes(s) { // all go with the fix
			c.Watched = latitude
		}
	}
}

// maxKinds is how many kinds of devices in one stream get a main value.
const maxKinds = 12

// fewMeasurements is up to how many of a message each may be the main one. A machine has more values that stay away
// while it rests.
func fewMeasurements(s *model.Stream) int {
	if slices.ContainsFunc(s.Columns, func(c model.Column) bool {
		return vocab.MachineTerm.MatchString(c.Name) || vocab.RunningFlag.MatchString(c.Name) ||
			vocab.StateName.MatchString(c.Name)
	}) {
		return 3
	}
	return 6
}

// withoutFix is how long a vehicle may be in a tunnel, or look for satellites after a night.
const withoutFix = 10 * time.Minute

// findEmptyPort marks the main value as one that only some devices have, if a radio sensor said "no value" all the
// time beside a second thermometer. At a controller that is a cut probe.
func findEmptyPort(s *model.Stream, e *model.Readings) {
	main := s.MainIndex()
	if main < 0 || !traits.IsLoRa(s) {
		return
	}
	c := &s.Columns[main]
	builtIn := slices.ContainsFunc(s.Measurements(), func(o *model.Column) bool {
		return o != c && o.Watched && traits.IsTemperature(s, o)
	})
	for _, own := range e.NumberSeries(main, e.GroupBy(s.KeyIndexes())) {
		c.Partial = c.Partial ||
			builtIn && len(own) > 0 &&
				len(slices.DeleteFunc(slices.Clone(own), func(f float64) bool { return traits.LeavesOut(c, f) })) == 0
	}
}

func hasFixes(s *model.Stream) bool {
	return len(s.Drafts) > 0 && s.Drafts[0].Format.Packed == model.NMEA
}
