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

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/deploy/dev/suite"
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
	suite.Slow(t)
	files, _ := filepath.Glob("testdata/sites/*.txt")
	var b strings.Builder
	plans := map[string]*Plan{}
	for _, file := range files {
		heard := readSite(t, fileText(t, file)).heard()
		fmt.Fprintln(&b, filepath.Base(file))
		if f, err := Find(heard, Options{Zone: siteZone, Now: heard[len(heard)-1].At}); err != nil {
			fmt.Fprintln(&b, " ", err)
		} else {
			b.WriteString(summary(f))
			plans[file] = f
		}
	}
	compareGolden(t, "testdata/sites.golden", b.String())

	t.Run("placeholders are filled", func(t *testing.T) { // here, because inferring all sites again is slow
		for file, f := range plans {
			checkPlaceholders(t, file, f)
		}
	})
}

// checkPlaceholders reports formatting errors and unfilled placeholders in the options, reasons and findings of a plan.
// Only options must not contain COLUMN: a finding may ask the user to fill it in.
func checkPlaceholders(t *testing.T, file string, f *Plan) {
	t.Helper()
	reject := func(text string, markers ...string) {
		for _, marker := range markers {
			if strings.Contains(text, marker) {
				t.Errorf("%s: %s in %q", file, marker, text)
			}
		}
	}
	cards, err := f.Cards()
	if err != nil {
		t.Errorf("%s: %v", file, err)
	}
	for _, c := range cards {
		for _, d := range c.Decisions {
			for _, reason := range d.Reasons {
				reject(reason, "%!", "VALUE")
			}
			for _, a := range d.Alternatives {
				reject(a.When, "%!", "VALUE", "COLUMN")
			}
		}
	}
	for _, message := range notes(f) {
		reject(message, "%!", "VALUE")
	}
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
