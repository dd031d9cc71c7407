package reduce

import (
	"bytes"
	"io/fs"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"

	"signalbox/edge/spool"
)

// disk has two directories, for the spool and the reducer. After fuse more syncs it takes the image that a power cut
// would leave. The program runs on, but nothing that it does afterwards counts.
type disk struct {
	mu    sync.Mutex
	rand  *rand.Rand
	dirs  [2]*dir
	fuse  int
	image *disk
}

type dir struct {
	*disk
	names, durable map[string]*file
}

type file struct {
	*disk
	data, synced []byte
}

func newDisk(seed uint64) *disk {
	d := &disk{rand: rand.New(rand.NewPCG(seed, 1))}
	for i := range d.dirs {
		d.dirs[i] = &dir{d, map[string]*file{}, map[string]*file{}}
	}
	return d
}

func (d *disk) locked(do func()) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	do()
	return nil
}

func (d *disk) isCut() (cut bool) {
	_ = d.locked(func() { cut = d.image != nil })
	return cut
}

// cut keeps a random part of what is not synced.
func (d *disk) cut() {
	if d.image != nil {
		return
	}
	d.image = newDisk(d.rand.Uint64())
	for i, from := range d.dirs {
		to := d.image.dirs[i]
		for _, name := range slices.Sorted(maps.Keys(from.durable)) {
			f := from.durable[name]
			tail := f.data[min(len(f.data), len(f.synced)):]
			data := slices.Concat(f.synced, tail[:len(tail)*d.rand.IntN(3)/2])
			to.names[name] = &file{d.image, data, bytes.Clone(data)}
		}
		to.durable = maps.Clone(to.names)
	}
}

func (d *disk) sync(do func()) error {
	return d.locked(func() {
		if d.fuse--; d.fuse == 0 {
			d.cut()
		}
		do()
	})
}

func (d *dir) Create(name string) (spool.File, error) {
	f := &file{disk: d.disk}
	return f, d.locked(func() { d.names[name] = f })
}

func (d *dir) Open(name string) (spool.File, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if f := d.names[name]; f != nil {
		return f, nil
	}
	return nil, fs.ErrNotExist
}

func (d *dir) List() (names []string, err error) {
	err = d.locked(func() { names = slices.Sorted(maps.Keys(d.names)) })
	return names, err
}

func (d *dir) Rename(from, to string) error {
	return d.locked(func() {
		d.names[to] = d.names[from]
		delete(d.names, from)
	})
}

func (d *dir) Remove(name string) error { return d.locked(func() { delete(d.names, name) }) }
func (d *dir) SyncDir() error           { return d.sync(func() { d.durable = maps.Clone(d.names) }) }

func (f *file) ReadAt(b []byte, at int64) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return bytes.NewReader(f.data).ReadAt(b, at)
}

func (f *file) WriteAt(b []byte, at int64) (int, error) {
	return len(b), f.locked(func() { f.data = append(f.data[:at], b...) })
}

func (f *file) Size() (size int64, err error) {
	err = f.locked(func() { size = int64(len(f.data)) })
	return size, err
}

func (f *file) Truncate(size int64) error { return f.locked(func() { f.data = f.data[:size:size] }) }
func (f *file) Sync() error               { return f.sync(func() { f.synced = f.data }) }
func (f *file) Close() error              { return nil }
