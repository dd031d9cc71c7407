package engine

import (
	"fmt"
	"slices"

	"signalbox/engine/ddl"
	"signalbox/engine/plan"
)

// Lives says when each table of now began: a streaming table whose rows change, and are not of one time for ever. Another text than before
// says that the table began anew, without rows. version is that of the declarations; when it is known, nothing has changed.
func (e *Engine) Lives(known uint64) (version uint64, began map[string]string) {
	if e.version == known {
		return known, nil
	}
	began = map[string]string{}
	for _, r := range e.cat.list {
		if r.Kind == ddl.KindStreaming && r.Changelog != plan.AppendOnly && !slices.Contains(r.Key, r.Time) {
			began[r.Name] = fmt.Sprintf("%d from %d", r.Version, r.Since)
		}
	}
	return e.version, began
}

// Shown returns the ids of the rows that a streaming table has. all = false when it may have had more than it keeps.
func (e *Engine) Shown(table string) (ids map[RowID]bool, all bool) {
	r := e.cat.find(table)
	if r == nil || r.Kind != ddl.KindStreaming {
		return nil, false
	}
	return r.results.IDs(), r.left == 0 && !r.results.NearLimit()
}
