package e2e

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"signalbox/cmd/config"
	"signalbox/cmd/corecmd"
	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
	"signalbox/edge"
)

// guides are the pages whose examples TestGuides runs. See testdata/guides/README.md.
var guides = []string{"alerts", "changing", "history", "operations", "outputs", "page", "reduce", "reference-data",
	"sinks"}

// guideExample matches a code block and the sample output that may follow it.
var guideExample = regexp.MustCompile("(?ms)^```([^\n]*)\n(.*?)^```\n(?:```text\n(.*?)^```\n)?")

// isRun reports whether the test runs a block with this info string.
func isRun(info string) bool {
	return info == "sh" || info == "sql" || info == "yaml" || strings.HasPrefix(info, "csv ")
}

func readGuide(t *testing.T, name string) string {
	text, err := os.ReadFile(filepath.Join(repository(t), "docs", name+".md"))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// startsWithExample reports whether a page's first section has at most one paragraph before a block that is run.
func startsWithExample(page string) bool {
	_, section, _ := strings.Cut(page, "\n## ")
	_, body, _ := strings.Cut(section, "\n")
	before, block, _ := strings.Cut(body, "```")
	info, _, _ := strings.Cut(block, "\n")
	return isRun(info) && !strings.Contains(strings.TrimSpace(before), "\n\n")
}

func TestEachGuideStartsWithAnExample(t *testing.T) {
	for _, section := range []string{
		"Text.\n\nMore.\n\n```sh\nls\n```\n",
		"```bash\nls\n```\n",
		"Text.\n\n## C\n\n```sh\nls\n```\n",
	} {
		if startsWithExample("# A\n## B\n" + section) {
			t.Fatalf("the check accepts %q", section)
		}
	}
	for _, name := range guides {
		if !startsWithExample(readGuide(t, name)) {
			t.Errorf("docs/%s.md: the first section does not start with an example that is run", name)
		}
	}
}

// TestGuides runs the examples of each guide in their order, against a site of its own.
func TestGuides(t *testing.T) {
	suite.Part(t, "mqtt")
	t.Parallel()
	_, err := exec.LookPath("mosquitto_pub")
	devservices.Require(t, "mosquitto", err)
	scripts := filepath.Join(repository(t), "cmd", "signalbox", "e2e", "testdata", "guides")
	for _, name := range guides {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			paste := tutorialShell(t)
			if out, ok := paste(fmt.Sprintf(". '%s/common.sh'\n. '%[1]s/%s.sh'\n", scripts, name)); !ok {
				t.Fatalf("the setup has failed:\n%s", out)
			}
			for _, m := range guideExample.FindAllStringSubmatch(readGuide(t, name), -1) {
				if isRun(m[1]) {
					runExample(t, paste, m[1], m[2], m[3])
				}
			}
		})
	}
}

// runExample repeats an example that has sample output until that appears.
func runExample(t *testing.T, paste func(string) (string, bool), info, text, sample string) {
	t.Helper()
	if isSettings, err := checkSettings(t, text); isSettings {
		if err != nil {
			t.Errorf("%s%v", text, err)
		}
		return
	}
	commands := text
	if info != "sh" {
		commands = fmt.Sprintf("example %s <<'END_OF_EXAMPLE'\n%sEND_OF_EXAMPLE\n", info, text)
	}
	if sample == "" {
		if out, ok := paste(commands); !ok {
			t.Fatalf("%sfailed:\n%s", text, out)
		}
		return
	}
	eventually(t, text, func(context.Context) error {
		if out, ok := paste(commands); !ok || !matchesSample(out, sample) {
			return fmt.Errorf("got\n%swant\n%s", out, sample)
		}
		return nil
	})
}

// checkSettings reads an example as its program would, if its first line names a file of settings.
func checkSettings(t *testing.T, text string) (isSettings bool, err error) {
	for name, settings := range map[string]any{"core.yaml": &corecmd.Config{}, "edge.yaml": &edge.Config{}} {
		if strings.HasPrefix(text, "# "+name) {
			file := filepath.Join(t.TempDir(), name)
			return true, cmp.Or(os.WriteFile(file, []byte(text), 0o600), config.Load(settings, config.Source{File: file}))
		}
	}
	return false, nil
}
