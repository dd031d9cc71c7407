package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"signalbox/core/client/admin"
	"signalbox/core/notify"
	"signalbox/engine/column/text"
)

func receiversCommand() *cobra.Command {
	c := &cobra.Command{Use: "receivers", Short: "List and test notification receivers"}
	c.AddCommand(
		clientCommand(&cobra.Command{
			Use: "list", Short: "List receivers with their routing and delivery status", Args: cobra.NoArgs,
		}, listReceivers),
		clientCommand(&cobra.Command{
			Use: "test NAME", Short: "Send a test notification and print the response", Args: cobra.ExactArgs(1),
		}, testReceiver))
	return c
}

const noHeartbeat = `
If Signalbox itself loses power or its connection, nobody is told. Add a receiver with heartbeat: 1m and the URL of a
service that alerts when the calls stop, such as healthchecks.io.`

func listReceivers(c *cobra.Command, core *admin.Client, _ []string) error {
	all, err := core.Receivers(c.Context())
	if err != nil {
		return err
	}
	if len(all) == 0 {
		fmt.Fprintln(c.OutOrStdout(), "Nobody gets the alerts. Write who in a .yaml file, and give it to signalbox apply:\n\n"+
			"receivers:\n  - name: boss\n    url: ntfy://ntfy.sh/TOPIC")
		return nil
	}

	t := tabwriter.NewWriter(c.OutOrStdout(), 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "NAME\tTO\tALERTS\tSENT\tLAST\tWAITING\tPROBLEM")
	for _, r := range all {
		last := "-"
		problem := cmp.Or(r.Error, r.TemplateError)
		if r.LastSent != nil {
			last = r.LastSent.Local().Format("2 Jan 15:04 MST")
		}
		if r.Quiet {
			problem = strings.TrimSuffix("quiet hours; "+problem, "; ")
		}
		text.Fprintf(t, "%s\t%s\t%s\t%d\t%s\t%d\t%s\n", r.Name, r.To, cmp.Or(r.Match, "all"), r.Sent, last, r.Waiting, problem)
	}
	err = t.Flush()

	if !slices.ContainsFunc(all, func(r notify.Status) bool { return r.Heartbeat != "" }) {
		fmt.Fprintln(c.ErrOrStderr(), noHeartbeat)
	}
	return err
}

func testReceiver(c *cobra.Command, core *admin.Client, args []string) error {
	begun := time.Now()
	answer, err := core.TestReceiver(c.Context(), args[0])
	if err == nil {
		text.Fprintf(c.OutOrStdout(), "%s took the test message after %s: %s\n",
			args[0], time.Since(begun).Round(time.Millisecond), answer)
	}
	return err
}
