package main

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"signalbox/core/client/admin"
	"signalbox/engine/column/text"
	"signalbox/internal/errcode"
)

// agentRow is a row of agents$status, by column.
type agentRow map[string]json.RawMessage

// text returns a value without JSON's quotes, and "" for NULL.
func (r agentRow) text(column string) (s string) {
	if json.Unmarshal(r[column], &s) != nil {
		return string(r[column])
	}
	return s
}

func showAgentCommand() *cobra.Command {
	c := &cobra.Command{Use: "show NAME", Short: "Diagnose one agent: state, versions, backlog, broker, errors and traffic"}
	get := func(core *admin.Client, ctx context.Context) (agentRow, error) {
		name := c.Flags().Arg(0)
		rows, err := core.QueryParams(ctx, "SELECT * FROM `agents$status` WHERE agent = ?", name)
		if err != nil {
			return nil, err
		}
		if len(rows.Rows) == 0 {
			return nil, errcode.Errorf(errcode.NotFound, "there is no agent %q: signalbox agents lists them", name)
		}

		row := agentRow{}
		for i, column := range rows.Columns {
			row[column.Name] = rows.Rows[0][i]
		}
		return row, nil
	}

	viewCommand(c, get, func(r agentRow) any { return r }, printAgent).Args = cobra.ExactArgs(1)
	return c
}

func printAgent(w io.Writer, r agentRow) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	line := func(title, value string) {
		if value != "" {
			text.Fprintf(t, "%s\t%s\n", title, value)
		}
	}

	// rollout prints the version of a centrally managed part that is in effect, the desired version if it differs, and
	// any error.
	rollout := func(title, part string) {
		line(title, r.text(part))
		if desired := r.text(part + "_desired"); desired != r.text(part) {
			line("  desired", desired)
		}
		line("  error", r.text(part+"_error"))
	}

	line("agent", r.text("agent"))
	line("state", r.text("state"))
	line("  reason", r.text("reason"))
	line("last contact", r.text("seen"))
	line("last message", cmp.Or(r.text("last_message"), "none"))
	line("backlog", r.text("waiting")+" readings")
	line("spool", r.text("spool_percent")+" % of its quota")
	line("program", r.text("version"))

	if expires := r.text("certificate_expires"); expires != "" {
		line("certificate", "valid until "+expires)
	}
	for ca := range strings.SplitSeq(r.text("trusted_cas"), "; ") {
		line("trusted CA", ca)
	}

	if r.text("config") == "" {
		line("diagnosis", "not reported: upgrade the agent and all core nodes")
		return t.Flush()
	}

	rollout("configuration", "config")
	rollout("on-board rules", "rules")
	line("broker", cmp.Or(r.text("broker_error"), "connected"))
	line("decode errors", r.text("decode_errors"))
	line("  example", r.text("decode_error"))
	line("clock offset", r.text("clock_offset_seconds")+" s")

	if n := r.text("estimated_times"); n != "" && n != "0" {
		line("  estimated", n+" readings, from starts that never reached the core")
	}
	if late := r.text("reduce_late"); late != "" {
		line("reduce", late+" samples late, "+r.text("reduce_failed")+" failed, "+r.text("reduce_dropped")+" dropped, "+
			r.text("reduce_waiting")+" waiting")
	}
	line("this month", r.text("month_bytes_sent")+" bytes sent, "+r.text("month_bytes_received")+" received")
	return t.Flush()
}
