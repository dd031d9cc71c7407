package discover

import (
	"cmp"
	"slices"
	"strings"

	"signalbox/edge/recording"
)

// Measurements finds streams for lines of line protocol that an old mapping reads and that no SQL file declares, nil = there are none.
func (h Have) Measurements(messages []recording.Message, opt Options) (*Findings, error) {
	streams, err := declaredStreams(h.Folder)
	if err != nil {
		return nil, err
	}
	a, f, topics := newAnalysis(opt), newPlan(Options{Engine: opt.Engine}), map[string]bool{}
	var used []recording.Message
	for i, list := range h.byMapping(messages) {
		old := &h.Mappings[i]
		if cmp.Or(old.Format, "line_protocol") != "line_protocol" {
			continue
		}
		t := copyOf(old, &table{group: &group{levels: levelsOf(old.Topic), form: form{format: "line_protocol"}}})
		for j := range list {
			s := a.schema.sample(&list[j])
			for name := range (&table{group: &group{samples: []sample{s}}}).tags() {
				if streams[strings.ToLower(name)] == nil && !slices.Contains(h.LeftOut, name) {
					t.samples, used, topics[s.Topic] = append(t.samples, s), append(used, list[j]), true
					break
				}
			}
		}
		if len(t.samples) > 0 {
			f.tables = append(f.tables, t)
		}
	}
	if len(f.tables) == 0 {
		return nil, nil
	}
	f.Messages, f.Topics = len(used), len(topics)
	if err := f.check(a, used, opt.Now); err != nil {
		return nil, err
	}
	f.tables, f.guesses = nil, nil // the mappings are there
	f.streams = slices.DeleteFunc(f.streams, func(s *stream) bool {
		return streams[strings.ToLower(s.name)] != nil || slices.Contains(h.LeftOut, s.name)
	})
	if len(f.streams) == 0 {
		return nil, nil
	}
	return f, nil
}
