package main

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"signalbox/core/api"
	"signalbox/core/client/admin"
	"signalbox/core/output"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
	"signalbox/internal/condition"
	"signalbox/internal/lists"
)

func statusCommand() *cobra.Command {
	return viewCommand(&cobra.Command{Use: "status", Short: "Show nodes, agents, sinks and rejected readings of the cluster"},
		(*admin.Client).Status, func(s *api.Status) any { return s }, printStatus)
}

// printLevel prints the node's version, the cluster's feature level, and what an upgrade still waits for.
func printLevel(w io.Writer, s *api.Status) {
	text.Fprintf(w, "signalbox %s, feature level %d", s.Version, s.Level)
	if s.Rises != "" {
		fmt.Fprint(w, "; "+s.Rises)
	}
	fmt.Fprintln(w)
}

func printStatus(w io.Writer, s *api.Status) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	printSummary(t, s)
	printReadingCounts(t, s)
	printProcessing(t, s)
	printBackup(t, s.Backup)
	printArchive(t, s.Archive)

	fmt.Fprintln(t)
	printNodes(t, s)
	printDisks(t, s)
	printAgentStates(t, s.Agents, isTerminal(os.Stdout))
	printSinks(t, s)
	printTables(t, s)
	printChangingTables(t, s)
	printQueries(t, s.Processing)
	printHistoryUse(t, s)
	printColumnUse(t, s)
	if err := t.Flush(); err != nil {
		return err
	}

	for _, x := range s.Tables {
		for _, c := range x.Ignored {
			text.Fprintf(w, "%s: %d readings had a column %s, which the stream does not declare\n",
				x.Name, c.Readings, c.Column)
		}
	}
	return nil
}

func printSummary(w io.Writer, s *api.Status) {
	text.Fprintf(w, "node %s (%s), term %d, log entries applied %d of %d\n",
		s.Node, strings.ToLower(s.Role), s.Term, s.Index, s.Commit)
	printLevel(w, s)
	if s.Fault != "" {
		text.Fprintf(w, "FAULT: %s\n", s.Fault)
	}
	printConditions(w, s)
	if s.Clock != "" {
		text.Fprintf(w, "the cluster's clock: %s\n", s.Clock)
	}
	if s.HTTP != "" {
		fmt.Fprintln(w, "http: plain: tokens and responses cross the network without encryption")
	}
}

func printReadingCounts(w io.Writer, s *api.Status) {
	r := s.Readings
	text.Fprintf(w, "readings: received %d = applied %d + duplicate %d + rejected %d; late rows %d\n",
		r.Received, r.Applied, r.Duplicate, r.Rejected, r.Late)
	if r.ClockBehind > 0 {
		text.Fprintf(w, "%d readings of devices whose clock is behind: alerts used their receive time\n", r.ClockBehind)
	}
	if r.ClockAhead > 0 {
		text.Fprintf(w, "%d readings of devices whose clock is ahead: their receive time was used\n", r.ClockAhead)
	}
	for _, reason := range slices.Sorted(maps.Keys(s.Rejected)) {
		text.Fprintf(w, "  rejected %s: %d\n", reason, s.Rejected[reason])
	}
}

func printProcessing(w io.Writer, s *api.Status) {
	for _, x := range s.Suspended {
		lack := fmt.Sprintf("has missed %d rows", x.Missed)
		if x.Kind == string(ddl.KindAlert) { // missed rows are not counted for alert rules
			lack = "sees no readings"
		}
		text.Fprintf(w, "SUSPENDED since %s: %s %s %s, because %s; change it and run signalbox apply\n",
			x.Since, x.Kind, x.Name, lack, x.Why)
	}

	if m := s.Memory; m != nil && m.Queries+m.Backlog+m.Live > 0 {
		text.Fprintf(w, "memory of %s: %d MB used of %d MB; because of that "+
			"%d queries, %d batches of backlogs and %d live batches had to wait\n",
			s.Node, m.Used>>20, m.Limit>>20, m.Queries, m.Backlog, m.Live)
	}
	if l := s.Learning; l != nil {
		text.Fprintf(w, "%s\n", progressText(l))
	}
}

func printSinks(w io.Writer, s *api.Status) {
	fmt.Fprintln(w, "\nSINK\tSCOPE\tENTRIES BEHIND\tROWS AND ALERTS WRITTEN HERE\tREFUSED\tRETRIES\tERROR")
	for _, k := range s.Sinks {
		text.Fprintf(w, "%s\t%s\t%d\t%d\t%d\t%d\t%s\n",
			k.Name, k.Scope, k.Lag, k.Rows, k.Refused, k.Retries, strings.Trim(k.LastError+"; "+k.Missing, "; "))
	}
}

func printTables(w io.Writer, s *api.Status) {
	fmt.Fprintln(w, "\nTABLE\tKIND\tROWS IN MEMORY\tWATERMARK")
	for _, x := range s.Tables {
		rows := fmt.Sprint(x.Rows)
		if x.Kind == string(ddl.KindStream) { // a stream's readings are in history, not in memory
			rows = "–"
		}
		watermark := x.Watermark
		if x.JoinDelay != "" {
			watermark += " (rows wait " + x.JoinDelay + " for a join)"
		}
		text.Fprintf(w, "%s\t%s\t%s\t%s\n", x.Name, x.Kind, rows, watermark)
	}
}

// printChangingTables lists the static tables that have a source, or changes in history.
func printChangingTables(w io.Writer, s *api.Status) {
	header := "\nSTATIC TABLE\tSOURCE\tLAST GOOD POLL\tCHANGES IN HISTORY\n"
	for _, x := range s.Tables {
		if x.Source == "" && x.HistoryBytes == 0 {
			continue
		}
		fmt.Fprint(w, header)
		header = ""

		changes := "–"
		if x.HistoryBytes > 0 {
			changes = size(int64(x.HistoryBytes))
		}
		text.Fprintf(w, "%s\t%s\t%s\t%s\n", x.Name, cmp.Or(x.Source, "–"), cmp.Or(x.LastGoodPoll, "–"), changes)
	}
}

// printQueries prints the throughput and cost of each table and rule. It leaves out the built-in alerts, which cost
// next to nothing.
func printQueries(w io.Writer, p *api.Processing) {
	if p == nil {
		return
	}
	fmt.Fprintln(w, "\nTABLE OR RULE\tROWS IN\tPER SECOND\tROWS OUT\tPER SECOND\tSTATE\tSHARE OF TIME")
	for _, q := range p.Queries {
		if !strings.HasPrefix(q.Name, ddl.SystemSet+"/") {
			text.Fprintf(w, "%s\t%d\t%.1f\t%d\t%.1f\t%s\t%.0f %%\n", q.Name, q.RowsIn, q.RowsInPerSecond,
				q.RowsOut, q.RowsOutPerSecond, size(q.StateBytes), 100*q.Share)
		}
	}
	fmt.Fprintf(w, "this node was busy for %.0f %% of the last %.0f s; rows are counted since it started\n",
		100*p.Busy, p.WindowSeconds)
}

func printHistoryUse(w io.Writer, s *api.Status) {
	fmt.Fprintln(w, "\nSTREAM\tREADINGS KEPT HERE\tOLDEST READING\tRECEIVED SINCE\tSIZE\tRECEIVED A DAY")
	for _, x := range s.History {
		daily := "–"
		take := "in memory"
		if x.Bytes > 0 {
			take = size(int64(x.Bytes))
		}
		if x.Daily > 0 {
			daily = size(int64(x.Daily))
		}
		text.Fprintf(w, "%s\t%d\t%s\t%s\t%s\t%s\n", x.Stream, x.Readings, cmp.Or(x.Oldest, "–"), x.Since, take, daily)
	}

	if s.Coverage == nil || s.Coverage.Forecast == nil {
		return
	}
	f := s.Coverage.Forecast
	outlook := "a forecast needs an hour of stored readings"
	if f.Daily > 0 {
		outlook = fmt.Sprintf("at %s a day, about %s will fit (retention: %s); the rate includes imports",
			size(f.Daily), output.Days(f.FitDays), output.Days(f.RetentionDays))
	}
	fmt.Fprintf(w, "history: %s of a quota of %s; %s\n", size(s.Coverage.Bytes), size(f.Quota), outlook)
}

func printColumnUse(w io.Writer, s *api.Status) {
	fmt.Fprintln(w, "\nSTREAM\tCOLUMN\tHAD A VALUE\tNEWEST")
	for _, x := range s.Tables {
		for _, c := range x.Columns {
			text.Fprintf(w, "%s\t%s\t%d %%\t%s\n", x.Name, c.Column, 100*c.Values/max(x.Readings, 1), c.Newest)
		}
	}
}

// printConditions prints the problems and advice that the cluster reports. It indents the further lines of a message,
// so that text from a device cannot pass for another entry.
func printConditions(w io.Writer, s *api.Status) {
	entry := func(mark, message string) {
		fmt.Fprintf(w, "%s%s\n", mark, strings.Join(lists.Map(strings.Split(message, "\n"), text.Visible), "\n  "))
	}

	for _, c := range s.Conditions {
		// A condition with its own field in the status is printed from that field.
		if condition.Code(c.Code).Info().HasField {
			continue
		}
		if c.Class == string(condition.Advice) {
			entry("TO DO: ", c.Message)
		} else {
			entry(strings.ToUpper(c.Class)+": ", fmt.Sprintf("%s\n%s, since %s. %s", c.Message, c.Code, c.Since, c.Remedy))
		}
	}

	if s.Conditions != nil {
		return
	}
	for _, notice := range s.Notices { // from a node of 0.6.0 or earlier
		entry("TO DO: ", notice)
	}
	for _, m := range s.Missed {
		entry("", fmt.Sprintf("%s has missed %d late rows; %s", m.Table, m.Rows, m.Remedy()))
	}
}
