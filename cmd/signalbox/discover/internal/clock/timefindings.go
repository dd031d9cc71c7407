package clock

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
)

const (
	minTimeGap     = 900 * time.Millisecond // closer timestamps in a message mark the same moment
	erraticSpread  = 10 * time.Second       // a delay that varies more is reported
	maxUptime      = 5 * 365 * 24 * time.Hour
	minUptimeRate  = 0.01 // units per second
	maxDayOfMonth  = 31
	maxUnixSeconds = 1e10
)

// positionPath matches fields of a position. Their timestamp stalls without a GPS fix, while other measurements go on.
var positionPath = vocab.Compile(`(?i)\.(position|location|gps|gnss)\.`)

var lastUpdate = vocab.Compile(`^last_?update`)

// looksCurrent reports a field of recent timestamps, even if it is not named as a time.
func (c *timeField) looksCurrent() bool {
	key := vocab.Snake(c.key)
	updates := len(c.stats.Distinct) > 1 || vocab.UpdateTerm.MatchString(key)
	ofOtherEvent := vocab.OtherEventTime.MatchString(key) || vocab.PreviousValue.MatchString(c.path)
	return updates && !ofOtherEvent && c.stats.AreRecent()
}

// reportAlternatives reports other timestamps that could be the event time instead of list[at].
func (ch *Chooser) reportAlternatives(list []timeField, estimates []timeEstimate, at int) {
	best := estimates[at]
	var others []string
	var fix fmt.Stringer = model.Advice("its path in the mapping in edge.yaml: time: {from: PATH}")
	add := func(c *timeField, description string) {
		if others == nil && c.stats.Count > c.stats.Nulls && c.parts == nil {
			fix = ch.setting("from", c.path)
		}
		if !slices.Contains(others, description) {
			others = append(others, description)
		}
	}

	for i, s := range estimates {
		if c := &list[i]; s.score <= 0 && c.parts == nil && c.looksCurrent() {
			s = c.tryFormat("")
		}
		if i == at || s.score <= 0 {
			continue
		}

		apart := (s.offset - best.offset).Abs()
		earlier := s.offset < best.offset
		description := fmt.Sprintf("`%s`, which differs from it by %s", prose.Clean(list[i].path, 80), prose.Gap(apart))
		// The zone offset between the two is unknown, so ignore whole hours.
		if s.local != best.local {
			apart = (apart - apart.Round(time.Hour)).Abs()
			earlier = true
			description = fmt.Sprintf("`%s` (e.g. %s)", prose.Clean(list[i].path, 80),
				prose.Clean(list[i].stats.First(), 40))
		}

		key := vocab.Snake(list[i].key)
		if apart < minTimeGap && (vocab.HeardAt.MatchString(key) || lastUpdate.MatchString(key)) {
			if s.local == best.local {
				description = prose.Name(list[i].path) +
					", which has matched it so far but may differ for resent readings"
			}
			add(&list[i], description)
		}

		mayBeMeasured := earlier || positionPath.MatchString(list[at].path) || !vocab.SentTime.MatchString(key)
		plausible := s.score == best.score || (mayBeMeasured && s.offset.Abs() < payload.MaxBehind)
		asClose := list[i].depth/outerDepth <= list[at].depth/outerDepth ||
			!vocab.TimeNames.MatchString(vocab.Snake(list[at].key))
		competes := apart >= minTimeGap && plausible && asClose
		if competes {
			add(&list[i], description)
		}
	}

	if len(others) > 0 {
		ch.Note(model.TimeField, ch.stream, "readings get their timestamp from field `%s`. The messages also have %s. "+
			"If the latter is the real time of the measurement, use %s",
			prose.Clean(list[at].path, 80), strings.Join(others, ", and "), fix)
	}
}

// reportDoubts reports the evidence against the chosen timestamp, list[at].
func (ch *Chooser) reportDoubts(list []timeField, estimates []timeEstimate, at int) {
	ch.reportAlternatives(list, estimates, at)

	best := estimates[at]
	// outer means that a less deeply nested field has a running clock. around means that a field outside the rows has
	// one.
	outer, around := false, false
	for i, s := range estimates {
		runs := s.isRunning() && !vocab.MeasuredTime.MatchString(list[at].key)
		outer = outer || (runs && list[i].depth < list[at].depth)
		around = around || (runs && list[i].depth/outerDepth > list[at].depth/outerDepth)
	}

	const advice = "To use the time of receipt instead, set time: {from: received} on the mapping in edge.yaml"
	c := &list[at]
	key := vocab.Snake(list[at].key)
	_, known := rankOfTime(key)
	positional := vocab.OwnPlace.MatchString(c.path)
	unusualName := !known && !positional && !periodEnd.MatchString(key)
	erratic := best.spread > erraticSpread && !positional
	late := best.clockOffset() < -payload.MaxAhead && best.offset > -payload.MaxBehind

	switch {
	case c.path == "$": // a timestamp on its own topic gets another finding
	case around && c.repeatsWhenStale():
		ch.Note(model.TimeField, ch.stream, "readings get their timestamp from field `%s`, but it stays the same from "+
			"one message to the next. If it is the time of the last change, a device with a steady value will seem "+
			"to have stopped sending. %s", prose.Clean(c.path, 60), advice)
	case erratic && (outer || !vocab.TimeNames.MatchString(key)):
		ch.Note(model.TimeField, ch.stream, "readings get their timestamp from field `%s`, but it lags behind the time "+
			"of receipt by a varying amount, so it may be the time of some other event. %s",
			prose.Clean(c.path, 60), advice)
	case late && (strings.Contains(key, "last") || unusualName):
		ch.Note(model.TimeField, ch.stream, "readings get their timestamp from field `%s`, but it is %s before the "+
			"time of receipt, so it may be the time of some other event. %s",
			prose.Clean(c.path, 60), prose.Duration(-best.clockOffset()), advice)
	case withoutSeconds.MatchString(c.stats.First()) && best.clockOffset() < -payload.OneMoment &&
		best.clockOffset() > -time.Minute:
		ch.Note(model.TimeField, ch.stream, "readings get their timestamp from field `%s`, which has no seconds, so "+
			"readings within one minute share a timestamp. %s",
			prose.Clean(c.path, 60), advice)
	}
}

// repeatsWhenStale reports a row timestamp that is repeated in a later message, when it is minutes old.
func (c *timeField) repeatsWhenStale() bool {
	return strings.HasPrefix(c.path, "@.") && slices.ContainsFunc(c.stats.Times, func(m payload.TimedValue) bool {
		at, err := decode.ReadTime(m.Text)
		return err == nil && m.Received.Sub(at) > payload.MaxAhead &&
			slices.ContainsFunc(c.stats.Times, func(o payload.TimedValue) bool {
				return o.Text == m.Text && o.Received.Before(m.Received)
			})
	})
}

// withoutSeconds matches times without seconds.
var withoutSeconds = vocab.Compile(`\d[T ,]+\d\d?:\d\d?$`)

// advancesLikeClock reports a field that advances with each message and is not an uptime.
func (c *timeField) advancesLikeClock() bool {
	v, key := c.stats, vocab.Snake(c.key)
	numericDate := len(v.Times) > 0 && v.Words == 0 && v.Min > maxDayOfMonth // such as 50126
	if numericDate && vocab.DayName.MatchString(key) {
		return true
	}

	rarelyChanges := len(v.Distinct) <= len(v.Times)/2 && len(v.Distinct) < enoughDistinct
	if len(v.Times) < 2 || rarelyChanges || vocab.OtherEventTime.MatchString(key) {
		return false
	}

	first, last := v.Times[0], v.Times[len(v.Times)-1]
	if v.Words > 0 {
		looksLikeDate := vocab.DateLike.MatchString(first.Text) &&
			(vocab.MayBeTimestamp.MatchString(first.Text) || vocab.WordTime.MatchString(first.Text))
		hasYearAndTime := strings.Contains(first.Text, first.Received.Format("2006")) && strings.Contains(first.Text, ":")
		return looksLikeDate && (vocab.TimeNames.MatchString(key) || hasYearAndTime)
	}

	x, _ := decode.Number(first.Text)
	y, _ := decode.Number(last.Text)
	rate := (y - x) / last.Received.Sub(first.Received).Seconds()
	uptime := rate > minUptimeRate && x/rate < maxUptime.Seconds()
	if v.Integers && v.Min > maxUnixSeconds && vocab.TimeNames.MatchString(key) {
		return true
	}
	named := (len(key) > 1 && slices.Contains(usualTimeNames, key)) || strings.Contains(key, "stamp")
	return y > x && !uptime && named
}

// reportUnparsable reports the first field that behaves like a timestamp but cannot be parsed.
func (ch *Chooser) reportUnparsable(list []timeField) {
	for i := range list {
		c := &list[i]
		isTimestamp := c.advancesLikeClock() && !c.sixDigits && !c.isClockDisplay()
		if v := c.stats; isTimestamp && !v.AreRecent() {
			if slices.Contains(ch.Unreadable, c.path) && c.path != "$" { // already reported for another topic
				return
			}

			ch.Unreadable = append(ch.Unreadable, c.path)
			ch.Note(model.TimeField, ch.stream, "the field `%s` (value: %s) cannot be parsed as a timestamp, so the "+
				"time of receipt is used. To use the field, set time.from and time.format in edge.yaml, or make the "+
				"device send a Unix timestamp",
				prose.Clean(c.key, 40), prose.Clean(v.Times[0].Text, 40))
			return
		}
	}
}

// preferredTime returns the index of a candidate that the values favour over list[at], which won by its name. It
// returns at if there is none.
func preferredTime(list []timeField, estimates []timeEstimate, at int) int {
	best := at
	chosen := &list[at]
	chosenEst := &estimates[at]

	for i := range list {
		c := &list[i]
		s := &estimates[i]
		better := s.score > 0 && (c.runsAroundStalled(s, chosen, chosenEst) || c.precedes(s, chosen, chosenEst))
		if better && (best == at || s.score > estimates[best].score) {
			best = i
		}
	}
	return best
}

// isDelayedDelivery reports a timestamp so old that the agent would correct it, although a send time beside it shows
// that the clock is right.
func isDelayedDelivery(list []timeField, estimates []timeEstimate, at int) bool {
	for i, s := range estimates {
		accurate := s.score > 0 && !s.local && s.offset.Abs() < payload.OneMoment
		if accurate && list[i].depth == list[at].depth && vocab.BySender.MatchString(list[i].key) {
			return !estimates[at].local && estimates[at].offset < -SlowClock
		}
	}
	return false
}

// runsAroundStalled reports whether c is a running clock in an object around the chosen timestamp, while that one
// stalls and so marks a past event. s is the estimate for c, and chosenEst that for the chosen field.
func (c *timeField) runsAroundStalled(s *timeEstimate, chosen *timeField, chosenEst *timeEstimate) bool {
	stalls := chosenEst.spread > payload.OneMoment && chosen.stats.Repeats
	pastEvent := stalls && !vocab.MeasuredTime.MatchString(chosen.key) && !vocab.OwnPlace.MatchString(chosen.path)
	encloses := c.depth < chosen.depth && c.depth/outerDepth == chosen.depth/outerDepth
	return pastEvent && s.isRunning() && encloses
}

// topLevelPath matches paths whose timestamp applies to the whole message or row.
var topLevelPath = vocab.Compile(`(?i)^[$@](\.(data|payload|values|telemetry|measurements?|readings?))*\.\w+$`)

// precedes reports whether c steadily precedes the chosen timestamp, and that one is a send time or a gateway's
// time. The parameters are those of runsAroundStalled.
func (c *timeField) precedes(s *timeEstimate, chosen *timeField, chosenEst *timeEstimate) bool {
	key := vocab.Snake(c.key)
	steadilyEarlier := s.steady && s.offset < chosenEst.offset && s.local == chosenEst.local
	isSendTime := vocab.SentTime.MatchString(key) && !strings.HasPrefix(key, "last_update")
	hasDate := !slices.Contains(partialFormats, s.time.Format)

	switch {
	case !steadilyEarlier || vocab.PreviousValue.MatchString(c.path):
		return false
	case vocab.DecodedIn.MatchString(c.path) && !vocab.DecodedIn.MatchString(chosen.path):
		named := vocab.TimeNames.MatchString(c.key) && !vocab.SentTime.MatchString(c.key) &&
			!vocab.OtherEventTime.MatchString(key)
		return c.depth < outerDepth && s.offset > -time.Hour && named
	case vocab.MeasuredAt.MatchString(key) && !vocab.MeasuredTime.MatchString(vocab.Snake(chosen.key)) &&
		s.clockOffset() < -time.Minute:
		if gap := s.offset - chosenEst.offset; (gap - gap.Round(time.Hour)).Abs() < payload.OneMoment {
			return false // it may be a local time marked as UTC
		}
		fresh := !c.rare && len(c.stats.Distinct) >= len(chosen.stats.Distinct) && s.offset > -payload.MaxBehind
		coversRow := c.depth/outerDepth <= chosen.depth/outerDepth && topLevelPath.MatchString(c.path)
		return fresh && hasDate && coversRow
	case !vocab.SentTime.MatchString(vocab.Snake(chosen.key)) || chosen.parts != nil || isSendTime:
		return false
	}

	shortlyBefore := chosenEst.offset-s.offset >= minTimeGap && s.clockOffset() > -nearReceipt
	return shortlyBefore && len(c.stats.Distinct)*2 > len(c.stats.Times) && hasDate
}

// SlowClock is the age above which the agent treats a device's clock as slow, if all its readings are that old.
const SlowClock = 30 * time.Second
