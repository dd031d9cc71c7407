package cmd_test

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"signalbox/deploy/dev/cookbook"
)

func TestTheCookbookListsEveryExample(t *testing.T) {
	tree, page := os.DirFS(root(t)), filepath.Join(root(t), "docs", "cookbook.md")
	index := cookbook.Read(t, page)
	for _, pattern := range []string{"deploy/cookbook/*/*/*", "deploy/devices/*/*/*"} {
		contents, err := fs.Glob(tree, pattern)
		if err != nil || len(contents) == 0 {
			t.Fatalf("%s: nothing matches: %v", pattern, err)
		}
		seen := map[string]bool{"deploy/cookbook/transit/gtfs": true} // it has shared files, and is no recipe
		for _, name := range contents {
			dir := path.Dir(name)
			if !seen[dir] && !strings.Contains(index, "](../"+dir+"/)") {
				t.Errorf("docs/cookbook.md lacks a link to ../%s/", dir)
			}
			seen[dir] = true
		}
	}

	if dead, err := deadLinks(page); err != nil || dead != nil {
		t.Errorf("docs/cookbook.md has stale links: %q, %v", dead, err)
	}
}

var examplePath = regexp.MustCompile(`\bdeploy/(?:cookbook|devices)/[\w/-]*\w(?:\.sql|\.md)?`)

// eachFile calls visit for each file below a folder of the repository, except for test data.
func eachFile(t *testing.T, dir string, visit func(name, text string)) {
	t.Helper()
	tree := os.DirFS(root(t))
	err := fs.WalkDir(tree, dir, func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.Name() == "testdata" {
			return errOrSkip(err)
		}
		if d.IsDir() {
			return nil
		}
		text, err := fs.ReadFile(tree, name)
		visit(name, string(text))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// The hints in error messages name recipes, and so do the explanations of other recipes.
func TestMentionedExamplesExist(t *testing.T) {
	for _, dir := range []string{"engine", "deploy/cookbook"} {
		mentions := 0
		eachFile(t, dir, func(name, text string) {
			for _, example := range examplePath.FindAllString(text, -1) {
				mentions++
				if _, err := os.Stat(filepath.Join(root(t), example)); err != nil {
					t.Errorf("%s mentions %s, which does not exist", name, example)
				}
			}
		})
		if mentions < 4 {
			t.Errorf("%s mentions only %d examples", dir, mentions)
		}
	}
}

func TestPagesThatExamplesMentionExist(t *testing.T) {
	for _, dir := range []string{"deploy/cookbook", "deploy/devices"} {
		eachFile(t, dir, func(name, text string) {
			for _, m := range printedPage.FindAllStringSubmatch(text, -1) {
				sections := headings(filepath.Join(root(t), m[1]))
				if len(sections) == 0 || m[2] != "" && !slices.Contains(sections, m[2]) {
					t.Errorf("%s mentions %s, which does not exist", name, m[0])
				}
			}
		})
	}
}
