package main

import (
	"fmt"
	"strings"
	"testing"
)

func TestEveryTestHasOnePart(t *testing.T) {
	const list = "# a comment\nkafka p Real\nmqtt p Real.*\nmqtt other Plain\n"
	tests := []string{"TestReal", "TestRealBroker", "TestPlain", "FuzzIt"}
	for parts, want := range map[string]string{
		"unit":            "TestReal TestRealBroker",
		"kafka":           "TestRealBroker TestPlain FuzzIt",
		"mqtt":            "TestReal TestPlain FuzzIt",
		"unit kafka mqtt": "",
	} {
		skip, err := excluded(list, "p", tests, strings.Fields(parts))
		if got := strings.Join(skip, " "); err != nil || got != want {
			t.Errorf("%s: excludes %q, %v; want %q", parts, got, err, want)
		}
	}
	for _, wrong := range []string{"mqtt p Renamed", "mqtt p", "mqtt p ("} {
		if _, err := excluded(list+wrong, "p", tests, nil); err == nil || !strings.Contains(err.Error(), "parts.txt:5") {
			t.Errorf("%q: %v", wrong, err)
		}
	}
}

func TestSampledTestsRunInBothCommands(t *testing.T) {
	const list = "sampled p Seeds\nslow p Waits\n"
	tests := []string{"TestSeeds", "TestWaits", "TestPlain"}
	for parts, want := range map[string]string{
		"unit":         "[TestWaits] [TestSeeds]",
		"sampled slow": "[TestPlain] []",
		"slow":         "[TestSeeds TestPlain] []",
		"unit sampled": "[TestWaits] []",
	} {
		skip, reduce, err := choose(list, "p", tests, strings.Fields(parts))
		if got := fmt.Sprint(skip, reduce); err != nil || got != want {
			t.Errorf("%s: skips and reduces %s, %v; want %s", parts, got, err, want)
		}
	}
}
