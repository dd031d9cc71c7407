package columns

import (
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
)

// Identical sensors may publish at different topic depths: shop/freezer1/temp and shop/backroom/freezer4/temp. One
// threshold must apply to all, so they fill one stream. The deeper ones keep the extra levels in their device names,
// because a name may later appear at both depths.

// joinDepths moves the drafts of a stream to another stream, if each has a shallower equivalent there.
func joinDepths(list []*model.Draft) {
	joined := map[*model.Draft]bool{}
	for _, first := range list {
		own := slices.DeleteFunc(slices.Clone(list), func(t *model.Draft) bool { return t.Stream != first.Stream })
		var equals []*model.Draft
		for _, t := range own {
			at := slices.IndexFunc(list, func(o *model.Draft) bool {
				_, to := deviceLevelRange(t, o)
				sameTarget := equals == nil || o.Stream == equals[0].Stream
				return to > 0 && o.Stream != t.Stream && sameTarget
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
			from, to := deviceLevelRange(t, o)
			if !joined[o] {
				joined[o] = true
				o.Columns[0].Stats = &payload.Stats{}
				addNames(o, o.Columns[0].Stats, from, from+1)
			}

			key := o.Columns[0]
			addNames(t, key.Stats, from, to)
			key.From = model.TopicPattern(t.Levels[from:to])
			t.Stream = o.Stream
			t.Columns = append([]model.Column{key}, payloadColumns(t)...)
		}
	}
}

// addNames adds to v the device names formed by a range of topic levels.
func addNames(t *model.Draft, v *payload.Stats, from, to int) {
	for _, s := range t.Samples {
		v.Add(decode.Value{Kind: decode.Text, Text: strings.Join(strings.Split(s.Topic, "/")[from:to], "/")}, s.At)
	}
}

// deviceLevelRange returns the range of levels that names the devices of t, where its equivalent o has a single level.
// It returns 0, 0 if o is not equivalent.
func deviceLevelRange(t *model.Draft, o *model.Draft) (from, to int) {
	more := len(t.Levels) - len(o.Levels)
	at := slices.IndexFunc(o.Levels, func(l model.Level) bool { return l.Variable })
	deeper := more > 0 && at > 0 && t.Format == o.Format
	if !deeper || !namedByTopic(t) || !namedByTopic(o) {
		return 0, 0
	}

	oneKeyLevel := len(payloadColumns(o)) == len(o.Columns)-1 && o.Columns[0].From == model.TopicPattern(o.Levels[at:at+1])
	if !oneKeyLevel || !t.Levels[at+more].Variable {
		return 0, 0
	}

	same := func(x, y model.Column) bool {
		sameField := x.Name == y.Name && x.From == y.From && x.Type == y.Type
		return sameField && x.DisplayUnit == y.DisplayUnit && x.Divide == y.Divide
	}
	if model.TopicFilter(slices.Concat(t.Levels[:at], t.Levels[at+more:])) != model.TopicFilter(o.Levels) ||
		!slices.EqualFunc(payloadColumns(t), payloadColumns(o), same) {
		return 0, 0
	}

	names := map[string]bool{}
	for _, s := range o.Samples {
		names[strings.Split(s.Topic, "/")[at]] = true
	}
	// Rule out topics that hold parts or thresholds of o's devices.
	for _, s := range t.Samples {
		parts := strings.Split(s.Topic, "/")[at : at+more+1]
		if slices.ContainsFunc(parts, func(part string) bool { return names[part] }) ||
			!vocab.SameStem(parts[more], strings.Split(o.Samples[0].Topic, "/")[at]) {
			return 0, 0
		}
	}

	return at, at + more + 1
}

// namedByTopic reports a draft whose key is inferred from topic levels, and not set by a user, profile or description.
func namedByTopic(t *model.Draft) bool {
	if t.Rows != "" || t.Stream == "" || len(payloadColumns(t)) == 0 {
		return false
	}
	otherKey := func(c model.Column) bool {
		described := c.InTopic && c.Names != nil
		return c.Key != c.InTopic || c.KeyFixed || described
	}
	wildcard := func(l model.Level) bool { return l.Rest || l.Name == model.AnyLevel }
	return t.Columns[0].InTopic && !slices.ContainsFunc(t.Columns, otherKey) && !slices.ContainsFunc(t.Levels, wildcard)
}

// payloadColumns returns the columns that do not come from the topic.
func payloadColumns(t *model.Draft) []model.Column {
	return slices.DeleteFunc(slices.Clone(t.Columns), func(c model.Column) bool { return c.InTopic })
}
