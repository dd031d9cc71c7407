package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"signalbox/core/api"
	"signalbox/core/client/admin"
	"signalbox/engine/alert"
	"signalbox/engine/column/text"
	"signalbox/internal/errcode"
)

func alertsCommand() *cobra.Command {
	c := &cobra.Command{Use: "alerts", Short: "Show alerts; silence, acknowledge or close them",
		Long: "Show the alerts that are pending, firing or without data, and the silences.\n" +
			"With --from or --to, show the episodes of that time range instead.\n\n" +
			"Select alerts by rule name and label matchers, all of which must match:\n" +
			"  signalbox alerts silence BusFull 'bus_id=~b1.*' --for 2h --why \"football match\""}

	silence := actionCommand(alert.DoSilence, "silence RULE|LABEL=VALUE …", "Mute notifications for matching alerts for a period")
	silence.Flags().String("for", "", "duration, such as 30m, 2h or 3d (default 1h)")
	silence.Flags().String("from", "", "start time, such as 2026-12-24T16:00:00Z (default now)")
	silence.Flags().String("until", "", "end time instead of --for, such as 2026-12-24T18:00:00Z")
	c.AddCommand(silence,
		actionCommand(alert.DoUnsilence, "unsilence NUMBER", "End a silence"),
		actionCommand(alert.DoAck, "ack RULE|LABEL=VALUE …", "Acknowledge alerts and stop their reminders"),
		actionCommand(alert.DoUnack, "unack RULE|LABEL=VALUE …", "Remove an acknowledgement"),
		actionCommand(alert.DoClose, "close RULE|LABEL=VALUE …", "Resolve alerts now; the next matching reading starts them again"))

	from := c.Flags().String("from", "", "start of the range: a date, a timestamp or a relative time such as '7 days ago'")
	to := c.Flags().String("to", "", "end of the range, exclusive")
	get := func(core *admin.Client, ctx context.Context) (any, error) {
		if *from == "" && *to == "" {
			return core.Alerts(ctx)
		}
		return listEpisodes(ctx, core, *from, *to)
	}
	return viewCommand(c, get, func(list any) any { return list }, func(w io.Writer, list any) error {
		if past, ok := list.(*episodeList); ok {
			return printEpisodes(w, past)
		}
		return printAlerts(w, list.(*api.AlertsResponse))
	})
}

// actionCommand builds the subcommand for one alert action, such as alert.DoSilence.
func actionCommand(do, use, short string) *cobra.Command {
	c := &cobra.Command{Use: use, Short: short, Args: cobra.MinimumNArgs(1)}
	why := c.Flags().String("why", "", "reason, visible to other users")

	return clientCommand(c, func(c *cobra.Command, core *admin.Client, args []string) error {
		req := api.Action{Do: do, Why: *why}
		switch do {
		case alert.DoUnsilence:
			var err error
			if req.Silence, err = strconv.ParseUint(args[0], 10, 64); err != nil || len(args) > 1 {
				return errcode.Errorf(errcode.Invalid,
					"unsilence: %q is not the number of a silence; signalbox alerts lists them", strings.Join(args, " "))
			}
		case alert.DoSilence:
			req.For, _ = c.Flags().GetString("for") // alertsCommand declares these flags
			req.From, _ = c.Flags().GetString("from")
			req.Until, _ = c.Flags().GetString("until")
			if req.Until == "" && req.For == "" {
				req.For = "1h"
			}
		}
		if do != alert.DoUnsilence {
			req.Match = matchersOf(args)
		}

		done, err := core.Act(c.Context(), req)
		if err != nil {
			return err
		}

		fmt.Fprintln(c.OutOrStdout(), done.Done)
		if done.Warning != "" {
			text.Fprintf(c.ErrOrStderr(), "warning: %s\n", done.Warning)
		}
		return nil
	})
}

// matchersOf converts command arguments to label matchers. An argument without an operator is the name of a rule.
func matchersOf(args []string) (list []string) {
	for _, a := range args {
		if !strings.ContainsAny(a, "=~") {
			a = alert.RuleLabel + "=" + a
		}
		list = append(list, a)
	}
	return list
}

func printAlerts(w io.Writer, list *api.AlertsResponse) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	if len(list.Alerts) == 0 {
		fmt.Fprintln(t, "no alerts")
	} else {
		fmt.Fprintln(t, "STATE\tRULE\tSINCE\tVALUE\tLABELS\tNOTE")
	}

	for _, a := range list.Alerts {
		var notes []string
		if a.Silenced != nil {
			notes = append(notes, fmt.Sprintf("silence %d until %s", a.Silenced.ID, a.Silenced.Until))
		}
		if a.Acked != nil {
			notes = append(notes, ackNote(a.Acked.By, a.Acked.Why))
		}
		if a.Reason != "" {
			notes = append(notes, a.Reason)
		}
		if summary := a.Annotations["summary"]; summary != "" {
			notes = append(notes, strings.Join(strings.Fields(summary), " "))
		}

		text.Fprintf(t, "%s\t%s\t%s\t%s\t%s\t%s\n", a.State, a.Rule, a.Since, a.Value, labelList(a.By), strings.Join(notes, "; "))
	}

	if len(list.Silences) > 0 {
		fmt.Fprintln(t, "\nSILENCE\tOF\tUNTIL\tBY\tWHY")
	}
	for _, s := range list.Silences {
		if s.Scheduled {
			s.Until += " (starts " + s.Since + ")"
		}
		text.Fprintf(t, "%d\t%s\t%s\t%s\t%s\n", s.ID, s.Match, s.Until, s.By, s.Why)
	}
	return t.Flush()
}

func ackNote(by, why string) string { return strings.TrimSuffix("acknowledged by "+by+": "+why, ": ") }

func labelList[V any](labels map[string]V) string {
	var list []string
	for _, name := range slices.Sorted(maps.Keys(labels)) {
		list = append(list, fmt.Sprintf("%s=%v", name, labels[name]))
	}
	return strings.Join(list, " ")
}
