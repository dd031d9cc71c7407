package sqlite

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"signalbox/internal/atomicfile"
)

// copySyncBytes is how much of a copy is written between two syncs. More would delay the Raft log's own fsync, and
// therefore alerts.
const copySyncBytes = 8 << 20

// CopyTo checks a Snapshot, writes it to a new file and returns its cursor.
func (s *Sink) CopyTo(ctx context.Context, path string, at func() error) (upTo uint64, err error) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()

	from, err := s.Snapshot(ctx, at)
	if err != nil {
		return 0, err
	}
	defer from.Close()
	if err := from.Check(); err != nil {
		return 0, err
	}

	for left := from.Size(); left > 0; left -= copySyncBytes {
		_, err := io.CopyN(f, from, min(left, copySyncBytes))
		if err := errors.Join(err, f.Sync()); err != nil {
			return 0, fmt.Errorf("sqlite: copy %s to %s: %w", s.opt.Path, path, err)
		}
	}
	return from.Cursor(), nil
}

// Install replaces the database by a copy that CopyTo made, on this node or another. It checks the copy first, and
// changes nothing if the copy is damaged or older than the database. The file at path is moved.
func (s *Sink) Install(ctx context.Context, path string) (upTo uint64, err error) {
	// The check takes minutes for a large file, so it runs without the lock.
	upTo, err = inspect(ctx, path)
	if err != nil {
		return 0, fmt.Errorf("sqlite: the copy %s is not usable: %w", path, err)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.ready(); err != nil {
		return 0, err
	}
	if upTo < s.state.upTo {
		return s.state.upTo, fmt.Errorf("sqlite: the copy %s ends at index %d, the database here at %d: keeping it",
			path, upTo, s.state.upTo)
	}

	next := s.opt.Path + "-copy"
	if err := move(path, next); err != nil {
		return 0, fmt.Errorf("sqlite: bring the copy to the folder of the database: %w", err)
	}
	return upTo, s.replace(next)
}

// move renames a file, or copies it where the new name is on another file system.
func move(from, to string) error {
	if os.Rename(from, to) == nil {
		return nil
	}

	src, err := os.Open(from)
	if err != nil {
		return err
	}
	defer src.Close()

	dst, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}

	_, err = io.Copy(dst, src)
	if err == nil {
		err = dst.Sync()
	}
	if err = errors.Join(err, dst.Close()); err != nil {
		return errors.Join(err, os.Remove(to))
	}
	return os.Remove(from)
}

// replace swaps the database file for the one at path, and reopens it. It first folds the write-ahead log into the old
// file and removes the log, because SQLite must never apply that log to the new file.
func (s *Sink) replace(path string) error {
	if _, err := s.db.Exec("PRAGMA wal_checkpoint(TRUNCATE)"); err != nil {
		return fmt.Errorf("sqlite: checkpoint before the copy is installed: %w", err)
	}

	err := s.disconnect()
	for _, suffix := range []string{"-wal", "-shm"} {
		if rm := os.Remove(s.opt.Path + suffix); rm != nil && !errors.Is(rm, os.ErrNotExist) {
			err = errors.Join(err, rm)
		}
	}

	if err == nil {
		err = os.Rename(path, s.opt.Path)
	}
	if err == nil {
		err = atomicfile.Sync(filepath.Dir(s.opt.Path))
	}

	// Reconnect even after a failure, to whichever file is in place.
	s.connect()
	s.state = nil
	return errors.Join(err, s.ready())
}

// inspect checks a database file and returns its cursor.
func inspect(ctx context.Context, path string) (upTo uint64, err error) {
	if _, err := os.Stat(path); err != nil {
		return 0, err
	}

	db := connect(path, time.Second)
	defer func() { err = errors.Join(err, db.Close()) }()
	if err := checkWhole(ctx, db); err != nil {
		return 0, err
	}

	// The table is empty before the first result.
	err = db.QueryRowContext(ctx, "SELECT coalesce(max(up_to), 0) FROM _signalbox_cursor").Scan(&upTo)
	return upTo, err
}
