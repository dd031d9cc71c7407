package columns

import (
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

// Line protocol escapes spaces, commas and equals signs in names.
var (
	hideEscapes = strings.NewReplacer(`\ `, "\x00", `\,`, "\x01", `\=`, "\x02")
	showEscapes = strings.NewReplacer("\x00", " ", "\x01", ",", "\x02", "=")
)

// Tags returns the names of the tags in a line protocol draft, by stream. They include the columns that the mapping
// adds.
func Tags(t *model.Draft) map[string]map[string]bool {
	out := map[string]map[string]bool{}
	for _, s := range t.Samples {
		for line := range strings.Lines(s.Lines) {
			head, _, _ := strings.Cut(hideEscapes.Replace(line), " ")
			parts := strings.Split(head, ",")
			parts[0] = showEscapes.Replace(parts[0])

			if out[parts[0]] == nil {
				out[parts[0]] = map[string]bool{}
			}
			for _, p := range parts[1:] {
				name, _, _ := strings.Cut(p, "=")
				out[parts[0]][showEscapes.Replace(name)] = true
			}
			for _, c := range t.Columns {
				out[parts[0]][c.Name] = true
			}
		}
	}
	return out
}

// addTopicTags adds a column for each variable topic level that the lines do not already contain.
func addTopicTags(t *model.Draft) {
	for i, l := range t.Levels {
		containsLevel := func(s payload.Sample) bool {
			parts := strings.Split(s.Topic, "/")
			return i < len(parts) && strings.Contains(s.Lines, parts[i])
		}
		if !l.Variable || l.Rest || !slices.ContainsFunc(t.Samples,
			func(s payload.Sample) bool { return !containsLevel(s) }) {
			continue
		}

		name := vocab.Snake(l.Name)
		for slices.ContainsFunc(t.Samples, func(s payload.Sample) bool { return strings.Contains(s.Lines, name+"=") }) {
			name += "_topic"
		}
		t.Columns = append(t.Columns,
			model.Column{Name: name, From: "{" + l.Name + "}", Type: "STRING",
				Stats: &payload.Stats{Distinct: l.Names}})
	}
}
