package alerts

import (
	"cmp"
	"fmt"
	"math"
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

// A battery value whose maximum is in this range is a percentage, not a voltage.
const minBatteryPercent, maxBatteryPercent = 30, 100

// RulesYAML writes the alert rules.
func RulesYAML(group string, streams []*model.Stream) string {
	var b strings.Builder
	b.WriteString("# Alert rules. `from` names the stream or table that a rule reads, and `by` the columns that " +
		"identify a device. Reference: docs/alerts.md, \"Rules\"\ngroups:\n  - name: " + prose.QuoteIf(group) +
		"\n    rules:\n")

	taken := map[string]int{} // alert names in use
	for _, s := range streams {
		if s.UserSilence > 0 || (!s.HasBirths() && !s.Extends()) {
			writeSilenceRules(withoutClasses(s), &b)
		}

		// A Sparkplug device sends nothing while nothing changes, so it gets an offline alert instead.
		if s.HasBirths() {
			writeOfflineRule(s, &b)
			writeNullMetricRules(s, &b, taken)
		} else if s.Extends() {
			writeNullMetricRules(s, &b, taken)
			writeAddedMissingRules(s, &b, taken)
		} else {
			writeMissingRules(s, &b, taken)
			writeLastWillRule(s, &b, taken)
		}

		writeAlarmRules(s, &b, taken)
		writeFaultRules(s, &b, taken)
		writeChangeRules(s, &b)
		writeLimitRules(s, &b, taken)
	}

	return b.String()
}

func byClause(s *model.Stream) string {
	keys := s.Keys()
	if len(keys) == 0 {
		return ""
	}
	return "by: [" + prose.Join(keys, func(k string) string { return prose.QuoteIf(sql.QuoteName(k)) }) + "]"
}

// maxRuleColumns is the largest number of columns that one rule tests.
const maxRuleColumns = 12

// writeRule writes a rule. A disabled rule takes one line, so that removing one # enables it.
func writeRule(s *model.Stream, b *strings.Builder, disabled bool, lines ...string) {
	if s.Late > 0 {
		lines = slices.Insert(lines, 2,
			fmt.Sprintf(`time: "least(now(), time + INTERVAL %d MINUTES)"`, int(s.CountsFor().Minutes())))
	}
	lines = slices.DeleteFunc(lines, func(l string) bool { return l == "" })
	if disabled {
		b.WriteString("      #- {" + strings.Join(lines, ", ") + "}\n")
		return
	}
	b.WriteString("      - " + strings.Join(lines, "\n        ") + "\n")
}

// areSettings reports whether a stream holds settings that were sent only once.
func areSettings(s *model.Stream) bool { return s.LongestGap == 0 && traits.HasSettings(s) }

// writeMissingRules writes alerts for values that stop while their device still sends. It covers watched values, and
// pivoted ones because each may be a device.
func writeMissingRules(s *model.Stream, b *strings.Builder, taken map[string]int) {
	for i := range s.Columns {
		if c := &s.Columns[i]; c.Watched || c.Timeout > 0 || c.Clock.Column != "" {
			writeMissingRule(s, b, c, traits.AlertName(s, c, "Gone", taken))
		}
	}
}

// writeAddedMissingRules does the same for periodic measurements that were added to a device. Their stream does not
// see the device's other messages.
func writeAddedMissingRules(s *model.Stream, b *strings.Builder, taken map[string]int) {
	for i := range s.Columns {
		c := &s.Columns[i]
		// Only probes qualify, because a value such as a current may be sent only during a defrost.
		probe := c.IsPivotValue || traits.IsTemperature(s, c) || vocab.OwnProbe.MatchString(c.Name)
		measured := probe && c.IsMeasurement() && !c.IsSetting()
		if s.SendsChanges() || !c.Periodic || !measured {
			continue
		}

		after := max(Silence(s), c.Timeout)
		fmt.Fprintf(b, "\n      # Fires when column `%s` is no longer reported.\n", vocab.Snake(c.Name))
		writeRule(s, b, false, "alert: "+traits.AlertName(s, c, "Gone", taken), "from: "+prose.Quote(readingsWith(s, c)),
			byClause(s), "absent_for: "+prose.ShortDuration(after),
			"annotations: {summary: "+
				prose.Quote(fmt.Sprintf("%s: no %s for %s", deviceLabel(s), vocab.Snake(c.Name),
					prose.Duration(after)))+"}")
	}
}

// readingsWith returns a subquery for the readings in which c is present.
func readingsWith(s *model.Stream, c *model.Column) string {
	return fmt.Sprintf("(SELECT * FROM %s WHERE %s)", sql.QuoteName(s.Name), traits.PresentSQL(s, c))
}

// needsMissingRule reports whether the absence of c can be detected and indicates a fault.
func needsMissingRule(s *model.Stream, c *model.Column) bool {
	if traits.IsCommand(s) || areSettings(s) || s.Occasional {
		return false
	}
	if (s.Drafts[0].Keyless != "" && !traits.InEachMessage(s, c.Name)) || !traits.WithOwnTime(s)[c.Name] {
		return false
	}

	onlyValue := c.From == "$" && len(s.Columns) < 2+len(s.Keys())
	if onlyValue && c.ValidWhen == "" && c.Stats.Sentinel == 0 { // the silence rule covers it
		return false
	}
	if s.LongestGap > 0 && !c.IsMeasurement() && onlyRetained(s, c) { // a static property, sent once
		return false
	}

	// Alarms and event flags may be sent only on change.
	eventFlag := OnlyYes(c.Stats) && !c.IsMeasurement() && !traits.InEachMessage(s, c.Name)
	return c.Periodic || (!isAlarm(s, c) && !eventFlag)
}

// pausesWhileIdle reports whether c may be absent while the state column says that the machine is idle.
func pausesWhileIdle(s *model.Stream, c, state *model.Column) bool {
	// At a charger, soc belongs to the vehicle.
	machineValue := vocab.MachineTerm.MatchString(c.Name) || vocab.LastPart(c.Name) == "soc"
	workingPressure := c.Name == "pressure" && hasColumn(s, vocab.ComesToRest)
	return machineValue || workingPressure || slices.ContainsFunc(state.Stats.Distinct, programState.MatchString)
}

func writeMissingRule(s *model.Stream, b *strings.Builder, c *model.Column, alert string) {
	if !needsMissingRule(s, c) {
		return
	}

	after := Silence(s)
	periodic := hasInterval(s) && !s.Sleeps && !s.EventDriven
	// This alert fires only while the device sends, so it needs no allowance for rest periods.
	if s.Rests && s.UserSilence <= 0 {
		after = time.Hour
	} else if s.UserSilence > 0 && periodic {
		after = min(after, timeoutFor(s.LongestGap))
	}

	// After an outage, a device may send other values first.
	wait := "for: " + prose.ShortDuration(min(2*s.LongestGap, 10*time.Minute).Truncate(time.Minute)+time.Minute)

	if len(s.Drafts) > 1 || !traits.InEachMessage(s, c.Name) {
		after = max(after, cmp.Or(c.Timeout, time.Hour)) // an hour if the interval is unknown
	}
	after = max(after, clockTimeout(c.Clock))
	if _, oldest := traits.HeardBeside(s, c); oldest > payload.OneMoment {
		after = max(after, timeoutForAge(oldest))
	}

	_, moves, _ := traits.Coordinate(c)
	if moves {
		wait = "for: " + prose.ShortDuration(gpsFixGrace)
	}

	expr := fmt.Sprintf("time - %s > INTERVAL %d MINUTES", sql.QuoteName(c.Name+traits.OwnTime), int(after.Minutes()))
	if _, on := findFlag(s, vocab.RunningFlag); on != "" && (moves || vocab.MachineTerm.MatchString(c.Name)) {
		expr += " AND " + on
	} else if at := slices.IndexFunc(s.Columns, showsRunning); at >= 0 && pausesWhileIdle(s, c, &s.Columns[at]) {
		expr += fmt.Sprintf(" AND coalesce(%s NOT RLIKE %s, true)", sql.QuoteName(s.Columns[at].Name), stoppedStatesSQL)
	}

	// On a separate topic, 0 may be sent only once.
	restsAtZero := c.Type == "DOUBLE" && vocab.ComesToRest.MatchString(c.Name)
	if len(s.Drafts) > 1 && !s.Sleeps && restsAtZero {
		expr += fmt.Sprintf(" AND coalesce(%s <> 0, true)", sql.QuoteName(c.Name))
	}

	if moves {
		after += gpsFixGrace
	}

	fmt.Fprintf(b, "\n      # Fires when column `%s` is no longer reported, while the device still sends.\n",
		vocab.Snake(c.Name))
	writeRule(s, b, false, "alert: "+alert, "from: "+prose.QuoteIf(sql.QuoteName(s.Name+model.NowTable)),
		"expr: "+prose.Quote(expr), byClause(s), wait,
		"annotations: {summary: "+
			prose.Quote(fmt.Sprintf("%s: no value for %s in %s, although the device sends other data",
				deviceLabel(s), vocab.Snake(traits.QuantityName(s, c)), prose.Duration(after)))+"}")
}

const stoppedStatesSQL = `'(?i)^(stand.?by|idle|off|stop(ped)?|available|finish(ed)?|done|completed?)$'`

// programSteps matches the steps of a machine that may measure nothing between its programs.
const programSteps = `(wash|rins|spinn|bak|cook|brew|print)ing`

var (
	runningState = vocab.Compile(`(?i)^(run(ning)?|charging|pumping|irrigating|` + programSteps + `)$`)
	programState = vocab.Compile(`(?i)` + programSteps)
)

// showsRunning reports whether c is a state column that has shown its machine running.
func showsRunning(c model.Column) bool {
	state := c.Type == "STRING" && !c.Key && vocab.MachineState.MatchString(c.Name)
	return state && slices.ContainsFunc(c.Stats.Distinct, runningState.MatchString)
}

// onlyRetained reports whether c came only in retained messages.
func onlyRetained(s *model.Stream, c *model.Column) bool {
	return c.From != "" && !slices.ContainsFunc(s.Drafts, func(t *model.Draft) bool {
		return t.HasColumn(c.Name) && slices.ContainsFunc(t.Samples, func(m payload.Sample) bool { return !m.Retained })
	})
}

// writeLimitRules proposes a limit for the main value of each kind of device, and for the same measurement of other
// parts.
func writeLimitRules(s *model.Stream, b *strings.Builder, taken map[string]int) {
	main := s.MainValue()
	for _, c := range s.Measurements() {
		primary := c == main || (c.IsMain && c.IsMeasurement())
		if (primary || measuresSameAs(s, c, main)) && !isAlarm(s, c) {
			writeLimitRule(s, b, c, taken)
		}
	}
}

// measuresSameAs reports whether c and main are the same quantity, pivoted from one column.
func measuresSameAs(s *model.Stream, c, main *model.Column) bool {
	siblings := main != nil && c.PivotOf != nil && c.PivotOf == main.PivotOf
	if !siblings || c.Type != main.Type {
		return false
	}
	return vocab.NamesQuantity(c.PivotOf.Name) || (traits.IsTemperature(s, c) && traits.IsTemperature(s, main))
}

func writeLimitRule(s *model.Stream, b *strings.Builder, c *model.Column, taken map[string]int) {
	from := sql.QuoteName(s.Name)
	value := traits.ValidNumberSQL(c)
	// Notifications show the limit, title and unit only for a plain column.
	if c.Type != "STRING" && value != sql.QuoteName(c.Name) {
		from = readingsWith(s, c)
		value = sql.QuoteName(c.Name)
	}

	if vocab.BatteryCharge.MatchString(c.Name) && c.Stats.Max <= maxBatteryPercent && c.Stats.Max > minBatteryPercent {
		fmt.Fprintf(b, "\n      # Disabled example. Uncomment it to alert when `%s` is below 20 for ten minutes.\n",
			vocab.Snake(c.Name))
		writeRule(s, b, true, "alert: "+traits.AlertName(s, c, "Low", taken), "from: "+prose.QuoteIf(from),
			"expr: "+prose.Quote(value+" < 20"), byClause(s), "for: 10m",
			"annotations: {summary: "+prose.Quote(fmt.Sprintf("%s: %s is low", deviceLabel(s),
				vocab.Snake(c.Name)))+"}")
		return
	}

	high := model.SuggestedLimit(c.Stats.Min, c.Stats.Max)
	if math.IsInf(high, 0) || math.IsNaN(high) {
		return
	}

	fmt.Fprintf(b, "\n      # Disabled example. To alert when `%s` is too high for ten minutes, set your threshold "+
		"in expr and uncomment the rule. The highest value seen was %s.\n", vocab.Snake(c.Name),
		prose.Number(c.Stats.Max))
	writeRule(s, b, true, "alert: "+traits.AlertName(s, c, "High", taken), "from: "+prose.QuoteIf(from),
		"expr: "+prose.Quote(value+" > "+prose.Number(high)), "value: "+prose.QuoteIf(value), byClause(s), "for: 10m",
		"annotations: {summary: "+
			prose.Quote(strings.TrimSpace(fmt.Sprintf("%s: %s is {{ $value }} %s",
				deviceLabel(s), vocab.Snake(c.Name), prose.Clean(c.DisplayUnit, 20))))+"}")
}

func clockTimeout(c model.ValueClock) time.Duration {
	if c.Column == "" {
		return 0
	}
	return timeoutForAge(c.Oldest)
}

// timeoutForAge is at least two hours, because the observed age may be a small part of the interval.
func timeoutForAge(oldest time.Duration) time.Duration { return max(2*time.Hour, timeoutFor(oldest)) }

// writeOfflineRule writes the alert for Sparkplug nodes and devices that are reported offline.
func writeOfflineRule(s *model.Stream, b *strings.Builder) {
	b.WriteString("\n      # Fires when a Sparkplug node or device has shut down or lost its connection.\n")
	writeRule(s, b, false, "alert: "+prose.Camel(vocab.Snake(s.Name))+"Offline", "from: "+prose.QuoteIf(s.Name),
		"expr: "+prose.Quote("NOT online"), byClause(s),
		"annotations: {summary: "+prose.Quote(deviceLabel(s)+" is offline")+"}")
}

// writeNullMetricRules writes the alerts for metrics that a device reports as having no value.
func writeNullMetricRules(s *model.Stream, b *strings.Builder, taken map[string]int) {
	for i := range s.Columns {
		c := &s.Columns[i]
		if !s.SendsChanges() || !s.SaysGone(c) {
			continue
		}
		fmt.Fprintf(b, "\n      # Fires when the device reports that column `%s` has no value.\n", vocab.Snake(c.Name))
		writeRule(s, b, false, "alert: "+traits.AlertName(s, c, "Gone", taken),
			"from: "+prose.QuoteIf(sql.QuoteName(s.Name+model.NowTable)),
			"expr: "+prose.Quote(sql.QuoteName(c.Name+model.GoneColumn)), byClause(s), "for: 1m",
			"annotations: {summary: "+prose.Quote(fmt.Sprintf("%s: %s has no value", deviceLabel(s),
				vocab.Snake(c.Name)))+"}")
	}
}
