package columns

import (
	"slices"
	"strings"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/vocab"
)

// Equal sensors may stand at different depths: shop/freezer1/temp, and shop/backroom/freezer4/temp. One limit must
// count for all, so they fill one stream. The deeper ones keep their further levels in their names, because a name
// may come at both depths later.

// joinDepths gives the tables of a stream to another one, if each has its equal there.
func joinDepths(list []*model.Draft) {
	joined := map[*model.Draft]bool{}
	for _, first := range list {
		own := slices.DeleteFunc(slices.Clone(list), func(t *model.Draft) bool { return t.Stream != first.Stream })
		var equals []*model.Draft
		for _, t := range own {
			at := slices.IndexFunc(list, func(o *model.Draft) bool {
				_, to := below(t, o)
				return to > 0 && o.Stream != t.Stream && (equals == nil || o.Stream == equals[0].Stream)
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
			from, to := below(t, o)
			if !joined[o] {
				joined[o], o.Columns[0].Stats = true, &payload.Stats{}
				addNames(o, o.Columns[0].Stats, from, from+1)
			}
			key := o.Columns[0]
			addNames(t, key.Stats, from, to)
			key.From = model.TopicPattern(t.Levels[from:to])
			t.Stream, t.Columns = o.Stream, append([]model.Column{key}, ofPayload(t)...)
		}
	}
}

// addNames adds what some levels of the topics of a table say together.
func addNames(t *model.Draft, v *payload.Stats, from, to int) {
	for _, s := range t.Samples {
		v.Add(decode.Value{Kind: decode.Text, Text: strings.Join(strings.Split(s.Topic, "/")[from:to], "/")}, s.At)
	}
}

// below returns the levels that name the devices of a table, where its equal has one level for that. 0, 0 = the other
// is no such table.
func below(t *model.Draft, o *model.Draft) (from, to int) {
	more := len(t.Levels) - len(o.Levels)
	at := slices.IndexFunc(o.Levels, func(l model.Level) bool { return l.Variable })
	if more < 1 || at < 1 || t.Format != o.Format || !namedByTopic(t) || !namedByTopic(o) ||
		len(ofPayload(o)) != len(o.Columns)-1 || o.Columns[0].From != model.TopicPattern(o.Levels[at:at+1]) ||
		!t.Levels[at+more].Variable {
		return 0, 0
	}
	same := func(x, y model.Column) bool {
		return x.Name == y.Name && x.From == y.From && x.Type == y.Type && x.DisplayUnit == y.DisplayUnit &&
			x.Divide == y.Divide
	}
	if model.TopicFilter(slices.Concat(t.Levels[:at], t.Levels[at+more:])) != model.TopicFilter(o.Levels) ||
		!slices.EqualFunc(ofPayload(t), ofPayload(o), same) {
		return 0, 0
	}
	names := map[string]bool{}
	for _, s := range o.Samples {
		names[strings.Split(s.Topic, "/")[at]] = true
	}
	for _, s := range t.Samples { // no parts of those devices, and no limits for them
		parts := strings.Split(s.Topic, "/")[at : at+more+1]
		if slices.ContainsFunc(parts, func(part string) bool { return names[part] }) ||
			!vocab.SameStem(parts[more], strings.Split(o.Samples[0].Topic, "/")[at]) {
			return 0, 0
		}
	}
	return at, at + more + 1
}

// namedByTopic reports a table whose devices are known by levels of the topic that nobody has said or described.
func namedByTopic(t *model.Draft) bool {
	return t.Rows == "" && t.Stream != "" && len(ofPayload(t)) > 0 && t.Columns[0].InTopic &&
		!slices.ContainsFunc(t.Columns, func(c model.Column) bool {
			return c.Key != c.InTopic || c.KeyFixed || c.InTopic && c.Names != nil
		}) &&
		!slices.ContainsFunc(t.Levels, func(l model.Level) bool { return l.Rest || l.Name == model.AnyLevel })
}

// ofPayload are the columns that come from the message.
func ofPayload(t *model.Draft) []model.Column {
	return slices.DeleteFunc(slices.Clone(t.Columns), func(c model.Column) bool { return c.InTopic })
}
