package up

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"

	"signalbox/core/catalog"
	"signalbox/internal/atomicfile"
)

// appliedFile stores applied.sums in the node's data directory.
const appliedFile = "applied.json"

// applied remembers a checksum of each file as it was last applied, so that only edited files are applied again. A
// change that someone else has applied in the meantime then survives a restart of this machine, and an edit of another
// file.
type applied struct {
	path  string
	sums  map[string]string // SHA-256 in hex, by file path
	known bool              // files have been applied before, in this run or an earlier one
}

func (a *applied) read(path string) error {
	a.path = path
	a.sums = map[string]string{}

	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = json.Unmarshal(text, &a.sums)
	}
	a.known = err == nil
	return err
}

// edited returns the files that have changed since they were last applied. An unreadable file counts as edited, so that
// applying it reports the error.
func (a *applied) edited(files []catalog.File) (out []catalog.File) {
	for _, f := range files {
		if sum, err := sumOf(f); err != nil || a.sums[f.Path] != sum {
			out = append(out, f)
		}
	}
	return out
}

// note records files as applied.
func (a *applied) note(files []catalog.File) error {
	next := maps.Clone(a.sums)
	for _, f := range files {
		sum, err := sumOf(f)
		if err != nil {
			return err
		}
		next[f.Path] = sum
	}

	a.known = true
	return a.write(next)
}

// deleted lists the applied files that are missing from files. A renamed file does not count, because its checksum is
// still there.
func (a *applied) deleted(files []catalog.File) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(a.sums)), func(path string) bool {
		return slices.ContainsFunc(files, func(f catalog.File) bool { return a.sums[f.Path] == a.sums[path] })
	})
}

// keepOnly forgets all files that are not in files, so that one that comes back counts as new.
func (a *applied) keepOnly(files []catalog.File) error {
	next := maps.Clone(a.sums)
	maps.DeleteFunc(next, func(path, _ string) bool { return !slices.Contains(paths(files), path) })
	return a.write(next)
}

func (a *applied) write(next map[string]string) error {
	if maps.Equal(next, a.sums) {
		return nil
	}
	a.sums = next
	text, err := json.MarshalIndent(next, "", "  ")
	if err != nil {
		return err
	}
	return atomicfile.Write(a.path, text, 0o600)
}

func sumOf(f catalog.File) (string, error) {
	r, err := f.Open()
	if err != nil {
		return "", err
	}
	defer r.Close()
	h := sha256.New()
	_, err = io.Copy(h, r)
	return hex.EncodeToString(h.Sum(nil)), err
}
