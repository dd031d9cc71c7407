package discover

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/edge/decode"
	"signalbox/edge/recording"
)

// Devices of one kind may send on several topics, and get an update one after the other. A member that they gain fills one stream,
// however many runs of --add it takes.

// akin reports mappings for one kind of messages: they fill the same stream, and a column that is no key.
func akin(x, y *decode.Mapping, key []decode.Column) bool {
	return x.Stream == y.Stream && x.Rows == y.Rows && slices.ContainsFunc(x.Columns, func(c decode.Column) bool {
		same := func(o decode.Column) bool { return strings.EqualFold(o.Name, c.Name) }
		return c.From != "" && !ofTopic(c) && !slices.ContainsFunc(key, same) && slices.ContainsFunc(y.Columns, same)
	})
}

// giveStream says which stream a member fills: the one that has it from another topic, or else a new one for what known devices send
// besides, or one for devices of which nothing was read. streams are the new ones so far.
func (h Have) giveStream(a *analysis, old *decode.Mapping, m *member, samples []sample, keys map[string][]string, streams map[string]string) {
	key := keyOfMapping(old, keys)
	finds := func(c decode.Column) bool { finds, _ := m.through(c, old, samples, a.now); return finds }
	m.known = m.known && (len(key) == 0 || slices.ContainsFunc(key, ofTopic) || slices.ContainsFunc(key, finds)) // a topic that all share says nothing
	suffix, other := "_more", "_other"
	if !m.known {
		suffix, other = other, suffix
	}
	isAkin := func(o decode.Mapping) bool { return akin(old, &o, key) }
	for i := range h.Mappings {
		o := &h.Mappings[i]
		at := slices.IndexFunc(o.Columns, func(c decode.Column) bool {
			return len(c.When) == 0 && (c.From == m.from || slices.Contains(pathsOf(c), m.from))
		})
		if at < 0 || o.Rows != old.Rows || !slices.ContainsFunc(h.Mappings, func(k decode.Mapping) bool { return k.Topic == o.Topic && isAkin(k) }) {
			continue
		}
		c := o.Columns[at]
		c.Required, c.Type = false, cmp.Or(strings.ToUpper(c.Type), "STRING")
		if o.Stream == old.Stream { // a second mapping would make two readings of each message
			a.note(AlertCoverage, "", "the stream %s has the column %s for %s on %s, and its alerts do not count for it on %s. If it is the same, write that column into this mapping, too",
				old.Stream, c.Name, clean(m.from, 60), clean(o.Topic, 80), clean(old.Topic, 80))
		} else if _, fits := m.through(c, old, samples, a.now); fits && !strings.Contains(strings.TrimPrefix(o.Stream, snake(old.Stream)), other) && slices.Equal(namesOf(key), namesOf(keyOfMapping(o, keys))) {
			m.stream, m.like = o.Stream, &c
			return
		}
	}
	first := old.Columns
	if i := slices.IndexFunc(h.Mappings, isAkin); i >= 0 {
		first = h.Mappings[i].Columns
	}
	kind := fmt.Sprint(old.Stream, suffix, old.Rows, first)
	if streams[kind] == "" {
		streams[kind] = a.unique(strings.TrimSuffix(snake(old.Stream), suffix) + suffix)
	}
	m.stream = streams[kind]
}

func namesOf(columns []decode.Column) (out []string) {
	for _, c := range columns {
		out = append(out, strings.ToLower(c.Name))
	}
	return slices.Sorted(slices.Values(out))
}

// through runs the messages that have a member through one column. It reports whether that finds values, and whether all of them fit.
func (m *member) through(c decode.Column, old *decode.Mapping, samples []sample, now time.Time) (finds, fits bool) {
	with := *old
	with.Columns, with.Time, with.Where = []decode.Column{c}, decode.Time{From: "received"}, ""
	var messages []recording.Message
	for _, i := range slices.Compact(slices.Clone(m.in)) {
		messages = append(messages, *samples[i].Message)
	}
	tried, err := try([]decode.Mapping{with}, messages, now, func(string) bool { return false }, nil)
	if err != nil {
		return false, false
	}
	return len(tried.batches) > 0, !slices.ContainsFunc(tried.faults, func(f decode.Fault) bool { return f.Reason == decode.WrongType })
}
