package traits

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/engine/sql"
)

// IsCleared reports whether c is a string whose latest value ends when a message omits it or sets it to null. Examples
// are a stop reason, a last will among readings, and an alarm.
func IsCleared(s *model.Stream, c *model.Column) bool {
	wholeMessages := len(s.Drafts) == 1 && s.Drafts[0].Rows == ""
	if c.Type != "STRING" || c.When != nil || !wholeMessages {
		return false
	}

	latched := AlarmsInWords(c) && vocab.MustBeEnded.MatchString(c.Name)
	alarm := vocab.AlarmTerm.MatchString(strings.TrimSuffix(c.Name, "_code")) && !latched
	if main := s.MainValue(); alarm && main != nil && InEachMessage(s, main.Name) {
		return true
	}

	// A nested connected or disconnected is the state of a plug, not a last will.
	plug := strings.Count(c.From, ".") > 1 && payload.Opposites("connected", c.Stats.First())
	nullable := c.Stats.Nulls > 0 && c.Stats.Count == len(s.Drafts[0].Samples)
	offline := SaysOnline(c) && len(c.Stats.Distinct) == 1 && vocab.FailedWord.MatchString(c.Stats.First())
	return nullable || (offline && !plug)
}

// OwnTime is the suffix of the column that holds a value's measurement time in the table of latest values. A message
// about a door does not refresh the temperature.
const OwnTime = "_time"

// PresentSQL returns the condition that a column has a valid value. A probe that sends -127 counts as missing.
func PresentSQL(s *model.Stream, c *model.Column) string {
	value := sql.QuoteName(c.Name)
	if c.Type != "STRING" &&
		(c.Scaled || slices.ContainsFunc(s.Measurements(), func(m *model.Column) bool { return m.Name == c.Name })) {
		value = numberSQL(c)
	}
	switch {
	case c.ValidWhen == "":
		return value + " IS NOT NULL"
	case HasBound(c) && value == sql.QuoteName(c.Name):
		return c.ValidWhen
	}
	return c.ValidWhen + " AND " + value + " IS NOT NULL"
}

// WithOwnTime returns the columns that get an OwnTime column.
func WithOwnTime(s *model.Stream) map[string]bool {
	if s.SendsChanges() {
		return nil
	}

	out := map[string]bool{}
	for _, c := range Positions(s) {
		out[c.Name] = InEachMessage(s, c.Name)
	}
	numbers, _ := AveragedColumns(s)
	for _, c := range slices.Concat(numbers, stateColumns(s)) {
		out[c.Name] = true
	}

	for _, c := range s.Columns {
		taken := slices.ContainsFunc(s.Columns, func(o model.Column) bool { return o.Name == c.Name+OwnTime })
		mayExpire := c.Intermittent || c.Timeout > 0 || c.NoValue != nil
		checkedHeading := vocab.CompassTerm.MatchString(c.Name) && (c.ValidWhen != "" || c.Stats.Sentinel != 0)
		needed := mayExpire || checkedHeading || c.Clock.Column != ""
		out[c.Name] = (out[c.Name] || needed) && !taken
	}
	return out
}

// stateColumns returns the states and flags that accompany a measurement in every message, so that their absence is a
// fault. A state with its own messages may be sent only on change.
func stateColumns(s *model.Stream) (out []*model.Column) {
	if len(s.Drafts) != 1 || s.MainValue() == nil {
		return nil
	}

	for i := 0; i < len(s.Columns) && len(out) < FewMeans; i++ {
		c := &s.Columns[i]
		if c.Key || c.InTopic {
			continue
		}

		state := c.Type == "BOOLEAN"
		if c.Type == "STRING" && !c.AsJSON && !c.Split {
			state = c.Stats.AreStates() || payload.Opposites(c.Stats.First(), c.Stats.First()) ||
				vocab.StateName.MatchString(c.Name)
		}
		if state && InEachMessage(s, c.Name) {
			out = append(out, c)
		}
	}
	return out
}

// ValidNumberSQL returns SQL for a column as a number, NULL where it is invalid.
func ValidNumberSQL(c *model.Column) string {
	if c.ValidWhen == "" {
		return numberSQL(c)
	}
	return fmt.Sprintf("if(%s, %s, NULL)", c.ValidWhen, numberSQL(c))
}

func numberSQL(c *model.Column) string {
	name := sql.QuoteName(c.Name)
	switch {
	case c.AsJSON:
		return "try_cast(replace(" + name + `, '"', '') AS DOUBLE)`
	case c.Type == "STRING" && slices.ContainsFunc(c.Stats.Distinct, func(v string) bool {
		return strings.Count(v, ",") > 1
	}): // the values are lists
		return "try_cast(" + name + " AS DOUBLE)"
	case c.Type == "STRING":
		if c.Stats.InUnitOrWords() { // a unit never contains a quote
			name = "replace(" + name + ", '" + c.Stats.Unit + "', '')"
		}
		return "try_cast(replace(" + name + ", ',', '.') AS DOUBLE)"
	case c.Stats.Sentinel != 0 && (c.Stats.Sentinel > payload.Coldest || !HasBound(c)):
		return fmt.Sprintf("nullif(%s, %s)", name, prose.Number(c.Stats.Sentinel))
	}
	return name
}

// MaxDecimals is the most decimals that a device measures. More come from floating-point noise or a position.
const MaxDecimals = 4

// Decimals returns the precision of an average: two decimals, or as many as the device writes.
func Decimals(c *model.Column) int {
	most := 2
	for _, text := range c.Stats.Distinct {
		if _, fraction, _ := strings.Cut(text, "."); vocab.Digits.MatchString(fraction) {
			most = max(most, len(strings.TrimRight(fraction, "0")))
		}
	}
	return min(most, MaxDecimals)
}

// SaysOnline reports whether c holds a device's connection state.
func SaysOnline(c *model.Column) bool {
	return !c.Key && len(c.Stats.Distinct) > 0 && !slices.ContainsFunc(c.Stats.Distinct, func(v string) bool {
		return !payload.Opposites("online", v) && !payload.Opposites("connected", v)
	})
}

// InEachMessage reports whether every message of its topics has a value for the named column, or would have one with a
// GPS fix.
func InEachMessage(s *model.Stream, name string) bool {
	for _, t := range s.Drafts {
		for _, c := range t.Columns {
			if c.Name == name && t.Format.Packed != model.NMEA &&
				c.Stats.Count-c.Stats.Nulls-c.Stats.Unknown < len(t.Samples) {
				return false
			}
		}
	}
	return true
}
