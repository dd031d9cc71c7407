package clock

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/vocab"
)

// A time that was taken and may be the wrong one is named, and so is one that could not be taken.

// leastApart is from which distance two times of a message are two moments.
const leastApart = 900 * time.Millisecond

// inFix are times of a position. They stand still without a fix, while the device measures other things.
var inFix = vocab.Compile(`(?i)\.(position|location|gps|gnss)\.`)

var lastUpdate = vocab.Compile(`^last_?update`)

// doubtTime names what speaks against the one of some times that was taken.
func (a *Chooser) doubtTime(list []timeField, stamps []timeEstimate, at int) {
	best := stamps[at]
	var others []string
	var fix fmt.Stringer = model.Advice("edit time in edge.yaml")
	add := func(c *timeField, said string) {
		if others == nil && c.v.Count > c.v.Nulls && c.plus == nil {
			fix = a.setting("from", c.path)
		}
		others = append(others, said)
	}
	for i, s := range stamps {
		if c := &list[i]; s.score <= 0 && c.plus == nil &&
			(len(c.v.Distinct) > 1 || vocab.UpdateTerm.MatchString(vocab.Snake(c.key))) && c.v.AreRecent() &&
			!vocab.OtherEventTime.MatchString(vocab.Snake(c.key)) && !vocab.PreviousValue.MatchString(c.path) { // whatever it is called
			s = c.try("")
		}
		apart, earlier := (s.off - best.off).Abs(), s.off < best.off
		said := fmt.Sprintf("%s (%s apart)", prose.Clean(list[i].path, 80), apart.Round(time.Second))
		if s.local != best.local { // nobody knows the hours between them
			apart, earlier = (apart - apart.Round(time.Hour)).Abs(), true
			said = fmt.Sprintf("%s (%s)", prose.Clean(list[i].path, 80), prose.Clean(list[i].v.First(), 40))
		}
		if key := vocab.Snake(list[i].key); i != at && apart < leastApart && s.score > 0 &&
			(vocab.HeardAt.MatchString(key) || lastUpdate.MatchString(key)) {
			if s.local == best.local {
				said = prose.Clean(list[i].path, 80) + " (the same so far; it may stop while old values are sent again)"
			}
			add(&list[i], said)
		}
		mayBeMeasured := earlier || inFix.MatchString(list[at].path) ||
			!vocab.SentTime.MatchString(vocab.Snake(list[i].key))
		plausible := s.score == best.score || mayBeMeasured && s.off.Abs() < payload.MaxBehind
		asClose := list[i].depth/outerDepth <= list[at].depth/outerDepth ||
			!vocab.TimeNames.MatchString(vocab.Snake(list[at].key))
		if i != at && apart >= leastApart && s.score > 0 && plausible && asClose && !slices.Contains(others, said) {
			add(&list[i], said)
		}
	}
	if len(others) > 0 {
		a.Note(model.TimeField, a.stream, "other timestamps beside %s: %s. If one is the time of the measurement: %s",
			prose.Clean(list[at].path, 80), strings.Join(others, ", "), fix)
	}
	outer, around := false, false // an object around it, or around its list, has a time that advances with each message
	for i, s := range stamps {
		runs := s.score > 0 && s.known && s.spread < 5*time.Second && !vocab.MeasuredTime.MatchString(list[at].key)
		outer, around = outer || runs && list[i].depth < list[at].depth, around ||
			runs && list[i].depth/outerDepth > list[at].depth/outerDepth
	}
	const advice = "It was taken for the time of the measurement; if it is that of something else, write time: " +
		"{from: received} in edge.yaml"
	c, key := &list[at], vocab.Snake(list[at].key)
	switch _, known := rankOfTime(key); {
	case c.path == "$": // on a topic of its own, which has another finding
	case around && c.growsOld():
		a.Note(model.TimeField, a.stream, "%s is the same in later messages, so it may be the time of the last "+
			"change. Then a steady value looks old, and its device silent. %s", prose.Clean(c.path, 60), advice)
	case (outer || !vocab.TimeNames.MatchString(key)) && best.spread > 10*time.Second &&
		!vocab.OwnPlace.MatchString(c.path):
		a.Note(model.TimeField, a.stream, "%s is now older, now newer. %s", prose.Clean(c.path, 60), advice)
	case (strings.Contains(key, "last") || !known && !vocab.OwnPlace.MatchString(c.path) && !periodEnd.MatchString(key)) &&
		best.ahead() < -payload.MaxAhead && best.off > -payload.MaxBehind:
		a.Note(model.TimeField, a.stream, "%s is %s before the receipt. %s",
			prose.Clean(c.path, 60), prose.Duration(-best.ahead()), advice)
	case toMinutes.MatchString(c.v.First()) && best.ahead() < -payload.OneMoment && best.ahead() > -time.Minute:
		a.Note(model.TimeField, a.stream, "%s has no seconds, so readings of one minute have the same time. %s",
			prose.Clean(c.path, 60), advice)
	}
}

// growsOld reports a field whose time comes again in a later message, when it is minutes old.
func (c *timeField) growsOld() bool {
	return strings.HasPrefix(c.path, "@.") && slices.ContainsFunc(c.v.Times, func(m payload.TimedValue) bool {
		at, err := decode.ReadTime(m.Text)
		return err == nil && m.Received.Sub(at) > payload.MaxAhead &&
			slices.ContainsFunc(c.v.Times, func(o payload.TimedValue) bool {
				return o.Text == m.Text && o.Received.Before(m.Received)
			})
	})
}

// toMinutes are times that end without seconds.
var toMinutes = vocab.Compile(`\d[T ,]+\d\d?:\d\d?$`)

// runs reports what advances with each message as a clock does, and is no uptime.
func (c *timeField) runs() bool {
	v, key := c.v, vocab.Snake(c.key)
	if vocab.DayName.MatchString(key) && len(v.Times) > 0 && v.Words == 0 && v.Min > 31 { // 50126
		return true
	}
	if len(v.Times) < 2 || len(v.Distinct) <= len(v.Times)/2 && len(v.Distinct) < 4 ||
		vocab.OtherEventTime.MatchString(key) {
		return false
	}
	first, last := v.Times[0], v.Times[len(v.Times)-1]
	if v.Words > 0 {
		return vocab.DateLike.MatchString(first.Text) &&
			(vocab.MayBeTimestamp.MatchString(first.Text) || vocab.WordTime.MatchString(first.Text)) &&
			(vocab.TimeNames.MatchString(key) ||
				strings.Contains(first.Text, first.Received.Format("2006")) && strings.Contains(first.Text, ":"))
	}
	x, _ := decode.Number(first.Text)
	y, _ := decode.Number(last.Text)
	pace := (y - x) / last.Received.Sub(first.Received).Seconds()
	uptime := pace > 0.01 && x/pace < (5*365*24*time.Hour).Seconds()
	return v.Integers && v.Min > 1e10 && vocab.TimeNames.MatchString(key) ||
		y > x && !uptime && (len(key) > 1 && slices.Contains(timeOrder, key) || strings.Contains(key, "stamp"))
}

// noteTimes names what is called a time, changes as times do, and cannot be read as such.
func (a *Chooser) noteTimes(list []timeField) {
	for i := range list {
		c := &list[i]
		if v := c.v; c.runs() && !c.short && !c.isDisplay() && !v.AreRecent() {
			if slices.Contains(a.Unreadable, c.path) && c.path != "$" { // on another topic
				return
			}
			a.Unreadable = append(a.Unreadable, c.path)
			a.Note(model.TimeField, a.stream, "%s is %s: nobody can read that as a time, and the time of receipt is "+
				"taken. If it is the time of the measurement, say its pattern in time.format, or let the sender "+
				"write seconds since 1970", prose.Clean(c.key, 40), prose.Clean(v.Times[0].Text, 40))
			return
		}
	}
}

// preferredTime is the time that the readings speak for, where the names have chosen another one.
func preferredTime(list []timeField, stamps []timeEstimate, at int) int {
	best, taken, have := at, &list[at], &stamps[at]
	for i := range list {
		c, s := &list[i], &stamps[i]
		if s.score > 0 && (c.runsBeside(s, taken, have) || c.comesBefore(s, taken, have)) &&
			(best == at || s.score > stamps[best].score) {
			best = i
		}
	}
	return best
}

// sentLater reports a time that is so old that the agent would put it right, beside one of sending that shows the
// clock to be right.
func sentLater(list []timeField, stamps []timeEstimate, at int) bool {
	for i, s := range stamps {
		if s.score > 0 && !s.local && s.off.Abs() < payload.OneMoment && list[i].depth == list[at].depth &&
			vocab.BySender.MatchString(list[i].key) {
			return !stamps[at].local && stamps[at].off < -SlowClock
		}
	}
	return false
}

// runsBeside reports a running clock around a time that stands now and then: that is the time of a past event.
func (c *timeField) runsBeside(s *timeEstimate, taken *timeField, have *timeEstimate) bool {
	stands := have.spread > payload.OneMoment && taken.v.Repeats && !vocab.MeasuredTime.MatchString(taken.key) &&
		!vocab.OwnPlace.MatchString(taken.path)
	return stands && s.known && s.spread < 5*time.Second && c.depth < taken.depth &&
		c.depth/outerDepth == taken.depth/outerDepth
}

// speaksForAll are places whose time is not that of one part of a message.
var speaksForAll = vocab.Compile(`(?i)^[$@](\.(data|payload|values|telemetry|measurements?|readings?))*\.\w+$`)

// comesBefore reports a time that keeps interval with the messages, and is earlier than that of their sending, or of
// the gateway that decoded it.
func (c *timeField) comesBefore(s *timeEstimate, taken *timeField, have *timeEstimate) bool {
	key := vocab.Snake(c.key)
	switch {
	case !s.steady || s.off >= have.off || s.local != have.local || vocab.PreviousValue.MatchString(c.path):
		return false
	case vocab.DecodedIn.MatchString(c.path) && !vocab.DecodedIn.MatchString(taken.path):
		return c.depth < outerDepth && s.off > -time.Hour && vocab.TimeNames.MatchString(c.key) &&
			!vocab.SentTime.MatchString(c.key) && !vocab.OtherEventTime.MatchString(key)
	case vocab.MeasuredAt.MatchString(key) && !vocab.MeasuredTime.MatchString(vocab.Snake(taken.key)) &&
		s.ahead() < -time.Minute:
		zone := (s.off - have.off - (s.off - have.off).Round(time.Hour)).Abs() < payload.OneMoment // it may be a local time with a Z
		fresh := !c.rare && len(c.v.Distinct) >= len(taken.v.Distinct) && s.off > -payload.MaxBehind
		return fresh && !zone && c.depth/outerDepth <= taken.depth/outerDepth && !slices.Contains(clocks, s.time.Format) &&
			speaksForAll.MatchString(c.path)
	case !vocab.SentTime.MatchString(vocab.Snake(taken.key)) || taken.plus != nil ||
		vocab.SentTime.MatchString(key) && !strings.HasPrefix(key, "last_update"):
		return false
	}
	return have.off-s.off >= leastApart && s.ahead() > -2*time.Minute && len(c.v.Distinct)*2 > len(c.v.Times) &&
		!slices.Contains(clocks, s.time.Format)
}

// SlowClock is from which age of all readings the agent takes their clock for slow.
const SlowClock = 30 * time.Second
