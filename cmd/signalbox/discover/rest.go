package discover

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/engine/sql"
)

// Who may be silent for a night or a weekend: vehicles, counters, inverters, and machines between their jobs.

// parkedFor is how long a vehicle or a shop may rest: a weekend with a holiday.
const parkedFor = 96 * time.Hour

var ignition = lazy(`(^|_)(ignition(_on|_state|_status)?|ign|engine_on)$`)

// driving is the condition that a vehicle is not parked. "" = nothing says so, it has kept its pace while it was, or its load
// must stay cold.
func (s *stream) driving(e *evidence) string {
	i, on := s.switchCalled(ignition)
	if s.events || s.isCooled() || s.positions() == nil && !s.onVehicle() {
		return ""
	}
	if i < 0 {
		return s.moving()
	}
	const enough = 3 // readings after the engine was stopped
	for _, rows := range e.inOrder(s.keyPlaces(), i) {
		off := 0
		for _, row := range rows {
			if said := plainValue(e.texts[i][e.codes[i][row]]); said != "false" && said != "0" {
				off = 0
			} else if off++; off == enough {
				return ""
			}
		}
	}
	return on
}

var ofSpeed = lazy(`^((gps|gnss|position|vehicle)_)?(speed|spd)(_km_?h|_mph)?$`)

// moving is that condition for a bus that says nothing of its ignition: it is switched off where it stands. A receiver at rest shows up to 2.
func (s *stream) moving() string {
	at := slices.IndexFunc(s.columns, func(c col) bool { return c.Type == "DOUBLE" && ofSpeed.MatchString(c.Name) })
	if at < 0 || s.positions() == nil || !s.onVehicle() || slices.ContainsFunc(s.measures(), s.isTemperature) {
		return ""
	}
	return "coalesce(" + sql.QuoteName(s.columns[at].Name) + " > 2, true)"
}

// isCooled reports a load that must stay cold.
func (s *stream) isCooled() bool {
	return slices.ContainsFunc(s.measures(), func(c *col) bool {
		cold := s.isTemperature(c) && (c.v.lo < 10 || lastPart(c.Name) == "f" && c.v.lo < 50) || s.mayBeProbe(c) && c.v.hi < -10
		return cold && !ofMachine.MatchString(c.Name) && !outdoors.MatchString(c.Name) || ofLoad.MatchString(c.Name)
	})
}

var outdoors, ofLoad = lazy(`out($|[^l])|ambient|exterior`), lazy(`reefer|cargo_temp|(supply|return)_air`)

// switchCalled finds a column with yes and no, or 1 and 0, and the condition that it has not said no. -1 = there is none.
func (s *stream) switchCalled(name lazyRegexp) (i int, on string) {
	i = slices.IndexFunc(s.columns, func(c col) bool {
		return name.MatchString(c.Name) && !c.key && (c.Type == "BOOLEAN" || c.Type != "STRING" && c.v.whole && c.v.lo >= 0 && c.v.hi <= 1)
	})
	if i < 0 {
		return i, ""
	}
	return i, "coalesce(" + sql.QuoteName(s.columns[i].Name) + map[bool]string{false: " <> 0"}[s.columns[i].Type == "BOOLEAN"] + ", true)"
}

// silentOnTheRoad writes the alert for a vehicle that sends nothing although it was not parked. A part of the time is in for, so that
// it can send again after a pause of Signalbox.
func (s *stream) silentOnTheRoad(b *strings.Builder, after time.Duration) {
	first := max(time.Minute, (after / 2).Truncate(time.Minute))
	fmt.Fprintf(b, "\n      # A vehicle sends nothing for %s, and was not parked.\n", spell(after))
	s.rule(b, false, "alert: "+camel(snake(s.name))+"Silent", "from: "+quoteIf(sql.QuoteName(s.name+nowTable)),
		"expr: "+quote(fmt.Sprintf("%s AND now() - time > INTERVAL %d MINUTES", s.drives, int((first+s.late).Round(time.Minute).Minutes()))), s.by(), "for: "+brief(after-first),
		"annotations: {summary: "+quote(fmt.Sprintf("%s: no reading for %s", s.label(), spell(after)))+"}")
}

// withoutClasses is the stream with the keys of its devices: a pram need not come each day, and a stop leaves the list when it is passed.
func (s *stream) withoutClasses() *stream {
	out := *s
	out.columns = slices.DeleteFunc(slices.Clone(s.columns), func(c col) bool {
		return c.class || c.key && strings.Contains(c.From, "@") && !strings.Contains(c.From, "@^") && ofPlans.MatchString(s.tables[0].rows)
	})
	return &out
}

// night is how long an inverter may sleep, also under snow or in the north.
const night = 24 * time.Hour

var (
	ofPanels = lazy(`(^|_)(pv|solar|mppt)\d*_?power|^[pu]dc_?\d$`)
	// In a topic of a solar plant, other names are theirs, too.
	ofPlant, ofInverter = lazy(`(?i)(^|/)(pv|solar)\d*/`), lazy(`(^|_)((ac|dc)_?power|power_?(ac|dc)|p_?ac|yield\w*|producing|reachable)$`)
	// staysAwake is what a device has that works at night, too.
	staysAwake = lazy(`batt|(^|_)(soc|bat)(_|$)|load|consum|import|grid_power|house|home|hum|tank|flow`)
)

// sleepsAtNight reports a stream of nothing but inverters that have no power but that of their panels.
func (s *stream) sleepsAtNight(e *evidence) bool {
	at := func(name lazyRegexp) int {
		return slices.IndexFunc(s.columns, func(c col) bool { return name.MatchString(c.Name) })
	}
	keys, panels := s.keyPlaces(), at(ofPanels)
	if panels < 0 && len(s.tables) > 0 && ofPlant.MatchString(s.tables[0].samples[0].Topic) {
		panels = at(ofInverter)
	}
	return panels >= 0 && at(staysAwake) < 0 && len(e.having(panels, e.by(keys))) == e.rows(keys)
}

// staysAway writes the rule for an inverter that its bridge does not reach for longer than a night.
func (s *stream) staysAway(b *strings.Builder) {
	if at, on := s.switchCalled(inReach); s.sleeps && at >= 0 {
		b.WriteString("\n      # An inverter does not wake up.\n")
		s.rule(b, false, "alert: "+camel(snake(s.name))+"Away", "from: "+quoteIf(sql.QuoteName(s.name+nowTable)), "expr: "+quote("NOT "+on), s.by(), "for: "+brief(s.silence()),
			"annotations: {summary: "+quote(fmt.Sprintf("%s: not reached for %s", s.label(), spell(s.silence())))+"}")
	}
}

var inReach = lazy(`(^|_)reachable$`)

var (
	// whileWorking are messages that come only then. A meter is such a one at a charger.
	whileWorking        = lazy(`^(cycles?|shots?|sessions?|transactions?(_event)?|jobs?|trips?)$`)
	ofMeter, ofCharging = lazy(`^meter(_?values)?$`), lazy(`connector|transaction|session`)
	ofDriving           = lazy(`coolant|engine|rpm|odometer`)
)

func (s *stream) hasName(name lazyRegexp) bool {
	return slices.ContainsFunc(s.columns, func(c col) bool { return name.MatchString(c.Name) })
}

// markResting finds the streams of such messages, the engines of vehicles that say when they are parked, and counters without a pace
// or on a vehicle, with what stands around their lists.
func markResting(all []*stream) {
	for _, s := range all {
		parks := func(o *stream) bool { return o.drives != "" && o.hasDevicesOf(s) }
		ofEngine := s.drives == "" && s.hasName(ofDriving) && slices.ContainsFunc(all, parks)
		if !s.isCooled() && (ofEngine || s.isAbout(whileWorking) || s.isAbout(ofMeter) && s.hasName(ofCharging)) {
			s.rests = true
		}
		if s.passages() == nil || !s.events && !s.countsOnVehicle() {
			continue
		}
		for _, o := range all {
			if o == s || slices.ContainsFunc(s.tables, func(t *table) bool { return slices.Contains(o.tables, t.parent) }) {
				o.rests = o.onlyCounts()
			}
		}
	}
}
