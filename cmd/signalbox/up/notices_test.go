package up

import (
	"strings"
	"testing"
)

func TestASolvedNoticeIsQuotedByItsFirstSentence(t *testing.T) {
	for text, want := range map[string]string{
		"No connection to 10.0.0.5. Start the broker": "No connection to 10.0.0.5",
		"edge.yaml is not applied yet.\nRename it":    "edge.yaml is not applied yet",
		strings.Repeat("wärm ", 50):                   strings.Repeat("wärm ", 40) + "…",
	} {
		var out strings.Builder
		n := notices{out: &out}
		n.set("subject", text)
		n.set("subject", "")
		if !strings.HasSuffix(out.String(), `solved  this earlier notice no longer applies: "`+want+"\"\n") {
			t.Errorf("want %q at the end of:\n%s", want, out.String())
		}
	}
}
