package condition

import (
	"flag"
	"fmt"
	"os"
	"testing"
)

var update = flag.Bool("update", false, "rewrite docs/troubleshooting.md")

const pageHead = `# Troubleshooting

<!-- Generated from internal/condition/codes.go: go test ./internal/condition -update -->

Find the code from the notification, the log or the status below. [Conditions](operations.md#conditions) explains how
they are reported, and [Operations](operations.md#troubleshooting) covers symptoms without a code.
`

func TestTroubleshootingPage(t *testing.T) {
	page := pageHead
	for _, class := range classes {
		effect := "These raise the alert `" + class.Alert() + "`."
		if class == Advice {
			effect = "These raise no alert of their own."
		}
		page += fmt.Sprintf("\n## Class %s\n\n%s\n", class, effect)
		for _, code := range Codes() {
			if info := code.Info(); info.Class == class {
				page += fmt.Sprintf("\n### %s\n\n%s\n%s\n", code, info.Meaning, info.Remedy)
			}
		}
	}
	const path = "../../docs/troubleshooting.md"
	if *update {
		if err := os.WriteFile(path, []byte(page), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != page {
		t.Errorf("%s is outdated: run this test with -update (%v)", path, err)
	}
}
