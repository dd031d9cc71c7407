package traits

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/vocab"
	"signalbox/engine/sql"
)

// A gateway that repeats the values of a sensor may say beside them when it has heard it, or how long ago.

// HeardBeside is the time of a measurement as such a field says it, in SQL, and how old it has been. "" if there is
// none.
func HeardBeside(s *model.Stream, value *model.Column) (at string, oldest time.Duration) {
	if value == nil || len(s.Drafts) != 1 || value.When != nil || !value.IsMeasurement() {
		return "", 0
	}
	own := s.Drafts[0].Time
	for _, c := range s.Columns {
		cut := strings.LastIndexByte(c.From, '.') + 1
		switch member := vocab.Snake(c.From[cut:]); {
		case cut == 0, c.Name == value.Name, c.When != nil, !strings.HasPrefix(value.From, c.From[:cut]),
			strings.Contains(own.From+own.Plus, c.From):
		case vocab.HeardAt.MatchString(member) && c.Stats.FollowReceipt() &&
			(member != "fix_time" || vocab.Position.MatchString(value.Name)):
			return TimeSQL(&c), 0
		case vocab.HeardAgo.MatchString(member) && c.Type == "DOUBLE" && Unscaled(&c) && c.Stats.Min >= 0 &&
			c.Stats.Min <= c.Stats.Max:
			seconds, most := sql.QuoteName(c.Name), c.Stats.Max
			if vocab.LastPart(member) == "ms" {
				seconds, most = seconds+" / 1000", most/1000
			}
			return fmt.Sprintf("try_cast(CAST(time AS DOUBLE) - %s AS TIMESTAMP)", seconds),
				time.Duration(min(most, time.Hour.Seconds())) * time.Second
		}
	}
	return "", 0
}

// TimeSQL is a column as a TIMESTAMP, in SQL. "" if that would need its format or its zone.
func TimeSQL(c *model.Column) string {
	switch name := sql.QuoteName(c.Name); {
	case c.Type == "STRING" && vocab.WithZone.MatchString(c.Stats.First()), c.Type == "DOUBLE" && c.Stats.Max < 1e11:
		return "try_cast(" + name + " AS TIMESTAMP)"
	case c.Type == "DOUBLE" && c.Stats.Max < 1e14:
		return "try_cast(" + name + " / 1000 AS TIMESTAMP)"
	}
	return ""
}

// ClockBeside is a column with the time of a value that comes on a topic beside its own, and as often: the one that
// is called after it, the only one, or the one that the user has said. nil if there is none.
func ClockBeside(s *model.Stream, value *model.Column) *model.Column {
	var list []*model.Column
	for _, t := range s.Drafts {
		for i := range t.Columns {
			c := &t.Columns[i]
			timeTopic := c.From == t.Time.From && len(t.Sources) == 1 && len(s.Drafts) > 1
			besideValue := value != nil && c.Name != value.Name && (c.When == nil || maps.Equal(c.When, value.When))
			if timeTopic && besideValue &&
				(t.UserTime || c.Stats.Count*2 > value.Stats.Count && !vocab.OtherEventTime.MatchString(c.Name) &&
					!ofOtherBranch(s, t, value)) {
				if t.UserTime || strings.TrimSuffix(c.Name, "_"+vocab.LastPart(c.Name)) == value.Name {
					return c
				}
				list = append(list, c)
			}
		}
	}
	list = slices.CompactFunc(list, func(x, y *model.Column) bool {
		return writtenAs.ReplaceAllString(x.Name, "") == writtenAs.ReplaceAllString(y.Name, "")
	})
	if len(list) != 1 || len(list[0].Stats.Distinct) < 2 && list[0].Stats.Count > 1 {
		return nil
	}
	return list[0]
}

// ofOtherBranch reports a time that does not stand beside a value, where several branches have one of that name:
// battery/captured says nothing about parking/latitude.
func ofOtherBranch(s *model.Stream, clock *model.Draft, value *model.Column) bool {
	last := len(clock.Levels) - 1
	twin := func(t *model.Draft) bool {
		return t != clock && OnlyTime(t) && t.Levels[len(t.Levels)-1].Text == clock.Levels[last].Text
	}
	beside := func(t *model.Draft) bool {
		return t.HasColumn(value.Name) &&
			strings.HasPrefix(model.TopicFilter(t.Levels), model.TopicFilter(clock.Levels[:last])+"/")
	}
	return slices.ContainsFunc(s.Drafts, twin) && !slices.ContainsFunc(s.Drafts, beside)
}

// OnlyTime reports a topic that has nothing but a time.
func OnlyTime(t *model.Draft) bool { return len(t.Sources) == 1 && t.Time.From == t.Sources[0].From }

// writtenAs are the ends of the names of one time that is sent in several forms.
var writtenAs = regexp.MustCompile(`_?(utc|local|unix|iso|epoch|ms)$`)

var DigitRun = regexp.MustCompile(`\d+`)

// HasRowTimes reports rows that have times of their own: their places in a list say nothing.
func HasRowTimes(t *model.Draft) bool {
	return t.Every != "" || strings.HasPrefix(t.Time.From, "@.") || strings.HasPrefix(t.Time.From, "@[") ||
		strings.Contains(t.Time.Plus, "@.") || strings.HasPrefix(t.Time.From, "key(")
}
