// Package diskroom keeps backups and copies from taking the disk space that the Raft log needs.
package diskroom

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"signalbox/core/output"
	"signalbox/internal/disk"
)

const maxLogReserve = 1 << 30

// ErrNoRoom is the error of Check.
var ErrNoRoom = errors.New("not enough disk space")

// LogReserve returns how many bytes backups and copies must leave free on a disk of the given size. A node stops when
// its Raft log cannot grow.
func LogReserve(size uint64) uint64 { return min(size/20, maxLogReserve) }

// Check returns ErrNoRoom unless the file at path can grow to size and still leave LogReserve free. If the free space
// cannot be determined, it returns nil.
func Check(path string, size int64) error {
	free, total, err := disk.Room(filepath.Dir(path))
	need := max(0, size-FileSize(path)) + int64(LogReserve(total))
	if err != nil || need <= int64(free) {
		return nil
	}
	return fmt.Errorf("%w in %s: the copy needs %s and %s are free. Free some space or enlarge the disk",
		ErrNoRoom, filepath.Dir(path), output.Bytes(need), output.Bytes(int64(free)))
}

// FileSize returns the size of a file, or 0 if it is missing.
func FileSize(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return info.Size()
}
