// Package alerts is the stage that measures reporting intervals and writes alert rules.
package alerts

import (
	"cmp"
	"time"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

// WithIntervals returns a copy of a stream with the reporting interval of its devices, and with the values to watch
// marked.
func WithIntervals(s *model.Stream, e *model.Readings) *model.Stream {
	s = s.Clone()
	s.DeviceNames = keyValues(e, s.KeyIndexes())
	s.Nickname = findNickname(s, e)

	measureGaps(s, e)
	markWatched(s, e)
	mayStayConstant := s.MainValue() == nil || !s.MainValue().HasFractions()
	s.Uneven = (s.Irregular && mayStayConstant) || mayPauseLonger(s, e)
	setValueTimeouts(s, e)

	s.EventDriven, s.Sleeps = sendsEvents(s, e), sleepsAtNight(s, e)
	if !isNMEA(s) {
		s.MeasuringSQL, s.DrivingSQL = measuringCondition(s, e), drivingCondition(s, e)
	}

	markDeltas(s, e)
	markRaised(s, e)
	for i := range s.Columns {
		s.Columns[i].Class = s.Columns[i].Key && traits.IsClass(s, e, i)
	}

	return s
}

// WithEnds returns a copy of a stream that records how its alarms and states end. The sentinels must already be known.
func WithEnds(s *model.Stream, e *model.Readings) *model.Stream {
	s = s.Clone()
	markUnusedProbePort(s, e)
	markSentWithMain(s, e)
	markEndingValues(s, e)
	return s
}

// WithRestPeriods returns copies of all streams, and marks those that may be silent for a long time.
func WithRestPeriods(all []*model.Stream) []*model.Stream {
	out := make([]*model.Stream, len(all))
	for i, s := range all {
		out[i] = s.Clone()
	}
	markRestingStreams(out)
	markOccasional(out)
	return out
}

// markEndingValues marks the values that end with a null or by disappearing. The table of latest values would otherwise
// show them as current.
func markEndingValues(s *model.Stream, e *model.Readings) {
	if len(s.Drafts) != 1 || s.SendsChanges() {
		return
	}

	for i := range s.Columns {
		c := &s.Columns[i]
		number := c.Type == "DOUBLE" && !c.Key && c.When == nil
		if number && !c.IsTime() && c.Stats.Nulls+c.Stats.Unknown > 0 {
			c.Intermittent = disappears(e, i, e.GroupBy(s.KeyIndexes()))
		}

		if c.Type != "STRING" || c.Key || c.When != nil {
			continue
		}

		inList := s.Drafts[0].Rows != ""
		explicitNulls := c.Stats.Nulls+c.ParentNulls > 0 && c.Stats.Count+c.ParentNulls == len(e.Instants)
		c.Cleared = explicitNulls && (c.ParentNulls > 0 || inList)

		pairs, changed := e.Changes(i, s.KeyIndexes())
		filled := e.Filled(i)
		// A frequent state is not sent only on change, so its absence is meaningful.
		frequent := (pairs > changed && filled*2 > len(e.Instants)) || filled*4 > len(e.Instants)*3
		repeated := vocab.StateName.MatchString(c.Name) && frequent && !traits.IsCleared(s, c)
		absenceEnds := inList || repeated
		c.Intermittent = !c.Cleared && absenceEnds && disappears(e, i, e.GroupBy(s.KeyIndexes()))
	}
}

// setValueTimeouts sets the time after which each value counts as missing. That is five intervals, or an hour if the
// interval is unknown.
func setValueTimeouts(s *model.Stream, e *model.Readings) {
	keys := s.KeyIndexes()
	for i := range s.Columns {
		c := &s.Columns[i]
		if !c.IsPivotValue && !c.Watched {
			continue
		}

		last := map[int]time.Time{}
		pause := time.Duration(0)
		for row, device := range e.GroupBy(keys) {
			if e.Codes[i][row] > 0 {
				pause = max(pause, e.Times[row].Sub(cmp.Or(last[device], e.Times[row])))
				last[device] = e.Times[row]
			}
		}

		pairs, changed := e.Changes(i, keys)
		c.Periodic = e.Interval(e.RowsByDevice(keys, i)) > 0
		seq := e.Sequence(keys, i)
		regular := seq.Even || seq.Regular || c.Periodic
		repeats := changed < pairs // a value that is sent only on change never repeats
		measured := !c.Stats.Integers || vocab.NamesQuantity(c.Name)
		switch {
		case !c.IsPivotValue && !(c.Periodic && repeats):
		case regular, repeats:
			c.Timeout = timeoutFor(pause)
		case c.Type == "DOUBLE" && !vocab.UserSetting.MatchString(c.Name) && measured:
			c.Timeout = max(time.Hour, timeoutFor(pause))
		}
	}
}
