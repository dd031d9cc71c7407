package reducesql

import (
	"errors"
	"fmt"
	"slices"

	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
)

// The feature levels of an agent's SQL.
const (
	// CheckLevel is the level at which Compile plans the SQL. It decides which SQL is accepted and which columns a table
	// sends. The core replicates both decisions, and agents of earlier releases must agree with them. Those releases
	// also ran the SQL at this level.
	CheckLevel = 6

	// RunLevel is the level at which the SQL runs. It must not exceed the level of the last release, so that an agent
	// that is rolled back can read its checkpoint.
	RunLevel = 9

	// foldLevel replaces both levels for SQL that calls fold, which no earlier release can run.
	foldLevel = 10
)

// CallsFold reports whether a script calls fold. It leaves syntax errors to Compile.
func CallsFold(script string) (calls bool) {
	statements, _ := sql.ParseScript(script)
	for _, st := range statements {
		sql.Walk(st, func(n sql.Node) bool {
			c, ok := n.(*sql.Call)
			calls = calls || (ok && c.Name == "fold" && c.Over != nil)
			return !calls
		})
	}
	return calls
}

// levelFor returns the level for a script that would otherwise have the usual one.
func levelFor(script string, usual int) int {
	if CallsFold(script) {
		return foldLevel
	}
	return usual
}

// EngineOptions returns the options of an engine that runs a Table. Windows have no lateness, as in replay.
func EngineOptions(level int) engine.Options {
	return engine.Options{MaxCost: 2 * expr.MaxRowCost, WindowRows: 1, Level: level}
}

// planScript returns what a script declares at a feature level.
func planScript(script string, level int) (*ddl.Catalog, error) {
	planned, err := engine.New(EngineOptions(level)).Plan(ddl.Change{SQL: []ddl.File{{Name: scriptName, Text: script}}})
	if err != nil {
		return nil, err
	}
	return planned.Next, nil
}

// planCorrected plans the table at RunLevel. It returns an error if the table cannot have that plan.
func (t *Table) planCorrected() (*ddl.Catalog, error) {
	catalog, err := planScript(t.Script, levelFor(t.Script, RunLevel))
	if refusal, ok := errors.AsType[*expr.Error](err); ok { // its position is in t.Script, which the user has not written
		return nil, errors.New(refusal.Message)
	}
	if err != nil {
		return nil, err
	}

	// The core has checked its stream against the former columns, and an agent that is rolled back expects them.
	if !ddl.SameSchema(catalog.Find(t.Name).Schema, t.catalog.Find(t.Name).Schema) {
		return nil, errors.New("it would now send other columns; list them instead of * EXCEPT")
	}
	return catalog, nil
}

// PlanLevel returns the level at which to plan the table. That is RunLevel, unless Program.Uncorrected objects.
func (t *Table) PlanLevel() int {
	if _, err := t.corrected(); err != nil {
		return CheckLevel
	}
	return levelFor(t.Script, RunLevel)
}

// Uncorrected returns a message about the first table that cannot be planned at RunLevel, or "" if there is none.
func (p *Program) Uncorrected() string {
	for _, t := range p.Tables {
		if _, err := t.corrected(); err != nil {
			return fmt.Sprintf("reduce: %s keeps the plan of an earlier release until you edit it: %v", t.Name, err)
		}
	}
	return ""
}

// MatchesPlans reports whether the plans in an engine's catalog compute the same as new plans at PlanLevel would. An
// engine keeps the level of a plan when its own level rises, and through edits that keep the state.
func (t *Table) MatchesPlans(running *ddl.Catalog) bool {
	wanted, err := t.corrected()
	if err != nil {
		wanted = t.catalog
	}

	differs := func(r *ddl.Relation) bool { return r.Kind == ddl.KindStreaming && !samePlan(r, wanted.Find(r.Name)) }
	return !slices.ContainsFunc(running.Relations, differs)
}

// samePlan compares two plans of one query, which may be of different levels.
func samePlan(running, wanted *ddl.Relation) bool {
	// The rules for row IDs also decide whether NULL keys match in a FULL JOIN. The IDs themselves are not sent.
	isFullJoin := func(n plan.Node) bool {
		join, ok := n.(*plan.Join)
		return ok && join.Kind == plan.Full
	}
	if running.HasOutdatedIDs() != wanted.HasOutdatedIDs() && plan.Any(running.Query.Root, isFullJoin) {
		return false
	}

	is := plan.MeaningWithOptions(running.Query.Root)
	return is.Same(plan.MeaningWithOptions(wanted.Query.Root)) && ddl.SameSchema(running.Schema, wanted.Schema)
}
