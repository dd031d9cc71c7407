package alerts

import (
	"maps"
	"slices"
	"strings"
	"time"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/engine/sql"
)

// Event-driven devices have no reporting interval, and do not send the same state twice in a row.

// sendsEvents reports devices without an interval that have either no measurement or a state that changes in every
// message.
func sendsEvents(s *model.Stream, e *model.Readings) bool {
	keys := s.KeyIndexes()
	last := map[int]time.Time{}
	gaps := map[int][]time.Duration{}
	for row, device := range e.GroupBy(keys) {
		if before, ok := last[device]; ok && e.Times[row].Sub(before) > model.MinInterval {
			gaps[device] = append(gaps[device], e.Times[row].Sub(before))
		}
		last[device] = e.Times[row]
	}

	if model.IntervalOf(slices.Collect(maps.Values(gaps))...) > 0 {
		return false
	}
	// Check counters before the gaps, because among many doors some have even gaps by chance.
	if traits.PassengerCounts(s) != nil && hasOnlyCounts(s) {
		return true
	}

	uneven := 0
	for _, list := range gaps {
		if len(list) > 1 && model.AreEven(list) {
			return false
		}
		if slices.Max(list) > 2*slices.Min(list) {
			uneven++
		}
	}

	measures := s.Measurements()
	// A varying temperature rules out events, because a silent freezer must not go unnoticed for two days.
	if c := s.MainValue(); c != nil && traits.IsTemperature(s, c) && len(c.Stats.Distinct) > 2 {
		return false
	}
	// Missing measurements suggest two kinds of messages that come in turn, and free text may hold measurements.
	for i := range s.Columns {
		c := &s.Columns[i]
		freeText := c.From == "$" && c.Type == "STRING" && c.Stats.NeverRepeat()
		if (slices.Contains(measures, c) && e.Filled(i) < len(e.Instants)) || freeText {
			return false
		}
	}

	if len(gaps) == 0 && isContact(s) {
		return true
	}

	irregularCounts := s.Irregular && len(measures) > 0 && !slices.ContainsFunc(measures, isNotCount)
	if irregularCounts && !resendsUnchanged(s, e) {
		return true
	}

	if uneven == 0 || len(measures) == 0 {
		return uneven > 0
	}
	for i, c := range s.Columns {
		pairs, same := e.Repeats(i, keys)
		toggles := len(c.Stats.Distinct) == 2 && pairs > 3 && same == 0
		if !c.Key && toggles && e.Filled(i) == len(e.Instants) {
			return true
		}
	}
	return false
}

// isNotCount reports any number other than a count of people or things, which may be constant overnight.
func isNotCount(c *model.Column) bool {
	return !c.Stats.Integers || c.Stats.Min < 0 || !vocab.HeadsTerm.MatchString(c.Name)
}

// resendsUnchanged reports whether a device sent two readings that differ only in time.
func resendsUnchanged(s *model.Stream, e *model.Readings) bool {
	last := map[int]int{}
	for row, device := range e.GroupBy(s.KeyIndexes()) {
		before, same := last[device]
		for i := 0; i < len(s.Columns) && same; i++ {
			same = e.Codes[i][row] == e.Codes[i][before] || s.Columns[i].IsTime()
		}
		if same && e.Times[row].Sub(e.Times[before]) >= model.OneBurst {
			return true
		}
		last[device] = row
	}
	return false
}

// isContact reports door sensors that measure only their battery and radio.
func isContact(s *model.Stream) bool {
	cell := slices.ContainsFunc(s.Measurements(), func(c *model.Column) bool {
		return vocab.BatteryCharge.MatchString(c.Name)
	})
	return cell && slices.ContainsFunc(s.Columns, func(c model.Column) bool {
		return !c.Key && vocab.ContactTerm.MatchString(c.Name)
	}) && !slices.ContainsFunc(s.Measurements(), func(c *model.Column) bool {
		return !vocab.BatteryCharge.MatchString(c.Name) && !vocab.RadioWord.MatchString(c.Name) &&
			!traits.InMillivolts(s, c)
	})
}

// measuringCondition returns the SQL condition that selects measuring devices in a stream that has, or may get,
// event-driven ones too, such as a door among thermometers. Otherwise it returns "".
func measuringCondition(s *model.Stream, e *model.Readings) string {
	by := e.GroupBy(s.KeyIndexes())
	measuring := map[int]bool{}
	var when []string
	measures := s.Measurements()
	mixed := hasMixedDevices(s)
	for i := range s.Columns {
		c := &s.Columns[i]
		if !slices.Contains(measures, c) || vocab.PowerSupply.MatchString(c.Name) ||
			vocab.Diagnostic.MatchString(c.Name) {
			continue
		}
		mayBeEvent := mixed && (vocab.ContactItselfTerm.MatchString(c.Name) || vocab.ActuatorTerm.MatchString(c.Name))
		if !mayBeEvent || e.Interval(e.RowsByDevice(s.KeyIndexes(), i)) != 0 {
			maps.Copy(measuring, e.Having(i, by))
			when = append(when, sql.QuoteName(c.Name)+" IS NOT NULL")
		}
	}

	if len(when) == 0 || len(when) > maxRuleColumns || s.EventDriven {
		return ""
	}

	othersMayJoin := mixed && len(measuring) == e.GroupCount(s.KeyIndexes())
	if othersMayJoin && s.MainValue() != nil && traits.IsTemperature(s, s.MainValue()) {
		return strings.Join(when, " OR ")
	}

	for i, c := range s.Columns {
		has := e.Having(i, by)
		maps.DeleteFunc(has, func(device int, _ bool) bool { return measuring[device] })
		fromOthers := len(has) > 0 && !c.Key
		if fromOthers && (c.Type == "BOOLEAN" || traits.SaysOnline(&c)) {
			return strings.Join(when, " OR ")
		}
	}

	return ""
}
