package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"signalbox/core/api"
	"signalbox/core/catalog"
	"signalbox/core/client"
	"signalbox/core/output"
	"signalbox/engine/errcode"
	"signalbox/engine/sql"
	"signalbox/engine/text"
)

const forgetHelp = `Delete the readings, result rows and alerts of a device or a person.

  signalbox forget bus b0012                   by the key that the stream declares
  signalbox forget meter site=12 meter=7       by column values
  signalbox forget bus b0012 --dry-run         count what would be deleted

Rows of other devices do not change. Aggregates across devices are recomputed as far as history covers them; the
command lists the rest. Later readings count again, and older backups still have the data.`

func forgetCommand() *cobra.Command {
	c := &cobra.Command{Use: "forget STREAM KEY …", Short: "Delete the data of a device or a person", Long: forgetHelp, Args: cobra.MinimumNArgs(2)}
	yes := c.Flags().Bool("yes", false, "do not ask for confirmation; required in scripts")
	dryRun := c.Flags().Bool("dry-run", false, "count what would be deleted, and change nothing")
	return asking(c, func(c *cobra.Command, core *client.Client, args []string) error {
		key, err := keyOf(c, core, args[0], args[1:])
		if err != nil {
			return err
		}
		a := applying{in: c.InOrStdin(), out: c.OutOrStdout(), core: core, asks: isTerminal(c.InOrStdin())}
		who := strings.Join(args[1:], ", ") + " in " + args[0]
		if !*yes && !*dryRun {
			if !a.asks {
				return errcode.Errorf(errcode.Invalid, "nothing was changed: this can't be undone, and there is no terminal "+
					"to confirm it. Check with --dry-run, then repeat the command with --yes")
			}
			text.Fprintf(a.out, "All data of %s will be deleted, and that can't be undone.\n", who)
			if !a.agreed() {
				return errcode.Errorf(errcode.Invalid, "nothing was changed")
			}
		}
		stop := a.follow(c.Context())
		done, err := core.Forget(c.Context(), api.ForgetRequest{Stream: args[0], Key: key, DryRun: *dryRun})
		stop()
		if err != nil {
			return err
		}
		if done.Found { // a node of an older release does not count
			printForgotten(a.out, done)
		}
		switch {
		case done.Index != 0:
			fmt.Fprintf(a.out, "forgotten at log index %d\n", done.Index)
		case done.Found:
			fmt.Fprintln(a.out, "nothing was changed (dry run)")
		default:
			text.Fprintf(a.out, "nothing matches %s: nothing was changed\n", who)
		}
		return nil
	})
}

func printForgotten(w io.Writer, f *catalog.Forgotten) {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	text.Fprintf(t, "- %s\t%s, %s\n", f.Stream, output.Count(f.Readings, "reading"), output.Count(f.Alerts, "alert"))
	for _, table := range slices.Sorted(maps.Keys(f.Rows)) {
		text.Fprintf(t, "- %s\t%s\n", table, output.Count(f.Rows[table], "row"))
	}
	for _, table := range f.Recomputed {
		text.Fprintf(t, "~ %s\trecomputed without the device\n", table)
	}
	for _, kept := range f.Kept {
		if kept.Before == "" {
			text.Fprintf(t, "! %s\tstill includes the device: history cannot recompute it\n", kept.Table)
		} else {
			text.Fprintf(t, "! %s\trows before %s still include the device\n", kept.Table, kept.Before)
		}
	}
	_ = t.Flush()
}

// keyOf reads COLUMN=VALUE, or values of the columns that the stream declares as its key.
func keyOf(c *cobra.Command, core *client.Client, stream string, args []string) (map[string]string, error) {
	key, plain := map[string]string{}, []string(nil)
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
