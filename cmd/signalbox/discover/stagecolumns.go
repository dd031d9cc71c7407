package discover

import (
	"maps"
	"slices"

	"signalbox/edge/decode"
)

// columnInput is what the stage needs besides the groups.
type columnInput struct {
	described map[string][]entity
	old       []decode.Mapping    // of the folder that is being extended
	taken     []string            // names of existing streams and tables
	pivots    map[string][]string // --pivot, by stream
	formats   map[string]string   // frame formats, by STREAM.COLUMN
	settings  settingList

	// withTime returns a draft with its event time. It runs before naming, because the time field gets no column.
	withTime func(*table) *table
}

// columnResult holds the drafts in the order in which the agent tries their mappings.
type columnResult struct {
	tables []*table
	pivots map[string][]string // as given, extended to the streams that an empty --pivot creates
	report
}

type drafter struct {
	columnInput
	streamNames
	report
}

// streamNames hands out unused stream names.
type streamNames struct{ streams []string }

// draftColumns decides the rows, paths, types and names of each group.
func draftColumns(groups []*group, in columnInput) columnResult {
	in.pivots = maps.Clone(in.pivots)
	a := &drafter{columnInput: in, streamNames: streamNames{slices.Clone(in.taken)}}
	copies := make([]*group, len(groups))
	for i, g := range groups {
		own := *g
		copies[i] = &own
	}
	tables := a.tables(copies)
	inheritNames(in.old, tables)
	a.markFallbacks(tables)
	return columnResult{tables, in.pivots, a.report}
}

// nameRemaining names positional values where it can, and reports the others.
func (a *drafter) nameRemaining(t *table) {
	positional := t.nameRest() > 1 && (t.form.format == "csv" || t.rows != "")
	if (positional || slices.ContainsFunc(t.sources, source.unnamed)) && !a.settings.says(t.stream, "", "name") {
		a.note(UnnamedColumns, t.stream, "%s: nothing says what the values of a line or list are. Name them with --set %s.COLUMN.name=NAME. If one identifies the device, use --key", clean(pattern(t.levels), 50), t.stream)
	}
}
