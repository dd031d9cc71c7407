package archive

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"signalbox/sinks/row"
)

// markerFile distinguishes the archive's folder from an empty mount point. Parquet readers skip names with a leading
// dot.
const markerFile = ".signalbox-archive"

const markerText = "Signalbox archives here only while it finds this file, or a folder that it has written.\n"

// checkMounted returns an error if the archive's folder looks like the empty mount point of a network share. Other
// programs may move files and the folders of streams away, so any one of these signs is enough: the marker file, the
// folder of a stream that was written there, or that the folder is the same one that this process saw before.
func (a *Archiver) checkMounted() error {
	signs := []string{markerFile}
	for _, c := range a.State.Archived() {
		if c.WrittenTo == a.To {
			signs = append(signs, row.ArchiveFolder(c.Stream))
		}
	}
	if neverWritten := len(signs) == 1; neverWritten || a.isBucket() {
		return nil
	}

	exists := func(name string) bool {
		_, err := os.Stat(filepath.Join(a.To, name))
		return err == nil
	}
	folder, err := os.Stat(a.To)
	switch {
	case err != nil:
		return fmt.Errorf("the folder was written before and is gone; mount it, or create it with a file %s "+
			"to start again: %w", markerFile, err)
	case !slices.ContainsFunc(signs, exists) && !os.SameFile(folder, a.marked):
		return fmt.Errorf("%s has nothing that was written there before; mount it, or create the file %s in it "+
			"to start again", a.To, markerFile)
	}

	a.mark()
	return nil
}

// mark leaves the signs that checkMounted looks for. It ignores errors, which only leave fewer signs.
func (a *Archiver) mark() {
	if a.isBucket() {
		return
	}

	a.marked, _ = os.Stat(a.To)
	marker := filepath.Join(a.To, markerFile)
	if _, err := os.Stat(marker); err != nil {
		_ = os.WriteFile(marker, []byte(markerText), 0o644)
	}
}

func (a *Archiver) isBucket() bool { return strings.HasPrefix(a.To, "s3://") }
