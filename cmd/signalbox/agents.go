package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"signalbox/core/api"
	"signalbox/core/client/admin"
	"signalbox/engine/column/text"
)

func agentsCommand() *cobra.Command {
	c := &cobra.Command{Use: "agents", Short: "List agents with their state and progress"}
	c.AddCommand(showAgentCommand(), parkCommand(), retireCommand(), inviteCommand(), revokeAgentCommand())
	return viewCommand(c, (*admin.Client).Status, func(s *api.Status) any { return s.Agents }, printAgents)
}

func printAgents(w io.Writer, s *api.Status) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "AGENT\tSTATE\tEPOCH\tNEWEST READING\tEVERYTHING SENT UP TO\tLAG\tWAITING\tSPOOL\tLAST SEEN\tREASON")
	for _, a := range s.Agents {
		text.Fprintf(t, "%s\t%s\t%d\t%s\t%s\t%s\t%d\t%d %%\t%s\t%s\n",
			a.ID, a.State, a.Epoch, a.Frontier, a.LowWater, a.Lag, a.Waiting, a.Spool, a.LastSeen, a.Reason)
	}

	for _, a := range s.Agents {
		for _, c := range a.Clocks {
			text.Fprintf(t, "\nagent %s: the clock of %s; its readings get the right times", a.ID, c)
		}
	}
	for _, st := range s.Streams {
		text.Fprintf(t, "\nstream %s: %s", st.Stream, completeness(st))
	}

	fmt.Fprintln(t)
	return t.Flush()
}

// completeness describes how many agents have confirmed that they sent all readings of a stream up to its low-water
// mark, and which agents are missing.
func completeness(st api.StreamStatus) string {
	text := fmt.Sprintf("%d of %d agents certify up to %s", st.Complete, st.Expected, st.LowWater)
	if st.Missing != "" {
		text += "; missing: " + st.Missing
	}
	return text
}

func parkCommand() *cobra.Command {
	c := &cobra.Command{Use: "park NAME …", Short: "Stop waiting for switched-off agents until they return"}
	return perArgumentCommand(c, func(ctx context.Context, core *admin.Client, name string) (string, error) {
		done, err := core.Park(ctx, name)
		if err != nil {
			return "", err
		}
		return strings.TrimSuffix(name+": parked until it returns; "+done.Note, "; "), nil
	})
}

func retireCommand() *cobra.Command {
	c := &cobra.Command{Use: "retire NAME …", Short: "Decommission agents, so that results no longer wait for them"}
	return perArgumentCommand(c, func(ctx context.Context, core *admin.Client, name string) (string, error) {
		done, err := core.Retire(ctx, name)
		if err != nil {
			return "", err
		}
		return strings.TrimSuffix(fmt.Sprintf("%s: retired at log index %d; %s", name, done.Index, done.Note), "; "), nil
	})
}

func inviteCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "invite NAME …", Short: "Create one-time enrollment codes for agents", Args: cobra.MinimumNArgs(1),
		Long: "Create one-time enrollment codes for agents. With several names, each line has a name, a tab and its code.",
	}

	return clientCommand(c, func(c *cobra.Command, core *admin.Client, names []string) error {
		for n, name := range names {
			if slices.Contains(names[:n], name) {
				continue // a second code would void the first
			}

			i, err := core.Invite(c.Context(), name)
			if err != nil {
				return fmt.Errorf("agent %q: %w", name, err)
			}

			if n == 0 {
				fmt.Fprintf(c.ErrOrStderr(), "Run signalbox-edge enroll CODE on the device. A code works once, until %s:\n", i.Ends)
			}
			if len(names) > 1 {
				fmt.Fprint(c.OutOrStdout(), i.Agent, "\t")
			}
			fmt.Fprintln(c.OutOrStdout(), i.Code)
		}
		return nil
	})
}

func revokeAgentCommand() *cobra.Command {
	c := &cobra.Command{Use: "revoke NAME …", Short: "Revoke all current certificates of these agents"}
	return perArgumentCommand(c, func(ctx context.Context, core *admin.Client, name string) (string, error) {
		return fmt.Sprintf("%s is shut out; signalbox agents invite %[1]s lets a new device in", name), core.RevokeAgent(ctx, name)
	})
}
