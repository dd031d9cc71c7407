package main

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"signalbox/core/api"
	"signalbox/core/catalog"
	"signalbox/core/client/admin"
	"signalbox/engine/column/text"
	"signalbox/internal/errcode"
	"signalbox/internal/wording"
)

func jobsCommand() *cobra.Command {
	c := &cobra.Command{Use: "jobs", Short: "Show or cancel backfills, refreshes, forgets, imports and repairs"}
	c.AddCommand(perArgumentCommand(&cobra.Command{Use: "cancel ID …",
		Short: "Cancel a job that has changed nothing yet"}, cancelJob))
	return viewCommand(c, (*admin.Client).Jobs, func(r *api.JobsResponse) any { return r.Jobs }, printJobs)
}

func cancelJob(ctx context.Context, core *admin.Client, arg string) (string, error) {
	id, err := strconv.ParseUint(arg, 10, 64)
	if err != nil {
		return "", errcode.Errorf(errcode.Invalid, "%q is not the ID of a job; signalbox jobs lists them", arg)
	}
	if err := core.CancelJob(ctx, id); err != nil {
		return "", err
	}
	return fmt.Sprintf("job %d is canceled", id), nil
}

func printJobs(w io.Writer, r *api.JobsResponse) error {
	if len(r.Jobs) == 0 {
		fmt.Fprintln(w, "no job is running")
		return nil
	}

	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "ID\tCAUSE\tTABLES\tPHASE\tPROGRESS\tNODE\tBEGAN\tCANCELABLE")
	for _, j := range r.Jobs {
		progress := "-"
		cancelable := "no"
		if j.Total > 0 {
			progress = fmt.Sprintf("%d %% of %d readings", j.Percent, j.Total)
		}
		if j.WaitsFor != nil {
			progress = "needs the first poll of " + wording.Few(j.WaitsFor, 3)
		}
		if j.Cancelable {
			cancelable = "yes"
		}

		text.Fprintf(t, "%d\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n",
			j.ID, j.Cause, wording.Few(j.Tables, 3), j.Phase, progress, j.Node, j.Began, cancelable)
	}
	return t.Flush()
}

func printEstimate(w io.Writer, e *catalog.Estimate) {
	if e == nil || e.Readings == 0 {
		return
	}
	takes := time.Duration(e.Seconds) * time.Second
	fmt.Fprintf(w, "estimate: replays %s in about %s\n", wording.Count(int(e.Readings), "reading"), takes)
	if len(e.Everything) > 0 {
		text.Fprintf(w, "all of history is needed for %s, whose rows may depend on any earlier reading\n",
			wording.Few(e.Everything, 5))
	}
}
