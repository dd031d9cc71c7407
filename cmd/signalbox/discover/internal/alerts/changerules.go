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

// The generated files assume that constants stay constant: one unit, one channel. If one changes, numbers are wrong or
// two devices share a row, without any error. These rules detect that.

const (
	busAddressLimit      = 100
	registerAddressLimit = 1e6 // larger numbers may be times
)

// writeChangeRules writes the rules for units, possible keys and health states that have been constant.
func writeChangeRules(s *model.Stream, b *strings.Builder) {
	var units, names, states []*model.Column
	alarms, _ := traits.Alarms(s)
	for i := range s.Columns {
		c := &s.Columns[i]
		constantField := !c.InTopic && !c.AsJSON && len(c.Stats.Distinct) == 1
		switch {
		case slices.Contains(alarms, c), strings.HasSuffix(c.Name, "_on_error"): // an _on_error field is a setting
		case s.Sleeps && reachableField.MatchString(c.Name): // see writeUnreachableRule
		case !c.Key && isEmptyErrorField(c) && s.MainValue() != nil:
			states = append(states, c)
		case c.Key, !constantField, c.Names != nil:
		case c.Type == "BOOLEAN" && !traits.ReportsHealthy(s, c):
		case isUnitField(s, c), isScaleField(s, c):
			units = append(units, c)
		case traits.ReportsHealthy(s, c) && s.MainValue() != nil && !traits.UsedInValidity(s, c):
			states = append(states, c)
		case mayBecomeKey(s, c):
			names = append(names, c)
		}
	}

	writeChangeRule(s, b, units, "Unit", "Fires when a device reports another unit than during discovery, because "+
		"thresholds then no longer fit. Restore the unit on the device, or convert the values in pipeline.sql and "+
		"put the new unit in expr.",
		"reports another unit")
	writeChangeRule(s, b, names, "Shared", "Warns of a device ID that discover may have missed: a field that always "+
		"had the same value now has another. The expr below names it. If it is an ordinary reading, delete this "+
		"rule. If it is a device ID, add it to: 1) the `by` list of each rule of this stream; 2) OPTIONS (key ...) "+
		"of the stream in pipeline.sql; 3) SELECT and GROUP BY of each table there that reads the stream.",
		"readings of two devices may be mixed")
	writeChangeRule(s, b, states, "Status",
		"Fires when a status field leaves the healthy value that it had during discovery. The device's readings may "+
			"then be stale or wrong.",
		"its status has changed")

	writeUnreachableRule(s, b)
	writeValueStatusRule(s, b)
}

// isEmptyErrorField reports whether c is an error field that has always been null.
func isEmptyErrorField(c *model.Column) bool {
	alwaysNull := c.Stats.Count == c.Stats.Nulls && c.Stats.Count > 0
	return alwaysNull && (vocab.ErrorName.MatchString(c.Name) || vocab.FaultName.MatchString(c.Name))
}

func isUnitField(s *model.Stream, c *model.Column) bool {
	if c.Type != "STRING" || c.Stats.Words <= 0 {
		return false
	}
	abbreviated := strings.HasSuffix(c.From, ".u") &&
		(s.Drafts[0].Format.Packed == "senml" || vocab.IsUnitText(c.Stats.First()))
	return vocab.UnitName.MatchString(c.Name) || unitObjectPath.MatchString(c.From) || abbreviated
}

// isScaleField reports whether c holds a temperature scale, or a numeric scale that no column applies.
func isScaleField(s *model.Stream, c *model.Column) bool {
	switch value := c.Stats.First(); c.Type {
	case "STRING":
		unambiguous := (vocab.ScaleName.MatchString(c.Name) && len(value) == 1) || len(value) > 1
		return unambiguous && vocab.DegreesTerm.MatchString(value)
	case "DOUBLE":
		return (vocab.ScaleName.MatchString(c.Name) || vocab.DecimalsName.MatchString(c.Name)) && !traits.Applies(s, c)
	}
	return false
}

// unitObjectPath matches paths into an object that holds the unit of each value.
var unitObjectPath = vocab.Compile(`(?i)[._](units|uom)\.\w+$`)

// writeValueStatusRule writes the rule for the per-measurement status of a pivoted stream.
func writeValueStatusRule(s *model.Stream, b *strings.Builder) {
	each := *s
	each.Columns = slices.Concat(s.Columns, s.LongColumns())
	var states []*model.Column
	for i := len(s.Columns); i < len(each.Columns); i++ {
		c := &each.Columns[i]
		c.Key = slices.Contains(s.Pivoted().By, c.Name)
		noError := c.Stats.Count == c.Stats.Nulls && vocab.ErrorName.MatchString(c.Name)
		healthy := (len(c.Stats.Distinct) == 1 && traits.ReportsHealthy(s, c)) || noError
		if healthy && !c.Key && !traits.UsedInValidity(s, c) {
			states = append(states, c)
		}
	}

	writeChangeRule(&each, b, states, "ValueStatus", "Fires when the status field of a measurement leaves the "+
		"healthy value that it had during discovery. The measured value may then be stale or wrong.",
		"its status has changed")
}

// idleStatesSQL matches the states of a healthy, idle machine.
const idleStatesSQL = `'(?i)^(stand.?by|idle|(sleep|wait|start|defrost)(ing)?|night)$'`

// mayBecomeKey reports whether c would distinguish a second device on the same topic.
func mayBecomeKey(s *model.Stream, c *model.Column) bool {
	// A radio changes its channel, so a part number beside radio data is no key.
	if vocab.PartNumber.MatchString(c.Name) {
		return !traits.IsRadioChannel(s, c) && !slices.ContainsFunc(s.Columns, func(o model.Column) bool {
			return vocab.RadioWord.MatchString(o.Name)
		})
	}
	// This is a Modbus unit ID or a unit code, and neither may change.
	if c.Name == "unit" && c.Type != "STRING" {
		return true
	}

	// A small address is that of the device, and differs for the next one.
	onBus := strings.HasPrefix(c.Name, "addr") && c.Stats.Min > 0 && c.Stats.Max < busAddressLimit
	blockStart := vocab.BlockStart.MatchString(c.Name) && !onBus && !c.MaybeKey
	if blockStart && slices.ContainsFunc(s.Columns, func(o model.Column) bool {
		return vocab.BlockTerm.MatchString(o.From) || vocab.GenericValue.MatchString(o.Name)
	}) {
		shorterThanDate := c.Type == "STRING" && len(c.Stats.First()) < len("2026-01-01")
		smallNumber := c.Stats.Min <= c.Stats.Max && c.Stats.Max < registerAddressLimit
		return c.Stats.Count > 1 && (shorterThanDate || smallNumber)
	}

	// A quoted integer among unquoted measurements may name the list element.
	quotedInteger := strings.HasPrefix(c.From, "@.") && c.Stats.Quoted == c.Stats.Count && c.Stats.Integers
	if quotedInteger && traits.RankByName(*c) == model.RankAnyName && slices.ContainsFunc(s.Columns, isSingletonIndex) {
		return slices.ContainsFunc(s.Measurements(), func(o *model.Column) bool { return o.Stats.Quoted == 0 })
	}

	leadingID := c.From == "$[0]" && c.Type == "STRING" && vocab.IsID(c.Stats.First())
	candidate := c.MaybeKey && traits.RankByName(*c) != model.RankAnyName && !vocab.RelayName.MatchString(c.Name)
	return leadingID || candidate
}

// isSingletonIndex reports whether c is the index key of a list that had one element.
func isSingletonIndex(c model.Column) bool {
	return c.Key && strings.HasPrefix(c.From, "index(") && len(c.Stats.Distinct) < 2
}

// writeChangeRule writes a rule that fires when any of the columns leaves its constant value.
func writeChangeRule(s *model.Stream, b *strings.Builder, list []*model.Column, alert, comment, summary string) {
	var when, oldValues, newValues []string
	for _, c := range list[:min(len(list), maxRuleColumns)] {
		name := sql.QuoteName(c.Name)
		value := c.Stats.First()
		if vocab.TemplateName.MatchString(c.Name) {
			newValues = append(newValues, c.Name+" = {{ $labels."+c.Name+" }}")
		}

		if c.Stats.Count == c.Stats.Nulls {
			when = append(when, name+" IS NOT NULL")
			oldValues = append(oldValues, "no "+c.Name)
			continue
		}
		badNumber := c.Type != "STRING" && c.Type != "BOOLEAN" && payload.NotNumber(value)
		if strings.ContainsAny(value, "'\\{}") || prose.Clean(value, 80) != value || badNumber {
			continue
		}

		oldValues = append(oldValues, c.Name+" = "+value)
		if c.Type == "STRING" {
			value = "'" + value + "'"
		}
		if c.Type == "STRING" && c.Stats.Blanks {
			name = "trim(" + name + ")"
		}

		other := name + " <> " + value
		// New firmware may write OK for ok. Units stay case-sensitive: mW is not MW.
		if c.Type == "STRING" && vocab.WellWord.MatchString(c.Stats.First()) {
			other = name + " NOT ILIKE " + value
		}
		when = append(when, other)
		if strings.EqualFold(value, "'normal'") || strings.EqualFold(value, "'ok'") {
			when[len(when)-1] += " AND " + name + " NOT RLIKE " + idleStatesSQL
		}
	}

	if len(when) == 0 {
		return
	}

	from := s.Name
	expr := strings.Join(when, " OR ")
	keep := "keep_firing_for: 1h"
	// A lasting fault is not sent again, so the rule must read the latest values.
	if s.SendsChanges() && s.Pivoted() == nil {
		from = s.Name + model.NowTable
		expr = "coalesce(" + expr + ", false)"
		keep = ""
	}

	if newValues != nil {
		summary += ": " + strings.Join(newValues, ", ")
	}
	fmt.Fprintf(b, "\n      # %s\n", comment)
	writeRule(s, b, false, "alert: "+prose.Camel(vocab.Snake(s.Name))+alert, "from: "+prose.QuoteIf(sql.QuoteName(from)),
		"expr: "+prose.Quote(expr), byClause(s), keep,
		"annotations: {summary: "+
			prose.Quote(fmt.Sprintf("%s: %s (during discovery: %s)",
				deviceLabel(s), summary, prose.Clean(strings.Join(oldValues, ", "), 200)))+"}")
}
