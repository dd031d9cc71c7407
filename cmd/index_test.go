package cmd_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestTheIndexListsEveryPage(t *testing.T) {
	docs := filepath.Join(root(t), "docs")
	index, err := os.ReadFile(filepath.Join(docs, "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	pages, _ := filepath.Glob(filepath.Join(docs, "*.md")) // the pattern is well formed
	for _, path := range pages {
		name := filepath.Base(path)
		if name != "README.md" && !strings.Contains(string(index), "]("+name+")") {
			t.Errorf("docs/README.md lacks a line for %s", name)
		}
	}
}
