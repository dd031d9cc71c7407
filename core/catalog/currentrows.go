package catalog

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/core/recompute"
	"signalbox/core/recompute/replay"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/internal/errcode"
	"signalbox/internal/feature"
)

// checkCurrentRows refuses refresh --current-rows of a table on which it would have no effect.
func (c *Catalog) checkCurrentRows(p *engine.Plan, table string) error {
	if err := c.needs("refresh --current-rows", feature.CurrentRows); err != nil {
		return err
	}

	joinsNone := func(name string) bool {
		r := p.Next.Find(name)
		return r.Kind != ddl.KindStreaming || replay.StaticsOf(p, r) == nil
	}
	if !joinsNone(table) {
		return nil
	}

	remedy := "leave out --current-rows"
	if joining := slices.DeleteFunc(p.Inputs([]string{table}), joinsNone); len(joining) > 0 {
		remedy = "use --current-rows on " + strings.Join(joining, " or ") + ", which refreshes its readers too"
	}
	return errcode.Errorf(errcode.Invalid, "%s joins no static table itself: %s", table, remedy)
}

// joinWarning warns if a job has joined readings with other rows of a static table than the user may expect. Otherwise
// it returns "".
func joinWarning(table string, outcome *recompute.Outcome) string {
	warnings := []string{unjoinedWarning(table, outcome)}
	for _, name := range outcome.Retyped {
		warnings = append(warnings, "the earlier rows of "+name+" do not fit the present type of a column, so readings "+
			"from before that edit have joined the rows of another time; --from leaves those readings out")
	}
	return strings.Join(slices.DeleteFunc(warnings, func(text string) bool { return text == "" }), "; ")
}

// unjoinedWarning warns if most readings of a job have found no match in an editable or polled table. Otherwise it
// returns "".
func unjoinedWarning(table string, outcome *recompute.Outcome) string {
	var found []string
	for _, x := range outcome.Unjoined {
		found = append(found, fmt.Sprintf("%d of %d readings found no row in %s", x.Missed, x.Rows, x.Table))
	}
	if found == nil {
		return ""
	}
	return strings.Join(found, ", and ") + ". Readings join the rows of the time when they arrived; if rows that came " +
		"later apply to them, run signalbox refresh " + shellWord(table) + " --current-rows"
}
