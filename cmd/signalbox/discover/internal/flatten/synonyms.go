package flatten

import (
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
)

// Firmware may name an object after the sensor chip: {"AM2301":{"Temperature":21}} on one device, {"SI7021":{…}} on
// another. The measurements are the same, and one threshold must apply to all.

// mergeChips merges such objects into one set of columns, and returns their fields. It merges nothing if a topic uses
// more than one of them.
func (c *collector) mergeChips(t *model.Draft, f *payload.Field, path string) (list []*payload.Field) {
	if path != "$" || t.Rows != "" {
		return nil
	}

	for _, k := range f.Children {
		flat := len(k.Objects) == k.Count && !slices.ContainsFunc(k.Children, func(m *payload.Field) bool {
			return m.Stats.Count < m.Count
		})
		isChip := flat && vocab.DigitsOf(k.Key) != "" && slices.ContainsFunc(k.Children, func(m *payload.Field) bool {
			return vocab.CoreQuantity.MatchString(m.Key)
		})
		if isChip && (list == nil || list[0].Like(k)) {
			list = append(list, k)
		}
	}
	if len(list) < 2 {
		return nil
	}

	has := map[string]string{} // by topic
	for _, s := range t.Samples {
		for _, doc := range s.Docs {
			for _, m := range doc.Members {
				if !slices.Contains(list, f.Index[m.Key]) {
					continue
				}
				if have, ok := has[s.Topic]; ok && have != m.Key {
					return nil
				}
				has[s.Topic] = m.Key
			}
		}
	}

	all := payload.MergeFields("", f.Objects, func(v *decode.Value) bool { return slices.Contains(list, f.Index[v.Key]) })
	for _, m := range all.Children {
		var paths []string
		for _, k := range list {
			paths = append(paths, path+payload.PathStep(k.Key)+payload.PathStep(m.Key))
		}
		Add(t, model.Candidate{From: "first(" + strings.Join(paths, ", ") + ")", Names: []string{m.Key}, Stats: &m.Stats})
	}
	return list
}

// synonymsOf returns k and the fields that name the same measurement differently, as two firmware versions may. Their
// values must be similar, and no message may have two of them.
func synonymsOf(f *payload.Field, k *payload.Field) (list []*payload.Field) {
	numbers := func(o *payload.Field) bool {
		return o.Stats.Count == o.Count && o.Stats.Words == 0 && o.Stats.Min <= o.Stats.Max
	}
	what := vocab.MeasureOf(k.Key)
	if what == "" || !numbers(k) {
		return nil
	}

	for _, o := range f.Children {
		if numbers(o) && vocab.MeasureOf(o.Key) == what {
			if o.Stats.Integers != k.Stats.Integers || o.Stats.Min > k.Stats.Max+maxSynonymGap ||
				o.Stats.Max < k.Stats.Min-maxSynonymGap {
				return nil
			}
			list = append(list, o)
		}
	}

	twice := func(o payload.Container) bool {
		n := 0
		for _, m := range o.Members {
			if slices.Contains(list, f.Index[m.Key]) {
				n++
			}
		}
		return n > 1
	}
	if len(list) < 2 || slices.ContainsFunc(f.Objects, twice) {
		return nil
	}
	return list
}

// maxSynonymGap is the largest distance between the value ranges of two synonyms. It is less than the difference
// between a room temperature in °F and in °C.
const maxSynonymGap = 30

// mergeSynonyms merges the synonyms of k into one column, and returns them.
func (c *collector) mergeSynonyms(t *model.Draft, f, k *payload.Field, path string, names []string) []*payload.Field {
	list := synonymsOf(f, k)
	all := payload.MergeFields("", f.Objects, func(v *decode.Value) bool { return slices.Contains(list, f.Index[v.Key]) })
	var keys []string
	for _, k := range list {
		keys = append(keys, k.Key)
	}
	from := "first(" + prose.Join(keys, func(key string) string { return path + payload.PathStep(key) }) + ")"
	Add(t, model.Candidate{From: from, Names: names, Stats: &all.Stats, Owner: f})

	c.Note(model.UnnamedColumns, "", "topic `%s`: the fields %s never appear in the same message, so they are "+
		"assumed to be one measurement, and share a column. If they differ in what they measure, or in its unit, "+
		"give each a column in edge.yaml and pipeline.sql",
		prose.Clean(model.TopicPattern(t.Levels), 50), prose.Names(keys))
	return list
}
