package discover

import (
	"flag"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/prose"
)

var update = flag.Bool("update", false, "rewrite the golden files and the list of checks in the reference")

// comment matches the comments of generated files, but not rules that are commented out.
var comment = regexp.MustCompile(`(?m)(^| +)(#|--) .*$`)

// summary lists the names that saved flags refer to, and a checksum of each file without its comments.
func summary(f *Plan) string {
	var b strings.Builder
	for _, s := range f.Streams {
		names := prose.Join(s.Columns, func(c model.Column) string { return c.Name })
		fmt.Fprintf(&b, "  %s [%s]: %s\n", s.Name, strings.Join(s.Keys(), ", "), names)
	}
	files := f.Files()
	for _, name := range slices.Sorted(maps.Keys(files)) {
		code := strings.Join(strings.Fields(comment.ReplaceAllString(files[name], "")), " ")
		fmt.Fprintf(&b, "  %s %08x", name, crc32.ChecksumIEEE([]byte(code)))
	}
	return b.String() + "\n"
}

// Stream and column names are an interface: saved flags use them.
func TestGeneratedFilesAreStable(t *testing.T) {
	files, _ := filepath.Glob("testdata/sites/*.txt")
	var b strings.Builder
	for _, file := range files {
		heard := readSite(t, fileText(t, file)).heard()
		fmt.Fprintln(&b, filepath.Base(file))
		if f, err := Find(heard, Options{Zone: siteZone, Now: heard[len(heard)-1].At}); err != nil {
			fmt.Fprintln(&b, " ", err)
		} else {
			b.WriteString(summary(f))
		}
	}
	compareGolden(t, "testdata/sites.golden", b.String())
}

func fileText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func compareGolden(t *testing.T, path, got string) {
	t.Helper()
	if *update {
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got != fileText(t, path) {
		t.Errorf("%s is out of date: run this test with -update and review the diff", path)
	}
}
