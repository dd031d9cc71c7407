package sqlite

import (
	"context"
	"database/sql"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"signalbox/internal/condition"
)

const (
	// minStepShare gives the least that one transaction counts towards chunkSizes.step.
	minStepShare = 32

	maintainRetry = time.Minute

	// Free pages are returned to the file system once they exceed an eighth of the file. These constants bound that
	// threshold.
	minFreeBytes = 1 << 20
	maxFreeBytes = 256 << 20
	vacuumPages  = 2048 // per call of Maintain
)

// wholeFile takes the place of a table's name for maintenance of the file as a whole.
const wholeFile = ""

// maintenance is the state of the background work.
type maintenance struct {
	// retryAt has the time of the next attempt after a failure, by table. The key wholeFile stands for maintainFile.
	retryAt map[string]time.Time
	notices sync.Map // messages for those failures; read without Sink.mu
}

// Conditions implements condition.Source.
func (s *Sink) Conditions() []condition.Condition {
	var failures []string
	for _, text := range s.notices.Range {
		failures = append(failures, text.(string))
	}
	slices.Sort(failures)
	return append(condition.Each(condition.SinkAdvice, "", failures...), s.lossConditions()...)
}

// Maintain implements sinks.Maintainer. It merges deltas, migrates plain rows, keeps the plain copies, and shrinks the
// file. Each table gets more effort than a write adds, so that maintenance keeps up with a backlog.
func (s *Sink) Maintain(ctx context.Context) (more bool) {
	for _, name := range s.tableNames() {
		done := 0
		for overloaded := false; done < s.sizes.step || overloaded; {
			effort := s.attempt(ctx, name, func() (int, error) {
				t := s.state.tables[name]
				if t == nil { // The database was replaced in the meantime.
					return 0, nil
				}
				effort, err := s.maintainTable(ctx, t)
				overloaded = s.isOverloaded(t)
				return effort, err
			})
			if effort == 0 {
				break
			}
			done += max(effort, s.sizes.step/minStepShare)
		}
		more = more || done >= s.sizes.step
	}
	return s.attempt(ctx, wholeFile, s.maintainFile) > 0 || more
}

func (s *Sink) tableNames() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ready() != nil { // The next write reports the error.
		return nil
	}
	return slices.Sorted(maps.Keys(s.state.tables))
}

// attempt runs one step of maintenance under s.mu, and returns the amount of work that it did. Readers can start
// between steps. A failure becomes a notice, and postpones further attempts by maintainRetry.
func (s *Sink) attempt(ctx context.Context, table string, step func() (int, error)) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if ctx.Err() != nil || s.ready() != nil || time.Now().Before(s.retryAt[table]) {
		return 0
	}

	work, err := step()
	if err == nil || ctx.Err() != nil {
		s.notices.Delete(table)
		return work
	}

	what := "shrink the file"
	if table != wholeFile {
		what = "merge, migrate or copy the rows of " + table
	}
	s.retryAt[table] = time.Now().Add(maintainRetry)
	s.notices.Store(table, fmt.Sprintf("results.db cannot %s, and retries every minute: %v", what, err))
	return 0
}

// step is one transaction of the background work on a table. It returns about how many rows that involved.
type step func(*sql.Tx, *native) (int, error)

// maintainTable runs the next step that a table needs. It returns its effort, or 0 if nothing is due.
func (s *Sink) maintainTable(ctx context.Context, t *table) (effort int, err error) {
	next, err := s.nextStep(ctx, t)
	if err != nil || next == nil {
		return 0, err
	}

	err = s.inWriteTransaction(func(tx *sql.Tx, n *native) error {
		effort, err = next(tx, n)
		if err != nil {
			return err
		}
		return t.saveLayout(tx)
	})
	return max(1, effort), err
}

// nextStep returns the most urgent work on a table, or nil.
func (s *Sink) nextStep(ctx context.Context, t *table) (step, error) {
	if !t.columnar {
		return s.plainFormStep(ctx, t)
	}
	if t.copyFor > 0 && s.wantedCopy(t) == 0 {
		return func(tx *sql.Tx, _ *native) (int, error) { return 0, t.endCopy(tx) }, nil
	}
	if compaction := s.compactionStep(t); compaction != nil {
		return compaction, nil
	}
	if t.migrating {
		return func(tx *sql.Tx, _ *native) (int, error) { return s.migrate(ctx, tx, t) }, nil
	}
	return s.copyStep(ctx, t), nil
}

// maintainFile releases some free pages. It returns the number of pages released.
func (s *Sink) maintainFile() (int, error) {
	var pageSize, pages, free, autoVacuum int64
	for name, into := range map[string]*int64{
		"page_size": &pageSize, "page_count": &pages, "freelist_count": &free, "auto_vacuum": &autoVacuum} {
		if err := s.db.QueryRow("PRAGMA " + name).Scan(into); err != nil {
			return 0, err
		}
	}

	size := pages * pageSize
	allowedFree := min(max(size/8, minFreeBytes), maxFreeBytes) / pageSize
	excess := min(vacuumPages, free-allowedFree)
	if autoVacuum == 0 || excess <= 0 {
		return 0, nil
	}

	return int(excess), s.inTransaction(func(tx *sql.Tx) error {
		rows, err := tx.Query(fmt.Sprintf("PRAGMA incremental_vacuum(%d)", excess))
		if err != nil {
			return err
		}
		defer rows.Close()
		for rows.Next() { // each step releases one page
		}
		return rows.Err()
	})
}

// enableShrinking lets a new file release its free pages. It leaves an existing file alone, which would have to be
// rewritten.
func enableShrinking(db *sql.DB) error {
	objects := 0
	err := db.QueryRow(`SELECT count(*) FROM sqlite_schema`).Scan(&objects)
	if err == nil && objects == 0 {
		_, err = db.Exec(`PRAGMA auto_vacuum = incremental; VACUUM`)
	}
	return err
}
