package deliver

import "errors"

// ErrCopyPending marks an error of FetchCopy after which even the leader waits, because a peer is known to have a copy.
var ErrCopyPending = errors.New("retrying")

// NeedsCopy reports whether a sink lacks output that has left the outbox, and has not given up on it.
func (d *Delivery) NeedsCopy(sink string) (needs bool) {
	trimmed := d.opts.Source.Outbox().Stats().Trimmed
	for _, w := range d.workers {
		if w.sink.Name() == sink {
			w.set(func(s *Status) { needs = s.UpTo < trimmed })
		}
	}
	return needs
}
