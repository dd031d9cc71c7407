package recompute

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"signalbox/core/fsm"
	"signalbox/core/fsm/job"
	"signalbox/core/history"
	"signalbox/core/recompute/replay"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/internal/errcode"
	"signalbox/internal/feature"
)

// This file runs a pass, which is a group of actions that share a replay of history:
//
//  1. compute replays history into a branch, a separate engine, until that has nearly caught up with the live readings.
//  2. catchUp puts a mark into the log, replays up to the mark, and uploads the branch's state. Meanwhile every node
//     keeps the entries after the mark, which are called the tail.
//  3. commit submits the entry at which the nodes run the uploaded state over the tail, and switch to it.
//  4. write sends the rows to the sinks; see rewrite.go.
//
// A pass that changes no state skips the first two steps. See "Jobs" in DESIGN.md, and legacy.go for legacy tasks.

// progressEvery is how often a replay publishes its progress.
const progressEvery = time.Second / 4

// pass is a group of actions that share a replay.
type pass struct {
	job.Pass

	// columnar is set if all its actions are Columnar.
	columnar bool
	// grafts is set if its actions have a Graft, and graftFrom is the earliest of their GraftFrom.
	grafts    bool
	graftFrom int64
	// refills names the tables whose action is Refill.
	refills []string
	// seeded is set if its actions are those of seedTotals.
	seeded bool
}

// passes groups actions into passes, in the order in which they must run. That order corrects the state of a table
// before its readers are recomputed.
func passes(actions []Action, cause job.Cause) (list []*pass) {
	for _, a := range actions {
		if a.Kind == Skip {
			continue
		}

		i := slices.IndexFunc(list, func(p *pass) bool { return p.fits(&a, cause) })
		if i < 0 {
			i = len(list)
			list = append(list, &pass{columnar: a.Columnar, grafts: !a.Graft.Empty(), graftFrom: a.GraftFrom,
				RowsOnly: !a.Kind.computesState(), Read: a.Read, Sorted: a.Sorted, Groups: a.Groups, seeded: a.seeded})
		}
		list[i].FromStored = a.FromStored
		list[i].add(&a)
	}

	// A lower rank runs first. Seeded and FromStored passes are last, because they read rows that the others correct.
	rank := func(p *pass) int {
		switch {
		case p.seeded:
			return 5
		case p.FromStored:
			return 4
		case p.grafts, !p.RowsOnly && cause == job.Backfill:
			return 0
		case p.RowsOnly:
			return 1
		case p.Sorted.Empty():
			return 2
		}
		return 3
	}
	slices.SortStableFunc(list, func(a, b *pass) int { return rank(a) - rank(b) })
	return list
}

// fits reports whether an action can share the replay of the pass.
func (p *pass) fits(a *Action, cause job.Cause) bool {
	if p.seeded || a.seeded {
		return p.seeded == a.seeded
	}

	// All actions that compute state share a pass, except that sorting for one table must not give another table its
	// late readings.
	if a.Kind.computesState() || !p.RowsOnly {
		sortsAlike := cause == job.Backfill || p.Sorted.Empty() == a.Sorted.Empty()
		return a.Kind.computesState() && !p.RowsOnly && sortsAlike
	}

	sameGroups := p.Groups.Column == a.Groups.Column && slices.Equal(p.Groups.Values, a.Groups.Values)
	sameGrafting := p.grafts == !a.Graft.Empty()
	sameReplay := p.columnar == a.Columnar && p.Sorted == a.Sorted && sameGrafting
	return sameGroups && sameReplay && p.Read.Overlaps(a.Read) && p.Table(a.Name()) == nil
}

// add adds an action to the pass, and widens the replay to what the action needs.
func (p *pass) add(a *Action) {
	p.Tables = append(p.Tables, a.Table)
	if a.Kind == Refill {
		p.refills = append(p.refills, a.Name())
	}

	p.Read = p.Read.Hull(a.Read)
	p.Sorted = p.Sorted.Hull(a.Sorted)
	p.graftFrom = min(p.graftFrom, a.GraftFrom)
	p.columnar = p.columnar && a.Columnar
	// Tables that are not columnar also depend on which agents were lagging, so all readings are sorted.
	if !p.columnar && !p.Sorted.Empty() {
		p.Sorted = engine.Period{}
	}

	for _, s := range a.Sources {
		if !slices.Contains(p.Sources, s) {
			p.Sources = append(p.Sources, s)
		}
	}
}

// computed is what the computing phase of a pass hands to its writing phase on the same node.
type computed struct {
	// views lists the views of history that were replayed. They stay readable whatever retention has dropped since.
	views []*history.View
	// run is the replay that computed the state. It is nil if no state changes.
	run *replay.Replay
	// whole is set if run has read all readings of the pass and still has all rows in memory. The writing phase then
	// needs no second replay.
	whole bool
	// evicted receives the rows that leave the memory of the replay. Each phase sets its own function.
	evicted func(engine.Changes)
	// rows collects the evicted rows at feature level 2.
	rows job.Pieces

	compared comparisons
	// former has, by table, the rows that were in memory before the commit; see task.formerRows.
	former map[string]engine.Changes
}

// runPass computes the state of a pass if it has any, commits the pass, and writes its rows.
func (t *task) runPass(ctx context.Context, planned *Planned, p *pass) (err error) {
	p.Ordered, _ = planned.view.End()
	p.ChangedOnly = t.Cause != job.Backfill && t.Cause != job.Refresh && t.Sinks.Store.Queries != nil
	if t.legacy() {
		t.downgrade(&p.Pass, planned.catalog)
	}

	c := &computed{views: []*history.View{planned.view}}
	if (p.grafts && !p.FromStored) || !p.RowsOnly {
		if err := t.compute(ctx, planned.catalog, p, c); err != nil {
			return err
		}
	}

	for try := 1; ; try++ {
		c.former = t.formerRows(planned.catalog, &p.Pass)
		again, err := t.commit(ctx, planned.catalog, p, c)
		if err == nil {
			break
		} else if !again || try == maxTries {
			return err
		}
	}

	if t.legacy() && p.RowsOnly {
		// Such a job sorts up to its own entry, so it needs a newer view of history.
		c = nil
	}
	return t.write(ctx, c)
}

// newReplay prepares the replay of a pass. evicted gets the rows that leave the memory of the branch.
func (t *task) newReplay(catalog *engine.Plan, p *job.Pass, evicted func(engine.Changes)) (*replay.Replay, error) {
	o := replay.Options{Fixed: p.Fixed, Ordered: p.Ordered, Sorted: p.Sorted}
	if t.CurrentRows && len(t.Tables) > 0 {
		o.Refreshed = t.Tables[0]
		o.CurrentRows = engine.CurrentRows{Range: t.Range, Entry: t.id}
	}
	if p.Ordered != 0 {
		o.Imports = t.State.Imported()
	}

	o.Branch = engine.BranchOptions{Next: true, Names: p.Names(), From: p.Read.From, To: p.Read.To, Groups: p.Groups}
	since := map[string]int64{}
	for _, x := range p.Tables {
		since[x.Table] = x.Since
	}
	for _, s := range p.Sources {
		since[s.Table] = s.Since
		o.Branch.Stored = append(o.Branch.Stored, s.Backfill)
	}
	o.Branch.Since = func(table string) int64 { return since[table] }

	o.Branch.Evicted = func(table string, rows *column.Batch, ids []engine.RowID, revisions []uint32) {
		if p.Table(table) != nil {
			evicted(engine.Changes{Table: table, Rows: rows, IDs: ids, Revisions: revisions})
		}
	}

	var reported time.Time
	o.Progress = func(now job.Progress) (err error) {
		if time.Since(reported) < progressEvery {
			return nil
		}
		reported = time.Now()
		shown := now
		t.progress.Store(&shown)
		// Stop the replay if the job has ended or has another owner.
		if !t.legacy() {
			_, err = t.job()
		}
		return err
	}

	run, err := replay.New(catalog, o)
	if err == nil && p.Index != 0 && t.History != nil { // rows may have changed since the commit
		run.StartFrom(t.History(), p.Index)
	}
	return run, err
}

// checkOutput fails if a table has exceeded its resource limits in the replay. If counts is set, it also adds the
// readings that tables have refused to the report.
func (t *task) checkOutput(run *replay.Replay, p *job.Pass, out *engine.Output, counts bool) error {
	count := func(list []engine.Refused, to func(*Outcome) *Refusals) {
		for i := 0; counts && i < len(list); i++ {
			x := &list[i]
			if table := p.Table(x.Query); table != nil && (x.Time == 0 || x.Time > table.Since) {
				r := to(t.report.Of(table.Table))
				r.Readings++
				r.Example = cmp.Or(r.Example, x.Detail, x.Row)
			}
		}
	}

	count(out.Late, func(o *Outcome) *Refusals { return &o.Late })
	count(out.Rejected, func(o *Outcome) *Refusals { return &o.Rejected })
	if err := run.Engine.Exhausted(); err != nil {
		return fmt.Errorf("%w; %w", err, errTooCostly)
	}
	return nil
}

// noteUnjoined records the static tables in which most readings of a replay have found no row, and those whose past
// rows the replay could not use.
func (t *task) noteUnjoined(run *replay.Replay, p *job.Pass) {
	for _, name := range p.Names() {
		list := run.Engine.Unjoined(name)
		if list != nil && name != run.Refreshed {
			t.report.Of(name).Unjoined = list
		}
		if retyped := run.RetypedInputs(name); retyped != nil {
			t.report.Of(name).Retyped = retyped
		}
	}
}

// compute replays history to build the state of a pass, until it has nearly caught up with the live readings.
func (t *task) compute(ctx context.Context, catalog *engine.Plan, p *pass, c *computed) (err error) {
	p.Fixed = FixedTables(catalog)

	// The state may need fewer readings than the rows do, so it is replayed from a copy of the pass.
	state := p.Pass
	state.Read.From = max(p.Read.From, p.graftFrom)
	c.whole = p.grafts && state.Read == p.Read

	c.compared = t.newComparisons(ctx, catalog, p)
	c.evicted = func(rows engine.Changes) {
		c.compared.addNew(&p.Pass, rows)
		p.Table(rows.Table).Evicted = true
		c.whole = false
		if !feature.At(t.Level()).Has(feature.Jobs) {
			c.rows.AddEvicted(rows)
		}
	}

	// The closure looks up c.evicted on each call, because the writing phase replaces that function.
	if c.run, err = t.newReplay(catalog, &state, func(rows engine.Changes) { c.evicted(rows) }); err != nil {
		return err
	}
	c.run.See = func(_ *engine.Input, out *engine.Output) error {
		c.compared.addDeletions(&p.Pass, out)
		const countRefusals = true
		return t.checkOutput(c.run, &p.Pass, out, countRefusals)
	}

	for _, s := range p.Sources {
		if err := t.feedSource(ctx, catalog, c.run, &p.Pass, s); err != nil {
			return err
		}
	}

	// Each round replays what has arrived during the previous one. The rounds are limited, because a query that is
	// slower than the readings arrive would never catch up.
	const maxRounds = 8
	for round := 0; ; round++ {
		began := time.Now()
		if err := c.run.Feed(ctx, c.views[round], 0); err != nil {
			return err
		}
		if round == 0 { // the later rounds make up for the time that comparing takes
			if err := t.compareOld(ctx, catalog, &p.Pass, c.compared); err != nil {
				return err
			}
		}

		if (round > 0 && time.Since(began) < time.Second) || round == maxRounds {
			t.noteUnjoined(c.run, &p.Pass)
			return nil
		}
		c.views = append(c.views, t.History())
	}
}

// replayStored computes the state of a FromStored pass up to its mark.
func (t *task) replayStored(ctx context.Context, catalog *engine.Plan, p *job.Pass) (*replay.Replay, error) {
	run, err := t.newReplay(catalog, p, func(engine.Changes) {})
	if err != nil {
		return nil, err
	}

	const countRefusals = false
	run.See = func(_ *engine.Input, out *engine.Output) error { return t.checkOutput(run, p, out, countRefusals) }
	return run, t.feedSource(ctx, catalog, run, p, p.Sources[0])
}

// FixedTables lists the static tables that get the rows of a file with a plan. A replay joins these rows throughout.
// Polled tables are left out, because a poll does not replace the past.
func FixedTables(p *engine.Plan) []string {
	return slices.DeleteFunc(p.Next.Names(), func(name string) bool {
		return !p.Brings(name) || slices.Contains(p.Polled, name)
	})
}

// catchUp sets a mark in the log, replays up to the mark, and uploads the resulting state. From the mark on, every node
// keeps the tail.
func (t *task) catchUp(ctx context.Context, catalog *engine.Plan, p *pass, c *computed) (l fsm.Learn, err error) {
	l = fsm.Learn{Tables: p.replaced(), Anew: true}

	mark := t.step(job.OpMark)
	if p.FromStored {
		mark.Piece = []byte(p.Sources[0].Table)
	}
	item := fsm.StepItem(mark)
	if t.legacy() {
		l.Mark = []byte(rand.Text())
		item = fsm.MarkItem(l.Mark)
	}
	marked, err := t.Submit(ctx, item)
	if err != nil {
		return l, err
	}
	p.Mark = marked.Index

	c.views = append(c.views, t.History())
	if p.FromStored {
		c.run, err = t.replayStored(ctx, catalog, &p.Pass)
	} else {
		err = c.run.Feed(ctx, c.views[len(c.views)-1], p.Mark)
	}
	if err == nil {
		err = t.sendChanged(ctx, &p.Pass, c)
	}
	if err != nil {
		return l, err
	}

	state, err := c.run.Engine.Snapshot()
	if err != nil {
		return l, err
	}
	var encoded bytes.Buffer
	if err := state.Write(&encoded); err != nil {
		return l, err
	}
	chunks := slices.Collect(slices.Chunk(encoded.Bytes(), fsm.MaxChunkBytes))
	if l.State, err = t.Upload(ctx, job.StateUpload+t.token, chunks); err != nil {
		return l, fmt.Errorf("the state of the recomputed tables: %w", err)
	}

	if !feature.At(t.Level()).Has(feature.Jobs) {
		l.Rows, err = t.uploadRows(ctx, &c.rows)
	}
	return l, err
}

// commit submits the log item with which a pass takes effect. If it fails, again reports whether the replay is still
// valid, so that commit can be called again.
func (t *task) commit(ctx context.Context, planned *engine.Plan, p *pass, c *computed) (again bool, err error) {
	var change fsm.Change
	declares := t.Cause == job.Backfill && !p.RowsOnly
	if declares {
		change = t.Change
		change.Anew = p.replaced()
	}

	if c.run != nil || p.grafts {
		if change.Learn, err = t.catchUp(ctx, planned, p, c); err != nil {
			return transient(err), err
		}
	}

	// Plan against the current declarations. They may have changed during the replay, but not in a way that affects it.
	change.Base = 0
	current, err := t.State.Plan(change.Change)
	unaffected := err == nil && sameInputs(planned, current, p.Names()) && (!declares || sameSteps(planned, current))
	if !unaffected || (t.legacy() && current.Version != planned.Version) {
		return false, ddl.ErrOutdated
	}
	change.Base = current.Version

	j := job.Job{ID: t.id, Token: t.token, Owner: t.Node, Request: job.Request{Cause: t.Cause}, Pass: p.Pass}
	if t.legacy() && t.Cause == job.Forget {
		j.Index = t.id
	}
	if feature.At(t.Level()).Has(feature.Jobs) {
		change.Job = j
	}
	item := fsm.ChangeItem(change)
	if p.RowsOnly {
		item = fsm.RefreshItem(fsm.Refresh{Base: change.Base, Job: change.Job, Graft: change.Learn.State})
	}

	index, err := t.takeEffect(ctx, item)
	if err == nil && t.legacy() {
		t.id = index
	}
	// The older feature levels have only one tail, which may have been dropped. A new mark starts another.
	if errcode.Of(err) == errcode.Unavailable && t.legacy() && !transient(err) {
		return true, err
	}
	return errors.Is(err, ddl.ErrOutdated) && !t.legacy(), err
}

// sameInputs reports whether the tables, and everything that they read, have the same declarations after both plans.
func sameInputs(a, b *engine.Plan, tables []string) bool {
	return !slices.ContainsFunc(a.Inputs(tables), func(name string) bool {
		was := a.Next.Find(name)
		is := b.Next.Find(name)
		return is == nil || was.Text != is.Text
	})
}

// onlyCallsChange reports whether a step concerns a document whose text is unchanged. The engine's own plan has no such
// step: the catalog adds it when a function that the document calls changes.
func onlyCallsChange(p *engine.Plan, s ddl.Step) bool {
	i := slices.IndexFunc(p.Next.Documents, func(d ddl.Document) bool { return d.Kind == s.Kind && d.Name == s.Name })
	return i >= 0 && slices.Contains(p.Was.Documents, p.Next.Documents[i])
}

// sameSteps reports whether two plans of one change, made on different versions of the declarations, have the same
// effects.
func sameSteps(a, b *engine.Plan) bool {
	effects := func(p *engine.Plan) (out []string) {
		var recomputed []string
		for _, s := range p.Steps {
			if s.Effect == ddl.Recomputed || s.Effect == ddl.StartsEmpty {
				s.Effect = ddl.StartsEmpty
				recomputed = append(recomputed, s.Name)
			}
			if onlyCallsChange(p, s) {
				continue
			}
			if s.Effect == ddl.AddsColumn { // the plan of a Refill has this effect instead
				s.Effect = ddl.KeepsState
			}

			if newRows := s.Kind == ddl.KindStatic && s.Effect == ddl.Changed; s.Effect != ddl.Unchanged && !newRows {
				out = append(out, fmt.Sprint(s.Kind, " ", s.Name, " ", s.Effect))
			}
		}
		return append(out, p.Readers(recomputed)...)
	}

	return slices.Equal(effects(a), effects(b))
}
