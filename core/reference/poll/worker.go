package poll

import (
	"context"
	"errors"
	"fmt"
	"time"

	"signalbox/core/memory"
	"signalbox/core/reference/rowsource"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/static/keyed"
	"signalbox/internal/routine"
	"signalbox/internal/wording"
)

const (
	// retryAfter bounds the pause after a failed poll, so that a daily table is not a day late.
	retryAfter = time.Minute
	// failuresToAlert is how many polls in a row must fail before the condition notifies. Further ones are not counted.
	failuresToAlert = 3
	// newCauseEvery limits the log entries of a source whose error differs each time.
	newCauseEvery = time.Minute
	maxCauseBytes = 700
)

// worker polls one table.
type worker struct {
	*Poller
	table  definition
	every  time.Duration
	reader rowsource.Reader

	requests chan chan<- outcome // PollNow sends the channel for its answer
	waiting  chan<- outcome      // the request that the next poll answers, or nil
	ended    <-chan struct{}     // closed when the worker is cancelled

	due      time.Time       // when the next poll is due
	backoff  routine.Backoff // grows while polls end with a rowsource.Refusal
	recorded time.Time       // when the worker last recorded a failure in the log
}

// outcome is the result or the error of a poll.
type outcome struct {
	Outcome
	err error
}

func (w *worker) run(ctx context.Context) {
	defer w.reader.Close()
	for {
		requests := w.requests
		pause := w.step(ctx)
		if w.waiting != nil {
			requests = nil
		}

		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		case w.waiting = <-requests:
		}
	}
}

// step polls if that is due, and returns the pause before the next step.
func (w *worker) step(ctx context.Context) time.Duration {
	// Capture the state before reading the source. If another leader changes the rows in between, the commit of this
	// older result is then refused.
	t, err := w.Tables.KeyedTable(w.table.name)
	if err != nil || t.Fingerprint != w.table.fingerprint {
		return findTablesEvery
	}

	// A table that was dropped and declared again has not been polled, and must not wait for the old schedule.
	wasPolled := t.Loaded || t.Failure.Polls > 0
	if left := time.Until(w.due); left > 0 && wasPolled && w.waiting == nil {
		return min(left, findTablesEvery)
	}

	began := w.Now()
	done, err := w.poll(ctx, t)
	switch {
	case err == nil:
		w.noteGoodPoll(t.Name, began)
		w.backoff.Reset()
		w.due = time.Now().Add(w.every)
	case ctx.Err() != nil, errors.Is(err, ddl.ErrOutdated):
		return findTablesEvery
	default:
		pause := w.pauseAfter(err)
		w.recordFailure(ctx, t, began, err, pause)
		w.due = time.Now().Add(pause)
	}

	if w.waiting != nil {
		w.waiting <- outcome{done, err}
		w.waiting = nil
	}
	return findTablesEvery
}

// pauseAfter returns how long to wait after a failed poll. The pause doubles with each refusal in a row, because
// repeating a wrong password can lock the account.
func (w *worker) pauseAfter(err error) time.Duration {
	usual := min(w.every, retryAfter)
	refusal, isRefusal := errors.AsType[*rowsource.Refusal](err)
	if !isRefusal {
		w.backoff.Reset()
		return usual
	}

	w.backoff.First = usual
	w.backoff.Max = max(w.every, retryAfter)
	pause := w.backoff.Next()
	if refusal.RetryAfter > 0 {
		return max(usual, refusal.RetryAfter)
	}
	return pause
}

// poll reads the source, and commits the differences from t, if there are any.
func (w *worker) poll(ctx context.Context, t *keyed.State) (done Outcome, err error) {
	defer w.Panics.Recover("a poll", &err)
	claim := w.Memory.Claim(t.Loaded)
	isStored := false
	defer func() { claim.Release(isStored) }()

	result, command, err := (&reading{table: t, stored: t, claim: claim, isWhole: !t.Loaded}).changes(ctx, &w.reader)
	if err != nil {
		return done, err
	}

	done = Outcome{Rows: result.Rows.Len, Advice: result.Notes.Advice}
	if command == nil {
		return done, nil
	}
	done.Counts = command.Counts

	if err := w.checkNotSetAside(t, command); err != nil {
		return done, err
	}
	if err := claimCommit(ctx, claim, t, command, result.Rows); err != nil {
		return done, err
	}

	_, err = w.Commit(ctx, command)
	isStored = err == nil
	return done, err
}

// claimCommit claims the memory for committing a poll. A table that grows must also fit as a whole, as at its first
// load. Otherwise small steps would take it to a size at which the node cannot read it any more.
func claimCommit(ctx context.Context, claim *memory.Claim, t *keyed.State, command *keyed.Command,
	polled *column.Batch) error {
	if t.Loaded && command.Counts.Added > command.Counts.Deleted {
		size := keyed.Size(polled, polled.Len)
		if err := claim.Need(ctx, keyed.LoadCost(size)-t.Size, size); err != nil {
			return err
		}
	}
	return claim.Need(ctx, t.CostOf(command), command.Size())
}

// checkNotSetAside returns an error if an earlier poll crashed the nodes and was set aside, and this command is at
// least half as large. A poll that a user has requested is let through.
func (w *worker) checkNotSetAside(t *keyed.State, command *keyed.Command) error {
	if t.Notes.SetAsideBytes == 0 || w.waiting != nil || len(command.Encode()) < t.Notes.SetAsideBytes/2 {
		return nil
	}
	return fmt.Errorf("a result of about this size has ended a node, and was set aside; select fewer rows or columns, "+
		"or give all nodes more memory and run signalbox rows poll %s", t.Name)
}

// recordFailure commits a failed poll to the log. To limit log entries, it does so only if the count of failures has
// changed, or if the cause has changed and newCauseEvery has passed.
func (w *worker) recordFailure(ctx context.Context, t *keyed.State, began time.Time, cause error, pause time.Duration) {
	f := t.Failure
	if f.Polls == 0 {
		f.Since = began.UnixMicro()
		f.LastGood = w.LastGood()[t.Name]
	}

	f.Polls = min(f.Polls+1, failuresToAlert)
	if pause >= failuresToAlert*retryAfter { // with such long pauses, the alert must not wait for further polls
		f.Polls = failuresToAlert
	}

	f.Cause = "on " + w.Node + ": " + wording.Shorten(cause.Error(), maxCauseBytes)
	if f.Polls == t.Failure.Polls && (f.Cause == t.Failure.Cause || time.Since(w.recorded) < newCauseEvery) {
		return
	}

	w.recorded = time.Now()
	if _, err := w.Commit(ctx, t.Fail(f)); err != nil && ctx.Err() == nil && !errors.Is(err, ddl.ErrOutdated) {
		w.Log.Warn("a failed poll could not be recorded", "table", t.Name, "cause", f.Cause, "error", err)
	}
}
