package traits

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/vocab"
	"signalbox/engine/sql"
)

// IsCleared reports a string that each message has, and that is null while there is nothing to say: the reason of a
// stop ends with it. So does a last will among readings when the next one comes, and an alarm that they no longer
// have.
func IsCleared(s *model.Stream, c *model.Column) bool {
	if c.Type != "STRING" || c.When != nil || len(s.Drafts) != 1 || s.Drafts[0].Rows != "" {
		return false
	}
	if main := s.MainValue(); main != nil && InEachMessage(s, main.Name) &&
		vocab.AlarmTerm.MatchString(strings.TrimSuffix(c.Name, "_code")) &&
		!(AlarmsInWords(c) && vocab.MustBeEnded.MatchString(c.Name)) {
		return true
	}
	plug := strings.Count(c.From, ".") > 1 && payload.Opposites("connected", c.Stats.First()) // of a part, and no last will
	return c.Stats.Nulls > 0 && c.Stats.Count == len(s.Drafts[0].Samples) ||
		!plug && SaysOnline(c) && len(c.Stats.Distinct) == 1 && vocab.FailedWord.MatchString(c.Stats.First())
}

// OwnTime is behind the name of a value in the table of latest values: when it was measured. A message about a door
// says nothing new about the temperature.
const OwnTime = "_time"

// PresentSQL is the condition that a column has a value. So a probe that says -127 is gone, as one that says nothing
// is.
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

// WithOwnTime are the names of the columns that get one.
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
		out[c.Name] = (out[c.Name] || c.Intermittent || c.Timeout > 0 || c.NoValue != nil ||
			vocab.CompassTerm.MatchString(c.Name) && (c.ValidWhen != "" || c.Stats.Sentinel != 0) ||
			c.Clock.Column != "") && !taken
	}
	return out
}

// stateColumns are the words, and yes and no, that come in each message beside a measurement. One that stays away is
// gone; one that has messages of its own may only come when it changes.
func stateColumns(s *model.Stream) (out []*model.Column) {
	if len(s.Drafts) != 1 || s.MainValue() == nil {
		return nil
	}
	for i := 0; i < len(s.Columns) && len(out) < FewMeans; i++ {
		c := &s.Columns[i]
		word := c.Type == "STRING" && !c.AsJSON && !c.Split &&
			(c.Stats.AreStates() || payload.Opposites(c.Stats.First(), c.Stats.First()) ||
				vocab.StateName.MatchString(c.Name))
		if !c.Key && !c.InTopic && (c.Type == "BOOLEAN" || word) && InEachMessage(s, c.Name) {
			out = append(out, c)
		}
	}
	return out
}

// ValidNumberSQL is a column as a number, where it counts.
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
	}): // lists
		return "try_cast(" + name + " AS DOUBLE)"
	case c.Type == "STRING":
		if c.Stats.InUnitOrWords() { // a unit has no quote in it
			name = "replace(" + name + ", '" + c.Stats.Unit + "', '')"
		}
		return "try_cast(replace(" + name + ", ',', '.') AS DOUBLE)"
	case c.Stats.Sentinel != 0 && (c.Stats.Sentinel > payload.Coldest || !HasBound(c)):
		return fmt.Sprintf("nullif(%s, %s)", name, prose.Number(c.Stats.Sentinel))
	}
	return name
}

// MaxDecimals are as many as a device measures. More are those of a binary fraction, or of a position.
const MaxDecimals = 4

// Decimals is how many a mean needs: two, or as many as the device writes.
func Decimals(c *model.Column) int {
	most := 2
	for _, text := range c.Stats.Distinct {
		if _, fraction, _ := strings.Cut(text, "."); vocab.Digits.MatchString(fraction) {
			most = max(most, len(strings.TrimRight(fraction, "0")))
		}
	}
	return min(most, MaxDecimals)
}

// SaysOnline reports a column that says whether a device is there.
func SaysOnline(c *model.Column) bool {
	return !c.Key && len(c.Stats.Distinct) > 0 && !slices.ContainsFunc(c.Stats.Distinct, func(v string) bool {
		return !payload.Opposites("online", v) && !payload.Opposites("connected", v)
	})
}

// InEachMessage reports a value that every message of its topics has, or would have with a fix.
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
