package check

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
)

// A time that a device says and its readings do not get is found by what it shows, however it is called and written.

// untimed names readings that lack the time which others of their stream have.
func untimed(s *model.Stream, faults []decode.Fault) []model.Finding {
	for _, f := range faults {
		if f.Stream == s.Name && f.Reason == decode.NoTime && f.Count > 2 && len(s.Measurements()) > 0 {
			return oneFinding("%s: %s: %s. If they have their time in another place, write a mapping of their own "+
				"for them, with where", s.Name, prose.Count(int(f.Count), "reading"), prose.Clean(f.Detail, 160))
		}
	}
	return nil
}

// unusedTimestamps names a time that the device says, and that its readings do not have. Those that are unreadable
// have been named.
func unusedTimestamps(s *model.Stream, e *model.Readings, unreadable []string) []model.Finding {
	if c := traits.ClockBeside(s, s.MainValue()); c != nil {
		return oneFinding("%s: %s comes on a topic of its own. The newest values have it for their time (%s). Means "+
			"go by the time of receipt; if values may come late, let the sender write them and their time into one message",
			s.Name, c.Name, s.MainValue().Name+traits.OwnTime)
	}
	for _, c := range s.Columns {
		if strings.HasSuffix(c.Name, "_2") && strings.HasSuffix(c.From, "[1]") &&
			vocab.TimeNames.MatchString(strings.TrimSuffix(c.Name, "_2")) {
			return oneFinding("%s: %s is a list of times, so the lists beside it may be series. Their values have "+
				"columns by place and one time; write rows and time.plus in edge.yaml", s.Name,
				prose.Clean(strings.TrimSuffix(c.From, "[1]"), 60))
		}
	}
	if state := statesWithTimes(s); len(state) > 1 {
		return oneFinding("%s: %s are topics with a time each, and have columns. If they are states of one device, "+
			"write one mapping in edge.yaml, with {state} in their place and a column from it", s.Name,
			prose.Clean(strings.Join(state, ", "), 80))
	}
	if t := s.Drafts[0]; t.Parent != nil && t.Time.From != "received" && len(s.Columns) == len(s.Keys()) {
		return oneFinding("%s has nothing but a time (%s). If that is the time of the other values of its message, "+
			"write it into their mappings in edge.yaml", s.Name, prose.Clean(t.Time.From, 60))
	}
	own := func(t *model.Draft) bool {
		return t.Untimed || t.UserTime && !traits.OnlyTime(t) ||
			t.Time.From != "received" && !vocab.SendingTerm.MatchString(vocab.LastPart(t.Time.From)) && t.Stream != "" &&
				len(t.Columns) > 1+len(s.Keys())
	}
	timed := slices.ContainsFunc(s.Drafts, own)
	measured := slices.ContainsFunc(s.Drafts, func(t *model.Draft) bool {
		return t.UserTime || vocab.MeasuredTime.MatchString(t.Time.From)
	})
	var list []string
	var answer fmt.Stringer
	for _, c := range s.Columns {
		better := vocab.MeasuredTime.MatchString(c.Name) && !measured
		switch {
		case list == nil && c.Type == "DOUBLE" &&
			(!timed && (vocab.AgeName.MatchString(c.Name) && c.Stats.Max > 60 && c.Stats.Max < 1e8 ||
				vocab.AgeInMinutes.MatchString(c.Name) && c.Stats.Max >= 1) ||
				!measured && vocab.AgeOfReading.MatchString(c.Name) && c.Stats.Max > 5):
			if heard, _ := traits.HeardBeside(s, s.MainValue()); heard != "" {
				return oneFinding("%s: %s (%s) seems to say how old the values are. %s shows that; means go by the "+
					"time of the message", s.Name, c.Name, prose.Number(c.Stats.Max), s.MainValue().Name+traits.OwnTime)
			}
			return oneFinding("%s: %s (%s) seems to say how old the values are, and their time does not show that. "+
				"If that matters, let the sender write seconds since 1970 into each message", s.Name, c.Name,
				prose.Number(c.Stats.Max))
		case timed && !better, c.Split, len(c.Stats.Times) == 0, len(c.Stats.Distinct) < 2 && !e.Brief:
		case len(s.Drafts) == 1 && c.From != "" && c.From == s.Drafts[0].Time.From: // it is the time
		case c.From != "$" && slices.Contains(unreadable, c.From):
		case strings.HasSuffix(c.Name, model.OfMinute),
			vocab.OtherEventTime.MatchString(c.Name) && c.Name != "since" && (timed || !startsAnew(&c)):
		case holdsTimes(&c, better), showClock(c.Stats), !timed && (looksLikeTime(&c) || e.Brief && showDay(c.Stats)):
			list = append(list, fmt.Sprintf("%s (%s)", c.Name, prose.Clean(c.Stats.Distinct[0], 40)))
			if c.When == nil && !c.InTopic &&
				(len(list) > 1 ||
					!slices.ContainsFunc(s.Drafts, func(t *model.Draft) bool {
						return t.HasColumn(c.Name) && t.Time.From == c.From
					})) {
				answer = cmp.Or(answer, timeFrom(s, &c))
			}
		}
	}
	if list == nil {
		return nil
	}
	if answer == nil {
		answer = model.Advice("edit time in edge.yaml")
	}
	return oneFinding("%s: %s seems to have the time of the measurement, which the readings do not get. If values "+
		"may come late, let the sender write seconds since 1970 into each message, or: %s", s.Name,
		prose.Clean(strings.Join(list, " or "), prose.MaxListLength), answer)
}

// timesBeside lists the times of the last day in a stream whose readings have none of their own, whatever they are
// called.
func timesBeside(s *model.Stream, _ *model.Readings) []model.Finding {
	var list []string
	var answer fmt.Stringer
	for _, c := range s.Columns {
		old := func(m payload.TimedValue) bool {
			ns, _, err := payload.InUTC.Read(m.Text, "", m.Received)
			return err != nil || m.Received.Sub(time.Unix(0, ns)) > payload.MaxBehind
		}
		recent := (len(c.Stats.Distinct) > 1 || len(c.Stats.Times) > 0 && vocab.UpdateTerm.MatchString(c.Name)) &&
			c.Stats.AreRecent() && !slices.ContainsFunc(c.Stats.Times, old)
		if !c.Key && (recent || keepPace(c.Stats) || areToday(c.Stats) || showsTimeOfDay(&c)) &&
			!strings.HasSuffix(c.Name, model.OfMinute) {
			answer = cmp.Or(answer, timeFrom(s, &c))
			list = append(list, fmt.Sprintf("%s (%s)", c.Name, prose.Clean(c.Stats.First(), 40)))
		}
	}
	if len(list) == 0 ||
		slices.ContainsFunc(s.Drafts, func(t *model.Draft) bool {
			return t.Time.From != "received" || t.Untimed || t.UserTime
		}) {
		return nil
	}
	return oneFinding("%s, beside the time of receipt: %s. If one is the time of the measurement: %s",
		s.Name, strings.Join(list, ", "), answer)
}

// showsTimeOfDay reports one that changes. Digits alone may be a duration, unless their name says otherwise.
func showsTimeOfDay(c *model.Column) bool {
	sure := strings.ContainsAny(c.Stats.First(), " Mm") || vocab.HeardAt.MatchString(c.Name) ||
		vocab.UpdateTerm.MatchString(c.Name)
	return sure && len(c.Stats.Distinct) > 1 && withTimeOfDay.MatchString(c.Stats.First()) &&
		!vocab.OtherEventTime.MatchString(c.Name) && !c.Split
}

// withTimeOfDay are strings that end with one, behind a day without its year at most.
var withTimeOfDay = vocab.Compile(`^(\S{2,6} ){0,2}[012]?\d:[0-5]\d(:[0-5]\d)?( ?[AaPp][Mm])?$`)

// keepPace reports large numbers that count the seconds between their receipts, since whatever day.
func keepPace(s *payload.Stats) bool {
	if len(s.Distinct) < 3 || !s.Integers || s.Min < 1e8 || s.Min > s.Max || s.Max > 1e11 {
		return false
	}
	first, _ := decode.Number(s.Times[0].Text)
	return !slices.ContainsFunc(s.Times, func(m payload.TimedValue) bool {
		f, _ := decode.Number(m.Text)
		return math.Abs(f-first-m.Received.Sub(s.Times[0].Received).Seconds()) > model.OneBurst.Seconds()
	})
}

// areToday reports dates that are each that of their receipt. The time of day may stand beside them.
func areToday(s *payload.Stats) bool {
	return len(s.Times) > 0 && !slices.ContainsFunc(s.Times, func(m payload.TimedValue) bool {
		return m.Received.IsZero() || !vocab.AnyDate.MatchString(m.Text) ||
			!showsDay(m) && m.Text != m.Received.Format("20060102")
	})
}

// startsAnew reports a start that is another one in most messages: that of a count, or of what is valid now.
func startsAnew(c *model.Column) bool {
	return (strings.Contains(c.Name, "start") || strings.Contains(c.Name, "valid") || strings.HasSuffix(c.Name, "from")) &&
		len(c.Stats.Distinct) > 2 && len(c.Stats.Distinct)*3 >= len(c.Stats.Times)
}

// holdsTimes reports times that a mapping can read, in a column that is called a time or, if measured says so, as
// only that of a measurement is.
func holdsTimes(c *model.Column, measured bool) bool {
	_, err := decode.ReadTime(c.Stats.First())
	return err == nil &&
		(vocab.TimeNames.MatchString(vocab.Snake(c.Name)) || measured && vocab.FullTime.MatchString(c.Stats.First()))
}

// looksLikeTime reports values that change, and are times of the last weeks, or strings that are called a time and
// have enough digits for one.
func looksLikeTime(c *model.Column) bool {
	return len(c.Stats.Distinct) > 1 &&
		(c.Stats.AreRecent() ||
			vocab.CalledTime.MatchString(c.Name) && c.Type == "STRING" && vocab.MayBeTimestamp.MatchString(c.Stats.First()))
}

// statesWithTimes are the columns that are named as states are, and hold times.
func statesWithTimes(s *model.Stream) (names []string) {
	for _, c := range s.Columns {
		if word := vocab.LastPart(c.Name); c.From == "$" && len(c.Stats.Distinct) > 0 && payload.Opposites(word, word) &&
			vocab.FullTime.MatchString(c.Stats.Distinct[0]) {
			names = append(names, c.Name)
		}
	}
	return names
}

// epochs are other counts of time: their units in seconds, and when they begin. Spreadsheets, small controllers,
// Windows.
var epochs = [][2]float64{{86400, -2209161600}, {1, 946684800}, {1e-7, -11644473600}}

// counts reports a number that is one of them, and near the receipt.
func counts(m payload.TimedValue, f float64, near time.Duration) bool {
	return slices.ContainsFunc(epochs, func(e [2]float64) bool {
		return math.Abs(f*e[0]+e[1]-float64(m.Received.Unix())) < near.Seconds()
	})
}

// showClock reports values that go on with the clock here, however they are written: nearly each has the minute of
// its receipt behind another number, or is a count of time.
func showClock(s *payload.Stats) bool {
	minutes, n := map[int]bool{}, 0
	for _, m := range s.Times {
		runs, has := traits.DigitRun.FindAllString(m.Text, vocab.MaxPieces), false
		if f, ok := decode.Number(m.Text); ok && (f > 1e8 || !s.Integers) {
			first, _ := decode.Number(s.Times[0].Text) // of seconds since any day
			has = counts(m, f, payload.MaxBehind) ||
				f > 1e8 && math.Abs(f-first-m.Received.Sub(s.Times[0].Received).Seconds()) < payload.OneMoment.Seconds()
		}
		for _, at := range []time.Time{m.Received.UTC(), m.Received.UTC().Add(-time.Minute)} {
			for i, run := range runs {
				number, _ := strconv.ParseInt(run[:min(10, len(run))], 10, 64)
				isUnixTime := time.Unix(number, 0).Sub(at).Abs() < payload.MaxAhead
				hasHourMinute := len(run) > 5 && strings.Contains(run, at.Format("1504"))
				inTimestamp := i > 0 && len(runs) > 3 && len(runs) < 10 || strings.Contains(m.Text, run+":") ||
					strings.Contains(m.Text, ":"+run)
				isMinute := len(run) < 3 && int(number) == at.Minute() && s.Words > 0 && inTimestamp
				has = has || isUnixTime || hasHourMinute || isMinute
			}
		}
		if has {
			n, minutes[m.Received.Minute()] = n+1, true
		}
	}
	return len(minutes) > 2 && len(s.Distinct) > 2 && n*10 >= len(s.Times)*9
}

// showDay reports values that each have the day of their receipt or the one before, as a date or in a count of
// seconds. A minute is too short to see a clock run.
func showDay(s *payload.Stats) bool {
	return !slices.ContainsFunc(s.Times, func(m payload.TimedValue) bool { return m.Received.IsZero() || !showsDay(m) })
}

func showsDay(m payload.TimedValue) bool {
	if f, ok := decode.Number(m.Text); ok && counts(m, f, payload.MaxAhead) {
		return true
	}
	var numbers []int
	for _, run := range traits.DigitRun.FindAllString(m.Text, vocab.MaxPieces) {
		n, _ := strconv.Atoi(run[:min(10, len(run))])
		numbers = append(numbers, n)
	}
	has := func(day time.Time) bool {
		begins := func(layout string) bool {
			return len(m.Text) >= len(layout)+4 && strings.HasPrefix(m.Text, day.Format(layout))
		}
		return len(numbers) > 2 && slices.Contains(numbers, day.Year()) && slices.Contains(numbers, day.Day()) ||
			slices.ContainsFunc([]string{"060102", "020106", "20060102", "02012006"}, begins)
	}
	return has(m.Received) || has(m.Received.AddDate(0, 0, -1)) ||
		len(numbers) > 0 && time.Unix(int64(numbers[0]), 0).Sub(m.Received).Abs() < payload.MaxAhead
}

// timeFrom makes a column the event time. That is only advice if the user has to add its format.
func timeFrom(s *model.Stream, c *model.Column) fmt.Stringer {
	answer := s.FixFor(model.TimeColumn, "from", c.Name)
	if _, _, err := payload.InUTC.Read(c.Stats.First(), "", time.Time{}); err != nil {
		return model.Advice(answer.String())
	}
	return answer
}
