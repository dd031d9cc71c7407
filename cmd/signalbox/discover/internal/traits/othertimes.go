package traits

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/engine/sql"
)

// A gateway that repeats a sensor's values may add when it last received them, or their age.

// HeardBeside returns SQL for the measurement time that such a field gives for value, or "" if there is none. It also
// returns the greatest age seen.
func HeardBeside(s *model.Stream, value *model.Column) (at string, oldest time.Duration) {
	measured := value != nil && value.When == nil && value.IsMeasurement()
	if !measured || len(s.Drafts) != 1 {
		return "", 0
	}

	eventTime := s.Drafts[0].Time
	for _, c := range s.Columns {
		cut := strings.LastIndexByte(c.From, '.') + 1
		field := vocab.Snake(c.From[cut:])
		sibling := cut > 0 && c.Name != value.Name && strings.HasPrefix(value.From, c.From[:cut])
		applies := field != "fix_time" || vocab.Position.MatchString(value.Name)
		nonNegative := c.Type == "DOUBLE" && c.Stats.Min >= 0 && hasNumbers(&c)

		switch {
		case !sibling, c.When != nil, strings.Contains(eventTime.From+eventTime.Plus, c.From):
		case vocab.HeardAt.MatchString(field) && c.Stats.FollowReceipt() && applies:
			return TimeSQL(&c), 0
		case vocab.HeardAgo.MatchString(field) && nonNegative && Unscaled(&c):
			seconds := sql.QuoteName(c.Name)
			maxAge := c.Stats.Max
			if vocab.LastPart(field) == "ms" {
				seconds = seconds + " / 1000"
				maxAge = maxAge / 1000
			}
			return fmt.Sprintf("try_cast(CAST(time AS DOUBLE) - %s AS TIMESTAMP)", seconds),
				time.Duration(min(maxAge, time.Hour.Seconds())) * time.Second
		}
	}
	return "", 0
}

// TimeSQL returns SQL for a column as a TIMESTAMP, or "" if that would need its format or its zone.
func TimeSQL(c *model.Column) string {
	const maxEpochSeconds, maxEpochMillis = 1e11, 1e14
	zoned := c.Type == "STRING" && vocab.WithZone.MatchString(c.Stats.First())
	switch name := sql.QuoteName(c.Name); {
	case zoned, c.Type == "DOUBLE" && c.Stats.Max < maxEpochSeconds:
		return "try_cast(" + name + " AS TIMESTAMP)"
	case c.Type == "DOUBLE" && c.Stats.Max < maxEpochMillis:
		return "try_cast(" + name + " / 1000 AS TIMESTAMP)"
	}
	return ""
}

// ClockBeside returns the column of a sibling topic that carries a value's time about as often as the value, or nil.
// It is the one that the user chose, the one named after the value, or the only one.
func ClockBeside(s *model.Stream, value *model.Column) *model.Column {
	var candidates []*model.Column
	for _, t := range s.Drafts {
		for i := range t.Columns {
			c := &t.Columns[i]
			timeTopic := c.From == t.Time.From && len(t.Sources) == 1 && len(s.Drafts) > 1
			if !timeTopic || value == nil || c.Name == value.Name {
				continue
			}
			if c.When != nil && !maps.Equal(c.When, value.When) {
				continue
			}

			if t.UserTime {
				return c
			}
			asFrequent := c.Stats.Count*2 > value.Stats.Count
			if asFrequent && !vocab.OtherEventTime.MatchString(c.Name) && !isInOtherBranch(s, t, value) {
				if strings.TrimSuffix(c.Name, "_"+vocab.LastPart(c.Name)) == value.Name {
					return c
				}
				candidates = append(candidates, c)
			}
		}
	}

	candidates = slices.CompactFunc(candidates, func(x, y *model.Column) bool {
		return timeFormatSuffix.ReplaceAllString(x.Name, "") == timeFormatSuffix.ReplaceAllString(y.Name, "")
	})
	if len(candidates) != 1 || (len(candidates[0].Stats.Distinct) < 2 && candidates[0].Stats.Count > 1) {
		return nil
	}
	return candidates[0]
}

// isInOtherBranch reports whether a time is outside the value's topic branch, while several branches have a time of
// that name. For example, battery/captured says nothing about parking/latitude.
func isInOtherBranch(s *model.Stream, clock *model.Draft, value *model.Column) bool {
	last := len(clock.Levels) - 1
	isSameNamedTime := func(t *model.Draft) bool {
		return t != clock && OnlyTime(t) && t.Levels[len(t.Levels)-1].Text == clock.Levels[last].Text
	}
	hasValueInBranch := func(t *model.Draft) bool {
		return t.HasColumn(value.Name) &&
			strings.HasPrefix(model.TopicFilter(t.Levels), model.TopicFilter(clock.Levels[:last])+"/")
	}
	return slices.ContainsFunc(s.Drafts, isSameNamedTime) && !slices.ContainsFunc(s.Drafts, hasValueInBranch)
}

// OnlyTime reports whether the draft's topic carries nothing but a time.
func OnlyTime(t *model.Draft) bool { return len(t.Sources) == 1 && t.Time.From == t.Sources[0].From }

// timeFormatSuffix matches the suffixes of one time that is sent in several formats.
var timeFormatSuffix = regexp.MustCompile(`_?(utc|local|unix|iso|epoch|ms)$`)

var DigitRun = regexp.MustCompile(`\d+`)

// HasRowTimes reports whether the rows of a list have their own timestamps. Their position in the list then identifies
// nothing.
func HasRowTimes(t *model.Draft) bool {
	from := t.Time.From
	inElement := strings.HasPrefix(from, "@.") || strings.HasPrefix(from, "@[") || strings.HasPrefix(from, "key(")
	return t.Every != "" || inElement || strings.Contains(t.Time.Plus, "@.")
}
