package discover

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/edge/decode"
)

// A time that was taken and may be the wrong one is named, and so is one that could not be taken.

// leastApart is from which distance two times of a message are two moments.
const leastApart = 900 * time.Millisecond

// inFix are times of a position. They stand still without a fix, while the device measures other things.
var inFix = lazy(`(?i)\.(position|location|gps|gnss)\.`)

var lastUpdate = lazy(`^last_?update`)

// doubtTime names what speaks against the one of some times that was taken.
func (a *timeChooser) doubtTime(list []candidate, stamps []stamp, at int) {
	best := stamps[at]
	var others []string
	var fix fmt.Stringer = advice("edit time in edge.yaml")
	add := func(c *candidate, said string) {
		if others == nil && c.v.n > c.v.nulls && c.plus == nil {
			fix = a.setting("from", c.path)
		}
		others = append(others, said)
	}
	for i, s := range stamps {
		if c := &list[i]; s.score <= 0 && c.plus == nil && (len(c.v.distinct) > 1 || ofUpdate.MatchString(snake(c.key))) && c.v.areRecent() && !notNow.MatchString(snake(c.key)) && !former.MatchString(c.path) { // whatever it is called
			s = c.try("")
		}
		apart, earlier := (s.off - best.off).Abs(), s.off < best.off
		said := fmt.Sprintf("%s (%s apart)", clean(list[i].path, 80), apart.Round(time.Second))
		if s.local != best.local { // nobody knows the hours between them
			apart, earlier = (apart - apart.Round(time.Hour)).Abs(), true
			said = fmt.Sprintf("%s (%s)", clean(list[i].path, 80), clean(list[i].v.first(), 40))
		}
		if key := snake(list[i].key); i != at && apart < leastApart && s.score > 0 && (heardAt.MatchString(key) || lastUpdate.MatchString(key)) {
			if s.local == best.local {
				said = clean(list[i].path, 80) + " (the same so far; it may stop while old values are sent again)"
			}
			add(&list[i], said)
		}
		if i != at && apart >= leastApart && s.score > 0 && (s.score == best.score || (earlier || inFix.MatchString(list[at].path) || !sentTime.MatchString(snake(list[i].key))) && s.off.Abs() < maxBehind) && (list[i].depth/outside <= list[at].depth/outside || !timeNames.MatchString(snake(list[at].key))) && !slices.Contains(others, said) {
			add(&list[i], said)
		}
	}
	if len(others) > 0 {
		a.note(TimeField, a.stream, "other timestamps beside %s: %s. If one is the time of the measurement: %s", clean(list[at].path, 80), strings.Join(others, ", "), fix)
	}
	outer, around := false, false // an object around it, or around its list, has a time that advances with each message
	for i, s := range stamps {
		runs := s.score > 0 && s.known && s.spread < 5*time.Second && !measuredTime.MatchString(list[at].key)
		outer, around = outer || runs && list[i].depth < list[at].depth, around || runs && list[i].depth/outside > list[at].depth/outside
	}
	const advice = "It was taken for the time of the measurement; if it is that of something else, write time: {from: received} in edge.yaml"
	c, key := &list[at], snake(list[at].key)
	switch _, known := rankOfTime(key); {
	case c.path == "$": // on a topic of its own, which has another remark
	case around && c.growsOld():
		a.note(TimeField, a.stream, "%s is the same in later messages, so it may be the time of the last change. Then a steady value looks old, and its device silent. %s", clean(c.path, 60), advice)
	case (outer || !timeNames.MatchString(key)) && best.spread > 10*time.Second && !ownPlace.MatchString(c.path):
		a.note(TimeField, a.stream, "%s is now older, now newer. %s", clean(c.path, 60), advice)
	case (strings.Contains(key, "last") || !known && !ownPlace.MatchString(c.path) && !ending.MatchString(key)) && best.ahead() < -maxAhead && best.off > -maxBehind:
		a.note(TimeField, a.stream, "%s is %s before the receipt. %s", clean(c.path, 60), spell(-best.ahead()), advice)
	case toMinutes.MatchString(c.v.first()) && best.ahead() < -oneMoment && best.ahead() > -time.Minute:
		a.note(TimeField, a.stream, "%s has no seconds, so readings of one minute have the same time. %s", clean(c.path, 60), advice)
	}
}

// growsOld reports a member whose time comes again in a later message, when it is minutes old.
func (c *candidate) growsOld() bool {
	return strings.HasPrefix(c.path, "@.") && slices.ContainsFunc(c.v.times, func(m moment) bool {
		at, err := decode.ReadTime(m.text)
		return err == nil && m.near.Sub(at) > maxAhead && slices.ContainsFunc(c.v.times, func(o moment) bool { return o.text == m.text && o.near.Before(m.near) })
	})
}

// toMinutes are times that end without seconds.
var toMinutes = lazy(`\d[T ,]+\d\d?:\d\d?$`)

// dated are texts that look like a day with a time, or like one of the two.
var dated = lazy(`\d[-/. ](\d\d?|\pL{3,9})[-/. ,]+\d|\d\d?:\d\d`)

var dayName = lazy(`^(gps_|utc_)?(date|datum|fecha)$`)

// runs reports what advances with each message as a clock does, and is no uptime.
func (c *candidate) runs() bool {
	v, key := c.v, snake(c.key)
	if dayName.MatchString(key) && len(v.times) > 0 && v.words == 0 && v.lo > 31 { // 50126
		return true
	}
	if len(v.times) < 2 || len(v.distinct) <= len(v.times)/2 && len(v.distinct) < 4 || notNow.MatchString(key) {
		return false
	}
	first, last := v.times[0], v.times[len(v.times)-1]
	if v.words > 0 {
		return dated.MatchString(first.text) && (written.MatchString(first.text) || wordTime.MatchString(first.text)) && (timeNames.MatchString(key) || strings.Contains(first.text, first.near.Format("2006")) && strings.Contains(first.text, ":"))
	}
	x, _ := decode.Number(first.text)
	y, _ := decode.Number(last.text)
	pace := (y - x) / last.near.Sub(first.near).Seconds()
	uptime := pace > 0.01 && x/pace < (5*365*24*time.Hour).Seconds()
	return v.whole && v.lo > 1e10 && timeNames.MatchString(key) || y > x && !uptime && (len(key) > 1 && slices.Contains(timeOrder, key) || strings.Contains(key, "stamp"))
}

// noteTimes names what is called a time, changes as times do, and cannot be read as such.
func (a *timeChooser) noteTimes(list []candidate) {
	for i := range list {
		c := &list[i]
		if v := c.v; c.runs() && !c.short && !c.isDisplay() && !v.areRecent() {
			if slices.Contains(a.unreadable, c.path) && c.path != "$" { // on another topic
				return
			}
			a.unreadable = append(a.unreadable, c.path)
			a.note(TimeField, a.stream, "%s is %s: nobody can read that as a time, and the time of receipt is taken. If it is the time of the measurement, say its pattern in time.format, or let the sender write seconds since 1970", clean(c.key, 40), clean(v.times[0].text, 40))
			return
		}
	}
}

// better is the time that the readings speak for, where the names have chosen another one.
func better(list []candidate, stamps []stamp, at int) int {
	best, taken, have := at, &list[at], &stamps[at]
	for i := range list {
		c, s := &list[i], &stamps[i]
		if s.score > 0 && (c.runsBeside(s, taken, have) || c.comesBefore(s, taken, have)) && (best == at || s.score > stamps[best].score) {
			best = i
		}
	}
	return best
}

// sentLater reports a time that is so old that the agent would put it right, beside one of sending that shows the clock to be right.
func sentLater(list []candidate, stamps []stamp, at int) bool {
	for i, s := range stamps {
		if s.score > 0 && !s.local && s.off.Abs() < oneMoment && list[i].depth == list[at].depth && bySender.MatchString(list[i].key) {
			return !stamps[at].local && stamps[at].off < -slowClock
		}
	}
	return false
}

var bySender = lazy(`(?i)sen[dt]|transmit|publi|upload`)

// runsBeside reports a running clock around a time that stands now and then: that is the time of a past event.
func (c *candidate) runsBeside(s *stamp, taken *candidate, have *stamp) bool {
	stands := have.spread > oneMoment && taken.v.again && !measuredTime.MatchString(taken.key) && !ownPlace.MatchString(taken.path)
	return stands && s.known && s.spread < 5*time.Second && c.depth < taken.depth && c.depth/outside == taken.depth/outside
}

var (
	// measuredAt are names that say nothing but: it was measured then.
	measuredAt = lazy(`^(measured?|measurement|sampled?|observed|observation|reading|recorded|collected|captured|acquired)(_?(at|on|ts|time|timestamp))?$`)
	// speaksForAll are places whose time is not that of one part of a message.
	speaksForAll = lazy(`(?i)^[$@](\.(data|payload|values|telemetry|measurements?|readings?))*\.\w+$`)
)

// comesBefore reports a time that keeps pace with the messages, and is earlier than that of their sending, or of the gateway that decoded it.
func (c *candidate) comesBefore(s *stamp, taken *candidate, have *stamp) bool {
	key := snake(c.key)
	switch {
	case !s.steady || s.off >= have.off || s.local != have.local || former.MatchString(c.path):
		return false
	case decodedIn.MatchString(c.path) && !decodedIn.MatchString(taken.path):
		return c.depth < outside && s.off > -time.Hour && timeNames.MatchString(c.key) && !sentTime.MatchString(c.key) && !notNow.MatchString(key)
	case measuredAt.MatchString(key) && !measuredTime.MatchString(snake(taken.key)) && s.ahead() < -time.Minute:
		zone := (s.off - have.off - (s.off - have.off).Round(time.Hour)).Abs() < oneMoment // it may be a local time with a Z
		fresh := !c.rare && len(c.v.distinct) >= len(taken.v.distinct) && s.off > -maxBehind
		return fresh && !zone && c.depth/outside <= taken.depth/outside && !slices.Contains(clocks, s.time.Format) && speaksForAll.MatchString(c.path)
	case !sentTime.MatchString(snake(taken.key)) || taken.plus != nil || sentTime.MatchString(key) && !strings.HasPrefix(key, "last_update"):
		return false
	}
	return have.off-s.off >= leastApart && s.ahead() > -2*time.Minute && len(c.v.distinct)*2 > len(c.v.times) && !slices.Contains(clocks, s.time.Format)
}
