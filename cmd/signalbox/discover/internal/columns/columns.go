// Package columns is the stage that turns groups into drafts of mappings: rows, paths, types and names.
package columns

import (
	"maps"
	"slices"

	"signalbox/cmd/signalbox/discover/internal/catalog"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/edge/decode"
)

// Input is what the stage needs besides the groups.
type Input struct {
	Described map[string][]catalog.Description
	Old       []decode.Mapping    // existing mappings of the folder that is being extended
	Taken     []string            // names of existing streams and tables
	Pivots    map[string][]string // --pivot, by stream
	Formats   map[string]string   // frame formats, by STREAM.COLUMN
	Settings  model.SettingList

	// WithTime returns a draft with its event time. It runs before naming, because the time field gets no column.
	WithTime func(*model.Draft) *model.Draft
}

// Result holds the drafts in the order in which the agent tries their mappings.
type Result struct {
	Drafts []*model.Draft
	Pivots map[string][]string // as given, extended to the streams that an empty --pivot creates
	model.Report
}

type drafter struct {
	Input
	StreamNames
	model.Report
}

// StreamNames hands out unused stream names.
type StreamNames struct{ Used []string }

// Draft decides the rows, paths, types and names of each group.
func Draft(groups []*model.Group, in Input) Result {
	in.Pivots = maps.Clone(in.Pivots)
	dr := &drafter{Input: in, StreamNames: StreamNames{slices.Clone(in.Taken)}}
	copies := make([]*model.Group, len(groups))
	for i, g := range groups {
		own := *g
		copies[i] = &own
	}
	drafts := dr.drafts(copies)
	inheritNames(in.Old, drafts)
	dr.markFallbacks(drafts)
	return Result{drafts, in.Pivots, dr.Report}
}

// nameRemaining names positional values where it can, and reports the others.
func (dr *drafter) nameRemaining(t *model.Draft) {
	positional := namePositional(t) > 1 && (t.Format.Name == "csv" || t.Rows != "")
	if (positional || slices.ContainsFunc(t.Sources, isUnnamedNumber)) && !dr.Settings.Says(t.Stream, "", "name") {
		dr.Note(model.UnnamedColumns, t.Stream, "topic `%s`: the messages are lists of unnamed values, so the columns "+
			"are numbered. To rename one, use --set %s.OLD.name=NEW. If a column holds the device ID, select it with "+
			"--key %[2]s=COLUMN",
			prose.Clean(model.TopicPattern(t.Levels), 50), t.Stream)
	}
}

// inheritNames gives devices the names that they have in old mappings.
func inheritNames(old []decode.Mapping, drafts []*model.Draft) {
	names := map[string]map[string]string{}
	for _, m := range slices.Backward(old) {
		for _, c := range m.Columns {
			if level := model.UpTo(m.Topic, c); level != "" && len(c.Names) > 0 {
				names[level] = c.Names
			}
		}
	}

	for _, t := range drafts {
		for i := range t.Columns {
			if c := &t.Columns[i]; names[model.UpTo(model.TopicPattern(t.Levels), c.Column)] != nil {
				c.Names = names[model.UpTo(model.TopicPattern(t.Levels), c.Column)]
			}
		}
	}
}

// markFallbacks marks the drafts whose topic is first matched by a mapping for another format.
func (dr *drafter) markFallbacks(drafts []*model.Draft) {
	firsts := map[string]payload.Format{}
	lenient := map[string]bool{}
	for _, t := range slices.Backward(drafts) {
		firsts[model.TopicFilter(t.Levels)] = t.Format
		// A mapping that shares its topic or has a filter may accept another format.
		lenient[model.TopicFilter(t.Levels)] = lenient[model.TopicFilter(t.Levels)] || t.Shared || t.Where != ""
	}

	for _, t := range drafts {
		first := firsts[model.TopicFilter(t.Levels)]
		strictJSON := first.Name == "json" && first.Packed != "protobuf" && !lenient[model.TopicFilter(t.Levels)]
		otherFormat := first.Packed != t.Format.Packed || (t.Format.Name != "json" && t.Format.Name != "line_protocol")
		t.Fallback = dr.existingMapping(t.Levels) != nil || (strictJSON && otherFormat)
	}
}
