package alerts

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
	"signalbox/engine/sql"
)

// Who may be silent for a night or a weekend: vehicles, counters, inverters, and machines between their jobs.

// ParkedFor is how long a vehicle or a shop may rest: a weekend with a holiday.
const ParkedFor = 96 * time.Hour

// drivingCondition is the condition that a vehicle is not parked. "" if nothing says so, it has kept its interval
// while it was, or its load must stay cold.
func drivingCondition(s *model.Stream, e *model.Readings) string {
	i, on := switchCalled(s, vocab.Ignition)
	if s.EventDriven || isCooled(s) || traits.Positions(s) == nil && !traits.OnVehicle(s) {
		return ""
	}
	if i < 0 {
		return movingCondition(s)
	}
	const enough = 3 // readings after the engine was stopped
	for _, rows := range e.RowsByDevice(s.KeyIndexes(), i) {
		off := 0
		for _, row := range rows {
			if said := model.PlainValue(e.Texts[i][e.Codes[i][row]]); said != "false" && said != "0" {
				off = 0
			} else if off++; off == enough {
				return ""
			}
		}
	}
	return on
}

// movingCondition is that condition for a bus that says nothing of its ignition: it is switched off where it stands.
// A receiver at rest shows up to 2.
func movingCondition(s *model.Stream) string {
	at := slices.IndexFunc(s.Columns, func(c model.Column) bool {
		return c.Type == "DOUBLE" && vocab.SpeedTerm.MatchString(c.Name)
	})
	if at < 0 || traits.Positions(s) == nil || !traits.OnVehicle(s) ||
		slices.ContainsFunc(s.Measurements(), func(c *model.Column) bool { return traits.IsTemperature(s, c) }) {
		return ""
	}
	return "coalesce(" + sql.QuoteName(s.Columns[at].Name) + " > 2, true)"
}

// isCooled reports a load that must stay cold.
func isCooled(s *model.Stream) bool {
	return slices.ContainsFunc(s.Measurements(), func(c *model.Column) bool {
		cold := traits.IsTemperature(s, c) && (c.Stats.Min < 10 || vocab.LastPart(c.Name) == "f" && c.Stats.Min < 50) ||
			traits.MayBeProbe(s, c) && c.Stats.Max < -10
		return cold && !vocab.MachineTerm.MatchString(c.Name) && !outdoors.MatchString(c.Name) || ofLoad.MatchString(c.Name)
	})
}

var outdoors, ofLoad = vocab.Compile(`out($|[^l])|ambient|exterior`), vocab.Compile(`reefer|cargo_temp|(supply|return)_air`)

// switchCalled finds a column with yes and no, or 1 and 0, and the condition that it has not said no. -1 if there is
// none.
func switchCalled(s *model.Stream, name vocab.Pattern) (i int, on string) {
	i = slices.IndexFunc(s.Columns, func(c model.Column) bool {
		return name.MatchString(c.Name) && !c.Key &&
			(c.Type == "BOOLEAN" || c.Type != "STRING" && c.Stats.Integers && c.Stats.Min >= 0 && c.Stats.Max <= 1)
	})
	if i < 0 {
		return i, ""
	}
	return i, "coalesce(" + sql.QuoteName(s.Columns[i].Name) +
		map[bool]string{false: " <> 0"}[s.Columns[i].Type == "BOOLEAN"] + ", true)"
}

// silentOnTheRoad writes the alert for a vehicle that sends nothing although it was not parked. A part of the time is
// in for, so that it can send again after a pause of Signalbox.
func silentOnTheRoad(s *model.Stream, b *strings.Builder, after time.Duration) {
	first := max(time.Minute, (after / 2).Truncate(time.Minute))
	fmt.Fprintf(b, "\n      # A vehicle sends nothing for %s, and was not parked.\n", prose.Duration(after))
	writeRule(s, b, false, "alert: "+prose.Camel(vocab.Snake(s.Name))+"Silent",
		"from: "+prose.QuoteIf(sql.QuoteName(s.Name+model.NowTable)),
		"expr: "+prose.Quote(fmt.Sprintf("%s AND now() - time > INTERVAL %d MINUTES",
			s.DrivingSQL, int((first+s.Late).Round(time.Minute).Minutes()))), byClause(s),
		"for: "+prose.ShortDuration(after-first),
		"annotations: {summary: "+prose.Quote(fmt.Sprintf("%s: no reading for %s", label(s), prose.Duration(after)))+"}")
}

// withoutClasses is the stream with the keys of its devices: a pram need not come each day, and a stop leaves the
// list when it is passed.
func withoutClasses(s *model.Stream) *model.Stream {
	out := *s
	out.Columns = slices.DeleteFunc(slices.Clone(s.Columns), func(c model.Column) bool {
		return c.Class || c.Key && strings.Contains(c.From, "@") && !strings.Contains(c.From, "@^") &&
			ofPlans.MatchString(s.Drafts[0].Rows)
	})
	return &out
}

// night is how long an inverter may sleep, also under snow or in the north.
const night = 24 * time.Hour

// In a topic of a solar plant, other names are theirs, too.
var ofPlant, ofInverter = vocab.Compile(`(?i)(^|/)(pv|solar)\d*/`), vocab.Compile(`(^|_)((ac|dc)_?power|power_?(ac|dc)|p_?ac|yield\w*|producing|reachable)$`)

// sleepsAtNight reports a stream of nothing but inverters that have no power but that of their panels.
func sleepsAtNight(s *model.Stream, e *model.Readings) bool {
	at := func(name vocab.Pattern) int {
		return slices.IndexFunc(s.Columns, func(c model.Column) bool { return name.MatchString(c.Name) })
	}
	keys, panels := s.KeyIndexes(), at(vocab.PanelsTerm)
	if panels < 0 && len(s.Drafts) > 0 && ofPlant.MatchString(s.Drafts[0].Samples[0].Topic) {
		panels = at(ofInverter)
	}
	return panels >= 0 && at(vocab.StaysAwake) < 0 && len(e.Having(panels, e.GroupBy(keys))) == e.GroupCount(keys)
}

// staysAway writes the rule for an inverter that its bridge does not reach for longer than a night.
func staysAway(s *model.Stream, b *strings.Builder) {
	if at, on := switchCalled(s, inReach); s.Sleeps && at >= 0 {
		b.WriteString("\n      # An inverter does not wake up.\n")
		writeRule(s, b, false, "alert: "+prose.Camel(vocab.Snake(s.Name))+"Away",
			"from: "+prose.QuoteIf(sql.QuoteName(s.Name+model.NowTable)), "expr: "+prose.Quote("NOT "+on), byClause(s),
			"for: "+prose.ShortDuration(Silence(s)),
			"annotations: {summary: "+
				prose.Quote(fmt.Sprintf("%s: not reached for %s", label(s), prose.Duration(Silence(s))))+"}")
	}
}

var inReach = vocab.Compile(`(^|_)reachable$`)

var ofMeter, ofCharging = vocab.Compile(`^meter(_?values)?$`), vocab.Compile(`connector|transaction|session`)

func hasName(s *model.Stream, name vocab.Pattern) bool {
	return slices.ContainsFunc(s.Columns, func(c model.Column) bool { return name.MatchString(c.Name) })
}

// markResting finds the streams of such messages, the engines of vehicles that say when they are parked, and counters
// without a regular interval or on a vehicle, with what stands around their lists.
func markResting(all []*model.Stream) {
	for _, s := range all {
		parks := func(o *model.Stream) bool { return o.DrivingSQL != "" && hasDevicesOf(o, s) }
		ofEngine := s.DrivingSQL == "" && hasName(s, vocab.DrivingTerm) && slices.ContainsFunc(all, parks)
		if !isCooled(s) && (ofEngine || isAbout(s, vocab.WhileWorking) || isAbout(s, ofMeter) && hasName(s, ofCharging)) {
			s.Rests = true
		}
		if traits.PassengerCounts(s) == nil || !s.EventDriven && !countsOnVehicle(s) {
			continue
		}
		for _, o := range all {
			if o == s || slices.ContainsFunc(s.Drafts, func(t *model.Draft) bool {
				return slices.Contains(o.Drafts, t.Parent)
			}) {
				o.Rests = onlyCounts(o)
			}
		}
	}
}
