package discover

import (
	"math"
	"slices"
	"strings"
	"time"

	"signalbox/edge/decode"
)

// In the minute that discover listens, many devices send once. Then no name comes again, as no number of a message does, and the readings
// cannot tell the two apart. The name of the column may; where it does not, a person is asked.

// briefly is the time in which devices need not have sent twice.
const briefly = 3 * time.Minute

// longToken is the length from which a text beside the name of a device is that of a message.
const longToken = 20

// heardFor is the time between the receipts of the first and the last message of a stream.
func (s *stream) heardFor() time.Duration {
	var first, last time.Time
	for _, t := range s.tables {
		for _, m := range t.samples {
			if first.IsZero() || m.At.Before(first) {
				first = m.At
			}
			if m.At.After(last) {
				last = m.At
			}
		}
	}
	return last.Sub(first)
}

// few reports rows that have too few messages for a pace.
func (e *evidence) few(keys []int) bool {
	n, by := 0, e.by(keys)
	for row := range by {
		if row == 0 || by[row] != by[row-1] || e.message(row) != e.message(row-1) {
			n++
		}
	}
	return n < 4*e.rows(keys)
}

// named reports keys that tell devices apart, and not only what they measure.
func (s *stream) named(e *evidence, keys []int) bool {
	return e.varies(slices.DeleteFunc(slices.Clone(keys), func(k int) bool {
		return s.columns[k].called() == kind || e.counted[k] || areMeasured(s.columns[k].v.distinct)
	}))
}

// mayDiffer reports a column that is no key, and changes within a row as the names of devices might. Only a longer time would show it.
func (s *stream) mayDiffer(e *evidence, keys []int, c int) bool {
	col := &s.columns[c]
	if !e.brief || col.topic || col.passed || col.called() == counted || col.v.areStates() || col.v.areUnits() {
		return false
	}
	k, ids := e.course(keys, c), col.identifies() && (col.v.words > 0 || col.v.again || col.v.longNumbers())
	switch {
	case k.changes == 0, k.together:
		return false
	case !s.named(e, keys) && !k.even && !k.slow && k.changes*2 > k.pairs && col.isAnyText(): // nothing else names a device, and no pace shows one
		return true
	case col.called() == noKey:
		return false
	case ids && !s.named(e, keys): // and nothing else names a device
		return e.few(keys) || isHardID(col.v.first())
	}
	reading := col.Type == "DOUBLE" && col.called() > place && (s.named(e, keys) || isWord(lastPart(col.Name)))
	return e.few(keys) && !k.slow && !reading || k.changes*2 >= k.pairs && s.jumps(e, keys) && !sluggish.MatchString(col.Name)
}

// isAnyText reports a text that is not known to be a value, a time or a number of a message.
func (c *col) isAnyText() bool {
	return (c.v.words > 0 || c.v.names) && !c.apart && !c.v.areFleeting() && !passing.MatchString(snake(c.Name)) && !oneValue.MatchString(c.Name) && c.From != "$"
}

// jumps reports a temperature or a level that changes from one reading of a row to the next as none does.
func (s *stream) jumps(e *evidence, keys []int) bool {
	at, least := slices.IndexFunc(s.columns, func(c col) bool { return c.Type == "DOUBLE" && degrees.MatchString(c.Name) }), leastJump
	if at < 0 {
		at, least = slices.IndexFunc(s.columns, func(c col) bool { return c.Type == "DOUBLE" && sluggish.MatchString(c.Name) }), 5*leastJump
	}
	if at < 0 {
		return false
	}
	mean, _ := e.jump(&s.columns[at], at, keys)
	return mean > least
}

// sluggish are measurements that change little within a minute.
var sluggish = lazy(`(^|_)(level|volume|fill|lit(er|re)s|m3|kwh|energy|total|soc)(_|$)`)

// heardOnce adds keys whose values never come again in a row, or hardly.
func (s *stream) heardOnce(e *evidence, keys []int, log *keyLog) []int {
	for {
		c := s.likeliestName(e, keys)
		if c < 0 {
			return keys
		}
		col, k, known := &s.columns[c], e.course(keys, c), s.named(e, keys)
		switch sure := col.callsOnlyDevices(); {
		case sure && (!known || !k.slow && !k.even):
		case e.brief && s.jumps(e, keys) && (!col.mayBeOfMessage() || !known && k.quick == k.changes):
			if !s.confirmKey(e, c, keys, log) {
				return keys
			}
		case !e.brief && (col.v.areFleeting() && col.mayBeOfMessage() || col.v.ofMessages() && e.varies(keys) && e.again(keys)): // a device would have sent again
			col.passed = true
			return keys
		case k.slow && (k.even || known && col.Type != "STRING"): // at the pace of one device
			col.passed = sure && col.Type == "STRING"
			return keys
		case known && (k.slow || !e.few(keys) || col.mayBeOfMessage() && !s.jumps(e, keys)), e.grows(keys, c, math.Inf(1)) && (known || k.pairs > 2): // the next message of one device, more likely
			col.passed = !known || sure || visitor.MatchString(col.Name) || !e.grows(keys, c, 2) && len(col.v.distinct[0]) < longToken
			return keys
		case !s.confirmKey(e, c, keys, log):
			return keys
		}
		keys = append(keys, c)
	}
}

// likeliestName finds the column that may be such a key, -1 = there is none.
func (s *stream) likeliestName(e *evidence, keys []int) int {
	best, first := -1, math.MaxInt
	for i := range s.columns {
		c := &s.columns[i]
		if slices.Contains(keys, i) || c.topic || c.asked || c.passed || s.isCard(c) || s.isReading(c) || len(c.v.distinct) < 2 || c.v.areStates() || e.filled(i)*2 < len(e.at) {
			continue
		}
		order := 2 * int(c.called())
		if c.callsOnlyDevices() {
			order--
		}
		if order >= first || !c.mayBeName() || !e.brief && (s.named(e, keys) || !c.identifies()) {
			continue
		}
		k := e.course(keys, i)
		never := k.changes == k.pairs && k.returns == 0 && (e.brief || !k.even || !k.slow)
		if hardly := e.brief && k.changes*4 > k.pairs*3 && !e.again(append(slices.Clone(keys), i)); k.pairs > 0 && (never || hardly) {
			best, first = i, order
		}
	}
	return best
}

// grows reports numbers that grow with each message of a row, by a step at most.
func (e *evidence) grows(keys []int, c int, step float64) bool {
	last := map[int]float64{}
	for row, device := range e.by(keys) {
		f, ok := decode.Number(e.texts[c][e.codes[c][row]])
		if before, had := last[device]; !ok || had && (f <= before || f > before+step) {
			return false
		}
		last[device] = f
	}
	return true
}

// rankOfElement is the rank of a member of a list that may have come once, so that its names could not come again. noKey = it is none such.
func (s *stream) rankOfElement(e *evidence, i int) rank {
	c := &s.columns[i]
	if !e.brief || !strings.HasPrefix(c.From, "@.") {
		return noKey
	}
	switch r := c.called(); {
	case r == device && !c.mayBeOfMessage() && (c.calledAsDevice() || c.Type == "STRING" || endsInID(c.Name)),
		(r == place || r == kind) && c.v.ofMessages() && (c.Type == "STRING" || idWord.MatchString(c.Name)) && e.course(nil, i).together:
		return r
	}
	return noKey
}
