package alert

import (
	"slices"

	"signalbox/engine/column/codec"
	"signalbox/internal/feature"
)

// A polling gateway repeats the timestamp of the last change, and a frozen GPS repeats its last fix. Such a repeat
// counts as a new reading only if a value that the rule's conditions read has changed.

const (
	// sameMoment (µs) is how soon a row must follow the first row with its timestamp to count as an ordinary reading at
	// that time. Such rows come from timestamps in whole seconds, and from devices that send one message per quantity.
	// Also, a timestamp that is older than another of its key must persist this long to count as a frozen clock, rather
	// than as an upload of old readings.
	sameMoment = 5 * 1_000_000

	// maxMessageRows bounds the rows of one key and timestamp that are compared one by one.
	maxMessageRows = 256
)

// repetition says how a row relates to the earlier rows with its timestamp.
type repetition uint8

const (
	firstOfStamp repetition = iota // the row came with the first log entry that had its timestamp
	changed                        // the row repeats the timestamp with different values
	unchanged                      // the row repeats the timestamp and the values
)

// lastMessage remembers the latest timestamp of a key, and fingerprints of the values that came with it.
//
// The core does not know where a message ends. It treats the rows in the first log entry with a timestamp as one
// message, and compares later rows with those in turn. For example, after the rows A, B, a later A, B is unchanged, and
// in A, C only C has changed. If a later entry stops in the middle, the rows were really several messages. From then
// on, each row is compared with the last row that counted as new. Consecutive equal rows count as one.
type lastMessage struct {
	stamp  int64
	first  int64        // the clock of the first log entry with this timestamp; 0 if nothing is remembered
	entry  uint32       // the low bits of the clock of the latest such entry
	judged uint32       // the fingerprint of the last row that counted as new
	rows   *messageRows // nil or empty if the message has one row
}

// messageRows holds the fingerprints of a message with several rows.
type messageRows struct {
	prints   []uint32
	next     int32  // index in prints of the row that the next one is compared with
	previous uint32 // the fingerprint of the latest row
}

// note records a row and classifies it. entry is the clock of the row's log entry. live says whether the live alert
// will get the row if it has changed. If not, the next row counts as changed in its place.
func (m *lastMessage) note(stamp, entry int64, fingerprint uint32, live bool) repetition {
	// sameEntry says that the previous row came in the same log entry, and sameAsPrevious that it had the same values.
	sameEntry := uint32(entry) == m.entry
	sameAsPrevious := fingerprint == m.judged
	if r := m.rows; r != nil && len(r.prints) > 0 {
		sameAsPrevious = fingerprint == r.previous
		r.previous = fingerprint
	}

	isNew := stamp != m.stamp || m.first == 0
	m.stamp = stamp
	m.entry = uint32(entry)

	switch {
	case isNew:
		m.first = entry
		m.rows.clear()
	case entry == m.first:
		// The row is in the first log entry with this timestamp, so it extends the message.
		if !sameAsPrevious {
			m.addRow(fingerprint)
		}
	case sameEntry && sameAsPrevious:
		return unchanged
	default:
		return m.compare(fingerprint, sameEntry, live)
	}

	m.judged = fingerprint
	return firstOfStamp
}

func (r *messageRows) clear() {
	if r != nil {
		r.prints = r.prints[:0]
		r.next = 0
	}
}

// addRow appends a further row to the message in its first log entry.
func (m *lastMessage) addRow(fingerprint uint32) {
	if m.rows == nil {
		m.rows = &messageRows{}
	}
	if len(m.rows.prints) == 0 {
		m.rows.prints = append(m.rows.prints, m.judged)
	}
	m.rows.previous = fingerprint
	if len(m.rows.prints) < maxMessageRows {
		m.rows.prints = append(m.rows.prints, fingerprint)
	}
}

// compare compares a row that repeats the timestamp with the row expected in its place, and remembers it if it has
// changed.
func (m *lastMessage) compare(fingerprint uint32, sameEntry, live bool) repetition {
	r := m.rows
	was := &m.judged

	// If the previous log entry stopped in the middle, the rows were not one message.
	if r != nil && r.next != 0 && !sameEntry {
		r.clear()
	}
	if r != nil && len(r.prints) > 0 {
		was = &r.prints[r.next]
		r.next = (r.next + 1) % int32(len(r.prints))
	}

	if fingerprint == *was {
		return unchanged
	}

	// The live alert will not see this change. Store an inverted fingerprint, so that the next row differs too.
	if !live {
		fingerprint = ^fingerprint
	}
	*was = fingerprint
	m.judged = fingerprint
	return changed
}

func (m *lastMessage) clone() lastMessage {
	c := *m
	c.rows = nil
	if m.rows != nil && len(m.rows.prints) > 0 {
		c.rows = &messageRows{slices.Clone(m.rows.prints), m.rows.next, m.rows.previous}
	}
	return c
}

func (m *lastMessage) fields(f *codec.Fields) {
	f.Pass(&m.stamp, &m.first, &m.entry, &m.judged)
	codec.Maybe(f, &m.rows, func(r *messageRows) {
		codec.List(f, &r.prints, func(fingerprint *uint32) { f.Pass(fingerprint) })
		f.Pass(&r.next, &r.previous)
		if f.R != nil && (r.next < 0 || int(r.next) >= len(r.prints)) {
			f.R.Fail("row %d of a message with %d", r.next, len(r.prints))
		}
	})
}

// forgetMessage drops the state that detects repeats. A repeat of the last timestamp still does not count as new.
func (a instance) forgetMessage(features feature.Set) {
	if features.Has(feature.NewestRow) && a.decided != 0 && a.decided == a.message.stamp {
		a.decided++
	}
	a.message = lastMessage{}
	if a.cutoff != nil {
		a.cutoff.newest = lastMessage{}
	}
}

// observeRepeat handles an unchanged repeat. It does not count as a reading, but it shows that the state still holds at
// x.at. stamp is the row's own timestamp.
func (o *observer) observeRepeat(a instance, x *reading, stamp int64) {
	w := &a.rule.timing
	describes := a.Active() && a.rule.features().Has(feature.RepeatTexts) && a.rule.updatesTexts(x.cond, &a.machine)
	if describes {
		a.describe(x)
	}

	switch {
	case !a.Active():
	case x.cond == yes:
		confirmPending(&a.machine, x)
		if w.IsEvent() {
			a.note(input{kind: inputRepeat, at: max(x.at, a.Seen())})
		}
		a.Sustain(max(x.at, a.Seen()), w)
		if a.recovery.merges() && w.IsEvent() {
			a.recovery.enqueueReading(a, x, liveReading)
		}
	case stamp > a.Last():
		// The first copy of this row was too old to end the alert.
		ending := *x
		ending.at = stamp
		a.noteDecided(&ending, stamp)
		a.hear(stamp, o.NoDataAfter)
		a.evaluate(&ending, "")
	}

	// The repeat shows that the agent is online, so stop deferring and run the timers.
	if a.holdsTimer() {
		return
	}
	a.Defer(0, w)
	for a.Due() < x.at {
		if o.replays && !a.Calming() {
			a.openJournal()
		}
		a.elapse()
	}

	switch {
	case !describes || a.rule.def.severity < 0:
	case o.features.Has(feature.RepeatedMessages):
		o.repeated = append(o.repeated, repeatedKey{a.rule.packed[a.k], x.at})
	default:
		a.reportSeverity(x.at)
	}
}

// repeatedKey is an alert whose severity a repeat may have changed.
type repeatedKey struct {
	packed string // identifies the key, whose number changes if other keys are evicted
	at     int64
}

// reportRepeats reports severity changes after all rows of a batch. The rows of one message may have different
// severities, and only the last one counts.
func (o *observer) reportRepeats(r *ruleState) {
	for _, x := range o.repeated {
		if k, kept := r.index[x.packed]; kept {
			r.update(k, func(a instance) { a.reportSeverity(max(x.at, a.Last())) })
		}
	}
}
