package main

import (
	"io"
	"slices"

	"github.com/spf13/cobra"

	"signalbox/core/catalog"
	"signalbox/core/client/admin"
	"signalbox/engine/column/text"
)

const refreshHelp = `Recompute a time range of a streaming table from history, in event-time order, and correct the sinks.

  signalbox refresh route_load --from '3 days ago'
  signalbox refresh route_load --from 2026-12-24 --to 2026-12-27

Readings that arrived too late count afterwards. Tables that read the table are refreshed with it. Rows that history
does not cover stay as they are. signalbox status prints this command for each table that has missed late rows.
It keeps doing so for the rows that a refresh skips, unless you add --dismiss.

A reading joins the rows that a static table had when the reading arrived. With --current-rows, the readings of the range
join the rows of now instead, in all static tables that TABLE reads. Later jobs keep to that.`

func refreshCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "refresh TABLE",
		Short: "Recompute a table so that late readings count",
		Long:  refreshHelp,
		Args:  cobra.ExactArgs(1),
	}
	var r catalog.RefreshRequest
	c.Flags().StringVar(&r.From, "from", "", "start of the range: '3 days ago', a date or a time (default all of history)")
	c.Flags().StringVar(&r.To, "to", "", "end of the range, exclusive (default now)")
	c.Flags().BoolVar(&r.DryRun, "dry-run", false, "show the plan and an estimate, and change nothing")
	c.Flags().BoolVar(&r.Dismiss, "dismiss", false, "stop reporting the late rows that cannot be included")
	c.Flags().BoolVar(&r.CurrentRows, "current-rows", false, "join the rows that static tables have now, also in later jobs")

	return clientCommand(c, func(c *cobra.Command, core *admin.Client, args []string) error {
		r.Table = args[0]
		a := applyRun{out: c.OutOrStdout(), core: core, interactive: isTerminal(c.InOrStdin())}
		stop := a.followProgress(c.Context())
		done, err := core.Refresh(c.Context(), r)
		stop()
		if err != nil {
			return err
		}

		if r.DryRun {
			printRecomputed(a.out, done.Tables, "would be refreshed")
			printEstimate(a.out, done.Estimate)
			text.Fprintf(a.out, "nothing was changed (dry run)\n")
			return nil
		}

		printRefreshed(a.out, done.Tables)
		skipped := func(t catalog.RefreshedTable) bool { return t.Skipped != "" }
		if !r.Dismiss && slices.ContainsFunc(done.Tables, skipped) {
			text.Fprintf(a.out, "if status still reports late rows for what was skipped, repeat with --dismiss\n")
		}
		return nil
	})
}

func printRefreshed(w io.Writer, tables []catalog.RefreshedTable) {
	printRecomputed(w, tables, "refreshed")
}

func printRecomputed(w io.Writer, tables []catalog.RefreshedTable, verb string) {
	for _, t := range tables {
		if t.Recomputed {
			text.Fprintf(w, "~ %s  %s\n", t.Table, verb)
		}
		if t.Skipped != "" {
			text.Fprintf(w, "! %s  skipped: %s\n", t.Table, t.Skipped)
		}
		if t.Warning != "" {
			text.Fprintf(w, "? %s  %s\n", t.Table, t.Warning)
		}
		if t.Resent {
			text.Fprintf(w, "~ %s  its stored rows are being resent to the databases; see signalbox sinks\n", t.Table)
		}
	}
}
