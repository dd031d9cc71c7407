package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"signalbox/core/catalog"
	"signalbox/core/client"
	"signalbox/core/fsm/job"
	"signalbox/engine/ddl"
	"signalbox/internal/errcode"
	"signalbox/internal/routine"
)

// After an interrupted apply, the cluster is asked every outcomeInterval, for up to outcomeTimeout. That covers an
// election, or the restart of a single node.
const (
	outcomeTimeout  = 30 * time.Second
	outcomeInterval = 500 * time.Millisecond
)

// findOutcome finds out whether an apply that got no answer has taken effect, and returns nil if it has. It compares
// the files with what runs. That is a dry run, which first waits for the entries that the leader has accepted.
func (a *applyRun) findOutcome(ctx context.Context, lost *client.UnknownOutcomeError) error {
	fmt.Fprintf(a.errOut, "The request was interrupted (%v). Asking the cluster whether it took effect.\n", lost.Err)
	ctx, cancel := context.WithTimeout(ctx, outcomeTimeout)
	defer cancel()

	for {
		differs, backfills, err := a.compare(ctx)
		switch {
		case err == nil && !differs:
			fmt.Fprintln(a.out, "applied: the cluster runs what these files declare")
			if backfills {
				fmt.Fprintln(a.out, "a backfill is still writing rows; follow it with signalbox jobs")
			}
			return nil
		case err == nil && backfills:
			return errcode.Errorf(errcode.Unavailable, "the change has not taken effect yet, and a backfill is in progress: "+
				"when signalbox jobs no longer lists it, run the command again")
		case err == nil:
			return errcode.Errorf(errcode.Unavailable, "the change has not taken effect: run the command again")
		case errcode.Of(err) != errcode.Unavailable || !routine.Pause(ctx, outcomeInterval):
			return errors.Join(lost, fmt.Errorf("the cluster could not be asked: %w", err))
		}
	}
}

// compare reports whether applying the files would change something, and whether a backfill is in progress.
func (a *applyRun) compare(ctx context.Context) (differs, backfills bool, err error) {
	// Ask for the jobs first, so that one that ends in between is not missed by both questions.
	running, err := a.core.Jobs(ctx)
	if err != nil {
		return false, false, err
	}
	backfills = slices.ContainsFunc(running.Jobs, func(j catalog.Job) bool { return j.Cause == job.Backfill.String() })

	r := a.Request
	r.DryRun = true
	plan, err := a.core.Apply(ctx, r)
	if err != nil {
		return false, false, err
	}
	changes := func(s ddl.Step) bool { return s.Effect != ddl.Unchanged && s.Effect != ddl.IsAbsent }
	return slices.ContainsFunc(plan.Steps, changes), backfills, nil
}
