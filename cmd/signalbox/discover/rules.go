package discover

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
	"unicode"

	"signalbox/engine/sql"
)

// rulesFor writes the alert rules.
func rulesFor(group string, streams []*stream) string {
	var b strings.Builder
	b.WriteString("# Alerts. A rule looks at the readings of a stream, for each device (by). All keys: docs/alerts.md, \"Rules\"\ngroups:\n  - name: " + quoteIf(group) + "\n    rules:\n")
	taken := map[string]int{} // names of alerts
	for _, s := range streams {
		if s.saidSilence > 0 || !s.births() && !s.extends() {
			s.withoutClasses().silent(&b)
		}
		if s.births() { // and sends nothing while nothing changes
			s.offline(&b)
			s.emptiedRule(&b, taken)
		} else if s.extends() {
			s.emptiedRule(&b, taken)
			s.addedGone(&b, taken)
		} else {
			s.gone(&b, taken)
			s.willRule(&b, taken)
		}
		s.alarmRules(&b, taken)
		s.faultRules(&b, taken)
		s.changed(&b)
		s.limits(&b, taken)
	}
	return b.String()
}

func (s *stream) by() string {
	keys := s.keys()
	if len(keys) == 0 {
		return ""
	}
	return "by: [" + joined(keys, func(k string) string { return quoteIf(sql.QuoteName(k)) }) + "]"
}

// maxInRule is how many columns one rule looks at.
const maxInRule = 12

// rule writes a rule. One that waits for somebody's limit is a single line, so that a single # has to go.
func (s *stream) rule(b *strings.Builder, off bool, lines ...string) {
	if s.late > 0 {
		lines = slices.Insert(lines, 2, fmt.Sprintf(`time: "least(now(), time + INTERVAL %d MINUTES)"`, int(s.countsFor().Minutes())))
	}
	lines = slices.DeleteFunc(lines, func(l string) bool { return l == "" })
	if off {
		b.WriteString("      #- {" + strings.Join(lines, ", ") + "}\n")
		return
	}
	b.WriteString("      - " + strings.Join(lines, "\n        ") + "\n")
}

var ofFaults = lazy(`(?i)(errors|alarms|alerts|faults|warnings|dtcs?)\W*$`)

// isCommand reports a stream of what is sent to devices.
func (s *stream) isCommand() bool {
	return !slices.ContainsFunc(s.tables, func(t *table) bool { return !toDevice.MatchString(t.levels[len(t.levels)-1].text) })
}

// areSettings reports such messages if they came once.
func (s *stream) areSettings() bool { return s.pause == 0 && s.hasSettings() }

func (s *stream) hasSettings() bool {
	return !slices.ContainsFunc(s.tables, func(t *table) bool { return !t.isSetting() })
}

var (
	toDevice   = lazy(`(?i)^(set|cmd|commands?)$`)
	ofSettings = lazy(`(?i)^(settings?|config(uration)?|cfg)$`)
)

// saysOnline reports a column that says whether a device is there.
func (c *col) saysOnline() bool {
	return !c.key && len(c.v.distinct) > 0 && !slices.ContainsFunc(c.v.distinct, func(v string) bool { return !opposites("online", v) && !opposites("connected", v) })
}

// gone writes the alerts for sensors that stop while their device still sends: for those that are missed, and for each that comes under its
// own name, since that may as well be a device.
func (s *stream) gone(b *strings.Builder, taken map[string]int) {
	for i := range s.columns {
		if c := &s.columns[i]; c.missed || c.stops > 0 || c.clock.column != "" {
			s.goneRule(b, c, s.alertName(c, "Gone", taken))
		}
	}
}

// addedGone does the same for measurements that were added to a device and have a pace. Their stream does not see what else it sends.
func (s *stream) addedGone(b *strings.Builder, taken map[string]int) {
	for i := range s.columns {
		c := &s.columns[i]
		probe := c.own || s.isTemperature(c) || ownProbe.MatchString(c.Name) // a current may come only during a defrost
		if s.sendsChanges() || !probe || !c.paced || !c.isMeasured() || c.isSetting() {
			continue
		}
		after := max(s.silence(), c.stops)
		fmt.Fprintf(b, "\n      # %s is not measured any more.\n", snake(c.Name))
		s.rule(b, false, "alert: "+s.alertName(c, "Gone", taken), "from: "+quote(s.readingsWith(c)), s.by(), "absent_for: "+brief(after),
			"annotations: {summary: "+quote(fmt.Sprintf("%s: no %s for %s", s.label(), snake(c.Name), spell(after)))+"}")
	}
}

// readingsWith is the from of a rule that sees only readings in which something was measured.
func (s *stream) readingsWith(c *col) string {
	return fmt.Sprintf("(SELECT * FROM %s WHERE %s)", sql.QuoteName(s.name), s.measured(c))
}

// alertName is that of a rule about one column.
func (s *stream) alertName(c *col, what string, taken map[string]int) string {
	alert := camel(snake(s.name)+"_"+snake(c.Name)) + what
	if taken[alert]++; taken[alert] > 1 { // v1_1 and v11
		alert += fmt.Sprint(taken[alert])
	}
	return alert
}

func (s *stream) goneRule(b *strings.Builder, c *col, alert string) {
	if s.isCommand() || s.areSettings() || s.occasional || s.tables[0].keyless != "" && !s.inEachMessage(c.Name) || !s.withOwnTime()[c.Name] || c.From == "$" && len(s.columns) < 2+len(s.keys()) && c.when == "" && c.v.wrong == 0 {
		return
	}
	if s.pause > 0 && !c.isMeasured() && s.onlyRetained(c) { // a fact of its make, said once
		return
	}
	if (s.isAlarm(c) || c.v.onlyYes() && !c.isMeasured() && !s.inEachMessage(c.Name)) && !c.paced { // it may be said only when it changes
		return
	}
	after := s.silence()
	if s.rests && s.saidSilence <= 0 { // this alert needs a device that sends
		after = time.Hour
	} else if s.saidSilence > 0 && s.hasPace() && !s.sleeps && !s.events {
		after = min(after, afterPauses(s.pause))
	}
	wait := "for: " + brief(min(2*s.pause, 10*time.Minute).Truncate(time.Minute)+time.Minute) // a device that is back may say something else first
	if len(s.tables) > 1 || !s.inEachMessage(c.Name) {
		after = max(after, cmp.Or(c.stops, time.Hour)) // if it is not known how often it comes
	}
	after = max(after, c.clock.missedAfter())
	if _, oldest := s.heardBeside(c); oldest > oneMoment {
		after = max(after, afterAge(oldest))
	}
	_, moves, _ := c.coordinate()
	if moves {
		wait = "for: " + brief(withoutFix)
	}
	expr := fmt.Sprintf("time - %s > INTERVAL %d MINUTES", sql.QuoteName(c.Name+ownTime), int(after.Minutes()))
	if _, on := s.switchCalled(runs); on != "" && (moves || ofMachine.MatchString(c.Name)) {
		expr += " AND " + on
	} else if at := slices.IndexFunc(s.columns, col.isWorking); at >= 0 && (ofMachine.MatchString(c.Name) || lastPart(c.Name) == "soc" || c.Name == "pressure" && s.hasName(comesToRest) || slices.ContainsFunc(s.columns[at].v.distinct, inProgram.MatchString)) { // of the vehicle at a charger
		expr += fmt.Sprintf(" AND coalesce(%s NOT RLIKE %s, true)", sql.QuoteName(s.columns[at].Name), atRest)
	}
	if len(s.tables) > 1 && !s.sleeps && c.Type == "DOUBLE" && comesToRest.MatchString(c.Name) { // on a topic of its own, its 0 may be said once
		expr += fmt.Sprintf(" AND coalesce(%s <> 0, true)", sql.QuoteName(c.Name))
	}
	if moves {
		after += withoutFix
	}
	fmt.Fprintf(b, "\n      # %s is not measured any more, while the device still sends.\n", snake(c.Name))
	s.rule(b, false, "alert: "+alert, "from: "+quoteIf(sql.QuoteName(s.name+nowTable)),
		"expr: "+quote(expr), s.by(), wait,
		"annotations: {summary: "+quote(fmt.Sprintf("%s: no %s for %s, although the device sends", s.label(), snake(s.what(c)), spell(after)))+"}")
}

// What is measured at a machine may stay away while it does not run.
var (
	runs        = lazy(`(^|_)(ignition(_on|_state|_status)?|ign|running|(engine|motor|pump)_on)$`)
	ofMachine   = lazy(`coolant|engine|motor|oil|exhaust|rpm|speed|fuel($|[^l]|lev)|flow|current|power`)
	comesToRest = lazy(`(^|_)(flow(_rate)?|power|current|speed|rpm)$`)
)

const atRest = `'(?i)^(stand.?by|idle|off|stop(ped)?|available|finish(ed)?|done|completed?)$'`

// programSteps are those of a machine that may measure nothing between its programs.
const programSteps = `(wash|rins|spinn|bak|cook|brew|print)ing`

var atWork, inProgram = lazy(`(?i)^(run(ning)?|charging|pumping|irrigating|` + programSteps + `)$`), lazy(`(?i)` + programSteps)

// isWorking reports a state that has said in a word that its machine runs.
func (c col) isWorking() bool {
	return c.Type == "STRING" && !c.key && machineState.MatchString(c.Name) && slices.ContainsFunc(c.v.distinct, atWork.MatchString)
}

// onlyRetained reports a value of which there is nothing but what the broker had kept.
func (s *stream) onlyRetained(c *col) bool {
	return c.From != "" && !slices.ContainsFunc(s.tables, func(t *table) bool {
		return t.hasColumn(c.Name) && slices.ContainsFunc(t.samples, func(m sample) bool { return !m.Retained })
	})
}

// inEachMessage reports a value that every message of its topics has, or would have with a fix.
func (s *stream) inEachMessage(name string) bool {
	for _, t := range s.tables {
		for _, c := range t.columns {
			if c.Name == name && t.form.packed != nmea && c.v.n-c.v.nulls-c.v.unknown < len(t.samples) {
				return false
			}
		}
	}
	return true
}

// charge are percents that cannot be too high.
var charge = lazy(`(^|_)(soc|battery(_level|_pct|_percent(age)?)?)$`)

// limits proposes one for the main value of each kind of device, and for the same measurement of each other part.
func (s *stream) limits(b *strings.Builder, taken map[string]int) {
	main := s.main()
	for _, c := range s.measures() {
		same := main != nil && c.long != nil && c.long == main.long && c.Type == main.Type && (saysWhat(c.long.Name) || s.isTemperature(c) && s.isTemperature(main))
		if (c == main || same || c.leads && c.isMeasured()) && !s.isAlarm(c) {
			s.tooHigh(b, c, taken)
		}
	}
}

func (s *stream) tooHigh(b *strings.Builder, c *col, taken map[string]int) {
	from, value := sql.QuoteName(s.name), c.number()
	if c.Type != "STRING" && value != sql.QuoteName(c.Name) { // of a plain column, messages tell the limit, the title and the unit
		from, value = s.readingsWith(c), sql.QuoteName(c.Name)
	}
	if charge.MatchString(c.Name) && c.v.hi <= 100 && c.v.hi > 30 {
		fmt.Fprintf(b, "\n      # %s is below 20. Take the # away:\n", snake(c.Name))
		s.rule(b, true, "alert: "+s.alertName(c, "Low", taken), "from: "+quoteIf(from), "expr: "+quote(value+" < 20"), s.by(), "for: 10m",
			"annotations: {summary: "+quote(fmt.Sprintf("%s: %s is low", s.label(), snake(c.Name)))+"}")
		return
	}
	high := limit(c.v.lo, c.v.hi)
	if math.IsInf(high, 0) || math.IsNaN(high) {
		return
	}
	fmt.Fprintf(b, "\n      # %s is too high for ten minutes. So far the highest was %s. Set your limit, and take the # away:\n", snake(c.Name), short(c.v.hi))
	s.rule(b, true, "alert: "+s.alertName(c, "High", taken), "from: "+quoteIf(from), "expr: "+quote(value+" > "+short(high)), "value: "+quoteIf(value), s.by(), "for: 10m",
		"annotations: {summary: "+quote(strings.TrimSpace(fmt.Sprintf("%s: %s is {{ $value }} %s", s.label(), snake(c.Name), clean(c.unit, 20))))+"}")
}

func spell(d time.Duration) string {
	if d < time.Hour || d%time.Hour != 0 {
		return count(int(d.Minutes()), "minute")
	}
	return count(int(d.Hours()), "hour")
}

func brief(d time.Duration) string {
	if d < time.Hour || d%time.Hour != 0 {
		return fmt.Sprintf("%dm", int(d.Minutes()))
	}
	return fmt.Sprintf("%dh", int(d.Hours()))
}

func camel(s string) string {
	var b strings.Builder
	for part := range strings.SplitSeq(s, "_") {
		r := []rune(part)
		if len(r) > 0 {
			b.WriteString(string(unicode.ToUpper(r[0])) + string(r[1:]))
		}
	}
	return b.String()
}
