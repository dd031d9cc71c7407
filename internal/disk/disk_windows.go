package disk

import (
	"errors"
	"io/fs"
	"os"

	"golang.org/x/sys/windows"
)

// Room returns how many bytes this user may still write to the file system of a directory, and its total size.
func Room(dir string) (free, size uint64, err error) {
	path, err := windows.UTF16PtrFromString(dir)
	if err == nil {
		err = windows.GetDiskFreeSpaceEx(path, &free, &size, nil)
	}
	return free, size, err
}

// Taken returns how many bytes a file occupies on disk. On Windows it uses the file's length.
func Taken(info fs.FileInfo) uint64 { return uint64(info.Size()) }

// Number returns 0, because device numbers are not available on Windows.
func Number(fs.FileInfo) uint64 { return 0 }

// Owner returns false, because files have no numeric user and group on Windows.
func Owner(fs.FileInfo) (uid, gid int, ok bool) { return 0, 0, false }

// Lock locks a file exclusively until it is closed or the process ends. It returns ErrInUse instead of waiting.
func Lock(f *os.File) error {
	// Lock one byte far beyond the content, so that other processes can still read who holds the lock.
	behind := &windows.Overlapped{OffsetHigh: 1}
	err := windows.LockFileEx(windows.Handle(f.Fd()), windows.LOCKFILE_EXCLUSIVE_LOCK|windows.LOCKFILE_FAIL_IMMEDIATELY, 0, 1, 0, behind)
	if errors.Is(err, windows.ERROR_LOCK_VIOLATION) {
		return ErrInUse
	}
	return err
}
