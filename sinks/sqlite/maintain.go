package sqlite

import (
	"context"
	"database/sql"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"signalbox/internal/condition"
)

const (
	// maintainRows is how many rows of each table one call of Maintain handles. It is more than a write adds, so that
	// maintenance keeps up with a backlog.
	maintainRows = 1 << 17
	// stepRows is the minimum that one transaction counts towards maintainRows.
	stepRows = 1 << 12

	maintainRetry = time.Minute

	// largeTableRows is the size from which compression is suggested.
	largeTableRows = 1_000_000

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

	large     sync.Map // the result of IsLarge, by table; read without Sink.mu
	largeRows int      // largeTableRows, except in tests
	checkedAt int64    // size of the file when findLargeTables last counted rows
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

// Maintain implements sinks.Maintainer. It compresses, decompresses and converts rows, and shrinks the file.
func (s *Sink) Maintain(ctx context.Context) (more bool) {
	for _, name := range s.tableNames() {
		done := 0
		for done < maintainRows {
			rows := s.attempt(ctx, name, func() (int, error) { return s.maintainTable(ctx, s.state.tables[name]) })
			if rows == 0 {
				break
			}
			done += max(rows, stepRows)
		}
		more = more || done >= maintainRows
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
		what = "compress or convert the rows of " + table
	}
	s.retryAt[table] = time.Now().Add(maintainRetry)
	s.notices.Store(table, fmt.Sprintf("results.db cannot %s, and retries every minute: %v", what, err))
	return 0
}

// maintainTable runs the next transaction that a table needs. It returns about how many rows that involved, or 0 if
// nothing is due.
func (s *Sink) maintainTable(ctx context.Context, t *table) (rows int, err error) {
	if t == nil { // The database was replaced in the meantime.
		return 0, nil
	}

	var step func(*sql.Tx) (int, error)
	if t.compresses() {
		from, to, due, err := s.compressionDue(t)
		if err != nil {
			return 0, err
		}
		if due {
			step = func(tx *sql.Tx) (int, error) { return s.compress(ctx, tx, t, from, to) }
		}
	} else if len(t.partitions) > 0 {
		step = func(tx *sql.Tx) (int, error) { return s.decompress(tx, t) }
	}
	if step == nil && t.converting {
		step = func(tx *sql.Tx) (int, error) { return t.convertNext(ctx, tx) }
	}
	if step == nil {
		return 0, nil
	}

	err = s.inTransaction(func(tx *sql.Tx) error {
		rows, err = step(tx)
		return err
	})
	return max(1, rows), err
}

// maintainFile looks for large tables and releases some free pages. It returns the number of pages released.
func (s *Sink) maintainFile() (int, error) {
	var pageSize, pages, free, autoVacuum int64
	for name, into := range map[string]*int64{
		"page_size": &pageSize, "page_count": &pages, "freelist_count": &free, "auto_vacuum": &autoVacuum} {
		if err := s.db.QueryRow("PRAGMA " + name).Scan(into); err != nil {
			return 0, err
		}
	}

	size := pages * pageSize
	// Count rows again only once the file has grown by an eighth.
	if size > s.checkedAt+s.checkedAt/8 {
		if err := s.findLargeTables(size); err != nil {
			return 0, err
		}
	}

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

// IsLarge implements sinks.Compressor.
func (s *Sink) IsLarge(table string) bool {
	large, _ := s.large.Load(strings.ToLower(storedName(table)))
	return large == true
}

// findLargeTables counts the plain rows of each table, unless too few rows have changed for any to be large.
func (s *Sink) findLargeTables(fileSize int64) error {
	var changes int64
	err := s.db.QueryRow("SELECT total_changes()").Scan(&changes)
	if err != nil || changes < s.state.smallUntil {
		return err
	}

	s.checkedAt = fileSize
	most := 0
	for name, t := range s.state.tables {
		rows := 0
		if t.compressAfter == 0 {
			query := "SELECT count(*) FROM (SELECT 1 FROM " + quote(t.name) + " LIMIT ?)"
			if err := s.db.QueryRow(query, s.largeRows+1).Scan(&rows); err != nil {
				return err
			}
		}
		s.large.Store(name, rows > s.largeRows)
		most = max(most, rows)
	}

	// The largest table needs at least this many further changes to become large.
	s.state.smallUntil = changes + int64(s.largeRows+1-most)
	return nil
}
