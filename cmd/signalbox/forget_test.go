package main

import (
	"strings"
	"testing"

	"signalbox/core/catalog"
)

func TestForgetShowsATypoAlsoWithADatabase(t *testing.T) {
	for want, f := range map[string]catalog.Forgotten{
		"forgotten at log index 7\n":                       {Found: true, Index: 7},
		"nothing was changed (dry run)\n":                  {Found: true},
		"nothing matches b1 in bus: nothing was changed\n": {},
		"nothing matches b1 in bus: check the spelling":    {Index: 7},
	} {
		var out strings.Builder
		f.Databases = []string{"postgres"}
		printForgetOutcome(&out, &f, "b1 in bus")
		if !strings.HasPrefix(out.String(), want) {
			t.Errorf("got %q, want %q", out.String(), want)
		}
	}
}
