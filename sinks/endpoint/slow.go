package endpoint

import (
	"context"
	"time"
)

// An endpoint gets one request at a time, so a URL that hangs would delay all others at each retry. The retry of a lane
// that has failed slowly therefore runs in the background, and a later write collects its answer.

// slowRetry is such a request. At most one runs at a time, and no other request goes to its URL meanwhile.
type slowRetry struct {
	records []record
	done    chan struct{} // closed once the following fields are set
	answer  answer
	took    time.Duration
}

// isRunning may be called on nil.
func (r *slowRetry) isRunning() bool {
	if r == nil {
		return false
	}
	select {
	case <-r.done:
		return false
	default:
		return true
	}
}

// retriesInBackground reports whether a lane's next request is a slowRetry.
func (d *delivery) retriesInBackground(t *turn) bool {
	isInOrder := len(t.aside) == 0 && !d.isEarly
	return t.failure != nil && t.failedSlowly && isInOrder && !t.key.isSync && len(d.address.columns) > 0
}

// waitsForSlowRetry reports whether the running slowRetry keeps a lane from making a request.
func (d *delivery) waitsForSlowRetry(t *turn) bool {
	return d.slow.isRunning() && (d.slow.records[0].lane.URL == t.key.URL || d.retriesInBackground(t))
}

// startSlowRetry makes a request, and waits for it briefly, so that lanes that have recovered follow each other at once.
func (d *delivery) startSlowRetry(ctx context.Context, t *turn, records []record) {
	r := &slowRetry{records: records, done: make(chan struct{})}
	d.slow = r
	t.pending = r

	began := time.Now()
	request := d.requestFor(records)
	go func() {
		defer close(r.done)
		r.answer = d.sender.send(context.WithoutCancel(ctx), request) // the timeout ends it
		r.took = time.Since(began)
	}()

	select {
	case <-r.done:
	case <-time.After(slowAnswer):
	}
	if r.isRunning() || r.answer.err != nil {
		d.trouble += time.Since(began)
	}
}

// collect handles the answer to a lane's slowRetry, or stops the lane if there is none yet.
func (d *delivery) collect(t *turn) error {
	r := t.pending
	if r.isRunning() {
		t.stop(t.failure)
		return nil
	}

	t.pending = nil
	return d.handle(t, r.records, r.answer, r.took)
}
