package check

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
	"signalbox/internal/wording"
)

// These checks find unused device timestamps by their values, whatever their name or format.

const (
	minEpochSeconds      = 1e8 // smaller counts are durations
	maxEpochSeconds      = 1e11
	unixSecondsDigits    = 10
	minNotableAge        = 60 // in a field that is named like any age
	minNotableReadingAge = 5  // in a field that is named as the age of the reading
)

// missingTimestamps reports readings that lack the timestamp which others in their stream have.
func missingTimestamps(s *model.Stream, faults []decode.Fault) []model.Finding {
	for _, f := range faults {
		oftenMissing := f.Reason == decode.NoTime && f.Count > 2
		if f.Stream == s.Name && oftenMissing && len(s.Measurements()) > 0 {
			return oneFinding("stream `%s`: %s had no usable timestamp, and got the time of receipt instead. "+
				"That is fine if they arrive promptly. If their timestamp is in another field, add a second mapping "+
				"to edge.yaml that reads it, with a `where` filter that selects those messages. (Detail: %s)", s.Name,
				wording.Count(int(f.Count),
					"reading"), prose.Clean(model.PlainDetail(f.Detail), 160))
		}
	}
	return nil
}

// unusedTimestamps reports a device timestamp that is not the event time. Unreadable ones were reported earlier.
func unusedTimestamps(s *model.Stream, e *model.Readings, unreadable []string) []model.Finding {
	if c := traits.ClockBeside(s, s.MainValue()); c != nil {
		return oneFinding("stream `%s`: the device sends its timestamp (column `%s`) in a separate message, so the "+
			"readings get the time of receipt. Delayed readings would be averaged into the wrong minute. "+
			"If delays occur, make the device send value and timestamp in one message", s.Name, c.Name)
	}

	for _, c := range s.Columns {
		if strings.HasSuffix(c.Name, "_2") && strings.HasSuffix(c.From, "[1]") &&
			vocab.TimeNames.MatchString(strings.TrimSuffix(c.Name, "_2")) {
			return oneFinding("stream `%s`: field `%s` is a list of timestamps, so each message may hold a series of "+
				"readings. It is stored as a single reading, with a column for each list element. To store one "+
				"reading per element, use `rows` and time.plus on the mapping in edge.yaml: see \"Several rows in a "+
				"message\" in docs/mapping.md", s.Name,
				prose.Clean(strings.TrimSuffix(c.From, "[1]"), 60))
		}
	}

	if state := statesWithTimes(s); len(state) > 1 {
		return oneFinding("stream `%s`: the topics ending in %s have only a timestamp as their payload, and each "+
			"topic is stored in a separate column. If they name states of the device, one column is better. "+
			"For that, replace these mappings in edge.yaml with a single mapping: end its topic in {state}, and add "+
			"the column {name: state, from: \"{state}\"}", s.Name, prose.And(prose.EachName(state)))
	}

	if t := s.Drafts[0]; t.Parent != nil && t.Time.From != "received" && len(s.Columns) == len(s.Keys()) {
		return oneFinding("stream `%s` holds only a timestamp (field `%s`), and no measurements. If another stream "+
			"of the same topic should use that timestamp, set it as time.from on the other stream's mapping in "+
			"edge.yaml. Otherwise no action is needed", s.Name,
			prose.Clean(t.Time.From, 60))
	}

	own := func(t *model.Draft) bool {
		if t.Untimed || (t.UserTime && !traits.OnlyTime(t)) {
			return true
		}
		eventTime := t.Time.From != "received" && !vocab.SendingTerm.MatchString(vocab.LastPart(t.Time.From))
		return eventTime && t.Stream != "" && len(t.Columns) > 1+len(s.Keys())
	}
	timed := slices.ContainsFunc(s.Drafts, own)
	measured := slices.ContainsFunc(s.Drafts, func(t *model.Draft) bool {
		return t.UserTime || vocab.MeasuredTime.MatchString(t.Time.From)
	})

	var list []string
	var fix fmt.Stringer
	source := "such a column"
	for _, c := range s.Columns {
		better := vocab.MeasuredTime.MatchString(c.Name) && !measured
		otherEvent := vocab.OtherEventTime.MatchString(c.Name) && c.Name != "since"
		switch {
		case list == nil && c.Type == "DOUBLE" && isUnusedAge(&c, timed, measured):
			if heard, _ := traits.HeardBeside(s, s.MainValue()); heard != "" {
				return oneFinding("stream `%s`: field `%s` (e.g. %s) seems to say how old the values are. "+
					"That age is subtracted from the last-updated time (column `%s`). The one-minute averages ignore "+
					"it, so a value may count towards the wrong minute. If that matters, make the device send a Unix "+
					"timestamp", s.Name, c.Name,
					prose.Number(c.Stats.Max),
					s.MainValue().Name+traits.OwnTime)
			}
			return oneFinding("stream `%s`: field `%s` (e.g. %s) seems to say how old the values are. "+
				"It is not subtracted from their timestamps, so old values look current. If that matters, make the "+
				"device send a Unix timestamp in each message", s.Name,
				c.Name,
				prose.Number(c.Stats.Max))
		case timed && !better, c.Split:
		case len(c.Stats.Times) == 0, len(c.Stats.Distinct) < 2 && !e.Brief: // empty or constant
		case len(s.Drafts) == 1 && c.From != "" && c.From == s.Drafts[0].Time.From: // already the event time
		case c.From != "$" && slices.Contains(unreadable, c.From):
		case strings.HasSuffix(c.Name, model.OfMinute):
		case otherEvent && (timed || !isPeriodStart(&c)):
		case holdsTimes(&c, better), followsTime(&c, timed, e.Brief):
			list = append(list, fmt.Sprintf("`%s` (e.g. %s)", c.Name, prose.Clean(c.Stats.Distinct[0], 40)))
			selectable := c.When == nil && !c.InTopic
			usesIt := func(t *model.Draft) bool { return t.HasColumn(c.Name) && t.Time.From == c.From }
			if fix == nil && selectable && (len(list) > 1 || !slices.ContainsFunc(s.Drafts, usesIt)) {
				fix = timeSetting(s, &c)
				source = prose.Name(c.Name)
			}
		}
	}

	if list == nil {
		return nil
	}
	if fix == nil {
		fix = model.Advice("that column's path in the mapping in edge.yaml: time: {from: PATH}")
	}
	return oneFinding("stream `%s`: the time of the measurement may be in column %s, but the readings' timestamps do "+
		"not come from there. Delayed readings may therefore get the wrong time. To take the timestamp from %s, use %s",
		s.Name, prose.Clean(strings.Join(list, " or "), prose.MaxListLength), source, fix)
}

// isUnusedAge reports whether c holds an age that the event time ignores. timed means that the stream has an event
// time, and measured that it is known to be the time of measurement.
func isUnusedAge(c *model.Column, timed, measured bool) bool {
	seconds := vocab.AgeName.MatchString(c.Name) && c.Stats.Max > minNotableAge && c.Stats.Max < minEpochSeconds
	minutes := vocab.AgeInMinutes.MatchString(c.Name) && c.Stats.Max >= 1
	if !timed && (seconds || minutes) {
		return true
	}
	return !measured && vocab.AgeOfReading.MatchString(c.Name) && c.Stats.Max > minNotableReadingAge
}

// followsTime reports whether the values of c behave like times. Without an event time, weaker evidence is enough.
func followsTime(c *model.Column, timed, brief bool) bool {
	if tracksClock(c.Stats) {
		return true
	}
	if timed {
		return false
	}
	return looksLikeTime(c) || (brief && allShowDay(c.Stats))
}

// recentTimeFields reports fields with times of the last day in a stream that uses the time of receipt.
func recentTimeFields(s *model.Stream, _ *model.Readings) []model.Finding {
	var list []string
	var fix fmt.Stringer
	for _, c := range s.Columns {
		if c.Key || strings.HasSuffix(c.Name, model.OfMinute) {
			continue
		}

		old := func(m payload.TimedValue) bool {
			ns, _, err := payload.InUTC.Read(m.Text, "", m.Received)
			return err != nil || m.Received.Sub(time.Unix(0, ns)) > payload.MaxBehind
		}
		updated := len(c.Stats.Distinct) > 1 || (len(c.Stats.Times) > 0 && vocab.UpdateTerm.MatchString(c.Name))
		recent := updated && c.Stats.AreRecent() && !slices.ContainsFunc(c.Stats.Times, old)
		if current := recent || countsSeconds(c.Stats) || areToday(c.Stats); current || showsTimeOfDay(&c) {
			fix = cmp.Or(fix, timeSetting(s, &c))
			list = append(list, fmt.Sprintf("`%s` (e.g. %s)", c.Name, prose.Clean(c.Stats.First(), 40)))
		}
	}

	if len(list) == 0 ||
		slices.ContainsFunc(s.Drafts, func(t *model.Draft) bool {
			return t.Time.From != "received" || t.Untimed || t.UserTime
		}) {
		return nil
	}
	return oneFinding("stream `%s`: readings get the time of receipt, but a timestamp seems to be in %s. "+
		"If that is the time of the measurement, use %s", s.Name, prose.Labelled("column", list), fix)
}

// showsTimeOfDay reports a changing time of day. Digits alone may be a duration, unless the name says otherwise.
func showsTimeOfDay(c *model.Column) bool {
	sure := strings.ContainsAny(c.Stats.First(), " Mm") || vocab.HeardAt.MatchString(c.Name) ||
		vocab.UpdateTerm.MatchString(c.Name)
	changingTime := sure && len(c.Stats.Distinct) > 1 && timeOfDay.MatchString(c.Stats.First())
	return changingTime && !vocab.OtherEventTime.MatchString(c.Name) && !c.Split
}

// timeOfDay matches a time of day, optionally after a date without a year.
var timeOfDay = vocab.Compile(`^(\S{2,6} ){0,2}[012]?\d:[0-5]\d(:[0-5]\d)?( ?[AaPp][Mm])?$`)

// countsSeconds reports large integers that advance with the time of receipt, from any epoch.
func countsSeconds(s *payload.Stats) bool {
	outOfRange := s.Min < minEpochSeconds || s.Min > s.Max || s.Max > maxEpochSeconds
	if len(s.Distinct) < 3 || !s.Integers || outOfRange {
		return false
	}
	first, _ := decode.Number(s.Times[0].Text)
	return !slices.ContainsFunc(s.Times, func(m payload.TimedValue) bool {
		f, _ := decode.Number(m.Text)
		return math.Abs(f-first-m.Received.Sub(s.Times[0].Received).Seconds()) > model.OneBurst.Seconds()
	})
}

// areToday reports whether every value has the date of its receipt, with or without a time.
func areToday(s *payload.Stats) bool {
	return len(s.Times) > 0 && !slices.ContainsFunc(s.Times, func(m payload.TimedValue) bool {
		undated := m.Received.IsZero() || !vocab.AnyDate.MatchString(m.Text)
		return undated || (!showsDay(m) && m.Text != m.Received.Format("20060102"))
	})
}

// isPeriodStart reports a start time that changes often, such as that of a counting or validity period.
func isPeriodStart(c *model.Column) bool {
	named := strings.Contains(c.Name, "start") || strings.Contains(c.Name, "valid") || strings.HasSuffix(c.Name, "from")
	return named && len(c.Stats.Distinct) > 2 && len(c.Stats.Distinct)*3 >= len(c.Stats.Times)
}

// holdsTimes reports parsable times in a column that is named like a time. measured means that it is named like a time
// of measurement.
func holdsTimes(c *model.Column, measured bool) bool {
	if _, err := decode.ReadTime(c.Stats.First()); err != nil {
		return false
	}
	return vocab.TimeNames.MatchString(vocab.Snake(c.Name)) || (measured && vocab.FullTime.MatchString(c.Stats.First()))
}

// looksLikeTime reports changing values that are recent times, or strings with a time-like name and enough digits.
func looksLikeTime(c *model.Column) bool {
	timeString := vocab.CalledTime.MatchString(c.Name) && c.Type == "STRING" &&
		vocab.MayBeTimestamp.MatchString(c.Stats.First())
	return len(c.Stats.Distinct) > 1 && (c.Stats.AreRecent() || timeString)
}

// statesWithTimes returns the columns that are named like states and hold times.
func statesWithTimes(s *model.Stream) (names []string) {
	for _, c := range s.Columns {
		word := vocab.LastPart(c.Name)
		stateTopic := c.From == "$" && len(c.Stats.Distinct) > 0 && payload.Opposites(word, word)
		if stateTopic && vocab.FullTime.MatchString(c.Stats.Distinct[0]) {
			names = append(names, c.Name)
		}
	}
	return names
}

// epochs holds the unit in seconds and the Unix start time of the clocks of spreadsheets, microcontrollers and
// Windows.
var epochs = [][2]float64{{86400, -2209161600}, {1, 946684800}, {1e-7, -11644473600}}

// matchesEpoch reports whether f, in one of the epochs, is near the time of receipt.
func matchesEpoch(m payload.TimedValue, f float64, near time.Duration) bool {
	return slices.ContainsFunc(epochs, func(e [2]float64) bool {
		return math.Abs(f*e[0]+e[1]-float64(m.Received.Unix())) < near.Seconds()
	})
}

// tracksClock reports whether nearly every value, in any format, contains the minute of its receipt or is an epoch
// count.
func tracksClock(s *payload.Stats) bool {
	minutes := map[int]bool{}
	n := 0
	for _, m := range s.Times {
		runs := traits.DigitRun.FindAllString(m.Text, vocab.MaxPieces)
		has := false

		if f, ok := decode.Number(m.Text); ok && (f > minEpochSeconds || !s.Integers) {
			first, _ := decode.Number(s.Times[0].Text) // the value may count seconds since an unknown epoch
			drift := math.Abs(f - first - m.Received.Sub(s.Times[0].Received).Seconds())
			has = matchesEpoch(m, f, payload.MaxBehind) || (f > minEpochSeconds && drift < payload.OneMoment.Seconds())
		}

		for _, at := range []time.Time{m.Received.UTC(), m.Received.UTC().Add(-time.Minute)} {
			for i, run := range runs {
				number, _ := strconv.ParseInt(run[:min(unixSecondsDigits, len(run))], 10, 64)
				isUnixTime := time.Unix(number, 0).Sub(at).Abs() < payload.MaxAhead
				hasHourMinute := len(run) > 5 && strings.Contains(run, at.Format("1504"))
				amongDateParts := i > 0 && len(runs) > 3 && len(runs) < 10
				inTimestamp := amongDateParts || strings.Contains(m.Text, run+":") || strings.Contains(m.Text, ":"+run)
				equalsMinute := len(run) < 3 && int(number) == at.Minute()
				isMinute := equalsMinute && s.Words > 0 && inTimestamp
				if isUnixTime || hasHourMinute || isMinute {
					has = true
				}
			}
		}

		if has {
			n, minutes[m.Received.Minute()] = n+1, true
		}
	}

	return len(minutes) > 2 && len(s.Distinct) > 2 && n*10 >= len(s.Times)*9
}

// allShowDay reports whether every value has the day of its receipt or the day before. It serves captures too short to
// see a clock advance.
func allShowDay(s *payload.Stats) bool {
	return !slices.ContainsFunc(s.Times, func(m payload.TimedValue) bool { return m.Received.IsZero() || !showsDay(m) })
}

func showsDay(m payload.TimedValue) bool {
	if f, ok := decode.Number(m.Text); ok && matchesEpoch(m, f, payload.MaxAhead) {
		return true
	}

	var numbers []int
	for _, run := range traits.DigitRun.FindAllString(m.Text, vocab.MaxPieces) {
		n, _ := strconv.Atoi(run[:min(unixSecondsDigits, len(run))])
		numbers = append(numbers, n)
	}

	has := func(day time.Time) bool {
		begins := func(layout string) bool {
			return len(m.Text) >= len(layout)+4 && strings.HasPrefix(m.Text, day.Format(layout))
		}
		separated := len(numbers) > 2 && slices.Contains(numbers, day.Year()) && slices.Contains(numbers, day.Day())
		return separated || slices.ContainsFunc([]string{"060102", "020106", "20060102", "02012006"}, begins)
	}

	isUnixTime := len(numbers) > 0 && time.Unix(int64(numbers[0]), 0).Sub(m.Received).Abs() < payload.MaxAhead
	return has(m.Received) || has(m.Received.AddDate(0, 0, -1)) || isUnixTime
}

// timeSetting returns the setting that makes a column the event time. It returns it as plain advice if the user must
// also supply the format.
func timeSetting(s *model.Stream, c *model.Column) fmt.Stringer {
	fix := s.FixFor(model.TimeColumn, "from", c.Name)
	if _, _, err := payload.InUTC.Read(c.Stats.First(), "", time.Time{}); err != nil {
		return model.Advice(fix.String())
	}
	return fix
}
