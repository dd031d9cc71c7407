package catalog

import (
	"context"
	"errors"
	"regexp"
	"strings"
	"time"

	"signalbox/core/fsm"
	"signalbox/engine/ddl"
	"signalbox/engine/errcode"
	"signalbox/engine/plan"
)

// RefreshRequest names a streaming table and a range of event time, in the forms that When reads.
type RefreshRequest struct {
	Table string `json:"table"`
	From  string `json:"from,omitempty"` // "" = from the start of history
	To    string `json:"to,omitempty"`   // exclusive; "" or "now" = no end
}

// Refreshed says what Refresh did to a table and to those that read it.
type Refreshed struct {
	Index  uint64           `json:"index"`
	Tables []RefreshedTable `json:"tables"`
}

// RefreshedTable is one table of a refresh.
type RefreshedTable struct {
	Table      string `json:"table"`
	Recomputed bool   `json:"recomputed"`
	Skipped    string `json:"skipped,omitempty"` // which rows stay as they were, and why
}

// Refresh recomputes a time range of a table and of its readers from history, in event-time order, so that readings
// which were late count. It replaces no row that history does not cover.
func (c *Catalog) Refresh(ctx context.Context, r RefreshRequest) (Refreshed, error) {
	from, to, err := r.span(time.Now())
	switch {
	case err != nil:
		return Refreshed{}, err
	case c.History == nil:
		return Refreshed{}, errcode.Errorf(errcode.Invalid, "refresh needs history: set history.keep in core.yaml")
	case c.Level() < jobLevel:
		return Refreshed{}, errcode.Errorf(errcode.Conflict, "refresh needs feature level %d: finish the upgrade of all nodes", jobLevel)
	}
	for try := 1; ; try++ {
		out, err := c.refresh(ctx, r.Table, from, to)
		if !errors.Is(err, ddl.ErrOutdated) || try == maxTries {
			return out, err
		}
	}
}

// span returns the range in µs; to is 0 if it has no end.
func (r RefreshRequest) span(now time.Time) (from, to int64, err error) {
	start, err := When(r.From, now)
	if err != nil {
		return 0, 0, err
	}
	end, err := When(r.To, now)
	if err != nil || r.To == "" || strings.EqualFold(r.To, "now") {
		return start.UnixMicro(), 0, err
	}
	if !end.After(start) {
		return 0, 0, errcode.Errorf(errcode.Invalid, "the range is empty: %q is not before %q", r.From, r.To)
	}
	if end.After(now) {
		return start.UnixMicro(), 0, nil
	}
	return start.UnixMicro(), end.UnixMicro(), nil
}

// refresh first rewrites the tables of which only rows change, then backfills those whose state changes too.
func (c *Catalog) refresh(ctx context.Context, table string, from, to int64) (out Refreshed, err error) {
	if err := c.finishJobs(ctx); err != nil {
		return out, err
	}
	p, err := c.State.Plan(ddl.Change{})
	if err != nil {
		return out, err
	}
	first := p.Next.Find(table)
	if first == nil || first.Kind != ddl.KindStreaming {
		return out, errcode.Errorf(errcode.NotFound, "there is no streaming table %q; signalbox query 'SHOW TABLES' lists them", table)
	}
	states := &backfill{view: c.History(), ordered: true}
	if err := states.view.Whole(); err != nil {
		return out, err
	}
	rows := fsm.Refresh{Base: p.Version, From: from, To: to, Job: fsm.Job{Owner: c.Node, From: from}}
	rows.Tables = append([]string{first.Name}, p.Next.Readers(table)...)
	for _, name := range rows.Tables {
		x := p.Refresh(name, rows.Tables, horizon(states.view, 0), from, to)
		report := RefreshedTable{Table: name, Recomputed: x.Skipped == "", Skipped: x.Skipped}
		switch t := (fsm.JobTable{Backfill: x.Backfill, Existed: true, Evicted: !x.State}); {
		case x.Skipped != "":
		case x.State:
			states.tables = append(states.tables, t)
		case c.database() == nil:
			return out, errcode.Errorf(errcode.Invalid, "refreshing %s needs results.db: enable the sqlite sink", name)
		default:
			rows.Job.Tables, rows.Job.From = append(rows.Job.Tables, t), min(rows.Job.From, x.ReplayFrom)
			if x.Uncovered != 0 {
				report.Skipped = "rows before " + clock(x.Uncovered) + " are older than history"
			}
		}
		out.Tables = append(out.Tables, report)
	}
	done, err := c.Do(ctx, "refresh", first.Name, "from "+clock(from), fsm.RefreshItem(rows))
	if out.Index = done.Index; err != nil {
		return out, err
	}
	if err := c.finishJobs(ctx); err != nil || len(states.tables) == 0 {
		return out, unfinished(out.Index, err)
	}
	defer c.replayed.Store(nil)
	if states.plan, err = c.State.Plan(ddl.Change{Base: p.Version, Anew: tableNames(states.tables)}); err == nil {
		err = c.recompute(ctx, states, 0)
	}
	if err != nil {
		return out, err
	}
	return out, unfinished(out.Index, c.finishJobs(ctx))
}

// MissedRows tells an operator how to repair a table for which rows came too late.
type MissedRows struct {
	Table   string `json:"table"`
	Rows    uint64 `json:"rows"`
	Command string `json:"command"`
}

// Missed lists the tables that have missed late rows since they were last refreshed.
func (c *Catalog) Missed() (out []MissedRows) {
	if c.History == nil || c.database() == nil {
		return nil
	}
	for _, t := range c.State.Tables() {
		if t.Missed.Rows == 0 {
			continue
		}
		name, to := t.Name, clock(t.Missed.To+time.Second.Microseconds())
		if plan.Has[*plan.Analytic](t.Plan) { // later rows build on the missed ones
			to = "now"
		}
		if !plainName.MatchString(name) {
			name = "'" + strings.ReplaceAll(name, "'", `'\''`) + "'"
		}
		out = append(out, MissedRows{t.Name, t.Missed.Rows, "signalbox refresh " + name + " --from " + clock(t.Missed.From) + " --to " + to})
	}
	return out
}

// plainName needs no quotes in a shell.
var plainName = regexp.MustCompile(`^\w+$`)
