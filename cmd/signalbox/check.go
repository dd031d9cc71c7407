package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/cmd/config"
	"signalbox/cmd/signalbox/folder"
	"signalbox/core"
	"signalbox/core/catalog"
	"signalbox/core/client/admin"
	"signalbox/core/monitor/health"
	"signalbox/core/notify"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/internal/errcode"
	"signalbox/internal/wording"
)

// checkCommand reports every error of every file at once, as a compiler does.
func checkCommand() *cobra.Command {
	var running []string
	c := &cobra.Command{
		Use:   "check PATH …",
		Short: "Validate SQL and alert rules without a cluster",
		Long: "Validate SQL and alert rules without a cluster, and report every error with its position.\n" +
			"Pass files in any order, or folders (including their edge.yaml). --running also shows the effect on table state.",
		Args: cobra.MinimumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			eng := engine.New(core.EngineOptions())
			if len(running) > 0 {
				if err := folder.Declare(eng, running); err != nil {
					return fmt.Errorf("the running version: %w", err)
				}
			}

			files, err := filesOf(c, args)
			if err != nil {
				return err
			}
			p, err := catalog.Plan(eng, files)
			if err == nil {
				err = catalog.CheckOutputs(p)
			}
			if err != nil {
				return printErrors(c.ErrOrStderr(), err)
			}

			for _, s := range p.Steps {
				if s.Warning != "" {
					fmt.Fprintf(c.OutOrStdout(), "warning: %s: %s\n", s.Name, s.Warning)
				}
			}
			if len(running) > 0 {
				printPlan(c.OutOrStdout(), p.Steps)
			}

			// The remaining checks read the new declarations from the engine.
			if err := p.Commit(); err != nil {
				return err
			}
			warnOfEarlyEnds(c.OutOrStdout(), eng)
			warnOfReceivers(c.OutOrStdout(), eng)
			agents, mistakes := checkAgents(c.OutOrStdout(), p.Next, args)
			mistakes = append(mistakes, checkTopics(c.OutOrStdout(), eng, files)...)
			if len(mistakes) > 0 {
				return printErrors(c.ErrOrStderr(), errors.Join(mistakes...))
			}

			fmt.Fprintf(c.OutOrStdout(), "%s checked, no errors\n", wording.Count(len(files)+agents, "file"))
			return nil
		},
	}
	c.Flags().StringArrayVar(&running, "running", nil, "file or folder of the deployed version (repeatable)")
	return c
}

// printErrors prints each error of a joined error, and returns an error that counts them. It returns any other error
// unchanged.
func printErrors(w io.Writer, err error) error {
	list, ok := err.(interface{ Unwrap() []error })
	if !ok {
		return err
	}

	for _, e := range list.Unwrap() {
		fmt.Fprintln(w, e)
	}
	return errcode.Errorf(errcode.Invalid, "%s", wording.Count(len(list.Unwrap()), "error"))
}

func explainCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "explain [PATH …]",
		Short: "Show query plans, watermarks, state and defaults, of files or of the cluster",
	}
	return clientCommand(c, func(c *cobra.Command, node *admin.Client, args []string) error {
		eng := engine.New(core.EngineOptions())
		suspended, err := loadForExplain(c.Context(), eng, node, args)
		if err != nil {
			return printErrors(c.ErrOrStderr(), err)
		}

		for _, t := range eng.Tables() {
			if t.Kind == ddl.KindStreaming {
				explainTable(c.OutOrStdout(), &t, suspended[t.Name])
			}
		}
		printLimits(c.OutOrStdout())
		return nil
	})
}

// loadForExplain loads the declarations of the files in paths into eng or, without paths, the declarations of the
// cluster. For each table that is suspended in the cluster, it returns the reason.
func loadForExplain(ctx context.Context, eng *engine.Engine, node *admin.Client, paths []string) (suspended map[string]string, err error) {
	if len(paths) > 0 {
		return nil, folder.Declare(eng, paths)
	}
	running, err := node.Query(ctx, "SELECT name, text, coalesce(suspended, '') FROM `"+engine.DeclarationsTable+"` "+
		"WHERE kind IN ('stream', 'static', 'streaming', 'function', 'view') AND declared_by <> '"+ddl.SystemSet+"'")
	if err != nil {
		return nil, err
	}

	suspended = map[string]string{}
	var all strings.Builder
	for _, row := range running.Rows {
		var name, text, why string
		if err := scan(row, &name, &text, &why); err != nil {
			return nil, err
		}
		// A function may have the name of a table, and must not overwrite the table's reason.
		if why != "" {
			suspended[name] = why
		}
		all.WriteString(text + ";\n")
	}
	return suspended, eng.Execute(all.String())
}

func explainTable(w io.Writer, t *engine.TableInfo, suspended string) {
	q := &plan.Query{Root: t.Plan, Streaming: true, Mode: t.Mode, SQL: t.SQL, Notes: t.Notes}
	fmt.Fprintf(w, "STREAMING TABLE %s\n", t.Name)
	if suspended != "" {
		fmt.Fprintf(w, "SUSPENDED: %s\n", suspended)
	}
	fmt.Fprint(w, plan.Explain(q, t.Options))

	none := "its origin: agent, epoch, sequence and ordinal"
	if t.Mode != plan.Append {
		none = "being the only one"
	}
	fmt.Fprintf(w, "a row is identified by  %s\n", orNone(t.Key, none))

	shape := t.Shape
	fmt.Fprintf(w, "table kind              %s\n", shape.Kind)
	fmt.Fprintf(w, "unique key              %s\n", orNone(shape.Key, "none known"))
	fmt.Fprintf(w, "time column             %s\n", cmp.Or(shape.Time, "none: a time range selects all rows"))
	if shape.End != "" {
		fmt.Fprintf(w, "end column              %s\n", shape.End)
	}
	fmt.Fprintln(w)
}

func orNone(names []string, none string) string {
	if len(names) == 0 {
		return none
	}
	return strings.Join(names, ", ")
}

// printLimits prints the engine's limits with their defaults on a core node.
func printLimits(w io.Writer) {
	o := core.EngineOptions()
	o.MaxKeys = config.Defaults[core.Config]().MaxKeys
	fmt.Fprintf(w, `limits of every query (defaults)
  max_state_bytes   %-10d  beyond it rows with a new key go to $rejected{state_limit}
  max_keys          %-10d  likewise
  result_rows       %-10d  latest rows kept per streaming table for queries; the oldest leave, counted
  ring_rows         %-10d  rows kept in each $late and $rejected; the oldest leave, counted
  allowed_lateness  %-10s  of a table that says none, where the query allows one; 0 in replay
  max_closed_bytes  %-10d  closed windows kept for allowed_lateness; the oldest leave, counted
  max_alert_age     %-10s  rules treat an older reading as late
  revise_every      %-10s  at most one revision per key and closed window in this time
`, o.MaxStateBytes, o.MaxKeys, o.ResultRows, o.RingRows,
		seconds(o.DefaultLateness), o.MaxClosedBytes, seconds(o.MaxAlertAge), seconds(o.ReviseEvery))
}

// seconds formats a duration in microseconds as whole seconds.
func seconds(us int64) string { return fmt.Sprintf("%d s", us/1e6) }

// warnOfEarlyEnds reports rules whose alerts end when a device is silent. That suits events such as a pressed button,
// so apply does not repeat the warning.
func warnOfEarlyEnds(w io.Writer, eng *engine.Engine) {
	for _, r := range eng.Rules() {
		if r.KeepFiringFor > 0 && r.Expr != "" && r.Resolve == "" {
			fmt.Fprintf(w, "warning: %s/%s: keep_firing_for without resolve ends the alert %s after the last matching "+
				"reading, even if a device that reports only on change is still faulty; for such devices add resolve\n",
				r.Group, r.Name, plan.DurationText(r.KeepFiringFor))
		}
	}
}

// warnOfReceivers reports matchers that no alert meets, or whose label no alert has. Receivers that are checked without
// their rules pass.
func warnOfReceivers(w io.Writer, eng *engine.Engine) {
	if len(eng.Rules()) == 0 {
		return
	}

	rules := append(eng.Rules(), health.Rules()...)
	for _, d := range eng.Documents(ddl.KindReceiver) {
		match := notify.Match(d)
		if problem := match.Unmet(rules); problem != "" {
			fmt.Fprintf(w, "warning: receiver %s: %s. apply refuses it, unless the cluster has a matching rule\n", d.Name, problem)
		} else if warning := match.Warning(rules); warning != "" {
			fmt.Fprintf(w, "warning: receiver %s: %s\n", d.Name, warning)
		}
	}
}
