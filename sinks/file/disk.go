package file

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"

	"signalbox/internal/atomicfile"
	"signalbox/sinks"
)

// appendPart writes text to a part file at offset at, and syncs it. It first discards any bytes from that offset on,
// which are left from a write that was not committed.
func appendPart(path string, at int64, text []byte) error {
	dir := filepath.Dir(path)
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o640)
	if err != nil {
		return err
	}

	err = f.Truncate(at)
	if err == nil {
		_, err = f.WriteAt(text, at)
	}
	if err == nil {
		err = f.Sync()
	}
	err = errors.Join(err, f.Close())
	if err != nil || at > 0 {
		return err
	}

	// The file is new, and its folder may be new too, so sync both directory entries.
	return errors.Join(atomicfile.Sync(dir), atomicfile.Sync(filepath.Dir(dir)))
}

// truncate cuts a file to the committed length.
func truncate(path string, size int64) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return errors.Join(f.Truncate(size), f.Sync(), f.Close())
}

// blame attributes an error to the table whose folder was written, unless it concerns the whole disk.
func blame(table string, err error) error {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EROFS) {
		return err
	}
	return sinks.InTable(table, err)
}
