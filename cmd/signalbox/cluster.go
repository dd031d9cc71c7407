package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"signalbox/core/api"
	"signalbox/core/client"
	"signalbox/core/deliver"
	"signalbox/engine/errcode"
	"signalbox/engine/text"
)

func clusterCommand() *cobra.Command {
	c := &cobra.Command{Use: "cluster", Short: "Show and change cluster membership"}
	c.AddCommand(
		view(&cobra.Command{Use: "status", Short: "Show the health of each node"}, (*client.Client).Status, func(s *api.Status) any { return s.Nodes }, printCluster),
		asking(&cobra.Command{Use: "add NAME[=HOST:PORT]", Short: "Add a running, empty node; it votes once it has caught up", Args: cobra.ExactArgs(1)}, func(c *cobra.Command, core *client.Client, args []string) error {
			return addMember(c.Context(), core, c.OutOrStdout(), args[0])
		}),
		asking(&cobra.Command{Use: "remove NAME", Short: "Remove a node; its data stays on its disk", Args: cobra.ExactArgs(1)}, func(c *cobra.Command, core *client.Client, args []string) error {
			return removeMember(c.Context(), core, c.OutOrStdout(), args[0])
		}),
		asking(&cobra.Command{Use: "replace OLD NEW[=HOST:PORT]", Short: "Add NEW, wait until it has caught up, then remove OLD", Args: cobra.ExactArgs(2)}, func(c *cobra.Command, core *client.Client, args []string) error {
			if err := addMember(c.Context(), core, c.OutOrStdout(), args[1]); err != nil {
				return err
			}
			return removeMember(c.Context(), core, c.OutOrStdout(), args[0])
		}),
		asking(&cobra.Command{Use: "transfer [NAME]", Short: "Transfer leadership, for example before maintenance", Args: cobra.MaximumNArgs(1)}, func(c *cobra.Command, core *client.Client, args []string) error {
			return core.ChangeMembers(c.Context(), api.MemberChange{Do: api.TransferLeader, Node: strings.Join(args, "")})
		}),
	)
	return c
}

// A new member is given catchUpFor to receive everything; the command may be repeated.
const (
	catchUpFor = 30 * time.Minute
	lookAgain  = 500 * time.Millisecond
)

// addMember returns when the node votes.
func addMember(ctx context.Context, core *client.Client, out io.Writer, node string) error {
	name, addr, _ := strings.Cut(node, "=")
	if err := core.ChangeMembers(ctx, api.MemberChange{Do: api.AddMember, Node: name, Address: addr}); err != nil {
		return err
	}
	fmt.Fprintf(out, "%s is let in and receives the log\n", name)
	ctx, cancel := context.WithTimeout(ctx, catchUpFor)
	defer cancel()
	for {
		s, err := core.Status(ctx)
		if err == nil && slices.ContainsFunc(s.Nodes, func(n api.NodeStatus) bool {
			return n.ID == name && (n.Role == "follower" || n.Role == "leader") && n.Ready
		}) {
			fmt.Fprintf(out, "%s has caught up and votes\n", name)
			return nil
		}
		if !deliver.Pause(ctx, lookAgain) {
			return errcode.Errorf(errcode.Unavailable, "%s has not caught up: see signalbox cluster status, then run the same command again: %w", name, ctx.Err())
		}
	}
}

func removeMember(ctx context.Context, core *client.Client, out io.Writer, name string) error {
	if err := core.ChangeMembers(ctx, api.MemberChange{Do: api.RemoveMember, Node: name}); err != nil {
		return err
	}
	fmt.Fprintf(out, "%s is no member any more\n", name)
	return nil
}

// expiresSoon is how long before its end a certificate is worth a word.
const expiresSoon = 30 * 24 * time.Hour

func printCluster(w io.Writer, s *api.Status) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	text.Fprintf(t, "cluster %s, as %s sees it\n", s.Cluster, s.Node)
	printLevel(t, s)
	fmt.Fprintln(t)
	printNodes(t, s)
	return t.Flush()
}

// printNodes lists the nodes with what each says of itself.
func printNodes(w io.Writer, s *api.Status) {
	fmt.Fprintln(w, "NODE\tADDRESS\tROLE\tAPPLIED\tBEHIND\tSTATE")
	for _, n := range s.Nodes {
		state := "ready"
		switch {
		case n.Reachable != nil && !*n.Reachable:
			text.Fprintf(w, "%s\t%s\t%s\t\t\tnot reachable from %s: %s\n", n.ID, n.Address, n.Role, s.Node, n.Problem)
			continue
		case !n.Ready:
			state = n.Problem
		case n.Role == "no member":
			state = "signalbox cluster add " + n.ID
		}
		if end, err := time.Parse(time.RFC3339, n.CertificateEnds); err == nil && time.Until(end) < expiresSoon {
			state += "; its certificate ends at " + n.CertificateEnds + ": signalbox cert node makes a new one"
		}
		if n.Clock != "" {
			state += "; its clock is " + n.Clock + " of the others': set it right (NTP)"
		}
		text.Fprintf(w, "%s\t%s\t%s\t%d\t%d\t%s\n", n.ID, n.Address, n.Role, n.Index, n.Behind, state)
	}
}
