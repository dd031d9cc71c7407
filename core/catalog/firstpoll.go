package catalog

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/core/fsm"
	"signalbox/core/fsm/job"
	"signalbox/core/recompute"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/internal/errcode"
	"signalbox/internal/lists"
	"signalbox/internal/routine"
	"signalbox/internal/wording"
)

// A backfill runs before its change is committed, and waits for the first poll of the polled tables that it reads. But
// a table is polled only once it is declared. If the same change declares such a table, that declaration is therefore
// committed ahead of the rest.

// unpolled lists the tables that a backfill reads and that have not had their first poll. b may be nil.
func unpolled(p *engine.Plan, b *backfill) (tables []*ddl.Relation) {
	if b == nil {
		return nil
	}
	for _, name := range p.Inputs(b.Written()) {
		if p.AwaitsPoll(name) {
			tables = append(tables, p.Next.Find(name))
		}
	}
	return tables
}

// describeFirstPolls warns about each table whose first poll the backfill will wait for.
func describeFirstPolls(p *engine.Plan, b *backfill) {
	for _, r := range unpolled(p, b) {
		text := "the backfill waits for its first poll"
		if p.Was.Find(r.Name) != r {
			text = "it is declared first, and " + text
		}
		p.Step(r.Kind, r.Name) // creates the step for the warning
		p.Warn(r.Kind, r.Name, text+"; --from now does not wait")
	}
}

// declaredAhead records what the attempts of one apply have done ahead of its backfill.
type declaredAhead struct {
	steps   []ddl.Step // the steps that are already committed
	awaited []string   // the tables whose first poll the last attempt waited for
}

// declareAhead commits the new and edited polled tables that the backfill of a change needs, and records them in done.
// It advances change.Base past that commit.
func (c *Catalog) declareAhead(ctx context.Context, change *ddl.Change, files []Rows, r *Request,
	done *declaredAhead) error {
	if r.DryRun || r.Preview != "" || (r.MaxPollWait == 0 && !mentionsSource(change)) {
		return nil
	}

	// Plan on any version, because an edit of an awaited table has its own error.
	onAnyVersion := *change
	onAnyVersion.Base = 0
	p, b, err := c.planChange(ctx, onAnyVersion, r.From)
	if err != nil {
		return err
	}

	// Give up if another change has edited or dropped an awaited table. That change is newer, and probably corrects the
	// query.
	for _, name := range done.awaited {
		if p.Was.Find(name) != p.Next.Find(name) {
			*done = declaredAhead{}
			return errcode.Errorf(errcode.Conflict, "%s was changed or dropped while this apply waited for its first "+
				"poll, so the rest was not applied: check that your files are current, and apply again", name)
		}
	}

	if change.Base != 0 && change.Base != p.Version {
		return ddl.ErrOutdated
	}

	// Collect the declarations to commit first.
	first := ddl.Change{Set: change.Set, Base: p.Version}
	var steps []ddl.Step
	var names, awaited []string
	for _, t := range unpolled(p, b) {
		awaited = append(awaited, t.Name)
		if p.Was.Find(t.Name) != t {
			first.SQL = append(first.SQL, ddl.File{Text: t.Text})
			steps = append(steps, *p.Step(t.Kind, t.Name))
			names = append(names, t.Name)
		}
	}
	if steps == nil {
		done.awaited = awaited
		return nil
	}

	if err := c.checkAhead(p, files); err != nil {
		return err
	}
	alone, err := c.propose(ctx, first)
	if err == nil && len(alone.Begins()) > 0 {
		err = errcode.Errorf(errcode.Invalid, "%s would start empty", wording.Few(alone.Begins(), maxNamedTables))
	}
	if err == nil {
		_, err = c.Do(ctx, "apply", change.Set, summary(steps), fsm.ChangeItem(fsm.Change{Change: first}))
	}
	if err != nil {
		return fmt.Errorf("the backfill needs the first poll of %s, which cannot be declared ahead of it; "+
			"apply with --from now, and run signalbox refresh later: %w", strings.Join(names, ", "), err)
	}

	done.steps = append(done.steps, steps...)
	done.awaited = awaited
	if change.Base != 0 {
		change.Base++
	}
	return nil
}

// awaitPolls waits until tables have had their first poll, and fails after limit. With a limit of 0 it returns at once,
// and leaves the waiting to the job.
func (c *Catalog) awaitPolls(ctx context.Context, tables []string, limit time.Duration) error {
	const checkInterval = 100 * time.Millisecond
	for waited := time.Duration(0); limit > 0 && tables != nil; waited += checkInterval {
		switch tables = recompute.Unloaded(c.State, tables); {
		case tables == nil:
		case waited >= limit:
			return errcode.Errorf(errcode.Conflict, "the change is not applied yet, because its backfill needs the "+
				"first poll of %s: signalbox status shows whether the poll fails", wording.Few(tables, maxNamedTables))
		case !routine.Pause(ctx, checkInterval):
			return context.Cause(ctx)
		}
	}
	return nil
}

// explain adds to the error of a failed apply which tables remain declared.
func (d *declaredAhead) explain(err error) error {
	if err == nil || d.steps == nil {
		return err
	}
	names := lists.Map(d.steps, func(s ddl.Step) string { return s.Name })
	return fmt.Errorf("%w; declared ahead of the backfill, and still polled: %s", err, wording.Few(names, maxNamedTables))
}

// checkAhead validates the whole change, so that no part of an invalid change is committed.
func (c *Catalog) checkAhead(p *engine.Plan, files []Rows) error {
	if _, err := setRows(p, files); err != nil {
		return err
	}
	return c.checkPlan(p)
}

// mentionsSource reports whether a change may declare a polled table. This cheap text search spares most changes a
// second plan.
func mentionsSource(change *ddl.Change) bool {
	return slices.ContainsFunc(change.SQL, func(f ddl.File) bool {
		return strings.Contains(strings.ToLower(f.Text), "source")
	})
}

// withSteps replaces the steps of the tables that were declared ahead with the steps that committed them. The final
// plan finds these tables unchanged.
func withSteps(steps, ahead []ddl.Step) []ddl.Step {
	for i, s := range steps {
		if at := slices.IndexFunc(ahead, func(x ddl.Step) bool { return x.Kind == s.Kind && x.Name == s.Name }); at >= 0 {
			steps[i] = ahead[at]
		}
	}
	return steps
}

// waitsFor names the tables whose first poll a job waits for.
func (c *Catalog) waitsFor(j *job.Job) []string {
	if j.Request.Cause != job.Backfill || j.Changed {
		return nil
	}
	return recompute.Unloaded(c.State, j.Reads)
}
