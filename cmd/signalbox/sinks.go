package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"signalbox/core/api"
	"signalbox/core/catalog"
	"signalbox/core/client/admin"
	"signalbox/core/deliver"
	"signalbox/engine/column/text"
	"signalbox/internal/routine"
)

const syncHelp = `Resend stored rows and past alerts from results.db to Cassandra, PostgreSQL or HBase.

  signalbox sinks sync cassandra
  signalbox sinks sync postgres --table trip_load --table alerts --from '3 days ago'

Use it after you truncate a table. New and emptied databases, and gaps after an outage, are filled without it. It recomputes
and deletes nothing, and live rows go first. The cluster continues if you interrupt the command; signalbox sinks dismiss
cancels it.

In a table that cassandra_table names, it reverts other programs' updates and deletions of those rows, and restarts
their TTLs. Periods before write_from are left alone.

  signalbox sinks sync mqtt --table fans

This sends the newest payload to each topic that status reports as command_unsent, whatever its age.

  signalbox sinks sync erp --table events --from '2 hours ago'

An HTTP endpoint needs --table, and gets the stored rows of the range. Of a table of commands, it gets only the newest
for each URL. Without a range, those are the commands that are reported as unsent, or that a gap has lost.`

const syncPoll = time.Second

func sinksCommand() *cobra.Command {
	c := &cobra.Command{Use: "sinks", Short: "Show where tables go; show, fill or dismiss the gaps of sinks"}
	c.AddCommand(syncCommand(), perArgumentCommand(&cobra.Command{Use: "dismiss NAME …",
		Short: "Accept what cannot be resent to a sink, and cancel its syncs"}, dismissSink))
	return viewCommand(c, (*admin.Client).Status, func(s *api.Status) any { return append([]deliver.Gap{}, s.SinkGaps...) },
		printGapsAndDestinations)
}

func printGapsAndDestinations(w io.Writer, s *api.Status) error {
	if len(s.SinkGaps) == 0 {
		fmt.Fprintln(w, "no sink has a gap")
	}
	for _, g := range s.SinkGaps {
		text.Fprintf(w, "%s: %s\n", g.Sink, g.String())
	}

	if len(s.Destinations) == 0 {
		return nil
	}

	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "\nTABLE\tSINK\tDESTINATION")
	for _, d := range s.Destinations {
		to := text.Visible(d.To)
		if d.WriteFrom != "" {
			to += fmt.Sprintf(" (from %s; earlier rows withheld: %d)", d.WriteFrom, d.Withheld)
		}
		if d.Stale+d.TooOld > 0 {
			maxAge := "endpoint_max_age"
			if d.Sink == "mqtt" {
				maxAge = "mqtt_max_age"
			}
			to += fmt.Sprintf(" (rows dropped as stale: %d; for %s: %d)", d.Stale, maxAge, d.TooOld)
		}
		fmt.Fprintf(table, "%s\t%s\t%s\n", text.Visible(d.Table), d.Sink, to)
	}
	return table.Flush()
}

func dismissSink(ctx context.Context, core *admin.Client, name string) (string, error) {
	left, err := core.DismissSink(ctx, name)
	if slices.ContainsFunc(left.Gaps, func(g deliver.Gap) bool { return g.Sink == name }) {
		return name + ": dismissed; the automatic repair goes on", err
	}
	return name + ": dismissed", err
}

func syncCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "sync NAME",
		Short: "Resend stored rows to a database or an endpoint, or unsent commands to MQTT",
		Long:  syncHelp,
		Args:  cobra.ExactArgs(1),
	}
	var r catalog.SyncRequest
	c.Flags().StringArrayVar(&r.Tables, "table", nil,
		"a table, or 'alerts' for past alerts; may be repeated (default all)")
	c.Flags().StringVar(&r.From, "from", "", "start of the event times: '3 days ago', a date or a time (default all)")
	c.Flags().StringVar(&r.To, "to", "", "end of the event times, exclusive")

	return clientCommand(c, func(c *cobra.Command, core *admin.Client, args []string) error {
		r.Sink = args[0]
		begun, err := core.SyncSink(c.Context(), r)
		if err != nil {
			return err
		}
		for _, warning := range begun.Warnings {
			text.Fprintf(c.ErrOrStderr(), "warning: %s\n", warning)
		}
		return followSync(c.Context(), c.OutOrStdout(), core, r.Sink, begun.Gaps)
	})
}

// followSync prints the progress until the sink has no sync left.
func followSync(ctx context.Context, w io.Writer, core *admin.Client, sink string, gaps []deliver.Gap) error {
	for shown := ""; ; {
		i := slices.IndexFunc(gaps, func(g deliver.Gap) bool { return g.Sink == sink && g.Cause == deliver.CauseSync })
		if i < 0 {
			text.Fprintf(w, "%s: the sync has ended\n", sink)
			return nil
		}
		if progress := gaps[i].String(); progress != shown {
			shown = progress
			text.Fprintf(w, "%s: %s\n", sink, progress)
		}

		if !routine.Pause(ctx, syncPoll) {
			return fmt.Errorf("%w; the cluster continues, see signalbox sinks", ctx.Err())
		}
		status, err := core.Status(ctx)
		if err != nil {
			return fmt.Errorf("%w; the cluster continues, see signalbox sinks", err)
		}

		// A gap without an error of its own shows the last error of its sink.
		gaps = status.SinkGaps
		for _, s := range status.Sinks {
			for i := range gaps {
				if gaps[i].Sink == s.Name {
					gaps[i].Error = cmp.Or(gaps[i].Error, s.LastError)
				}
			}
		}
	}
}
