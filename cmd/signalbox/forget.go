package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"signalbox/core/api"
	"signalbox/core/catalog"
	"signalbox/core/client/admin"
	"signalbox/engine/column/text"
	"signalbox/engine/sql"
	"signalbox/internal/errcode"
	"signalbox/internal/wording"
)

const forgetHelp = `Delete the readings, result rows and alerts of a device or a person.

  signalbox forget bus b0012                   by the key that the stream declares
  signalbox forget meter site=12 meter=7       by column values
  signalbox forget bus b0012 --dry-run         count what would be deleted
  signalbox forget bus --from 2026-03-01 --to 2026-04-01
                                               only the readings of a time range, such as a wrong import

With a range the key is optional. Live readings in the range are deleted too, and alerts stay.

Rows of other devices do not change. Aggregates across devices are recomputed as far as history covers them; the
command lists the rest. Later readings count again, and older backups still have the data.`

func forgetCommand() *cobra.Command {
	c := &cobra.Command{Use: "forget STREAM [KEY …]",
		Short: "Delete the data of a device, a person or a time range", Long: forgetHelp}
	var r api.ForgetRequest
	yes := c.Flags().Bool("yes", false, "do not ask for confirmation; required in scripts")
	c.Flags().BoolVar(&r.DryRun, "dry-run", false, "count what would be deleted, and change nothing")
	c.Flags().StringVar(&r.From, "from", "",
		"delete only readings from this event time on: '3 days ago', a date or a time")
	c.Flags().StringVar(&r.To, "to", "", "delete only readings before this event time")

	c.Args = func(c *cobra.Command, args []string) error {
		// An empty value probably comes from an unset shell variable, and must not widen the range.
		emptyFrom := c.Flags().Changed("from") && r.From == ""
		emptyTo := c.Flags().Changed("to") && r.To == ""
		if emptyFrom || emptyTo {
			return errcode.Errorf(errcode.Invalid, "--from or --to is empty: give a time, or leave the flag out")
		}
		if r.From+r.To != "" {
			return cobra.MinimumNArgs(1)(c, args)
		}
		return cobra.MinimumNArgs(2)(c, args)
	}

	return clientCommand(c, func(c *cobra.Command, core *admin.Client, args []string) (err error) {
		r.Stream = args[0]
		if r.Key, err = keyOf(c, core, args[0], args[1:]); err != nil {
			return err
		}

		a := applyRun{in: c.InOrStdin(), out: c.OutOrStdout(), core: core, interactive: isTerminal(c.InOrStdin())}
		who := cmp.Or(strings.Join(args[1:], ", "), "the range") + " in " + args[0]
		if !*yes && !r.DryRun {
			if err := a.confirmForget(c.Context(), r, who); err != nil {
				return err
			}
		}

		stop := a.followProgress(c.Context())
		done, err := core.Forget(c.Context(), r)
		stop()
		if err != nil {
			return err
		}

		printForgotten(a.out, done, r)
		printRemains(a.out, done.Remains)
		printForgetOutcome(a.out, done, who)
		return nil
	})
}

// printForgetOutcome prints the last line of forget. If the core has no data for the key, the line begins with "nothing
// matches", because the key may be a typo.
func printForgetOutcome(w io.Writer, f *catalog.Forgotten, who string) {
	// Index is 0 unless a log entry was written. Found says that the core itself has matching data. Databases lists the
	// sinks that may have rows which the core cannot count.
	switch {
	case f.Index != 0 && (f.Found || len(f.Databases) == 0):
		fmt.Fprintf(w, "forgotten at log index %d\n", f.Index)
	case f.Found:
		fmt.Fprintln(w, "nothing was changed (dry run)")
	case f.Index != 0:
		text.Fprintf(w, "nothing matches %s: check the spelling. Any rows that only %s still has are being deleted "+
			"(log index %d)\n", who, strings.Join(f.Databases, " or "), f.Index)
	default:
		text.Fprintf(w, "nothing matches %s: nothing was changed\n", who)
	}
}

// confirmForget asks the user to confirm the deletion. For a time range it first shows a dry run, because the range may
// include live readings.
func (a *applyRun) confirmForget(ctx context.Context, r api.ForgetRequest, who string) error {
	if !a.interactive {
		return errcode.Errorf(errcode.Invalid, "nothing was changed: this can't be undone, and there is no terminal "+
			"to confirm it. Check with --dry-run, then repeat the command with --yes")
	}

	what := "All data of " + who
	if r.From+r.To != "" {
		r.DryRun = true
		plan, err := a.core.Forget(ctx, r)
		if err != nil {
			return err
		}
		printForgotten(a.out, plan, r)
		what = wording.Count(plan.Readings, "reading")
	}

	text.Fprintf(a.out, "%s will be deleted, and that can't be undone.\n", what)
	if r.From+r.To == "" {
		fmt.Fprintln(a.out, "That includes rows that only a database (Cassandra, PostgreSQL or HBase) still has.")
	}
	if !a.promptToApply() {
		return errcode.Errorf(errcode.Invalid, "nothing was changed")
	}
	return nil
}

func printForgotten(w io.Writer, f *catalog.Forgotten, r api.ForgetRequest) {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	what := "the device"
	detail := ", " + wording.Count(f.Alerts, "alert")
	if r.From+r.To != "" {
		what = "the readings"
		detail = fmt.Sprintf(": %d imported, %d live", f.Imported, f.Readings-f.Imported)
	}

	if f.Found { // a node of an older release reports no counts
		text.Fprintf(t, "- %s\t%s%s\n", f.Stream, wording.Count(f.Readings, "reading"), detail)
	} else {
		what = "any matching readings that history has dropped"
	}

	for _, table := range slices.Sorted(maps.Keys(f.Rows)) {
		text.Fprintf(t, "- %s\t%s\n", table, wording.Count(f.Rows[table], "row"))
	}
	for _, sink := range f.Databases {
		text.Fprintf(t, "- sink %s\tany rows that only this database still has (not counted)\n", sink)
	}
	for _, table := range f.Recomputed {
		text.Fprintf(t, "~ %s\trecomputed without %s\n", table, what)
	}
	for _, table := range f.Restarted {
		text.Fprintf(t, "! %s\tits OVER starts again at the next reading: the earlier ones are older than history\n", table)
	}
	for _, kept := range f.Kept {
		why := "history cannot recompute it"
		if slices.Contains(f.Edited, kept.Table) {
			why = "its query was edited; signalbox refresh applies the current one to older rows"
		}
		if slices.Contains(f.Closed, kept.Table) {
			why = "its closed rows would also get late readings; signalbox refresh recomputes it with those"
		}
		if kept.Before == "" {
			text.Fprintf(t, "! %s\tstill includes %s: %s\n", kept.Table, what, why)
		} else {
			text.Fprintf(t, "! %s\trows before %s still include %s: %s\n", kept.Table, kept.Before, what, why)
		}
	}
	_ = t.Flush()

	if r.DryRun {
		printEstimate(w, f.Estimate)
	}
}

// printRemains lists the places that may still hold the deleted data.
func printRemains(w io.Writer, places []catalog.Place) {
	if len(places) > 0 {
		fmt.Fprintln(w, "data may stay in:")
	}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, p := range places {
		text.Fprintf(t, "  %s\t%s\n", p.Where, p.What)
	}
	_ = t.Flush()
}

// keyOf parses the arguments that identify a device. They are either all COLUMN=VALUE, or the values of the stream's
// key columns in declared order.
func keyOf(c *cobra.Command, core *admin.Client, stream string, args []string) (map[string]string, error) {
	key := map[string]string{}
	plain := []string(nil)
	for _, a := range args {
		if name, value, named := strings.Cut(a, "="); named {
			if _, twice := key[name]; twice {
				return nil, errcode.Errorf(errcode.Invalid, "the column %s is named twice: give the command for each device", name)
			}
			key[name] = value
		} else {
			plain = append(plain, a)
		}
	}
	if len(plain) == 0 {
		return key, nil
	}

	declared, err := core.StreamKey(c.Context(), stream)
	if err != nil {
		return nil, err
	}
	if len(declared) != len(plain) || len(key) > 0 {
		columns := "the stream declares no key"
		if len(declared) > 0 {
			columns = "the key of the stream is " + strings.Join(declared, ", ")
		}
		return nil, errcode.Errorf(errcode.Invalid, "%s: write COLUMN=VALUE, such as %s=%s", columns, sql.QuoteName("device"), plain[0])
	}

	for i, name := range declared {
		key[name] = plain[i]
	}
	return key, nil
}
