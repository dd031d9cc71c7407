// Package mirror stores a small value on disk in two files, each with a checksum and a write counter. Reading returns
// the newest intact copy, so the value survives damage to one file, its loss, or a crash during a write.
package mirror

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"

	"signalbox/internal/atomicfile"
)

// ErrDamaged means that at least one of the files exists, but neither is intact.
var ErrDamaged = errors.New("neither file is whole")

// headerBytes is the size of the header before the text: its length (4 bytes), a checksum (4) and the write counter
// (8). The checksum covers the counter and the text.
const headerBytes = 4 + 4 + 8

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Read returns the newest intact text. The error wraps fs.ErrNotExist if neither file exists, and ErrDamaged if neither
// is intact.
func Read(path string) ([]byte, error) {
	text, _, err := read(path)
	return text, err
}

func names(path string) [2]string { return [2]string{path, path + ".copy"} }

// read is Read, but also returns the write counter of the text.
func read(path string) (text []byte, written uint64, err error) {
	missing := 0
	for _, name := range names(path) {
		b, err := os.ReadFile(name)
		if errors.Is(err, fs.ErrNotExist) {
			missing++
		} else if err != nil && !errors.Is(err, syscall.EIO) { // an unreadable sector counts as damage
			return nil, 0, err
		}

		// Skip a file that is shorter than its header says. It may be longer, because Write never truncates it.
		if len(b) < headerBytes || uint64(len(b)-headerBytes) < uint64(binary.LittleEndian.Uint32(b)) {
			continue
		}
		b = b[:headerBytes+binary.LittleEndian.Uint32(b)]

		checksum := binary.LittleEndian.Uint32(b[4:])
		counter := binary.LittleEndian.Uint64(b[8:])
		if counter > written && checksum == crc32.Checksum(b[8:], castagnoli) {
			text = b[headerBytes:]
			written = counter
		}
	}

	switch {
	case written > 0:
		return text, written, nil
	case missing == 2:
		return nil, 0, fmt.Errorf("%s: %w", path, fs.ErrNotExist)
	}
	return nil, 0, fmt.Errorf("%s: %w", path, ErrDamaged)
}

// File is a pair of mirrored files that is open for writing.
type File struct {
	mu      sync.Mutex
	files   [2]*os.File
	written uint64 // the write counter of the newest text
}

// Open opens the two files, and creates them if needed. Their content stays valid until the first Write.
func Open(path string) (f *File, err error) {
	f = &File{}
	if _, f.written, err = read(path); err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, ErrDamaged) {
		return nil, err
	}

	for i, name := range names(path) {
		if f.files[i], err = os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600); err != nil {
			return nil, errors.Join(err, f.Close())
		}
	}
	if err := atomicfile.Sync(filepath.Dir(path)); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// sector is how many bytes a disk writes atomically.
const sector = 512

// Write replaces the text in both files, one after the other.
//
// Without sync, the text survives the end of the process, but a power cut may leave an older one. The text must then
// fit into a sector. With sync, the first file is always synced, and the second only if the write is larger than a
// sector.
func (f *File) Write(text []byte, sync bool) error {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.written++
	b := make([]byte, headerBytes, headerBytes+len(text))
	binary.LittleEndian.PutUint32(b, uint32(len(text)))
	binary.LittleEndian.PutUint64(b[8:], f.written)
	b = append(b, text...)
	binary.LittleEndian.PutUint32(b[4:], crc32.Checksum(b[8:], castagnoli))

	for _, to := range f.files {
		if _, err := to.WriteAt(b, 0); err != nil {
			return err
		}
		if sync && (to == f.files[0] || len(b) > sector) {
			if err := to.Sync(); err != nil {
				return err
			}
		}
	}
	return nil
}

// Close closes the files.
func (f *File) Close() (err error) {
	for _, to := range f.files {
		if to != nil {
			err = errors.Join(err, to.Close())
		}
	}
	return err
}

// Write opens the files, writes and syncs a text, and closes them.
func Write(path string, text []byte) error {
	f, err := Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Write(text, true), f.Close())
}
