package alerts

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
	"signalbox/engine/sql"
)

// The files count on what was the same in all messages: one unit, one channel. When that changes, numbers are wrong
// or two devices share a row, and nothing is refused. So a rule looks at it.

// writeChangeRules writes these rules.
func writeChangeRules(s *model.Stream, b *strings.Builder) {
	var units, names, states []*model.Column
	alarms, _ := traits.Alarms(s)
	for i := range s.Columns {
		switch c := &s.Columns[i]; {
		case slices.Contains(alarms, c), strings.HasSuffix(c.Name, "_on_error"): // a setting
		case s.Sleeps && inReach.MatchString(c.Name): // see staysAway
		case !c.Key && c.Stats.Count == c.Stats.Nulls && c.Stats.Count > 0 &&
			(vocab.ErrorName.MatchString(c.Name) || vocab.FaultName.MatchString(c.Name)) && s.MainValue() != nil:
			states = append(states, c)
		case c.Key || c.InTopic || c.AsJSON || len(c.Stats.Distinct) != 1 ||
			c.Type == "BOOLEAN" && !traits.ReportsHealthy(s, c) || c.Names != nil:
		case c.Type == "STRING" && c.Stats.Words > 0 &&
			(vocab.UnitName.MatchString(c.Name) || amongUnits.MatchString(c.From) ||
				strings.HasSuffix(c.From, ".u") &&
					(s.Drafts[0].Format.Packed == "senml" || vocab.IsUnitText(c.Stats.First()))):
			units = append(units, c)
		case c.Type == "STRING" && (vocab.ScaleName.MatchString(c.Name) && len(c.Stats.First()) == 1 ||
			len(c.Stats.First()) > 1) && vocab.DegreesTerm.MatchString(c.Stats.First()),
			c.Type == "DOUBLE" && (vocab.ScaleName.MatchString(c.Name) || vocab.DecimalsName.MatchString(c.Name)) &&
				!traits.Applies(s, c):
			units = append(units, c)
		case traits.ReportsHealthy(s, c) && s.MainValue() != nil && !traits.UsedInValidity(s, c):
			states = append(states, c)
		case mayPartLater(s, c):
			names = append(names, c)
		}
	}
	writeChangeRule(s, b, units, "Unit", "A value comes in another unit. Limits do not know that. Set the device "+
		"back, or convert the value in SQL and change this rule.", "a value comes in another unit")
	writeChangeRule(s, b, names, "Shared", "Two devices or parts may share a row. If so, add the column to the key, "+
		"SELECT and GROUP BY in pipeline.sql, and to by here.", "two devices may share one row")
	writeChangeRule(s, b, states, "Status",
		"A device no longer says that all is well. Its values may be old or wrong then.", "its status has changed")
	staysAway(s, b)
	statusOfNames(s, b)
}

// amongUnits are paths into an object with the unit of each value.
var amongUnits = vocab.Compile(`(?i)[._](units|uom)\.\w+$`)

// statusOfNames writes the rule for a status that each name has by itself.
func statusOfNames(s *model.Stream, b *strings.Builder) {
	each := *s
	each.Columns = slices.Concat(s.Columns, s.LongColumns())
	var states []*model.Column
	for i := len(s.Columns); i < len(each.Columns); i++ {
		c := &each.Columns[i]
		c.Key = slices.Contains(s.Pivoted().By, c.Name)
		if well := len(c.Stats.Distinct) == 1 && traits.ReportsHealthy(s, c) ||
			c.Stats.Count == c.Stats.Nulls && vocab.ErrorName.MatchString(c.Name); well && !c.Key &&
			!traits.UsedInValidity(s, c) {
			states = append(states, c)
		}
	}
	writeChangeRule(&each, b, states, "ValueStatus", "A measurement no longer says that all is well. Its value may "+
		"be old or wrong then.", "its status has changed")
}

// resting are words of a machine that is well, and has nothing to do.
const resting = `'(?i)^(stand.?by|idle|(sleep|wait|start|defrost)(ing)?|night)$'`

// mayPartLater reports a column with which a second device would come on the same topic.
func mayPartLater(s *model.Stream, c *model.Column) bool {
	if vocab.PartNumber.MatchString(c.Name) { // a radio changes its channel
		return !traits.IsRadioChannel(s, c) && !slices.ContainsFunc(s.Columns, func(o model.Column) bool {
			return vocab.RadioWord.MatchString(o.Name)
		})
	}
	if c.Name == "unit" && c.Type != "STRING" { // of Modbus, or the code of a unit: neither may change
		return true
	}
	onBus := strings.HasPrefix(c.Name, "addr") && c.Stats.Min > 0 && c.Stats.Max < 100 // of the device: the next one has another
	if vocab.BlockStart.MatchString(c.Name) && !onBus && !c.MaybeKey &&
		slices.ContainsFunc(s.Columns, func(o model.Column) bool {
			return vocab.BlockTerm.MatchString(o.From) || vocab.GenericValue.MatchString(o.Name)
		}) {
		return c.Stats.Count > 1 && (c.Type == "STRING" && len(c.Stats.First()) < len("2026-01-01") ||
			c.Stats.Min <= c.Stats.Max && c.Stats.Max < 1e6) // and no time
	}
	if strings.HasPrefix(c.From, "@.") && c.Stats.Quoted == c.Stats.Count && c.Stats.Integers &&
		traits.RankByName(*c) == model.RankAnyName && slices.ContainsFunc(s.Columns, isOnlyPlace) { // a number in quotes may name it
		return slices.ContainsFunc(s.Measurements(), func(o *model.Column) bool { return o.Stats.Quoted == 0 })
	}
	first := c.From == "$[0]" && c.Type == "STRING" && vocab.IsID(c.Stats.First())
	return first || c.MaybeKey && traits.RankByName(*c) != model.RankAnyName && !vocab.RelayName.MatchString(c.Name)
}

// isOnlyPlace reports the key of a list that had one element.
func isOnlyPlace(c model.Column) bool {
	return c.Key && strings.HasPrefix(c.From, "index(") && len(c.Stats.Distinct) < 2
}

// writeChangeRule writes the rule that some columns have another value than so far.
func writeChangeRule(s *model.Stream, b *strings.Builder, list []*model.Column, alert, comment, summary string) {
	var when, were, are []string
	for _, c := range list[:min(len(list), maxInRule)] {
		name, value := sql.QuoteName(c.Name), c.Stats.First()
		if vocab.TemplateName.MatchString(c.Name) {
			are = append(are, c.Name+" = {{ $labels."+c.Name+" }}")
		}
		if c.Stats.Count == c.Stats.Nulls {
			when, were = append(when, name+" IS NOT NULL"), append(were, "no "+c.Name)
			continue
		}
		if strings.ContainsAny(value, "'\\{}") || prose.Clean(value, 80) != value ||
			c.Type != "STRING" && c.Type != "BOOLEAN" && payload.NotNumber(value) {
			continue
		}
		were = append(were, c.Name+" = "+value)
		if c.Type == "STRING" {
			value = "'" + value + "'"
		}
		if c.Type == "STRING" && c.Stats.Blanks {
			name = "trim(" + name + ")"
		}
		other := name + " <> " + value
		if c.Type == "STRING" && vocab.WellWord.MatchString(c.Stats.First()) { // an update may write OK for ok. Of units, mW is not MW
			other = name + " NOT ILIKE " + value
		}
		if when = append(when, other); strings.EqualFold(value, "'normal'") || strings.EqualFold(value, "'ok'") {
			when[len(when)-1] += " AND " + name + " NOT RLIKE " + resting
		}
	}
	if len(when) == 0 {
		return
	}
	from, expr, keep := s.Name, strings.Join(when, " OR "), "keep_firing_for: 1h"
	if s.SendsChanges() && s.Pivoted() == nil { // a fault that lasts is not said again
		from, expr, keep = s.Name+model.NowTable, "coalesce("+expr+", false)", ""
	}
	if are != nil {
		summary += ": " + strings.Join(are, ", ")
	}
	fmt.Fprintf(b, "\n      # %s\n", comment)
	writeRule(s, b, false, "alert: "+prose.Camel(vocab.Snake(s.Name))+alert, "from: "+prose.QuoteIf(sql.QuoteName(from)),
		"expr: "+prose.Quote(expr), byClause(s), keep,
		"annotations: {summary: "+
			prose.Quote(fmt.Sprintf("%s: %s. So far it was %s. See rules.yaml",
				label(s), summary, prose.Clean(strings.Join(were, ", "), 200)))+"}")
}
