package certs

import (
	"errors"
	"os"
	"path/filepath"

	"signalbox/internal/atomicfile"
)

// roomBytes is the space reserved per file. A certificate with its key takes about 2,000 bytes.
const roomBytes = 8 << 10

// Room is disk space that is reserved for files whose content is not known yet.
type Room []*atomicfile.File

// Reserve creates the named files as Create does, and allocates their space. Call it before a step that cannot be
// repeated, to make sure that its result can be stored.
func Reserve(dir string, names ...string) (Room, error) {
	var r Room
	for _, name := range names {
		f, err := create(dir, name)
		if err == nil {
			r = append(r, f)
			_, err = f.Write(make([]byte, roomBytes))
			err = errors.Join(err, f.Sync())
		}
		if err != nil {
			r.Close()
			return nil, err
		}
	}
	return r, nil
}

// Write fills and commits the files. The texts are in the order of the names that were given to Reserve.
func (r Room) Write(texts ...[]byte) error {
	for i, text := range texts {
		_, err := r[i].WriteAt(text, 0)
		if err == nil {
			err = r[i].Truncate(int64(len(text)))
		}
		if err == nil {
			err = r[i].Commit()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Close discards the files that were not written, and removes the folder if it is empty.
func (r Room) Close() {
	for _, f := range r {
		_ = f.Close() // An uncommitted file is never read.
	}
	if len(r) > 0 {
		_ = os.Remove(filepath.Dir(r[0].Name())) // This fails if the folder has files.
	}
}
