// Package atomicfile replaces a file atomically. Readers see either the old or the new content, never a part, even
// after a crash or a power cut.
package atomicfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
)

// Unfinished is part of the name of a file that is being written. A process that is killed leaves such a file behind.
const Unfinished = ".partial"

// File is a temporary file in the same directory as the file that it will replace.
type File struct {
	*os.File
	path string
}

// Create starts a temporary file that Commit renames to path. Close without Commit removes it.
func Create(path string, mode fs.FileMode) (*File, error) {
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+Unfinished+"*")
	if err != nil {
		return nil, err
	}
	out := &File{File: f, path: path}
	if err := f.Chmod(mode); err != nil {
		return nil, errors.Join(err, out.Close())
	}
	return out, nil
}

// Commit syncs the file, renames it into place and syncs the directory.
func (f *File) Commit() error {
	err := errors.Join(f.Sync(), f.File.Close())
	if err == nil {
		err = os.Rename(f.Name(), f.path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return Sync(filepath.Dir(f.path))
}

// Close removes a file that was not committed. After Commit it does nothing.
func (f *File) Close() error {
	if err := f.File.Close(); errors.Is(err, os.ErrClosed) {
		return nil
	}
	return os.Remove(f.Name())
}

// Write creates or replaces a file atomically.
func Write(path string, text []byte, mode fs.FileMode) error {
	f, err := Create(path, mode)
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := f.Write(text); err != nil {
		return err
	}
	return f.Commit()
}

// MkdirAll creates a directory and its missing parents, and syncs the parent of each so that the new names are durable.
func MkdirAll(path string, mode fs.FileMode) error {
	if _, err := os.Stat(path); err == nil {
		return os.MkdirAll(path, mode) // fails if path is not a directory
	}

	above := filepath.Dir(path)
	if above != path {
		if err := MkdirAll(above, mode); err != nil {
			return err
		}
	}

	if err := os.Mkdir(path, mode); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return Sync(above)
}

// Sync makes the content of a file, or the names in a directory, durable. It does nothing on Windows, which cannot sync
// a directory.
func Sync(path string) error {
	if runtime.GOOS == "windows" {
		return nil
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
