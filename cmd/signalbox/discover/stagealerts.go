package discover

// withIntervals returns a copy of a stream that knows how often its devices report, and which values to watch.
func withIntervals(s *stream, e *evidence) *stream {
	s = s.clone()
	s.names = e.names(s.keyPlaces())
	s.nickname = s.findNickname(e)
	s.measurePauses(e)
	s.markMissed(e)
	mayStayConstant := s.main() == nil || !s.main().hasFractions()
	s.uneven = s.byChance && mayStayConstant || s.mayPauseLonger(e)
	s.paceNames(e)
	s.events, s.sleeps = s.sendsEvents(e), s.sleepsAtNight(e)
	if !s.hasFixes() {
		s.measuring, s.drives = s.paced(e), s.driving(e)
	}
	s.findSums(e)
	s.findRaised(e)
	for i := range s.columns {
		s.columns[i].class = s.columns[i].key && s.isClass(e, i)
	}
	return s
}

// withEnds returns a copy of a stream that knows how its alarms and states end. Sentinels must be known by now.
func withEnds(s *stream, e *evidence) *stream {
	s = s.clone()
	s.findEmptyPort(e)
	s.findAlong(e)
	s.findEnds(e)
	return s
}

// withRestPeriods returns copies of all streams, with those marked that may be silent for long.
func withRestPeriods(all []*stream) []*stream {
	out := make([]*stream, len(all))
	for i, s := range all {
		out[i] = s.clone()
	}
	markResting(out)
	markOccasional(out)
	return out
}
