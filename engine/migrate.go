package engine

import (
	"slices"

	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/engine/stream"
)

// adoptRevisedReaders begins feature.RevisedReaders. revising says that the tables have had their lateness for a while,
// so rows that readers have counted may still be revised.
//
// If a reader cannot continue its state, its source keeps all readers as they are. They count the revisions that they
// ignore, which the status reports.
func (e *Engine) adoptRevisedReaders(revising bool) {
	for i := range e.cat.list {
		source := e.cat.list[i]
		if !source.HidesRevisions() {
			continue
		}
		var pending int64
		if revising {
			pending = source.Options.AllowedLateness
		}
		if next, err := e.replan(append(e.cat.Readers(source.Name), source.Name), pending); err == nil {
			e.cat = next
		}
	}
}

// replan returns a catalog in which the tables take revisions, with the state that they have.
func (e *Engine) replan(tables []string, pending int64) (*catalog, error) {
	declared := e.declared()
	next := newCatalog(&ddl.Catalog{Rules: e.cat.Rules, Documents: e.cat.Documents})
	for _, r := range e.cat.list {
		if slices.Contains(tables, r.Name) {
			x := *r
			var err error
			if x.Relation, err = declared.Replan(r.Relation, next.Catalog); err != nil {
				return nil, err
			}
			if x.pipe, err = e.compile(&x, nil); err != nil {
				return nil, err
			}
			if err := x.pipe.Continue(r.pipe, pending); err != nil {
				return nil, err
			}
			r = &x
		}
		next.Add(r.Relation)
		next.add(r)
	}
	return next, nil
}

// adoptColumnBounds begins feature.ColumnBounds. Below it, an edit does not update the properties of a table's readers,
// so all are derived again. The tables keep their state and their IDs.
func (e *Engine) adoptColumnBounds() {
	declared := e.declared()
	next := newCatalog(&ddl.Catalog{Rules: e.cat.Rules, Documents: e.cat.Documents})
	for _, r := range e.cat.list {
		if r.Kind == ddl.KindStreaming {
			x := *r
			x.Relation = declared.Rederive(r.Relation, next.Catalog)
			x.pipe.Rebuild(x.Query, x.WithContext(stream.Options{}))
			r = &x
		}
		next.Add(r.Relation)
		next.add(r)
	}
	e.cat = next
}

// IgnoredRevisions is how many revisions of its input a table of totals has not applied. Its values may be wrong until
// it is refreshed. For other tables, Missed has this count with a time range.
func (t *TableInfo) IgnoredRevisions() uint64 {
	if t.Changelog != plan.Upsert || t.Windowed {
		return 0
	}
	return t.Counters.Revised
}
