package edge

import (
	"context"
	"log/slog"
	"time"

	"signalbox/edge/spool"
	"signalbox/edge/wire"
)

// env is what the parts of the agent share. They all run on one goroutine, the loop. The disk, the sources, the core
// and timers only post events, and after each event Agent.advance does all that the new state allows. A message passes
// through three parts:
//
//	intake    decodes a group of messages, writes it to the spool as one record, and acknowledges it to its source
//	batcher   makes live or backlog batches from records, while the core gives credit for more batches
//	sender    makes a batch durable, sends it until it is acknowledged, and resends it to a restored core
//
// Each part owns its state and calls only the parts after it; Agent wires the callbacks that lead back. There is one
// shortcut: with linger 0, credit and an empty tail, intake.sealGroup makes readings and batch durable in one fsync.
// Samples for the setting reduce take a detour between intake and batcher, see reducer.
type env struct {
	cfg     Config
	log     *slog.Logger
	spool   *spool.Spool
	openDir func(path string) (spool.FS, error) // spool.Dir, except in tests of power cuts
	reducer *reducer                            // nil if the agent has never had SQL
	clock   clock
	encoder wire.Encoder
	events  chan func()
	stopped chan struct{}

	// closing is set while the agent stops. It then takes no new messages, and nothing lingers.
	closing bool
	// failed is a fatal error, which ends the loop.
	failed error
	// space is closed when a full spool is worth another try. It is nil while nothing waits for room.
	space <-chan struct{}
}

const maxHeartbeat = 30 * time.Second // the core ends a link that is silent for 90 s

// runLoop runs the loop until ctx ends, done returns true or there is a fatal error. done may be nil.
func (a *Agent) runLoop(ctx context.Context, done func() bool) error {
	for a.failed == nil && (done == nil || !done()) {
		select {
		case <-ctx.Done():
			return nil
		case event := <-a.events:
			event()
		case <-a.intake.source.Ready():
			a.intake.ready = true
		case <-a.intake.holdTimer.C:
			a.intake.state = intakeOverdue
		case <-a.batcher.linger.C:
			a.batcher.due = true
		case <-a.intake.gathered.C:
		case <-a.sender.resume.C: // the core's pause is over
		case <-a.space:
			a.space = nil
			a.sender.full = false
			a.intake.retry()
		case <-a.intake.silentTimer.C:
			a.intake.reportSilentMappings()
		case <-a.ruleTick:
			if !a.awaitsCoreTime() {
				a.evaluate(nil, 0)
			}
		case <-a.reduceTick:
			a.reducer.tickDue = true
		case <-a.sender.cadence.alone.C:
			a.beatAlone()
		case <-a.maintenance.C:
			a.maintain()
			a.intake.takeOverdue()
		}
		a.advance()
	}
	return a.failed
}

// advance does all that the state allows. It runs the pipeline from back to front, because each stage makes room for
// the one before it.
func (a *Agent) advance() {
	a.sender.sendBatches()
	a.batcher.sealBatches()
	a.batcher.settle()

	if a.clock.wasSet() {
		a.sender.reconnect(errClock)
	}

	a.reducer.advance()
	a.intake.takeMessages()
	a.intake.takeEarlier()
}

// post hands an event to the loop, from any other goroutine.
func (e *env) post(event func()) {
	select {
	case e.events <- event:
	case <-e.stopped:
	}
}

// awaitsCoreTime reports whether the agent is asking the core for the time, after a start or a step of the gateway's
// clock. Messages wait in their source for the answer, for one heartbeat interval at most.
func (a *Agent) awaitsCoreTime() bool {
	if !a.clock.steppedAt.IsZero() {
		return time.Since(a.clock.steppedAt) < min(a.cfg.Heartbeat, maxHeartbeat)
	}
	firstAttempt := a.sender.linkError == "" && a.sender.refusal == ""
	return !a.clock.model.Learnt() && firstAttempt && time.Since(a.clock.began) < a.cfg.Heartbeat
}

// groupBytes returns the maximum size of a group. Its batch must fit even a full spool, which keeps an eighth of its
// quota for batches.
func (e *env) groupBytes() int { return int(min(maxGroupBytes, e.cfg.Spool.QuotaBytes/16)) }
