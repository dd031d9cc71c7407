package alerts

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
	"signalbox/engine/sql"
)

// No message says how long its device may be silent. So the time of each alert for silence is shown, and the user may
// say another one.

// AnySilence is said of a stream that gets no such alert.
const AnySilence time.Duration = -1

// Silence is after which time a device that says nothing is worth an alert.
func Silence(s *model.Stream) time.Duration {
	after, _ := SilenceAndWhy(s)
	return after
}

func SilenceAndWhy(s *model.Stream) (time.Duration, string) {
	switch after := timeoutFor(s.LongestGap); {
	case s.UserSilence > 0:
		return s.UserSilence, "As you said."
	case s.Rests:
		return ParkedFor, "It may rest at night, and for a weekend."
	case s.EventDriven:
		return LongSilence, "It seems to send when something changes. If it also says now and then that it lives, " +
			"change the time."
	case s.Sleeps:
		return max(night, after), "An inverter may sleep at night. If yours does not, change the time."
	case hasInterval(s) && s.Irregular:
		return max(after, min(timeoutFor(4*s.LongestGap), OverAnHour)), UnknownInterval
	case hasInterval(s):
		return after, fmt.Sprintf("The longest pause so far was %s.", s.LongestGap.Round(time.Second))
	case hasAnyKind(s), traits.IsLoRa(s): // which send once an hour, or lose one of three
		return max(after, 2*time.Hour), UnknownInterval
	default:
		return max(after, OverAnHour), UnknownInterval
	}
}

// OverAnHour leaves time for a device that sends once an hour.
const OverAnHour = 70 * time.Minute

const UnknownInterval = "How often a device sends is not known yet: change the time."

// SilenceExcuse says why the alert of a stream stands behind #, "" if it counts.
func SilenceExcuse(s *model.Stream) string {
	t, measures := s.Drafts[0], s.Measurements()
	listed := t.Parent != nil && t.Parent.Stream != "" // which has the alert for the device
	switch {
	case s.UserSilence == AnySilence:
		return "You said that this is no fault"
	case s.UserSilence > 0, isAbout(s, ofHeartbeat) && !listed:
	case len(measures) == 0 &&
		(s.LongestGap == 0 || vocab.AlarmTerm.MatchString(t.Levels[len(t.Levels)-1].Text) && !traits.Regular(s)),
		s.EventDriven && !slices.ContainsFunc(measures, func(c *model.Column) bool { return len(c.Stats.Distinct) != 2 }):
		return "It may be that it only sends when something changes"
	case saysStart(s):
		return "A gateway may say this only when it starts"
	case traits.IsCommand(s):
		return "These seem to be commands, which come when somebody gives one"
	case areSettings(s):
		return "These seem to be settings, which come when they change"
	case s.LongestGap == 0 && len(measures) == 1 &&
		(vocab.LinkName.MatchString(measures[0].Name) || measures[0].Name == "alive"),
		len(measures) == 0 && slices.ContainsFunc(s.Columns, func(c model.Column) bool {
			return traits.SaysOnline(&c) && (c.Stats.AreStates() || !traits.Regular(s))
		}):
		return "A device may say only once that it is online"
	case listed && vocab.FaultsTerm.MatchString(t.Rows):
		return "A list of faults is empty while all is well"
	case listed && vocab.ReceiversTerm.MatchString(t.Rows) &&
		(!hasMeasurements(s) || traits.IsLoRa(s) && s.MainValue() != nil && s.MainValue().Name == "frequency"):
		return "A gateway that is far away hears a device only now and then"
	case listed && ofPlans.MatchString(t.Rows):
		return "What is done leaves this list"
	case s.Occasional:
		return "These messages seem to come only now and then, beside the readings"
	}
	return ""
}

var (
	ofHeartbeat = vocab.Compile(`^heart_?beat$`)
	ofPlans     = vocab.Compile(`(?i)\.((node|edge|action)_?states|waypoints|(next|upcoming)_?stops|stop_?time_?updates?|departures|jobs|orders|tasks|queue)\W*$`)
)

// isAbout reports a word in each topic of a stream, behind its first level and its devices.
func isAbout(s *model.Stream, word vocab.Pattern) bool {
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

// hasDevicesOf reports keys that have each name which those of another stream have. Small numbers count in one branch
// of topics.
func hasDevicesOf(s *model.Stream, o *model.Stream) bool {
	for name := range o.DeviceNames {
		if !s.DeviceNames[name] || len(name) < 4 && vocab.Digits.MatchString(name) && traits.Branch(s) != traits.Branch(o) {
			return false
		}
	}
	return len(o.DeviceNames) > 0
}

// keyValues are all that some keys have.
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

// markOccasional finds what devices say beside their readings, and have shown no interval for: a start, a setting, an
// event. Numbers on another topic may be slow readings.
func markOccasional(all []*model.Stream) {
	measuring := slices.DeleteFunc(slices.Clone(all), func(s *model.Stream) bool {
		return !hasMeasurements(s) && (traits.Positions(s) == nil || s.LongestGap == 0)
	})
	for _, s := range all {
		if slices.ContainsFunc(all, func(o *model.Stream) bool { return isKeptBeside(s, o) }) {
			s.Occasional = true
			continue
		}
		if len(measuring) == 0 || slices.Contains(measuring, s) || traits.Regular(s) || traits.PassengerCounts(s) != nil ||
			traits.IsLoRa(s) {
			continue
		}
		reports := slices.ContainsFunc(s.Measurements(), func(c *model.Column) bool {
			return traits.ColumnRelevance(c) < traits.RelevanceState || vocab.TransportTerm.MatchString(c.Name)
		})
		beside := slices.ContainsFunc(measuring, func(o *model.Stream) bool { return hasDevicesOf(o, s) })
		s.Occasional = isAbout(s, vocab.StartTerm) && s.LongestGap == 0 ||
			beside && (isAbout(s, vocab.OccasionTerm) || s.LongestGap == 0 && !reports) ||
			slices.ContainsFunc(measuring, func(o *model.Stream) bool { return isMissedBy(s, o) })
	}
}

// isKeptBeside reports states and settings of which nothing came but what the broker had kept, while their devices
// send at a regular interval into another stream.
func isKeptBeside(s *model.Stream, o *model.Stream) bool {
	live := func(t *model.Draft) bool {
		return slices.ContainsFunc(t.Samples, func(m payload.Sample) bool { return !m.Retained })
	}
	reading := func(c model.Column) bool {
		return !c.Key &&
			(vocab.PowerSupply.MatchString(c.Name) || c.HoldsNumbers() ||
				c.Stats.Magnitude() > 1 && !c.IsCode() && !traits.IsMetadata(&c) &&
					(traits.IsTemperature(s, &c) ||
						!vocab.SettingTerm.MatchString(c.Name) && !vocab.LimitTerm.MatchString(c.Name)))
	}
	if sure, raised := traits.Alarms(s); len(s.Drafts) == 0 || len(sure)+len(raised) > 0 ||
		slices.ContainsFunc(s.Drafts, live) || slices.ContainsFunc(s.Columns, reading) {
		return false
	}
	return hasInterval(o) && traits.Regular(o) &&
		(hasDevicesOf(o, s) || len(s.DeviceNames)+len(o.DeviceNames) == 0 && traits.Branch(s) == traits.Branch(o))
}

// isMissedBy reports a stream that has the devices of this one at a steady interval, on topics that begin alike: its
// alert says when one is dead. What has a battery or an alarm may be another device in the same room, and integers
// may be slow readings.
func isMissedBy(s *model.Stream, o *model.Stream) bool {
	sure, raised := traits.Alarms(s)
	if len(sure)+len(raised) > 0 ||
		slices.ContainsFunc(s.Columns, func(c model.Column) bool {
			return vocab.PowerSupply.MatchString(c.Name) || traits.MeasuresWhole(s, &c)
		}) || len(s.Drafts) == 0 || len(o.Drafts) == 0 {
		return false
	}
	own, other := s.Drafts[0].Levels, o.Drafts[0].Levels
	n := model.CommonLevels(own, other)
	return n < min(len(own), len(other)) && own[n].Variable && other[n].Variable && hasDevicesOf(o, s) && hasInterval(o) &&
		traits.Regular(o)
}

// writeSilenceRules writes the alert.
func writeSilenceRules(s *model.Stream, b *strings.Builder) {
	after, why := SilenceAndWhy(s)
	excuse := SilenceExcuse(s)
	if excuse != "" {
		why = excuse + ". If not, take the # away:"
	}
	who := "Nothing comes into " + vocab.Snake(s.Name)
	if keys := s.Keys(); len(keys) > 0 {
		who = "One " + vocab.Snake(keys[len(keys)-1]) + " of " + vocab.Snake(s.Name) + " sends nothing"
	}
	write := func(alert, where, why string, after time.Duration) {
		from := sql.QuoteName(s.Name)
		if where != "" {
			from = fmt.Sprintf("(SELECT * FROM %s WHERE %s)", from, where)
		}
		fmt.Fprintf(b, "\n      # %s for %s. %s\n", who, prose.Duration(after), why)
		writeRule(s, b, excuse != "", "alert: "+prose.Camel(vocab.Snake(s.Name))+alert, "from: "+prose.QuoteIf(from),
			byClause(s), "absent_for: "+prose.ShortDuration(after),
			"annotations: {summary: "+prose.Quote(fmt.Sprintf("%s: no reading for %s", label(s), prose.Duration(after)))+
				"}")
	}
	switch {
	case s.DrivingSQL != "" && excuse == "" && after < ParkedFor:
		silentOnTheRoad(s, b, after)
		write("LongSilent", ownDevices(s), "This is for those that are parked.", ParkedFor)
	case s.MeasuringSQL == "" || after >= LongSilence:
		write("Silent", ownDevices(s), why, after)
	default:
		write("Silent", s.MeasuringSQL, why, after)
		write("LongSilent", ownDevices(s), "This is for those that measure nothing, and may send only when "+
			"something changes.", LongSilence)
	}
}

// ownDevices is the condition for readings of those who are missed, "" = all are.
func ownDevices(s *model.Stream) string {
	keys, d := s.Keys(), s.Drafts[0].Profile
	switch {
	// who sends nothing else here has its readings in another stream
	case s.MeasuringSQL != "" && slices.ContainsFunc(s.Columns, isWill):
		return "online IS NULL"
	case len(keys) == 1 && s.Columns[s.KeyIndexes()[0]].InTopic && slices.ContainsFunc(s.Drafts, func(t *model.Draft) bool {
		return model.TopicFilter(t.Levels) == "+/status"
	}):
		return sql.QuoteName(keys[0]) + " <> 'homeassistant'" // which says there that it has started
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

// saysStart reports such a stream whose messages have not come all the time, and measure nothing.
func saysStart(s *model.Stream) bool {
	return s.Drafts[0].Keyless != "" && !s.Drafts[0].Beats &&
		!slices.ContainsFunc(s.Measurements(), func(c *model.Column) bool {
			return traits.ColumnRelevance(c) < traits.RelevanceIncidental
		})
}
