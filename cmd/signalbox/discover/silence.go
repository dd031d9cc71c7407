package discover

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/engine/sql"
)

// No message says how long its device may be silent. So the time of each alert for silence is shown, and a person may say another one.

// silenceKey is that of a Setting for it: shop.time.silence=12h.
const silenceKey = "silence"

// anySilence is said of a stream that gets no such alert.
const anySilence time.Duration = -1

// maxSilence is below the 30 days after which a device leaves the newest values.
const maxSilence = 28 * 24 * time.Hour

func silenceOf(text string) (time.Duration, error) {
	if text == noColumns {
		return anySilence, nil
	}
	d, err := time.ParseDuration(text)
	if err != nil || d < time.Minute || d > maxSilence || d%time.Minute != 0 {
		return 0, errors.New("write whole minutes or hours from 1m to " + brief(maxSilence) + ", such as 30m or 48h. With - silence gives no alert")
	}
	return d, nil
}

func (s Setting) isSilence() bool { return s.column == timeColumn && s.key == silenceKey }

// RefuseFor says where the time of an old stream stands, if the Setting is one for that.
func (s Setting) RefuseFor(old []string) error {
	if s.isSilence() && slices.Contains(old, s.stream) {
		return s.refused(errors.New("--add leaves old streams as they are. Change absent_for in the rule of this one: in rules.yaml, or in the file of rules that --add wrote"))
	}
	return nil
}

// setSilences gives the streams what was said.
func (f *Findings) setSilences(list []Setting) error {
	for _, said := range list {
		at := slices.IndexFunc(f.streams, func(s *stream) bool { return s.name == said.stream })
		if at < 0 {
			return f.has(said.String(), map[string][]string{said.stream: nil})
		}
		f.streams[at].saidSilence, _ = silenceOf(said.value) // ParseSetting has tried it
	}
	return nil
}

// silence is after which time a device that says nothing is worth an alert.
func (s *stream) silence() time.Duration {
	after, _ := s.silenceAndWhy()
	return after
}

func (s *stream) silenceAndWhy() (time.Duration, string) {
	switch after := afterPauses(s.pause); {
	case s.saidSilence > 0:
		return s.saidSilence, "As you said."
	case s.rests:
		return parkedFor, "It may rest at night, and for a weekend."
	case s.events:
		return longSilence, "It seems to send when something changes. If it also says now and then that it lives, change the time."
	case s.sleeps:
		return max(night, after), "An inverter may sleep at night. If yours does not, change the time."
	case s.hasPace() && s.byChance:
		return max(after, min(afterPauses(4*s.pause), overAnHour)), unknownPace
	case s.hasPace():
		return after, fmt.Sprintf("The longest pause so far was %s.", s.pause.Round(time.Second))
	case s.hasAnyKind(), s.isLoRa(): // which send once an hour, or lose one of three
		return max(after, 2*time.Hour), unknownPace
	default:
		return max(after, overAnHour), unknownPace
	}
}

// overAnHour leaves time for a device that sends once an hour.
const overAnHour = 70 * time.Minute

const unknownPace = "How often a device sends is not known yet: change the time."

func (s *stream) isLoRa() bool {
	return len(s.tables) > 0 && ofLoRa.MatchString(string(s.tables[0].samples[0].Payload))
}

// mayBeSilent says why the alert of a stream stands behind #, "" = it counts.
func (s *stream) mayBeSilent() string {
	t, measures := s.tables[0], s.measures()
	listed := t.parent != nil && t.parent.stream != "" // which has the alert for the device
	switch {
	case s.saidSilence == anySilence:
		return "You said that this is no fault"
	case s.saidSilence > 0, s.isAbout(ofHeartbeat) && !listed:
	case len(measures) == 0 && (s.pause == 0 || ofAlarm.MatchString(t.levels[len(t.levels)-1].text) && !s.regular()), s.events && !slices.ContainsFunc(measures, func(c *col) bool { return len(c.v.distinct) != 2 }):
		return "It may be that it only sends when something changes"
	case s.saysStart():
		return "A gateway may say this only when it starts"
	case s.isCommand():
		return "These seem to be commands, which come when somebody gives one"
	case s.areSettings():
		return "These seem to be settings, which come when they change"
	case s.pause == 0 && len(measures) == 1 && (linkName.MatchString(measures[0].Name) || measures[0].Name == "alive"),
		len(measures) == 0 && slices.ContainsFunc(s.columns, func(c col) bool { return c.saysOnline() && (c.v.areStates() || !s.regular()) }):
		return "A device may say only once that it is online"
	case listed && ofFaults.MatchString(t.rows):
		return "A list of faults is empty while all is well"
	case listed && ofReceivers.MatchString(t.rows) && (!s.hasMeasurements() || s.isLoRa() && s.main() != nil && s.main().Name == "frequency"):
		return "A gateway that is far away hears a device only now and then"
	case listed && ofPlans.MatchString(t.rows):
		return "What is done leaves this list"
	case s.occasional:
		return "These messages seem to come only now and then, beside the readings"
	}
	return ""
}

var (
	ofAnyBeacon = lazy(`^(id|name|mac.*|adv_type|tx_?power|distance|manufacturerdata|servicedata.*)$`)
	ofHeartbeat = lazy(`^heart_?beat$`)
	ofPlans     = lazy(`(?i)\.((node|edge|action)_?states|waypoints|(next|upcoming)_?stops|stop_?time_?updates?|departures|jobs|orders|tasks|queue)\W*$`)
	ofReceivers = lazy(`(?i)rx_?(info|metadata)|gateways|gws|hotspots|base_?stations|receivers`)
	// Messages that have a cause, and no pace. With some platforms, all readings are called as the second ones are.
	ofStart    = lazy(`(^|_)(birth|boot|reboot|startup|hello|announce|registration|join|info\d)(_|$)`)
	ofOccasion = lazy(`(^|_)(attributes?|meta(data)?|config(uration)?|shadow|events?|alarms?|alerts?|logs?|ota|reply|response|ack|result)(_|$)`)
)

// isAbout reports a word in each topic of a stream, behind its first level and its devices.
func (s *stream) isAbout(word lazyRegexp) bool {
	return len(s.tables) > 0 && !slices.ContainsFunc(s.tables, func(t *table) bool {
		for i := len(t.levels) - 1; i > 0 && (!t.levels[i].variable || i == len(t.levels)-1); i-- {
			if !t.levels[i].variable && word.MatchString(snake(t.levels[i].text)) {
				return false
			}
		}
		return true
	})
}

func (s *stream) hasMeasurements() bool {
	return slices.ContainsFunc(s.measures(), func(c *col) bool { return c.isMeasured() && c.worth() < aState })
}

// hasDevicesOf reports keys that have each name which those of another stream have. Small numbers count in one branch of topics.
func (s *stream) hasDevicesOf(o *stream) bool {
	for name := range o.names {
		if !s.names[name] || len(name) < 4 && digits.MatchString(name) && s.branch() != o.branch() {
			return false
		}
	}
	return len(o.names) > 0
}

func (s *stream) branch() string {
	if len(s.tables) == 0 {
		return ""
	}
	return s.tables[0].levels[0].text
}

// names are all that some keys have.
func (e *evidence) names(keys []int) map[string]bool {
	out := map[string]bool{}
	for _, k := range keys {
		for _, name := range e.texts[k] {
			out[name] = true
		}
	}
	delete(out, "")
	return out
}

// markOccasional finds what devices say beside their readings, and have shown no pace for: a start, a setting, an event. Numbers on
// another topic may be slow readings.
func markOccasional(all []*stream) {
	measuring := slices.DeleteFunc(slices.Clone(all), func(s *stream) bool { return !s.hasMeasurements() && (s.positions() == nil || s.pause == 0) })
	for _, s := range all {
		if slices.ContainsFunc(all, s.isKeptBeside) {
			s.occasional = true
			continue
		}
		if len(measuring) == 0 || slices.Contains(measuring, s) || s.regular() || s.passages() != nil || s.isLoRa() {
			continue
		}
		reports := slices.ContainsFunc(s.measures(), func(c *col) bool { return c.worth() < aState || ofTransport.MatchString(c.Name) })
		beside := slices.ContainsFunc(measuring, func(o *stream) bool { return o.hasDevicesOf(s) })
		s.occasional = s.isAbout(ofStart) && s.pause == 0 || beside && (s.isAbout(ofOccasion) || s.pause == 0 && !reports) || slices.ContainsFunc(measuring, s.isMissedBy)
	}
}

// isKeptBeside reports states and settings of which nothing came but what the broker had kept, while their devices send at a pace into
// another stream.
func (s *stream) isKeptBeside(o *stream) bool {
	live := func(t *table) bool { return slices.ContainsFunc(t.samples, func(m sample) bool { return !m.Retained }) }
	reading := func(c col) bool {
		return !c.key && (ofEveryDevice.MatchString(c.Name) || c.hasNumber() || c.v.size() > 1 && !c.isCode() && !c.describes() && (s.isTemperature(&c) || !ofSetting.MatchString(c.Name) && !ofLimit.MatchString(c.Name)))
	}
	if sure, raised := s.alarms(); len(s.tables) == 0 || len(sure)+len(raised) > 0 || slices.ContainsFunc(s.tables, live) || slices.ContainsFunc(s.columns, reading) {
		return false
	}
	return o.hasPace() && o.regular() && (o.hasDevicesOf(s) || len(s.names)+len(o.names) == 0 && s.branch() == o.branch())
}

var ofLimit = lazy(`(^|_)(max|min|installed|nominal|rated)_`)

// isMissedBy reports a stream that has the devices of this one at a steady pace, on topics that begin alike: its alert says when one is
// dead. What has a battery or an alarm may be another device in the same room, and whole numbers may be slow readings.
func (s *stream) isMissedBy(o *stream) bool {
	sure, raised := s.alarms()
	if len(sure)+len(raised) > 0 || slices.ContainsFunc(s.columns, func(c col) bool { return ofEveryDevice.MatchString(c.Name) || s.measuresWhole(&c) }) || len(s.tables) == 0 || len(o.tables) == 0 {
		return false
	}
	own, other := s.tables[0].levels, o.tables[0].levels
	n := commonLevels(own, other)
	return n < min(len(own), len(other)) && own[n].variable && other[n].variable && o.hasDevicesOf(s) && o.hasPace() && o.regular()
}

// silent writes the alert.
func (s *stream) silent(b *strings.Builder) {
	after, why := s.silenceAndWhy()
	excuse := s.mayBeSilent()
	if excuse != "" {
		why = excuse + ". If not, take the # away:"
	}
	who := "Nothing comes into " + snake(s.name)
	if keys := s.keys(); len(keys) > 0 {
		who = "One " + snake(keys[len(keys)-1]) + " of " + snake(s.name) + " sends nothing"
	}
	write := func(alert, where, why string, after time.Duration) {
		from := sql.QuoteName(s.name)
		if where != "" {
			from = fmt.Sprintf("(SELECT * FROM %s WHERE %s)", from, where)
		}
		fmt.Fprintf(b, "\n      # %s for %s. %s\n", who, spell(after), why)
		s.rule(b, excuse != "", "alert: "+camel(snake(s.name))+alert, "from: "+quoteIf(from), s.by(), "absent_for: "+brief(after),
			"annotations: {summary: "+quote(fmt.Sprintf("%s: no reading for %s", s.label(), spell(after)))+"}")
	}
	switch {
	case s.drives != "" && excuse == "" && after < parkedFor:
		s.silentOnTheRoad(b, after)
		write("LongSilent", s.ownDevices(), "This is for those that are parked.", parkedFor)
	case s.measuring == "" || after >= longSilence:
		write("Silent", s.ownDevices(), why, after)
	default:
		write("Silent", s.measuring, why, after)
		write("LongSilent", s.ownDevices(), "This is for those that measure nothing, and may send only when something changes.", longSilence)
	}
}

// ownDevices is the condition for readings of those who are missed, "" = all are.
func (s *stream) ownDevices() string {
	keys, d := s.keys(), s.tables[0].dialect
	switch {
	case s.measuring != "" && slices.ContainsFunc(s.columns, col.isWill): // who sends nothing else here has its readings in another stream
		return "online IS NULL"
	case len(keys) == 1 && s.columns[s.keyPlaces()[0]].topic && slices.ContainsFunc(s.tables, func(t *table) bool { return filter(t.levels) == "+/status" }):
		return sql.QuoteName(keys[0]) + " <> 'homeassistant'" // which says there that it has started
	case d != nil && d.ForeignDevices && s.main() != nil:
		var when []string
		for _, c := range s.columns {
			if !c.key && c.worth() < incidental && !ofAnyBeacon.MatchString(c.Name) {
				when = append(when, sql.QuoteName(c.Name)+" IS NOT NULL")
			}
		}
		return strings.Join(when, " OR ")
	}
	return ""
}
