package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"signalbox/cmd/signalbox/importer"
	"signalbox/core/client/admin"
	"signalbox/engine/column/text"
	"signalbox/internal/errcode"
	"signalbox/internal/wording"
)

const importHelp = `Import readings with their timestamps, and update the tables that read the stream.

  signalbox import meter export.lp.gz --dry-run     check the files and the retention
  signalbox import meter 2025.csv 2026.parquet

Files are line protocol, CSV or JSON Lines (plain, gzip or zstd), Parquet or .xlsx, in any order of time.
No alerts fire.
Readings that the cluster has already are skipped, so repeating the command resumes an interrupted import.
Bad rows are reported and the others are imported; the exit status is then not 0.`

const importProgressEvery = 2 * time.Second

// importRun is one run of signalbox import.
type importRun struct {
	importer.Options
	dryRun, yes, again bool
	refuseConflicts    bool
	listed             int // how many more bad rows may be listed; starts at --list-bad
}

func importCommand() *cobra.Command {
	c := &cobra.Command{Use: "import STREAM FILE…", Short: "Import past readings from files", Long: importHelp, Args: cobra.MinimumNArgs(2)}
	var o importRun
	f := c.Flags()
	f.BoolVar(&o.dryRun, "dry-run", false, "read the files and show the warnings, but change nothing")
	f.BoolVar(&o.yes, "yes", false, "continue after warnings; without a terminal, conflicts and closed rows need it")
	f.BoolVar(&o.again, "again", false, "repeat a finished import, for example after raising the retention")
	f.BoolVar(&o.refuseConflicts, "refuse-conflicts", false, "change nothing if the files contradict history or have forgotten devices")
	f.StringVar(&o.TimeZone, "time-zone", "", "zone of times that name none: Europe/Berlin, -08:00 (default UTC)")
	f.StringVar(&o.Database, "database", "", "database to import from an InfluxDB 1 export")
	f.StringVar(&o.Policy, "retention-policy", "", "retention policy to import from an InfluxDB 1 export")
	f.StringVar(&o.Measurement, "measurement", "", "line protocol measurement to import (default STREAM)")
	f.StringVar(&o.Unit, "unit", "", "line protocol timestamp precision: s, ms, us or ns; inferred by default")
	f.StringToStringVar(&o.Columns, "column", nil,
		"map a stream column to a name in the files, for example celsius=temp or time=Date+Time (repeatable)")
	f.StringArrayVar(&o.Set, "set", nil, "value of a column that the files lack, for example meter=A (repeatable)")
	f.StringSliceVar(&o.Labels, "label", nil,
		"a numeric column that describes readings, and is archived with values that complete them (repeatable)")
	f.StringVar(&o.TempDir, "temp-dir", ".", "folder for sorting; needs about the uncompressed size of the files")
	f.IntVar(&o.listed, "list-bad", 100, "how many bad rows to list; all are counted")

	return clientCommand(c, func(c *cobra.Command, core *admin.Client, args []string) error {
		o.Stream = args[0]
		o.reportTo(c.ErrOrStderr())
		m, err := importer.Begin(c.Context(), core, o.Options)
		if err != nil {
			return err
		}
		defer m.Close()

		for _, path := range args[1:] {
			if err := m.Read(c.Context(), path); err != nil {
				return err
			}
		}
		if err := m.CheckPolicies(); err != nil {
			return err
		}
		if m.Rows == 0 {
			return errcode.Errorf(errcode.Invalid, "nothing was imported: the files have no valid reading of %s", o.Stream)
		}

		a := &applyRun{in: c.InOrStdin(), out: c.OutOrStdout(), core: core, interactive: isTerminal(c.InOrStdin())}
		if err := o.run(c.Context(), a, m); err != nil || m.Rejected == 0 {
			return err
		}
		return errcode.Errorf(errcode.Invalid, "skipped %s: correct the files and repeat the command",
			wording.Count(int(m.Rejected), "bad row"))
	})
}

// reportTo makes the importer write its notes, bad rows and progress to w.
func (o *importRun) reportTo(w io.Writer) {
	o.Note = func(note string) { text.Fprintf(w, "%s\n", note) }
	o.Reject = func(file string, line int64, why string) {
		o.listed--
		if o.listed >= 0 {
			text.Fprintf(w, "%s:%d: %s\n", file, line, why)
		}
	}

	reported := time.Now()
	o.Progress = func(phase string, done, total int64) {
		if time.Since(reported) < importProgressEvery {
			return
		}
		reported = time.Now()
		if total > 0 {
			text.Fprintf(w, "%s: %d %%\n", phase, 100*done/total)
		} else {
			text.Fprintf(w, "%s: %d rows\n", phase, done)
		}
	}
}

// run imports the readings that m has read: it shows the plan, compares the readings with history, sends them, and
// updates the tables.
func (o *importRun) run(ctx context.Context, a *applyRun, m *importer.Import) error {
	plan, err := m.Plan(ctx)
	if err != nil {
		return err
	}

	fmt.Fprintf(a.out, "%s from %s to %s\n", wording.Count(int(m.Rows), "row"), text.Timestamp(m.From), text.Timestamp(m.To))
	for _, line := range m.Summary() {
		text.Fprintf(a.out, "  %s\n", line)
	}
	if plan.Finished && !o.again {
		fmt.Fprintln(a.out, "nothing was changed: these readings were imported before (--again repeats the import)")
		return nil
	}

	for _, warning := range plan.Warnings {
		text.Fprintf(a.out, "! %s\n", warning)
	}
	printEstimate(a.out, plan.Estimate)

	if err := m.Compare(ctx); err != nil {
		return err
	}
	if note := m.Completions(); note != "" {
		text.Fprintf(a.out, "note: %s\n", note)
	}
	conflicts := m.Conflicts()
	warnings := append(conflicts, m.Doubts()...)

	// The plan is for all readings of the files, but those that history has already change no row.
	closed := plan.Closed
	if len(closed) > 0 {
		if closed, err = m.ClosedTables(ctx); err != nil {
			return err
		}
	}
	if len(closed) > 0 {
		warnings = append(warnings, "the import may change closed rows of "+strings.Join(closed, ", "))
	}
	for _, warning := range warnings {
		text.Fprintf(a.out, "warning: %s\n", warning)
	}

	if o.refuseConflicts && len(conflicts) > 0 {
		return errcode.Errorf(errcode.Conflict, "nothing was changed: resolve the warnings, or leave out --refuse-conflicts")
	}
	if o.dryRun {
		fmt.Fprintln(a.out, "nothing was changed (dry run)")
		return nil
	}
	if len(conflicts) > 0 && !a.interactive && !o.yes {
		return errcode.Errorf(errcode.Invalid, "nothing was changed: the files conflict with history, and there is no "+
			"terminal to confirm it. Resolve the warnings, or repeat the command with --yes")
	}
	if len(closed) > 0 && !a.interactive && !o.yes {
		return errcode.Errorf(errcode.Invalid, "nothing was changed: the import may change closed rows, and there is no "+
			"terminal to confirm it. If they should change, repeat the command with --yes")
	}
	hasWarnings := len(plan.Warnings)+len(warnings) > 0
	if ask := hasWarnings && a.interactive && !o.yes; ask && !a.promptToApply() {
		return errcode.Errorf(errcode.Invalid, "nothing was changed")
	}

	if err := m.Send(ctx); err != nil {
		return fmt.Errorf("the import is not finished; repeat the command to resume it: %w", err)
	}
	text.Fprintf(a.out, "+ %s  %s added, %d already there", o.Stream, wording.Count(int(m.Added), "reading"), m.Known)
	if m.Completed() > 0 {
		fmt.Fprintf(a.out, ", %d completed", m.Completed())
	}
	fmt.Fprintln(a.out)

	stop := a.followProgress(ctx)
	tables, err := m.Finish(ctx)
	stop()
	if err != nil {
		return fmt.Errorf("the readings are stored, but the tables are not updated; repeat the command: %w", err)
	}
	printRefreshed(a.out, tables)
	return nil
}
