package alerts

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/engine/sql"
)

// Messages do not say how long a device may be silent, so every timeout is shown and can be overridden.

// AnySilence is the override that disables a stream's silence alert.
const AnySilence time.Duration = -1

// Silence returns how long a device may be silent before an alert fires.
func Silence(s *model.Stream) time.Duration {
	after, _ := SilenceAndWhy(s)
	return after
}

// SilenceAndWhy returns the timeout of Silence, and its explanation.
func SilenceAndWhy(s *model.Stream) (time.Duration, string) {
	switch after := timeoutFor(s.LongestGap); {
	case s.UserSilence > 0:
		return s.UserSilence, "You chose this timeout with --set."
	case s.Rests:
		return ParkedFor, "These devices may be switched off overnight or for a weekend, so the timeout is long."
	case s.EventDriven:
		return LongSilence, "These devices seem to send only on change. If they also send heartbeats, shorten the " +
			"timeout."
	case s.Sleeps:
		return max(nightSilence, after), "An inverter may sleep at night. If yours does not, shorten the timeout."
	case hasInterval(s) && s.Irregular:
		return max(after, min(timeoutFor(4*s.LongestGap), OverAnHour)), UnknownInterval
	case hasInterval(s):
		return after, fmt.Sprintf("The longest gap between readings was %s.", prose.Gap(s.LongestGap))
	case hasMixedDevices(s), traits.IsLoRa(s): // such devices may send once an hour, or lose one message in three
		return max(after, 2*time.Hour), UnknownInterval
	default:
		return max(after, OverAnHour), UnknownInterval
	}
}

// OverAnHour is a timeout that leaves time for a device that sends once an hour.
const OverAnHour = 70 * time.Minute

const UnknownInterval = "This is a default, because no regular reporting interval was seen. Set it to a few times " +
	"the real interval."

// SilenceExcuse returns why a stream's silence alert is disabled, or "" if it is enabled.
func SilenceExcuse(s *model.Stream) string {
	t, measures := s.Drafts[0], s.Measurements()
	listed := t.Parent != nil && t.Parent.Stream != "" // the parent stream has the alert for the device
	switch {
	case s.UserSilence == AnySilence:
		return "You disabled this alert with --set"
	case s.UserSilence > 0, topicsMention(s, heartbeatTopic) && !listed:
	case maySendOnlyChanges(s, measures):
		return "These devices may send only on change, so long gaps are normal"
	case isStartupStream(s):
		return "These messages seem to be sent only at startup, so long gaps are normal"
	case traits.IsCommand(s):
		return "These messages look like commands, so long gaps are normal"
	case areSettings(s):
		return "These messages look like settings that are sent on change, so long gaps are normal"
	case isOnlineStatus(s, measures):
		return "These devices might send their online status just once, so long gaps are normal"
	case listed && vocab.FaultsTerm.MatchString(t.Rows):
		return "This stream gets readings only during a fault, so silence is normal"
	case listed && vocab.ReceiversTerm.MatchString(t.Rows) && hasOnlyRadioData(s):
		return "This stream has the signal quality at each gateway. A distant gateway rarely hears a device, so long " +
			"gaps are normal"
	case listed && pendingListPath.MatchString(t.Rows):
		return "This stream lists pending items, such as jobs or stops, so it is normal for them to disappear"
	case s.Occasional:
		return "These messages seem to be occasional events, so long gaps are normal"
	}
	return ""
}

// maySendOnlyChanges reports a stream of states or alarms that has shown no interval.
func maySendOnlyChanges(s *model.Stream, measures []*model.Column) bool {
	if levels := s.Drafts[0].Levels; len(measures) == 0 {
		if s.LongestGap == 0 || (vocab.AlarmTerm.MatchString(levels[len(levels)-1].Text) && !traits.Regular(s)) {
			return true
		}
	}
	notBinary := func(c *model.Column) bool { return len(c.Stats.Distinct) != 2 }
	return s.EventDriven && !slices.ContainsFunc(measures, notBinary)
}

// isOnlineStatus reports a stream that only says whether a device is online.
func isOnlineStatus(s *model.Stream, measures []*model.Column) bool {
	if len(measures) == 1 {
		return s.LongestGap == 0 && (vocab.LinkName.MatchString(measures[0].Name) || measures[0].Name == "alive")
	}
	return len(measures) == 0 && slices.ContainsFunc(s.Columns, func(c model.Column) bool {
		return traits.SaysOnline(&c) && (c.Stats.AreStates() || !traits.Regular(s))
	})
}

func hasOnlyRadioData(s *model.Stream) bool {
	if !hasMeasurements(s) {
		return true
	}
	return traits.IsLoRa(s) && s.MainValue() != nil && s.MainValue().Name == "frequency"
}

var (
	heartbeatTopic  = vocab.Compile(`^heart_?beat$`)
	pendingListPath = vocab.Compile(`(?i)\.((node|edge|action)_?states|waypoints|(next|upcoming)_?stops|stop_?time_?updates?|departures|jobs|orders|tasks|queue)\W*$`)
)

// topicsMention reports whether every topic of a stream has a level that matches word, after its first level and its
// device levels.
func topicsMention(s *model.Stream, word vocab.Pattern) bool {
	return len(s.Drafts) > 0 && !slices.ContainsFunc(s.Drafts, func(t *model.Draft) bool {
		for i := len(t.Levels) - 1; i > 0 && (!t.Levels[i].Variable || i == len(t.Levels)-1); i-- {
			if !t.Levels[i].Variable && word.MatchString(vocab.Snake(t.Levels[i].Text)) {
				return false
			}
		}
		return true
	})
}

func hasMeasurements(s *model.Stream) bool {
	return slices.ContainsFunc(s.Measurements(), func(c *model.Column) bool {
		return c.IsMeasurement() && traits.ColumnRelevance(c) < traits.RelevanceState
	})
}

// hasDevicesOf reports whether s has all the device names of o. Short numbers match only within one topic branch.
func hasDevicesOf(s *model.Stream, o *model.Stream) bool {
	for name := range o.DeviceNames {
		if !s.DeviceNames[name] || (isShortNumber(name) && traits.Branch(s) != traits.Branch(o)) {
			return false
		}
	}
	return len(o.DeviceNames) > 0
}

// keyValues returns the set of values in the key columns.
func keyValues(e *model.Readings, keys []int) map[string]bool {
	out := map[string]bool{}
	for _, k := range keys {
		for _, name := range e.Texts[k] {
			out[name] = true
		}
	}
	delete(out, "")
	return out
}

// markOccasional marks streams without an interval that accompany a device's readings: startups, settings, events.
// Numbers on another topic may be slow readings.
func markOccasional(all []*model.Stream) {
	measuring := slices.DeleteFunc(slices.Clone(all), func(s *model.Stream) bool {
		return !hasMeasurements(s) && (traits.Positions(s) == nil || s.LongestGap == 0)
	})
	for _, s := range all {
		if slices.ContainsFunc(all, func(o *model.Stream) bool { return isRetainedStateOf(s, o) }) {
			s.Occasional = true
			continue
		}

		if len(measuring) == 0 || slices.Contains(measuring, s) {
			continue
		}
		if traits.Regular(s) || traits.PassengerCounts(s) != nil || traits.IsLoRa(s) {
			continue
		}

		reports := slices.ContainsFunc(s.Measurements(), func(c *model.Column) bool {
			return traits.ColumnRelevance(c) < traits.RelevanceState || vocab.TransportTerm.MatchString(c.Name)
		})
		beside := slices.ContainsFunc(measuring, func(o *model.Stream) bool { return hasDevicesOf(o, s) })
		startup := topicsMention(s, vocab.StartTerm) && s.LongestGap == 0
		sporadic := topicsMention(s, vocab.OccasionTerm) || (s.LongestGap == 0 && !reports)
		sideEvents := beside && sporadic
		s.Occasional = startup || sideEvents ||
			slices.ContainsFunc(measuring, func(o *model.Stream) bool { return isCoveredBy(s, o) })
	}
}

// isRetainedStateOf reports whether s holds only retained states and settings of devices that report periodically in
// o.
func isRetainedStateOf(s *model.Stream, o *model.Stream) bool {
	live := func(t *model.Draft) bool {
		return slices.ContainsFunc(t.Samples, func(m payload.Sample) bool { return !m.Retained })
	}
	reading := func(c model.Column) bool { return !c.Key && mayBeReading(s, &c) }
	if hasAlarms(s) || len(s.Drafts) == 0 {
		return false
	}
	if slices.ContainsFunc(s.Drafts, live) || slices.ContainsFunc(s.Columns, reading) || !isPeriodic(o) {
		return false
	}
	return hasDevicesOf(o, s) || (len(s.DeviceNames)+len(o.DeviceNames) == 0 && traits.Branch(s) == traits.Branch(o))
}

// mayBeReading reports whether c may be measured, as opposed to a state or setting.
func mayBeReading(s *model.Stream, c *model.Column) bool {
	if vocab.PowerSupply.MatchString(c.Name) || c.HoldsNumbers() {
		return true
	}
	if quantity := c.Stats.Magnitude() > 1 && !c.IsCode() && !traits.IsMetadata(c); !quantity {
		return false
	}
	return traits.IsTemperature(s, c) || (!vocab.SettingTerm.MatchString(c.Name) && !vocab.LimitTerm.MatchString(c.Name))
}

func isPeriodic(s *model.Stream) bool { return hasInterval(s) && traits.Regular(s) }

func hasAlarms(s *model.Stream) bool {
	sure, raised := traits.Alarms(s)
	return len(sure)+len(raised) > 0
}

// isCoveredBy reports whether the silence alert of o covers s: o has the same devices and topic prefix, and is
// periodic. A battery or alarm may indicate another device in the same room, and integers may be slow readings.
func isCoveredBy(s *model.Stream, o *model.Stream) bool {
	needsOwnAlert := hasAlarms(s) || slices.ContainsFunc(s.Columns, func(c model.Column) bool {
		return vocab.PowerSupply.MatchString(c.Name) || traits.MeasuresWhole(s, &c)
	})
	if needsOwnAlert || len(s.Drafts) == 0 || len(o.Drafts) == 0 {
		return false
	}
	own := s.Drafts[0].Levels
	other := o.Drafts[0].Levels
	n := model.CommonLevels(own, other)
	sameDeviceLevel := n < min(len(own), len(other)) && own[n].Variable && other[n].Variable
	return sameDeviceLevel && hasDevicesOf(o, s) && isPeriodic(o)
}

// writeSilenceRules writes the alerts for devices that stop sending.
func writeSilenceRules(s *model.Stream, b *strings.Builder) {
	after, why := SilenceAndWhy(s)
	disabledReason := SilenceExcuse(s)
	who := "no reading arrives in stream " + prose.Name(vocab.Snake(s.Name))
	if len(s.Keys()) > 0 {
		who = "a device of stream " + prose.Name(vocab.Snake(s.Name)) + " sends nothing"
	}
	if disabledReason == "" {
		who = "Fires when " + who
	} else {
		who, why = "Disabled. Uncomment this rule to alert when "+who, "Reason for disabling "+
			"it: "+strings.ToLower(disabledReason[:1])+disabledReason[1:]+"."
	}

	write := func(alert, where, why string, after time.Duration) {
		from := sql.QuoteName(s.Name)
		if where != "" {
			from = fmt.Sprintf("(SELECT * FROM %s WHERE %s)", from, where)
		}
		fmt.Fprintf(b, "\n      # %s for %s. %s\n", who, prose.Duration(after), why)
		writeRule(s, b, disabledReason != "", "alert: "+prose.Camel(vocab.Snake(s.Name))+alert,
			"from: "+prose.QuoteIf(from),
			byClause(s), "absent_for: "+prose.ShortDuration(after),
			"annotations: {summary: "+prose.Quote(fmt.Sprintf("%s: no reading for %s", deviceLabel(s),
				prose.Duration(after)))+
				"}")
	}

	switch {
	case s.DrivingSQL != "" && disabledReason == "" && after < ParkedFor:
		writeDrivingSilenceRule(s, b, after)
		write("LongSilent", deviceFilter(s), "This longer timeout covers parked vehicles.", ParkedFor)
	case s.MeasuringSQL == "" || after >= LongSilence:
		write("Silent", deviceFilter(s), why, after)
	default:
		write("Silent", s.MeasuringSQL, why, after)
		write("LongSilent", deviceFilter(s), "This longer timeout is for devices that send only states, such as "+
			"switches.", LongSilence)
	}
}

// deviceFilter returns the SQL condition for the devices that get a silence alert, or "" for all.
func deviceFilter(s *model.Stream) string {
	keys := s.Keys()
	d := s.Drafts[0].Profile
	switch {
	// A device that sends only its last will here has its readings in another stream.
	case s.MeasuringSQL != "" && slices.ContainsFunc(s.Columns, isLastWill):
		return "online IS NULL"
	case len(keys) == 1 && s.Columns[s.KeyIndexes()[0]].InTopic && slices.ContainsFunc(s.Drafts, func(t *model.Draft) bool {
		return model.TopicFilter(t.Levels) == "+/status"
	}):
		return sql.QuoteName(keys[0]) + " <> 'homeassistant'" // Home Assistant announces its startup there
	case d != nil && d.ForeignDevices && s.MainValue() != nil:
		var when []string
		for _, c := range s.Columns {
			if !c.Key && traits.ColumnRelevance(&c) < traits.RelevanceIncidental &&
				!vocab.AnyBeaconTerm.MatchString(c.Name) {
				when = append(when, sql.QuoteName(c.Name)+" IS NOT NULL")
			}
		}
		return strings.Join(when, " OR ")
	}
	return ""
}

// isStartupStream reports a keyless stream that is not periodic and measures nothing.
func isStartupStream(s *model.Stream) bool {
	return s.Drafts[0].Keyless != "" && !s.Drafts[0].Beats &&
		!slices.ContainsFunc(s.Measurements(), func(c *model.Column) bool {
			return traits.ColumnRelevance(c) < traits.RelevanceIncidental
		})
}
