package catalog

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/core/fsm/job"
	"signalbox/core/history"
	"signalbox/core/recompute"
	"signalbox/engine"
	"signalbox/engine/analyze"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/internal/errcode"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
	"signalbox/internal/wording"
)

// A backfill gives new and edited tables the rows that they would have had, by replaying the readings in history.
// Planning it yields one recompute.Action or more for each table. The readers of a table are the tables that read it,
// and they are recomputed with it. The user limits a backfill with --from, and turns it off with --from now.

// backfill is the job that recomputes the new and edited tables of a change from history, and then commits the change.
type backfill struct {
	recompute.Command
	*recompute.Planned
	upgrades []string // see ddl.Change.Upgrade
	keepsIDs string   // why upgrades is empty although some tables need new row IDs
}

// propose plans a change that is not in the log yet. The planning has a budget, ends with ctx, and delays nothing else.
func (c *Catalog) propose(ctx context.Context, change ddl.Change) (*engine.Plan, error) {
	change.Budget = &analyze.Budget{Interrupt: ctx.Err}
	return c.State.Plan(change)
}

// planChange plans a change together with its backfill, which is nil if there is none.
func (c *Catalog) planChange(ctx context.Context, change ddl.Change, from string) (*engine.Plan, *backfill, error) {
	p, b, err := c.planBackfill(ctx, change, from)
	if err == nil {
		describeReplacements(p, b, strings.EqualFold(from, "now"))
	}

	for i := 0; err == nil && i < len(p.Continues); i++ {
		if name := p.Continues[i].Is.Name; p.RevisesMovedRows(name) {
			p.Warn(ddl.KindStreaming, name, "stored rows keep their former time, and a revision of one adds a second row: "+
				"run signalbox refresh "+name+" afterwards")
		}
	}
	return p, b, err
}

// planBackfill plans a change, and decides which tables to recompute from history. fromText is Request.From.
func (c *Catalog) planBackfill(ctx context.Context, change ddl.Change,
	fromText string) (*engine.Plan, *backfill, error) {
	from, err := When(fromText, time.Now())
	if err != nil {
		return nil, nil, err
	}
	if err := c.checkDocumentLevel(change.Documents); err != nil {
		return nil, nil, err
	}

	p, err := c.propose(ctx, change)
	if err != nil || c.History == nil || strings.EqualFold(fromText, "now") {
		return p, nil, err
	}

	// A backfill covers the tables that start without state, and the edited ones whose existing rows would differ.
	asked := fromText != ""
	level := c.Level()
	var edited []string
	if feature.At(level).Has(feature.Jobs) {
		edited = editedTables(p, asked)
	}
	if !feature.At(level).Has(feature.Backfill) && !asked {
		return p, nil, nil
	}

	b, err := c.withBackfill(ctx, change, p, append(p.Begins(), edited...), from.UnixMicro())

	// Unless the user has asked for it with --from, leave the edited tables alone if recomputing them would do harm.
	if err == nil && b != nil && !asked && b.harms(append(p.Readers(edited), edited...)) {
		b, err = c.withBackfill(ctx, change, p, p.Begins(), 0)
		defer func() { warnNotRecomputed(p, edited) }() // deferred, because p may still be replaced below
	}
	if err != nil || b == nil {
		return p, nil, err
	}

	p = b.Catalog
	return p, b, cmp.Or(b.possibleAt(level), b.separable())
}

// harms reports whether recomputing one of the named tables would lose state, keep stale rows, or duplicate rows.
func (b *backfill) harms(names []string) bool {
	return slices.ContainsFunc(b.Actions, func(a recompute.Action) bool {
		return slices.Contains(names, a.Name()) && (a.Loss != "" || a.Overlay || a.Inseparable)
	})
}

// separable refuses a backfill that would duplicate or lose rows. That is so if an edit changes the time of a table's
// rows, and the stored rows that the backfill replaces cannot be told from the others.
func (b *backfill) separable() error {
	i := slices.IndexFunc(b.Actions, func(a recompute.Action) bool { return a.Inseparable })
	if i < 0 {
		return nil
	}
	return errcode.Errorf(errcode.Invalid, "the time of the rows of %s changes, and nothing tells which of its stored "+
		"rows history covers, so a backfill could double them: apply with --from now, or give the table another name",
		b.Actions[i].Name())
}

// possibleAt refuses a backfill that would destroy older results: feature level 2 replaces a table as a whole.
func (b *backfill) possibleAt(level int) error {
	destroys := slices.ContainsFunc(b.Actions, func(a recompute.Action) bool { return a.Existed && a.Since != 0 })
	if feature.At(level).Has(feature.Jobs) || (feature.At(level).Has(feature.Backfill) && !destroys) {
		return nil
	}
	return errcode.Errorf(errcode.Invalid, "recomputing %s needs feature level %d, and the cluster is at %d: "+
		"finish the upgrade of all nodes (see signalbox status)", wording.Few(b.Tables, maxNamedTables), feature.Jobs.Level(), level)
}

// withBackfill plans a change again, with the named tables and their readers recomputed from the event time from on.
// first is the plan without a backfill. It returns nil if there is nothing to recompute, or nothing to recompute it
// from.
func (c *Catalog) withBackfill(ctx context.Context, change ddl.Change, first *engine.Plan, names []string,
	from int64) (b *backfill, err error) {
	if len(names) == 0 && len(first.Replacements()) == 0 {
		return nil, nil
	}
	if err := c.needs("a backfill", engine.FirstLevel); err != nil {
		return nil, err
	}

	change.Base, change.Anew = first.Version, append(first.Readers(names), names...)
	change.Upgrade = append(c.outdated(first, change.Anew), c.redeclaredAfterCutOver(first, change.Anew)...)
	if b, err = c.planJob(ctx, change, from); err != nil {
		return nil, err
	}

	// Keep the old row IDs if new ones would duplicate stored rows.
	if why := b.doubledByNewIDs(first); why != "" && len(change.Upgrade) > 0 {
		change.Upgrade = nil
		if b, err = c.planJob(ctx, change, from); err != nil {
			return nil, err
		}
		b.keepsIDs = why
	}

	stored := slices.ContainsFunc(b.Actions, func(a recompute.Action) bool { return a.Sources != nil })
	if !stored && readingsOf(c.History(), b.Catalog.Streams(b.Written())) == 0 {
		return nil, nil
	}

	for i := range b.Actions {
		if b.Actions[i].Kind != recompute.Refill { // describeReplacements reports refills
			c.describe(b.Catalog, &b.Actions[i])
		}
	}
	return b, nil
}

// planJob plans the backfill of a change.
func (c *Catalog) planJob(ctx context.Context, change ddl.Change, from int64) (b *backfill, err error) {
	b = &backfill{upgrades: change.Upgrade}
	b.Request.Request = job.Request{Cause: job.Backfill, Tables: change.Anew, Range: engine.Period{From: from}}
	if b.Catalog, err = c.propose(ctx, change); err != nil {
		return nil, err
	}

	// A refill recomputes only the aggregates that the edit replaces. Ask for one for each such table, and then keep
	// those that the plan has accepted.
	b.Refills = lists.Map(b.Catalog.Replacements(), func(x engine.Replacement) string { return x.Table })
	if b.Planned, err = c.runner().Plan(ctx, b.Request, b.Catalog); err != nil {
		return nil, err
	}
	b.Refills = b.Planned.Refilled()
	return b, nil
}

// describe explains an action of the backfill in the plan step of its table.
func (c *Catalog) describe(p *engine.Plan, a *recompute.Action) {
	const imported = "older imported readings count too"
	step := p.Step(ddl.KindStreaming, a.Name())

	if a.Imported {
		if !strings.Contains(step.Reason, imported) {
			step.Because(imported)
		}
		return
	}

	if a.Loss == "" && a.Since != 0 && c.setsAside(p, a.Name()) {
		a.Loss = setAsideLoss
	}
	step.Learns(coverageText(a))
	if step.Effect == ddl.Recomputed && a.Loss != "" {
		step.Lose(a.Loss)
	}
	if a.Reopens {
		step.Lose("the values of closed rows, because this backfill also counts readings that came too late for them")
	}

	if a.UncertainUntil != 0 {
		p.Warn(ddl.KindStreaming, a.Name(), "its rows before "+formatTime(a.UncertainUntil)+" may be partial, "+
			"because a session that ends in them can have begun before the readings that history has")
	}
	if a.Overlay && a.Existed {
		p.Warn(ddl.KindStreaming, a.Name(), "no column has the time of its rows, so none is deleted: "+
			"rows that the new query does not give stay")
	}
}

// coverageText says from which data, and from which time on, an action computes a table.
func coverageText(a *recompute.Action) string {
	text := "computed from the readings"
	if a.Sources != nil {
		tables := lists.Map(a.Sources, func(s job.Source) string { return s.Table })
		text = "computed from the stored rows of " + strings.Join(tables, ", ")
	} else if a.Since == 0 {
		text = "computed from all readings so far"
	}

	if a.Since != 0 {
		text += " since " + time.UnixMicro(a.Since+1).UTC().Format(time.DateTime) + " UTC"
	}
	if a.Existed && a.Loss == "" && (a.Column != "" || a.Overlay) {
		text += "; older rows stay"
	}
	return text
}

// backfill runs the job that commits a change. It adds warnings to the plan steps about readings that the tables did
// not accept.
func (c *Catalog) backfill(ctx context.Context, b *backfill) (index uint64, err error) {
	report, err := c.runner().Do(ctx, b.Command)
	if err == nil {
		c.noteRejectedHistory(b.Tables, &report)
	}

	missed := c.Missed()
	canRepair := c.sinks().Store.Queries != nil
	for _, name := range b.Tables {
		warn := func(r recompute.Refusals, why string) {
			if r.Readings > 0 {
				text := fmt.Sprintf("%d readings in history %s, such as: %s", r.Readings, why, r.Example)
				b.Catalog.Warn(ddl.KindStreaming, name, text)
			}
		}

		remedy := "a repair will include them"
		if slices.ContainsFunc(missed, func(m MissedRows) bool { return m.Table == name && !m.Repairing }) || !canRepair {
			remedy = "signalbox refresh includes them"
		}

		warn(report.Of(name).Late, "arrived too late for it ("+remedy+")")
		warn(report.Of(name).Rejected, "were rejected by it")
		b.Catalog.Warn(ddl.KindStreaming, name, joinWarning(name, report.Of(name)))
	}
	return report.Index, err
}

// planWhenFree is like planChange, but first waits for the running jobs that conflict with the change. After each wait
// it plans again.
func (c *Catalog) planWhenFree(ctx context.Context, change ddl.Change, from string) (*engine.Plan, *backfill, error) {
	for r := c.runner(); ; {
		p, b, err := c.planChange(ctx, change, from)
		if err != nil {
			return nil, nil, err
		}

		delays := func(*job.Job) bool { return false }
		if b != nil {
			request := b.Request.Request
			request.Tables = b.Written()
			delays = r.Delaying(request, p)
		}

		waited, err := r.Await(ctx, func(j *job.Job) bool { return j.Blocks(p.Plan) || delays(j) })
		if !waited {
			return p, b, nil
		}
		if err := cmp.Or(err, r.AllStored(ctx)); err != nil {
			return nil, nil, err
		}
	}
}

// editedTables lists the tables that could continue, but whose existing rows would differ under the new query. A table
// with state is listed only if the user has asked for a backfill.
func editedTables(p *engine.Plan, asked bool) (names []string) {
	for _, m := range p.Continues {
		was := plan.MeaningWithOptions(m.Was.Query.Root)
		is := plan.MeaningWithOptions(m.Is.Query.Root)
		same := was.Same(is) && was.SameFrames(is)
		if !same && (m.Stateless || asked) {
			names = append(names, m.Is.Name)
		}
	}
	return names
}

func warnNotRecomputed(p *engine.Plan, tables []string) {
	for _, name := range tables {
		if p.Step(ddl.KindStreaming, name).Effect != ddl.Recomputed {
			p.Warn(ddl.KindStreaming, name, "existing rows stay as they are, because history is too short to recompute "+
				"this table and its readers; --from recomputes them anyway")
		}
	}
}

// setsAside reports whether results.db cannot keep the old rows of a table together with its new ones, and so moves
// them to another table.
func (c *Catalog) setsAside(p *engine.Plan, name string) bool {
	before, after := p.Tables()
	from, existed := recompute.FindTable(before, name)
	to, _ := recompute.FindTable(after, name)
	if store := c.sinks().Store.Queries; store != nil && existed {
		return !store.KeepsTogether(from, to)
	}
	return false
}

// readingsOf counts the readings that history has for the given streams.
func readingsOf(view *history.View, streams []string) (n int) {
	for _, s := range view.Spans() {
		if containsName(streams, s.Stream) {
			n += s.Readings
		}
	}
	return n
}

func containsName(names []string, name string) bool {
	return slices.ContainsFunc(names, func(n string) bool { return strings.EqualFold(n, name) })
}
