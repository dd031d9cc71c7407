package traits

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/vocab"
	"signalbox/engine/sql"
)

// Words for: there is no alarm, and what else is none. Each make has its own ones for the opposite.
const (
	calmWords    = `-*|none|no?|keine?|(no|keine?)[ _-]?(alarm|fault|error|leak|smoke|fehler|st.e?rung)s?|not[ _-]?detected|dry|clear(ed)?|ok|success|normal|inactive|off|false|([aef]|0x)?0+`
	NoAlarmWords = `(?i)^ *(` + calmWords + `|null|n/a|unknown|unavailable) *$`
)

var NoAlarmWord, NoAlarm = vocab.Compile(`(?i)^(` + calmWords + `)$`), vocab.Compile(NoAlarmWords)

// AlarmsInWords reports a string that has said that there is no alarm, or a list of alarms.
func AlarmsInWords(c *model.Column) bool {
	return c.Type == "STRING" && !c.InTopic &&
		(vocab.AlarmName.MatchString(c.Name) || vocab.AlarmText.MatchString(c.Name)) &&
		(c.AsJSON && vocab.FaultsTerm.MatchString(c.From) || slices.ContainsFunc(c.Stats.Distinct, NoAlarmWord.MatchString))
}

// SaysDry reports the state of a sensor for leaks, where only its topic says what it is for. Soil and weather may be
// dry, too.
func SaysDry(s *model.Stream, c *model.Column) bool {
	named := vocab.WaterTerm.MatchString(c.Name) || vocab.WaterTerm.MatchString(s.Name)
	return named && !c.InTopic && slices.ContainsFunc(c.Stats.Distinct, func(v string) bool {
		return strings.EqualFold(v, "dry")
	})
}

// hasNoFaultYet reports a field for faults that each message has, and that was null or 0 in all.
func hasNoFaultYet(s *model.Stream, c *model.Column) bool {
	if c.Type == "DOUBLE" {
		return IsErrorNumber(c) && len(c.Stats.Distinct) == 1 && c.Stats.First() == "0"
	}
	return c.Stats.Nulls > 0 && c.Stats.Count == c.Stats.Nulls && !c.AsJSON &&
		(vocab.AlarmName.MatchString(c.Name) || vocab.AlarmText.MatchString(c.Name)) && IsCleared(s, c)
}

// IsErrorNumber reports a code that may be below 0. Of other alarms, -1 may mean that nobody knows.
func IsErrorNumber(c *model.Column) bool { return c.Name == "error" || c.Name == "err" }

// Alarms are such columns. One that was on already may mean that the device is armed, so its rule waits for the user.
func Alarms(s *model.Stream) (sure, raised []*model.Column) {
	if IsCommand(s) || HasSettings(s) {
		return nil, nil
	}
	for i := range s.Columns {
		c := &s.Columns[i]
		named := vocab.AlarmName.MatchString(c.Name) ||
			c.Type == "BOOLEAN" && (vocab.SomeAlarmTerm.MatchString(c.Name) || isAmongAlarms(s, c))
		bit := c.Type == "DOUBLE" && c.Stats.Integers && c.Stats.Min >= 0 && c.Stats.Max <= 1
		switch {
		case c.Key, vocab.AboutAlarm.MatchString(c.Name), !vocab.TemplateName.MatchString(c.Name),
			vocab.ErrorName.MatchString(c.Name) && UsedInValidity(s, c):
		case c.OnlyOn && c.Type == "STRING" && vocab.MachineState.MatchString(c.Name): // it has the rule of states
		case c.OnlyOn && c.Name != "alarm", hasNoFaultYet(s, c):
			sure = append(sure, c)
		case !AlarmsInWords(c) && !SaysDry(s, c) && (!named || len(c.Stats.Distinct) == 0 || c.Type != "BOOLEAN" && !bit):
		case c.Raised,
			(vocab.MayBeArmed.MatchString(c.Name) || isAmongAlarms(s, c)) &&
				slices.ContainsFunc(c.Stats.Distinct, func(v string) bool {
					return model.PlainValue(v) == "true" || model.PlainValue(v) == "1"
				}):
			raised = append(raised, c)
		default:
			sure = append(sure, c)
		}
	}
	return sure, raised
}

func isAmongAlarms(s *model.Stream, c *model.Column) bool {
	if c.From != "$" {
		return vocab.AmongAlarms.MatchString(c.From)
	}
	return !vocab.StateName.MatchString(c.Name) && !vocab.LinkName.MatchString(c.Name) &&
		slices.ContainsFunc(s.Drafts, func(t *model.Draft) bool {
			return t.HasColumn(c.Name) && vocab.AmongAlarms.MatchString(model.TopicPattern(t.Levels))
		})
}

// IsCommand reports a stream of what is sent to devices.
func IsCommand(s *model.Stream) bool {
	return !slices.ContainsFunc(s.Drafts, func(t *model.Draft) bool {
		return !vocab.ToDevice.MatchString(t.Levels[len(t.Levels)-1].Text)
	})
}

func HasSettings(s *model.Stream) bool {
	return !slices.ContainsFunc(s.Drafts, func(t *model.Draft) bool { return !t.IsSetting() })
}

// UsedInValidity reports a column that stands in the condition of the main value or of a position: they are gone when
// it says so.
func UsedInValidity(s *model.Stream, c *model.Column) bool {
	return slices.ContainsFunc(append(Positions(s), s.MainValue()), func(v *model.Column) bool {
		return v != nil && strings.Contains(v.ValidWhen, sql.QuoteName(c.Name))
	})
}

// AlertName is that of a rule about one column.
func AlertName(s *model.Stream, c *model.Column, what string, taken map[string]int) string {
	alert := prose.Camel(vocab.Snake(s.Name)+"_"+vocab.Snake(c.Name)) + what
	if taken[alert]++; taken[alert] > 1 { // v1_1 and v11
		alert += fmt.Sprint(taken[alert])
	}
	return alert
}

// ReportsHealthy reports a column that has said so all the time.
func ReportsHealthy(s *model.Stream, c *model.Column) bool {
	switch said := c.Stats.First(); {
	case said == "false" || said == "0":
		return vocab.ErrorName.MatchString(c.Name) || vocab.FaultName.MatchString(c.Name) ||
			said == "false" && vocab.IllName.MatchString(c.Name) // a 0 may be a count
	case said == "true" || said == "1":
		return isHealthFlag(s, c)
	default:
		return c.Type == "STRING" && vocab.WellWord.MatchString(said) && !vocab.ModeName.MatchString(c.Name)
	}
}

// isHealthFlag reports a column that is true while all is well. On a topic of its own, online is the last will, and
// the alert for silence comes.
func isHealthFlag(s *model.Stream, c *model.Column) bool {
	return vocab.WellName.MatchString(c.Name) && !strings.Contains(c.Name, "packets") ||
		vocab.LinkName.MatchString(c.Name) && len(s.Drafts) == 1 && !s.HasBirths()
}
