package deliver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"signalbox/core/fsm"
	"signalbox/core/fsm/outbox"
	"signalbox/sinks"
)

// A stamp is a record in an external database with the time and the cursor of the last write. A database that shows an
// older stamp than expected has lost writes, as after a restore. Its sink then gets a gap (outbox.Gap), which is a
// replicated record of the rows that it lacks, so that they can be resent from results.db.
//
// The leader stores a new stamp after each write, and replicates it with the cursor. It reads the old stamp first, so
// that a new one never hides a loss. While the stamp cannot be read, rows are written without stamps.

const (
	checkStampEvery = 5 * time.Second  // how often the stamp is checked while nothing is written
	stampPause      = 15 * time.Second // how long stamps are skipped after they have failed
	stampTimeout    = 20 * time.Second
)

// stamping is the state of a database's stamps in one term.
type stamping struct {
	expected sinks.Stamp // the newest stamp that the database is known to have stored
	newest   int64       // the highest time of any stamp so far, including lost ones
	due      bool        // a new stamp is due, because something was written after expected
	checked  time.Time   // when the stamp was last checked

	failed   bool      // the check after the last write has failed
	resumeAt time.Time // stamps are paused until then
	reported bool      // the reason for the pause has been logged
}

// covering returns the least time of a stamp that proves all writes so far, or 0 if the database has never had one.
func (s *stamping) covering() int64 {
	if s.due && s.expected.Time != 0 {
		return s.expected.Time + 1
	}
	return s.expected.Time
}

// stampWrite stamps the database after a successful write. Its first failure is returned, so that the write is
// repeated: the server may have lost it. Further failures only pause the stamps.
func (db *databaseDriver) stampWrite(ctx context.Context, upTo uint64) error {
	db.reachable = true
	s := &db.stamps
	s.due = true

	err := db.checkStamp(ctx, upTo)
	if err != nil && s.failed && ctx.Err() == nil {
		db.pauseStamps(err)
		return nil
	}
	s.failed = err != nil
	return err
}

// probe checks the stamp of a database that is idle, or not known to be reachable. The next write reports an outage.
func (db *databaseDriver) probe(ctx context.Context) {
	// hasOverflow(0) asks for any Overflow gap. With one, do not wait for checkStampEvery: deferBacklog lets live rows go
	// first only once the database is known to be reachable.
	if (!db.reachable && db.hasOverflow(0)) || time.Since(db.stamps.checked) >= checkStampEvery {
		// A stamp may claim only what all tables have stored, and a table that is held after a failure (held.go) can be
		// behind the others.
		_ = db.checkStamp(ctx, db.w.completeUpTo(db.w.upTo(), nil))
	}
}

// checkStamp calls renewStamp, unless the sink has no stamps or they are paused. A permanent error pauses them.
func (db *databaseDriver) checkStamp(ctx context.Context, upTo uint64) error {
	usesStamps := db.sink.Stamper != nil && db.w.outbox.HasPolicy() && db.w.d.opts.Cluster != nil
	if !usesStamps || time.Now().Before(db.stamps.resumeAt) {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, stampTimeout)
	defer cancel()
	err := db.renewStamp(ctx, upTo)
	db.stamps.checked = time.Now()
	switch {
	case err == nil:
		db.stamps.reported = false
	case errors.Is(err, sinks.ErrPermanent):
		db.pauseStamps(err)
	default:
		return fmt.Errorf("stamp: %w", err)
	}
	db.reachable = true
	return nil
}

func (db *databaseDriver) pauseStamps(why error) {
	db.stamps.resumeAt = time.Now().Add(stampPause)
	if !db.stamps.reported {
		db.w.log(slog.LevelWarn,
			fmt.Sprintf("cannot check whether the database has lost writes; delivery continues: %v", why))
	}
	db.stamps.reported = true
}

// renewStamp reads the database's stamp, and opens a gap if it is older than expected. It then stores a new stamp if
// one is due or the database has none.
func (db *databaseDriver) renewStamp(ctx context.Context, upTo uint64) error {
	s := &db.stamps
	cluster, _ := db.w.d.opts.Cluster()
	if s.expected.Cluster != cluster {
		s.expected = sinks.Stamp{Cluster: cluster}
	}

	found, err := db.sink.Stamper.Stamp(ctx, cluster, s.expected.Time)
	if err != nil {
		return err
	}
	found.Cluster = cluster
	s.newest = max(s.newest, s.expected.Time, found.Time)
	if found.Time < s.expected.Time {
		if err := db.rewind(ctx, found); err != nil {
			return err
		}
	}

	if !s.due && found.Time != 0 {
		return nil
	}

	// The time of a stamp is in µs, but always a whole millisecond, hence the 1000s. It is the latest of three times:
	// one millisecond after the newest stamp, so that stamps strictly increase even if a clock goes back; this node's
	// clock; and the log time of the rows that were written.
	s.newest = max(s.newest+1000, time.Now().UnixMilli()*1000, db.logTime/1000*1000)
	next := sinks.Stamp{Cluster: cluster, Time: s.newest, UpTo: upTo}
	if err := db.sink.Stamper.SetStamp(ctx, next); err != nil {
		return err
	}

	s.expected = next
	s.due = false

	// Replicate the stamp. A Deferred gap also rules out NoOverflow, because it can still turn into an Overflow gap.
	lacks := slices.ContainsFunc(db.w.outbox.Gaps(), func(g outbox.Gap) bool {
		return g.Sink == db.w.cursor && (g.Kind == outbox.Overflow || g.Kind == outbox.Deferred)
	})
	db.w.d.report(outbox.Report{Sink: db.w.cursor, Stamp: next, NoOverflow: !lacks})
	return nil
}

// rewind opens a gap for a database that has gone back to an older stamp, or has lost its stamp.
func (db *databaseDriver) rewind(ctx context.Context, found sinks.Stamp) error {
	if err := db.submit(ctx, fsm.GapStep{Found: found}); err != nil {
		return err
	}

	db.stopResending()
	db.w.prepared = notPrepared
	db.stamps.expected = found
	db.stamps.due = true

	if found.Time == 0 {
		db.w.withStatus(func(s *Status) { s.EmptiedAt = time.Now() })
	} else {
		db.w.log(slog.LevelWarn, fmt.Sprintf("the database has lost the writes since %s; see signalbox sinks. "+
			"If some of its tables or nodes were copied earlier, also run: signalbox sinks sync %s",
			timeText(found.Time), db.sink.Name()))
	}
	return nil
}

// report queues a stamp for replication with the next cursors.
func (d *Delivery) report(r outbox.Report) {
	d.mu.Lock()
	if r.Stamp.Time > d.reports[r.Sink].Stamp.Time {
		d.reports[r.Sink] = r
	}
	d.mu.Unlock()
	// Queue a cursor too, because flush proposes nothing for reports alone. A position of 0 advances nothing.
	d.ack(r.Sink, 0, nil)
}
