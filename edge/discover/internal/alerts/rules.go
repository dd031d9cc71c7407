package alerts

import (
	"cmp"
	"fmt"
	"math"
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

// RulesYAML writes the alert rules.
func RulesYAML(group string, streams []*model.Stream) string {
	var b strings.Builder
	b.WriteString("# Alerts. A rule looks at the readings of a stream, for each device (by). All keys: " +
		"docs/alerts.md, \"Rules\"\ngroups:\n  - name: " + prose.QuoteIf(group) + "\n    rules:\n")
	taken := map[string]int{} // names of alerts
	for _, s := range streams {
		if s.UserSilence > 0 || !s.HasBirths() && !s.Extends() {
			writeSilenceRules(withoutClasses(s), &b)
		}
		if s.HasBirths() { // and sends nothing while nothing changes
			writeOfflineRule(s, &b)
			emptiedRule(s, &b, taken)
		} else if s.Extends() {
			emptiedRule(s, &b, taken)
			addedGone(s, &b, taken)
		} else {
			writeMissingRules(s, &b, taken)
			willRule(s, &b, taken)
		}
		alarmRules(s, &b, taken)
		faultRules(s, &b, taken)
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

// maxInRule is how many columns one rule looks at.
const maxInRule = 12

// writeRule writes a rule. One that waits for somebody's limit is a single line, so that a single # has to go.
func writeRule(s *model.Stream, b *strings.Builder, off bool, lines ...string) {
	if s.Late > 0 {
		lines = slices.Insert(lines, 2,
			fmt.Sprintf(`time: "least(now(), time + INTERVAL %d MINUTES)"`, int(s.CountsFor().Minutes())))
	}
	lines = slices.DeleteFunc(lines, func(l string) bool { return l == "" })
	if off {
		b.WriteString("      #- {" + strings.Join(lines, ", ") + "}\n")
		return
	}
	b.WriteString("      - " + strings.Join(lines, "\n        ") + "\n")
}

// areSettings reports such messages if they came once.
func areSettings(s *model.Stream) bool { return s.LongestGap == 0 && traits.HasSettings(s) }

// writeMissingRules writes the alerts for sensors that stop while their device still sends: for those that are
// missed, and for each that comes under its own name, since that may as well be a device.
func writeMissingRules(s *model.Stream, b *strings.Builder, taken map[string]int) {
	for i := range s.Columns {
		if c := &s.Columns[i]; c.Watched || c.Timeout > 0 || c.Clock.Column != "" {
			goneRule(s, b, c, traits.AlertName(s, c, "Gone", taken))
		}
	}
}

// addedGone does the same for measurements that were added to a device and have a regular interval. Their stream does
// not see what else it sends.
func addedGone(s *model.Stream, b *strings.Builder, taken map[string]int) {
	for i := range s.Columns {
		c := &s.Columns[i]
		// a current may come only during a defrost
		probe := c.IsPivotValue || traits.IsTemperature(s, c) || vocab.OwnProbe.MatchString(c.Name)
		if s.SendsChanges() || !probe || !c.Periodic || !c.IsMeasurement() || c.IsSetting() {
			continue
		}
		after := max(Silence(s), c.Timeout)
		fmt.Fprintf(b, "\n      # %s is not measured any more.\n", vocab.Snake(c.Name))
		writeRule(s, b, false, "alert: "+traits.AlertName(s, c, "Gone", taken), "from: "+prose.Quote(readingsWith(s, c)),
			byClause(s), "absent_for: "+prose.ShortDuration(after),
			"annotations: {summary: "+
				prose.Quote(fmt.Sprintf("%s: no %s for %s", label(s), vocab.Snake(c.Name), prose.Duration(after)))+"}")
	}
}

// readingsWith is the from of a rule that sees only readings in which something was measured.
func readingsWith(s *model.Stream, c *model.Column) string {
	return fmt.Sprintf("(SELECT * FROM %s WHERE %s)", sql.QuoteName(s.Name), traits.PresentSQL(s, c))
}

func goneRule(s *model.Stream, b *strings.Builder, c *model.Column, alert string) {
	if traits.IsCommand(s) || areSettings(s) || s.Occasional ||
		s.Drafts[0].Keyless != "" && !traits.InEachMessage(s, c.Name) || !traits.WithOwnTime(s)[c.Name] ||
		c.From == "$" && len(s.Columns) < 2+len(s.Keys()) && c.ValidWhen == "" && c.Stats.Sentinel == 0 {
		return
	}
	if s.LongestGap > 0 && !c.IsMeasurement() && onlyRetained(s, c) { // a fact of its make, said once
		return
	}
	// it may be said only when it changes
	if (isAlarm(s, c) || OnlyYes(c.Stats) && !c.IsMeasurement() && !traits.InEachMessage(s, c.Name)) && !c.Periodic {
		return
	}
	after := Silence(s)
	if s.Rests && s.UserSilence <= 0 { // this alert needs a device that sends
		after = time.Hour
	} else if s.UserSilence > 0 && hasInterval(s) && !s.Sleeps && !s.EventDriven {
		after = min(after, timeoutFor(s.LongestGap))
	}
	// a device that is back may say something else first
	wait := "for: " + prose.ShortDuration(min(2*s.LongestGap, 10*time.Minute).Truncate(time.Minute)+time.Minute)
	if len(s.Drafts) > 1 || !traits.InEachMessage(s, c.Name) {
		after = max(after, cmp.Or(c.Timeout, time.Hour)) // if it is not known how often it comes
	}
	after = max(after, missedAfter(c.Clock))
	if _, oldest := traits.HeardBeside(s, c); oldest > payload.OneMoment {
		after = max(after, afterAge(oldest))
	}
	_, moves, _ := traits.Coordinate(c)
	if moves {
		wait = "for: " + prose.ShortDuration(withoutFix)
	}
	expr := fmt.Sprintf("time - %s > INTERVAL %d MINUTES", sql.QuoteName(c.Name+traits.OwnTime), int(after.Minutes()))
	if _, on := switchCalled(s, vocab.RunningFlag); on != "" && (moves || vocab.MachineTerm.MatchString(c.Name)) {
		expr += " AND " + on
	} else if at := slices.IndexFunc(s.Columns, isWorking); at >= 0 &&
		(vocab.MachineTerm.MatchString(c.Name) || vocab.LastPart(c.Name) == "soc" ||
			c.Name == "pressure" && hasName(s, vocab.ComesToRest) ||
			slices.ContainsFunc(s.Columns[at].Stats.Distinct, inProgram.MatchString)) { // of the vehicle at a charger
		expr += fmt.Sprintf(" AND coalesce(%s NOT RLIKE %s, true)", sql.QuoteName(s.Columns[at].Name), atRest)
	}
	// on a topic of its own, its 0 may be said once
	if len(s.Drafts) > 1 && !s.Sleeps && c.Type == "DOUBLE" && vocab.ComesToRest.MatchString(c.Name) {
		expr += fmt.Sprintf(" AND coalesce(%s <> 0, true)", sql.QuoteName(c.Name))
	}
	if moves {
		after += withoutFix
	}
	fmt.Fprintf(b, "\n      # %s is not measured any more, while the device still sends.\n", vocab.Snake(c.Name))
	writeRule(s, b, false, "alert: "+alert, "from: "+prose.QuoteIf(sql.QuoteName(s.Name+model.NowTable)),
		"expr: "+prose.Quote(expr), byClause(s), wait,
		"annotations: {summary: "+
			prose.Quote(fmt.Sprintf("%s: no %s for %s, although the device sends",
				label(s), vocab.Snake(traits.QuantityName(s, c)), prose.Duration(after)))+"}")
}

const atRest = `'(?i)^(stand.?by|idle|off|stop(ped)?|available|finish(ed)?|done|completed?)$'`

// programSteps are those of a machine that may measure nothing between its programs.
const programSteps = `(wash|rins|spinn|bak|cook|brew|print)ing`

var atWork, inProgram = vocab.Compile(`(?i)^(run(ning)?|charging|pumping|irrigating|` + programSteps +
	`)$`), vocab.Compile(`(?i)` + programSteps)

// isWorking reports a state that has said in a word that its machine runs.
func isWorking(c model.Column) bool {
	return c.Type == "STRING" && !c.Key && vocab.MachineState.MatchString(c.Name) &&
		slices.ContainsFunc(c.Stats.Distinct, atWork.MatchString)
}

// onlyRetained reports a value of which there is nothing but what the broker had kept.
func onlyRetained(s *model.Stream, c *model.Column) bool {
	return c.From != "" && !slices.ContainsFunc(s.Drafts, func(t *model.Draft) bool {
		return t.HasColumn(c.Name) && slices.ContainsFunc(t.Samples, func(m payload.Sample) bool { return !m.Retained })
	})
}

// writeLimitRules proposes one for the main value of each kind of device, and for the same measurement of each other
// part.
func writeLimitRules(s *model.Stream, b *strings.Builder, taken map[string]int) {
	main := s.MainValue()
	for _, c := range s.Measurements() {
		same := main != nil && c.PivotOf != nil && c.PivotOf == main.PivotOf && c.Type == main.Type &&
			(vocab.NamesQuantity(c.PivotOf.Name) || traits.IsTemperature(s, c) && traits.IsTemperature(s, main))
		if (c == main || same || c.IsMain && c.IsMeasurement()) && !isAlarm(s, c) {
			writeLimitRule(s, b, c, taken)
		}
	}
}

func writeLimitRule(s *model.Stream, b *strings.Builder, c *model.Column, taken map[string]int) {
	from, value := sql.QuoteName(s.Name), traits.ValidNumberSQL(c)
	if c.Type != "STRING" && value != sql.QuoteName(c.Name) { // of a plain column, messages tell the limit, the title and the unit
		from, value = readingsWith(s, c), sql.QuoteName(c.Name)
	}
	if vocab.BatteryCharge.MatchString(c.Name) && c.Stats.Max <= 100 && c.Stats.Max > 30 {
		fmt.Fprintf(b, "\n      # %s is below 20. Take the # away:\n", vocab.Snake(c.Name))
		writeRule(s, b, true, "alert: "+traits.AlertName(s, c, "Low", taken), "from: "+prose.QuoteIf(from),
			"expr: "+prose.Quote(value+" < 20"), byClause(s), "for: 10m",
			"annotations: {summary: "+prose.Quote(fmt.Sprintf("%s: %s is low", label(s), vocab.Snake(c.Name)))+"}")
		return
	}
	high := model.SuggestedLimit(c.Stats.Min, c.Stats.Max)
	if math.IsInf(high, 0) || math.IsNaN(high) {
		return
	}
	fmt.Fprintf(b, "\n      # %s is too high for ten minutes. So far the highest was %s. Set your limit, and "+
		"take the # away:\n", vocab.Snake(c.Name), prose.Number(c.Stats.Max))
	writeRule(s, b, true, "alert: "+traits.AlertName(s, c, "High", taken), "from: "+prose.QuoteIf(from),
		"expr: "+prose.Quote(value+" > "+prose.Number(high)), "value: "+prose.QuoteIf(value), byClause(s), "for: 10m",
		"annotations: {summary: "+
			prose.Quote(strings.TrimSpace(fmt.Sprintf("%s: %s is {{ $value }} %s",
				label(s), vocab.Snake(c.Name), prose.Clean(c.DisplayUnit, 20))))+"}")
}

func missedAfter(c model.ValueClock) time.Duration {
	if c.Column == "" {
		return 0
	}
	return afterAge(c.Oldest)
}

// afterAge is at least two hours: the age that was heard may be a small part of the interval.
func afterAge(oldest time.Duration) time.Duration { return max(2*time.Hour, timeoutFor(oldest)) }

// writeOfflineRule is the alert for nodes and devices that said, or whose broker said, that they go.
func writeOfflineRule(s *model.Stream, b *strings.Builder) {
	b.WriteString("\n      # The node or the device has gone, or lost its connection.\n")
	writeRule(s, b, false, "alert: "+prose.Camel(vocab.Snake(s.Name))+"Offline", "from: "+prose.QuoteIf(s.Name),
		"expr: "+prose.Quote("NOT online"), byClause(s), "annotations: {summary: "+prose.Quote(label(s)+" is offline")+"}")
}

// emptiedRule writes the alerts for values that are gone.
func emptiedRule(s *model.Stream, b *strings.Builder, taken map[string]int) {
	for i := range s.Columns {
		c := &s.Columns[i]
		if !s.SendsChanges() || !s.SaysGone(c) {
			continue
		}
		fmt.Fprintf(b, "\n      # The device says that %s has no value.\n", vocab.Snake(c.Name))
		writeRule(s, b, false, "alert: "+traits.AlertName(s, c, "Gone", taken),
			"from: "+prose.QuoteIf(sql.QuoteName(s.Name+model.NowTable)),
			"expr: "+prose.Quote(sql.QuoteName(c.Name+model.GoneColumn)), byClause(s), "for: 1m",
			"annotations: {summary: "+prose.Quote(fmt.Sprintf("%s: %s has no value", label(s), vocab.Snake(c.Name)))+"}")
	}
}
