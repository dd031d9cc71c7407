package discover

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/engine/sql"
)

// Some devices say themselves that somebody should come. That needs no limit.

var (
	// alarmName are members that say so with yes or 1.
	alarmName = lazy(`(^|_)(alarm\d*|fault|leak|flood|sos|panic|emergency|stoe?rung|(pump|motor|fan|breaker|fuse|overload|rcd)_?\d*_tripped|over_?(temp(erature)?|heat(ed)?)|e_?stop|emergency_stop|low_?batt?(ery)?|batt?(ery)?_?low)(_(detected|active))?$`)
	// ofSomeAlarm are those that do with yes. A number there is mostly a limit or a measurement.
	ofSomeAlarm = lazy(`(^|_)(alarms?_|(error|failure|over_?load(ed)?)$)|^(smoke|gas|carbon_monoxide|fire|overflow)(_detected)?$`)
	// alarmText are those that do with a word or a list.
	alarmText = lazy(`(^|_)(alarms|alerts|faults|dtcs?|errors|error|fehler|(err|error|fault|alarm)_?(code|text|msg|message)|alarm_status|(fault|leak|leakage|flood|smoke)_(state|status))$|^smoke$`)
	// mayBeArmed are those that may be on while all is well.
	mayBeArmed = lazy(`alarm|stop|fault|error|failure|emergency|gas$|fire$|overflow`)
	// aboutAlarm are its settings and its past.
	aboutAlarm = lazy(`enable|disable|inhibit|mute|silen|test|sound|reset|support|(^|_)(ok|no|not|off|on|has|set|last|next|past|stored|cleared|suppressed|history|ack\w*|arm(ed)?|ready|switch|mode|config|settings?|period|clock|light|lamp|q|quality|valid|success)(_|$)`)
)

// Words for: there is no alarm, and what else is none. Each make has its own ones for the opposite.
const (
	calmWords    = `-*|none|no?|keine?|(no|keine?)[ _-]?(alarm|fault|error|leak|smoke|fehler|st.e?rung)s?|not[ _-]?detected|dry|clear(ed)?|ok|success|normal|inactive|off|false|([aef]|0x)?0+`
	noAlarmWords = `(?i)^ *(` + calmWords + `|null|n/a|unknown|unavailable) *$`
)

var calm, noAlarm = lazy(`(?i)^(` + calmWords + `)$`), lazy(noAlarmWords)

// noAlarms are lists that have none.
var noAlarms = []string{"", emptyList, "[ ]", "null"}

const emptyList = "[]"

// alarmsInWords reports a text that has said that there is no alarm, or a list of alarms.
func (c *col) alarmsInWords() bool {
	return c.Type == "STRING" && !c.topic && (alarmName.MatchString(c.Name) || alarmText.MatchString(c.Name)) && (c.text && ofFaults.MatchString(c.From) || slices.ContainsFunc(c.v.distinct, calm.MatchString))
}

// tellsFaults reports a member that is the same for all parts of a device only while all is well.
func (c *col) tellsFaults() bool {
	return ofAlarm.MatchString(strings.TrimSuffix(c.Name, "_code")) || alarmName.MatchString(c.Name) || alarmText.MatchString(c.Name)
}

var ofWater = lazy(`leak|flood|(^|_)water(_|$)`)

// saysDry reports the state of a sensor for leaks, where only its topic says what it is for. Soil and weather may be dry, too.
func (s *stream) saysDry(c *col) bool {
	named := ofWater.MatchString(c.Name) || ofWater.MatchString(s.name)
	return named && !c.topic && slices.ContainsFunc(c.v.distinct, func(v string) bool { return strings.EqualFold(v, "dry") })
}

func (s *stream) isAlarm(c *col) bool {
	sure, raised := s.alarms()
	return slices.Contains(sure, c) || slices.Contains(raised, c)
}

// findRaised marks the texts that had an alarm already.
func (s *stream) findRaised(e *evidence) {
	for i := range s.columns {
		c := &s.columns[i]
		c.raised = (c.alarmsInWords() || s.saysDry(c)) && slices.ContainsFunc(e.texts[i], func(text string) bool { return !noAlarm.MatchString(text) && !slices.Contains(noAlarms, text) })
	}
}

// mustBeEnded are alarms for which a wrong "over" is worse than none.
var mustBeEnded = lazy(`leak|flood|water|smoke|gas|fire|monoxide|sos|panic|emergency|stop`)

// findAlong marks the alarms that came with each main value. After an update, a device may say one only while it is on.
func (s *stream) findAlong(e *evidence) {
	main := s.mainPlace()
	if main < 0 || ofEveryDevice.MatchString(s.columns[main].Name) || len(s.tables) != 1 || s.pause == 0 || s.sendsChanges() {
		return
	}
	sure, raised := s.alarms()
	for i := range s.columns {
		c := &s.columns[i]
		c.along = i != main && c.When == nil && !mustBeEnded.MatchString(c.Name) && !s.saysDry(c) && (slices.Contains(sure, c) || slices.Contains(raised, c))
		for row := 0; c.along && row < len(e.codes[main]); row++ {
			c.along = e.codes[main][row] == 0 || e.codes[i][row] != 0
		}
		if i != main && c.When == nil && (s.isAlarm(c) && c.v.onlyYes() || saysFault(c.Name, c.v)) && s.comesWhileOn(e, i, main) {
			c.along, c.onlyOn = true, true
		}
	}
}

func (s *values) onlyYes() bool {
	return len(s.distinct) == 1 && (plainValue(s.first()) == "true" || plainValue(s.first()) == "1")
}

// comesWhileOn reports an alarm that some readings lack, and that a device says again with its next one, or as an element of a list.
func (s *stream) comesWhileOn(e *evidence, alarm, main int) bool {
	lacks, again := false, false
	for _, rows := range e.inOrder(s.keyPlaces(), main) {
		for i, row := range rows {
			lacks = lacks || e.codes[alarm][row] == 0
			again = again || i > 0 && e.codes[alarm][row] != 0 && e.codes[alarm][rows[i-1]] != 0
		}
	}
	return lacks && (again || s.tables[0].rows != "" && e.leaves(alarm, e.by(s.keyPlaces())))
}

// hasNoFaultYet reports a member for faults that each message has, and that was null or 0 in all.
func (s *stream) hasNoFaultYet(c *col) bool {
	if c.Type == "DOUBLE" {
		return c.isErrorNumber() && len(c.v.distinct) == 1 && c.v.first() == "0"
	}
	return c.v.nulls > 0 && c.v.n == c.v.nulls && !c.text && (alarmName.MatchString(c.Name) || alarmText.MatchString(c.Name)) && s.isCleared(c)
}

// isErrorNumber reports a code that may be below 0. Of other alarms, -1 may mean that nobody knows.
func (c *col) isErrorNumber() bool { return c.Name == "error" || c.Name == "err" }

// alarms are such columns. One that was on already may mean that the device is armed, so its rule waits for a person.
func (s *stream) alarms() (sure, raised []*col) {
	if s.isCommand() || s.hasSettings() {
		return nil, nil
	}
	for i := range s.columns {
		c := &s.columns[i]
		named := alarmName.MatchString(c.Name) || c.Type == "BOOLEAN" && (ofSomeAlarm.MatchString(c.Name) || s.isAmongAlarms(c))
		bit := c.Type == "DOUBLE" && c.v.whole && c.v.lo >= 0 && c.v.hi <= 1
		switch {
		case c.key, aboutAlarm.MatchString(c.Name), !templateName.MatchString(c.Name), errorName.MatchString(c.Name) && s.heeds(c):
		case c.onlyOn && c.Type == "STRING" && machineState.MatchString(c.Name): // it has the rule of states
		case c.onlyOn && c.Name != "alarm", s.hasNoFaultYet(c):
			sure = append(sure, c)
		case !c.alarmsInWords() && !s.saysDry(c) && (!named || len(c.v.distinct) == 0 || c.Type != "BOOLEAN" && !bit):
		case c.raised, (mayBeArmed.MatchString(c.Name) || s.isAmongAlarms(c)) && slices.ContainsFunc(c.v.distinct, func(v string) bool { return plainValue(v) == "true" || plainValue(v) == "1" }):
			raised = append(raised, c)
		default:
			sure = append(sure, c)
		}
	}
	return sure, raised
}

// amongAlarms are topics and paths of one of several: heat/alarm/FireRisk, $.alarms.filter_dirty.
var amongAlarms = lazy(`(?i)[/.](alarms?|faults)[/.]\w+$`)

func (s *stream) isAmongAlarms(c *col) bool {
	if c.From != "$" {
		return amongAlarms.MatchString(c.From)
	}
	return !stateName.MatchString(c.Name) && !linkName.MatchString(c.Name) && slices.ContainsFunc(s.tables, func(t *table) bool { return t.hasColumn(c.Name) && amongAlarms.MatchString(pattern(t.levels)) })
}

// alarmRules writes a rule for each, so that one alarm hides no other. They read the newest values: a device may say it only once.
func (s *stream) alarmRules(b *strings.Builder, taken map[string]int) {
	write := func(list []*col, off bool, comment string) {
		for i, c := range list {
			if i == 0 {
				fmt.Fprintf(b, "\n      # %s\n", comment)
			}
			on, summary := sql.QuoteName(c.Name), s.label()+" reports "+snake(c.Name)
			switch c.Type {
			case "STRING":
				if c.text {
					on = fmt.Sprintf("coalesce(%s, '') NOT IN (%s)", on, joined(noAlarms, sql.QuoteString))
				} else {
					on = fmt.Sprintf("coalesce(%s, '') NOT RLIKE '%s'", on, noAlarmWords)
				}
				summary += ": {{ $labels." + c.Name + " }}"
			case "DOUBLE":
				if c.isErrorNumber() {
					on = "abs(" + on + ")"
				}
				on += " >= 1"
			}
			if c.along && c.Type != "STRING" {
				on = "if(" + on + ", true, false)" // NULL would end nothing, and coalesce would take a column that has become a text
			}
			s.rule(b, off, "alert: "+s.alertName(c, "On", taken), "from: "+quoteIf(sql.QuoteName(s.name+nowTable)), "expr: "+quote(on), s.by(),
				"annotations: {summary: "+quote(summary)+"}")
		}
	}
	sure, raised := s.alarms()
	write(sure, false, "The device itself reports an alarm.")
	write(raised, true, "This was on while discover listened. If it is an alarm, take the # away:")
}

// raisedAlarms names those whose rules wait.
func (s *stream) raisedAlarms(_ *evidence) []Finding {
	_, raised := s.alarms()
	if raised == nil {
		return nil
	}
	return oneFinding("%s: a device reports %s already. If that is an alarm, take the # away from its rule", s.name, clean(joined(raised, func(c *col) string { return c.Name }), maxNamed))
}

// isWill reports a topic with yes while its device is there.
func (c col) isWill() bool { return c.Type == "BOOLEAN" && c.From == "$" && c.Name == "online" }

// willRule proposes an alert for a last will. It waits for a person: a device that sleeps is offline, too.
func (s *stream) willRule(b *strings.Builder, taken map[string]int) {
	first := true
	for i := range s.columns {
		c := &s.columns[i]
		if will := c.isWill() || c.Type == "STRING" && c.saysOnline() && opposites("online", c.v.first()); !will || !first && c.When == nil {
			continue
		}
		alert, who, away := camel(snake(s.name))+"Offline", s.label(), "coalesce("+sql.QuoteName(c.Name)+" ILIKE 'offline', false)" // the next reading may empty it
		if first = false; c.isWill() {
			away = "NOT online"
		} else if c.When != nil { // of one part
			alert, who = s.alertName(c, "Offline", taken), who+": "+snake(c.Name)
		}
		b.WriteString("\n      # A device says for five minutes that it is offline. If yours do not sleep, take the # away:\n")
		s.rule(b, true, "alert: "+alert, "from: "+quoteIf(sql.QuoteName(s.name+nowTable)), "expr: "+quote(away), s.by(), "for: 5m",
			"annotations: {summary: "+quote(who+" is offline")+"}")
	}
}
