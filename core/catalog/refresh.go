package catalog

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"signalbox/core/fsm/job"
	"signalbox/core/recompute"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/internal/condition"
	"signalbox/internal/errcode"
	"signalbox/internal/feature"
)

// RefreshRequest names a streaming table and a range of event time, in the forms that When reads.
type RefreshRequest struct {
	Table string `json:"table"`
	From  string `json:"from,omitempty"` // empty for the start of history
	To    string `json:"to,omitempty"`   // exclusive; empty or "now" for an open end

	DryRun bool `json:"dry_run,omitempty"` // only plan
	// Dismiss also ends the warnings about the late rows of the range that cannot be included.
	Dismiss bool `json:"dismiss,omitempty"`
	// CurrentRows joins the readings of the range with the rows that static tables have now, also in later jobs.
	CurrentRows bool `json:"current_rows,omitempty"`
}

// Refreshed says what Refresh did to a table and to those that read it.
type Refreshed struct {
	Index    uint64           `json:"index"`
	Tables   []RefreshedTable `json:"tables"`
	Estimate *Estimate        `json:"estimate,omitempty"`
}

// RefreshedTable is one table of a refresh.
type RefreshedTable struct {
	Table      string `json:"table"`
	Recomputed bool   `json:"recomputed"`
	Skipped    string `json:"skipped,omitempty"` // which rows stay as they were, and why
	// Resent says that databases get its stored rows, because it was not recomputed.
	Resent bool `json:"resent,omitempty"`
	// Warning says which other rows databases may still have, or what the job may do to the consumers of a sink.
	Warning string `json:"warning,omitempty"`
}

// Refresh recomputes a time range of a table and of its readers from history. It replays in event-time order, so that
// readings which arrived late are included. It replaces no row that history does not cover.
func (c *Catalog) Refresh(ctx context.Context, r RefreshRequest) (out Refreshed, err error) {
	if strings.EqualFold(r.To, "now") {
		r.To = ""
	}

	command := recompute.Command{}
	now := time.Now()
	command.Cause = job.Refresh
	command.Dismiss = r.Dismiss
	command.CurrentRows = r.CurrentRows
	if command.Range, err = periodOf(r.From, r.To, now); err != nil {
		return out, err
	}
	if command.Range.To > now.UnixMicro() {
		command.Range.To = 0
	}

	if c.History == nil {
		return out, errcode.Errorf(errcode.Invalid, "refresh needs history: set history.keep in core.yaml")
	}
	p, err := c.State.Plan(ddl.Change{})
	if err := cmp.Or(err, c.needs("refresh", feature.Jobs)); err != nil {
		return out, err
	}
	if command.Tables, err = r.tables(p); err != nil {
		return out, err
	}
	if r.CurrentRows {
		if err := c.checkCurrentRows(p, command.Tables[0]); err != nil {
			return out, err
		}
	}

	// Plan the job first, for the estimate and the warnings. A dry run reports that plan.
	preview := command.Request
	preview.Rough = !r.DryRun
	planned, err := c.runner().Plan(ctx, preview, p)
	if err != nil {
		return out, err
	}
	for _, a := range planned.Actions {
		if a.Kind == recompute.ReplaceRows && c.sinks().Store.Queries == nil {
			return out, errcode.Errorf(errcode.Invalid, "refreshing %s needs results.db: enable the sqlite sink", a.Name())
		}
	}

	warnings := c.runner().SinkWarnings(ctx, preview, planned)
	report := recompute.Report{Actions: planned.Actions}
	if !r.DryRun {
		command.Audit = c.audit(ctx, "refresh", command.Tables[0], "from "+formatTime(command.Range.From))
		report, err = c.recompute(ctx, command, r.tables)
	}

	out = Refreshed{report.Index, refreshedTables(&report, job.Refresh), estimateOf(planned)}
	c.warnOfRestore(out.Tables, command.Range)
	addWarnings(out.Tables, warnings)
	if err == nil && !r.DryRun {
		err = c.resendSkipped(ctx, out.Tables, command.Range)
	}
	return out, err
}

func addWarnings(tables []RefreshedTable, warnings []recompute.SinkWarning) {
	for _, w := range warnings {
		if i := slices.IndexFunc(tables, func(t RefreshedTable) bool { return t.Table == w.Table }); i >= 0 {
			tables[i].warn(w.Text)
		}
	}
}

func (t *RefreshedTable) warn(text string) { t.Warning = strings.TrimPrefix(t.Warning+"; "+text, "; ") }

// warnOfRestore warns if the period reaches back before the last restore. A database may then have rows from an edit
// that the restored cluster does not know of.
func (c *Catalog) warnOfRestore(tables []RefreshedTable, period engine.Period) {
	restores := c.State.Outbox().Restores()
	if len(restores) == 0 {
		return
	}

	last := restores[len(restores)-1]
	if max(period.From, c.State.Clock()-c.History().DefaultRetention().Microseconds()) >= last.Time {
		return
	}

	for i, t := range tables {
		var names []string
		table, _ := recompute.FindTable(c.State.Tables(), t.Table)
		for _, sink := range c.sinks().All {
			if sink.TakesResent() && sink.TakesTable(&table) {
				names = append(names, sink.Name())
			}
		}
		if names != nil {
			tables[i].warn(fmt.Sprintf("if it was edited between the backup of %s and the restore, rows of that "+
				"edit may remain in %s: delete the range there, and run signalbox sinks sync",
				formatTime(last.BackupTime), strings.Join(names, " and ")))
		}
	}
}

// tables returns the table of the request, followed by the tables that read it.
func (r RefreshRequest) tables(p *engine.Plan) ([]string, error) {
	first := p.Next.Find(r.Table)
	if first == nil || first.Kind != ddl.KindStreaming {
		return nil, errcode.Errorf(errcode.NotFound,
			"there is no streaming table %q; signalbox query 'SHOW TABLES' lists them", r.Table)
	}
	return append([]string{first.Name}, p.Next.Readers(r.Table)...), nil
}

const movedRows = "rows from before the edit of its time column, because this range cannot be told apart among them; " +
	"refresh without --from and --to, or else give the table another name"

// refreshedTables converts the actions of a job into one entry per table, which says which rows were skipped and why.
func refreshedTables(report *recompute.Report, cause job.Cause) (out []RefreshedTable) {
	for _, a := range report.Actions {
		if a.Imported { // such an action follows the main action of its table
			out[len(out)-1].Recomputed = true
			continue
		}

		var skipped []string
		switch x := report.Of(a.Name()); {
		case a.Moved:
			skipped = append(skipped, movedRows)
		case x.Existing+x.Expired > 0:
			where := "outside history's coverage"
			if a.Edited {
				where = "before the edit of its query"
			}
			text := fmt.Sprintf("%s, %d rows exist already and %d are beyond retention", where, x.Existing, x.Expired)
			skipped = append(skipped, text)
		case a.Uncovered != 0 && hasImported(report.Actions, a.Name()):
			if report.Adopted || cause == job.Refresh {
				skipped = append(skipped, "rows before "+formatTime(a.Uncovered)+" that do not stem from imports alone")
			}
		case a.Refused():
			skipped = append(skipped, a.Reason)
		case a.Unfinished:
			skipped = append(skipped, "rows of partitions that are older than history, and the rows that build on them")
		case a.Uncovered != 0 && a.Spared != nil:
			skipped = append(skipped, "some rows before "+formatTime(a.Uncovered)+", whose partitions are not covered")
		case a.Uncovered != 0:
			skipped = append(skipped, "rows before "+formatTime(a.Uncovered)+" are older than history")
		}

		if x := report.Of(a.Name()).Rejected; x.Readings > 0 {
			skipped = append(skipped, fmt.Sprintf("%d readings that the table rejects, such as: %s", x.Readings, x.Example))
		}
		out = append(out, RefreshedTable{Table: a.Name(), Recomputed: a.Kind != recompute.Skip,
			Skipped: strings.Join(skipped, "; "), Warning: joinWarning(a.Name(), report.Of(a.Name()))})
	}
	return out
}

func hasImported(actions []recompute.Action, table string) bool {
	return slices.ContainsFunc(actions, func(a recompute.Action) bool { return a.Imported && a.Name() == table })
}

// MissedRows tells an operator how to repair a table for which rows came too late.
type MissedRows struct {
	Table   string `json:"table"`
	Rows    uint64 `json:"rows"`
	Command string `json:"command"`
	// Repairing says that the core will recompute them by itself, as far as history covers them.
	Repairing bool `json:"repairing,omitempty"`
	// Readers lists the tables that lack them too, because they read this one.
	Readers string `json:"readers,omitempty"`
}

// Remedy says how the rows get into the table, and which other tables lack them.
func (m MissedRows) Remedy() string {
	remedy := "to include them: " + m.Command
	if m.Repairing {
		remedy = "a repair will include them"
	}
	if m.Readers != "" {
		remedy += "\nthe tables that read it lack them too: " + m.Readers
	}
	return remedy
}

// RepairConditions reports the tables that wait for a repair which has failed, or which their stream asks for and this
// node cannot run.
func (c *Catalog) RepairConditions() (list []condition.Condition) {
	for _, b := range c.State.Backlogs() {
		why := c.local.RepairFailure(b.Table)
		if b.Requested && (c.History == nil || c.sinks().Store.Queries == nil) {
			why = "late_data 'repair' needs history.keep and sqlite.enabled"
		}
		if why != "" {
			list = append(list, condition.New(condition.RepairFailing, "table "+b.Table,
				"late rows are missing from %s, and cannot be repaired: %s", b.Table, why))
		}
	}
	return condition.Merge(list)
}

// Missed lists the tables that have missed late rows since they were last refreshed.
func (c *Catalog) Missed() (out []MissedRows) {
	if c.History == nil || c.sinks().Store.Queries == nil {
		return nil
	}

	waiting := map[string]uint64{}
	for _, b := range c.State.Backlogs() {
		waiting[b.Table] += b.Rows
	}

	tables := c.State.Tables()
	for _, t := range tables {
		if t.Missed.Rows == 0 {
			continue
		}

		name := t.Name
		from := t.Missed.From
		to := formatTime(t.Missed.To + time.Second.Microseconds())
		readers := c.State.Readers(t.Name)
		for _, x := range tables {
			hasOver := x.Plan != nil && plan.Has[*plan.Analytic](x.Plan)
			// With OVER, other rows build on the missed ones, so the refresh must cover a wider range.
			if hasOver && (x.Name == t.Name || slices.Contains(readers, x.Name)) {
				from = min(from, t.Missed.From-x.Class.Ahead)
				to = "now"
			}
		}

		command := "signalbox refresh " + shellWord(name) + " --from " + formatTime(from) + " --to " + to
		repairing := waiting[t.Name] >= t.Missed.Rows
		out = append(out, MissedRows{t.Name, t.Missed.Rows, command, repairing, strings.Join(readers, ", ")})
	}
	return out
}

// plainName matches the names that need no quotes in a shell.
var plainName = regexp.MustCompile(`^\w+$`)

// shellWord quotes a name for a command that a message suggests.
func shellWord(name string) string {
	if plainName.MatchString(name) {
		return name
	}
	return "'" + strings.ReplaceAll(name, "'", `'\''`) + "'"
}
