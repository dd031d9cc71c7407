package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"signalbox/core/api"
	"signalbox/core/client"
	"signalbox/core/output"
	"signalbox/engine/ddl"
	"signalbox/engine/text"
)

// defaultCore is where a node listens by default.
const defaultCore = "http://127.0.0.1:7400"

// remote is how a command reaches the cluster.
type remote struct {
	nodes string
	client.Access
}

// coreFlag gives a command the flags of everything that asks the cluster.
func coreFlag(c *cobra.Command) *remote {
	r := &remote{}
	c.Flags().StringVar(&r.nodes, "core", "", "comma-separated core node addresses; also SIGNALBOX_CORE (default "+defaultCore+")")
	c.Flags().StringVar(&r.CA, "ca", "", "CA certificate of the cluster (PEM); also SIGNALBOX_CA")
	c.Flags().StringVar(&r.TokenFile, "token-file", "", "file containing an access token; or set SIGNALBOX_TOKEN to the token")
	c.Flags().StringVar(&r.DataDir, "data-dir", "", "authenticate through read access to a local node's data_dir")
	return r
}

func (r *remote) client() *client.Client {
	return client.NewWith(cmp.Or(r.nodes, os.Getenv("SIGNALBOX_CORE"), defaultCore), r.Access)
}

// asking completes a command that asks the cluster.
func asking(c *cobra.Command, run func(c *cobra.Command, core *client.Client, args []string) error) *cobra.Command {
	node := coreFlag(c)
	c.RunE = func(c *cobra.Command, args []string) error { return run(c, node.client(), args) }
	return c
}

// askingForEach completes a command that does the same for each of its arguments, and prints what came of it.
func askingForEach(c *cobra.Command, do func(ctx context.Context, core *client.Client, name string) (said string, err error)) *cobra.Command {
	c.Args = cobra.MinimumNArgs(1)
	return asking(c, func(c *cobra.Command, core *client.Client, names []string) error {
		for _, name := range names {
			said, err := do(c.Context(), core, name)
			if err != nil {
				return err
			}
			fmt.Fprintln(c.OutOrStdout(), said)
		}
		return nil
	})
}

func queryCommand() *cobra.Command {
	c := &cobra.Command{Use: "query SQL", Short: "Query tables, history and system tables with SQL", Args: cobra.ExactArgs(1)}
	format := c.Flags().String("format", "table", "one of "+output.Formats)
	picture := c.Flags().String("plot", "", "write a time-series chart to this SVG file instead of printing rows")
	return asking(c, func(c *cobra.Command, core *client.Client, args []string) error {
		if err := output.Check(*format); err != nil {
			return err
		}
		if *picture != "" {
			*format = "svg"
		}
		rows, err := core.QueryText(c.Context(), args[0], *format)
		if err != nil {
			return err
		}
		if *picture != "" {
			err = os.WriteFile(*picture, rows.Text, 0o644)
		} else {
			_, err = c.OutOrStdout().Write(rows.Text)
		}
		for _, n := range rows.Notices {
			text.Fprintf(c.ErrOrStderr(), "note: %s\n", n)
		}
		fmt.Fprintf(c.ErrOrStderr(), "%s as of log index %d\n", output.Count(rows.Len, "row"), rows.Index)
		return err
	})
}

// view completes a command that shows something of the cluster, as text or with --json.
func view[T any](c *cobra.Command, get func(*client.Client, context.Context) (T, error), part func(T) any, print func(io.Writer, T) error) *cobra.Command {
	c.Args = cobra.NoArgs
	asJSON := c.Flags().Bool("json", false, "print JSON")
	return asking(c, func(c *cobra.Command, core *client.Client, _ []string) error {
		all, err := get(core, c.Context())
		switch {
		case err != nil:
			return err
		case !*asJSON:
			return print(c.OutOrStdout(), all)
		}
		e := json.NewEncoder(c.OutOrStdout())
		e.SetIndent("", "  ")
		return e.Encode(part(all))
	})
}

func statusCommand() *cobra.Command {
	return view(&cobra.Command{Use: "status", Short: "Show nodes, agents, sinks and rejected readings of the cluster"}, (*client.Client).Status, func(s *api.Status) any { return s }, printStatus)
}

// printLevel says which program answers, and what an upgrade still waits for.
func printLevel(w io.Writer, s *api.Status) {
	text.Fprintf(w, "signalbox %s, feature level %d", s.Version, s.Level)
	if s.Rises != "" {
		fmt.Fprint(w, "; "+s.Rises)
	}
	fmt.Fprintln(w)
}

func printStatus(w io.Writer, s *api.Status) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	text.Fprintf(t, "node %s (%s), term %d, log entries applied %d of %d\n", s.Node, strings.ToLower(s.Role), s.Term, s.Index, s.Commit)
	printLevel(t, s)
	if s.Fault != "" {
		text.Fprintf(t, "FAULT: %s\n", s.Fault)
	}
	for _, text := range s.Notices {
		fmt.Fprintf(t, "TO DO: %s\n", text)
	}
	if s.Clock != "" {
		text.Fprintf(t, "the cluster's clock: %s\n", s.Clock)
	}
	if s.HTTP != "" {
		fmt.Fprintln(t, "http: plain: tokens and responses cross the network without encryption")
	}
	r := s.Readings
	text.Fprintf(t, "readings: received %d = applied %d + duplicate %d + rejected %d; late rows %d\n", r.Received, r.Applied, r.Duplicate, r.Rejected, r.Late)
	if r.ClockBehind > 0 {
		text.Fprintf(t, "%d readings of devices whose clock is behind: alerts used their receive time\n", r.ClockBehind)
	}
	if r.ClockAhead > 0 {
		text.Fprintf(t, "%d readings of devices whose clock is ahead: their receive time was used\n", r.ClockAhead)
	}
	for _, reason := range slices.Sorted(maps.Keys(s.Rejected)) {
		text.Fprintf(t, "  rejected %s: %d\n", reason, s.Rejected[reason])
	}
	for _, x := range s.Suspended {
		lack := fmt.Sprintf("has missed %d rows", x.Missed)
		if x.Kind == string(ddl.KindAlert) { // its rows are not counted
			lack = "sees no readings"
		}
		text.Fprintf(t, "SUSPENDED since %s: %s %s %s, because %s; change it and run signalbox apply\n", x.Since, x.Kind, x.Name, lack, x.Why)
	}
	if m := s.Memory; m != nil && m.Queries+m.Backlog+m.Live > 0 {
		text.Fprintf(t, "memory of %s: %d MB used of %d MB; because of that %d queries, %d batches of backlogs and %d live batches had to wait\n", s.Node, m.Used>>20, m.Limit>>20, m.Queries, m.Backlog, m.Live)
	}
	for _, m := range s.Missed {
		text.Fprintf(t, "%s has missed %d late rows; to include them: %s\n", m.Table, m.Rows, m.Command)
	}
	if l := s.Learning; l != nil {
		text.Fprintf(t, "%s\n", progressText(l))
	}
	printBackup(t, s.Backup)
	printArchive(t, s.Archive)
	fmt.Fprintln(t)
	printNodes(t, s)
	printDisks(t, s)
	fmt.Fprintln(t, "\nAGENT\tSTATE\tBATCHES\tLAG\tWAITING\tREADINGS\tDUPLICATE\tREJECTED\tLAST SEEN")
	for _, a := range s.Agents {
		text.Fprintf(t, "%s\t%s\t%d\t%s\t%d\t%d\t%d\t%d\t%s\n", a.ID, a.State, a.AppliedSeq, a.Lag, a.Waiting, a.Applied, a.Duplicate, a.Rejected, a.LastSeen)
	}
	for _, a := range s.Agents {
		if a.NoSource != "" {
			text.Fprintf(t, "agent %s cannot reach its broker or another source since %s: its log says why\n", a.ID, a.NoSource)
		}
		if a.Missing > 0 {
			text.Fprintf(t, "agent %s had sent %d readings that are not in the data from which the cluster was restored: see `agents$gaps`\n", a.ID, a.Missing)
		}
	}
	fmt.Fprintln(t, "\nSINK\tSCOPE\tENTRIES BEHIND\tROWS WRITTEN HERE\tREFUSED\tRETRIES\tERROR")
	for _, k := range s.Sinks {
		text.Fprintf(t, "%s\t%s\t%d\t%d\t%d\t%d\t%s\n", k.Name, k.Scope, k.Lag, k.Rows, k.Refused, k.Retries, strings.Trim(k.LastError+"; "+k.Missing, "; "))
	}
	fmt.Fprintln(t, "\nTABLE\tKIND\tROWS\tWATERMARK")
	for _, x := range s.Tables {
		text.Fprintf(t, "%s\t%s\t%d\t%s\n", x.Name, x.Kind, x.Rows, x.Watermark)
	}
	fmt.Fprintln(t, "\nSTREAM\tREADINGS KEPT HERE\tSINCE\tTAKE\tA DAY")
	for _, x := range s.History {
		daily, take := "–", "in memory"
		if x.Bytes > 0 {
			take = size(int64(x.Bytes))
		}
		if x.Daily > 0 {
			daily = size(int64(x.Daily))
		}
		text.Fprintf(t, "%s\t%d\t%s\t%s\t%s\n", x.Stream, x.Readings, x.Since, take, daily)
	}
	fmt.Fprintln(t, "\nSTREAM\tCOLUMN\tHAD A VALUE\tNEWEST")
	for _, x := range s.Tables {
		for _, c := range x.Columns {
			text.Fprintf(t, "%s\t%s\t%d %%\t%s\n", x.Name, c.Column, 100*c.Values/max(x.Readings, 1), c.Newest)
		}
	}
	if err := t.Flush(); err != nil {
		return err
	}
	for _, x := range s.Tables {
		for _, c := range x.Ignored {
			text.Fprintf(w, "%s: %d readings had a column %s, which the stream does not declare\n", x.Name, c.Readings, c.Column)
		}
	}
	return nil
}
