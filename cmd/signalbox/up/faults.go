package up

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/cmd/signalbox/discover"
	"signalbox/edge"
	"signalbox/edge/decode"
	"signalbox/engine/column/text"
)

// A fault ends when it has not recurred for faultLasts. That is long enough for the user to see one that occurred at
// night.
const (
	faultLasts  = 24 * time.Hour
	shownFaults = 5
	keptTopics  = 4 // example topics that are shown for one fault
)

// faultTracker tracks the decoding faults: messages that the agent has rejected, and values that it could not store. The
// agent only counts them since its start, so faultTracker works out which of them are still occurring.
type faultTracker struct {
	// faults begins with the fault that most recently got a new example, so that old faults cannot hide it.
	faults []*fault
}

// fault is one combination of stream, column and reason.
type fault struct {
	decode.Fault
	refused  bool      // the whole message was rejected
	examples []example // each has a different topic

	// count is the number of occurrences since the agent started, as of the last example seen. An example with a Number
	// up to count is therefore not new. times is the number that the notice shows. It survives a restart of the agent,
	// and begins again at 0 once the fault has ended.
	count, times uint64

	last time.Time // when the latest occurrence was seen
}

// example is the first faulty message of a topic. It is not replaced while the topic has the fault, so that the notice
// is printed only once. last is when the topic last had the fault.
type example struct {
	decode.Example
	last time.Time
}

// kept returns the faults that still apply after the agent has restarted with the edition now. An edit ends the faults
// of what it changes, and a new mapping ends those of its topics.
func (l *faultTracker) kept(before, now edition, mappings []decode.Mapping) (out faultTracker) {
	topics := before.added(mappings, false)
	edited := now.edited(before)

	for _, f := range l.faults {
		if edited(f.Stream, f.Column) || (f.refused && edited(f.Stream, discover.AnyPart)) {
			continue
		}
		f.examples = slices.DeleteFunc(f.examples, func(x example) bool { return topics.Has(x.Topic) })
		if len(f.examples) > 0 {
			f.count = 0 // the new agent counts from zero
			out.faults = append(out.faults, f)
		}
	}
	return out
}

// see records the examples of a fault that are new since the last call.
func (l *faultTracker) see(seen *decode.Fault, refused bool, now time.Time) {
	if len(seen.Examples) == 0 {
		return
	}

	at := slices.IndexFunc(l.faults, func(o *fault) bool {
		return o.Stream == seen.Stream && o.Column == seen.Column && o.Reason == seen.Reason && o.refused == refused
	})
	if at < 0 {
		at = len(l.faults)
		l.faults = append(l.faults, &fault{Fault: *seen, refused: refused})
	}
	f := l.faults[at]
	if now.Sub(f.last) > faultLasts {
		f.times = 0
	}

	had := len(f.examples)
	for _, x := range seen.Examples {
		if x.Number <= f.count {
			continue
		}
		// A message such as a last will needs no fix, and the no-data alert reports the device.
		if discover.IsPresence(x.Message) {
			f.count = x.Number
			continue
		}
		f.times += x.Number - f.count
		f.count = x.Number
		f.last = now
		if i := slices.IndexFunc(f.examples, func(o example) bool { return o.Topic == x.Topic }); i >= 0 {
			f.examples[i].last = now
		} else if len(f.examples) <= keptTopics { // one more shows that there are others
			f.examples = append(f.examples, example{x, now})
		}
	}

	// A fault with a new example moves to the front.
	if len(f.examples) > had {
		l.faults = slices.Insert(slices.Delete(l.faults, at, at+1), 0, f)
	}
}

// String describes the fault with an example message, and lists other topics that have it.
func (f *fault) String() string {
	x := f.examples[0]
	outcome := "does not fully match its mapping"
	times := fmt.Sprint("occurrences: ", f.times)
	switch {
	case f.refused:
		outcome = "was rejected"
	case f.Reason == decode.WrongType:
		outcome = "has a value that was not stored"
	case f.Reason == decode.NoTime:
		outcome = "was stored with the time of receipt"
	}

	var others []string
	for _, o := range f.examples[1:min(len(f.examples), keptTopics)] {
		others = append(others, o.Topic)
	}
	if len(f.examples) > keptTopics {
		others = append(others, "…")
	}
	if len(others) > 0 {
		times += ", also on " + strings.Join(others, ", ")
	}

	message := "A message"
	if !strings.ContainsRune(x.Message, '\uFFFD') { // neither binary nor compressed
		message = "The message `" + strings.Join(strings.Fields(x.Message), " ") + "`"
	}
	return fmt.Sprintf("%s on topic `%s` %s (%s), because %s", message, x.Topic, outcome, times,
		discover.ExplainFault(f.Reason, x.Detail))
}

// mayBeNew reports whether a rejected message looks like a new kind of message, for which discover --add could add a
// mapping: it has other fields, or numbers or bytes in another format.
func (f *fault) mayBeNew() bool {
	// For each reason, these characters suggest that the message has data.
	signs := map[decode.Reason]string{decode.Missing: ":", decode.WrongType: "{<=", decode.Malformed: "0123456789\uFFFD"}
	return f.refused && strings.ContainsAny(f.examples[0].Message, signs[f.Reason])
}

// repeats reports whether f only repeats another fault: the message was rejected because its only value has a fault
// that is reported separately.
func (l *faultTracker) repeats(f *fault) bool {
	return f.refused && slices.ContainsFunc(l.faults, func(o *fault) bool {
		return !o.refused && o.count == f.count && len(o.examples) > 0 && o.examples[0].Detail == f.examples[0].Detail
	})
}

// notice updates the faults from the agent's status. It returns the notice about those that are still occurring, or "".
func (l *faultTracker) notice(s *edge.Status, program, folder string, now time.Time) string {
	for _, f := range l.faults {
		f.examples = slices.DeleteFunc(f.examples, func(x example) bool { return now.Sub(x.last) > faultLasts })
	}

	for i, f := range s.Refused {
		if f.Reason != decode.Cleared { // an empty message is the normal way to delete a retained message
			l.see(&s.Refused[i], true, now)
		}
	}
	for i := range s.Faults {
		l.see(&s.Faults[i], false, now)
	}

	var lines []string
	more := ""
	add := ""
	for _, f := range l.faults {
		if len(f.examples) == 0 {
			continue
		}
		if f.refused {
			more = fmt.Sprintf("\nTo list the rejected messages: %s query 'SELECT * FROM `$rejected`'", program)
		}
		if f.mayBeNew() {
			add = fmt.Sprintf("\nTo add a mapping for a new format or a new kind of device: %s discover --add %s",
				program, folder)
		}
		if !l.repeats(f) {
			lines = append(lines, text.Visible(f.String()))
		}
	}

	if len(lines) == 0 {
		return ""
	}
	if n := len(lines) - shownFaults; n > 0 {
		lines = append(lines[:shownFaults], fmt.Sprintf("%d more", n))
	}
	return fmt.Sprintf("Some messages do not match their mapping in %[2]s.\n%[1]s%[3]s\nThis notice ends when you "+
		"fix the mapping, or a day after the last occurrence. To dismiss it now, open %[2]s and save it unchanged",
		strings.Join(lines, "\n"), edgeFile, add+more)
}
