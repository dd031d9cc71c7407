package discover

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"signalbox/edge/decode"
)

// A time that a device says and its readings do not get is found by what it shows, however it is called and written.

// untimed names readings that lack the time which others of their stream have.
func (s *stream) untimed(faults []decode.Fault) []Finding {
	for _, f := range faults {
		if f.Stream == s.name && f.Reason == decode.NoTime && f.Count > 2 && len(s.measures()) > 0 {
			return oneFinding("%s: %s: %s. If they have their time in another place, write a mapping of their own for them, with where", s.name, count(int(f.Count), "reading"), clean(f.Detail, 160))
		}
	}
	return nil
}

// clockBeside is a column with the time of a value that comes on a topic beside its own, and as often: the one that is called after
// it, the only one, or the one that a person has said. nil = there is none.
func (s *stream) clockBeside(value *col) *col {
	var list []*col
	for _, t := range s.tables {
		for i := range t.columns {
			if c := &t.columns[i]; c.From == t.time.From && len(t.sources) == 1 && len(s.tables) > 1 && value != nil && c.Name != value.Name && (c.When == nil || maps.Equal(c.When, value.When)) && (t.timeSaid || c.v.n*2 > value.v.n && !notNow.MatchString(c.Name) && !s.ofOtherBranch(t, value)) {
				if t.timeSaid || strings.TrimSuffix(c.Name, "_"+lastPart(c.Name)) == value.Name {
					return c
				}
				list = append(list, c)
			}
		}
	}
	list = slices.CompactFunc(list, func(x, y *col) bool {
		return writtenAs.ReplaceAllString(x.Name, "") == writtenAs.ReplaceAllString(y.Name, "")
	})
	if len(list) != 1 || len(list[0].v.distinct) < 2 && list[0].v.n > 1 {
		return nil
	}
	return list[0]
}

// ofOtherBranch reports a time that does not stand beside a value, where several branches have one of that name: battery/captured
// says nothing about parking/latitude.
func (s *stream) ofOtherBranch(clock *table, value *col) bool {
	last := len(clock.levels) - 1
	twin := func(t *table) bool {
		return t != clock && t.onlyTime() && t.levels[len(t.levels)-1].text == clock.levels[last].text
	}
	beside := func(t *table) bool {
		return t.hasColumn(value.Name) && strings.HasPrefix(filter(t.levels), filter(clock.levels[:last])+"/")
	}
	return slices.ContainsFunc(s.tables, twin) && !slices.ContainsFunc(s.tables, beside)
}

// onlyTime reports a topic that has nothing but a time.
func (t *table) onlyTime() bool { return len(t.sources) == 1 && t.time.From == t.sources[0].from }

// writtenAs are the ends of the names of one time that is sent in several forms.
var writtenAs = regexp.MustCompile(`_?(utc|local|unix|iso|epoch|ms)$`)

// clockWithin is the time that stands with a value in an object of its own, in SQL. "" = there is none, or it does not run: then it may be
// that of the last change.
func (s *stream) clockWithin(value *col) string {
	at := strings.LastIndexByte(value.From, '.') + 1
	if at < 3 || !oneValue.MatchString(value.From[at:]) {
		return ""
	}
	for _, c := range s.columns {
		member, beside := strings.CutPrefix(c.From, value.From[:at])
		if beside && timeNames.MatchString(snake(member)) && c.v.run() && c.asTime() != "" {
			return c.asTime()
		}
	}
	return ""
}

// run reports times that are each about as old when they are received.
func (s *values) run() bool {
	var ages []time.Duration
	for _, m := range s.times {
		at, err := decode.ReadTime(m.text)
		if err != nil {
			return false
		}
		ages = append(ages, m.near.Sub(at))
	}
	return len(s.distinct) > 1 && len(ages) > 1 && slices.Max(ages)-slices.Min(ages) < oneMoment && ages[0].Abs() < maxAhead
}

// withZone are times of RFC 3339.
var withZone = lazy(`^\d{4}-\d\d-\d\dT[\d:.]+(Z|[+-]\d\d:\d\d)$`)

// aside names a time that the device says, and that its readings do not have. Those that are unreadable have been named.
func (s *stream) aside(e *evidence, unreadable []string) []Finding {
	if c := s.clockBeside(s.main()); c != nil {
		return oneFinding("%s: %s comes on a topic of its own. The newest values have it for their time (%s). Means go by the time of receipt; if values may come late, let the sender write them and their time into one message", s.name, c.Name, s.main().Name+ownTime)
	}
	for _, c := range s.columns {
		if strings.HasSuffix(c.Name, "_2") && strings.HasSuffix(c.From, "[1]") && timeNames.MatchString(strings.TrimSuffix(c.Name, "_2")) {
			return oneFinding("%s: %s is a list of times, so the lists beside it may be series. Their values have columns by place and one time; write rows and time.plus in edge.yaml", s.name, clean(strings.TrimSuffix(c.From, "[1]"), 60))
		}
	}
	if state := s.statesWithTimes(); len(state) > 1 {
		return oneFinding("%s: %s are topics with a time each, and have columns. If they are states of one device, write one mapping in edge.yaml, with {state} in their place and a column from it", s.name, clean(strings.Join(state, ", "), 80))
	}
	if t := s.tables[0]; t.parent != nil && t.time.From != "received" && len(s.columns) == len(s.keys()) {
		return oneFinding("%s has nothing but a time (%s). If that is the time of the other values of its message, write it into their mappings in edge.yaml", s.name, clean(t.time.From, 60))
	}
	own := func(t *table) bool {
		return t.untimed || t.timeSaid && !t.onlyTime() || t.time.From != "received" && !ofSending.MatchString(lastPart(t.time.From)) && t.stream != "" && len(t.columns) > 1+len(s.keys())
	}
	timed := slices.ContainsFunc(s.tables, own)
	measured := slices.ContainsFunc(s.tables, func(t *table) bool { return t.timeSaid || measuredTime.MatchString(t.time.From) })
	var list []string
	var answer fmt.Stringer
	for _, c := range s.columns {
		better := measuredTime.MatchString(c.Name) && !measured
		switch {
		case list == nil && c.Type == "DOUBLE" && (!timed && (ageName.MatchString(c.Name) && c.v.hi > 60 && c.v.hi < 1e8 || ageInMinutes.MatchString(c.Name) && c.v.hi >= 1) || !measured && ageOfReading.MatchString(c.Name) && c.v.hi > 5):
			if heard, _ := s.heardBeside(s.main()); heard != "" {
				return oneFinding("%s: %s (%s) seems to say how old the values are. %s shows that; means go by the time of the message", s.name, c.Name, short(c.v.hi), s.main().Name+ownTime)
			}
			return oneFinding("%s: %s (%s) seems to say how old the values are, and their time does not show that. If that matters, let the sender write seconds since 1970 into each message", s.name, c.Name, short(c.v.hi))
		case timed && !better, c.apart, len(c.v.times) == 0, len(c.v.distinct) < 2 && !e.brief:
		case len(s.tables) == 1 && c.From != "" && c.From == s.tables[0].time.From: // it is the time
		case c.From != "$" && slices.Contains(unreadable, c.From):
		case strings.HasSuffix(c.Name, ofMinute), notNow.MatchString(c.Name) && c.Name != "since" && (timed || !c.startsAnew()):
		case c.holdsTimes(better), c.v.showClock(), !timed && (c.looksLikeTime() || e.brief && c.v.showDay()):
			list = append(list, fmt.Sprintf("%s (%s)", c.Name, clean(c.v.distinct[0], 40)))
			if c.When == nil && !c.topic && (len(list) > 1 || !slices.ContainsFunc(s.tables, func(t *table) bool { return t.hasColumn(c.Name) && t.time.From == c.From })) {
				answer = cmp.Or(answer, s.timeFrom(&c))
			}
		}
	}
	if list == nil {
		return nil
	}
	if answer == nil {
		answer = advice("edit time in edge.yaml")
	}
	return oneFinding("%s: %s seems to have the time of the measurement, which the readings do not get. If values may come late, let the sender write seconds since 1970 into each message, or: %s", s.name, clean(strings.Join(list, " or "), maxNamed), answer)
}

var (
	ageName      = lazy(`(^|_)(ag[eo]|last_seen|last_heard)(_(s|sec|seconds))?$`)
	ageInMinutes = lazy(`(^|_)(age_(min|minute)s?|(min|minute)s?_(ago|old))$`)
	ageOfReading = lazy(`(^|_)(s|secs?|seconds)_(ago|old|since_(last_)?(report|update|reading|fix|measurement))$|(^|_)(data|fix|gps|position|reading)_age(_s|_sec|_seconds)?$`)
)

// timesBeside lists the times of the last day in a stream whose readings have none of their own, whatever they are called.
func (s *stream) timesBeside(_ *evidence) []Finding {
	var list []string
	var answer fmt.Stringer
	for _, c := range s.columns {
		old := func(m moment) bool {
			ns, _, err := inUTC.Read(m.text, "", m.near)
			return err != nil || m.near.Sub(time.Unix(0, ns)) > maxBehind
		}
		recent := (len(c.v.distinct) > 1 || len(c.v.times) > 0 && ofUpdate.MatchString(c.Name)) && c.v.areRecent() && !slices.ContainsFunc(c.v.times, old)
		if !c.key && (recent || c.v.keepPace() || c.v.areToday() || c.showsTimeOfDay()) && !strings.HasSuffix(c.Name, ofMinute) {
			answer = cmp.Or(answer, s.timeFrom(&c))
			list = append(list, fmt.Sprintf("%s (%s)", c.Name, clean(c.v.first(), 40)))
		}
	}
	if len(list) == 0 || slices.ContainsFunc(s.tables, func(t *table) bool { return t.time.From != "received" || t.untimed || t.timeSaid }) {
		return nil
	}
	return oneFinding("%s, beside the time of receipt: %s. If one is the time of the measurement: %s", s.name, strings.Join(list, ", "), answer)
}

// showsTimeOfDay reports one that changes. Digits alone may be a duration, unless their name says otherwise.
func (c *col) showsTimeOfDay() bool {
	sure := strings.ContainsAny(c.v.first(), " Mm") || heardAt.MatchString(c.Name) || ofUpdate.MatchString(c.Name)
	return sure && len(c.v.distinct) > 1 && withTimeOfDay.MatchString(c.v.first()) && !notNow.MatchString(c.Name) && !c.apart
}

// withTimeOfDay are texts that end with one, behind a day without its year at most.
var withTimeOfDay = lazy(`^(\S{2,6} ){0,2}[012]?\d:[0-5]\d(:[0-5]\d)?( ?[AaPp][Mm])?$`)

// ofUpdate are times that stand still while a value is old.
var ofUpdate = lazy(`updat|measured|reported|last_seen|timestamp`)

// keepPace reports large numbers that count the seconds between their receipts, since whatever day.
func (s *values) keepPace() bool {
	if len(s.distinct) < 3 || !s.whole || s.lo < 1e8 || s.lo > s.hi || s.hi > 1e11 {
		return false
	}
	first, _ := decode.Number(s.times[0].text)
	return !slices.ContainsFunc(s.times, func(m moment) bool {
		f, _ := decode.Number(m.text)
		return math.Abs(f-first-m.near.Sub(s.times[0].near).Seconds()) > oneBurst.Seconds()
	})
}

// areToday reports dates that are each that of their receipt. The time of day may stand beside them.
func (s *values) areToday() bool {
	return len(s.times) > 0 && !slices.ContainsFunc(s.times, func(m moment) bool {
		return m.near.IsZero() || !anyDate.MatchString(m.text) || !m.showsDay() && m.text != m.near.Format("20060102")
	})
}

// startsAnew reports a start that is another one in most messages: that of a count, or of what is valid now.
func (c *col) startsAnew() bool {
	return (strings.Contains(c.Name, "start") || strings.Contains(c.Name, "valid") || strings.HasSuffix(c.Name, "from")) && len(c.v.distinct) > 2 && len(c.v.distinct)*3 >= len(c.v.times)
}

// holdsTimes reports times that a mapping can read, in a column that is called a time or, if measured says so, as only that of a measurement is.
func (c *col) holdsTimes(measured bool) bool {
	_, err := decode.ReadTime(c.v.first())
	return err == nil && (timeNames.MatchString(snake(c.Name)) || measured && fullTime.MatchString(c.v.first()))
}

// ofSending are times that are not that of the measurement, for sure.
var ofSending = lazy(`(?i)sen[dt]|transmit|publi|upload|recei|recv|server|arriv|creat`)

// calledTime are names of times, and of nothing else.
var calledTime = lazy(`(^|_)(time|timestamp|date|datetime)$`)

// looksLikeTime reports values that change, and are times of the last weeks, or texts that are called a time and have enough digits for one.
func (c *col) looksLikeTime() bool {
	return len(c.v.distinct) > 1 && (c.v.areRecent() || calledTime.MatchString(c.Name) && c.Type == "STRING" && written.MatchString(c.v.first()))
}

// statesWithTimes are the columns that are called as states are, and hold times.
func (s *stream) statesWithTimes() (names []string) {
	for _, c := range s.columns {
		if word := lastPart(c.Name); c.From == "$" && len(c.v.distinct) > 0 && opposites(word, word) && fullTime.MatchString(c.v.distinct[0]) {
			names = append(names, c.Name)
		}
	}
	return names
}

// epochs are other counts of time: their units in seconds, and when they begin. Spreadsheets, small controllers, Windows.
var epochs = [][2]float64{{86400, -2209161600}, {1, 946684800}, {1e-7, -11644473600}}

// counts reports a number that is one of them, and near the receipt.
func (m moment) counts(f float64, near time.Duration) bool {
	return slices.ContainsFunc(epochs, func(e [2]float64) bool { return math.Abs(f*e[0]+e[1]-float64(m.near.Unix())) < near.Seconds() })
}

var digitRun = regexp.MustCompile(`\d+`)

// showClock reports values that go on with the clock here, however they are written: nearly each has the minute of its receipt behind
// another number, or is a count of time.
func (s *values) showClock() bool {
	minutes, n := map[int]bool{}, 0
	for _, m := range s.times {
		runs, has := digitRun.FindAllString(m.text, maxPieces), false
		if f, ok := decode.Number(m.text); ok && (f > 1e8 || !s.whole) {
			first, _ := decode.Number(s.times[0].text) // of seconds since any day
			has = m.counts(f, maxBehind) || f > 1e8 && math.Abs(f-first-m.near.Sub(s.times[0].near).Seconds()) < oneMoment.Seconds()
		}
		for _, at := range []time.Time{m.near.UTC(), m.near.UTC().Add(-time.Minute)} {
			for i, run := range runs {
				number, _ := strconv.ParseInt(run[:min(10, len(run))], 10, 64)
				has = has || time.Unix(number, 0).Sub(at).Abs() < maxAhead || len(run) > 5 && strings.Contains(run, at.Format("1504")) ||
					len(run) < 3 && int(number) == at.Minute() && s.words > 0 && (i > 0 && len(runs) > 3 && len(runs) < 10 || strings.Contains(m.text, run+":") || strings.Contains(m.text, ":"+run))
			}
		}
		if has {
			n, minutes[m.near.Minute()] = n+1, true
		}
	}
	return len(minutes) > 2 && len(s.distinct) > 2 && n*10 >= len(s.times)*9
}

// showDay reports values that each have the day of their receipt or the one before, as a date or in a count of seconds. A minute is too
// short to see a clock run.
func (s *values) showDay() bool {
	return !slices.ContainsFunc(s.times, func(m moment) bool { return m.near.IsZero() || !m.showsDay() })
}

func (m moment) showsDay() bool {
	if f, ok := decode.Number(m.text); ok && m.counts(f, maxAhead) {
		return true
	}
	var numbers []int
	for _, run := range digitRun.FindAllString(m.text, maxPieces) {
		n, _ := strconv.Atoi(run[:min(10, len(run))])
		numbers = append(numbers, n)
	}
	has := func(day time.Time) bool {
		begins := func(layout string) bool {
			return len(m.text) >= len(layout)+4 && strings.HasPrefix(m.text, day.Format(layout))
		}
		return len(numbers) > 2 && slices.Contains(numbers, day.Year()) && slices.Contains(numbers, day.Day()) || slices.ContainsFunc([]string{"060102", "020106", "20060102", "02012006"}, begins)
	}
	return has(m.near) || has(m.near.AddDate(0, 0, -1)) || len(numbers) > 0 && time.Unix(int64(numbers[0]), 0).Sub(m.near).Abs() < maxAhead
}

// lately is how old a time may be that is known by its size alone.
const lately = 30 * 24 * time.Hour

// areRecent reports values that can each be read as a time of the last weeks, whatever they are called.
func (s *values) areRecent() bool {
	return !slices.ContainsFunc(s.times, func(m moment) bool {
		ns, _, err := inUTC.Read(m.text, "", m.near)
		age := m.near.Sub(time.Unix(0, ns))
		return err != nil || age > lately || age < -maxAhead
	})
}

// timeFrom makes a column the event time. That is only advice if the user has to add its format.
func (s *stream) timeFrom(c *col) fmt.Stringer {
	answer := s.answer(timeColumn, "from", c.Name)
	if _, _, err := inUTC.Read(c.v.first(), "", time.Time{}); err != nil {
		return advice(answer.String())
	}
	return answer
}
