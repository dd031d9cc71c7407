package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"signalbox/cmd/signalbox/folder"
	"signalbox/core/catalog"
	"signalbox/core/client"
	"signalbox/core/client/admin"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
	"signalbox/internal/errcode"
	"signalbox/internal/wording"
)

const applyHelp = `Change what the cluster runs: streams, tables, alert rules and the rows of static tables.

All files are one atomic change, in any order. Declarations are identified by name, so files may be renamed, split or
merged. Declarations that are not in the files keep running, unless --prune is given.

  signalbox apply config/                                      all .sql, rule files and .csv of a folder
  signalbox apply --dry-run pipeline.sql rules.yaml            show what would happen
  signalbox apply --preview 24h rules.yaml                     show what would have been different since yesterday
  signalbox apply pipeline.sql vehicle_types=new-vehicles.csv  with new rows for a static table
  signalbox apply 'DROP ALERT fleet/Crowded'                   one statement, without a file`

func applyCommand() *cobra.Command {
	c := &cobra.Command{Use: "apply PATH …", Short: "Change what the cluster runs: SQL, alert rules, static tables", Long: applyHelp}
	a := applyRun{}
	c.Args = func(c *cobra.Command, args []string) error {
		if len(a.Upgrade) > 0 && !a.Prune { // without files, --prune would drop everything
			return nil
		}
		return cobra.MinimumNArgs(1)(c, args)
	}

	f := c.Flags()
	f.BoolVar(&a.DryRun, "dry-run", false, "show what would happen, and change nothing")
	f.BoolVar(&a.Prune, "prune", false, "also drop what was applied before and is not in the files any more")
	f.StringVar(&a.From, "from", "",
		"backfill new and edited tables from this event time: '30 days ago', a date, or now for no backfill "+
			"(default all of history)")
	f.StringVar(&a.Preview, "preview", "", "show how rows and alerts would have differed over this period, such as 24h, and change nothing")
	f.StringVar(&a.Set, "set", "", "name of this set of files: --prune drops only what was applied under the same name")
	f.StringArrayVar(&a.Upgrade, "upgrade", nil,
		"correct this table now if status reports it as outdated; needs no files (repeatable)")
	f.BoolVar(&a.yes, "yes", false, "confirm that something is dropped or loses its state; without a terminal, a loss needs it")
	f.BoolVar(&a.refuseLoss, "refuse-loss", false, "change nothing and exit with status 4 if the plan loses data or state")

	return clientCommand(c, func(c *cobra.Command, core *admin.Client, args []string) (err error) {
		if a.Files, err = filesOf(c, args); err != nil {
			return err
		}

		a.in, a.out, a.core = c.InOrStdin(), c.OutOrStdout(), core
		a.interactive = isTerminal(a.in)
		a.errOut = c.ErrOrStderr()
		return a.run(c.Context())
	})
}

// filesOf finds the pipeline files in paths, and reports the files that were skipped on standard error.
func filesOf(c *cobra.Command, paths []string) ([]catalog.File, error) {
	found, err := folder.Paths(paths)
	if err == nil {
		found.Name(c.ErrOrStderr())
	}
	return found.Files, err
}

func diffCommand() *cobra.Command {
	c := &cobra.Command{Use: "diff PATH …", Short: "Show how files differ from what the cluster runs", Args: cobra.MinimumNArgs(1)}
	set := c.Flags().String("set", "", "name of the set of files, see signalbox apply")
	return clientCommand(c, func(c *cobra.Command, core *admin.Client, args []string) error {
		files, err := filesOf(c, args)
		if err != nil {
			return err
		}

		a, err := core.Apply(c.Context(), catalog.Request{Files: files, Set: *set, Prune: true, DryRun: true})
		if err != nil {
			return err
		}

		// The dry run with Prune finds the declarations that the files lack. Reword those steps, because diff drops
		// nothing.
		for i := range a.Steps {
			if s := &a.Steps[i]; s.Effect == ddl.IsDropped {
				s.Effect = notInFiles
				s.Storage = nil
			}
		}
		printPlan(c.OutOrStdout(), a.Steps)
		return nil
	})
}

// notInFiles is the effect that diff shows for a declaration that apply --prune would drop.
const notInFiles ddl.Effect = "runs, but is not in the files"

// applyRun is one run of signalbox apply. Other commands use it without a Request, to ask for confirmation and to show
// the progress of a job.
type applyRun struct {
	catalog.Request
	yes         bool // --yes: do not ask for confirmation
	interactive bool // standard input is a terminal, so the user can be prompted
	in          io.Reader
	out         io.Writer
	core        *admin.Client

	refuseLoss bool
	errOut     io.Writer
}

// run applies the files. Without --yes it plans first, and applies the plan only to the catalog version that it was
// made for, so that a concurrent change cannot add a loss. After such a change, it plans and checks again.
func (a *applyRun) run(ctx context.Context) error {
	r := a.Request
	changesNothing := a.DryRun || a.Preview != ""
	needsPlan := a.refuseLoss || (!a.yes && !changesNothing)

	var outdated error // the error of the previous attempt
	for {
		confirmed := false
		if needsPlan {
			plan, err := a.plan(ctx)
			switch {
			case err != nil:
				return err
			case outdated != nil && plan.Version == r.Base:
				return outdated // the node has already retried on this version
			case outdated != nil:
				fmt.Fprintln(a.out, "Somebody else changed the pipeline meanwhile. Now the plan is:")
			}

			if confirmed, err = a.confirmLosses(plan); err != nil {
				return err
			}
			r.Base = plan.Version
		}

		stop := a.followProgress(ctx)
		done, err := a.core.Apply(ctx, r)
		stop()

		if lost, ok := errors.AsType[*client.UnknownOutcomeError](err); ok && ctx.Err() == nil {
			return a.findOutcome(ctx, lost)
		}

		// Other conflicts have the same code, and are for the user to resolve.
		if r.Base != 0 && errcode.Of(err) == errcode.Conflict && strings.Contains(err.Error(), ddl.ErrOutdated.Error()) {
			outdated = err
			continue
		}
		if err == nil {
			a.report(done, confirmed)
		}
		return err
	}
}

// report prints what a request has done. It omits steps that the user has just confirmed, unless one has a warning.
func (a *applyRun) report(done *catalog.Answer, confirmed bool) {
	if !confirmed || slices.ContainsFunc(done.Steps, func(s ddl.Step) bool { return s.Warning != "" }) {
		a.show(done)
	}

	switch {
	case done.Preview != nil:
		printPreview(a.out, done.Preview)
		fmt.Fprintln(a.out, "nothing was changed (preview)")
	case a.DryRun:
		fmt.Fprintln(a.out, "nothing was changed (dry run)")
	case done.Index > 0:
		fmt.Fprintf(a.out, "applied at log index %d\n", done.Index)
		for _, s := range done.Steps {
			if s.Kind == ddl.KindReceiver && (s.Effect == ddl.IsNew || s.Effect == ddl.Changed) {
				fmt.Fprintf(a.out, "send a test: signalbox receivers test %q\n", s.Name)
			}
		}
	}
}

// followEvery is the interval between progress reports.
const followEvery = 2 * time.Second

// followProgress prints the progress of the cluster's current job until stop is called. It prints nothing without a
// terminal.
func (a *applyRun) followProgress(ctx context.Context) (stop func()) {
	if !a.interactive {
		return func() {}
	}

	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for said := false; ; {
			select {
			case <-ctx.Done():
				if said {
					fmt.Fprintln(a.out)
				}
				return
			case <-time.After(followEvery):
			}
			if s, err := a.core.Status(ctx); err == nil && s.Learning != nil {
				said = true
				text.Fprintf(a.out, "\r%-100s", progressText(s.Learning))
			}
		}
	}()

	return func() { cancel(); <-done }
}

// progressText describes the progress of a backfill, a forget or a preview.
func progressText(l *catalog.Learning) string {
	if l.WaitsFor != nil {
		return fmt.Sprintf("the backfill of %s waits for the first poll of %s", wording.Few(l.Tables, 3), wording.Few(l.WaitsFor, 3))
	}
	what := cmp.Or(l.Phase, "computing") + " " + cmp.Or(wording.Few(l.Tables, 3), "a device")
	if l.At == "" {
		return what + " on " + l.Node
	}
	return fmt.Sprintf("%s from history: %d %%, at %s, %d readings", what, l.Percent, l.At, l.Readings)
}

func (a *applyRun) show(plan *catalog.Answer) {
	printPlan(a.out, plan.Steps)
	if plan.DryRun && plan.Preview == nil {
		printEstimate(a.out, plan.Estimate)
	}
	if len(plan.Others) > 0 {
		fmt.Fprintf(a.out, "not in these files, and still running: %s (--prune drops what is not in them)\n", wording.Few(plan.Others, 5))
	}
}

// promptToApply prompts the user, and reports whether the answer is yes.
func (a *applyRun) promptToApply() bool {
	fmt.Fprint(a.out, "Apply? [y/N] ")
	line, _ := bufio.NewReader(a.in).ReadString('\n')
	return strings.HasPrefix(strings.ToLower(strings.TrimSpace(line)), "y")
}

func isTerminal(r io.Reader) bool {
	f, ok := r.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// effectSigns are the marks in the first column of a plan. Other effects get "~".
var effectSigns = map[ddl.Effect]string{
	ddl.IsNew:       "+",
	ddl.IsDropped:   "-",
	notInFiles:      "-",
	ddl.StartsEmpty: "!",
	ddl.Recomputed:  "~",
	ddl.IsAbsent:    " ",
}

var kindWords = map[ddl.Kind]string{
	ddl.KindStream:      "stream",
	ddl.KindStatic:      "static table",
	ddl.KindStreaming:   "streaming table",
	ddl.KindAlert:       "alert",
	ddl.KindReceiver:    "receiver",
	ddl.KindPage:        "page",
	ddl.KindAgentConfig: "agent config",
	ddl.KindScope:       "scope",
	ddl.KindFunction:    "function",
	ddl.KindView:        "view",
}

// newRules counts the leading steps that add alert rules of one group without a warning. printPlan shows them as one
// line.
func newRules(steps []ddl.Step) (group string, n int) {
	isNewRule := func(s ddl.Step) bool { return s.Kind == ddl.KindAlert && s.Effect == ddl.IsNew && s.Warning == "" }
	for ; n < len(steps) && isNewRule(steps[n]); n++ {
		g, _, _ := strings.Cut(steps[n].Name, "/")
		if n > 0 && g != group {
			break
		}
		group = g
	}
	return group, n
}

// printPlan prints the steps of a plan. Unchanged declarations without a warning are only counted.
func printPlan(w io.Writer, steps []ddl.Step) {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	same := 0
	for i := 0; i < len(steps); i++ {
		s := steps[i]
		if s.Effect == ddl.Unchanged && s.Warning == "" {
			same++
			continue
		}

		if group, n := newRules(steps[i:]); n > 0 {
			fmt.Fprintf(t, "+ %s\talert group\tnew: %s\n", group, wording.Count(n, "rule"))
			i += n - 1
			continue
		}

		sign := cmp.Or(effectSigns[s.Effect], "~")
		if s.Lost != "" {
			sign = "!"
		}
		text := string(s.Effect)
		if s.Reason != "" {
			text += ": " + s.Reason
		}

		fmt.Fprintf(t, "%s %s\t%s\t%s\n", sign, s.Name, kindWords[s.Kind], text)
		for _, what := range s.Storage {
			fmt.Fprintf(t, "  \t\t%s\n", what)
		}
		if s.Warning != "" {
			fmt.Fprintf(t, "  \t\twarning: %s\n", s.Warning)
		}
	}
	_ = t.Flush()

	if same > 0 {
		fmt.Fprintf(w, "  %d unchanged\n", same)
	}
}
