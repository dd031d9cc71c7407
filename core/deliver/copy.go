package deliver

import (
	"context"
	"errors"
	"fmt"
	"os"

	"signalbox/core/fsm/outbox"
)

// ErrCopyPending marks an error of FetchCopy after which even the leader waits, because a peer is known to have a copy.
var ErrCopyPending = errors.New("retrying")

// NeedsCopy reports whether a sink lacks output that has left the outbox, and has not yet continued without it.
func (d *Delivery) NeedsCopy(sink string) (needs bool) {
	trimmed := d.opts.Source.Outbox().Stats().Trimmed
	for _, w := range d.workers {
		if w.sink.Name() == sink {
			w.withStatus(func(s *Status) { needs = s.UpTo < trimmed })
		}
	}
	return needs
}

// fillFromCopy installs another node's copy of the store, and reports whether the outbox has all output after it.
// Returning an error makes the worker retry. A follower always retries until it gets the leader's copy. The leader
// retries only for a copy that is known to exist, because the other nodes may be waiting for its own.
func (st *storeDriver) fillFromCopy(ctx context.Context, ob *outbox.Outbox) (filled bool, err error) {
	if st.sink.Copier == nil || st.w.d.opts.FetchCopy == nil {
		return false, nil
	}

	upTo, err := st.install(ctx)
	switch {
	case err != nil && !st.w.d.opts.Leadership.Ready(), errors.Is(err, ErrCopyPending):
		return false, err
	case err != nil:
		st.w.withStatus(func(s *Status) { s.LastError = err.Error() })
		return false, nil
	}

	st.w.withStatus(func(s *Status) { s.UpTo = upTo })
	err = st.w.loadAhead(ctx, ob)
	return upTo >= ob.Stats().Trimmed, err
}

// install fetches a copy of the store and replaces the local one with it. It returns the copy's cursor.
func (st *storeDriver) install(ctx context.Context) (upTo uint64, err error) {
	path, err := st.w.d.opts.FetchCopy(ctx, st.sink.Name())
	if err != nil {
		return 0, fmt.Errorf("copy from another node: %w", err)
	}

	st.w.prepared = notPrepared // the copy may have other tables
	st.mirrorAgain()
	if upTo, err = st.sink.Copier.Install(ctx, path); err != nil {
		_ = os.Remove(path) // the file is as large as the database, and the next attempt fetches another
		return 0, fmt.Errorf("install another node's copy: %w", err)
	}

	st.w.refreshMissing()
	return upTo, nil
}
