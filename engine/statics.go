package engine

import (
	"signalbox/engine/column"
	"signalbox/engine/ddl"
)

// StaticTable is the current content of a static table.
type StaticTable struct {
	Name    string
	Version uint64 // as given to Plan.SetRows
	Rows    *column.Batch
}

// StaticTables captures all static tables without copying their rows.
func (e *Engine) StaticTables() (out []StaticTable) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, r := range e.cat.list {
		if r.Kind == ddl.KindStatic {
			out = append(out, StaticTable{r.Name, r.Version, r.Rows.Frozen()})
		}
	}
	return out
}
