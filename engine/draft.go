package engine

import "signalbox/engine/ddl"

// Draft plans a change while entries are applied, so that a long plan delays nothing else. The owner calls NewDraft
// between two entries, then Plan at any time, and then Finish between two entries again. The result only shows what the
// change would do, and must not be committed.
type Draft struct {
	e        *Engine
	declared *ddl.Detached
	// was has the catalog, the version and the settings that e had at the start, and nothing else.
	was *Engine

	// Plan sets these.
	planned *ddl.Plan
	next    *catalog
}

// NewDraft begins a plan. It is no method, because the agent links every exported method of an Engine.
func NewDraft(e *Engine) *Draft {
	was := &Engine{cat: e.cat, version: e.version, opt: e.opt, level: e.level, isBranch: e.isBranch}
	return &Draft{e: e, declared: ddl.Detach(e.ddlState()), was: was}
}

// Plan analyses and compiles a change. Its errors are those of Engine.Plan.
func (d *Draft) Plan(c ddl.Change) (err error) {
	if d.planned, err = d.declared.Plan(c); err == nil {
		d.next, err = d.e.nextCatalog(d.planned, d.was)
	}
	return err
}

// Finish completes the plan with the running state of e. It returns ddl.ErrOutdated if e is not the engine that has
// begun the draft, or if its declarations have changed since.
func (d *Draft) Finish(e *Engine) (*Plan, error) {
	if e != d.e || e.cat != d.was.cat || e.version != d.was.version || e.level != d.was.level {
		return nil, ddl.ErrOutdated
	}
	e.cutOver(d.planned)
	return e.completePlan(d.planned, d.next)
}
