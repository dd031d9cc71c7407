package discover

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/engine/sql"
)

// The files count on what was the same in all messages: one unit, one channel. When that changes, numbers are wrong or two devices share a
// row, and nothing is refused. So a rule looks at it.

// changed writes these rules.
func (s *stream) changed(b *strings.Builder) {
	var units, names, states []*col
	alarms, _ := s.alarms()
	for i := range s.columns {
		switch c := &s.columns[i]; {
		case slices.Contains(alarms, c), strings.HasSuffix(c.Name, "_on_error"): // a setting
		case s.sleeps && inReach.MatchString(c.Name): // see staysAway
		case !c.key && c.v.n == c.v.nulls && c.v.n > 0 && (errorName.MatchString(c.Name) || faultName.MatchString(c.Name)) && s.main() != nil:
			states = append(states, c)
		case c.key || c.topic || c.text || len(c.v.distinct) != 1 || c.Type == "BOOLEAN" && !s.isWell(c) || c.Names != nil:
		case c.Type == "STRING" && c.v.words > 0 && (unitName.MatchString(c.Name) || amongUnits.MatchString(c.From) || strings.HasSuffix(c.From, ".u") && (s.tables[0].form.packed == "senml" || isUnitText(c.v.first()))):
			units = append(units, c)
		case c.Type == "STRING" && (scaleName.MatchString(c.Name) && len(c.v.first()) == 1 || len(c.v.first()) > 1) && ofDegrees.MatchString(c.v.first()),
			c.Type == "DOUBLE" && (scaleName.MatchString(c.Name) || decimalsName.MatchString(c.Name)) && !s.applies(c):
			units = append(units, c)
		case s.isWell(c) && s.main() != nil && !s.heeds(c):
			states = append(states, c)
		case s.mayPartLater(c):
			names = append(names, c)
		}
	}
	s.differs(b, units, "Unit", "A value comes in another unit. Limits do not know that. Set the device back, or convert the value in SQL and change this rule.", "a value comes in another unit")
	s.differs(b, names, "Shared", "Two devices or parts may share a row. If so, add the column to the key, SELECT and GROUP BY in pipeline.sql, and to by here.", "two devices may share one row")
	s.differs(b, states, "Status", "A device no longer says that all is well. Its values may be old or wrong then.", "its status has changed")
	s.staysAway(b)
	s.statusOfNames(b)
}

var (
	// amongUnits are paths into an object with the unit of each value.
	amongUnits = lazy(`(?i)[._](units|uom)\.\w+$`)
	ofDegrees  = lazy(`(?i)^(°?[CF]|deg_?[CF]|celsius|fahrenheit)$`)
	// faultName are members that are null or 0 until they say what is wrong.
	faultName = lazy(`^(fault|alarm|(err|error|fault|alarm)_?code)$`)
)

// statusOfNames writes the rule for a status that each name has by itself.
func (s *stream) statusOfNames(b *strings.Builder) {
	each := *s
	each.columns = slices.Concat(s.columns, s.longColumns())
	var states []*col
	for i := len(s.columns); i < len(each.columns); i++ {
		c := &each.columns[i]
		c.key = slices.Contains(s.pivoted().by, c.Name)
		if well := len(c.v.distinct) == 1 && s.isWell(c) || c.v.n == c.v.nulls && errorName.MatchString(c.Name); well && !c.key && !s.heeds(c) {
			states = append(states, c)
		}
	}
	each.differs(b, states, "ValueStatus", "A measurement no longer says that all is well. Its value may be old or wrong then.", "its status has changed")
}

// wellWord says that there is no fault.
var wellWord = lazy(`(?i)^(ok|okay|good|normal|valid|healthy|no[ _-]?(error|fault)([ _-]detected)?)$|(ok|good) \(0x0+\)$`)

// chosen is what people set, and that may be normal or eco.
var chosen = lazy(`mode|tarif|profile|preset|program|speed|priority`)

// isWell reports a column that has said so all the time.
func (s *stream) isWell(c *col) bool {
	switch said := c.v.first(); {
	case said == "false" || said == "0":
		return errorName.MatchString(c.Name) || faultName.MatchString(c.Name) || said == "false" && illName.MatchString(c.Name) // a 0 may be a count
	case said == "true" || said == "1":
		return s.vouches(c)
	default:
		return c.Type == "STRING" && wellWord.MatchString(said) && !chosen.MatchString(c.Name)
	}
}

// vouches reports a column that is true while all is well. On a topic of its own, online is the last will, and the alert for silence comes.
func (s *stream) vouches(c *col) bool {
	return wellName.MatchString(c.Name) && !strings.Contains(c.Name, "packets") || linkName.MatchString(c.Name) && len(s.tables) == 1 && !s.births()
}

// heeds reports a column that stands in the condition of the main value or of a position: they are gone when it says so.
func (s *stream) heeds(c *col) bool {
	return slices.ContainsFunc(append(s.positions(), s.main()), func(v *col) bool { return v != nil && strings.Contains(v.when, sql.QuoteName(c.Name)) })
}

// Names of what is true while all is well, and of what is false then.
var (
	wellName = lazy(`(^|_)(ok|valid|healthy|reachable)$`)
	linkName = lazy(`^(is_|device_|sensor_|probe_|modbus_)?(online|connected|available)$`)
	illName  = lazy(`(^|_)(stale|invalid|offline|fault|failed|failure|open_circuit|short_circuit|wire_break)$`)
)

// resting are words of a machine that is well, and has nothing to do.
const resting = `'(?i)^(stand.?by|idle|(sleep|wait|start|defrost)(ing)?|night)$'`

// partNumber are names of numbers that tell the parts of a device apart. A probe alone may be its reading, and ch the central heating.
var partNumber = lazy(`^(chan|channel|slot|slave|compartment)(_?(id|no|nr|number))?$|^(ch|probe|circuit|connector)_?(id|no|nr|number)$`)

// blockStart say which registers a message has.
var blockStart = lazy(`^(start|fc|func(tion)?(_code)?|((start(ing)?|first|base|reg(ister)?)_?)?(addr(ess)?|reg(ister)?))$`)

var ofBlock = lazy(`(?i)(reg(ister)?s|data|values?|words|coils)\[0\]$`)

// mayPartLater reports a column with which a second device would come on the same topic.
func (s *stream) mayPartLater(c *col) bool {
	if partNumber.MatchString(c.Name) { // a radio changes its channel
		return !s.isRadioChannel(c) && !slices.ContainsFunc(s.columns, func(o col) bool { return radioWord.MatchString(o.Name) })
	}
	if c.Name == "unit" && c.Type != "STRING" { // of Modbus, or the code of a unit: neither may change
		return true
	}
	onBus := strings.HasPrefix(c.Name, "addr") && c.v.lo > 0 && c.v.hi < 100 // of the device: the next one has another
	if blockStart.MatchString(c.Name) && !onBus && !c.unsure && slices.ContainsFunc(s.columns, func(o col) bool { return ofBlock.MatchString(o.From) || oneValue.MatchString(o.Name) }) {
		return c.v.n > 1 && (c.Type == "STRING" && len(c.v.first()) < len("2026-01-01") || c.v.lo <= c.v.hi && c.v.hi < 1e6) // and no time
	}
	if strings.HasPrefix(c.From, "@.") && c.v.quoted == c.v.n && c.v.whole && c.called() == anyName && slices.ContainsFunc(s.columns, col.isOnlyPlace) { // a number in quotes may name it
		return slices.ContainsFunc(s.measures(), func(o *col) bool { return o.v.quoted == 0 })
	}
	first := c.From == "$[0]" && c.Type == "STRING" && isID(c.v.first())
	return first || c.unsure && c.called() != anyName && !aroundWord.MatchString(c.Name)
}

// isOnlyPlace reports the key of a list that had one element.
func (c col) isOnlyPlace() bool {
	return c.key && strings.HasPrefix(c.From, "index(") && len(c.v.distinct) < 2
}

var radioWord = lazy(`ssi|ssid|wifi|wlan|snr|lqi|linkquality|freq`)

// differs writes the rule that some columns have another value than so far.
func (s *stream) differs(b *strings.Builder, list []*col, alert, comment, summary string) {
	var when, were, are []string
	for _, c := range list[:min(len(list), maxInRule)] {
		name, value := sql.QuoteName(c.Name), c.v.first()
		if templateName.MatchString(c.Name) {
			are = append(are, c.Name+" = {{ $labels."+c.Name+" }}")
		}
		if c.v.n == c.v.nulls {
			when, were = append(when, name+" IS NOT NULL"), append(were, "no "+c.Name)
			continue
		}
		if strings.ContainsAny(value, "'\\{}") || clean(value, 80) != value || c.Type != "STRING" && c.Type != "BOOLEAN" && notNumber(value) {
			continue
		}
		were = append(were, c.Name+" = "+value)
		if c.Type == "STRING" {
			value = "'" + value + "'"
		}
		if c.Type == "STRING" && c.v.blanks {
			name = "trim(" + name + ")"
		}
		other := name + " <> " + value
		if c.Type == "STRING" && wellWord.MatchString(c.v.first()) { // an update may write OK for ok. Of units, mW is not MW
			other = name + " NOT ILIKE " + value
		}
		if when = append(when, other); strings.EqualFold(value, "'normal'") || strings.EqualFold(value, "'ok'") {
			when[len(when)-1] += " AND " + name + " NOT RLIKE " + resting
		}
	}
	if len(when) == 0 {
		return
	}
	from, expr, keep := s.name, strings.Join(when, " OR "), "keep_firing_for: 1h"
	if s.sendsChanges() && s.pivoted() == nil { // a fault that lasts is not said again
		from, expr, keep = s.name+nowTable, "coalesce("+expr+", false)", ""
	}
	if are != nil {
		summary += ": " + strings.Join(are, ", ")
	}
	fmt.Fprintf(b, "\n      # %s\n", comment)
	s.rule(b, false, "alert: "+camel(snake(s.name))+alert, "from: "+quoteIf(sql.QuoteName(from)), "expr: "+quote(expr), s.by(), keep,
		"annotations: {summary: "+quote(fmt.Sprintf("%s: %s. So far it was %s. See rules.yaml", s.label(), summary, clean(strings.Join(were, ", "), 200)))+"}")
}
