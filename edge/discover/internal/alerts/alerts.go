// Package alerts is the stage that measures reporting intervals and writes alert rules.
package alerts

import (
	"cmp"
	"time"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
)

// The table of latest values keeps a string until the next one comes. One that is over must not stand there with the
// time of now.

// WithIntervals returns a copy of a stream that knows how often its devices report, and which values to watch.
func WithIntervals(s *model.Stream, e *model.Readings) *model.Stream {
	s = s.Clone()
	s.DeviceNames = keyValues(e, s.KeyIndexes())
	s.Nickname = findNickname(s, e)
	measureGaps(s, e)
	markWatched(s, e)
	mayStayConstant := s.MainValue() == nil || !s.MainValue().HasFractions()
	s.Uneven = s.Irregular && mayStayConstant || mayPauseLonger(s, e)
	setValueTimeouts(s, e)
	s.EventDriven, s.Sleeps = sendsEvents(s, e), sleepsAtNight(s, e)
	if !hasFixes(s) {
		s.MeasuringSQL, s.DrivingSQL = measuringCondition(s, e), drivingCondition(s, e)
	}
	findSums(s, e)
	findRaised(s, e)
	for i := range s.Columns {
		s.Columns[i].Class = s.Columns[i].Key && traits.IsClass(s, e, i)
	}
	return s
}

// WithEnds returns a copy of a stream that knows how its alarms and states end. Sentinels must be known by now.
func WithEnds(s *model.Stream, e *model.Readings) *model.Stream {
	s = s.Clone()
	findEmptyPort(s, e)
	findAlong(s, e)
	findEnds(s, e)
	return s
}

// WithRestPeriods returns copies of all streams, with those marked that may be silent for long.
func WithRestPeriods(all []*model.Stream) []*model.Stream {
	out := make([]*model.Stream, len(all))
	for i, s := range all {
		out[i] = s.Clone()
	}
	markResting(out)
	markOccasional(out)
	return out
}

// findEnds marks the values whose end the messages show: by a null, or as elements of a list that no longer have them.
func findEnds(s *model.Stream, e *model.Readings) {
	if len(s.Drafts) != 1 || s.SendsChanges() {
		return
	}
	for i := range s.Columns {
		c := &s.Columns[i]
		if c.Type == "DOUBLE" && !c.Key && c.When == nil && !c.IsTime() && c.Stats.Nulls+c.Stats.Unknown > 0 { // whatever it is called
			c.Intermittent = disappears(e, i, e.GroupBy(s.KeyIndexes()))
		}
		if c.Type != "STRING" || c.Key || c.When != nil {
			continue
		}
		c.Cleared = c.Stats.Nulls+c.ParentNulls > 0 && c.Stats.Count+c.ParentNulls == len(e.Instants) &&
			(c.ParentNulls > 0 || s.Drafts[0].Rows != "")
		pairs, changed := e.Changes(i, s.KeyIndexes())
		repeated := vocab.StateName.MatchString(c.Name) &&
			(pairs > changed && e.Filled(i)*2 > len(e.Instants) || e.Filled(i)*4 > len(e.Instants)*3) &&
			!traits.IsCleared(s, c) // so it is not sent only when it changes
		c.Intermittent = !c.Cleared && (s.Drafts[0].Rows != "" || repeated) && disappears(e, i, e.GroupBy(s.KeyIndexes()))
	}
}

// setValueTimeouts finds out after which time a value is missed: five of its pauses, or an hour while its interval is
// not known.
func setValueTimeouts(s *model.Stream, e *model.Readings) {
	keys := s.KeyIndexes()
	for i := range s.Columns {
		c := &s.Columns[i]
		if !c.IsPivotValue && !c.Watched {
			continue
		}
		last, pause := map[int]time.Time{}, time.Duration(0)
		for row, device := range e.GroupBy(keys) {
			if e.Codes[i][row] > 0 {
				pause, last[device] = max(pause, e.Times[row].Sub(cmp.Or(last[device], e.Times[row]))), e.Times[row]
			}
		}
		pairs, changed := e.Changes(i, keys)
		c.Periodic = e.Interval(e.RowsByDevice(keys, i)) > 0
		switch k := e.Sequence(keys, i); {
		case !c.IsPivotValue && !(c.Periodic && changed < pairs):
		case k.Even, k.Regular, c.Periodic, changed < pairs: // what only sends changes does not repeat itself
			c.Timeout = timeoutFor(pause)
		case c.Type == "DOUBLE" && !vocab.UserSetting.MatchString(c.Name) &&
			(!c.Stats.Integers || vocab.NamesQuantity(c.Name)):
			c.Timeout = max(time.Hour, timeoutFor(pause))
		}
	}
}
