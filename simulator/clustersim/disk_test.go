package clustersim

import (
	"bytes"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// kill stops a node and puts its folder back to what it was while it ran, which undoes the graceful shutdown.
func (s *sim) kill(n *node) {
	var image map[string][]byte
	s.await("a consistent copy of "+n.dir, func() error {
		first, err := readFolder(n.dir)
		if err == nil {
			image, err = readFolder(n.dir)
		}
		if err == nil && !maps.EqualFunc(first, image, bytes.Equal) { // equal copies show one point in time
			err = errors.New("it changed while it was read")
		}
		return err
	})
	s.stop(n.process)
	s.must(os.RemoveAll(n.dir))
	for path, content := range image {
		s.must(os.MkdirAll(filepath.Dir(path), 0o700))
		s.must(os.WriteFile(path, content, 0o600))
	}
}

func readFolder(dir string) (map[string][]byte, error) {
	files := map[string][]byte{}
	return files, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			files[path], err = os.ReadFile(path)
		}
		return err
	})
}

// damageFile deletes, truncates or flips a bit in one of the files below dir whose name ends in suffix.
func (s *sim) damageFile(dir, suffix string) {
	which, where, how := s.rand.Float64(), s.rand.Float64(), s.rand.IntN(3)
	files, err := readFolder(dir)
	s.must(err)
	paths := slices.DeleteFunc(slices.Sorted(maps.Keys(files)), func(path string) bool {
		return !strings.HasSuffix(path, suffix) || len(files[path]) == 0
	})
	if len(paths) == 0 {
		s.t.Fatalf("%s has no *%s file to damage", dir, suffix)
	}
	path := paths[int(which*float64(len(paths)))]
	content, name := files[path], strings.TrimPrefix(path, s.dir+"/")
	at := int(where * float64(len(content)))
	switch how {
	case 0:
		s.note("delete %s", name)
		s.must(os.Remove(path))
	case 1:
		s.note("truncate %s to %d of %d bytes", name, at, len(content))
		s.must(os.Truncate(path, int64(at)))
	default:
		s.note("flip a bit of %s at %d of %d", name, at, len(content))
		content[at] ^= 4
		s.must(os.WriteFile(path, content, 0o600))
	}
}

// awaitCompacted waits until a node has a history file of the columnar format.
func (s *sim) awaitCompacted(n *node) {
	s.await("compaction in "+n.dir, func() error {
		files, err := readFolder(filepath.Join(n.dir, "history"))
		for path, content := range files { // unordered: any will do
			if strings.HasSuffix(path, ".history") && bytes.HasPrefix(content, []byte("SBXHIST\x02")) {
				return nil
			}
		}
		return errors.Join(err, errors.New("no file is columnar"))
	})
}
