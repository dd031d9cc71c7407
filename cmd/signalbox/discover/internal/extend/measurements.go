package extend

import (
	"cmp"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/columns"
	"signalbox/cmd/signalbox/discover/internal/infer"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/edge/recording"
)

// Measurements plans streams for line protocol measurements that are mapped but not declared in SQL. It returns nil
// if there are none.
func (h Folder) Measurements(messages []recording.Message, opt infer.Options) (*infer.Plan, error) {
	streams := model.DeclaredStreams(h.Files)
	pass := infer.NewPass(opt)
	plan := infer.NewPlan(infer.Options{Engine: opt.Engine})

	topics := map[string]bool{}
	var used []recording.Message
	for i, list := range h.byMapping(messages) {
		old := &h.Mappings[i]
		if cmp.Or(old.Format, "line_protocol") != "line_protocol" {
			continue
		}

		t := copyOf(old,
			&model.Draft{Group: &model.Group{Levels: model.LevelsOf(old.Topic),
				Format: payload.Format{Name: "line_protocol"}}})
		for j := range list {
			s := pass.Schema.Sample(&list[j])
			for name := range columns.Tags((&model.Draft{Group: &model.Group{Samples: []payload.Sample{s}}})) {
				if streams[strings.ToLower(name)] == nil && !slices.Contains(h.LeftOut, name) {
					t.Samples = append(t.Samples, s)
					used = append(used, list[j])
					topics[s.Topic] = true
					break
				}
			}
		}

		if len(t.Samples) > 0 {
			plan.Drafts = append(plan.Drafts, t)
		}
	}
	if len(plan.Drafts) == 0 {
		return nil, nil
	}

	plan.Messages = len(used)
	plan.Topics = len(topics)
	if err := plan.Complete(pass, used, opt.Now); err != nil {
		return nil, err
	}

	plan.Drafts, plan.Guesses = nil, nil // the mappings already exist
	plan.Streams = slices.DeleteFunc(plan.Streams, func(s *model.Stream) bool {
		return streams[strings.ToLower(s.Name)] != nil || slices.Contains(h.LeftOut, s.Name)
	})
	if len(plan.Streams) == 0 {
		return nil, nil
	}
	return plan, nil
}
