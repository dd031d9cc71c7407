package alerts

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/engine/sql"
)

// Some devices report alarms themselves, so their rules need no limit.

// emptyAlarmLists are the spellings of an empty list.
var emptyAlarmLists = []string{"", EmptyList, "[ ]", "null"}

const EmptyList = "[]"

func isAlarm(s *model.Stream, c *model.Column) bool {
	sure, raised := traits.Alarms(s)
	return slices.Contains(sure, c) || slices.Contains(raised, c)
}

// markRaised marks the string columns that reported an alarm during the capture.
func markRaised(s *model.Stream, e *model.Readings) {
	for i := range s.Columns {
		c := &s.Columns[i]
		c.Raised = (traits.AlarmsInWords(c) || traits.SaysDry(s, c)) &&
			slices.ContainsFunc(e.Texts[i], func(text string) bool {
				return !traits.NoAlarm.MatchString(text) && !slices.Contains(emptyAlarmLists, text)
			})
	}
}

// markSentWithMain marks the alarms that came with every main value. After a firmware update, a device may send one
// only while it is active.
func markSentWithMain(s *model.Stream, e *model.Readings) {
	main := s.MainIndex()
	periodic := len(s.Drafts) == 1 && s.LongestGap != 0 && !s.SendsChanges()
	if main < 0 || vocab.PowerSupply.MatchString(s.Columns[main].Name) || !periodic {
		return
	}

	sure, raised := traits.Alarms(s)
	for i := range s.Columns {
		c := &s.Columns[i]
		sibling := i != main && c.When == nil
		mayEndSilently := sibling && !vocab.MustBeEnded.MatchString(c.Name) && !traits.SaysDry(s, c)
		c.SentWithMain = mayEndSilently && (slices.Contains(sure, c) || slices.Contains(raised, c))
		for row := 0; c.SentWithMain && row < len(e.Codes[main]); row++ {
			c.SentWithMain = e.Codes[main][row] == 0 || e.Codes[i][row] != 0
		}

		if !sibling {
			continue
		}

		alwaysActive := (isAlarm(s, c) && OnlyYes(c.Stats)) || SaysFault(c.Name, c.Stats)
		if alwaysActive && isSentWhileActive(s, e, i, main) {
			c.SentWithMain = true
			c.OnlyOn = true
		}
	}
}

// OnlyYes reports whether the only value seen is true or 1.
func OnlyYes(s *payload.Stats) bool {
	return len(s.Distinct) == 1 && (model.PlainValue(s.First()) == "true" || model.PlainValue(s.First()) == "1")
}

// isSentWhileActive reports an alarm that some readings lack, and that repeats in consecutive readings or disappears
// from a list element.
func isSentWhileActive(s *model.Stream, e *model.Readings, alarm, main int) bool {
	lacks := false
	again := false
	for _, rows := range e.RowsByDevice(s.KeyIndexes(), main) {
		for i, row := range rows {
			lacks = lacks || e.Codes[alarm][row] == 0
			repeated := i > 0 && e.Codes[alarm][row] != 0 && e.Codes[alarm][rows[i-1]] != 0
			again = again || repeated
		}
	}

	if !lacks {
		return false
	}
	return again || (s.Drafts[0].Rows != "" && disappears(e, alarm, e.GroupBy(s.KeyIndexes())))
}

// writeAlarmRules writes one rule per alarm, so that none hides another. The rules read the latest values, because a
// device may report an alarm only once.
func writeAlarmRules(s *model.Stream, b *strings.Builder, taken map[string]int) {
	write := func(list []*model.Column, disabled bool, comment string) {
		for i, c := range list {
			if i == 0 {
				fmt.Fprintf(b, "\n      # %s\n", comment)
			}
			on := sql.QuoteName(c.Name)
			summary := deviceLabel(s) + " reports " + vocab.Snake(c.Name)

			switch c.Type {
			case "STRING":
				if c.AsJSON {
					on = fmt.Sprintf("coalesce(%s, '') NOT IN (%s)", on, prose.Join(emptyAlarmLists, sql.QuoteString))
				} else {
					on = fmt.Sprintf("coalesce(%s, '') NOT RLIKE '%s'", on, traits.NoAlarmWords)
				}
				summary += ": {{ $labels." + c.Name + " }}"
			case "DOUBLE":
				if traits.IsErrorNumber(c) {
					on = "abs(" + on + ")"
				}
				on += " >= 1"
			}

			if c.SentWithMain && c.Type != "STRING" {
				// NULL would not resolve the alert, and coalesce would accept a column that has become a string.
				on = "if(" + on + ", true, false)"
			}

			writeRule(s, b, disabled, "alert: "+traits.AlertName(s, c, "On", taken),
				"from: "+prose.QuoteIf(sql.QuoteName(s.Name+model.NowTable)), "expr: "+prose.Quote(on), byClause(s),
				"annotations: {summary: "+prose.Quote(summary)+"}")
		}
	}

	sure, raised := traits.Alarms(s)
	write(sure, false, "Fires when the device itself reports an alarm.")
	write(raised, true, "Disabled, because this alarm was already active during discovery, and would fire at once. "+
		"If it is a real alarm, uncomment the rule.")
}

// isLastWill reports whether c is the boolean online topic of an MQTT last will.
func isLastWill(c model.Column) bool {
	return c.Type == "BOOLEAN" && c.From == "$" && c.Name == "online"
}

// writeLastWillRule proposes an offline alert. It is disabled, because a sleeping device is offline too.
func writeLastWillRule(s *model.Stream, b *strings.Builder, taken map[string]int) {
	first := true
	for i := range s.Columns {
		c := &s.Columns[i]
		onlineString := c.Type == "STRING" && traits.SaysOnline(c) && payload.Opposites("online", c.Stats.First())
		if will := isLastWill(*c) || onlineString; !will || (!first && c.When == nil) {
			continue
		}

		alert := prose.Camel(vocab.Snake(s.Name)) + "Offline"
		who := deviceLabel(s)
		// Use coalesce, because the next reading may set the column to NULL.
		offline := "coalesce(" + sql.QuoteName(c.Name) + " ILIKE 'offline', false)"
		first = false
		if isLastWill(*c) {
			offline = "NOT online"
		} else if c.When != nil {
			// The column belongs to one part of the device.
			alert = traits.AlertName(s, c, "Offline", taken)
			who += ": " + vocab.Snake(c.Name)
		}

		b.WriteString("\n      # Disabled, because it would also fire for sleeping devices. Uncomment this rule to " +
			"alert when a device reports itself offline for five minutes.\n")
		writeRule(s, b, true, "alert: "+alert, "from: "+prose.QuoteIf(sql.QuoteName(s.Name+model.NowTable)),
			"expr: "+prose.Quote(offline), byClause(s), "for: 5m",
			"annotations: {summary: "+prose.Quote(who+" is offline")+"}")
	}
}

// Words that report a fault, and phrases that negate or clear one.
const (
	faultWords   = `(?i)(^|[^a-z])(fault(ed|y)?|error|alarm|fail(ed|ure)?|tripped|out.?of.?order|e.?stop|emergency.?stop|st(ö|oe)rung|fehler)([^a-z]|$)`
	clearedWords = `(?i)(^|[^a-z])(no|not|keine?)[ _-](active.|in.)?(fa[ui]l|error|alarm|trip|st.e?rung|fehler)|(fault|error|alarm|stop)[ _:=-]+(0|none|ok|off|free|inactive|clear(ed)?|reset|test)$`
)

var FaultWord, clearedWord = vocab.Compile(faultWords), vocab.Compile(clearedWords)

// SaysFault reports whether a string column has held only faults, judging by its name or its states.
func SaysFault(name string, v *payload.Stats) bool {
	return v.Words > 0 && !vocab.AboutAlarm.MatchString(name) && !slices.ContainsFunc(v.Distinct, func(text string) bool {
		if traits.NoAlarmWord.MatchString(text) || clearedWord.MatchString(text) {
			return true
		}
		faultState := vocab.MachineState.MatchString(name) && FaultWord.MatchString(text)
		return !vocab.NamesFault.MatchString(name) && !faultState
	})
}

func isMachineState(c *model.Column) bool {
	if vocab.MayTellFault.MatchString(c.Name) {
		// A fault word that was already seen may be normal: a sensor may be set to the mode "alarm".
		return !slices.ContainsFunc(c.Stats.Distinct, FaultWord.MatchString)
	}
	return (vocab.MachineState.MatchString(c.Name) || vocab.MachineState.MatchString(vocab.Snake(c.From))) &&
		!vocab.AboutAlarm.MatchString(c.Name)
}

// writeFaultRules writes a rule per machine state. It matches fault words, since healthy states cannot be enumerated.
func writeFaultRules(s *model.Stream, b *strings.Builder, taken map[string]int) {
	if traits.IsCommand(s) || traits.HasSettings(s) {
		return
	}
	for i, n := 0, 0; i < len(s.Columns) && n < maxRuleColumns; i++ {
		c := &s.Columns[i]
		if !isPrintableLabel(c) || !isMachineState(c) {
			continue
		}
		if s.MainValue() == nil && !s.Extends() {
			continue
		}
		if isAlarm(s, c) || (len(c.Stats.Distinct) == 1 && traits.ReportsHealthy(s, c)) { // these have their own rules
			continue
		}

		n++
		b.WriteString("\n      # Fires when a device's state indicates a fault. Add any other fault states of your " +
			"devices to the pattern.\n")
		writeRule(s, b, false, "alert: "+traits.AlertName(s, c, "Fault", taken),
			"from: "+prose.QuoteIf(sql.QuoteName(s.Name+model.NowTable)),
			"expr: "+prose.Quote(fmt.Sprintf("coalesce(%s RLIKE '%s' AND %[1]s NOT RLIKE '%[3]s', false)",
				sql.QuoteName(c.Name), faultWords, clearedWords)), byClause(s),
			"annotations: {summary: "+prose.Quote(deviceLabel(s)+": "+vocab.Snake(c.Name)+" is {{ $labels."+c.Name+" }}")+"}")
	}
}

// disappears reports whether a device has a value in column c, and lacks it in a later reading.
func disappears(e *model.Readings, c int, by []int) bool {
	had := map[int]bool{}
	for row, device := range by {
		if had[device] && e.Codes[c][row] == 0 {
			return true
		}
		had[device] = had[device] || e.Codes[c][row] > 0
	}
	return false
}
