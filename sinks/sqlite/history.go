package sqlite

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/internal/errcode"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// History reads the stored rows of a table, concurrently with writes. Values that SQLite stores as text are returned as
// text, except for timestamps if p is Lean.
func (s *Sink) History(p engine.Past) error { return s.read(p, (*scan).run) }

// StoredRows implements sinks.RowStore.
func (s *Sink) StoredRows(p engine.Past, after uint64) error {
	return s.read(p, func(scan *scan, ctx context.Context) error {
		scan.addStoredColumns(after)
		return scan.run(ctx)
	})
}

// addStoredColumns adds the extra columns of sinks.RowStore to the scan, and limits it to rows written after a log
// index.
func (s *scan) addStoredColumns(after uint64) {
	for _, name := range [sinks.StoredColumns]string{row.Revision, row.Complete, row.Expected, row.Index} {
		at := s.edited.position(name)
		s.wanted[at] = true
		s.extra = append(s.extra, at)
	}
	s.filters = append(s.filters, between(s.edited.position(row.Index), column.BigInt, int64(after)+1, math.MaxInt64))
}

// read sets up a scan on a separate connection, so that it does not block writes, and passes the scan to run.
func (s *Sink) read(p engine.Past, run func(*scan, context.Context) error) error {
	s.mu.Lock()
	writer := s.db
	s.mu.Unlock()

	tx, t, err := s.beginRead(p.Table)
	if err != nil || t == nil { // Without a table, nothing was written yet.
		return err
	}
	defer func() { _ = tx.Rollback() }()

	if p.Version != 0 && p.Version < t.edit {
		return errcode.Errorf(errcode.Unavailable, "the columns of %s have just changed: run the query again", p.Table)
	}
	scan, ok := newScan(p, s.chunksOf(tx, t))
	if !ok {
		return nil
	}

	ctx, stop := interruptible(p.Interrupt)
	defer stop(nil)
	if err := run(scan, ctx); errors.Is(err, errChecksum) {
		_ = tx.Rollback()
		return errcode.Errorf(errcode.Unavailable, "sqlite: %s: %w; see signalbox status, and try again",
			p.Table, s.handleReadDamage(writer, err))
	} else if err != nil && !errors.Is(err, errEnough) {
		return cmp.Or(scan.interrupted, context.Cause(ctx), fmt.Errorf("sqlite: history of %s: %w", p.Table, err))
	}
	return nil
}

// beginRead returns a read transaction, and a copy of the table's description that matches it. Both are nil if the
// table does not exist.
func (s *Sink) beginRead(name string) (*sql.Tx, *table, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.ready(); err != nil {
		return nil, nil, err
	}

	t := s.state.tables[strings.ToLower(storedName(name))]
	if t == nil {
		return nil, nil, nil
	}

	tx, err := s.readers.BeginTx(context.Background(), &sql.TxOptions{ReadOnly: true})
	if err != nil {
		return nil, nil, err
	}
	// SQLite takes the snapshot at the first read, which must happen while s.mu is held.
	if err := tx.QueryRow("SELECT count(*) FROM _signalbox_cursor").Scan(new(int)); err != nil {
		return nil, nil, errors.Join(err, tx.Rollback())
	}

	described := *t
	described.partitions = slices.Clone(t.partitions)
	described.columns = slices.Clone(t.columns)
	described.deltas = slices.Clone(t.deltas)
	return tx, &described, nil
}

// interruptible returns a context that is cancelled when interrupt returns an error. It polls interrupt, because a
// filtered scan may find no row for a long time.
func interruptible(interrupt func() error) (context.Context, context.CancelCauseFunc) {
	const every = 100 * time.Millisecond
	ctx, stop := context.WithCancelCause(context.Background())
	go func() {
		for interrupt != nil && ctx.Err() == nil {
			select {
			case <-ctx.Done():
			case <-time.After(every):
				if err := interrupt(); err != nil {
					stop(err)
				}
			}
		}
	}()
	return ctx, stop
}
