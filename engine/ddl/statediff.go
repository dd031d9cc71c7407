package ddl

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/engine/column"
	"signalbox/engine/plan"
	"signalbox/engine/stream"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
)

// Continued describes a streaming table that keeps the state of the table that it replaces.
type Continued struct {
	Was, Is   *Relation
	Stateless bool // neither query has state

	// Aggregate is the aggregation in Is whose aggregate functions have changed, or nil. Saved lists the functions that
	// it had, each with its new place.
	Aggregate *plan.Aggregate
	Saved     []stream.Saved

	// GetsNewIDs is set if the table is cut over to the row IDs of this feature level. The engine then sets Is.IDsFrom.
	GetsNewIDs bool
}

// remapAggregates records that the aggregation to takes over the groups of from. places has the new index of each aggregate
// function of from, or -1 if it is removed.
func (m *Continued) remapAggregates(from, to plan.Node, places []int) {
	m.Aggregate, m.Saved = to.(*plan.Aggregate), []stream.Saved{} // nil would mean the same functions
	for i, c := range from.(*plan.Aggregate).Calls {
		m.Saved = append(m.Saved, stream.Saved{Func: c.Func, Place: places[i]})
	}
}

// compareState decides what becomes of the state of a streaming table when its definition changes from old to r, and
// why.
func compareState(old, r *Relation, level int) (e Effect, reason string, m Continued) {
	m = Continued{Was: old, Is: r}
	was := plan.MeaningOf(old.Query.Root)
	is := plan.MeaningOf(r.Query.Root)
	before := was.States()
	after := is.States()
	sameOptions := old.Options == r.Options && old.Destinations == r.Destinations && old.overrides == r.overrides
	if feature.At(level).Has(feature.DeclaredCommands) {
		sameOptions = sameOptions && old.payloadOptions == r.payloadOptions
	}
	if feature.At(level).Has(feature.DefaultRepairs) && old.DeclaresLateness != r.DeclaresLateness {
		sameOptions = false // even the default value closes the rows
	}

	sameFrames := func(a, b *plan.Meaning) bool { return !feature.At(level).Has(feature.FrameEdits) || a.SameFrames(b) }
	hidesFormats := feature.At(level).Has(feature.FormatOptions) && !feature.At(old.Planned).Has(feature.FormatOptions)
	sameQuery := was.Same(is) && sameFrames(was, is)
	if sameQuery && hidesFormats {
		sameQuery = plan.MeaningWithOptions(old.Query.Root).Same(plan.MeaningWithOptions(r.Query.Root))
	}

	switch {
	case sameOptions && sameQuery && SameSchema(old.Schema, r.Schema):
		return Unchanged, "", m
	case len(before) == 0 && len(after) == 0:
		m.Stateless = true
		if sameColumns(old.Schema, r.Schema) {
			return Changed, "", m
		}
		return Changed, columnChanges(old.Schema, r.Schema), m
	case old.Query.Mode != r.Query.Mode:
		return StartsEmpty, fmt.Sprintf("its mode is %s instead of %s", r.Query.Mode, old.Query.Mode), m
	case len(before) != len(after):
		return StartsEmpty, "it has other operators: " + operatorNames(after) + " instead of " + operatorNames(before), m
	case feature.At(level).Has(feature.ViewEdits) && isView(old) != isView(r):
		// At lower levels such an edit fails when it is committed.
		return StartsEmpty, "a join, ranking or LIMIT over its groups was added or removed", m
	}

	// The state carries over if each stateful operator is unchanged, except that one aggregation may have other
	// functions.
	added := []string{}
	for i := range before {
		if before[i].ID == after[i].ID {
			continue
		}
		places, names, ok := before[i].Continues(after[i])
		if !ok || m.Aggregate != nil || !groupsSurvive(places, names, level) {
			return StartsEmpty, changeText(before[i].Changes(after[i])[0]), m
		}
		m.remapAggregates(before[i].Node, after[i].Node, places)
		added = names
	}

	if !slices.EqualFunc(before, after, sameFrames) {
		return StartsEmpty, "the frame of a function with OVER changed", Continued{Was: old, Is: r}
	}
	if hidesFormats && !slices.EqualFunc(before, after, (*plan.Meaning).SameOptions) {
		return StartsEmpty, "the options of a CSV or JSON function changed", Continued{Was: old, Is: r}
	}
	if len(added) > 0 {
		return AddsColumn, strings.Join(added, ", "), m
	}
	return KeepsState, "", m
}

// isView reports a view: a table whose plan has a plan.Recompute at its root.
func isView(r *Relation) bool {
	_, is := r.Query.Root.(*plan.Recompute)
	return is
}

// groupsSurvive reports whether the groups of an aggregation survive an edit of its functions. They survive if functions
// are only added or only removed. If both happens, at least one function must stay, and the level must have
// feature.ReplacedAggregates. places and added are the results of plan.Meaning.Continues.
func groupsSurvive(places []int, added []string, level int) bool {
	replaces := len(added) > 0 && slices.Contains(places, -1)
	keeps := slices.ContainsFunc(places, func(at int) bool { return at >= 0 })
	return !replaces || (keeps && feature.At(level).Has(feature.ReplacedAggregates))
}

func operatorNames(list []*plan.Meaning) string {
	return cmp.Or(strings.Join(lists.Map(list, func(m *plan.Meaning) string { return strings.ToLower(m.Name) }), ", "), "none")
}

// changeText describes a change of an operator in the terms of the user's SQL.
func changeText(c plan.Change) string {
	only := func(list, other []string) string {
		return strings.Join(slices.DeleteFunc(slices.Clone(list), func(x string) bool { return slices.Contains(other, x) }), ", ")
	}
	from, to := only(c.From, c.To), only(c.To, c.From)
	if from+to == "" { // Only the order has changed.
		from = strings.Join(c.From, ", ")
		to = strings.Join(c.To, ", ")
	}

	switch {
	case from == "":
		return fmt.Sprintf("the %s: %s is new", c.Name, to)
	case to == "":
		return fmt.Sprintf("the %s: %s is gone", c.Name, from)
	}
	return fmt.Sprintf("the %s changed from %s to %s", c.Name, from, to)
}

// startNote returns the suffix for the reason of a table that starts empty. It says which results the table will have, and
// may be empty.
func (r *Relation) startNote() string {
	if plan.IsLiveTotal(r.Query.Root) {
		return "; counts what the table that it reads has now"
	}

	if r.Since == 0 || !windowed(r.Query.Root) {
		return ""
	}
	return "; has results of windows that begin after " + time.UnixMicro(r.Since).UTC().Format("2006-01-02 15:04:05") + " UTC"
}

// windowed reports whether a plan groups by a time window or calendar period that a watermark closes.
func windowed(root plan.Node) bool {
	return plan.Any(root, func(n plan.Node) bool {
		a, ok := n.(*plan.Aggregate)
		return ok && a.EventKey >= 0 && (a.Kind == plan.TimeWindow || a.Computed)
	})
}

// columnChanges describes how the columns of a relation change. The schemas must differ.
func columnChanges(old, now *column.Schema) string {
	var out []string
	for _, f := range now.Fields {
		i := Ordinal(old, f.Name)
		switch {
		case i < 0:
			out = append(out, "adds "+f.Name+" "+strings.ToUpper(f.Type.String()))
		case !old.Fields[i].Type.Equal(f.Type):
			out = append(out, fmt.Sprintf("%s is %s instead of %s",
				f.Name, strings.ToUpper(f.Type.String()), strings.ToUpper(old.Fields[i].Type.String())))
		}
	}

	for _, f := range old.Fields {
		if Ordinal(now, f.Name) < 0 {
			out = append(out, "drops "+f.Name)
		}
	}

	switch {
	case len(out) > 0:
	case now.Time >= 0 && (old.Time < 0 || old.Fields[old.Time].Name != now.Fields[now.Time].Name):
		out = append(out, "its event time is "+now.Fields[now.Time].Name)
	default:
		out = append(out, "the order of its columns")
	}
	return strings.Join(out, ", ")
}
