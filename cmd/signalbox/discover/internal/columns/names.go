package columns

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
	"signalbox/engine/ddl"
	"signalbox/engine/sql"
)

// streamName names a stream after the last meaningful fixed level of its topic.
func (dr *drafter) streamName(levels []model.Level, g *model.Group) string {
	if old := dr.existingMapping(g.Levels); old != nil && old.Stream != "" {
		return dr.Unique(old.Stream + "_other")
	}

	var parts []string
	for _, l := range levels {
		if !l.Variable && l.Text != "" {
			parts = append(parts, l.Text)
		}
	}

	// Use the profile's name, plus the last fixed level that its pattern lacks.
	if d := g.Profile; d != nil {
		name := d.Name
		known := strings.Split(d.Pattern, "/")
		for i, l := range levels {
			if !l.Variable && (i >= len(known) || !slices.Contains(strings.Split(known[i], "|"), l.Text)) {
				name = d.Name + "_" + l.Text
			}
		}
		return dr.Unique(vocab.Snake(strings.ToLower(name)))
	}

	if len(parts) == 0 {
		parts = []string{"devices"}
	}
	from := len(parts) - 1
	for from > 0 && (vocab.VagueLevel.MatchString(parts[from]) || len(parts[from]) == 1) {
		from--
	}

	isProperty := func(part string) bool {
		return vocab.QuantityWord.MatchString(part) || vocab.GenericProperty.MatchString(part)
	}
	if at := vocab.QuantityAt(parts[:from+1]); at > 0 && vocab.Qualified(parts[at+1:from+1]) {
		// Keep the quantity before a qualifier, as in energy/day.
		from = at
	} else if at < from && from > 0 && isProperty(parts[from-1]) {
		// Keep the property before its subject, as in level/river.
		from--
	}
	// Keep the owner of a generic property, as in ram/load.
	if from > 1 && vocab.GenericProperty.MatchString(parts[from]) && vocab.SaysWhose(parts[from-1], parts[from]) {
		from--
	}

	if len(parts[from]) == 1 {
		parts[from] = "devices"
	}

	for ; from > 0 && slices.Contains(dr.Used, vocab.Snake(strings.Join(parts[from:], "_"))); from-- {
	}
	return dr.Unique(vocab.Snake(strings.Join(parts[from:], "_")))
}

// Unique reserves a stream name that collides with no other stream or its tables.
func (a *StreamNames) Unique(name string) string {
	if (sql.QuoteName(name) != name && name[0] < 128) || ddl.Reserved(name) != "" {
		name += "_readings"
	}
	base := name
	for n := 2; slices.ContainsFunc(a.Used, func(s string) bool {
		return prose.Camel(vocab.Snake(s)) == prose.Camel(name) || isTableOf(s, name) || isTableOf(name, s)
	}); n++ {
		name = fmt.Sprintf("%s_%d", base, n)
	}
	a.Used = append(a.Used, name)
	return name
}

func isTableOf(stream, name string) bool {
	return name == stream+model.NowTable || name == stream+model.MeanTable
}

// existingMapping returns the first existing mapping with the same topic filter, or nil.
func (dr *drafter) existingMapping(levels []model.Level) *decode.Mapping {
	if at := slices.IndexFunc(dr.Old, func(m decode.Mapping) bool {
		return model.TopicFilter(model.LevelsOf(m.Topic)) == model.TopicFilter(levels)
	}); at >= 0 {
		return &dr.Old[at]
	}
	return nil
}
