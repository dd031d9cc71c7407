package discover

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"signalbox/cmd/signalbox/discover/internal/drift"
	"signalbox/edge/decode"
	"signalbox/edge/recording"
)

// Each word is a minute, with a name and an id for each message. With * it lasts.
func TestANewNameBesideAnOldID(t *testing.T) {
	mappings := []decode.Mapping{{Topic: "probes", Format: "json", Stream: "air", Columns: []decode.Column{{Name: "name", From: "$.name"}, {Name: "id", From: "$.id"}}}}
	for story, want := range map[string]string{
		"a1* c1 c1 c1 c1":   "a>c",
		"a1* - c1* d1*":     "a>c c>d",
		"a1* c1 c1":         "",
		"a1* c2*":           "",
		"a1* - - - c1*":     "", // another probe at one gateway
		"a1* c1 - c1 - c1":  "",
		"a1c1 a1* c1*":      "",
		"a1 a1 a1 c1 c1 c1": "", // a scanner
		"a1* c1* a1* c1*":   "a>c",
		"a1b2* b1a2*":       "", // swapped
	} {
		w := NewWatch(nil, mappings)
		w.Keys["air"] = []string{"name"}
		for minute, word := range strings.Fields(regexp.MustCompile(`(\w+)\*`).ReplaceAllString(story, strings.Repeat("$1 ", drift.SettledAfter))) {
			for ; len(word) > 1; word = word[2:] {
				w.See([]recording.Message{{Topic: "probes", At: start.Add(time.Duration(minute) * time.Minute), Payload: fmt.Appendf(nil, `{"name":"%c","id":%c}`, word[0], word[1])}})
			}
		}
		var got []string
		for _, x := range w.TakeNewNames() {
			got = append(got, x.From+">"+x.To)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: %q, want %q", story, got, want)
		}
	}
}
