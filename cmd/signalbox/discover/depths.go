package discover

import (
	"slices"
	"strings"

	"signalbox/edge/decode"
)

// Equal sensors may stand at different depths: shop/freezer1/temp, and shop/backroom/freezer4/temp. One limit must count for all, so they
// fill one stream. The deeper ones keep their further levels in their names, because a name may come at both depths later.

// joinDepths gives the tables of a stream to another one, if each has its equal there.
func joinDepths(list []*table) {
	joined := map[*table]bool{}
	for _, first := range list {
		own := slices.DeleteFunc(slices.Clone(list), func(t *table) bool { return t.stream != first.stream })
		var equals []*table
		for _, t := range own {
			at := slices.IndexFunc(list, func(o *table) bool {
				_, to := t.below(o)
				return to > 0 && o.stream != t.stream && (equals == nil || o.stream == equals[0].stream)
			})
			if at < 0 {
				break
			}
			equals = append(equals, list[at])
		}
		if len(equals) < len(own) {
			continue
		}
		for i, t := range own {
			o := equals[i]
			from, to := t.below(o)
			if !joined[o] {
				joined[o], o.columns[0].v = true, &values{}
				o.addNames(o.columns[0].v, from, from+1)
			}
			key := o.columns[0]
			t.addNames(key.v, from, to)
			key.From = pattern(t.levels[from:to])
			t.stream, t.columns = o.stream, append([]col{key}, t.ofPayload()...)
		}
	}
}

// addNames adds what some levels of the topics of a table say together.
func (t *table) addNames(v *values, from, to int) {
	for _, s := range t.samples {
		v.add(decode.Value{Kind: decode.Text, Text: strings.Join(strings.Split(s.Topic, "/")[from:to], "/")}, s.At)
	}
}

// below returns the levels that name the devices of a table, where its equal has one level for that. 0, 0 = the other is no such table.
func (t *table) below(o *table) (from, to int) {
	more := len(t.levels) - len(o.levels)
	at := slices.IndexFunc(o.levels, func(l level) bool { return l.variable })
	if more < 1 || at < 1 || t.form != o.form || !t.namedByTopic() || !o.namedByTopic() || len(o.ofPayload()) != len(o.columns)-1 || o.columns[0].From != pattern(o.levels[at:at+1]) || !t.levels[at+more].variable {
		return 0, 0
	}
	same := func(x, y col) bool {
		return x.Name == y.Name && x.From == y.From && x.Type == y.Type && x.unit == y.unit && x.Divide == y.Divide
	}
	if filter(slices.Concat(t.levels[:at], t.levels[at+more:])) != filter(o.levels) || !slices.EqualFunc(t.ofPayload(), o.ofPayload(), same) {
		return 0, 0
	}
	names := map[string]bool{}
	for _, s := range o.samples {
		names[strings.Split(s.Topic, "/")[at]] = true
	}
	for _, s := range t.samples { // no parts of those devices, and no limits for them
		parts := strings.Split(s.Topic, "/")[at : at+more+1]
		if slices.ContainsFunc(parts, func(part string) bool { return names[part] }) || !sameStem(parts[more], strings.Split(o.samples[0].Topic, "/")[at]) {
			return 0, 0
		}
	}
	return at, at + more + 1
}

// namedByTopic reports a table whose devices are known by levels of the topic that nobody has said or described.
func (t *table) namedByTopic() bool {
	return t.rows == "" && t.stream != "" && len(t.ofPayload()) > 0 && t.columns[0].topic && !slices.ContainsFunc(t.columns, func(c col) bool { return c.key != c.topic || c.fixed || c.topic && c.Names != nil }) &&
		!slices.ContainsFunc(t.levels, func(l level) bool { return l.rest || l.name == anyLevel })
}

// ofPayload are the columns that come from the message.
func (t *table) ofPayload() []col {
	return slices.DeleteFunc(slices.Clone(t.columns), func(c col) bool { return c.topic })
}
