package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"signalbox/core/api"
	"signalbox/core/client/admin"
	"signalbox/engine/column/text"
)

func clusterCommand() *cobra.Command {
	c := &cobra.Command{Use: "cluster", Short: "Show and change cluster membership"}
	c.AddCommand(
		viewCommand(&cobra.Command{Use: "status", Short: "Show the health of each node"},
			(*admin.Client).Status, func(s *api.Status) any { return s.Nodes }, printCluster),
		clientCommand(&cobra.Command{
			Use:   "add NAME[=HOST:PORT]",
			Short: "Add a running, empty node and wait until it has all data",
			Args:  cobra.ExactArgs(1),
		}, func(c *cobra.Command, core *admin.Client, args []string) error {
			return addMember(c.Context(), core, c.OutOrStdout(), args[0])
		}),
		clientCommand(&cobra.Command{
			Use:   "remove NAME",
			Short: "Remove a node; its data stays on its disk",
			Args:  cobra.ExactArgs(1),
		}, func(c *cobra.Command, core *admin.Client, args []string) error {
			return removeMember(c.Context(), core, c.OutOrStdout(), args[0])
		}),
		clientCommand(&cobra.Command{
			Use:   "replace OLD NEW[=HOST:PORT]",
			Short: "Add NEW, wait until it has all data, then remove OLD",
			Args:  cobra.ExactArgs(2),
		}, func(c *cobra.Command, core *admin.Client, args []string) error {
			return replaceMember(c.Context(), core, c.OutOrStdout(), args[0], args[1])
		}),
		clientCommand(&cobra.Command{
			Use:   "transfer [NAME]",
			Short: "Transfer leadership, for example before maintenance",
			Args:  cobra.MaximumNArgs(1),
		}, func(c *cobra.Command, core *admin.Client, args []string) error {
			return core.ChangeMembers(c.Context(), api.MemberChange{Do: api.TransferLeader, Node: strings.Join(args, "")})
		}),
	)
	return c
}

func removeMember(ctx context.Context, core *admin.Client, out io.Writer, name string) error {
	if err := core.ChangeMembers(ctx, api.MemberChange{Do: api.RemoveMember, Node: name}); err != nil {
		return err
	}
	fmt.Fprintf(out, "%s was removed from the cluster\n", name)
	return nil
}

// expiresSoon is how long before its expiry a node's certificate is reported.
const expiresSoon = 30 * 24 * time.Hour

func printCluster(w io.Writer, s *api.Status) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	text.Fprintf(t, "cluster %s, as %s sees it\n", s.Cluster, s.Node)
	printLevel(t, s)
	fmt.Fprintln(t)
	printNodes(t, s)
	return t.Flush()
}

// printNodes prints a row for each node, with its role, log position and problems.
func printNodes(w io.Writer, s *api.Status) {
	fmt.Fprintln(w, "NODE\tADDRESS\tROLE\tAPPLIED\tBEHIND\tSTATE")
	for _, n := range s.Nodes {
		state := "ready"
		switch {
		case n.Reachable != nil && !*n.Reachable:
			text.Fprintf(w, "%s\t%s\t%s\t\t\tnot reachable from %s: %s\n", n.ID, n.Address, n.Role, s.Node, n.Problem)
			continue
		case !n.Ready || n.Problem != "":
			state = n.Problem
		case n.Role == "no member":
			state = "signalbox cluster add " + n.ID
		}

		if progress := copyProgress(n.Data); progress != "" {
			state += "; " + progress
		}
		if end, err := time.Parse(time.RFC3339, n.CertificateEnds); err == nil && time.Until(end) < expiresSoon {
			state += "; its certificate expires at " + n.CertificateEnds + ": signalbox cert node makes a new one"
		}
		if n.Clock != "" {
			state += "; its clock is " + n.Clock + " of the others': synchronize it with NTP"
		}

		text.Fprintf(w, "%s\t%s\t%s\t%d\t%d\t%s\n", n.ID, n.Address, n.Role, n.Index, n.Behind, state)
	}
}
