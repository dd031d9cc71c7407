package config

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
)

func TestPrintedSettingsLoadAgain(t *testing.T) {
	type optional struct {
		FirstPage *bool          `yaml:"first_page"`
		Wait      *time.Duration `yaml:"wait"`
		Name      *string        `yaml:"name"`
		Limit     *int           `yaml:"limit"`
	}
	type settings struct {
		Sample  sample              `yaml:",inline"`
		Sources []optional          `yaml:"sources"`
		Factors map[string]*float64 `yaml:"factors"`
		Codes   []int               `yaml:"codes"`
	}

	var want, got settings
	const text = `
peers: [a, "b, c"]
labels: {"a: b": "#1"}
factors: {half: 0.5, none: null}
codes: [404, 409]
sources:
  - {first_page: true, wait: 90s, name: "null", limit: 7}
  - {first_page: false, wait: 0s, name: "", limit: 0}
  - {}
`
	if err := Load(&want, Source{File: write(t, text)}); err != nil {
		t.Fatal(err)
	}

	var printed strings.Builder
	Print(&printed, &want)
	if err := Load(&got, Source{File: write(t, printed.String())}); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("other settings or an error (%v) from:\n%s", err, &printed)
	}
	if plain := "factors: {half: 0.5, none: null}"; !strings.Contains(printed.String(), plain) {
		t.Errorf("%s is missing from:\n%s", plain, &printed)
	}
}

func TestHelpShowsSwitchesWithoutValues(t *testing.T) {
	var help strings.Builder
	c := Command("x", "", "X", &sample{}, func(*cobra.Command) error { return nil })
	c.SetOut(&help)
	if Run(c, []string{"--help"}) != 0 || !strings.Contains(help.String(), "--print-config  ") {
		t.Errorf("the help is:\n%s", &help)
	}
}
