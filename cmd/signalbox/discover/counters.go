package discover

import (
	"slices"
	"strings"
)

// A counter at a door says who went in and out. Such numbers never contradict each other, and they come when a bus stops. So neither
// the readings nor a pace show its key, but its members are nearly the same with all makers.

var (
	wayIn    = lazy(`(^|_)(in|ins|ons|boarded|boardings?|boarders|enter|entered|entering|entries|einsteiger)(_value|_count)?$`)
	wayOut   = lazy(`(^|_)(out|outs|offs|alighted|alightings?|alighters|exits?|exited|exiting|leaving|aussteiger)(_value|_count)?$`)
	doorName = lazy(`^(door|gate|entrance|tuer|tur)(_?(id|no|nr|num|number|index|idx|name|ref))?$`)
	onTheWay = lazy(`^((next|last|current|bus|tram)_)?(stop|stop_point|station|haltestelle|route|line|linie|trip|journey)(_?(id|no|nr|code|number|name|ref|seq|sequence))?$`)
	vehicle  = lazy(`(?i)(^|[_/])(veh|vehicles?|bus|buses|tram|trams|train|coach|fleet|fahrzeug)([_/\d]|$)`)
	ofPeople = lazy(`^((door|num|count|counts|total|people|persons?|passengers?|pax|adults?|child|children|visitors?)_)*[a-z]+(_value|_count)?$`)
)

// passages are the counts of a counter, nil = the stream is none.
func (s *stream) passages() (out []*col) {
	for _, way := range []lazyRegexp{wayIn, wayOut} {
		had := len(out)
		for i := range s.columns {
			if c := &s.columns[i]; c.Type != "STRING" && c.Type != "BOOLEAN" && c.v.whole && c.v.lo >= 0 && way.MatchString(c.Name) && ofPeople.MatchString(c.Name) {
				out = append(out, c)
			}
		}
		if len(out) == had {
			return nil
		}
	}
	return out
}

// isPassage reports one of them. Most columns are known by their name to be none, without a look at all the others.
func (s *stream) isPassage(c *col) bool {
	return (wayIn.MatchString(c.Name) || wayOut.MatchString(c.Name)) && slices.ContainsFunc(s.passages(), func(o *col) bool { return o.Name == c.Name })
}

// onlyCounts reports a stream that measures nothing which would be missed sooner, such as a temperature.
func (s *stream) onlyCounts() bool {
	return !slices.ContainsFunc(s.measures(), func(c *col) bool { return !c.v.whole || s.isTemperature(c) })
}

// isDoor reports the number or the name of the door at which a counter is, and not whether that is open.
func (s *stream) isDoor(c *col) bool {
	if c.topic || !doorName.MatchString(c.Name) || s.passages() == nil || c.Type == "BOOLEAN" || c.v.areStates() || opposites(c.v.first(), c.v.first()) {
		return false
	}
	return c.v.words > 0 || c.v.whole && (c.v.hi > 1 || c.v.lo == 1 && s.onVehicle() || strings.Contains(c.Name, "_"))
}

// isStop reports where the counter of a vehicle is now.
func (s *stream) isStop(c *col) bool {
	return !c.topic && onTheWay.MatchString(c.Name) && s.passages() != nil && s.onVehicle()
}

// onVehicle reports a column, or a level of the topic, that names vehicles.
func (s *stream) onVehicle() bool {
	return slices.ContainsFunc(s.columns, func(c col) bool {
		return c.namesVehicle() || c.topic && len(s.tables) > 0 && vehicle.MatchString(s.tables[0].samples[0].Topic)
	})
}

func (c *col) namesVehicle() bool {
	return !c.topic && vehicle.MatchString(c.Name) && c.callsOnlyDevices() && !onTheWay.MatchString(c.Name)
}

// withCounted adds the vehicle, the door and the class to the keys of a counter, unless a key says the same. Other doors and classes may come.
func (s *stream) withCounted(e *evidence, keys []int) []int {
	keys = slices.DeleteFunc(keys, func(k int) bool { return s.isStop(&s.columns[k]) })
	for i := range s.columns {
		c := &s.columns[i]
		switch {
		case slices.Contains(keys, i):
		case s.isClass(e, i),
			s.isDoor(c) && e.filled(i) == len(e.at) && !slices.ContainsFunc(keys, func(k int) bool { return doorName.MatchString(s.columns[k].Name) }),
			s.isVehicle(c) && e.rows(append(slices.Clone(keys), i)) > e.rows(keys):
			keys, c.passed = append(keys, i), false
			if named := slices.DeleteFunc(slices.Clone(keys), func(k int) bool { return e.counted[k] }); e.twice(named) == 0 {
				keys = named
			}
		}
	}
	return keys
}

func (s *stream) isVehicle(c *col) bool {
	return c.namesVehicle() && s.passages() != nil
}

// ofCounter reports a key that needs no other proof.
func (s *stream) ofCounter(c *col) bool {
	return c.class || s.isDoor(c) || s.isVehicle(c)
}

// findSums marks the counts that begin anew with each event. Others are totals, or are repeated at a pace.
func (s *stream) findSums(e *evidence) {
	counts := s.passages()
	for i := range s.columns {
		if c := &s.columns[i]; slices.Contains(counts, c) && (s.events || s.oncePerStop(e)) {
			pairs, falls := 0, 0
			for _, rows := range e.inOrder(s.keyPlaces(), i) {
				for n := 1; n < len(rows); n++ {
					if pairs++; e.numbers[i][rows[n]] < e.numbers[i][rows[n-1]] {
						falls++
					}
				}
			}
			c.adds = falls > 1 && falls*5 > pairs
		}
	}
}

// oncePerStop reports that each reading is of another stop than the one before, however even their pace is.
func (s *stream) oncePerStop(e *evidence) bool {
	for i := range s.columns {
		if s.isStop(&s.columns[i]) {
			if pairs, changed := e.changes(i, s.keyPlaces()); pairs > 0 && changed == pairs {
				return true
			}
		}
	}
	return false
}

// className are names of the sorts that a list counts.
var className = lazy(`(^|_)(class|category|klasse)$`)

// isClass reports the sort that an element counts: adult, pram, out. It names the element, but is no device that could be silent.
func (s *stream) isClass(e *evidence, i int) bool {
	c := &s.columns[i]
	if !strings.HasPrefix(c.From, "@.") || c.Type != "STRING" || c.v.words < c.v.n || e.filled(i) < len(e.at) {
		return false
	}
	return s.passages() != nil && (className.MatchString(c.Name) || slices.ContainsFunc(c.v.distinct, func(v string) bool { return strings.EqualFold(v, "adult") }))
}

// countsOnVehicle reports a counter at the doors or stops of a vehicle that tells nothing else of it. It is off at night, whatever its pace.
func (s *stream) countsOnVehicle() bool {
	return s.onVehicle() && s.drives == "" && s.positions() == nil && slices.ContainsFunc(s.columns, func(c col) bool { return c.key && doorName.MatchString(c.Name) || s.isStop(&c) })
}
