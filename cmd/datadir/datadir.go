// Package datadir keeps two processes out of one data directory. The second process fails at once and learns which
// process has the directory. A lock never outlives its process. The package does not know what the directory contains.
package datadir

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"signalbox/internal/disk"
	"signalbox/internal/errcode"
)

// fileName is the lock file. Its first line is the directory's owner, and its second line the process ID.
const fileName = "owner.lock"

// maxOwnerBytes limits how much of the lock file is read, because another program may have written it.
const maxOwnerBytes = 4096

// ErrInUse is wrapped by the error for a folder that another process uses.
var ErrInUse = errcode.Errorf(errcode.Conflict, "in use by another process")

// Is reports whether dir is a data directory: one that a process has locked, now or earlier.
func Is(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, fileName))
	return err == nil
}

// Lock creates dir if needed, and locks it until release is called or the process ends.
//
// A directory belongs to the owner that used it first, such as "core node core1", because the stored data has that
// identity. Lock refuses any other owner. With the owner "", it takes any directory and leaves it to the next owner.
func Lock(dir, owner string) (release func(), err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("data_dir %s: %w; %s", dir, err, advice(dir, err))
	}
	f, err := os.OpenFile(filepath.Join(dir, fileName), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("data_dir %s: %w; %s", dir, err, advice(dir, err))
	}
	defer func() {
		if err != nil {
			f.Close()
		}
	}()

	// Read the owner before locking, so that a failed lock can name it.
	text, err := io.ReadAll(io.LimitReader(f, maxOwnerBytes))
	if err != nil {
		return nil, fmt.Errorf("data_dir %s: %w", dir, err)
	}
	was, process, _ := strings.Cut(string(bytes.TrimRight(text, "\n")), "\n")
	if err := disk.Lock(f); err != nil {
		if errors.Is(err, disk.ErrInUse) {
			return nil, fmt.Errorf("data_dir %s is %w (%s, %s); stop it, or set another data_dir", dir, ErrInUse, was, process)
		}
		return nil, fmt.Errorf("data_dir %s: lock: %w", dir, err)
	}

	if owner != "" && was != "" && was != owner {
		return nil, errcode.Errorf(errcode.Conflict,
			"data_dir %s belongs to %s, this is %s; set another data_dir, or the name it had", dir, was, owner)
	}

	if err := write(f, fmt.Sprintf("%s\npid %d\n", owner, os.Getpid())); err != nil {
		return nil, fmt.Errorf("data_dir %s: %w", dir, err)
	}
	return func() { f.Close() }, nil // closing unlocks
}

// advice returns the remedy for a directory that cannot be written.
func advice(dir string, err error) string {
	switch {
	case errors.Is(err, syscall.EROFS):
		return "its file system is mounted read-only. " +
			"After a fault of the disk Linux does that by itself: see dmesg, then mount it for writing again"
	case errors.Is(err, syscall.ENOSPC):
		return "make room there"
	case errors.Is(err, fs.ErrPermission):
		return fmt.Sprintf("give it to the user who runs this program (chown -R %d %s), or choose another folder", os.Getuid(), dir)
	}
	return "choose a folder that can be made and written"
}

func write(f *os.File, text string) error {
	if err := f.Truncate(0); err != nil {
		return err
	}
	if _, err := f.WriteAt([]byte(text), 0); err != nil {
		return err
	}
	return f.Sync()
}
