package discover

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"signalbox/engine/sql"
)

// What is missed when it stays away.

// markMissed finds the values that get an alert when they stop: the main one of each kind of device, the other probes beside a
// temperature, each of a few measurements, and the position of what moves.
func (s *stream) markMissed(e *evidence) {
	by, covered, main := e.by(s.keyPlaces()), map[int]bool{}, s.main()
	for range maxKinds {
		rest, places := stream{tables: s.tables}, []int{}
		for i, c := range s.columns {
			has := e.having(i, by)
			if maps.DeleteFunc(has, func(device int, _ bool) bool { return covered[device] }); len(covered) == 0 || len(has) > 0 && !ofEveryDevice.MatchString(c.Name) {
				rest.columns, places = append(rest.columns, c), append(places, i)
			}
		}
		at := rest.mainPlace()
		if at < 0 {
			break
		}
		c := &s.columns[places[at]]
		c.ofSome = len(e.having(places[at], by)) < e.rows(s.keyPlaces()) && c.v.nulls+c.v.unknown == 0
		c.missed = e.filled(places[at])+c.v.nulls+c.v.unknown > 0 && (c == main || !chosenNumber.MatchString(c.Name) && !ofActuator.MatchString(c.Name))
		c.leads = c.missed
		maps.Copy(covered, e.having(places[at], by))
	}
	probes, _ := s.followed()
	if len(s.tables) > maxProperties { // so many topics may be those of several devices
		for _, c := range probes {
			c.missed = c.missed || c.worth() == varying
		}
	}
	probes = probes[:min(len(probes), maxProperties)] // each costs a rule
	own := slices.DeleteFunc(s.measures(), func(c *col) bool { return !c.isMeasured() })
	few := len(own) <= s.fewMeasurements() && len(s.tables) == 1 && main != nil && (s.isTemperature(main) || main.importance() < 0) // it may only come along
	for i := range s.columns {
		c := &s.columns[i]
		_, latitude, _ := c.coordinate()
		_, changed := e.changes(i, s.keyPlaces())
		beside := main != nil && s.isTemperature(main) && (s.isTemperature(c) && !c.v.whole || ownProbe.MatchString(c.Name))
		rival := few && slices.Contains(own, c) && !s.isClimate(c) && !ofActuator.MatchString(c.Name) && !ofMachine.MatchString(c.Name) && !mayRest.MatchString(c.Name) && (!ownPlace.MatchString(c.From) || s.tables[0].form.format == "csv") && (changed > 0 || saysWhat(c.Name))
		probe := slices.Contains(probes, c) && c.Type == "DOUBLE" && (beside || rival) && !notProbe.MatchString(c.Name) && !chosenNumber.MatchString(c.Name) && !c.isSetting()
		c.missed = c.missed || s.inEachMessage(c.Name) && (probe || latitude && changed > 1 && s.otherCoordinate(c) != nil)
		if s.hasFixes() { // all go with the fix
			c.missed = latitude
		}
	}
}

// maxKinds is how many kinds of devices in one stream get a main value.
const maxKinds = 12

// fewMeasurements is up to how many of a message each may be the main one. A machine has more values that stay away while it rests.
func (s *stream) fewMeasurements() int {
	if slices.ContainsFunc(s.columns, func(c col) bool {
		return ofMachine.MatchString(c.Name) || runs.MatchString(c.Name) || stateName.MatchString(c.Name)
	}) {
		return 3
	}
	return 6
}

// mayRest is what has no value while nothing happens, as in a calm, or while another radio is used.
var mayRest = lazy(`wind|gust|dir(ection)?$|rain|cog|(^|_)cop$|progress|remain|rsr[pq]|sinr`)

// ofActuator is what a lamp or a blind may leave out while it is off.
var ofActuator = lazy(`bright|colou?r|dim|position`)

// ownProbe is what a device may be there for, while its temperature only comes along.
var ownProbe = lazy(`(^|_)(moisture|co2|ph|oxygen|ammonia|nh3|chlorine|weight)$|^((water|tank|fill)_)?level$`)

// notProbe are temperatures that are set, calculated, or of the electronics.
var notProbe = lazy(`set|target|(^|_)(min|max|avg|mean|dew|feels|chill|apparent|index|delta|diff|offset|limit|cpu|chip|board|esp32|f|fahrenheit)(_|$)`)

// withoutFix is how long a vehicle may be in a tunnel, or look for satellites after a night.
const withoutFix = 10 * time.Minute

// findEmptyPort marks the main value as one that only some devices have, if a radio sensor said "no value" all the time beside a second
// thermometer. At a controller that is a cut probe.
func (s *stream) findEmptyPort(e *evidence) {
	main := s.mainPlace()
	if main < 0 || !s.isLoRa() {
		return
	}
	c := &s.columns[main]
	builtIn := slices.ContainsFunc(s.measures(), func(o *col) bool { return o != c && o.missed && s.isTemperature(o) })
	for _, own := range e.series(main, e.by(s.keyPlaces())) {
		c.ofSome = c.ofSome || builtIn && len(own) > 0 && len(slices.DeleteFunc(slices.Clone(own), c.leavesOut)) == 0
	}
}

// noteUnmeasured names devices that will get an alert for a value which they have never had.
func noteUnmeasured(in *checkInput) (out []Finding, err error) {
	s := in.stream
	main, keys := s.main(), s.keys()
	if main == nil || keys == nil || !main.missed || s.extends() || s.occasional || !s.withOwnTime()[main.Name] {
		return out, nil
	}
	rows, err := in.engine.Query(fmt.Sprintf("SELECT concat_ws(' ', %s) FROM %s WHERE %s IS NULL AND %s IS NOT NULL ORDER BY 1", quoted(keys), sql.QuoteName(s.name+nowTable), sql.QuoteName(main.Name), sql.QuoteName(main.Name+ownTime)))
	if err != nil || rows.Len == 0 {
		return out, err
	}
	var names []string
	for row := range rows.Len {
		names = append(names, rows.Cols[0].Datum(row).S)
	}
	out = append(out, findingf("%s: no %s came from %s, so the alert %s will come. If no such sensor is fitted, add to its expr: AND %s IS NOT NULL",
		s.name, main.Name, clean(strings.Join(names, ", "), maxNamed), s.alertName(main, "Gone", map[string]int{}), sql.QuoteName(main.Name)))
	return out, nil
}
