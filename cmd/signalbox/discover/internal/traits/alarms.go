package traits

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/engine/sql"
)

// These patterns match words that mean "no alarm" or, in NoAlarmWords, also "unknown". Words for an active alarm differ
// between vendors, so they are not listed.
const (
	allClearWords = `-*|none|no?|keine?|(no|keine?)[ _-]?(alarm|fault|error|leak|smoke|fehler|st.e?rung)s?|not[ _-]?detected|dry|clear(ed)?|ok|success|normal|inactive|off|false|([aef]|0x)?0+`
	NoAlarmWords  = `(?i)^ *(` + allClearWords + `|null|n/a|unknown|unavailable) *$`
)

var NoAlarmWord, NoAlarm = vocab.Compile(`(?i)^(` + allClearWords + `)$`), vocab.Compile(NoAlarmWords)

// AlarmsInWords reports whether c is an alarm string that has had an all-clear value, or a list of alarms.
func AlarmsInWords(c *model.Column) bool {
	if c.Type != "STRING" || c.InTopic || !hasAlarmName(c) {
		return false
	}
	faultList := c.AsJSON && vocab.FaultsTerm.MatchString(c.From)
	return faultList || slices.ContainsFunc(c.Stats.Distinct, NoAlarmWord.MatchString)
}

func hasAlarmName(c *model.Column) bool {
	return vocab.AlarmName.MatchString(c.Name) || vocab.AlarmText.MatchString(c.Name)
}

// SaysDry reports whether c is the state of a leak sensor. The column or stream name must confirm it, because soil and
// weather can be dry too.
func SaysDry(s *model.Stream, c *model.Column) bool {
	named := vocab.WaterTerm.MatchString(c.Name) || vocab.WaterTerm.MatchString(s.Name)
	return named && !c.InTopic && slices.ContainsFunc(c.Stats.Distinct, func(v string) bool {
		return strings.EqualFold(v, "dry")
	})
}

// hasNoFaultYet reports whether c is a field for faults that each message has, and that was null or 0 in all of them.
func hasNoFaultYet(s *model.Stream, c *model.Column) bool {
	if c.Type == "DOUBLE" {
		return IsErrorNumber(c) && len(c.Stats.Distinct) == 1 && c.Stats.First() == "0"
	}
	alwaysNull := c.Stats.Nulls > 0 && c.Stats.Count == c.Stats.Nulls && !c.AsJSON
	return alwaysNull && hasAlarmName(c) && IsCleared(s, c)
}

// IsErrorNumber reports whether c is an error code that may be negative. In other alarms, -1 may mean unknown.
func IsErrorNumber(c *model.Column) bool { return c.Name == "error" || c.Name == "err" }

// Alarms returns the alarm columns. An alarm that is already raised may only mean "armed", so it is returned
// separately, and the user must enable its rule.
func Alarms(s *model.Stream) (certain, raised []*model.Column) {
	if IsCommand(s) || HasSettings(s) {
		return nil, nil
	}

	for i := range s.Columns {
		c := &s.Columns[i]
		switch {
		case c.Key, vocab.AboutAlarm.MatchString(c.Name), !vocab.TemplateName.MatchString(c.Name):
		case vocab.ErrorName.MatchString(c.Name) && UsedInValidity(s, c):
		case c.OnlyOn && c.Type == "STRING" && vocab.MachineState.MatchString(c.Name): // the state rule covers it
		case c.OnlyOn && c.Name != "alarm", hasNoFaultYet(s, c):
			certain = append(certain, c)
		case !AlarmsInWords(c) && !SaysDry(s, c) && !isAlarmFlag(s, c):
		case c.Raised, mayBeArmed(s, c):
			raised = append(raised, c)
		default:
			certain = append(certain, c)
		}
	}
	return certain, raised
}

// isAlarmFlag reports whether c is a boolean or 0/1 column that is named like an alarm.
func isAlarmFlag(s *model.Stream, c *model.Column) bool {
	switch named := vocab.AlarmName.MatchString(c.Name); {
	case len(c.Stats.Distinct) == 0:
		return false
	case c.Type == "BOOLEAN":
		return named || vocab.SomeAlarmTerm.MatchString(c.Name) || isAmongAlarms(s, c)
	default:
		return named && isUnsigned(c) && c.Stats.Max <= 1
	}
}

// mayBeArmed reports whether c is a flag that has been on and may only say that the alarm is enabled.
func mayBeArmed(s *model.Stream, c *model.Column) bool {
	on := func(v string) bool { return model.PlainValue(v) == "true" || model.PlainValue(v) == "1" }
	return (vocab.MayBeArmed.MatchString(c.Name) || isAmongAlarms(s, c)) && slices.ContainsFunc(c.Stats.Distinct, on)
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

// IsCommand reports whether s is a stream of commands sent to devices.
func IsCommand(s *model.Stream) bool {
	return !slices.ContainsFunc(s.Drafts, func(t *model.Draft) bool {
		return !vocab.ToDevice.MatchString(t.Levels[len(t.Levels)-1].Text)
	})
}

// HasSettings reports whether all topics of the stream carry settings.
func HasSettings(s *model.Stream) bool {
	return !slices.ContainsFunc(s.Drafts, func(t *model.Draft) bool { return !t.IsSetting() })
}

// UsedInValidity reports whether c appears in the validity condition of the main value or of a position.
func UsedInValidity(s *model.Stream, c *model.Column) bool {
	return slices.ContainsFunc(append(Positions(s), s.MainValue()), func(v *model.Column) bool {
		return v != nil && strings.Contains(v.ValidWhen, sql.QuoteName(c.Name))
	})
}

// AlertName returns a unique name for a rule about one column.
func AlertName(s *model.Stream, c *model.Column, suffix string, taken map[string]int) string {
	alert := prose.Camel(vocab.Snake(s.Name)+"_"+vocab.Snake(c.Name)) + suffix
	taken[alert]++
	if taken[alert] > 1 { // v1_1 and v11 have the same name in camel case
		alert += fmt.Sprint(taken[alert])
	}
	return alert
}

// ReportsHealthy reports whether the first value of c means that the device is healthy.
func ReportsHealthy(s *model.Stream, c *model.Column) bool {
	switch first := c.Stats.First(); {
	case first == "false" || first == "0":
		noFault := first == "false" && vocab.IllName.MatchString(c.Name) // a 0 may be a count
		return vocab.ErrorName.MatchString(c.Name) || vocab.FaultName.MatchString(c.Name) || noFault
	case first == "true" || first == "1":
		return isHealthFlag(s, c)
	default:
		return c.Type == "STRING" && vocab.WellWord.MatchString(first) && !vocab.ModeName.MatchString(c.Name)
	}
}

// isHealthFlag reports whether c is true while the device is healthy. An online flag on its own topic is a last will,
// which the silence alert covers.
func isHealthFlag(s *model.Stream, c *model.Column) bool {
	link := vocab.LinkName.MatchString(c.Name) && len(s.Drafts) == 1 && !s.HasBirths()
	return link || (vocab.WellName.MatchString(c.Name) && !strings.Contains(c.Name, "packets"))
}
