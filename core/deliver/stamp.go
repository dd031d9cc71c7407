package deliver

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"signalbox/core/fsm"
	"signalbox/core/outbox"
	"signalbox/sinks"
)

// A database gets a new stamp after each write, and the cluster remembers it with the cursor. The old stamp is read
// first, so that a new one never hides a loss. While it cannot be read, rows are written without stamps.

const (
	checkStampEvery = 5 * time.Second // without writes
	stampPause      = 15 * time.Second
	stampTimeout    = 20 * time.Second
)

// stamping is the state of one term.
type stamping struct {
	expected sinks.Stamp // the database has stored it
	newest   int64       // time of any stamp so far, also of a lost one
	owed     bool        // something was written since
	checked  time.Time
	failed   bool      // after the last write
	resumeAt time.Time // no attempt before then
	reported bool      // the log has the reason for the pause
}

// covering returns the least time of a stamp that proves all writes so far, or 0 if the database has never had one.
func (s *stamping) covering() int64 {
	if s.owed && s.expected.Time != 0 {
		return s.expected.Time + 1
	}
	return s.expected.Time
}

// stampWrite follows a successful write. Its first failure has the write repeated, since the server may have lost it.
func (w *worker) stampWrite(ctx context.Context, upTo uint64) error {
	s := &w.stamps
	s.owed = true
	err := w.checkStamp(ctx, upTo)
	if err != nil && s.failed && ctx.Err() == nil {
		w.pauseStamps(err)
		return nil
	}
	s.failed = err != nil
	return err
}

// probe checks the stamp of a database that is idle, or not known to be reachable. The next write reports an outage.
func (w *worker) probe(ctx context.Context) {
	if !w.reachable && w.hasOverflow(0) || time.Since(w.stamps.checked) >= checkStampEvery {
		_ = w.checkStamp(ctx, w.complete(w.upTo(), nil))
	}
}

func (w *worker) checkStamp(ctx context.Context, upTo uint64) error {
	db, ok := w.sink.(sinks.Stamper)
	if !ok || !w.outbox.HasPolicy() || w.d.opts.Cluster == nil || time.Now().Before(w.stamps.resumeAt) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, stampTimeout)
	defer cancel()
	err := w.renewStamp(ctx, db, upTo)
	w.stamps.checked = time.Now()
	switch {
	case err == nil:
		w.stamps.reported = false
	case errors.Is(err, sinks.ErrPermanent):
		w.pauseStamps(err)
	default:
		return fmt.Errorf("stamp: %w", err)
	}
	w.reachable = true
	return nil
}

func (w *worker) pauseStamps(why error) {
	w.stamps.resumeAt = time.Now().Add(stampPause)
	if !w.stamps.reported {
		w.notice("cannot check whether the database has lost writes; delivery continues: %v", why)
	}
	w.stamps.reported = true
}

func (w *worker) renewStamp(ctx context.Context, db sinks.Stamper, upTo uint64) error {
	s := &w.stamps
	cluster, _ := w.d.opts.Cluster()
	if s.expected.Cluster != cluster {
		s.expected = sinks.Stamp{Cluster: cluster}
	}
	found, err := db.Stamp(ctx, cluster, s.expected.Time)
	if err != nil {
		return err
	}
	found.Cluster = cluster
	s.newest = max(s.newest, s.expected.Time, found.Time)
	if found.Time < s.expected.Time {
		if err := w.rewind(ctx, found); err != nil {
			return err
		}
	}
	if !s.owed && found.Time != 0 {
		return nil
	}
	s.newest = max(s.newest+1000, time.Now().UnixMilli()*1000, w.logTime/1000*1000)
	next := sinks.Stamp{Cluster: cluster, Time: s.newest, UpTo: upTo}
	if err := db.SetStamp(ctx, next); err != nil {
		return err
	}
	s.expected = next
	s.owed = false
	lacks := slices.ContainsFunc(w.outbox.Gaps(), func(g outbox.Gap) bool {
		return g.Sink == w.cursor && (g.Kind == outbox.Overflow || g.Kind == outbox.Deferred)
	})
	w.d.report(outbox.Report{Sink: w.cursor, Stamp: next, NoOverflow: !lacks})
	return nil
}

// rewind gives a gap to a database that has gone back to a stamp.
func (w *worker) rewind(ctx context.Context, found sinks.Stamp) error {
	if err := w.submit(ctx, fsm.GapStep{Found: found}); err != nil {
		return err
	}
	w.stopResending()
	w.prepared = -1
	w.stamps.expected = found
	w.stamps.owed = true
	if found.Time == 0 {
		w.notice("the database was emptied or replaced; to fill it, run: signalbox sinks sync %s", w.sink.Name())
	} else {
		w.notice("the database has lost the writes since %s; see signalbox sinks. If some of its tables or nodes "+
			"were copied earlier, also run: signalbox sinks sync %s", timeText(found.Time), w.sink.Name())
	}
	return nil
}

// hasOverflow reports whether the sink has an Overflow gap that reaches beyond an entry.
func (w *worker) hasOverflow(after uint64) bool {
	return slices.ContainsFunc(w.outbox.Gaps(), func(g outbox.Gap) bool {
		return g.Sink == w.cursor && g.Kind == outbox.Overflow && g.UpTo > after
	})
}

// report has a stamp replicated with the next cursors.
func (d *Delivery) report(r outbox.Report) {
	d.mu.Lock()
	if r.Stamp.Time > d.reports[r.Sink].Stamp.Time {
		d.reports[r.Sink] = r
	}
	d.mu.Unlock()
	d.ack(r.Sink, 0, nil)
}
