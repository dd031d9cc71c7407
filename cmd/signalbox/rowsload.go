package main

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"signalbox/core/api"
	"signalbox/core/catalog"
	"signalbox/core/client/admin"
	"signalbox/engine/column/text"
	"signalbox/internal/errcode"
	"signalbox/internal/wording"
)

const loadRowsHelp = `Add and change many rows of an editable table, from CSV, JSON or a workbook.

  signalbox rows load limits limits.xlsx --dry-run   only show what would change
  signalbox rows load limits limits.xlsx
  signalbox rows load limits limits.xlsx --replace   also delete the rows that the file does not have

Rows are matched by their key. A column that the file lacks keeps its values. Without --yes, the command first shows
what would change, and asks on a terminal. Without a terminal, deleting rows needs --yes.`

func loadRowsCommand() *cobra.Command {
	c := &cobra.Command{Use: "load TABLE FILE", Short: "Add and change the rows of a file", Long: loadRowsHelp,
		Args: cobra.ExactArgs(2)}
	var load api.RowLoad
	c.Flags().BoolVar(&load.Replace, "replace", false, "also delete the rows that the file does not have")
	c.Flags().BoolVar(&load.DryRun, "dry-run", false, "show what would change, and change nothing")
	yes := c.Flags().BoolP("yes", "y", false, "do not ask, even if rows are deleted")

	return clientCommand(c, func(c *cobra.Command, core *admin.Client, args []string) error {
		load.Table = args[0]
		load.File = catalog.Disk(args[1], args[1])
		a := applyRun{core: core, in: c.InOrStdin(), out: c.OutOrStdout(), yes: *yes, interactive: isTerminal(c.InOrStdin())}
		return a.loadRows(c.Context(), load)
	})
}

// loadRows shows a dry run of a load, gets confirmation where that is needed, and then loads the rows. With --yes there
// is nothing to confirm, so it sends the file only once, and shows what the load did.
func (a *applyRun) loadRows(ctx context.Context, load api.RowLoad) error {
	first := load
	first.DryRun = load.DryRun || !a.yes
	plan, err := a.core.LoadRows(ctx, first)
	if err != nil {
		return err
	}
	printRowPlan(a.out, load.Table, plan)

	switch {
	case load.DryRun:
		fmt.Fprintln(a.out, "nothing was changed (dry run)")
		return nil
	case plan.Added+plan.Changed+plan.Deleted == 0:
		return nil
	case a.yes:
		printRowsChanged(a.out, load.Table, plan)
		return nil
	case a.interactive:
		if !a.promptToApply() {
			return errors.New("nothing was changed")
		}
		load.Base = plan.Version // the load fails if a row has changed since the confirmed plan
	case plan.Deleted > 0:
		return errcode.Errorf(errcode.Conflict, "nothing was changed: --replace loses %s of %s, and there is no terminal "+
			"to confirm it. If that is intended, repeat the command with --yes", wording.Count(plan.Deleted, "row"), load.Table)
	default:
		// The plan deletes nothing. With Replace, the load could still delete a row that was added since the dry run.
		load.Replace = false
	}

	done, err := a.core.LoadRows(ctx, load)
	if err == nil {
		printRowsChanged(a.out, load.Table, done)
	}
	return err
}

func printRowPlan(w io.Writer, table string, plan *api.RowsChanged) {
	for _, line := range plan.Examples {
		text.Fprintf(w, "%s\n", line)
	}
	if more := plan.Added + plan.Changed + plan.Deleted - len(plan.Examples); more > 0 {
		fmt.Fprintf(w, "  and %d more\n", more)
	}
	for _, note := range plan.Notes {
		text.Fprintf(w, "warning: %s\n", note)
	}

	text.Fprintf(w, "%s: %d to add, %d to change, %d to delete\n", table, plan.Added, plan.Changed, plan.Deleted)
	if plan.Deleted > 0 {
		text.Fprintf(w, "! %s loses %s that people have entered\n", table, wording.Count(plan.Deleted, "row"))
	}
}

func printRowsChanged(w io.Writer, table string, done *api.RowsChanged) {
	text.Fprintf(w, "%s: %d added, %d changed, %d deleted; it has %s\n",
		table, done.Added, done.Changed, done.Deleted, wording.Count(done.Rows, "row"))
}

func pollRowsCommand() *cobra.Command {
	c := &cobra.Command{Use: "poll TABLE", Short: "Poll the source of a table now", Args: cobra.ExactArgs(1),
		Long: "Poll the source of a table now, even during a pause after failures, and report what has changed."}

	return clientCommand(c, func(c *cobra.Command, core *admin.Client, args []string) error {
		done, err := core.Poll(c.Context(), args[0])
		if err != nil {
			return err
		}

		printRowsChanged(c.OutOrStdout(), args[0], done)
		for _, note := range done.Notes {
			text.Fprintf(c.OutOrStdout(), "warning: %s\n", note)
		}
		return nil
	})
}
