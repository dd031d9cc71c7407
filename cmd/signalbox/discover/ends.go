package discover

import "strings"

// The table of newest values keeps a text until the next one comes. One that is over must not stand there with the time of now.

// findEnds marks the values whose end the messages show: by a null, or as elements of a list that no longer have them.
func (s *stream) findEnds(e *evidence) {
	if len(s.tables) != 1 || s.sendsChanges() {
		return
	}
	for i := range s.columns {
		c := &s.columns[i]
		if c.Type == "DOUBLE" && !c.key && c.When == nil && !c.isTime() && c.v.nulls+c.v.unknown > 0 { // whatever it is called
			c.passes = e.leaves(i, e.by(s.keyPlaces()))
		}
		if c.Type != "STRING" || c.key || c.When != nil {
			continue
		}
		c.cleared = c.v.nulls+c.lacks > 0 && c.v.n+c.lacks == len(e.at) && (c.lacks > 0 || s.tables[0].rows != "")
		pairs, changed := e.changes(i, s.keyPlaces())
		repeated := stateName.MatchString(c.Name) && (pairs > changed && e.filled(i)*2 > len(e.at) || e.filled(i)*4 > len(e.at)*3) && !s.isCleared(c) // so it is not sent only when it changes
		c.passes = !c.cleared && (s.tables[0].rows != "" || repeated) && e.leaves(i, e.by(s.keyPlaces()))
	}
}

// leaves reports a column that a device has, and lacks in a later reading.
func (e *evidence) leaves(c int, by []int) bool {
	had := map[int]bool{}
	for row, device := range by {
		if had[device] && e.codes[c][row] == 0 {
			return true
		}
		had[device] = had[device] || e.codes[c][row] > 0
	}
	return false
}

// keptOverNull names numbers that were null after a value. Without a word, the number in the row would seem to be of now.
func (s *stream) keptOverNull(_ *evidence) []Finding {
	var names []string
	timed := s.withOwnTime()
	for _, c := range s.columns {
		if c.Type == "DOUBLE" && c.passes && timed[c.Name] {
			names = append(names, c.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return oneFinding("%s: some messages say that there is no value for %s. The row keeps the last number, with its time in %s. The page shows it in grey",
		s.name, clean(strings.Join(names, ", "), maxNamed), names[0]+ownTime)
}
