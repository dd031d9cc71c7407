package sqlite

import (
	"context"
	"database/sql"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	sqlite3 "modernc.org/sqlite/lib"

	"signalbox/internal/atomicfile"
	"signalbox/sinks"
)

// A database that is set aside gets asideName and the time appended to its name. Only the newest maxAside such files
// are kept, because each is as large as the database was.
const (
	asideName = ".damaged-"
	maxAside  = 2
)

// open checks the file and connects to it. This is the only place that opens the file directly, and it does so before
// SQLite does: when a process closes any descriptor of a file, it loses its POSIX locks on that file. The next program
// to read the database would then believe that it is alone, and remove the write-ahead log that is in use.
func (s *Sink) open() (err error) {
	s.truncated, err = checkFile(s.opt.Path)
	s.connect()
	s.state = nil
	return err
}

// checkFile creates the database file if necessary, and checks that it is writable. A new database would not fix any of
// its errors. It also reports whether the file is shorter than its header says.
func checkFile(path string) (truncated bool, err error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return false, fmt.Errorf("sqlite: %s is no file (%s): move it away, or name another file in sqlite.path", path, info.Mode())
	}

	// Create the file here, because SQLite would make a new one readable by everybody.
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if errors.Is(err, fs.ErrPermission) {
		return false, fmt.Errorf(
			"sqlite: user %d, who runs this program, may not read and write the database: "+
				"give the file and its folder to that user, or name another file in sqlite.path: %w",
			os.Getuid(), err)
	}
	if err != nil {
		return false, fmt.Errorf("sqlite: the database: %w", err)
	}

	// If the header cannot be read, the file is new, or SQLite will report what is wrong.
	const pageSizeOffset, pageCountOffset = 16, 28
	head := make([]byte, 32)
	if _, err := f.ReadAt(head, 0); err == nil {
		pageSize := int64(binary.BigEndian.Uint16(head[pageSizeOffset:]))
		pageCount := int64(binary.BigEndian.Uint32(head[pageCountOffset:]))
		info, err := f.Stat()
		truncated = err == nil && pageSize*pageCount > info.Size()
	}
	return truncated, f.Close()
}

// errForeignDatabase refuses the database of another program. It does not count as damage, so that a wrong path in the
// configuration never causes somebody else's data to be renamed.
var errForeignDatabase = errors.New("it is the database of another program: move it away, or name another file in sqlite.path")

// checkOwner refuses a database that has tables, but not the cursor table of Signalbox.
func checkOwner(db *sql.DB) error {
	var tables, ours int
	err := db.QueryRow(
		`SELECT count(*), count(*) FILTER (WHERE name = '_signalbox_cursor') FROM sqlite_schema WHERE type = 'table'`,
	).Scan(&tables, &ours)
	if err == nil && tables > 0 && ours == 0 {
		return errForeignDatabase
	}
	return err
}

// errDamaged marks damage that the sink's own checks have found, as opposed to an error code of SQLite.
var errDamaged = errors.New("the database is damaged")

// rowQuerier is a database or a transaction.
type rowQuerier interface {
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
	Query(query string, args ...any) (*sql.Rows, error)
}

// checkWhole checks the whole database, including the checksums of compressed rows. A file that is too short needs this
// check: its end may be lost, which SQLite does not notice while the write-ahead log has the newest pages. After a
// power cut, such a file may also be intact.
func checkWhole(ctx context.Context, db rowQuerier) error {
	verdict := ""
	if err := db.QueryRowContext(ctx, "PRAGMA quick_check(1)").Scan(&verdict); err != nil {
		return err
	}
	if verdict != "ok" {
		return fmt.Errorf("%w: %s", errDamaged, verdict)
	}
	return checkChunks(ctx, db)
}

// codedError is an error of the driver, or a nativeError.
type codedError interface {
	error
	Code() int
}

// isDamage reports whether an error will persist for as long as the file is used.
func isDamage(err error) bool {
	var e codedError
	// These codes indicate a bad sector.
	if errors.As(err, &e) && slices.Contains([]int{sqlite3.SQLITE_IOERR_READ, sqlite3.SQLITE_IOERR_CORRUPTFS}, e.Code()) {
		return true
	}
	return errors.Is(err, errDamaged) || hasCode(err, sqlite3.SQLITE_CORRUPT, sqlite3.SQLITE_NOTADB)
}

// hasCode reports whether err has one of the primary result codes, which are the low byte of SQLite's extended codes.
func hasCode(err error, codes ...int) bool {
	var e codedError
	return errors.As(err, &e) && slices.Contains(codes, e.Code()&0xff)
}

// handleDamage handles an error that indicates damage, and returns any other error unchanged. It starts a new database
// and wraps sinks.ErrRenewed. If only some chunks are damaged, it may drop those instead, and the caller can try again.
// The caller holds s.mu.
func (s *Sink) handleDamage(err error) error {
	if ids, drops := s.shouldDropChunks(err); drops {
		return errors.Join(err, s.dropChunks(ids))
	}
	if !isDamage(err) {
		return err
	}
	if failed := s.renew("the database was damaged (" + err.Error() + ")"); failed != nil {
		return failed
	}
	return fmt.Errorf("%w: %w", sinks.ErrRenewed, err)
}

// handleReadDamage is handleDamage for a reader that does not hold s.mu. The argument writer is the value of s.db when
// the read began. If s.db has changed, the file was replaced in the meantime, and the error no longer applies to it.
func (s *Sink) handleReadDamage(writer *sql.DB, err error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || s.db != writer {
		return err
	}
	return s.handleDamage(err)
}

// load reads s.state from the database. After a renewal, it also stores the explanation of what is missing.
func (s *Sink) load() error {
	var st *state
	var err error

	if s.truncated {
		if err = checkWhole(context.Background(), s.db); errors.Is(err, errChecksum) {
			err = nil // Damaged chunks are handled when they are read.
		}
	}

	if err == nil {
		st, err = load(s.db)
	}
	if err == nil {
		err = s.loadLosses()
	}
	if err == nil && s.missing != "" {
		st.missing = s.missing
		_, err = s.db.Exec(`INSERT INTO _signalbox_missing (what) VALUES (?)`, s.missing)
	}
	if err == nil {
		err = s.beginCompleteness(st)
	}

	if err != nil {
		return fmt.Errorf("sqlite: read %s: %w", s.opt.Path, err)
	}

	s.state = st
	s.missing = ""
	s.truncated = false
	return nil
}

// Renew sets the database aside and starts an empty one.
func (s *Sink) Renew(why string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return errClosed
	}
	return s.renew(why)
}

// SetCluster starts a new database if this one has the results of another cluster, whose cursor means nothing in our
// log. The cluster that ours continues, which is given as was, does not count as another cluster.
func (s *Sink) SetCluster(number, was string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ready() != nil {
		return // The next call reports the error, and the cluster is checked at the next start.
	}

	var have string
	err := s.db.QueryRow(`SELECT number FROM _signalbox_cluster`).Scan(&have)
	if err == nil && have != number && (was == "" || have != was) {
		err = s.renew(fmt.Sprintf("the database was that of cluster %s (this is %s)", have, number))
	}

	if err == nil || errors.Is(err, sql.ErrNoRows) {
		// If this fails, the next start writes the number.
		_, _ = s.db.Exec(`INSERT OR REPLACE INTO _signalbox_cluster (id, number) VALUES (1, ?)`, number)
	}
}

// Missing describes since when and why older results are missing, and which file has them. It returns "" if nothing is
// known to be missing.
func (s *Sink) Missing() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state == nil {
		return ""
	}
	return s.state.missing
}

// renew implements Renew. The caller holds s.mu.
func (s *Sink) renew(why string) error {
	_ = s.disconnect() // An error does not matter, because nothing more is written to this file.
	now := time.Now().UTC()
	aside := s.opt.Path + asideName + now.Format("20060102T150405.000Z")
	if err := setFileAside(s.opt.Path, aside); err != nil {
		s.connect()
		s.state = nil
		return fmt.Errorf("sqlite: %s; it cannot be set aside: %w", why, err)
	}

	s.renewed = true
	s.prunedAt = 0
	s.pruneLimit = s.opt.PruneRows
	s.missing = fmt.Sprintf("%s and begun anew at %s; older results are in %s", why, now.Format(time.RFC3339), aside)
	if err := s.open(); err != nil {
		return err
	}
	return s.load()
}

// setFileAside renames a database and its write-ahead log, and removes the oldest of those that were set aside before.
func setFileAside(path, aside string) error {
	// Move the log first, because SQLite must never apply it to a new database.
	for _, suffix := range []string{"-wal", ""} {
		if err := os.Rename(path+suffix, aside+suffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if err := os.Remove(path + "-shm"); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	for _, old := range surplusAsideFiles(path) {
		_ = os.Remove(old + "-wal") // most have none
		if err := os.Remove(old); err != nil {
			return err
		}
	}
	return atomicfile.Sync(filepath.Dir(path))
}

// surplusAsideFiles returns the paths of the databases that were set aside, except the newest maxAside.
func surplusAsideFiles(path string) (out []string) {
	// The entries are sorted by name, and therefore by time. An error is unlikely, since a rename has just succeeded
	// there.
	entries, _ := os.ReadDir(filepath.Dir(path))
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), filepath.Base(path)+asideName) && strings.HasSuffix(e.Name(), "Z") {
			out = append(out, filepath.Join(filepath.Dir(path), e.Name()))
		}
	}
	return out[:max(0, len(out)-maxAside)]
}
