package main

import (
	"flag"
	"os"
	"strings"
	"testing"

	"signalbox/cmd/config"
	"signalbox/cmd/corecmd"
	"signalbox/edge"
)

var update = flag.Bool("update", false, "write docs/settings.md")

// TestSettings: docs/settings.md has every setting, as the programs know it.
func TestSettings(t *testing.T) {
	var page strings.Builder
	page.WriteString("<!-- Written by go test ./cmd/signalbox -run TestSettings -update -->\n\n# Settings\n\n" +
		"See [Operations](operations.md) for files, flags, environment variables and the syntax of durations and sizes.\n\n")
	page.WriteString("## core.yaml: a core node\n")
	config.Reference(&page, &corecmd.Config{})
	page.WriteString("\n## edge.yaml: an agent\n\nSee also [Mappings](mapping.md) and [Sources](sources.md).\n")
	config.Reference(&page, &edge.Config{})
	const path = "../../docs/settings.md"
	if *update {
		if err := os.WriteFile(path, []byte(page.String()), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if is, err := os.ReadFile(path); err != nil || string(is) != page.String() {
		t.Errorf("%s is not as the programs are (%v): run this test with -update", path, err)
	}
}
