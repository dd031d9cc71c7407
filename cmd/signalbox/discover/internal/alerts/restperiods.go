package alerts

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/engine/sql"
)

// Vehicles, counters, inverters and machines between jobs may be silent for a night or a weekend.

// These are the temperatures below which a load counts as refrigerated.
const (
	chilledCelsius    = 10
	chilledFahrenheit = 50
	frozenCelsius     = -10
)

// ParkedFor is how long a vehicle or a shop may be silent. It covers a weekend with a holiday.
const ParkedFor = 96 * time.Hour

// drivingCondition returns the SQL condition that a vehicle is not parked. It returns "" if no column shows that, the
// vehicle reports while parked, or its load is refrigerated.
func drivingCondition(s *model.Stream, e *model.Readings) string {
	i, on := findFlag(s, vocab.Ignition)
	vehicle := traits.Positions(s) != nil || traits.OnVehicle(s)
	if s.EventDriven || isCooled(s) || !vehicle {
		return ""
	}
	if i < 0 {
		return movingCondition(s)
	}

	// This many readings with the ignition off show that the vehicle reports while parked.
	const enough = 3
	for _, rows := range e.RowsByDevice(s.KeyIndexes(), i) {
		off := 0
		for _, row := range rows {
			if value := model.PlainValue(e.Texts[i][e.Codes[i][row]]); value != "false" && value != "0" {
				off = 0
			} else if off++; off == enough {
				return ""
			}
		}
	}

	return on
}

// movingCondition is the fallback for a bus without an ignition field, which is switched off where it stops. A
// stationary GPS receiver shows a speed of up to 2.
func movingCondition(s *model.Stream) string {
	at := slices.IndexFunc(s.Columns, func(c model.Column) bool {
		return c.Type == "DOUBLE" && vocab.SpeedTerm.MatchString(c.Name)
	})
	trackedVehicle := at >= 0 && traits.Positions(s) != nil && traits.OnVehicle(s)
	if !trackedVehicle ||
		slices.ContainsFunc(s.Measurements(), func(c *model.Column) bool { return traits.IsTemperature(s, c) }) {
		return ""
	}
	return "coalesce(" + sql.QuoteName(s.Columns[at].Name) + " > 2, true)"
}

// isCooled reports a load that must stay cold.
func isCooled(s *model.Stream) bool {
	return slices.ContainsFunc(s.Measurements(), func(c *model.Column) bool {
		chilled := c.Stats.Min < chilledCelsius || (vocab.LastPart(c.Name) == "f" && c.Stats.Min < chilledFahrenheit)
		frozen := c.Stats.Max < frozenCelsius && traits.MayBeProbe(s, c)
		cold := (traits.IsTemperature(s, c) && chilled) || frozen
		coldInside := cold && !vocab.MachineTerm.MatchString(c.Name) && !outdoorField.MatchString(c.Name)
		return coldInside || cargoField.MatchString(c.Name)
	})
}

var (
	outdoorField = vocab.Compile(`out($|[^l])|ambient|exterior`)
	cargoField   = vocab.Compile(`reefer|cargo_temp|(supply|return)_air`)
)

// findFlag returns the index of a matching boolean or 0/1 column, or -1, and the SQL condition that it is not off.
func findFlag(s *model.Stream, name vocab.Pattern) (i int, on string) {
	i = slices.IndexFunc(s.Columns, func(c model.Column) bool {
		if !name.MatchString(c.Name) || c.Key {
			return false
		}
		zeroOrOne := c.Stats.Integers && c.Stats.Min >= 0 && c.Stats.Max <= 1
		return c.Type == "BOOLEAN" || (c.Type != "STRING" && zeroOrOne)
	})
	if i < 0 {
		return i, ""
	}

	flag := sql.QuoteName(s.Columns[i].Name)
	if s.Columns[i].Type != "BOOLEAN" {
		flag += " <> 0"
	}
	return i, "coalesce(" + flag + ", true)"
}

// writeDrivingSilenceRule writes the alert for a silent vehicle that was not parked. Part of the timeout is in "for",
// so that the vehicle can report again after Signalbox was down.
func writeDrivingSilenceRule(s *model.Stream, b *strings.Builder, after time.Duration) {
	first := max(time.Minute, (after / 2).Truncate(time.Minute))
	fmt.Fprintf(b, "\n      # Fires when a vehicle sends nothing for %s (the interval in expr plus `for`), unless "+
		"its last reading shows it parked.\n", prose.Duration(after))
	writeRule(s, b, false, "alert: "+prose.Camel(vocab.Snake(s.Name))+"Silent",
		"from: "+prose.QuoteIf(sql.QuoteName(s.Name+model.NowTable)),
		"expr: "+prose.Quote(fmt.Sprintf("%s AND now() - time > INTERVAL %d MINUTES",
			s.DrivingSQL, int((first+s.Late).Round(time.Minute).Minutes()))), byClause(s),
		"for: "+prose.ShortDuration(after-first),
		"annotations: {summary: "+prose.Quote(fmt.Sprintf("%s: no reading for %s", deviceLabel(s),
			prose.Duration(after)))+"}")
}

// withoutClasses returns a copy of the stream without the keys that are not devices, for the silence alert. A class
// such as prams need not be counted every day, and a stop leaves its list once it is passed.
func withoutClasses(s *model.Stream) *model.Stream {
	out := *s
	out.Columns = slices.DeleteFunc(slices.Clone(s.Columns), func(c model.Column) bool {
		elementKey := c.Key && strings.Contains(c.From, "@") && !strings.Contains(c.From, "@^")
		return c.Class || (elementKey && pendingListPath.MatchString(s.Drafts[0].Rows))
	})
	return &out
}

// nightSilence is how long an inverter may sleep. It allows for snow on the panels and for northern winters.
const nightSilence = 24 * time.Hour

// Under a solar topic, generic power fields also indicate an inverter.
var (
	solarTopic    = vocab.Compile(`(?i)(^|/)(pv|solar)\d*/`)
	inverterField = vocab.Compile(`(^|_)((ac|dc)_?power|power_?(ac|dc)|p_?ac|yield\w*|producing|reachable)$`)
)

// sleepsAtNight reports whether all devices of a stream are inverters powered only by their panels.
func sleepsAtNight(s *model.Stream, e *model.Readings) bool {
	at := func(name vocab.Pattern) int {
		return slices.IndexFunc(s.Columns, func(c model.Column) bool { return name.MatchString(c.Name) })
	}
	keys := s.KeyIndexes()
	panels := at(vocab.PanelsTerm)
	if panels < 0 && len(s.Drafts) > 0 && solarTopic.MatchString(s.Drafts[0].Samples[0].Topic) {
		panels = at(inverterField)
	}
	return panels >= 0 && at(vocab.StaysAwake) < 0 && len(e.Having(panels, e.GroupBy(keys))) == e.GroupCount(keys)
}

// writeUnreachableRule writes the rule for an inverter that is unreachable for longer than a night.
func writeUnreachableRule(s *model.Stream, b *strings.Builder) {
	if at, on := findFlag(s, reachableField); s.Sleeps && at >= 0 {
		b.WriteString("\n      # Fires when an inverter stays unreachable for longer than a night.\n")
		writeRule(s, b, false, "alert: "+prose.Camel(vocab.Snake(s.Name))+"Away",
			"from: "+prose.QuoteIf(sql.QuoteName(s.Name+model.NowTable)), "expr: "+prose.Quote("NOT "+on), byClause(s),
			"for: "+prose.ShortDuration(Silence(s)),
			"annotations: {summary: "+
				prose.Quote(fmt.Sprintf("%s: not reached for %s", deviceLabel(s), prose.Duration(Silence(s))))+"}")
	}
}

var reachableField = vocab.Compile(`(^|_)reachable$`)

var meterTopic, chargingField = vocab.Compile(`^meter(_?values)?$`), vocab.Compile(`connector|transaction|session`)

func hasColumn(s *model.Stream, name vocab.Pattern) bool {
	return slices.ContainsFunc(s.Columns, func(c model.Column) bool { return name.MatchString(c.Name) })
}

// markRestingStreams marks the streams that may rest: messages sent only during a job, engine data of vehicles that
// report parking, and event-driven or on-board counters with their parent streams.
func markRestingStreams(all []*model.Stream) {
	for _, s := range all {
		parks := func(o *model.Stream) bool { return o.DrivingSQL != "" && hasDevicesOf(o, s) }
		engineData := s.DrivingSQL == "" && hasColumn(s, vocab.DrivingTerm) && slices.ContainsFunc(all, parks)
		jobData := topicsMention(s, vocab.WhileWorking) || (topicsMention(s, meterTopic) && hasColumn(s, chargingField))
		if !isCooled(s) && (engineData || jobData) {
			s.Rests = true
		}

		if traits.PassengerCounts(s) == nil || (!s.EventDriven && !countsOnVehicle(s)) {
			continue
		}
		for _, o := range all {
			if o == s || slices.ContainsFunc(s.Drafts, func(t *model.Draft) bool {
				return slices.Contains(o.Drafts, t.Parent)
			}) {
				o.Rests = hasOnlyCounts(o)
			}
		}
	}
}
