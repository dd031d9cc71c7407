package alerts

import (
	"maps"
	"slices"
	"strings"
	"time"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
	"signalbox/engine/sql"
)

// Devices that only send when something changes have no interval, and their states do not drift. But one device does
// not say open twice in a row: where readings do, they are of several.

// sendsEvents reports devices that have no interval, and either no measurement or a state that is another one in each
// message.
func sendsEvents(s *model.Stream, e *model.Readings) bool {
	keys, last, gaps := s.KeyIndexes(), map[int]time.Time{}, map[int][]time.Duration{}
	for row, device := range e.GroupBy(keys) {
		if before, ok := last[device]; ok && e.Times[row].Sub(before) > model.MinInterval {
			gaps[device] = append(gaps[device], e.Times[row].Sub(before))
		}
		last[device] = e.Times[row]
	}
	if model.IntervalOf(slices.Collect(maps.Values(gaps))...) > 0 {
		return false
	}
	if traits.PassengerCounts(s) != nil && onlyCounts(s) { // among many doors, some are even by chance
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
	// a freezer must not be missed for two days
	if c := s.MainValue(); c != nil && traits.IsTemperature(s, c) && len(c.Stats.Distinct) > 2 {
		return false
	}
	for i := range s.Columns { // two kinds of messages come in turn, or a string has the measurements
		if c := &s.Columns[i]; slices.Contains(measures, c) && e.Filled(i) < len(e.Instants) ||
			c.From == "$" && c.Type == "STRING" && c.Stats.NeverRepeat() {
			return false
		}
	}
	if len(gaps) == 0 && isContact(s) {
		return true
	}
	if s.Irregular && len(measures) > 0 && !slices.ContainsFunc(measures, isNoCount) && !saysTheSameAgain(s, e) {
		return true
	}
	if uneven == 0 || len(measures) == 0 {
		return uneven > 0
	}
	for i, c := range s.Columns {
		if pairs, same := e.Repeats(i, keys); !c.Key && len(c.Stats.Distinct) == 2 && pairs > 3 && same == 0 &&
			e.Filled(i) == len(e.Instants) {
			return true
		}
	}
	return false
}

// isNoCount reports any number but one of people or things, which stays the same for a night.
func isNoCount(c *model.Column) bool {
	return !c.Stats.Integers || c.Stats.Min < 0 || !vocab.HeadsTerm.MatchString(c.Name)
}

// saysTheSameAgain reports a device that has sent twice although nothing but its clock had changed.
func saysTheSameAgain(s *model.Stream, e *model.Readings) bool {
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

// isContact reports sensors of doors that say nothing else than how their battery and their radio are.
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

// measuringCondition is the condition for readings of devices that measure something, where others of the stream only
// say what happens, as a door beside thermometers does, or may join them on their topic. "" if there are no others.
func measuringCondition(s *model.Stream, e *model.Readings) string {
	by, measuring := e.GroupBy(s.KeyIndexes()), map[int]bool{}
	var when []string
	measures, anyKind := s.Measurements(), hasAnyKind(s)
	for i := range s.Columns {
		if c := &s.Columns[i]; slices.Contains(measures, c) && !vocab.PowerSupply.MatchString(c.Name) &&
			!vocab.Diagnostic.MatchString(c.Name) &&
			!(anyKind && (vocab.ContactItselfTerm.MatchString(c.Name) || vocab.ActuatorTerm.MatchString(c.Name)) &&
				e.Interval(e.RowsByDevice(s.KeyIndexes(), i)) == 0) {
			maps.Copy(measuring, e.Having(i, by))
			when = append(when, sql.QuoteName(c.Name)+" IS NOT NULL")
		}
	}
	if anyKind && len(measuring) == e.GroupCount(s.KeyIndexes()) && len(when) <= maxInRule && !s.EventDriven &&
		s.MainValue() != nil && traits.IsTemperature(s, s.MainValue()) {
		return strings.Join(when, " OR ")
	}
	for i, c := range s.Columns {
		has := e.Having(i, by)
		maps.DeleteFunc(has, func(device int, _ bool) bool { return measuring[device] })
		if len(has) > 0 && len(when) > 0 && len(when) <= maxInRule && !c.Key &&
			(c.Type == "BOOLEAN" || traits.SaysOnline(&c)) && !s.EventDriven {
			return strings.Join(when, " OR ")
		}
	}
	return ""
}
