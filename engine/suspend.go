package engine

import (
	"signalbox/engine/ddl"
	"signalbox/engine/stream/budget"
)

// Suspended describes a streaming table or an alert rule that no longer takes rows, because it would use up the memory
// or the CPU time of all the others. It runs again when it is declared with a different text.
type Suspended struct {
	Kind   ddl.Kind
	Name   string
	Since  int64 // µs
	Why    string
	Missed uint64 // the number of rows that it has skipped since then
}

// Working names the streaming table or alert rule that is being computed, or returns "" if there is none. It may be
// called at any time, including after a panic.
func (e *Engine) Working() string {
	if name := e.working.Load(); name != nil {
		return *name
	}
	return ""
}

// Suspend suspends a query, by the name that Working gave, because the nodes cannot compute the next entry with it. The
// call must be replicated, as entries are. ok is false if there is no such query, or if it is already suspended.
func (e *Engine) Suspend(name, why string) (ok bool) {
	e.mu.Lock()
	defer e.mu.Unlock()

	suspend := func(q *budget.Quota) {
		ok = !q.Suspended
		if ok {
			q.Suspended = true
			q.Since = e.tick
			q.Why = why
		}
	}

	if r := e.cat.find(name); r != nil && r.Kind == ddl.KindStreaming {
		suspend(&r.quota)
	}
	if i := e.alerts.Find(name); i >= 0 {
		suspend(&e.alerts.Rules()[i].Quota)
	}
	return ok
}

// countSkippedRows counts the readings of this entry that a suspended table does not see.
func (e *Engine) countSkippedRows(r *relation) {
	for _, name := range r.pipe.Sources() {
		for i := range e.batches {
			if b := &e.batches[i]; b.rel == e.cat.find(name) {
				r.quota.Missed += uint64(b.b.Count())
			}
		}
	}
}

// Suspended lists the streaming tables and alert rules that no longer take rows.
func (e *Engine) Suspended() (list []Suspended) {
	add := func(kind ddl.Kind, name string, q *budget.Quota) {
		if q.Suspended {
			list = append(list, Suspended{Kind: kind, Name: name, Since: q.Since, Why: q.Why, Missed: q.Missed})
		}
	}
	for _, r := range e.cat.list {
		add(r.Kind, r.Name, &r.quota)
	}
	for i := range e.alerts.Rules() {
		add(ddl.KindAlert, e.alerts.Rules()[i].ID(), &e.alerts.Rules()[i].Quota)
	}
	return list
}
