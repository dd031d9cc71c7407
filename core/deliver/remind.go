package deliver

import (
	"context"
	"slices"
	"time"

	"signalbox/core/fsm/outbox"
	"signalbox/engine/alert"
	"signalbox/internal/routine"
	"signalbox/sinks"
)

// States are republished a few at a time, well below the 100 messages a second that a managed broker may allow.
const (
	remindStates = 40
	remindPause  = time.Second
	remindYield  = 250 * time.Millisecond // how long a new alert may wait for states that are being republished
)

// reminder is the progress of republishing alert states in this term.
type reminder struct {
	due   time.Time       // when the next states are to be republished
	shown map[string]bool // the IDs of the alerts that this round has republished
}

// remind republishes the next few alert states. It does so only when the sink has all output, because an older state
// must never follow a newer one.
func (br *brokerDriver) remind(ctx context.Context, ob *outbox.Outbox) error {
	if br.sink.Reminder == nil || br.w.d.opts.Alerts == nil || time.Now().Before(br.reminder.due) {
		return nil
	}

	active, over, _ := br.w.d.opts.Alerts(maxResolved)
	if ob.Stats().Newest > br.w.upTo() || br.w.held[sinks.Alerts] != nil {
		return nil // new output has arrived or alerts are held, so try again later
	}

	left := slices.DeleteFunc(slices.Concat(active, over), func(a alert.Active) bool { return br.reminder.shown[a.ID] })
	states := left[:min(len(left), remindStates)]
	rctx, cancel := context.WithTimeout(ctx, WriteTimeout)
	defer cancel()
	go yieldToAlerts(rctx, cancel, ob, br.w.upTo())
	err := br.sink.Reminder.Remind(rctx, states)

	br.reminder.due = time.Now().Add(remindPause)
	switch {
	case err != nil && rctx.Err() == context.Canceled:
		return nil
	case err != nil:
		return err
	case len(states) == len(left):
		br.reminder = reminder{due: time.Now().Add(RemindEvery)}
	case br.reminder.shown == nil:
		br.reminder.shown = map[string]bool{}
		fallthrough
	default:
		for _, a := range states {
			br.reminder.shown[a.ID] = true
		}
	}
	br.w.refreshMissing()
	return nil
}

// reconcile gives a sink that sends commands a turn for its background work, such as sending the unsent commands that
// `signalbox sinks sync` has asked for. A command is a payload that must never follow a newer one on the same topic or
// URL. An error only delays the next turn, and is not reported.
func (br *brokerDriver) reconcile(ctx context.Context, ob *outbox.Outbox) {
	if br.sink.Commands == nil || time.Now().Before(br.nextReconcile) {
		return
	}

	limited, cancel := context.WithTimeout(ctx, WriteTimeout)
	defer cancel()
	if br.sink.Takes(sinks.Alerts) {
		go yieldToAlerts(limited, cancel, ob, br.w.upTo())
	}
	hasAll := func(table string) bool {
		waiting, upTo, err := ob.Read(br.w.upTo(), ReadBytes, br.w.lost)
		ofTable := func(b sinks.Batch) bool { return b.Table.Name == table }
		readAll := err == nil && upTo >= ob.Stats().Newest
		return readAll && br.w.held[table] == nil && !slices.ContainsFunc(waiting, ofTable)
	}

	pause := remindPause
	if err := br.sink.Commands.Reconcile(limited, hasAll); err != nil && limited.Err() != context.Canceled {
		pause = RetryMax
	}
	br.nextReconcile = time.Now().Add(pause)
}

// yieldToAlerts cancels ctx when the outbox has an alert after an entry.
func yieldToAlerts(ctx context.Context, cancel context.CancelFunc, ob *outbox.Outbox, after uint64) {
	for routine.Pause(ctx, remindYield) {
		if waiting, _, _ := ob.Alerts(after, 1); len(waiting) > 0 {
			cancel()
		}
	}
}
